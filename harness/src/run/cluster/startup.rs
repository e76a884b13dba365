//! Brings up hosts and network, starts the nodes, and waits until they form a healthy cluster.

use std::net::{IpAddr, SocketAddr};
use std::path::PathBuf;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, Weak};
use std::time::{Duration, SystemTime};

use anyhow::{Context, anyhow};
use futures_util::future::try_join_all;
use humantime::format_rfc3339_micros;
use partita_nemesis::{Cluster, PortRole, disk, fault};
use partita_stored_run::CheckOutcome;
use partita_stored_run::evidence::Evidence;
use partita_target::{ByGroup, SnapshotEvidence};
use partita_targets::{ClientOptions, ClusterTarget, Node, Remark};
use tokio::time::Instant;

use super::cluster_operator::{Launcher, Operator};
use super::line_counter::LineCounter;
use super::node_status::{MemberLists, StatusPoller};
use super::setup::RunContext;
use super::supervision::Restarter;
use super::waves::{Wave, waves};
use super::{failed_start, fresh_start, padding_trial, supervision};
use crate::run::clients::operation_dispatch::Operations;
use crate::run::clients::restarts::Restarts;
use crate::run::clients::{ClientFactory, Clients};
use crate::run::observe::recorder::Recorder;
use crate::run::observe::seen::TimeZero;
use crate::run::observe::{assertions, node_diagnostics};
use crate::run::watchers::online_checker::Tap;
use crate::run::watchers::trace;

/// How long a node may take to report its status.
const STATUS_TIMEOUT: Duration = Duration::from_millis(500);
/// How long one attempt to initialize the cluster may take, and how long to wait before the next.
const INITIALIZE_TIMEOUT: Duration = Duration::from_secs(2);
const INITIALIZE_PAUSE: Duration = Duration::from_millis(50);
/// How often to look whether a node has a new process.
const PROCESS_POLL: Duration = Duration::from_millis(20);

/// The fact that says what is missing from the nodes' status.
const STATUS: &str = "status of the nodes";
/// The fact that says what became of `--value-size`.
const VALUES: &str = "values";

/// What a load needs of the start.
#[derive(Clone, Copy, Default)]
pub(crate) struct Needs {
    /// How many clients must be ready.
    pub(crate) clients: u32,
    /// Whether a copy of the node's first data is kept, for [fresh starts](fresh_start).
    pub(crate) first_data: bool,
}

/// Brings up the hosts and the network.
pub(crate) async fn connect(run: &RunContext<'_>) -> anyhow::Result<Arc<Cluster>> {
    let plan = run.plan;
    run.facts.add(run.programs.facts());
    let left_out = plan.missed_faults().map(|(fault, why)| format!("{fault}: {why}"));
    run.facts
        .list("left out of the faults", &Vec::from_iter(left_out));
    let real = run
        .deployment
        .connect(plan, &run.programs, &run.sandbox, &run.directory);
    let programs = [&*run.programs.first.path, &run.programs.options.own_program];
    run.clock.connect(run.clock_context(), programs, real).await
}

/// Gives the hosts the disks and clocks that the planned faults need.
pub(crate) fn prepare_hosts(run: &RunContext<'_>, cluster: &Arc<Cluster>) -> anyhow::Result<()> {
    let plan = run.plan;
    super::host_versions::record(run, cluster);
    trace::begin(plan, &run.directory, cluster)?;
    let (progress, interrupted) = (run.progress.clone(), Arc::downgrade(cluster));
    tokio::spawn(async move {
        progress.interrupted().await;
        interrupted.upgrade().inspect(|it| it.cut_short());
    });
    let for_healing = Arc::downgrade(cluster);
    run.progress.before_exit(move || {
        if let Some(cluster) = for_healing.upgrade() {
            cluster.heal_on_exit();
        }
    });
    if !plan.disk_faults().is_empty() {
        let options = disk::Options::default();
        let disks = match cluster.mount_disks(options)? {
            disk::DiskSupport::Everything if plan.has_strict_disks() => {
                let atomic_bytes = plan.target.facts().run_defaults.atomic_bytes;
                cluster.make_disks_strict(atomic_bytes);
                let torn = atomic_bytes.map(|bytes| {
                    format!(
                        "; writes are atomic in units of {}",
                        partita_history::counted(bytes, "byte")
                    )
                });
                format!(
                    "strict: the controller can undo data for {} s unless its file was synced, and names unless their directory was{}",
                    options.write_back_age.as_secs(),
                    torn.unwrap_or_default()
                )
            }
            disk::DiskSupport::Everything => format!(
                "passed through by the controller, which can undo what was not synced: data for {} s, names for {} s",
                options.write_back_age.as_secs(),
                options.commit_age.as_secs()
            ),
            reach @ disk::DiskSupport::Syncs => {
                format!("plain folders: faults of syncs only, by {}", reach.means())
            }
        };
        run.facts.note("disks", disks);
    }
    if plan.changes_clocks()
        && let Some(mechanism) = cluster.prepare_clocks()?
    {
        run.facts.note("clocks bent by", mechanism);
    }
    Ok(())
}

/// The nodes, as the target sees them.
pub(crate) fn nodes(run: &RunContext<'_>, cluster: &Cluster) -> Vec<Node> {
    // A cluster that already runs is where the user says.
    let [client, peer] = run
        .target
        .facts()
        .fixed_ports
        .map(|it| it.filter(|_| !run.plan.placement.is_attached()));
    let at = |port: Option<u16>, address: SocketAddr| {
        SocketAddr::new(address.ip(), port.unwrap_or(address.port()))
    };
    let node = |(node, name): (usize, &String)| Node {
        name: name.clone(),
        peer_listen: at(peer, cluster.listen(node, PortRole::Peer)),
        client_listen: at(client, cluster.listen(node, PortRole::Client)),
        peer: at(peer, cluster.peer_address(node)),
        client: at(client, cluster.client_address(node)),
        control: at(client, cluster.control_address(node)),
    };
    run.plan.nodes.iter().enumerate().map(node).collect()
}

/// Starts all nodes and waits until they form a healthy cluster. Returns `None` if the run is interrupted first. `steps` is
/// the file in which our own servers record their steps.
///
/// # Errors
/// When they don't: with the reason, and the last lines of their logs.
pub(crate) async fn start_nodes(
    run: &RunContext<'_>,
    cluster: &Arc<Cluster>,
    steps: Option<PathBuf>,
    needs: Needs,
) -> anyhow::Result<Option<(Launcher, StatusPoller)>> {
    if (0..run.plan.nodes.len()).any(|node| run.plan.must_not_kill(node)) {
        cluster.wait_longer_for_exits();
    }
    let options = run.target_options();
    let for_cluster = |target| ClusterTarget::new(target, &options);
    let mut launcher = Launcher {
        target: for_cluster(run.target),
        later_targets: run.plan.later_targets.iter().copied().map(for_cluster).collect(),
        keeps_first_data: needs.first_data && !run.target.facts().has_setup_steps,
        restarter: Restarter::default(),
        started: None,
        programs: run.programs.clone(),
        nodes: Arc::new(nodes(run, cluster)),
        current_nodes: nodes(run, cluster).into(),
        directory: run.directory.clone(),
        rewinds: Default::default(),
        trace: trace::path(run.plan, &run.directory),
        collects_assertions: assertions::are_collected(run.plan),
        tracing_environment: run.plan.tracing_environment(),
    };
    launcher.programs.options.steps = steps;
    launcher.programs.options.directory.clone_from(&run.directory);
    if let Some(image) = &run.programs.image {
        let is_own = |node| !run.target.facts().role(node).is_shipped;
        cluster.use_image(image, &run.directory, &options.shared, &is_own)?;
    }
    let (target, nodes, source) = (&*launcher.target, &launcher.nodes, cluster.control_source());
    cluster.start_relay(|network| target.relay(nodes, network))?;
    let observer = target.observer(nodes, source, STATUS_TIMEOUT);
    let observer = supervision::with_processes(observer.map_err(anyhow::Error::from_boxed)?, cluster, target);
    let mut status = StatusPoller::new(observer, Arc::clone(nodes), target);
    if let Some(SnapshotEvidence::Log(text)) = target.facts().snapshot_evidence {
        let counter = |node| Some((node, LineCounter::new(run.deployment.log(cluster, node)?, text)));
        status.logged_snapshots = (0..cluster.len()).filter_map(counter).collect();
    }
    let has_warned = AtomicBool::new(false);
    let refusal = || {
        for remark in target.remarks() {
            match remark {
                Remark::NoStart(why) => return Some(why),
                Remark::Note(text) if !has_warned.swap(true, Relaxed) => run.progress.line(&text),
                _ => {}
            }
        }
        None
    };
    let hopeless = || {
        let exit = refusal().or_else(|| node_diagnostics::unexpected_exits(cluster).into_iter().next());
        exit.or_else(|| status.too_many_groups())
    };
    let (roles, limit) = (target.facts().roles, target.facts().start_limit);
    let not_ready = |why: String| {
        let lines = [
            vec![why],
            launcher.restarter.describe(cluster),
            Vec::from_iter(failed_start::cure(cluster, &launcher).or_else(|| status.may_hide_groups())),
        ]
        .concat();
        anyhow!(run.deployment.not_ready(cluster, target, &lines.join("\n")))
    };
    // Asks again and again until all these nodes are ready. Without any, it waits until the cluster is initialized.
    let wait_for = async |needed: &[usize], must_lead: bool| {
        let (deadline, mut pause) = (Instant::now() + limit, INITIALIZE_PAUSE);
        loop {
            let mut state = target.initialize(nodes, source, INITIALIZE_TIMEOUT).await;
            if !needed.is_empty() {
                state = status.are_ready(needed, must_lead).await;
            }
            let Err(why) = state else { return Ok(()) };
            if let Some(why) = hopeless() {
                return Err(not_ready(why));
            }
            if Instant::now() >= deadline {
                return Err(not_ready(format!("after {} s: {why}", limit.as_secs())));
            }
            tokio::time::sleep(pause).await;
            // A wrong password should not cost somebody's server thousands of logins.
            if run.plan.placement.is_attached() {
                pause = (pause * 2).min(Duration::from_secs(1));
            }
        }
    };
    let waits_for_first = target.facts().waits_for_first && run.deployment.sees_processes();
    let mut started = None;
    let ready = async {
        for Wave {
            needed,
            must_lead,
            starting,
            jobs,
        } in waves(roles, cluster.len(), waits_for_first)
        {
            if !needed.is_empty() {
                wait_for(&needed, must_lead).await?;
            }
            for node in starting {
                launcher
                    .restarter
                    .keep_running(cluster, node, target.facts().role(node).restart);
                run.deployment.start_node(cluster, &launcher, node)?;
                if run.deployment.sees_processes() {
                    let (cluster, target) = (Arc::downgrade(cluster), launcher.target.clone());
                    tokio::spawn(follow_starts(cluster, target, Arc::clone(nodes), node, source));
                }
            }
            let jobs = jobs
                .into_iter()
                .map(|job| supervision::run_job(target, nodes, job, &run.directory));
            try_join_all(jobs).await?;
        }
        started = Some(SystemTime::now());
        wait_for(&[], false).await?;
        status.ready(limit, hopeless).await.map_err(not_ready)?;
        // The answers that show a cluster ready may also show that its statuses can't be followed.
        refusal()
            .or_else(|| status.too_many_groups())
            .map_or(Ok(()), |why| Err(not_ready(why)))
    };
    tokio::select! {
        biased;
        ready = ready => ready?,
        () = run.progress.interrupted() => return Ok(None),
    }
    launcher.started = started;
    Ok(Some((launcher, status)))
}

/// Runs the target's [`after_start`](partita_targets::Target::after_start) once for each process of a node, whichever fault has
/// started it, for as long as the cluster exists.
async fn follow_starts(
    cluster: Weak<Cluster>,
    target: ClusterTarget,
    nodes: Arc<Vec<Node>>,
    node: usize,
    source: Option<IpAddr>,
) {
    let process = || cluster.upgrade().map(|cluster| cluster.status(node).pid());
    while let (Some(pid), Some(steps)) = (process(), target.after_start(&nodes, node, source)) {
        let changed = async {
            while process() == Some(pid) {
                tokio::time::sleep(PROCESS_POLL).await;
            }
        };
        let steps = async {
            if pid.is_some() {
                steps.await;
            }
            std::future::pending().await
        };
        tokio::select! {
            biased;
            () = changed => {}
            () = steps => {}
        }
    }
}

/// A running cluster, and everything that works on it.
#[derive(Clone)]
pub(crate) struct LiveCluster {
    /// What faults act on.
    pub(crate) faults: fault::Context,
    pub(crate) launcher: Arc<Launcher>,
    pub(crate) status: Arc<StatusPoller>,
    pub(crate) clients: Arc<Clients>,
    pub(crate) recorder: Arc<Recorder>,
    /// The lists of members that the nodes gave before the load.
    pub(crate) first_members: ByGroup<MemberLists>,
    /// How the trial of large values went, if there was one.
    pub(crate) large_values: Option<CheckOutcome>,
    pub(crate) zero: TimeZero,
}

impl LiveCluster {
    /// [Starts the nodes](start_nodes), then the clients, and then the run's clock. Returns `None` if the run is interrupted first.
    pub(crate) async fn start(
        run: &RunContext<'_>,
        cluster: &Arc<Cluster>,
        tap: Tap,
        steps: Option<PathBuf>,
        needs: Needs,
    ) -> anyhow::Result<Option<LiveCluster>> {
        let plan = run.plan;
        run.progress.phase("starting");
        let _lap = run.times.lap("start");
        let Some((launcher, status)) = start_nodes(run, cluster, steps, needs).await? else {
            return Ok(None);
        };
        if let Some(lacks) = status.observer.lacks() {
            run.progress.line(&format!("{STATUS}: {lacks}"));
            run.facts.note(STATUS, lacks);
        }
        let factory = ClientFactory {
            target: launcher.target.clone(),
            nodes: Arc::clone(&launcher.nodes),
            homes: plan.homes(),
            prefix: run.deployment.key_prefix(),
            options: ClientOptions {
                object: run.workload.object(),
                reads: plan.reads,
                isolation: plan.isolation,
                timeout: Duration::from_millis(plan.operation_timeout_ms),
            },
            final_timeout: plan.final_timeout(),
            padding: plan.padding(),
            binds_clients: plan.binds_clients(),
            has_patient_workers: plan.awaits_late_answers() && !plan.faults.is_empty(),
        };
        let mut large_values = None;
        match (plan.value_size, plan.values_together()) {
            (None, _) => {}
            (Some(size), Ok(_)) => {
                let tried = tokio::select! {
                    biased;
                    tried = padding_trial::run(plan, &factory, cluster) => tried?,
                    () = run.progress.interrupted() => return Ok(None),
                };
                large_values = tried.checked(run)?;
                run.facts.note(VALUES, format!("padded to {size}"));
            }
            (Some(_), Err(why)) => {
                let text = format!("not padded in workload `{}`: {why}", plan.workload.name());
                run.progress.line(&format!("{VALUES}: {text}"));
                run.facts.note(VALUES, text);
            }
        }
        let (first_members, groups) = (status.member_lists(), status.groups());
        status.aim_at_first_group();
        if let Some(least) = groups
            .values()
            .map(Vec::len)
            .min()
            .filter(|&it| it < cluster.len())
        {
            cluster.note_smallest_group(least);
        }
        cluster.settle_disks();
        let (status, launcher) = (Arc::new(status), Arc::new(launcher));
        let faults = fault::Context {
            cluster: Arc::clone(cluster),
            observer: Arc::<StatusPoller>::clone(&status),
            operator: Some(Arc::new(Operator::new(plan, cluster, Arc::clone(&launcher))?)),
        };
        if needs.first_data && !launcher.keeps_first_data {
            fresh_start::keep_after_setup(run, &launcher, &faults).await?;
        } else if needs.first_data && large_values.is_some() {
            // A test case must go the same way when it is repeated as the first.
            let answers = fresh_start::start_anew(run, &launcher, &faults).await?;
            anyhow::ensure!(
                answers || run.progress.is_interrupted(),
                "after the trial of large values, the node did not start again"
            );
        }
        let ready = tokio::select! {
            biased;
            ready = factory.first_clients(needs.clients) => ready?,
            () = run.progress.interrupted() => return Ok(None),
        };
        // A script may take seconds to start, which must not count as time of the load.
        let generator = plan.workload.generator_for(&plan.parameters_for(groups.len()));

        let recorder = Arc::new(Recorder::new(&run.directory).context("can't create the history")?);
        if let Some(trace) = trace::path(plan, &run.directory) {
            recorder.keep_time_in(&trace).context("can't open the trace")?;
        }
        crate::run::lock(&launcher.rewinds).recorder = Some(Arc::clone(&recorder));
        let zero = cluster.time_of_day();
        cluster.begin_load();
        let time_zero = TimeZero::new(recorder.moment(0).into_std(), zero);
        run.facts.note(
            partita_stored_run::TIME_ZERO,
            format_rfc3339_micros(zero).to_string(),
        );
        let since_command = format!("{} ms", run.times.elapsed().as_millis());
        run.clock
            .note_cost(&run.facts, "time to first operation", since_command);
        if !factory.prefix.is_empty() && !plan.is_sql() {
            run.facts.note("names of keys begin with", &factory.prefix);
            let key_prefix = factory.prefix.clone();
            Evidence::amend(&run.directory, |it| Evidence { key_prefix, ..it })?;
        }
        let clients = Arc::new(Clients {
            factory,
            concurrency: plan.concurrency,
            ready: ready.into(),
            is_resting: Default::default(),
            calls: plan.is_control.then(Default::default),
            operations: Operations::new(
                plan,
                generator,
                Arc::clone(&recorder),
                tap,
                run.clock.request_times(plan),
                plan.records_restarts().then(|| Restarts::new(cluster)),
            ),
        });
        Ok(Some(LiveCluster {
            faults,
            launcher,
            status,
            clients,
            recorder,
            first_members,
            large_values,
            zero: time_zero,
        }))
    }
}
