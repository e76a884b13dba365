//! Each table of a definition against three servers: a correct one, a broken one, and one that gives it nothing to see.

use std::fs;
use std::path::Path;
use std::process::{Command, Output};

use partita_history::object;

use crate::folder::Folder;
use crate::longer_runs::LongerRuns as _;
use crate::support::{lacks_python, partita, printed, root, small_turn};

/// A table, its workload, and the mode of `every_table.py` that shows it nothing.
const TABLES: &[(&str, &str, &str)] = &[
    ("register", "register", "no-writes"),
    ("write-once-register", "agreement", "empty"),
    ("list", "list", "no-reads"),
    ("set", "set", "unrelated"),
    ("counter", "counter", "empty"),
    ("queue", "queue", "unrelated"),
    ("lock", "lock", "unrelated"),
    ("multi-register", "multi-register", "empty"),
    ("multi-list", "txn-append", "unrelated"),
    ("accounts", "bank", "unrelated"),
    ("ids", "unique-ids", "empty"),
    ("broadcast", "broadcast", "no-writes"),
    ("echo", "echo", "empty"),
    ("log", "kafka", "empty"),
    ("mvcc", "plain-watch", "empty"),
    ("ordered-map", "ordered-map", "no-reads"),
    ("object", "tally.py", "no-writes"),
    ("maintenance", "register", "no-writes"),
    ("status", "unique-ids", "unrelated"),
    ("checksum", "unique-ids", "unrelated"),
    ("change", "unique-ids", "empty"),
];

/// `run_checks` does the same for statuses and checksums.
const FIRST_TIER: [&str; 2] = ["register", "change"];

/// The keys that say how to start a system or to disturb it. No check reads a response through them.
const WITHOUT_RESPONSES: &str = "format name summary folder default_variant installation requires variables variant role node attach fault \
                                 first joining cluster run client ready host";

const SCRIPT: &str = r#"
from partita import Model, Op, Workload, serve
class Tally(Model):
    read_only = ("total",)
    def init(self, key): return 0
    def step(self, state, op):
        op.expect(state + (op.value or 0))
        return state + (op.value or 0)
class Calls(Workload):
    object, functions = "tally", ("raise", "total")
    def generate(self, random, process): return Op("raise", "t", 1)
    def final(self): return [Op("total", "t")]
serve(Tally(), Calls())
"#;

/// The text of a table, with those that it needs.
fn calls(table: &str) -> String {
    let call = |f: &str, body: &str, more: &str| {
        format!("{f} = {{ post = '/{table}/{f}/{{key}}/{{client}}', body = '{body}'{more} }}\n")
    };
    let plain = |functions: &[&str]| String::from_iter(functions.iter().map(|f| call(f, "{value}", "")));
    let (done, swapped) = (", ok = '/done'", ", ok = '/swapped', observed = '/seen'");
    let (own, needed) = match table {
        "register" => {
            let cas = call("cas", "[{from}, {to}]", swapped);
            (
                plain(&["read", "write"]) + &cas + &cas.replacen("cas", "create", 1),
                None,
            )
        }
        "queue" => (plain(&["enqueue", "dequeue"]), None),
        "lock" => (
            call("acquire", "null", ", ok = '/done', value = '/token'") + &call("release", "{value}", done),
            None,
        ),
        "accounts" => (plain(&["read"]) + &call("transfer", "{value}", done), None),
        "log" => (plain(&["send", "poll", "assign"]), None),
        "mvcc" => (plain(&["put", "delete", "watch", "poll"]), None),
        "ordered-map" => {
            let calls = call("put", "[{key}, {value}]", "")
                + &call("get", "{key}", "")
                + &call("delete", "{key}", "");
            (
                (calls + &call("scan", "null", "")).replace("/{key}/", "/-/"),
                None,
            )
        }
        "object" => return format!("[object.tally]\n{}", plain(&["raise", "total"])),
        "maintenance" => (
            "compact = { post = '/maintenance/compact/-/-' }\n".into(),
            Some("register"),
        ),
        "status" => {
            let keys = "leads = '/leads'\nleader = '/leader'\nterm = '/term'\nposition = '/applied'\none_leader_a_term = true";
            (format!("post = '/status/status/-/-'\n{keys}\n"), Some("ids"))
        }
        "checksum" => (
            "post = '/checksum/checksum/-/-'\nposition = '/applied'\nsum = '/sum'\n".into(),
            Some("ids"),
        ),
        "change" => (
            "transfer = { post = '/change/transfer/-/-', body = '\"{name}\"' }\n".into(),
            Some("status"),
        ),
        _ => (plain(object::find(table).unwrap().functions), None),
    };
    format!("[{table}]\n{own}{}", needed.map(calls).unwrap_or_default())
}

/// A folder with `toy.toml`, which has these calls, and whose server treats `table` as `mode` says.
fn system(table: &str, workload: &str, mode: &str, calls: &str) -> Folder {
    let home = Folder::new();
    fs::copy(
        root().join("harness/tests/nodes/every_table.py"),
        home.path().join("server.py"),
    )
    .unwrap();
    let nodes = if ["status", "checksum", "change"].contains(&table) {
        2
    } else {
        1
    };
    let patience = if mode == "correct" {
        partita_skip::wait_limit().as_secs()
    } else {
        2
    };
    let text = format!(
        "[node]\ncommand = 'python3 -S server.py {mode} {{address}} {{name}} {{shared}}'\nenvironment.TABLE = '{table}'\n\
         [cluster]\nrecovery_limit = '{patience}s'\n[client]\nfail = 503\n\
         [run]\nwithout_faults = ['crashes', 'stop']\nworkload = '{workload}'\nnodes = {nodes}\nconcurrency = 3\nrate = 80\n{calls}"
    );
    fs::write(home.path().join("toy.toml"), text).unwrap();
    fs::write(home.path().join("tally.py"), SCRIPT).unwrap();
    let transfer = "[[schedule]]\nfaults = ['transfer:one']\nat_ms = 900\nfor_ms = 100\n";
    fs::write(home.path().join("transfer.toml"), transfer).unwrap();
    home
}

fn command(home: &Path, line: &str) -> Command {
    let mut command = partita(&Vec::from_iter(line.split(' ')));
    command.current_dir(home);
    command
}

/// Runs a table against the server in this mode. Returns what was printed if the exit code is wrong.
fn misjudged(table: &str, workload: &str, mode: &str) -> Option<String> {
    let _turn = small_turn();
    let home = system(table, workload, mode, &calls(table));
    let load = match table {
        "change" => "--schedule transfer.toml --time-limit 3s",
        "mvcc" => "--nemesis none --time-limit 3s --rate 200",
        "maintenance" | "status" => "--nemesis none --time-limit 2s",
        _ => "--nemesis none --time-limit 1s",
    };
    let mut run = command(
        home.path(),
        &format!("run toy.toml --runs-dir runs --min-ok 1 {load}"),
    );
    let (output, right) = match mode {
        "correct" => (run.output_for(0), 0..=0),
        // A store may have nothing to compact, so it passes, but not in silence.
        "no-writes" if table == "maintenance" => {
            let output = run.output_for(0);
            let text = Vec::from_iter(printed(&output).split_whitespace()).join(" ");
            assert!(text.contains("no call of `compact` succeeded"), "{text}");
            (output, 0..=0)
        }
        "broken" => (run.output_for(1), 1..=1),
        _ => (run.output().unwrap(), 2..=3),
    };
    let is_right = output.status.code().is_some_and(|code| right.contains(&code));
    (!is_right).then(|| format!("[{table}] with the server `{mode}`: {}", printed(&output)))
}

#[test]
fn the_tables_of_registers_and_changes_pass_a_correct_server_and_no_other() {
    assert_judged_rightly(|table| FIRST_TIER.contains(&table));
}

#[test]
#[ignore = "second tier: sixty runs"]
fn the_other_tables_pass_a_correct_server_and_no_other() {
    assert_judged_rightly(|table| !FIRST_TIER.contains(&table));
}

fn assert_judged_rightly(is_wanted: fn(&str) -> bool) {
    if lacks_python() {
        return;
    }
    let wrong: Vec<String> = std::thread::scope(|scope| {
        let start = |&(table, workload, blind): &(&'static str, &'static str, &'static str)| {
            ["correct", "broken", blind].map(|mode| scope.spawn(move || misjudged(table, workload, mode)))
        };
        let runs = Vec::from_iter(TABLES.iter().filter(|it| is_wanted(it.0)).flat_map(start));
        runs.into_iter().filter_map(|run| run.join().unwrap()).collect()
    });
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

#[test]
fn the_schema_has_no_other_table() {
    let home = system("", "register", "correct", "[no_such_table]");
    let refusal = printed(&command(home.path(), "list toy.toml").output().unwrap());
    let (_, listed) = refusal.split_once("expected one of").expect(&refusal);
    let listed = listed.lines().next().unwrap().split('`').skip(1).step_by(2);
    let mut tables = Vec::from_iter(listed.chain(object::ALL.iter().map(|it| it.name)));
    tables.retain(|table| !WITHOUT_RESPONSES.split(' ').any(|key| key == *table));
    let mut tested = Vec::from_iter(TABLES.iter().map(|(table, ..)| *table));
    tables.sort_unstable();
    tables.dedup();
    tested.sort_unstable();
    assert_eq!(tables, tested);
}

#[test]
fn check_target_confirms_each_function_and_pointer_or_says_which_it_could_not() {
    if lacks_python() {
        return;
    }
    let _turn = small_turn();
    let check = |table: &str, (right, wrong): (&str, &str)| -> Output {
        let (_, workload, _) = TABLES.iter().find(|it| it.0 == table).unwrap();
        let home = system(table, workload, "correct", &calls(table).replace(right, wrong));
        command(home.path(), "check-target toy.toml").output().unwrap()
    };
    for (table, mistake, code, part) in [
        ("lock", ("", ""), 0, "release  at n1: ok"),
        ("accounts", ("", ""), 0, "transfer at n1: ok"),
        ("object", ("", ""), 0, "total    at n1: ok"),
        (
            "status",
            ("'/term'", "'/trem'"),
            3,
            r#"[status] term = "/trem" found no number"#,
        ),
        (
            "checksum",
            ("'/sum'", "'/some'"),
            3,
            r#"`{"applied":5,"sum":"same"}`"#,
        ),
        (
            "register",
            ("/seen", "/scene"),
            3,
            r#"[register.cas] observed = "/scene""#,
        ),
        (
            "maintenance",
            ("compact/-/-", "compact"),
            3,
            "`compact` did not succeed",
        ),
    ] {
        let output = check(table, mistake);
        let text = printed(&output);
        assert!(
            output.status.code() == Some(code) && text.contains(part),
            "{table}: {text}"
        );
    }
}
