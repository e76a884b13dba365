//! Looks up the names that need no cluster: workloads, models, defects and protocols. Suggests the right name
//! for a misspelt one. Targets and faults are in [`target_and_fault_lookup`](crate::registry::target_and_fault_lookup).

use std::sync::OnceLock;

use anyhow::{Context, anyhow};
use partita_checker::Model;
use partita_protocols::{Defect, ProtocolKind};
use partita_workloads::{Workload, sql};

use crate::script::{self, Script};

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
    let list = list.map(|list| format!("`{} list {list}` shows all", crate::os::own_executable::name()));
    let help = match (nearest(name, &names), list) {
        (Some(nearest), Some(list)) => format!("did you mean `{nearest}`? {list}"),
        (Some(nearest), None) => format!("did you mean `{nearest}`?"),
        (None, Some(list)) if names.len() > LISTED_MAX => list,
        (None, _) => format!("there are: {}", names.join(", ")),
    };
    format!("unknown {kind} `{name}`; {help}")
}

/// The name that was probably meant.
pub(crate) fn nearest<'a>(name: &str, names: &[&'a str]) -> Option<&'a str> {
    let name = name.to_lowercase();
    let similarity = |known: &&str| strsim::jaro(&name, known);
    let similar = names.iter().filter(|known| similarity(known) > SIMILARITY_MIN);
    similar
        .max_by(|a, b| similarity(a).total_cmp(&similarity(b)))
        .copied()
}

/// The workloads that the program added. Set once, before anything is looked up.
pub(crate) static ADDED_WORKLOADS: OnceLock<Vec<&'static dyn Workload>> = OnceLock::new();

/// All workloads.
pub(crate) fn workloads() -> impl Iterator<Item = &'static dyn Workload> {
    let added = ADDED_WORKLOADS.get().into_iter().flatten();
    let built_in = partita_workloads::ALL.iter();
    built_in
        .filter(|it| !is_replaced(it.name()))
        .chain(added)
        .copied()
}

/// Whether the program has taken the name of this built-in workload, or that of the model which `sql` needs.
fn is_replaced(name: &str) -> bool {
    let mut added = ADDED_WORKLOADS.get().into_iter().flatten();
    added.any(|it| it.name() == name) || name == sql::NAME && !Model::is_sql(name)
}

/// The built-in workload to which this name or alias leads.
pub(crate) fn built_in_workload(name: &str) -> Option<&'static dyn Workload> {
    partita_workloads::find(name).filter(|it| !is_replaced(it.name()))
}

/// Whether this name leads to the built-in workload `sql`.
#[cfg(target_os = "linux")]
pub(crate) fn is_sql(workload: &str) -> bool {
    workload == sql::NAME && !is_replaced(workload)
}

/// The workload of this name or alias.
pub(crate) fn workload(name: &str) -> anyhow::Result<&'static dyn Workload> {
    let found = workloads().find(|workload| workload.name() == name);
    let names = || workloads().map(|workload| workload.name());
    found
        .or_else(|| built_in_workload(name))
        .with_context(|| unknown("workload", name, names()))
}

/// The workload of this name or alias. For a path, it runs that script and returns its workload.
pub(crate) fn workload_or_script(name: &str) -> anyhow::Result<&'static dyn Workload> {
    if !script::is_path(name) {
        return workload(name).map_err(|error| with_hint(error, name));
    }
    let workload = Script::load(name)?.workload();
    workload.with_context(|| format!("`{name}` serves no workload; give a model or a check with --model"))
}

fn with_hint(error: anyhow::Error, name: &str) -> anyhow::Error {
    match std::path::Path::new(name).is_file() {
        true => anyhow!("{error}. For the script of that name, write `./{name}`"),
        false => error,
    }
}

/// How the manual spells an entry of one of the [`LISTS`]. Commands take both spellings; stored files and JSON keep `name`.
pub(crate) fn spelling<'a>(list: &str, name: &'a str) -> &'a str {
    match (list, name) {
        ("sets", "calm") => "none",
        ("targets", "etcd-leased") => "etcd:leased",
        ("targets", "nats-synced") => "nats:synced",
        ("targets", "patroni-synchronous") => "patroni:synchronous",
        // A workload that the program added may have taken the name.
        ("workloads", "list-append") if workloads().all(|it| it.name() != "list") => "list",
        _ => name,
    }
}

/// The deliberate bug of this name.
pub(crate) fn defect(name: &str) -> anyhow::Result<&'static Defect> {
    let names = || Defect::all().map(|defect| defect.name);
    Defect::by_name(name).map_err(|_| anyhow!(unknown("defect", name, names())))
}

/// Our own protocol of this name.
pub(crate) fn protocol(name: &str) -> anyhow::Result<ProtocolKind> {
    let names = || ProtocolKind::ALL.iter().map(|kind| kind.name());
    name.parse()
        .map_err(|_| anyhow!(unknown("protocol", name, names())))
}

/// The model, or the check of whole histories, of this name.
pub(crate) fn model(name: &str) -> anyhow::Result<&'static Model> {
    let names = || partita_checker::model::all().map(|model| model.name);
    Model::by_name(name).with_context(|| unknown("model", name, names()))
}

/// The model or check of this name. For a path, it runs that script and returns its model and check.
pub(crate) fn model_or_script(name: &str) -> anyhow::Result<&'static Model> {
    if !script::is_path(name) {
        return model(name).map_err(|error| with_hint(error, name));
    }
    let model = Script::load(name)?.model();
    model.with_context(|| format!("`{name}` serves neither a model nor a check"))
}

/// The names of all that checks the histories of a workload, its model first.
pub(crate) fn checks(workload: &dyn Workload) -> impl Iterator<Item = &'static str> + use<> {
    std::iter::once(workload.model()).chain(workload.extra_checks().iter().copied())
}

#[cfg(test)]
mod tests {
    use partita_nemesis::fault;

    use super::*;

    #[test]
    fn a_misspelt_name_is_reported_with_the_one_that_was_meant() {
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
}
