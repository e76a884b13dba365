//! The description of a fault. A new fact is a field here, and never a method of `Fault`.

use std::ops::RangeInclusive;

use partita_generator::possible_fault::{FaultRole, Unit};

use super::{Capability, Category, LENGTHS_MS, Setting, Shape};
use crate::containers::Access;
use crate::sandbox::NetworkKind;

/// What [`Fault::facts`](super::Fault::facts) says about a fault. It will get more fields, so start from the default, or from
/// another fault's facts, and set those that differ.
///
/// By default a fault lasts for 0.1 to 3 s, and is possible on every network that Partita creates. Everything else is false or empty.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct FaultFacts {
    /// Shapes that are never drawn at random. They have to be asked for by name, like a single node.
    pub shapes_on_request: &'static [Shape],
    /// What it attacks. This decides whether it is in the [set](super::SETS) `disk` or `clock`. The default is `Other`, whatever
    /// its name and its other facts are.
    pub category: Category,
    /// Whether it is in the default [set](super::SETS), `standard`.
    pub is_standard: bool,
    /// Whether it is one of the basic ways to take a node out of service. These expose most bugs, so a hunt injects them more often.
    pub is_outage: bool,
    /// How good a first test of recovery from a crash it is: the highest is the best, and 0 is none.
    pub crash_rank: u8,
    /// Whether it makes nodes write files that they rarely write. Random schedules aim [failpoints](super::Failpoint) at that.
    pub rewrites_files: bool,
    /// Whether it waits for a [`Failpoint`](super::Failpoint) in its settings. Only the built-in faults do.
    pub takes_failpoints: bool,
    /// How long it lasts, in milliseconds: one of these ranges is drawn, then a time within it.
    pub lengths_ms: &'static [RangeInclusive<u64>],
    /// Whether the nodes' data must be on [disks that can be made to fail](crate::Cluster::mount_disks).
    pub needs_disks: bool,
    /// Whether these disks must be strict: they promise only what POSIX does, under every fault of the run. Systems that rely on
    /// what common file systems add don't survive that, so it is in no [set](super::SETS).
    pub needs_strict_disks: bool,
    /// Whether clients must reach the nodes over TCP, and not through a relay of messages.
    pub needs_connections: bool,
    /// Whether the nodes need [clocks that can be changed](crate::Cluster::prepare_clocks).
    pub changes_clocks: bool,
    /// The networks on which it is possible.
    pub networks: &'static [NetworkKind],
    /// What it needs of [containers that already run](crate::containers); `None` if it is not possible on them, unless
    /// [`networks`](FaultFacts::networks) has [`NetworkKind::Attached`].
    pub on_containers: Option<Access>,
    /// Whether links can be given instead of a shape.
    pub takes_grudges: bool,
    /// Whether it can be injected again before the first one is healed. Otherwise the second waits.
    pub overlaps_itself: bool,
    /// What the operator of the target must be able to do.
    pub needs: Option<Capability>,
    /// Whether the operator of the target must be able to [compact and defragment](super::ClusterOperator::maintain).
    pub needs_maintenance: bool,
    /// Whether it needs [another program](crate::CommandSpec::other) for the nodes.
    pub needs_other_program: bool,
    /// Whether it runs a second copy of a node, which needs a target whose messages Partita relays. Only Byzantine fault
    /// tolerant protocols survive that, and only in a large enough cluster. So it is in no [set](super::SETS), and neither `hunt` nor
    /// `shrink` changes the number of nodes.
    pub runs_twins: bool,
    /// Whether a correct server may end itself because of it, or lose acknowledged data.
    pub is_harsh: bool,
    /// Whether it lasts for its planned time. Otherwise it is healed as soon as it was injected.
    pub lasts: bool,
    /// Whether it only makes things take longer. While it is in force, a moment that is over in microseconds on one machine lasts
    /// as long as between several.
    pub slows: bool,
    /// Whether a node that it hits can't work with the others while it lasts, so that they must replace a leader.
    pub isolates: bool,
    /// The settings that can be given, instead of being drawn from its seed.
    pub settings: &'static [Setting],
    /// What a built-in fault is good for; `None` for any other. Ask `fault::roles`, which answers for every fault.
    #[doc(hidden)]
    pub roles: Option<&'static [FaultRole]>,
    /// The settings of a built-in fault that hunts set, each with its unit. They are drawn in this order.
    #[doc(hidden)]
    pub units: &'static [(&'static str, Unit)],
    /// Whether it makes a node forget what it has promised, without a trace. Most protocols don't survive that, so it is in no set.
    pub breaks_promises: bool,
    /// Whether it may kill a node, and start it on the files that are left.
    pub crashes: bool,
    /// Whether it ends the process of a node in another way.
    pub stops: bool,
    /// Whether it restarts its victims one after another.
    pub is_rolling: bool,
    /// The shapes that Jepsen draws, if it has this fault. `--nemesis-flip-flop` prefers them.
    pub jepsen_shapes: &'static [&'static str],
    /// Whether it is possible for Maelstrom's nodes in virtual time.
    pub in_virtual_time: bool,
    /// Whether it is impossible for servers in virtual time.
    pub needs_real_time: bool,
}

impl Default for FaultFacts {
    fn default() -> Self {
        FaultFacts {
            shapes_on_request: &[],
            category: Category::Other,
            is_standard: false,
            is_outage: false,
            crash_rank: 0,
            rewrites_files: false,
            takes_failpoints: false,
            lengths_ms: LENGTHS_MS,
            needs_disks: false,
            needs_strict_disks: false,
            needs_connections: false,
            changes_clocks: false,
            networks: NetworkKind::ALL,
            on_containers: None,
            takes_grudges: false,
            overlaps_itself: false,
            needs: None,
            needs_maintenance: false,
            needs_other_program: false,
            runs_twins: false,
            is_harsh: false,
            lasts: true,
            slows: false,
            isolates: false,
            settings: &[],
            roles: None,
            units: &[],
            breaks_promises: false,
            crashes: false,
            stops: false,
            is_rolling: false,
            jepsen_shapes: &[],
            in_virtual_time: false,
            needs_real_time: true,
        }
    }
}
