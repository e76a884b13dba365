//! Plans: what is refused, and what repeats them.

mod earlier_release;
mod options;
mod reproduce;
mod settings;
mod twins;

use std::path::Path;

use super::*;
use crate::text::documented_formats::assert_documented;

/// The plan that a command line gives on a machine where every fault is possible. Its seed is 7.
pub(crate) fn asked(line: &str) -> anyhow::Result<Plan> {
    asked_where(line, |_| None)
}

pub(super) fn asked_where(line: &str, obstacle: Obstacle) -> anyhow::Result<Plan> {
    let request = RunRequest {
        seed: Some(7),
        ..request(line)?
    };
    Plan::settled(request)?.allow_named_shapes().draw(obstacle)
}

/// A small definition, to which `[run]` can be added.
const DEFINITION: &str = r#"
summary = "a store"
node.command = "store {address} {data}"
register.read = { get = "/{key}" }
register.write = { put = "/{key}", body = "{value}" }
"#;

/// A definition in a file. Plans read that again, so it must outlive their use.
pub(crate) struct Definition(tempfile::TempDir);

impl Definition {
    pub(crate) fn new(text: &str) -> Definition {
        let definition = Definition(tempfile::tempdir().unwrap());
        std::fs::write(definition.path(), text).unwrap();
        definition
    }

    /// [`DEFINITION`], and more.
    pub(crate) fn with(more: &str) -> Definition {
        Definition::new(&format!("{DEFINITION}\n{more}"))
    }

    pub(crate) fn path(&self) -> String {
        self.0.path().join("store.toml").display().to_string()
    }

    pub(crate) fn asked(&self, options: &str) -> anyhow::Result<Plan> {
        asked(&format!("{} {options}", self.path()))
    }
}

/// What the words after `partita run` ask for.
pub(crate) fn request(line: &str) -> anyhow::Result<RunRequest> {
    let words = Vec::from_iter(line.split_whitespace().map(str::to_owned));
    crate::cli::run_options::parse(&words, &[])
}

/// The plan of a command line with `--schedule` and a file with this text.
pub(super) fn scheduled(line: &str, text: &str) -> anyhow::Result<Plan> {
    let folder = tempfile::tempdir()?;
    let path = folder.path().join("schedule.toml");
    std::fs::write(&path, text)?;
    asked(&format!("{line} --schedule {}", path.display()))
}

/// A plan of thirty seconds with these faults.
pub(crate) fn plan(nemesis: &str) -> Plan {
    asked(&format!("raft --nemesis {nemesis}")).unwrap()
}

/// Why a command line gives no plan.
pub(super) fn refused(line: &str) -> String {
    format!("{:#}", asked(line).unwrap_err())
}

/// Asserts that `plan.toml` holds all of a plan, and returns its text.
pub(super) fn read_back(plan: &Plan) -> String {
    let text = toml::to_string(plan).unwrap();
    assert_eq!(toml::from_str::<RunRequest>(&text).unwrap(), plan.to_request());
    text
}

pub(super) fn shapes(plan: &Plan) -> BTreeSet<&str> {
    plan.faults.iter().map(|fault| fault.shape.as_str()).collect()
}

#[test]
fn plans_are_read_back_from_toml() {
    let plan = plan("all");
    assert!(!plan.faults.is_empty());
    assert_file_is_documented(&plan);
    read_back(&plan);
}

fn assert_file_is_documented(plan: &Plan) {
    let text = toml::to_string(plan).unwrap();
    assert_documented("plan.toml", &toml::from_str(&text).unwrap());
}

/// Files that version 0.1.0 wrote, and the options that it was given.
#[test]
fn stored_plans_mean_what_they_did() {
    for (text, line) in [
        (
            include_str!("tests/stored/options.toml"),
            "raft --defect unanswered-leases --snapshot-entries 50 --reads local --nodes 3 --network switch \
             --tcp default --nemesis kill:leader,pause --concurrency 4 --rate 100 --time-limit 6s \
             --operation-timeout 250ms --on-violation stop --seed 5",
        ),
        (
            include_str!("tests/stored/schedule.toml"),
            "viewstamped --workload set --nodes 3 --network switch --time-limit 12s --seed 6",
        ),
    ] {
        let stored = RunRequest::parse_file(text).unwrap();
        let asked = RunRequest {
            schedule: stored.schedule.clone(),

            cold_keys: 0,
            ..request(line).unwrap()
        };
        let plan = Plan::settled(asked).unwrap().draw(|_| None).unwrap();
        assert_eq!(plan.to_request(), stored);
        let written = toml::Table::try_from(&plan).unwrap();
        let before: toml::Table = toml::from_str(text).unwrap();
        assert_eq!(written, before);
    }
}

#[test]
fn a_plan_written_by_hand_may_leave_out_what_has_a_default() {
    let text = "format = 1\ntarget = \"zab\"\nseed = 7\nrate = 20.0\n";
    let plan = RunRequest::parse_file(text).unwrap();
    assert_eq!(plan, request("zab --seed 7 --rate 20 --cold-keys 0").unwrap());
    let error = RunRequest::parse_file("format = 1\ntarget = \"zab\"\n").unwrap_err();
    assert!(error.to_string().contains("missing field `seed`"), "{error}");
}

#[test]
fn unknown_names_are_refused_with_help() {
    for (line, expected) in [
        ("raaft", "unknown target `raaft`; did you mean `raft`?"),
        (
            "--workload x",
            "unknown workload `x`; `partita list workloads` shows all",
        ),
        (
            "--nemesis flood",
            "unknown fault `flood`; `partita list faults` shows all",
        ),
        (
            "--defect x",
            "unknown defect `x`; `partita list defects` shows all",
        ),
        ("--network x", "invalid value 'x' for '--network <NETWORK>'"),
    ] {
        let error = refused(line);
        assert!(error.starts_with(expected), "{line}: {error}");
    }
}

#[test]
fn options_that_the_target_does_not_have_are_refused() {
    for (line, expected) in [
        (
            "etcd --defect stale-reads",
            "`--defect` is for the built-in servers (raft, ",
        ),
        (
            "etcd --snapshot-entries 10",
            "`--snapshot-entries` is for the built-in servers",
        ),
        (
            "etcd --lease-reads",
            "`--lease-reads` is for the built-in servers",
        ),
        ("etcd --workload queue", "needs `enqueue` on a queue"),
        ("nats --reads local", "target `nats` has no local reads"),
        (
            "raft --defect volatile-promises",
            "unknown defect `volatile-promises`",
        ),
    ] {
        let error = refused(line);
        assert!(error.contains(expected), "{line}: {error}");
    }
}

#[test]
fn a_shape_can_be_asked_for_by_name() {
    let plan = plan("kill:all,kill:leader");
    assert_eq!(shapes(&plan), ["all", "leader"].into());
}

#[test]
fn an_interval_gives_the_same_faults_at_fixed_times() {
    let (paced, fixed, slow) = (
        plan("standard"),
        asked("--nemesis-interval 2s"),
        asked("--nemesis-interval 6s"),
    );
    let (fixed, slow) = (fixed.unwrap(), slow.unwrap());
    assert!(paced.is_paced && !fixed.is_paced && fixed.faults == paced.faults);
    assert_eq!(slow.time_limit_ms, 90_000);
    // The last may be cut off by the time limit.
    for (slow, fixed) in slow.faults.iter().zip(&fixed.faults[..fixed.faults.len() - 1]) {
        assert_eq!((&slow.shape, slow.for_ms), (&fixed.shape, 3 * fixed.for_ms));
        assert_eq!(slow.at_ms - 1_500, 3 * (fixed.at_ms - 1_500));
    }
    assert_eq!(command(&slow), "partita run raft --nemesis-interval 6s --seed 7");
}

#[test]
fn a_value_that_is_given_holds_strictly_even_if_it_is_the_default() {
    let given = asked("--time-limit 30s --rate 500").unwrap();
    assert_eq!(
        (given.longest_ms(), plan("standard").longest_ms()),
        (30_000, 120_000)
    );
    assert_eq!(
        command(&given),
        "partita run raft --time-limit 30s --rate 500 --seed 7"
    );
}

#[test]
fn a_definition_gives_defaults_and_the_command_line_beats_them() {
    let with = |run: &str, line: &str| {
        let calls = "read = { get = \"/{key}\" }\nwrite = { put = \"/{key}\", body = \"{value}\" }";
        let text = format!("[run]\n{run}\n[node]\ncommand = \"true\"\n[register]\n{calls}\n");
        Definition::new(&text).asked(line)
    };
    let run = "nodes = 3\nrate = 50\nconcurrency = 6\ntime_limit = \"1m\"\noperation-timeout = \"3s\"\n\
               nemesis_interval = \"8s\"";
    let values = |plan: Plan| {
        let times = [plan.longest_ms(), plan.operation_timeout_ms];
        (
            plan.nodes.len(),
            plan.rate,
            plan.concurrency,
            times,
            plan.nemesis_interval_ms,
        )
    };
    assert_eq!(
        values(with(run, "").unwrap()),
        (3, 50.0, 6, [60_000, 3_000], Some(8_000))
    );
    let line =
        "--nodes 5 --rate 500 --concurrency 10 --time-limit 30s --operation-timeout 1s --nemesis-interval 2s";
    assert_eq!(
        values(with(run, line).unwrap()),
        (5, 500.0, 10, [30_000, 1_000], Some(2_000))
    );
    let refusal = format!("{:#}", with("rate = 0", "").unwrap_err());
    assert!(
        refusal.contains("store.toml:2: it must be more than 0"),
        "{refusal}"
    );
}

#[test]
fn bounds_are_kept() {
    for line in [
        "--nodes 0",
        "--nodes 10",
        "--concurrency 0",
        "--rate nan",
        "--rate=-1",
        "--time-limit 0s",
        "--time-limit 25h",
        "--nemesis-interval 0s",
    ] {
        let error = refused(line);
        assert!(error.contains("is out of range: "), "{line}: {error}");
    }
}

/// The command that repeats a plan that is not in a file.
pub(super) fn command(plan: &Plan) -> String {
    plan.command(Path::new("/none/plan.toml"))
}

#[test]
fn the_command_says_what_differs_from_the_defaults() {
    assert_eq!(command(&plan("standard")), "partita run raft --seed 7");
    let options = RunRequest {
        binary: Some("/tmp/a b".into()),
        ..request("raft --nemesis none --rate 99.5 --time-limit 20s --operation-timeout 250ms --seed 7")
            .unwrap()
    };
    assert_eq!(
        command(&Plan::new(options).unwrap()),
        "partita run raft --nemesis none --time-limit 20s --rate 99.5 --operation-timeout 250ms --binary '/tmp/a b' --seed 7"
    );
    // The first defect switches lease reads on by itself.
    for line in [
        "raft --nemesis kill --rate 100 --defect unanswered-leases --seed 7",
        "raft --nemesis kill --defect stale-reads --lease-reads --seed 7",
    ] {
        let plan = asked(line).unwrap();
        assert!(plan.lease_reads);
        assert_eq!(command(&plan), format!("partita run {line}"));
    }
}

#[test]
fn a_plan_with_other_faults_is_repeated_from_its_file() {
    let mut fewer = plan("kill");
    fewer.faults.truncate(1);
    assert_eq!(
        fewer.command(&std::path::absolute("runs/a b/plan.toml").unwrap()),
        "partita run --plan 'runs/a b/plan.toml'"
    );
}

#[test]
fn the_default_workload_never_compacts_an_attached_cluster() {
    let default = |more: &str, options: &str| {
        let text = format!(
            "[node]\ncommand = 'store {{port}}'\n[client]\ncommand = 'client'\n\
             functions = {{ mvcc = ['put', 'delete', 'range', 'txn', 'compact', 'progress', 'cancel', {more}] }}"
        );
        let plan = Definition::new(&text).asked(&format!("--nemesis none {options}"));
        plan.map(|plan| plan.workload.name())
    };
    let attach = "--attach n1=127.0.0.1:2379";
    assert_eq!(default("'watch', 'poll'", "").unwrap(), "watch");
    assert_eq!(default("'watch', 'poll'", attach).unwrap(), "plain-watch");
    let refusal = default("", attach).unwrap_err().to_string();
    assert!(refusal.contains("name one, such as `revisions`"), "{refusal}");
    default("", &format!("{attach} --workload plain-revisions")).unwrap();
}

#[test]
fn a_definition_keeps_its_own_fault_if_ours_of_that_name_is_newer() {
    let with_own = |name: &str| {
        let text = format!(
            "[node]\ncommand = 'store {{port}}'\n[client]\ncommand = 'client'\n\
             functions = {{ register = ['read', 'write'] }}\n\
             [fault.{name}]\ninject = 'true'\nheal = 'true'\nprobe = 'true'"
        );
        Definition::new(&text).asked(&format!("--nemesis {name}"))
    };
    let plan = with_own("compact").unwrap();
    assert!(!plan.planned().next().unwrap().0.facts().needs_maintenance);
    let refusal = with_own("kill").unwrap_err().to_string();
    assert!(refusal.contains("name it differently"), "{refusal}");
}

/// The systems are not built here, but the definitions, schedules and options must stay usable.
#[test]
fn the_commands_in_the_reports_of_findings_give_plans() {
    let list = |folder: &std::path::Path| std::fs::read_dir(folder).unwrap().map(|it| it.unwrap().path());
    let examples = std::path::Path::new(env!("CARGO_MANIFEST_DIR")).join("examples");
    for folder in list(&examples.join("real-bugs")) {
        for report in list(&folder).filter(|it| it.extension().is_some_and(|it| it == "md")) {
            // A README's commands need installed systems, so `doc_commands` has them.
            if report.ends_with("README.md") {
                continue;
            }
            let text = std::fs::read_to_string(&report).unwrap().replace("\\\n", " ");
            let word_after = |start: &str| text.split_once(start)?.1.split_whitespace().next();
            let beside = (word_after("--bin ").map(|it| format!("src/bin/{it}.rs")))
                .or(word_after("go run ./").map(|it| format!("{it}/main.go")))
                .or(word_after("[This program](").map(|it| it.trim_end_matches(')').to_owned()))
                .or(word_after("python3 ").map(str::to_owned));
            let has_program = beside.is_some_and(|it| folder.join(it).is_file())
                || [" main(", "```python", "```sql"]
                    .iter()
                    .any(|it| text.contains(it));
            let hunt = text.split_once("partita hunt ").filter(|_| !has_program);
            let Some((_, command)) = text.split_once("partita run ").or(hunt) else {
                assert!(
                    has_program,
                    "{} has neither a command nor a program",
                    report.display()
                );
                continue;
            };
            let command = command.split(['\n', '`', '#']).next().unwrap();
            let command = command.replace(r#"--binary "$(go env GOPATH)/bin/nats-server""#, "");
            let command = command.replace("--keep-going", "");
            // The commands for a library run in the folder of its example.
            let example = examples.join(folder.file_name().unwrap());
            let words = command.split_whitespace().map(|word| {
                let file = word.split(':').next().unwrap();
                let home = [&folder, &example].into_iter().find(|it| it.join(file).is_file());
                home.map_or(word.into(), |it| it.join(word).display().to_string())
            });
            let request = crate::cli::run_options::parse(&Vec::from_iter(words), &[]);
            let plan = request.and_then(|it| Plan::settled(it)?.draw(|_| None));
            assert!(plan.is_ok(), "{}: {:#}", report.display(), plan.err().unwrap());
        }
    }
}

/// Whether a test must skip because it plans faults of disks for this machine.
pub(crate) fn lacks_disks() -> bool {
    let cut = partita_nemesis::fault::find("strict-power-cut").unwrap();
    partita_skip::skip_optional("root and /dev/fuse", cut.impossible().is_none())
}

#[test]
fn alarms_count_unless_a_fault_may_make_a_correct_server_raise_one() {
    for (line, is_excused) in [
        ("etcd --nemesis kill,partition,power-cut,membership", false),
        ("etcd --nemesis bit-rot", true),
        ("etcd --nemesis torn-writes", true),
        ("etcd --nemesis lost-disk", true),
        ("etcd --nemesis restore", true),
        ("nats --nemesis power-cut", true),
    ] {
        assert_eq!(asked(line).unwrap().excuses_alarms(), is_excused, "{line}");
    }
}
