//! What a guided run does at each [`Moment`].
//!
//! A rare bug needs three or four faults in a row, each at the right step. If every fault were possible at every step, nearly all runs
//! would spoil such a sequence halfway. So each run keeps to one tactic, which has only the few moves that serve one kind of trouble.

use rand::RngExt as _;

use self::Move::{
    CutSome, Deafen, Fade, Heal, Isolate, IsolateAndRemove, Minority, Mute, Nothing, Replace, Restart,
    RestartAll, RestartAndIsolate,
};
use super::moments::Moment;
use crate::Random;

/// What is done about a moment. A cut also hits the messages that have made the moment, since they are still on their way.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Move {
    /// The moment passes.
    Nothing,
    /// The subject is cut off from all others.
    Isolate,
    /// Nobody hears the subject.
    Mute,
    /// The subject hears nobody.
    Deafen,
    /// The subject hears nobody, and soon nobody hears it. So many answers to it are under way when it is cut off.
    Fade,
    /// The subject is cut off from some, and keeps a bare majority. The others keep theirs too.
    CutSome,
    /// The subject is cut off together with the largest minority.
    Minority,
    /// The sender is killed and started again at once. What it has sent arrives.
    Restart,
    /// The sender is restarted, and the subject is cut off.
    RestartAndIsolate,
    /// All nodes are restarted.
    RestartAll,
    /// A follower is removed from the members, and added again.
    Replace,
    /// The subject is cut off, and asked once to remove a follower. Its successor overwrites that entry.
    IsolateAndRemove,
    /// All cuts end.
    Heal,
}

/// Moves with their weights.
pub type Moves = &'static [(Move, u32)];

/// For each moment, the moves of which one is drawn.
#[derive(Debug)]
pub struct Tactic {
    /// The size of the cluster in which it works best.
    pub nodes: usize,
    /// A client waits for its answer, so it takes many to fill the log of a leader that is cut off.
    pub clients_per_node: usize,
    /// The share of cuts that hold messages back, and don't lose them.
    pub held_percent: u32,
    candidacy: Moves,
    vote: Moves,
    leadership: Moves,
    acknowledgement: Moves,
    first_success: Moves,
    service: Moves,
    comeback: Moves,
    reconfiguration: Moves,
}

impl Tactic {
    /// Consecutive seeds take turns.
    pub fn of(seed: u64) -> &'static Tactic {
        TURNS[(seed % TURNS.len() as u64) as usize]
    }

    /// The tactic of a seed, for nodes that report their moments and may change their members. Consecutive seeds take turns.
    pub fn for_servers(seed: u64) -> &'static Tactic {
        SERVER_TURNS[(seed % SERVER_TURNS.len() as u64) as usize]
    }

    /// The tactic of this turn of a hunt on servers, and a seed that gives it.
    pub(crate) fn of_turn(rng: &mut Random, turn: u64, changes_members: bool) -> (u64, &'static Tactic) {
        let count = SERVER_TURNS.len() as u64;
        let possible = (0..count).filter(|&it| changes_members || !Tactic::for_servers(it).changes_members());
        let possible = Vec::from_iter(possible);
        let seed = u64::from(rng.random::<u32>()) / count * count + possible[turn as usize % possible.len()];
        (seed, Tactic::for_servers(seed))
    }

    fn changes_members(&self) -> bool {
        self.service.iter().any(|it| it.0 == Replace)
    }

    /// The faults that only some tactics use.
    pub(crate) fn further_faults(&self) -> impl Iterator<Item = &'static str> {
        let all = [
            (self.held_percent > 0, "hold"),
            (self.changes_members(), "membership"),
        ];
        all.into_iter()
            .filter_map(|(is_used, name)| is_used.then_some(name))
    }

    /// What may be done at this moment.
    pub fn moves(&self, moment: Moment) -> Moves {
        match moment {
            Moment::Candidacy => self.candidacy,
            Moment::Vote => self.vote,
            Moment::Leadership => self.leadership,
            Moment::Acknowledgement => self.acknowledgement,
            Moment::FirstSuccess => self.first_success,
            Moment::Service => self.service,
            Moment::Comeback => self.comeback,
            Moment::Reconfiguration => self.reconfiguration,
        }
    }
}

/// The two whose bugs take longest have two turns.
const TURNS: [&Tactic; 10] = [
    &RIVALS,
    &LATE_ANSWERS,
    &SHORT_REIGNS,
    &RESTARTS,
    &ANYTHING,
    &SPLIT_VOTES,
    &RIVALS,
    &LATE_ANSWERS,
    &MINORITY_REIGNS,
    &FADING_LEADERS,
];

/// A hunt on servers has far fewer runs, so no tactic has two turns.
const SERVER_TURNS: [&Tactic; 9] = [
    &RIVALS,
    &SHORT_REIGNS,
    &RESTARTS,
    &LATE_ANSWERS,
    &CHANGING_MEMBERS,
    &SPLIT_VOTES,
    &ANYTHING,
    &MINORITY_REIGNS,
    &FADING_LEADERS,
];

const PLAIN: Tactic = Tactic {
    nodes: 3,
    clients_per_node: 3,
    held_percent: 0,
    candidacy: &[(Nothing, 1)],
    vote: &[(Nothing, 1)],
    leadership: &[(Nothing, 1)],
    acknowledgement: &[(Nothing, 1)],
    first_success: &[(Nothing, 1)],
    service: &[(Isolate, 1)],
    comeback: &[(Nothing, 1)],
    reconfiguration: &[(Nothing, 1)],
};

/// Two candidates that don't hear of each other ask the same voter, which restarts in between. It finds a vote or a term that is
/// forgotten.
const RIVALS: Tactic = Tactic {
    candidacy: &[(CutSome, 2), (Nothing, 1)],
    vote: &[(Restart, 1), (RestartAndIsolate, 1), (Nothing, 2)],
    leadership: &[(Isolate, 1), (CutSome, 1), (Nothing, 3)],
    acknowledgement: &[(RestartAndIsolate, 1), (Nothing, 3)],
    service: &[(Restart, 1), (RestartAndIsolate, 1), (CutSome, 1), (Isolate, 1)],
    ..PLAIN
};

/// Answers arrive some elections after their question. It finds a stale vote that is counted.
const LATE_ANSWERS: Tactic = Tactic {
    held_percent: 100,
    candidacy: &[(Deafen, 1), (Nothing, 4)],
    vote: &[(Isolate, 1), (Mute, 1), (Nothing, 3)],
    acknowledgement: &[(Isolate, 1), (Nothing, 3)],
    first_success: &[(Isolate, 1), (Nothing, 2)],
    service: &[(Isolate, 1), (Restart, 1), (Mute, 1), (Deafen, 1)],
    ..PLAIN
};

/// Each leader is cut off as soon as it has achieved anything, so that logs differ in entries of several terms, as in figure 8 of the
/// paper on Raft.
const SHORT_REIGNS: Tactic = Tactic {
    held_percent: 10,
    leadership: &[(Isolate, 2), (CutSome, 1), (Minority, 1), (Nothing, 4)],
    acknowledgement: &[(Isolate, 1), (Mute, 1), (Nothing, 3)],
    first_success: &[(Isolate, 1), (Mute, 1)],
    service: &[(Isolate, 1), (CutSome, 1)],
    comeback: &[(Isolate, 1), (Nothing, 2)],
    ..PLAIN
};

/// Nodes restart when they have just promised something, or have just given up a part of their log. It finds what is stored too late.
const RESTARTS: Tactic = Tactic {
    clients_per_node: 8,
    leadership: &[(Isolate, 1), (Nothing, 3)],
    acknowledgement: &[(Restart, 1), (Heal, 1), (Nothing, 2)],
    first_success: &[(Isolate, 1), (Mute, 1), (RestartAll, 1), (Nothing, 2)],
    service: &[
        (Isolate, 1),
        (Mute, 1),
        (Restart, 1),
        (RestartAll, 1),
        (CutSome, 1),
    ],
    comeback: &[(Restart, 1), (RestartAndIsolate, 1), (Nothing, 1)],
    ..PLAIN
};

/// For the bugs that no other tactic has in mind.
const ANYTHING: Tactic = Tactic {
    held_percent: 40,
    candidacy: &[
        (Isolate, 1),
        (CutSome, 2),
        (Restart, 1),
        (Heal, 1),
        (Deafen, 1),
        (Nothing, 8),
    ],
    vote: &[
        (Isolate, 1),
        (Restart, 1),
        (RestartAndIsolate, 1),
        (Heal, 1),
        (Mute, 1),
        (Nothing, 7),
    ],
    leadership: &[
        (Isolate, 2),
        (CutSome, 1),
        (Heal, 1),
        (Mute, 1),
        (Minority, 1),
        (Nothing, 7),
    ],
    acknowledgement: &[
        (Isolate, 1),
        (Restart, 1),
        (RestartAndIsolate, 1),
        (Heal, 1),
        (Mute, 1),
        (Nothing, 7),
    ],
    first_success: &[
        (Isolate, 1),
        (Restart, 1),
        (Heal, 1),
        (Mute, 1),
        (RestartAll, 1),
        (Nothing, 5),
    ],
    service: &[
        (Isolate, 2),
        (CutSome, 1),
        (Restart, 1),
        (RestartAndIsolate, 1),
        (Mute, 1),
        (Minority, 1),
        (Deafen, 1),
        (RestartAll, 1),
    ],
    comeback: &[(Isolate, 1), (Restart, 1), (Nothing, 3)],
    ..PLAIN
};

/// Five nodes with majorities that overlap in one. It finds votes that are counted twice, or kept from an earlier election.
const SPLIT_VOTES: Tactic = Tactic {
    nodes: 5,
    held_percent: 30,
    candidacy: &[(CutSome, 1), (Nothing, 1)],
    vote: &[(Heal, 1), (Nothing, 3)],
    leadership: &[(CutSome, 1), (Minority, 1), (Nothing, 2)],
    first_success: &[(Isolate, 1), (Minority, 1), (Nothing, 1)],
    service: &[(CutSome, 2), (Minority, 1), (Isolate, 1)],
    ..PLAIN
};

/// Each leader keeps one follower, whose entries are overwritten later. It finds a leader that relies on what it knew in an earlier
/// term.
const MINORITY_REIGNS: Tactic = Tactic {
    nodes: 5,
    clients_per_node: 8,
    acknowledgement: &[(Minority, 1), (Nothing, 2)],
    first_success: &[(Minority, 1), (Isolate, 1)],
    service: &[(Minority, 2), (Fade, 1)],
    ..PLAIN
};

/// A leader that was deposed long ago gets the answers to its last messages. It finds a read that relies on an old confirmation.
const FADING_LEADERS: Tactic = Tactic {
    clients_per_node: 8,
    held_percent: 100,
    first_success: &[(Fade, 1), (Nothing, 1)],
    service: &[(Fade, 1)],
    ..PLAIN
};

/// Changes of members are lost, or known to only some nodes when the leader changes. It finds a configuration that stays in use after
/// its entry is gone, and one that a restart forgets.
const CHANGING_MEMBERS: Tactic = Tactic {
    nodes: 5,
    service: &[(Replace, 2), (IsolateAndRemove, 1)],
    reconfiguration: &[(Isolate, 1), (Restart, 1), (Nothing, 4)],
    comeback: &[(Restart, 1), (Nothing, 2)],
    ..PLAIN
};
