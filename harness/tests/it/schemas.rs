//! The JSON Schemas in `harness/schemas` agree with the parsers, and with the files that we ship.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};

use partita_generator::milestone::Milestone;
use partita_history::object;
use serde_json::{Value, json};

use crate::doc_links::files;
use crate::folder::Folder;
use crate::support::{self, partita, printed, root};

const ALL: [&str; 4] = ["definition", "schedule", "suppressions", "trace"];
/// No key, and no value of an enum.
const UNKNOWN: &str = "unheard-of";

pub(crate) struct Schema {
    pub(crate) text: String,
    pub(crate) root: Value,
}

/// The keys that lead to a value. `None` stands for an item of a list.
type Place<'a> = Vec<Option<&'a str>>;

impl Schema {
    pub(crate) fn read(name: &str) -> Schema {
        let text = fs::read_to_string(path(name)).unwrap();
        let root = serde_json::from_str(&text).unwrap();
        Schema { text, root }
    }

    pub(crate) fn referred(&self, part: &Value) -> Option<&Value> {
        self.root.pointer(&part["$ref"].as_str()?[1..])
    }

    /// Every part, at every place where it applies. A part is not entered from within itself.
    fn parts(&self) -> Vec<(Place<'_>, &Value)> {
        let (mut found, mut left) = (Vec::new(), vec![(Place::new(), &self.root, Vec::<&Value>::new())]);
        while let Some((place, part, mut above)) = left.pop() {
            if !part.is_object() || above.iter().any(|it| std::ptr::eq(*it, part)) {
                continue;
            }
            above.push(part);
            left.extend(
                branches(part)
                    .chain(self.referred(part))
                    .map(|it| (place.clone(), it, above.clone())),
            );
            let unnamed = [(Some("x"), &part["additionalProperties"]), (None, &part["items"])];
            for (step, inner) in keys(part).map(|(key, it)| (Some(key), it)).chain(unnamed) {
                left.push(([&place[..], &[step]].concat(), inner, above.clone()));
            }
            found.push((place, part));
        }
        found
    }

    /// The keys of each table and the words of each enum, with a file that has an unknown one there.
    fn choices(&self) -> Vec<(Place<'_>, BTreeSet<&str>, String)> {
        let mut all = Vec::new();
        for (place, part) in self.parts() {
            let (names, unknown) = if part["additionalProperties"] == false {
                (keys(part).map(|it| it.0).collect(), json!({ UNKNOWN: 1 }))
            } else if part["enum"].is_array() {
                (texts(&part["enum"]).collect(), json!(UNKNOWN))
            } else {
                continue;
            };
            let file = file_with(&place, unknown);
            all.push((place, names, file));
        }
        assert!(all.len() > 1);
        all
    }
}

fn path(name: &str) -> PathBuf {
    root().join(format!("harness/schemas/{name}.schema.json"))
}

pub(crate) fn keys(part: &Value) -> impl Iterator<Item = (&str, &Value)> {
    part["properties"]
        .as_object()
        .into_iter()
        .flatten()
        .map(|(key, it)| (key.as_str(), it))
}

pub(crate) fn branches(part: &Value) -> impl Iterator<Item = &Value> {
    items(&part["allOf"]).chain(items(&part["anyOf"]))
}

pub(crate) fn items(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().into_iter().flatten()
}

fn texts(list: &Value) -> impl Iterator<Item = &str> {
    items(list).filter_map(Value::as_str)
}

/// The values of a part that describes each in a branch of its own.
fn described_values(part: &Value) -> Vec<&str> {
    branches(part).flat_map(|it| texts(&it["enum"])).collect()
}

fn file_with(place: &[Option<&str>], value: Value) -> String {
    let whole = place.iter().rfold(value, |inner, step| match *step {
        Some(key) => json!({ key: inner }),
        None => json!([inner]),
    });
    toml::to_string(&whole).unwrap()
}

fn validator(name: &str) -> impl Fn(&Value) -> Result<(), String> + use<> {
    let mut schemas = boon::Schemas::new();
    let index = boon::Compiler::new()
        .compile(path(name).to_str().unwrap(), &mut schemas)
        .unwrap();
    move |value| {
        schemas
            .validate(value, index)
            .map_err(|error| format!("{error:#}"))
    }
}

/// What serde would have taken in place of [`UNKNOWN`], with all aliases.
fn expected(refusal: &str) -> BTreeSet<&str> {
    let (_, names) = refusal
        .split_once(&format!("`{UNKNOWN}`, expected"))
        .expect(refusal);
    names
        .lines()
        .next()
        .unwrap()
        .split('`')
        .skip(1)
        .step_by(2)
        .collect()
}

/// Empty if the definition is accepted.
fn refusal_of_definition(text: &str) -> String {
    let home = Folder::new();
    let file = home.path().join("kv.toml");
    fs::write(&file, text).unwrap();
    partita_targets::read(&file).err().unwrap_or_default()
}

fn refusal_of_command(line: &str, file: &str, text: &str) -> String {
    let home = Folder::new();
    fs::write(home.path().join(file), text).unwrap();
    printed(
        &partita(&[])
            .args(line.split(' '))
            .current_dir(&home)
            .output()
            .unwrap(),
    )
}

#[test]
fn definitions_have_the_keys_and_words_of_their_parser() {
    for (place, names, file) in Schema::read("definition").choices() {
        match place[..] {
            // Serde reads neither the names of functions nor variables.
            [Some(name)] if object::find(name).is_some() => {
                let further = match name {
                    "register" => Some("create"),
                    "ordered-map" => Some(partita_target::RECOVER),
                    _ => None,
                };
                let functions = object::find(name).unwrap().functions.iter().copied();
                assert_eq!(names, functions.chain(further).collect(), "{name}");
            }
            [Some("variables"), _] => {
                let refusal = refusal_of_definition(&file);
                let before_equals = refusal
                    .rsplit(" = ")
                    .skip(1)
                    .filter_map(|it| it.rsplit(' ').next());
                assert_eq!(names, before_equals.collect(), "{refusal}");
            }
            _ => assert_eq!(names, expected(&refusal_of_definition(&file)), "{file}"),
        }
    }
}

#[test]
fn keys_of_definitions_have_the_types_of_their_parser() {
    let schema = Schema::read("definition");
    let mut types = BTreeMap::<_, Vec<_>>::new();
    for (place, part) in schema.parts() {
        types.entry(place).or_default().extend(part["type"].as_str());
    }
    // The parser looks at these only after serde. All objects have calls like those of `[maintenance]`.
    let is_left_out = |key: &&str| {
        [
            "variables",
            "variant",
            "default_variant",
            "checksums",
            "key_size",
            "key-size",
            "test",
        ]
        .contains(key)
            || object::find(key).is_some()
    };
    types
        .retain(|place, _| matches!(place.last(), Some(Some(_))) && !place.iter().flatten().any(is_left_out));
    assert!(types.len() > 200);
    for (place, types) in types {
        for (value, fitting) in [
            (json!(true), "boolean"),
            (json!(1), "integer number"),
            (json!("x"), "string"),
        ] {
            let file = file_with(&place, value);
            let refusal = refusal_of_definition(&file);
            let is_refused = refusal.contains("invalid type") || refusal.contains("wanted string");
            assert_eq!(
                fitting.split(' ').any(|it| types.contains(&it)),
                !is_refused,
                "{file}{refusal}"
            );
        }
    }
}

#[test]
fn schedules_and_suppressions_have_the_keys_and_words_of_their_parsers() {
    for (name, line, file) in [
        ("schedule", "run --schedule it.toml --time-limit 1s", "it.toml"),
        ("suppressions", "hunt raft --time-budget 1s", "raft.known.toml"),
    ] {
        for (place, names, text) in Schema::read(name).choices() {
            if !place.contains(&Some("settings")) && !place.contains(&Some("when")) {
                assert_eq!(names, expected(&refusal_of_command(line, file, &text)), "{text}");
            }
        }
    }
}

#[test]
fn schedules_have_the_conditions_of_their_parser() {
    let schema = Schema::read("schedule").root;
    assert_eq!(
        described_values(&schema["definitions"]["milestone"]),
        Milestone::NAMES
    );
    let states = described_values(&schema["definitions"]["track"]["properties"]["when"]).join(", ");
    let refusal = refusal_of_command(
        "run --schedule it.toml",
        "it.toml",
        "[[schedule]]\nwhen = 'never'",
    );
    let all = format!(
        "there are: {states}, log:TEXT, {}, and failpoints",
        Milestone::NAMES.join(", ")
    );
    assert!(refusal.contains(&all), "{refusal}");
}

#[test]
fn schedules_have_the_settings_of_the_faults() {
    let schema = Schema::read("schedule").root;
    let described = BTreeMap::from_iter(keys(&schema["definitions"]["settings"]));
    let lists = support::json(&partita(&["list", "--json"]).output().unwrap());
    let listed = items(&lists["kinds"]["settings"]).filter_map(|it| it["name"].as_str());
    assert_eq!(BTreeSet::from_iter(listed), described.keys().copied().collect());
    for fault in items(&lists["kinds"]["faults"]) {
        let name = format!("`{}`", fault["name"].as_str().unwrap());
        for setting in items(&fault["settings"]) {
            let part = described[setting["name"].as_str().unwrap()];
            assert!(
                part["description"].as_str().unwrap().contains(&name),
                "{name}: {part}"
            );
            assert_eq!(part["enum"], setting["words"], "{name}: {part}");
            // Faults that share the name of a setting may differ in its range.
            let bounds = [
                &part["minimum"],
                &setting["least"],
                &setting["most"],
                &part["maximum"],
            ];
            assert!(bounds.map(Value::as_f64).is_sorted(), "{name}: {part}");
        }
    }
}

/// The parser ignores unknown members and kinds, so only its source can name those that it knows.
#[test]
fn traces_have_the_members_and_words_of_their_parser() {
    let source = fs::read_to_string(root().join("checker/consensus/src/event.rs")).unwrap();
    let declared = |item: &str| {
        let body = source.split_once(item).unwrap().1.split_once("\n}").unwrap().0;
        let lines = body.lines().map(|it| it.trim().trim_start_matches("pub(crate) "));
        let names = lines
            .filter(|it| it.starts_with(char::is_alphabetic))
            .filter_map(|it| it.split([':', ',']).next());
        BTreeSet::from_iter(names.filter_map(|name| match name {
            "line" | "Other" => None,
            "kind" => Some("e".to_owned()),
            "by" => Some("n".to_owned()),
            name => Some(name.to_lowercase()),
        }))
    };
    let parts = &Schema::read("trace").root["definitions"];
    for (item, names) in [
        ("struct Event {", keys(&parts["event"]).map(|it| it.0).collect()),
        ("enum Kind {", described_values(&parts["kind"])),
        (
            "enum Protocol {",
            described_values(&parts["event"]["properties"]["protocol"]),
        ),
    ] {
        assert_eq!(
            declared(item),
            names.iter().map(|it| it.replace('-', "")).collect()
        );
    }
}

#[test]
fn a_line_of_a_trace_is_valid_exactly_if_the_checker_reads_it() {
    let (parts, validate) = (&Schema::read("trace").root["definitions"], validator("trace"));
    let compare = |event: Value| {
        let mut checker = partita_consensus::Checker::default();
        checker.line(format!("{event}\n").as_bytes());
        let malformed = checker.report().malformed;
        assert_eq!(
            validate(&event).is_ok(),
            malformed.is_none(),
            "{event}: {malformed:?}"
        );
    };
    let values = json!([
        true,
        1,
        -1,
        0.5,
        "raft",
        [1, 1],
        [1, "a"],
        [1, 1, null],
        [[1, 1, ["a"]]],
        [["a"], ["b"]]
    ]);
    for kind in described_values(&parts["kind"]).into_iter().chain([UNKNOWN]) {
        let whole = json!({
            "e": kind, "n": "a", "node": "n1", "term": 1, "to": "b", "last": 1, "entry": [1, 1, 7], "voters": ["a"], "index": 1, "id": 1,
        });
        for (member, _) in keys(&parts["event"]) {
            let mut without = whole.clone();
            without.as_object_mut().unwrap().remove(member);
            compare(without);
            for value in items(&values) {
                let mut with = whole.clone();
                with[member] = value.clone();
                compare(with);
            }
        }
    }
}

#[test]
fn every_shipped_file_is_valid_until_it_gets_an_unknown_key() {
    let read = |file: PathBuf| {
        (
            toml::from_str::<Value>(&fs::read_to_string(&file).unwrap()).unwrap(),
            file,
        )
    };
    let mut all = Vec::from_iter(files(&root(), &["toml"]).into_iter().map(read));
    // The plan of a run may have a schedule too.
    all.retain(|(it, _)| it["seed"].is_null());
    for (name, marks, least) in [
        ("definition", "node role client", 30),
        ("schedule", "schedule", 50),
        ("suppressions", "known", 1),
    ] {
        let validate = validator(name);
        let own =
            Vec::from_iter(all.extract_if(.., |(it, _)| marks.split(' ').any(|key| it.get(key).is_some())));
        assert!(own.len() >= least, "{name}");
        for (mut value, file) in own {
            assert_eq!(validate(&value), Ok(()), "{}", file.display());
            value[UNKNOWN] = 1.into();
            assert!(validate(&value).is_err(), "{}", file.display());
        }
    }
    let (traces, validate) = (
        files(&root().join("harness/bindings/trace"), &["jsonl"]),
        validator("trace"),
    );
    assert!(!traces.is_empty());
    for file in traces {
        for line in fs::read_to_string(file).unwrap().lines() {
            assert_eq!(validate(&serde_json::from_str(line).unwrap()), Ok(()), "{line}");
        }
    }
}

#[test]
fn a_variant_has_any_part_of_a_definition_but_its_identity() {
    let validate = validator("definition");
    for (line, is_valid) in [
        ("checksum.atomic = true", true),
        ("checksum.atom = true", false),
        ("name = 'a'", false),
    ] {
        assert_eq!(
            validate(&toml::from_str(&format!("variant.a.{line}")).unwrap()).is_ok(),
            is_valid,
            "{line}"
        );
    }
}

#[test]
fn a_new_definition_names_its_schema_and_the_others_come_on_request() {
    let home = Folder::new();
    let new = |words: &[&str]| {
        let output = partita(&["new"]).args(words).current_dir(&home).output().unwrap();
        assert!(output.status.success(), "{}", printed(&output));
    };
    let read = |file: &Path| fs::read_to_string(home.path().join(file)).unwrap();
    for words in [&["kv"][..], &["copy", "--from", "consul"]] {
        new(words);
        let folder = Path::new(words[0]);
        let definition = read(&folder.join(folder).with_extension("toml"));
        let named = definition
            .lines()
            .next()
            .unwrap()
            .strip_prefix("#:schema ")
            .unwrap();
        assert_eq!(read(&folder.join(named)), Schema::read("definition").text);
    }
    new(&["kv", "--with", "schemas"]);
    for name in ALL {
        assert_eq!(
            read(format!("kv/{name}.schema.json").as_ref()),
            Schema::read(name).text
        );
    }
    new(&["later", "--with", "schemas"]);
    new(&["later"]);
}

/// An object that names its members but allows others would let an undocumented member pass the tests of the output.
#[test]
fn the_schemas_of_output_describe_each_member_and_allow_no_other() {
    fn check(part: &Value, file: &Path) {
        if part["properties"].is_object() {
            let others = &part["additionalProperties"];
            assert!(
                *others == false || others.is_object(),
                "{}: {part}",
                file.display()
            );
            for (name, member) in keys(part) {
                assert!(member["description"].is_string(), "{}: {name}", file.display());
            }
        }
        let members = part.as_object().into_iter().flat_map(|it| it.values());
        members.chain(items(part)).for_each(|it| check(it, file));
    }
    let all = files(&root().join("harness/schemas/output"), &["json"]);
    assert!(all.len() > 20);
    for file in all {
        check(&serde_json::from_slice(&fs::read(&file).unwrap()).unwrap(), &file);
    }
}

#[test]
#[should_panic(expected = "unheard-of")]
fn an_undocumented_member_of_the_output_is_noticed() {
    let value = json!({"format": 2, "files": {}, UNKNOWN: 1});
    crate::formats::assert_documented("partita-run.json", &value);
}
