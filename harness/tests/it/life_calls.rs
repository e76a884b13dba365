//! What lives ask of a store: many, long and binary keys, `recover`, and objects other than a map.

use std::collections::BTreeMap;
use std::fs;

use partita_generator::random;
use partita_target::internal::keys;
use partita_workloads::ordered_map::test_case::{DrawnStep, Offer, draw};
use serde_json::json as object;

use crate::folder::Folder;
use crate::support::{json, lacks_python, partita, printed, root, turn};

const MAP: &str = r#"
run.key_size = "300B"
run.binary_keys = true
run.checksums = ["log"]
[ordered-map]
put = { post = "/put/{space}/{key}", body = "{value}" }
delete = { post = "/put/{space}/{key}", body = "null" }
batch = { post = "/batch/{space}", body = "{value}" }
range = { get = "/range/{space}/{from}/{to}" }
create-space = { post = "/batch/{space}", body = "[]" }
spaces = { get = "/spaces" }
recover = { post = "/recover", body = "{directory}" }
"#;
const LIST: &str = r#"
list.append = { post = "/append/{key}", body = "{value}" }
list.read = { get = "/read/{key}" }
"#;
const SET: &str = r#"
set.add = { post = "/append/{key}", body = "{value}" }
set.remove = { post = "/remove/{key}", body = "{value}" }
set.contains = { post = "/contains/{key}", body = "{value}" }
set.read = { get = "/read/{key}" }
"#;
const REGISTER: &str = r#"
register.write = { post = "/put/objects/{key}", body = "{value}" }
register.cas = { post = "/cas/{key}", body = "[{from},{to}]", ok = "/swapped" }
register.read = { get = "/read/{key}" }
"#;

/// A folder with `store.toml`, a definition of `any_object.py`.
struct Store(Folder);

impl Store {
    /// `None` if the test must skip.
    fn with(calls: &str) -> Option<Store> {
        let (home, program) = (Folder::new(), root().join("harness/tests/nodes/any_object.py"));
        let text = format!(
            "variables = {{ mistake = 0, unused = true }}\nrun.nodes = 1\nrun.operation_timeout = '1m'\nmaintenance.flush.post = '/flush'\n\
             node.command = \"python3 -BS '{}' {{address}} {{data}} {{mistake}}\"{calls}",
            program.display()
        );
        fs::write(home.path().join("store.toml"), text).unwrap();
        (!lacks_python()).then_some(Store(home))
    }

    fn run(&self, line: &str) -> std::process::Output {
        partita(&Vec::from_iter(line.split(' ')))
            .current_dir(&self.0)
            .output()
            .unwrap()
    }

    #[track_caller]
    fn expect(&self, line: &str, code: i32, expected: &str) {
        let output = self.run(line);
        let text = printed(&output);
        assert!(
            output.status.code() == Some(code) && text.contains(expected),
            "{expected}: {text}"
        );
    }

    #[track_caller]
    fn live(&self, mistake: &str, steps: &str, code: i32, expected: &str) {
        let plan = format!(
            "format = 1\nseed = 1\ntarget = './store.toml'\nworkload = 'short-lives'\nmin_ok = 0\n\
             variables = ['mistake={mistake}']\nsteps = [{steps}, 'reopen()']"
        );
        fs::write(self.0.path().join("plan.toml"), plan).unwrap();
        self.expect("run --plan plan.toml", code, expected);
    }
}

#[test]
fn drawn_keys_fit_the_store_and_sort_as_their_bytes_and_only_small_values_get_thousands() {
    let lives = |value_bytes| {
        let offer = Offer {
            functions: &["put", "load", "range"],
            longest_key: Some(100),
            has_binary_keys: true,
            value_bytes,
        };
        Vec::from_iter((0..80).map(|seed| {
            let mut all = BTreeMap::new();
            for step in draw(offer, &[], |_| Some(()), &mut random(seed, "life")) {
                let DrawnStep::Call(op) = step else { continue };
                keys::replaced(&op.value, |name| {
                    all.insert(name.to_owned(), keys::bytes(name).unwrap());
                    String::new()
                });
            }
            assert!(
                all.values().is_sorted() && all.iter().all(|(name, it)| keys::name(it) == *name),
                "{seed}"
            );
            Vec::from_iter(all.into_values())
        }))
    };
    let small = lives(0);
    assert_eq!(small.iter().flatten().map(Vec::len).max(), Some(100));
    assert!(small.iter().flatten().any(|it| *it == [0, 0xff]));
    assert!(small.iter().any(|it| it.len() > 1_000));
    assert!(lives(20_000).iter().all(|it| it.len() < 350));
}

#[test]
fn long_and_binary_keys_reach_the_store_as_bytes_and_come_back_as_names() {
    let _turn = turn();
    let Some(store) = Store::with(MAP) else { return };
    store.expect("check-target store.toml", 0, "POST /recover /");
    let steps =
        r#"'create-space("s1")', 'batch("s1", [["x{299}~ff",1],["%01",2]])', 'put("s1", "~ff%00", 3)'"#;
    store.live("none", steps, 0, "");
    store.live("c-strings", steps, 1, "\"~ff");
    for (step, expected) in [
        (r#"'put("s1", "x{301}", 1)'"#, "has 301 bytes"),
        (r#"'put("s1", "a/b", 1)'"#, "letters and digits"),
        (r#"'put("s1", "%ff", 1)'"#, "as `~ff`"),
        (r#"'range("s1", "x{10}", "x{9}")'"#, "sort differently"),
    ] {
        store.live("none", step, 254, expected);
    }
}

#[test]
fn wrong_facts_of_a_store_are_refused() {
    for (calls, expected) in [
        (MAP.replace("300B", "long"), "the longest key"),
        (MAP.replace("300B", "4B"), "at least 8B"),
        (MAP.replace(r#"["log"]"#, "1"), "a list of file patterns"),
        (MAP.replace("{directory}", ""), "does not send its {directory}"),
        (MAP.replace("{directory}", "[{directory}]"), "put it in quotes"),
        (format!("{LIST}run.binary_keys = true"), "there are none"),
    ] {
        let Some(store) = Store::with(&calls) else { return };
        store.expect("run store.toml", 254, expected);
    }
}

#[test]
fn lists_sets_and_registers_have_lives_with_their_own_calls() {
    let _turn = turn();
    let Some(store) = Store::with(&[LIST, SET, REGISTER].concat()) else {
        return;
    };
    for steps in [
        r#"'write("k1", 1)', 'cas("k1", 1, 2)'"#,
        r#"'add("k1", 1)', 'contains("k1", 1)', 'remove("k1", 1)'"#,
        r#"'maintain("flush")', 'append("k1", 3)'"#,
    ] {
        store.live("none", steps, 0, "");
        store.live("forgets", steps, 1, "life-1/k1");
    }
    let shrunk = json(&store.run("shrink --json --tries 1 --final-runs 1"));
    assert_eq!(
        shrunk["after"]["steps"],
        object!([r#"append("k1", 3)"#, "reopen()"])
    );
    store.live("none", r#"'put("a", 1)'"#, 254, "this test case is on a list");
    store.live("none", r#"'append("k1")'"#, 254, "expected append(key, value)");
}

#[test]
#[ignore = "second tier: it hunts or shrinks"]
fn a_hunt_of_lists_on_one_node_begins_with_lives() {
    let _turn = turn();
    let Some(store) = Store::with(LIST) else { return };
    let told = json(&store.run(
        "hunt store.toml --variable mistake=forgets --json --jobs 1 --seed 1 --shrink-time 0s --time-limit 5m --time-budget 10m",
    ));
    let run = store.0.path().join(told["found"]["run_dir"].as_str().unwrap());
    let plan = fs::read_to_string(run.join("plan.toml")).unwrap();
    assert!(plan.contains("append(\"k"), "{plan}");
}
