//! The settings of faults, and their valid values. What is not set is drawn from the fault's seed.

use std::fmt;

use partita_generator::healing::Healing;
use partita_generator::milestone::Milestone;
use partita_generator::possible_fault::{FROM_START, FUNCTIONS, FaultRole};
use partita_generator::reaction::Reaction;
use partita_generator::settings::{Settings, Value};

use super::{Failpoint, Fault};
use crate::event::Event;

/// A parameter of a fault.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Setting {
    /// Its name, in snake case; it ends with the unit where there is one that the name does not imply.
    pub name: &'static str,
    /// What it is, with its unit, in words that follow the name.
    pub summary: &'static str,
    /// Its valid values.
    pub allowed: Allowed,
}

/// The valid values of a setting.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Allowed {
    /// An integer in this range.
    Whole {
        /// The smallest.
        least: i64,
        /// The greatest.
        most: i64,
    },
    /// A number in this range.
    Number {
        /// The smallest.
        least: f64,
        /// The greatest.
        most: f64,
    },
    /// One of these words.
    Word(&'static [&'static str]),
    /// Paths, by a pattern in which `*` stands for any text and `?` for any one character.
    Paths,
}

impl Allowed {
    fn has(self, value: &Value) -> bool {
        match (self, value) {
            (Allowed::Whole { least, most }, Value::Whole(number)) => (least..=most).contains(number),
            (Allowed::Number { least, most }, value) => value
                .number()
                .is_some_and(|number| (least..=most).contains(&number)),
            (Allowed::Word(words), Value::Text(text)) => words.contains(&text.as_str()),
            (Allowed::Paths, Value::Text(text)) => !text.is_empty() && !text.starts_with('/'),
            _ => false,
        }
    }
}

/// In words that follow "must be".
impl fmt::Display for Allowed {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Allowed::Whole { least, most } => write!(f, "a whole number between {least} and {most}"),
            Allowed::Number { least, most } => write!(f, "a number between {least} and {most}"),
            Allowed::Word(words) => {
                let quoted: Vec<String> = words.iter().map(|word| format!("\"{word}\"")).collect();
                write!(f, "one of {}", quoted.join(", "))
            }
            Allowed::Paths => f.write_str(
                "paths below the node's data directory, such as \"*.wal\": * is any text, ? any character",
            ),
        }
    }
}

/// Any fault may name the Raft group that it aims at.
const GROUP: &str = "group";

/// A user's fault may have a setting of that name for itself.
pub(crate) fn named_group(fault: &dyn Fault, settings: &Settings) -> Option<String> {
    let number = || settings.whole(GROUP).map(|it: i64| it.to_string());
    let name = settings.text(GROUP).map(str::to_owned).or_else(number);
    name.filter(|_| fault.facts().settings.iter().all(|it| it.name != GROUP))
}

/// Every fault has these four, since the schedule does the waiting, and the clients make the load.
const MILESTONE: Setting = Setting {
    name: Milestone::SETTING,
    summary: "the moment of another fault that it waits for",
    allowed: Allowed::Word(&Milestone::NAMES),
};
const COUNTS_FROM: Setting = Setting {
    name: FROM_START.0,
    summary: "from when its length counts",
    allowed: Allowed::Word(&["probe", FROM_START.1]),
};
const HEALING: Setting = Setting {
    name: Healing::SETTING,
    summary: "what the schedule waits for once it is healed",
    allowed: Allowed::Word(&Healing::NAMES),
};
const LOAD: Setting = Setting {
    name: Reaction::SETTING,
    summary: "what the clients do meanwhile",
    allowed: Allowed::Word(&Reaction::NAMES),
};

/// Checks settings for a fault. The error says what is wrong, and what is allowed.
///
/// # Errors
/// When the fault has no such setting, it can't be set to that, or two do not go together.
pub fn check(fault: &dyn Fault, settings: &Settings) -> Result<(), String> {
    let (name, known) = (fault.name(), fault.facts().settings);
    let stalls = fault
        .facts()
        .roles
        .is_some_and(|it| it.contains(&FaultRole::ThreadStall));
    for (set, value) in settings.iter() {
        if set == Failpoint::SETTING {
            super::disk_call_trigger::check(fault, value)?;
            continue;
        }
        if set == Event::SETTING && known.iter().all(|it| it.name != set) {
            if settings.text(Failpoint::SETTING).is_some() {
                return Err("a fault can wait for an event or for a failpoint: leave one of them out".into());
            }
            Event::check(name, value)?;
            continue;
        }
        if set == GROUP && named_group(fault, settings).is_some() {
            continue;
        }
        if set == FUNCTIONS && stalls && known.iter().all(|it| it.name != set) {
            check_functions(settings)?;
            continue;
        }
        let Some(setting) = known
            .iter()
            .chain([&MILESTONE, &COUNTS_FROM, &HEALING, &LOAD])
            .find(|setting| setting.name == set)
        else {
            let names: Vec<&str> = known.iter().map(|setting| setting.name).collect();
            let there_are = match names.as_slice() {
                [] => "it has none".to_owned(),
                names => format!("it has: {}", names.join(", ")),
            };
            return Err(format!("fault `{name}` has no setting `{set}`; {there_are}"));
        };
        if !setting.allowed.has(value) {
            return Err(format!("{set} = {value}: it must be {}", setting.allowed));
        }
    }
    fault.go_together(settings)
}

fn check_functions(settings: &Settings) -> Result<(), String> {
    if settings.text(Event::SETTING).or(settings.text("calls")).is_some() {
        return Err(
            "`functions` says where threads are held, and so do `event` and `calls`: give only one".into(),
        );
    }
    match settings.text(FUNCTIONS) {
        Some(names) if names.split(',').all(|it| !it.trim().is_empty()) => Ok(()),
        _ => Err("write functions = \"flush, Log.append\", or \"*\" for all".into()),
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;
    use crate::fault::{ALL, find};

    fn text(text: &str) -> Value {
        Value::Text(text.into())
    }

    fn set(settings: &[(&str, Value)]) -> Settings {
        settings.iter().cloned().collect()
    }

    fn asked(fault: &str, settings: &[(&str, Value)]) -> Result<(), String> {
        check(find(fault).unwrap(), &set(settings))
    }

    #[test]
    fn every_setting_has_a_summary_and_valid_values() {
        for fault in ALL {
            let names: BTreeSet<_> = fault
                .facts()
                .settings
                .iter()
                .map(|setting| setting.name)
                .collect();
            assert_eq!(names.len(), fault.facts().settings.len(), "{}", fault.name());
            for setting in fault.facts().settings {
                let is_snake_case = setting.name.bytes().all(|b| b.is_ascii_lowercase() || b == b'_');
                assert!(
                    is_snake_case && !setting.summary.is_empty(),
                    "{}: {}",
                    fault.name(),
                    setting.name
                );
                match setting.allowed {
                    Allowed::Whole { least, most } => assert!(least < most),
                    Allowed::Number { least, most } => assert!(least < most),
                    Allowed::Word(words) => assert!(words.len() > 1),
                    Allowed::Paths => {}
                }
            }
        }
    }

    #[test]
    fn what_is_in_range_is_allowed() {
        for (fault, settings) in [
            ("loss", vec![("percent", Value::Whole(1))]),
            ("loss", vec![("percent", Value::Whole(100))]),
            (
                "delay",
                vec![("delay_ms", Value::Whole(20)), ("jitter_ms", Value::Whole(0))],
            ),
            (
                "slow-fsync",
                vec![("ms", Value::Whole(7)), ("files", text("*.wal"))],
            ),
            ("io-errors", vec![("on", text("read"))]),
            ("kill", vec![]),
        ] {
            assert_eq!(asked(fault, &settings), Ok(()), "{fault}");
        }
    }

    #[test]
    fn invalid_settings_are_refused_with_the_allowed_values() {
        for (fault, name, value, expected) in [
            (
                "loss",
                "percent",
                Value::Whole(200),
                "percent = 200: it must be a whole number between 1 and 100",
            ),
            ("loss", "percent", Value::Whole(0), "percent = 0: it must be"),
            (
                "loss",
                "percent",
                Value::Fraction(2.5),
                "percent = 2.5: it must be a whole number",
            ),
            (
                "loss",
                "percent",
                text("many"),
                "percent = \"many\": it must be a whole number",
            ),
            (
                "loss",
                "ms",
                Value::Whole(1),
                "fault `loss` has no setting `ms`; it has: percent",
            ),
            (
                "kill",
                "percent",
                Value::Whole(1),
                "fault `kill` has no setting `percent`; it has none",
            ),
            (
                "io-errors",
                "on",
                text("sync"),
                "on = \"sync\": it must be one of \"read\", \"write\", \"fsync\", \"all\"",
            ),
            ("io-errors", "on", Value::Whole(1), "on = 1: it must be one of"),
            (
                "disk-full",
                "files",
                text(""),
                "files = \"\": it must be paths below",
            ),
            (
                "disk-full",
                "files",
                text("/var/*"),
                "files = \"/var/*\": it must be paths below",
            ),
            (
                "disk-full",
                "files",
                Value::Whole(1),
                "files = 1: it must be paths below",
            ),
        ] {
            let error = asked(fault, &[(name, value)]).unwrap_err();
            assert!(error.starts_with(expected), "{fault}: {error}");
        }
    }
}
