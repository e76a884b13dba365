//! Runs many seeds of a host, and counts their findings. A [`job`] makes the runs, and [`examples`] stores a run of each.

mod examples;
mod job;

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::path::Path;
use std::sync::Mutex;
use std::sync::atomic::AtomicBool;
use std::time::{Duration, Instant};

use partita_checker::Verdict;
use partita_history::printable;
use partita_simulator::{CallOutcome, Difference, Phase, Scenario};
use partita_stored_run::CheckKind;

use self::examples::Examples;
use self::job::{Jobs, Tried};
use super::Hosted;
use super::claims::{self, Claim, Claims};
use super::reached::Reached;
use super::seed::Judged;
use super::tested::Tested;
use crate::os::jobs;
use crate::search::driver::{Driver, Tries, Turn};
use crate::search::tally::{Ending, Summary, Tally};
use crate::text::units::counted;
use crate::triage::{Case, are_known};

pub(crate) struct HostSearch<'a> {
    pub(crate) hosted: &'a Hosted,
    pub(crate) driver: Driver<'a>,
    /// Stored scenarios, which come before the seeds.
    pub(crate) scenarios: Vec<Scenario>,
    pub(crate) seeds: Range<u64>,
    /// For each new finding, and for all of them.
    pub(crate) shrink_time: Duration,
    pub(crate) all_shrink_time: Duration,
    /// Where the runs are kept, and the [tag](crate::run::directory::tag_of) in their names.
    pub(crate) runs: &'a Path,
    pub(crate) tag: Option<&'a str>,
    /// Called when a finding has got its run, or a smaller one. No seed begins meanwhile, and an error ends the search.
    pub(crate) on_finding: &'a (dyn Fn(&Totals) -> anyhow::Result<()> + Sync),
}

/// What has come of a search.
pub(crate) struct Searched {
    pub(crate) totals: Totals,
    pub(crate) tested: Tested,
    examples: Examples,
}

/// A seed in which the host did something else the second time.
pub(crate) struct Unrepeated {
    pub(crate) seed: u64,
    difference: Option<Difference>,
}

/// What the seeds have done and found.
#[derive(Default)]
pub(crate) struct Totals {
    pub(crate) tally: Tally,
    pub(crate) cases: Vec<Case>,
    /// The changes of the leader.
    pub(crate) elections: u64,
    pub(crate) operations: u64,
    /// The messages that have reached a node.
    pub(crate) deliveries: u64,
    pub(crate) virtual_us: u64,
    /// By name, those that took effect.
    pub(crate) faults: BTreeMap<String, u64>,
    /// The invariants that any seed could check, and those that any could not.
    pub(crate) checked: BTreeSet<&'static str>,
    unchecked: BTreeSet<&'static str>,
    reached: Reached,
    /// What each suppression has done, and the time of their tests.
    pub(crate) claims: Vec<Claim>,
    pub(crate) time_of_tests: Duration,
    /// For each stored scenario that went differently and has not led to its finding: what that is worth.
    pub(crate) shifted: Vec<String>,
    /// The first seed in which the host did something else the second time.
    pub(crate) unrepeated: Option<Unrepeated>,
    /// The first seed that can't be judged, and the first that did too little, each with its reason.
    unjudged: Option<String>,
    too_little: Option<String>,
    pub(crate) error: Option<String>,
    pub(crate) is_interrupted: bool,
}

impl HostSearch<'_> {
    /// Calls `progress` at least once a second. An error after the host has started ends the search, and is part of the result.
    ///
    /// # Errors
    /// When the host can't be started.
    pub(crate) fn run(&self, progress: &mut dyn FnMut(&Tally)) -> anyhow::Result<Searched> {
        let mut searched = Searched {
            totals: Totals {
                reached: Reached::begin(self.hosted)?,
                ..Totals::default()
            },
            tested: Tested::default(),
            examples: Examples::new(),
        };
        let jobs = Jobs {
            search: self,
            claims: Claims::default(),
            began: Instant::now(),
            is_fickle: AtomicBool::new(false),
            repeated: Mutex::default(),
        };
        let keep_to_processor = jobs::own_processors();
        let run = |first, turn: &Turn<'_>, tries: Tries<'_, _, _>| {
            // The host inherits that. Two processes that take turns are much faster on one processor.
            keep_to_processor(turn.job);
            jobs.work(first, &tries);
        };
        let mut take = |_, tried: anyhow::Result<Tried>| self.take(&mut searched, tried?);
        let count = (self.scenarios.len() as u64).saturating_add(self.seeds.end - self.seeds.start);
        let driven = self.driver.overlap_seeds(0..count, run, &mut take, progress);
        let totals = &mut searched.totals;
        totals.tally.wall = jobs.began.elapsed();
        (totals.claims, totals.time_of_tests) = jobs.claims.results(self.hosted);
        totals.error = driven.map_or_else(|error| Some(format!("{error:#}")), |it| it.1);
        totals.is_interrupted = (self.driver.is_interrupted)();
        Ok(searched)
    }

    /// A finding of a further run counts for the seed that has led to it.
    fn take(&self, searched: &mut Searched, tried: Tried) -> anyhow::Result<Ending> {
        let (totals, judged) = (&mut searched.totals, tried.judged);
        totals.unrepeated = totals.unrepeated.take().or(tried.unrepeated);
        totals.shifted.extend(tried.warning);
        searched.tested.add(&judged, self.hosted);
        let further = tried.further.iter().flat_map(|it| &it.0);
        let ending = totals.add(
            self.hosted,
            &judged,
            &Vec::from_iter(tried.cases.iter().chain(further).cloned()),
        );
        totals.tally.add(&ending);
        for case in &mut totals.cases {
            (case.tries.recent_hits, case.tries.recent_runs) = (case.count, totals.tally.finished);
        }
        let results = [(tried.cases, judged)]
            .into_iter()
            .chain(tried.further)
            .map(|(cases, judged)| {
                let error = judged.error.clone().map(anyhow::Error::msg);
                let kept = self.take_examples(searched, judged, cases);
                error.map_or(kept, Err)
            });
        Vec::from_iter(results)
            .into_iter()
            .collect::<anyhow::Result<()>>()?;
        Ok(ending)
    }
}

impl Totals {
    fn add(&mut self, hosted: &Hosted, judged: &Judged, cases: &[Case]) -> Ending {
        let (report, summary) = (&judged.run.recorded.report, &judged.summary);
        self.elections += report.counts.leaderships.saturating_sub(1);
        let succeeded = judged
            .run
            .calls
            .iter()
            .filter(|it| matches!(it.ended, Some((_, CallOutcome::Ok(_)))));
        self.operations += succeeded.count() as u64;
        self.deliveries += judged.run.deliveries;
        self.virtual_us += report.virtual_us;
        for record in judged.run.faults.iter().filter(|it| it.phase == Phase::Injected) {
            *self.faults.entry(record.fault.name().into()).or_default() += 1;
        }
        self.reached.add(judged);
        self.checked.extend(&judged.checked);
        self.unchecked.extend(&judged.unchecked);
        let told = |why: &str| format!("seed {}: {}", report.seed, printable(why));
        let has_known_doubts = judged.has_known_doubts(hosted);
        let mut unknown = summary.checks.iter().filter(|it| it.verdict == Verdict::Unknown);
        let open = unknown.find(|it| !has_known_doubts || CheckKind::of(it) != CheckKind::Consensus);
        let ending = match open {
            _ if !cases.is_empty() && !are_known(cases) => Ending::Violated,
            Some(check) => {
                self.unjudged.get_or_insert_with(|| told(&check.reason));
                Ending::Unjudged
            }
            None if !cases.is_empty() || has_known_doubts => Ending::Known,
            None if summary.verdict == Verdict::Valid => Ending::Passed,
            None => {
                self.too_little.get_or_insert_with(|| told(&summary.reason));
                Ending::TooLittle
            }
        };
        for case in cases {
            case.clone().add_to(&mut self.cases);
        }
        ending
    }

    /// What no seed has checked or tried, each as a clause.
    pub(crate) fn gaps(&self) -> Vec<String> {
        let listed = |names: Vec<&str>| (!names.is_empty()).then(|| format!("`{}`", names.join("`, `")));
        let unchecked = listed(self.unchecked.difference(&self.checked).copied().collect());
        let invariants = match self.checked.is_empty() && self.unchecked.is_empty() {
            true => Some("the invariants of consensus, since the host writes no trace".to_owned()),
            false => unchecked.map(|it| format!("{it}, whose events the trace lacks")),
        };
        (invariants
            .into_iter()
            .chain(self.reached.gaps())
            .chain(claims::gaps(&self.claims)))
        .collect()
    }

    /// What is odd about the host, and no violation.
    pub(crate) fn warnings(&self) -> Vec<String> {
        let of_repeats = self.unrepeated.as_ref().map(|Unrepeated { seed, difference }| {
            let quote = String::from_iter(difference.iter().map(|it| format!(": {}", printable(&it.to_string()))));
            format!("the host did something else when seed {seed} ran again in another process{quote}. So its failures may not repeat (docs/reference/hosts.md#repeating-a-seed)")
        });
        of_repeats
            .into_iter()
            .chain(self.reached.writes_at_rest())
            .collect()
    }

    pub(crate) fn summary(&self) -> Summary {
        let (count, seeds) = (self.tally.too_little, counted(self.tally.finished, "seed"));
        Summary {
            tally: self.tally,
            noun: "seed",
            aside: Some(format!(
                "{}, {}",
                counted(self.elections, "election"),
                counted(self.operations, "operation")
            )),
            first: self.unjudged.clone().filter(|_| self.tally.violated == 0),
            too_little: (self.too_little.as_ref())
                .map(|it| format!("{count} of {seeds} did too little for a pass, first {it}")),
            lack: match self.is_interrupted {
                true => Some("then the search was interrupted"),
                false => (self.tally.finished > 0 && self.operations == 0)
                    .then_some("no operation succeeded")
                    .or(self.reached.lack()),
            },
            error: self.error.clone(),
        }
    }
}
