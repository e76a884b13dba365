//! What a run in virtual time depends on beyond its plan. A replay gets the search paths back, and says what else differs.
//!
//! Runs are passed on, so the only values of variables in here are folders, and the only checksums are those of programs.

use std::collections::{BTreeMap, BTreeSet};
use std::env;
use std::ffi::OsString;
use std::fs;
use std::path::{Path, PathBuf};

use partita_history::printable;
use partita_kernel::procfs;
use partita_stored_run::RunFile;
use serde::{Deserialize, Serialize};

use crate::os::files;

/// In the run directory.
pub(crate) const FILE: &str = RunFile::Environment.name();

const SEARCH_PATHS: [&str; 5] = ["PATH", "LD_LIBRARY_PATH", "PYTHONPATH", "NODE_PATH", JAVA_HOME];
/// The only one that is no list.
const JAVA_HOME: &str = "JAVA_HOME";
/// Code that a process reads, and does not map.
const SCRIPTS: [&str; 10] = ["py", "js", "mjs", "cjs", "ts", "rb", "sh", "pl", "java", "jar"];
/// How many differences are named.
const NAMED_MAX: usize = 12;

#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Environment {
    search_paths: BTreeMap<String, String>,
    /// Only their names, and not even those in a bug report.
    other_variables: Option<BTreeSet<String>>,
    pub(crate) crc32: BTreeMap<String, u32>,
    machine: BTreeMap<String, String>,
}

impl Environment {
    /// The environment of this process, whose nodes have run this code, and whose plan names these files.
    pub(crate) fn here(
        mut code: BTreeSet<PathBuf>,
        named: BTreeSet<PathBuf>,
        inherits_all: bool,
        sum: fn(&Path) -> std::io::Result<u32>,
    ) -> Environment {
        let is_script = |path: &PathBuf| SCRIPTS.iter().any(|it| path.extension() == Some(it.as_ref()));
        code.extend(named.into_iter().filter(is_script));
        // It is large, and each run would read all of it.
        let own = env::current_exe().unwrap_or_default();
        code.remove(&own);
        let checksum = |path: &PathBuf| Some((path.display().to_string(), sum(path).ok()?));
        let value = |name: &&str| Some(((*name).to_owned(), env::var(name).ok()?));
        let names = env::vars_os().filter_map(|(name, _)| name.into_string().ok());
        let is_other =
            |name: &String| (inherits_all || name == "JAVA_TOOL_OPTIONS") && !SEARCH_PATHS.contains(&&**name);
        Environment {
            search_paths: SEARCH_PATHS.iter().filter_map(value).collect(),
            other_variables: Some(names.filter(is_other).collect()),
            crc32: code
                .iter()
                .filter(|it| it.is_file())
                .filter_map(checksum)
                .collect(),
            machine: machine(&own),
        }
    }

    pub(crate) fn write(&self, run: &Path) -> anyhow::Result<()> {
        files::write(run, FILE, &serde_json::to_string_pretty(self)?)
    }

    /// `None` for a run in real time, or one of an earlier release.
    pub(crate) fn of_run(run: &Path) -> anyhow::Result<Option<Environment>> {
        let file = run.join(FILE);
        file.exists().then(|| files::read_json(&file)).transpose()
    }

    /// Its text for another machine, without any folder: their names may be private.
    pub(crate) fn portable(mut self) -> serde_json::Result<String> {
        self.search_paths.clear();
        self.other_variables = None;
        let files = self.crc32.iter().enumerate();
        self.crc32 = files
            .map(|(at, (path, &sum))| (format!("{at}/{}", file_name(path)), sum))
            .collect();
        serde_json::to_string_pretty(&self)
    }

    /// The values that a replay gives to variables. On another machine the programs may lie elsewhere, so where a folder
    /// is missing, our own follow.
    pub(crate) fn variables(&self) -> Vec<(&'static str, OsString)> {
        let value = |name: &str| {
            let mut folders = Vec::from_iter(env::split_paths(self.search_paths.get(name)?));
            let own = env::var_os(name);
            if name == "PATH" || folders.iter().any(|it| it.is_absolute() && !it.exists()) {
                if name == JAVA_HOME {
                    return own;
                }
                let more = own.iter().flat_map(env::split_paths);
                folders.extend(Vec::from_iter(more.filter(|it| !folders.contains(it))));
            }
            env::join_paths(folders).ok()
        };
        SEARCH_PATHS
            .into_iter()
            .filter_map(|name| Some((name, value(name)?)))
            .collect()
    }

    /// A sentence on what a second run had that this one had not, the likeliest causes first.
    pub(crate) fn differences(&self, second: &Environment) -> Option<String> {
        let mut all = Vec::new();
        let sums = [self, second].map(Environment::sums_by_name);
        for (subject, [first, second]) in [
            ("the checksum of ", sums.each_ref()),
            ("", [&self.machine, &second.machine]),
        ] {
            for (name, old) in first {
                let new = second.get(name).filter(|&new| new != old);
                all.extend(new.map(|new| format!("{subject}{name} was {old}, and is {new}")));
            }
        }
        for (run, one, other) in [("first", &sums[0], &sums[1]), ("second", &sums[1], &sums[0])] {
            let alone = one.keys().filter(|name| !other.contains_key(*name));
            all.extend(alone.map(|name| format!("only the {run} has a checksum of {name}")));
        }
        let paths = SEARCH_PATHS.into_iter().filter(|_| !self.search_paths.is_empty());
        let paths = paths.filter(|&name| self.search_paths.get(name) != second.search_paths.get(name));
        all.extend(paths.map(|name| format!("{name} has other folders")));
        for (run, one, other) in [("first", self, second), ("second", second, self)] {
            let both = one.other_variables.iter().zip(&other.other_variables);
            let alone = both.flat_map(|(one, other)| one.difference(other));
            all.extend(alone.map(|name| format!("only the {run} has the variable {name}")));
        }
        let more = all.split_off(all.len().min(NAMED_MAX)).len();
        all.extend((more > 0).then(|| format!("and {more} more, which {FILE} of each run shows")));
        (!all.is_empty()).then(|| format!("What differs: {}", printable(&all.join("; "))))
    }

    /// A library may lie in another folder, and be the same.
    fn sums_by_name(&self) -> BTreeMap<String, String> {
        let mut sums = BTreeMap::<_, BTreeSet<_>>::new();
        for (path, sum) in &self.crc32 {
            sums.entry(file_name(path))
                .or_default()
                .insert(format!("{sum:08x}"));
        }
        let joined =
            |(name, sums): (&str, _)| (name.to_owned(), Vec::<String>::from_iter(sums).join(" and "));
        sums.into_iter().map(joined).collect()
    }
}

fn file_name(path: &str) -> &str {
    path.rsplit('/').next().unwrap_or(path)
}

/// What nodes see of the machine as it is.
fn machine(partita: &Path) -> BTreeMap<String, String> {
    let read = |path| fs::read_to_string(path).unwrap_or_default();
    let processors = read("/proc/cpuinfo");
    let model = processors
        .lines()
        .find_map(|line| line.strip_prefix("model name")?.split_once(": "));
    let limits = |name| procfs::limits(std::process::id().cast_signed(), name).unwrap_or_default();
    let size = fs::metadata(partita).map_or(0, |it| it.len());
    let facts = [
        (
            "Partita",
            format!("{} of {size} bytes", env!("CARGO_PKG_VERSION")),
        ),
        ("the kernel", read("/proc/sys/kernel/osrelease").trim().to_owned()),
        ("the processor", model.unwrap_or_default().1.to_owned()),
        ("the limit of the stack", limits("Max stack size").0.to_string()),
        (
            "the hard limit of open files",
            limits("Max open files").1.to_string(),
        ),
    ];
    facts.map(|(name, text)| (name.to_owned(), text)).into()
}
