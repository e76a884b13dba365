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
use partita_targets::RecordedMessage;

use super::choice;
use super::corpus::{Corpus, Found, Lesson, Schedule};
use super::observations::observe;
use super::setting::Hunt;
use crate::child::{self, Outcome};
use crate::plan::Plan;
use crate::run::{directory, message_diagram};
use crate::verdict::EndReason;

/// After so many episodes in a row that broke, the next one will, too.
const BROKEN_MAX: usize = 3;
/// How often a job looks whether the episodes that it waits for have ended.
const LOOK_EVERY: Duration = Duration::from_millis(100);
/// The number of the episode that looks for common bugs.
const OPENING: u64 = 0;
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
    /// Why the last one broke, as long as none has come to an end since.
    last_error: Option<anyhow::Error>,
    /// Whether any has come to an end.
    has_ended_any: bool,
    /// How many episodes go on.
    running: usize,
    /// How often the opening broke, and whether it is to be tried again.
    opening_broke: usize,
    is_opening_due: bool,
    /// Why the search is over.
    result: Option<anyhow::Result<Finding>>,
}

impl Search<'_> {
    /// Runs episodes until one finds a violation, or until the time is over.
    ///
    /// # Errors
    /// When episodes break again and again, or all did, or what was learned can't be stored.
    pub(crate) fn run(&self, hunt: &mut Hunt) -> anyhow::Result<Option<Finding>> {
        let runs = hunt.place.runs();
        let shared = Mutex::new(Shared {
            began: Instant::now(),
            before: hunt.place.corpus.seconds,
            number: hunt.place.corpus.begun(),
            broken: 0,
            last_error: None,
            has_ended_any: false,
            running: 0,
            opening_broke: 0,
            is_opening_due: false,
            result: None,
            hunt,
        });
        thread::scope(|scope| {
            for _ in 0..self.jobs {
                scope.spawn(|| self.episodes(&shared, &runs));
            }
        });
        let shared = shared.into_inner().unwrap_or_else(PoisonError::into_inner);
        let tidied = shared.hunt.place.tidy();
        let is_broken = shared.broken >= BROKEN_MAX || !shared.has_ended_any;
        match (shared.result, shared.last_error) {
            (Some(result), _) => result.map(Some),
            (None, Some(error)) if is_broken && !(self.is_over)() => Err(error),
            (None, _) => tidied.map(|()| None),
        }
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
            // Starts fail sooner than episodes end, so one that goes on may yet show that the target works.
            if now.broken >= BROKEN_MAX {
                if now.running == 0 {
                    return;
                }
                drop(now);
                thread::sleep(LOOK_EVERY);
                continue;
            }
            let planned = now.next();
            drop(now);
            let learned = planned.and_then(|(number, schedule, plan)| {
                let ended = episode(&plan, runs, &is_found);
                let is_needless = is_found();
                let mut now = locked(shared);
                now.running -= 1;
                match ended {
                    Ok(ended) => now.learn(schedule, plan, ended, self.tell),
                    // Interrupted while it started, it has no result, and yet nothing is broken.
                    Err(_) if is_needless => Ok(None),
                    Err(error) => now.broke(number, error, self.tell).map(|()| None),
                }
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
    /// Begins the next episode, and returns its number, too.
    fn next(&mut self) -> anyhow::Result<(u64, Schedule, Plan)> {
        let hunt = &mut *self.hunt;
        let number = match std::mem::take(&mut self.is_opening_due) {
            true => OPENING,
            false => self.number,
        };
        let schedule = choice::next(&hunt.place.corpus, &hunt.space, hunt.plan.seed, number);
        let plan = Plan::of(hunt.options(&schedule, number)).context("a schedule of the hunt's own")?;
        self.number += 1;
        self.running += 1;
        Ok((number, schedule, plan))
    }

    /// Notes an episode that broke. Another schedule is next, except that the opening gets a second chance.
    fn broke(
        &mut self,
        number: u64,
        error: anyhow::Error,
        tell: &dyn Fn(&Corpus, Told<'_>),
    ) -> anyhow::Result<()> {
        self.broken += 1;
        if number == OPENING {
            self.opening_broke += 1;
            self.is_opening_due = self.opening_broke == 1;
        }
        let place = &mut self.hunt.place;
        place.corpus.seconds = self.before + self.began.elapsed().as_secs_f64();
        place.corpus.broken += 1;
        tell(&place.corpus, Told::Broke(&error));
        self.last_error = Some(error);
        place.save()
    }

    /// Learns from an episode, and returns the violation that it found.
    fn learn(
        &mut self,
        schedule: Schedule,
        plan: Plan,
        (outcome, run, lesson): Ended,
        tell: &dyn Fn(&Corpus, Told<'_>),
    ) -> anyhow::Result<Option<Finding>> {
        let seconds = self.began.elapsed().as_secs_f64();
        let place = &mut self.hunt.place;
        place.corpus.seconds = self.before + seconds;
        (self.broken, self.last_error, self.has_ended_any) = (0, None, true);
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
        if outcome.ended == EndReason::Interrupted {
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
    let messages = message_diagram::of_nodes(&outcome.run_dir, &run.summary.nodes)?;
    let lesson = lesson(plan, &run, &messages);
    // It is large, and of use only to find out why something went wrong. What stays only takes room.
    if outcome.verdict != Verdict::Invalid {
        let _ = directory::remove_data(&outcome.run_dir);
    }
    Ok((outcome, run.summary.run, lesson))
}

/// What a run teaches.
fn lesson(plan: &Plan, run: &Run, messages: &[Vec<RecordedMessage>]) -> Lesson {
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
