//! Finds an example anomaly for each level that is broken.

use super::{LevelBreach, LevelChecker};
use crate::budget::Budget;
use crate::cycle::{self, Link};
use crate::display::name_and_client;
use crate::found_anomalies::Findings;
use crate::level_subgraph::View;
use crate::version_index::Dependency;
use crate::visibility::{Violation, VisibleWrite};
use crate::{Anomaly, AnomalyKind, Cycle, ExtraOrder, Holds, Level, explain_cycle, explain_edge, witnesses};

/// The kind of anomaly that breaks a level, and as few others as possible.
pub(super) fn typical_kind(level: Level) -> AnomalyKind {
    use {Cycle::*, ExtraOrder::*};
    match level {
        Level::ReadUncommitted => AnomalyKind::Cycle(G0, Data),
        Level::ReadCommitted => AnomalyKind::Cycle(G1c, Data),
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

impl LevelChecker<'_, '_> {
    /// Classifies a cycle that violates `level`: by its edges, unless that kind would violate too many levels or too few. Some
    /// edges may exist only because no update is lost. Others are `assumed`, because the opposite order is impossible at this
    /// level; such a cycle says nothing about undecided levels.
    fn kind_for(&self, level: Level, links: &[Link], is_assumed: bool) -> AnomalyKind {
        let may_hold =
            |other: Level| self.holds[other as usize].map_or(is_assumed, |holds| holds == Holds::Yes);
        let fits = |kind: &AnomalyKind| {
            kind.breaks(level)
                && !Level::ALL
                    .into_iter()
                    .any(|other| kind.breaks(other) && may_hold(other))
        };
        Some(cycle::classify(links))
            .filter(fits)
            .unwrap_or(typical_kind(level))
    }

    fn add_cycle(&mut self, level: Level, links: Vec<Link>, is_assumed: bool) {
        let kind = self.kind_for(level, &links, is_assumed);
        if self.findings.count(kind) == 0 {
            let causes = View::whole(&self.graph, Dependency::Wr.bit());
            let anomaly = explain_cycle::explain_with_causes(self.index, links, kind, &causes);
            if let Some(skew) = explain_cycle::as_write_skew(&anomaly) {
                self.findings.add_cycle(skew);
            }
            self.findings.add_cycle(anomaly);
        }
    }

    fn add_miss(&mut self, level: Level, miss: VisibleWrite) {
        let (index, graph) = (self.index, &self.graph);
        let key = index.keys[miss.read.key() as usize];
        let direct = index
            .reads(miss.reader)
            .find(|&read| index.source(read) == Some(miss.writer));
        let causes = match direct {
            Some(_) => Vec::new(),
            None => cycle::path(
                &View::whole(graph, Dependency::Wr.bit()),
                miss.writer,
                miss.reader,
            ),
        };
        let between = causes.iter().skip(1).map(|link| link.before);
        let txns: Vec<u32> = [miss.reader, miss.writer].into_iter().chain(between).collect();
        self.findings.add(typical_kind(level), key, &txns, || {
            let [reader, writer] = [miss.reader, miss.writer].map(|txn| name_and_client(index.history, txn));
            let old = explain_edge::found(index, miss.reader, miss.read);
            let write = explain_edge::wrote(index, miss.writer, miss.write);
            match direct {
                Some(seen) => format!(
                    "{reader} saw one part of what {writer} did, and missed another: it read {}, and it read {old}, although {write}.",
                    explain_edge::found(index, miss.reader, seen)
                ),
                None => format!(
                    "{reader} saw what depends on {writer}, but not that itself: it read {old}, although {write}. {}.",
                    explain_cycle::reasons(index, &causes)
                ),
            }
        });
    }

    /// Shows why a level is broken: by what decided that, or else by a cycle in its view.
    fn show(&mut self, level: Level) {
        let at = self.evidence.iter().position(|(other, _)| *other == level);
        match at.map(|at| self.evidence.swap_remove(at).1) {
            Some(LevelBreach::Visibility(Violation::Miss(miss))) => self.add_miss(level, miss),
            Some(LevelBreach::Visibility(Violation::Cycle(links))) => self.add_cycle(level, links, true),
            Some(LevelBreach::Skew(links)) => self.add_cycle(level, links, false),
            Some(LevelBreach::NoOrder(refutation)) => {
                // The other cycles of the proof may break fewer levels than the one that is shown. All break repeatable read.
                let is_refuted = |&weakest: &Level| {
                    weakest == Level::RepeatableRead
                        || refutation.levels.iter().any(|&it| weakest.implies(it))
                };
                let kind = Some(self.kind_for(level, &refutation.cycle, true))
                    .filter(|kind| kind.forbidden_by().iter().all(is_refuted))
                    .unwrap_or(typical_kind(level));
                if self.findings.count(kind) == 0 {
                    let anomaly = explain_cycle::explain_without_order(self.index, refutation, kind);
                    self.findings.add_cycle(anomaly);
                }
            }
            None => {
                let view = View::of(&self.graph, level);
                let least = self.least_cyclic[level as usize].take();
                if let Some(least) = least.or_else(|| self.suspects.cyclic(&view).into_iter().next()) {
                    let links = cycle::shortest(&view, &least, &mut Budget::linear(self.stop));
                    self.add_cycle(level, links, false);
                }
            }
        }
    }

    /// Takes all that was found, with the notes on what is not shown.
    pub(super) fn anomalies(&mut self) -> (Vec<Anomaly>, Vec<String>) {
        std::mem::take(&mut self.findings).finish(|anomaly| witnesses::of_single_key(self.index, anomaly))
    }

    /// Finds an example for each violated level, and tries to show both a cycle of writes and one with anti-dependencies.
    pub(super) fn show_all(&mut self) {
        for level in Level::ALL {
            let is_broken = self.holds[level as usize] == Some(Holds::No);
            let is_shown = self.findings.kinds().any(|kind| kind.breaks(level));
            if is_broken && !is_shown {
                self.show(level);
            }
        }
        if self.unfinished.is_some() || Budget::linear(self.stop).spend(self.suspects.txns.len()).is_err() {
            return;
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
}
