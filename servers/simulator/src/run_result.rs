//! The result of a run: its violation, if any, and counts of what happened.

use partita_protocols::NodeId;

/// The result of a run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Report {
    /// The seed: the same seed and options give an equal report.
    pub seed: u64,
    /// The first violation, which ended the run.
    pub violation: Option<Violation>,
    /// The length of the run, in simulated microseconds.
    pub virtual_us: u64,
    /// Counts of what happened.
    pub counts: Counts,
    /// A fingerprint of every input and effect, in order.
    pub trace: u64,
}

/// A violated property.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Violation {
    /// When, in simulated microseconds.
    pub time_us: u64,
    /// The name of the property.
    pub property: &'static str,
    /// The node at which it showed, if there is one.
    pub node: Option<NodeId>,
    /// What happened.
    pub what: String,
}

impl Violation {
    /// The property that the cluster serves again after the faults.
    pub const PROGRESS: &str = "progress";
    /// The name of a violation of [`Violation::PROGRESS`] if no node leads.
    pub const LEADERSHIP: &str = "leadership";
    /// The property that a host's leader answers an append although no other request follows.
    pub const LONE_APPEND: &str = "lone append";
    /// The property that each member of a host reaches the leader's position while clients rest.
    pub const CATCHING_UP: &str = "catching up";
    /// The property that each member of a host comes back from a crash.
    pub const COMING_BACK: &str = "coming back";
    /// The property that nodes don't answer each other without end.
    pub const BOUNDED_TRAFFIC: &str = "bounded traffic";
    /// The property that a clean stop of a host's node ends.
    pub const STOP_ENDS: &str = "stop-ends";
    /// The promise that each member of a healthy cluster answers all its requests.
    pub const CALLS_RETURN: &str = "calls-return";
    /// The promise that a node answers all its requests before a clean stop ends.
    pub const CALLS_RETURN_AT_STOP: &str = "calls-return-at-stop";
    /// The promise that a cluster without faults keeps its leader.
    pub const CALM_LEADER: &str = "calm-leader";
    /// The same promise, if the leader is asked to hand over to a learner.
    pub const LEARNER_HANDOVER: &str = "calm-leader-beside-learner";
    /// The promise that such a cluster makes the voter its leader that it is asked to.
    pub const HANDOVER: &str = "handover";
    /// In place of a property: the [`Pipe`](crate::Pipe) to a host has failed.
    pub const PIPE: &str = "pipe";
    /// In place of a property: a host has written a line that is no effect.
    pub const NONSENSE: &str = "nonsense";

    /// The simulation loop fills in the time.
    pub(crate) fn new(property: &'static str, node: Option<NodeId>, what: String) -> Violation {
        Violation {
            time_us: 0,
            property,
            node,
            what,
        }
    }
}

macro_rules! counts {
    ($($(#[$doc:meta])* $name:ident,)*) => {
        /// Counts of what happened in one run, or in several.
        #[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
        pub struct Counts {
            $($(#[$doc])* pub $name: u64,)*
        }

        impl Counts {
            /// Each count with its name.
            pub fn each(&self) -> impl Iterator<Item = (&'static str, u64)> {
                [$((stringify!($name), self.$name)),*].into_iter()
            }
        }

        impl std::ops::AddAssign for Counts {
            fn add_assign(&mut self, other: Counts) {
                $(self.$name += other.$name;)*
            }
        }
    };
}

counts! {
    /// Inputs that the protocol cores handled.
    steps,
    /// Terms in which some node led.
    leaderships,
    /// Appends acknowledged to clients.
    writes,
    /// Reads answered.
    reads,
    /// Nodes crashed.
    crashes,
    /// Crashes that a sync triggered.
    crashes_at_sync,
    /// Writes that crashes tore, and that recovery cut off.
    torn_writes,
    /// Records that crashes lost.
    records_lost,
    /// Logs that were replaced by a snapshot, the node's own or a peer's.
    snapshots,
    /// Stores that were restored from a snapshot, at a start or from a peer's.
    restored,
    /// Stores that were restored from a peer's snapshot.
    installed,
    /// Nodes paused.
    pauses,
    /// Partitions made.
    partitions,
    /// Clocks whose speed was changed.
    clocks,
    /// Clocks that jumped.
    clock_jumps,
    /// Disks that synced slowly for a while.
    slow_disks,
    /// Nodes whose disk suffered bit rot.
    rotten,
    /// Messages lost, by chance or by a cut.
    messages_lost,
    /// Requests of the operator: membership changes, leadership transfers and snapshots.
    admin_asked,
    /// Operator requests that were carried out.
    admin_done,
    /// Operator requests that were rejected, with no effect.
    admin_rejected,
    /// Operator requests that a node refused because it was not the leader.
    admin_refused,
    /// Operator requests with an unknown outcome. Those that got no answer at all are not counted.
    admin_unknown,
    /// Additions of members that were confirmed to the operator.
    members_added,
    /// Removals of members that were confirmed to the operator.
    members_removed,
    /// Transfers of leadership done.
    transfers,
    /// Snapshots taken at the operator's request.
    snapshots_asked,
    /// Appends acknowledged after the last fault was healed.
    calm_writes,
    /// Reads answered after the last fault was healed.
    calm_reads,
}
