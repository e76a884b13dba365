//! Carries out a schedule whose clock stands still while nodes [catch up](Healing), and compares the replicas after each catch-up.
//!
//! At each of its times, faults are injected before others are healed. So a node that leaves is gone before the next returns, and a fault
//! that waits for a call to the disk is ready for the first one.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use partita_generator::faults::PlannedFault;
use partita_generator::healing::Healing;
use partita_generator::milestone::Milestone;
use partita_nemesis::fault::{ClusterObserver as _, Failpoint};
use partita_targets::Status;
use tokio::time::{Instant, sleep};

use super::{Due, FaultDriver, LEADER};
use crate::run::recovery::replica_catch_up;

/// How long nodes may take to catch up. That may include a restart and several elections.
const CATCH_UP_LIMIT: Duration = Duration::from_secs(12);
/// After so many catch-ups in a row have not ended, the cluster is stuck, and further faults would only hide why.
const STUCK_AFTER: u32 = 2;
const POLL_INTERVAL: Duration = Duration::from_millis(100);
/// How long a fault takes from its start until it waits for its moment.
const ARMING: Duration = Duration::from_millis(20);

/// How a wait for a catch-up has ended.
#[derive(Clone, Copy, PartialEq)]
enum CatchUp {
    Done,
    /// A fault has struck, or too few nodes run.
    Prevented,
    TimedOut,
}

fn waits_for_a_moment(fault: &PlannedFault) -> bool {
    fault.when.is_some()
        || Failpoint::of(&fault.settings).is_some()
        || Milestone::awaited(&fault.settings).is_some()
}

/// The present node that leads in the highest term.
fn leader<'s>(statuses: &'s [Option<Status>], present: &[usize]) -> Option<(usize, &'s Status)> {
    let answered = present
        .iter()
        .filter_map(|&node| Some((node, statuses[node].as_ref()?)));
    answered
        .filter(|it| it.1.role == LEADER)
        .max_by_key(|it| it.1.term)
}

/// The victims of the faults that were injected and not yet healed, by their positions in the schedule.
type InForce = BTreeMap<usize, Vec<usize>>;

impl FaultDriver<'_> {
    pub(super) async fn inject_between_catch_ups(&mut self) {
        let faults = &self.run.plan.faults;
        let end_ms = |it: &PlannedFault| it.at_ms.saturating_add(it.for_ms);
        let times = BTreeSet::from_iter(faults.iter().flat_map(|it| [it.at_ms, end_ms(it)]));
        let (mut in_force, mut clock_ms, mut timed_out) = (InForce::new(), 0, 0);
        for now_ms in times {
            sleep(Duration::from_millis(
                now_ms - std::mem::replace(&mut clock_ms, now_ms),
            ))
            .await;
            let positions = 0..faults.len();
            let ending = Vec::from_iter(positions.clone().filter(|&it| end_ms(&faults[it]) == now_ms));
            let healing = |position: &usize| Healing::of(&faults[*position].settings);
            if ending.iter().any(|it| healing(it) == Some(Healing::BySnapshot)) {
                self.truncate_log(&in_force).await;
            }
            let beginning = positions.filter(|&it| faults[it].at_ms == now_ms);
            let (strikes, at_once): (Vec<_>, Vec<_>) =
                beginning.partition(|&it| waits_for_a_moment(&faults[it]));
            at_once.iter().for_each(|&it| self.inject(it));
            while at_once
                .iter()
                .any(|it| !in_force.contains_key(it) && self.stops.contains_key(it))
            {
                sleep(super::TICK).await;
                self.follow(&mut in_force);
            }
            for &position in &strikes {
                self.inject(position);
                sleep(ARMING).await;
            }
            let mut returning = Vec::new();
            self.follow(&mut in_force);
            for position in ending {
                match in_force.remove(&position) {
                    Some(nodes) => {
                        returning.extend(nodes.into_iter().filter(|_| healing(&position).is_some()));
                        self.carry_out(Due::Heal(position));
                    }
                    None => self.call_off(position),
                }
            }
            if returning.is_empty() {
                continue;
            }
            let catch_up = self.catch_up(&returning, &strikes, &mut in_force).await;
            for &position in strikes.iter().filter(|it| !in_force.contains_key(it)) {
                self.call_off(position);
            }
            timed_out = match catch_up {
                CatchUp::Done => 0,
                CatchUp::Prevented => timed_out,
                CatchUp::TimedOut => timed_out + 1,
            };
            // With only a bare majority left, nothing is written while a node is away, so none can fall behind any more.
            let (alive, all) = (
                self.present(&InForce::new()).len(),
                self.live.faults.cluster.len(),
            );
            let has_lost_its_spare = alive < all && alive <= all / 2 + 1;
            if timed_out == STUCK_AFTER || has_lost_its_spare || self.result.is_err() {
                return;
            }
            if catch_up == CatchUp::Done {
                replica_catch_up::compare_in_load(self.run, self.live, &self.present(&in_force)).await;
            }
        }
    }

    /// Ends a fault whose moment has not come.
    fn call_off(&mut self, position: usize) {
        let id = self.run.plan.faults[position].id;
        self.live.faults.cluster.note_missed_aim(id);
        self.carry_out(Due::Heal(position));
    }

    /// Takes note of the faults that were injected, and of those that have ended.
    fn follow(&mut self, in_force: &mut InForce) {
        // A task that has ended has reported its injection before.
        let ended = Vec::from_iter(std::iter::from_fn(|| self.tasks.try_join_next()));
        while let Ok((position, value)) = self.injections.1.try_recv() {
            let nodes = value
                .nodes
                .iter()
                .filter_map(|it| self.live.faults.cluster.find(it));
            in_force.insert(position, nodes.collect());
        }
        for ended in ended {
            match self.join(ended) {
                Some(position) => drop(in_force.remove(&position)),
                // Its position is unknown, and nothing must wait for it.
                None => self.stops.values().for_each(|it| _ = it.send_replace(true)),
            }
        }
    }

    /// The nodes that no fault keeps away. One that has ended by itself is left out too, so that the schedule goes on without it.
    fn present(&self, in_force: &InForce) -> Vec<usize> {
        let (plan, cluster) = (self.run.plan, &self.live.faults.cluster);
        let isolating = plan
            .planned()
            .enumerate()
            .filter(|(_, (fault, _))| fault.facts().isolates);
        let away = BTreeSet::from_iter(
            isolating
                .filter_map(|(position, _)| in_force.get(&position))
                .flatten(),
        );
        let ended = cluster.unexpected_exits();
        let is_gone = |node: usize| {
            cluster.status(node).has_ended() && ended.iter().any(|it| it.node == cluster.name(node))
        };
        (0..cluster.len())
            .filter(|node| !away.contains(node) && !is_gone(*node))
            .collect()
    }

    async fn truncate_log(&self, in_force: &InForce) {
        let leader = leader(&self.live.status.latest(), &self.present(in_force)).map(|it| it.0);
        if let Some((operator, leader)) = self.live.faults.operator.as_ref().zip(leader) {
            operator.truncate_log(leader).await;
        }
    }

    /// Waits until these nodes have all that the leader had when it was first seen, and the leader has gone on.
    async fn catch_up(&mut self, returning: &[usize], strikes: &[usize], in_force: &mut InForce) -> CatchUp {
        let (began, live) = (Instant::now(), self.live);
        // The leader, its term, its position and the number of successes.
        let mut first = None;
        while began.elapsed() < CATCH_UP_LIMIT {
            sleep(POLL_INTERVAL).await;
            let statuses = live.status.look().await;
            self.follow(in_force);
            let present = self.present(in_force);
            if strikes.iter().any(|it| in_force.contains_key(it)) || 2 * present.len() <= statuses.len() {
                return CatchUp::Prevented;
            }
            let Some((node, leads)) = leader(&statuses, &present) else {
                continue;
            };
            let now = (node, leads.term, leads.applied, live.recorder.counts().ok);
            first.take_if(|it: &mut (_, _, _, _)| (it.0, it.1) != (node, leads.term));
            let (_, term, applied, successes) = *first.get_or_insert(now);
            let has_positions = live.status.progress().shows_followers();
            let has_caught_up = |&node: &usize| {
                let is_level = |it: &Status| !has_positions || (it.term, it.applied) >= (term, applied);
                statuses[node]
                    .as_ref()
                    .is_some_and(|it| it.leader.is_some() && is_level(it))
            };
            let has_gone_on = now.3 > successes && (!has_positions || leads.applied > applied);
            if has_gone_on
                && returning
                    .iter()
                    .filter(|it| present.contains(it))
                    .all(has_caught_up)
            {
                return CatchUp::Done;
            }
        }
        CatchUp::TimedOut
    }
}
