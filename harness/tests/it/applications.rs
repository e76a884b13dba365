//! Applications: roles that are shipped targets, wait for each other, have no port and are restarted; and the sample of `new`.

use std::fs;
use std::path::Path;
use std::process::{Command, Output};

use serde_json::Value;

use crate::folder::Folder;
use crate::longer_runs::LongerRuns;
use crate::support::{has_netns, has_python, json, partita, printed, root, skip_without, turn};

/// A folder with the sample in `shop`.
fn sample() -> Option<Folder> {
    let has = |program: &str| Command::new(program).arg("--version").output().is_ok();
    let is_possible = has_netns() && has_python() && has("redis-server");
    if skip_without("namespaces, python3 and redis-server", is_possible) {
        return None;
    }
    let home = Folder::new();
    assert!(run(&home, "new shop --from application").status.success());
    Some(home)
}

fn run(home: &Folder, line: &str) -> Output {
    let _turn = turn();
    let mut command = partita(&Vec::from_iter(line.split_whitespace()));
    command.current_dir(home).output().unwrap()
}

/// What a run with `--json` tells. A slow machine gets more time to come to this exit code.
#[track_caller]
fn told_with(code: i32, home: &Folder, line: &str) -> Value {
    let _turn = turn();
    let mut command = partita(&Vec::from_iter(line.split_whitespace()));
    json(&command.current_dir(home).output_for(code))
}

fn replace(file: &Path, old: &str, new: &str) {
    let text = fs::read_to_string(file).unwrap();
    assert!(text.contains(old), "{old}");
    fs::write(file, text.replace(old, new)).unwrap();
}

#[track_caller]
fn assert_plain(said: &str) {
    for word in [
        "leader",
        "candidate",
        "compact",
        "snapshot",
        "log lines",
        "observation",
    ] {
        assert!(!said.contains(word), "{word}: {said}");
    }
    assert!(said.lines().all(|line| line.len() < 500), "{said}");
}

fn mend(home: &Folder) {
    replace(
        &home.path().join("shop/worker.py"),
        "str] = {}",
        r#"str] = {"Idempotency-Key": order}"#,
    );
}

#[test]
#[ignore = "second tier: it hunts or shrinks"]
fn a_hunt_loses_the_answer_to_a_payment_and_the_sample_charges_twice() {
    let Some(home) = sample() else { return };
    let said = printed(&run(
        &home,
        "hunt shop/shop.toml --time-budget 5m --shrink-time 0s -v",
    ));
    assert!(said.contains("invalid: order done twice"), "{said}");
    let story = said.lines().skip_while(|it| !it.starts_with("invalid: ")).nth(1);
    assert!(story.unwrap().contains("order-"), "{said}");
    assert_plain(&said);
    assert_plain(&printed(&run(&home, "list shop/shop.toml")));
}

#[test]
#[ignore = "second tier: it hunts or shrinks"]
fn a_hunt_tells_an_unused_link_from_one_with_brief_connections() {
    let Some(home) = sample() else { return };
    mend(&home);
    replace(
        &home.path().join("shop/shop.toml"),
        "[role.bank]",
        "[role.bank]\nenvironment.UNUSED = '{queue_url}'",
    );
    let line = "hunt shop/shop.toml --nemesis reset --time-limit 3s --time-budget 1s --jobs 1 --seed 1 --dir hunt -v";
    let said = printed(&run(&home, line));
    assert_plain(&said);
    let corpus = fs::read_to_string(home.path().join("hunt/corpus.json")).unwrap();
    let corpus: Value = serde_json::from_str(&corpus).unwrap();
    let links = &corpus["effort"]["links"];
    assert_eq!(links["queue>bank"]["hits"], 0, "{links} {said}");
    assert!(links["queue>api-1+api-2"]["hits"].as_u64() > Some(0), "{links}");
}

#[test]
fn the_mended_sample_passes_although_its_worker_exits() {
    let Some(home) = sample() else { return };
    mend(&home);
    let line = "run shop/shop.toml --nemesis kill@queue --time-limit 8s --nemesis-interval 4s --min-ok 5 --seed 1 --json";
    let told = told_with(0, &home, line);
    assert_eq!(told["verdict"], "valid", "{told}");
    let note = told["facts"]["note"].as_str().unwrap_or_default();
    assert!(note.contains("worker exited and was restarted"), "{told}");

    // Each call went to its role, and both servers had clients.
    let run_dir = home.path().join(told["run_dir"].as_str().unwrap());
    let history = partita_stored_run::load(&run_dir).unwrap().history;
    let served = history
        .operations()
        .filter(|it| it.outcome == partita_history::Outcome::Ok);
    let served = served.map(|it| format!("{} {}", it.f, it.node.unwrap_or_default()));
    let served = Vec::from_iter(served.collect::<std::collections::BTreeSet<_>>());
    assert_eq!(served, ["charges bank", "order api-1", "order api-2"]);

    replace(&home.path().join("shop/shop.toml"), r#"restart = "always""#, "");
    let told = told_with(1, &home, line);
    assert!(
        told["reason"]
            .as_str()
            .unwrap()
            .contains("ended by itself: worker"),
        "{told}"
    );
}

#[test]
#[ignore = "second tier: it waits for a limit in vain"]
fn work_that_never_settles_is_named_and_a_worker_that_cannot_start_fails_the_start() {
    let Some(home) = sample() else { return };
    let (definition, worker) = (
        home.path().join("shop/shop.toml"),
        home.path().join("shop/worker.py"),
    );
    replace(&definition, "settle =", "recovery_limit = \"3s\"\nsettle =");
    fs::write(&worker, "import time; time.sleep(1000)").unwrap();
    // The load has its whole time, although the script needs longer than that to start.
    let script = home.path().join("shop/promise.py");
    replace(&script, "\nimport ", "\n__import__('time').sleep(3)\nimport ");
    let line = "run shop/shop.toml --nemesis none --time-limit 3s --json";
    let told = json(&run(&home, line));
    let note = told["facts"]["not settled"].as_str().unwrap_or_default();
    assert!(
        told["verdict"] == "unknown"
            && note.contains("restart of api-1, api-2, worker")
            && note.contains("`/orders = 0` does not hold"),
        "{told}"
    );
    let run_dir = told["run_dir"].as_str().unwrap();
    let page = fs::read_to_string(home.path().join(run_dir).join("report.html")).unwrap();
    assert!(page.contains("may be late or lost") && !page.contains("does not list it"));
    let checked = run(&home, &format!("check {run_dir} --model shop/promise.py"));
    assert_eq!(checked.status.code(), Some(2), "{}", printed(&checked));

    replace(&definition, "python3 worker.py", "ls no-such-worker");
    replace(&definition, "\"always\"", "\"on-failure:2\"");
    let output = run(&home, line);
    let said = printed(&output);
    assert!(
        output.status.code() == Some(255)
            && said.contains("worker exited and was restarted 2 times")
            && said.contains("no-such-worker"),
        "{said}"
    );
}

#[test]
fn a_role_that_exits_with_0_is_told_of_once() {
    let Some(home) = sample() else { return };
    let definition = home.path().join("shop/shop.toml");
    replace(&definition, "python3 worker.py", "true");
    replace(&definition, r#"restart = "always""#, "");
    let output = run(&home, "run shop/shop.toml --nemesis none --time-limit 1s");
    let said = printed(&output);
    assert!(
        output.status.code() == Some(255) && said.contains("add `once = true` to the role `worker`"),
        "{said}"
    );
}

/// Runs `job_queue.py` with this flaw and these lines under `[cluster]`, and asserts the exit code and a part of what is printed.
#[track_caller]
fn queue(flaw: &str, cluster: &str, code: i32, part: &str) {
    if skip_without("namespaces and python3", has_netns() && has_python()) {
        return;
    }
    let home = Folder::new();
    fs::copy(
        root().join("harness/tests/nodes/job_queue.py"),
        home.path().join("jobs.py"),
    )
    .unwrap();
    let definition = r#"
        role.api.command = "python3 -BS jobs.py serve {address} {shared}"
        role.worker = { command = "python3 -BS jobs.py work FLAW {shared}", port = false, restart = "on-failure", ready.log = "working" }
        object.jobs = { job = { post = "/{key}" }, done = { get = "/done" } }
        run.workload = "jobs.py"
        [cluster]
    "#;
    fs::write(
        home.path().join("jobs.toml"),
        definition.replace("FLAW", flaw) + cluster,
    )
    .unwrap();
    let _turn = turn();
    let line = "run jobs.toml --nemesis none --time-limit 1s --rate 20 --min-ok 6 -v";
    let output = partita(&Vec::from_iter(line.split(' ')))
        .current_dir(&home)
        .output_for(code);
    assert_plain(&printed(&output));
    let said = Vec::from_iter(printed(&output).split_whitespace()).join(" ");
    assert!(
        output.status.code() == Some(code) && said.contains(part),
        "{said}"
    );
}

const SETTLE: &str = "recovery_limit = '3s'\nsettle = [{ get = '/backlog', until = '/jobs = 0' }]";

#[test]
#[ignore = "second tier: the first has this rule on stored data"]
fn late_work_is_no_violation_and_lost_work_is() {
    queue("slow", SETTLE, 0, "The work was late by ");
    queue("slow", "", 2, "the reads came too early");
    let overlooks_work = "settle = [{ get = '/backlog' }]";
    queue("slow", overlooks_work, 2, "the reads came too early");
    queue("loses", SETTLE, 1, "What the final reads miss is lost");
}

#[test]
fn late_work_beside_a_duplicate_is_no_second_bug() {
    queue("doubles", "", 1, "what no waiting can repair: job done twice.");
}

#[test]
fn a_worker_that_exits_with_0_stays_down_with_its_children_and_its_work_is_stuck() {
    queue("quits", SETTLE, 1, "Work was stuck until a restart");
}

#[test]
fn postgres_is_ready_for_the_setup_of_a_role_that_comes_before_it_and_has_its_own_user() {
    let Some(home) = sample() else { return };
    if skip_without("postgres", Path::new("/usr/lib/postgresql").is_dir()) {
        return;
    }
    let roles = r#"
        [role.audit]
        user = "1234"
        setup = "psql {db_url} -v ON_ERROR_STOP=1 -c 'CREATE TABLE accounts (id int)'"
        command = "sh -c 'id -u; psql $0 -Atc \"SELECT current_user, count(*) FROM accounts\"; echo done; exec sleep 1000' {db_url}"
        ready.log = "done"
        port = false
        depends_on = ["db"]
        [role.db]
        target = "postgres"
        environment = { POSTGRES_USER = "my-shop", POSTGRES_DB = "orders" }
        [role.queue]"#;
    replace(&home.path().join("shop/shop.toml"), "[role.queue]", roles);
    let line = "run shop/shop.toml --nemesis none --time-limit 3s --min-ok 2 --json";
    let told = told_with(0, &home, line);
    assert_eq!(told["verdict"], "valid", "{told}");
    let log = home
        .path()
        .join(told["run_dir"].as_str().unwrap())
        .join("nodes/audit/node.log");
    assert_eq!(fs::read_to_string(log).unwrap(), "1234\nmy-shop|0\ndone\n");
}

#[test]
fn roles_wait_for_a_health_check_a_job_and_a_first_answer() {
    let Some(home) = sample() else { return };
    // Each step fails unless the one before it is done. The job also fails at its first try.
    let definition = r#"
        [role.s3_mock]
        command = "sh -c 'sleep 1.5; touch {shared}/healthy; exec sleep 1000'"
        port = false
        healthcheck = { test = "test -e {shared}/healthy || exit 1", interval = "1m30s" }
        [role.db-migrate]
        command = "sh -c 'echo migrating; ! mkdir {data}/tried && cp {shared}/healthy {shared}/migrated'"
        restart = "on-failure:1"
        depends_on.s3_mock.condition = "service_healthy"
        [role.order-api]
        command = "python3 -S late.py {order_api_host} {port} {shared}"
        depends_on.db-migrate.condition = "service_completed_successfully"
        [role.seed]
        command = "test -e {shared}/serving"
        once = true
        depends_on = ["order-api"]
        [register]
        read = { get = "/{key}", null = 501 }
        write = { put = "/{key}/{value}" }
    "#;
    let server = "import http.server as h, os, sys, time\n\
                  server = h.HTTPServer((sys.argv[1], int(sys.argv[2])), h.BaseHTTPRequestHandler)\n\
                  time.sleep(1); os.chdir(sys.argv[3]); os.rename('migrated', 'serving'); server.serve_forever()";
    let file = home.path().join("late.toml");
    fs::write(&file, definition).unwrap();
    fs::write(home.path().join("late.py"), server).unwrap();
    let said = printed(&run(&home, "check-target late.toml"));
    assert!(
        said.contains("  s3-mock: answers\n  order-api: answers\n\n"),
        "{said}"
    );

    replace(&file, "on-failure:1", "no");
    let said = printed(&run(&home, "check-target late.toml"));
    assert!(
        said.contains("the job db-migrate ended with exit status: 1") && said.contains("migrating"),
        "{said}"
    );
}

#[test]
fn a_shipped_definition_can_be_a_role() {
    let Some(home) = sample() else { return };
    replace(&home.path().join("shop/shop.toml"), "\"redis\"", "\"consul\"");
    let mut list = partita(&["list", "shop/shop.toml"]);
    let output = list
        .current_dir(&home)
        .env("XDG_DATA_HOME", home.path())
        .output()
        .unwrap();
    assert!(
        printed(&output).contains("yes  promise.py"),
        "{}",
        printed(&output)
    );
}
