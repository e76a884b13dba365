//! Finds the faults that hit nodes before and between the operations of an anomaly, and in which order.

use partita_history::{FaultEvent, FaultOutcome, OpId};
use partita_stored_run::crash_between::{crash_between, ends_node};
use partita_stored_run::fault_names::STALL;
use partita_stored_run::history_queries::{began, ended, injected, were};
use partita_stored_run::timeline::is_pause;

use super::claim::{Claim, Gist, Order};
use super::context::Context;

/// The most faults that are told of those between the operations.
const BETWEEN_MAX: usize = 3;
/// The most disks whose losses are told for one fault.
const DISKS_MAX: usize = 2;

impl<'r> Context<'r> {
    /// The faults on processes and disks that were confirmed when the culprit ended.
    fn hits(&self) -> impl DoubleEndedIterator<Item = &'r FaultEvent> + use<'r> {
        let end = ended(&self.operation(self.culprit));
        self.run.history.faults.iter().filter(move |fault| {
            let is_on_nodes = fault.value.links.is_empty() && !fault.value.nodes.is_empty();
            // Threads are held at other moments than that of the injection.
            injected(fault)
                && fault.f != STALL
                && is_on_nodes
                && clocks(fault).is_empty()
                && fault.time <= end
        })
    }

    fn is_on(&self, fault: &FaultEvent, id: OpId) -> bool {
        self.operation(id)
            .node
            .is_some_and(|node| fault.value.nodes.iter().any(|hit| hit == node))
    }

    fn order(&self, fault: &FaultEvent, id: OpId) -> Order {
        let operation = self.operation(id);
        if fault.time <= operation.invoked.time {
            Order::Before(id)
        } else if began(fault) >= ended(&operation) || ends_node(fault) && self.is_on(fault, id) {
            // A node that is gone answers nothing, so its answer came first.
            Order::After(id)
        } else {
            Order::Around(id)
        }
    }

    fn has_lost(&self, fault: &FaultEvent) -> bool {
        fault.value.disk_losses.iter().any(|loss| !loss.is_empty())
    }

    /// The faults that were confirmed between an operation and the culprit's end, on the node of `on`.
    pub(super) fn between_on(&self, id: OpId, on: OpId) -> Vec<&'r FaultEvent> {
        let is_between =
            |fault: &&FaultEvent| self.is_on(fault, on) && self.order(fault, id) == Order::After(id);
        self.hits()
            .filter(is_between)
            .filter(|fault| is_confirmed(fault))
            .collect()
    }

    /// The crash whose disk is kept.
    fn crash(&self, id: OpId) -> Option<&'r FaultEvent> {
        let (operation, end) = (self.operation(id), ended(&self.operation(self.culprit)));
        crash_between(&self.run.history, operation.node, operation.invoked.time, end).map(|(fault, _)| fault)
    }

    /// What hit the nodes last before `first`, and what hit any node from then until the culprit ended.
    pub(super) fn hit_claims(&self, first: OpId) -> Vec<Claim<'r>> {
        let is_involved = |fault: &FaultEvent| self.is_on(fault, first) || self.is_on(fault, self.culprit);
        let is_before = |fault: &FaultEvent| self.order(fault, first) == Order::Before(first);
        let before = || {
            self.hits()
                .rev()
                .filter(|fault| is_before(fault) && is_involved(fault))
        };
        let mut told: Vec<&FaultEvent> = self.hits().filter(|fault| !is_before(fault)).collect();
        let crash = self.crash(first);
        // A lost write may have been read for a long time, so among equal faults the latest are the likelier cause.
        told.reverse();
        told.sort_by_key(|fault| (Some(*fault) != crash, !is_involved(fault), !self.has_lost(fault)));
        let untold = told.len().saturating_sub(BETWEEN_MAX);
        told.truncate(BETWEEN_MAX);
        told.extend(
            before()
                .next()
                .into_iter()
                .chain(before().find(|fault| self.has_lost(fault))),
        );
        told.sort_by_key(|fault| (fault.time, fault.value.id));
        told.dedup();
        let mut claims = Vec::new();
        for fault in told {
            let order = Some(self.order(fault, first));
            let is_like = |other: &FaultEvent| {
                (were(other), &other.value.nodes, other.value.outcome)
                    == (were(fault), &fault.value.nodes, fault.value.outcome)
            };
            match claims.last_mut() {
                Some(Claim::Hit { faults, order: same })
                    if *same == order && is_like(faults[0]) && !self.has_lost(fault) =>
                {
                    faults.push(fault);
                }
                _ => claims.extend(self.hit(fault, order, first)),
            }
        }
        claims.extend((untold > 0).then_some(Claim::MoreHits(untold)));
        claims
    }

    /// A fault, and what it made disks lose: first the disk of the node that answered `first`.
    fn hit(&self, fault: &'r FaultEvent, order: Option<Order>, first: OpId) -> Vec<Claim<'r>> {
        let mut losses = Vec::from_iter(fault.value.disk_losses.iter().filter(|loss| !loss.is_empty()));
        losses.sort_by_key(|loss| Some(loss.node.as_str()) != self.operation(first).node);
        let losses = losses.into_iter().take(DISKS_MAX).map(Claim::DiskLost);
        [Claim::Hit {
            faults: vec![fault],
            order,
        }]
        .into_iter()
        .chain(losses)
        .collect()
    }

    /// Roles and partitions can't explain corrupted bytes. The last fault on the node that returned them may, however old.
    pub(super) fn last_hit(&self) -> Vec<Claim<'r>> {
        let last = self.hits().rfind(|fault| self.is_on(fault, self.culprit));
        last.map_or(Vec::new(), |fault| self.hit(fault, None, self.culprit))
    }

    /// The node of the missed operation was hit afterwards.
    pub(super) fn then_hit(&self, of: OpId) -> Option<Gist<'r>> {
        let between = self.between_on(of, of);
        let first = *between.first()?;
        // The first fault may only have prepared the loss, as a failed fsync does for a power cut.
        let crash = between.iter().find(|fault| Some(**fault) == self.crash(of));
        let later = crash
            .into_iter()
            .chain(between.last())
            .find(|fault| fault.f != first.f && ends_node(fault));
        let previous = self
            .hits()
            .rfind(|fault| self.is_on(fault, of) && self.order(fault, of) == Order::Before(of));
        Some(Gist::ThenHit {
            of,
            before: previous
                .filter(|fault| self.has_lost(fault) && !between.iter().any(|it| self.has_lost(it))),
            faults: [first].into_iter().chain(later.copied()).collect(),
        })
    }

    /// The culprit's node was down or paused while another answered the missed operation.
    pub(super) fn down_during(&self, of: OpId) -> Option<Gist<'r>> {
        let end = ended(&self.operation(of));
        let fault = self.hits().rfind(|fault| {
            (ends_node(fault) || is_pause(fault))
                && is_confirmed(fault)
                && self.is_on(fault, self.culprit)
                && !self.is_on(fault, of)
                && self.order(fault, of) == Order::Before(of)
                && (end..u64::MAX).contains(&self.run.history.injection(fault).certain().end)
        })?;
        Some(Gist::Away {
            of,
            fault: Some(fault),
        })
    }

    /// The confirmed faults on clocks that began before `until`, and that nobody had begun to heal at `since`.
    fn clock_faults(&self, until: u64, since: u64) -> impl Iterator<Item = &'r FaultEvent> + use<'r> {
        let faults = self.run.history.applied_faults();
        faults
            .filter(move |it| it.certain().start <= until && it.certain().end >= since)
            .map(|it| it.event)
            .filter(|fault| is_confirmed(fault) && !clocks(fault).is_empty())
    }

    pub(super) fn clock_claims(&self, first: OpId) -> Vec<Claim<'r>> {
        let nodes = [first, self.culprit].map(|id| self.operation(id).node);
        let faults = self.clock_faults(
            ended(&self.operation(self.culprit)),
            self.operation(first).invoked.time,
        );
        let changes = faults.flat_map(|fault| clocks(fault).iter().map(move |change| (fault, change)));
        let changes = changes.filter(|(_, change)| nodes.contains(&Some(&change.node)));
        changes
            .take(BETWEEN_MAX)
            .map(|(fault, change)| {
                let healed = Some(self.run.history.injection(fault).certain().end);
                let healed = healed.filter(|&at| at < ended(&self.operation(self.culprit)));
                Claim::Clock {
                    fault,
                    change,
                    healed,
                }
            })
            .collect()
    }

    /// The faults that held, delayed or lost messages of the culprit's node, from `first` until the culprit ended.
    pub(super) fn traffic_claims(&self, first: OpId) -> Vec<Claim<'r>> {
        let (history, culprit) = (&self.run.history, self.operation(self.culprit));
        let (since, until) = (self.operation(first).invoked.time, ended(&culprit));
        let cuts_nothing = |it: &&FaultEvent| it.value.effect.as_ref().is_some_and(|it| it.cut.is_empty());
        let claim = |fault| {
            let mut span = Some(history.fault_spans(fault)).filter(|it| it.is_recorded)?.main;
            span.links
                .retain(|it| culprit.node.is_some_and(|node| it.from == node || it.to == node));
            span.lifted.take_if(|it| it.0 > until);
            let is_near = span.imposed.0 < until && span.lifted.is_none_or(|it| it.1 >= since);
            (is_near && !span.links.is_empty()).then_some(Claim::Traffic { fault, span })
        };
        let latest = history.faults.iter().rev().filter(cuts_nothing).filter_map(claim);
        let mut claims = Vec::from_iter(latest.take(BETWEEN_MAX));
        claims.reverse();
        claims
    }

    pub(super) fn wrong_clock(&self) -> Option<Gist<'r>> {
        let culprit = self.operation(self.culprit);
        let mut changes = self
            .clock_faults(culprit.invoked.time, ended(&culprit))
            .flat_map(clocks);
        changes
            .any(|change| Some(change.node.as_str()) == culprit.node)
            .then_some(Gist::WrongClock)
    }
}

fn is_confirmed(fault: &FaultEvent) -> bool {
    fault.value.outcome != Some(FaultOutcome::Uncertain)
}

fn clocks(fault: &FaultEvent) -> &[partita_history::ClockChange] {
    fault.value.effect.as_ref().map_or(&[], |effect| &effect.clocks)
}
