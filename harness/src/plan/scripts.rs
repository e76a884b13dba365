//! The scripts that a request names as its workload or its model.

use anyhow::bail;
use partita_checker::Model;
use partita_workloads::Workload;

use super::{Plan, RunRequest};
use crate::registry::name_lookup;
use crate::script::{self, Script};

impl RunRequest {
    /// `workload` and `model` where they are paths, each with the name of its option.
    pub(crate) fn scripts_mut(&mut self) -> impl Iterator<Item = (&'static str, &mut String)> {
        let both = [("workload", &mut self.workload), ("model", &mut self.model)];
        let given = both
            .into_iter()
            .filter_map(|(option, name)| Some((option, name.as_mut()?)));
        given.filter(|(_, name)| script::is_path(name))
    }

    /// The paths of its scripts, each with the name of its option.
    pub(crate) fn scripts(&self) -> impl Iterator<Item = (&'static str, &str)> {
        let both = [("workload", &self.workload), ("model", &self.model)];
        let given = both
            .into_iter()
            .filter_map(|(option, name)| Some((option, name.as_deref()?)));
        given.filter(|(_, name)| script::is_path(name))
    }

    /// The script that generates the operations, if one does.
    pub(super) fn workload_script(&self) -> anyhow::Result<Option<&'static Script>> {
        let path = self.workload.as_deref().filter(|name| script::is_path(name));
        path.map(Script::load).transpose()
    }
}

impl Plan {
    /// Fails if the script that generates the operations has.
    pub(crate) fn check_generator(&self) -> anyhow::Result<()> {
        self.workload_script()?.map_or(Ok(()), Script::check_generator)
    }

    pub(crate) fn has_workload_script(&self) -> bool {
        self.scripts().any(|(option, _)| option == "workload")
    }
}

/// The checks of the history. `--model` takes the place of those that the workload has.
pub(super) fn models(options: &RunRequest, workload: &dyn Workload) -> anyhow::Result<Vec<&'static Model>> {
    if let Some(name) = &options.model {
        return Ok(vec![name_lookup::model_or_script(name)?]);
    }
    let named = name_lookup::checks(workload).filter(|name| !name.is_empty());
    let mut models = named
        .map(name_lookup::model)
        .collect::<anyhow::Result<Vec<_>>>()?;
    models.extend(options.workload_script()?.and_then(Script::model));
    if models.is_empty() {
        bail!(
            "nothing would check its history: serve a model or a check in the script, name a built-in model there, or give --model"
        );
    }
    Ok(models)
}
