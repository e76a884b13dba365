//! Parses `[run]`: a definition's defaults for options of a run.

use std::path::{Path, PathBuf};

use toml::Spanned;

use super::Source;
use crate::definition::toml_schema::{self, Text};
use crate::{DEFAULT_NODES, Role, RunDefaults};

impl Source<'_> {
    pub(super) fn nodes(&self, table: &toml_schema::Run, least: Option<usize>) -> Result<usize, String> {
        let sizes = Role::sizes(self.roles);
        let usual = DEFAULT_NODES
            .max(least.unwrap_or(1))
            .clamp(*sizes.start(), *sizes.end());
        Ok(self.positive(table.nodes.as_ref())?.map_or(usual, usize::from))
    }

    pub(super) fn run_defaults(
        &self,
        tables: &toml_schema::Definition,
        folder: &Path,
    ) -> Result<RunDefaults, String> {
        let table = &tables.run;
        let time = |text: &Option<Text>| {
            let time = self.optional(text, partita_history::duration)?.zip(text.as_ref());
            self.positive(time.map(|(time, text)| Spanned::new(text.span(), time)).as_ref())
        };
        let mut defaults = RunDefaults::default();
        defaults.concurrency = self.positive(table.concurrency.as_ref())?;
        defaults.rate = self.positive(table.rate.as_ref())?;
        defaults.operation_timeout = time(&table.operation_timeout)?;
        defaults.time_limit = time(&table.time_limit)?;
        defaults.cold_keys = table.cold_keys;
        defaults.max_outage = time(&table.max_outage)?;
        defaults.blocks_keys = table.max_outage_per_key == Some(false);
        defaults.spreads_keys = table.spread_keys.or(tables.has_groups().then_some(true));
        (defaults.lease, defaults.overdraft) = (time(&table.lease)?, table.overdraft);
        defaults.nemesis_interval = time(&table.nemesis_interval)?;
        defaults.consistency = table.consistency.clone().map(|level| &*level.leak());
        defaults.value_size = table.value_size.clone().map(|size| &*size.leak());
        defaults.without_faults = table.without_faults.clone().leak();
        defaults.host_faults = Vec::from_iter(tables.host.iter().flat_map(toml_schema::Host::faults)).leak();
        let name_or_path = |text: &String| match text.contains(['.', '/']) {
            true => &*folder
                .join(text)
                .components()
                .collect::<PathBuf>()
                .display()
                .to_string()
                .leak(),
            false => text.clone().leak(),
        };
        defaults.workload = table.workload.as_ref().map(name_or_path);
        defaults.model = table.model.as_ref().map(name_or_path);
        defaults.map_model = table.durability.and_then(|it| match it {
            toml_schema::Durability::Full => None,
            toml_schema::Durability::Acknowledged => Some("acknowledged-ordered-map"),
            toml_schema::Durability::Prefix => Some("prefix-ordered-map"),
        });
        defaults.bypass_log = table
            .bypass_log
            .as_ref()
            .map(|it| self.bypass_log(it))
            .transpose()?;
        let divides_a_sector = |&bytes: &i64| match bytes > 0 && 512 % bytes == 0 {
            true => Ok(bytes.unsigned_abs()),
            false => Err("it must be a power of two from 1 to 512, which is a sector".to_owned()),
        };
        let atomic_bytes = table.atomic_bytes.as_ref();
        defaults.atomic_bytes = atomic_bytes
            .map(|it| self.parse(it, divides_a_sector))
            .transpose()?;
        Ok(defaults)
    }

    pub(super) fn positive<T: Copy + Default + PartialOrd>(
        &self,
        value: Option<&Spanned<T>>,
    ) -> Result<Option<T>, String> {
        let check = |value: &T| match *value > T::default() {
            true => Ok(*value),
            false => Err("it must be more than 0".to_owned()),
        };
        value.map(|value| self.parse(value, check)).transpose()
    }
}
