//! The writes that a crash may undo, and the order of steps that has led to a state.
//!
//! The search merges orders that end in the same state, so the log is a graph. A crash falls back to the state before any write in
//! it. Of the later writes, each that may bypass the store's log can survive alone. The reads after the crash mostly say which have
//! ([`Survival`]), so their subsets need not be tried.

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};

use super::state::State;
use super::steps::{Step, StepId};
use crate::input_error::InputError;
use crate::interruption::Interruption;

/// The index of a node. A node refers only to those before it.
pub(super) type NodeId = usize;

/// What has happened so far, the latest first.
type Trail = rpds::List<Mark>;

#[derive(Clone)]
enum Mark {
    Took(StepId),
    /// The trail goes on with that of either side of this node.
    Merged(NodeId),
    /// A crash has undone writes of the log that ended with this node. The trail says which.
    Undid(NodeId, Trail),
    /// Only in that trail: the first write that the crash has reached, and one that has survived.
    Reached(NodeId),
    Kept(NodeId),
}

/// A state, and how it came about.
#[derive(Clone, Default)]
pub(super) struct Version<'h> {
    pub(super) state: State<'h>,
    /// The latest write that a crash may undo.
    pub(super) log: Option<NodeId>,
    trail: Trail,
}

impl Version<'_> {
    pub(super) fn took(&mut self, step: StepId) {
        self.trail.push_front_mut(Mark::Took(step));
    }
}

enum Node<'h> {
    Write {
        step: StepId,
        /// It bypasses the log, and no crash undoes it.
        is_durable: bool,
        before: State<'h>,
        earlier: Option<NodeId>,
    },
    /// Two orders of writes have led to the same state.
    Either([(NodeId, Trail); 2]),
}

/// What becomes of a write if a crash undoes an earlier one.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Survival {
    Lost,
    Kept,
    Either,
    /// The crash undoes neither it nor an earlier one.
    OutOfReach,
}

#[derive(Default)]
pub(super) struct Log<'h> {
    nodes: Vec<Node<'h>>,
    /// By a crash, and a write that may survive alone: what is left up to that write, if the crash reaches it or an earlier one.
    remains: BTreeMap<(StepId, NodeId), Vec<Version<'h>>>,
}

impl<'h> Log<'h> {
    /// Notes a write that is about to change this version.
    pub(super) fn append(&mut self, version: &mut Version<'h>, step: StepId, is_durable: bool) {
        self.nodes.push(Node::Write {
            step,
            is_durable,
            before: version.state.clone(),
            earlier: version.log,
        });
        version.log = Some(self.nodes.len() - 1);
    }

    /// Lets a crash do to `known` all that it can do to `new`, which has the same state.
    pub(super) fn merge(&mut self, known: &mut Version<'h>, new: Version<'h>) {
        match (known.log, new.log) {
            (Some(one), Some(other)) if one != other => {
                let at = self.nodes.len();
                let trail = std::mem::replace(&mut known.trail, Trail::new().push_front(Mark::Merged(at)));
                self.nodes.push(Node::Either([(one, trail), (other, new.trail)]));
                known.log = Some(at);
            }
            (None, Some(_)) => *known = new,
            _ => {}
        }
    }

    /// One version for each state.
    fn merged(&mut self, versions: Vec<Version<'h>>) -> Vec<Version<'h>> {
        let mut all = BTreeMap::new();
        for new in versions {
            match all.entry(new.state.fingerprint) {
                Entry::Vacant(place) => drop(place.insert(new)),
                Entry::Occupied(known) => self.merge(known.into_mut(), new),
            }
        }
        all.into_values().collect()
    }

    /// Frees what was worked out for the crashes so far.
    pub(super) fn forget_crashes(&mut self) {
        self.remains.clear();
    }

    /// What a crash may leave of a version if it undoes anything; `None` if that takes more than `room` nodes.
    pub(super) fn after_crash(
        &mut self,
        version: &Version<'h>,
        (crash, steps): (StepId, &[Step<'h>]),
        survival: &dyn Fn(StepId) -> Survival,
        room: usize,
        interruption: &Interruption<'_>,
    ) -> Result<Option<Vec<Version<'h>>>, InputError> {
        let Some(last) = version.log else {
            return Ok(Some(Vec::new()));
        };
        for at in self.reached(crash, last, survival) {
            let Node::Write { step, is_durable, .. } = self.nodes[at] else {
                continue;
            };
            let fate = if is_durable {
                Survival::Kept
            } else {
                survival(step)
            };
            if fate == Survival::Lost || self.remains.contains_key(&(crash, at)) {
                continue;
            }
            // Each gets a node, which the next crash goes through. So equal states must be one, or they multiply with every crash.
            let left = self.left(crash, at, survival, interruption)?;
            let mut all = Vec::new();
            for lost in self.merged(left) {
                let mut kept = lost.clone();
                self.append(&mut kept, step, is_durable);
                steps[step].changes().iter().for_each(|it| kept.state.apply(it));
                kept.trail.push_front_mut(Mark::Kept(at));
                all.extend((fate == Survival::Either).then_some(lost));
                all.push(kept);
            }
            let all = self.merged(all);
            self.remains.insert((crash, at), all);
            if self.nodes.len() > room {
                return Ok(None);
            }
        }
        let mut all = self.left(crash, last, survival, interruption)?;
        // If the state is the same, the whole log lets a later crash do all that a part of it does.
        all.retain(|it| it.state.fingerprint != version.state.fingerprint);
        for it in &mut all {
            let undone = std::mem::take(&mut it.trail);
            it.trail = version.trail.push_front(Mark::Undid(last, undone));
        }
        Ok(Some(all))
    }

    /// The nodes from this one back to those whose remains are known.
    fn reached(
        &self,
        crash: StepId,
        last: NodeId,
        survival: &dyn Fn(StepId) -> Survival,
    ) -> BTreeSet<NodeId> {
        let (mut open, mut seen) = (vec![last], BTreeSet::new());
        while let Some(at) = open.pop() {
            match &self.nodes[at] {
                Node::Write { step, .. } if survival(*step) == Survival::OutOfReach => {}
                _ if !seen.insert(at) || self.remains.contains_key(&(crash, at)) => {}
                Node::Either(sides) => open.extend(sides.iter().map(|side| side.0)),
                Node::Write { earlier, .. } => open.extend(earlier),
            }
        }
        seen
    }

    /// What is left if a crash reaches `last` or an earlier write, and the writes are lost whose remains are not known.
    fn left(
        &self,
        crash: StepId,
        last: NodeId,
        survival: &dyn Fn(StepId) -> Survival,
        interruption: &Interruption<'_>,
    ) -> Result<Vec<Version<'h>>, InputError> {
        let mut all = Vec::new();
        for at in self.reached(crash, last, survival) {
            match (self.remains.get(&(crash, at)), &self.nodes[at]) {
                (Some(remains), _) => all.extend_from_slice(remains),
                (None, Node::Write { before, earlier, .. }) => all.push(Version {
                    state: before.clone(),
                    log: *earlier,
                    trail: Trail::new().push_front(Mark::Reached(at)),
                }),
                (None, Node::Either(_)) => {}
            }
        }
        interruption.before(all.len())?;
        Ok(all)
    }

    /// An order of steps that leads to this version. The writes that a crash has undone come once more after it.
    pub(super) fn order(&self, version: &Version<'h>) -> Vec<StepId> {
        // The side of a merge matters only if a later crash falls back through it.
        let (mut sides, mut order) = (BTreeMap::new(), Vec::new());
        let mut trail = version.trail.clone();
        while let Some(mark) = self.pop(&mut trail, &sides) {
            match mark {
                Mark::Took(step) => order.push(step),
                Mark::Undid(last, mut undone) => {
                    let mut from = Some(last);
                    while let (Some(start), Some(mark)) = (from, self.pop(&mut undone, &sides)) {
                        let (Mark::Reached(at) | Mark::Kept(at)) = mark else {
                            continue;
                        };
                        order.extend(self.between(start, at, &mut sides));
                        let Node::Write { step, earlier, .. } = self.nodes[at] else {
                            continue;
                        };
                        order.extend(matches!(mark, Mark::Reached(_)).then_some(step));
                        // If the crash reaches no further than a write that survives, there is no way on.
                        from = earlier.filter(|_| {
                            let next = self.pop(&mut undone.clone(), &sides);
                            !matches!(next, Some(Mark::Reached(first)) if first == at)
                        });
                    }
                }
                Mark::Merged(_) | Mark::Reached(_) | Mark::Kept(_) => {}
            }
        }
        order.reverse();
        order
    }

    /// The latest mark that is no merge.
    fn pop(&self, trail: &mut Trail, sides: &BTreeMap<NodeId, usize>) -> Option<Mark> {
        loop {
            let mark = trail.first()?.clone();
            trail.drop_first_mut();
            let Mark::Merged(at) = mark else {
                return Some(mark);
            };
            if let Node::Either(both) = &self.nodes[at] {
                *trail = both[sides.get(&at).copied().unwrap_or(0)].1.clone();
            }
        }
    }

    /// The writes on a way from `start` back to `end`, without that one, of which none is durable. Notes the sides that it takes.
    fn between(&self, start: NodeId, end: NodeId, sides: &mut BTreeMap<NodeId, usize>) -> Vec<StepId> {
        let (mut open, mut came_from) = (vec![start], BTreeMap::new());
        while let Some(at) = open.pop().filter(|&at| at != end) {
            let next = match &self.nodes[at] {
                Node::Either([one, other]) => [Some(one.0), Some(other.0)],
                Node::Write {
                    earlier, is_durable, ..
                } => [earlier.filter(|_| !is_durable), None],
            };
            for (side, next) in next.into_iter().enumerate() {
                if let Some(next) = next.filter(|next| *next >= end && !came_from.contains_key(next)) {
                    came_from.insert(next, (at, side));
                    open.push(next);
                }
            }
        }
        let (mut at, mut writes) = (end, Vec::new());
        while let Some(&(later, side)) = came_from.get(&at) {
            match self.nodes[later] {
                Node::Either(_) => drop(sides.insert(later, side)),
                Node::Write { step, .. } => writes.push(step),
            }
            at = later;
        }
        writes.reverse();
        writes
    }
}
