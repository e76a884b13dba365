//! The nodes that have ended, and whether the system is to blame.

use std::path::PathBuf;

use nix::sys::signal::Signal;
use partita_nemesis::Cluster;
use partita_stored_run::evidence::{Crash, Evidence, UnpromisedKill};

use super::crash::{self, is_ending, is_sudden};
use super::seen::TimeZero;

/// With less free disk space than this, in bytes, nodes can't be expected to work.
pub(crate) const FREE_BYTES_MIN: u64 = 1 << 20;
/// A server that reserves room fails before the disk is full. etcd takes 64 MB at a time.
const RESERVED_BYTES_MAX: u64 = 256 << 20;

/// Stores what goes wrong with the nodes as soon as it is seen, since the run may be killed before its end.
pub(crate) struct EarlyRecord {
    pub(crate) run: PathBuf,
    pub(crate) zero: TimeZero,
    /// For each node, whether it need not survive a kill.
    pub(crate) must_not_kill: Vec<bool>,
}

impl EarlyRecord {
    pub(crate) fn store(
        &self,
        cluster: &Cluster,
        remarks: Vec<partita_target::Remark>,
        is_interrupted: bool,
    ) -> anyhow::Result<()> {
        // The signal that interrupts a run may end its nodes, too.
        let is_excused = is_interrupted
            || refused_exit(cluster, |_, _| true).is_some()
            || machine_failed(cluster).is_some();
        Evidence::amend(&self.run, |mut it| {
            if !is_excused {
                it.exits.crashes = crashes(cluster, Some(self.zero));
                it.exits.first = it.exits.crashes.iter().filter_map(|it| it.time).min();
                it.exits.disturbance = cluster.disturbance();
            }
            it.unpromised_kill = unpromised_kill(cluster, self.zero, |node| self.must_not_kill[node]);
            it.nodes.remarks = remarks;
            it
        })?;
        Ok(())
    }
}

/// The first kill at a slow stop that the system need not survive.
pub(crate) fn unpromised_kill(
    cluster: &Cluster,
    zero: TimeZero,
    must_not_kill: impl Fn(usize) -> bool,
) -> Option<UnpromisedKill> {
    let (node, at) = cluster
        .killed_overdue()
        .into_iter()
        .find(|it| must_not_kill(it.0))?;
    Some(UnpromisedKill {
        node: cluster.name(node).to_owned(),
        time: zero.until(at),
    })
}

/// For each node, the first exit of each signature.
pub(crate) fn crashes(cluster: &Cluster, zero: Option<TimeZero>) -> Vec<Crash> {
    let mut all = Vec::new();
    for (exit, trace) in cluster.crashes() {
        let crash = Crash {
            time: zero.map(|it| it.until(exit.at)),
            ..crash::of_exit(&exit, trace.as_ref())
        };
        add_if_new(&mut all, crash);
    }
    all
}

pub(crate) fn add_if_new(all: &mut Vec<Crash>, new: Crash) {
    let is_same =
        |it: &Crash| (&it.node, &it.message, &it.functions) == (&new.node, &new.message, &new.functions);
    if !all.iter().any(is_same) {
        all.push(new);
    }
}

/// Why the machine, and not the target, is to blame for nodes that ended; `None` if it isn't.
pub(crate) fn machine_failed(cluster: &Cluster) -> Option<String> {
    let exits = cluster.unexpected_exits();
    let first = exits.iter().min_by_key(|it| it.at)?;
    if let Some(killed) = exits
        .iter()
        .find(|exit| exit.exit.unwrapped().signal() == Some(Signal::SIGKILL as i32))
    {
        return Some(format!(
            "{} was killed, but not by Partita; the machine may have run out of memory",
            killed.node
        ));
    }
    if first.exit.signal().is_some_and(is_ending) && is_sudden(first) {
        return Some(format!(
            "{} was ended by a signal that Partita did not send ({})",
            first.node, first.exit
        ));
    }
    let node = cluster.find(&first.node)?;
    let free = cluster.free_bytes(node)?;
    (free < FREE_BYTES_MIN || free < RESERVED_BYTES_MAX && !is_sudden(first)).then(|| {
        format!(
            "{} ended, and the disk is full or too small: {} MB are free",
            first.node,
            free / 1_000_000
        )
    })
}

/// The first exit at a call that Partita had refused, among those of a node and a pid that `counts`.
pub(crate) fn refused_exit(cluster: &Cluster, counts: impl Fn(&str, i32) -> bool) -> Option<String> {
    (0..cluster.len()).find_map(|node| {
        let (name, exits) = (cluster.name(node), cluster.exits_at_refused_calls(node));
        let (_, call) = exits.into_iter().find(|(pid, _)| counts(name, *pid))?;
        Some(format!(
            "{name} ended at {call}, which Partita's disks or its virtual time do not support. If it can't do without, run it \
             in real time and without disk faults. See nodes/{name}/node.log."
        ))
    })
}
