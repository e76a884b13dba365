//! Chooses the checks of a run's history, from its workload and `--consistency`.

use anyhow::Context;
use partita_checker::transactions::Level;
use partita_checker::{Model, ObjectLevel};
use partita_targets::Target;
use partita_workloads::Workload;

use super::RunRequest;
use crate::registry::consistency::{BANK, Consistency};

impl super::Plan {
    /// The level that a weaker `--isolation` promises, if the workload has transactions.
    pub(super) fn level_of_isolation(&self) -> Option<Consistency> {
        let is_postgres = self
            .target
            .facts()
            .url
            .is_some_and(|it| it.scheme == "postgresql");
        let level = match self.isolation? {
            "snapshot-isolation" => Level::SnapshotIsolation,
            "repeatable-read" if is_postgres => Level::SnapshotIsolation,
            // InnoDB's repeatable read loses updates, and mixes its snapshot with later writes.
            "repeatable-read" | "read-committed" => Level::ReadCommitted,
            "read-uncommitted" => Level::ReadUncommitted,
            _ => return None,
        };
        Some(Consistency::Isolation(level)).filter(|it| self.models.iter().any(|model| it.concerns(model)))
    }
}

/// The workload and its checks at the level asked for. Without one, the target's default is filled in if it concerns the workload.
pub(super) fn at_level(
    options: &mut RunRequest,
    workload: &'static dyn Workload,
    target: &dyn Target,
) -> anyhow::Result<(&'static dyn Workload, Vec<&'static Model>)> {
    let what = format!("workload `{}`", workload.name());
    let models = match options.model {
        Some(_) => super::scripts::models(options, workload)?,
        None => super::scripts::models(options, workload).with_context(|| format!("the {what}"))?,
    };
    let usual = super::target_defaults::consistency(target, workload.object());
    if let (None, Some(name)) = (options.consistency, usual) {
        let level: Result<Consistency, _> = name.parse().map_err(anyhow::Error::msg);
        let level = level.with_context(|| format!("`consistency` in [run] of `{}`", target.name()))?;
        let level = match level {
            // A system whose registers may be stale has stale balances too.
            Consistency::Object(it)
                if it != ObjectLevel::Linearizable && models.iter().any(|it| it.name == BANK) =>
            {
                Consistency::Isolation(Level::Serializable)
            }
            level => level,
        };
        options.consistency = models.iter().any(|model| level.concerns(model)).then_some(level);
    }
    let Some(level) = options.consistency else {
        return Ok((workload, models));
    };
    let workload = match level {
        Consistency::Object(ObjectLevel::Eventual) => partita_workloads::for_eventual_consistency(workload),
        _ => workload,
    };
    Ok((workload, level.apply(&models, &what)?))
}
