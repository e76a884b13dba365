//! What the user should know and no check tells: what the target noticed about its nodes, and what their disks refused.

use std::collections::BTreeSet;

use partita_checker::Verdict;
use partita_nemesis::Cluster;
use partita_reports::run::Summary;
use partita_targets::Remark;

use super::explanation::DOUBT;
use crate::verdict::BREACH;

/// The facts that hold them.
const NOTE: &str = "note";
const HINT: &str = "hint";

/// Everything that is to be said of a cluster.
pub(super) fn of(cluster: &Cluster, mut remarks: Vec<Remark>) -> Vec<Remark> {
    remarks.extend(refusals(cluster).map(Remark::Note));
    remarks
}

/// What may be why a cluster did not start, in lines.
pub(super) fn of_failed_start(cluster: &Cluster, remarks: &[Remark]) -> String {
    let lines = breach(remarks).into_iter().chain(refusals(cluster));
    lines.map(|line| line + "\n").collect()
}

/// The calls that disks have refused, if there are any.
pub(super) fn refusals(cluster: &Cluster) -> Option<String> {
    let calls = (0..cluster.len()).flat_map(|node| cluster.refused_calls(node));
    let calls = Vec::from_iter(calls.collect::<BTreeSet<_>>());
    (!calls.is_empty()).then(|| {
        format!(
            "Nodes were refused {}, which Partita's file system does not support. If they can't do without, leave out \
             the faults of disks.",
            calls.join(", ")
        )
    })
}

/// How nodes broke the protocol, if they did.
pub(super) fn breach(remarks: &[Remark]) -> Option<String> {
    joined(remarks, |remark| match remark {
        Remark::Breach(text) => Some(text),
        _ => None,
    })
}

fn joined(remarks: &[Remark], text: impl Fn(&Remark) -> Option<&String>) -> Option<String> {
    let texts: Vec<_> = remarks.iter().filter_map(text).map(String::as_str).collect();
    (!texts.is_empty()).then(|| texts.join(" "))
}

/// Puts them among the facts of a run whose verdict is known.
pub(super) fn record(summary: &mut Summary, remarks: &[Remark]) {
    let notes = joined(remarks, |remark| match remark {
        Remark::Note(text) => Some(text),
        _ => None,
    });
    let hints = joined(remarks, |remark| match remark {
        Remark::Hint(text) if summary.verdict == Verdict::Invalid => Some(text),
        _ => None,
    });
    for (name, text) in [(HINT, hints), (NOTE, notes)] {
        summary.facts.extend(text.map(|text| (name.to_owned(), text)));
    }
}

/// Those that the verdict's own sentence does not hold, for the terminal.
pub(crate) fn shown(summary: &Summary) -> impl Iterator<Item = (&'static str, &String)> {
    let facts = [BREACH, HINT, NOTE, DOUBT].into_iter();
    let facts = facts.filter_map(|name| Some((name, summary.facts.get(name)?)));
    facts.filter(|(_, text)| !summary.reason.contains(*text))
}
