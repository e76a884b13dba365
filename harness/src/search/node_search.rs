//! Searches many seeds for one under which the user's own nodes fail in virtual time. Each seed is a run in a process of its own.

use std::collections::BTreeMap;
use std::fs;
use std::num::NonZeroUsize;
use std::ops::Range;
use std::path::Path;
use std::time::Duration;

use anyhow::{Context, ensure};
use partita_checker::Verdict;
use partita_history::printable;
use partita_stored_run::{CheckKind, RunFile};

use super::driver::{Driver, Turn};
use super::tally::{Ending, Summary, Tally};
use crate::os::files;
use crate::os::jobs::keep_to_processor;
use crate::plan::Plan;
use crate::run::job::{Job, Source};
use crate::run::subprocess::{self, FinishedRun};
use crate::text::units::counted;

pub(crate) struct NodeSearch<'a> {
    pub(crate) driver: Driver<'a>,
    pub(crate) seeds: Range<u64>,
    /// The plan of each seed.
    pub(crate) plan: &'a (dyn Fn(u64) -> anyhow::Result<Plan> + Sync),
    pub(crate) is_guided: bool,
    /// The folder of the run that is kept, and its name if that is not the usual one.
    pub(crate) runs: &'a Path,
    pub(crate) name: Option<&'a str>,
    /// Whether the first seed is kept if none fails.
    pub(crate) keeps_first: bool,
}

/// The result of a seed, and its plan with the faults as they were carried out.
pub(crate) struct Tried {
    pub(crate) outcome: FinishedRun,
    plan: String,
}

/// What the seeds have done and found.
#[derive(Default)]
pub(crate) struct Totals {
    pub(crate) tally: Tally,
    pub(crate) ok_operations: u64,
    pub(crate) faults: u64,
    pub(crate) virtual_ms: u64,
    /// The seeds that are invalid, and those that have the verdict unknown.
    pub(crate) found: BTreeMap<u64, Tried>,
    unknown: BTreeMap<u64, Tried>,
    first: Option<(u64, Tried)>,
    /// Why seeds did too little for a pass.
    shortfalls: Sayings,
    /// What runs have noticed about the nodes beside their verdicts, such as a panic.
    pub(crate) remarks: Sayings,
    /// One seed, as it went when it was run again for its report.
    pub(crate) kept: Option<(u64, FinishedRun)>,
    /// What has gone wrong after a violation.
    error: Option<String>,
}

/// Sentences about seeds, grouped by their letters, so that those count as one which differ only in numbers.
#[derive(Default)]
pub(crate) struct Sayings(BTreeMap<String, Said>);

/// How many seeds have a sentence, and the first of them with its wording.
struct Said {
    seeds: u64,
    seed: u64,
    text: String,
}

impl Sayings {
    fn add(&mut self, seed: u64, text: &str) {
        let letters = text.chars().filter(|it| it.is_alphabetic()).collect();
        let new = |seeds| Said {
            seeds,
            seed,
            text: text.to_owned(),
        };
        let said = self.0.entry(letters).or_insert_with(|| new(0));
        said.seeds += 1;
        if seed < said.seed {
            *said = new(said.seeds);
        }
    }

    pub(crate) fn commonest(&self) -> Option<String> {
        let Said { seeds, seed, text } = self.0.values().max_by_key(|said| said.seeds)?;
        let seeds = counted(*seeds, "seed");
        Some(format!("In {seeds}, such as seed {seed}: {}", printable(text)))
    }
}

impl NodeSearch<'_> {
    /// Calls `progress` at least once a second.
    ///
    /// # Errors
    /// When a run has no verdict, as for a node that can't run in virtual time, and no seed has had a violation.
    pub(crate) fn run(&self, progress: &mut dyn FnMut(&Tally)) -> anyhow::Result<Totals> {
        let scratch = fs::create_dir_all(self.runs)
            .and_then(|()| files::create_unique(self.runs, &format!("simulating-{}", std::process::id())))
            .with_context(|| format!("can't create a directory in `{}`", self.runs.display()))?;
        let mut totals = Totals::default();
        let run = |seed, turn: &Turn<'_>| {
            keep_to_processor(turn.job, NonZeroUsize::new(self.driver.jobs));
            self.try_seed(seed, &scratch)
                .with_context(|| format!("seed {seed}"))
        };
        let take = &mut |seed, tried: anyhow::Result<Tried>| match (self.driver.is_interrupted)() {
            // Ctrl-C reaches the runs too, which then say nothing about their seeds.
            true => Ok(Ending::CutShort),
            false => Ok(totals.add(seed, tried?)),
        };
        let tally = self.driver.each_seed(self.seeds.clone(), run, take, progress);
        let kept = tally.and_then(|driven| {
            (totals.tally, totals.error) = driven;
            match self.keep(&mut totals, &scratch) {
                Err(error) if !totals.found.is_empty() => {
                    totals
                        .error
                        .get_or_insert(format!("no run could be kept: {error:#}"));
                    Ok(())
                }
                kept => kept,
            }
        });
        let _ = partita_stored_run::remove_scratch(&scratch);
        kept.map(|()| totals)
    }

    fn try_seed(&self, seed: u64, scratch: &Path) -> anyhow::Result<Tried> {
        let plan = (self.plan)(seed)?;
        let job = Job {
            is_guided: self.is_guided,
            no_report: true,
            ..Job::default()
        };
        let outcome = subprocess::run(&plan, scratch, job, Duration::MAX, self.driver.is_interrupted)?;
        ensure!(outcome.verdict != Verdict::HarnessFailure, "{}", outcome.reason);
        let (run, plan) = (
            &outcome.run_dir,
            files::read(&RunFile::Plan.of(&outcome.run_dir))?,
        );
        partita_stored_run::remove(run).with_context(|| format!("can't remove `{}`", run.display()))?;
        Ok(Tried { outcome, plan })
    }

    /// Runs the first seed that has failed once more, from its plan, and keeps that run.
    fn keep(&self, totals: &mut Totals, scratch: &Path) -> anyhow::Result<()> {
        if !self.driver.keeps_going {
            totals.found = totals.found.pop_first().into_iter().collect();
        }
        let first = totals.first.as_ref().map(|(seed, tried)| (seed, tried));
        let failed = totals
            .found
            .first_key_value()
            .or(totals.unknown.first_key_value());
        let Some((&seed, tried)) = failed.or(first.filter(|_| self.keeps_first)) else {
            return Ok(());
        };
        let file = RunFile::Plan.of(scratch);
        files::save(&file, &tried.plan)?;
        let job = Job {
            source: Source::PlanFile(file),
            name: self.name.map(str::to_owned),
            ..Job::default()
        };
        let timeout = subprocess::run_timeout(&(self.plan)(seed)?).saturating_mul(2);
        totals.kept = Some((seed, subprocess::run_job(&job, timeout, self.runs, &|| false)?));
        Ok(())
    }
}

impl Totals {
    fn add(&mut self, seed: u64, tried: Tried) -> Ending {
        let outcome = &tried.outcome;
        self.ok_operations += outcome.operations.values().map(|count| count.ok).sum::<u64>();
        self.faults += outcome.faults.values().map(|count| count.took).sum::<u64>();
        self.virtual_ms += outcome.duration_ms;
        if outcome.verdict == Verdict::NotExercised {
            self.shortfalls.add(seed, &outcome.reason);
        }
        let exits = outcome
            .checks
            .iter()
            .filter(|it| CheckKind::of(it) == CheckKind::Processes && it.verdict == Verdict::Invalid);
        let remarks = exits.map(|it| &it.reason).chain(outcome.facts.remark.as_ref());
        for remark in remarks.filter(|remark| !outcome.reason.contains(*remark)) {
            self.remarks.add(seed, remark);
        }
        let ending = match outcome.verdict {
            Verdict::Invalid => Ending::Violated,
            Verdict::Unknown => Ending::Unjudged,
            Verdict::Valid => Ending::Passed,
            _ => Ending::TooLittle,
        };
        match ending {
            Ending::Violated => drop(self.found.insert(seed, tried)),
            Ending::Unjudged => drop(self.unknown.insert(seed, tried)),
            _ if self.first.as_ref().is_none_or(|(first, _)| seed < *first) => {
                self.first = Some((seed, tried))
            }
            _ => {}
        }
        ending
    }

    pub(crate) fn summary(&self) -> Summary {
        let first = self.found.first_key_value().or(self.unknown.first_key_value());
        let (count, seeds) = (self.tally.too_little, counted(self.tally.finished, "seed"));
        let why = self.shortfalls.commonest();
        Summary {
            tally: self.tally,
            noun: "seed",
            first: first.map(|(seed, tried)| format!("seed {seed}: {}", printable(&tried.outcome.reason))),
            too_little: why.map(|why| format!("{count} of {seeds} did too little for a pass. {why}")),
            error: self.error.clone(),
            ..Summary::default()
        }
    }
}
