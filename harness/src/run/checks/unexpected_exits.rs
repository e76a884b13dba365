//! Checks that no node exited by itself.

use partita_nemesis::{Cluster, UnexpectedExit};

use super::Evidence;
use crate::verdict::CheckOutcome;

pub(super) fn check(run: &Evidence<'_>) -> Option<CheckOutcome> {
    Some(match run.observed.unexpected_exits.as_deref()? {
        [] => CheckOutcome::Valid("no node ended by itself".into()),
        [only] => CheckOutcome::Invalid(format!("a node ended by itself: {only}")),
        several => {
            let (count, exits) = (several.len(), several.join("; and "));
            CheckOutcome::Invalid(format!("nodes ended by themselves, {count} times: {exits}"))
        }
    })
}

/// Describes the exits that no fault caused, each with the last lines of its log.
pub(crate) fn unexpected_exits(cluster: &Cluster) -> Vec<String> {
    let describe = |exit: &UnexpectedExit| {
        let program = match exit.is_other {
            true => ", and it ran the other program (--binary-b)",
            false => "",
        };
        let log = Vec::from_iter(exit.last_words.lines().map(str::trim)).join(" | ");
        format!("{}: {}{program}; its log ends: {log}", exit.node, exit.exit)
    };
    cluster.unexpected_exits().iter().map(describe).collect()
}
