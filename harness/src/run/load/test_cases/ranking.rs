//! The order in which faults are tried at the moments of a test case. It does no I/O.
//!
//! Moments are *alike* if they have the same crash point, the same activity and writes of about the same size. Each such group has
//! its turns at random times, at a rate that falls with the visits of its point. So a hundred appends to a log count no more than one
//! rename. The first turn comes sooner if the point is new in this context.

use std::collections::{BTreeMap, BTreeSet};

use partita_generator::Random;
use partita_nemesis::crash_points::{Context, Search};
use rand::RngExt;
use rand::seq::SliceRandom;

use super::moments::{Lived, Moment};

/// What is added to the rate of a first turn: for a point that the fault has never visited, for a new activity or size, and for a new
/// value of an option.
const NEW: [f64; 3] = [16.0, 4.0, 1.0];
/// The rate of the moments between two steps, where all that was written has been promised.
const BETWEEN_STEPS: f64 = 2.0;
/// How many steps cost about as much as all else in a test case.
const STEPS_PER_TEST_CASE: usize = 25;
/// No group has more turns in one test case.
const TURNS_MAX: usize = 64;

/// One thing that can be done at a moment.
pub(super) struct Way {
    pub(super) fault: &'static str,
    /// What tells it from the other ways of its fault.
    pub(super) how: &'static str,
    /// Whether it must repeat the test case up to that moment, so that early moments are cheaper.
    repeats: bool,
    /// The contexts of this way with each of the test case's options.
    with_options: Vec<Context>,
}

impl Way {
    /// `how` is empty for a crash state.
    pub(super) fn new(fault: &'static str, how: &'static str, options: &[String]) -> Way {
        let with_options = options.iter().map(|it| Context::of(&[fault, how, it])).collect();
        Way {
            fault,
            how,
            repeats: !how.is_empty(),
            with_options,
        }
    }
}

pub(super) struct Turn<'a> {
    pub(super) moment: &'a Moment<'a>,
    pub(super) way: &'a Way,
    /// Whether its point has not been tried at this activity and size.
    pub(super) is_new: bool,
    context: Context,
}

impl Turn<'_> {
    /// The contexts that this turn covers.
    pub(super) fn contexts(&self) -> Vec<Context> {
        [&self.way.with_options[..], &[self.context]].concat()
    }
}

/// The most promising first. `times` says how often a way is worth trying at one moment.
pub(super) fn rank<'a>(
    lived: &Lived,
    moments: &'a [Moment<'a>],
    ways: &'a [Way],
    times: impl Fn(&Moment<'_>, &Way) -> usize,
    search: &Search,
    rng: &mut Random,
) -> Vec<Turn<'a>> {
    let mut groups = BTreeMap::<_, Vec<_>>::new();
    for moment in moments {
        // Buffers and blocks have sizes such as 512 bytes, 8 KiB and 32 KiB.
        let size = moment.call().map(|it| (2 * it.bytes).max(64).ilog2() / 2);
        let alike = (
            size,
            (moment.is_after, moment.comes_again),
            lived.activity(moment.span),
            moment.call().map(|it| &it.point),
        );
        groups.entry(alike).or_default().push(moment);
    }
    let mut turns = Vec::new();
    let mut points = BTreeMap::<_, BTreeSet<_>>::new();
    for point in groups.keys().filter_map(|it| it.3) {
        points.entry(point.place()).or_default().insert(point);
    }
    for ((size, side, activity, point), mut alike) in groups {
        // Test cases are too dear for each of the many things that can come before the same call.
        let twins = point.map_or(1, |it| points[&it.place()].len());
        let place = format!("{size:?} {side:?} {activity}");
        for way in ways {
            alike.shuffle(rng);
            if way.repeats {
                alike.sort_by_key(|it| it.span.steps / STEPS_PER_TEST_CASE);
            }
            let context = Context::of(&[way.fault, way.how, &place]);
            let (rate, mut new) = alike[0].call().map_or((BETWEEN_STEPS, [false; 3]), |call| {
                let (visits, lacking) = search.coverage(call, way.fault, &[context]);
                let (_, options) = search.coverage(call, way.fault, &way.with_options);
                (
                    (1.0 + visits as f64).powf(-0.25),
                    [
                        visits == 0 && (twins == 1 || !way.repeats),
                        lacking > 0,
                        options > 0,
                    ],
                )
            });
            let (alike, times, mut time) = (&alike, &times, 0.0);
            let rounds = (0..).map(|round| Vec::from_iter(alike.iter().filter(|it| times(it, way) > round)));
            for &moment in rounds.take_while(|it| !it.is_empty()).flatten().take(TURNS_MAX) {
                let new = std::mem::take(&mut new);
                let bonus: f64 = NEW.iter().zip(new).filter(|it| it.1).map(|it| it.0).sum();
                let cost = if way.repeats {
                    twins * (1 + moment.span.steps / STEPS_PER_TEST_CASE)
                } else {
                    1
                };
                time -= cost as f64 * (1.0 - rng.random::<f64>()).ln() / (rate + bonus);
                turns.push((
                    time,
                    Turn {
                        moment,
                        way,
                        is_new: new[1],
                        context,
                    },
                ));
            }
        }
    }
    turns.sort_unstable_by(|a, b| a.0.total_cmp(&b.0));
    turns.into_iter().map(|it| it.1).collect()
}
