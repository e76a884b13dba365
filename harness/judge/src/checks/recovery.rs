//! Checks that the cluster serves again once all faults are healed.

use partita_checker::{Analysis, Verdict};
use partita_history::{FaultPhase, Operation, Outcome, object};
use partita_stored_run::CheckOutcome::{self, Invalid, Undecided};
use partita_stored_run::evidence::Evidence;
use partita_stored_run::evidence::recovery_failure::RecoveryFailure;
use partita_stored_run::{CheckKind, EndReason, Held};

use super::{Case, unparsed_read_responses, unreadable_keys};
use crate::{broken_clients, remarks};

/// How many failures are told in full.
const TOLD_MAX: usize = 3;

pub(super) fn check(run: &Case<'_>) -> Option<CheckOutcome> {
    let Evidence { recovery, load, .. } = run.evidence;
    // Each of its test cases shows that the database serves.
    if run.evidence.expected.is_sql && recovery.failures.is_empty() && recovery.unproven.is_empty() {
        return None;
    }
    if let Some(why) = &run.evidence.expected.without_recovery {
        return Some(CheckOutcome::Skipped(format!("the recovery, since {why}")));
    }
    if remarks::breach(&run.evidence.nodes.remarks).is_some() {
        return Some(Undecided(
            "not judged, because a node did not keep to the protocol".into(),
        ));
    }
    if recovery.is_overdue {
        return Some(Undecided(
            "not judged, because the cluster had not recovered yet when the time of the hunt was over".into(),
        ));
    }
    if run.evidence.ended() == EndReason::Violation {
        return Some(Undecided(
            "not checked, because the run was stopped for a violation".into(),
        ));
    }
    let describe = |failures: &[RecoveryFailure]| {
        let mut told = Vec::from_iter(failures.iter().take(TOLD_MAX).map(|it| {
            // The words of a simulation and of a replica that is behind have their cause already.
            match it
                .cause
                .filter(|_| !run.evidence.expected.is_simulated && !it.is_behind)
            {
                Some(cause) if recovery.failures.contains(it) => {
                    format!("{}: {}", cause.words(), it.describe(run.history))
                }
                _ => it.describe(run.history),
            }
        }));
        let others = Vec::from_iter(failures.iter().skip(TOLD_MAX).flat_map(|it| it.nodes.clone()));
        told.extend((!others.is_empty()).then(|| format!("likewise {}", others.join(", "))));
        told.extend(recovery.given_up.clone());
        told.join("; ")
    };
    Some(if recovery.is_data_gone() {
        Invalid(describe(&recovery.failures))
    } else if !recovery.failures.is_empty() {
        let why = describe(&recovery.failures);
        if !recovery.bare_majority.is_empty() {
            let nodes = recovery.bare_majority.join(", ");
            return Some(Invalid(format!(
                "the healthy majority of {nodes} did not recover without the other nodes: {why}"
            )));
        }
        let mut faults = run.history.faults.iter();
        let what = match faults
            .any(|event| event.value.phase == FaultPhase::Healed && event.time >= load.data_since)
        {
            true => "did not recover after all faults were healed",
            false if recovery.is_replica_behind() => "left a replica behind without any fault",
            false => "stopped serving without any fault, and did not recover",
        };
        blame_clients(run, &why).map_or_else(|| Invalid(format!("the cluster {what}: {why}")), Undecided)
    } else if let Some(unread) = &recovery.given_up {
        Undecided(format!(
            "not waited for, because a violation was certain: {unread}"
        ))
    } else if let Some(why) = &recovery.unsettled {
        Undecided(format!("convergence could not be judged, because {why}"))
    } else if !recovery.unproven.is_empty() {
        let why = describe(&recovery.unproven);
        Undecided(format!(
            "the cluster had not recovered yet when the waiting ended: {why}"
        ))
    } else {
        let has_cold_keys = run.evidence.expected.has_cold_keys;
        let unreadable =
            has_cold_keys.then(|| unreadable_keys::find(run.history, recovery.final_reads_began));
        recovered(run).unless_in_doubt(unreadable.flatten())
    })
}

/// The result of a check of the history. No read can show a loss if none is answered, so a history passes only if the data is there.
pub(crate) fn unless_data_is_gone(evidence: &Evidence, mut check: Analysis) -> Analysis {
    if evidence.recovery.is_data_gone() && check.verdict == Verdict::Valid {
        check.verdict = Verdict::NotExercised;
        check.reason =
            "no answer was wrong, but the acknowledged writes could not be read, since they are gone".into();
    }
    check
}

/// What was seen to work, and no more.
fn recovered(
    &Case {
        evidence, history, ..
    }: &Case<'_>,
) -> Held {
    let Evidence {
        expected, recovery, ..
    } = evidence;
    let nodes = match &recovery.served_nodes[..] {
        [] => "no node".into(),
        nodes if nodes.len() == evidence.run.nodes.len() => "every node".into(),
        nodes => nodes.join(", "),
    };
    let healed = history
        .faults
        .iter()
        .filter(|event| event.value.phase == FaultPhase::Healed);
    let healed = healed.map(|event| event.time).max();
    let since = recovery.since.or(healed);
    let served = history.operations().filter(|operation| {
        operation.outcome == Outcome::Ok && operation.completed.map(|end| end.time) >= since
    });
    let is_read = |it: Operation<'_>| object::signature(it.f).is_read_only;
    let (count, reads) = served.fold((0, 0), |(all, reads), it| {
        (all + 1, reads + u64::from(is_read(it)))
    });
    let when = healed.map_or("", |_| "after all faults were healed, ");
    let mut text = format!("{when}the clients of {nodes} were served");
    if count > 0 && count == reads && !history.operations().all(is_read) {
        text += " (but only their reads)";
    }
    if expected.has_leader {
        text += ", all nodes agreed on one leader";
    }
    if recovery.has_read_all {
        text += ", and every key could be read";
    }
    let unfollowed = (recovery.without_position.iter())
        .map(|node| format!("{node} never gave a position above 0, so it may not have caught up"));
    // A built-in protocol gets no final reads in the simulator.
    let unread = (!recovery.has_read_all && !expected.is_simulated)
        .then(|| "not every final read was answered".to_owned());
    Held::new(text, "in", count, "successful operation").skipping(unread.into_iter().chain(unfollowed))
}

/// Why a failure says nothing about the system, if the clients are as likely to be at fault. That is so if the same
/// calls never succeeded before. A client that comes from a definition file gets less credit: any sign that it does not
/// work is enough.
fn blame_clients(run: &Case<'_>, why: &str) -> Option<String> {
    let &Case {
        evidence,
        history,
        of_history,
        ..
    } = run;
    let Evidence {
        expected, recovery, ..
    } = evidence;
    // The host itself answers the calls, so there is no client that could be wrong.
    if expected.is_simulated {
        return None;
    }
    let unserved = recovery.failures.iter().map(|it| {
        let node = it.nodes.first().filter(|_| expected.is_definition)?;
        let is_unserved = |f: &String| {
            it.nodes
                .iter()
                .all(|node| broken_clients::never_served(history, node, f))
        };
        it.functions
            .iter()
            .all(is_unserved)
            .then_some((node, it.functions.first()?))
    });
    if let (None, Some([(node, f), ..])) = (
        &recovery.failed_reads,
        Option::<Vec<_>>::from_iter(unserved).as_deref(),
    ) {
        return Some(format!(
            "not judged, because {node} never served a `{f}`, not even before any fault: {why}. If that answer means that another node must be asked, list it as `fail` under [client]"
        ));
    }
    let Some(failed) = &recovery.failed_reads else {
        let has_served = history.operations().any(|it| it.outcome == Outcome::Ok);
        return (!has_served).then(|| format!("not judged, because no operation ever succeeded: {why}"));
    };
    if expected.is_definition
        && (!broken_clients::never_succeeded(evidence, history).is_empty()
            || unparsed_read_responses::without_result(history).next().is_some()
            || of_history
                .iter()
                .any(|check| CheckKind::of(check) == CheckKind::Answers))
    {
        let advice = "`partita check-target` shows what is sent and answered";
        return Some(format!(
            "not judged: some clients did not get through, with faults or without; {advice}"
        ));
    }
    if expected.is_definition && failed.may_mean_empty(history) {
        let advice =
            "No `dequeue` ever found a queue empty. If that is what this error means, list it under `null`";
        return Some(format!("not judged: {why}. {advice}"));
    }
    let advice = "Those calls did not succeed before either, so look at the client first";
    failed
        .never_succeeded(history)
        .then(|| format!("not judged: {why}. {advice}"))
}
