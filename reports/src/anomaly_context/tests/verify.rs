//! Verifies every claim about nodes on random runs, against the faults as they were drawn, with code of its own.

use std::collections::BTreeSet;
use std::mem::discriminant;

use partita_checker::{Model, Options};
use partita_history::disk_loss::{DiskLoss, LostChange};
use partita_history::fault_span::FaultSpan;
use partita_history::{
    Call, ClockChange, DirectedLink, FaultEffect, FaultEvent, FaultOutcome, FaultPhase, FaultValue, History,
    OpId, Value,
};
use partita_stored_run::{Metric, Run};
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;

use super::MS;
use crate::anomaly_context::claim::{Claim, Gist, Order};
use crate::anomaly_context::context::Context;
use crate::anomaly_op_labels::OpLabels;

const NODES: [&str; 3] = ["n1", "n2", "n3"];

/// A fault on one node. It took effect at some moment of `injected`, and ended at some moment of `healed`.
#[derive(Clone, Copy, Debug)]
pub(super) struct Drawn {
    pub(super) f: &'static str,
    pub(super) node: &'static str,
    pub(super) injected: (u64, u64),
    pub(super) healed: (u64, u64),
}

/// A run of three nodes with these calls and faults, checked as this model.
pub(super) fn run_of(model: &str, calls: Vec<Call>, faults: &[Drawn]) -> Run {
    let mut run = Run {
        history: History::from_calls(calls).unwrap(),
        ..Run::default()
    };
    for (id, it) in (0..).zip(faults) {
        let link = |from: &str, to: &str| DirectedLink {
            from: from.into(),
            to: to.into(),
        };
        let peers = NODES
            .into_iter()
            .filter(|peer| it.f == "partition" && *peer != it.node);
        let cut = Vec::from_iter(peers.flat_map(|peer| [link(it.node, peer), link(peer, it.node)]));
        let clock = ClockChange {
            node: it.node.into(),
            clock: "wall".into(),
            ahead_ns: Some(9),
            ..ClockChange::default()
        };
        let nodes_were = match it.f {
            "kill" => "killed",
            "pause" => "paused",
            "power-cut" => "hit by a power failure",
            _ => "",
        };
        let event = |phase, (started, time), effect| FaultEvent {
            index: 0,
            time,
            f: it.f.into(),
            value: FaultValue {
                id,
                phase,
                outcome: Some(FaultOutcome::Confirmed),
                what: String::new(),
                started,
                nodes: vec![it.node.into()],
                roles: [].into(),
                links: cut.iter().map(DirectedLink::to_string).collect(),
                effect,
                evidence: String::new(),
                disk_losses: Vec::new(),
                spans: Vec::new(),
            },
        };
        let clocks = Vec::from_iter((it.f == "clock-skew").then_some(clock));
        let effect = FaultEffect {
            nodes_were: nodes_were.into(),
            cut: cut.clone(),
            clocks,
            ..FaultEffect::default()
        };
        let mut injected = event(FaultPhase::Injected, it.injected, Some(effect));
        let mut healed = event(FaultPhase::Healed, it.healed, None);
        if it.f == "hold" {
            let links = vec![link(it.node, "clients")];
            injected.value.links = vec![links[0].to_string()];
            let span = FaultSpan {
                nodes: Vec::new(),
                links,
                imposed: it.injected,
                lifted: Some(it.healed),
            };
            healed.value.spans = vec![span];
        }
        if it.f == "power-cut" {
            let rename = LostChange::Rename {
                path: "data.db.tmp".into(),
                to: "data.db".into(),
            };
            injected.value.disk_losses = vec![DiskLoss::new(it.node, vec![rename])];
        }
        run.history.faults.extend([injected, healed]);
    }
    run.history.faults.sort_by_key(|fault| fault.time);
    let model = Model::by_name(model).unwrap();
    run.summary.checks =
        vec![partita_checker::check(&run.history, model, &Options::default(), &|| false).unwrap()];
    run.summary.nodes = NODES.map(str::to_owned).into();
    run
}

/// Appends through random nodes, and a read that lacks one of them. Returns that one too.
fn random_run(seed: u64) -> (Run, Vec<Drawn>, OpId) {
    let rng = &mut ChaCha8Rng::seed_from_u64(seed);
    let node = |rng: &mut ChaCha8Rng| NODES[rng.random_range(0..3)];
    let (count, mut calls) = (rng.random_range(1..6), Vec::new());
    let lost = rng.random_range(0..count);
    for at in 0..=count {
        let begin = (1_000 * at + rng.random_range(300..600)) * MS;
        // The read may span several statuses.
        let longest = if at < count { 400 } else { 1_200 };
        let times = begin..begin + rng.random_range(1..longest) * MS;
        let found = (0..count)
            .filter(|item| *item != lost)
            .map(|item| Value::Int(item as i64));
        calls.push(match at < count {
            true => Call::new(at, times, "append", at as i64).via(node(rng)),
            false => Call::new(at, times, "read", ())
                .returned(Value::List(found.collect()))
                .via(node(rng)),
        });
    }
    let mut now = 0;
    let mut draw = |_| {
        let times = [700, 150, 900, 150].map(|most| {
            now += rng.random_range(1..most) * MS;
            now
        });
        let f = [
            "partition",
            "partition",
            "kill",
            "pause",
            "power-cut",
            "clock-skew",
            "hold",
        ][rng.random_range(0..7)];
        Drawn {
            f,
            node: node(rng),
            injected: (times[0], times[1]),
            healed: (times[2], times[3]),
        }
    };
    let faults = Vec::from_iter((0..6).map(&mut draw));
    let mut run = run_of("list", calls, &faults);
    // Each node says twice a second what it is, and often repeats itself.
    let mut said = [("leader", 1), ("follower", 1), ("follower", 1)];
    for time in (0..14).map(|at| at * 500 * MS) {
        said[rng.random_range(0..3)] = (
            ["leader", "follower"][rng.random_range(0..2)],
            1 + time / (2_000 * MS),
        );
        run.metrics
            .extend(NODES.into_iter().zip(said).map(|(node, (role, term))| Metric {
                time,
                node: node.into(),
                up: true,
                role: Some(role.into()),
                term: Some(term),
                ..Metric::default()
            }));
    }
    (run, faults, lost as OpId)
}

struct Truth<'a> {
    run: &'a Run,
    faults: &'a [Drawn],
    lost: OpId,
    read: OpId,
}

impl Truth<'_> {
    /// Its node, its beginning and its end.
    fn of(&self, id: OpId) -> (&str, u64, u64) {
        let it = self.run.history.operation(id);
        (it.node.unwrap(), it.invoked.time, it.completed.unwrap().time)
    }

    fn drawn(&self, fault: &FaultEvent) -> Drawn {
        self.faults[fault.value.id as usize]
    }

    fn any(&self, f: &str, node: &str, wanted: impl Fn(&Drawn) -> bool) -> bool {
        self.faults
            .iter()
            .any(|it| (it.f, it.node) == (f, node) && wanted(it))
    }

    fn is_in_order(&self, fault: &FaultEvent, order: Order) -> bool {
        let it = self.drawn(fault);
        let (Order::Before(id) | Order::Around(id) | Order::After(id)) = order;
        let (node, begin, end) = self.of(id);
        let overlaps = it.injected.0 < end && it.injected.1 > begin;
        id == self.lost
            && it.injected.1 <= self.of(self.read).2
            && match order {
                Order::Before(_) => it.injected.1 <= begin,
                Order::Around(_) => overlaps,
                Order::After(_) => it.injected.0 >= end || overlaps && it.node == node && it.f != "pause",
            }
    }

    fn said(&self, node: &str, time: u64, role: &str, term: Option<u64>) -> bool {
        self.run
            .metrics
            .iter()
            .any(|it| (&*it.node, it.time, it.role.as_deref(), it.term) == (node, time, Some(role), term))
    }

    fn holds(&self, claim: &Claim<'_>, previous: Option<&Claim<'_>>) -> bool {
        match claim {
            Claim::Answering { of, cut, role, newer } => {
                let (node, _, end) = self.of(*of);
                let parts = cut.iter().flat_map(|cut| &cut.parts);
                let mut peers = parts.flat_map(|part| part.peers.iter().map(move |peer| (part, *peer)));
                [self.lost, self.read].contains(of)
                    && peers.all(|(part, peer)| {
                        let is_in_force = |it: &Drawn| {
                            it.injected == part.since && it.injected.0 <= end && end < it.healed.0
                        };
                        self.any(
                            "partition",
                            if part.is_majority { node } else { peer },
                            is_in_force,
                        )
                    })
                    && role.as_ref().is_none_or(|known| {
                        let says = |time| self.said(node, time, &known.said.role, known.said.term);
                        known.last == end - end % (500 * MS)
                            && says(known.last)
                            && (!known.sure || says(known.last + 500 * MS))
                    })
                    && newer.as_ref().is_none_or(|it| {
                        self.said(&it.node, it.since, "leader", it.term)
                            && role.as_ref().is_some_and(|own| own.said.term < it.term)
                    })
            }
            Claim::LedAtFirst(known) => {
                let (node, begin, end) = self.of(self.read);
                let led = |time| self.said(node, time - time % (500 * MS), "leader", known.said.term);
                led(begin) && led(begin + 500 * MS) && !led(end)
            }
            Claim::MoreHits(count) => {
                let is_between = |it: &&Drawn| {
                    ["kill", "pause", "power-cut"].contains(&it.f)
                        && it.injected.1 > self.of(self.lost).1
                        && it.injected.1 <= self.of(self.read).2
                };
                self.faults.iter().filter(is_between).count() == count + 3
            }
            Claim::Hit { faults, order } => faults.iter().all(|fault| {
                self.is_in_order(fault, order.unwrap())
                    && (self.drawn(fault).f, self.drawn(fault).node)
                        == (self.drawn(faults[0]).f, self.drawn(faults[0]).node)
            }),
            Claim::DiskLost(loss) => matches!(previous, Some(Claim::Hit { faults, .. })
                if faults.len() == 1 && faults[0].f == "power-cut" && self.drawn(faults[0]).node == loss.node),
            Claim::Clock {
                fault,
                change,
                healed,
            } => {
                let it = self.drawn(fault);
                it.node == change.node
                    && *healed == Some(it.healed.0).filter(|&at| at < self.of(self.read).2)
                    && it.healed.0 >= self.of(self.lost).1
                    && it.injected.1 <= self.of(self.read).2
            }
            Claim::Isolated {
                node,
                during,
                is_over,
            } => self.any("partition", node, |it| {
                let end = self.of(self.read).2;
                (it.injected.1, it.healed.0.min(end), it.healed.0 < end) == (during.sure, during.to, *is_over)
                    && it.healed.0 > self.of(self.lost).2
            }),
            Claim::Traffic { fault, span } => {
                let (it, (node, _, end)) = (self.drawn(fault), self.of(self.read));
                (it.f, it.node, it.injected) == ("hold", node, span.imposed)
                    && it.injected.0 < end
                    && it.healed.1 >= self.of(self.lost).1
                    && span.lifted == (it.healed.0 <= end).then_some(it.healed)
            }
            // They need a lost element and a diagram, which the tests of Maelstrom's nodes have.
            Claim::LinkCut(_) | Claim::Dropped { .. } => false,
        }
    }

    fn is_right(&self, gist: &Gist<'_>) -> bool {
        let throughout = |f, id| {
            let (node, begin, end) = self.of(id);
            self.any(f, node, |it| it.injected.1 <= begin && end <= it.healed.0)
        };
        let is_on = |fault, id| self.drawn(fault).node == self.of(id).0;
        match gist {
            Gist::AnsweredCutOff { of, .. } => {
                [self.lost, self.read].contains(of) && throughout("partition", *of)
            }
            Gist::ThenCutOff { of, is_after } => {
                let (node, begin, end) = self.of(*of);
                *of == self.lost
                    && self.any("partition", node, |it| match is_after {
                        true => it.injected.0 >= end && it.injected.1 <= self.of(self.read).2,
                        false => it.injected.0 <= end && it.injected.1 > begin,
                    })
            }
            Gist::Deposed(newer) => newer.since <= self.of(self.read).2,
            Gist::ThenHit { of, before, faults } => {
                faults
                    .iter()
                    .all(|it| is_on(it, *of) && self.is_in_order(it, Order::After(*of)))
                    && faults.is_sorted_by_key(|it| it.time)
                    && before.is_none_or(|it| is_on(it, *of) && self.is_in_order(it, Order::Before(*of)))
            }
            Gist::HitBetween { fault, missed } => {
                is_on(fault, self.read) && self.is_in_order(fault, Order::After(missed.unwrap()))
            }
            Gist::Away { of, fault } => {
                let (_, begin, end) = self.of(*of);
                let f = fault.map_or("partition", |it| self.drawn(it).f);
                *of == self.lost
                    && self.any(f, self.of(self.read).0, |it| {
                        it.injected.1 <= begin && end <= it.healed.0
                    })
            }
            Gist::WrongClock => throughout("clock-skew", self.read),
            Gist::LinkCut(_) => false,
        }
    }
}

#[test]
fn every_claim_about_nodes_is_true_and_no_fault_is_told_twice() {
    let (mut claim_kinds, mut gist_kinds) = (BTreeSet::new(), BTreeSet::new());
    for seed in 0..3_000 {
        let (run, faults, lost) = random_run(seed);
        let anomaly = &run.summary.checks[0].anomalies[0];
        let truth = Truth {
            run: &run,
            faults: &faults,
            lost,
            read: anomaly.culprit,
        };
        let context = Context {
            run: &run,
            culprit: anomaly.culprit,
            labels: OpLabels::of(&run, anomaly),
        };
        let (gist, claims) = context.claims(anomaly, &partita_stored_run::timeline::Timeline::of_run(&run));
        let mut told = BTreeSet::new();
        for (at, claim) in claims.iter().enumerate() {
            let previous = at.checked_sub(1).map(|at| &claims[at]);
            assert!(
                truth.holds(claim, previous),
                "seed {seed}: {} {claim:?} {faults:?}",
                context.sentence(claim)
            );
            if let Claim::Hit { faults, .. } = claim {
                assert!(
                    faults.iter().all(|it| told.insert(it.value.id)),
                    "seed {seed}: {claims:?}"
                );
            }
            claim_kinds.insert(format!("{:?}", discriminant(claim)));
        }
        if let Some(gist) = &gist {
            assert!(
                truth.is_right(gist),
                "seed {seed}: {} {gist:?} {faults:?}",
                context.gist_in_words(gist)
            );
            gist_kinds.insert(format!("{:?}", discriminant(gist)));
        }
    }
    assert_eq!(
        (claim_kinds.len(), gist_kinds.len()),
        (8, 7),
        "all but those of undelivered elements"
    );
}
