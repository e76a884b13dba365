//! Decides which system calls are stalled, and how long any stall lasts.
//!
//! Short stalls reorder the threads of a node, and any call may get one. Long stalls let the rest of the cluster move on.
//!
//! A race that survives ordinary testing is in code that seldom runs, so rare calls get most long stalls.
//! The more calls of a kind there were in the last seconds, the lower is the chance for the next one. A write
//! to the log has the best chance, because programs log where their state changes.
//!
//! A cluster has one long stall at a time, since a stall shows something only if the other nodes move on meanwhile. Time is cut
//! into rounds, and in each the seed picks a few kinds of calls that may get a long stall. If all kinds could, the first step of
//! an election would always get it, and the later steps never.

use std::collections::HashMap;
use std::ops::Range;
use std::time::Duration;

use partita_generator::Random;
use partita_generator::possible_fault::ALL_FUNCTIONS;
use rand::RngExt as _;
use serde::{Deserialize, Serialize};

use crate::breakpoints::{Frequency, Wanted};
use crate::event::{Event, Kind, has_words};

const SHORTEST: Duration = Duration::from_micros(10);
/// The chance of a short stall, for any call.
const SHORT_CHANCE: f64 = 0.005;
/// Short stalls last up to this share of the longest.
const SHORT_SHARE: f64 = 0.01;
/// The length of a round, in units of the longest stall.
const ROUND_LENGTH: f64 = 1.5;
/// A round picks one in this many kinds of log lines, and one in [`CALLS_ONE_IN`] other kinds of calls.
const LOG_LINES_ONE_IN: u64 = 6;
const CALLS_ONE_IN: u64 = 40;
/// The chance of a long stall for the first call of a picked kind.
const LONG_CHANCE: f64 = 0.5;
/// After this time, an earlier call counts half.
const HALF_LIFE: Duration = Duration::from_secs(1);
/// After the cluster has changed, the chances are this many times as high for [`RAISED_RATE_LASTS`].
const RAISED_RATE_FACTOR: f64 = 2.0;
const RAISED_RATE_LASTS: Duration = Duration::from_secs(1);
/// After a long stall, the next one waits for this share of its length, so that its effects get a chance to show.
const REST_SHARE: f64 = 0.5;
/// The length of a brief stall at a breakpoint: long enough for a few requests to pass, and too short for a timeout.
pub(super) const BRIEF: Range<Duration> = Duration::from_millis(4)..Duration::from_millis(40);
/// The chance of a long stall at a breakpoint that threads seldom reach.
const RARE_BREAKPOINT_CHANCE: f64 = 0.1;
/// How many kinds of calls are remembered at most. A program that has more has random words in its log.
const KINDS_MAX: usize = 10_000;

/// A class of system calls that are probably made at the same place of a program.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct CallKind {
    number: u64,
    /// The low bits of the stack pointer. Stacks are aligned, so these bits tell how deep the call is, and thereby its callers.
    depth: u64,
    /// The words of the line, if the call writes to the log. Words with digits are left out.
    log_line: Option<String>,
}

impl CallKind {
    pub(super) fn new(number: u64, stack_pointer: u64, logged: Option<&[u8]>) -> CallKind {
        /// The size of Go's smallest stack.
        const ALIGNMENT: u64 = 2_048;
        let words = |bytes| {
            let text = String::from_utf8_lossy(bytes);
            let words = text.split(|c: char| !c.is_alphanumeric());
            Vec::from_iter(words.filter(|word| word.len() > 1 && word.chars().all(char::is_alphabetic)))
                .join(" ")
        };
        CallKind {
            number,
            depth: stack_pointer % ALIGNMENT,
            log_line: logged.map(words),
        }
    }
}

/// The stalls that a fault asks of one node.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct StallOptions {
    pub(crate) seed: u64,
    /// The node's index.
    pub(crate) node: usize,
    /// The greatest length of a stall.
    pub(crate) longest: Duration,
    /// Whether only writes to the log get long stalls. The rest of the cluster then works well enough to move on meanwhile.
    pub(crate) only_log_lines: bool,
    /// The event that the fault waits for, if any. There is then a single stall, at that event, and it lasts for `longest`.
    pub(crate) event: Option<Event>,
    /// The fault's setting `functions`, which names the functions in which threads are held.
    pub(crate) functions: Option<String>,
    /// How many threads may be held in those functions at a time, on average.
    pub(crate) threads: usize,
}

impl StallOptions {
    /// The breakpoints that the fault needs, or `None` if it stalls only system calls.
    pub(super) fn wanted_breakpoints(&self) -> Option<Wanted> {
        if let Some(event) = &self.event {
            return (event.kind == Kind::Function).then(|| Wanted::Entry(event.words.join(" ")));
        }
        Some(match self.functions.as_deref()? {
            ALL_FUNCTIONS => Wanted::All { seed: self.seed },
            names => Wanted::Within(names.split(',').map(|name| name.trim().to_owned()).collect()),
        })
    }
}

/// The stall that was chosen for a system call.
pub(super) struct CallStall {
    pub(super) length: Duration,
    /// Whether the thread is held after the call has had its effect.
    pub(super) is_after: bool,
}

/// How often calls of one kind were made lately.
#[derive(Debug)]
struct RecentCalls {
    /// The number of calls at the time of the last one, each weighted by its age.
    count: f64,
    last: Duration,
}

/// Chooses the stalls of one fault on one node. All times count from the start of the fault.
#[derive(Debug)]
pub(super) struct Chooser {
    rng: Random,
    options: StallOptions,
    recent: HashMap<CallKind, RecentCalls>,
    /// Stalls are more frequent until this time.
    raised_until: Duration,
    /// No long stall begins before this time.
    suspended_until: Duration,
    has_seen_a_call: bool,
}

impl Chooser {
    pub(super) fn new(options: StallOptions) -> Chooser {
        Chooser {
            rng: partita_generator::random(options.seed, &format!("stalls of {}", options.node)),
            options,
            recent: HashMap::new(),
            raised_until: Duration::ZERO,
            suspended_until: Duration::ZERO,
            has_seen_a_call: false,
        }
    }

    /// Makes stalls more frequent for a while, because the cluster has just changed.
    pub(super) fn raise_rate(&mut self, now: Duration) {
        self.raised_until = now + RAISED_RATE_LASTS;
    }

    /// Lets no long stall begin for at least `length`, because another node has one. Returns how long the suspension lasts from now.
    pub(super) fn suspend_long_stalls(&mut self, now: Duration, length: Duration) -> Duration {
        self.suspended_until = self.suspended_until.max(now + length);
        self.suspended_until - now
    }

    /// Whether the fault stalls a thread only at its event.
    pub(super) fn has_event(&self) -> bool {
        self.options.event.is_some()
    }

    /// Counts a call that matches the fault's event, and stalls it if it is the occurrence that the event asks for.
    pub(super) fn at_event(
        &mut self,
        call_name: impl Fn() -> String,
        logged: Option<&[u8]>,
    ) -> Option<CallStall> {
        // The event's count is the number of matching calls that are still to come.
        let event = self.options.event.as_mut().filter(|event| event.count > 0)?;
        let is_match = match event.kind {
            Kind::Log => logged.is_some_and(|line| has_words(line, &event.words)),
            Kind::Call => event.words == [call_name()],
            _ => false,
        };
        if is_match {
            event.count -= 1;
        }
        (event.count == 0).then_some(CallStall {
            length: self.options.longest,
            is_after: false,
        })
    }

    /// Chooses the stall, if any, of a call of this kind.
    pub(super) fn at_call(&mut self, kind: &CallKind, now: Duration) -> Option<CallStall> {
        // The first call is always stalled, so that even an idle node gives evidence of the fault.
        if !self.has_seen_a_call {
            self.has_seen_a_call = true;
            return Some(CallStall {
                length: SHORTEST,
                is_after: false,
            });
        }
        let factor = if now < self.raised_until {
            RAISED_RATE_FACTOR
        } else {
            1.0
        };
        let longest_short = self.options.longest.mul_f64(SHORT_SHARE).max(SHORTEST);
        let long_chance = factor * LONG_CHANCE / self.count_call(kind, now);
        let is_long =
            now >= self.suspended_until && self.rng.random_bool(long_chance) && self.is_picked(kind, now);
        let length = if is_long {
            self.begin_long_stall(longest_short, now)
        } else if self.rng.random_bool(factor * SHORT_CHANCE) {
            self.draw_length(SHORTEST..longest_short)
        } else {
            return None;
        };
        Some(CallStall {
            length,
            is_after: self.rng.random(),
        })
    }

    /// Chooses how long to stall a thread that has met a breakpoint.
    pub(super) fn at_breakpoint(&mut self, frequency: Frequency, now: Duration) -> Duration {
        let longest = self.options.longest;
        if self.has_event() {
            return longest;
        }
        let is_long = frequency == Frequency::Rare
            && now >= self.suspended_until
            && self.rng.random_bool(RARE_BREAKPOINT_CHANCE);
        if is_long {
            self.begin_long_stall(BRIEF.end.min(longest), now)
        } else {
            self.draw_length(BRIEF).min(longest)
        }
    }

    /// Draws the length of a long stall, and suspends further ones until after it.
    fn begin_long_stall(&mut self, shortest: Duration, now: Duration) -> Duration {
        let longest = self.options.longest;
        // Two in three stalls are nearly the longest, so that most outlast a timeout if any can.
        let least = if self.rng.random_ratio(2, 3) {
            longest * 2 / 3
        } else {
            shortest
        };
        let length = self.draw_length(least..longest);
        self.suspended_until = now + length.mul_f64(1.0 + REST_SHARE);
        length
    }

    /// Counts a call, and returns how many of its kind there were lately, including this one.
    fn count_call(&mut self, kind: &CallKind, now: Duration) -> f64 {
        if self.recent.len() >= KINDS_MAX {
            self.recent.clear();
        }
        let none_yet = RecentCalls {
            count: 0.0,
            last: now,
        };
        let recent = self.recent.entry(kind.clone()).or_insert(none_yet);
        let half_lives = now.saturating_sub(recent.last).div_duration_f64(HALF_LIFE);
        recent.count = 1.0 + recent.count * 0.5_f64.powf(half_lives);
        recent.last = now;
        recent.count
    }

    /// Whether this kind of call may get a long stall in the current round. All nodes agree, since they share the seed.
    fn is_picked(&self, kind: &CallKind, now: Duration) -> bool {
        let (name, one_in) = match &kind.log_line {
            Some(line) => (line.clone(), LOG_LINES_ONE_IN),
            None if self.options.only_log_lines => return false,
            None => (format!("{} {}", kind.number, kind.depth), CALLS_ONE_IN),
        };
        let round = (now.div_duration_f64(self.options.longest) / ROUND_LENGTH) as u64;
        partita_generator::random(self.options.seed, &format!("{round} {name}")).random_range(0..one_in) == 0
    }

    /// Draws a length from the range, such that each order of magnitude is as likely as any other.
    fn draw_length(&mut self, range: Range<Duration>) -> Duration {
        let ratio = range.end.div_duration_f64(range.start);
        range.start.mul_f64(ratio.powf(self.rng.random()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const LONGEST: Duration = Duration::from_secs(1);

    fn chooser(node: usize) -> Chooser {
        Chooser::new(StallOptions {
            seed: 1,
            node,
            longest: LONGEST,
            ..Default::default()
        })
    }

    /// The long stalls of a node whose calls come at these milliseconds.
    fn long_stalls(
        node: usize,
        calls: impl Iterator<Item = (u64, CallKind)>,
        is_rate_raised: bool,
    ) -> Vec<(CallKind, Duration)> {
        let mut chooser = chooser(node);
        let stalls = calls.filter_map(|(ms, kind)| {
            let now = Duration::from_millis(ms);
            if is_rate_raised {
                chooser.raise_rate(now);
            }
            chooser.at_call(&kind, now).map(|stall| (kind, stall.length))
        });
        let stalls = stalls.inspect(|(_, length)| assert!((SHORTEST..=LONGEST).contains(length)));
        stalls
            .filter(|(_, length)| *length > LONGEST.mul_f64(SHORT_SHARE))
            .collect()
    }

    /// Calls of 400 kinds in turn.
    fn calls(every_ms: u64, are_logged: bool) -> impl Iterator<Item = (u64, CallKind)> {
        (0..20_000).map(move |at| {
            let line = [at % 20, at / 20 % 20].map(|letter| b'a' + letter as u8);
            (
                at * every_ms,
                CallKind::new(1, at % 400, are_logged.then_some(&line)),
            )
        })
    }

    #[test]
    fn log_lines_come_before_other_calls_and_changes_of_the_cluster_add_stalls() {
        let count =
            |are_logged, is_rate_raised| long_stalls(0, calls(60_000, are_logged), is_rate_raised).len();
        assert!(count(true, false) > 2 * count(false, false));
        assert!(2 * count(false, true) > 3 * count(false, false));
    }

    #[test]
    fn a_rare_call_has_a_better_chance_than_a_common_one() {
        let kind = CallKind::new(1, 0, Some(b"won"));
        let count =
            |every_ms: u64| long_stalls(0, (0..1_000).map(|at| (at * every_ms, kind.clone())), false).len();
        assert!(count(100) * 8 < count(60_000));
    }

    #[test]
    fn every_step_of_an_election_gets_its_turn() {
        let lines = ["timeout", "candidate", "voted", "won", "leader", "replicating"];
        let steps = (0..6_000).map(|at| {
            let line = lines[at as usize % 6].as_bytes();
            (at / 6 * 10_000 + at % 6, CallKind::new(1, 0, Some(line)))
        });
        let stalls = long_stalls(0, steps, true);
        for line in lines {
            let count = stalls.iter().filter(|it| it.0.log_line.as_deref() == Some(line));
            assert!((40..200).contains(&count.count()), "{line}");
        }
    }

    #[test]
    fn a_start_in_which_every_call_is_new_still_gets_a_third_of_the_time() {
        let calls = (0..100_000).map(|ms| (ms, CallKind::new(ms, 0, None)));
        let stalled: Duration = long_stalls(0, calls, true).iter().map(|it| it.1).sum();
        assert!((50..=67).contains(&stalled.as_secs()), "{stalled:?}");
    }

    #[test]
    fn no_long_stall_begins_while_another_node_has_one() {
        let mut chooser = chooser(0);
        let suspension = 100 * LONGEST;
        assert_eq!(
            chooser.suspend_long_stalls(Duration::ZERO, suspension),
            suspension
        );
        assert_eq!(
            chooser.suspend_long_stalls(LONGEST, Duration::ZERO),
            suspension - LONGEST
        );
        let first = (0..200_000).find(|&ms| {
            let stall = chooser.at_call(&CallKind::new(ms, 0, None), Duration::from_millis(ms));
            stall.is_some_and(|stall| stall.length > LONGEST.mul_f64(SHORT_SHARE))
        });
        assert!((100_000..101_000).contains(&first.unwrap()));
    }

    #[test]
    fn times_and_ids_do_not_make_a_line_new() {
        let kind = |line: &str| CallKind::new(1, 0x7000, Some(line.as_bytes()));
        assert_eq!(
            kind("12:00:01Z won: term=7 by 8f3a"),
            kind("13:30:59Z won: term=12 by c0d1")
        );
        assert_ne!(kind("12:00:01Z won: term=7"), kind("12:00:01Z lost: term=7"));
    }
}
