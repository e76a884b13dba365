//! Diagnoses clients that never succeed or don't understand the system's answers. This adds facts, and never changes the
//! verdict.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io::{Read as _, Seek as _, SeekFrom};
use std::path::Path;

use partita_checker::Verdict;
use partita_history::{Cause, History, Operation, Outcome, counted};
use partita_stored_run::evidence::{Evidence, Extent};
use partita_stored_run::{EndReason, Facts, Summary};

/// How much of a client program's standard error is shown.
const STDERR_LINES: usize = 15;
const STDERR_BYTES: u64 = 2_000;

/// So many like failures of a healthy system are no chance.
pub const NO_CHANCE: usize = 3;

/// The operations that had ended when the first fault was due.
pub fn before_faults(history: &History) -> impl Iterator<Item = Operation<'_>> {
    let first = history
        .faults
        .iter()
        .map(|it| it.value.started)
        .min()
        .unwrap_or(u64::MAX);
    history
        .operations()
        .take_while(move |it| it.invoked.time < first)
        .filter(move |it| it.completed.is_some_and(|it| it.time < first))
}

/// Whether this node has never served a function, not even before the first fault.
pub fn never_served(history: &History, node: &str, f: &str) -> bool {
    let is_call = |it: &Operation<'_>, outcome| it.node == Some(node) && it.f == f && it.outcome == outcome;
    before_faults(history)
        .filter(|it| is_call(it, Outcome::Info))
        .count()
        >= NO_CHANCE
        && !history.operations().any(|it| is_call(&it, Outcome::Ok))
}

/// The numbers of the clients that never succeeded under load.
pub fn never_succeeded(evidence: &Evidence, history: &History) -> BTreeSet<u64> {
    let clients = u64::from(evidence.expected.concurrency);
    let mut succeeded: BTreeMap<u64, bool> = BTreeMap::new();
    for operation in history.operations() {
        if operation.invoked.time < evidence.load.end() {
            *succeeded.entry(operation.process % clients).or_default() |= operation.outcome == Outcome::Ok;
        }
    }
    succeeded.retain(|_, succeeded| !*succeeded);
    succeeded.into_keys().collect()
}

/// The facts that say how many answers were not understood, and give the errors of clients that got nowhere.
pub(super) fn diagnose(summary: &Summary, evidence: &Evidence, history: &History, run: &Path) -> Facts {
    let mut facts = Facts::default();
    let is_unclear = |operation: &Operation| operation.error.and_then(Cause::of) == Some(Cause::Unclear);
    let mut unclear = history.operations().filter(is_unclear);
    if let Some(first) = unclear.next() {
        let text = format!(
            "{}; the first was a `{}`: {}",
            counted(unclear.count() as u64 + 1, "operation"),
            first.f,
            first.error.unwrap_or_default()
        );
        facts.unclear_answers = Some(text);
    }

    // A load that was cut short had no time to succeed.
    let is_cut_short = summary.verdict == Verdict::Invalid && evidence.recovery.failures.is_empty();
    if is_cut_short || evidence.ended() == EndReason::Interrupted || evidence.extent != Extent::Whole {
        return facts;
    }
    let seats = never_succeeded(evidence, history);
    let is_stuck = |operation: &Operation| {
        let is_rare = summary
            .operations
            .get(operation.f)
            .is_some_and(|count| count.ok < evidence.expected.work.least);
        is_rare || seats.contains(&(operation.process % u64::from(evidence.expected.concurrency)))
    };
    let stuck = history.operations().filter(is_stuck);
    // A `crash` never succeeds, on purpose.
    let stuck = stuck.filter(|operation| operation.f != partita_history::object::CRASH);
    let error = most_frequent(stuck.filter_map(|operation| operation.error));
    if error.is_some() || summary.operations.is_empty() {
        (facts.most_frequent_error, facts.client_stderr) = (error, client_stderr(run));
    }
    facts
}

/// The most frequent error, with its count. Errors that differ only in ids, ports and keys count as the same.
fn most_frequent<'a>(errors: impl Iterator<Item = &'a str>) -> Option<String> {
    let mut kinds: BTreeMap<String, (u64, &str)> = BTreeMap::new();
    let mut all = 0;
    for error in errors {
        let kind = Cause::of(error)
            .map(|cause| cause.to_string())
            .unwrap_or_default()
            + &error.replace(|letter: char| letter.is_ascii_digit(), "");
        kinds.entry(kind).or_insert((0, error)).0 += 1;
        all += 1;
    }
    let (count, error) = kinds.into_values().max_by_key(|(count, _)| *count)?;
    Some(format!("{error} ({count} of {all})"))
}

/// The end of the client programs' standard error, from the node where it was last written to.
pub fn client_stderr(run: &Path) -> Option<String> {
    let nodes = std::fs::read_dir(run.join(partita_stored_run::NODES))
        .ok()?
        .flatten();
    let logs = nodes.filter_map(|node| {
        let log = File::open(node.path().join("clients.log")).ok()?;
        let about = log.metadata().ok().filter(|about| about.len() > 0)?;
        Some((about.modified().ok()?, about.len(), log))
    });
    let (_, bytes, mut log) = logs.max_by_key(|(modified, ..)| *modified)?;
    log.seek(SeekFrom::Start(bytes.saturating_sub(STDERR_BYTES)))
        .ok()?;
    let mut end = Vec::new();
    log.read_to_end(&mut end).ok()?;
    let end = String::from_utf8_lossy(&end);
    let mut lines: Vec<_> = end.lines().collect();
    lines.dedup();
    Some(lines[lines.len().saturating_sub(STDERR_LINES)..].join("\n"))
}

#[cfg(test)]
mod tests {
    use partita_history::Call;

    use super::*;

    #[test]
    fn errors_that_differ_in_their_numbers_are_counted_together() {
        let errors = ["HTTP 500", "HTTP 503", "HTTP 504", "no key r1", "no key r22"];
        assert_eq!(most_frequent(errors.into_iter()).unwrap(), "no key r1 (2 of 5)");
        assert_eq!(most_frequent([].into_iter()), None);
    }

    #[test]
    fn a_client_that_never_succeeded_is_known_by_what_it_did_under_load() {
        let mut evidence = Evidence::default();
        (evidence.expected.concurrency, evidence.load.seconds) = (2, 1.0);
        let read = |process, time: u64| Call::new(process, time..time + 1, "read", ());
        let is_broken = |later: [Call; 2]| {
            let history = History::from_calls([read(0, 0)].into_iter().chain(later)).unwrap();
            !never_succeeded(&evidence, &history).is_empty()
        };
        let late = 2_000_000_000;
        assert!(!is_broken([read(1, 2).failed(), read(1, 4)]));
        assert!(!is_broken([read(1, 2).unknown(), read(3, 4)]));
        assert!(is_broken([read(1, 2).failed(), read(1, 4).failed()]));
        assert!(!is_broken([read(4, late), read(5, late).failed()]));
    }
}
