//! The user's files that a run needs beside its definition. A run keeps no copies of them, but their checksums, by which a later
//! bug report tells whether they are still the same.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Component, Path, PathBuf};

use partita_nemesis::Cluster;
use partita_nemesis::sandbox::SearchPath;
use partita_stored_run::RunFile;
use serde::{Deserialize, Serialize};
use toml::Value;

use crate::os::files;
use crate::registry::target_and_fault_lookup::folder_of_definition;
use crate::run::cluster::program_fingerprints::sum;
use crate::run::cluster::setup::RunContext;
use crate::run::virtual_time::environment::Environment;
use crate::script::modules::with_modules;

/// In the run directory, after anything but a plain pass.
pub(crate) const FILE: &str = RunFile::Programs.name();

#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct UsedFiles {
    /// Where the run directory was. Logs name it.
    pub(crate) directory: PathBuf,
    /// The nodes' program, unless that is Partita, is named by the plan, or is not on this machine.
    pub(crate) program: Option<PathBuf>,
    /// The files that the definition names.
    pub(crate) named: BTreeSet<PathBuf>,
    /// The CRC-32 of each file; none if it changed during the run.
    pub(crate) crc32: BTreeMap<PathBuf, Option<u32>>,
}

/// Writes [`FILE`].
pub(crate) fn record(run: &RunContext<'_>) -> anyhow::Result<()> {
    let (plan, facts) = (run.plan, run.target.facts());
    let is_installed_here = plan.placement.is_local() && facts.image.is_none() && !facts.is_ours;
    let is_given = plan.binary.as_deref().is_some_and(Path::is_absolute);
    let program = Some(&run.programs.first.path).filter(|_| is_installed_here && !is_given);
    let program = program.and_then(|path| match path.is_absolute() {
        // A link keeps its name.
        true => Some(path.parent()?.canonicalize().ok()?.join(path.file_name()?)),
        false => SearchPath::from_environment().find(path.to_str()?),
    });
    let [mut used, named] = given_and_named(run)?;
    used.extend(program.iter().chain(&named).cloned());
    let checksum = |path: PathBuf| {
        let modified = fs::metadata(&path)
            .ok()
            .filter(|it| it.is_file())?
            .modified()
            .ok()?;
        let crc32 = sum(&path).ok().filter(|_| modified <= run.times.started());
        Some((path, crc32))
    };
    let used = UsedFiles {
        directory: run.directory.clone(),
        program,
        named,
        crc32: used.into_iter().filter_map(checksum).collect(),
    };
    files::write(&run.directory, FILE, &serde_json::to_string_pretty(&used)?)
}

/// In virtual time, writes the run's [`Environment`]. Its nodes must still be there.
pub(crate) fn record_environment(run: &RunContext<'_>, cluster: &Cluster) -> anyhow::Result<()> {
    if !run.plan.virtual_time {
        return Ok(());
    }
    let named = given_and_named(run)?.into_iter().flatten().collect();
    // Only a definition has client programs.
    let inherits_all = !run.plan.has_virtual_servers() || run.target.facts().definition.is_some();
    Environment::here(cluster.virtual_code(), named, inherits_all, sum).write(&run.directory)
}

/// The files that the plan gives, and those that the definition names.
fn given_and_named(run: &RunContext<'_>) -> anyhow::Result<[BTreeSet<PathBuf>; 2]> {
    let (plan, facts) = (run.plan, run.target.facts());
    let given = plan.binary.iter().chain(&plan.binary_b).cloned();
    let given = given.chain(plan.node_args.iter().map(PathBuf::from));
    let given = BTreeSet::from_iter(given.filter(|path| path.is_absolute()).flat_map(with_modules));
    let mut named = BTreeSet::new();
    if let Some(text) = facts.definition
        && let Some(folder) = folder_of_definition(text)
        && let Ok(folder) = Path::new(folder.get_ref()).canonicalize()
    {
        named = named_by(text, &folder)?;
    }
    Ok([given, named])
}

/// The files that a definition names from its folder, [with their modules](with_modules).
pub(crate) fn named_by(definition: &str, folder: &Path) -> anyhow::Result<BTreeSet<PathBuf>> {
    let mut named = BTreeSet::new();
    find_named(&toml::from_str(definition)?, folder, &mut named);
    Ok(named.into_iter().flat_map(with_modules).collect())
}

/// Finds the files that a definition's texts name from its folder. Clients and all commands run there, not only the nodes.
fn find_named(value: &Value, folder: &Path, found: &mut BTreeSet<PathBuf>) {
    match value {
        Value::Table(table) => table.values().for_each(|value| find_named(value, folder, found)),
        Value::Array(items) => items.iter().for_each(|value| find_named(value, folder, found)),
        Value::String(text) => {
            let text = text.replace("{folder}", ".");
            let words = text.split(|c: char| c.is_whitespace() || "\"'=:,;".contains(c));
            for word in words.chain(text.split(['"', '\''])).map(Path::new) {
                let mut path = folder.to_owned();
                for part in word.components().filter(|&part| part != Component::CurDir) {
                    if part == Component::ParentDir {
                        path.pop();
                    } else {
                        path.push(part);
                    }
                }
                if word.is_relative() && path.is_file() {
                    found.insert(path);
                }
            }
        }
        _ => {}
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_script_brings_the_modules_that_it_loads_and_no_others() {
        let home = tempfile::tempdir().unwrap();
        for (name, text) in [
            ("server.py", "import os, log\nsecret = 1\n"),
            ("log.py", "from disk import sync\nimport server\n"),
            ("disk.py", ""),
            ("disk.js", ""),
            ("secret.py", ""),
        ] {
            fs::write(home.path().join(name), text).unwrap();
        }
        let named = named_by("node.command = 'python3 server.py'", home.path()).unwrap();
        let expected = ["disk.py", "log.py", "server.py"].map(|name| home.path().join(name));
        assert_eq!(named, expected.into());
    }
}
