//! A run that a test starts. Its nodes are the test program, too. (`harness/examples/own-store` is the same from outside.)

use std::net::IpAddr;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use partita::checker::findings::{Fate, Item, Series};
use partita::checker::{
    Anomaly, CheckContext, CheckResult, History, HistoryChecker, InputError, Outcome, Verdict,
};
use partita::fault::{Fault, FaultFacts, FaultOutcome, Healed, Injected, PlannedFault, Shape};
use partita::model::Model;
use partita::target::*;
use partita::workload::{Generator, Workload};

use crate::folder::{assert_check_agrees, stored_verdict};
use crate::longer_runs::{TooLittle, until_enough};
use crate::seeds::seeded_test;
use crate::support::{json, printed, turn};

/// Our own Raft, as if somebody had added it.
struct Added;

fn raft() -> &'static dyn Target {
    partita_targets::find("raft").unwrap()
}

impl Target for Added {
    fn name(&self) -> &'static str {
        "added"
    }

    fn summary(&self) -> &'static str {
        "our own Raft under another name"
    }

    fn facts(&self) -> TargetFacts<'_> {
        let mut facts = TargetFacts::default();
        facts.run_defaults.concurrency = Some(9);
        facts
    }

    fn functions(&self, object: &str) -> &'static [&'static str] {
        raft().functions(object)
    }

    fn locate(&self, options: &Options) -> Result<Program, String> {
        raft().locate(options)
    }

    fn command(
        &self,
        program: &Program,
        options: &Options,
        cluster: &[Node],
        node: &Node,
        data: &Path,
        start: Start,
    ) -> Vec<String> {
        raft().command(program, options, cluster, node, data, start)
    }

    fn client(
        &self,
        cluster: &[Node],
        node: usize,
        name: &str,
        options: ClientOptions,
    ) -> Result<Box<dyn Client>, ClientError> {
        raft().client(cluster, node, name, options)
    }

    fn observer(
        &self,
        cluster: &[Node],
        source: Option<IpAddr>,
        timeout: Duration,
    ) -> Result<Box<dyn Observer>, ClientError> {
        raft().observer(cluster, source, timeout)
    }
}

/// Reads and writes, as if somebody had added them.
struct AddedWorkload {
    extra_checks: &'static [&'static str],
}

fn plain_register() -> &'static dyn Workload {
    partita_workloads::find("plain-register").unwrap()
}

impl Workload for AddedWorkload {
    fn name(&self) -> &'static str {
        "added-register"
    }

    fn summary(&self) -> &'static str {
        "a built-in workload under another name"
    }

    fn object(&self) -> &'static str {
        plain_register().object()
    }

    fn functions(&self) -> &'static [&'static str] {
        plain_register().functions()
    }

    fn model(&self) -> &'static str {
        REGISTER.name
    }

    fn extra_checks(&self) -> &'static [&'static str] {
        self.extra_checks
    }

    fn generator(&self) -> Box<dyn Generator> {
        plain_register().generator()
    }
}

/// The register, as if somebody had added it.
const REGISTER: Model = Model {
    name: "added-register",
    summary: "the built-in register under another name",
    specification: |options| (Model::by_name("register").unwrap().specification)(options),
};

/// Pauses the first node.
struct AddedFault;

impl Fault for AddedFault {
    fn name(&self) -> &'static str {
        "added-pause"
    }

    fn summary(&self) -> &'static str {
        "Pauses the first node."
    }

    fn facts(&self) -> FaultFacts {
        let mut facts = FaultFacts::default();
        facts.shapes_on_request = &[Shape {
            name: "lowest",
            summary: "the same node",
        }];
        facts
    }

    fn shapes(&self) -> &'static [Shape] {
        &[Shape {
            name: "first",
            summary: "the first node",
        }]
    }

    fn inject<'a>(
        &'a self,
        context: &'a partita::fault::Context,
        _: &'a PlannedFault,
    ) -> BoxFuture<'a, Injected> {
        Box::pin(async {
            let Some(pid) = context.cluster.pause(0) else {
                return Injected::skipped("first", "it does not run");
            };
            let nodes = vec![context.cluster.name(0).to_owned()];
            let heal = |context: partita::fault::Context| -> BoxFuture<'static, Healed> {
                Box::pin(async move {
                    context.cluster.resume(0);
                    Healed {
                        outcome: FaultOutcome::Confirmed,
                        evidence: "it was told to go on".into(),
                    }
                })
            };
            Injected::new(
                "the first node",
                nodes,
                FaultOutcome::Confirmed,
                format!("paused pid {pid}"),
                heal,
            )
        })
    }
}

/// Compares a run with the `check` of its own program, and asks for another try if it did too little.
fn exercised(run: partita::Run) -> Result<partita::Run, TooLittle> {
    let command = stored_verdict(run.directory())["command"].take();
    let (starter, _) = command.as_str().unwrap().split_once(" run ").unwrap();
    assert_check_agrees(run.directory(), Command::new(starter));
    match stored_verdict(run.directory())["verdict"] == "not-exercised" {
        true => Err(TooLittle::Operations(run.to_string())),
        false => Ok(run),
    }
}

#[test]
fn a_test_runs_a_cluster_and_gives_a_command_that_repeats_it() {
    let _turn = turn();
    let (run, seconds) = until_enough(|factor| {
        let seconds = u64::from(5 * factor);
        let run = seeded_test(&Added)
            .nodes(3)
            .workload(&AddedWorkload { extra_checks: &[] })
            .model(REGISTER)
            .fault(&AddedFault)
            .nemesis("added-pause")
            .time_limit(Duration::from_secs(seconds))
            .seed(7)
            .run();
        Ok((exercised(run)?, seconds))
    });
    assert!(run.is_valid(), "{run}");
    let text = run.to_string();
    let report = run.directory().join("report.html");
    assert!(
        text.contains(report.to_str().unwrap()) && report.is_file(),
        "{text}"
    );

    let (_, command) = text.split_once("reproduce").expect("a command");
    let command = command.lines().next().unwrap().trim();
    assert!(
        command.ends_with(
            &format!(" run added --nodes 3 --workload added-register --nemesis added-pause --time-limit {seconds}s --seed 7")
        ),
        "{text}"
    );
    // It has every command, and knows the target.
    let (starter, _) = command.split_once(" run ").unwrap();
    let listed = Command::new(starter).arg("list").output().unwrap();
    assert!(printed(&listed).contains("\n  added "), "{}", printed(&listed));
    assert!(printed(&listed).contains("\n  added-pause:lowest "));
    let plan = std::fs::read_to_string(run.directory().join("plan.toml")).unwrap();
    assert!(plan.contains("\nconcurrency = 9\n"), "{plan}");
    let verdict = std::fs::read_to_string(run.directory().join("verdict.json")).unwrap();
    for added in [r#""model": "added-register""#, r#""added-pause": {"#] {
        assert!(verdict.contains(added), "{verdict}");
    }
}

/// Allows this many writes.
struct WriteQuota(&'static str, usize);

impl HistoryChecker for WriteQuota {
    fn name(&self) -> &str {
        self.0
    }

    fn summary(&self) -> &str {
        "only so many writes succeed"
    }

    fn check(&self, history: &History, _: &CheckContext<'_>) -> Result<CheckResult, InputError> {
        let operations = history.operations().enumerate();
        let mut writes = operations.filter(|(_, op)| op.f == "write" && op.outcome == Outcome::Ok);
        Ok(match writes.nth(self.1) {
            None => CheckResult::new(Verdict::Valid, "The quota was kept."),
            Some((id, write)) => {
                let anomaly = Anomaly::new(
                    history,
                    "write over quota",
                    vec![id],
                    "One write too many succeeded.",
                );
                let mut result = CheckResult::invalid("The quota was exceeded.", vec![anomaly]);
                let mut item = Item::new(None, "the surplus".into(), Fate::Lost).at(&write);
                item.contradicted_by = Some(id);
                result.findings.items.push(item);
                for title in ["Writes over quota", "A second chart"] {
                    let mut series = Series::new(title, "");
                    series.add(&write, write.invoked.time, 1.0);
                    result.findings.series.push(series);
                }
                result.findings.figures.insert("quota".into(), "one write".into());
                result
            }
        })
    }
}

#[test]
fn a_check_of_ones_own_decides_a_run_and_is_known_to_every_command() {
    let _turn = turn();
    let run = until_enough(|factor| {
        let run = seeded_test(&Added)
            .nodes(3)
            .workload(&AddedWorkload {
                extra_checks: &["large-quota", "small-quota"],
            })
            .model(REGISTER)
            .checker(&WriteQuota("large-quota", usize::MAX))
            .checker(&WriteQuota("small-quota", 1))
            .nemesis("none")
            .time_limit(factor * Duration::from_secs(2))
            .run();
        exercised(run)
    });
    let (text, directory) = (run.to_string(), run.directory());
    let has_anomaly = |text: &str| {
        text.to_lowercase().contains("write over quota") && text.contains("One write too many succeeded.")
    };
    assert!(run.is_invalid() && has_anomaly(&text), "{text}");
    let read = |name: &str| std::fs::read_to_string(directory.join(name)).unwrap();
    assert!(
        text.contains("The quota was exceeded.") && !text.contains("not linearizable"),
        "{text}"
    );
    assert!(has_anomaly(&read("report.html")));
    assert!(
        text.contains("the surplus lost: ") && text.contains("quota: one write"),
        "{text}"
    );
    // The plain command does not have the check, so it can only render what was stored.
    let first = read("report.html");
    let again = crate::support::partita(&["report"])
        .arg(directory)
        .output()
        .unwrap();
    assert!(again.status.success(), "{}", printed(&again));
    for page in [first, read("report.html")] {
        for shown in [
            r#""title":"Writes over quota""#,
            r#""title":"A second chart""#,
            r#""examples":"the surplus""#,
            r#""item":"the surplus""#,
            r#"["quota","one write"]"#,
        ] {
            assert!(page.contains(shown), "{shown}");
        }
    }
    let summary: serde_json::Value = serde_json::from_str(&read("verdict.json")).unwrap();
    let verdicts = [0, 1, 2].map(|at| summary["checks"][at]["verdict"].as_str().unwrap());
    assert_eq!(verdicts, ["valid", "valid", "invalid"]);

    let (_, command) = text.split_once("reproduce").expect("a command");
    let (starter, _) = command.trim().split_once(" run ").unwrap();
    let own = |words: &[&str]| {
        Command::new(starter)
            .args(words)
            .current_dir(directory)
            .output()
            .unwrap()
    };
    let listed = printed(&own(&["list", "models"]));
    assert!(
        listed.contains("\n  small-quota ") && listed.contains("only so many writes"),
        "{listed}"
    );
    assert_eq!(
        own(&["check", ".", "--model", "large-quota"]).status.code(),
        Some(0)
    );
    for words in [&["check", ".", "--model", "small-quota"][..], &["check", "."]] {
        let checked = own(&[words, &["--html", "again.html"]].concat());
        assert_eq!(checked.status.code(), Some(1), "{}", printed(&checked));
        assert!(has_anomaly(&printed(&checked)) && has_anomaly(&read("again.html")));
        let file = &json(&own(&[words, &["--json"]].concat()))["files"][0];
        assert_eq!(file["analysis"]["anomalies"][0]["name"], "write over quota");
        let others = file["other_checks"].as_array().map(Vec::len);
        assert_eq!(others, (words.len() == 2).then_some(2));
    }
    let stock = printed(
        &crate::support::partita(&["check", directory.to_str().unwrap()])
            .output()
            .unwrap(),
    );
    assert!(stock.contains("`small-quota`"), "{stock}");
}

/// Programs could use the name `sql` before Partita did.
struct OwnSql;

impl Workload for OwnSql {
    fn name(&self) -> &'static str {
        "sql"
    }

    fn summary(&self) -> &'static str {
        "registers"
    }

    fn object(&self) -> &'static str {
        plain_register().object()
    }

    fn functions(&self) -> &'static [&'static str] {
        plain_register().functions()
    }

    fn model(&self) -> &'static str {
        "sql"
    }

    fn generator(&self) -> Box<dyn Generator> {
        plain_register().generator()
    }
}

#[test]
fn a_workload_and_a_model_of_ones_own_may_be_named_sql() {
    let _turn = turn();
    let run = until_enough(|factor| {
        let test = seeded_test(&Added).nodes(3).workload(&OwnSql).nemesis("none");
        let test = test.model(Model {
            name: "sql",
            ..REGISTER
        });
        let run = test.time_limit(factor * Duration::from_secs(1)).run();
        exercised(run)
    });
    let junit = std::fs::read_to_string(run.directory().join("junit.xml")).unwrap();
    assert!(
        run.is_valid() && junit.contains("linearizability (sql)"),
        "{run}{junit}"
    );
}

#[test]
fn a_check_of_ones_own_may_be_named_sql() {
    let _turn = turn();
    let run = until_enough(|factor| {
        let test = seeded_test(&Added).nodes(3).workload(&OwnSql).nemesis("none");
        let test = test.checker(&WriteQuota("sql", 1));
        let run = test.time_limit(factor * Duration::from_secs(1)).run();
        exercised(run)
    });
    assert!(
        run.is_invalid() && run.to_string().contains("One write too many succeeded."),
        "{run}"
    );
}

#[test]
#[should_panic(expected = "has no verdict")]
fn a_run_that_can_not_be_made_is_no_violation() {
    seeded_test(&Added).nemesis("no-such-fault").run();
}
