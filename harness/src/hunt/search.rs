//! Runs the episodes of a hunt, several at a time.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Context, bail};
use partita_checker::Verdict;
use partita_history::{FaultOutcome, FaultPhase};
use partita_reports::Run;
use partita_targets::Carried;

use super::choice;
use super::corpus::{Corpus, Found, Lesson, Schedule};
use super::observations::observe;
use super::setting::Hunt;
use crate::child::{self, INTERRUPTED, Outcome};
use crate::plan::Plan;
use crate::run::{directory, messages};

/// After so many episodes in a row that broke, the next one will, too.
const BROKEN_MAX: usize = 3;
/// How often an episode is tried again whose cluster did not recover in time.
const LATE_TRIES: usize = 3;
/// Even where clients had hardly any answers, what an episode showed is worth something.
const ANSWERED_MIN: f64 = 0.1;

/// A violation.
pub(crate) struct Finding {
    /// The number of its episode, from 1.
    pub(crate) episode: u64,
    /// How long this hunt had gone on, in seconds.
    pub(crate) seconds: f64,
    pub(crate) outcome: Outcome,
    pub(crate) plan: Plan,
}

/// What is told of an episode.
pub(crate) enum Told<'a> {
    /// It came to an end: its schedule, and how much was new.
    Ended(&'a Schedule, usize),
    /// The cluster did not recover in time, and did when the same was tried again.
    Late(&'a Outcome),
    /// It broke.
    Broke(&'a anyhow::Error),
}

/// How to search.
pub(crate) struct Search<'a> {
    /// No episode begins after this time.
    pub(crate) time: Duration,
    /// How many clusters run at a time.
    pub(crate) jobs: usize,
    /// Whether somebody wants it to end.
    pub(crate) is_over: &'a (dyn Fn() -> bool + Sync),
    /// Hears of every episode.
    pub(crate) tell: &'a (dyn Fn(&Corpus, Told<'_>) + Sync),
}

/// What came of an episode: the name of its run directory, and what it teaches.
type Ended = (Outcome, String, Lesson);

/// What those who run episodes share.
struct Shared<'a> {
    hunt: &'a mut Hunt,
    began: Instant,
    /// How long the hunt had taken before, in seconds.
    before: f64,
    /// The number of the next episode.
    number: u64,
    /// How many episodes broke since one came to an end.
    broken: usize,
    /// Why the search is over.
    result: Option<anyhow::Result<Finding>>,
}

impl Search<'_> {
    /// Runs episodes until one finds a violation, or until the time is over.
    ///
    /// # Errors
    /// When episodes break again and again, or what was learned can't be stored.
    pub(crate) fn run(&self, hunt: &mut Hunt) -> anyhow::Result<Option<Finding>> {
        let runs = hunt.place.runs();
        let shared = Mutex::new(Shared {
            began: Instant::now(),
            before: hunt.place.corpus.seconds,
            number: hunt.place.corpus.begun(),
            broken: 0,
            result: None,
            hunt,
        });
        thread::scope(|scope| {
            for _ in 0..self.jobs {
                scope.spawn(|| self.episodes(&shared, &runs));
            }
        });
        let shared = shared.into_inner().unwrap_or_else(PoisonError::into_inner);
        shared.hunt.place.tidy()?;
        shared.result.transpose()
    }

    /// One episode after another. Nothing is locked while a cluster runs.
    fn episodes(&self, shared: &Mutex<Shared<'_>>, runs: &Path) {
        // After Ctrl-C, the episodes have had a signal already.
        let is_found = || matches!(locked(shared).result, Some(Ok(_))) && !(self.is_over)();
        loop {
            let mut now = locked(shared);
            if now.result.is_some() || now.began.elapsed() >= self.time || (self.is_over)() {
                return;
            }
            let planned = now.next();
            drop(now);
            let learned = planned.and_then(|(schedule, plan)| {
                let ended = episode(&plan, runs, &is_found);
                // Interrupted while it started, it has no result, and yet nothing is broken.
                if ended.is_err() && is_found() {
                    return Ok(None);
                }
                locked(shared).learn(schedule, plan, ended, self.tell)
            });
            let result = match learned {
                Ok(None) => continue,
                // On a busy machine, a correct cluster may need longer to recover.
                Ok(Some(finding))
                    if finding.outcome.is_only_late()
                        && !self.fails_again(&finding.plan, runs, &is_found) =>
                {
                    // Then the tries were cut short, and say nothing.
                    if is_found() {
                        return;
                    }
                    let now = &mut *locked(shared);
                    now.hunt.undecided += 1;
                    (self.tell)(&now.hunt.place.corpus, Told::Late(&finding.outcome));
                    continue;
                }
                Ok(Some(finding)) => Ok(finding),
                Err(error) => Err(error),
            };
            let mut now = locked(shared);
            // A violation says more than episodes that broke beside it.
            if !matches!(now.result, Some(Ok(_))) {
                now.result = Some(result);
            }
            return;
        }
    }

    /// Is there a violation again when the same is tried a few times?
    fn fails_again(&self, plan: &Plan, runs: &Path, is_needless: &dyn Fn() -> bool) -> bool {
        (0..LATE_TRIES).any(|_| {
            let again =
                (!(self.is_over)() && !is_needless()).then(|| child::run(plan, runs, &[], is_needless));
            again.is_some_and(|again| again.is_ok_and(|outcome| outcome.verdict == Verdict::Invalid))
        })
    }
}

impl Shared<'_> {
    /// The next episode.
    fn next(&mut self) -> anyhow::Result<(Schedule, Plan)> {
        let hunt = &mut *self.hunt;
        let schedule = choice::next(&hunt.place.corpus, &hunt.space, hunt.plan.seed, self.number);
        let plan = Plan::of(hunt.options(&schedule, self.number)).context("a schedule of the hunt's own")?;
        self.number += 1;
        Ok((schedule, plan))
    }

    /// Learns from an episode, and returns the violation that it found.
    fn learn(
        &mut self,
        schedule: Schedule,
        plan: Plan,
        ended: anyhow::Result<Ended>,
        tell: &dyn Fn(&Corpus, Told<'_>),
    ) -> anyhow::Result<Option<Finding>> {
        let seconds = self.began.elapsed().as_secs_f64();
        let place = &mut self.hunt.place;
        place.corpus.seconds = self.before + seconds;
        let (outcome, run, lesson) = match ended {
            Ok(ended) => ended,
            Err(error) => {
                self.broken += 1;
                // Another schedule is next.
                place.corpus.broken += 1;
                place.save()?;
                if self.broken == BROKEN_MAX || place.corpus.episodes == 0 {
                    return Err(error);
                }
                tell(&place.corpus, Told::Broke(&error));
                return Ok(None);
            }
        };
        self.broken = 0;
        place.ended.insert(run.clone());
        if outcome.verdict == Verdict::Invalid {
            place.corpus.episodes += 1;
            place.corpus.found.push(Found {
                run,
                findings: outcome.findings(),
            });
            place.save()?;
            return Ok(Some(Finding {
                episode: place.corpus.episodes,
                seconds,
                outcome,
                plan,
            }));
        }
        // One that was broken off shows less than it would have.
        if outcome.ended == INTERRUPTED {
            place.save()?;
            return Ok(None);
        }
        self.hunt.undecided += u64::from(outcome.verdict == Verdict::Unknown);
        let new = place.corpus.learn(schedule.clone(), &run, lesson);
        place.save()?;
        tell(&place.corpus, Told::Ended(&schedule, new));
        Ok(None)
    }
}

fn locked<'a, 'b>(shared: &'a Mutex<Shared<'b>>) -> MutexGuard<'a, Shared<'b>> {
    shared.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Runs an episode.
fn episode(plan: &Plan, runs: &Path, is_needless: &dyn Fn() -> bool) -> anyhow::Result<Ended> {
    let outcome = child::run(plan, runs, &["--keep-data"], is_needless)?;
    if outcome.verdict == Verdict::HarnessFailure {
        bail!("{}", outcome.reason);
    }
    let run = partita_reports::load(&outcome.run_dir)?;
    let messages = messages::of_nodes(&outcome.run_dir, &run.summary.nodes)?;
    let lesson = lesson(plan, &run, &messages);
    // It is large, and of use only to find out why something went wrong.
    if outcome.verdict != Verdict::Invalid {
        directory::remove_data(&outcome.run_dir)?;
    }
    Ok((outcome, run.summary.run, lesson))
}

/// What a run teaches.
fn lesson(plan: &Plan, run: &Run, messages: &[Vec<Carried>]) -> Lesson {
    let injected = run.history.faults.iter().map(|event| &event.value);
    let took = injected
        .filter(|value| value.phase == FaultPhase::Injected && value.outcome == Some(FaultOutcome::Took));
    let seen = run.metrics.iter().filter_map(|metric| metric.role.clone());
    let mut roles: BTreeMap<String, u64> = seen.map(|role| (role, 0)).collect();
    for role in took.clone().flat_map(|value| value.roles.values()) {
        *roles.entry(role.clone()).or_default() += 1;
    }
    let answered = run.summary.tested.as_ref().map_or(1.0, |tested| {
        1.0 - tested.without_success_ms as f64 / tested.asked_ms.max(1) as f64
    });
    Lesson {
        observations: observe(run, messages),
        operations: run.summary.operations.values().map(|outcomes| outcomes.ok).sum(),
        is_starved: !partita_workloads::shortfalls(plan.workload, &run.history).is_empty(),
        answered: answered.clamp(ANSWERED_MIN, 1.0),
        took: took.map(|value| value.id).collect(),
        roles,
    }
}
