//! Starts nodes, and changes the cluster as its operator would when a fault needs it.

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::sync::{Arc, Mutex};
use std::time::{Duration, SystemTime};

use anyhow::{Context, bail};
use partita_nemesis::fault::{Absences, ClusterOperator, Rewinder};
use partita_nemesis::{Cluster, CommandSpec};
use partita_stored_run::node_record::{Event, MemberChange};
use partita_target::MemberFacts;
use partita_targets::{
    Administrator, BoxFuture, Capability, Change, Changed, ClusterTarget, CommandFault, Compatibility,
    Downgrade, FaultCommands, Maintenance, Node, Program, Start,
};

use super::program_fingerprints::Programs;
use super::supervision::Restarter;
use crate::plan::{Plan, procedures};
use crate::run::lock;
use crate::run::observe::assertions;
use crate::run::observe::recorder::Recorder;

/// How long one change may take. It may have to wait for an election.
const CHANGE_TIMEOUT: Duration = Duration::from_secs(2);
/// How long a killed node may take to end.
const GONE: Duration = Duration::from_secs(2);
/// How long a disk may take to make a deletion durable.
const SYNCED: Duration = Duration::from_secs(2);
/// How often to stop a node that another fault restarts at the same time.
const ATTEMPTS: usize = 10;

/// Builds the commands that start the nodes of a run.
pub(crate) struct Launcher {
    pub(crate) target: ClusterTarget,
    /// The targets for a node's later starts in turn, if variables change.
    pub(crate) later_targets: Vec<ClusterTarget>,
    pub(crate) programs: Programs,
    pub(crate) nodes: Arc<Vec<Node>>,
    /// The nodes with the addresses that they have now. Only the addresses for peers can change.
    pub(crate) current_nodes: Mutex<Vec<Node>>,
    /// The run directory.
    pub(crate) directory: PathBuf,
    pub(crate) collects_assertions: bool,
    pub(super) trace: Option<PathBuf>,
    pub(super) tracing_environment: Vec<(&'static str, &'static str)>,
    /// Whether a node's data is copied before its first start, for later test cases.
    pub(crate) keeps_first_data: bool,
    pub(crate) restarter: Restarter,
    /// When the last node was set up and started.
    pub(crate) started: Option<SystemTime>,
    pub(crate) rewinds: Mutex<Rewinds>,
}

/// The restores and forced new clusters so far.
#[derive(Default)]
pub(crate) struct Rewinds {
    /// The recorder is there once the load begins.
    pub(super) recorder: Option<Arc<Recorder>>,
    /// Whether one has begun and not ended.
    pub(super) is_open: bool,
    /// How long each node's log was at the end of each.
    pub(super) log_lengths: Vec<Vec<u64>>,
    /// The step that has left no cluster.
    pub(crate) failure: Option<String>,
}

impl Launcher {
    /// The command that starts a node.
    ///
    /// # Errors
    /// When the target has none.
    pub(crate) fn command(&self, node: usize, start: Start) -> anyhow::Result<CommandSpec> {
        self.command_for(&self.target, node, start)
    }

    /// Starts a node as a member, and returns its pid. Its restarts take the values of variables in turn.
    ///
    /// # Errors
    /// When the target has no command, or that can't be run.
    pub(crate) fn start(&self, cluster: &Cluster, node: usize) -> anyhow::Result<Option<i32>> {
        start_in_turn(cluster, node, &self.commands_in_turn(node)?)
    }

    /// The commands of a member's first start, its second, and so on. After the last comes the first again.
    pub(crate) fn commands_in_turn(&self, node: usize) -> anyhow::Result<Vec<CommandSpec>> {
        let targets = [&self.target].into_iter().chain(&self.later_targets);
        targets.map(|target| self.member_command(target, node)).collect()
    }

    /// The command of a member, for the target with other values of its variables.
    pub(crate) fn member_command(&self, target: &ClusterTarget, node: usize) -> anyhow::Result<CommandSpec> {
        self.command_for(target, node, Start::Member)
    }

    fn command_for(&self, target: &ClusterTarget, node: usize, start: Start) -> anyhow::Result<CommandSpec> {
        let other = self.programs.other.as_ref();
        let other = other.map(|program| self.command_of(target, program, node, start));
        Ok(CommandSpec {
            other: other.transpose()?.map(Box::new),
            ..self.command_of(target, &self.programs.first, node, start)?
        })
    }

    fn command_of(
        &self,
        target: &ClusterTarget,
        program: &Program,
        node: usize,
        start: Start,
    ) -> anyhow::Result<CommandSpec> {
        let (mut options, nodes) = (self.programs.options.clone(), &lock(&self.current_nodes).clone());
        // A definition keeps the program of its own command, unless the options name one.
        if program.path != self.programs.first.path {
            options.binary = Some(program.path.clone());
        }
        let data = self.data(node);
        let command = target.command(program, &options, nodes, &nodes[node], &data, start);
        let [program, arguments @ ..] = command.as_slice() else {
            bail!("the target has no command")
        };
        let mut process_env = target.process_env(nodes, &nodes[node], &data);
        for &(name, value) in &self.tracing_environment {
            process_env
                .environment
                .entry(name.into())
                .or_insert_with(|| std::env::var(name).unwrap_or(value.into()));
        }
        if let Some(path) = &self.trace {
            process_env
                .environment
                .insert("PARTITA_TRACE".into(), path.display().to_string());
            process_env
                .environment
                .insert("PARTITA_NODE".into(), nodes[node].name.clone());
        }
        if self.collects_assertions {
            assertions::add_variable(&mut process_env.environment, &self.directory, &nodes[node].name);
        }
        Ok(CommandSpec {
            program: program.into(),
            args: arguments.to_vec(),
            env: process_env.environment,
            directory: process_env.directory,
            stop_signal: process_env.stop_signal,
            answer_limit: process_env.answer_limit,
            ..CommandSpec::default()
        })
    }

    /// Lets the target write the files that a node needs into its directory.
    ///
    /// # Errors
    /// When they can't be written.
    pub(crate) fn prepare(&self, cluster: &Cluster, node: usize) -> anyhow::Result<()> {
        let (data, nodes) = (self.data(node), lock(&self.current_nodes).clone());
        self.target
            .prepare(&nodes, &nodes[node], &data)
            .and_then(|()| cluster.send_files(node))
            .with_context(|| format!("failed to write into {}", data.display()))
    }

    /// `None` if the target has no calls for changes.
    fn administrator(&self) -> anyhow::Result<Option<Arc<dyn Administrator>>> {
        let made = self
            .target
            .administrator(&lock(&self.current_nodes), CHANGE_TIMEOUT);
        Ok(made.map_err(anyhow::Error::from_boxed)?.map(Arc::from))
    }

    /// Which changes to the other program the nodes support.
    fn compatibility(&self) -> Compatibility {
        let other = self.programs.other.as_ref();
        other.map_or(Compatibility::FULL, |other| {
            Compatibility::of(&*self.target, &self.programs.first, other)
        })
    }

    /// A node's data directory.
    pub(crate) fn data(&self, node: usize) -> PathBuf {
        partita_stored_run::node_directory(&self.directory, &self.nodes[node].name).join("data")
    }
}

/// Starts a node with the first of these commands, and lets its restarts take the next in turn. Returns its pid.
pub(super) fn start_in_turn(
    cluster: &Cluster,
    node: usize,
    commands: &[CommandSpec],
) -> anyhow::Result<Option<i32>> {
    let pid = cluster.start(node, commands[0].clone())?;
    if commands.len() > 1 {
        cluster.set_commands_in_turn(node, [&commands[1..], &commands[..1]].concat());
    }
    Ok(pid)
}

/// The operator of a cluster.
pub(crate) struct Operator {
    /// The administrator is replaced when a node moves.
    administrator: Mutex<Option<Arc<dyn Administrator>>>,
    may_truncate_logs: bool,
    absences: Option<Absences>,
    pub(super) cluster: Arc<Cluster>,
    pub(super) launcher: Arc<Launcher>,
    /// The nodes that may have been removed since their last start with an empty disk.
    perhaps_removed: Mutex<BTreeSet<usize>>,
}

impl Operator {
    /// # Errors
    /// When the target's administration client can't be created.
    pub(crate) fn new(
        plan: &Plan,
        cluster: &Arc<Cluster>,
        launcher: Arc<Launcher>,
    ) -> anyhow::Result<Operator> {
        let (exclusions, stages) = (plan.exclusions(), launcher.target.facts().stages);
        let has_step = stages.is_some_and(|it| it.after_lost_majority(&launcher.nodes, None).is_some());
        Ok(Operator {
            absences: (has_step || !exclusions.is_empty()).then(|| Absences::new(exclusions)),
            administrator: Mutex::new(launcher.administrator()?),
            // Somebody's cluster gets only what was asked for. In virtual time it may take thousands of requests, each of them costly.
            may_truncate_logs: (plan.target.facts().administers.contains(&Capability::Snapshots)
                || plan.target.facts().snapshot_evidence.is_some())
                && !plan.is_unpromised("snapshot")
                && !plan.placement.is_attached()
                && !plan.virtual_time,
            cluster: Arc::clone(cluster),
            launcher,
            perhaps_removed: Mutex::default(),
        })
    }

    fn administrator(&self) -> Option<Arc<dyn Administrator>> {
        lock(&self.administrator).clone()
    }

    /// Makes a change through the target's administrator, and records one of members for the judge.
    async fn ask(&self, change: Change) -> Changed {
        let Some(administrator) = self.administrator() else {
            return Changed::Rejected("the target has no such call".into());
        };
        let of_member = match change {
            Change::Add(node) | Change::Promote(node) => Some((node, MemberChange::Voter)),
            Change::AddLearner(node) | Change::Demote(node) => Some((node, MemberChange::Learner)),
            Change::Remove(node) => Some((node, MemberChange::Removed)),
            Change::Transfer(_) | Change::Snapshot(_) => None,
        };
        let recorder = lock(&self.launcher.rewinds).recorder.clone();
        let Some(((node, to), recorder)) = of_member.zip(recorder) else {
            return administrator.change(change).await;
        };
        let (name, asked) = (self.cluster.name(node), recorder.now());
        recorder.node_at(asked, name, Event::ChangeAsked(to));
        let acknowledged = |by| {
            let by = self.cluster.name(by).into();
            recorder.node(name, Event::ChangeAcknowledged { asked, by });
        };
        let changed = administrator.change_and_tell(change, &acknowledged).await;
        if !matches!(changed, Changed::Unknown(_)) {
            let is_made = changed == Changed::Done;
            recorder.node(name, Event::ChangeEnded { asked, is_made });
        }
        changed
    }

    /// Removes a node. Its program may then end by itself, if the target's programs do.
    async fn remove_member(&self, node: usize) -> Changed {
        if self.launcher.target.facts().ends_when_removed {
            self.cluster.excuse(node, Some("it was removed from the cluster"));
        }
        let changed = self.ask(Change::Remove(node)).await;
        match changed {
            Changed::Done | Changed::Unknown(_) => drop(lock(&self.perhaps_removed).insert(node)),
            // Unless an earlier request may still take effect.
            Changed::Rejected(_) if !lock(&self.perhaps_removed).contains(&node) => {
                self.cluster.excuse(node, None)
            }
            Changed::Rejected(_) => {}
        }
        changed
    }

    /// Writes a wiped node's files anew. A power cut must not take them: it is not the node that failed to sync them.
    fn prepare(&self, node: usize) -> anyhow::Result<()> {
        self.launcher.prepare(&self.cluster, node)?;
        self.cluster.settle_disk(node);
        Ok(())
    }

    async fn lose_disk(&self, node: usize) -> anyhow::Result<usize> {
        let wiped = self.cluster.wipe(node, SYNCED).await;
        // Even after an error the directory may be empty, and the node will be restarted.
        self.prepare(node)?;
        Ok(wiped?)
    }

    async fn restart_empty(&self, node: usize, command: CommandSpec) -> anyhow::Result<i32> {
        // This comes first, because another fault may start the node at any moment, and must not start it as a member.
        self.cluster.set_command(node, command.clone());
        let _disk = self.cluster.take_disks(&[node]).await;
        for _ in 0..ATTEMPTS {
            if let Some(pid) = self.cluster.kill(node)
                && self.cluster.wait_for_exit(node, pid, GONE).await.is_none()
            {
                bail!("pid {pid} still runs after {} s", GONE.as_secs());
            }
            let wiped = self.cluster.wipe(node, SYNCED).await;
            wiped.context("can't delete its data")?;
            self.prepare(node)?;
            // If another fault has started the node meanwhile, it may have read the old data.
            if let Some(pid) = self.cluster.start(node, command.clone())? {
                lock(&self.perhaps_removed).remove(&node);
                let may_exit = self.member_facts().starts_after_add;
                self.cluster
                    .excuse(node, may_exit.then_some("it had not joined yet"));
                return Ok(pid);
            }
        }
        bail!("other faults keep restarting it")
    }
}

impl ClusterOperator for Operator {
    fn change(&self, change: Change) -> BoxFuture<'_, Changed> {
        match change {
            Change::Remove(node) => Box::pin(self.remove_member(node)),
            _ => Box::pin(self.ask(change)),
        }
    }

    /// The built-in targets need nothing of a node to add it.
    fn awaits_joining_nodes(&self) -> bool {
        self.launcher.target.facts().definition.is_some()
    }

    fn member_facts(&self) -> MemberFacts {
        self.launcher.target.facts().members
    }

    fn move_node(&self, node: usize) -> Result<(), String> {
        let moved = lock(&self.launcher.current_nodes)[node].moved();
        lock(&self.launcher.current_nodes)[node] = moved;
        *lock(&self.administrator) = self
            .launcher
            .administrator()
            .map_err(|error| format!("{error:#}"))?;
        Ok(())
    }

    fn park(&self, node: usize) -> BoxFuture<'_, Result<i32, String>> {
        Box::pin(async move {
            self.restart_empty(node, CommandSpec::stand_in())
                .await
                .map_err(|error| format!("{error:#}"))
        })
    }

    fn replaces_lost_disks(&self) -> bool {
        procedures::replaces_lost_disks(&*self.launcher.target)
    }

    fn rewinder(&self) -> Option<&dyn Rewinder> {
        Some(self)
    }

    fn absences(&self) -> Option<&Absences> {
        self.absences.as_ref()
    }

    fn after_lost_majority(&self) -> Option<BoxFuture<'_, Result<(), String>>> {
        let stages = self.launcher.target.facts().stages?;
        stages.after_lost_majority(&self.launcher.nodes, self.cluster.control_source())
    }

    fn truncate_log(&self, leader: usize) -> BoxFuture<'_, bool> {
        Box::pin(async move {
            match self.administrator().filter(|_| self.may_truncate_logs) {
                Some(administrator) => administrator.truncate_log(leader).await,
                None => false,
            }
        })
    }

    fn settling(&self) -> Duration {
        let administrator = self.administrator();
        administrator.map_or(Duration::ZERO, |administrator| administrator.settling())
    }

    fn transfer_from(&self, leader: usize, to: Option<usize>) -> BoxFuture<'_, (Changed, Option<usize>)> {
        match self.administrator() {
            Some(administrator) => Box::pin(async move { administrator.transfer_from(leader, to).await }),
            None => Box::pin(async move { (self.ask(Change::Transfer(to)).await, None) }),
        }
    }

    fn is_maintained(&self) -> bool {
        self.launcher.target.facts().is_maintained
    }

    fn maintain(&self, node: usize, task: Maintenance) -> BoxFuture<'_, Result<String, Changed>> {
        match self.administrator() {
            Some(administrator) => Box::pin(async move { administrator.maintain(node, task).await }),
            None => Box::pin(async { Err(Changed::Rejected("the target has no such call".into())) }),
        }
    }

    fn faults(&self) -> &'static [CommandFault] {
        self.launcher.target.facts().faults
    }

    fn commands(&self, fault: &str, node: usize) -> Option<FaultCommands> {
        let nodes = lock(&self.launcher.current_nodes);
        self.launcher.target.fault_commands(fault, &nodes, &nodes[node])
    }

    fn can_upgrade(&self) -> Result<(), String> {
        self.launcher.compatibility().upgrade
    }

    fn bears_mixed_programs(&self) -> bool {
        self.launcher.compatibility().mixed
    }

    fn allow_downgrade(&self) -> BoxFuture<'_, Result<Option<String>, String>> {
        Box::pin(async move {
            let program = &self.launcher.programs.first;
            match (self.launcher.compatibility().downgrade, self.administrator()) {
                (Downgrade::Free, _) => Ok(None),
                (Downgrade::OnRequest, Some(administrator)) => {
                    administrator.allow_downgrade(program).await.map(Some)
                }
                _ => Err(format!(
                    "target `{}` does not support a downgrade to {}",
                    self.launcher.target.name(),
                    program.version
                )),
            }
        })
    }

    fn wipe(&self, node: usize) -> BoxFuture<'_, Result<usize, String>> {
        Box::pin(async move { self.lose_disk(node).await.map_err(|error| format!("{error:#}")) })
    }

    fn start_anew(&self, node: usize) -> BoxFuture<'_, Result<i32, String>> {
        Box::pin(async move {
            let started = async {
                self.restart_empty(node, self.launcher.command(node, Start::Joining)?)
                    .await
            };
            started.await.map_err(|error| format!("{error:#}"))
        })
    }
}
