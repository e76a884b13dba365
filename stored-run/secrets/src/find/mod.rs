//! Finds the secrets in what a user gives to a run, and in what its system prints.

mod text;

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value as Json;

use crate::Secret;
use crate::names::among;
use crate::secret::{Name, has_letter_and_digit, is_location, is_random};

pub(crate) use self::text::is_named;

/// The variables of this process.
pub fn environment() -> Vec<(String, String)> {
    let text = |it: std::ffi::OsString| it.to_string_lossy().into_owned();
    Vec::from_iter(std::env::vars_os().map(|(name, value)| (text(name), text(value))))
}

/// The value of a variable if its name says so, and the secrets within it.
pub fn in_variable(name: &str, value: &str) -> Vec<Secret> {
    let mut found = in_text(value);
    found.extend(
        Name::of(name.as_bytes())
            .into_iter()
            .flat_map(|it| whole(it, value)),
    );
    found
}

/// As [`in_variable`], for a value that a system has issued. A step may save a token under any name.
pub fn in_saved(name: &str, value: &str) -> Vec<Secret> {
    let is_long = value.len() >= 16 && !value.contains(char::is_whitespace);
    let name = match Name::of(name.as_bytes()) {
        Some(Name::Sure) => Name::Sure,
        _ if is_long => Name::Sure,
        _ => Name::Likely,
    };
    let issued = whole(name, value).into_iter().map(|it| match it {
        Secret::Word(word) if !word.contains(char::is_numeric) => Secret::Value(word),
        other => other,
    });
    Vec::from_iter(issued.chain(in_text(value)))
}

/// A value that stands apart from its name, and so may have any sign. A server may repeat only a part, such as that of `user:password`.
fn whole(name: Name, value: &str) -> Vec<Secret> {
    let value = match value.trim().split_once(' ') {
        Some((scheme, rest)) if among(text::SCHEMES, scheme.as_bytes()) => rest.trim(),
        _ => value.trim(),
    };
    // The lines that mark a key are no secret, and its body is found by them.
    if value.starts_with("-----") || is_location(value) {
        return Vec::new();
    }
    let parts = value.split(|it: char| it.is_whitespace() || "\"',;:=&".contains(it));
    let parts = parts.filter(|it| name.min(Name::Likely).fits(it));
    let all = name.fits(value).then_some(value).into_iter().chain(parts);
    Vec::from_iter(all.filter_map(Secret::of))
}

/// The secrets in a command, a URL or a file of settings.
pub fn in_text(text: &str) -> Vec<Secret> {
    let mut found = private_keys(text.as_bytes());
    for it in text::values(text.as_bytes()) {
        let value = &*String::from_utf8_lossy(&text.as_bytes()[it.place]);
        match it.is_delimited {
            _ if references(value).next().is_some() => {}
            true if value.contains(|it: char| !it.is_alphabetic()) => found.extend(whole(it.name, value)),
            // It is the call of a function.
            _ if value.contains('(') => {}
            _ => found.extend(Secret::in_text(value).filter(|_| it.name.fits(value))),
        }
    }
    found
}

/// The body of each private key in PEM, and each of its lines.
pub fn private_keys(text: &[u8]) -> Vec<Secret> {
    let of_key = |body: String| {
        let lines = body.replace("\\n", "\n").replace("\\r", "");
        let lines = lines.split_whitespace().map(|it| it.trim_matches('\\'));
        let lines = lines.filter(|it| !it.contains([':', ',']));
        Vec::from_iter(lines.chain([&*body]).filter_map(Secret::of))
    };
    Vec::from_iter(text::key_bodies(text).flat_map(of_key))
}

/// The secrets in what a system has printed. Prose often has a word after `token:`, so these must also look like one.
pub fn in_output(bytes: &[u8]) -> Vec<Secret> {
    let printed = text::values(bytes).into_iter().filter_map(|it| {
        let value = str::from_utf8(&bytes[it.place]).ok()?;
        let value = value
            .split([' ', ';', '\\'])
            .find(|it| !among(text::SCHEMES, it.as_bytes()))?;
        let is_odd = value.len() > 6 && has_letter_and_digit(value) || is_random(value);
        let is_secret = it.name > Name::Key && is_odd && it.name.fits(value);
        let is_code = value.starts_with("0x") || value.contains(['(', '{', '[', '*']);
        (is_secret && !is_code).then(|| Secret::Printed(value.into()))
    });
    Vec::from_iter(printed.chain(private_keys(bytes)))
}

/// The names in `{name}`, `{name:form}`, `$NAME` and `${NAME}`. A dollar within a word is more likely part of a password.
fn references(value: &str) -> impl Iterator<Item = &str> {
    let is_letter = |it: char| it.is_ascii_alphanumeric() || "_-.".contains(it);
    let braced = value
        .split('{')
        .skip(1)
        .filter_map(|it| it.split_once('}')?.0.split(':').next());
    let is_capital = |it: &&str| !it.contains(char::is_lowercase);
    let names = braced.chain(value.strip_prefix('$').filter(is_capital));
    names.filter(move |it| it.chars().all(is_letter) && it.starts_with(char::is_alphabetic))
}

/// The secrets of a definition, with all its variants and all values of its variables. `given` has further values for those.
///
/// A variable with any name is a secret if it is used as one, as in `--token {ring}`. So is one of the environment.
pub fn in_definition(definition: &str, given: &[(String, String)]) -> Vec<Secret> {
    let mut settings = given.to_vec();
    let mut found = match toml::from_str::<toml::Value>(definition) {
        Ok(table) => {
            add_settings("", &table, &mut settings);
            let comments = definition.lines().filter_map(|it| Some(it.split_once("# ")?.1));
            Vec::from_iter(comments.flat_map(in_text))
        }
        // The error quotes a line.
        Err(_) => in_text(definition),
    };
    let mut uses = BTreeMap::<String, Name>::new();
    let mut note = |name: Name, value: &str| {
        for it in references(value) {
            let strongest = uses.entry(it.into()).or_insert(name);
            *strongest = name.max(*strongest);
        }
    };
    for (name, value) in &settings {
        for it in text::values(value.as_bytes()) {
            note(it.name, &String::from_utf8_lossy(&value.as_bytes()[it.place]));
        }
        match Name::of(name.as_bytes()) {
            Some(name) if references(value).next().is_some() => {
                note(name, value);
                found.extend(in_text(value));
            }
            _ => found.extend(in_variable(name, value)),
        }
    }
    for (name, value) in settings.iter().chain(&environment()) {
        let used = uses.get(name).filter(|_| references(value).next().is_none());
        found.extend(used.into_iter().flat_map(|&it| whole(it, value)));
    }
    found
}

/// Adds each text and number with the name under which it stands.
fn add_settings(name: &str, value: &toml::Value, all: &mut Vec<(String, String)>) {
    match value {
        toml::Value::String(text) => all.push((name.into(), text.clone())),
        toml::Value::Integer(number) => all.push((name.into(), number.to_string())),
        toml::Value::Array(items) => {
            items.iter().for_each(|it| add_settings(name, it, all));
            // In a command, an option and its value are two items.
            let words = Vec::from_iter(items.iter().filter_map(toml::Value::as_str));
            let options = words.windows(2).filter(|it| it[0].starts_with('-'));
            all.extend(options.map(|it| {
                (
                    it[0].split('=').next_back().unwrap_or_default().into(),
                    it[1].into(),
                )
            }));
        }
        toml::Value::Table(table) => {
            // `save` only says where a value will be found.
            for (key, inner) in table.iter().filter(|it| it.0 != "save" || !it.1.is_table()) {
                add_settings(if key == "values" { name } else { key }, inner, all);
            }
        }
        _ => {}
    }
}

/// The name and the value in `NAME=VALUE`, also after `--variable=`.
pub(crate) fn assignment(word: &str) -> Option<(String, String)> {
    let (name, value) = word.trim_start_matches("--variable=").split_once('=')?;
    let is_name = name
        .chars()
        .all(|it| it.is_ascii_alphanumeric() || "_-.".contains(it));
    is_name.then(|| (name.into(), value.into()))
}

/// What a plan, a scenario, or the state of a hunt or a matrix run holds.
#[derive(Debug, Default)]
pub struct Stored {
    /// The values of variables, for [`in_definition`].
    pub variables: Vec<(String, String)>,
    /// The secrets that can be told without the definition.
    pub secrets: Vec<Secret>,
}

/// Reads such a file, which is JSON or TOML. A list `secret_variables` in it names the variables that its definition uses as secrets.
pub fn in_stored(text: &str) -> Stored {
    let json = serde_json::from_str(text)
        .ok()
        .or_else(|| toml::from_str(text).ok());
    let json = json.unwrap_or_else(|| Json::from(text));
    let (mut stored, mut texts) = (Stored::default(), BTreeSet::new());
    add_texts(&json, &mut texts, &mut stored.variables);
    for text in texts {
        stored.variables.extend(assignment(text));
        stored.secrets.extend(in_text(text));
    }
    let listed = json["secret_variables"].as_array();
    for (name, value) in &stored.variables {
        stored.secrets.extend(in_variable(name, value));
        if listed.is_some_and(|it| it.iter().any(|it| it == name)) {
            stored.secrets.extend(whole(Name::Sure, value));
        }
    }
    stored
}

fn add_texts<'a>(json: &'a Json, texts: &mut BTreeSet<&'a str>, variables: &mut Vec<(String, String)>) {
    match json {
        Json::String(text) => drop(texts.insert(text)),
        Json::Array(items) => items.iter().for_each(|it| add_texts(it, texts, variables)),
        Json::Object(members) => {
            let named = members
                .get("variables")
                .and_then(Json::as_object)
                .into_iter()
                .flatten();
            variables.extend(named.filter_map(|(name, value)| Some((name.clone(), value.as_str()?.into()))));
            members.values().for_each(|it| add_texts(it, texts, variables));
        }
        _ => {}
    }
}
