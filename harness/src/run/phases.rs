//! The phases of a run, in their order.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use anyhow::{Context, bail};
use futures_util::future::OptionFuture;
use humantime::format_rfc3339_micros;
use partita_checker::Analysis;
use partita_history::History;
use partita_nemesis::fault::Context as FaultContext;
use partita_nemesis::lab::Lab;
use partita_nemesis::{Cluster, PortRole, disk};
use partita_reports::run::Summary;
use partita_targets::{ClientOptions, ClusterTarget, Node, Options, Program, Target};
use partita_workloads::Workload;
use tokio::sync::oneshot;

use super::checks::invariants::Invariants;
use super::checks::{self, Observed, VIOLATION};
use super::checks::{processes, replicas};
use super::clients::{Clients, ReadyClients};
use super::node_status::StatusPoller;
use super::offline_checker::{CHECK, OfflineChecker, OfflineResult, checker_options, model};
use super::online_checker::{self, OnlineChecker, OnlineResult, Tap};
use super::operations::Operations;
use super::operator::{Launcher, Operator};
use super::recorder::Recorder;
use super::startup::{self, Start};
use super::timings::Timings;
use super::{broken_clients, load, program_checksum, recovery, remarks};
use crate::plan::Plan;
use crate::progress::Progress;

/// How long a node may take to report its status.
pub(super) const STATUS_TIMEOUT: Duration = Duration::from_millis(500);
/// How long killed nodes may take to end. They need a processor for that, which a busy machine may not have for a while.
pub(super) const STOP_LIMIT: Duration = Duration::from_secs(30);
/// How long a verdict waits for the online checker. Where many outcomes are unknown, that can be far behind.
const SECOND_OPINION: Duration = Duration::from_secs(2);

/// The fact that says what nodes do not tell.
const STATUS: &str = "status of the nodes";

/// Everything that a run needs.
pub(crate) struct RunContext<'a> {
    pub(crate) plan: &'a Plan,
    pub(crate) target: &'static dyn Target,
    pub(crate) workload: &'static dyn Workload,
    pub(crate) options: &'a Options,
    pub(crate) program: &'a Program,
    /// The program that `upgrade` changes nodes to.
    pub(crate) other: Option<&'a Program>,
    pub(crate) lab: &'a Lab,
    pub(crate) directory: &'a Path,
    /// When the command was given.
    pub(crate) began: Instant,
    pub(crate) times: &'a Timings,
    pub(crate) progress: &'a Progress,
}

/// What a run learns besides its history.
#[derive(Default)]
pub(super) struct Notes {
    /// What the verdict depends on.
    pub(super) observed: Observed,
    /// What only the report shows.
    pub(super) facts: BTreeMap<String, String>,
}

impl Notes {
    pub(super) fn fact(&mut self, name: &str, value: impl Into<String>) {
        self.facts.insert(name.to_owned(), value.into());
    }
}

/// Runs the plan and fills in the summary, up to the verdict. Returns `None` if there is nothing to judge.
///
/// # Errors
/// When the harness broke or the target did not start. No node outlives this call in either case.
pub(crate) async fn run(
    run: &RunContext<'_>,
    summary: &mut Summary,
) -> anyhow::Result<Option<PendingExplanation>> {
    let mut notes = Notes::default();
    let preparing = run.times.first("preparation");
    let cluster = set_up(run, &mut notes).await?;
    let (tap, online) = online_checker::follow(model(run)?, &checker_options(run.plan))
        .context("can't start the online checker's thread")?;
    let invariants = match run.plan.invariants {
        true => Some(Invariants::follow(run.target.name().parse()?, run.directory)?),
        false => None,
    };
    drop(preparing);

    let tested = test(run, &cluster, tap, &online, invariants.as_ref(), &mut notes).await;
    let torn_down = tear_down(run, &cluster, &mut notes).await;
    let invariants = OptionFuture::from(invariants.map(Invariants::finish)).await;
    let tested = tested?;
    torn_down?;
    notes.observed.invariants = invariants.transpose()?;

    let Some(recorded) = tested else {
        checks::not_begun(summary);
        summary.facts.extend(notes.facts);
        return Ok(None);
    };
    verdict(run, recorded, online, notes, summary).await.map(Some)
}

/// Tests a cluster, from the start of its nodes to the last read. Returns `None` if the run was interrupted before clients
/// began.
async fn test(
    run: &RunContext<'_>,
    cluster: &Arc<Cluster>,
    tap: Tap,
    online: &OnlineChecker,
    invariants: Option<&Invariants>,
    notes: &mut Notes,
) -> anyhow::Result<Option<Recorded>> {
    let Some(live) = start(run, cluster, tap, invariants, notes).await? else {
        return Ok(None);
    };
    let metrics = live.watch.start_recording(run.directory, &live.recorder);
    let (alarm, progress) = (online.alarm(), run.progress.clone());
    let announcing = tokio::spawn(async move { progress.violation(&alarm.await) });

    let next = load::run(run, &live, online, invariants, notes).await?;
    let remarks = || remarks::of(cluster, live.clients.target.remarks());
    if notes.observed.ended == VIOLATION || remarks::breach(&remarks()).is_some() {
        cluster.final_heal()?;
    } else {
        recovery::run(run, &live, online, next, notes).await?;
    }
    notes.observed.remarks = remarks();
    let violated = notes.observed.ended == VIOLATION;

    // The history is complete, so it is checked while we look at the nodes.
    let tap = live.clients.operations.untap();
    let judging = OfflineChecker::begin(run)?;
    // That reads everything, and others may use a cluster that already ran.
    if !violated && run.plan.attach.is_empty() {
        let _lap = run.times.lap("comparison of the nodes");
        notes.observed.replicas = replicas::compare(&live.watch, &run.plan.nodes).await;
    }
    metrics.stop().await?;
    announcing.abort();
    notes.observed.snapshots_installed = live.watch.snapshots_installed();
    // Of a cluster that already ran, the logs are elsewhere.
    let has_logs = run.plan.attach.is_empty() && run.target.logs_one_leader_a_term();
    if has_logs {
        live.watch.read_logs(|node| cluster.folder(node).to_owned())?;
    }
    let has_one_leader = has_logs || run.target.has_one_leader_a_term();
    notes.observed.leaders_apart = has_one_leader.then(|| live.watch.leaders_apart());
    Ok(Some(Recorded { tap, judging }))
}

/// A complete history, which is being checked.
struct Recorded {
    /// Through which the online checker was told of events.
    tap: Option<Tap>,
    judging: OfflineChecker,
}

/// A running cluster, and everything that works on it.
pub(super) struct LiveCluster {
    /// What faults act on.
    pub(super) faults: FaultContext,
    pub(super) watch: Arc<StatusPoller>,
    pub(super) clients: Clients,
    pub(super) recorder: Arc<Recorder>,
}

/// Creates the network, or takes the cluster that already runs.
pub(super) async fn network(run: &RunContext<'_>) -> anyhow::Result<Arc<Cluster>> {
    let RunContext {
        plan, lab, directory, ..
    } = run;
    if plan.attach.is_empty() {
        return Ok(Cluster::start_network(lab, &plan.nodes, directory).await?);
    }
    let nodes = plan.attach.iter();
    let nodes: Vec<_> = nodes
        .map(|attached| (attached.node.clone(), attached.address))
        .collect();
    Ok(Cluster::attach(lab, &nodes, directory)?)
}

/// Since 1970.
fn microseconds(time: SystemTime) -> i64 {
    let since = time.duration_since(UNIX_EPOCH).unwrap_or_default();
    i64::try_from(since.as_micros()).unwrap_or(i64::MAX)
}

/// What the names of keys and clients begin with. A cluster that already runs may hold what earlier runs wrote, so there each run uses
/// names of its own.
pub(super) fn prefix(plan: &Plan) -> String {
    match plan.attach.is_empty() {
        true => String::new(),
        false => format!("partita-{:x}-", microseconds(SystemTime::now())),
    }
}

/// Creates the network, and the disks and clocks that the planned faults need.
async fn set_up(run: &RunContext<'_>, notes: &mut Notes) -> anyhow::Result<Arc<Cluster>> {
    let plan = run.plan;
    note_programs(run, notes);
    let left_out = plan.left_out.iter().map(|(fault, why)| format!("{fault}: {why}"));
    let left_out: Vec<String> = left_out.collect();
    if !left_out.is_empty() {
        notes.fact("left out of the faults", left_out.join("; "));
    }
    let cluster = network(run).await?;
    let for_healing = Arc::downgrade(&cluster);
    run.progress.before_the_end(move || {
        if let Some(cluster) = for_healing.upgrade() {
            cluster.let_go();
        }
    });
    if !plan.disk_faults().is_empty() {
        let options = disk::Options::default();
        let disks = match cluster.mount_disks(options)? {
            disk::Reach::Everything => format!(
                "passed through by the controller, which can undo what was not synced: data for {} s, names for {} s",
                options.write_back_age.as_secs(),
                options.commit_age.as_secs()
            ),
            reach @ disk::Reach::Syncs => {
                format!("plain folders: faults of syncs only, by {}", reach.means())
            }
        };
        notes.fact("disks", disks);
    }
    if plan.bends_clocks()
        && let Some(means) = cluster.prepare_clocks()?
    {
        notes.fact("clocks bent by", means);
    }
    Ok(cluster)
}

fn note_programs(run: &RunContext<'_>, notes: &mut Notes) {
    notes.fact("target version", &*run.program.version);
    // The version is enough for the program that was found.
    if run.plan.binary.is_some() || run.other.is_some() {
        notes.fact("program", program_checksum::of(run.program));
    }
    if let Some(other) = run.other {
        let told = format!("{}, {}", program_checksum::of(other), other.version);
        notes.fact("other program", told);
    }
}

/// Starts the nodes, and prepares everything that works on them. Returns `None` if the run is interrupted meanwhile.
async fn start(
    run: &RunContext<'_>,
    cluster: &Arc<Cluster>,
    tap: Tap,
    invariants: Option<&Invariants>,
    notes: &mut Notes,
) -> anyhow::Result<Option<LiveCluster>> {
    let plan = run.plan;
    run.progress.phase("starting");
    let _lap = run.times.lap("start");
    let nodes = Arc::new(members(cluster, plan));
    let target = ClusterTarget::new(run.target);
    let observer = target
        .observer(&nodes, cluster.control_source(), STATUS_TIMEOUT)
        .map_err(anyhow::Error::from_boxed)?;
    let watch = Arc::new(StatusPoller::new(observer, Arc::clone(&nodes), &*target));
    let launcher = Launcher {
        target: target.clone(),
        program: run.program.clone(),
        other: run.other.cloned(),
        options: Options {
            steps: invariants.map(|invariants| invariants.file.clone()),
            ..run.options.clone()
        },
        nodes: Arc::clone(&nodes),
        directory: run.directory.to_owned(),
    };
    if startup::start(run, cluster, &launcher, &watch).await? == Start::Interrupted {
        return Ok(None);
    }
    cluster.settle_disks();
    if let Some(lacks) = watch.lacks() {
        run.progress.line(&format!("{STATUS}: {lacks}"));
        notes.fact(STATUS, lacks);
    }
    let faults = FaultContext {
        cluster: Arc::clone(cluster),
        observer: Arc::<StatusPoller>::clone(&watch),
        administrator: Some(Arc::new(Operator::new(cluster, launcher)?)),
    };

    let prefix = prefix(plan);
    let options = ClientOptions {
        object: run.workload.object(),
        reads: plan.reads,
        isolation: plan.isolation,
        timeout: Duration::from_millis(plan.operation_timeout_ms),
    };
    let started = tokio::select! {
        started = ReadyClients::new(&target, &nodes, &prefix, plan.concurrency, options) => started?,
        () = run.progress.interrupted() => return Ok(None),
    };

    let recorder = Arc::new(Recorder::new(run.directory).context("can't create the history")?);
    let zero = SystemTime::now();
    notes.observed.time_zero_us = Some(microseconds(zero));
    notes.fact(
        partita_reports::TIME_ZERO,
        format_rfc3339_micros(zero).to_string(),
    );
    let since_command = run.began.elapsed().as_millis();
    notes.fact("time to first operation", format!("{since_command} ms"));
    if !prefix.is_empty() {
        notes.fact("names of keys begin with", prefix.clone());
    }
    let clients = Clients {
        prefix,
        target,
        cluster: nodes,
        concurrency: plan.concurrency,
        options,
        started,
        operations: Arc::new(Operations::new(plan, run.workload, Arc::clone(&recorder), tap)),
    };
    Ok(Some(LiveCluster {
        faults,
        watch,
        clients,
        recorder,
    }))
}

/// The nodes and their addresses.
pub(super) fn members(cluster: &Cluster, plan: &Plan) -> Vec<Node> {
    let names = plan.nodes.iter().enumerate();
    names
        .map(|(node, name)| Node {
            name: name.clone(),
            peer_listen: cluster.listen(node, PortRole::Peer),
            client_listen: cluster.listen(node, PortRole::Client),
            peer: cluster.peer_address(node),
            client: cluster.client_address(node),
            control: cluster.control_address(node),
        })
        .collect()
}

/// Stops all nodes.
///
/// # Errors
/// When one can't be stopped, or when nodes ended because the machine failed them.
async fn tear_down(run: &RunContext<'_>, cluster: &Cluster, notes: &mut Notes) -> anyhow::Result<()> {
    let _lap = run.times.lap("end of the nodes");
    notes.observed.unexpected_exits = processes::told(cluster);
    let machine_failed = processes::machine_failed(cluster, run.directory);
    notes.facts.extend(cluster.facts().clone());
    let excused = cluster.excused_exits();
    if !excused.is_empty() {
        notes.fact("ended because of a fault", excused.join("; "));
    }
    let left = cluster.stop_all(STOP_LIMIT).await;
    if let Some(why) = machine_failed {
        bail!("{why}");
    }
    if !left.is_empty() {
        bail!("could not kill {}", left.join(", "));
    }
    Ok(())
}

/// Waits for both checkers, and puts the verdict into the summary.
async fn verdict(
    run: &RunContext<'_>,
    recorded: Recorded,
    online: OnlineChecker,
    mut notes: Notes,
    summary: &mut Summary,
) -> anyhow::Result<PendingExplanation> {
    run.progress.phase("checking");
    let OfflineResult {
        history,
        analysis,
        explained,
        waiting,
    } = recorded.judging.judged().await?;
    let followed = online.finish(recorded.tap, SECOND_OPINION).await?;
    let phases = run.times.phases();
    if let Some(check) = phases.iter().find(|phase| phase.name == CHECK) {
        notes.fact("checker time", format!("{} ms", check.ms));
    }
    notes.fact("online checker", followed.told());
    let agreed = followed.agree(&analysis);
    checks::judge(
        summary,
        run.plan,
        run.workload,
        &history,
        &notes.observed,
        analysis,
    );
    broken_clients::tell(summary, run.plan, &history, &notes.observed, run.directory);
    summary.facts.extend(notes.facts);
    agreed?;
    drop(waiting);
    Ok(PendingExplanation {
        history,
        explained,
        followed,
    })
}

/// What follows the verdict: the explanation of violations.
pub(crate) struct PendingExplanation {
    history: Arc<History>,
    explained: oneshot::Receiver<Analysis>,
    followed: OnlineResult,
}

impl PendingExplanation {
    /// Waits for the explanation, puts it into the summary, and returns the history.
    ///
    /// # Errors
    /// When the online checker disagrees.
    pub(crate) async fn told(self, summary: &mut Summary) -> anyhow::Result<History> {
        match self.explained.await {
            Ok(analysis) => {
                self.followed.agree(&analysis)?;
                checks::explain(summary, &self.history, analysis);
            }
            Err(_) => {
                let told = "could not be explained, because the checker panicked; the verdict stands";
                summary.facts.insert("the violation".to_owned(), told.to_owned());
            }
        }
        Ok(Arc::unwrap_or_clone(self.history))
    }
}
