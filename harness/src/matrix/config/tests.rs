//! Tests of matrices.

use super::*;

const GOOD: &str = r#"
time-budget = "10m"
retries = 1

[[runs]]
targets = ["raft", "zab"]
workloads = ["register", "set"]
faults = ["partition,kill", "pause:one"]
seeds = 2
options = "--nodes 3 --time-limit 12s"

[[simulations]]
protocols = ["raft"]
seeds = 500

[[canaries]]
protocol = "raft"
defects = ["stale-reads", "early-acks"]
draw = 1
"#;

fn tests(text: &str, seed: u64, shard: Option<Shard>) -> anyhow::Result<Matrix> {
    let path = Path::new("nightly.toml");
    parse(path, text, seed, shard, crate::cli::matrix::PARSERS)
}

fn refused(text: &str) -> String {
    format!("{:#}", tests(text, 7, None).unwrap_err())
}

#[test]
fn every_combination_is_a_test_and_rounds_come_one_after_another() {
    let matrix = tests(GOOD, 7, None).unwrap();
    assert_eq!(
        (matrix.time_budget, matrix.retries),
        (Some(Duration::from_secs(600)), 1)
    );
    let names: Vec<_> = matrix.tests.iter().map(|test| test.name.as_str()).collect();
    assert_eq!(names.len(), 1 + 2 * 2 * 2 * 2 + 1);
    assert!(names[0].starts_with("canary raft "), "{names:?}");
    assert_eq!(
        names[1],
        "raft register partition,kill --nodes 3 --time-limit 12s seed 14"
    );
    assert!(names[10].ends_with("seed 15"), "{names:?}");
    assert_eq!(matrix.tests[1].load_ms, 12_000);
    assert_eq!(
        tests(GOOD, 7, None).unwrap().tests,
        matrix.tests,
        "the seed decides all"
    );
}

#[test]
fn shards_are_a_partition_and_each_has_its_canary() {
    let whole: Vec<_> = tests(GOOD, 7, None).unwrap().tests.into_iter().skip(1).collect();
    let mut joined = Vec::new();
    for number in 1..=3 {
        let part = tests(GOOD, 7, Some(Shard { number, of: 3 })).unwrap().tests;
        assert!(part[0].canary.is_some());
        joined.extend(part.into_iter().skip(1));
    }
    let sorted = |mut tests: Vec<MatrixTest>| {
        tests.sort_by(|a, b| a.name.cmp(&b.name));
        tests
    };
    assert_eq!(sorted(joined), sorted(whole));
    assert_eq!("3/8".parse(), Ok(Shard { number: 3, of: 8 }));
    for bad in ["0/8", "9/8", "3", "a/b"] {
        assert!(bad.parse::<Shard>().is_err(), "{bad}");
    }
}

#[test]
fn a_matrix_without_canaries_gets_some() {
    let runs = "[[runs]]\ntargets = [\"raft\"]\nworkloads = [\"register\"]\nfaults = [\"kill\"]\n";
    let canaries = |text: &str| -> Vec<Kind> {
        let matrix = tests(text, 3, None).unwrap();
        let canaries = matrix.tests.iter().filter(|test| test.canary.is_some());
        canaries.map(|test| test.kind).collect()
    };
    assert_eq!(canaries(runs), [Kind::Simulation, Kind::Run]);
    let simulations = "[[simulations]]\nprotocols = [\"raft\"]\nseeds = 5\n";
    assert_eq!(canaries(simulations), [Kind::Simulation]);
}

#[test]
fn tables_of_canaries_may_overlap_on_every_seed() {
    let table = "[[canaries]]\nprotocol = \"raft\"\ndefects = [\"stale-reads\", \"early-acks\"]\n";
    let other = format!("{table}options = \"--nodes 3\"\n");
    for seed in 0..10 {
        let matrix = tests(&format!("{GOOD}{table}{other}"), seed, None).unwrap();
        let canaries = matrix.tests.iter().filter(|test| test.canary.is_some());
        let names: Vec<_> = canaries.map(|test| test.name.as_str()).collect();
        assert_eq!(names.len(), 3, "seed {seed}: {names:?}");
        assert!(names[2].ends_with(" --nodes 3"), "seed {seed}: {names:?}");
    }
}

#[test]
fn all_workloads_are_those_that_fit() {
    let text = "[[runs]]\ntargets = [\"etcd\"]\nworkloads = [\"all\"]\nfaults = [\"none\"]\n";
    let matrix = tests(text, 3, None).unwrap();
    assert!(
        matrix
            .tests
            .iter()
            .any(|test| test.name.starts_with("etcd register "))
    );
    assert!(
        !matrix
            .tests
            .iter()
            .any(|test| test.name.starts_with("etcd queue "))
    );
}

#[test]
fn mistakes_are_reported_with_their_line() {
    for (wrong, message) in [
        (
            GOOD.replace("\"zab\"", "\"zaab\""),
            "nightly.toml:6: unknown target `zaab`; did you mean `zab`?",
        ),
        (
            GOOD.replace("\"set\"]", "\"sat\"]"),
            "nightly.toml:7: unknown workload `sat`; did you mean `set`?",
        ),
        (
            GOOD.replace("pause:one", "flood"),
            "nightly.toml:8: unknown fault `flood`; `partita list faults` shows all",
        ),
        (
            GOOD.replace("--nodes 3", "--nodes 33"),
            "--nodes 33 is out of range",
        ),
        (
            GOOD.replace("--nodes 3", "--knots 3"),
            "unexpected argument '--knots'",
        ),
        (
            GOOD.replace("--nodes 3", "--seed 3"),
            "cannot be used multiple times",
        ),
        (
            GOOD.replace("protocols = [\"raft\"]", "protocols = [\"graft\"]"),
            "nightly.toml:13: unknown protocol `graft`; did you mean `raft`?",
        ),
        (
            GOOD.replace("seeds = 500", "workloads = [\"abacus\"]\nseeds = 500"),
            "nightly.toml:14: ",
        ),
        (
            GOOD.replace("\"early-acks\"", "\"late-acks\""),
            "nightly.toml:18: unknown defect of raft `late-acks`",
        ),
        (
            GOOD.replace("draw = 1", "draw = 0"),
            "nightly.toml:16: `draw` and `tries` must be at least 1",
        ),
        (
            GOOD.replace("draw = 1", "tries = 1001"),
            "nightly.toml:16: `tries` in processes must be 1 to 1000",
        ),
        (
            GOOD.replace("10m", "10 minutes"),
            "nightly.toml:2: expected a number and a unit",
        ),
        (GOOD.replace("retries = 1", "retry = 1"), "line 3"),
        (
            GOOD.replace("seeds = 2", "seeds = 0"),
            "nightly.toml:5: seeds must be 1",
        ),
        (
            GOOD.replace("[\"raft\", \"zab\"]", "[]"),
            "nightly.toml:5: `targets` is empty",
        ),
        (GOOD.replace("\"zab\"", "\"raft\""), "is listed twice"),
        ("retries = 1".to_owned(), "the matrix is empty"),
    ] {
        let error = refused(&wrong);
        assert!(error.contains(message), "{message:?} is not in {error:?}");
    }
}

#[test]
fn an_attached_cluster_is_compacted_only_by_a_workload_that_is_named() {
    let has = |asked: &str, options: &str, workload: &str| {
        let text = format!(
            "[[runs]]\ntargets = ['etcd']\nworkloads = ['{asked}']\nfaults = ['none']\nseeds = 1\noptions = '{options}'"
        );
        let tests = tests(&text, 7, None).unwrap().tests;
        tests
            .iter()
            .any(|test| test.name.starts_with(&format!("etcd {workload} ")))
    };
    let attach = "--attach n1=127.0.0.1:2379";
    for workload in ["revisions", "plain-revisions", "watch", "kubernetes"] {
        assert!(!has("all", attach, workload), "{workload}");
    }
    assert!(has("all", attach, "plain-watch") && has("watch", attach, "watch") && has("all", "", "watch"));
}
