//! One line that an SDK of Antithesis wrote. Lines that are no assertions, such as its version and events, are passed over.

use std::collections::BTreeMap;

use partita_history::printable;
use serde::Deserialize;
use serde_json::Value;
use serde_json::value::RawValue;

/// What the line of an assertion begins with.
const START: &str = "{\"antithesis_assert\"";
/// What every line of an SDK begins with, except for the program's own events.
const ANY_START: &str = "{\"antithesis_";
/// What follows the details where members are sorted, as by Rust's SDK.
const AFTER_DETAILS: &str = ",\"display_type\":";
/// The Go SDK fails this by itself in every program that is built without cgo. It says nothing about the system.
const OF_THE_SDK: &str = "Go application under test compiled with CGO enabled";
/// How many characters of each text are kept.
const TEXT_MAX: usize = 400;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Kind {
    Always,
    AlwaysOrUnreachable,
    Unreachable,
    Sometimes,
    Reachable,
}

impl Kind {
    pub(super) fn name(self) -> &'static str {
        match self {
            Kind::Always => "always",
            Kind::AlwaysOrUnreachable => "alwaysOrUnreachable",
            Kind::Unreachable => "unreachable",
            Kind::Sometimes => "sometimes",
            Kind::Reachable => "reachable",
        }
    }

    /// Whether it says what a test should reach, and so can't fail.
    pub(super) fn is_coverage(self) -> bool {
        matches!(self, Kind::Sometimes | Kind::Reachable)
    }
}

/// What a line says. Its texts are short, and safe to print.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Assertion {
    pub(super) kind: Kind,
    /// The SDKs identify an assertion by its message.
    pub(super) message: String,
    /// Whether it held; none if it is only declared.
    pub(super) held: Option<bool>,
    /// The place in the source, such as `log.go:41 (append)`.
    pub(super) place: Option<String>,
    /// The details, as JSON.
    pub(super) details: Option<String>,
}

/// What a line holds.
#[derive(Debug, Default)]
pub(super) struct Parsed {
    pub(super) assertions: Vec<Assertion>,
    /// Whether it also has one that can't be read, and that may have failed.
    pub(super) has_unreadable: bool,
}

#[derive(Deserialize)]
struct Line<'a> {
    #[serde(borrow)]
    antithesis_assert: Option<&'a RawValue>,
}

/// The members of an assertion that could be read, each as JSON. SDKs differ in their order.
#[derive(Default)]
struct Members<'a>(BTreeMap<&'a str, &'a str>);

#[derive(Default, Deserialize)]
#[serde(default)]
struct Location {
    file: Option<String>,
    function: Option<String>,
    begin_line: Option<i64>,
}

/// Reads a line with its line break. A line that a kill has torn can have the whole line of another process behind it.
pub(super) fn parse(mut line: &str) -> Parsed {
    let mut parsed = Parsed::default();
    while !line.trim().is_empty() {
        let mut values = serde_json::Deserializer::from_str(line).into_iter::<Line<'_>>();
        let (written, is_torn, next) = match values.next() {
            Some(Ok(whole)) => (
                whole.antithesis_assert.map(RawValue::get),
                false,
                values.byte_offset(),
            ),
            _ => {
                let mut starts = line.match_indices(ANY_START).map(|(at, _)| at);
                let next = starts.find(|at| *at > 0).unwrap_or(line.len());
                let damaged = &line[..next];
                let written = damaged.trim_start().strip_prefix(START);
                (written, !damaged.ends_with('\n'), next)
            }
        };
        if let Some(members) = written.map(Members::of).filter(|it| !it.is_of_the_sdk()) {
            match members.assertion() {
                Some(assertion) => parsed.assertions.push(assertion),
                None => parsed.has_unreadable |= members.may_have_failed(is_torn),
            }
        }
        line = &line[next..];
    }
    parsed
}

/// The JSON value that a text begins with, and what follows it.
fn first_value(text: &str) -> Option<(&str, &str)> {
    let mut values = serde_json::Deserializer::from_str(text).into_iter::<&RawValue>();
    let value = values.next()?.ok()?.get();
    Some((value, text[values.byte_offset()..].trim_start()))
}

impl<'a> Members<'a> {
    /// Details may be torn, cut short or no JSON. Then the members before them count, and those behind them.
    fn of(text: &'a str) -> Members<'a> {
        let mut members = Members::default();
        let first = text.split_once('{').map_or("", |(_, first)| first);
        if members.read(first).is_none()
            && let Some(at) = text.rfind(AFTER_DETAILS)
        {
            members.read(&text[at + 1..]);
        }
        members
    }

    /// Adds those that it lacks, up to the end of their object. `None` if it does not get there.
    fn read(&mut self, mut text: &'a str) -> Option<()> {
        loop {
            let (name, rest) = first_value(text)?;
            let (name, rest) = (name.trim_matches('"'), rest.strip_prefix(':')?);
            // A number at the very end may lack digits.
            let Some((value, rest)) = first_value(rest).filter(|(_, rest)| !rest.is_empty()) else {
                if name == "details" {
                    self.0.entry(name).or_insert(rest.trim());
                }
                return None;
            };
            self.0.entry(name).or_insert(value);
            if rest.starts_with('}') {
                return Some(());
            }
            text = rest.strip_prefix(',')?;
        }
    }

    /// Python's SDK judges a condition by Python's rules, but writes the value itself.
    fn truth(&self, name: &str) -> Option<bool> {
        Some(match serde_json::from_str(self.0.get(name)?) {
            Ok(Value::Null) => false,
            Ok(Value::Bool(value)) => value,
            Ok(Value::Number(number)) => number.as_f64() != Some(0.0),
            Ok(Value::String(text)) => !text.is_empty(),
            Ok(Value::Array(items)) => !items.is_empty(),
            Ok(Value::Object(members)) => !members.is_empty(),
            // Too deep or too large for a `Value`, and so not empty.
            Err(_) => true,
        })
    }

    /// A string, or else the JSON of what stands in its place.
    fn text(&self, name: &str) -> Option<String> {
        let json = self.0.get(name)?;
        Some(serde_json::from_str(json).unwrap_or_else(|_| (*json).to_owned()))
    }

    fn is_of_the_sdk(&self) -> bool {
        self.text("message").as_deref() == Some(OF_THE_SDK)
    }

    /// Declarations have none.
    fn details(&self) -> Option<&'a str> {
        let details = self.0.get("details").copied();
        details.filter(|details| !"null".starts_with(details))
    }

    fn assertion(&self) -> Option<Assertion> {
        let condition = self.truth("condition");
        let (kind, held) = match (self.text("assert_type")?.as_str(), self.truth("must_hit")?) {
            ("always", true) => (Kind::Always, condition?),
            ("always", false) => (Kind::AlwaysOrUnreachable, condition?),
            ("sometimes", _) => (Kind::Sometimes, condition?),
            ("reachability", true) => (Kind::Reachable, true),
            ("reachability", false) => (Kind::Unreachable, false),
            _ => return None,
        };
        let location = self.0.get("location");
        let location = location.and_then(|json| serde_json::from_str::<Location>(json).ok());
        let location = location.unwrap_or_default();
        let place = location.file.filter(|file| !file.is_empty()).map(|file| {
            let line = location.begin_line.map(|line| format!(":{line}"));
            let function = location.function.filter(|name| !name.is_empty());
            let function = function.map(|name| format!(" ({name})"));
            short(&[file, line.unwrap_or_default(), function.unwrap_or_default()].concat())
        });
        Some(Assertion {
            kind,
            message: short(&self.text("message")?),
            held: self.truth("hit")?.then_some(held),
            place,
            details: self.details().filter(|details| *details != "{}").map(short),
        })
    }

    /// Whether members that make no assertion leave a doubt. Kills tear lines of correct systems too, so a torn one must show that
    /// its condition was reached and false.
    fn may_have_failed(&self, is_torn: bool) -> bool {
        let (condition, hit) = (self.truth("condition"), self.truth("hit"));
        if self.text("assert_type").as_deref() == Some("sometimes") || hit == Some(false) {
            false
        } else if is_torn {
            condition == Some(false) && (hit.is_some() || self.details().is_some())
        } else {
            condition != Some(true)
        }
    }
}

fn short(text: &str) -> String {
    let text = &*partita_secrets::hide(text);
    match text.char_indices().nth(TEXT_MAX) {
        Some((end, _)) => format!("{}...", printable(&text[..end])),
        None => printable(text).into_owned(),
    }
}

#[cfg(test)]
pub(super) mod tests {
    use super::*;

    /// A line as the Go SDK writes it. `held` is none for a declaration.
    pub(in crate::run::observe::assertions) fn line(kind: Kind, message: &str, held: Option<bool>) -> String {
        let (assert_type, must_hit) = match kind {
            Kind::Always => ("always", true),
            Kind::AlwaysOrUnreachable => ("always", false),
            Kind::Unreachable => ("reachability", false),
            Kind::Sometimes => ("sometimes", true),
            Kind::Reachable => ("reachability", true),
        };
        let (hit, condition) = (held.is_some(), held == Some(true));
        format!(
            r#"{START}:{{"location":{{"class":"main","function":"put","file":"log.go","begin_line":41,"begin_column":0}},"assert_type":"{assert_type}","message":"{message}","id":"{message}","hit":{hit},"must_hit":{must_hit},"condition":{condition},"details":{{"term":3}}}}}}"#
        )
    }

    fn outcomes(line: &str) -> Vec<(Kind, Option<bool>)> {
        Vec::from_iter(parse(line).assertions.iter().map(|it| (it.kind, it.held)))
    }

    #[test]
    fn each_kind_is_told_apart_and_a_declaration_says_nothing() {
        use Kind::*;
        let all = [
            (Always, true),
            (Always, false),
            (AlwaysOrUnreachable, false),
            (Unreachable, false),
            (Sometimes, false),
            (Sometimes, true),
            (Reachable, true),
        ];
        for (kind, held) in all {
            assert_eq!(outcomes(&line(kind, "m", Some(held))), [(kind, Some(held))]);
            assert_eq!(outcomes(&line(kind, "m", None)), [(kind, None)]);
        }
        let read = &parse(&line(Always, r"a\u001b[2J", Some(false))).assertions[0];
        assert_eq!(read.message, r"a\u{1b}[2J");
        assert_eq!(read.place.as_deref(), Some("log.go:41 (put)"));
        assert_eq!(read.details.as_deref(), Some(r#"{"term":3}"#));
    }

    #[test]
    fn other_lines_are_no_failures() {
        let failed = line(Kind::Always, "m", Some(false));
        for other in [
            line(Kind::Always, OF_THE_SDK, Some(false)),
            format!(r#"{{"an event":{failed}}}"#),
            r#"{"antithesis_sdk":{"sdk_version":"0.9.0"}}"#.to_owned(),
            "ä [1] no JSON".to_owned(),
        ] {
            assert_eq!(outcomes(&other), [], "{other}");
            assert!(!parse(&format!("{other}\n")).has_unreadable, "{other}");
        }
    }

    #[test]
    fn a_condition_of_any_type_is_judged_as_python_does() {
        let failed = line(Kind::Always, "m", Some(false));
        let falsy = ["null", "0", "-0.0", "\"\"", "[]", "{ }"].map(|json| (json, false));
        let truthy = ["1", "0.5", "\"false\"", "[0]", "{\"a\":null}", "1e999"].map(|json| (json, true));
        for (json, held) in falsy.into_iter().chain(truthy) {
            let written = failed.replace("\"condition\":false", &format!("\"condition\": {json}"));
            assert_eq!(outcomes(&written), [(Kind::Always, Some(held))], "{json}");
        }
    }

    #[test]
    fn an_odd_member_hides_no_failure() {
        let failed = line(Kind::Always, "m", Some(false)) + "\n";
        for (old, new) in [(":41", ":\"41\""), ("\"m\"", "7"), ("\"m\"", r#""\ud800""#)] {
            let odd = failed.replace(old, new);
            assert_eq!(outcomes(&odd), [(Kind::Always, Some(false))], "{odd}");
        }
        for (old, new) in [
            ("\"always\"", "\"eventually\""),
            ("\"condition\":false,", ""),
            (":41", ":4 1"),
        ] {
            assert!(parse(&failed.replace(old, new)).has_unreadable, "{new}");
        }
    }

    /// A line as Rust's SDK writes it.
    pub(in crate::run::observe::assertions) fn sorted(held: Option<bool>, details: &str) -> String {
        let (hit, condition) = (held.is_some(), held == Some(true));
        format!(
            r#"{START}:{{"assert_type":"always","condition":{condition},"details":{details},"display_type":"Always","hit":{hit},"id":"m","location":{{"file":"log.rs"}},"message":"m","must_hit":true}}}}"#
        )
    }

    #[test]
    fn of_torn_lines_with_sorted_members_only_a_failure_leaves_a_doubt() {
        for (held, details) in [
            (None, "null"),
            (Some(true), "{\"a\":1}"),
            (Some(false), "{\"a\":1}"),
        ] {
            let whole = sorted(held, details);
            for end in whole.find(details).unwrap() + 1..=whole.len() {
                let parsed = parse(&whole[..end]);
                let has_failed = parsed.assertions.iter().any(|it| it.held == Some(false));
                assert_eq!(has_failed || parsed.has_unreadable, held == Some(false), "{end}");
            }
        }
    }

    #[test]
    fn a_line_torn_anywhere_raises_no_alarm_and_hides_no_other() {
        let (held, failed) = (
            line(Kind::Always, "a", Some(true)),
            line(Kind::Unreachable, "b", Some(false)),
        );
        for end in 0..=held.len() {
            assert!(!outcomes(&held[..end]).contains(&(Kind::Always, Some(false))));
            assert!(!parse(&held[..end]).has_unreadable, "{end}");
            let joined = outcomes(&format!("{}{failed}", &held[..end]));
            assert_eq!(joined.last(), Some(&(Kind::Unreachable, Some(false))), "{end}");
        }
        let not_json = failed.replace(":3}", ":NaN}");
        assert_eq!(outcomes(&not_json), [(Kind::Unreachable, Some(false))]);
    }
}
