//! The marks with which a user says that a violation is known, and their file.

use std::collections::BTreeSet;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use anyhow::Context;
use partita_checker::AnomalyKind::{NewOldInversion, NotLinearizable, StaleRead};
use serde::{Deserialize, Serialize};

use super::Case;
use super::need::{Need, Needs, has_fault, with_milder};

/// One `[[known]]`.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Mark {
    pub(crate) anomalies: Vec<String>,
    pub(crate) object: String,
    pub(crate) needs: Needs,
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub(crate) or_needs: BTreeSet<Needs>,
    /// Whether it is for violations that shrinking could not repeat.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) unrepeated: bool,
    /// Whether it also covers violations of which shrinking has not settled the faults.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) unsettled: bool,
    /// The user's own, such as a link to an issue.
    #[serde(default)]
    pub(crate) note: String,
}

#[derive(Default, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
struct File {
    known: Vec<Mark>,
}

/// The file with the marks of a target, as that is named on a command line. Its variants share it.
pub(crate) fn file(target: &str) -> PathBuf {
    let stem = match target.rsplit_once(".toml") {
        Some((path, _)) => path,
        None => target.split(':').next().unwrap_or(target),
    };
    format!("{stem}.known.toml").into()
}

/// The marks in a file, which need not exist.
///
/// # Errors
/// When it can't be read, or has anything else in it: with the line.
pub(crate) fn read(path: &Path) -> anyhow::Result<Vec<Mark>> {
    let read = || match std::fs::read_to_string(path) {
        Err(error) if error.kind() == ErrorKind::NotFound => anyhow::Ok(Vec::new()),
        text => Ok(toml::from_str::<File>(&text?)?.known),
    };
    read().with_context(|| {
        format!(
            "`{}` must hold [[known]] tables in UTF-8, as a hunt prints them",
            path.display()
        )
    })
}

/// The lines that mark these cases as known.
pub(crate) fn lines(cases: &[&Case]) -> String {
    let mut known: Vec<Mark> = Vec::new();
    for case in cases {
        match known
            .iter_mut()
            .find(|mark| note(std::slice::from_ref(mark), case).is_some())
        {
            Some(mark) => mark
                .or_needs
                .extend(case.or_needs.iter().filter(|it| **it != mark.needs).cloned()),
            None => known.push(Mark {
                anomalies: names_to_mark(case),
                object: case.object.clone(),
                needs: case.needs.clone(),
                or_needs: case.or_needs.clone(),
                unrepeated: !case.repeats(),
                unsettled: goes_by_name(case),
                note: String::new(),
            }),
        }
    }
    toml::to_string(&File { known }).unwrap_or_default()
}

/// Among concurrent writes, a read of an old value now and then fits no pattern, and gets only the general name.
fn names_to_mark(case: &Case) -> Vec<String> {
    let has = |name: &str| case.anomalies.iter().any(|it| it == name);
    let is_old_read = has(StaleRead.name()) || has(NewOldInversion.name());
    let lacks_it = is_old_read && case.steps.is_empty() && !has(NotLinearizable.name());
    let general = lacks_it.then(|| NotLinearizable.name().to_owned());
    case.anomalies.iter().cloned().chain(general).collect()
}

/// Whether its mark is printed with `unsettled`: its anomaly says much, and it will come with other faults the next time.
pub(crate) fn goes_by_name(case: &Case) -> bool {
    case.is_telling && (case.is_unsettled() || case.steps.is_empty() && case.needs.is_empty())
}

/// If the marks cover every anomaly of this case: the note of the first.
pub(crate) fn note(marks: &[Mark], case: &Case) -> Option<String> {
    let marks = Vec::from_iter(marks.iter().filter(|mark| mark.is_about(case)));
    let is_marked = |name| marks.iter().any(|mark| mark.anomalies.contains(name));
    let first = marks
        .first()
        .filter(|_| case.is_sql() || case.anomalies.iter().all(is_marked));
    first.map(|mark| mark.note.clone())
}

impl Mark {
    pub(crate) fn all_needs(&self) -> impl Iterator<Item = &Needs> {
        [&self.needs].into_iter().chain(&self.or_needs)
    }

    /// Whether it covers a life of the workload `sql`, under whatever name. `form.*` stands for any further forms, and a life
    /// that did not repeat has kept some.
    pub(crate) fn covers_sql(&self, needs: &Needs, repeats: bool) -> bool {
        let any = Need::Form("*".into());
        let fits = |own: &Needs| {
            let is_open = self.unrepeated || own.contains(&any);
            own.difference(needs).all(|it| *it == any)
                && needs
                    .difference(own)
                    .all(|it| is_open && matches!(it, Need::Form(_)))
        };
        self.object == partita_workloads::sql::NAME
            && self.unrepeated != repeats
            && self.all_needs().any(fits)
    }

    /// One need more or less may be another bug, so they must be equal, unless the user has accepted that doubt.
    pub(crate) fn is_about(&self, case: &Case) -> bool {
        if case.is_sql() {
            return self.covers_sql(&case.needs, case.repeats());
        }
        let is_equal = self.unrepeated != case.repeats() && self.all_needs().any(|it| *it == case.needs);
        // A bug that needs no fault at all is worse than the one that was marked.
        let is_less =
            has_fault(&case.needs) && self.all_needs().any(|it| case.needs.is_subset(&with_milder(it)));
        self.object == case.object
            && (is_equal || self.unsettled && (is_less || case.is_unsettled()))
            && case.anomalies.iter().any(|name| self.anomalies.contains(name))
    }
}
