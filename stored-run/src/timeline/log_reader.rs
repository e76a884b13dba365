//! Reads a node's changes of role from its log, and puts lines on the run's clock.

use std::ops::RangeInclusive;

use partita_history::FaultEvent;

use crate::log_times::{self, SOON_US};
use crate::log_timestamps::{self, logged_us};
use crate::measures::{RoleChange, is_leader};
use crate::node_record::{Entry, Event};

/// A role that is logged again is kept no more often than nodes are polled.
const REPEAT_NS_MIN: u64 = 200_000_000;

/// Takes the lines of one log in their order.
pub struct LogReader<'a> {
    node: &'a str,
    /// From the beginning of the load to the end of the run, in microseconds since 1970.
    run_us: RangeInclusive<i64>,
    /// Whether a fault has changed the clock that stamps the lines.
    is_skewed: bool,
    /// How far the timestamps are ahead of UTC. The first tells.
    pub(crate) zone_us: Option<i64>,
    /// Go's default logger gives whole seconds. Such a line would put an election up to a second too early, before the polls that
    /// it followed.
    has_fractions: bool,
    changes: Vec<(u64, RoleChange)>,
}

impl<'a> LogReader<'a> {
    pub fn new(node: &'a str, run_us: RangeInclusive<i64>, faults: &[FaultEvent]) -> LogReader<'a> {
        LogReader {
            node,
            run_us,
            is_skewed: log_times::skewed(faults).contains(node),
            zone_us: None,
            has_fractions: false,
            changes: Vec::new(),
        }
    }

    /// Notes the next line.
    pub fn note(&mut self, line: &str) {
        if self.zone_us.is_none() {
            self.zone_us =
                logged_us(line).map(|it| log_times::zone_in(&self.run_us, it, *self.run_us.start()));
        }
        let change = RoleChange::parse(line).filter(|it| !self.is_skewed && !self.is_hearsay(it, line));
        let Some((change, stamp)) = change.and_then(|it| Some((it, log_timestamps::stamp(line)?))) else {
            return;
        };
        self.has_fractions |= line[stamp.from..stamp.to].contains(['.', ',']);
        let Some(time) = self.since_start(stamp.at_us - self.zone_us.unwrap_or(0)) else {
            return;
        };
        // Some systems put their role into every line.
        let is_repeated = |(at, last): &(u64, RoleChange)| {
            (&last.role, last.term) == (&change.role, change.term) && time.abs_diff(*at) < REPEAT_NS_MIN
        };
        if !self.changes.last().is_some_and(is_repeated) {
            self.changes.push((time, change));
        }
    }

    /// Whether the line only tells that another node has become the leader.
    fn is_hearsay(&self, change: &RoleChange, line: &str) -> bool {
        let is_other = |name: String| {
            let [stem, own] = [&name, self.node].map(|it| it.trim_end_matches(char::is_numeric));
            stem == own && name != self.node
        };
        is_leader(&change.role) && RoleChange::winner(line).is_some_and(is_other)
    }

    /// When a line was written, by its timestamp, or else by when it had arrived. It is 0 for one from before the load.
    pub fn time_of(&self, line: &str, arrived_us: Option<i64>) -> Option<u64> {
        let at_us = match arrived_us {
            Some(arrived) => match if self.is_skewed {
                arrived
            } else {
                log_times::of_line(line, arrived)
            } {
                // The first look at a log finds all that was written while the node started.
                at if at == arrived && at.saturating_sub(*self.run_us.start()) < SOON_US => return Some(0),
                at => at,
            },
            None => {
                logged_us(line).filter(|it| !self.is_skewed && it % 1_000_000 != 0)?
                    - self.zone_us.unwrap_or(0)
            }
        };
        Some(self.since_start(at_us).unwrap_or(0))
    }

    /// The entries for the record: the changes of role during the run if their times are exact, and that the log was read.
    pub fn finish(self) -> impl Iterator<Item = Entry> {
        let end = self.since_start(*self.run_us.end()).unwrap_or(0);
        let exact = self.changes.into_iter().filter(move |_| self.has_fractions);
        let events = exact.map(|(time, RoleChange { role, term, .. })| {
            let term = term.unwrap_or(0);
            (time, Event::Role { role, term })
        });
        events
            .chain([(end, Event::LogRead {})])
            .map(|(time, event)| Entry {
                time,
                node: self.node.to_owned(),
                event,
            })
    }

    fn since_start(&self, at_us: i64) -> Option<u64> {
        u64::try_from(at_us.checked_sub(*self.run_us.start())?)
            .ok()?
            .checked_mul(1_000)
    }
}
