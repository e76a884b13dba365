//! What the assertions of all nodes add up to. Reading a line twice changes nothing.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Instant;

use partita_history::counted;
use partita_stored_run::{CheckOutcome, Held};

use super::line::{Assertion, Kind};

/// How many different assertions are kept, and as many that failed. Messages with numbers in them would never end.
const KEPT_MAX: usize = 10_000;
/// How many are named in a sentence.
const NAMED_MAX: usize = 5;

type Name = (Kind, String);

#[derive(Debug, Default)]
pub(crate) struct Tally {
    /// Whether each has ever held.
    seen: BTreeMap<Name, bool>,
    failed: BTreeMap<Name, Failure>,
    /// Whether some did not fit into `seen`.
    has_more: bool,
    /// A node that wrote an assertion that can't be read.
    pub(super) unreadable: Option<String>,
}

#[derive(Debug)]
struct Failure {
    /// How many others were read before it.
    order: usize,
    seen: Instant,
    /// The first, and its node.
    first: Assertion,
    node: String,
    other_nodes: BTreeSet<String>,
}

impl Tally {
    pub(super) fn add(&mut self, node: &str, assertion: Assertion) {
        let name = (assertion.kind, assertion.message.clone());
        if self.seen.len() < KEPT_MAX || self.seen.contains_key(&name) {
            *self.seen.entry(name.clone()).or_default() |= assertion.held == Some(true);
        } else {
            self.has_more = true;
        }
        let order = self.failed.len();
        if assertion.held == Some(false) && !assertion.kind.is_coverage() && order < KEPT_MAX {
            let failure = self.failed.entry(name).or_insert_with(|| Failure {
                order,
                seen: Instant::now(),
                first: assertion,
                node: node.to_owned(),
                other_nodes: BTreeSet::new(),
            });
            failure
                .other_nodes
                .extend((failure.node != node).then(|| node.to_owned()));
        }
    }

    pub(super) fn has_failure(&self) -> bool {
        !self.failed.is_empty()
    }

    /// The message of each that has failed, when that was read, and its nodes. The earliest comes first.
    pub(crate) fn failed(&self) -> Vec<(&str, Instant, Vec<&String>)> {
        let mut failed = Vec::from_iter(self.failed.values());
        failed.sort_by_key(|it| it.order);
        let failed = failed.into_iter().map(|it| {
            let nodes = it.other_nodes.iter().chain([&it.node]).collect();
            (it.first.message.as_str(), it.seen, nodes)
        });
        failed.collect()
    }

    /// Each `sometimes` and `reachable` that held, or that never did, as in `sometimes: a snapshot is sent`.
    pub(crate) fn coverage(&self, held: bool) -> impl Iterator<Item = String> {
        let seen = self.seen.iter();
        seen.filter(move |((kind, _), has_held)| kind.is_coverage() && **has_held == held)
            .map(|((kind, message), _)| format!("{}: {message}", kind.name()))
    }

    /// The result of the check; none if the nodes wrote no assertion.
    pub(crate) fn outcome(&self) -> Option<CheckOutcome> {
        let mut failed = Vec::from_iter(self.failed.values());
        failed.sort_by_key(|failure| failure.order);
        let told = named(failed.iter().map(|failure| failure.describe()));
        let coverage = self.describe_coverage();
        Some(match (failed.len(), &self.unreadable) {
            (0, Some(node)) => CheckOutcome::Undecided(format!(
                "{node} wrote an assertion that may have failed, but is torn or can't be read: look at it in `nodes/{node}/assertions`"
            )),
            (0, None) if self.seen.is_empty() => return None,
            (0, None) => self.held().with_note(coverage).into(),
            (count, _) => CheckOutcome::Invalid(format!(
                "{} of the system failed: {told}{}",
                counted(count as u64, "assertion"),
                coverage.map_or(String::new(), |text| format!(". {text}"))
            )),
        })
    }

    /// The result if none has failed.
    fn held(&self) -> Held {
        let seen = self.seen.iter();
        let always = seen
            .clone()
            .filter(|((kind, _), held)| !kind.is_coverage() && **held);
        let claim = match always.count() {
            0 => "no assertion of a node failed".to_owned(),
            count => format!("no assertion of a node failed, and {count} `always` held"),
        };
        // These two are right if they are never reached.
        let may_be_unreached = |kind| matches!(kind, Kind::Unreachable | Kind::AlwaysOrUnreachable);
        let made = seen
            .clone()
            .filter(|((kind, _), held)| **held || may_be_unreached(*kind));
        let unreached = seen.filter(|((kind, _), held)| *kind == Kind::Always && !**held);
        let unreached = named(unreached.map(|((_, message), _)| format!("`always: {message}`")));
        let unreached = (!unreached.is_empty()).then(|| format!("no node reached {unreached}"));
        Held::new(claim, "among", made.count() as u64, "observed assertion").skipping(unreached)
    }

    fn describe_coverage(&self) -> Option<String> {
        let (held, missed) = (self.coverage(true).count(), self.coverage(false).count());
        let mut text = format!("Of `sometimes` and `reachable`, {held} of {} held", held + missed);
        if missed > 0 {
            text += &format!(
                "; not {}",
                named(self.coverage(false).map(|name| format!("`{name}`")))
            );
        }
        let more = self
            .has_more
            .then(|| format!("Only the first {KEPT_MAX} assertions are counted"));
        let parts = Vec::from_iter((held + missed > 0).then_some(text).into_iter().chain(more));
        (!parts.is_empty()).then(|| parts.join(". "))
    }
}

impl Failure {
    fn describe(&self) -> String {
        let (first, node) = (&self.first, &self.node);
        let mut text = format!("`{}: {}` on {node}", first.kind.name(), first.message);
        if !self.other_nodes.is_empty() {
            text += &format!(
                " (and {})",
                Vec::from_iter(self.other_nodes.iter().cloned()).join(", ")
            );
        }
        text.extend(first.place.iter().map(|place| format!(" at `{place}`")));
        text.extend(first.details.iter().map(|details| format!(", with `{details}`")));
        text
    }
}

/// The first few, and how many more there are.
fn named(mut all: impl Iterator<Item = String>) -> String {
    let first = Vec::from_iter(all.by_ref().take(NAMED_MAX)).join("; ");
    match all.count() {
        0 => first,
        more => format!("{first}; and {more} more"),
    }
}

#[cfg(test)]
mod tests {
    use partita_checker::Verdict;

    use super::super::line::{parse, tests::line};
    use super::*;

    fn add(tally: &mut Tally, node: &str, kind: Kind, message: &str, held: Option<bool>) {
        tally.add(node, parse(&line(kind, message, held)).assertions.remove(0));
    }

    #[test]
    fn only_what_failed_is_a_violation_and_the_rest_is_counted() {
        let mut tally = Tally::default();
        assert_eq!(tally.outcome(), None);
        add(&mut tally, "n1", Kind::Always, "declared", None);
        assert_eq!(
            tally.outcome().unwrap().judged().unwrap().0,
            Verdict::NotExercised
        );
        add(&mut tally, "n1", Kind::Unreachable, "declared", None);
        add(&mut tally, "n1", Kind::Always, "ordered", Some(true));
        add(&mut tally, "n1", Kind::Sometimes, "full", Some(true));
        add(&mut tally, "n2", Kind::Sometimes, "full", Some(false));
        add(&mut tally, "n2", Kind::Reachable, "split", None);
        let coverage = "Of `sometimes` and `reachable`, 1 of 2 held; not `reachable: split`";
        let valid = format!(
            "no assertion of a node failed, and 1 `always` held, among 3 observed assertions. {coverage}"
        );
        assert_eq!(tally.outcome().unwrap().judged(), Some((Verdict::Valid, valid)));
        for node in ["n2", "n2", "n1"] {
            add(&mut tally, node, Kind::Always, "ordered", Some(false));
        }
        let invalid = format!(
            "1 assertion of the system failed: `always: ordered` on n2 (and n1) at `log.go:41 (put)`, with \
             `{{\"term\":3}}`. {coverage}"
        );
        assert_eq!(tally.outcome(), Some(CheckOutcome::Invalid(invalid)));
    }

    #[test]
    fn a_flood_of_messages_is_bounded_and_hides_no_failure() {
        let mut tally = Tally::default();
        for number in 0..KEPT_MAX + 10 {
            add(&mut tally, "n1", Kind::Reachable, &number.to_string(), None);
        }
        add(&mut tally, "n1", Kind::Unreachable, "late", Some(false));
        assert_eq!(tally.seen.len(), KEPT_MAX);
        let Some(CheckOutcome::Invalid(why)) = tally.outcome() else {
            panic!()
        };
        assert!(
            why.contains("`unreachable: late`") && why.contains("Only the first") && why.len() < 400,
            "{why}"
        );
    }
}
