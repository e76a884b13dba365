//! Checks that the cluster serves again once all faults are healed.

use partita_history::FaultPhase;

use super::{Evidence, unparsed_read_responses};
use crate::run::{broken_clients, node_diagnostics};
use crate::verdict::CheckOutcome::{self, Invalid, Undecided, Valid};
use crate::verdict::EndReason;

pub(super) fn check(run: &Evidence<'_>) -> Option<CheckOutcome> {
    let observed = run.observed;
    if node_diagnostics::breach(&observed.remarks).is_some() {
        return Some(Undecided(
            "not judged, because a node did not keep to the protocol".into(),
        ));
    }
    if observed.ended == EndReason::Violation {
        return Some(Undecided(
            "not checked, because the run ended at its first violation".into(),
        ));
    }
    Some(match (&observed.not_recovered, &observed.given_up) {
        (Some(why), given_up) => blame_clients(run, why).map_or_else(
            || {
                let mut faults = run.history.faults.iter();
                let what = match faults.any(|event| event.value.phase == FaultPhase::Healed) {
                    true => "did not recover after all faults were healed",
                    false => "stopped serving without any fault, and did not recover",
                };
                let unread = given_up
                    .as_ref()
                    .map_or(String::new(), |unread| format!("; {unread}"));
                Invalid(format!("the cluster {what}: {why}{unread}"))
            },
            Undecided,
        ),
        (None, Some(unread)) => Undecided(format!(
            "not waited for, because a violation was certain: {unread}"
        )),
        (None, None) => {
            if let Some(why) = &observed.unsettled {
                return Some(Undecided(format!(
                    "convergence could not be judged, because {why}"
                )));
            }
            let agreed = if run.plan.target.has_leader() {
                "all agreed on one leader, "
            } else {
                ""
            };
            Valid(format!(
                "after all faults were healed, every node answered, {agreed}and every key could be read"
            ))
        }
    })
}

/// Why failed final reads say nothing about the system, if the clients are as likely to be at fault. That is so if the same
/// calls never succeeded before. A client that comes from a definition file gets less credit: any sign that it does not
/// work is enough.
fn blame_clients(
    &Evidence {
        plan,
        history,
        observed,
        ..
    }: &Evidence<'_>,
    why: &str,
) -> Option<String> {
    let failed = observed.failed_reads.as_ref()?;
    if plan.target.definition().is_some()
        && (!broken_clients::never_succeeded(plan, history, observed).is_empty()
            || unparsed_read_responses::without_result(history).next().is_some())
    {
        let advice = "`partita check-target` shows what is sent and answered";
        return Some(format!(
            "not judged: some clients did not get through, with faults or without; {advice}"
        ));
    }
    let advice = "Those calls did not succeed before either, so look at the client first";
    failed
        .never_succeeded(history)
        .then(|| format!("not judged: {why}. {advice}"))
}
