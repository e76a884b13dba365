//! The schedule of a guided run, which grows while the run goes on.
//!
//! The [`Guide`] reads the types of the messages that Maelstrom's nodes send, and recognises `moments` in them, such as a vote. Servers
//! report such moments themselves, to a [`ServerGuide`]. The run's [`Tactic`] says what to do at each, such as restarting the voter. A
//! new cut mostly ends the one before, so that the cluster can go on and has something to lose again. The guide knows its faults by
//! name, and uses only those that were asked for.

mod moments;
mod servers;
mod tactics;

use std::collections::BTreeSet;

use rand::RngExt as _;
use rand::seq::{IndexedRandom as _, SliceRandom as _};

use self::moments::Moments;
pub use self::moments::{Message, Moment};
pub use self::servers::ServerGuide;
pub use self::tactics::{Move, Moves, Tactic};
use crate::faults::{PlannedFault, SEED_SPARE_BITS};
use crate::possible_fault::ONE_REQUEST;
use crate::settings::{Settings, Value};
use crate::{Random, random};

/// The faults that are drawn only if they are asked for.
pub const ON_REQUEST: [&str; 6] = [
    "partition",
    "pause",
    "kill",
    "duplicate",
    "clock-skew",
    "clock-jump",
];
/// The faults that also come with `partition`: any protocol that survives partitions must survive these.
pub const WITH_PARTITION: [&str; 4] = ["delay", "loss", "reorder", "hold"];
/// The faults that restart a node. The first that was asked for is used.
pub(crate) const CRASHES: [&str; 2] = ["kill", "power-cut"];
/// The faults that the guide may [heal](Change::Heal) before their time.
pub const HEALED_EARLY: [&str; 3] = ["partition", "hold", "pause"];

/// Faults are healed in the millisecond after their moment, and begin in the next. So what was held back arrives before the next cut.
const HEALED_AFTER_MS: u64 = 1;
const INJECTED_AFTER_MS: u64 = 2;
/// With this latency, a fault still meets the messages that it follows.
pub const LATENCY_MS: u64 = 3;

/// The time until the first success counts as the election timeout, within these bounds. Faults begin after the longest in any case.
const ELECTION_MS: (u64, u64) = (200, 3_000);
/// A node that has not sent a type for this percentage of the election timeout has stopped: heartbeats come more often.
const LATELY_PERCENT: u64 = 70;
/// How long a restarted node stays down: about a round trip, so that it sometimes misses the next message.
const DOWN_MS: std::ops::RangeInclusive<u64> = 1..=12;
/// The share of isolations in which the node is also paused, and the share in which its clock goes wrong.
const ACCOMPANIED_PERCENT: u32 = 20;

/// How long after a cut its leader is asked to change the members. The cut is in force by then, and the leader has not noticed it.
pub(crate) const ASKED_AFTER_MS: u64 = 50;

/// The faults that last for a whole run: each with the percentage of runs that have it, and of the messages that it hits.
const UNRELIABLE: [(&str, u32, i64); 4] = [
    ("loss", 20, 10),
    ("reorder", 33, 15),
    ("duplicate", 50, 20),
    ("delay", 10, 0),
];

/// What the guide wants done.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Change {
    /// Its time is still to come.
    Inject(PlannedFault),
    /// The fault with this id ends at this millisecond.
    Heal(u64, u64),
}

/// A cut or a pause that is in force.
#[derive(Debug)]
struct InForce {
    id: u64,
    from_ms: u64,
    until_ms: u64,
    /// Whether every node keeps a majority.
    is_partial: bool,
}

/// Draws faults after the messages of nodes.
#[derive(Debug)]
pub struct Guide {
    random: Random,
    tactic: &'static Tactic,
    nodes: Vec<String>,
    /// The names of the faults that it may use.
    allowed: BTreeSet<String>,
    load_ms: u64,
    /// For how many election timeouts a cut lasts at most. It lasts at least half as long, unless another replaces it.
    cut_elections: u64,
    /// Whether partial cuts and others stay in force side by side.
    overlaps: bool,
    /// How many successes a leader has before its service is disturbed.
    patience: u32,

    moments: Moments,
    now_ms: u64,
    /// Known from the first success on.
    election_ms: Option<u64>,
    /// Since the last move or change of leader.
    successes: u32,
    /// Until then a leader that goes on serving is left alone, so that the last fault has time to cause an election.
    quiet_until_ms: u64,
    in_force: Vec<InForce>,
    /// For servers, the faults that have not ended. In virtual time they end when they are due to.
    under_way: Option<Vec<PlannedFault>>,
    next_id: u64,
    changes: Vec<Change>,
}

impl Guide {
    /// For a load of `load_ms` milliseconds on these nodes, and the faults of these names.
    pub fn new(seed: u64, nodes: Vec<String>, mut allowed: BTreeSet<String>, load_ms: u64) -> Guide {
        allowed.retain(|it| ON_REQUEST.contains(&it.as_str()) || WITH_PARTITION.contains(&it.as_str()));
        if allowed.contains("partition") {
            allowed.extend(WITH_PARTITION.map(str::to_owned));
        }
        let mut random = random(seed, "guided faults");
        Guide {
            tactic: Tactic::of(seed),
            nodes,
            allowed,
            load_ms,
            cut_elections: if random.random() { 3 } else { 6 },
            overlaps: random.random(),
            patience: if random.random() { 1 } else { 3 },
            random,
            moments: Moments::default(),
            now_ms: 0,
            election_ms: None,
            successes: 0,
            quiet_until_ms: 0,
            in_force: Vec::new(),
            under_way: None,
            next_id: 0,
            changes: Vec::new(),
        }
    }

    /// A node has sent these messages at once, in this millisecond of the load.
    pub fn after(&mut self, node: usize, step: &[Message<'_>], now_ms: u64) -> Vec<Change> {
        self.now_ms = now_ms;
        if self.election_ms.is_none() && (now_ms >= ELECTION_MS.1 || step.iter().any(|it| it.is_success)) {
            let election_ms = now_ms.clamp(ELECTION_MS.0, ELECTION_MS.1);
            self.election_ms = Some(election_ms);
            // The first leader gets something done, so that there is something to lose.
            self.quiet_until_ms = now_ms + election_ms;
            self.make_network_unreliable(election_ms);
        }
        let lately_ms = self.election_ms.unwrap_or(ELECTION_MS.0) * LATELY_PERCENT / 100;
        for (moment, subject) in self.moments.of_step(node, step, now_ms, lately_ms) {
            if let Some(election_ms) = self.election_ms {
                self.react(moment, node, subject, election_ms);
            }
        }
        std::mem::take(&mut self.changes)
    }

    fn react(&mut self, moment: Moment, node: usize, subject: usize, election_ms: u64) {
        let Some(chosen) = self.choose(moment) else {
            return;
        };
        (self.successes, self.quiet_until_ms) = (0, self.now_ms + 2 * election_ms);
        // A follower may have told the client, but it is the leader that has something to forget.
        let is_success = matches!(moment, Moment::FirstSuccess | Moment::Service);
        self.make(
            chosen,
            if is_success { subject } else { node },
            subject,
            election_ms,
        );
    }

    fn choose(&mut self, moment: Moment) -> Option<Move> {
        match moment {
            Moment::Leadership => (self.successes, self.quiet_until_ms) = (0, 0),
            Moment::FirstSuccess | Moment::Service => self.successes += 1,
            _ => {}
        }
        let is_due = self.successes >= self.patience && self.now_ms >= self.quiet_until_ms;
        if moment == Moment::Service && !(is_due && self.random.random()) {
            return None;
        }
        let moves = self.tactic.moves(moment);
        let (chosen, _) = moves
            .choose_weighted(&mut self.random, |&(_, weight)| weight)
            .ok()?;
        Some(*chosen).filter(|&chosen| chosen != Move::Nothing)
    }

    fn make(&mut self, chosen: Move, sender: usize, subject: usize, election_ms: u64) {
        match chosen {
            Move::Nothing => {}
            Move::Heal => self.heal(|_| true),
            // Without kills, a cut has to cause the next election.
            Move::Restart | Move::RestartAll if self.crash().is_none() && sender == subject => {
                self.cut(Move::Isolate, subject, election_ms);
            }
            Move::Restart => self.restart(sender),
            Move::RestartAll if self.under_way.is_some() => self.crash_for("all".into(), 1),
            Move::RestartAll => (0..self.nodes.len()).for_each(|node| self.restart(node)),
            Move::RestartAndIsolate => {
                self.restart(sender);
                self.cut(Move::Isolate, subject, election_ms);
            }
            Move::Fade => {
                self.cut(Move::Deafen, subject, election_ms);
                // The second cut is made as if later, and must not end the first.
                let (now_ms, first) = (self.now_ms, std::mem::take(&mut self.in_force));
                self.now_ms += election_ms / 2;
                self.cut(Move::Mute, subject, election_ms);
                self.now_ms = now_ms;
                self.in_force.extend(first);
            }
            Move::Replace => self.replace(subject, election_ms, Settings::default()),
            Move::IsolateAndRemove => {
                self.cut(Move::Isolate, subject, election_ms);
                let once = [(ONE_REQUEST.0, Value::Text(ONE_REQUEST.1.into()))];
                self.now_ms += ASKED_AFTER_MS;
                self.replace(subject, election_ms, once.into_iter().collect());
                self.now_ms -= ASKED_AFTER_MS;
            }
            cut => self.cut(cut, subject, election_ms),
        }
    }

    fn restart(&mut self, node: usize) {
        let for_ms = self.random.random_range(DOWN_MS);
        self.crash_for(self.nodes[node].clone(), for_ms);
    }

    fn crash(&self) -> Option<&'static str> {
        CRASHES.into_iter().find(|it| self.allowed.contains(*it))
    }

    fn crash_for(&mut self, shape: String, for_ms: u64) {
        if let Some(fault) = self.crash() {
            self.inject(fault, shape, for_ms, Settings::default());
        }
    }

    /// Removes one of the leader's followers, and adds it again.
    fn replace(&mut self, leader: usize, for_ms: u64, settings: Settings) {
        let followers = Vec::from_iter((0..self.nodes.len()).filter(|&it| it != leader));
        if let Some(&node) = followers.choose(&mut self.random) {
            self.inject("membership", self.nodes[node].clone(), for_ms, settings);
        }
    }

    fn cut(&mut self, cut: Move, subject: usize, election_ms: u64) {
        let (is_partial, overlaps) = (cut == Move::CutSome, self.overlaps);
        self.heal(|other| !overlaps || other.is_partial == is_partial);
        let longest = election_ms * self.cut_elections;
        let (for_ms, name) = (
            self.random.random_range(longest / 2..=longest),
            self.nodes[subject].clone(),
        );
        let fault = match self.chance(self.tactic.held_percent) && self.allowed.contains("hold") {
            true => "hold",
            false => "partition",
        };
        let links = self.links(cut, subject);
        let is_cut = links.is_some_and(|links| self.impose(fault, links, for_ms, is_partial));
        let is_accompanied =
            |guide: &mut Guide| !is_cut || cut == Move::Isolate && guide.chance(ACCOMPANIED_PERCENT);
        // It wakes while it is still alone, and may believe that it leads.
        let is_paused =
            is_accompanied(self) && self.impose("pause", name.clone(), for_ms * 2 / 3, is_partial);
        if is_accompanied(self) {
            for fault in ["clock-skew", "clock-jump"] {
                self.inject(fault, name.clone(), for_ms, Settings::default());
            }
        }
        if !is_cut && !is_paused {
            self.crash_for(name, for_ms / 2);
        }
    }

    /// The shape of a cut. `None` if the node has no peers.
    fn links(&mut self, cut: Move, subject: usize) -> Option<String> {
        let mut peers = Vec::from_iter(self.nodes.iter().map(String::as_str));
        let mut near = vec![peers.remove(subject)];
        peers.shuffle(&mut self.random);
        let minority = peers.len() / 2;
        match cut {
            Move::CutSome => peers.truncate(minority.max(1)),
            Move::Minority => near.extend(peers.drain(..minority.saturating_sub(1))),
            _ => {}
        }
        near.sort_unstable();
        peers.sort_unstable();
        let (near, far) = (near.join("+"), peers.join("+"));
        (!peers.is_empty()).then(|| match cut {
            // The plan of servers can then name it by its event.
            Move::Isolate if self.under_way.is_some() => near,
            Move::Mute => format!("{near}>{far}"),
            Move::Deafen => format!("{far}>{near}"),
            _ => format!("{near}<>{far}"),
        })
    }

    fn make_network_unreliable(&mut self, election_ms: u64) {
        for (fault, runs, percent) in UNRELIABLE {
            // From too little to cause an election, to enough for two.
            let late_ms = self
                .random
                .random_range(election_ms / 10..2 * election_ms)
                .cast_signed();
            // Enough for nodes to stand for election at the same time.
            let slow_ms = election_ms.cast_signed() / 10;
            let settings: &[_] = match fault {
                "delay" => &[("delay_ms", slow_ms), ("jitter_ms", slow_ms)],
                "reorder" => &[("percent", percent), ("by_ms", late_ms)],
                _ => &[("percent", percent)],
            };
            let settings = settings
                .iter()
                .map(|&(name, number)| (name, Value::Whole(number)));
            if self.chance(runs) {
                self.inject(fault, "all".into(), self.load_ms, settings.collect());
            }
        }
    }

    fn chance(&mut self, percent: u32) -> bool {
        self.random.random_ratio(percent, 100)
    }

    /// Injects a fault that a later move may heal. Returns whether it could.
    fn impose(&mut self, fault: &str, shape: String, for_ms: u64, is_partial: bool) -> bool {
        let from_ms = self.now_ms + INJECTED_AFTER_MS;
        let id = self.inject(fault, shape, for_ms, Settings::default());
        self.in_force.extend(id.map(|id| InForce {
            id,
            from_ms,
            until_ms: (from_ms + for_ms).min(self.load_ms),
            is_partial,
        }));
        id.is_some()
    }

    fn heal(&mut self, is_meant: impl Fn(&InForce) -> bool) {
        for fault in self.in_force.extract_if(.., |fault| is_meant(fault)) {
            let at_ms = (self.now_ms + HEALED_AFTER_MS).max(fault.from_ms + 1);
            if at_ms < fault.until_ms {
                self.changes.push(Change::Heal(fault.id, at_ms));
            }
        }
    }

    /// Returns the fault's id. `None` if it was not asked for, must not overlap the one before, or the load ends first.
    fn inject(&mut self, fault: &str, shape: String, for_ms: u64, settings: Settings) -> Option<u64> {
        let (id, at_ms) = (self.next_id, self.now_ms + INJECTED_AFTER_MS);
        let must_wait = self
            .under_way
            .iter()
            .flatten()
            .any(|it| servers::conflict((fault, &shape), it));
        if !self.allowed.contains(fault) || must_wait || at_ms >= self.load_ms {
            return None;
        }
        self.next_id += 1;
        let planned = PlannedFault {
            id,
            at_ms,
            for_ms: for_ms.min(self.load_ms - at_ms),
            fault: fault.to_owned(),
            shape,
            required: false,
            when: None,
            seed: self.random.random_range(0..1 << (u64::BITS - SEED_SPARE_BITS)),
            settings,
        };
        self.under_way.iter_mut().for_each(|it| it.push(planned.clone()));
        self.changes.push(Change::Inject(planned));
        Some(id)
    }
}
