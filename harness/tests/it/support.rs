//! What the tests share.

use std::path::{Path, PathBuf};
use std::process::{Command, Output};
use std::sync::{LazyLock, Mutex, OnceLock};
use std::time::{Duration, Instant};

pub(crate) use partita_skip::{skip_optional, skip_without};
use tokio::net::TcpSocket;

use crate::formats::assert_documented;
use crate::longer_runs::pass_try;
use crate::seeds::SEEDED;
pub(crate) use crate::turns::{small_turn, turn};

/// Like [`skip_without`], for a system that CI installs with `micromamba`. A machine that has no `micromamba` may lack it.
pub(crate) fn skip_without_installation(what: &str, is_there: bool) -> bool {
    match which::which("micromamba") {
        Ok(_) => skip_without(what, is_there),
        Err(_) => skip_optional(what, is_there),
    }
}

/// The definition of a mock in `tests/nodes`, as in `watched.toml:impatient`.
pub(crate) fn mock(target: &str) -> String {
    format!("{}/tests/nodes/{target}", env!("CARGO_MANIFEST_DIR"))
}

/// The interpreter that `python3` starts.
pub(crate) fn python() -> Option<&'static str> {
    static FOUND: LazyLock<Option<String>> = LazyLock::new(|| {
        let asked = Command::new("python3")
            .args(["-c", "import sys; print(sys.executable, end='')"])
            .output();
        String::from_utf8(asked.ok().filter(|it| it.status.success())?.stdout).ok()
    });
    FOUND.as_deref()
}

pub(crate) fn has_python() -> bool {
    python().is_some()
}

/// Whether this test must return because there is no Python.
pub(crate) fn lacks_python() -> bool {
    skip_without("python3", has_python())
}

/// A search path that begins with the interpreter's folder, if `python3` is only a script that looks for it. That of pyenv takes
/// several times as long as the interpreter's own start, for each node and each restart.
fn path_with_python() -> Option<&'static str> {
    static PATH: LazyLock<Option<String>> = LazyLock::new(|| {
        let is_script = std::fs::read(which::which("python3").ok()?)
            .ok()?
            .starts_with(b"#!");
        let folder = Path::new(python()?).parent().filter(|_| is_script)?;
        Some(format!("{}:{}", folder.display(), std::env::var("PATH").ok()?))
    });
    PATH.as_deref()
}

/// The root of the workspace.
pub(crate) fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).parent().unwrap().to_owned()
}

/// The pages in `docs/`, and in the folders below it.
pub(crate) fn manual_pages() -> Vec<PathBuf> {
    crate::doc_links::files(&root().join("docs"), &["md"])
}

/// The built command with these arguments, and with a [seed](crate::seeds) if it would draw one.
pub(crate) fn partita(arguments: &[&str]) -> Command {
    let mut command = Command::new(SEEDED);
    command.arg(env!("CARGO_BIN_EXE_partita")).args(arguments);
    pass_try(&mut command);
    command.envs(path_with_python().map(|path| ("PATH", path)));
    // The user's last run is not one of a test.
    command.env("XDG_STATE_HOME", env!("CARGO_TARGET_TMPDIR"));
    command.env("XDG_DATA_HOME", env!("CARGO_TARGET_TMPDIR"));
    command
}

/// Writes `ca.pem`, `server.pem` and `server.key` with these names, as in `DNS:localhost`, and `other.pem`, an authority that has
/// signed nothing. False if `openssl` is missing.
pub(crate) fn write_certificates(folder: &Path, names: &str) -> bool {
    if skip_without("openssl", Command::new("openssl").arg("version").output().is_ok()) {
        return false;
    }
    let new = "openssl req -x509 -newkey rsa:2048 -nodes -days 1";
    let script = format!(
        "{new} -subj /CN=ca -keyout ca.key -out ca.pem && {new} -subj /CN=other -keyout other.key -out other.pem && \
         {new} -subj /CN=server -keyout server.key -out server.pem -CA ca.pem -CAkey ca.key \
         -addext basicConstraints=CA:FALSE -addext subjectAltName={names}"
    );
    let output = Command::new("sh")
        .args(["-c", &script])
        .current_dir(folder)
        .output()
        .unwrap();
    assert!(output.status.success(), "{}", printed(&output));
    true
}

/// A free loopback port that stays reserved while the tests run. The socket that holds it does not listen, so a server can.
pub(crate) fn free_port() -> u16 {
    static KEPT: Mutex<Vec<TcpSocket>> = Mutex::new(Vec::new());
    let socket = TcpSocket::new_v4().unwrap();
    socket.set_reuseaddr(true).unwrap();
    socket.bind("127.0.0.1:0".parse().unwrap()).unwrap();
    let port = socket.local_addr().unwrap().port();
    KEPT.lock().unwrap().push(socket);
    port
}

/// A copy of the built command that any user may run.
pub(crate) fn copy_for_all(folder: &Path) -> PathBuf {
    let copy = folder.join("partita");
    // Copy in a child process. Otherwise processes that other tests fork would briefly inherit our writable descriptor, and
    // exec would fail with ETXTBSY.
    let copied = Command::new("install")
        .arg(env!("CARGO_BIN_EXE_partita"))
        .arg(&copy)
        .status();
    assert!(copied.unwrap().success());
    copy
}

/// `partita run --json` into a directory of the test's own.
pub(crate) fn run(runs: &Path, arguments: &[&str]) -> Output {
    partita(&["run", "--json", "--runs-dir"])
        .arg(runs)
        .args(arguments)
        .output()
        .unwrap()
}

/// Checks that a run found nothing, and that each of these faults took effect. A slow machine may do too little otherwise.
pub(crate) fn assert_survived(output: &Output, faults: &str) -> serde_json::Value {
    assert!(matches!(output.status.code(), Some(0 | 3)), "{}", printed(output));
    let told = json(output);
    for fault in faults.split(',') {
        assert!(
            told["faults"][fault]["took"].as_u64() > Some(0),
            "{fault}: {}",
            printed(output)
        );
    }
    told
}

/// Whether the run in this directory passed, and not weakly. Only then is the nodes' data removed.
pub(crate) fn is_plain_pass(run: &Path) -> bool {
    let verdict = std::fs::read(run.join("verdict.json")).unwrap();
    let verdict: serde_json::Value = serde_json::from_slice(&verdict).unwrap();
    verdict["verdict"] == "valid" && verdict["tested"]["weakly"] == false
}

/// What `run --json` printed.
pub(crate) fn json(output: &Output) -> serde_json::Value {
    serde_json::from_slice(&output.stdout).unwrap_or_else(|error| panic!("{error}: {}", printed(output)))
}

/// Checks a run's output and files against their schemas.
pub(crate) fn assert_run_documented(told: &serde_json::Value) {
    let directory = Path::new(told["run_dir"].as_str().unwrap());
    let read = |name: &str| std::fs::read_to_string(directory.join(name)).unwrap();
    assert_documented("partita run --json", told);
    let verdict: serde_json::Value = serde_json::from_str(&read("verdict.json")).unwrap();
    assert_documented("verdict.json", &verdict);
    assert_documented(
        "findings.json",
        &serde_json::from_str(&read("findings.json")).unwrap(),
    );
    let phases = verdict["phases"].as_array().unwrap().iter();
    let phases: Vec<_> = phases.filter_map(|phase| phase["name"].as_str()).collect();
    for phase in ["start", "load", "verdict", "check", "report", "packing"] {
        assert!(phases.contains(&phase), "{phase} was not measured: {phases:?}");
    }
    let plan: toml::Value = toml::from_str(&read("plan.toml")).unwrap();
    assert_documented("plan.toml", &serde_json::to_value(plan).unwrap());
    for name in ["history.jsonl", "faults.jsonl", "metrics.jsonl", "nodes.jsonl"] {
        let text = if directory.join(name).exists() {
            read(name)
        } else {
            let packed = directory.join(format!("{name}.gz"));
            let unpacked = Command::new("gzip").arg("-dc").arg(packed).output().unwrap();
            String::from_utf8(unpacked.stdout).unwrap()
        };
        assert!(!text.is_empty(), "{name} is empty");
        for line in text.lines() {
            let line: serde_json::Value = serde_json::from_str(line).unwrap();
            let is_fault = line["type"] == "fault";
            assert_documented(if is_fault { "faults.jsonl" } else { name }, &line);
        }
    }
}

/// All that a command printed, for the message of a failed assertion.
pub(crate) fn printed(output: &Output) -> String {
    let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
    format!(
        "{}\n{}\n{}",
        output.status,
        text(&output.stdout),
        text(&output.stderr)
    )
}

/// Whether `partita doctor` says that namespaces, and cuts between them, can be had.
pub(crate) fn has_netns() -> bool {
    static ANSWER: OnceLock<bool> = OnceLock::new();
    *ANSWER.get_or_init(|| {
        let doctor = json(&partita(&["doctor", "--json"]).output().unwrap());
        let findings = doctor["findings"].as_array().unwrap();
        findings
            .iter()
            .any(|it| it["name"] == "a network that can be cut" && it["ok"] == true)
    })
}

/// Processes whose command line has `needle` in it.
pub(crate) fn processes_with(needle: &str) -> Vec<i32> {
    let mut found = Vec::new();
    for entry in std::fs::read_dir("/proc").unwrap().flatten() {
        let Ok(pid) = entry.file_name().to_string_lossy().parse::<i32>() else {
            continue;
        };
        let Ok(command) = std::fs::read(entry.path().join("cmdline")) else {
            continue;
        };
        if String::from_utf8_lossy(&command).contains(needle) {
            found.push(pid);
        }
    }
    found
}

/// Waits for something that takes seconds, or on a starved machine minutes.
pub(crate) fn until(what: &str, mut is_so: impl FnMut() -> bool) {
    let deadline = Instant::now() + partita_skip::wait_limit();
    while !is_so() {
        assert!(Instant::now() < deadline, "waited in vain until {what}");
        std::thread::sleep(Duration::from_millis(100));
    }
}

/// Waits until the newest run's faults mention `needle`.
pub(crate) fn until_fault(runs: &Path, needle: &str) {
    let deadline = Instant::now() + partita_skip::wait_limit();
    loop {
        let faults = std::fs::read_to_string(runs.join("latest/faults.jsonl")).unwrap_or_default();
        if faults.contains(needle) {
            return;
        }
        assert!(Instant::now() < deadline, "no {needle} in: {faults}");
        std::thread::sleep(Duration::from_millis(50));
    }
}
