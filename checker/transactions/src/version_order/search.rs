//! The search itself: finds two neighbouring chains whose edges the topological order breaks, and decides their order.

use std::cmp::Reverse;

use rustc_hash::FxHashMap;

use super::chains::Chains;
use super::incremental_toposort::{Cause, Change, Path, TopologicalOrder};
use super::learning::{Learner, Literal, Nogood};
use super::repair_queue::Repair;
use super::repair_queue::{RepairPriority, RepairQueue};
use super::windows::Windows;
use crate::budget::{Budget, Patience, Spent};
use crate::level_subgraph::View;
use crate::likely_order::EstimatedTimes;
use crate::version_index::{Dependency, VersionIndex};

/// How much memory the learned nogoods and their cycles may take.
pub(super) const BYTES_MAX: usize = 1 << 30;
/// How much may be spent on moving the sources of one pair's edges, besides a step for each vertex.
const STEPS_FOR_SOURCES: usize = 1 << 20;
/// Among more touched chains than this, it pays to look at each only once.
const TOUCHED_FEW: usize = 256;
/// The ends of an edge may meet after 0 to this many parts of the way between them.
pub(super) const PARTS: u32 = 4;

/// `Err` has the empty nogood: there is no order.
pub(super) type Solved = Result<(), Nogood>;

/// The questions that were asked: which of two chains comes first?
#[derive(Default)]
pub(super) struct Questions {
    literals: FxHashMap<[u32; 2], Literal>,
    /// By literal: the chain that it puts first, and the other.
    pub(super) pairs: Vec<[u32; 2]>,
}

impl Questions {
    /// The literal that puts two chains in this order.
    pub(super) fn literal(&mut self, learner: &mut Learner, [first, second]: [u32; 2]) -> Literal {
        let sorted = [first.min(second), first.max(second)];
        let literal = self.literals.entry(sorted).or_insert_with(|| {
            self.pairs.extend([sorted, [sorted[1], sorted[0]]]);
            learner.ask()
        });
        *literal + u32::from(first > second)
    }
}

/// What the edges of one pair did to the chains.
#[derive(Default)]
pub(super) struct Changes {
    /// The chains whose edges to their next one may now lead backwards.
    pub(super) touched: Vec<u32>,
    pub(super) swaps: Vec<[u32; 2]>,
}

pub(super) struct Search<'s, 'a> {
    pub(super) index: &'s VersionIndex<'a>,
    pub(super) view: View<'s>,
    pub(super) order: TopologicalOrder,
    /// What guides the search, if the view has less.
    pub(super) windows: Option<Windows>,
    pub(super) chains: Chains,
    pub(super) learner: Learner,
    pub(super) questions: Questions,
    /// For each literal of the trail whose edges were added: how many edges there were before.
    edges_before: Vec<usize>,
    pub(super) queue: RepairQueue,
    pub(super) changes: Changes,
    /// Only in a view with anti-dependencies, and without real time and sessions.
    pub(super) repair: Option<Repair>,
    /// The cycle behind each conflict.
    pub(super) cycles: Vec<(Nogood, Path)>,
    /// By the literal of a forced order: the nogood that excludes the opposite, and how many added edges that may rest on.
    pub(super) forced: FxHashMap<Literal, (Nogood, usize)>,
    pub(super) patience: Patience,
}

impl<'s, 'a> Search<'s, 'a> {
    pub(super) fn new(
        index: &'s VersionIndex<'a>,
        view: View<'s>,
        mut windows: Option<Windows>,
        guess: &EstimatedTimes,
        budget: &mut Budget<'_>,
    ) -> Result<Search<'s, 'a>, Spent> {
        let order = match &mut windows {
            Some(windows) => windows.order(index, &view, guess, budget)?,
            None => {
                let successors = view.successors();
                budget.poll()?;
                let line = guess.order(index, &view, &successors);
                TopologicalOrder::new(successors, line, view.len())
            }
        };
        budget.poll()?;
        let chains = Chains::new(index, |txn| order.place(view.commit(txn)));
        let mut search = Search {
            index,
            view,
            order,
            windows,
            queue: RepairQueue::new(chains.all.len()),
            chains,
            learner: Learner::default(),
            questions: Questions::default(),
            edges_before: Vec::new(),
            changes: Changes::default(),
            repair: None,
            cycles: Vec::new(),
            patience: Patience::new(u64::MAX),
            forced: FxHashMap::default(),
        };
        budget.poll()?;
        (0..search.chains.all.len() as u32).for_each(|chain| search.doubt(chain));
        Ok(search)
    }

    /// Goes on until the topological order has all edges that follow from its own order of the writers.
    pub(super) fn solve(&mut self, budget: &mut Budget<'_>) -> Result<Solved, Spent> {
        loop {
            let fixed = self.order.edges();
            let Err(empty) = self.solve_within_windows(budget)? else {
                return Ok(Ok(()));
            };
            if self.windows.is_none() {
                return Ok(Err(empty));
            }
            let proof = self.proof(empty, budget)?;
            self.order.truncate(fixed);
            if !self.widen(&proof, u8::MAX) {
                return Ok(Err(empty));
            }
            self.forget();
        }
    }

    /// The cycles from which a nogood was derived.
    pub(super) fn proof(&mut self, nogood: Nogood, budget: &mut Budget<'_>) -> Result<Vec<Path>, Spent> {
        let is_needed = self.learner.ancestors(nogood);
        let needed = self
            .cycles
            .iter()
            .filter(|(nogood, _)| is_needed[*nogood as usize]);
        let mut cycles: Vec<Path> = needed.map(|(_, cycle)| cycle.clone()).collect();
        cycles.extend(self.cycles_of_forced_orders(&is_needed, budget)?);
        Ok(cycles)
    }

    /// Whether half of the memory is used.
    pub(super) fn is_half_full(&self) -> bool {
        self.learner.bytes > BYTES_MAX / 2
    }

    /// See [`Windows::widen`].
    pub(super) fn widen(&mut self, proof: &[Path], times_max: u8) -> bool {
        let windows = self.windows.as_mut();
        windows.is_some_and(|windows| windows.widen(&self.view, &mut self.order, proof, times_max))
    }

    /// Drops all that was learned, as it may rest on edges that are gone. The order, which holds the progress, stays.
    pub(super) fn forget(&mut self) {
        (self.learner, self.questions) = Default::default();
        self.edges_before.clear();
        self.cycles.clear();
    }

    pub(super) fn solve_within_windows(&mut self, budget: &mut Budget<'_>) -> Result<Solved, Spent> {
        let has = |kind: Dependency| self.view.kinds & kind.bit() != 0;
        let is_guided = has(Dependency::Process) || self.view.real_time || self.windows.is_some();
        let needs_repairs = has(Dependency::Rw) && !is_guided;
        loop {
            budget.spend(std::mem::take(&mut self.order.steps) + std::mem::take(&mut self.learner.steps))?;
            if self.learner.bytes > BYTES_MAX {
                return Err(Spent::Memory);
            }
            if let Some(&literal) = self.learner.trail.get(self.edges_before.len()) {
                if let Err(conflict) = self
                    .add_edges(literal)
                    .and_then(|()| self.learner.propagate(literal))
                    && let Err(empty) = self.learn(conflict)
                {
                    return Ok(Err(empty));
                }
                continue;
            }
            let Some(turn) = self.queue.first() else {
                self.repair = None;
                return Ok(Ok(()));
            };
            if self.windows.is_some() {
                self.patience.at(turn.place, budget)?;
            }
            match self.broken(turn.chain) {
                None => self.queue.pop(),
                Some(_) if turn.attempt > 0 && needs_repairs => self.begin_repair(turn),
                Some(_) if self.postpones_repair() => {}
                Some(next) => {
                    if let Some(repair) = &mut self.repair {
                        repair.generation = turn.generation;
                    }
                    let pair = self.likelier([turn.chain, next]);
                    self.decide(pair);
                }
            }
        }
    }

    /// The order of two chains that moves less, or, if both move far, that does less damage.
    fn likelier(&mut self, [one, other]: [u32; 2]) -> [u32; 2] {
        let mut pairs = [[one, other], [other, one]];
        pairs.sort_by_key(|&pair| self.distance(pair));
        let first = self.best_meeting(pairs[0]);
        let is_second = first.is_some_and(|(damage, _)| {
            self.best_meeting(pairs[1])
                .is_some_and(|second| second.0 < damage)
        });
        pairs[usize::from(is_second)]
    }

    pub(super) fn decide(&mut self, pair: [u32; 2]) {
        let literal = self.questions.literal(&mut self.learner, pair);
        self.learner.decide(literal);
    }

    pub(super) fn learn(&mut self, conflict: Nogood) -> Solved {
        self.learner.learn(conflict)?;
        self.keep_edges(self.learner.trail.len() - 1);
        Ok(())
    }

    /// Takes back the edges of all but the first literals of the trail.
    pub(super) fn keep_edges(&mut self, literals: usize) {
        if let Some(&edges) = self.edges_before.get(literals) {
            self.order.truncate(edges);
            self.edges_before.truncate(literals);
        }
    }

    /// How many of the added edges depend on no free decision.
    pub(super) fn certain_edges(&self) -> usize {
        let first = self
            .learner
            .decisions
            .first()
            .and_then(|&at| self.edges_before.get(at));
        first.copied().unwrap_or(self.order.edges())
    }

    /// Records a cycle, given as a path and the edge that closes it.
    pub(super) fn conflict(&mut self, mut path: Path, closing: Option<Cause>) -> Nogood {
        if let Some((_, last)) = path.last_mut() {
            *last = closing;
        }
        let literals = path.iter().filter_map(|&(_, cause)| Some(cause?.0));
        let nogood = self.learner.conflict(literals.collect());
        self.learner.bytes += size_of_val(&path[..]);
        self.cycles.push((nogood, path));
        nogood
    }

    /// How far backwards the edges lead, at most, if two chains are in this order.
    pub(super) fn distance(&self, pair: [u32; 2]) -> u32 {
        let distances = self.chains.edges(pair, self.view.kinds).map(|(from, to, kind)| {
            let (from, to) = self.view.ends(from, to, kind);
            self.order.place(from).saturating_sub(self.order.place(to))
        });
        distances.max().unwrap_or(0)
    }

    /// The next chain after this one, if an edge between the two leads backwards.
    pub(super) fn broken(&self, chain: u32) -> Option<u32> {
        let next = self.chains.neighbour(chain, true);
        next.filter(|&next| self.distance([chain, next]) > 0)
    }

    fn doubt(&mut self, chain: u32) {
        self.order.steps += 4 + self.chains.read_count(chain) / 4;
        if !self.queue.contains(chain)
            && let Some(next) = self.broken(chain)
        {
            self.queue.push(RepairPriority {
                attempt: u32::from(self.repair.is_none()),
                generation: self.repair.as_ref().map_or(0, |repair| repair.generation),
                place: self.place(next),
                chain,
            });
        }
    }

    /// The place by which chains are sorted.
    fn place(&self, chain: u32) -> u32 {
        self.order.place(self.view.commit(self.chains.get(chain).first))
    }

    pub(super) fn add_edges(&mut self, literal: Literal) -> Result<(), Nogood> {
        self.edges_before.push(self.order.edges());
        let pair = self.questions.pairs[literal as usize];
        let best = self.best_meeting(pair).inspect(|_| self.count_move());
        let meeting = best
            .filter(|&(damage, _)| damage < u64::MAX)
            .map(|(_, meeting)| meeting);
        let connected = self.connect(pair, literal, meeting);
        if let Some(repair) = &mut self.repair {
            repair.swaps.append(&mut self.changes.swaps);
        }
        if self.changes.touched.len() > TOUCHED_FEW {
            self.changes.touched.sort_unstable();
            self.changes.touched.dedup();
        }
        for at in 0..self.changes.touched.len() {
            self.doubt(self.changes.touched[at]);
        }
        connected.map_err(|(ends, kind)| {
            let path = self.order.path(ends, self.certain_edges(), |_, _, _| {});
            self.conflict(path.unwrap_or_default(), Some((literal, kind)))
        })
    }

    /// Adds the edges of a pair, and notes the [`Changes`]. `meeting` says where the ends of the edges go: after this many
    /// [`PARTS`] of the way from their target to the last source.
    ///
    /// # Errors
    /// The target and the source of an edge that closes a cycle, and its kind.
    pub(super) fn connect(
        &mut self,
        pair: [u32; 2],
        literal: Literal,
        meeting: Option<u32>,
    ) -> Result<(), ([u32; 2], Dependency)> {
        self.changes.touched.clear();
        self.changes.swaps.clear();
        let edges = self.chains.edges(pair, self.view.kinds);
        let mut edges: Vec<_> = edges
            .map(|(from, to, kind)| (self.view.ends(from, to, kind), kind))
            .collect();
        // After the longest edge, the others mostly lead forwards.
        edges.sort_by_key(|&((from, _), _)| Reverse(self.order.place(from)));
        self.order.steps += edges.len();
        // Moving very many readers one by one would take quadratic time. One move of the target passes them all.
        let steps_max = self.order.steps + STEPS_FOR_SOURCES + self.view.len() as usize;
        if let (Some(meeting), Some(&((last, to), _))) = (meeting, edges.first()) {
            let low = self.order.place(to) + 1;
            let place = low + self.order.place(last).saturating_sub(low) / PARTS * meeting;
            for &((from, _), _) in edges.iter().rev() {
                if meeting < PARTS && self.order.steps < steps_max && self.order.place(from) > place {
                    self.order.pull(from, place);
                    self.follow(false);
                }
            }
        }
        for ((from, to), kind) in edges {
            let only_forwards = meeting.is_some() || self.order.steps > steps_max;
            match self.order.add(from, to, (literal, kind), only_forwards) {
                Change::Nothing => {}
                Change::Moved { is_later } => self.follow(is_later),
                Change::Cycle => return Err(([to, from], kind)),
            }
        }
        Ok(())
    }

    /// Sorts the chains again after vertices have moved, and notes all that these have to do with.
    fn follow(&mut self, is_later: bool) {
        let (index, view) = (self.index, self.view);
        let mut moved = std::mem::take(&mut self.order.moved);
        let (swaps_before, mut unsorted) = (self.changes.swaps.len(), Vec::new());
        // As in an insertion sort: each passes only chains that are in their places.
        if is_later {
            moved.reverse();
        }
        for (vertex, txn) in moved
            .iter()
            .filter_map(|&vertex| Some((vertex, view.txn(vertex)?)))
        {
            for &access in index.accesses_of(txn) {
                let Some(chain) = self.chains.of(index, access) else {
                    continue;
                };
                self.changes.touched.push(chain);
                if !access.is_write() || self.chains.get(chain).first != txn {
                    continue;
                }
                // When many chains pass many others, sorting their keys anew is faster.
                if self.changes.swaps.len() - swaps_before > self.chains.all.len() {
                    unsorted.push(access.key());
                    continue;
                }
                self.changes.touched.extend(self.chains.neighbour(chain, false));
                while vertex == view.commit(txn)
                    && let Some(other) = self.chains.neighbour(chain, is_later)
                    && (self.place(other) < self.place(chain)) == is_later
                {
                    self.chains.swap(chain, other);
                    self.changes.swaps.push([chain, other]);
                    self.changes.touched.extend(self.chains.neighbour(chain, false));
                }
            }
        }
        self.order.moved = moved;
        unsorted.sort_unstable();
        unsorted.dedup();
        unsorted.into_iter().for_each(|key| self.sort_chains(key));
        self.order.steps += (self.changes.swaps.len() - swaps_before) / 2;
    }

    fn sort_chains(&mut self, key: u32) {
        let Some(first) = self.chains.first_of(key) else {
            return;
        };
        let mut sorted: Vec<u32> = std::iter::once(first).chain(self.chains.after(first)).collect();
        sorted.sort_by_cached_key(|&chain| self.place(chain));
        let mut in_slot = Some(first);
        for &chain in &sorted {
            if let Some(other) = in_slot.filter(|&other| other != chain) {
                self.chains.swap(chain, other);
                self.changes.swaps.push([chain, other]);
            }
            in_slot = self.chains.neighbour(chain, true);
        }
        self.changes.touched.extend(sorted);
    }
}
