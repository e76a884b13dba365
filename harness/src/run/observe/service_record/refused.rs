//! How the nodes refuse once all faults are healed.

use std::collections::BTreeMap;

use super::Function;
use crate::text::refusals::Refusals;

/// A denial of the data by a node's clients. Times are on the run's clock.
#[derive(Debug)]
struct Denial {
    first: u64,
    last: u64,
    error: String,
}

#[derive(Debug, Default)]
pub(super) struct Refused {
    /// By node, by function and by whether it was a timeout, since that function last succeeded there.
    counts: BTreeMap<(usize, Function, bool), Refusals>,
    /// By node, since anything last succeeded anywhere.
    denials: BTreeMap<usize, Denial>,
}

impl Refused {
    pub(super) fn note_success(&mut self, node: usize, function: Function) {
        self.counts.retain(|it, _| (it.0, it.1) != (node, function));
        self.denials.clear();
    }

    pub(super) fn note_failure(&mut self, node: usize, function: Function, is_timeout: bool, error: &str) {
        self.counts
            .entry((node, function, is_timeout))
            .or_default()
            .add(error);
    }

    pub(super) fn note_denial(&mut self, node: usize, time: u64, error: &str) {
        let (first, last, error) = (time, time, error.to_owned());
        self.denials
            .entry(node)
            .or_insert(Denial { first, last, error })
            .last = time;
    }

    /// If the clients of so many nodes have been denied for so long: in which words.
    pub(super) fn denial(&self, nodes: usize, lasting_ns: u64) -> Option<String> {
        let lasting = self
            .denials
            .values()
            .filter(|it| it.last - it.first >= lasting_ns);
        let first = lasting.clone().min_by_key(|it| it.first)?;
        (lasting.count() >= nodes).then(|| first.error.clone())
    }

    /// How these nodes refuse. Chance must not choose among the words, so writes come before reads, and answers before timeouts.
    pub(super) fn commonest(&self, is_wanted: impl Fn(usize) -> bool) -> Option<String> {
        let mut ranked = BTreeMap::<_, Refusals>::new();
        for (&(_, function, is_timeout), counts) in self.counts.iter().filter(|it| is_wanted(it.0.0)) {
            ranked
                .entry((function.is_read_only, is_timeout))
                .or_default()
                .add_all(counts);
        }
        ranked.values().next()?.commonest()
    }
}
