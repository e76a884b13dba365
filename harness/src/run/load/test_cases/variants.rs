//! The variants of a recorded test case: each has a fault at one of its calls to the disk, and goes on after that. It does no I/O.

use std::collections::{BTreeSet, VecDeque};

use partita_generator::Random;
use partita_history::ordered_map::{MAINTAIN, REOPEN, argument, written};
use partita_nemesis::crash_points::{Context, Search};
use partita_nemesis::disk::RecordedCall;
use rand::RngExt;
use rand::seq::IndexedRandom;

use super::faults::{self, HOW};
use super::moments::{During, Lived, Moment};
use super::ranking::{Turn, Way, rank};
use super::standing::READS;
use crate::plan::{Plan, TestCaseStep, failpoints};
use crate::run::clients::maintenance::VERIFY;

/// How many variants of a test case have a crash.
const CRASHES: usize = 2;
/// How many variants have a failed call. Up to the second number, further ones do if they are in a new context. Beyond that,
/// another test case offers more.
const FAILED_CALLS: [usize; 2] = [4, 10];
/// The choices for how many later steps use the disk. Few keep it quick, and overwrite nothing; some damage shows only after many.
const WRITING_STEPS: [usize; 6] = [1, 2, 3, 5, 8, 20];
/// The ways in which any call can fail. Other than for a write, they differ only in the error, and count as the first.
const ERRORS: [&str; 2] = ["error", "short-then-error"];

pub(super) struct Variant {
    pub(super) steps: Vec<TestCaseStep>,
    /// How many of the steps come before the variant's fault.
    pub(super) shared_steps: usize,
    pub(super) fault: &'static str,
    pub(super) fails_a_call: bool,
    pub(super) call: RecordedCall,
    pub(super) is_after: bool,
    pub(super) contexts: Vec<Context>,
}

/// The variants that are worth a test case, the best first.
pub(super) fn of(
    plan: &Plan,
    lived: &Lived,
    moments: &[Moment<'_>],
    search: &Search,
    rng: &mut Random,
) -> VecDeque<Variant> {
    let (options, mut variants) = (plan.options_at_first_start(), VecDeque::new());
    let is_in_step = |moment: &Moment<'_>| moment.span.during == During::Step;
    if let Some(fault) = faults::failed_call(plan) {
        let ways = Vec::from_iter(
            faults::words(fault, HOW)
                .iter()
                .map(|how| Way::new(fault.name(), how, &options)),
        );
        let times = |moment: &Moment<'_>, way: &Way| {
            let fits = way.how == ERRORS[0] || moment.call().is_some_and(|it| it.bytes > 1);
            usize::from(is_in_step(moment) && !moment.is_after && fits)
        };
        // All ways and contexts of a point look new until one of them has been tried.
        let (turns, mut points) = (rank(lived, moments, &ways, times, search, rng), BTreeSet::new());
        let (firsts, others): (Vec<_>, Vec<_>) = turns.into_iter().partition(|it| {
            points.insert((it.moment.comes_again, it.moment.call().map(|it| it.point.place())))
        });
        let turns = firsts.into_iter().chain(others).take(FAILED_CALLS[1]);
        let turns = turns
            .enumerate()
            .filter(|(rank, turn)| *rank < FAILED_CALLS[0] || turn.is_new);
        variants.extend(turns.filter_map(|(_, turn)| variant(plan, lived, &turn, rng)));
    }
    let ways = Vec::from_iter(
        faults::crashes(plan)
            .iter()
            .map(|it| Way::new(it.name(), "goes on", &options)),
    );
    // Before a call, all that came before it may still be unsynced.
    let times = |moment: &Moment<'_>, _: &Way| usize::from(is_in_step(moment) && !moment.is_after);
    let count = if variants.is_empty() {
        CRASHES
    } else {
        rng.random_ratio(1, 4).into()
    };
    let turns = rank(lived, moments, &ways, times, search, rng);
    variants.extend(
        turns
            .iter()
            .take(count)
            .filter_map(|turn| variant(plan, lived, turn, rng)),
    );
    variants
}

fn variant(plan: &Plan, lived: &Lived, turn: &Turn<'_>, rng: &mut Random) -> Option<Variant> {
    let (Turn { moment, way, .. }, writing) = (turn, *WRITING_STEPS.choose(rng)?);
    let failed_call = faults::failed_call(plan).filter(|it| it.name() == way.fault);
    let mut fault = faults::plain(way.fault, rng);
    let mut later = Vec::from_iter(
        lived
            .later_steps(moment, writing)
            .filter(|it| !it.flips_a_bit())
            .cloned(),
    );
    let call = moment.call()?;
    if let Some(failed_call) = failed_call {
        let how = if call.bytes > 1 {
            way.how
        } else {
            ERRORS.choose(rng)?
        };
        fault.settings = failpoints::with_word(&faults::drawn_words(plan, failed_call, rng), HOW, how.into());
        // The process that has had the error is the one to watch. Its own work builds on what it remembers wrongly.
        later.retain(|it| matches!(it, TestCaseStep::Call(_)) && *it != TestCaseStep::reopen());
        let failed = lived.steps[moment.span.steps - 1].clone();
        let again = failed.filter(|it| it.function() == MAINTAIN && rng.random());
        let others = plan
            .maintenance()
            .into_iter()
            .filter(|it| *it != VERIFY && rng.random_ratio(1, 3));
        let others = others.map(|it| TestCaseStep::Call(written(MAINTAIN, &argument(MAINTAIN, [it.into()]))));
        later = again.into_iter().chain(later).chain(others).collect();
        // What the error has left on the disk may harm only the writes of the next process.
        if writing > 2 && plan.makes_call(REOPEN) && rng.random_ratio(1, 3) {
            later.insert(later.len() / 2, TestCaseStep::reopen());
        }
    }
    // The earlier reads have been checked, and seldom change the disk.
    let mut steps = lived.steps_with(moment, fault);
    let own = steps.split_off(steps.len() - 2);
    steps.retain(|it| !READS.contains(&it.function().trim_start_matches("snapshot-")));
    Some(Variant {
        shared_steps: steps.len(),
        steps: [steps, own, later].concat(),
        fault: way.fault,
        fails_a_call: failed_call.is_some(),
        call: call.clone(),
        is_after: moment.is_after,
        contexts: turn.contexts(),
    })
}
