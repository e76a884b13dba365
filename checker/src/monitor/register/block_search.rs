//! Looks for an order of blocks that has room for all refusals, and for pending conditional deletes.
//!
//! Suppose that 1 was written and read, and later a compare-and-set from 1 was refused. Some change must have replaced 1 before that
//! refusal ended. So a refusal is a deadline for the block that comes next. The search places one block after another, depth first,
//! and tries those that end first. A *spare* block is a pending change that nothing depends on; it is tried only after other orders
//! of the last few blocks, unless those take too long.
//!
//! The search gives up after a linear effort, and its caller replays the order that it finds. So it may overlook rare cases, and it
//! never proves a violation.

use rustc_hash::FxHashMap;

use super::blocks::{Block, Renamed};
use super::version_chains::{Chains, successors};
use super::{NEVER, NONE, RegisterStep, Time};
use crate::monitor::frontier::Frontier;

/// How many choices it may consider: a fixed number, and more for each operation.
const EFFORT: usize = 2_000;
const EFFORT_EACH: usize = 40;
/// How many choices it tries without getting further.
const IN_VAIN_MAX: u32 = 100_000;
/// How many steps back it counts to use a spare block; see [`Frontier`].
const SPARE_COST: i64 = 7;

/// The kinds of pending operations that nothing depends on, apart from compare-and-sets from a version.
const WRITES: usize = 0;
const CREATES: usize = 1;
const DELETES: usize = 2;

/// A block, and what the refusals ask of it.
#[derive(Clone, Copy)]
struct Job {
    block: Block,
    /// When its first change began.
    start: Time,
    /// Until when it can hold a value, if it ever does. Unless it deletes that itself, the next change must have begun by then.
    held_until: Option<Time>,
}

/// Things that must happen, sorted by their beginnings. Each has its beginning, the earliest end among it and all after it, and its
/// first version, if any.
struct Intervals(Vec<(Time, Time, u32)>);

impl Intervals {
    fn new(mut all: Vec<(Time, Time, u32)>) -> Intervals {
        all.sort_unstable();
        let mut first = NEVER;
        for (_, end, _) in all.iter_mut().rev() {
            first = first.min(*end);
            *end = first;
        }
        Intervals(all)
    }

    fn first_end(&self, done: u32) -> Time {
        self.0.get(done as usize).map_or(NEVER, |&(_, end, _)| end)
    }

    /// How many are done if all take effect that have begun by then.
    fn until(&self, done: u32, time: Time) -> u32 {
        done.max(self.0.partition_point(|&(begin, ..)| begin <= time) as u32)
    }
}

/// The beginning of an order: its last job, and through `parent` those before it.
#[derive(Clone, Default)]
struct Node {
    parent: u32,
    /// The last job.
    job: u32,
    /// A hash of the set of jobs, spare ones aside.
    set: u64,
    /// How many jobs are placed or open.
    begun: u32,
    /// The jobs that may come next, sorted by their ends.
    open: Vec<u32>,
    /// How many reads of an absent register, and refusals of one, have taken effect.
    reads: u32,
    refusals: u32,
    /// How many spare jobs of each kind were used.
    used: [u32; 3],
}

struct Search {
    /// The jobs that must happen, by when they may; then the spare ones.
    jobs: Vec<Job>,
    /// The times of the jobs that must happen.
    required: Intervals,
    /// The reads that found the register absent, and the refusals that say that it was not.
    reads: Intervals,
    refusals: Intervals,
    spares: [Vec<u32>; 3],
    /// The spare jobs that need a version.
    swaps: FxHashMap<u32, Vec<u32>>,
}

/// The versions in an order, if one is found.
pub(super) fn versions(renamed: Renamed<'_>, chains: &Chains) -> Option<Vec<u32>> {
    let search = Search::new(renamed, chains);
    let nodes = search.run(EFFORT + EFFORT_EACH * renamed.unique.len())?;
    let mut order = Vec::new();
    let mut node = nodes.last()?;
    while let Some(parent) = nodes.get(node.parent as usize) {
        let reads = &search.reads.0[parent.reads as usize..node.reads as usize];
        order.extend(reads.iter().rev().map(|&(.., root)| root));
        order.push(search.jobs[node.job as usize].block.root);
        node = parent;
    }
    let chain = |&root: &u32| successors(renamed.versions, root);
    Some(order.iter().rev().flat_map(chain).collect())
}

impl Search {
    fn new(renamed: Renamed<'_>, chains: &Chains) -> Search {
        let versions = renamed.versions;
        let (mut gone_by, mut refusals) = (vec![NEVER; versions.len()], Vec::new());
        for operation in renamed.original.iter().filter(|it| !it.is_pending()) {
            match operation.step {
                RegisterStep::Differs(value) if value == renamed.absent => {
                    refusals.push((operation.began, operation.ended, NONE));
                }
                // A refusal is a deadline only if the value had certainly been written when it began. Otherwise it may come first.
                RegisterStep::Differs(value)
                    if renamed.written(value).1.min(versions.get(value).read_ended) < operation.began =>
                {
                    gone_by[value as usize] = operation.ended.min(gone_by[value as usize]);
                }
                _ => {}
            }
        }
        let job = |block: Block| Job {
            block,
            start: renamed.written(block.root).0,
            held_until: (!renamed.is_absent(block.root)).then(|| match block.leaves_absent {
                true => renamed.written(block.last).1,
                false => gone_by[block.last as usize],
            }),
        };
        let (reads, mut jobs): (Vec<Job>, Vec<Job>) = (renamed.blocks(chains).map(job))
            .partition(|it| it.block.needs_absent && it.held_until.is_none());
        // A forward block can only come next when nothing else ends before it.
        let times = |it: &Job| {
            (
                it.block.last_begin.min(it.block.first_end),
                it.block.first_end,
                it.block.root,
            )
        };
        jobs.sort_unstable_by_key(times);
        let mut search = Search {
            required: Intervals::new(jobs.iter().map(times).collect()),
            reads: Intervals::new(reads.iter().map(times).collect()),
            refusals: Intervals::new(refusals),
            jobs,
            spares: Default::default(),
            swaps: FxHashMap::default(),
        };
        for block in renamed.spares() {
            let kind = match (versions.get(block.root).predecessor, block.leaves_absent) {
                (NONE, true) => &mut search.spares[DELETES],
                (NONE, false) if block.needs_absent => &mut search.spares[CREATES],
                (NONE, false) => &mut search.spares[WRITES],
                (from, _) => search.swaps.entry(from).or_default(),
            };
            kind.push(search.jobs.len() as u32);
            search.jobs.push(job(block));
        }
        search
    }

    /// Returns the nodes, of which the last is complete.
    fn run(&self, mut effort: usize) -> Option<Vec<Node>> {
        let mut first = Node {
            parent: NONE,
            job: NONE,
            ..Node::default()
        };
        self.open(&mut first);
        // The initial value ends before all else begins.
        let mut choices = Frontier::new(SPARE_COST);
        choices.push(0, false, (0, *first.open.first()?));
        let mut nodes = vec![first];
        let mut seen: FxHashMap<_, Time> = FxHashMap::default();
        while let Some((depth, (parent, job))) = choices.pop()
            && choices.in_vain() < IN_VAIN_MAX
        {
            effort = effort.checked_sub(nodes[parent as usize].open.len() / 16)?;
            let node = self.after(&nodes[parent as usize], parent, job);
            let last = &self.jobs[job as usize].block;
            let version = self.swaps.contains_key(&last.last).then_some(last.last);
            let key = (node.set, node.reads, node.refusals, last.leaves_absent, version);
            let (gone_by, best) = (self.gone_by(&node), seen.entry(key).or_default());
            // The same jobs were already placed in an order that leaves at least as much time for the next.
            if gone_by <= *best {
                continue;
            }
            *best = gone_by;
            let is_complete = self
                .limit(&node, NONE)
                .min(self.refusals.first_end(node.refusals))
                == NEVER;
            if is_complete && gone_by == NEVER {
                nodes.push(node);
                return Some(nodes);
            }
            for next in self.candidates(&node).rev() {
                effort = effort.checked_sub(1)?;
                if self.may_follow(&node, next) {
                    choices.push(depth + 1, self.is_spare(next), (nodes.len() as u32, next));
                }
            }
            nodes.push(node);
        }
        None
    }

    fn is_spare(&self, job: u32) -> bool {
        job as usize >= self.required.0.len()
    }

    /// By when the next change must have begun.
    fn gone_by(&self, node: &Node) -> Time {
        let last = &self.jobs[node.job as usize];
        last.held_until
            .filter(|_| !last.block.leaves_absent)
            .unwrap_or(NEVER)
    }

    /// The first end of the jobs that are still to be placed, one of them aside.
    fn first_end(&self, node: &Node, but: u32) -> Time {
        let open = node.open.iter().find(|&&job| job != but);
        let open = open.map_or(NEVER, |&job| self.jobs[job as usize].block.first_end);
        open.min(self.required.first_end(node.begun))
    }

    /// The first end among the reads and the jobs that are still to be placed, apart from the job `but`.
    fn limit(&self, node: &Node, but: u32) -> Time {
        self.first_end(node, but).min(self.reads.first_end(node.reads))
    }

    /// Adds to the open jobs those that may now come next.
    fn open(&self, node: &mut Node) {
        while let Some(&(begin, ..)) = self.required.0.get(node.begun as usize)
            && begin <= self.limit(node, NONE)
        {
            let end = |job: u32| self.jobs[job as usize].block.first_end;
            let at = node.open.partition_point(|&other| end(other) <= end(node.begun));
            node.open.insert(at, node.begun);
            node.begun += 1;
        }
    }

    /// The jobs that might follow a node, the likeliest first.
    fn candidates<'s>(&'s self, node: &'s Node) -> impl DoubleEndedIterator<Item = u32> + 's {
        let last = &self.jobs[node.job as usize].block;
        let is_write_useful = last.leaves_absent || self.gone_by(node) != NEVER;
        let kinds = [
            (CREATES, last.leaves_absent),
            (WRITES, is_write_useful),
            (DELETES, !last.leaves_absent),
        ];
        let spares = (kinds.into_iter().filter(|&(_, is_useful)| is_useful))
            .filter_map(|(kind, _)| self.spares[kind].get(node.used[kind] as usize));
        let swaps = self.swaps.get(&last.last).into_iter().flatten();
        node.open.iter().chain(swaps).chain(spares).copied()
    }

    fn may_follow(&self, node: &Node, next: u32) -> bool {
        let Job { block, start, .. } = self.jobs[next as usize];
        block.last_begin <= self.limit(node, next)
            && start <= self.gone_by(node).min(self.refusals.first_end(node.refusals))
            && (!block.needs_absent || self.jobs[node.job as usize].block.leaves_absent)
    }

    fn after(&self, before: &Node, parent: u32, job: u32) -> Node {
        let mut node = Node {
            parent,
            job,
            ..before.clone()
        };
        if self.is_spare(job) {
            for (used, spares) in node.used.iter_mut().zip(&self.spares) {
                *used += u32::from(spares.get(*used as usize) == Some(&job));
            }
        } else {
            node.open.retain(|&other| other != job);
            let mixed = (u64::from(job) + 1).wrapping_mul(0x9e37_79b9_7f4a_7c15);
            node.set ^= (mixed ^ mixed >> 29).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        }
        let Job {
            block, held_until, ..
        } = self.jobs[job as usize];
        if let Some(until) = held_until {
            node.refusals = (self.refusals).until(node.refusals, until.min(self.limit(&node, NONE)));
        }
        if block.leaves_absent {
            let limit = self
                .first_end(&node, NONE)
                .min(self.refusals.first_end(node.refusals));
            node.reads = self.reads.until(node.reads, limit);
        }
        self.open(&mut node);
        node
    }
}
