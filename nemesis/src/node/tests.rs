//! The built-in faults need nothing of a node but requests that survive serialisation.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;

use partita_generator::faults::PlannedFault;
use partita_generator::settings::Settings;
use partita_history::FaultOutcome;

use super::*;
use crate::cluster::Cluster;
use crate::fault::{self, BoxFuture, ClusterObserver, Context, Injected, Status};
use crate::namespaces::NetnsThread;
use crate::network::Network;
use crate::sandbox::Sandbox;
use crate::schedule::verify_healed;

mod undoing;

/// Stands for a node on another machine: only JSON gets to it and back.
#[derive(Debug)]
struct OverJson(LocalNode);

impl Node for OverJson {
    fn handle(&self, request: Request) -> Result<Response, String> {
        let request = serde_json::to_string(&request).unwrap();
        let response = self.0.handle(serde_json::from_str(&request).unwrap());
        serde_json::from_str(&serde_json::to_string(&response).unwrap()).unwrap()
    }
}

struct AllAnswer;

impl ClusterObserver for AllAnswer {
    fn roles(&self) -> BoxFuture<'_, BTreeMap<String, String>> {
        Box::pin(async { BTreeMap::new() })
    }

    fn answers<'a>(&'a self, _: &'a str) -> BoxFuture<'a, bool> {
        Box::pin(async { true })
    }

    fn look(&self) -> BoxFuture<'_, Vec<Option<Status>>> {
        Box::pin(async { Vec::new() })
    }
}

fn context(cluster: Arc<Cluster>) -> Context {
    Context {
        cluster,
        observer: Arc::new(AllAnswer),
        operator: None,
    }
}

fn spec(program: &str, argument: &str) -> CommandSpec {
    CommandSpec {
        program: program.into(),
        args: vec![argument.into()],
        ..CommandSpec::default()
    }
}

/// The nodes' files are in `remote`. The folders that the cluster knows don't exist.
fn over_json(remote: &Path) -> Context {
    let (sandbox, names) = (Sandbox::none(), ["n1", "n2", "n3"].map(str::to_owned));
    let node = |name: &String| -> Arc<dyn Node> {
        let thread = Arc::new(NetnsThread::open(name, false).unwrap());
        Arc::new(OverJson(LocalNode::new(
            name,
            &remote.join(name),
            sandbox.mark(),
            thread,
        )))
    };
    let (folders, nodes) = (vec![remote.join("absent"); 3], names.iter().map(node).collect());
    context(Arc::new(Cluster::new(
        &sandbox,
        names.to_vec(),
        folders,
        nodes,
        Network::Attached(Vec::new()),
    )))
}

async fn inject(context: &Context, id: u64, name: &str) -> Injected {
    inject_with(context, id, name, Settings::default()).await
}

async fn inject_with(context: &Context, id: u64, name: &str, settings: Settings) -> Injected {
    let planned = PlannedFault {
        id,
        at_ms: 0,
        for_ms: 0,
        fault: name.into(),
        shape: "n2".into(),
        required: false,
        when: None,
        seed: id,
        settings,
    };
    fault::find(name).unwrap().inject(context, &planned).await
}

#[tokio::test]
async fn faults_work_on_nodes_that_only_json_reaches() {
    let remote = tempfile::tempdir().unwrap();
    let context = over_json(remote.path());
    let cluster = &context.cluster;
    for node in 0..3 {
        cluster.start(node, spec("sleep", "600")).unwrap();
    }
    let file = remote.path().join("n2/data/wal");
    std::fs::create_dir_all(file.parent().unwrap()).unwrap();
    std::fs::write(&file, [7; 100]).unwrap();
    let faults = [
        "pause",
        "file-descriptors",
        "memory",
        "kill",
        "stop",
        "restart-storm",
        "bit-rot",
    ];
    // A program that is still being loaded would die of a limit.
    let pid = cluster.status(1).pid().unwrap();
    let is_asleep = || crate::procfs::stat(pid).is_some_and(|stat| stat.state == 'S');
    while !is_asleep() {
        tokio::task::yield_now().await;
    }
    for (id, name) in (0..).zip(faults) {
        let injected = inject(&context, id, name).await;
        assert_eq!(
            injected.outcome,
            FaultOutcome::Confirmed,
            "{name}: {}",
            injected.evidence
        );
        assert_eq!(std::fs::read(&file).unwrap() != [7; 100], name == "bit-rot");
        let healed = injected.heal(&context).await.unwrap();
        assert_eq!(
            healed.outcome,
            FaultOutcome::Confirmed,
            "{name}: {}",
            healed.evidence
        );
        assert_eq!(verify_healed(cluster).await, Ok(()), "{name}");
    }
    assert_eq!(std::fs::read(&file).unwrap(), [7; 100]);

    let _never_healed = [
        inject(&context, 10, "cpu").await,
        inject(&context, 11, "pause").await,
    ];
    assert!(verify_healed(cluster).await.is_err());
    assert_eq!(
        cluster.final_heal().unwrap(),
        ["lifted the limits on n2", "resumed n2"]
    );
    assert_eq!(cluster.node(1).sample_stopped().0, 0);
}

#[tokio::test]
async fn exits_and_errors_of_the_system_survive_serialisation() {
    let remote = tempfile::tempdir().unwrap();
    let cluster = over_json(remote.path()).cluster;
    let Err(crate::ClusterError::Start { source, .. }) = cluster.start(0, spec("./missing", "")) else {
        panic!("there is no such program");
    };
    assert_eq!(source.kind(), io::ErrorKind::NotFound);
    let before = std::time::Instant::now();
    let pid = cluster.start(1, spec("false", "")).unwrap().unwrap();
    cluster
        .wait_for_exit(1, pid, partita_skip::wait_limit())
        .await
        .unwrap();
    let [exit] = &cluster.unexpected_exits()[..] else {
        panic!("one node has exited");
    };
    assert_eq!((exit.node.as_str(), exit.exit.code()), ("n2", Some(1)));
    assert!(exit.at >= before);
}

#[tokio::test]
async fn a_reason_to_exit_explains_what_was_logged_until_it_is_withdrawn() {
    let remote = tempfile::tempdir().unwrap();
    let cluster = over_json(remote.path()).cluster;
    let pid = cluster.start(0, spec("sleep", "600")).unwrap().unwrap();
    let log = remote.path().join("n1/node.log");
    let is_explained = |at| cluster.explained_output(0).iter().any(|it| it.contains(&at));
    std::fs::write(&log, "one").unwrap();
    assert!(!is_explained(0));
    cluster.excuse(0, Some("it was removed"));
    assert!(is_explained(0) && is_explained(3));
    cluster.excuse(0, None);
    std::fs::write(&log, "one two").unwrap();
    cluster.kill(0);
    let limit = partita_skip::wait_limit();
    cluster.wait_for_exit(0, pid, limit).await.unwrap();
    assert!(is_explained(0));
    assert!(!is_explained(3), "our kill excuses nothing before it");
}

#[tokio::test]
async fn an_exit_belongs_to_its_own_process() {
    let remote = tempfile::tempdir().unwrap();
    let cluster = over_json(remote.path()).cluster;
    let end = |pid| cluster.wait_for_exit(0, pid, partita_skip::wait_limit());
    let first = cluster.start(0, spec("sleep", "600")).unwrap().unwrap();
    cluster.kill(0);
    end(first).await.unwrap();
    let second = cluster.start(0, spec("false", "")).unwrap().unwrap();
    assert!(matches!(end(second).await, Some(ProcessState::Exited(_))));
    assert!(matches!(end(first).await, Some(ProcessState::Killed(_))));
}

#[tokio::test]
async fn no_healing_starts_a_node_while_another_fault_has_its_disk() {
    let remote = tempfile::tempdir().unwrap();
    let context = over_json(remote.path());
    let cluster = &context.cluster;
    cluster.start(1, spec("sleep", "600")).unwrap();
    let mut healing = Box::pin(inject(&context, 1, "kill").await.heal(&context));
    let disk = cluster.take_disks(&[1]).await;
    assert!(futures_util::FutureExt::now_or_never(&mut healing).is_none());
    assert!(cluster.status(1).has_ended());
    drop(disk);
    assert_eq!(healing.await.unwrap().outcome, FaultOutcome::Confirmed);
}

#[tokio::test]
async fn an_attached_node_is_never_touched_and_has_no_leftovers() {
    let folder = tempfile::tempdir().unwrap();
    let nodes = ["n1", "n2", "n3"].map(|name| (name.to_owned(), ([127, 0, 0, 1], 1).into()));
    let context = context(Cluster::attach(&Sandbox::none(), &nodes, folder.path()).unwrap());
    let error = context.cluster.start(0, spec("sleep", "600")).unwrap_err();
    assert!(
        error.to_string().contains("Partita did not start this node"),
        "{error}"
    );
    for name in ["kill", "pause", "cpu", "power-cut", "clock-jump", "bit-rot"] {
        assert_eq!(
            inject(&context, 0, name).await.outcome,
            FaultOutcome::Skipped,
            "{name}"
        );
    }
    assert!(context.cluster.final_heal().unwrap().is_empty());
    assert_eq!(verify_healed(&context.cluster).await, Ok(()));
}

#[test]
fn no_fault_reaches_past_the_interface() {
    // Asking what this machine supports is allowed: `cgroup_freezer::detect`, `clock::mechanism`, `disk::impossible`.
    let local = [
        "procfs",
        "/proc",
        "nix::",
        "rustix::",
        "libc",
        "std::fs",
        "std::thread",
        "std::process",
        ".data(",
        ".data_path(",
        ".folder(",
        "LocalNode",
        "NodeClock",
        "Freezer",
        "FuseDisk",
        "disk::files",
        "disk::damage",
    ];
    let files = std::fs::read_dir(Path::new(env!("CARGO_MANIFEST_DIR")).join("src/fault")).unwrap();
    let files: Vec<_> = files.map(|file| file.unwrap().path()).collect();
    assert!(files.len() > fault::ALL.len());
    for file in files {
        let text = std::fs::read_to_string(&file).unwrap();
        let code = text.lines().filter(|line| !line.trim_start().starts_with("//"));
        for line in code {
            assert!(
                !local.iter().any(|word| line.contains(word)),
                "{}: {line}",
                file.display()
            );
        }
    }
}
