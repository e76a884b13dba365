//! Checks that the work which was in flight after the recovery got done without help.

use partita_checker::Verdict;
use partita_stored_run::evidence::Settling;
use partita_stored_run::{CheckOutcome, Held};

use super::Case;
use crate::late_work::Work;
use crate::work_in_flight;
use crate::work_in_flight::{RAISE_LIMIT, seconds};

pub(super) fn check(run: &Case<'_>) -> Option<CheckOutcome> {
    let settling = run.evidence.recovery.settling.as_ref()?;
    // Otherwise the restart may have dropped the work instead of freeing it.
    let was_done = run.of_history.iter().all(|check| check.verdict == Verdict::Valid);
    let held = |claim: String| Held::new(claim, "as shown by", 1, "response to `settle`").into();
    Some(match (settling, work_in_flight::work(settling)) {
        (Settling::InTime(_), _) => held("no work was in flight at the final reads".into()),
        (Settling::Late(took), _) => held(format!("the work was done, late by {}", seconds(*took))),
        (
            Settling::Restarted {
                restart,
                took,
                is_prompt: true,
            },
            _,
        ) if was_done => CheckOutcome::Invalid(format!(
            "work was stuck until a restart: it stood still for {} ({}), and was done within {} after Partita had restarted {}. If a \
             slower timer would have freed it, {RAISE_LIMIT}",
            seconds(restart.standstill),
            restart.last,
            seconds(*took),
            restart.nodes.join(", "),
        )),
        (Settling::Restarted { .. }, Work::InDoubt(why)) if was_done => {
            CheckOutcome::Unknown(format!("work was late, or stuck until a restart: {why}"))
        }
        (_, Work::InDoubt(why)) => CheckOutcome::Unknown(format!("work may be late or lost: {why}")),
        // The check of the history tells of what is still missing.
        (_, Work::Done(_)) => return None,
    })
}
