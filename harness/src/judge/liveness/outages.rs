//! Finds the times in which a healthy majority was asked for writes, and no node served one.
//!
//! Any answered write ends an outage, except for a refused compare-and-set, which stores nothing and so counts as a read. That the nodes were
//! asked in vain is shown by probes, and by the history only if there are none.

use std::collections::BTreeSet;
use std::ops::Range;

use partita_checker::run::is_answer;
use partita_history::{History, Operation, Outcome, object};

use super::{Conditions, Period, SECOND, Statuses, within};
use partita_reports::node_record::{Entry, Event, NodeRecord, ProbeOutcome};

/// Writes to a healthy system take this long now and then.
pub(super) const SHORTEST: u64 = SECOND / 5;
/// Clients that wait in reads send no write. After so many timeouts without one, nobody knows whether the outage went on.
const SILENT_TIMEOUTS: u64 = 3;

#[derive(Clone, Debug)]
pub(super) struct Outage {
    pub(super) period: Period,
    /// As clients saw it, without what the machine took.
    pub(super) length: u64,
    /// The longest part of that in which each healthy node that might have served was asked in vain again and again.
    pub(super) certain: u64,
    /// Whether writes that were given up may have succeeded.
    pub(super) may_be_slowness: bool,
    /// The node that the healthy nodes took for the leader throughout.
    pub(super) leader: Option<usize>,
}

struct Write {
    during: Range<u64>,
    /// Clients may go from node to node. The history has the last one. A client begins at its home if it is new, or has just
    /// spent its time in vain.
    first_node: Option<usize>,
    last_node: Option<usize>,
    is_answered: bool,
    /// Its outcome is unknown, and not because of a prompt error.
    is_given_up: bool,
}

impl Write {
    fn has_waited(&self) -> bool {
        self.during.end.saturating_sub(self.during.start) >= SHORTEST
    }

    /// Whether this shows that the node did not serve when it began.
    fn was_in_vain_at(&self, node: usize) -> bool {
        let ends = [self.first_node, self.last_node];
        match self.is_answered {
            true => ends == [Some(node); 2] && self.has_waited(),
            false => ends.contains(&Some(node)),
        }
    }
}

/// The writes of a run.
pub(super) struct Writes<'a> {
    conditions: &'a Conditions,
    pub(super) has_probes: bool,
    /// The probes, or else the writes of the history, in the order in which they began.
    all: Vec<Write>,
    /// When writes of either kind were answered, in order.
    answers: Vec<u64>,
}

impl<'a> Writes<'a> {
    pub(super) fn new(conditions: &'a Conditions, history: &History, record: &NodeRecord) -> Writes<'a> {
        let (mut all, mut processes) = (Vec::new(), BTreeSet::new());
        for it in history.operations() {
            let is_at_home = processes.insert(it.process);
            let during = it.invoked.time..it.completed.unwrap_or(it.invoked).time;
            let is_answered = is_answer(it.outcome, it.observed.is_some(), it.error.is_some());
            if !is_answered && during.end.saturating_sub(during.start) >= conditions.operation_timeout / 2 {
                processes.remove(&it.process);
            }
            if object::signature(it.f).is_read_only || it.f == object::CRASH || is_refused_comparison(&it) {
                continue;
            }
            let worker = it.process.checked_rem(conditions.homes.len() as u64);
            let has_waited =
                during.end.saturating_sub(during.start) >= SHORTEST.min(conditions.operation_timeout / 2);
            all.push(Write {
                during,
                first_node: worker
                    .filter(|_| is_at_home)
                    .map(|worker| conditions.homes[worker as usize]),
                last_node: conditions
                    .nodes
                    .iter()
                    .position(|name| Some(name.as_str()) == it.node),
                is_answered,
                is_given_up: it.outcome == Outcome::Info && has_waited,
            });
        }
        let mut probes = Vec::from_iter(record.entries.iter().filter_map(|it| probe(conditions, it)));
        probes.sort_by_key(|it| it.during.start);
        let mut answers = Vec::from_iter(
            all.iter()
                .chain(&probes)
                .filter(|it| it.is_answered)
                .map(|it| it.during.end),
        );
        answers.sort_unstable();
        // A system that does not take the probes' key is not down.
        let has_probes = probes.iter().any(|it| it.is_answered);
        Writes {
            conditions,
            has_probes,
            all: if has_probes { probes } else { all },
            answers,
        }
    }

    fn begun(&self, time: &Range<u64>) -> &[Write] {
        within(&self.all, time, |it| it.during.start)
    }

    pub(super) fn count(&self, time: &Range<u64>) -> u64 {
        self.begun(time).len() as u64
    }

    pub(super) fn outages(&self, period: &Period, statuses: &Statuses<'_>) -> Vec<Outage> {
        let answers = within(&self.answers, &period.during, |&it| it).iter().copied();
        let gaps = between(period.during.clone(), answers);
        let pause = if self.has_probes {
            self.conditions.limit()
        } else {
            self.conditions.operation_timeout
        };
        let silence = pause.max(SECOND).saturating_mul(SILENT_TIMEOUTS);
        let mut outages = Vec::new();
        for gap in gaps {
            let steady = self
                .begun(&gap)
                .chunk_by(|a, b| b.during.start.saturating_sub(a.during.end) <= silence);
            outages.extend(steady.filter_map(|writes| self.outage(period, writes, gap.end, statuses)));
        }
        outages
    }

    /// The outage that these writes have met, none of which was answered before `end`.
    fn outage(&self, period: &Period, writes: &[Write], end: u64, statuses: &Statuses<'_>) -> Option<Outage> {
        let time = writes.first()?.during.start..writes.iter().map(|it| it.during.end).max()?.min(end);
        let length = Some(self.conditions.unstarved(&time)).filter(|&it| it >= SHORTEST)?;
        let outage = period.part(time.clone());
        let commits = self.unacknowledged_commits(&outage, writes, statuses);
        let asked = |&node: &usize| {
            writes
                .iter()
                .filter(move |it| it.was_in_vain_at(node))
                .map(|it| it.during.start)
        };
        let mut certain = Vec::from_iter(between(time.clone(), commits.iter().copied()));
        certain = overlap(&certain, &self.covered(period.nodes.iter().flat_map(asked)));
        // Followers need not pass requests on, so whoever may have led must have been asked itself.
        for node in &period.nodes {
            certain = overlap(
                &certain,
                &self.covered(asked(node).chain(statuses.following(*node, &time))),
            );
        }
        Some(Outage {
            length,
            certain: certain
                .iter()
                .map(|it| self.conditions.unstarved(it))
                .max()
                .unwrap_or(0),
            may_be_slowness: !commits.is_empty(),
            leader: statuses.lasting_leader(&outage),
            period: outage,
        })
    }

    /// When the log grew, perhaps by a write that was given up at a healthy node or a leader. Then the system may be slow, but serve.
    fn unacknowledged_commits(&self, outage: &Period, writes: &[Write], statuses: &Statuses<'_>) -> Vec<u64> {
        let may_serve =
            |node: &usize| outage.nodes.contains(node) || statuses.may_have_led(*node, &outage.during);
        let serving = Vec::from_iter((0..self.conditions.nodes.len()).filter(may_serve));
        let mut given_up = writes
            .iter()
            .filter(|it| it.is_given_up && it.last_node.is_none_or(|node| serving.contains(&node)))
            .peekable();
        let (mut commits, mut until) = (statuses.commits(outage), 0);
        commits.retain(|&time| {
            while let Some(write) = given_up.next_if(|it| it.during.start <= time) {
                until = until.max(write.during.end.saturating_add(self.conditions.limit() / 2));
            }
            time <= until
        });
        commits
    }

    /// The times that these moments cover without a pause of over half the limit. A node may have served in a longer one.
    fn covered(&self, moments: impl Iterator<Item = u64>) -> Vec<Range<u64>> {
        let mut moments = Vec::from_iter(moments);
        moments.sort_unstable();
        let dense = moments.chunk_by(|a, b| b - a <= self.conditions.limit() / 2);
        dense.map(|it| it[0]..it[it.len() - 1]).collect()
    }
}

fn is_refused_comparison(it: &Operation<'_>) -> bool {
    let has_compared = it.observed.is_some() || it.error.is_none_or(|it| it.starts_with(object::OTHER_VALUE));
    matches!(it.f, "cas" | "create") && it.outcome == Outcome::Fail && has_compared
}

fn probe(conditions: &Conditions, entry: &Entry) -> Option<Write> {
    let Event::Probe { began, outcome } = &entry.event else {
        return None;
    };
    let node = conditions.nodes.iter().position(|it| *it == entry.node);
    Some(Write {
        during: *began..entry.time,
        first_node: node,
        last_node: node,
        is_answered: *outcome == ProbeOutcome::Ok {},
        is_given_up: matches!(outcome, ProbeOutcome::Info { .. })
            && entry.time.saturating_sub(*began) >= SHORTEST,
    })
}

/// What two lists of times have in common. Each is in order, and without overlaps.
fn overlap(some: &[Range<u64>], others: &[Range<u64>]) -> Vec<Range<u64>> {
    let parts = some.iter().flat_map(|one| {
        let later = &others[others.partition_point(|it| it.end <= one.start)..];
        later
            .iter()
            .take_while(|it| it.start < one.end)
            .map(|it| it.start.max(one.start)..it.end.min(one.end))
    });
    parts.collect()
}

/// The parts into which these moments, which are in order, cut a time. Short ones are left out.
fn between(time: Range<u64>, moments: impl Iterator<Item = u64>) -> impl Iterator<Item = Range<u64>> {
    let parts = moments
        .chain([time.end])
        .scan(time.start, |start, end| Some(std::mem::replace(start, end)..end));
    parts.filter(|it| it.end.saturating_sub(it.start) >= SHORTEST)
}
