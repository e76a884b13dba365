//! Commands replace only files that Partita wrote for the same purpose, and that nobody has edited.

use std::fs;

use crate::folder::Folder;
use crate::support::{partita, printed};

const VALID: &str = r#"{"process":0,"type":"invoke","f":"write","value":1}
{"process":0,"type":"ok","f":"write","value":1}
{"process":0,"type":"invoke","f":"read","value":null}
{"process":0,"type":"ok","f":"read","value":1}
"#;
const READ_OF_NOTHING_WRITTEN: &str = r#"{"process":1,"type":"invoke","f":"read","value":null}
{"process":1,"type":"ok","f":"read","value":7}
"#;

struct Home(Folder);

impl Home {
    fn new() -> Home {
        let home = Home(Folder::new());
        home.write("valid.jsonl", VALID);
        home.write("invalid.jsonl", &format!("{VALID}{READ_OF_NOTHING_WRITTEN}"));
        home
    }

    fn write(&self, name: &str, text: &str) {
        fs::write(self.0.path().join(name), text).unwrap();
    }

    fn read(&self, name: &str) -> String {
        fs::read_to_string(self.0.path().join(name)).unwrap()
    }

    fn expect(&self, line: &str, code: i32, words: &str) {
        let mut command = partita(&Vec::from_iter(line.split(' ')));
        let output = command.current_dir(&self.0).output().unwrap();
        let text = printed(&output);
        assert!(
            output.status.code() == Some(code) && text.contains(words),
            "{line}: {text}"
        );
    }
}

#[test]
fn a_command_can_be_repeated_until_its_output_is_edited() {
    let simulate = "simulate raft --seeds 60 --defect early-acks";
    let home = Home::new();
    home.expect(
        &format!("{simulate} --minimize --report found"),
        1,
        "scenario.json",
    );
    let simulate = "simulate raft --scenario scenario.json";
    for (line, code, file) in [
        ("check valid.jsonl --html out", 0, "out"),
        ("check valid.jsonl --witness out", 0, "out"),
        ("shrink invalid.jsonl --out out", 1, "out"),
        ("shrink scenario.json --out out", 1, "out"),
        (&format!("{simulate} --trace out"), 1, "out"),
        (&format!("{simulate} --svg out"), 1, "out"),
        (&format!("{simulate} --minimize out"), 1, "out"),
        ("man --out .", 0, "partita-run.1"),
        ("new . --with schemas", 0, "trace.schema.json"),
    ] {
        home.expect(line, code, "");
        home.expect(line, code, "");
        let edited = home.read(file) + "\n";
        home.write(file, &edited);
        home.expect(line, 254, &format!("{file}` is not replaced"));
        assert_eq!(home.read(file), edited, "{line}");
        fs::remove_file(home.0.path().join(file)).unwrap();
    }
    home.expect("report found --svg valid.jsonl", 254, "is not replaced");
}

#[test]
fn no_history_is_replaced() {
    let home = Home::new();
    std::os::unix::fs::symlink("valid.jsonl", home.0.path().join("link")).unwrap();
    for line in [
        "check valid.jsonl --html valid.jsonl",
        "check valid.jsonl --witness link",
        "check --html valid.jsonl invalid.jsonl",
        "check valid.jsonl --html both --witness both",
        "shrink invalid.jsonl --out valid.jsonl",
    ] {
        home.expect(line, 254, "is not replaced");
        assert_eq!(home.read("valid.jsonl"), VALID, "{line}");
    }
}

#[test]
fn a_default_name_that_is_taken_gets_a_number() {
    let home = Home::new();
    home.write("small-history.jsonl", "mine");
    for _ in 0..2 {
        home.expect("shrink invalid.jsonl", 1, "check small-history-2.jsonl");
    }
    home.expect("shrink small-history-2.jsonl", 1, "check small-history-3.jsonl");
    assert_eq!(home.read("small-history.jsonl"), "mine");
}

#[test]
fn a_file_named_latest_stays() {
    let home = Home::new();
    for folder in ["runs", "store"] {
        fs::create_dir(home.0.path().join(folder)).unwrap();
        home.write(&format!("{folder}/latest"), "mine");
    }
    for line in [
        "run raft --nemesis none",
        "simulate raft --seed 1 --report",
        "maelstrom test -w echo --bin /bin/cat",
    ] {
        home.expect(line, 254, "latest` is not replaced");
    }
    assert_eq!([home.read("runs/latest"), home.read("store/latest")], ["mine"; 2]);
}
