//! Orders writes pair by pair, with conflict-driven learning: each cycle yields a set of decisions that can't all hold.

use rustc_hash::FxHashMap;

use super::topological_order::{Added, Path, TopologicalOrder};
use crate::EdgeKind;
use crate::cycle::{self, Link};
use crate::level_subgraph::{Shape, Vertex, View};
use crate::version_index::{Dependency, NONE, Txn, VersionIndex};

/// Which of two writes comes first. A decision is twice the index of a choice, plus one for the second alternative.
pub(super) struct Choice {
    writers: [Txn; 2],
    /// The edges that each alternative adds.
    edges: [Vec<(Txn, Txn, Dependency)>; 2],
}

/// All choices for these keys; `None` if there are too many.
pub(super) fn choices(
    index: &VersionIndex<'_>,
    kinds: u8,
    keys: &[u32],
    pairs_max: usize,
) -> Option<Vec<Choice>> {
    let has_anti = kinds & Dependency::Rw.bit() != 0;
    // Who read each version, and whether they changed the key.
    let mut readers: FxHashMap<(u32, u32), Vec<(Txn, bool)>> = FxHashMap::default();
    for txn in 0..index.len() as Txn {
        for read in index
            .reads(txn)
            .filter(|read| keys.binary_search(&read.key()).is_ok())
        {
            let changes = index.writes(txn).any(|write| write.key() == read.key());
            let readers = readers.entry((read.key(), read.at)).or_default();
            readers.push((txn, changes));
        }
    }
    let mut choices = Vec::new();
    for &key in keys {
        let ordered = index.ordered[key as usize];
        let writers = &index.writers_of(key)[ordered as usize..];
        if choices.len() + writers.len() * writers.len() / 2 > pairs_max {
            return None;
        }
        let follow = |first: usize, second: usize| {
            let (first_writer, second) = (writers[first], writers[second]);
            let mut edges = vec![(first_writer, second, Dependency::Ww)];
            let readers = readers
                .get(&(key, ordered + first as u32 + 1))
                .into_iter()
                .flatten();
            for &(reader, changes) in readers.filter(|(reader, _)| *reader != second) {
                if has_anti {
                    edges.push((reader, second, Dependency::Rw));
                }
                if changes {
                    edges.push((reader, second, Dependency::CursorWw));
                }
            }
            edges
        };
        for first in 0..writers.len() {
            for second in first + 1..writers.len() {
                let pair = [writers[first], writers[second]];
                if pair[0] != pair[1] && !pair.contains(&NONE) {
                    choices.push(Choice {
                        writers: pair,
                        edges: [follow(first, second), follow(second, first)],
                    });
                }
            }
        }
    }
    Some(choices)
}

/// The result of a search.
pub(super) enum SearchResult {
    /// The position of each transaction in a valid order.
    Order(Vec<u32>),
    /// There is no order. This is a cycle of the likeliest one.
    None(Vec<Link>),
    /// It took too long.
    Unknown,
}

/// Ranks cycles, the smallest being the clearest: by unlikely decisions, all decisions, lack of an anti-dependency, length.
type Clarity = (usize, usize, bool, usize);

struct Search<'c, 'g> {
    choices: &'c [Choice],
    likely: &'c [u64],
    line: TopologicalOrder<'g>,
    only_skew: bool,
    /// By choice.
    made: Vec<Option<Assignment>>,
    /// The decisions in the order they were made, each with the number of its edges that were added.
    trail: Vec<(u32, usize)>,
    /// Learned sets of conflicting decisions; and for each decision, the sets that contain it.
    learned: Vec<Vec<u32>>,
    within: Vec<Vec<u32>>,
    /// How many free decisions were made.
    free: u32,
    shown: Option<(Clarity, Vec<Link>)>,
}

/// A decision that was made.
struct Assignment {
    decision: u32,
    /// How many free decisions there were then.
    free: u32,
    /// Its place in the trail.
    place: usize,
    /// The earlier decisions that force this one. Empty for a free decision.
    reason: Vec<u32>,
}

/// Decides all choices.
pub(super) fn solve(
    view: View<'_>,
    only_skew: bool,
    choices: &[Choice],
    likely: &[u64],
    steps_max: u64,
    stop: &dyn Fn() -> bool,
) -> SearchResult {
    let view = match only_skew {
        // Anti-dependencies alone impose no order.
        true => View {
            kinds: crate::g_single::DEPENDENCIES,
            shape: Shape::Whole,
            ..view
        },
        false => view,
    };
    let mut search = Search {
        choices,
        likely,
        line: TopologicalOrder::new(view),
        only_skew,
        made: choices.iter().map(|_| None).collect(),
        trail: Vec::new(),
        learned: Vec::new(),
        within: vec![Vec::new(); 2 * choices.len()],
        free: 0,
        shown: None,
    };
    let mut next = 0;
    loop {
        if search.line.steps > steps_max || stop() {
            return SearchResult::Unknown;
        }
        let open = (next..choices.len()).find(|&choice| search.made[choice].is_none());
        let result = match open {
            Some(choice) => {
                next = choice;
                search.free += 1;
                let likely = search.likely(choice);
                search.make(likely, Vec::new())
            }
            None => match search.skew() {
                None => {
                    let place = |txn: u32| search.line.place(txn);
                    return SearchResult::Order((0..view.graph.txns).map(place).collect());
                }
                Some(conflict) => Err(conflict),
            },
        };
        let mut conflict = result.err();
        while let Some(together) = conflict.take() {
            next = 0;
            match search.learn(together) {
                Some(result) => conflict = result.err(),
                None => return SearchResult::None(search.shown.map(|shown| shown.1).unwrap_or_default()),
            }
            if search.line.steps > steps_max {
                return SearchResult::Unknown;
            }
        }
    }
}

impl Search<'_, '_> {
    fn likely(&self, choice: usize) -> u32 {
        let [a, b] = self.choices[choice].writers.map(|txn| self.likely[txn as usize]);
        2 * choice as u32 + u32::from(b < a)
    }

    /// Where an edge between transactions begins and ends in the view.
    fn ends(&self, (from, to, kind): (Txn, Txn, Dependency)) -> (u32, u32) {
        let view = &self.line.view;
        match (view.shape, kind.is_anti()) {
            (Shape::Whole, _) => (from, to),
            (Shape::Split, true) => (from, view.number(Vertex::Commit(to))),
            (Shape::Split, false) => (view.number(Vertex::Commit(from)), to),
        }
    }

    /// The edges that a decision adds.
    fn edges(&self, decision: u32) -> impl Iterator<Item = (Txn, Txn, Dependency)> + use<'_> {
        let edges = &self.choices[(decision / 2) as usize].edges[(decision % 2) as usize];
        let only_skew = self.only_skew;
        edges
            .iter()
            .copied()
            .filter(move |edge| !(only_skew && edge.2.is_anti()))
    }

    fn is_made(&self, decision: u32) -> bool {
        let made = &self.made[(decision / 2) as usize];
        made.as_ref().is_some_and(|made| made.decision == decision)
    }

    /// Makes a decision and all that follow from it.
    ///
    /// # Errors
    /// A set of decisions that conflict.
    fn make(&mut self, decision: u32, reason: Vec<u32>) -> Result<(), Vec<u32>> {
        let mut open = vec![(decision, reason)];
        while let Some((decision, mut reason)) = open.pop() {
            if self.is_made(decision) {
                continue;
            }
            if self.is_made(decision ^ 1) {
                reason.push(decision ^ 1);
                return Err(reason);
            }
            self.made[(decision / 2) as usize] = Some(Assignment {
                decision,
                free: self.free,
                place: self.trail.len(),
                reason,
            });
            self.trail.push((decision, 0));
            self.connect(decision)?;
            for &list in &self.within[decision as usize] {
                let together = &self.learned[list as usize];
                let mut rest = together.iter().copied().filter(|&other| !self.is_made(other));
                match (rest.next(), rest.next()) {
                    (None, _) => return Err(together.clone()),
                    (Some(last), None) => {
                        let others = together.iter().copied().filter(|&other| other != last);
                        open.push((last ^ 1, others.collect()));
                    }
                    _ => {}
                }
            }
        }
        Ok(())
    }

    fn connect(&mut self, decision: u32) -> Result<(), Vec<u32>> {
        let edges: Vec<(Txn, Txn, Dependency)> = self.edges(decision).collect();
        for edge in edges {
            let (from, to) = self.ends(edge);
            let added = Added {
                to,
                choice: decision,
                kind: edge.2,
            };
            if let Err(path) = self.line.add(from, added) {
                return Err(self.blame(path, from, added));
            }
            if let Some((_, count)) = self.trail.last_mut() {
                *count += 1;
            }
        }
        Ok(())
    }

    /// The decisions that cause a cycle, given as a path and the edge that closes it.
    fn blame(&mut self, path: Path, from: u32, closing: Added) -> Vec<u32> {
        let mut added: Vec<Option<Added>> = path
            .windows(2)
            .map(|pair| self.line.added(pair[0], pair[1]))
            .collect();
        added.push(Some(closing));
        debug_assert_eq!(path.last(), Some(&from));
        let decided = added.iter().flatten().filter(|edge| edge.choice != NONE);
        let mut together: Vec<u32> = decided.map(|edge| edge.choice).collect();
        together.sort_unstable();
        together.dedup();
        let kind = |at: usize| added[at].map(|edge| edge.kind);
        let links = cycle::links(&self.line.view, &path, &kind);
        let links = cycle::simplify(links, self.line.view.shape);
        let unlikely = together
            .iter()
            .filter(|&&decision| decision != self.likely((decision / 2) as usize));
        let misses = links.iter().any(|link| link.kind == EdgeKind::ReadWrite);
        let clarity = (unlikely.count(), together.len(), !misses, links.len());
        if self.shown.as_ref().is_none_or(|(shown, _)| clarity < *shown) {
            self.shown = Some((clarity, links));
        }
        together
    }

    /// Learns from conflicting decisions, and backjumps. `None` if the conflict depends on no free decision.
    fn learn(&mut self, mut together: Vec<u32>) -> Option<Result<(), Vec<u32>>> {
        let made = |search: &Self, decision: u32| {
            let made = search.made[(decision / 2) as usize].as_ref();
            made.map_or((0, 0), |made| (made.free, made.place))
        };
        let last = loop {
            together.sort_unstable_by_key(|&decision| std::cmp::Reverse(made(self, decision)));
            together.dedup();
            let (&last, rest) = together.split_first()?;
            let free = made(self, last).0;
            if free == 0 {
                return None;
            }
            if rest.first().is_none_or(|&other| made(self, other).0 < free) {
                break last;
            }
            // The last one was forced: replace it by its reasons.
            together.swap_remove(0);
            let reason = self.made[(last / 2) as usize]
                .as_ref()
                .map(|made| made.reason.clone());
            together.extend(reason.unwrap_or_default());
        };
        let others: Vec<u32> = together[1..].to_vec();
        let free = others.first().map_or(0, |&other| made(self, other).0);
        while let Some(&(decision, count)) = self.trail.last()
            && made(self, decision).0 > free
        {
            let edges: Vec<(Txn, Txn, Dependency)> = self.edges(decision).take(count).collect();
            for edge in edges.into_iter().rev() {
                let (from, _) = self.ends(edge);
                self.line.remove(from);
            }
            self.made[(decision / 2) as usize] = None;
            self.trail.pop();
        }
        self.free = free;
        if !others.is_empty() {
            let list = self.learned.len() as u32;
            together
                .iter()
                .for_each(|&decision| self.within[decision as usize].push(list));
            self.learned.push(together);
        }
        Some(self.make(last ^ 1, others))
    }

    /// If only G-single is forbidden: the decisions that cause such a cycle.
    fn skew(&mut self) -> Option<Vec<u32>> {
        if !self.only_skew {
            return None;
        }
        let graph = self.line.view.graph;
        for reader in 0..graph.txns {
            for writer in graph.overwriters(reader) {
                if let Some(together) = self.depends(reader, writer, NONE) {
                    return Some(together);
                }
            }
        }
        for place in 0..self.trail.len() {
            let decision = self.trail[place].0;
            let edges = &self.choices[(decision / 2) as usize].edges[(decision % 2) as usize];
            for &(reader, writer, _) in edges.iter().filter(|edge| edge.2.is_anti()) {
                if let Some(together) = self.depends(reader, writer, decision) {
                    return Some(together);
                }
            }
        }
        None
    }

    /// The decisions by which a reader depends on the transaction that overwrote what it read, if it does.
    fn depends(&mut self, reader: Txn, writer: Txn, choice: u32) -> Option<Vec<u32>> {
        let path = self.line.path(writer, reader)?;
        let missed = Added {
            to: writer,
            choice,
            kind: Dependency::Rw,
        };
        Some(self.blame(path, reader, missed))
    }
}
