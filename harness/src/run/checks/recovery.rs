//! Checks that the cluster serves again once all faults are healed.

use partita_history::{FaultPhase, Outcome};

use super::{Evidence, unparsed_read_responses, unreadable_keys};
use crate::check::cluster::recovery_failure::RecoveryFailure;
use crate::run::observe::{broken_clients, node_diagnostics};
use crate::verdict::CheckOutcome::{self, Invalid, Undecided};
use crate::verdict::{CheckKind, EndReason, Held};

/// How many failures are told in full.
const TOLD_MAX: usize = 3;

pub(super) fn check(run: &Evidence<'_>) -> Option<CheckOutcome> {
    let observed = run.observed;
    // Each of its lives shows that the database serves.
    if run.plan.is_sql() && observed.not_recovered.is_empty() && observed.recovery_unproven.is_empty() {
        return None;
    }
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
    let describe = |failures: &[RecoveryFailure]| {
        let mut told = Vec::from_iter(failures.iter().take(TOLD_MAX).map(|it| it.describe(run.history)));
        let others = Vec::from_iter(failures.iter().skip(TOLD_MAX).flat_map(|it| it.nodes.clone()));
        told.extend((!others.is_empty()).then(|| format!("likewise {}", others.join(", "))));
        told.extend(observed.given_up.clone());
        told.join("; ")
    };
    Some(if !observed.not_recovered.is_empty() {
        let why = describe(&observed.not_recovered);
        let mut faults = run.history.faults.iter();
        let what = match faults
            .any(|event| event.value.phase == FaultPhase::Healed && event.time >= observed.data_since)
        {
            true => "did not recover after all faults were healed",
            false => "stopped serving without any fault, and did not recover",
        };
        blame_clients(run, &why).map_or_else(|| Invalid(format!("the cluster {what}: {why}")), Undecided)
    } else if let Some(unread) = &observed.given_up {
        Undecided(format!(
            "not waited for, because a violation was certain: {unread}"
        ))
    } else if let Some(why) = &observed.unsettled {
        Undecided(format!("convergence could not be judged, because {why}"))
    } else if !observed.recovery_unproven.is_empty() {
        let why = describe(&observed.recovery_unproven);
        Undecided(format!(
            "the cluster had not recovered yet when the waiting ended: {why}"
        ))
    } else {
        recovered(run).into()
    })
}

/// What was seen to work, and no more.
fn recovered(
    &Evidence {
        plan,
        history,
        observed,
        ..
    }: &Evidence<'_>,
) -> Held {
    let nodes = match &observed.served_nodes[..] {
        [] => "no node".into(),
        nodes if nodes.len() == plan.nodes.len() => "every node".into(),
        nodes => nodes.join(", "),
    };
    let mut text = format!("after all faults were healed, the clients of {nodes} were served");
    if plan.target.facts().has_leader {
        text += ", all nodes agreed on one leader";
    }
    if observed.has_read_all {
        text += ", and every key could be read";
    }
    let healed = history
        .faults
        .iter()
        .filter(|event| event.value.phase == FaultPhase::Healed);
    let healed = observed.recovering_since.or(healed.map(|event| event.time).max());
    let served = history.operations().filter(|operation| {
        operation.outcome == Outcome::Ok && operation.completed.map(|end| end.time) >= healed
    });
    let unfollowed = (observed.without_position.iter())
        .map(|node| format!("{node} never gave a position above 0, so it may not have caught up"));
    let unread = (!observed.has_read_all).then(|| "not every final read was answered".to_owned());
    Held::new(text, "in", served.count() as u64, "successful operation")
        .skipping(unread.into_iter().chain(unfollowed))
        .weakly(
            plan.most_cold_keys()
                .and_then(|_| unreadable_keys::find(history, observed.final_reads_began_ns)),
        )
}

/// Why a failure says nothing about the system, if the clients are as likely to be at fault. That is so if the same
/// calls never succeeded before. A client that comes from a definition file gets less credit: any sign that it does not
/// work is enough.
fn blame_clients(
    &Evidence {
        plan,
        history,
        observed,
        earlier,
    }: &Evidence<'_>,
    why: &str,
) -> Option<String> {
    let unserved = observed.not_recovered.iter().map(|it| {
        let node = it
            .nodes
            .first()
            .filter(|_| plan.target.facts().definition.is_some())?;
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
        &observed.failed_reads,
        Option::<Vec<_>>::from_iter(unserved).as_deref(),
    ) {
        return Some(format!(
            "not judged, because {node} never served a `{f}`, not even before any fault: {why}. If that answer means that another node must be asked, list it as `fail` under [client]"
        ));
    }
    let Some(failed) = &observed.failed_reads else {
        let has_served = history.operations().any(|it| it.outcome == Outcome::Ok);
        return (!has_served).then(|| format!("not judged, because no operation ever succeeded: {why}"));
    };
    if plan.target.facts().definition.is_some()
        && (!broken_clients::never_succeeded(plan, history, observed).is_empty()
            || unparsed_read_responses::without_result(history).next().is_some()
            || earlier
                .iter()
                .any(|check| CheckKind::of(check) == CheckKind::Answers))
    {
        let advice = "`partita check-target` shows what is sent and answered";
        return Some(format!(
            "not judged: some clients did not get through, with faults or without; {advice}"
        ));
    }
    if plan.target.facts().definition.is_some() && failed.may_mean_empty(history) {
        let advice =
            "No `dequeue` ever found a queue empty. If that is what this error means, list it under `null`";
        return Some(format!("not judged: {why}. {advice}"));
    }
    let advice = "Those calls did not succeed before either, so look at the client first";
    failed
        .never_succeeded(history)
        .then(|| format!("not judged: {why}. {advice}"))
}
