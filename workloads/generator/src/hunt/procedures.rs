//! The strategy of an operator's procedures. They go wrong when they are repeated, or meet a cluster that is not healthy.

use rand::RngExt;
use rand::seq::{IndexedRandom, SliceRandom};

use super::fault_timing::first_ms;
use super::search_space::{Schedule, SearchSpace};
use super::turns::Turn;
use crate::Random;
use crate::faults::{PlannedFault, numbered, planned};
use crate::possible_fault::{FaultRole, PossibleFault};

/// How often a procedure that rewinds is repeated. The load is so many times as long as usual.
const ROUNDS: u64 = 3;

fn all(space: &SearchSpace) -> Vec<&PossibleFault> {
    let has_laggard = |it: &PossibleFault| {
        it.is(FaultRole::DiskLoss) && space.may_aim(&it.name) && !space.beside_procedures.is_empty()
    };
    space
        .faults()
        .iter()
        .filter(|it| it.is(FaultRole::Rewind) || has_laggard(it))
        .collect()
}

pub(super) fn is_possible(space: &SearchSpace) -> bool {
    !all(space).is_empty()
}

pub(super) fn draw(rng: &mut Random, space: &SearchSpace, turn: &Turn) -> Option<Schedule> {
    let (procedure, nodes) = (
        *all(space).choose(rng)?,
        space.clusters.iter().map(|it| it.0).filter(|&it| it >= 3).min(),
    );
    let nodes = nodes.unwrap_or(space.clusters.first()?.0);
    let faults = match procedure.is(FaultRole::Rewind) {
        true => repeated(rng, space, procedure, turn)?,
        false => beside_laggards(rng, space, &procedure.name, nodes)?,
    };
    let (concurrency, rate) = space.usual_load()?;
    Some(Schedule {
        nodes,
        concurrency,
        rate: rate.min(turn.random.rate),
        time_limit_ms: faults
            .iter()
            .map(|it| it.at_ms + it.for_ms)
            .chain([ROUNDS * space.load_ms])
            .max(),
        faults: numbered(faults),
        ..turn.random.clone()
    })
}

/// Each waits for the one before, and so begins from what that has left. In every other run, single nodes fail meanwhile.
fn repeated(
    rng: &mut Random,
    space: &SearchSpace,
    procedure: &PossibleFault,
    turn: &Turn,
) -> Option<Vec<PlannedFault>> {
    let mut faults = Vec::new();
    for round in 0..ROUNDS {
        let at_ms = first_ms(space.load_ms) + round * space.load_ms / 2;
        let shape = &procedure.shapes.choose(rng)?.name;
        faults.push(planned(
            rng,
            &procedure.name,
            shape,
            at_ms..at_ms + turn.election_ms,
        ));
        if let Some(other) = space
            .beside_procedures
            .choose(rng)
            .filter(|_| !turn.number.is_multiple_of(2))
        {
            let at_ms = at_ms + rng.random_range(0..=space.load_ms / 2);
            faults.push(planned(rng, other, "again", at_ms..at_ms + turn.election_ms));
        }
    }
    Some(faults)
}

/// A minority lags. Another node loses its disk, and the rest, which alone has the latest writes, goes away. If the empty node votes,
/// a laggard wins.
fn beside_laggards(
    rng: &mut Random,
    space: &SearchSpace,
    procedure: &str,
    nodes: usize,
) -> Option<Vec<PlannedFault>> {
    let mut names = Vec::from_iter(space.names.get(..nodes)?);
    names.shuffle(rng);
    let (emptied, others) = names.split_first()?;
    let (laggards, rest) = others.split_at(others.len() / 2);
    // A laggard may have been the leader, and the others must have time to replace it and to write.
    let (away, lost_ms, back_ms) = (
        space.beside_procedures.first()?,
        space.load_ms,
        space.load_ms * 11 / 10,
    );
    let mut faults = vec![planned(rng, procedure, emptied, lost_ms..back_ms)];
    let lagging = space.beside_procedures.choose(rng)?;
    faults.extend(
        laggards
            .iter()
            .map(|it| planned(rng, lagging, it, first_ms(space.load_ms).min(lost_ms)..back_ms)),
    );
    faults.extend(
        rest.iter()
            .map(|it| planned(rng, away, it, lost_ms..space.load_ms * 27 / 10)),
    );
    Some(faults)
}
