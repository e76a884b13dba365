//! Verifies the claims about broken invariants against random histories.

use std::collections::BTreeSet;

use partita_history::{Call, History, OpId, Outcome, Value};
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;

use super::claim::{Claim, Wrong};
use super::{bank, echo, unique_ids};
use crate::Options;
use crate::history_checker::CheckContext;
use crate::tests::claims::mentions;

fn random(rng: &mut ChaCha8Rng, f: &str) -> History {
    let calls = (0..6).map(|at| {
        let input = if f == "echo" { 1.into() } else { Value::Null };
        let call = Call::new(at, 10 * at..10 * at + rng.random_range(1..30), f, input);
        let accounts = 0..rng.random_range(2..4_i64);
        let result = match f {
            "read" => Value::List(
                accounts
                    .map(|it| Value::pair(it.into(), rng.random_range(-1..5_i64).into()))
                    .collect(),
            ),
            _ => rng.random_range(0..9_i64).into(),
        };
        if rng.random_bool(0.1) {
            call.unknown()
        } else {
            call.returned(result)
        }
    });
    History::from_calls(Vec::from_iter(calls)).unwrap()
}

fn holds(history: &History, Claim { of, first, wrong }: &Claim) -> bool {
    let it = history.operation(*of);
    let column = |id: OpId, at: usize| {
        Vec::from_iter(
            history
                .operation(id)
                .output
                .items()
                .iter()
                .map(|it| it.items()[at].clone()),
        )
    };
    let total = |id| {
        Value::Int(
            column(id, 1)
                .iter()
                .map(|it| it.to_string().parse::<i64>().unwrap())
                .sum(),
        )
    };
    let differ = |read: &dyn Fn(OpId) -> Value, before: &Value, now: &Value| {
        before != now && first.map(read).as_ref() == Some(before) && read(*of) == *now
    };
    let is_wrong = match wrong {
        Wrong::NegativeBalance { account, balance } => {
            *balance < Value::Int(0)
                && it
                    .output
                    .items()
                    .contains(&Value::pair(account.clone(), balance.clone()))
        }
        Wrong::Accounts { before, now } => differ(&|id| Value::List(column(id, 0)), before, now),
        Wrong::Total { before, now } => differ(&total, before, now),
        Wrong::IdGivenTwice => first.is_some_and(|first| history.operation(first).output == it.output),
        Wrong::ChangedPayload => it.input != it.output,
    };
    let had_ended = |first| {
        history
            .operation(first)
            .deadline()
            .is_some_and(|end| Some(end) < it.deadline())
    };
    is_wrong && it.outcome == Outcome::Ok && first.is_none_or(had_ended)
}

#[test]
fn every_claim_about_an_invariant_is_true() {
    let (options, mut kinds) = (Options::default(), BTreeSet::new());
    let context = CheckContext::new(&options, &|| false);
    for seed in 0..crate::tests::histories(200) {
        for f in ["read", "generate", "echo"] {
            let history = random(&mut ChaCha8Rng::seed_from_u64(seed), f);
            let found = match f {
                "read" => bank::find(&history, &context),
                "generate" => unique_ids::find(&history, &context),
                _ => echo::find(&history, &context),
            };
            for claim in found.unwrap().1 {
                assert!(holds(&history, &claim), "seed {seed}: {claim:?}");
                assert_eq!(mentions::verify(&history, &claim.anomaly(&history).story), Ok(()));
                kinds.insert(claim.kind());
            }
        }
    }
    assert_eq!(kinds.len(), 5, "{kinds:?}");
}
