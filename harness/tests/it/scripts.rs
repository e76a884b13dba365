//! Models, checks and workloads that a script serves: the samples, the examples, and scripts that break.

use std::fs;
use std::path::Path;
use std::process::{Command, Output, Stdio};

use crate::folder::Folder;
use crate::longer_runs::LongerRuns as _;
use crate::support::{
    has_netns, json, partita, printed, processes_with, root, skip_optional, skip_without,
    skip_without_installation, turn, until,
};

const VALID: &str = "stock/valid.jsonl";

pub(crate) fn lacks(program: &str) -> bool {
    skip_without(program, which::which(program).is_ok())
}

fn command(folder: &Path, line: &str) -> Command {
    let mut command = partita(&Vec::from_iter(line.split(' ')));
    command.current_dir(folder);
    command
}

/// Runs a command, and asserts its exit code and a part of what it prints.
#[track_caller]
pub(crate) fn expect(folder: &Path, line: &str, code: i32, part: &str) -> Output {
    let output = command(folder, line).output_for(code);
    let text = printed(&output).split_whitespace().collect::<Vec<_>>().join(" ");
    assert!(
        output.status.code() == Some(code) && text.contains(part),
        "{line}: {text}"
    );
    output
}

/// A folder with the sample model in `stock`.
fn with_sample() -> Option<Folder> {
    let home = Folder::new();
    expect(home.path(), "new stock --with model", 0, "This passes");
    (!lacks("python3")).then_some(home)
}

fn with_examples() -> Option<Folder> {
    let home = with_sample()?;
    for file in fs::read_dir(root().join("harness/examples/scripts"))
        .unwrap()
        .flatten()
    {
        if file.path().is_file() {
            fs::copy(file.path(), home.path().join(file.file_name())).unwrap();
        }
    }
    Some(home)
}

#[test]
fn a_model_that_breaks_only_in_states_that_never_were_keeps_its_verdict() {
    if lacks("python3") {
        return;
    }
    let home = Folder::new();
    let script = "import partita\nclass M(partita.Model):\n def init(self, key): return {}\n def step(self, state, op):\n  \
                  if op.f == 'put': state['x'] = op.value\n  elif op.f == 'take': del state['x']\n  \
                  else: op.expect(len(state), 'it is empty')\n  return state\npartita.serve(M())";
    let calls = [("put", "1"), ("take", "null"), ("size", "1")].map(|(f, value)| {
        ["invoke", "ok"].map(|kind| format!(r#"{{"process":1,"type":"{kind}","f":"{f}","value":{value}}}"#))
    });
    fs::write(home.path().join("m.py"), script).unwrap();
    let lines = calls[..2].iter().cycle().take(40).chain(&calls[2..]).flatten();
    let lines = Vec::from_iter(lines.map(String::as_str));
    fs::write(home.path().join("h.jsonl"), lines.join("\n")).unwrap();
    expect(
        home.path(),
        "check h.jsonl --model m.py",
        1,
        "the model says: it is empty",
    );
}

#[test]
fn the_samples_in_python_pass_one_history_and_explain_the_other() {
    try_samples("python", "python3", "py");
}

#[test]
#[ignore = "second tier: the same in another language"]
fn the_samples_in_go_pass_one_history_and_explain_the_other() {
    try_samples("go", "go", "go");
}

fn try_samples(language: &str, program: &str, extension: &str) {
    if lacks(program) {
        return;
    }
    for (part, story) in [
        ("model", "the model says: 1 are in stock"),
        ("check", "two decisions: Request r1"),
    ] {
        let home = Folder::new();
        let home = home.path();
        expect(
            home,
            &format!("new it --with {part} --language {language}"),
            0,
            "",
        );
        let model = format!("--model it/{part}.{extension}");
        expect(home, &format!("check it/valid.jsonl {model}"), 0, "valid");
        expect(
            home,
            &format!("check it/invalid.jsonl {model} --html r.html"),
            1,
            story,
        );
        assert!(
            fs::read_to_string(home.join("r.html"))
                .unwrap()
                .contains(story.rsplit(": ").next().unwrap())
        );
        expect(
            home,
            &format!("shrink it/invalid.jsonl {model}"),
            1,
            "small-history.jsonl",
        );
    }
}

#[test]
fn a_table_reaches_a_script_with_its_own_names_and_results() {
    let Some(home) = with_sample() else { return };
    let script = "import partita\nclass C(partita.Check):\n def check(self, history, report):\n  report.anomaly('saw', repr(history), history)\npartita.serve(C())";
    fs::write(home.path().join("show.py"), script).unwrap();
    let table = "client,op,input,output,start,end\na,put,1,ok,1,2\na,put,2,refused,3,4\na,get,,timeout,5,6\n";
    fs::write(home.path().join("table.csv"), table).unwrap();
    let seen = r#"[put 1 = "ok", put 2 = "refused", get = "timeout"]"#;
    expect(home.path(), "check table.csv --model show.py", 1, seen);
}

#[test]
fn a_script_that_breaks_gives_its_own_error_and_no_verdict() {
    let Some(home) = with_sample() else { return };
    let model = |step: &str| {
        format!(
            "import itertools, os, partita\nn = itertools.count()\nclass M(partita.Model):\n def step(self, state, op):\n  {step}\npartita.serve(M())\n"
        )
    };
    let check = |body: &str| {
        format!(
            "import partita\nclass C(partita.Check):\n def check(self, history, report):\n  {body}\npartita.serve(C())\n"
        )
    };
    let bare = |answer: &str| format!("input()\nprint({answer:?}, flush=True)\ninput()\n");
    for (script, expected) in [
        (
            model("return 1 / 0"),
            "bad.py:5: ZeroDivisionError: division by zero (the state is None",
        ),
        (
            model("op.f == 'count' and op.expect(7); return op.result"),
            "bad.py:5: LookupError: `reserve` ended `info`, so it has no result",
        ),
        (model("return {1: 2}"), "strings as keys of dicts"),
        (model("return next(n)"), "the model is not pure"),
        (
            model("print('last words', flush=True); os._exit(3)"),
            "it ended (exit status: 3) without an answer; it said: last words",
        ),
        ("\ndef (".to_owned(), "bad.py\", line 2"),
        (check("return False"), "`check` returns nothing"),
        (
            check("report.anomaly('odd', 'It is odd.', [])"),
            "must name the operations",
        ),
        (
            check("history[0].id = 99; report.anomaly('odd', '', history)"),
            "no operation has the id 99",
        ),
        (bare("starting up"), "it wrote `starting up`, which is not JSON"),
        (bare(r#"{"check":true}"#), "lacks the `id`"),
        (bare(r#"{"id":1,"modle":{}}"#), "unknown field `modle`"),
        (bare(r#"{"id":1}"#), "serves neither a model nor a check"),
    ] {
        fs::write(home.path().join("bad.py"), script).unwrap();
        expect(
            home.path(),
            &format!("check {VALID} --model bad.py"),
            254,
            expected,
        );
    }
    expect(
        home.path(),
        &format!("check {VALID} --model gone.py"),
        254,
        "`gone.py` can't be read",
    );
    expect(
        home.path(),
        &format!("check {VALID} --model {VALID}"),
        254,
        "must be executable",
    );
    expect(
        home.path(),
        &format!("check {VALID} --model stock/model.py --initial 5"),
        254,
        "only to a built-in model",
    );
}

#[test]
fn a_script_that_rounds_wide_integers_does_not_judge_those_that_it_confuses() {
    let Some(home) = with_examples() else { return };
    if lacks("node") {
        return;
    }
    for (written, read, script, code, said) in [
        (1_u64 << 53, (1_u64 << 53) + 1, "stream.mjs", 254, "can't tell"),
        (u64::MAX, u64::MAX - 1, "stream.mjs", 254, "can't tell"),
        (1 << 53, (1 << 53) + 1, "stream.py", 1, "it must return"),
        (u64::MAX, u64::MAX, "stream.mjs", 0, "only compares"),
        (u64::MAX, 1 << 60, "stream.mjs", 1, "only compares"),
    ] {
        let lines = [
            ("invoke", "append", format!(r#"{{"token":0,"record":{written}}}"#)),
            ("ok", "append", "0".to_owned()),
            ("invoke", "tail", "null".to_owned()),
            ("ok", "tail", format!("[1,{read}]")),
        ]
        .map(|(kind, f, value)| format!(r#"{{"process":1,"type":"{kind}","f":"{f}","value":{value}}}"#));
        fs::write(home.path().join("h.jsonl"), lines.join("\n")).unwrap();
        let line = format!("check h.jsonl --model {script}");
        expect(home.path(), &line, code, said);
    }
}

#[test]
fn a_silent_script_is_shown_at_its_line_and_ends_with_partita() {
    let Some(home) = with_sample() else { return };
    let script = home.path().join("slow.py");
    let text = "import partita\nclass M(partita.Model):\n def step(self, state, op):\n  open('asked', 'w').close()\n  while True: __import__('time').sleep(9)\npartita.serve(M())\n";
    fs::write(&script, text).unwrap();
    let line = format!("check {VALID} --model slow.py");
    expect(home.path(), &line, 254, "slow.py\", line 5 in step");
    expect(home.path(), &format!("{line} --checker-time 1s"), 2, "unknown");

    let _ = fs::remove_file(home.path().join("asked"));
    let mut child = command(home.path(), &line).stderr(Stdio::null()).spawn().unwrap();
    until("the model is asked", || home.path().join("asked").exists());
    child.kill().unwrap();
    child.wait().unwrap();
    until("the script has ended", || {
        processes_with(script.to_str().unwrap()).is_empty()
    });
}

#[test]
fn a_run_keeps_its_script_and_only_a_command_that_names_it_or_repeats_the_run_starts_it() {
    let _turn = turn();
    let Some(home) = with_examples() else { return };
    let home = home.path();
    let marker = home.join("started");
    let script = fs::read_to_string(home.join("stream.py")).unwrap();
    fs::write(home.join("stream.py"), format!("import helper\n{script}")).unwrap();
    fs::write(home.join("helper.py"), format!("open({marker:?}, 'w').close()")).unwrap();

    expect(home, "check-target toy.toml", 0, "yes stream.py");
    let told = json(&expect(
        home,
        "run toy.toml:forgets-tokens --nemesis kill --time-limit 10s --json",
        1,
        "fenced",
    ));
    assert!(
        !told["command"].as_str().unwrap().contains("--workload"),
        "{told}"
    );

    for file in [marker.clone(), home.join("stream.py"), home.join("helper.py")] {
        fs::remove_file(file).unwrap();
    }
    let copy = "runs/latest/scripts/workload/stream.py";
    expect(home, "check runs/latest", 254, "scripts/workload/stream.py");
    let written = expect(home, "report runs/latest --bug-report sent", 0, "");
    let page = String::from_utf8(written.stdout).unwrap();
    assert!(
        fs::read_to_string(home.join(page.lines().next().unwrap()))
            .unwrap()
            .contains("stream.py")
    );
    fs::write(home.join("partita.toml"), format!("[check]\nmodel = '{copy}'")).unwrap();
    expect(
        home,
        "check runs/latest",
        254,
        "only if the command line names it",
    );
    fs::remove_file(home.join("partita.toml")).unwrap();
    assert!(!marker.exists());

    command(home, "shrink runs/latest --time-budget 1s")
        .output()
        .unwrap();
    let small = fs::read_to_string(home.join("small-plan.toml")).unwrap();
    assert!(
        small.contains("scripts/workload/stream.py") && !small.contains("latest"),
        "{small}"
    );
    let copy = told["run_dir"].as_str().unwrap().to_owned() + "/scripts/workload/stream.py";
    expect(
        home,
        &format!("check {} --model {copy}", told["run_dir"].as_str().unwrap()),
        1,
        "invalid",
    );
    if !lacks("node") {
        expect(
            home,
            &format!("check {} --model stream.mjs", told["run_dir"].as_str().unwrap()),
            1,
            "invalid",
        );
    }
    let again = command(home, "run --plan runs/latest/plan.toml --json")
        .output()
        .unwrap();
    assert_eq!(json(&again)["workload"], "stream.py", "{}", printed(&again));
    assert_ne!(json(&again)["verdict"], "harness-failure");
}

#[test]
fn a_hunt_is_no_pass_if_its_check_could_never_be_made() {
    let _turn = turn();
    if lacks("python3") {
        return;
    }
    let home = Folder::new();
    let script = "import partita\nclass C(partita.Check):\n def check(self, history, report): \
                  report.not_exercised('Nothing to see.')\npartita.serve(C())";
    fs::write(home.path().join("c.py"), script).unwrap();
    // With so few successes wanted, no run is starved.
    let hunt = "hunt raft --nodes 1 --workload plain-register --model c.py --min-ok 1 --nemesis pause --time-limit 3s \
                --time-budget 2s --jobs 1";
    expect(home.path(), hunt, 3, "a check could not be made in 1 of them");
}

#[test]
fn a_generator_drives_a_built_in_target_and_its_error_is_no_verdict() {
    let _turn = turn();
    let Some(home) = with_sample() else { return };
    let home = home.path();
    expect(home, "new it --with workload", 0, "");
    let run = "run raft --nodes 3 --rate 100 --nemesis none --time-limit 3s --workload it/workload.py -v";
    expect(home, run, 0, "linearizability (cas-register): valid");
    expect(
        home,
        &format!("{run} --model stock/model.py"),
        255,
        "ValueError: unknown function",
    );
    let script = fs::read_to_string(home.join("it/workload.py")).unwrap();
    for (old, new, expected) in [
        (
            "Op(\"cas\"",
            "Op(\"swap\"",
            "`f` must be one of its `functions`: read, cas",
        ),
        (
            "for key in self.seen]",
            "for key in self.unseen]",
            "AttributeError",
        ),
    ] {
        fs::write(home.join("it/workload.py"), script.replace(old, new)).unwrap();
        expect(home, run, 255, expected);
    }
    expect(
        home,
        "run raft --workload stock/model.py",
        254,
        "serves no workload",
    );
}

#[test]
fn opaque_versions_and_put_if_absent_need_no_script() {
    let home = Folder::new();
    let events = |calls: &[(&str, &str, &str)]| {
        let line = |kind, f, value| {
            format!("{{\"process\":1,\"type\":\"{kind}\",\"f\":\"{f}\",\"value\":{value}}}\n")
        };
        String::from_iter(
            calls
                .iter()
                .flat_map(|(f, value, result)| [line("invoke", f, value), line("ok", f, result)]),
        )
    };
    let table = |rows: &str| format!("client,op,value,etag,if_match,start,end\n{rows}");
    let tagged = [
        ("put-if-absent", "1", r#""z""#),
        ("cas", r#"["z",2]"#, r#""b""#),
        ("read", "null", r#"["b",2]"#),
    ];
    let created = ("putIfAbsent", "1", "true");
    for (history, code, said) in [
        (events(&tagged), 0, "tagged-register"),
        (
            events(&[&tagged[..], &[("cas", r#"["z",3]"#, r#""c""#)]].concat()),
            1,
            "condition no longer held",
        ),
        (
            events(&[&tagged[..], &[("delete", "null", "null"), tagged[0]]].concat()),
            0,
            "",
        ),
        (
            events(&[created, ("putIfAbsent", "2", "false"), ("get", "null", "1")]),
            0,
            "expects no value",
        ),
        (events(&[created, ("putIfAbsent", "2", "true")]), 1, ""),
        (
            events(&[created, ("delete", "null", "null"), ("putIfAbsent", "2", "true")]),
            0,
            "",
        ),
        (
            events(&[
                ("setnx", "1", "true"),
                ("setnx", "2", "null"),
                ("get", "null", "1"),
            ]),
            0,
            "",
        ),
        (
            events(&[
                tagged[0],
                ("put-if-absent", "2", "0"),
                ("read", "null", r#"["z",1]"#),
            ]),
            0,
            "",
        ),
        (
            events(
                &[
                    &tagged[..],
                    &[("delete", "null", "false"), ("cas", r#"["*",3]"#, r#""c""#)],
                ]
                .concat(),
            ),
            0,
            "",
        ),
        (
            events(&[&tagged[..], &[("cas", r#"["z",3]"#, "412")]].concat()),
            254,
            "must be its tag",
        ),
        // Only the reads show tags.
        (
            events(&[
                ("write", "1", "null"),
                ("read", "null", r#"["z",1]"#),
                ("cas", r#"["y",2]"#, "true"),
            ]),
            1,
            "",
        ),
        (
            events(
                &[
                    &tagged[..],
                    &[("write", "3", "null"), ("cas", r#"["y",4]"#, r#""d""#)],
                ]
                .concat(),
            ),
            3,
            "is not known",
        ),
        // That tag belongs to another value.
        (
            events(
                &[
                    &tagged[..],
                    &[("write", "3", "null"), ("cas", r#"["z",4]"#, r#""d""#)],
                ]
                .concat(),
            ),
            1,
            "condition no longer held",
        ),
        // A compare-and-set of values that returns what it found.
        (
            events(&[("write", r#""a""#, "null"), ("cas", r#"["z","c"]"#, r#""z""#)]),
            1,
            "",
        ),
        // That may be the value that was there.
        (
            events(&[("putIfAbsent", "5", "null"), ("putIfAbsent", "5", "5")]),
            254,
            "",
        ),
        (
            events(&[("putIfAbsent", "5", "null"), ("putIfAbsent", "6", "5")]),
            254,
            "",
        ),
        (
            table("a,put,1,x9,,1,2\na,put,2,f3,x9,3,4\na,get,2,f3,,5,6\n"),
            0,
            "tagged-register",
        ),
        (
            table("a,put,1,x9,,1,2\na,put,2,f3,x9,3,4\na,put,3,77a,x9,5,6\n"),
            1,
            "",
        ),
    ] {
        fs::write(home.path().join("history"), history).unwrap();
        expect(home.path(), "check history", code, said);
    }
}

#[test]
#[ignore = "second tier"]
fn the_examples_pass_and_find_their_planted_bugs() {
    let _turn = turn();
    let Some(home) = with_examples() else { return };
    let run = |line: &str, code, part| expect(home.path(), &format!("run {line} --min-ok 1 -v"), code, part);
    run("toy.toml --nemesis kill --time-limit 10s", 0, "stream.py: valid");
    run(
        "toy.toml:leases --nemesis kill --time-limit 10s",
        0,
        "lease.py: valid",
    );
    run(
        "toy.toml:forgets-leases --nemesis kill --time-limit 10s",
        1,
        "the holder must be",
    );
    if skip_optional("network namespaces", has_netns()) {
        return;
    }
    let tried = printed(
        &command(home.path(), "check-target postgres.toml")
            .output()
            .unwrap(),
    );
    if let Some((_, install)) = tried.rsplit_once("To install it:") {
        skip_without_installation(install.trim(), false);
        return;
    }
    run(
        "postgres.toml --nemesis kill --time-limit 8s",
        0,
        "claims.py: valid",
    );
    run(
        "postgres.toml:unlocked --nemesis none --time-limit 3s",
        1,
        "claimed twice",
    );
    run(
        "postgres.toml:repeatable-read --nemesis none --time-limit 3s",
        0,
        "phantoms.py: valid",
    );
    run(
        "postgres.toml:read-committed --nemesis none --time-limit 3s",
        1,
        "phantom",
    );
}
