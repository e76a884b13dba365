//! Finds the times in which a healthy majority was asked for writes, and no node served one.
//!
//! Any answered write ends an outage, except for a refused compare-and-set, which stores nothing and so counts as a read. That the nodes were
//! asked in vain is shown by probes, and by the history only if there are none.
//!
//! Outages are also found for the reads of each key, and for its writes.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use partita_history::{History, Operation, Outcome, Value, object};
use partita_stored_run::evidence::Conditions;
use partita_stored_run::measures::is_answer;
use partita_stored_run::node_record::{Entry, Event, NodeRecord, ProbeOutcome};

use super::{AFTERMATH, Period, SECOND, Statuses, within};

/// Writes to a healthy system take this long now and then.
pub(super) const SHORTEST: u64 = SECOND / 5;
/// Clients that wait in reads send no write. After so many timeouts without one, nobody knows whether the outage went on.
const SILENT_TIMEOUTS: u64 = 3;
/// Fewer requests may all have gone to followers by chance.
const LIKELY_REQUESTS: usize = 10;

#[derive(Clone, Debug)]
pub(super) struct Outage {
    pub(super) period: Period,
    /// As clients saw it, without what the machine took.
    pub(super) length: u64,
    /// The longest part of that in which each healthy node that might have served was asked in vain again and again.
    pub(super) certain: u64,
    /// The longest part in which some healthy node was asked in vain again and again.
    pub(super) likely: u64,
    /// The part from its start until each healthy node that might have served was last asked in vain. After that, the clients may only
    /// have waited for requests that a fault had swallowed.
    pub(super) asked: u64,
    /// Whether the healthy nodes were asked in vain too often for chance.
    pub(super) is_often: bool,
    /// Whether writes that were given up may have succeeded.
    pub(super) may_be_slowness: bool,
    /// The node that the healthy nodes took for the leader throughout.
    pub(super) leader: Option<usize>,
}

/// The reads or the writes of one key.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Subject {
    pub(super) key: Value,
    pub(super) is_read: bool,
}

#[derive(Clone)]
struct Request {
    during: Range<u64>,
    /// Clients may go from node to node. The history has the last one. A client begins at its home if it is new, or has just
    /// spent its time in vain.
    first_node: Option<usize>,
    last_node: Option<usize>,
    is_answered: bool,
    /// Its outcome is unknown, and not because of a prompt error.
    is_given_up: bool,
}

impl Request {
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

/// The writes of a run, or the requests of one [`Subject`].
pub(super) struct Requests<'a> {
    conditions: &'a Conditions,
    pub(super) has_probes: bool,
    /// The probes, or else the operations of the history, in the order in which they began.
    all: Vec<Request>,
    /// When requests of either kind were answered, in order.
    answers: Vec<u64>,
    /// Where probes were served meanwhile, if `all` has none.
    served: Option<&'a ServedProbes>,
}

/// When probes were served, in order, each with its node.
pub(super) struct ServedProbes(Vec<(u64, Option<usize>)>);

impl ServedProbes {
    pub(super) fn of(conditions: &Conditions, record: &NodeRecord) -> ServedProbes {
        let node = |entry: &Entry| conditions.nodes.iter().position(|it| *it == entry.node);
        let served = record.entries.iter().filter(|it| is_served_probe(it));
        ServedProbes(served.map(|it| (it.time, node(it))).collect())
    }

    /// Whether only other nodes served in this time. A node that does not lead may refuse, and need not pass a request on.
    fn were_elsewhere(&self, node: usize, time: &Range<u64>) -> bool {
        let served = within(&self.0, time, |it| it.0);
        !served.is_empty() && served.iter().all(|it| it.1 != Some(node))
    }
}

/// The writes of the history with their keys, in the order in which they began.
pub(super) struct KeyedWrites<'a> {
    conditions: &'a Conditions,
    all: Vec<(&'a Value, Request)>,
}

impl<'a> KeyedWrites<'a> {
    pub(super) fn of(conditions: &'a Conditions, history: &'a History) -> KeyedWrites<'a> {
        let writes = of_history(conditions, history).filter(|it| is_write(&it.0));
        let all = Vec::from_iter(writes.filter_map(|(it, request)| Some((it.key?, request))));
        KeyedWrites { conditions, all }
    }

    /// The writes in a time to those keys that got none through in it.
    pub(super) fn of_unserved_keys(&self, time: &Range<u64>) -> Requests<'a> {
        let begun = within(&self.all, time, |it| it.1.during.start);
        // Statuses lag, and an answer of the old leader may still be on its way.
        let inner = time.start + AFTERMATH..time.end.saturating_sub(AFTERMATH);
        let served = (begun.iter()).filter(|it| it.1.is_answered && inner.contains(&it.1.during.end));
        let served = BTreeSet::from_iter(served.map(|it| it.0));
        let own = begun
            .iter()
            .filter(|it| !served.contains(it.0) && !it.1.is_answered);
        Requests::new(
            self.conditions,
            own.map(|it| it.1.clone()).collect(),
            Vec::new(),
            false,
        )
    }
}

impl<'a> Requests<'a> {
    /// All writes. `record` has their probes.
    pub(super) fn writes(conditions: &'a Conditions, history: &History, record: &NodeRecord) -> Requests<'a> {
        let all = of_history(conditions, history).filter(|it| is_write(&it.0));
        let probes = record.entries.iter().filter_map(|entry| match &entry.event {
            Event::Probe { began, outcome, .. } => Some(probe(conditions, entry, *began, outcome)),
            _ => None,
        });
        let probes = Vec::from_iter(probes);
        // A system that does not take the probes' key is not down.
        let has_probes = probes.iter().any(|it| it.is_answered);
        Requests::new(conditions, all.map(|it| it.1).collect(), probes, has_probes)
    }

    /// The requests of each subject that was ever asked in vain. A client may not understand what it is told of a key that does not exist, so a
    /// key counts from its first answer, and a kind of request only if some key has had an answer to it.
    pub(super) fn by_key(
        conditions: &'a Conditions,
        history: &History,
        record: &NodeRecord,
    ) -> Vec<(Subject, Requests<'a>)> {
        let (mut known, mut has_answers) = (BTreeMap::<&Value, u64>::new(), [false; 2]);
        let mut all = BTreeMap::<(&Value, bool), [Vec<Request>; 2]>::new();
        for (operation, request) in of_history(conditions, history) {
            let (Some(key), is_read) = (operation.key, object::signature(operation.f).is_read_only) else {
                continue;
            };
            has_answers[usize::from(is_read)] |= request.is_answered;
            if request.is_answered {
                known.entry(key).or_insert(request.during.end);
            }
            if known.get(key).is_some_and(|&since| since <= request.during.start) {
                all.entry((key, is_read)).or_default()[0].push(request);
            }
        }
        let takes_probes = record.entries.iter().any(is_served_probe);
        for entry in &record.entries {
            if let (
                Event::Probe {
                    key: Some(key),
                    began,
                    outcome,
                },
                true,
            ) = (&entry.event, takes_probes)
            {
                all.entry((key, false)).or_default()[1].push(probe(conditions, entry, *began, outcome));
            }
            if let Event::ReadProbe { key, began, outcome } = &entry.event {
                all.entry((key, true)).or_default()[1].push(Request {
                    // It has had all of the promised time, and leaves nothing in the log.
                    is_given_up: false,
                    ..probe(conditions, entry, *began, outcome)
                });
            }
        }
        all.retain(|&(_, is_read), own| {
            has_answers[usize::from(is_read)] && own.iter().flatten().any(|it| !it.is_answered)
        });
        Vec::from_iter(all.into_iter().map(|((key, is_read), [own, probes])| {
            let has_probes = !probes.is_empty();
            (
                Subject {
                    key: key.clone(),
                    is_read,
                },
                Requests::new(conditions, own, probes, has_probes),
            )
        }))
    }

    fn new(
        conditions: &'a Conditions,
        own: Vec<Request>,
        mut probes: Vec<Request>,
        has_probes: bool,
    ) -> Requests<'a> {
        probes.sort_by_key(|it| it.during.start);
        let answered = own.iter().chain(&probes).filter(|it| it.is_answered);
        let mut answers = Vec::from_iter(answered.map(|it| it.during.end));
        answers.sort_unstable();
        Requests {
            conditions,
            has_probes,
            all: if has_probes { probes } else { own },
            answers,
            served: None,
        }
    }

    /// Lets a request of the workload count as in vain only at a node that might have served it. Probes go to every node anyway.
    pub(super) fn beside(self, served: &'a ServedProbes) -> Requests<'a> {
        Requests {
            served: (!self.has_probes).then_some(served),
            ..self
        }
    }

    fn begun(&self, time: &Range<u64>) -> &[Request] {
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
    fn outage(
        &self,
        period: &Period,
        writes: &[Request],
        end: u64,
        statuses: &Statuses<'_>,
    ) -> Option<Outage> {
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
        let near = |it: u64| {
            let half = self.conditions.limit() / 2;
            it.saturating_sub(half)..it.saturating_add(half)
        };
        let in_vain = Vec::from_iter(period.nodes.iter().flat_map(|node| {
            asked(node).filter(move |&at| !self.served.is_some_and(|it| it.were_elsewhere(*node, &near(at))))
        }));
        let mut last_asked = in_vain.iter().copied().max();
        let (is_often, covered) = (
            in_vain.len() >= LIKELY_REQUESTS,
            self.covered(in_vain.into_iter()),
        );
        let likely = covered
            .iter()
            .filter(|_| is_often)
            .map(|it| self.conditions.unstarved(it));
        let likely = likely.max().unwrap_or(0);
        certain = overlap(&certain, &covered);
        // Followers need not pass requests on, so whoever may have led must have been asked itself.
        for node in &period.nodes {
            let moments = || asked(node).chain(statuses.following(*node, &time));
            certain = overlap(&certain, &self.covered(moments()));
            last_asked = last_asked.min(moments().max());
        }
        Some(Outage {
            length,
            asked: last_asked.map_or(0, |it| self.conditions.unstarved(&(time.start..it))),
            is_often,
            certain: certain
                .iter()
                .map(|it| self.conditions.unstarved(it))
                .max()
                .unwrap_or(0),
            likely,
            may_be_slowness: !commits.is_empty(),
            leader: statuses.lasting_leader(&outage),
            period: outage,
        })
    }

    /// When the log grew, perhaps by a write that was given up at a healthy node or a leader. Then the system may be slow, but serve.
    fn unacknowledged_commits(
        &self,
        outage: &Period,
        writes: &[Request],
        statuses: &Statuses<'_>,
    ) -> Vec<u64> {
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

fn is_write(it: &Operation<'_>) -> bool {
    !object::signature(it.f).is_read_only && !is_refused_comparison(it)
}

fn is_served_probe(it: &Entry) -> bool {
    matches!(&it.event, Event::Probe { outcome, .. } if *outcome == ProbeOutcome::Ok {})
}

fn is_refused_comparison(it: &Operation<'_>) -> bool {
    let has_compared = it.observed.is_some() || it.error.is_none_or(|it| it.starts_with(object::OTHER_VALUE));
    matches!(it.f, "cas" | "create") && it.outcome == Outcome::Fail && has_compared
}

fn of_history<'a>(
    conditions: &'a Conditions,
    history: &'a History,
) -> impl Iterator<Item = (Operation<'a>, Request)> {
    let mut processes = BTreeSet::new();
    let all = history.operations().map(move |it| {
        let is_at_home = processes.insert(it.process);
        let during = it.invoked.time..it.completed.unwrap_or(it.invoked).time;
        let length = during.end.saturating_sub(during.start);
        let is_answered = is_answer(it.outcome, it.observed.is_some(), it.error.is_some());
        if !is_answered && length >= conditions.operation_timeout / 2 {
            processes.remove(&it.process);
        }
        let worker = it.process.checked_rem(conditions.homes.len() as u64);
        let home = worker
            .filter(|_| is_at_home)
            .map(|worker| conditions.homes[worker as usize]);
        let last_node = (conditions.nodes.iter()).position(|name| Some(name.as_str()) == it.node);
        let request = Request {
            during,
            first_node: if conditions.has_direct_calls {
                last_node
            } else {
                home
            },
            last_node,
            is_answered: is_answered || is_refused_comparison(&it),
            is_given_up: it.outcome == Outcome::Info
                && length >= SHORTEST.min(conditions.operation_timeout / 2),
        };
        (it, request)
    });
    all.filter(|it| it.0.f != object::CRASH)
}

fn probe(conditions: &Conditions, entry: &Entry, began: u64, outcome: &ProbeOutcome) -> Request {
    let node = conditions.nodes.iter().position(|it| *it == entry.node);
    Request {
        during: began..entry.time,
        first_node: node,
        last_node: node,
        is_answered: *outcome == ProbeOutcome::Ok {},
        is_given_up: matches!(outcome, ProbeOutcome::Info { .. })
            && entry.time.saturating_sub(began) >= SHORTEST,
    }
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
