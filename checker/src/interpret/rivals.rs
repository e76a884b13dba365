//! Finds a model that fits a history as well as the one that was chosen for it, and gives the other verdict.

use partita_history::{History, Outcome, Value};

use crate::checking::check;
use crate::models::{fenced_lock, mutex, owned_mutex};
use crate::specification::{Model, Options};
use crate::verdict::Verdict;

/// The rival of `model`, whose verdict is given. Functions don't tell whether a queue keeps its order, or whether a lock has an owner,
/// so only the user can decide. `stop` ends the search.
pub fn rival(
    history: &History,
    (model, verdict): (&Model, Verdict),
    options: &Options,
    stop: &(dyn Fn() -> bool + Sync),
) -> Option<&'static Model> {
    let options = &Options {
        explained_max: 0,
        first_violation_only: true,
        ..options.clone()
    };
    let gives =
        |verdict, model: &Model| check(history, model, options, stop).is_ok_and(|it| it.verdict == verdict);
    match verdict {
        Verdict::Valid if model.name == mutex::MODEL.name => {
            // Numbers that don't grow may be the ids of leases, or tokens that went wrong.
            let mut granted = history
                .rows()
                .filter(|it| it.f() == "acquire" && it.outcome() == Outcome::Ok);
            let has_numbers = !history.may_pass_over("acquire.result")
                && granted.all(|it| matches!(it.output(), Value::Int(_)) && it.output() != it.input());
            let stricter = [
                Some(&owned_mutex::MODEL),
                has_numbers.then_some(&fenced_lock::MODEL),
            ];
            stricter
                .into_iter()
                .flatten()
                .find(|it| gives(Verdict::Invalid, it))
        }
        // A release without a token is one by the owner.
        Verdict::Invalid if model.name == fenced_lock::MODEL.name => {
            let has_no_token = history
                .rows()
                .all(|it| it.f() == "acquire" || it.input().is_null());
            let is_of_owner =
                has_no_token && options.lease.is_none() && gives(Verdict::Invalid, &owned_mutex::MODEL);
            let mut looser = [&mutex::MODEL].into_iter().filter(|_| is_of_owner);
            looser.find(|it| gives(Verdict::Valid, it))
        }
        Verdict::Invalid => {
            let looser = (model.specification)(options).looser().iter();
            looser
                .filter_map(|it| Model::by_name(it))
                .find(|it| gives(Verdict::Valid, it))
        }
        _ => None,
    }
}
