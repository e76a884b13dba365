//! Episodes that visit crash points, one crash after another. The run chooses the calls, as only it sees which come.

use partita_generator::Random;
use partita_generator::faults::PlannedFault;
use rand::RngExt;
use rand::seq::IndexedRandom;

use super::fault_timing::{numbered, planned};
use super::saved_state::Schedule;
use super::search_space::{Focus, PossibleFault, SearchSpace};
use crate::plan::failpoints::{self, Activity};

const FIRST_CRASH_MS: u64 = 800;
/// How often a crash is planned. Each waits for the one before, so they follow as fast as the system restarts.
const CRASH_EVERY_MS: usize = 200;
/// This pace leaves time for what a cluster and its clients do only when all is well.
const SLOW_EVERY_MS: usize = 2_400;
const CRASHES_MAX: usize = 10_000;
/// The lowest rate is lowered by this factor again: some states last only until the next write.
const NEARLY_IDLE: f64 = 0.2;
/// In one of so many rounds through the faults, episodes are so many times as long: some work begins only with more data. In
/// another, values are larger.
const LONG: u64 = 3;
/// One of so many episodes pauses nodes instead.
const PAUSE_ONE_IN: u64 = 13;

/// The faults among these under which each crash point is to be visited, the mildest first.
pub(super) fn crash_faults(space: &SearchSpace, kinds: &[PossibleFault]) -> Vec<PossibleFault> {
    let crashes = kinds
        .iter()
        .filter(|it| failpoints::is_aimed(it.fault) && it.fault.facts().crash_rank > 0);
    let mut crashes = Vec::from_iter(crashes.cloned());
    crashes.sort_by_key(|it| it.fault.facts().crash_rank);
    // Otherwise the user or the machine has ruled out our disks.
    let Some(shapes) = crashes
        .iter()
        .find(|it| it.fault.facts().needs_disks || space.has_disks_anyway)
        .map(|it| it.shapes.clone())
    else {
        return Vec::new();
    };
    crashes.extend(space.strict_crash.map(|fault| PossibleFault { fault, shapes }));
    crashes
}

/// The schedule of the episode that has this number among those with this theme.
pub(super) fn crashes(
    rng: &mut Random,
    space: &SearchSpace,
    turn: u64,
    random: &Schedule,
) -> Option<Schedule> {
    // A single node has no peers that make up for what it lost.
    let alone = space.single_node.as_ref().filter(|_| rng.random_ratio(2, 5));
    let (nodes, kinds) = alone.or(space.clusters.first())?;
    let having = |has: &dyn Fn(&PossibleFault) -> bool| Vec::from_iter(kinds.iter().filter(|it| has(it)));
    let crashes = crash_faults(space, kinds);
    let round = turn.checked_div(crashes.len() as u64)?;
    let pause = having(&|it| failpoints::is_aimed(it.fault) && it.fault.facts().crash_rank == 0).pop();
    let pause = pause.filter(|_| (turn + 1).is_multiple_of(PAUSE_ONE_IN));
    // One fault for the whole episode, because only those of one name wait for each other.
    let outage = pause.unwrap_or(&crashes[(turn % crashes.len() as u64) as usize]);
    let causes = Vec::from_iter(
        having(&|it| failpoints::is_cause(it.fault))
            .iter()
            .map(|it| it.fault),
    );
    // Few systems sync the directories that they make for a new member, as none is asked to at its first start.
    let may_join = !outage.fault.facts().needs_strict_disks && rng.random_ratio(1, 8);
    let changes = having(&|it| may_join && it.fault.facts().rewrites_files && it.fault.facts().lasts);
    let change = changes.choose(rng);
    let is_long = space.focus == Focus::OnlyFailpoints && round % LONG == LONG - 1;
    let load_ms = space.load_ms * if is_long { LONG } else { 1 };
    let is_slow = pause.is_some() || (*nodes > 1 || !causes.is_empty()) && rng.random_ratio(1, 3);

    let mut faults: Vec<PlannedFault> = Vec::new();
    let every_ms = if is_slow { SLOW_EVERY_MS } else { CRASH_EVERY_MS };
    for at_ms in (FIRST_CRASH_MS.min(load_ms / 2)..load_ms)
        .step_by(every_ms)
        .take(CRASHES_MAX)
    {
        // A crash has done its work at once, and a pause only once others have moved on.
        let for_ms = if pause.is_some() {
            rng.random_range(10..2_000)
        } else {
            10
        };
        // The first shape is the plainest: one node.
        let all = outage
            .shapes
            .iter()
            .find(|it| outage.fault.shape_facts(it).hits_all);
        let shape = all
            .filter(|_| *nodes > 1 && change.is_none() && rng.random_ratio(1, 3))
            .or(outage.shapes.first())?;
        let mut crash = planned(
            rng,
            outage.fault.name(),
            shape,
            at_ms..load_ms.min(at_ms + for_ms),
        );
        let mut activity = failpoints::activity(rng, &causes);
        if let Some(change) = change {
            if faults.is_empty() {
                let (fault, shape) = (change.fault.name().into(), change.shapes.first()?.clone());
                faults.push(PlannedFault {
                    fault,
                    shape,
                    ..crash.clone()
                });
            }
            // The same seed picks the same node.
            (crash.seed, activity) = (faults[0].seed, Activity::Rejoining);
        }
        crash.settings = failpoints::any_crash_point(activity);
        faults.push(crash);
    }

    let usual = (*space.concurrency.first()?, *space.rates.first()?);
    let lowest = space.rates.iter().copied().reduce(f64::min)?;
    // Rare work comes with the load, and most of the time goes into waiting for it.
    let mut loads = vec![space.heaviest_load()?; 3];
    loads.push(usual);
    // Without a fault that sets it to work, an idle node reaches few crash points.
    if lowest < usual.1 && !causes.is_empty() {
        loads.extend([(usual.0, lowest * NEARLY_IDLE); 2]);
    }
    let &(concurrency, rate) = loads.choose(rng)?;
    Some(Schedule {
        nodes: *nodes,
        concurrency,
        rate,
        time_limit_ms: is_long.then_some(load_ms),
        value_size: space.value_size.filter(|_| round % LONG == 1),
        faults: numbered(faults),
        ..random.clone()
    })
}
