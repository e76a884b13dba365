//! Names that users type, and what to say when nothing has such a name.

use std::collections::BTreeSet;
use std::mem;
use std::path::Path;
use std::sync::OnceLock;

use anyhow::{Context, anyhow};
use partita_checker::transactions::Level;
use partita_checker::{HistoryChecker, Model};
use partita_generator::settings::Settings;
use partita_nemesis::fault::{self, Fault};
use partita_protocols::{Defect, ProtocolKind};
use partita_targets::Target;
use partita_workloads::Workload;

/// What `partita list` shows.
pub(crate) const LISTS: [&str; 10] = [
    "targets",
    "workloads",
    "faults",
    "settings",
    "shapes",
    "sets",
    "models",
    "levels",
    "formats",
    "defects",
];

/// More names than these are not listed in a message.
const LISTED_MAX: usize = 10;
/// How similar a name must be to be suggested, from 0 to 1.
const SIMILARITY_MIN: f64 = 0.75;

/// "unknown target `ectd`; did you mean `etcd`? `partita list targets` shows all".
pub(crate) fn unknown<'a>(kind: &str, name: &str, names: impl Iterator<Item = &'a str>) -> String {
    let names: Vec<&str> = names.collect();
    let list = LISTS.iter().find(|list| list.strip_suffix('s') == Some(kind));
    let list = list.map(|list| format!("`partita list {list}` shows all"));
    let help = match (nearest(name, &names), list) {
        (Some(nearest), Some(list)) => format!("did you mean `{nearest}`? {list}"),
        (Some(nearest), None) => format!("did you mean `{nearest}`?"),
        (None, Some(list)) if names.len() > LISTED_MAX => list,
        (None, _) => format!("there are: {}", names.join(", ")),
    };
    format!("unknown {kind} `{name}`; {help}")
}

/// The name that was probably meant.
fn nearest<'a>(name: &str, names: &[&'a str]) -> Option<&'a str> {
    let name = name.to_lowercase();
    let similarity = |known: &&str| strsim::jaro(&name, known);
    let similar = names.iter().filter(|known| similarity(known) > SIMILARITY_MIN);
    similar
        .max_by(|a, b| similarity(a).total_cmp(&similarity(b)))
        .copied()
}

/// What a program adds to the built-in entries.
#[derive(Default)]
pub(crate) struct Added {
    pub(crate) targets: Vec<&'static dyn Target>,
    pub(crate) workloads: Vec<&'static dyn Workload>,
    pub(crate) models: Vec<Model>,
    pub(crate) checkers: Vec<&'static dyn HistoryChecker>,
    pub(crate) faults: Vec<&'static dyn Fault>,
}

/// Set once, before anything is looked up.
static ADDED: OnceLock<Added> = OnceLock::new();

impl Added {
    pub(crate) fn is_empty(&self) -> bool {
        self.targets.is_empty()
            && self.workloads.is_empty()
            && self.models.is_empty()
            && self.checkers.is_empty()
            && self.faults.is_empty()
    }
}

/// Adds entries for the rest of the process.
///
/// # Panics
/// When two have the same name, or this is not the first call.
pub(crate) fn add(mut added: Added) {
    partita_checker::model::add(mem::take(&mut added.models));
    partita_checker::model::add_checkers(&added.checkers);
    fault::add(mem::take(&mut added.faults));
    assert!(ADDED.set(added).is_ok(), "a process has one command line");
    let mut seen = BTreeSet::new();
    let names = targets().map(|it| ("targets", it.name()));
    for (kind, name) in names.chain(workloads().map(|it| ("workloads", it.name()))) {
        assert!(
            seen.insert((kind, name)),
            "there are two {kind} with the name `{name}`"
        );
    }
}

/// All targets that have a name.
pub(crate) fn targets() -> impl Iterator<Item = &'static dyn Target> {
    let added = ADDED.get().into_iter().flat_map(|added| &added.targets);
    partita_targets::ALL.iter().chain(added).copied()
}

/// All workloads.
pub(crate) fn workloads() -> impl Iterator<Item = &'static dyn Workload> {
    let added = ADDED.get().into_iter().flat_map(|added| &added.workloads);
    partita_workloads::ALL.iter().chain(added).copied()
}

/// The model, or the check of whole histories, of this name.
///
/// # Errors
/// When there is none.
pub(crate) fn model(name: &str) -> anyhow::Result<&'static Model> {
    let names = || partita_checker::model::all().map(|model| model.name);
    Model::by_name(name).with_context(|| unknown("model", name, names()))
}

/// The names of all that checks the histories of a workload, its model first.
pub(crate) fn checks(workload: &dyn Workload) -> impl Iterator<Item = &'static str> + use<> {
    std::iter::once(workload.model()).chain(workload.extra_checks().iter().copied())
}

/// Whether this names a target.
pub(crate) fn is_target(name: &str) -> bool {
    partita_targets::is_definition(name) || targets().any(|target| target.name() == name)
}

/// The target of this name, or that of a definition file.
///
/// # Errors
/// When there is none, or something is wrong with the file.
pub(crate) fn target(name: &str) -> anyhow::Result<&'static dyn Target> {
    if partita_targets::is_definition(name) {
        return partita_targets::read(Path::new(name)).map_err(anyhow::Error::msg);
    }
    let found = targets().find(|target| target.name() == name);
    found.with_context(|| unknown("target", name, targets().map(|target| target.name())))
}

/// The deliberate bug of this name.
///
/// # Errors
/// When there is none.
pub(crate) fn defect(name: &str) -> anyhow::Result<&'static Defect> {
    let names = || Defect::all().map(|defect| defect.name);
    Defect::by_name(name).map_err(|_| anyhow!(unknown("defect", name, names())))
}

/// The isolation level of this name.
///
/// # Errors
/// When there is none.
pub(crate) fn level(name: &str) -> Result<Level, String> {
    let names = Level::ALL.iter().map(|level| level.name());
    Level::by_name(name).ok_or_else(|| unknown("level", name, names))
}

/// Our own protocol of this name.
///
/// # Errors
/// When there is none.
pub(crate) fn protocol(name: &str) -> anyhow::Result<ProtocolKind> {
    let names = || ProtocolKind::ALL.iter().map(|kind| kind.name());
    name.parse()
        .map_err(|_| anyhow!(unknown("protocol", name, names())))
}

/// Checks the settings of a fault.
///
/// # Errors
/// As [`fault::check`], with a suggestion for a misspelt name.
pub(crate) fn check_settings(fault: &dyn Fault, settings: &Settings) -> Result<(), String> {
    let known: Vec<&str> = fault.settings().iter().map(|setting| setting.name).collect();
    let mut unknown_names = settings
        .iter()
        .map(|(name, _)| name)
        .filter(|name| !known.contains(name));
    match unknown_names.find(|name| nearest(name, &known).is_some()) {
        Some(name) => {
            let what = unknown("setting", name, known.iter().copied());
            Err(format!("fault `{}`: {what}", fault.name()))
        }
        None => fault::check(fault, settings),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_misspelt_name_is_told_with_the_one_that_was_meant() {
        let targets = || partita_targets::ALL.iter().map(|target| target.name());
        for (typed, meant) in [
            ("ectd", "etcd"),
            ("Redis", "redis-sentinel"),
            ("zookeper", "zookeeper"),
            ("raaft", "raft"),
        ] {
            assert_eq!(
                unknown("target", typed, targets()),
                format!("unknown target `{typed}`; did you mean `{meant}`? `partita list targets` shows all")
            );
        }
        let few = ["one", "leader"];
        assert_eq!(
            unknown("shape of `kill`", "ledaer", few.into_iter()),
            "unknown shape of `kill` `ledaer`; did you mean `leader`?"
        );
        assert_eq!(
            unknown("shape of `kill`", "x", few.into_iter()),
            "unknown shape of `kill` `x`; there are: one, leader"
        );
        let many = || fault::ALL.iter().map(|fault| fault.name());
        assert_eq!(
            unknown("fault", "x", many()),
            "unknown fault `x`; `partita list faults` shows all"
        );
        assert!(
            defect("stale-raeds")
                .unwrap_err()
                .to_string()
                .contains("`stale-reads`")
        );
        assert!(protocol("zaab").unwrap_err().to_string().contains("`zab`"));
    }

    #[test]
    fn a_misspelt_setting_is_told_with_the_one_that_was_meant() {
        let asked = |fault: &str, name: &str| {
            let settings = [(name.to_owned(), partita_generator::settings::Value::Whole(5))];
            check_settings(fault::find(fault).unwrap(), &settings.into_iter().collect())
        };
        assert_eq!(
            asked("loss", "percnt").unwrap_err(),
            "fault `loss`: unknown setting `percnt`; did you mean `percent`? `partita list settings` shows all"
        );
        assert!(asked("kill", "percent").unwrap_err().ends_with("it has none"));
        assert_eq!(asked("loss", "percent"), Ok(()));
    }
}
