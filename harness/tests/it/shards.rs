//! One night on several machines: by hand, over ssh, and on Kubernetes.

use std::fs::{self, File};
use std::path::Path;
use std::process::{Child, Stdio};

use serde_json::Value;

use crate::bed::{Bed, KUBERNETES, SSH};
use crate::folder::Folder;
use crate::formats::assert_documented;
use crate::support::{json, partita, printed, processes_with, turn, until};

/// A canary, a planted bug and three correct protocols, in virtual time.
const SIMULATED: &str = r#"
[[canaries]] # It's quick; a shell must not see `this` or $(that).
protocol = "raft"
defects = ["early-acks"]
simulated = true
tries = 60

[[simulations]]
protocols = ["raft"]
seeds = 60
options = "--defect early-acks"

[[simulations]]
protocols = ["paxos", "zab", "viewstamped"]
seeds = 15
options = "--faulty 2s --calm 2s"
"#;

const REAL: &str = r#"
[[runs]]
targets = ["raft"]
workloads = ["register"]
faults = ["kill:one"]
seeds = 4
options = "--nodes 3 --time-limit 8s --rate 500"
"#;

/// The names of a night's cells that were run, without the canaries.
fn cells(told: &Value) -> Vec<&str> {
    let names = told["cells"].as_array().unwrap().iter();
    let names = names.map(|cell| cell["name"].as_str().unwrap());
    names.filter(|name| !name.starts_with("canary")).collect()
}

/// The night has this many cells, each once and with its runs, and its verdict is the planted bug.
fn assert_whole(night: &Path, count: usize) {
    let told: Value = serde_json::from_slice(&fs::read(night.join("result.json")).unwrap()).unwrap();
    assert_eq!(told["verdict"], "invalid", "{told}");
    assert!(told["reason"].as_str().unwrap().contains("early-acks"), "{told}");
    let names = cells(&told);
    let distinct = std::collections::BTreeSet::from_iter(&names);
    assert_eq!((names.len(), distinct.len()), (count, count), "{told}");
    let page = fs::read_to_string(night.join("index.html")).unwrap();
    let links = Vec::from_iter(page.split('"').filter(|word| word.ends_with("/report.html")));
    let real = names.iter().filter(|name| !name.starts_with("simulated")).count();
    assert!(
        links.len() >= real && links.iter().all(|link| night.join(link).is_file()),
        "{links:?}"
    );
    assert!(night.join("junit.xml").is_file() && !night.with_added_extension("shards").exists());
}

#[test]
fn shards_merge_into_the_night_that_one_machine_would_run() {
    let home = Folder::new();
    fs::write(home.path().join("nightly.toml"), SIMULATED).unwrap();
    let command = |line: &str, index: &str| {
        let mut command = partita(&Vec::from_iter(line.split(' ')));
        command.env("JOB_COMPLETION_INDEX", index).current_dir(&home);
        command.arg("--json").output().unwrap()
    };
    let verdicts = [("a", "0"), ("b", "1")].map(|(name, index)| {
        let shard = command(&format!("matrix --seed 7 --shard auto/2 --dir {name}"), index);
        (shard.status.code(), name)
    });
    let (_, good) = verdicts.iter().find(|(code, _)| *code == Some(0)).unwrap();
    let merged = command("merge b a --dir night", "");
    assert_eq!(merged.status.code(), Some(1), "{}", printed(&merged));
    assert_whole(&home.path().join("night"), 4);
    let whole = command("matrix --seed 7 --dir whole", "");
    assert_eq!(cells(&json(&merged)), cells(&json(&whole)));

    let at_once = [(); 3].map(|()| {
        partita(&["merge", "a", "b"])
            .current_dir(&home)
            .stdout(Stdio::null())
            .spawn()
    });
    assert_eq!(
        at_once.map(|merge| merge.unwrap().wait().unwrap().code()),
        [Some(1); 3]
    );
    assert_eq!(command("merge whole", "").status.code(), Some(254));
    assert_eq!(fs::read_dir(home.path().join("runs")).unwrap().count(), 3);

    let half = command(&format!("merge {good} --dir half"), "");
    assert_eq!(half.status.code(), Some(3), "{}", printed(&half));
    command("matrix --seed 8 --shard 2/2 --time-budget 0s --dir other", "");
    let mixed = command("merge a other --dir mixed", "");
    assert_eq!(mixed.status.code(), Some(254));
    assert!(printed(&mixed).contains("different seeds (7 and 8)"));
}

#[test]
fn a_shard_refuses_a_controller_with_another_protocol() {
    let home = Folder::new();
    let input = home.path().join("input");
    fs::write(&input, "...").unwrap();
    let mut shard = partita(&["send-shard"]);
    let output = shard
        .arg(home.path())
        .stdin(File::open(input).unwrap())
        .output()
        .unwrap();
    assert_eq!(output.status.code(), Some(255));
    assert!(
        printed(&output).contains("use the same Partita"),
        "{}",
        printed(&output)
    );
}

/// Starts a night in a bed, and waits until a shard has ended a cell. Returns that shard's number.
fn begin(bed: &Bed, name: &str, machines: &str) -> (Child, String) {
    fs::write(bed.path().join("nightly.toml"), [SIMULATED, REAL].concat()).unwrap();
    let log = bed.path().join(format!("{name}.log"));
    let mut night = bed.partita("matrix");
    night.args(["--seed=7", "--dir", name]).args(machines.split(' '));
    night.stdout(Stdio::null()).stderr(File::create(&log).unwrap());
    let (mut night, mut shard) = (night.spawn().unwrap(), None);
    until("a cell has ended", || {
        let said = fs::read_to_string(&log).unwrap();
        assert_eq!(night.try_wait().unwrap(), None, "{said}");
        shard = said
            .split_once("[shard ")
            .and_then(|(_, rest)| rest.get(..1).map(str::to_owned));
        shard.is_some()
    });
    (night, shard.unwrap())
}

/// A hunt on two machines ends with its first violation, long before its time, and otherwise with both shards.
fn hunt(bed: &Bed, machines: &str) {
    let hunt = |more: &str| {
        let line = format!("hunt raft --nodes 3 --nemesis partition,kill --jobs 1 --json {machines} {more}");
        let output = bed.partita(&line).output().unwrap();
        let told = json(&output);
        assert_documented("partita hunt --on HOSTS --json", &told);
        (told, printed(&output))
    };
    let (found, said) = hunt("--defect stale-reads --time-budget 1h --dir found");
    let mut runs = found["shards"]
        .as_array()
        .unwrap()
        .iter()
        .filter_map(|shard| shard["run_dir"].as_str());
    assert!(
        found["verdict"] == "invalid" && runs.any(|run| bed.path().join(run).join("report.html").exists()),
        "{said}"
    );
    let (nothing, said) = hunt("--time-budget 1s --dir nothing");
    assert_eq!(
        nothing["reason"], "nothing was violated in 2 runs of 2 shards",
        "{said}"
    );
    assert_eq!(nothing["warnings"], serde_json::json!([]), "{said}");
    let commands = bed.shell("jq -c .command nothing/*/corpus.json | sort -u");
    assert_eq!(commands.lines().count(), 2, "{commands}");
}

fn exit_code(night: &mut Child) -> Option<i32> {
    until("the night is over", || night.try_wait().unwrap().is_some());
    night.wait().unwrap().code()
}

#[test]
#[ignore = "second tier"]
fn a_night_over_ssh_leaves_nothing_on_the_machines() {
    let _turn = turn();
    let Some(bed) = Bed::start(SSH) else {
        return;
    };
    let until_clean = || {
        until("the machines are clean", || {
            bed.shell("find one two -mindepth 1 -maxdepth 1").is_empty()
                && processes_with("send-shard\0shard").is_empty()
        });
    };
    let (mut night, _) = begin(&bed, "night", "--on one,two");
    assert_eq!(exit_code(&mut night), Some(1));
    assert_whole(&bed.path().join("night"), 8);
    until_clean();

    hunt(&bed, "--on one,two");
    until_clean();

    // One machine sees the end of its input. The other hears nothing any more.
    let (mut killed, _) = begin(&bed, "killed", "--on one,two");
    until("both run", || {
        bed.path().join("killed.shards/2/night.json").exists()
    });
    bed.shell("ip link set two down");
    killed.kill().unwrap();
    killed.wait().unwrap();
    until_clean();
}

#[test]
#[ignore = "second tier"]
fn a_night_as_a_job_survives_the_loss_of_a_pod() {
    let _turn = turn();
    let Some(bed) = Bed::start(KUBERNETES) else {
        return;
    };
    let machines = "--kubernetes localhost/partita:bed --shards 4";
    let until_clean = || {
        until("the Job is gone", || {
            bed.shell("kubectl get jobs,pods -o name").is_empty()
        })
    };
    let (mut night, shard) = begin(&bed, "night", machines);
    let index = shard.parse::<u8>().unwrap() - 1;
    bed.shell(&format!(
        "kubectl delete pod -l batch.kubernetes.io/job-completion-index={index}"
    ));
    assert_eq!(exit_code(&mut night), Some(1));
    let said = bed.shell("cat night.log");
    let pods = |shard: &str| said.matches(&format!("shard {shard} runs in the pod")).count();
    // The shard with the violation is not repeated.
    assert_eq!(
        (pods(&shard), ["1", "2", "3", "4"].map(pods).iter().sum()),
        (2, 5),
        "{said}"
    );
    assert_whole(&bed.path().join("night"), 8);
    until_clean();

    hunt(&bed, "--kubernetes localhost/partita:bed --shards 2");
    until_clean();

    let (mut killed, _) = begin(&bed, "killed", machines);
    killed.kill().unwrap();
    killed.wait().unwrap();
    until_clean();

    bed.shell("kubectl label namespace default pod-security.kubernetes.io/enforce=restricted");
    fs::write(
        bed.path().join("root.yaml"),
        "spec: {template: {spec: {securityContext: {runAsUser: 0}}}}",
    )
    .unwrap();
    let mut refused = bed.partita("matrix");
    let refused = refused
        .arg("--job-patch=root.yaml")
        .args(machines.split(' '))
        .output()
        .unwrap();
    assert_eq!(refused.status.code(), Some(255));
    assert!(
        printed(&refused).contains("violates PodSecurity"),
        "{}",
        printed(&refused)
    );
    until_clean();
}

const PATCH: &str = "
spec:
  template:
    metadata: {labels: {team: storage}}
    spec:
      imagePullSecrets: [{name: registry}]
      tolerations: [{key: tests, operator: Exists}]
      containers:
      - name: a-sidecar
        image: localhost/partita:bed
        command: ['sleep', '0']
        securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
      - name: partita
        resources: {requests: {memory: 300Mi}}
";

/// Continues [`PATCH`]: the pod's `partita` greets as another release.
const OTHER_VERSION: &str = r"
        env: [{name: PATH, value: /runs}]
        command:
        - /bin/sh
        - -c
        - PATH=/bin; printf '#!/bin/sh\necho partita shard 1\n' >new; busybox chmod +x new; busybox mv new partita; sleep 1d
";

#[test]
#[ignore = "second tier"]
fn a_patched_job_runs_in_a_restricted_namespace() {
    let _turn = turn();
    let Some(bed) = Bed::start(KUBERNETES) else { return };
    bed.shell("kubectl label namespace default pod-security.kubernetes.io/enforce=restricted");
    bed.shell("kubectl taint node bed tests:NoSchedule");
    fs::write(bed.path().join("patch.yaml"), PATCH).unwrap();
    let machines = "--kubernetes localhost/partita:bed --shards 1 --job-patch patch.yaml";
    let (mut night, _) = begin(&bed, "night", machines);
    let pod = bed.shell(
        "kubectl get pods -l team=storage -o json | jq -c '.items[].spec | [.imagePullSecrets[].name, .containers[1].resources[]]'",
    );
    assert_eq!(pod.trim(), r#"["registry",{"cpu":"2","memory":"300Mi"}]"#);
    assert_eq!(exit_code(&mut night), Some(1), "{}", bed.shell("cat night.log"));
    assert_whole(&bed.path().join("night"), 8);

    // The shard fails, and the sidecar keeps its pod alive.
    let held = PATCH.replace("'0'", "'1d'") + "        command: [sh, -c, 'exit 9']";
    let other_version = PATCH.to_owned() + OTHER_VERSION;
    for (patch, code, expected) in [
        (&*held, 255, "(Error, exit code 9)"),
        (&*other_version, 255, "the image has another version of Partita"),
        ("spec: {completions: 2}", 254, "spec.completions"),
    ] {
        fs::write(bed.path().join("patch.yaml"), patch).unwrap();
        let output = bed.partita(&format!("matrix {machines}")).output().unwrap();
        assert!(
            output.status.code() == Some(code) && printed(&output).contains(expected),
            "{}",
            printed(&output)
        );
    }
}
