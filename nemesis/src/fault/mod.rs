//! All faults. Each is a constant of type `Builtin` (`builtin_definition.rs`) in a file of its own, with a line in [`ALL`].
//! A new one sets `since` to one more than any released fault has.
//!
//! | a fault that | starts from | for example |
//! |---|---|---|
//! | hits nodes | `Builtin::PLAIN` | `restart_storm.rs` |
//! | cuts links | `link_cut_common::CUT` | `partition.rs` |
//! | changes the traffic over links | `link_traffic_common::PACKETS` or `STREAMS` | `packet_loss.rs` |
//! | changes clocks | `clock_common::CLOCK_FAULT` | `clock_skew.rs` |
//!
//! A built-in fault acts on a node only through the requests in `node/requests.rs`, and never on this machine's processes or
//! files. Right before a step that undoes data, it asks `Cluster::may_undo_data`. A fault from another crate implements [`Fault`]
//! itself, and is registered with [`add`].

mod absences;
mod admin_interface;
mod armed_disks;
mod bandwidth_limit;
mod bit_rot;
mod builtin_definition;
mod cgroup_freeze;
mod clock_common;
mod clock_jump;
mod clock_skew;
mod clock_strobe;
mod connection_reject;
mod connection_reset;
mod cpu_throttle;
mod demotion;
mod descriptor_limit;
mod disk_call_trigger;
mod disk_full;
mod disk_io_common;
mod exclusion;
mod facts;
mod failed_call;
mod firewall;
mod flapping_partition;
mod force_snapshot;
mod graceful_stop;
mod injection_context;
mod injection_result;
mod io_errors;
mod kill;
mod kill_in_snapshot;
mod leader_transfer;
mod link_cut_common;
mod link_traffic_common;
mod lost_disk;
mod maintenance;
mod member_changes;
mod membership;
mod memory_limit;
mod message_trigger;
mod named_sets;
mod new_cluster;
mod packet_corruption;
mod packet_delay;
mod packet_duplication;
mod packet_hold;
mod packet_loss;
mod packet_reordering;
mod partition;
mod pause;
mod power_cut;
pub(crate) mod procedure;
mod reboot_uptime;
mod registry;
mod resource_limit_common;
mod restart_storm;
mod restore;
mod roles;
mod rolling_restart;
mod settings;
mod slow_consumer;
mod slow_fsync;
mod stall;
mod stuck_fsync;
mod thread_trigger;
mod torn_writes;
mod twins;
mod until_snapshot;
mod upgrade;
mod user_commands;

use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::sync::Arc;

use partita_generator::faults::PlannedFault;
use partita_generator::settings::Settings;
pub use partita_target::{BoxFuture, Capability, Change, Changed, Maintenance, Status};

pub use self::absences::Absences;
pub(crate) use self::admin_interface::acknowledged_leader;
pub use self::admin_interface::{ClusterOperator, NO_REPLICA, Rewinder};
pub use self::exclusion::Exclusion;
pub use self::facts::FaultFacts;
pub(crate) use self::injection_context::counts_from_start;
pub use self::injection_result::{Healed, Injected};
pub use self::membership::{further_shapes, restore_members, why_no_return};
pub use self::named_sets::{SETS, Set};
pub use self::power_cut::loss;
pub use self::registry::{add, all, find, find_with};
pub use self::roles::{is_built_in, possible, roles};
pub(crate) use self::settings::named_group;
pub use self::settings::{Allowed, Setting, check};
use crate::cluster::Cluster;
pub use crate::failpoint::Failpoint;
use crate::sandbox::NetworkKind;
pub use crate::shape::{CLIENTS, NODE_WORDS, Shape, ShapeFacts, common_shapes, names_by_role, split_role};
use crate::shape::{is_grudge, parse_grudge, too_few};

/// All built-in faults.
pub const ALL: &[&dyn Fault] = &[
    &partition::PARTITION,
    &connection_reject::REJECT,
    &firewall::FIREWALL,
    &connection_reset::RESET,
    &packet_delay::DELAY,
    &packet_loss::LOSS,
    &packet_duplication::DUPLICATE,
    &packet_reordering::REORDER,
    &packet_corruption::CORRUPT,
    &bandwidth_limit::RATE,
    &packet_hold::HOLD,
    &slow_consumer::SLOW_CONSUMER,
    &kill::KILL,
    &pause::PAUSE,
    &graceful_stop::STOP,
    &rolling_restart::ROLLING_RESTART,
    &restart_storm::RESTART_STORM,
    &cgroup_freeze::FREEZE,
    &cpu_throttle::CPU,
    &stall::STALL,
    &memory_limit::MEMORY,
    &descriptor_limit::FILE_DESCRIPTORS,
    &upgrade::UPGRADE,
    &power_cut::POWER_CUT,
    &power_cut::STRICT_POWER_CUT,
    &torn_writes::TORN_WRITES,
    &slow_fsync::SLOW_FSYNC,
    &stuck_fsync::STUCK_FSYNC,
    &io_errors::IO_ERRORS,
    &failed_call::FAILED_CALL,
    &disk_full::DISK_FULL,
    &bit_rot::BIT_ROT,
    &bit_rot::FILE_DAMAGE,
    &lost_disk::LOST_DISK,
    &membership::MEMBERSHIP,
    &demotion::DEMOTE,
    &restore::RESTORE,
    &new_cluster::NEW_CLUSTER,
    &leader_transfer::TRANSFER,
    &force_snapshot::SNAPSHOT,
    &kill_in_snapshot::KILL_IN_SNAPSHOT,
    &maintenance::COMPACT,
    &maintenance::DEFRAGMENT,
    &clock_jump::CLOCK_JUMP,
    &clock_skew::CLOCK_SKEW,
    &clock_strobe::CLOCK_STROBE,
    &reboot_uptime::OTHER_BOOT,
    &twins::TWINS,
];

/// Asks the nodes for their state, for the nemesis.
pub trait ClusterObserver: Send + Sync {
    /// The last known role (`leader`, `follower`, ...) of each node, by name.
    fn roles(&self) -> BoxFuture<'_, BTreeMap<String, String>>;

    /// Whether a node answers now, at its [control address](Cluster::control_address). A node without a quorum still answers.
    fn answers<'a>(&'a self, node: &'a str) -> BoxFuture<'a, bool>;

    /// The current status of each node, in the order of the cluster; `None` for one that does not answer. Members are sorted.
    fn look(&self) -> BoxFuture<'_, Vec<Option<Status>>>;

    /// Whether a node was last asked for its status after that moment, gave it, and knew a leader if there is to be one.
    fn has_rejoined(&self, node: usize, since: tokio::time::Instant) -> bool {
        let _ = (node, since);
        true
    }

    /// The indexes of the nodes that were started in this role, such as `broker`. Unlike [`roles`](ClusterObserver::roles), it is fixed.
    fn nodes_of_role(&self, role: &str) -> Vec<usize> {
        let _ = role;
        Vec::new()
    }

    /// Chooses the Raft group that roles, statuses and changes are about, unless it is `named`. It stays while the result is held, so
    /// faults that overlap share one. `None` if the cluster has no groups. The error says why the named one can't be had.
    fn draw_group(&self, seed: u64, named: Option<&str>) -> Result<Option<Arc<str>>, String> {
        let _ = seed;
        named.map_or(Ok(None), |_| Err("the target names no groups".into()))
    }
}

/// What a fault acts on.
#[derive(Clone)]
pub struct Context {
    /// The nodes and the network.
    pub cluster: Arc<Cluster>,
    /// Asks the nodes for their state.
    pub observer: Arc<dyn ClusterObserver>,
    /// Changes the cluster, if the target supports that.
    pub operator: Option<Arc<dyn ClusterOperator>>,
}

impl Context {
    /// The fault of this name, which may be one of those that the user defined.
    pub(crate) fn find(&self, name: &str) -> Option<&'static dyn Fault> {
        let own = self.operator.as_ref();
        find_with(own.map_or(&[], |operator| operator.faults()), name)
    }
}

/// What part of a system a fault attacks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Category {
    /// The fault cuts links.
    Partition,
    /// The fault makes disks fail, or damages files.
    Disk,
    /// The fault changes the clocks of running nodes.
    Clock,
    /// Anything else.
    Other,
}

impl Category {
    /// The category of a user's fault that states none.
    fn by_name(fault: &str) -> Category {
        match fault.starts_with("clock-") {
            true => Category::Clock,
            false => Category::Other,
        }
    }
}

/// The lengths of faults. One in three is about as long as an election, so that a node returns before the others have replaced
/// it. The others are longer, or much longer.
const LENGTHS_MS: &[RangeInclusive<u64>] = &[100..=700, 1_000..=2_000, 2_000..=3_000];
/// A paused node may return long after the others have moved on.
const PAUSES_MS: &[RangeInclusive<u64>] = &[100..=700, 1_000..=3_000, 4_000..=6_000];

/// A kind of fault: it can be injected into a cluster, and healed.
pub trait Fault: Sync {
    /// Its name, in kebab case.
    fn name(&self) -> &'static str;

    /// What it does, in one sentence.
    fn summary(&self) -> &'static str;

    /// The shapes that it comes in.
    fn shapes(&self) -> &'static [Shape];

    /// What it needs, and how it is planned. It is asked for repeatedly, so it should be cheap. By default, a fault whose
    /// name begins with `clock-` is a clock fault.
    fn facts(&self) -> FaultFacts {
        FaultFacts {
            category: Category::by_name(self.name()),
            ..FaultFacts::default()
        }
    }

    /// The fewest nodes with which this shape of the fault makes sense.
    fn least_nodes(&self, _shape: &str) -> usize {
        1
    }

    /// What planners need to know about one of its shapes. By default, a shape with the name of a built-in one has the same facts,
    /// and any other hits the leader if `leader` is in its name.
    fn shape_facts(&self, shape: &str) -> ShapeFacts {
        ShapeFacts::by_name(shape)
    }

    /// Why it is not possible on this machine, and how to change that; `None` if no obstacle is known. This may start a process
    /// to try it, so call it before there are threads.
    fn impossible(&self) -> Option<String> {
        None
    }

    /// Why it is not possible on this machine with these settings, and how to change that; `None` if no obstacle is known. Call
    /// it before there are threads, too.
    fn impossible_with(&self, settings: &Settings) -> Option<String> {
        let _ = settings;
        None
    }

    /// How it is implemented on this machine, if there is more than one way. Call it before there are threads, too.
    fn means(&self) -> Option<String> {
        None
    }

    /// Checks that settings which are valid separately are valid together.
    ///
    /// # Errors
    /// When they are not: the reason, and what could be set instead.
    fn go_together(&self, settings: &Settings) -> Result<(), String> {
        let _ = settings;
        Ok(())
    }

    /// Injects it, and checks that it took effect. A fault that is not possible now is skipped, with the reason as its evidence.
    ///
    /// Its number identifies it within the run. Its seed decides everything that was not given, such as which node is `one`. Its
    /// settings must have passed [`check`].
    fn inject<'a>(&'a self, context: &'a Context, planned: &'a PlannedFault) -> BoxFuture<'a, Injected>;
}

/// The shapes of a fault that are possible in a cluster of this size, with or without a leader.
pub fn shapes(fault: &dyn Fault, nodes: usize, has_leader: bool) -> Vec<String> {
    let shapes = fault.shapes().iter();
    let possible =
        shapes.filter(|shape| why_unsupported_shape(fault, shape.name, nodes, has_leader).is_none());
    possible.map(|shape| shape.name.to_owned()).collect()
}

/// Why a shape of a fault is not possible in a cluster of this size, with or without a leader; `None` if it is.
pub fn why_unsupported_shape(
    fault: &dyn Fault,
    shape: &str,
    nodes: usize,
    has_leader: bool,
) -> Option<String> {
    if fault.shape_facts(shape).needs_leader && !has_leader {
        return Some(format!("{shape} needs a leader, and there is none"));
    }
    too_few(shape, min_nodes(fault, shape), nodes)
}

fn min_nodes(fault: &dyn Fault, shape: &str) -> usize {
    fault
        .shape_facts(shape)
        .min_nodes
        .max(fault.least_nodes(split_role(shape).0))
}

/// Why no shape of a fault is possible in a cluster of this size, with or without a leader; `None` if one is.
pub fn why_no_shape(fault: &dyn Fault, nodes: usize, has_leader: bool) -> Option<String> {
    if !shapes(fault, nodes, has_leader).is_empty() {
        return None;
    }
    let names = fault.shapes().iter().map(|shape| shape.name);
    let names = names.filter(|shape| has_leader || !fault.shape_facts(shape).needs_leader);
    let least = names.map(|shape| min_nodes(fault, shape));
    match least.min() {
        Some(least) => too_few("it", least, nodes),
        None => Some("it needs a leader, and there is none".into()),
    }
}

/// Whether the fault accepts the name of a node to hit: `kill:n3`.
pub fn takes_names(fault: &dyn Fault) -> bool {
    let hits_previous = |shape: &Shape| fault.shape_facts(shape.name).hits_previous;
    is_built_in(fault)
        || fault.shapes().iter().any(hits_previous)
        || fault.facts().runs_twins
        || !fault.facts().shapes_on_request.is_empty() && !fault.facts().takes_grudges
}

/// Whether this shape of the fault with this name hits the leader. Schedules are drawn with it.
pub fn hits_leader(fault: &str, shape: &str) -> bool {
    let facts = find(fault).map_or_else(|| ShapeFacts::by_name(shape), |fault| fault.shape_facts(shape));
    facts.hits_leader
}

/// Checks links that are given instead of a shape, such as `n1>n2+n3`. `None` if this is a shape, or the fault accepts no
/// links; the error says what is wrong with the links.
pub fn grudge(fault: &dyn Fault, shape: &str, nodes: &[String]) -> Option<Result<(), String>> {
    let check = |named| match fault.facts().runs_twins {
        true => twins::check_links(&named, nodes.len()),
        false => Ok(()),
    };
    (fault.facts().takes_grudges && is_grudge(shape))
        .then(|| parse_grudge(shape, nodes, None).and_then(check))
}

/// Says that a fault is not possible on a network, and on which it is.
pub fn why_unsupported_network(fault: &dyn Fault, kind: NetworkKind) -> String {
    if kind == NetworkKind::Attached {
        return "the cluster already runs, and Partita breaks it only by commands that its definition gives, unless its nodes are \
                attached as containers"
            .into();
    }
    let names: Vec<String> = fault.facts().networks.iter().map(ToString::to_string).collect();
    format!("it needs the network {}, and this is {kind}", names.join(" or "))
}

/// What the leader is called, whatever the protocol calls it.
pub(crate) const LEADER: &str = "leader";

#[cfg(test)]
mod tests;
