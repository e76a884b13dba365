//! The steps of the templates for other people's CI: the hunt, night after night, and the way back from a lost cache.

use std::fs;
use std::io::{BufRead as _, BufReader, Write as _};
use std::net::TcpListener;
use std::path::Path;
use std::process::{Command, Output};

use partita_nemesis::fault;
use partita_nemesis::sandbox::NetworkKind;
use serde_json::json;

use crate::folder::Folder;
use crate::support::{lacks_python, partita, printed, root, skip_optional, skip_without, turn, until};

/// All that a template caches of a hunt.
const STATE: &str = ".partita/hunt/corpus.json";
/// A violation without any fault is sorted even if there is no time to shrink it.
const OPTIONS: &str = "--nodes 1 --nemesis none --workload plain-register --time-limit 1s --rate 100 --min-ok 1 \
                       --operation-timeout 60s --jobs 1 --shrink-time 1ms --seed 1";

fn hunt_step(template: &str) -> String {
    let text = fs::read_to_string(root().join("ci/templates").join(template)).unwrap();
    assert!(text.contains(STATE));
    let step = &text[text.find(".partita/bin/partita hunt").unwrap()..];
    step.lines().next().unwrap().to_owned()
}

/// Runs the step beside last night's cache. Returns the exit code, and the job's summary followed by its log.
fn night(home: &Path, seconds: u64, more: &str) -> (i32, String) {
    let (hunt, summary) = (home.join(".partita/hunt"), home.join("step-summary"));
    if let Ok(state) = fs::read(home.join(STATE)) {
        fs::remove_dir_all(&hunt).unwrap();
        fs::create_dir(&hunt).unwrap();
        fs::write(home.join(STATE), state).unwrap();
    }
    fs::write(&summary, "").unwrap();
    let output = Command::new("sh")
        .args(["-c", &format!("{} {OPTIONS} {more}", hunt_step("github.yml"))])
        .env("DEFINITION", "mykv/mykv.toml")
        .env("BUDGET", format!("{seconds}s"))
        .envs([("GITHUB_STEP_SUMMARY", &*summary), ("XDG_STATE_HOME", home)])
        .current_dir(home)
        .output()
        .unwrap();
    let told = fs::read_to_string(summary).unwrap() + &printed(&output);
    let junit = fs::read_to_string(hunt.join("junit.xml")).unwrap_or_default();
    assert_eq!(
        junit.contains(r#"failures="0" errors="0""#),
        output.status.success(),
        "{told}"
    );
    for line in told.lines() {
        let plan = line.split_once("run --plan ");
        assert!(plan.is_none_or(|(_, plan)| home.join(plan).is_file()), "{told}");
    }
    (output.status.code().unwrap(), told)
}

#[test]
fn a_night_fails_for_a_new_bug_or_an_error_and_goes_on_from_its_cache() {
    assert_eq!(hunt_step("github.yml"), hunt_step("gitlab.yml"));
    let _turn = turn();
    if lacks_python() {
        return;
    }
    let home = Folder::new();
    let (home, server) = (home.path(), home.path().join("mykv/server.py"));
    partita(&["new", "mykv"]).current_dir(home).output().unwrap();
    let correct = fs::read_to_string(&server).unwrap();
    let buggy = correct.replace("answer(200, value)", "answer(200, '-7')");
    fs::write(&server, &buggy).unwrap();
    fs::create_dir_all(home.join(".partita/bin")).unwrap();
    std::os::unix::fs::symlink(env!("CARGO_BIN_EXE_partita"), home.join(".partita/bin/partita")).unwrap();
    // A slow machine only needs longer nights.
    let night_with = |wanted: &str| {
        let (mut last, mut seconds) = ((0, String::new()), 1);
        until(wanted, || {
            (last, seconds) = (night(home, seconds, ""), 2 * seconds);
            assert!(last.1.contains(wanted) || [0, 3].contains(&last.0), "{}", last.1);
            last.1.contains(wanted)
        });
        last
    };
    let (code, new) = night_with("| 1 | new |");
    assert_eq!(code, 1, "{new}");
    assert!(
        new.starts_with("## ❌ Partita: invalid (1 new finding)\n"),
        "{new}"
    );
    // GitHub's template takes the report that it links to from this line.
    let report = new.lines().find_map(|it| it.strip_prefix("  report: ")).unwrap();
    assert!(
        report.contains(".partita/hunt/runs/") && Path::new(report).is_file(),
        "{new}"
    );

    // The artifact has only the copy without secrets, which must do for the next night.
    let export = ["report", ".partita/hunt", "--export", "export"];
    assert!(
        partita(&export)
            .current_dir(home)
            .output()
            .unwrap()
            .status
            .success()
    );
    fs::copy(home.join("export/corpus.json"), home.join(STATE)).unwrap();
    let (code, ongoing) = night_with("## ❌ Partita: invalid (no new finding, 1 ongoing)\n");
    assert!(
        code == 1 && !ongoing.contains("options have changed"),
        "{ongoing}"
    );

    fs::write(&server, correct).unwrap();
    let (_, mended) = night_with("## ✅ Partita: valid");
    assert!(mended.contains("| 1 | not seen |"), "{mended}");

    fs::write(&server, &buggy).unwrap();
    let mark = new[new.find("[[known]]").unwrap()..].split("```").next().unwrap();
    fs::write(home.join("mykv/mykv.known.toml"), mark).unwrap();
    let (code, known) = night_with("only suppressed violations came");
    assert!(code == 0 && known.contains("run --plan"), "{known}");

    // Other options begin the counts anew, and no node starts.
    fs::write(&server, "raise SystemExit(1)").unwrap();
    let (code, broken) = night(home, 1, "--concurrency 2");
    assert!(
        code == 255 && broken.starts_with("## The hunt could not run"),
        "{broken}"
    );
    assert!(broken.contains("options have changed"), "{broken}");
    assert!(home.join(".partita/hunt/corpus.json.old").exists());
}

/// Runs the script of a template that contains `marker`, without its installation of packages.
fn run_script(template: &str, marker: &str, home: &Path, variables: &[(&str, &str)]) -> Output {
    let text = fs::read_to_string(root().join("ci/templates").join(template)).unwrap();
    let blocks = text.split(" |\n").skip(1).map(|rest| {
        let indent = &rest[..rest.len() - rest.trim_start().len()];
        let lines = rest.split_inclusive('\n').map_while(|it| it.strip_prefix(indent));
        String::from_iter(lines.filter(|it| !it.contains("apt-get ")))
    });
    let script = Vec::from_iter(blocks.filter(|it| it.contains(marker)));
    assert_eq!(script.len(), 1, "{marker}");
    Command::new("bash")
        .args(["-e", "-c", &script[0]])
        .envs(variables.iter().copied())
        .env("no_proxy", "*")
        .env("TMPDIR", home)
        .current_dir(home)
        .output()
        .unwrap()
}

/// Serves these bodies by path to the token `secret`, and returns its address.
fn mock_api(bodies: Vec<(&'static str, Vec<u8>)>) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = format!("http://{}", listener.local_addr().unwrap());
    std::thread::spawn(move || {
        for mut stream in listener.incoming().flatten() {
            let lines = BufReader::new(&stream).lines().map_while(Result::ok);
            let head = Vec::from_iter(lines.take_while(|it| !it.is_empty()));
            let found = bodies.iter().find(|it| head[0].split(' ').nth(1) == Some(it.0));
            let (status, body) = match found {
                _ if !head.iter().any(|it| it == "Authorization: Bearer secret") => (401, &[][..]),
                Some((_, body)) => (200, &body[..]),
                None => (404, &[][..]),
            };
            let head = format!("HTTP/1.1 {status} -\r\nContent-Length: {}\r\n\r\n", body.len());
            stream.write_all(&[head.as_bytes(), body].concat()).unwrap();
        }
    });
    address
}

fn lacks_any(tools: &[&str]) -> bool {
    skip_without(&tools.join(", "), tools.iter().all(|it| which::which(it).is_ok()))
}

#[test]
fn github_takes_a_lost_state_from_the_latest_artifact_of_its_own_branch() {
    if lacks_any(&["curl", "jq", "unzip", "python3"]) {
        return;
    }
    let home = Folder::new();
    let home = home.path();
    fs::write(home.join("corpus.json"), "findings").unwrap();
    let zip = ["-m", "zipfile", "-c", "state.zip", "corpus.json"];
    assert!(
        Command::new("python3")
            .args(zip)
            .current_dir(home)
            .status()
            .unwrap()
            .success()
    );
    let artifact = |id: u32, branch: &str, repository: u32, expired: bool| {
        let run = json!({"head_branch": branch, "repository_id": 1, "head_repository_id": repository});
        json!({"id": id, "created_at": format!("2027-01-0{id}T02:00:00Z"), "expired": expired, "workflow_run": run})
    };
    let listed = json!({"artifacts": [
        artifact(5, "main", 2, false),
        artifact(4, "other", 1, false),
        artifact(3, "main", 1, true),
        artifact(2, "main", 1, false),
        artifact(1, "main", 1, false),
    ]});
    let api = mock_api(vec![
        (
            "/repos/a/b/actions/artifacts?per_page=100&name=partita-state",
            listed.to_string().into(),
        ),
        (
            "/repos/a/b/actions/artifacts/2/zip",
            fs::read(home.join("state.zip")).unwrap(),
        ),
    ]);
    for (token, branch, succeeds, state) in [
        ("expired", "main", false, None),
        ("secret", "first-night", true, None),
        ("secret", "main", true, Some("findings")),
    ] {
        let variables = [
            ("GITHUB_API_URL", &*api),
            ("GITHUB_REPOSITORY", "a/b"),
            ("GITHUB_WORKFLOW", "partita"),
            ("TOKEN", token),
            ("BRANCH", branch),
        ];
        let output = run_script("github.yml", "GITHUB_API_URL", home, &variables);
        assert_eq!(output.status.success(), succeeds, "{}", printed(&output));
        assert_eq!(fs::read_to_string(home.join(STATE)).ok().as_deref(), state);
    }
}

#[test]
fn gitlab_takes_a_lost_state_from_the_latest_scheduled_job_that_has_one() {
    if lacks_any(&["curl", "jq"]) {
        return;
    }
    let job = |id: u32, name: &str| json!([{"id": id, "name": name}]).to_string().into_bytes();
    let pipelines = json!([{"id": 4}, {"id": 3}, {"id": 2}, {"id": 1}]).to_string();
    let api = mock_api(vec![
        (
            "/projects/7/pipelines?source=schedule&per_page=100&ref=main",
            pipelines.into(),
        ),
        ("/projects/7/pipelines/4/jobs", job(40, "partita")),
        ("/projects/7/pipelines/3/jobs", job(30, "backup")),
        ("/projects/7/pipelines/2/jobs", job(20, "partita")),
        ("/projects/7/pipelines/1/jobs", job(10, "partita")),
        (
            "/projects/7/jobs/20/artifacts/.partita/export/corpus.json",
            "findings".into(),
        ),
        (
            "/projects/7/jobs/10/artifacts/.partita/export/corpus.json",
            "older".into(),
        ),
    ]);
    let home = Folder::new();
    let home = home.path();
    let restored = |token: &str| {
        let variables = [
            ("CI_API_V4_URL", &*api),
            ("CI_PROJECT_ID", "7"),
            ("CI_JOB_NAME", "partita"),
            ("NIGHTS_BRANCH", "main"),
            ("PARTITA_API_TOKEN", token),
        ];
        let output = run_script("gitlab.yml", "CI_API_V4_URL", home, &variables);
        (output.status.success(), fs::read_to_string(home.join(STATE)).ok())
    };
    assert_eq!(restored("expired"), (false, None));
    assert_eq!(restored(""), (true, None));
    assert_eq!(restored("secret"), (true, Some("findings".into())));
    // A merge request needs no token while the night's export is in the cache.
    fs::create_dir(home.join(".partita/export")).unwrap();
    fs::write(home.join(".partita/export/corpus.json"), "cached").unwrap();
    assert_eq!(restored(""), (true, Some("cached".into())));
}

#[test]
fn github_shows_the_summary_so_far_of_a_cancelled_hunt_and_any_other_once() {
    let home = Folder::new();
    let (temp, shown) = (home.path(), home.path().join("shown.md"));
    fs::create_dir_all(temp.join("export/.partita/hunt")).unwrap();
    for (file, heading) in [
        ("export/.partita/hunt/summary.md", "Partita: not exercised"),
        ("summary.md", "Partita: invalid (1 new finding)"),
    ] {
        fs::write(temp.join(file), format!("## ❌ {heading}\n")).unwrap();
        fs::write(&shown, "").unwrap();
        let variables = [
            ("RUNNER_TEMP", temp.to_str().unwrap()),
            ("GITHUB_STEP_SUMMARY", shown.to_str().unwrap()),
        ];
        let output = run_script("github.yml", "::error::", temp, &variables);
        assert_eq!(output.stdout, format!("::error::{heading}\n").as_bytes());
        assert_eq!(
            fs::read_to_string(&shown).unwrap(),
            format!("## ❌ {heading}\n\n")
        );
    }
}

/// Otherwise a hunt in an unprivileged container draws them, and its runs break.
#[test]
fn faults_that_need_namespaces_are_known_to_be_impossible_without_them() {
    // A user without a mapping has no privileges, and may make no further namespaces.
    let words = ["--user", env!("CARGO_BIN_EXE_partita"), "list", "faults"];
    let output = Command::new("unshare")
        .args(words)
        .output()
        .ok()
        .filter(|it| it.status.success());
    if skip_optional("unshare and user namespaces", output.is_some()) {
        return;
    }
    let listed = printed(&output.unwrap());
    for fault in fault::ALL
        .iter()
        .filter(|it| !it.facts().networks.contains(&NetworkKind::Proxy))
    {
        let line = listed
            .lines()
            .find(|it| it.split_whitespace().next() == Some(fault.name()));
        assert!(
            line.is_some_and(|it| it.contains("Not here")),
            "{}: {line:?}",
            fault.name()
        );
    }
}
