//! A test of a matrix: what to run, and its result. A shard of a hunt has such a result too.

use std::collections::BTreeMap;
use std::path::PathBuf;

use partita_checker::Verdict;
use partita_stored_run::{FaultCount, Outcomes};
use serde::{Deserialize, Deserializer, Serialize};

use crate::triage::{Case, are_known, known};
use crate::verdict::rank;

/// What a test starts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Kind {
    /// A cluster of processes.
    Run,
    /// Many seeds in virtual time.
    Simulation,
}

/// What to run, and what it must find.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct MatrixTest {
    /// Its name, unique in the matrix.
    pub(crate) name: String,
    /// The name without the seed, which tests that differ only in the seed share.
    pub(crate) group: String,
    pub(crate) kind: Kind,
    /// The system under test.
    pub(crate) target: String,
    /// The arguments of `partita` for each try. Only canaries have several tries.
    #[serde(deserialize_with = "stored_tries")]
    pub(crate) tries: Vec<Vec<String>>,
    /// How long the load of a try lasts, in milliseconds.
    pub(crate) load_ms: u64,
    /// What must be found, if this test is a canary.
    pub(crate) canary: Option<Expected>,
}

/// What a canary must find.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Expected {
    /// The bug that is switched on.
    pub(crate) defect: String,
    /// In virtual time? Then the violation of any safety property counts.
    pub(crate) simulated: bool,
    /// For real runs: one of these anomalies must be found.
    pub(crate) findings: Vec<String>,
}

/// The result of a test.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct TestResult {
    /// The test's name.
    pub(crate) name: String,
    /// The worst verdict of all attempts; for a canary, whether it was caught.
    pub(crate) verdict: Verdict,
    /// Why, in a sentence.
    pub(crate) reason: String,
    /// Every attempt, in order: a later one never hides the failure of an earlier one.
    pub(crate) attempts: Vec<Attempt>,
    /// How long it took, in seconds.
    pub(crate) seconds: f64,
    /// Is a retry missing? True while one runs, and if it was interrupted.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) unfinished: bool,
}

/// One attempt at a test.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Attempt {
    pub(crate) verdict: Verdict,
    pub(crate) reason: String,
    /// The names of the violations.
    pub(crate) findings: Vec<String>,
    /// The command that repeats it.
    pub(crate) command: String,
    /// Its run directory, relative to that of the matrix run, if it was created.
    pub(crate) run: Option<PathBuf>,
    /// Operations per second that ended ok.
    pub(crate) ok_per_second: f64,
    /// Operations, by function.
    pub(crate) operations: BTreeMap<String, Outcomes>,
    /// Faults, by name.
    pub(crate) faults: BTreeMap<String, FaultCount>,
    /// The number of simulated seeds.
    pub(crate) seeds: u64,
    /// What shrinking has left of its violations.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(crate) cases: Vec<Case>,
    /// Whether a check has given up or is in doubt, beside its violations.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub(crate) unjudged: bool,
}

impl MatrixTest {
    /// Its target as its command line has it, which for a definition is a path.
    pub(crate) fn target_as_named(&self) -> &str {
        self.tries
            .first()
            .and_then(|words| words.get(1))
            .unwrap_or(&self.target)
    }

    /// The file with the suppressions of its target.
    pub(crate) fn suppressions(&self) -> PathBuf {
        known::file(self.target_as_named())
    }
}

impl Attempt {
    /// The first of those with the worst verdict.
    pub(crate) fn worst(all: &[Attempt]) -> Option<&Attempt> {
        all.iter()
            .rev()
            .max_by_key(|it| (rank(it.counts_as()), it.verdict))
    }

    /// What it means for its test: known violations don't fail that.
    pub(crate) fn counts_as(&self) -> Verdict {
        match are_known(&self.cases) {
            true if self.unjudged => Verdict::Unknown,
            true => Verdict::Valid,
            false => self.verdict,
        }
    }
}

impl TestResult {
    pub(crate) fn worst_attempt(&self) -> Option<&Attempt> {
        Attempt::worst(&self.attempts)
    }

    /// Its ok operations per second, rounded; none for a simulation.
    pub(crate) fn rate(&self) -> Option<String> {
        let rate = self.worst_attempt()?.ok_per_second;
        (rate > 0.0).then(|| format!("{rate:.0}"))
    }
}

/// Reads the tries of a stored test. Earlier releases had other names for two options of `simulate`.
fn stored_tries<'de, D: Deserializer<'de>>(stored: D) -> Result<Vec<Vec<String>>, D::Error> {
    let mut tries = Vec::<Vec<String>>::deserialize(stored)?;
    let is_simulation = |words: &&mut Vec<String>| words.first().is_some_and(|it| it == "simulate");
    for word in tries.iter_mut().filter(is_simulation).flatten() {
        for (old, new) in [("--clients", "--concurrency"), ("--time-limit", "--time-budget")] {
            if word.split('=').next() == Some(old) {
                word.replace_range(..old.len(), new);
            }
        }
    }
    Ok(tries)
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;

    #[test]
    fn a_stored_simulation_gets_the_present_names_of_its_options() {
        let loaded = |line: &str| {
            let mut stored = test("stored", None);
            stored.tries = vec![line.split(' ').map(str::to_owned).collect()];
            let json = serde_json::to_string(&stored).unwrap();
            serde_json::from_str::<MatrixTest>(&json).unwrap().tries[0].join(" ")
        };
        assert_eq!(
            loaded("simulate raft --clients 2 --time-limit=1m"),
            "simulate raft --concurrency 2 --time-budget=1m"
        );
        assert_eq!(loaded("run raft --time-limit 1m"), "run raft --time-limit 1m");
    }

    pub(crate) fn test(name: &str, canary: Option<&str>) -> MatrixTest {
        MatrixTest {
            name: name.into(),
            group: name.split(" seed").next().unwrap_or_default().into(),
            kind: Kind::Run,
            target: "raft".into(),
            tries: vec![vec!["run".into(), "raft".into()]],
            load_ms: 10_000,
            canary: canary.map(|defect| Expected {
                defect: defect.into(),
                simulated: false,
                findings: vec!["stale read".into()],
            }),
        }
    }

    pub(crate) fn attempt(verdict: Verdict, finding: &str) -> Attempt {
        Attempt {
            verdict,
            reason: format!("because {finding}"),
            findings: vec![finding.to_owned()],
            command: "partita run raft --seed 7".into(),
            run: Some("runs/a".into()),
            ok_per_second: 388.0,
            ..Attempt::default()
        }
    }
}
