//! Pointers into responses, and conditions on what they point to.

use std::borrow::Cow;
use std::fmt;

use base64::Engine;
use base64::engine::general_purpose::STANDARD as BASE64;
use serde_json::Value as Json;

use super::{is_set, json, text};
use crate::definition::error_heuristics;

/// A JSON pointer (RFC 6901) such as `/kvs/0/value`, with three additions. The step `*` stands for every item or member. After
/// a step, `:base64` or `:json` decodes a string, and `:pairs` makes members of names and values. At the end, `:length` counts. A member that has such a name comes first.
///
/// For an answer that is not JSON, `text:<b>*</b>` finds the first text between those two, and `texts:` finds all.
#[derive(Clone, Debug, PartialEq)]
pub(in crate::definition) struct Pointer {
    path: String,
    form: Form,
}

/// What is done with the value at the end of the path.
#[derive(Clone, Copy, Debug, PartialEq)]
enum Form {
    Plain,
    Base64,
    /// The number of items of a list.
    Length,
    /// The path is a pattern of text, with its wildcard at this offset.
    Text {
        at: usize,
        all: bool,
    },
}

const WILDCARD: &str = "*";

/// The value of a placeholder, if there is one of this name.
pub(in crate::definition) type Lookup<'a> = &'a dyn Fn(&str) -> Option<String>;

/// What a path leads to.
enum Found<'a> {
    One(Cow<'a, Json>),
    /// The matches of all its wildcards, in order.
    Many(Vec<Json>),
}

impl Found<'_> {
    fn into_owned(self) -> Found<'static> {
        match self {
            Found::One(one) => Found::One(Cow::Owned(one.into_owned())),
            Found::Many(many) => Found::Many(many),
        }
    }
}

impl Pointer {
    /// # Errors
    /// If the text is not a pointer.
    pub(in crate::definition) fn parse(text: &str) -> Result<Pointer, String> {
        if let Some((kind @ ("text" | "texts"), pattern)) = text.split_once(':') {
            let at = pattern
                .find(WILDCARD)
                .filter(|_| pattern.matches(WILDCARD).count() == 1);
            let at = at.ok_or("a pattern has one `*` where the value is, as in \"text:<b>*</b>\"")?;
            return Ok(Pointer {
                path: pattern.to_owned(),
                form: Form::Text {
                    at,
                    all: kind == "texts",
                },
            });
        }
        let (path, form) = match text.rsplit_once(':') {
            Some((path, "base64")) => (path, Form::Base64),
            Some((path, "length")) => (path, Form::Length),
            _ => (text, Form::Plain),
        };
        if !undecorated(path.split('/').next().unwrap_or_default()).is_empty() {
            return Err(format!(
                "`{text}` is not a JSON pointer: it begins with `/`, as in \"/value\" or \"/items/0/value\""
            ));
        }
        Ok(Pointer {
            path: path.to_owned(),
            form,
        })
    }

    pub(in crate::definition) fn may_have_placeholders(&self) -> bool {
        self.path.contains('{')
    }

    /// The names that it goes through up to the first decoding, and whether there is one. A pattern of text has none.
    pub(in crate::definition) fn steps(&self) -> (Vec<&str>, bool) {
        let mut names = Vec::new();
        for step in self.path.split('/').skip(1).filter(|_| !self.is_of_text()) {
            names.push(undecorated(step));
            if undecorated(step) != step {
                return (names, true);
            }
        }
        (names, self.form != Form::Plain)
    }

    pub(in crate::definition) fn is_of_text(&self) -> bool {
        matches!(self.form, Form::Text { .. })
    }

    /// A copy of this pointer with its placeholders filled in. A value stays within its step, whatever it holds.
    pub(in crate::definition) fn filled(&self, value: Lookup<'_>) -> Pointer {
        if let Form::Text { at, all } = self.form {
            let (before, rest) = (
                fill_known(&self.path[..at], value),
                fill_known(&self.path[at..], value),
            );
            return Pointer {
                form: Form::Text {
                    at: before.len(),
                    all,
                },
                path: before + &rest,
            };
        }
        let escape = |text: String| text.replace('~', "~0").replace('/', "~1");
        Pointer {
            path: fill_escaped(&self.path, value, escape),
            form: self.form,
        }
    }

    /// The value at the pointer; with a wildcard, the list of all. Invalid base64 is wrapped in an object, which no client could
    /// have written.
    pub(in crate::definition) fn find<'a>(&self, answer: &'a Json) -> Option<Cow<'a, Json>> {
        Some(match self.search(answer)? {
            Found::One(one) => one,
            Found::Many(many) => Cow::Owned(many.into()),
        })
    }

    /// The single value at the pointer. A wildcard must match exactly once.
    pub(in crate::definition) fn find_one<'a>(&self, answer: &'a Json) -> Option<Cow<'a, Json>> {
        <[_; 1]>::try_from(self.find_all(answer)).ok().map(|[one]| one)
    }

    /// The items of the lists and the members of the objects that it points to, the members with their names. It may end with `/*`.
    pub(in crate::definition) fn items(&self, answer: &Json) -> Vec<(Option<String>, Json)> {
        let holders = Pointer {
            path: self.path.strip_suffix("/*").unwrap_or(&self.path).into(),
            form: self.form,
        };
        let items = |holder: Cow<'_, Json>| match holder.into_owned() {
            Json::Array(items) => items.into_iter().map(|it| (None, it)).collect(),
            Json::Object(members) => members.into_iter().map(|(name, it)| (Some(name), it)).collect(),
            _ => Vec::new(),
        };
        holders.find_all(answer).into_iter().flat_map(items).collect()
    }

    fn find_all<'a>(&self, answer: &'a Json) -> Vec<Cow<'a, Json>> {
        match self.search(answer) {
            None => Vec::new(),
            Some(Found::One(one)) => vec![one],
            Some(Found::Many(many)) => many.into_iter().map(Cow::Owned).collect(),
        }
    }

    fn search<'a>(&self, answer: &'a Json) -> Option<Found<'a>> {
        let found = follow(answer, &self.path);
        let one = |value: Json| Found::One(Cow::Owned(value));
        match (self.form, found) {
            (Form::Plain, found) => found,
            (Form::Text { at, all }, _) => {
                // JSON is no page, so it must not give an empty list.
                let page = (answer.is_string() || answer.is_number()).then(|| text(answer))?;
                let found = between(&page, &self.path[..at], &self.path[at + 1..]);
                if all {
                    Some(Found::Many(found))
                } else {
                    found.into_iter().next().map(one)
                }
            }
            (Form::Base64, Some(Found::One(found))) => from_base64(&found).map(one),
            (Form::Base64, Some(Found::Many(many))) => many
                .iter()
                .map(from_base64)
                .collect::<Option<_>>()
                .map(Found::Many),
            (Form::Base64, None) => None,
            (Form::Length, Some(Found::Many(many))) => Some(one(many.len().into())),
            (Form::Length, Some(Found::One(found))) if found.is_array() => {
                found.as_array().map(|items| one(items.len().into()))
            }
            // The name of a member may itself end like that.
            (Form::Length, _) => follow(answer, &format!("{}:length", self.path)),
        }
    }

    /// Is there what holds the value: the item of a list, what a wildcard goes through, or a text to decode? If the value is missing
    /// all the same, the pointer is wrong.
    pub(in crate::definition) fn ends_in_an_item(&self, answer: &Json) -> bool {
        let mut prefix = String::new();
        for (number, step) in self.path.split('/').enumerate() {
            let name = undecorated(step);
            if number > 0 && name != WILDCARD {
                prefix = format!("{prefix}/{name}");
            }
            if name == WILDCARD || name != step {
                let holder = answer.pointer(&prefix);
                return holder.is_some_and(|holder| !holder.is_null() && holder != "");
            }
        }
        let Some((item, _)) = self.path.rsplit_once('/') else {
            return false;
        };
        let list = item.rsplit_once('/').and_then(|(list, _)| answer.pointer(list));
        list.is_some_and(Json::is_array) && answer.pointer(item).is_some()
    }
}

/// As in the definition.
impl fmt::Display for Pointer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let ending = match self.form {
            Form::Text { all, .. } => return write!(f, "text{}:{}", if all { "s" } else { "" }, self.path),
            Form::Plain => "",
            Form::Base64 => ":base64",
            Form::Length => ":length",
        };
        write!(f, "{}{ending}", self.path)
    }
}

/// Each text between these two. If one is empty, the start or the end of the line takes its place.
fn between(page: &str, before: &str, after: &str) -> Vec<Json> {
    let rests = match before {
        "" => Vec::from_iter(page.lines()),
        _ => Vec::from_iter(
            page.match_indices(before)
                .map(|(at, _)| &page[at + before.len()..]),
        ),
    };
    let found = rests.into_iter().filter_map(|rest| match after {
        "" => rest.lines().next(),
        _ => Some(rest.split_once(after)?.0),
    });
    let is_markup = page.starts_with('<');
    let decode = |text| {
        if is_markup {
            html_escape::decode_html_entities(text)
        } else {
            Cow::Borrowed(text)
        }
    };
    // A token such as `007` must stay as it is.
    Vec::from_iter(
        found
            .map(str::trim)
            .map(decode)
            .map(|text| match text.parse::<i64>() {
                Ok(number) if number.to_string() == text => number.into(),
                _ => text.into(),
            }),
    )
}

/// A step without the decodings after it.
fn undecorated(step: &str) -> &str {
    match step.rsplit_once(':') {
        Some((name, "json" | "base64" | "pairs")) => undecorated(name),
        _ => step,
    }
}

/// Follows a path, or the rest of one: decodings of `at`, and then steps.
fn follow<'a>(at: &'a Json, path: &str) -> Option<Found<'a>> {
    if let Some(rest) = path.strip_prefix(":base64") {
        return follow(&from_base64(at)?, rest).map(Found::into_owned);
    }
    if let Some(rest) = path.strip_prefix(":json") {
        return match at {
            Json::String(text) => follow(&json(text.as_bytes()), rest).map(Found::into_owned),
            _ => follow(at, rest),
        };
    }
    if let Some(rest) = path.strip_prefix(":pairs") {
        return follow(&pairs(at), rest).map(Found::into_owned);
    }
    let Some(steps) = path.strip_prefix('/') else {
        return Some(Found::One(Cow::Borrowed(at)));
    };
    let step = steps.split('/').next().unwrap_or_default();
    let name = undecorated(step);
    for literal in [step, name] {
        if let Some(member) = at.pointer(&path[..=literal.len()]) {
            return follow(member, &steps[literal.len()..]);
        }
    }
    let items: Vec<&Json> = match at {
        _ if name != WILDCARD => return None,
        Json::Array(items) => items.iter().collect(),
        Json::Object(members) => members.values().collect(),
        // As Go writes a list without items.
        Json::Null => Vec::new(),
        _ => return None,
    };
    let mut all = Vec::new();
    for item in items {
        // Leaving an item out would make a wrong pointer look like a lost write.
        match follow(item, &steps[name.len()..])? {
            Found::One(one) => all.push(one.into_owned()),
            Found::Many(many) => all.extend(many),
        }
    }
    Some(Found::Many(all))
}

/// The members in a list of names and values in turn, or in a text such as `role=leader term=3`.
fn pairs(found: &Json) -> Json {
    match found {
        Json::Array(items) => items
            .chunks_exact(2)
            .map(|it| (text(&it[0]), it[1].clone()))
            .collect(),
        Json::String(words) => {
            let words = words.split(|c: char| c.is_whitespace() || c == ',' || c == ';');
            words
                .filter_map(|it| it.split_once('=').or_else(|| it.split_once(':')))
                .collect()
        }
        other => other.clone(),
    }
}

fn from_base64(found: &Json) -> Option<Json> {
    match found.as_str().and_then(|text| BASE64.decode(text).ok()) {
        Some(bytes) => Some(json(&bytes)),
        None if found.is_null() => None,
        None => Some(serde_json::json!({ "no base64": [found] })),
    }
}

/// Fills in the placeholders that `value` knows. Other braces stay, as the names of members may have them.
pub(in crate::definition) fn fill_known(text: &str, value: Lookup<'_>) -> String {
    fill_escaped(text, value, |text| text)
}

fn fill_escaped(text: &str, value: Lookup<'_>, escape: fn(String) -> String) -> String {
    let mut parts = text.split('{');
    let mut filled = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        let known = part
            .split_once('}')
            .and_then(|(word, rest)| match word.strip_suffix(":base64") {
                Some(name) => Some((BASE64.encode(value(name)?), rest)),
                None => Some((value(word)?, rest)),
            });
        match known {
            Some((value, rest)) => filled.extend([&escape(value), rest]),
            None => filled.extend(["{", part]),
        }
    }
    filled
}

/// A condition on a response: `/done` (which must be true), `/role = leader`, `/leader = /id`. With a wildcard on the left, there
/// must be a match, and it must hold for each.
#[derive(Clone, Debug, PartialEq)]
pub(in crate::definition) struct Condition {
    left: Pointer,
    right: Option<Right>,
}

#[derive(Clone, Debug, PartialEq)]
enum Right {
    Pointer(Pointer),
    Text(String),
}

/// Refuses the operators of other languages. They would become a part of a name or a text, and the condition would never hold.
fn check_operators(text: &str) -> Result<(), String> {
    let (left, right) = text.split_once('=').unwrap_or((text, ""));
    if right.starts_with('=') {
        return Err(format!(
            "a condition has no `==`: write \"{} = {}\"",
            left.trim(),
            right.trim_start_matches('=').trim()
        ));
    }
    let compares = !left.starts_with("text") && (left.contains(['<', '>']) || left.ends_with('!'));
    let joins = ["&&", "||", " and /", " or /", " AND /", " OR /"]
        .iter()
        .any(|it| text.contains(it));
    match compares || joins || right.starts_with('~') {
true => Err("a condition is one pointer that must be true, as in \"/done\", or one equation, as in \"/role = leader\"".into()),
false => Ok(()),
}
}

/// Whether the right side of an equation spells this value. Quotes are optional, and `true` and `false` may have capitals.
fn spells(right: &str, value: &Json) -> bool {
    let unquoted = ['"', '\'']
        .into_iter()
        .find_map(|it| right.strip_prefix(it)?.strip_suffix(it));
    let text = text(value);
    text == right || Some(&*text) == unquoted || value.is_boolean() && text.eq_ignore_ascii_case(right)
}

impl Condition {
    /// # Errors
    /// If the text is not a condition.
    pub(in crate::definition) fn parse(text: &str) -> Result<Condition, String> {
        check_operators(text)?;
        let (left, right) = match text.split_once('=') {
            None => (text, None),
            Some((left, right)) => (left, Some(right.trim())),
        };
        let right = match right {
            Some(right) if right.starts_with('/') => Some(Right::Pointer(Pointer::parse(right)?)),
            other => other.map(|text| Right::Text(text.to_owned())),
        };
        Ok(Condition {
            left: Pointer::parse(left.trim())?,
            right,
        })
    }

    pub(in crate::definition) fn may_have_placeholders(&self) -> bool {
        self.left.may_have_placeholders()
            || self.right.as_ref().is_some_and(|right| match right {
                Right::Pointer(pointer) => pointer.may_have_placeholders(),
                Right::Text(text) => text.contains('{'),
            })
    }

    /// A copy of this condition with its placeholders filled in.
    pub(in crate::definition) fn filled(&self, value: Lookup<'_>) -> Condition {
        Condition {
            left: self.left.filled(value),
            right: self.right.as_ref().map(|right| match right {
                Right::Pointer(pointer) => Right::Pointer(pointer.filled(value)),
                Right::Text(text) => Right::Text(fill_known(text, value)),
            }),
        }
    }

    /// Whether it holds; none if the answer says neither yes nor no, or both.
    pub(in crate::definition) fn decide(&self, answer: &Json) -> Option<bool> {
        let matches = self.left.find_all(answer);
        let mut each = matches.iter().map(|left| self.decide_for(left, answer));
        let first = each.next()??;
        each.all(|other| other == Some(first)).then_some(first)
    }

    fn decide_for(&self, left: &Json, answer: &Json) -> Option<bool> {
        match (&self.right, text(left).as_str()) {
            (None, "true" | "1") => Some(true),
            (None, "false" | "0") => Some(false),
            (None, _) => None,
            (Some(Right::Text(right)), _) if spells(right, left) => Some(true),
            (Some(Right::Text(_)), _) => {
                (!left.is_null() && !error_heuristics::is_doubt(left)).then_some(false)
            }
            (Some(Right::Pointer(right)), left) => right.find_one(answer).map(|right| text(&right) == left),
        }
    }

    /// Does the answer lack the member that it is about? With a wildcard, other items may have it.
    pub(in crate::definition) fn is_missing(&self, answer: &Json) -> bool {
        let has_wildcard = self
            .left
            .path
            .split('/')
            .any(|step| undecorated(step) == WILDCARD);
        !has_wildcard && self.left.find(answer).is_none()
    }

    /// The pointer on its left.
    pub(in crate::definition) fn subject(&self) -> &Pointer {
        &self.left
    }

    /// Whether the answer has something there: more than `false`, 0 or an empty text.
    pub(in crate::definition) fn is_set(&self, answer: &Json) -> bool {
        self.left.find(answer).is_some_and(|it| is_set(&it))
    }

    /// Whether an answer matches. In a list of responses, a pointer alone asks only that something is there.
    pub(in crate::definition) fn matches(&self, answer: &Json) -> bool {
        match self.right {
            Some(_) => self.holds(answer),
            None => self.is_set(answer),
        }
    }

    pub(in crate::definition) fn holds(&self, answer: &Json) -> bool {
        self.decide(answer) == Some(true)
    }
}

impl fmt::Display for Condition {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.right {
            None => write!(f, "{}", self.left),
            Some(Right::Pointer(right)) => write!(f, "{} = {right}", self.left),
            Some(Right::Text(right)) => write!(f, "{} = {right}", self.left),
        }
    }
}

#[cfg(test)]
mod tests;
