//! Decides which isolation levels hold, and finds an example anomaly for each of the others.

use partita_history::{OpId, Outcome};

use crate::atomic_causal_visibility::{self, Miss, VisibilityRule};
use crate::cycle::{self, Link};
use crate::display::name_and_client;
use crate::found_anomalies::Findings;
use crate::graph::Graph;
use crate::level_subgraph::{Shape, View, components};
use crate::version_index::{Dependency, NONE, Txn, VersionIndex};
use crate::version_order::{self, Decision};
use crate::{
    AnomalyKind, Cycle, ExtraOrder, Holds, Level, LevelResult, Objects, Options, Report, explain_cycle,
    explain_edge, g_single,
};

const WRITES: u8 = Dependency::Ww.bit();
const READS: u8 = WRITES | Dependency::Wr.bit();
const UPDATES: u8 = READS | Dependency::CursorWw.bit();
const ALL: u8 = UPDATES | Dependency::Rw.bit() | Dependency::Helper.bit();
const SESSIONS: u8 = ALL | Dependency::Process.bit();

/// The limits of a search whose result can't change the verdict, because the level that was asked for needs none.
const BRIEF_PAIRS: usize = 5_000;
const BRIEF_STEPS: u64 = 200_000;

/// The view of the graph in which a level forbids every cycle; `None` for levels that are not defined that way.
fn view(graph: &Graph, level: Level) -> Option<View<'_>> {
    let (kinds, shape, real_time) = match level {
        Level::ReadUncommitted => (WRITES, Shape::Whole, false),
        Level::ReadCommitted => (READS, Shape::Whole, false),
        Level::CursorStability => (UPDATES, Shape::Whole, false),
        Level::RepeatableRead | Level::Serializable => (ALL, Shape::Whole, false),
        Level::SnapshotIsolation => (ALL, Shape::Split, false),
        Level::StrongSessionSerializable => (SESSIONS, Shape::Whole, false),
        Level::StrongSessionSnapshotIsolation => (SESSIONS, Shape::Split, false),
        Level::StrictSerializable => (ALL, Shape::Whole, true),
        Level::StrongSnapshotIsolation => (ALL, Shape::Split, true),
        Level::MonotonicAtomicView | Level::ReadAtomic | Level::Causal | Level::ParallelSnapshotIsolation => {
            return None;
        }
    };
    Some(View {
        graph,
        kinds,
        shape,
        real_time,
    })
}

/// Classifies a cycle that violates `level`: by its edges, unless that kind would violate too many levels or too few. Some
/// edges may exist only because no update is lost, or because the opposite order is impossible.
fn kind_for(level: Level, links: &[Link], holds: &[Option<Holds>]) -> AnomalyKind {
    let kind = cycle::classify(links);
    let is_held = |level: Level| holds[level as usize] == Some(Holds::Yes);
    if kind.breaks(level)
        && !Level::ALL
            .into_iter()
            .any(|level| kind.breaks(level) && is_held(level))
    {
        return kind;
    }
    use {Cycle::*, ExtraOrder::*};
    match level {
        Level::CursorStability => AnomalyKind::LostUpdate,
        Level::MonotonicAtomicView => AnomalyKind::NonMonotonicRead,
        Level::ReadAtomic => AnomalyKind::FracturedRead,
        Level::Causal => AnomalyKind::CausalityViolation,
        Level::ParallelSnapshotIsolation => AnomalyKind::Cycle(GSingle, Data),
        Level::SnapshotIsolation => AnomalyKind::Cycle(GNonadjacent, Data),
        Level::StrongSessionSnapshotIsolation => AnomalyKind::Cycle(GNonadjacent, Process),
        Level::StrongSnapshotIsolation => AnomalyKind::Cycle(GNonadjacent, RealTime),
        Level::StrongSessionSerializable => AnomalyKind::Cycle(G2Item, Process),
        Level::StrictSerializable => AnomalyKind::Cycle(G2Item, RealTime),
        _ => AnomalyKind::Cycle(G2Item, Data),
    }
}

struct LevelChecker<'s, 'a> {
    index: &'s VersionIndex<'a>,
    graph: Graph,
    options: &'s Options,
    stop: &'s (dyn Fn() -> bool + Sync),
    findings: Findings,
    /// By level.
    holds: [Option<Holds>; Level::ALL.len()],
    /// The order of some writes is unknown.
    is_open: bool,
    /// Serializable levels that hold, each with a version order that proves it.
    decided: Vec<(Level, Box<VersionIndex<'a>>)>,
    /// Levels that no version order satisfies, each with a cycle from the likeliest order.
    no_order: Vec<(Level, Vec<Link>)>,
}

/// Checks all levels.
pub(crate) fn check(
    mut index: VersionIndex<'_>,
    options: &Options,
    stop: &(dyn Fn() -> bool + Sync),
) -> Report {
    let findings = std::mem::take(&mut index.findings);
    let notes = std::mem::take(&mut index.notes);
    let mut checker = LevelChecker {
        graph: Graph::new(&index),
        index: &index,
        options,
        stop,
        findings,
        holds: [None; Level::ALL.len()],
        is_open: version_order::is_open(&index),
        decided: Vec::new(),
        no_order: Vec::new(),
    };
    checker.decide_all();
    checker.report(notes)
}

impl LevelChecker<'_, '_> {
    fn is_known(&self, level: Level) -> bool {
        self.holds[level as usize].is_some()
    }

    /// Records a result, and what it implies for other levels.
    fn note(&mut self, level: Level, holds: Holds) {
        for other in Level::ALL {
            let follows = match holds {
                Holds::Yes => level.implies(other),
                Holds::No => other.implies(level),
                Holds::Unknown => level == other,
            };
            if follows && self.holds[other as usize].is_none_or(|known| known == Holds::Unknown) {
                self.holds[other as usize] = Some(holds);
            }
        }
    }

    fn decide_all(&mut self) {
        let kinds: Vec<AnomalyKind> = self.findings.kinds().collect();
        for level in Level::ALL {
            if kinds.iter().any(|kind| kind.breaks(level)) {
                self.note(level, Holds::No);
            }
        }
        // Usually the strongest level holds, which settles all others.
        let strongest = [Level::StrictSerializable, Level::Serializable];
        for level in strongest.into_iter().chain(Level::ALL) {
            if !self.is_known(level) {
                let holds = self.decide(level);
                self.note(level, holds);
            }
        }
    }

    fn decide(&mut self, level: Level) -> Holds {
        match level {
            Level::MonotonicAtomicView => self.sees_all(level, VisibilityRule::Monotonic),
            Level::ReadAtomic => self.sees_all(level, VisibilityRule::Atomic),
            Level::Causal => self.sees_all(level, VisibilityRule::Causal),
            Level::ParallelSnapshotIsolation => match self.has_no_skew() {
                Holds::Yes => self.order(level),
                holds => holds,
            },
            _ => {
                let Some(view) = view(&self.graph, level) else {
                    return Holds::Unknown;
                };
                match components(&view, false).cyclic.is_empty() {
                    true => self.order(level),
                    false => Holds::No,
                }
            }
        }
    }

    /// The known edges satisfy the level. Is there an order of the remaining writes that satisfies it too?
    fn order(&mut self, level: Level) -> Holds {
        let is_ordered = match (level, self.index.objects) {
            (Level::ReadUncommitted | Level::ReadCommitted, _) => true,
            // If transactions are single points, unread appends can go in any order, since all others precede them.
            (Level::SnapshotIsolation | Level::ParallelSnapshotIsolation, _) => false,
            (Level::StrongSnapshotIsolation | Level::StrongSessionSnapshotIsolation, _) => false,
            (_, objects) => objects == Objects::Lists,
        };
        if is_ordered || !self.is_open {
            return Holds::Yes;
        }
        let only_skew = level == Level::ParallelSnapshotIsolation;
        let base = if only_skew {
            Level::SnapshotIsolation
        } else {
            level
        };
        let Some(view) = view(&self.graph, base) else {
            return Holds::Unknown;
        };
        let (steps_max, stop) = (self.options.configurations_max, self.stop);
        let limits = match self.options.consistency {
            Level::ReadUncommitted | Level::ReadCommitted => (BRIEF_PAIRS, steps_max.min(BRIEF_STEPS)),
            _ => (version_order::PAIRS_MAX, steps_max),
        };
        match version_order::decide(self.index, view, only_skew, limits, &|| stop()) {
            Decision::Yes(decided) => {
                if self.options.order && level.implies(Level::Serializable) {
                    self.decided.push((level, decided));
                }
                Holds::Yes
            }
            Decision::No(links) => {
                self.no_order.push((level, links));
                Holds::No
            }
            Decision::Unknown => Holds::Unknown,
        }
    }

    /// The strongly connected components of a level's view.
    fn cyclic(&self, level: Level) -> Vec<Vec<u32>> {
        let mut cyclic =
            view(&self.graph, level).map_or_else(Vec::new, |view| components(&view, false).cyclic);
        cyclic.sort_by_key(Vec::len);
        cyclic
    }

    /// The transactions that can be in a cycle that snapshot isolation forbids.
    fn suspects(&self) -> Vec<Txn> {
        let components = self.cyclic(Level::SnapshotIsolation).concat();
        view(&self.graph, Level::SnapshotIsolation).map_or_else(Vec::new, |view| view.txns(&components))
    }

    fn sees_all(&mut self, level: Level, rule: VisibilityRule) -> Holds {
        let suspects = match self.index.objects {
            Objects::Lists => self.suspects(),
            Objects::Registers => (0..self.graph.txns).collect(),
        };
        let steps_max = self.options.configurations_max;
        let Ok(found) =
            atomic_causal_visibility::consequences(self.index, rule, suspects.into_iter(), steps_max)
        else {
            return Holds::Unknown;
        };
        if let Some(miss) = found.miss {
            self.missed(level, miss);
            return Holds::No;
        }
        if let Some(pair) = self.contradiction(&found.order) {
            self.no_order.push((level, pair));
            return Holds::No;
        }
        Holds::Yes
    }

    /// A cycle in the order of writes that visibility implies, if there is one.
    fn contradiction(&self, order: &[(Txn, Txn)]) -> Option<Vec<Link>> {
        if order.is_empty() {
            return None;
        }
        let extra = order
            .iter()
            .map(|&(first, second)| (first, second, Dependency::Ww));
        let mut known = self.index.in_order(&|_, _| 0);
        known.ordered.clone_from(&self.index.ordered);
        known.extra.extend(extra);
        let graph = Graph::new(&known);
        let view = view(&graph, Level::ReadCommitted)?;
        let cyclic = components(&view, false).cyclic;
        let least = cyclic.iter().min_by_key(|component| component.len())?;
        Some(cycle::shortest(&view, least))
    }

    fn missed(&mut self, level: Level, miss: Miss) {
        let index = self.index;
        let kind = match level {
            Level::MonotonicAtomicView => AnomalyKind::NonMonotonicRead,
            Level::ReadAtomic => AnomalyKind::FracturedRead,
            _ => AnomalyKind::CausalityViolation,
        };
        let key = index.keys[miss.old.key() as usize];
        self.findings.add(kind, key, &[miss.reader, miss.writer], || {
            let [reader, writer] = [miss.reader, miss.writer].map(|txn| name_and_client(index.history, txn));
            let old = explain_edge::found(index, miss.reader, miss.old);
            let write = explain_edge::wrote(index, miss.writer, miss.write);
            match miss.seen {
                Some(seen) => format!(
                    "{reader} saw one part of what {writer} did, and missed another: it read {}, and it read {old}, although {write}.",
                    explain_edge::found(index, miss.reader, seen)
                ),
                None => format!(
                    "{reader} saw what depends on {writer}, but not that itself: it read {old}, although {write}."
                ),
            }
        });
    }

    fn has_no_skew(&mut self) -> Holds {
        let Some(view) = view(&self.graph, Level::SnapshotIsolation) else {
            return Holds::Unknown;
        };
        let stop = self.stop;
        match g_single::single(&view, &self.cyclic(Level::SnapshotIsolation), &|| stop()) {
            Ok(None) => Holds::Yes,
            Ok(Some(cycle)) => {
                self.add_cycle(Level::ParallelSnapshotIsolation, cycle);
                Holds::No
            }
            Err(()) => Holds::Unknown,
        }
    }

    fn add_cycle(&mut self, level: Level, links: Vec<Link>) {
        let kind = kind_for(level, &links, &self.holds);
        if self.findings.count(kind) == 0 {
            let anomaly = explain_cycle::explain(self.index, links, kind);
            if let Some(skew) = explain_cycle::as_write_skew(&anomaly) {
                self.findings.add_cycle(skew);
            }
            self.findings.add_cycle(anomaly);
        }
    }

    /// Looks for a cycle in the view of a level.
    fn show(&mut self, level: Level) {
        if let Some(at) = self.no_order.iter().position(|(other, _)| *other == level) {
            let (_, links) = self.no_order.swap_remove(at);
            let kind = kind_for(level, &links, &self.holds);
            if self.findings.count(kind) == 0 {
                let anomaly = explain_cycle::explain_without_order(self.index, links, kind);
                self.findings.add_cycle(anomaly);
            }
            return;
        }
        let components = self.cyclic(level);
        if let (Some(view), Some(least)) = (view(&self.graph, level), components.first()) {
            let links = cycle::shortest(&view, least);
            self.add_cycle(level, links);
        }
    }

    /// Finds an example for each violated level, and tries to show both a cycle of writes and one with anti-dependencies.
    fn show_all(&mut self) {
        for level in Level::ALL {
            let is_broken = self.holds[level as usize] == Some(Holds::No);
            let is_shown = self.findings.kinds().any(|kind| kind.breaks(level));
            if is_broken && !is_shown {
                self.show(level);
            }
        }
        let has = |findings: &Findings, cycles: &[Cycle]| {
            cycles
                .iter()
                .any(|&cycle| findings.count(AnomalyKind::Cycle(cycle, ExtraOrder::Data)) > 0)
        };
        if self.holds[Level::ReadCommitted as usize] == Some(Holds::No)
            && !has(&self.findings, &[Cycle::G0, Cycle::G1c])
        {
            self.show(Level::ReadCommitted);
        }
        if self.holds[Level::RepeatableRead as usize] == Some(Holds::No)
            && !has(
                &self.findings,
                &[Cycle::GSingle, Cycle::GNonadjacent, Cycle::G2Item],
            )
        {
            self.show(Level::SnapshotIsolation);
            if !has(&self.findings, &[Cycle::GSingle, Cycle::GNonadjacent]) {
                self.show(Level::RepeatableRead);
            }
        }
    }

    /// A serial order that proves the requested level, or else serializability.
    fn serial_order(&self) -> Option<Vec<OpId>> {
        let asked = match self.options.consistency {
            asked if asked.implies(Level::Serializable) => asked,
            _ => Level::Serializable,
        };
        if !self.options.order || self.holds[asked as usize] != Some(Holds::Yes) {
            return None;
        }
        let decided = self.decided.iter().find(|(level, _)| level.implies(asked));
        let graph = decided.map(|(_, index)| Graph::new(index));
        let view = view(graph.as_ref().unwrap_or(&self.graph), asked)?;
        let happened = |txn: Txn| {
            let outcome = self.index.history.operation(txn as OpId).outcome;
            let mut accesses = self.index.accesses_of(txn).iter();
            outcome == Outcome::Ok || outcome == Outcome::Info && accesses.any(|access| access.at != NONE)
        };
        let order = components(&view, true).backwards.into_iter().rev();
        let order = order.filter(|&vertex| vertex < self.graph.txns && happened(vertex));
        Some(order.map(|txn| txn as OpId).collect())
    }

    fn report(mut self, mut notes: Vec<String>) -> Report {
        self.show_all();
        let mut anomalies = std::mem::take(&mut self.findings.anomalies);
        anomalies.sort_by_key(|anomaly| anomaly.kind);
        let holds = |level: Level| self.holds[level as usize].unwrap_or(Holds::Unknown);
        let ladder = Level::ALL.map(|level| LevelResult {
            level,
            holds: holds(level),
            broken_by: (holds(level) == Holds::No)
                .then(|| anomalies.iter().position(|anomaly| anomaly.kind.breaks(level)))
                .flatten(),
        });
        let those = |wanted: Holds| -> Vec<Level> {
            let levels = Level::ALL.into_iter();
            levels.filter(|&level| holds(level) == wanted).collect()
        };
        notes.extend(self.findings.kinds().filter_map(|kind| {
            let (count, shown) = (
                self.findings.count(kind),
                anomalies.iter().filter(|it| it.kind == kind).count(),
            );
            (count > shown).then(|| format!("There are {count} cases of {}; {shown} are shown.", kind.name()))
        }));
        let failed = (0..self.graph.txns)
            .filter(|&txn| self.index.is_failed(txn))
            .count();
        Report {
            verdict: holds(self.options.consistency),
            strongest: Level::strongest(&those(Holds::Yes)),
            weakest_broken: Level::weakest(&those(Holds::No)),
            ladder: ladder.into(),
            anomalies,
            order: self.serial_order(),
            notes,
            transactions: self.index.len() - failed,
        }
    }
}
