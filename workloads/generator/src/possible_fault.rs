//! All that schedules know about a fault: what it is good for, its shapes, and the units of its settings.
//!
//! Hunts and failpoints choose faults by their roles and the other facts here, and not by their names. For example, a storm repeats
//! a fault with the role [`Storm`](FaultRole::Storm). That may be `transfer`, `snapshot`, or a fault that a user has written.

/// The setting with which a [`ThreadStall`](FaultRole::ThreadStall) holds threads in functions, and not at system calls.
pub const FUNCTIONS: &str = "functions";
/// Its value for all functions. Any other is a list of names, with commas.
pub const ALL_FUNCTIONS: &str = "*";

/// A setting of every fault, and the value with which its length counts from its start. A probe may take half a second, so only that
/// gives healings a certain order.
pub const FROM_START: (&str, &str) = ("counts_from", "start");

/// A setting of changes of members, and the value with which a removal that gets no answer is given up.
pub const ONE_REQUEST: (&str, &str) = ("removal", "once");
/// The setting by which a removed member keeps running until the healing.
pub const RUNS_ON: (&str, &str) = ("wipe", "at-healing");

/// What a fault is good for. It may have several roles. One without any is still drawn at random.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum FaultRole {
    /// The fault cuts links. Hunts have a track for such faults, and open with one.
    Cut,
    /// The fault is a basic way to take a node out of service. Hunts have a track for such faults.
    Outage,
    /// The fault takes a node away and does nothing else, so strategies use it to depose a leader.
    PlainAbsence,
    /// The fault asks the leader to hand over, which deposes it without an outage.
    Handover,
    /// The fault is over at once, so a storm can repeat it several times a second.
    Storm,
    /// The fault only makes things take longer, so a little of it can be in force for a whole run.
    Slowdown,
    /// The fault changes the order in which the threads of a node run.
    ThreadStall,
    /// The fault damages a file of a node, and then restarts the node.
    FileDamage,
    /// The fault asks nodes to end, and restarts them when it is healed.
    CleanRestart,
    /// The fault is aimed at crash points, where it crashes or pauses a node.
    AtCrashPoints,
    /// The fault is a crash on disks that promise only what POSIX does.
    StrictCrash,
    /// The fault makes a node rewrite its files at once, so a failpoint can be `during` it.
    Rewrite,
    /// The fault has a node set up anew when it is healed, which passes crash points that nothing else does.
    Rejoin,
    /// The fault fails the one call at its failpoint, and restarts the node when it is healed.
    FailedCall,
    /// The fault closes a node to connections from the others, and leaves it its own.
    Firewall,
    /// A procedure that takes the cluster back to an earlier state.
    Rewind,
    /// A node comes back with an empty disk.
    DiskLoss,
    /// The fault takes the votes of members, which keep running and keep their data.
    Demotion,
}

/// What the number in a setting measures.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Unit {
    /// A time.
    Milliseconds,
    /// How many places in a node's files are hit.
    Places,
}

/// A fault, with those of its shapes that a cluster can have.
#[derive(Clone, Debug, Default)]
pub struct PossibleFault {
    /// Its name, such as `kill`.
    pub name: String,
    /// Its shapes. The first is the plainest, such as one node.
    pub shapes: Vec<PossibleShape>,
    /// What it is good for.
    pub roles: Vec<FaultRole>,
    /// The settings that a schedule may set, each with its unit.
    pub units: Vec<(&'static str, Unit)>,
    /// How hard a crash it is: the highest is the hardest, and 0 is no crash.
    pub crash_rank: u8,
    /// Whether it lasts for its planned time.
    pub lasts: bool,
    /// Whether it can be injected again before the first one is healed.
    pub overlaps_itself: bool,
    /// Whether the nodes run on Partita's own disks if it is planned.
    pub needs_disks: bool,
    /// Whether it acts on links or connections. On a single node, those are the clients'.
    pub is_of_network: bool,
    /// Whether it can be aimed at the leader or at the node of a milestone, whatever shapes it lists.
    pub takes_nodes: bool,
}

/// A shape of a fault: which nodes or links it hits.
#[derive(Clone, Debug, Default)]
pub struct PossibleShape {
    /// Its name, such as `leader`.
    pub name: String,
    /// Whether it hits the leader at once.
    pub hits_leader: bool,
    /// Whether it hits the leader, at once or after a preparation.
    pub deposes_leader: bool,
    /// Whether it hits every node.
    pub hits_all: bool,
    /// Whether it hits the nodes that the previous fault hit.
    pub hits_previous: bool,
    /// Whether it keeps a node away until that needs a snapshot.
    pub awaits_snapshot: bool,
    /// How good a first test of elections it is: the highest is the best, and 0 is none.
    pub election_rank: u8,
}

impl PossibleFault {
    /// Whether it has this role.
    pub fn is(&self, role: FaultRole) -> bool {
        self.roles.contains(&role)
    }

    /// The name of its first shape that fits.
    pub(crate) fn shape(&self, fits: impl Fn(&PossibleShape) -> bool) -> Option<&str> {
        let shape = self.shapes.iter().find(|shape| fits(shape))?;
        Some(&shape.name)
    }

    pub(crate) fn plainest_shape(&self) -> Option<&str> {
        self.shape(|_| true)
    }

    /// The shape that hits all nodes, or else the plainest.
    pub(crate) fn widest_shape(&self) -> Option<&str> {
        self.shape(|shape| shape.hits_all).or(self.plainest_shape())
    }

    /// The names of its settings with this unit.
    pub(crate) fn settings_in(&self, unit: Unit) -> impl Iterator<Item = &'static str> {
        let settings = self.units.iter().filter(move |(_, own)| *own == unit);
        settings.map(|(name, _)| *name)
    }
}

/// The faults among these that have this role, in their order.
pub(crate) fn with_role(faults: &[PossibleFault], role: FaultRole) -> Vec<&PossibleFault> {
    faults.iter().filter(|fault| fault.is(role)).collect()
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;

    /// A stand-in for the built-in fault of this name.
    pub(crate) fn possible(name: &str, shapes: &[&str]) -> PossibleFault {
        use FaultRole::*;
        let (roles, crash_rank): (&[_], _) = match name {
            "partition" => (&[Cut, PlainAbsence], 0),
            "reject" => (&[Cut], 0),
            "pause" => (&[Outage, PlainAbsence, AtCrashPoints], 0),
            "kill" => (&[Outage, PlainAbsence, AtCrashPoints], 1),
            "power-cut" => (&[Outage, AtCrashPoints], 2),
            "membership" => (&[Outage, Rejoin], 0),
            "demote" => (&[Demotion], 0),
            "snapshot" => (&[Storm, Rewrite], 0),
            "reset" => (&[Storm], 0),
            "delay" => (&[Slowdown], 0),
            "stall" => (&[ThreadStall], 0),
            "stop" => (&[CleanRestart], 0),
            "restore" => (&[Rewind], 0),
            "lost-disk" => (&[DiskLoss], 0),
            "bit-rot" => (&[FileDamage], 0),
            _ => (&[], 0),
        };
        let shape = |&name: &&str| PossibleShape {
            name: name.into(),
            hits_leader: name == "leader",
            deposes_leader: matches!(name, "leader" | "handover"),
            hits_all: name == "all",
            hits_previous: name == "again",
            awaits_snapshot: name == "until-snapshot",
            election_rank: match name {
                "halves" => 1,
                "handover" => 3,
                _ => 0,
            },
        };
        PossibleFault {
            name: name.into(),
            shapes: shapes.iter().map(shape).collect(),
            roles: roles.to_vec(),
            units: Vec::new(),
            crash_rank,
            lasts: !roles.contains(&Storm),
            overlaps_itself: roles.contains(&Cut),
            needs_disks: name == "power-cut",
            is_of_network: roles.contains(&Cut) || name == "reset",
            takes_nodes: true,
        }
    }
}
