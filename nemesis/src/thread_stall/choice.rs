//! Decides which system calls are stalled, and how long any stall lasts.
//!
//! A race that survives ordinary testing is in code that seldom runs, so rare calls get most long stalls.
//! The more calls of a kind there were in the last seconds, the lower is the chance for the next one. A write
//! to the log has the best chance, because programs log where their state changes.
//!
//! A cluster has one long stall at a time: it shows something only if the other nodes move on meanwhile. For each, the seed picks a
//! few kinds of calls. Among all kinds, the first step of an election would always win, and the later ones never get their turn.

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
/// The chance of a short stall, for any call. These reorder threads, and long ones let the cluster move on.
const SHORT_CHANCE: f64 = 0.005;
/// Short stalls last up to this share of the longest.
const SHORT_SHARE: f64 = 0.01;
/// One in so many kinds gets long stalls.
const CALLS_ONE_IN: u64 = 40;
const LOG_LINES_ONE_IN: u64 = 6;
/// The chance of a long stall for the first call of such a kind.
const LONG_CHANCE: f64 = 0.5;
/// After this time, a call counts half.
const HALF_LIFE: Duration = Duration::from_secs(1);
/// The chances are this many times as high for a while after the cluster has changed.
const RAISED_RATE_FACTOR: f64 = 2.0;
const RAISED_RATE: Duration = Duration::from_secs(1);
/// Other kinds are picked this often, in units of the longest stall.
const PICKS_LAST: f64 = 1.5;
/// After a long stall, the next waits for this share of its length. What it has caused must get a chance to show.
const REST_SHARE: f64 = 0.5;
/// A brief stall at a breakpoint: long enough for a few requests to pass, and too short for a timeout.
pub(super) const BRIEF: Range<Duration> = Duration::from_millis(4)..Duration::from_millis(40);
/// The chance of a long stall at a rare breakpoint.
const RARE_SITE_CHANCE: f64 = 0.1;
/// A program with more kinds of calls has random words in its log.
const KINDS_MAX: usize = 10_000;

/// Calls that are probably made at the same place of a program.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct CallKind {
    number: u64,
    /// The low bits of the stack pointer. Stacks are aligned, so they tell how deep the call is, and thereby its callers.
    depth: u64,
    /// For a write to the log: its words, without those that have digits.
    pub(super) log_line: Option<String>,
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

/// What a fault asks of a node.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct StallOptions {
    pub(crate) seed: u64,
    /// The node's index.
    pub(crate) node: usize,
    pub(crate) longest: Duration,
    /// Whether other calls get only short stalls. The rest of the cluster then works well enough to move on meanwhile.
    pub(crate) only_log_lines: bool,
    /// With one, there is a single stall, which is the longest. Its count goes down.
    pub(crate) event: Option<Event>,
    /// The setting of this name.
    pub(crate) functions: Option<String>,
    /// How many threads may be held in those at a time, on average.
    pub(crate) threads: usize,
}

impl StallOptions {
    /// Its breakpoints, if it has any.
    pub(crate) fn wanted(&self) -> Option<Wanted> {
        match (&self.event, self.functions.as_deref()) {
            (Some(event), _) => (event.kind == Kind::Function).then(|| Wanted::Entry(event.words.join(" "))),
            (None, Some(ALL_FUNCTIONS)) => Some(Wanted::All { seed: self.seed }),
            (None, names) => Some(Wanted::Within(
                names?.split(',').map(|it| it.trim().to_owned()).collect(),
            )),
        }
    }
}

/// All times count from the start of the fault.
#[derive(Debug)]
pub(super) struct Chooser {
    rng: Random,
    options: StallOptions,
    /// For each kind, how many calls there were lately, and when the last one was.
    recent: HashMap<CallKind, (f64, Duration)>,
    raised_until: Duration,
    /// No long stall begins before this.
    suspended_until: Duration,
    has_chosen: bool,
}

impl Chooser {
    pub(super) fn new(options: StallOptions) -> Chooser {
        Chooser {
            rng: partita_generator::random(options.seed, &format!("stalls of {}", options.node)),
            options,
            recent: HashMap::new(),
            raised_until: Duration::ZERO,
            suspended_until: Duration::ZERO,
            has_chosen: false,
        }
    }

    /// The cluster has just changed.
    pub(super) fn raise_rate(&mut self, now: Duration) {
        self.raised_until = now + RAISED_RATE;
    }

    /// Begins no long stall for at least so long, as another node has one. Returns for how long it now begins none.
    pub(super) fn suspend_long_stalls(&mut self, now: Duration, length: Duration) -> Duration {
        self.suspended_until = self.suspended_until.max(now + length);
        self.suspended_until - now
    }

    /// `None` unless it waits for an event. Otherwise how long to stall the call of this name, if at all.
    pub(super) fn at_event(
        &mut self,
        name: impl Fn() -> String,
        logged: Option<&[u8]>,
    ) -> Option<Option<Duration>> {
        let event = self.options.event.as_mut()?;
        let is_like = event.count > 0
            && match event.kind {
                Kind::Log => logged.is_some_and(|it| has_words(it, &event.words)),
                Kind::Call => event.words == [name()],
                _ => false,
            };
        event.count -= usize::from(is_like);
        Some((is_like && event.count == 0).then_some(self.options.longest))
    }

    /// How long to stall a thread at a breakpoint.
    pub(super) fn at_site(&mut self, frequency: Frequency, now: Duration) -> Duration {
        let longest = self.options.longest;
        if self.options.event.is_some() {
            longest
        } else if frequency == Frequency::Rare
            && now >= self.suspended_until
            && self.rng.random_bool(RARE_SITE_CHANCE)
        {
            self.long(BRIEF.end.min(longest), now)
        } else {
            self.draw(BRIEF).min(longest)
        }
    }

    /// Begins a long stall, which is at least `short`.
    fn long(&mut self, short: Duration, now: Duration) -> Duration {
        let longest = self.options.longest;
        // Most outlast a timeout if any can.
        let least = if self.rng.random_ratio(2, 3) {
            longest * 2 / 3
        } else {
            short
        };
        let length = self.draw(least..longest);
        self.suspended_until = now + length.mul_f64(1.0 + REST_SHARE);
        length
    }

    /// How long to stall this call, and whether after its effect.
    pub(super) fn choose(&mut self, kind: &CallKind, now: Duration) -> Option<(Duration, bool)> {
        // The probe needs one, even if the node is idle.
        if !std::mem::replace(&mut self.has_chosen, true) {
            return Some((SHORTEST, false));
        }
        let factor = if now < self.raised_until {
            RAISED_RATE_FACTOR
        } else {
            1.0
        };
        let longest = self.options.longest;
        let short = longest.mul_f64(SHORT_SHARE).max(SHORTEST);
        let chance = factor * LONG_CHANCE / self.count(kind, now);
        let length =
            if now >= self.suspended_until && self.rng.random_bool(chance) && self.is_picked(kind, now) {
                self.long(short, now)
            } else if self.rng.random_bool(factor * SHORT_CHANCE) {
                self.draw(SHORTEST..short)
            } else {
                return None;
            };
        Some((length, self.rng.random()))
    }

    /// How many such calls there were lately, with this one.
    fn count(&mut self, kind: &CallKind, now: Duration) -> f64 {
        if self.recent.len() >= KINDS_MAX {
            self.recent.clear();
        }
        let (count, last) = self.recent.entry(kind.clone()).or_insert((0.0, now));
        *count = 1.0 + *count * 0.5_f64.powf(now.saturating_sub(*last).div_duration_f64(HALF_LIFE));
        *last = now;
        *count
    }

    /// Whether this kind may get a long stall now. All nodes agree on that.
    fn is_picked(&self, kind: &CallKind, now: Duration) -> bool {
        let (name, one_in) = match &kind.log_line {
            Some(line) => (line.clone(), LOG_LINES_ONE_IN),
            None if self.options.only_log_lines => return false,
            None => (format!("{} {}", kind.number, kind.depth), CALLS_ONE_IN),
        };
        let turn = (now.div_duration_f64(self.options.longest) / PICKS_LAST) as u64;
        partita_generator::random(self.options.seed, &format!("{turn} {name}")).random_range(0..one_in) == 0
    }

    /// Each order of magnitude is as likely as any other.
    fn draw(&mut self, range: Range<Duration>) -> Duration {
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
        is_stirred: bool,
    ) -> Vec<(CallKind, Duration)> {
        let mut chooser = chooser(node);
        let stalls = calls.filter_map(|(ms, kind)| {
            let now = Duration::from_millis(ms);
            if is_stirred {
                chooser.raise_rate(now);
            }
            chooser.choose(&kind, now).map(|(length, _)| (kind, length))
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
        let count = |are_logged, is_stirred| long_stalls(0, calls(60_000, are_logged), is_stirred).len();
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
            let stall = chooser.choose(&CallKind::new(ms, 0, None), Duration::from_millis(ms));
            stall.is_some_and(|(length, _)| length > LONGEST.mul_f64(SHORT_SHARE))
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
