//! The moments for which a fault can wait: those within another fault, and the events that nodes report. An election, a snapshot or a
//! change of members takes as long as it takes, so no planned time would meet them.

use crate::settings::Settings;

/// Each is about one node, which the shape `again` then hits.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Milestone {
    /// The cut of a node that should need a snapshot is about to end.
    CatchingUp,
    /// The node that was catching up has installed a snapshot. If it can't tell, it has caught up.
    CaughtUp,
    /// A node was removed. Unless it is to run on, it has lost its data.
    MemberRemoved,
    /// The cluster is about to be asked to add it.
    MemberJoining,
    /// The node was added without a vote.
    LearnerAdded,
    /// The node was added with a vote, or promoted.
    MemberAdded,
    /// A node that was crashed or stopped runs again.
    Restarted,
    /// A node stands for election. This and the following ones are events.
    Candidate,
    /// The node has voted for another.
    Voted,
    /// The node has become the leader.
    Elected,
    /// The node has given up the end of its log.
    Truncated,
    /// The node has begun to use other members.
    Reconfigured,
}

impl Milestone {
    /// Its name among the settings of a fault.
    pub const SETTING: &str = "milestone";
    /// A load whose faults wait for other faults lasts at most so many times its time limit.
    pub const LOAD_TIMES: u64 = 4;
    /// The names of all, in their order.
    pub const NAMES: [&str; 12] = [
        "catching-up",
        "caught-up",
        "member-removed",
        "member-joining",
        "learner-added",
        "member-added",
        "restarted",
        "candidate",
        "voted",
        "elected",
        "truncated",
        "reconfigured",
    ];

    /// Its name in a schedule.
    pub fn name(self) -> &'static str {
        Milestone::NAMES[self as usize]
    }

    /// Whether a node reports it, and no fault brings it about.
    pub fn is_event(self) -> bool {
        self >= Milestone::Candidate
    }

    /// The milestone that a fault with these settings waits for.
    pub fn awaited(settings: &Settings) -> Option<Milestone> {
        use Milestone::*;
        let all = [
            CatchingUp,
            CaughtUp,
            MemberRemoved,
            MemberJoining,
            LearnerAdded,
            MemberAdded,
            Restarted,
            Candidate,
            Voted,
            Elected,
            Truncated,
            Reconfigured,
        ];
        all.into_iter()
            .find(|it| settings.text(Milestone::SETTING) == Some(it.name()))
    }
}
