//! The variants of a recorded life: each has a fault at one of its calls to the disk, and goes on after that. It does no I/O.

use std::collections::VecDeque;

use partita_generator::Random;
use partita_history::ordered_map::REOPEN;
use partita_nemesis::crash_points::{Context, Search};
use partita_nemesis::disk::RecordedCall;
use rand::RngExt;
use rand::seq::IndexedRandom;

use super::faults::{self, HOW};
use super::moments::{During, Lived, Moment};
use super::ranking::{Turn, Way, rank};
use crate::plan::{Plan, Step, failpoints};

/// So many variants of a life have a crash.
const CRASHES: usize = 2;
/// So many have a failed call, and then all of the next that are in a new context. Beyond that, another life offers more.
const FAILED_CALLS: [usize; 2] = [4, 24];
/// One of these is how many later steps use the disk. Few keep it quick, and overwrite nothing; some damage shows only after many.
const WRITING_STEPS: [usize; 6] = [1, 2, 3, 5, 10, 40];
/// The way of failing that only a write has.
const SHORT: &str = "short";

pub(super) struct Variant {
    pub(super) steps: Vec<Step>,
    /// So many of them come before its fault.
    pub(super) shared_steps: usize,
    pub(super) fault: &'static str,
    pub(super) fails_a_call: bool,
    pub(super) call: RecordedCall,
    pub(super) is_after: bool,
    pub(super) contexts: Vec<Context>,
}

/// Those that are worth a life, the best first.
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
            let fits = way.how != SHORT || moment.call().is_some_and(|it| it.bytes > 1);
            usize::from(is_in_step(moment) && !moment.is_after && fits)
        };
        let turns = rank(lived, moments, &ways, times, search, rng)
            .into_iter()
            .take(FAILED_CALLS[1]);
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
    let count = if variants.is_empty() { CRASHES } else { 1 };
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
    if let Some(failed_call) = failed_call {
        fault.settings =
            failpoints::with_word(&faults::drawn_words(plan, failed_call, rng), HOW, way.how.into());
        // What the error has left may harm only the writes of the next process.
        if writing > 2 && plan.makes_call(REOPEN) && rng.random() {
            later.insert(later.len() / 2, Step::reopen());
        }
    }
    let steps = lived.steps_with(moment, fault);
    Some(Variant {
        shared_steps: steps.len() - 2,
        steps: [steps, later].concat(),
        fault: way.fault,
        fails_a_call: failed_call.is_some(),
        call: moment.call()?.clone(),
        is_after: moment.is_after,
        contexts: turn.contexts(),
    })
}
