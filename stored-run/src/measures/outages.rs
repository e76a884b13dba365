//! Finds the times in which clients asked and were not served, from the history alone.
//!
//! An *outage* begins when a client waits after the last answer, and lasts until the next answer, or until nobody asks any
//! more. A gap between two answers means nothing by itself: at two operations a second, a second without any is ordinary.
//! So a gap counts only if the load would have filled it: clients waited for at least half of it, or several operations
//! that began in it were not served.

use partita_history::{History, Operation, Outcome};

use super::Writes;
use partita_checker::Analysis;

/// The shortest outage that counts, in nanoseconds: a little longer than clients of a healthy system ever wait.
pub const OUTAGE_NS_MIN: u64 = 500_000_000;

/// This many unserved operations make an outage, however quickly each of them ended. A single one is only an error.
const UNSERVED_MIN: usize = 3;
/// The share of a gap in which clients must have waited, if fewer operations than that began in it.
const WAITED_SHARE_MIN: f64 = 0.5;
/// The load counts as paused after this many times the median time between operations. With random arrivals, as in our
/// runs, one interval in a thousand is longer.
const PAUSE_TIMES: u64 = 10;
/// The shortest pause of the load, in nanoseconds.
const PAUSE_NS_MIN: u64 = 50_000_000;

/// How some operations were served.
#[non_exhaustive]
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Outages {
    /// How many were answered.
    pub answered: usize,
    /// For how long clients asked, in nanoseconds.
    pub asked_ns: u64,
    /// The start and end of each outage that is long enough to be listed, in order.
    pub stretches: Vec<(u64, u64)>,
    /// The length of the longest outage, listed or not.
    pub longest_ns: u64,
}

impl Outages {
    /// All listed outages together, in nanoseconds.
    pub fn without_ns(&self) -> u64 {
        self.stretches.iter().map(|(from, to)| to - from).sum()
    }
}

/// Whether the system served an operation: it did what was asked, or refused because of the object's state, as when a
/// compare-and-set finds another value.
pub fn is_answer(outcome: Outcome, has_observed: bool, has_error: bool) -> bool {
    outcome == Outcome::Ok || outcome == Outcome::Fail && (has_observed || !has_error)
}

/// The [`outages`] of all operations, and those of writes if one of the `checks` has a model that says which these are.
pub fn all_and_write_outages(
    checks: &[Analysis],
    history: &History,
    until: u64,
    least_ns: u64,
) -> (Outages, Option<Outages>) {
    let writes = Writes::of(checks, history).map(|writes| {
        let operations = history.operations().filter(|operation| writes.has(operation));
        outages(operations, until, least_ns)
    });
    (outages(history.operations(), until, least_ns), writes)
}

/// How these operations were served up to the time `until`. Outages shorter than `least_ns` are not listed.
pub fn outages<'a>(operations: impl Iterator<Item = Operation<'a>>, until: u64, least_ns: u64) -> Outages {
    let mut waits = Vec::new();
    let mut answers = Vec::new();
    let mut unserved = Vec::new();
    for operation in operations.filter(|operation| operation.invoked.time < until) {
        let begun = operation.invoked.time;
        // It is not known how long a client waited for an operation that never completed.
        let ended = operation.completed.map_or(begun, |completed| completed.time);
        waits.push((begun, ended.min(until)));
        if !is_answer(
            operation.outcome,
            operation.observed.is_some(),
            operation.error.is_some(),
        ) {
            unserved.push(begun);
        } else if ended < until {
            answers.push(ended);
        }
    }
    waits.sort_unstable();
    answers.sort_unstable();
    unserved.sort_unstable();
    let pause = pause(&waits);
    let waited = Covered::of(joined(&waits, 0));
    let asked = joined(&waits, pause);
    let mut served = Outages {
        answered: answers.len(),
        asked_ns: asked.iter().map(|(from, to)| to - from).sum(),
        ..Outages::default()
    };
    let began_in =
        |from, to| unserved.partition_point(|&at| at < to) - unserved.partition_point(|&at| at < from);
    for &(begun, ended) in &asked {
        let first = answers.partition_point(|&at| at <= begun);
        let within = answers[first..].iter().copied().take_while(|&at| at < ended);
        let mut before = begun;
        for next in within.chain([ended]) {
            let from = waited.first_from(before).min(next);
            let is_success = next < ended || answers.binary_search(&next).is_ok();
            let to = if is_success {
                waited.asked_until(from, next)
            } else {
                next
            };
            let length = to - from;
            let counts = || {
                let long = waited.within(from, to) as f64 >= WAITED_SHARE_MIN * length as f64;
                long || began_in(before, to) >= UNSERVED_MIN
            };
            if (length > served.longest_ns || length >= least_ns) && length > 0 && counts() {
                served.longest_ns = served.longest_ns.max(length);
                if length >= least_ns {
                    served.stretches.push((from, to));
                }
            }
            before = next;
        }
    }
    served
}

/// How long no operation must be open for the load to count as paused.
fn pause(waits: &[(u64, u64)]) -> u64 {
    let mut between: Vec<u64> = waits.windows(2).map(|pair| pair[1].0 - pair[0].0).collect();
    if between.is_empty() {
        return PAUSE_NS_MIN;
    }
    let middle = between.len() / 2;
    let (_, usual, _) = between.select_nth_unstable(middle);
    usual.saturating_mul(PAUSE_TIMES).max(PAUSE_NS_MIN)
}

/// Merges spans that are at most `apart` from each other. `spans` are sorted by their start.
fn joined(spans: &[(u64, u64)], apart: u64) -> Vec<(u64, u64)> {
    let mut joined: Vec<(u64, u64)> = Vec::new();
    for &(from, to) in spans {
        match joined.last_mut() {
            Some(before) if from <= before.1.saturating_add(apart) => before.1 = before.1.max(to),
            _ => joined.push((from, to)),
        }
    }
    joined
}

/// Disjoint spans of time, each with the total length of those before it.
struct Covered {
    spans: Vec<(u64, u64)>,
    before: Vec<u64>,
}

impl Covered {
    fn of(spans: Vec<(u64, u64)>) -> Covered {
        let sum = |sum: &mut u64, (from, to): &(u64, u64)| {
            let before = *sum;
            *sum += to - from;
            Some(before)
        };
        let before = spans.iter().scan(0, sum).collect();
        Covered { spans, before }
    }

    /// How much is covered up to a time.
    fn until(&self, time: u64) -> u64 {
        match self.spans.partition_point(|span| span.0 < time).checked_sub(1) {
            Some(last) => self.before[last] + time.min(self.spans[last].1) - self.spans[last].0,
            None => 0,
        }
    }

    fn within(&self, from: u64, to: u64) -> u64 {
        self.until(to) - self.until(from)
    }

    /// When an outage is known to have lasted until: the next success, or the last wait if the load paused before the
    /// operation that succeeded.
    fn asked_until(&self, from: u64, success: u64) -> u64 {
        let last = self.spans.partition_point(|span| span.0 < success);
        let Some([before, last]) = last.checked_sub(2).and_then(|at| self.spans.get(at..at + 2)) else {
            return success;
        };
        if before.1 > from && last.0 - before.1 > PAUSE_NS_MIN {
            before.1
        } else {
            success
        }
    }

    /// The first covered moment from a time on.
    fn first_from(&self, time: u64) -> u64 {
        let next = self.spans.get(self.spans.partition_point(|span| span.1 <= time));
        next.map_or(u64::MAX, |span| span.0.max(time))
    }
}

#[cfg(test)]
mod tests {
    use partita_history::{Event, EventType, History, OpEvent, Value};

    use super::*;

    const MS: u64 = 1_000_000;
    /// As the report lists them.
    const LEAST: u64 = 500 * MS;

    /// When an operation began and ended, in milliseconds, and how.
    type Asked = (u64, Option<u64>, EventType);

    /// Each operation by a client of its own. Those that fail return an error.
    fn history(operations: &[Asked]) -> History {
        let mut events = Vec::new();
        for (process, &(begun, ended, kind)) in operations.iter().enumerate() {
            let event = |kind, ms: u64| OpEvent {
                index: 0,
                time: ms * MS,
                process: process as u64,
                kind,
                f: "write".into(),
                key: None,
                value: Value::Null,
                observed: None,
                node: None,
                error: (kind == EventType::Fail).then(|| "no leader".into()),
            };
            events.push(event(EventType::Invoke, begun));
            events.extend(ended.map(|ended| event(kind, ended)));
        }
        events.sort_by_key(|event| event.time);
        let mut history = History::default();
        for event in events {
            history.push(Event::Op(event)).unwrap();
        }
        history
    }

    fn of(operations: &[Asked]) -> Outages {
        outages(history(operations).operations(), u64::MAX, LEAST)
    }

    fn ms(served: &Outages) -> Vec<(u64, u64)> {
        let stretches = served.stretches.iter();
        stretches.map(|(from, to)| (from / MS, to / MS)).collect()
    }

    use EventType::{Fail, Info, Ok};

    /// A load of one operation every 10 ms, each served within 2 ms, but for those that begin in an outage.
    fn load(outages: &[(u64, u64)], until: u64, fate: impl Fn(u64, u64) -> Asked) -> Vec<Asked> {
        let begins = (0..until).step_by(10);
        begins
            .map(
                |at| match outages.iter().find(|(from, to)| (*from..*to).contains(&at)) {
                    Some((_, to)) => fate(at, *to),
                    None => (at, Some(at + 2), Ok),
                },
            )
            .collect()
    }

    #[test]
    fn outages_are_found_as_they_were_made() {
        let outages = [(1_000, 1_700), (3_000, 3_900), (5_000, 5_300)];
        // Whether clients wait, give up, or are refused at once.
        let waiting = load(&outages, 8_000, |at, to| (at, Some(to + 2), Ok));
        let timing_out = load(&outages, 8_000, |at, _| (at, Some(at + 100), Info));
        let refused = load(&outages, 8_000, |at, _| (at, Some(at + 1), Fail));
        for operations in [waiting, timing_out, refused] {
            let served = of(&operations);
            assert_eq!(ms(&served), [(1_000, 1_702), (3_000, 3_902)]);
            assert_eq!((served.without_ns() / MS, served.longest_ns / MS), (1_604, 902));
            assert_eq!(served.asked_ns / MS, 7_992);
        }
    }

    #[test]
    fn a_gap_counts_only_if_the_load_would_have_filled_it() {
        // Every two seconds one: all are served.
        let slow: Vec<Asked> = (0..10).map(|i| (i * 2_000, Some(i * 2_000 + 5), Ok)).collect();
        assert_eq!((ms(&of(&slow)), of(&slow).longest_ns / MS), (vec![], 5));
        // One that is refused between two that are served is an error, and no outage.
        let mut error = slow.clone();
        error[3].2 = Fail;
        assert_eq!(ms(&of(&error)), []);
        // Three in a row are one, also at this rate.
        let mut outage = slow.clone();
        for asked in &mut outage[3..6] {
            asked.2 = Fail;
        }
        assert_eq!(ms(&of(&outage)), [(6_000, 10_005)]);
        // A single client that waits in vain says enough.
        let waited = [
            (0, Some(5), Ok),
            (1_000, Some(2_000), Info),
            (3_000, Some(3_005), Ok),
        ];
        assert_eq!(ms(&of(&waited)), [(1_000, 2_000)]);
    }

    #[test]
    fn where_nobody_asks_nothing_is_missing() {
        // A load, a minute of silence, and the last reads.
        let mut operations = load(&[], 1_000, |_, _| unreachable!());
        operations.extend(
            load(&[], 1_000, |_, _| unreachable!())
                .iter()
                .map(|(at, to, kind)| (at + 60_000, to.map(|to| to + 60_000), *kind)),
        );
        let served = of(&operations);
        assert_eq!((ms(&served), served.asked_ns / MS), (vec![], 1_984));
        assert_eq!(of(&[]), Outages::default());
    }

    #[test]
    fn what_the_state_forbids_is_an_answer() {
        let mut refused = load(&[(1_000, 2_000)], 3_000, |at, _| (at, Some(at + 1), Fail));
        assert_eq!(ms(&of(&refused)), [(1_000, 2_002)]);
        let mut history = History::default();
        for &mut (at, to, kind) in &mut refused {
            for (kind, ms) in [(EventType::Invoke, at), (kind, to.unwrap())] {
                let event = OpEvent {
                    index: 0,
                    time: ms * MS,
                    process: 0,
                    kind,
                    f: "cas".into(),
                    key: None,
                    value: Value::pair(1.into(), 2.into()),
                    observed: (kind == Fail).then(|| 3.into()),
                    node: None,
                    error: None,
                };
                history.push(Event::Op(event)).unwrap();
            }
        }
        assert_eq!(ms(&outages(history.operations(), u64::MAX, LEAST)), []);
    }

    #[test]
    fn what_never_succeeds_is_one_stretch_until_the_end() {
        let all = load(&[(0, 3_000)], 3_000, |at, _| (at, Some(at + 1_000), Info));
        let served = of(&all);
        assert_eq!((served.answered, ms(&served)), (0, vec![(0, 3_990)]));
        let history = history(&all);
        let cut = super::outages(history.operations(), 2_000 * MS, LEAST);
        assert_eq!(ms(&cut), [(0, 2_000)]);
    }
}
