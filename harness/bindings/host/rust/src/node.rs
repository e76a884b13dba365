//! What a node gets, and what it tells about itself.

use crate::Io;

/// One node of your library. All numbers that name nodes here are [ids](Io::id).
pub trait Node {
    /// The optional calls that the simulator may make: any of `voter`, `learner`, `demote`, `remove`, `transfer`
    /// and `snapshot`. A real server has no routes for the others. With `change`, the simulator also calls
    /// [`change`](Node::change). With `kill`, a node can read records that are not durable yet, so it must write to
    /// their file before it relies on them. Add `run` if your nodes share nothing through a `static`. The host then
    /// holds several runs and outlives a panic, which saves round trips and restarts.
    const COMMANDS: &[&str] = &[];

    /// Starts the node from what [`Io::records`] has. A crash drops the node, and its `Io` then does nothing.
    fn start(io: Io) -> Self;

    /// Handles the inputs that have come since the last step, and works until nothing is left to do.
    fn step(&mut self, inputs: Vec<Input>);

    /// Carries out one of the `actions` of the definition, which only the simulator asks for. `other` is a second
    /// node, for an action that needs one. A step follows.
    fn act(&mut self, _action: &str, _other: u64) -> Answer {
        Answer::fail("there is no such action")
    }

    /// Asks for these changes of the members as one, and gives `request` its answer then or later. A step follows.
    fn change(&mut self, _request: RequestId, _changes: Vec<Call>) {}

    /// Describes the node. It is called after each step, so it should be cheap.
    fn status(&self) -> Status;
}

/// Something that has happened to a node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Input {
    /// The node's clock has moved on, by 10 ms in a host and by 30 ms in a real server.
    Tick,
    /// A peer has sent this.
    Message {
        /// The sender.
        from: u64,
        /// What it gave to [`Io::send`].
        bytes: Vec<u8>,
    },
    /// Messages from or to this peer may have been lost. Only a library that assumes sessions needs to know.
    Reconnected(u64),
    /// This write is durable. It also comes for a write that the node has waited for.
    Stored(WriteId),
    /// A client waits for [`Io::answer`].
    Request(RequestId, Call),
}

/// What a client asks for. Any call may reach any node, and may not fit the members of that moment.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Call {
    /// Append a value to a list.
    Append {
        /// The name of the list, which is one word.
        key: String,
        /// A JSON text.
        value: String,
    },
    /// Read a list, linearizably.
    Read {
        /// The name of the list, which is one word.
        key: String,
    },
    /// Make this node a voter, whether it is a learner or no member.
    Voter(u64),
    /// Add this node as a member without a vote.
    Learner(u64),
    /// Make this voter a learner.
    Demote(u64),
    /// Remove this member.
    Remove(u64),
    /// Hand the leadership to this node.
    Transfer(u64),
    /// Take a snapshot, and cut the log.
    Snapshot,
}

impl Call {
    /// The call of an optional command that is about another node.
    pub(crate) fn about(command: &str, other: u64) -> Option<Self> {
        match command {
            "voter" => Some(Self::Voter(other)),
            "learner" => Some(Self::Learner(other)),
            "demote" => Some(Self::Demote(other)),
            "remove" => Some(Self::Remove(other)),
            "transfer" => Some(Self::Transfer(other)),
            _ => None,
        }
    }
}

/// The outcome of a request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Answer {
    /// A request other than a read has succeeded.
    Ok,
    /// A read has found this list, as JSON.
    List(String),
    /// The request certainly has no effect, now or later, for this reason.
    Fail(String),
    /// The request may or may not have an effect. No answer means the same, but the client waits longer.
    Unknown,
}

impl Answer {
    /// A [`Fail`](Self::Fail) with any reason that can be printed.
    pub fn fail(reason: impl ToString) -> Self {
        Self::Fail(reason.to_string())
    }
}

/// Names a request. A real server may use the same number again after a restart.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct RequestId(pub u64);

/// Names a write. The numbers rise from 1 after each start of a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct WriteId(pub u64);

/// What a node believes itself to be. Faults aim by it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Role {
    /// The node leads.
    Leader,
    /// The node asks for votes.
    Candidate,
    /// The node neither leads nor asks for votes.
    #[default]
    Follower,
}

/// The state of a node. The simulator sees `role`, `term`, `applied`, `voters` and `learners`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Status {
    /// Its role.
    pub role: Role,
    /// The leader that it knows, which may be itself.
    pub leader: Option<u64>,
    /// Its term or ballot.
    pub term: u64,
    /// How far it has applied its log. This promises that every member reaches the leader's position while the
    /// cluster rests. If your followers learn of a commit only with the next write, give 0.
    pub applied: u64,
    /// The [checksum](crate::Lists::checksum) of its state at that position.
    pub checksum: u64,
    /// The members with a vote, in joint consensus those of both groups.
    pub voters: Vec<u64>,
    /// The members without a vote.
    pub learners: Vec<u64>,
    /// The position of its newest snapshot.
    pub snapshot: u64,
    /// How many snapshots of other nodes it has installed since its start.
    pub installed: u64,
}
