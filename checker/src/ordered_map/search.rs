//! Looks for an order of the steps in which every read sees the state that the writes before it have left.
//!
//! The search goes through the history once, and keeps every *configuration* that is possible so far: a state, and which of the
//! pending steps have taken effect. A step takes effect as late as it can, which is at its deadline (Lowe, *Testing for
//! linearizability*, 2017). Only then are other pending steps tried before it, and only those that can matter: they form a
//! *stubborn set* (Valmari, *Stubborn sets for reduced state space generation*, 1989).
//!
//! For example, `put(a)`, `put(b)` and `delete(c)` are pending when a scan ends that has the new `a` and nothing else that is new.
//! The scan differs from the state at `a`, so `put(a)` is tried. Then the scan agrees, and takes effect. The other two stay pending.
//! With one client and no unknown outcome there is a single configuration, which changes in place.
//!
//! If a crash may undo the latest writes, a configuration also has a [log](super::log) of them. Most histories need no write to bypass
//! that log, so that is allowed only in a second search.
//!
//! A call of unknown outcome must take effect before the end of the next restart, or never. States that
//! differ only in values which nobody read count as one.

use std::cmp::Reverse;
use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};

use super::log::{Log, NodeId, Survival, Version};
use super::lookahead::{Aftermath, Lookahead};
use super::state::State;
use super::steps::{Action, Durability, NEVER, Place, Step, StepId};
use crate::input_error::InputError;
use crate::interruption::Interruption;

pub(super) enum Found<'h> {
    /// The writes that a crash has undone come once more after it.
    Order(Vec<StepId>),
    /// This read has no place in any order. These are the states that were possible without the steps that were still pending.
    Stuck { read: StepId, states: Vec<State<'h>> },
    /// There are more configurations than there is room for.
    TooMany,
}

#[derive(Clone, Default)]
struct Configuration<'h> {
    version: Version<'h>,
    /// The pending steps that have taken effect, in ascending order.
    applied: Vec<StepId>,
}

/// Configurations, of which those with fewer steps come first. So all ways to one are known before it is taken out.
type Configurations<'h> = BTreeMap<(usize, Vec<StepId>, u128), Configuration<'h>>;

struct Search<'a, 'h> {
    steps: &'a [Step<'h>],
    durability: Durability,
    /// Whether a crash may undo writes. Then the order of any two matters, unless one is safe from it.
    falls_back: bool,
    /// For each step, if it falls back.
    ahead: &'a [Lookahead],
    /// Whether writes may bypass the log in this search.
    may_bypass: bool,
    prunes: bool,
    /// Writes of unknown outcome that are taken not to have happened.
    left_out: &'a BTreeSet<StepId>,
    /// Of the crashes that are pending.
    aftermaths: BTreeMap<StepId, Aftermath<'a, 'h>>,
    log: Log<'h>,
    /// The steps that were invoked, and that some configuration has yet to take or to leave out.
    pending: Vec<StepId>,
    frontier: Vec<Configuration<'h>>,
}

/// So often the writes that were left out are chosen anew, before all are tried.
const ROUNDS_MAX: usize = 100;

/// As [`search`], but first without the writes of unknown outcome that no read has shown. A store that fails for a while has dozens
/// of those at its next crash, and their subsets are too many. Any order that does without them is still an order. If there is none,
/// those come back that may help the read at which the search is stuck.
pub(super) fn search_likeliest_first<'h>(
    steps: &[Step<'h>],
    durability: Durability,
    room: usize,
    interruption: &Interruption<'_>,
) -> Result<Found<'h>, InputError> {
    let ahead = lookahead(steps, durability);
    let is_doubtful =
        |&id: &StepId| !steps[id].is_certain && !steps[id].changes().is_empty() && !ahead[id].is_shown();
    let mut left_out = BTreeSet::from_iter((0..ahead.len()).filter(is_doubtful));
    for _ in 0..ROUNDS_MAX {
        let found = search_without(steps, durability, (&ahead, true), &left_out, room, interruption)?;
        let (Found::Stuck { read, states }, false) = (&found, left_out.is_empty()) else {
            return Ok(found);
        };
        let (read, before) = (&steps[*read], left_out.len());
        let mut wanted = BTreeSet::new();
        for seen in read.observations() {
            let places = states.iter().flat_map(|state| state.differences(seen));
            wanted.extend(places.map(|place| (place, seen.at(place))));
        }
        left_out.retain(|&id| {
            let it = &steps[id];
            it.invoked > read.deadline || !wanted.iter().any(|&(place, got)| it.leaves(place) == got)
        });
        if left_out.len() == before {
            // A later read may have ruled out the right state. Then what is missing is of the last crash.
            let earlier = left_out
                .iter()
                .map(|&id| &steps[id])
                .filter(|it| it.invoked < read.deadline);
            let last = earlier.map(|it| it.deadline).max();
            let is_stuck_for_good = last.is_none();
            left_out.retain(|&id| !is_stuck_for_good && Some(steps[id].deadline) != last);
        }
    }
    search(steps, durability, true, room, interruption)
}

fn lookahead(steps: &[Step<'_>], durability: Durability) -> Vec<Lookahead> {
    match falls_back(steps, durability) {
        true => Lookahead::of(steps, durability),
        false => Vec::new(),
    }
}

/// Searches with at most `room` configurations. If it `prunes`, later reads rule out what a crash may have left. That is much faster,
/// but the search may then be stuck at a read before the one that is wrong.
pub(super) fn search<'h>(
    steps: &[Step<'h>],
    durability: Durability,
    prunes: bool,
    room: usize,
    interruption: &Interruption<'_>,
) -> Result<Found<'h>, InputError> {
    let ahead = lookahead(steps, durability);
    search_without(
        steps,
        durability,
        (&ahead, prunes),
        &BTreeSet::new(),
        room,
        interruption,
    )
}

fn search_without<'h>(
    steps: &[Step<'h>],
    durability: Durability,
    (ahead, prunes): (&[Lookahead], bool),
    left_out: &BTreeSet<StepId>,
    room: usize,
    interruption: &Interruption<'_>,
) -> Result<Found<'h>, InputError> {
    let search_as = |may_bypass| {
        let search = Search {
            steps,
            durability,
            falls_back: !ahead.is_empty(),
            ahead,
            left_out,
            may_bypass,
            prunes,
            aftermaths: BTreeMap::new(),
            log: Log::default(),
            pending: Vec::new(),
            frontier: vec![Configuration::default()],
        };
        run(search, room, interruption)
    };
    let logged = search_as(false)?;
    let may_bypass = !ahead.is_empty() && steps.iter().any(|it| it.may_bypass_log);
    let (Found::Stuck { read: first, .. }, true) = (&logged, may_bypass) else {
        return Ok(logged);
    };
    Ok(match search_as(true)? {
        Found::Stuck { read, .. } if steps[read].deadline <= steps[*first].deadline => logged,
        other => other,
    })
}

pub(super) fn falls_back(steps: &[Step<'_>], durability: Durability) -> bool {
    durability != Durability::Full && steps.iter().any(Step::is_crash)
}

fn run<'h>(
    mut search: Search<'_, 'h>,
    room: usize,
    interruption: &Interruption<'_>,
) -> Result<Found<'h>, InputError> {
    let steps = search.steps;
    let mut deadlines = Vec::from_iter((0..steps.len()).filter(|&id| steps[id].deadline != NEVER));
    deadlines.sort_by_key(|&id| (steps[id].deadline, steps[id].is_certain));
    let mut invoked = 0;
    for due in deadlines {
        while steps
            .get(invoked)
            .is_some_and(|it| it.invoked < steps[due].deadline)
        {
            let matters =
                search.falls_back || matches!(steps[invoked].action, Action::Write(_) | Action::Read(_));
            if matters && !search.left_out.contains(&invoked) {
                search.pending.push(invoked);
            }
            invoked += 1;
        }
        interruption.before(1)?;
        if !search.pending.contains(&due) || search.takes_alone(due) {
            continue;
        }
        match search.after_deadline(due, room, interruption)? {
            None => return Ok(Found::TooMany),
            Some(next) if next.is_empty() => {
                let states = search.frontier.into_iter().map(|it| it.version.state).collect();
                return Ok(Found::Stuck { read: due, states });
            }
            Some(next) => search.advance(due, next),
        }
    }
    Ok(Found::Order(search.log.order(&search.frontier[0].version)))
}

impl<'h> Search<'_, 'h> {
    /// The usual case of a single client, which needs no copies. False if the step is not such a case, or is a wrong read.
    fn takes_alone(&mut self, due: StepId) -> bool {
        let step = &self.steps[due];
        let is_alone =
            self.pending.len() == 1 && self.frontier.len() == 1 && step.is_certain && !step.is_crash();
        if !is_alone || obstacle(&self.frontier[0].version.state, step).is_some() {
            return false;
        }
        let mut only = std::mem::take(&mut self.frontier[0].version);
        self.take(&mut only, due);
        self.frontier[0].version = only;
        self.pending.clear();
        true
    }

    /// The configurations once the deadline of a step has passed; `None` if there is no room for them.
    fn after_deadline(
        &mut self,
        due: StepId,
        room: usize,
        interruption: &Interruption<'_>,
    ) -> Result<Option<Configurations<'h>>, InputError> {
        let (mut open, mut next) = (Configurations::new(), Configurations::new());
        for configuration in self.frontier.clone() {
            if !self.steps[due].is_certain && !configuration.applied.contains(&due) {
                self.insert(&mut next, configuration.clone());
            }
            self.insert(&mut open, configuration);
        }
        let (mut expanded, mut count) = (Dominance::default(), 0);
        while let Some((_, mut configuration)) = open.pop_first() {
            interruption.before(self.pending.len())?;
            count += 1;
            if count + open.len() > room {
                return Ok(None);
            }
            if let Ok(at) = configuration.applied.binary_search(&due) {
                configuration.applied.remove(at);
                self.insert(&mut next, configuration);
            } else if expanded.admits(self.steps, &configuration) {
                for id in self.worth_trying(&configuration, due) {
                    let Some(successors) = self.successors(&configuration, id, room, interruption)? else {
                        return Ok(None);
                    };
                    for successor in successors {
                        self.insert(&mut open, successor);
                    }
                }
            }
        }
        Ok(Some(next))
    }

    fn advance(&mut self, due: StepId, next: Configurations<'h>) {
        let mut kept = Dominance::default();
        self.log.forget_crashes();
        self.aftermaths.remove(&due);
        self.frontier = next.into_values().collect();
        self.frontier.sort_by_cached_key(|it| {
            let progress = Progress::of(self.steps, it);
            (progress.used.len(), Reverse(progress.reads.len()))
        });
        self.frontier.retain(|it| kept.admits(self.steps, it));
        let mut in_all = self.frontier[0].applied.clone();
        in_all.retain(|id| self.frontier.iter().all(|it| it.applied.contains(id)));
        self.pending.retain(|id| *id != due && !in_all.contains(id));
        for configuration in &mut self.frontier {
            configuration.applied.retain(|id| !in_all.contains(id));
        }
    }

    /// The steps of which one must come next if `due` is to take effect, in some order that is as good as any other.
    fn worth_trying(&self, configuration: &Configuration<'h>, due: StepId) -> Vec<StepId> {
        let mut left = self.pending.clone();
        left.retain(|id| configuration.applied.binary_search(id).is_err());
        let (mut stubborn, mut possible) = (vec![due], Vec::new());
        let mut others = left.clone();
        others.retain(|&id| id != due);
        while let Some(id) = stubborn.pop() {
            let step = &self.steps[id];
            let obstacle = obstacle(&configuration.version.state, step);
            if obstacle.is_none() && matches!(step.action, Action::Read(_)) {
                // It changes nothing, so nothing is gained by putting it off.
                return vec![id];
            }
            possible.extend(obstacle.is_none().then_some(id));
            stubborn.extend(others.extract_if(.., |other| match obstacle {
                Some(place) => self.steps[*other].is_crash() || self.steps[*other].leaves(place).is_some(),
                None => self.interferes(id, *other),
            }));
        }
        // Of equal writes, the one whose time is up first is used first.
        let has_twin = |id: StepId| {
            let step = &self.steps[id];
            left.iter().any(|&other| {
                let it = &self.steps[other];
                (it.is_certain, it.may_bypass_log) == (step.is_certain, step.may_bypass_log)
                    && (it.deadline, other) < (step.deadline, id)
                    && it.action == step.action
            })
        };
        possible.retain(|&id| !has_twin(id));
        possible
    }

    /// Whether it can matter if `other` comes before or after `step`, which is no read.
    fn interferes(&self, step: StepId, other: StepId) -> bool {
        let may_be_undone = !self.is_safe(step) && !self.is_safe(other);
        let (step, other) = (&self.steps[step], &self.steps[other]);
        let is_read = matches!(other.action, Action::Read(_));
        let read = other.observations().iter().map(|it| it.span);
        let mut spans = read.chain(other.changes().iter().map(|it| it.span));
        (may_be_undone && !is_read || step.is_crash())
            || spans.any(|span| step.changes().iter().any(|change| change.span.overlaps(&span)))
    }

    fn is_safe(&self, step: StepId) -> bool {
        !self.falls_back || self.ahead[step].is_safe
    }

    /// `None` if there is no room for them.
    fn successors(
        &mut self,
        before: &Configuration<'h>,
        id: StepId,
        room: usize,
        interruption: &Interruption<'_>,
    ) -> Result<Option<Vec<Configuration<'h>>>, InputError> {
        let (step, mut after) = (&self.steps[id], before.clone());
        self.take(&mut after.version, id);
        after
            .applied
            .insert(after.applied.partition_point(|&it| it < id), id);
        if !step.is_crash() {
            return Ok(Some(vec![after]));
        }
        let survival = |write: StepId| match self.ahead[write]
            .survival(step, self.may_bypass && self.steps[write].may_bypass_log)
        {
            Survival::OutOfReach if !self.prunes => Survival::Lost,
            survival => survival,
        };
        let mut left =
            (self.log).after_crash(&after.version, (id, self.steps), &survival, room, interruption)?;
        if let Some(left) = left.as_mut().filter(|left| self.prunes && !left.is_empty()) {
            let steps = self.steps;
            let aftermath = self
                .aftermaths
                .entry(id)
                .or_insert_with(|| Aftermath::of(steps, id));
            left.retain(|it| aftermath.allows(&it.state));
        }
        let applied = after.applied.clone();
        let configuration = |version| Configuration {
            version,
            applied: applied.clone(),
        };
        Ok(left.map(|left| {
            [after]
                .into_iter()
                .chain(left.into_iter().map(configuration))
                .collect()
        }))
    }

    /// Lets a step take effect. A crash loses nothing here.
    fn take(&mut self, version: &mut Version<'h>, id: StepId) {
        let step = &self.steps[id];
        match step.action {
            Action::Write(_) if self.is_safe(id) => version.log = None,
            Action::Sync => version.log = None,
            Action::Write(_) if self.durability == Durability::Acknowledged && step.is_certain => {
                let has_written = step.changes().iter().any(|it| version.state.is_changed_by(it));
                match self.may_bypass && step.may_bypass_log {
                    _ if !has_written || version.log.is_none() => {}
                    true => self.log.append(version, id, true),
                    false => version.log = None,
                }
            }
            Action::Write(_) => self.log.append(version, id, false),
            _ => {}
        }
        step.changes().iter().for_each(|it| version.state.apply(it));
        version.took(id);
    }

    /// Adds a configuration. If it is there already, that one gains its log.
    fn insert(&mut self, all: &mut Configurations<'h>, new: Configuration<'h>) {
        match all.entry((
            new.applied.len(),
            new.applied.clone(),
            new.version.state.fingerprint,
        )) {
            Entry::Vacant(place) => drop(place.insert(new)),
            Entry::Occupied(known) => self.log.merge(&mut known.into_mut().version, new.version),
        }
    }
}

/// A place that keeps a read from taking effect in this state.
fn obstacle<'h>(state: &State<'h>, step: &Step<'h>) -> Option<Place<'h>> {
    let mut observations = step.observations().iter().filter(|seen| !state.agrees_with(seen));
    observations.find_map(|seen| state.differences(seen).next())
}

/// Of two configurations with the same state, one can do all that the other can if it has used up no other writes with unknown
/// outcomes, and has no other reads left to explain. This has those steps of each configuration so far, by all else about it.
#[derive(Default)]
struct Dominance(BTreeMap<(u128, Vec<StepId>, Option<NodeId>), Vec<Progress>>);

#[derive(Default)]
struct Progress {
    used: Vec<StepId>,
    reads: Vec<StepId>,
    others: Vec<StepId>,
}

impl Progress {
    fn of(steps: &[Step<'_>], configuration: &Configuration<'_>) -> Progress {
        let mut progress = Progress::default();
        for &id in &configuration.applied {
            match steps[id].action {
                Action::Read(_) => progress.reads.push(id),
                _ if steps[id].is_certain => progress.others.push(id),
                _ => progress.used.push(id),
            }
        }
        progress
    }
}

impl Dominance {
    /// Adds a configuration, unless an earlier one is as good.
    fn admits(&mut self, steps: &[Step<'_>], configuration: &Configuration<'_>) -> bool {
        let mut new = Progress::of(steps, configuration);
        let others = std::mem::take(&mut new.others);
        let alike = self.0.entry((
            configuration.version.state.fingerprint,
            others,
            configuration.version.log,
        ));
        let alike = alike.or_default();
        let is_within = |some: &[StepId], all: &[StepId]| some.iter().all(|id| all.binary_search(id).is_ok());
        let is_new = !alike
            .iter()
            .any(|it| is_within(&it.used, &new.used) && is_within(&new.reads, &it.reads));
        alike.extend(is_new.then_some(new));
        is_new
    }
}
