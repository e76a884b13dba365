//! Tests a fix. With other programs, one pass of the same plan proves nothing: any change of timing can make it miss the bug.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use partita_checker::Verdict;
use partita_history::FaultOutcome;
use partita_nemesis::event::Event;
use partita_nemesis::fault::Failpoint;
use serde::Serialize;

use super::shrink::{self, Tally};
use crate::os::{checkout, files};
use crate::plan::Plan;
use crate::run::cluster::program_fingerprints::sum;
use crate::run::finish::used_files::{self, UsedFiles};
use crate::run::observe::hits;
use crate::run::subprocess::FinishedRun;
use crate::run::virtual_time::environment::Environment;

/// How many seeds are tried unless the user says so, in real and in virtual time.
const SEEDS: [u64; 2] = [10, 20];
/// How many failures are enough for an answer.
const FAILURES_MAX: u64 = 2;

/// The programs and scripts of a run that now have other contents.
pub(super) fn changed_programs(run: &Path) -> BTreeSet<PathBuf> {
    let used: UsedFiles = files::read_json(&run.join(used_files::FILE)).unwrap_or_default();
    let mapped = Environment::of_run(run).ok().flatten().unwrap_or_default().crc32;
    let named = used
        .crc32
        .into_iter()
        .filter_map(|(path, old)| Some((path, old?)));
    let all = BTreeSet::from_iter(named.chain(mapped.into_iter().map(|(path, old)| (path.into(), old))));
    let origin = (partita_stored_run::open(run).ok()).and_then(|it| it.evidence.origin);
    let here = |(path, old): (PathBuf, u32)| {
        let found = (origin.as_ref()).and_then(|it| checkout::file(&path, Some(&it.checkout)));
        (found.unwrap_or(path), old)
    };
    let has_changed = |(path, old): &(PathBuf, u32)| {
        path.is_absolute() && path.is_file() && sum(path).is_ok_and(|new| new != *old)
    };
    all.into_iter()
        .map(here)
        .filter(has_changed)
        .map(|it| it.0)
        .collect()
}

/// What runs with many seeds have shown.
#[derive(Default, Serialize)]
pub(crate) struct Fix {
    /// Empty if only the run itself has shown that something is different.
    pub(crate) changed: BTreeSet<PathBuf>,
    /// The run whose plan was tried.
    pub(crate) plan_of: PathBuf,
    /// The events and failpoints for which its faults wait.
    pub(crate) moment: Vec<String>,
    /// The runs in which all of them came, and that were judged.
    pub(crate) reached: u64,
    pub(crate) failed: u64,
    /// How many runs of the old programs were made and failed, if shrinking has counted them.
    #[serde(skip)]
    pub(crate) before: Option<Tally>,
    #[serde(skip)]
    pinned: Vec<u64>,
}

impl Fix {
    pub(super) fn new(run: &Path, plan: &Plan, changed: BTreeSet<PathBuf>) -> Fix {
        let pinned = plan.faults.iter().filter_map(|it| {
            // Of the dozens of crashes in a search, some never come again.
            let failpoint = it
                .settings
                .text(Failpoint::SETTING)
                .filter(|_| plan.faults.len() <= shrink::FEW_FAULTS);
            Some((it.id, it.settings.text(Event::SETTING).or(failpoint)?.to_owned()))
        });
        let steps = plan.fault_steps().map(|it| it.settings.text(Failpoint::SETTING));
        let (pinned, moment) = pinned
            .chain((0..).zip(steps).filter_map(|(id, it)| Some((id, it?.to_owned()))))
            .unzip();
        Fix {
            changed,
            plan_of: run.to_owned(),
            moment,
            pinned,
            before: shrink::rate_of_other_seeds(run),
            ..Fix::default()
        }
    }

    pub(super) fn count(&mut self, run: &FinishedRun) {
        let faults = hits::faults(&run.run_dir);
        let took = |id: &u64| {
            faults
                .iter()
                .any(|it| it.value.id == *id && it.value.outcome == Some(FaultOutcome::Confirmed))
        };
        let is_judged = matches!(run.verdict, Verdict::Valid | Verdict::Invalid);
        self.reached += u64::from(is_judged && self.pinned.iter().all(took));
        self.failed += u64::from(run.verdict == Verdict::Invalid);
    }

    /// Whether so many runs are enough.
    pub(super) fn is_done(&self, plan: &Plan, runs: u64) -> bool {
        self.failed >= FAILURES_MAX || runs >= SEEDS[usize::from(plan.virtual_time)]
    }

    /// A seed that misses the moment says nothing against those that reach it.
    pub(crate) fn verdict(&self, worst: Verdict) -> Verdict {
        match worst {
            Verdict::Valid | Verdict::NotExercised if self.reached > 0 => Verdict::Valid,
            other => other.join(Verdict::NotExercised),
        }
    }
}
