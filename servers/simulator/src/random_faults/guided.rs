//! Draws the faults of a guided run: right after a step, and mostly at the node that took it.
//!
//! So faults hit while a vote, an append or a snapshot is under way. A cluster that makes no progress takes
//! few steps, and thus gets time to recover. Only the node's [`Status`] is used, so this works for any
//! protocol.
//!
//! Runs are independent of each other, because sharing states or settings between them found bugs no sooner.

use partita_protocols::{NodeId, Random, Role, Status};
use rand::RngExt;
use rand::seq::IndexedRandom;

use super::membership::{self, Timing};
use super::optional::OptionalFault;
use super::{ClusterView, held, speed_percent, split};
use crate::event_queue::{MILLISECOND, Time};
use crate::schedule::{Entry, Fault};

/// The kinds of faults to draw from. *The node* is the target.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Kind {
    /// The node crashes and restarts at once, while messages to its previous incarnation are in flight.
    Restart,
    RestartMajority,
    RestartAll,
    Crash,
    TornWrite,
    Rot,
    SlowDisk,
    Pause,
    Isolate,
    /// The node and perhaps some others are cut off.
    Split,
    /// A minority without the node is cut off.
    SplitOthers,
    OneWay,
    Bridge,
    /// Some peers do not get what the node has just sent.
    LoseSent,
    Storm,
    /// The leader is cut off and paused, and wakes up still alone.
    PausedLeader,
    /// The leader is cut off and its clock stands still, so it goes on serving.
    TimelessLeader,
    Clock,
    ClockJump,
    Members,
    Transfer,
    Snapshot,
    /// The node crashes in its next write, and so between two of them.
    CrashInWrite,
    Stop,
    /// The node is cut off, and its messages arrive afterwards.
    Hold,
    /// The answers to the leader are held back, and soon nobody hears it.
    FadingLeader,
    SlowClock,
    Roles,
    /// The node is away while the others take snapshots, and perhaps while the clients then rest.
    Laggard,
    Rest,
    /// The node returns from a cut to a slow disk, and is stopped or killed while it stores what it has missed.
    BadComeback,
    /// The leader is asked, perhaps several times, to hand over to a node that it can't reach.
    VainTransfer,
    /// The leader is cut off, and later gets its last messages again.
    EchoingLeader,
    /// One that only some hosts have, by its position among the run's.
    Optional(usize),
}

/// The kinds and their weights. Each run leaves out about a tenth of them.
const KINDS: [(Kind, usize); 22] = [
    (Kind::Restart, 3),
    (Kind::RestartMajority, 3),
    (Kind::RestartAll, 3),
    (Kind::Crash, 1),
    (Kind::TornWrite, 1),
    (Kind::Rot, 1),
    (Kind::SlowDisk, 1),
    (Kind::Pause, 1),
    (Kind::Isolate, 3),
    (Kind::Split, 2),
    (Kind::SplitOthers, 1),
    (Kind::OneWay, 1),
    (Kind::Bridge, 1),
    (Kind::LoseSent, 1),
    (Kind::Storm, 1),
    (Kind::PausedLeader, 2),
    (Kind::TimelessLeader, 2),
    (Kind::Clock, 1),
    (Kind::ClockJump, 1),
    (Kind::Members, 3),
    (Kind::Transfer, 1),
    (Kind::Snapshot, 1),
];

/// The kinds and their weights for a user's host. Each run leaves out half of them.
const HOST_KINDS: [(Kind, usize); 28] = [
    (Kind::Restart, 3),
    (Kind::RestartMajority, 2),
    (Kind::RestartAll, 2),
    (Kind::Crash, 1),
    (Kind::CrashInWrite, 4),
    (Kind::Stop, 2),
    (Kind::SlowDisk, 2),
    (Kind::Pause, 1),
    (Kind::Isolate, 4),
    (Kind::Split, 2),
    (Kind::SplitOthers, 1),
    (Kind::OneWay, 1),
    (Kind::Bridge, 1),
    (Kind::LoseSent, 1),
    (Kind::Hold, 3),
    (Kind::FadingLeader, 2),
    (Kind::PausedLeader, 1),
    (Kind::TimelessLeader, 2),
    (Kind::SlowClock, 1),
    (Kind::ClockJump, 2),
    (Kind::Roles, 8),
    (Kind::Transfer, 4),
    (Kind::Snapshot, 2),
    (Kind::Laggard, 2),
    (Kind::Rest, 1),
    (Kind::BadComeback, 2),
    (Kind::VainTransfer, 2),
    (Kind::EchoingLeader, 2),
];
/// The kinds that come beside a tactic, since they don't spoil its sequence of cuts and restarts.
const BESIDE_TACTIC: [(Kind, usize); 4] = [
    (Kind::Snapshot, 2),
    (Kind::Transfer, 1),
    (Kind::Roles, 1),
    (Kind::SlowDisk, 1),
];
/// The weight of each optional fault that a run has kept.
const OPTIONAL_WEIGHT: usize = 3;
/// In place of [`STEPS`]: a host takes more steps for the same progress.
const HOST_STEPS: [u32; 4] = [30, 60, 120, 240];

/// The average number of ordinary steps between faults. Each run draws one of these.
const STEPS: [u32; 3] = [20, 35, 70];
/// The [weights](weight) of the steps in which a node commits, and in which it begins to lead.
const COMMITS: u32 = 12;
const LEADS: u32 = 8;
/// About as long as a message and a sync take.
const MOMENT: Time = 10 * MILLISECOND;

/// Watches steps, and draws faults after some of them.
#[derive(Debug)]
pub(crate) struct GuidedFaults {
    random: Random,
    kinds: Vec<Kind>,
    optional: Vec<OptionalFault>,
    steps: u32,
    election: Time,
    clock_drift_percent: u32,
    /// The node whose step triggered the next fault.
    target: Option<NodeId>,
    /// Nothing is drawn before then, so that one fault has its effect before the next comes.
    quiet_until: Time,
}

impl GuidedFaults {
    pub(crate) fn new(mut random: Random, election: Time, clock_drift_percent: u32) -> GuidedFaults {
        let kinds = some_of(&KINDS, 0.9, &mut random);
        let steps = STEPS[random.random_range(0..STEPS.len())];
        GuidedFaults::of(kinds, steps, random, election, clock_drift_percent)
    }

    /// For a user's host, whose run may also follow a tactic.
    pub(crate) fn for_host(mut random: Random, election: Time, drift_percent: u32, has_tactic: bool) -> Self {
        let steps = HOST_STEPS[random.random_range(0..HOST_STEPS.len())];
        let (kinds, steps) = match has_tactic {
            true => (some_of(&BESIDE_TACTIC, 0.4, &mut random), 3 * steps),
            false => (some_of(&HOST_KINDS, 0.5, &mut random), steps),
        };
        GuidedFaults::of(kinds, steps, random, election, drift_percent)
    }

    /// Also draws about half of these faults. `random` chooses them, so that a host without any keeps its seeds.
    pub(crate) fn with_optional(mut self, mut optional: Vec<OptionalFault>, mut random: Random) -> Self {
        optional.retain(|_| random.random());
        let kinds = (0..optional.len()).flat_map(|it| [Kind::Optional(it); OPTIONAL_WEIGHT]);
        self.kinds.extend(kinds);
        GuidedFaults { optional, ..self }
    }

    fn of(kinds: Vec<Kind>, steps: u32, random: Random, election: Time, clock_drift_percent: u32) -> Self {
        GuidedFaults {
            kinds,
            optional: Vec::new(),
            steps,
            random,
            election,
            clock_drift_percent,
            target: None,
            quiet_until: 0,
        }
    }

    /// A node has taken a step.
    pub(crate) fn see(&mut self, node: NodeId, before: &Status, after: &Status) {
        if self.random.random_ratio(weight(before, after), self.steps) {
            self.target.get_or_insert(node);
        }
    }

    /// Takes the target of a fault that is due now.
    pub(crate) fn take_target(&mut self, now: Time) -> Option<NodeId> {
        self.target.take().filter(|_| now >= self.quiet_until)
    }

    /// Draws faults for the target or the leader, which begin after now.
    pub(crate) fn draw(&mut self, view: &ClusterView, target: NodeId) -> Vec<Entry> {
        self.quiet_until = view.now + MOMENT;
        let (random, election) = (&mut self.random, self.election);
        let Some(&kind) = self.kinds.choose(random) else {
            return Vec::new();
        };
        let at_leader = matches!(
            kind,
            Kind::PausedLeader | Kind::TimelessLeader | Kind::FadingLeader | Kind::EchoingLeader
        ) || random.random_bool(0.3);
        let node = view.leader.filter(|_| at_leader).unwrap_or(target);
        let mut nodes = view.shuffled_after(node, random);
        // Sometimes the step's messages and writes get a little further first.
        let is_late = kind != Kind::LoseSent && random.random_bool(0.3);
        let late = if is_late {
            random.random_range(0..MOMENT * 6 / 10)
        } else {
            0
        };
        let at_us = view.now + 1 + late;
        let entry = |fault, for_us| Entry { at_us, fault, for_us };
        let lasting = election * 8 / 10..3 * election;
        let long = random.random_range(lasting.clone());
        let short = random.random_range(1..MOMENT);
        let (all, half) = (nodes.len(), nodes.len() / 2);
        let minority = random.random_range(1..=(all - half - 1).max(1));
        let milliseconds = |time: Time| (time / MILLISECOND).cast_signed();
        // Long enough for the others to elect a leader, and to write.
        let deposed = long + 2 * election;
        let timing = Timing {
            apart: election,
            cut_within: MOMENT * 3 / 2,
            cut_for: lasting,
        };
        let (fault, for_us) = match kind {
            Kind::Restart => (Fault::Crash(vec![node]), short),
            Kind::RestartMajority => {
                nodes.truncate(random.random_range(half + 1..=all));
                (Fault::Crash(nodes), short)
            }
            Kind::RestartAll => (Fault::Crash(nodes), short),
            Kind::Crash => (Fault::Crash(vec![node]), long),
            Kind::TornWrite => (Fault::TornWrite(node), MOMENT + short),
            Kind::Rot => (Fault::Rot(node), short),
            Kind::SlowDisk => (Fault::SlowDisk(node), long),
            Kind::Pause => (Fault::Pause(node), long),
            Kind::Isolate => (split(&nodes, 1, false), long),
            Kind::Split => (split(&nodes, random.random_range(1..=all - half), false), long),
            Kind::SplitOthers => {
                nodes.rotate_left(1);
                (split(&nodes, minority, false), long)
            }
            Kind::OneWay if random.random_bool(0.5) => (split(&nodes, minority, true), long),
            Kind::OneWay => {
                nodes.rotate_left(minority);
                (split(&nodes, all - minority, true), long)
            }
            Kind::Bridge => (split(&nodes[..all - 1], half, false), long),
            Kind::LoseSent => {
                nodes.truncate(random.random_range(2..=all.max(2)));
                (split(&nodes, 1, true), 2 * MILLISECOND + short)
            }
            Kind::Storm => (Fault::Storm, long),
            Kind::PausedLeader => {
                let pause = entry(Fault::Pause(node), deposed - election);
                return vec![entry(split(&nodes, 1, false), deposed), pause];
            }
            Kind::TimelessLeader => {
                let by_ms = -milliseconds(deposed);
                let jump = entry(Fault::ClockJump { node, by_ms }, 0);
                return vec![entry(split(&nodes, 1, false), deposed), jump];
            }
            Kind::Clock => {
                let percent = speed_percent(random, self.clock_drift_percent);
                (Fault::Clock { node, percent }, long)
            }
            Kind::ClockJump => {
                let by_ms = milliseconds(long) * if random.random_bool(0.7) { 1 } else { -1 };
                (Fault::ClockJump { node, by_ms }, 0)
            }
            Kind::Members => return membership::change(random, view, timing),
            Kind::Roles => return membership::change_roles(random, view, timing),
            Kind::Optional(at) => return self.optional[at].draw(random, view, &nodes, timing),
            Kind::Transfer => (Fault::Transfer(view.members.choose(random).copied()), 0),
            Kind::Snapshot => (Fault::Snapshot(node), 0),
            Kind::CrashInWrite if random.random_bool(0.7) => (Fault::CrashAtSync(node), MOMENT + short),
            Kind::CrashInWrite => (Fault::CrashAtSync(node), long),
            Kind::Stop => (Fault::Stop(node), 2 * MOMENT + long / 2),
            Kind::Hold => match random.random_range(0..3) {
                0 => (held(split(&nodes, 1, false)), long),
                1 => (held(split(&nodes, 1, true)), long),
                _ => {
                    nodes.rotate_left(1);
                    (held(split(&nodes, all - 1, true)), long)
                }
            },
            Kind::FadingLeader => {
                let mute = Entry {
                    at_us: at_us + random.random_range(1..election / 2),
                    ..entry(split(&nodes, 1, true), deposed + election)
                };
                nodes.rotate_left(1);
                return vec![entry(held(split(&nodes, all - 1, true)), deposed), mute];
            }
            Kind::SlowClock => {
                let percent = random.random_range(10..70);
                (Fault::Clock { node, percent }, deposed)
            }
            Kind::Laggard => {
                let away = nodes
                    .iter()
                    .copied()
                    .find(|&it| Some(it) != view.leader)
                    .unwrap_or(node);
                let others = Vec::from_iter(nodes.iter().copied().filter(|&it| it != away));
                let then = |fault, for_us| Entry {
                    at_us: at_us + long - 2 * MOMENT,
                    ..entry(fault, for_us)
                };
                let mut entries = Vec::from_iter(others.iter().map(|&it| then(Fault::Snapshot(it), 0)));
                entries.extend(random.random_bool(0.3).then(|| then(Fault::Rest, deposed)));
                entries.push(entry(split(&[&[away], &others[..]].concat(), 1, false), long));
                return entries;
            }
            Kind::Rest => (Fault::Rest, deposed),
            Kind::BadComeback => {
                let after = |delay, fault, for_us| Entry {
                    at_us: at_us + deposed + delay,
                    ..entry(fault, for_us)
                };
                let end = match random.random() {
                    true => Fault::Stop(node),
                    false => Fault::Crash(vec![node]),
                };
                return vec![
                    entry(split(&nodes, 1, false), deposed),
                    after(0, Fault::SlowDisk(node), election),
                    after(random.random_range(MOMENT..election), end, long),
                ];
            }
            Kind::EchoingLeader => {
                let echo = Entry {
                    at_us: at_us + random.random_range(election / 2..deposed),
                    ..entry(Fault::Echo(node), 0)
                };
                return vec![entry(split(&nodes, 1, false), deposed), echo];
            }
            Kind::VainTransfer => {
                let followers = Vec::from_iter(view.members.iter().filter(|&&it| Some(it) != view.leader));
                let (Some(leader), Some(&&away)) = (view.leader, followers.choose(random)) else {
                    return Vec::new();
                };
                let mut entries = vec![entry(split(&[away, leader], 1, false), deposed)];
                for _ in 0..random.random_range(1..=3) {
                    entries.push(Entry {
                        at_us: at_us + random.random_range(1..deposed),
                        ..entry(Fault::Transfer(Some(away)), 0)
                    });
                }
                return entries;
            }
        };
        vec![entry(fault, for_us)]
    }
}

/// Keeps each kind with this probability, as often as its weight says.
fn some_of(kinds: &[(Kind, usize)], share: f64, random: &mut Random) -> Vec<Kind> {
    let chosen = kinds.iter().filter(|_| random.random_bool(share));
    chosen
        .flat_map(|&(kind, weight)| std::iter::repeat_n(kind, weight))
        .collect()
}

/// How much likelier a fault is after this step than after an ordinary one. A node that has just become leader, or has just
/// committed, knows something that no other node does yet.
fn weight(before: &Status, after: &Status) -> u32 {
    match (before.role, after.role) {
        (Role::Leader, Role::Leader) if after.commit > before.commit => COMMITS,
        (Role::Leader, _) => 1,
        (_, Role::Leader) => LEADS,
        _ => 1,
    }
}
