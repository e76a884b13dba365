//! Shrinks a failing scenario.
//!
//! Removing anything from a run changes all later random draws, so a smaller run may fail only with another seed. Each
//! candidate is therefore tried with several. The result is small, not minimal.

use partita_delta_debug::Shrinker;
use partita_protocols::NodeId;

use crate::options::Options;
use crate::run_result::Violation;
use crate::scenario::Scenario;
use crate::schedule::{Fault, Schedule, Turn};
use crate::simulation::{Overrides, Recorded};

/// The seeds to try for each candidate. One with few operations runs quickly, and gets more.
const SEEDS_TRIED: u64 = 4;
const FEW_SEEDS_TRIED: u64 = 30;
const FEW_OPERATIONS: usize = 60;
/// How long a run with fixed turns continues after the time of the violation, in simulated milliseconds: once
/// with faults, once without.
const AFTERWARDS_MS: u64 = 100;
/// The seeds to try when the times of requests are fixed.
const TURNS_SEEDS_TRIED: u64 = 60;
/// The seeds to try for each small cluster.
const SMALL_SEEDS_TRIED: u64 = 30;
/// The numbers of faults and operations that a person can still follow.
const READABLE: (usize, usize) = (3, 10);
/// Some failing runs shrink better than others, so the budget is split among this many starting points.
const BEGINNINGS: u64 = 6;
/// The seeds to try for another starting point.
const OTHER_SEEDS_TRIED: u64 = 100;

/// The seeds to try for each candidate of a user's host, whose runs cost more. Its draws are local, so most of a run stays as it was.
const HOST_SEEDS_TRIED: u64 = 2;

/// Runs one seed. The caller supplies it, because it may have a load of its own.
pub type Run<'a, E> = dyn Fn(u64, &Options, Overrides) -> Result<Recorded, E> + 'a;

/// Returns a smaller scenario that violates the same property, using at most `runs_max` runs; `None` if `scenario` does not
/// fail.
///
/// It first tries small clusters. Then it removes faults by halves, quarters and so on (delta debugging), shortens the
/// rest, and removes clients and nodes. Finally it removes requests in the same way.
///
/// # Errors
/// When `run` fails.
pub fn minimize<E>(
    scenario: &Scenario,
    runs_max: u64,
    run: &Run<'_, E>,
) -> Result<Option<(Scenario, Violation)>, E> {
    let recorded = run(scenario.seed, &scenario.options, scenario.overrides())?;
    let Some(violation) = recorded.report.violation else {
        return Ok(None);
    };
    let mut search = Search {
        best: scenario.clone(),
        violation,
        turns: recorded.turns,
        began_at: scenario.seed,
        runs_left: runs_max,
        run,
    };
    if scenario.host.is_some() {
        search.shrink_hosted()?;
        return Ok(Some((search.best, search.violation)));
    }
    let mut kept: Option<(Scenario, Violation)> = None;
    let mut to_spend = runs_max;
    while to_spend > 0 {
        search.runs_left = to_spend.min(runs_max.div_ceil(BEGINNINGS));
        to_spend -= search.runs_left;
        search.shrink()?;
        to_spend += search.runs_left;
        let sum = |scenario: &Scenario| {
            let (faults, turns) = size(scenario);
            faults.saturating_add(turns)
        };
        let is_smaller = |(kept, _): &(Scenario, Violation)| sum(&search.best) < sum(kept);
        if kept.as_ref().is_none_or(is_smaller) {
            kept = Some((search.best.clone(), search.violation.clone()));
        }
        // A scenario with fixed turns must stay the same run.
        let (faults, turns) = size(&search.best);
        let is_readable = faults <= READABLE.0 && turns <= READABLE.1;
        if is_readable || scenario.turns.is_some() || !search.try_other_seeds(scenario, &mut to_spend)? {
            break;
        }
    }
    Ok(kept)
}

/// The groups of nodes that a fault names.
fn groups(fault: &mut Fault) -> impl Iterator<Item = &mut Vec<NodeId>> {
    match fault {
        Fault::Kill(nodes) | Fault::Crash(nodes) => vec![nodes],
        Fault::Partition { one, other, .. } | Fault::Hold { one, other, .. } => vec![one, other],
        _ => Vec::new(),
    }
    .into_iter()
}

/// The numbers of faults and operations.
fn size(scenario: &Scenario) -> (usize, usize) {
    let turns = scenario.turns.as_ref().map_or(usize::MAX, Vec::len);
    (scenario.schedule.0.len(), turns)
}

struct Search<'a, E> {
    best: Scenario,
    violation: Violation,
    /// The times of the requests in the best run.
    turns: Vec<Turn>,
    /// The seed of the current starting point.
    began_at: u64,
    runs_left: u64,
    run: &'a Run<'a, E>,
}

impl<E> Search<'_, E> {
    fn shrink(&mut self) -> Result<(), E> {
        self.try_small_clusters()?;
        let until = self.violation.time_us;
        self.try_change(|it| it.schedule.0.retain(|entry| entry.at_us <= until))?;
        self.reduce()?;
        if self.fix_turns()? {
            self.reduce()?;
        }
        Ok(())
    }

    /// Fixes the requests first, so that the faults can go one by one without any change to the load.
    fn shrink_hosted(&mut self) -> Result<(), E> {
        let turns = self.best.turns.clone().unwrap_or_else(|| self.turns.clone());
        self.try_change(|it| it.turns = Some(turns))?;
        loop {
            let before = (self.best.options.faulty_ms, self.size());
            self.end_earlier()?;
            self.leave_out(|scenario| &mut scenario.schedule.0)?;
            if self.best.turns.is_some() {
                self.leave_out(|scenario| scenario.turns.get_or_insert_default())?;
            }
            self.fewer(|options| &mut options.nodes, 1)?;
            if (self.best.options.faulty_ms, self.size()) == before || self.runs_left == 0 {
                self.keep_writes()?;
                return self.spare_nodes();
            }
        }
    }

    /// Makes a kill of each power cut, if the violation needs no more.
    fn keep_writes(&mut self) -> Result<(), E> {
        for number in 0..self.best.schedule.0.len() {
            let kill = self.best.schedule.0[number].fault.clone().keeping_writes();
            self.try_change(|it| it.schedule.0[number].fault = kill)?;
        }
        Ok(())
    }

    /// Takes each node out of each fault that hits several, if the violation does not need it there.
    fn spare_nodes(&mut self) -> Result<(), E> {
        for number in 0..self.best.schedule.0.len() {
            let mut fault = self.best.schedule.0[number].fault.clone();
            for node in groups(&mut fault).flat_map(|it| it.clone()).collect::<Vec<_>>() {
                self.try_change(|scenario| {
                    let several = groups(&mut scenario.schedule.0[number].fault).filter(|it| it.len() > 1);
                    several.for_each(|nodes| nodes.retain(|&it| it != node));
                })?;
            }
        }
        Ok(())
    }

    /// Heals all faults right after the violation, or as early as it still comes.
    fn end_earlier(&mut self) -> Result<(), E> {
        let end_at = |scenario: &mut Scenario, ms: u64| {
            scenario.options.faulty_ms = ms.min(scenario.options.faulty_ms);
            scenario.schedule.0.retain(|it| it.at_us < ms * 1_000);
            (scenario.turns.iter_mut()).for_each(|turns| turns.retain(|it| it.at_us < ms * 1_000));
        };
        let after_violation = self.violation.time_us / 1_000 + 2;
        self.try_change(|it| end_at(it, after_violation))?;
        let mut step = self.best.options.faulty_ms / 2;
        while step >= AFTERWARDS_MS / 4 {
            let earlier = self.best.options.faulty_ms.saturating_sub(step);
            self.try_change(|it| end_at(it, earlier))?;
            step /= 2;
        }
        Ok(())
    }

    /// Starts over from the next seed that fails the same way. Returns false if there is none.
    fn try_other_seeds(&mut self, scenario: &Scenario, to_spend: &mut u64) -> Result<bool, E> {
        self.runs_left = OTHER_SEEDS_TRIED.min(*to_spend);
        *to_spend -= self.runs_left;
        let last = self.began_at;
        while self.runs_left > 0 {
            self.began_at = self.began_at.wrapping_add(1);
            if self.try_random_faults(self.began_at, scenario)? {
                *to_spend += self.runs_left;
                return Ok(true);
            }
        }
        self.began_at = last;
        Ok(false)
    }

    /// Repeats all reductions until none helps.
    fn reduce(&mut self) -> Result<(), E> {
        loop {
            let before = self.size();
            if self.best.turns.is_some() {
                self.leave_out(|scenario| scenario.turns.get_or_insert_default())?;
            }
            self.leave_out(|scenario| &mut scenario.schedule.0)?;
            self.shorten()?;
            self.fewer(|options| &mut options.clients, 1)?;
            self.fewer(|options| &mut options.spares, 0)?;
            self.fewer(|options| &mut options.nodes, 1)?;
            if self.size() >= before || self.runs_left == 0 {
                return Ok(());
            }
        }
    }

    /// Fixes the requests to those before the violation, and ends the run soon after it. Returns whether it still fails.
    fn fix_turns(&mut self) -> Result<bool, E> {
        if self.best.turns.is_some() {
            return Ok(true);
        }
        let until = self.violation.time_us;
        let mut turns = self.turns.clone();
        turns.retain(|turn| turn.at_us <= until);
        let mut candidate = self.best.clone();
        candidate.turns = Some(turns);
        candidate.options.faulty_ms = candidate.options.faulty_ms.min(until / 1_000 + AFTERWARDS_MS);
        candidate.options.calm_ms = AFTERWARDS_MS;
        // That draws all operations again, so it needs more seeds.
        candidate.independent_turns = true;
        if self.improves(candidate.clone(), TURNS_SEEDS_TRIED)? {
            return Ok(true);
        }
        candidate.independent_turns = false;
        self.improves(candidate, SEEDS_TRIED)
    }

    fn size(&self) -> (usize, usize, usize, u64) {
        let Scenario {
            options,
            schedule,
            turns,
            ..
        } = &self.best;
        let lasting = schedule.0.iter().map(|entry| entry.for_us).sum();
        (
            turns.as_ref().map_or(usize::MAX, Vec::len),
            schedule.0.len(),
            options.nodes + options.spares + options.clients,
            lasting,
        )
    }

    /// Tries a candidate with several seeds. If one fails the same way, it becomes the best.
    fn improves(&mut self, mut candidate: Scenario, seeds: u64) -> Result<bool, E> {
        for offset in 0..seeds {
            if self.runs_left == 0 {
                return Ok(false);
            }
            candidate.seed = self.best.seed.wrapping_add(offset);
            if self
                .fails(candidate.seed, &candidate.options, candidate.overrides())?
                .is_some()
            {
                self.best = candidate;
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Looks for a failing run with few nodes and clients and its own random faults. Faults name nodes, so a schedule for
    /// five nodes is of little use with three.
    fn try_small_clusters(&mut self) -> Result<(), E> {
        if self.best.turns.is_some() {
            // It was minimized before.
            return Ok(());
        }
        for (nodes, spares, clients) in [(3, 0, 2), (3, 0, 4), (3, 2, 4)] {
            let mut small = self.best.clone();
            let options = &mut small.options;
            options.nodes = options.nodes.min(nodes);
            options.spares = options.spares.min(spares);
            options.clients = options.clients.min(clients);
            for seed in (self.best.seed..).take(SMALL_SEEDS_TRIED as usize) {
                if self.runs_left == 0 || self.try_random_faults(seed, &small)? {
                    return Ok(());
                }
            }
        }
        Ok(())
    }

    /// Runs a scenario with this seed and the faults that it draws. If that fails the same way, it becomes the best.
    fn try_random_faults(&mut self, seed: u64, scenario: &Scenario) -> Result<bool, E> {
        let Some(schedule) = self.fails(seed, &scenario.options, Overrides::default())? else {
            return Ok(false);
        };
        self.best = Scenario {
            seed,
            schedule,
            ..scenario.clone()
        };
        Ok(true)
    }

    /// Spends one run. If it violates the same property, keeps its violation and turns, and returns its faults.
    fn fails(&mut self, seed: u64, options: &Options, overrides: Overrides) -> Result<Option<Schedule>, E> {
        self.runs_left -= 1;
        let recorded = (self.run)(seed, options, overrides)?;
        let is_same = |found: &Violation| found.property == self.violation.property;
        let Some(violation) = recorded.report.violation.filter(is_same) else {
            return Ok(None);
        };
        (self.violation, self.turns) = (violation, recorded.turns);
        Ok(Some(recorded.schedule))
    }

    fn seeds_tried(&self) -> u64 {
        let turns = self.best.turns.as_ref();
        if self.best.host.is_some() {
            HOST_SEEDS_TRIED
        } else if turns.is_some_and(|turns| turns.len() <= FEW_OPERATIONS) {
            FEW_SEEDS_TRIED
        } else {
            SEEDS_TRIED
        }
    }

    fn try_change(&mut self, change: impl FnOnce(&mut Scenario)) -> Result<bool, E> {
        let mut candidate = self.best.clone();
        change(&mut candidate);
        Ok(candidate != self.best && self.improves(candidate, self.seeds_tried())?)
    }

    /// Removes faults or turns, in large groups first.
    fn leave_out<T: Clone>(&mut self, list: fn(&mut Scenario) -> &mut Vec<T>) -> Result<(), E> {
        let mut shrinker = Shrinker::new(list(&mut self.best).clone());
        while let Some(fewer) = shrinker.candidate(0) {
            if self.try_change(|scenario| *list(scenario) = fewer)? {
                shrinker.accept(0);
            } else {
                shrinker.reject(1);
            }
        }
        Ok(())
    }

    /// Shortens faults.
    fn shorten(&mut self) -> Result<(), E> {
        for number in 0..self.best.schedule.0.len() {
            while self
                .best
                .schedule
                .0
                .get(number)
                .is_some_and(|entry| entry.for_us > 20_000)
                && self.try_change(|scenario| scenario.schedule.0[number].for_us /= 2)?
            {}
        }
        Ok(())
    }

    /// Decrements an option as long as the run still fails.
    fn fewer(&mut self, field: fn(&mut Options) -> &mut usize, at_least: usize) -> Result<(), E> {
        loop {
            let mut candidate = self.best.clone();
            let number = field(&mut candidate.options);
            if *number <= at_least {
                return Ok(());
            }
            *number -= 1;
            if !self.improves(candidate, self.seeds_tried())? {
                return Ok(());
            }
        }
    }
}
