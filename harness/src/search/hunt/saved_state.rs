//! The stored state of a hunt, `corpus.json`: its options, its counts and its coverage.

mod upgrade;

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use anyhow::{Context, ensure};
use partita_generator::hunt::random_schedule::EarlierRuns;
pub(crate) use partita_generator::hunt::search_space::Schedule;
use partita_generator::hunt::waste::{Effort, Spent, Waste};
use partita_nemesis::crash_points::CrashPoints;
use partita_stored_run::CheckKind;
use partita_stored_run::evidence::Tried;
use serde::{Deserialize, Serialize};

use self::upgrade::upgrade;
use super::capacity::Capacity;
use super::coverage::{Observation, ObservationKind};
use super::crash_point_coverage::{CrashPointCoverage, ErrorPointCoverage};
use super::reached::Reached;
use super::warnings::{Warnings, WorstOutages};
use crate::os::files;
use crate::results::nights::Night;
use crate::text::units::counted;
use crate::triage::Case;
use crate::triage::known::Suppression;

/// The version of `corpus.json`.
pub(crate) const FORMAT: u32 = 1;
/// The subject of the gap that counts weak passes.
pub(crate) const WEAK: &str = "weakly-tested";
/// How many runs are kept, with their run directories.
const KEPT_MAX: usize = 30;
/// How many unexplained failures are kept. A hunt with more has one cause for most of them.
const UNEXPLAINED_MAX: usize = 10;
/// A system with more observations has random words in its logs.
const OBSERVATIONS_MAX: usize = 20_000;

/// `corpus.json`.
#[derive(Debug, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct Corpus {
    /// The version of the format.
    pub(crate) format: u32,
    /// The command line of `partita run` that all runs have in common, the seed of the hunt included.
    pub(crate) command: Vec<String>,
    /// The options that the hunt varies, because the user did not set them.
    pub(crate) varied: BTreeSet<String>,
    /// The number of finished runs.
    #[serde(rename = "episodes")]
    pub(crate) runs: u64,
    /// The number of runs that ended with a harness failure.
    pub(crate) broken: u64,
    /// The number of runs in which too few operations succeeded to test anything.
    #[serde(default)]
    pub(crate) starved: u64,
    /// The number of other runs in which a check could not be made.
    #[serde(default)]
    pub(crate) unchecked: u64,
    /// The number of runs that were ended early: by Ctrl-C, by another one's violation, or because their values were refused.
    #[serde(default)]
    pub(crate) cut_short: u64,
    /// The number of finished runs with padded values.
    #[serde(default)]
    pub(crate) padded: u64,
    /// What finished runs have not checked, by subject.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub(crate) gaps: BTreeMap<String, GapCount>,
    /// The first runs that broke or could not be judged. Their directories are kept.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) unexplained: Vec<Unexplained>,
    /// What runs have pointed out that is no violation.
    #[serde(default)]
    pub(crate) warnings: Warnings,
    /// How many operations succeeded.
    #[serde(default)]
    pub(crate) operations: u64,
    /// How long the hunt took so far.
    pub(crate) seconds: f64,
    /// Every observation so far.
    pub(crate) observations: Vec<ObservationCount>,
    /// The counts for each fault and shape, such as `kill:leader`.
    pub(crate) faults: BTreeMap<String, FaultCounts>,
    /// The roles that nodes had, and how many nodes were hit by a fault while they had them.
    pub(crate) roles: BTreeMap<String, u64>,
    #[serde(default, skip_serializing_if = "CrashPoints::is_empty")]
    pub(crate) crash_points: CrashPoints,
    /// The faults under which each crash point is to be visited.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) crash_faults: Vec<String>,
    /// The fault under which each is to be visited as an error point.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) error_fault: Option<String>,
    /// How often each function that was called has ended ok.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub(crate) called: BTreeMap<String, u64>,
    /// The values that variables have had.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub(crate) drawn: BTreeSet<String>,
    /// The test cases of all runs.
    #[serde(rename = "lives", default)]
    pub(crate) test_cases: u64,
    /// The crash states and the flipped bits that runs without a violation have tried beside their test cases.
    #[serde(default)]
    pub(crate) crash_states: u64,
    #[serde(default)]
    pub(crate) flipped_bits: u64,
    #[serde(default, skip_serializing_if = "Capacity::is_unknown")]
    pub(crate) capacity: Capacity,
    /// From this the search learns what wastes time.
    #[serde(default)]
    pub(crate) effort: Effort,
    /// The latest runs that showed something new.
    pub(crate) kept: Vec<KeptRun>,
    /// The violations that were found, and the clusters that did not recover in time.
    pub(crate) found: Vec<StoredViolation>,
    /// The bugs that have shown.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) cases: Vec<Case>,
    /// The latest that have come to a result, the oldest first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) nights: Vec<Night>,
    /// The working directory in which `command` was given.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) checkout: Option<String>,
    #[serde(default)]
    pub(crate) manner: Manner,
    /// For a shard, which can't read them itself.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) known: Vec<Suppression>,
    /// The number of runs that were drawn and not run, because their workload would have shown one of these again.
    #[serde(default)]
    pub(crate) skipped: u64,
    /// The version of the target in the latest run, if it names one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) target_version: Option<String>,
    /// The variables whose values are secrets. An export may have nothing but this file to tell them by.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub(crate) secret_variables: BTreeSet<String>,
}

/// The options of `hunt` itself, as they were last given.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Manner {
    pub(crate) keep_going: bool,
    pub(crate) jobs: Option<u16>,
    pub(crate) shrink_time_ms: Option<u64>,
    pub(crate) time_budget_ms: Option<u64>,
    /// Whether `--time-limit` was given, which a short hunt then keeps.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) has_time_limit: bool,
}

/// A violation that was found.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct StoredViolation {
    /// The name of its run directory.
    pub(crate) run: String,
    /// What was found, by name.
    pub(crate) findings: Vec<String>,
}

/// In how many runs something was not checked, and what the last of them said.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct GapCount {
    #[serde(rename = "episodes")]
    pub(crate) runs: u64,
    pub(crate) what: String,
    /// Whether an earlier one said something else.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) varies: bool,
}

/// A run that has neither passed nor shown a violation.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Unexplained {
    /// The name of its run directory, if it got that far.
    pub(crate) run: Option<String>,
    pub(crate) reason: String,
}

/// An observation, and how rare it is.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ObservationCount {
    pub(crate) kind: ObservationKind,
    pub(crate) name: String,
    /// The number of the first run that showed it.
    pub(crate) first: u64,
    /// How many runs did.
    #[serde(rename = "episodes")]
    pub(crate) runs: u64,
}

/// In how many runs a fault was planned, took effect, and took effect while something new was seen.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct FaultCounts {
    pub(crate) planned: u64,
    pub(crate) took: u64,
    #[serde(rename = "paid")]
    pub(crate) found_new: u64,
}

/// A run that showed something new.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct KeptRun {
    /// Its number.
    #[serde(rename = "episode")]
    pub(crate) number: u64,
    /// The name of its run directory, while that is there.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) run: Option<String>,
    pub(crate) schedule: Schedule,
}

/// The result of a run.
#[derive(Clone, Debug, Default)]
pub(crate) struct RunResult {
    /// What to tell the user, if the hunt had no more time to wait for its cluster to recover.
    pub(crate) overdue: Option<String>,
    pub(crate) observations: BTreeSet<Observation>,
    /// How many operations succeeded, and whether that is too few for the workload.
    pub(crate) operations: u64,
    pub(crate) is_starved: bool,
    pub(crate) is_padded: bool,
    /// What it has not checked, by subject.
    pub(crate) gaps: BTreeMap<String, String>,
    /// The ids of the faults that took effect.
    pub(crate) took: BTreeSet<u64>,
    /// In test cases, their names instead.
    pub(crate) took_in_test_cases: BTreeSet<String>,
    pub(crate) test_cases: Tried,
    /// How often each function ended ok.
    pub(crate) called: BTreeMap<String, u64>,
    pub(crate) capacity: Capacity,
    pub(crate) spent: Spent,
    pub(crate) reached: Reached,
    /// Whether a fault struck while the versions were mixed.
    pub(crate) is_mixed: bool,
    pub(crate) outages: WorstOutages,
    pub(crate) warnings: Warnings,
    /// The share of the load in which the machine held up the nodes or the clients.
    pub(crate) held_up: f64,
    /// The roles that nodes had, and how many nodes were hit while they had them.
    pub(crate) roles: BTreeMap<String, u64>,
}

/// The name of a fault in a shape.
pub(crate) fn named(fault: &str, shape: &str) -> String {
    format!("{fault}:{shape}")
}

impl From<&Corpus> for EarlierRuns {
    fn from(corpus: &Corpus) -> EarlierRuns {
        let tried = corpus.faults.keys().filter_map(|name| name.split_once(':'));
        EarlierRuns {
            finished: corpus.runs,
            starved: corpus.starved,
            tried: tried.map(|(fault, shape)| (fault.into(), shape.into())).collect(),
            heaviest_load: None,
            hunt_ms: None,
            waste: Waste {
                breakpoints: corpus.gaps.contains_key(CheckKind::Breakpoints.name()),
                ..corpus.effort.waste()
            },
            election_ms: corpus.effort.election_ms(),
            has_visited_all: (
                corpus.crash_point_coverage().is_complete(),
                corpus.error_point_coverage().is_complete(),
            ),
        }
    }
}

impl Corpus {
    pub(crate) fn new(command: Vec<String>, varied: BTreeSet<String>) -> Corpus {
        Corpus {
            format: FORMAT,
            command,
            varied,
            ..Corpus::default()
        }
    }

    /// Reads a `corpus.json`.
    pub(crate) fn read(path: &Path) -> anyhow::Result<Corpus> {
        Corpus::parse(&files::read(path)?).with_context(|| format!("`{}`", path.display()))
    }

    /// Parses a `corpus.json` of this release or an earlier one.
    ///
    /// # Errors
    /// When it is malformed, or of another format.
    pub(crate) fn parse(text: &str) -> anyhow::Result<Corpus> {
        let stored: serde_json::Value = serde_json::from_str(text)?;
        let format = stored["format"].as_u64().context("is not the state of a hunt")?;
        ensure!(
            format == u64::from(FORMAT),
            "is of format {format}, and this program reads {FORMAT}"
        );
        let mut corpus = serde_json::from_str(text)?;
        upgrade(&mut corpus, &stored);
        Ok(corpus)
    }

    /// A line for the result of a hunt, if its test cases have had crash states.
    pub(crate) fn states_text(&self) -> String {
        let counts = [
            (self.crash_states, "crash state"),
            (self.flipped_bits, "flipped bit"),
        ];
        let counts = Vec::from_iter(counts.iter().filter(|it| it.0 > 0).map(|it| counted(it.0, it.1)));
        match counts.is_empty() {
            true => String::new(),
            false => format!(
                "  also tried: {}, a sample of those that the test cases allow\n",
                counts.join(" and ")
            ),
        }
    }

    /// The names of the run directories to keep.
    pub(crate) fn runs(&self) -> impl Iterator<Item = &str> {
        let found = self.found.iter().map(|found| found.run.as_str());
        self.kept
            .iter()
            .filter_map(|kept| kept.run.as_deref())
            .chain(found)
            .chain(self.warnings.runs().map(|it| it.1))
            .chain(self.unexplained.iter().filter_map(|it| it.run.as_deref()))
    }

    /// Keeps a run whose failure is not explained, unless there are enough.
    pub(crate) fn keep_unexplained(&mut self, run: Option<String>, reason: &str) {
        if self.unexplained.len() < UNEXPLAINED_MAX {
            let reason = reason.lines().next().unwrap_or_default().to_owned();
            self.unexplained.push(Unexplained { run, reason });
        }
    }

    /// Counts the values, functions and faults of a run, whatever its verdict. Returns the faults that took effect.
    pub(crate) fn note_use(&mut self, schedule: &Schedule, result: &RunResult) -> Vec<String> {
        self.padded += u64::from(result.is_padded);
        self.drawn
            .extend(schedule.variables.iter().chain(&result.test_cases.drawn).cloned());
        for (function, ok) in &result.called {
            *self.called.entry(function.clone()).or_default() += ok;
        }
        // Each counts once, however often it is in the schedule.
        let mut planned: BTreeMap<String, bool> = BTreeMap::new();
        for fault in &schedule.faults {
            *planned.entry(named(&fault.fault, &fault.shape)).or_default() |= result.took.contains(&fault.id)
                || result.took_in_test_cases.contains(&fault.fault)
                || result.test_cases.faults.contains(&fault.fault);
        }
        for (name, &took) in &planned {
            let tally = self.faults.entry(name.clone()).or_default();
            tally.planned += 1;
            tally.took += u64::from(took);
        }
        planned
            .into_iter()
            .filter_map(|(name, took)| took.then_some(name))
            .collect()
    }

    /// Counts what has succeeded in a run, and what it has not checked.
    pub(crate) fn note_work(&mut self, result: &RunResult) {
        for (subject, what) in &result.gaps {
            let gap = self.gaps.entry(subject.clone()).or_default();
            gap.varies |= gap.runs > 0 && gap.what != *what;
            (gap.runs, gap.what) = (gap.runs + 1, what.clone());
        }
        self.effort.add(result.spent.clone());
        self.operations += result.operations;
        self.test_cases += result.test_cases.test_cases;
    }

    /// Adds the result of a run without a violation. Returns the number of new observations.
    pub(crate) fn record(&mut self, schedule: Schedule, run: &str, result: RunResult) -> usize {
        let number = self.runs;
        self.runs += 1;
        self.starved += u64::from(result.is_starved);
        let took = self.note_use(&schedule, &result);
        self.note_work(&result);
        self.crash_states += result.test_cases.crash_states;
        self.flipped_bits += result.test_cases.flipped_bits;
        self.capacity.add(result.capacity);
        let mut unseen = result.observations;
        for known in &mut self.observations {
            let it = Observation {
                kind: known.kind,
                name: known.name.clone(),
            };
            known.runs += u64::from(unseen.remove(&it));
        }
        if self.observations.len() >= OBSERVATIONS_MAX {
            unseen.clear();
        }
        let new = unseen.len();
        let unseen = unseen
            .into_iter()
            .map(|Observation { kind, name }| ObservationCount {
                kind,
                name,
                first: number,
                runs: 1,
            });
        self.observations.extend(unseen);
        for (role, hit) in result.roles {
            *self.roles.entry(role).or_default() += hit;
        }
        for name in took.into_iter().filter(|_| new > 0) {
            self.faults.entry(name).or_default().found_new += 1;
        }
        if new > 0 {
            self.kept.push(KeptRun {
                number,
                run: Some(run.to_owned()),
                schedule,
            });
            self.kept.drain(..self.kept.len().saturating_sub(KEPT_MAX));
        }
        new
    }

    pub(crate) fn crash_point_coverage(&self) -> CrashPointCoverage {
        CrashPointCoverage::new(&self.crash_points, self.crash_faults.clone())
    }

    /// Without a fault that fails calls, none is known.
    pub(crate) fn error_point_coverage(&self) -> ErrorPointCoverage {
        let fault = self.error_fault.as_ref();
        fault.map_or_else(Default::default, |fault| {
            ErrorPointCoverage::new(&self.crash_points, fault)
        })
    }

    /// The number of runs that have ended, in whatever way.
    pub(crate) fn begun(&self) -> u64 {
        self.runs + self.broken + self.cut_short
    }

    /// How many observations of this kind there are.
    pub(crate) fn count(&self, kind: ObservationKind) -> usize {
        self.observations
            .iter()
            .filter(|known| known.kind == kind)
            .count()
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use partita_generator::faults::PlannedFault;

    use super::*;

    pub(crate) fn schedule(faults: &[(&str, &str)]) -> Schedule {
        let faults = (0..).zip(faults).map(|(id, (fault, shape))| PlannedFault {
            id,
            at_ms: 1_000 * (id + 1),
            for_ms: 500,
            fault: (*fault).into(),
            shape: (*shape).into(),
            required: false,
            when: None,
            seed: id,
            settings: Default::default(),
        });
        Schedule {
            strategy: None,
            nodes: 3,
            concurrency: 10,
            rate: 500.0,
            snapshot_entries: None,
            workload: None,
            time_limit_ms: None,
            value_size: None,
            variables: Vec::new(),
            operation_timeout_ms: None,
            guide: None,
            faults: faults.collect(),
        }
    }

    /// The result of a run in which these faults took effect.
    pub(crate) fn result(seen: &[&str], took: std::ops::Range<u64>) -> RunResult {
        let observations = seen.iter().map(|name| Observation {
            kind: ObservationKind::LogLine,
            name: (*name).into(),
        });
        RunResult {
            observations: observations.collect(),
            took: took.collect(),
            operations: 100,
            is_starved: false,
            roles: BTreeMap::from([("leader".into(), 1), ("follower".into(), 0)]),
            ..RunResult::default()
        }
    }

    pub(crate) fn corpus() -> Corpus {
        Corpus::new(vec!["run".into(), "raft".into()], BTreeSet::from(["rate".into()]))
    }

    #[test]
    fn only_what_is_new_is_kept() {
        let mut corpus = corpus();
        let kill = schedule(&[("kill", "leader"), ("kill", "leader"), ("pause", "one")]);
        assert_eq!(
            corpus.record(kill.clone(), "a", result(&["starts", "votes"], 1..2)),
            2
        );
        assert_eq!(corpus.record(kill.clone(), "b", result(&["starts"], 0..3)), 0);
        assert_eq!(corpus.record(kill, "c", result(&["starts", "splits"], 0..3)), 1);
        assert_eq!(corpus.runs().collect::<Vec<_>>(), ["a", "c"]);
        let tally = |planned, took, found_new| FaultCounts {
            planned,
            took,
            found_new,
        };
        assert_eq!(corpus.faults["kill:leader"], tally(3, 3, 2));
        assert_eq!(corpus.faults["pause:one"], tally(3, 2, 1));
        assert_eq!((corpus.roles["leader"], corpus.roles["follower"]), (3, 0));
    }

    #[test]
    fn a_long_hunt_keeps_only_so_much() {
        let mut corpus = corpus();
        for run in 0..KEPT_MAX + 5 {
            let seen = format!("line {run}");
            corpus.record(schedule(&[]), &run.to_string(), result(&[&seen], 0..0));
        }
        assert_eq!(corpus.kept.len(), KEPT_MAX);
        assert_eq!(
            (corpus.runs().count(), corpus.runs().next()),
            (KEPT_MAX, Some("5"))
        );
        assert_eq!(corpus.observations.len(), KEPT_MAX + 5);
    }

    #[test]
    fn what_is_stored_is_read_back() {
        let mut corpus = corpus();
        corpus.record(schedule(&[("kill", "leader")]), "a", result(&["starts"], 0..1));
        corpus.found.push(StoredViolation {
            run: "b".into(),
            findings: vec!["stale read".into()],
        });
        corpus.keep_unexplained(Some("c".into()), "n1 did not start");
        corpus.gaps.insert("replicas".into(), GapCount::default());
        assert_eq!(Vec::from_iter(corpus.runs()), ["a", "b", "c"]);
        let text = serde_json::to_string(&corpus).unwrap();
        assert_eq!(Corpus::parse(&text).unwrap(), corpus);
        let refused = |text: &str| Corpus::parse(text).unwrap_err().to_string();
        assert!(refused(&text.replace("\"format\":1", "\"format\":7")).contains("is of format 7"));
        assert!(refused(&text[..text.len() / 2]).contains("line 1"));
    }
}
