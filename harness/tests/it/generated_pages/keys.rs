//! A page for each schema, with a section for each of its parts that has a title.

use serde_json::Value;

use super::{assert_current, code, table};
use crate::schemas::{Schema, branches, items, keys};

#[test]
fn the_pages_of_keys_are_current() {
    for (page, name) in [
        ("definitions", "definition"),
        ("schedules", "schedule"),
        ("suppressions", "suppressions"),
        ("traces", "trace"),
    ] {
        let schema = Schema::read(name);
        let parts = schema.root["definitions"].as_object().unwrap().values();
        let mut parts = Vec::from_iter(parts.filter(|it| it["title"].is_string()));
        parts.sort_by_key(|it| start(&schema, it));
        let how = format!(
            "`partita new . --with schemas` writes this page as a JSON Schema, `{name}.schema.json`.\n\n"
        );
        let common = common_keys(&schema, &parts);
        let mut text = section(&schema, "#", &schema.root, &common) + &how;
        text.extend(parts.iter().map(|it| section(&schema, "##", it, &common)));
        if !common.is_empty() {
            let rows = common
                .iter()
                .map(|(key, it)| [code([key]), kind(&schema, it), description(it)]);
            text += "## Common keys\n\nThese keys mean the same in each table that takes them.\n\n";
            text += &table(["key", "type", "meaning"], rows);
        }
        assert_current(
            &format!("keys/{page}"),
            &format!("harness/schemas/{name}.schema.json"),
            &text,
        );
    }
}

/// Parsed objects are sorted, but the order of the file is the better one to read.
fn start(schema: &Schema, part: &Value) -> usize {
    schema
        .text
        .find(&format!("\"title\": {}", part["title"]))
        .unwrap()
}

fn description(part: &Value) -> String {
    part["description"]
        .as_str()
        .unwrap_or_else(|| panic!("{part} needs a description"))
        .to_owned()
}

/// The name of a key, and its schema.
type Key<'a> = (&'a str, &'a Value);

fn keys_in_order<'a>(schema: &Schema, part: &'a Value) -> Vec<Key<'a>> {
    let mut all = Vec::from_iter(keys(part));
    let text = &schema.text[start(schema, part)..];
    all.sort_by_key(|(key, _)| text.find(&format!("  \"{key}\": {{")));
    all
}

/// The keys that three parts or more describe alike, such as those of a request.
fn common_keys<'a>(schema: &Schema, parts: &[&'a Value]) -> Vec<Key<'a>> {
    let all = Vec::from_iter(parts.iter().flat_map(|it| keys_in_order(schema, it)));
    let mut common = Vec::new();
    for key in &all {
        if all.iter().filter(|other| *other == key).count() >= 3 && !common.contains(key) {
            common.push(*key);
        }
    }
    common
}

/// Whether the section of a key's table begins with all that the key's own description says.
fn is_told_in_its_section(schema: &Schema, key: &Value) -> bool {
    branches(key)
        .filter_map(|it| schema.referred(it)?["description"].as_str())
        .any(|it| it.starts_with(&description(key)))
}

/// A sentence that names keys in place of their rows. Empty without keys.
fn further_keys(what: &str, keys: &[Key<'_>]) -> String {
    match keys {
        [] => String::new(),
        _ => format!("It also takes {what}: {}.\n\n", code(keys.iter().map(|it| it.0))),
    }
}

fn section(schema: &Schema, level: &str, part: &Value, common: &[Key<'_>]) -> String {
    let mut all = keys_in_order(schema, part);
    let common = Vec::from_iter(all.extract_if(.., |it| common.contains(it)));
    let tables = Vec::from_iter(all.extract_if(.., |it| is_told_in_its_section(schema, it.1)));
    let aliases =
        Vec::from_iter(all.extract_if(.., |it| description(it.1).starts_with("Another spelling of")));
    let rows = all.into_iter().map(|(key, it)| {
        let others = aliases
            .iter()
            .filter(|it| description(it.1).contains(&code([key])))
            .map(|it| it.0);
        let required = if items(&part["required"]).any(|it| it == key) {
            ", required"
        } else {
            ""
        };
        [
            code([key].into_iter().chain(others)),
            kind(schema, it) + required,
            description(it),
        ]
    });
    let values = branches(part).filter_map(|it| Some([code([it["enum"][0].as_str()?]), description(it)]));
    format!(
        "{level} {}\n\n{}\n\n{}{}{}{}",
        part["title"].as_str().unwrap(),
        description(part),
        table(["key", "type", "meaning"], rows),
        further_keys("these [common keys](#common-keys)", &common),
        further_keys("these tables, which have sections below", &tables),
        table(["value", "meaning"], values)
    )
}

/// The type in a few words, or a link to its section.
fn kind(schema: &Schema, part: &Value) -> String {
    if let Some(title) = part["title"].as_str() {
        let anchor = title
            .to_lowercase()
            .replace(' ', "-")
            .replace(['`', '[', ']', '.'], "");
        let shown = if title.starts_with('`') {
            "table".to_owned()
        } else {
            title.to_lowercase()
        };
        return format!("[{shown}](#{anchor})");
    }
    match part["type"].as_str() {
        _ if part["enum"].is_array() => code(items(&part["enum"])),
        Some("array") if part["items"].is_array() => "pair".into(),
        Some("array") => format!("list of {}", kind(schema, &part["items"])),
        Some("object") => format!("name → {}", kind(schema, &part["additionalProperties"])),
        Some(plain) => plain.into(),
        None => {
            let forms = branches(part)
                .chain(schema.referred(part))
                .filter(|it| it["type"] != "null");
            Vec::from_iter(forms.map(|it| kind(schema, it))).join(" or ")
        }
    }
}
