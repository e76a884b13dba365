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
use partita_nemesis::fault::Context as Ground;
use partita_nemesis::lab::Lab;
use partita_nemesis::{Cluster, PortRole, disk};
use partita_reports::run::Summary;
use partita_targets::{ClientOptions, ClusterTarget, Node, Options, Program, Target};
use partita_workloads::Workload;
use tokio::sync::oneshot;

use super::clients::{Clients, Started};
use super::invariants::Invariants;
use super::judge::{self, Observed, VIOLATION};
use super::judging::{CHECK, Judged, Judging, checker_options, model};
use super::online::{self, Followed, Follower, Tap};
use super::operations::Operations;
use super::operator::{Operator, Starter};
use super::recorder::Recorder;
use super::starting::{self, Start};
use super::times::Times;
use super::watch::Watch;
use super::{exits, identity, load, recovery, remarks, replicas, useless};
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
pub(crate) struct Setting<'a> {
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
    pub(crate) times: &'a Times,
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
pub(crate) async fn run(setting: &Setting<'_>, summary: &mut Summary) -> anyhow::Result<Option<Story>> {
    let mut notes = Notes::default();
    let preparing = setting.times.first("preparation");
    let cluster = set_up(setting, &mut notes).await?;
    let (tap, follower) = online::follow(model(setting)?, &checker_options(setting.plan))
        .context("can't start the online checker's thread")?;
    let invariants = match setting.plan.invariants {
        true => Some(Invariants::follow(
            setting.target.name().parse()?,
            setting.directory,
        )?),
        false => None,
    };
    drop(preparing);

    let tested = test(setting, &cluster, tap, &follower, invariants.as_ref(), &mut notes).await;
    let torn_down = tear_down(setting, &cluster, &mut notes).await;
    let invariants = OptionFuture::from(invariants.map(Invariants::finish)).await;
    let tested = tested?;
    torn_down?;
    notes.observed.invariants = invariants.transpose()?;

    let Some(recorded) = tested else {
        judge::not_begun(summary);
        summary.facts.extend(notes.facts);
        return Ok(None);
    };
    verdict(setting, recorded, follower, notes, summary)
        .await
        .map(Some)
}

/// Tests a cluster, from the start of its nodes to the last read. Returns `None` if the run was interrupted before clients
/// began.
async fn test(
    setting: &Setting<'_>,
    cluster: &Arc<Cluster>,
    tap: Tap,
    follower: &Follower,
    invariants: Option<&Invariants>,
    notes: &mut Notes,
) -> anyhow::Result<Option<Recorded>> {
    let Some(stage) = start(setting, cluster, tap, invariants, notes).await? else {
        return Ok(None);
    };
    let metrics = stage.watch.start_recording(setting.directory, &stage.recorder);
    let (alarm, progress) = (follower.alarm(), setting.progress.clone());
    let announcing = tokio::spawn(async move { progress.violation(&alarm.await) });

    let next = load::run(setting, &stage, follower, invariants, notes).await?;
    let remarks = || remarks::of(cluster, stage.clients.target.remarks());
    if notes.observed.ended == VIOLATION || remarks::breach(&remarks()).is_some() {
        cluster.final_heal()?;
    } else {
        recovery::run(setting, &stage, follower, next, notes).await?;
    }
    notes.observed.remarks = remarks();
    let violated = notes.observed.ended == VIOLATION;

    // The history is complete, so it is checked while we look at the nodes.
    let tap = stage.clients.operations.untap();
    let judging = Judging::begin(setting)?;
    // That reads everything, and others may use a cluster that already ran.
    if !violated && setting.plan.attach.is_empty() {
        let _lap = setting.times.lap("comparison of the nodes");
        notes.observed.replicas = replicas::compare(&stage.watch, &setting.plan.nodes).await;
    }
    metrics.stop().await?;
    announcing.abort();
    notes.observed.snapshots_installed = stage.watch.snapshots_installed();
    // Of a cluster that already ran, the logs are elsewhere.
    let has_logs = setting.plan.attach.is_empty() && setting.target.logs_one_leader_a_term();
    if has_logs {
        stage.watch.read_logs(|node| cluster.folder(node).to_owned())?;
    }
    let has_one_leader = has_logs || setting.target.has_one_leader_a_term();
    notes.observed.leaders_apart = has_one_leader.then(|| stage.watch.leaders_apart());
    Ok(Some(Recorded { tap, judging }))
}

/// A complete history, which is being checked.
struct Recorded {
    /// Through which the online checker was told of events.
    tap: Option<Tap>,
    judging: Judging,
}

/// A running cluster, and everything that works on it.
pub(super) struct Stage {
    /// What faults act on.
    pub(super) ground: Ground,
    pub(super) watch: Arc<Watch>,
    pub(super) clients: Clients,
    pub(super) recorder: Arc<Recorder>,
}

/// Creates the network, or takes the cluster that already runs.
pub(super) async fn network(setting: &Setting<'_>) -> anyhow::Result<Arc<Cluster>> {
    let Setting {
        plan, lab, directory, ..
    } = setting;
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
async fn set_up(setting: &Setting<'_>, notes: &mut Notes) -> anyhow::Result<Arc<Cluster>> {
    let plan = setting.plan;
    note_programs(setting, notes);
    let left_out = plan.left_out.iter().map(|(fault, why)| format!("{fault}: {why}"));
    let left_out: Vec<String> = left_out.collect();
    if !left_out.is_empty() {
        notes.fact("left out of the faults", left_out.join("; "));
    }
    let cluster = network(setting).await?;
    let for_healing = Arc::downgrade(&cluster);
    setting.progress.before_the_end(move || {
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

fn note_programs(setting: &Setting<'_>, notes: &mut Notes) {
    notes.fact("target version", &*setting.program.version);
    // The version is enough for the program that was found.
    if setting.plan.binary.is_some() || setting.other.is_some() {
        notes.fact("program", identity::of(setting.program));
    }
    if let Some(other) = setting.other {
        let told = format!("{}, {}", identity::of(other), other.version);
        notes.fact("other program", told);
    }
}

/// Starts the nodes, and prepares everything that works on them. Returns `None` if the run is interrupted meanwhile.
async fn start(
    setting: &Setting<'_>,
    cluster: &Arc<Cluster>,
    tap: Tap,
    invariants: Option<&Invariants>,
    notes: &mut Notes,
) -> anyhow::Result<Option<Stage>> {
    let plan = setting.plan;
    setting.progress.phase("starting");
    let _lap = setting.times.lap("start");
    let nodes = Arc::new(members(cluster, plan));
    let target = ClusterTarget::new(setting.target);
    let observer = target
        .observer(&nodes, cluster.control_source(), STATUS_TIMEOUT)
        .map_err(anyhow::Error::from_boxed)?;
    let watch = Arc::new(Watch::new(observer, Arc::clone(&nodes), &*target));
    let starter = Starter {
        target: target.clone(),
        program: setting.program.clone(),
        other: setting.other.cloned(),
        options: Options {
            steps: invariants.map(|invariants| invariants.file.clone()),
            ..setting.options.clone()
        },
        nodes: Arc::clone(&nodes),
        directory: setting.directory.to_owned(),
    };
    if starting::start(setting, cluster, &starter, &watch).await? == Start::Interrupted {
        return Ok(None);
    }
    cluster.settle_disks();
    if let Some(lacks) = watch.lacks() {
        setting.progress.line(&format!("{STATUS}: {lacks}"));
        notes.fact(STATUS, lacks);
    }
    let ground = Ground {
        cluster: Arc::clone(cluster),
        observer: Arc::<Watch>::clone(&watch),
        administrator: Some(Arc::new(Operator::new(cluster, starter)?)),
    };

    let prefix = prefix(plan);
    let options = ClientOptions {
        object: setting.workload.object(),
        reads: plan.reads,
        isolation: plan.isolation,
        timeout: Duration::from_millis(plan.operation_timeout_ms),
    };
    let started = tokio::select! {
        started = Started::new(&target, &nodes, &prefix, plan.concurrency, options) => started?,
        () = setting.progress.interrupted() => return Ok(None),
    };

    let recorder = Arc::new(Recorder::new(setting.directory).context("can't create the history")?);
    let zero = SystemTime::now();
    notes.observed.time_zero_us = Some(microseconds(zero));
    notes.fact(
        partita_reports::TIME_ZERO,
        format_rfc3339_micros(zero).to_string(),
    );
    let since_command = setting.began.elapsed().as_millis();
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
        operations: Arc::new(Operations::new(
            plan,
            setting.workload,
            Arc::clone(&recorder),
            tap,
        )),
    };
    Ok(Some(Stage {
        ground,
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
async fn tear_down(setting: &Setting<'_>, cluster: &Cluster, notes: &mut Notes) -> anyhow::Result<()> {
    let _lap = setting.times.lap("end of the nodes");
    notes.observed.unexpected_exits = exits::told(cluster);
    let machine_failed = exits::machine_failed(cluster, setting.directory);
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
    setting: &Setting<'_>,
    recorded: Recorded,
    follower: Follower,
    mut notes: Notes,
    summary: &mut Summary,
) -> anyhow::Result<Story> {
    setting.progress.phase("checking");
    let Judged {
        history,
        analysis,
        explained,
        waiting,
    } = recorded.judging.judged().await?;
    let followed = follower.finish(recorded.tap, SECOND_OPINION).await?;
    let phases = setting.times.phases();
    if let Some(check) = phases.iter().find(|phase| phase.name == CHECK) {
        notes.fact("checker time", format!("{} ms", check.ms));
    }
    notes.fact("online checker", followed.told());
    let agreed = followed.agree(&analysis);
    judge::judge(
        summary,
        setting.plan,
        setting.workload,
        &history,
        &notes.observed,
        analysis,
    );
    useless::tell(
        summary,
        setting.plan,
        &history,
        &notes.observed,
        setting.directory,
    );
    summary.facts.extend(notes.facts);
    agreed?;
    drop(waiting);
    Ok(Story {
        history,
        explained,
        followed,
    })
}

/// What follows the verdict: the explanation of violations.
pub(crate) struct Story {
    history: Arc<History>,
    explained: oneshot::Receiver<Analysis>,
    followed: Followed,
}

impl Story {
    /// Waits for the explanation, puts it into the summary, and returns the history.
    ///
    /// # Errors
    /// When the online checker disagrees.
    pub(crate) async fn told(self, summary: &mut Summary) -> anyhow::Result<History> {
        match self.explained.await {
            Ok(analysis) => {
                self.followed.agree(&analysis)?;
                judge::explain(summary, &self.history, analysis);
            }
            Err(_) => {
                let told = "could not be explained, because the checker panicked; the verdict stands";
                summary.facts.insert("the violation".to_owned(), told.to_owned());
            }
        }
        Ok(Arc::unwrap_or_clone(self.history))
    }
}
