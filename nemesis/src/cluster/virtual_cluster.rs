//! A cluster of Maelstrom's nodes in [virtual time](partita_virtual_time), which is the paused clock of the caller's runtime.
//!
//! That runtime has one thread, on which clients and faults take their turns with the nodes. When all wait, its clock jumps.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use futures_util::FutureExt as _;
use parking_lot::Mutex;
use partita_target::{RelayStep, Wake};
use partita_virtual_time::{Departure, Supervisor, link_folders, since};
use tokio::sync::Notify;
use tokio::time::{Instant, advance, sleep_until};

use super::stdio_cluster::RelaySlot;
use super::{Cluster, ClusterError, folders, system};
use crate::clock::{SHARED_MEMORY, own_shared_memory};
use crate::namespaces::NetnsThread;
use crate::network::MessageSwitch;
use crate::node::{LocalNode, Node, Pipes, Supervised, VirtualNode};
use crate::sandbox::{NetworkKind, Sandbox};

/// The runtime's timers fire only on whole ticks.
const TICK: Duration = Duration::from_millis(1);

impl Cluster {
    /// Like [`relayed`](Cluster::relayed), in virtual time. Its nodes run only during [`pass_time`](Cluster::pass_time). `program` is
    /// the file that they will start from.
    #[doc(hidden)]
    pub fn in_virtual_time(
        sandbox: &Sandbox,
        names: &[String],
        run_dir: &Path,
        (program, seed): (&Path, u64),
    ) -> Result<Arc<Cluster>, ClusterError> {
        crate::fd_limit::allow_many();
        let (folders, slot) = (folders(names, run_dir)?, RelaySlot::default());
        let supervisor = Supervisor::new(seed, names.len(), sandbox.has_own_mounts());
        let supervisor = Arc::new(Mutex::new(supervisor.map_err(system("start a thread"))?));
        let has_own_folder = sandbox.has_own_mounts()
            && own_shared_memory(&[program, &folders[0]]).map_err(system("mount a folder for the nodes"))?;
        if has_own_folder {
            link_folders().map_err(system("make links for the nodes"))?;
        }
        let node = |index: usize| {
            let supervised = Supervised {
                supervisor: Arc::clone(&supervisor),
                index,
                seen_at: has_own_folder.then(|| Path::new(SHARED_MEMORY).join(&names[index])),
            };
            virtual_node(
                sandbox,
                &names[index],
                &folders[index],
                supervised,
                Some(slot.pipes(index)),
            )
        };
        let nodes = (0..names.len()).map(node).collect::<Result<Vec<_>, _>>()?;
        let mut switch = MessageSwitch::new(nodes.iter().map(Arc::downgrade).collect());
        switch.start_of_day = Some(supervisor.lock().time_of_day());
        let mut cluster = Cluster::of_relay(sandbox, names, folders, nodes, switch, slot);
        // Whatever the machine allows, the switch of messages has every fault of a network.
        (cluster.kind, cluster.supervisor) = (NetworkKind::Switch, Some(supervisor));
        Ok(Arc::new(cluster))
    }

    /// What a clock of a node shows that has no fault.
    #[doc(hidden)]
    pub fn time_of_day(&self) -> SystemTime {
        let supervisor = self.supervisor.as_ref();
        supervisor.map_or_else(SystemTime::now, |supervisor| supervisor.lock().time_of_day())
    }

    /// The calls that virtual time has refused or faked, each after the name of its caller.
    #[doc(hidden)]
    pub fn departures(&self) -> Vec<(&str, Departure)> {
        let Some(supervisor) = self.supervisor.as_ref().map(|it| it.lock()) else {
            return Vec::new();
        };
        let callers = self
            .names
            .iter()
            .map(String::as_str)
            .chain(["a client or command"]);
        let of_caller = |(node, name)| supervisor.departures(node).iter().map(move |&it| (name, it));
        callers.enumerate().flat_map(of_caller).collect()
    }

    /// The programs and libraries that run in virtual time.
    #[doc(hidden)]
    pub fn virtual_code(&self) -> BTreeSet<PathBuf> {
        self.supervisor.iter().flat_map(|it| it.lock().code()).collect()
    }

    /// Runs the nodes of a cluster in virtual time, and the relay between them, until this is dropped or `see` returns false. That
    /// gets each step of the relay. In real time it never returns.
    ///
    /// # Errors
    /// When a node can't run in virtual time.
    #[doc(hidden)]
    pub async fn pass_time(&self, mut see: impl FnMut(&RelayStep) -> bool) -> Result<(), String> {
        let Some(supervisor) = &self.supervisor else {
            return std::future::pending().await;
        };
        let (origin, woken) = (supervisor.lock().origin, Arc::<Notify>::default());
        let notify = Arc::clone(&woken);
        let wake: Wake = Arc::new(move || notify.notify_one());
        supervisor.lock().woken = Arc::clone(&woken);
        loop {
            let mut active = Vec::new();
            let next_message = loop {
                let step = self.relay().map(|relay| relay.step(&active, &wake));
                let step = step.unwrap_or_default();
                if !see(&step) {
                    return Ok(());
                }
                let ran = supervisor.lock().run(&step.served);
                active = ran.map_err(|(node, stuck)| format!("{} {stuck}", self.name(node)))?;
                if active.is_empty() {
                    break step.next_due.map(|due| since(origin, due.into()));
                }
                // So that an exit is recorded now.
                for &node in &active {
                    self.status(node);
                }
            };
            // Clients take their replies before time passes.
            tokio::task::yield_now().await;
            if woken.notified().now_or_never().is_none() {
                let next = supervisor.lock().next_due().into_iter().chain(next_message).min();
                wait(
                    origin,
                    next.map(|next| Duration::from_nanos(next.cast_unsigned())),
                    &woken,
                )
                .await;
            }
        }
    }
}

pub(super) fn virtual_node(
    sandbox: &Sandbox,
    name: &str,
    folder: &Path,
    supervised: Supervised,
    pipes: Option<Pipes>,
) -> Result<Arc<dyn Node>, ClusterError> {
    let thread = NetnsThread::open(name, false).map_err(system("start a thread"))?;
    let mut local = LocalNode::new(name, folder, sandbox.mark(), Arc::new(thread));
    local.pipes = pipes;
    Ok(Arc::new(VirtualNode::new(name, local, supervised)))
}

/// Lets time pass until `next` after the origin, or only as long as nothing else happens.
async fn wait(origin: Instant, next: Option<Duration>, woken: &Notify) {
    let now = origin.elapsed();
    let last_tick = |time: Duration| Duration::from_millis(time.as_millis() as u64);
    let next_tick = last_tick(now) + TICK;
    // Between two ticks no timer can fire. From one, the runtime moves its clock by whole ticks.
    if last_tick(now) < now || next.is_some_and(|next| next < next_tick) {
        return advance(
            next.map_or(next_tick, |next| next.min(next_tick))
                .saturating_sub(now),
        )
        .await;
    }
    // The runtime takes no timer for more than two years.
    let until = last_tick(
        next.unwrap_or(Duration::MAX)
            .min(now + Duration::from_secs(3_600)),
    );
    tokio::select! {
        biased;
        () = woken.notified() => {}
        () = sleep_until(origin + until) => {}
    }
}
