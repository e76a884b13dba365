//! Cases for the tests of triage. The tests of the harness include this file too.

use crate::triage::known::{self, Suppression};
use crate::triage::signature::Signature;
use crate::triage::trigger::Trigger;
use crate::triage::{Case, Shrank};

pub(crate) fn trigger(listed: &str) -> Trigger {
    listed
        .split_terminator(", ")
        .map(|it| it.to_owned().into())
        .collect()
}

/// The inverse of [`trigger`].
pub(crate) fn listed(trigger: &Trigger) -> String {
    match trigger.is_empty() {
        true => "no fault".into(),
        false => Vec::from_iter(trigger.iter().map(ToString::to_string)).join(", "),
    }
}

pub(crate) fn case(anomaly: &str, needed: &str) -> Case {
    Case {
        signature: Signature {
            check: "history".into(),
            family: "lost-or-stale".into(),
            object: "register".into(),
            ..Signature::default()
        },
        anomalies: vec![anomaly.into()],
        object: "register".into(),
        trigger: trigger(needed),
        shrank: Shrank::Fully,
        count: 1,
        recent: 1,
        last: 1,
        plan: "case-1.toml".into(),
        ..Case::default()
    }
}

pub(crate) fn read(text: &str) -> anyhow::Result<Vec<Suppression>> {
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, text).unwrap();
    known::read(file.path())
}

/// The suppressions that a hunt prints for these cases, as they are read back.
pub(crate) fn suppressions_of(cases: &[Case]) -> Vec<Suppression> {
    read(&String::from_iter(
        cases.iter().map(|it| Suppression::of(it).table()),
    ))
    .unwrap()
}
