//! A shard is the part of a matrix run or a hunt that one machine runs.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::path::Path;
use std::str::FromStr;

use partita_history::printable;
use serde::{Deserialize, Serialize};

/// More shards are surely a mistake.
pub(crate) const SHARDS_MAX: u64 = 10_000;

/// Shard `number` of `of`, from 1.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Shard {
    pub(crate) number: u64,
    pub(crate) of: u64,
}

/// Where Partita has started a shard.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Placement {
    pub(crate) shard: u64,
    /// The destination of ssh, or the last pod.
    pub(crate) host: String,
    /// Why it did not run to its end.
    pub(crate) failure: Option<String>,
}

/// One time that a shard was started.
pub(crate) struct Start<'a> {
    pub(crate) shard: u64,
    /// Whether it has ended, and all that it did is here.
    pub(crate) is_complete: bool,
    /// For each run that names a version: its target, the program that it was given if any, and that version.
    pub(crate) versions: Vec<(&'a str, Option<&'a str>, String)>,
}

/// What is known of the shards of a result as a whole.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Merged {
    /// The shards that were not there, or had not ended.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    missing_shards: Vec<u64>,
    /// Where Partita has started them, if it has.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(crate) placements: Vec<Placement>,
    /// The targets of which the shards had different versions.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    mixed_versions: Vec<ShardVersion>,
}

/// A version of a target, and the shards that ran it.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
struct ShardVersion {
    target: String,
    version: String,
    shards: BTreeSet<u64>,
}

impl Merged {
    /// Sums up the starts of `count` shards.
    pub(crate) fn of<'a>(
        count: u64,
        starts: impl Iterator<Item = Start<'a>>,
        placements: Vec<Placement>,
    ) -> Merged {
        let mut missing = BTreeSet::from_iter(1..=count);
        let mut programs: BTreeMap<_, BTreeMap<String, BTreeSet<u64>>> = BTreeMap::new();
        for start in starts {
            if start.is_complete {
                missing.remove(&start.shard);
            }
            for (target, program, version) in start.versions {
                let versions = programs.entry((target, program)).or_default();
                versions.entry(version).or_default().insert(start.shard);
            }
        }
        // Versions that the same shards ran differ by their tests, not by their machines.
        programs.retain(|_, versions| BTreeSet::from_iter(versions.values()).len() > 1);
        let mixed = programs.into_iter().flat_map(|((target, _), versions)| {
            versions.into_iter().map(|(version, shards)| ShardVersion {
                target: target.to_owned(),
                version,
                shards,
            })
        });
        Merged {
            missing_shards: missing.into_iter().collect(),
            placements,
            mixed_versions: mixed.collect(),
        }
    }

    /// Names the shards whose absence keeps the result from passing, if there are any.
    pub(crate) fn missing(&self) -> Option<String> {
        let shards = self.missing_shards.iter();
        let shards = Vec::from_iter(shards.map(|&it| Placement::with_failure(&self.placements, it)));
        (!shards.is_empty()).then(|| format!("missing or unfinished: shard {}", shards.join(", ")))
    }

    /// A warning for each target of which the shards had different versions.
    pub(crate) fn version_warnings(&self) -> impl Iterator<Item = String> {
        let version = |it: &ShardVersion| {
            let shards = Vec::from_iter(it.shards.iter().map(|&it| Placement::name(&self.placements, it)));
            format!("{} in shard {}", printable(&it.version), shards.join(", "))
        };
        let targets = self
            .mixed_versions
            .chunk_by(|one, other| one.target == other.target);
        targets.map(move |all| {
            let versions = Vec::from_iter(all.iter().map(version)).join("; ");
            format!("different versions of {}: {versions}", all[0].target)
        })
    }
}

/// The version of the target in this run directory, if it can be compared between machines.
pub(crate) fn target_version(run: &Path) -> Option<String> {
    let version = partita_stored_run::verdict(run).ok()?.facts.target_version?;
    // A definition that can't ask for the version has the path of its program there.
    (!Path::new(&version).is_absolute()).then_some(version)
}

impl Placement {
    /// `3 on lab1`; or `3`, if none of these is that shard's.
    fn name(all: &[Placement], shard: u64) -> String {
        let own = all.iter().find(|it| it.shard == shard);
        own.map_or(shard.to_string(), |own| format!("{shard} on {}", own.host))
    }

    /// The name of a shard, with the cause if it failed.
    pub(crate) fn with_failure(all: &[Placement], shard: u64) -> String {
        let name = Placement::name(all, shard);
        match all
            .iter()
            .find(|it| it.shard == shard)
            .and_then(|own| own.failure.as_ref())
        {
            Some(why) => format!("{name} ({})", printable(why)),
            None => name,
        }
    }
}

impl Shard {
    /// Parses `--shard`: `3/8`; or `auto` or `auto/8`, for which the environment has the number.
    pub(crate) fn from_option(text: &str) -> Result<Shard, String> {
        match text.strip_prefix("auto") {
            Some(count) => Shard::of_job(count, |name| std::env::var(name).ok()),
            None => text.parse(),
        }
    }

    /// The shard of this task of a job. `count` is empty, or `/8`.
    fn of_job(count: &str, variable: impl Fn(&str) -> Option<String>) -> Result<Shard, String> {
        let number = |name: &str| {
            let parse = |text: String| {
                text.parse::<u32>()
                    .map_err(|_| format!("{name} is `{text}`, and not a number"))
            };
            variable(name)
                .map(parse)
                .transpose()
                .map(|number| number.map(u64::from))
        };
        let (index, known) = if let Some(index) = number("JOB_COMPLETION_INDEX")? {
            (index + 1, None)
        } else if let Some(task) = number("SLURM_ARRAY_TASK_ID")? {
            let after_first = task.saturating_sub(number("SLURM_ARRAY_TASK_MIN")?.unwrap_or(0));
            let step = number("SLURM_ARRAY_TASK_STEP")?.unwrap_or(1).max(1);
            (after_first / step + 1, number("SLURM_ARRAY_TASK_COUNT")?)
        } else if let Some(index) = number("CI_NODE_INDEX")? {
            (index, number("CI_NODE_TOTAL")?)
        } else {
            return Err("none of JOB_COMPLETION_INDEX (Kubernetes), SLURM_ARRAY_TASK_ID (Slurm) and CI_NODE_INDEX (GitLab) \
                        is set: name the shard, as in 3/8"
                .to_owned());
        };
        let shard = match (count, known) {
            ("", None) => {
                return Err("the job does not say how many shards there are: write auto/8".to_owned());
            }
            ("", Some(known)) => format!("{index}/{known}"),
            // Slurm numbers a task that is submitted again as if it were the first.
            (count, Some(known)) if count != format!("/{known}") => {
                return Err(format!(
                    "the job has {known} tasks: name the shard, as in 3{count}"
                ));
            }
            (count, _) => format!("{index}{count}"),
        };
        shard
            .parse()
            .map_err(|why| format!("this task would be {shard}: {why}"))
    }
}

impl FromStr for Shard {
    type Err = String;

    fn from_str(text: &str) -> Result<Shard, String> {
        let parts = text.split_once('/');
        let numbers = parts.and_then(|(number, of)| Some((number.parse().ok()?, of.parse().ok()?)));
        match numbers {
            Some((number, of)) if (1..=of).contains(&number) => Ok(Shard { number, of }),
            _ => Err("expected a part such as 3/8".into()),
        }
    }
}

impl fmt::Display for Shard {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.number, self.of)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_job_says_which_shard_its_task_is() {
        let of = |count, variables: &str| {
            let value = |name: &str| {
                variables
                    .split(' ')
                    .find_map(|it| it.strip_prefix(&format!("{name}=")))
                    .map(str::to_owned)
            };
            Shard::of_job(count, value).map_or_else(|why| why, |shard| shard.to_string())
        };
        let slurm =
            "SLURM_ARRAY_TASK_ID=14 SLURM_ARRAY_TASK_MIN=10 SLURM_ARRAY_TASK_STEP=2 SLURM_ARRAY_TASK_COUNT=5";
        for (count, variables, expected) in [
            ("/4", "JOB_COMPLETION_INDEX=0", "1/4"),
            ("", slurm, "3/5"),
            ("/8", slurm, "the job has 5 tasks"),
            ("", "CI_NODE_INDEX=4 CI_NODE_TOTAL=4", "4/4"),
            ("", "JOB_COMPLETION_INDEX=0", "the job does not say how many"),
            ("/4", "JOB_COMPLETION_INDEX=4", "this task would be 5/4"),
            ("/4", "JOB_COMPLETION_INDEX=x", "JOB_COMPLETION_INDEX is `x`"),
            ("/4", "", "none of"),
        ] {
            assert!(
                of(count, variables).starts_with(expected),
                "{}",
                of(count, variables)
            );
        }
    }
}
