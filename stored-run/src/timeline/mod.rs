//! Who led when, by the [record of the nodes](crate::node_record). Faults, checks and reports all ask here.
//!
//! - [`present_roles`]: what a fault aims at, while the run goes on.
//! - `tenures`: which nodes have shown that they led a term. The check of leaders convicts by these.
//! - `Timeline`: the role of each node over time, for reports. It comes from its statuses, the changes that it logged, and those tenures.
//!
//! [`LogReader`] puts what a log says into the record. When faults acted is told by [`Injection`].

mod log_reader;
mod tenures;
mod unread_logs;

use std::collections::{BTreeMap, BTreeSet};

pub use crate::measures::is_leader as leads;
use partita_history::Injection;
use partita_history::{FaultEvent, FaultOutcome, FaultPhase};
use partita_target::Status;

pub use self::log_reader::LogReader;
pub use self::tenures::{Sign, Tenure, tenures};
use crate::fault_names::PAUSES;
use crate::node_record::{Entry, Event, LEADER, NodeRecord};
use crate::{Metric, Run};

/// How long an answer to a poll may take, in nanoseconds: about one polling interval.
const ANSWER_NS_MAX: u64 = 200_000_000;

/// The role of each node that has one in its latest status. If several claim to lead, only those of the highest term do.
pub fn present_roles(latest: &[(&str, &Status)]) -> BTreeMap<String, String> {
    let claims = latest.iter().filter(|(_, status)| status.role == LEADER);
    let highest = claims.map(|(_, status)| status.term).max();
    let with_role = latest.iter().filter(|(_, status)| !status.role.is_empty());
    let roles = with_role.map(
        |&(node, status)| match status.role == LEADER && Some(status.term) < highest {
            true => (node.into(), "deposed leader".into()),
            false => (node.into(), status.role.clone()),
        },
    );
    roles.collect()
}

/// The roles of all nodes over time.
#[derive(Debug, Default)]
pub struct Timeline {
    /// In order of time. What one says of its node's role and term holds until the next.
    pub samples: Vec<Metric>,
    /// The nodes that log every change of role.
    pub logged: BTreeSet<String>,
    /// For a node and a term that it led, another node that led it too.
    rivals: BTreeMap<(String, u64), String>,
    /// Why the record of the nodes could not be used.
    pub problem: Option<String>,
}

impl Timeline {
    /// Reads the run's record. What that lacks, as in a run that was killed, comes from its metrics and logs.
    pub fn of_run(run: &Run) -> Timeline {
        let is_stored = !run.directory.as_os_str().is_empty();
        let (stored, problem) = match is_stored.then(|| NodeRecord::stored(&run.directory)) {
            Some(Err(error)) => (None, std::error::Error::source(&error).map(ToString::to_string)),
            stored => (stored.and_then(|it| it.ok()?), None),
        };
        let stored = stored.map(|it| crate::shown_group::shown(run, &it).unwrap_or(it));
        let mut record = stored.unwrap_or_else(|| NodeRecord::of_metrics(run.metrics.clone()));
        unread_logs::fill_in(&mut record, run);
        Timeline {
            problem,
            ..Timeline::of(&record)
        }
    }

    /// By the record alone.
    pub fn of(record: &NodeRecord) -> Timeline {
        let mut nodes = BTreeMap::<&str, NodeSamples>::new();
        for entry in &record.entries {
            nodes.entry(&entry.node).or_default().note(entry);
        }
        let mut timeline = Timeline::default();
        let mut tenures = tenures(record);
        // Terms begin anew after a rewind, and only a line of a log says on which side of it it stands.
        let has_rewinds = record
            .entries
            .iter()
            .any(|it| matches!(it.event, Event::Rewinding { .. }));
        tenures.retain(|it| match it.sign {
            Sign::Statuses { .. } => !has_rewinds,
            Sign::Line { is_guess, .. } => !is_guess,
        });
        for tenure in &tenures {
            let rival = tenures.iter().find(|it| it.contradicts(tenure));
            let key = (tenure.node.to_owned(), tenure.term);
            timeline.rivals.extend(rival.map(|it| (key, it.node.to_owned())));
            if let (Sign::Line { time: Some(time), .. }, Some(own)) =
                (tenure.sign, nodes.get_mut(tenure.node))
            {
                own.note_election(tenure, time, rival.is_some());
            }
        }
        for (node, own) in nodes {
            timeline
                .logged
                .extend((!own.logged.is_empty()).then(|| node.to_owned()));
            timeline.samples.extend(own.merged());
        }
        timeline.samples.sort_by_key(|it| it.time);
        timeline
    }

    /// Each time that a node was seen to lead, with that node and its term, in order.
    pub fn seen_leading(&self) -> impl Iterator<Item = (u64, &str, Option<u64>)> {
        let leading = self.samples.iter().filter(|it| is_leading(it));
        leading.map(|it| (it.time, it.node.as_str(), it.term))
    }

    /// Another node that led this term of this one, if a term may have only one leader.
    pub fn rival(&self, node: &str, term: u64) -> Option<&String> {
        self.rivals.get(&(node.to_owned(), term))
    }
}

/// What one node has said, each list in order of time.
#[derive(Default)]
struct NodeSamples {
    polled: Vec<Metric>,
    /// Its changes of role, if it logs them all.
    logged: Vec<Metric>,
    /// The elections that only a line of its log shows.
    elected: Vec<Metric>,
}

impl NodeSamples {
    fn note(&mut self, Entry { time, node, event }: &Entry) {
        match event {
            Event::Status(it) => self.polled.push(sample(*time, node, &it.role, it.term)),
            Event::Silent { .. } => self.polled.push(silence(*time, node)),
            Event::Role { role, term } => self.logged.push(sample(*time, node, role, *term)),
            _ => {}
        }
    }

    /// The time of a line may be that of its arrival, which is late if the log is buffered, and it is 0 for all that came before the
    /// load. Such a line says only that the node had won by then. That is worth a false moment only if the term had two leaders.
    fn note_election(&mut self, tenure: &Tenure<'_>, time: u64, has_rival: bool) {
        let (term, before) = (Some(tenure.term), up_to(&self.polled, time));
        let shows_it = |it: &Metric| is_leading(it) && it.term == term;
        if self.logged.iter().chain(before).any(shows_it) {
            return;
        }
        let answers = before.iter().rev().filter(|it| it.up);
        let outdated = answers.take_while(|it| it.term > term).last();
        if has_rival || time > 0 && outdated.is_none() {
            let time = outdated.map_or(time, |it| it.time.saturating_sub(1));
            self.elected.push(sample(time, tenure.node, LEADER, tenure.term));
        }
    }

    fn merged(mut self) -> impl Iterator<Item = Metric> {
        let mut exact = [self.logged.as_slice(), &self.elected].concat();
        exact.sort_by_key(|it| it.time);
        self.polled.retain(|it| !is_overtaken(it, &exact));
        catch_up(&mut self.polled, &self.logged);
        self.polled.into_iter().chain(exact)
    }
}

fn sample(time: u64, node: &str, role: &str, term: u64) -> Metric {
    Metric {
        up: true,
        role: (!role.is_empty()).then(|| role.to_owned()),
        // A system without terms is recorded with term 0.
        term: (term > 0).then_some(term),
        ..silence(time, node)
    }
}

fn silence(time: u64, node: &str) -> Metric {
    Metric {
        time,
        node: node.to_owned(),
        ..Metric::default()
    }
}

fn is_leading(sample: &Metric) -> bool {
    sample.role.as_deref().is_some_and(leads)
}

fn up_to(samples: &[Metric], time: u64) -> &[Metric] {
    &samples[..samples.partition_point(|it| it.time <= time)]
}

/// A status may lag behind the log: etcd's has the term of the last entry that it has applied. Only if the status itself goes back has
/// the node lost its term.
fn catch_up(polled: &mut [Metric], logged: &[Metric]) {
    let (mut last_term, mut lost_at) = (None, 0);
    for answer in polled.iter_mut().filter(|it| it.up && it.term.is_some()) {
        if std::mem::replace(&mut last_term, answer.term) > answer.term {
            lost_at = answer.time;
        }
        // Adapters call a node a candidate if its status names no leader, which a follower's does too.
        let is_guess = |it: &Metric| {
            it.term == answer.term
                && [&answer.role, &it.role].map(Option::as_deref) == [Some("candidate"), Some("follower")]
        };
        let said = up_to(logged, answer.time).last();
        if let Some(said) = said.filter(|it| (it.term > answer.term || is_guess(it)) && it.time >= lost_at) {
            (answer.role, answer.term) = (said.role.clone(), said.term);
        }
    }
}

/// Whether a polled answer is outdated: the log shows that the node was elected just before, and it did not step down.
fn is_overtaken(answer: &Metric, logged: &[Metric]) -> bool {
    let is_just_elected = |said: &Metric| {
        is_leading(said) && answer.term <= said.term && answer.time - said.time < ANSWER_NS_MAX
    };
    answer.up && !is_leading(answer) && up_to(logged, answer.time).last().is_some_and(is_just_elected)
}

/// The samples, with each node down while it certainly was paused. Polling misses a short pause: the answer is only late.
pub fn with_pauses(samples: &[Metric], faults: &[FaultEvent]) -> Vec<Metric> {
    let heard = BTreeSet::from_iter(samples.iter().map(|it| &it.node));
    let mut samples = samples.to_vec();
    for pause in Injection::all(faults).filter(|it| is_pause(it.event)) {
        let (nodes, during) = (&pause.event.value.nodes, pause.certain());
        // An answer stamped during the pause was given before it.
        samples.retain(|it| !(it.up && during.contains(&it.time) && nodes.contains(&it.node)));
        let paused = nodes.iter().filter(|node| heard.contains(node));
        samples.extend(paused.map(|node| silence(during.start, node)));
    }
    samples.sort_by_key(|it| it.time);
    samples
}

/// Whether this event is a confirmed pause.
pub fn is_pause(fault: &FaultEvent) -> bool {
    PAUSES.contains(&fault.f.as_str())
        && fault.value.phase == FaultPhase::Injected
        && fault.value.outcome == Some(FaultOutcome::Confirmed)
}

#[cfg(test)]
mod tests;
