//! The turns of the strategy of members in which nodes change their roles and keep running: as learners, as removed nodes, or as the
//! only voter. Libraries have shortcuts for few voters, and these turns go through all sizes that the target allows.

use std::ops::Range;

use rand::RngExt;
use rand::seq::IndexedRandom;

use super::fault_timing::{RESTART_MS, first_ms, in_elections};
use super::search_space::{Schedule, SearchSpace};
use super::turns::Turn;
use crate::Random;
use crate::faults::{PlannedFault, numbered, planned};
use crate::guided_faults::ASKED_AFTER_MS;
use crate::possible_fault::{PossibleFault, RUNS_ON};
use crate::settings::Value;

/// The sizes that take turns, if the target allows them. Two voters are one demotion away from every shortcut.
const SIZES: [usize; 6] = [2, 3, 1, 2, 4, 3];
/// The number of turns that have the first value of each variable. They go through the first three sizes.
const USUAL_TURNS: u64 = 3;
/// In elections: how long a role lasts, how long a change may take, and the time between rounds.
const LASTING: Range<f64> = 2.5..3.0;
const CHANGING: Range<f64> = 0.5..1.0;
const REST: Range<f64> = 1.0..1.5;
/// The delay of a sync or a message, which widens the moments between two steps of a node.
const SLOWER_MS: i64 = 30;
/// While a sync takes so long, a leader makes two changes.
const BATCH_MS: u64 = 250;
/// The most that the fault `membership` takes.
const LEARNER_MS_MAX: u64 = 10_000;

#[derive(Clone, Copy, PartialEq, Eq)]
enum Round {
    /// The leader loses its vote, and is then cut off from the voters.
    DemoteLeader,
    /// One voter is left, and all nodes crash.
    SoleVoter,
    /// A removed node runs on, and comes back as a learner that lasts.
    Remove(&'static str),
    /// A follower whose disk is slow gets several changes in one write, crashes, and must stand for election without news.
    QuickChanges,
    /// The leader is cut off, and then asked to give up its vote. The cluster may never recover from that, so it comes last.
    LoseDemotion,
}

/// The faults of a run, while they are drawn.
struct Rounds<'a> {
    space: &'a SearchSpace,
    kinds: &'a [PossibleFault],
    nodes: usize,
    election_ms: u64,
    at_ms: u64,
    faults: Vec<PlannedFault>,
}

pub(super) fn draw(rng: &mut Random, space: &SearchSpace, turn: &Turn) -> Option<Schedule> {
    let of_size = |nodes: usize| {
        space
            .clusters
            .iter()
            .chain(&space.rare_clusters)
            .find(|it| it.0 == nodes)
    };
    let clusters = Vec::from_iter(
        SIZES
            .into_iter()
            .filter_map(of_size)
            .chain(space.clusters.first()),
    );
    let (nodes, kinds) = clusters.get((turn.number as usize).checked_rem(clusters.len())?)?;
    let mut run = Rounds {
        space,
        kinds,
        nodes: *nodes,
        election_ms: turn.election_ms,
        at_ms: first_ms(space.load_ms),
        faults: Vec::new(),
    };
    let all = [
        Round::DemoteLeader,
        Round::QuickChanges,
        Round::Remove("leader"),
        Round::SoleVoter,
        Round::Remove("remove-one"),
    ];
    let possible = Vec::from_iter(all.into_iter().filter(|&it| run.allows(it)));
    if possible.is_empty() {
        return None;
    }
    while run.at_ms < space.load_ms {
        possible.iter().for_each(|&it| run.add_round(rng, it));
    }
    if run.allows(Round::LoseDemotion) {
        run.add_round(rng, Round::LoseDemotion);
    }
    let (concurrency, rate) = space.usual_load()?;
    Some(Schedule {
        nodes: *nodes,
        concurrency,
        rate,
        time_limit_ms: Some(run.at_ms),
        faults: numbered(run.faults),
        ..turn.usual_at_first(USUAL_TURNS)
    })
}

impl Rounds<'_> {
    fn may_aim(&self, fault: &str) -> bool {
        !self.space.aimed.contains(fault) && self.kinds.iter().any(|it| it.name == fault && it.takes_nodes)
    }

    fn hardest_crash(&self) -> Option<&str> {
        let crashes = self
            .kinds
            .iter()
            .filter(|it| it.crash_rank > 0 && self.may_aim(&it.name));
        Some(&crashes.max_by_key(|it| it.crash_rank)?.name)
    }

    fn allows(&self, round: Round) -> bool {
        let can_demote = self.may_aim("demote") && self.space.has_leader();
        match round {
            Round::DemoteLeader => can_demote,
            Round::SoleVoter => (self.nodes == 1 || can_demote) && self.hardest_crash().is_some(),
            Round::QuickChanges => {
                self.nodes > 2 && can_demote && self.hardest_crash().is_some() && self.may_aim("slow-fsync")
            }
            Round::Remove(victim) => {
                self.nodes > 2
                    && self.may_aim("membership")
                    && (victim != "leader" || self.space.has_leader())
            }
            Round::LoseDemotion => can_demote && self.may_aim("partition"),
        }
    }

    /// Leaves out a fault that the run may not have.
    fn add(
        &mut self,
        rng: &mut Random,
        fault: &str,
        shape: &str,
        ms: Range<u64>,
        settings: &[(&'static str, Value)],
    ) {
        if self.may_aim(fault) {
            let settings = settings.iter().cloned().collect();
            self.faults.push(PlannedFault {
                settings,
                ..planned(rng, fault, shape, ms)
            });
        }
    }

    fn add_round(&mut self, rng: &mut Random, round: Round) {
        let [changing, lasting, rest] =
            [CHANGING, LASTING, REST].map(|it| in_elections(rng, it, self.election_ms));
        let (began, changed, end) = (self.at_ms, self.at_ms + changing, self.at_ms + changing + lasting);
        self.at_ms = end + rest;
        match round {
            Round::DemoteLeader => {
                self.add(rng, "demote", "leader", began..end, &[]);
                self.add(rng, "partition", "again", changed..end, &[]);
            }
            Round::SoleVoter => {
                let (crash, shape) = (
                    self.hardest_crash().unwrap_or_default().to_owned(),
                    if self.nodes > 2 { "all-but-one" } else { "one" },
                );
                self.add(rng, "demote", shape, began..end + RESTART_MS, &[]);
                // A node that restarts then leads for a while before its first entry is stored.
                self.add(
                    rng,
                    "slow-fsync",
                    "all",
                    began..end + RESTART_MS,
                    &[("ms", Value::Whole(SLOWER_MS))],
                );
                for at_ms in (changed..end).step_by((RESTART_MS + self.election_ms) as usize) {
                    self.add(rng, &crash, "all", at_ms..at_ms + 1, &[]);
                }
                self.at_ms += RESTART_MS;
            }
            Round::Remove(victim) => {
                let learner_ms = *[0, lasting.min(LEARNER_MS_MAX)].choose(rng).unwrap_or(&0);
                let settings = [
                    (RUNS_ON.0, Value::Text(RUNS_ON.1.into())),
                    ("learner_ms", Value::Whole(learner_ms.cast_signed())),
                ];
                self.add(rng, "membership", victim, began..end, &settings);
                // With messages under way, a leader goes on to commit after its own removal.
                let delay = [("delay_ms", Value::Whole(SLOWER_MS))];
                self.add(
                    rng,
                    "delay",
                    "all",
                    began.saturating_sub(changing)..changed,
                    &delay,
                );
                self.at_ms += if self.space.has_learners { learner_ms } else { 0 };
            }
            Round::QuickChanges => {
                let (crash, first) = (
                    self.hardest_crash().unwrap_or_default().to_owned(),
                    self.faults.len(),
                );
                let crashed = changed + rng.random_range(2 * BATCH_MS..3 * BATCH_MS);
                self.add(
                    rng,
                    "slow-fsync",
                    "follower",
                    began..crashed,
                    &[("ms", Value::Whole(BATCH_MS.cast_signed()))],
                );
                self.add(rng, "demote", "follower", changed..changed + 1, &[]);
                self.add(
                    rng,
                    "partition",
                    "follower",
                    changed + BATCH_MS..end.max(crashed + RESTART_MS),
                    &[],
                );
                self.add(rng, &crash, "follower", crashed..crashed + 1, &[]);
                // The same seed picks the same follower.
                let seed = rng.random::<u32>().into();
                self.faults[first..].iter_mut().for_each(|it| it.seed = seed);
                self.at_ms = self.at_ms.max(crashed + RESTART_MS);
            }
            Round::LoseDemotion => {
                self.add(rng, "partition", "leader", began..end, &[]);
                self.add(rng, "demote", "leader", began + ASKED_AFTER_MS..end, &[]);
            }
        }
    }
}
