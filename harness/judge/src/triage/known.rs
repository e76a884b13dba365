//! The suppressions with which a user says that a violation is known, and their file.

use std::collections::BTreeSet;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use anyhow::{Context, ensure};
use partita_checker::{Anomaly, AnomalyKind};
use partita_history::{is_printable, printable};
use partita_stored_run::CheckKind;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::Case;
use super::signature::{
    DATA_GONE, HISTORY, LAGGING, LOST, LOST_OR_STALE, STALE, Signature, UNAVAILABLE, family,
};
use super::trigger::{FEW_VOTERS, Need, Trigger};

/// One `[[known]]`. A field that is empty matches anything.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Suppression {
    pub check: String,
    pub family: String,
    pub object: String,
    pub message: String,
    #[serde(
        skip_serializing_if = "String::is_empty",
        deserialize_with = "crate::text::refusals::stored"
    )]
    pub refusal: String,
    pub functions: Vec<String>,
    pub anomalies: Vec<String>,
    /// The trigger, and others that count as the same.
    #[serde(rename = "needs", skip_serializing_if = "Option::is_none")]
    pub trigger: Option<Trigger>,
    #[serde(rename = "or_needs")]
    pub other_triggers: BTreeSet<Trigger>,
    /// Whether it is only for violations without a proved trigger.
    pub unrepeated: bool,
    /// Whether its trigger is not to be relied on, and so is not compared. Only stored files have this.
    pub unsettled: bool,
    /// The user's own, such as a link to an issue.
    pub note: String,
}

#[derive(Default, Deserialize)]
#[serde(deny_unknown_fields, default)]
struct File {
    known: Vec<Suppression>,
}

/// The file with the suppressions of a target, as that is named on a command line. Its variants share it.
pub fn file(target: &str) -> PathBuf {
    let stem = match target.to_ascii_lowercase().rfind(".toml") {
        Some(end) => &target[..end],
        None => target.split(':').next().unwrap_or(target),
    };
    format!("{stem}.known.toml").into()
}

/// The suppressions in a file, which need not exist.
///
/// # Errors
/// When it can't be read, or has anything else in it: with the line.
pub fn read(path: &Path) -> anyhow::Result<Vec<Suppression>> {
    let read = || match std::fs::read_to_string(path) {
        Err(error) if error.kind() == ErrorKind::NotFound => anyhow::Ok(Vec::new()),
        text => {
            let suppressions = toml::from_str::<File>(&text?)?.known;
            for (number, it) in (1..).zip(&suppressions) {
                ensure!(
                    !it.symptom().is_empty() || it.triggers().map(|it| it.len()).min() > Some(0),
                    "table {number} gives neither a field of a signature nor a trigger, and would hide every bug"
                );
            }
            Ok(suppressions)
        }
    };
    read().with_context(|| {
        format!(
            "`{}` must hold [[known]] tables in UTF-8, as a hunt prints them",
            path.display()
        )
    })
}

/// If a suppression matches this case: the note of the first.
pub fn note(suppressions: &[Suppression], case: &Case) -> Option<String> {
    suppressions
        .iter()
        .find(|it| it.matches(case))
        .map(|it| it.note.clone())
}

/// Says which whole classes of bugs these hide, if any.
pub fn blind_spots(suppressions: &[Suppression]) -> Option<String> {
    // A misspelt suppression hides nothing.
    let sound = suppressions.iter().filter(|it| it.flaw(|_| true).is_none());
    let classes = BTreeSet::from_iter(sound.filter_map(Suppression::switches_off));
    (!classes.is_empty()).then(|| format!("suppressions hide {}", Vec::from_iter(classes).join("; ")))
}

/// What stands for a secret. An export has one `*` for each of its bytes.
const MASK: &str = "***";

/// A message with the blank of a template for each masked secret. Which values are secrets may differ between two nights.
fn blanked(message: &str) -> String {
    let parts = message.as_bytes().chunk_by(|a, b| (*a == b'*') == (*b == b'*'));
    let parts = parts.map(|it| if it.starts_with(MASK.as_bytes()) { b"#" } else { it });
    String::from_utf8_lossy(&Vec::from_iter(parts).concat()).into_owned()
}

/// A run's own value of a variable that was printed with a masked secret.
fn unmasked(need: &Need, had: &Trigger) -> Need {
    let Need::Variable(text) = need else {
        return need.clone();
    };
    let ends = text.split_once(MASK).zip(text.rsplit_once(MASK));
    let fits = |it: &&Need| match (it, ends) {
        (Need::Variable(it), Some(((before, _), (_, after)))) => {
            it.starts_with(before) && it.ends_with(after)
        }
        _ => false,
    };
    had.iter().find(fits).unwrap_or(need).clone()
}

/// A value as TOML on one line, in which a terminal or a page has nothing to escape. Their escapes are not those of TOML, and would spoil it.
fn literal(value: &Value) -> String {
    if let Value::Array(items) = value {
        return format!("[{}]", Vec::from_iter(items.iter().map(literal)).join(", "));
    }
    let shown = |char: char| match is_printable(char) {
        true => char.to_string(),
        false => format!("\\u{:04X}", u32::from(char)),
    };
    // The strings of JSON are strings of TOML too. `##` can begin a command for a CI system.
    String::from_iter(value.to_string().chars().map(shown)).replace("##", "#\\u0023")
}

impl Suppression {
    /// The signature of a case, and its trigger if that is proved.
    pub fn of(case: &Case) -> Suppression {
        let Signature {
            check,
            family,
            object,
            message,
            refusal,
            functions,
        } = case.signature.clone();
        // A case that an earlier version has stored has only its names.
        let (object, anomalies) = if check.is_empty() {
            (case.object.clone(), case.anomalies.clone())
        } else {
            (object, Vec::new())
        };
        Suppression {
            check,
            family,
            object,
            message,
            refusal,
            functions,
            anomalies,
            trigger: case.has_trigger().then(|| case.trigger.clone()),
            other_triggers: case.other_triggers.clone(),
            // All bugs of SQL have one signature.
            unrepeated: case.is_sql() && !case.is_proved(),
            ..Suppression::default()
        }
    }

    /// Its triggers. Without any, it goes by the signature.
    pub fn triggers(&self) -> impl Iterator<Item = &Trigger> {
        self.trigger
            .iter()
            .chain(&self.other_triggers)
            .filter(|_| !self.unsettled)
    }

    /// Whether each field that it gives fits. This alone says that two violations are the same bug.
    pub fn matches(&self, case: &Case) -> bool {
        self.has_symptom_of(case) && self.has_trigger_of(case) && !(self.unrepeated && case.is_proved())
    }

    fn has_trigger_of(&self, case: &Case) -> bool {
        let (had, any_form) = (case.had(), Need::Form("*".into()));
        let is_trigger = |own: &Trigger| {
            let own = &Trigger::from_iter(own.iter().map(|it| unmasked(it, &had)));
            let may_be_more =
                |it: &Need| !case.is_proved() || own.contains(&any_form) && matches!(it, Need::Form(_));
            own.difference(&had).all(|it| *it == any_form) && case.trigger.difference(own).all(may_be_more)
        };
        self.triggers().next().is_none() || self.triggers().any(is_trigger)
    }

    /// What makes it match in a run that `had` these needs: one of its triggers, or nothing if it has none.
    pub fn trigger_among(&self, had: &Trigger) -> Option<Trigger> {
        let mut triggers = self.triggers().peekable();
        if triggers.peek().is_none() {
            return Some(Trigger::new());
        }
        let mut triggers = triggers.map(|it| Trigger::from_iter(it.iter().map(|it| unmasked(it, had))));
        triggers.find(|it| it.is_subset(had))
    }

    /// Whether, triggers aside, it matches all that the other does.
    pub fn covers(&self, other: &Suppression) -> bool {
        let mut texts = self.texts().into_iter().zip(other.texts());
        texts.all(|(own, other)| own.is_empty() || own == other)
            && other.functions.starts_with(&self.functions)
            && (self.anomalies.is_empty() || self.anomalies == other.anomalies)
    }

    fn texts(&self) -> [&String; 5] {
        [
            &self.check,
            &self.family,
            &self.object,
            &self.message,
            &self.refusal,
        ]
    }

    /// The fields of a signature that it gives, in one line.
    pub fn symptom(&self) -> String {
        let given = self
            .texts()
            .into_iter()
            .chain(&self.functions)
            .chain(&self.anomalies);
        Vec::from_iter(given.filter(|it| !it.is_empty()).cloned()).join(", ")
    }

    /// Whether it matches, triggers aside.
    pub(super) fn has_symptom_of(&self, case: &Case) -> bool {
        let it = &case.signature;
        // Lost data used to be of the family `unavailable`. A suppression from then means it only if it gives the cause or the refusal.
        let names_cause = !self.message.is_empty() || !self.refusal.is_empty();
        let is_former_family = match &*it.family {
            DATA_GONE => self.family == UNAVAILABLE && names_cause,
            _ => self.family == case.former_family,
        };
        let texts = [
            (&self.check, &it.check),
            (
                &self.family,
                if self.family == LOST_OR_STALE && it.is_lost_or_stale() || is_former_family {
                    &self.family
                } else {
                    &it.family
                },
            ),
            (&self.object, &case.object),
            (&self.refusal, &it.refusal),
            (
                &self.message,
                if self.message == case.former_message || it.has_message(&blanked(&self.message)) {
                    &self.message
                } else {
                    &it.message
                },
            ),
        ];
        // One bug of SQL has many names, so its trigger tells it, if there is one.
        let goes_by_trigger = self.unrepeated || self.unsettled || self.triggers().next().is_some();
        let is_named = self.object == case.object && case.is_sql() && goes_by_trigger
            || case.anomalies.iter().any(|it| self.anomalies.contains(it))
            || self
                .anomalies
                .iter()
                .any(|it| it.split_once(": ").is_some_and(|it| it.1 == case.former_message));
        texts
            .iter()
            .all(|(given, actual)| given.is_empty() || blanked(given) == blanked(actual))
            && it.functions.starts_with(&self.functions)
            && (self.anomalies.is_empty() || is_named)
    }

    /// The fields that it gives, as `key = value`.
    pub fn fields(&self) -> Vec<String> {
        let Suppression {
            check,
            family,
            object,
            message,
            refusal,
            functions,
            anomalies,
            trigger,
            other_triggers,
            unrepeated,
            unsettled,
            note: _,
        } = self;
        let all = [
            ("check", json!(check)),
            ("family", json!(family)),
            ("object", json!(object)),
            ("message", json!(message)),
            ("refusal", json!(refusal)),
            ("functions", json!(functions)),
            ("anomalies", json!(anomalies)),
            ("needs", json!(trigger)),
            ("or_needs", json!(other_triggers)),
            ("unrepeated", json!(unrepeated)),
            ("unsettled", json!(unsettled)),
        ];
        let is_given = |(key, value): &(&str, Value)| match *key {
            // An empty trigger says that the bug needs nothing.
            "needs" => !value.is_null(),
            _ => ![json!(""), json!([]), json!(false)].contains(value),
        };
        let given = all.into_iter().filter(is_given);
        given
            .map(|(key, value)| format!("{key} = {}", literal(&value)))
            .collect()
    }

    /// The lines for its file.
    pub fn table(&self) -> String {
        let warning = self.switches_off().map(|it| format!("# This hides {it}.\n"));
        format!(
            "[[known]]\n{}\nnote = \"\"\n{}",
            self.fields().join("\n"),
            warning.unwrap_or_default()
        )
    }

    /// What can't fail any more, if this hides a whole class of bugs.
    pub fn switches_off(&self) -> Option<String> {
        if !self.functions.is_empty()
            || !self.refusal.is_empty()
            || !self.anomalies.is_empty()
            || self.unrepeated
            || self.triggers().flatten().any(|it| !matches!(it, Need::Call(_)))
        {
            return None;
        }
        let class = match (&*self.check, &*self.family, &*self.message) {
            ("", "", "") => "violation".into(),
            (check, "", "") => format!("violation of the check `{check}`"),
            (_, LOST_OR_STALE, "") => "lost write and stale read".into(),
            (_, LOST, "") => "lost write".into(),
            (_, STALE, "") => "stale read".into(),
            (_, UNAVAILABLE, "") => "cluster that does not serve again".into(),
            (_, DATA_GONE, _) => "loss of a whole stream, table or queue".into(),
            (_, LAGGING, "") => "replica that does not catch up".into(),
            (_, _, exit) if exit.starts_with("signal: ") || exit.starts_with("exit status: ") => {
                format!("crash that shows only `{exit}`")
            }
            _ => return None,
        };
        let object = (!self.object.is_empty()).then(|| format!(" on `{}`", self.object));
        // Each run of some workload has these calls.
        let calls = self.triggers().filter(|it| !it.is_empty());
        let calls = Vec::from_iter(calls.map(|it| {
            format!(
                " with {}",
                Vec::from_iter(it.iter().map(Need::to_string)).join(" and ")
            )
        }));
        Some(
            printable(&format!(
                "every {class}{}{}",
                object.unwrap_or_default(),
                calls.join(" or")
            ))
            .into_owned(),
        )
    }

    /// A misspelling that keeps it from matching.
    pub fn flaw(&self, is_fault: impl Fn(&str) -> bool) -> Option<String> {
        let built_in = |name: &str| {
            Some(Anomaly {
                name: name.to_lowercase(),
                ..Anomaly::default()
            })
            .filter(|it| it.kind() != AnomalyKind::Custom)
        };
        let is_check = ["", HISTORY, &Signature::sql().check].contains(&self.check.as_str())
            || ![CheckKind::Other, CheckKind::Linearizability].contains(&self.check.clone().into());
        if !is_check {
            Some(format!("no signature has the check `{}`", self.check))
        } else if let Some(it) = built_in(&self.family).filter(|it| family(it) != self.family) {
            Some(format!(
                "the family of Partita's `{}` is `{}`",
                it.name,
                family(&it)
            ))
        } else if let Some(it) = self
            .anomalies
            .iter()
            .find_map(|name| built_in(name).filter(|it| it.name != *name))
        {
            Some(format!("Partita's anomaly is spelt `{}`", it.name))
        } else {
            self.triggers().flatten().find_map(|need| match need.unaimed() {
                Need::Fault(name) if !is_fault(&name) => {
                    Some(format!("there is no fault `{}`", need.unaimed()))
                }
                Need::Voters(count) if Need::of_voters(count).is_none() => {
                    Some(format!("`{need}` must have a number from 1 to {FEW_VOTERS}"))
                }
                _ => None,
            })
        }
    }
}
