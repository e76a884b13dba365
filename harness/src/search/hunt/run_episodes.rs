//! Runs the episodes of a hunt, several at a time.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Context, anyhow};
use partita_checker::Verdict;
use partita_history::{FaultOutcome, FaultPhase};
use partita_reports::Run;
use partita_targets::RecordedMessage;

use super::capacity::Capacity;
use super::coverage::observe;
use super::saved_state::{Corpus, EpisodeResult, Schedule, StoredViolation};
use super::{Hunt, busy_machine, offered};
use crate::nights::night::merge::target_version;
use crate::os::{files, jobs};
use crate::plan::{Plan, RunRequest, failpoints};
use crate::run::cluster::padding_trial;
use crate::run::directory;
use crate::run::finish::message_diagram;
use crate::run::subprocess::{self, Outcome};
use crate::verdict::{CheckKind, EndReason};

/// The hunt gives up after this many broken episodes in a row.
const BROKEN_MAX: usize = 3;
/// How often a waiting job checks whether the other episodes have ended.
const POLL_EVERY: Duration = Duration::from_millis(100);
/// The number of the episode that looks for common bugs.
const FIRST: u64 = 0;
/// How often an episode is tried again whose cluster did not recover in time.
const LATE_TRIES: usize = 3;

/// A violation.
pub(crate) struct Finding {
    /// The number of its episode, from 1.
    pub(crate) episode: u64,
    /// The seconds since the hunt was started or resumed.
    pub(crate) seconds: f64,
    pub(crate) outcome: Outcome,
    pub(crate) plan: Plan,
}

/// How an episode ended, for progress output.
pub(crate) enum Episode<'a> {
    /// It finished: its schedule, and the number of new observations.
    Ended(&'a Schedule, usize),
    /// The cluster did not recover in time, and did when the same was tried again.
    Late(&'a Outcome),
    /// It has ended with the verdict *unknown*.
    Unjudged(&'a Outcome),
    /// The system refused its padded values, in this way.
    SmallValuesOnly(&'a str),
    /// It ended with a harness failure.
    Broke(&'a anyhow::Error),
}

/// How to search.
pub(crate) struct Search<'a> {
    /// No episode begins after this time.
    pub(crate) time: Duration,
    /// How long a late recovery may be tried again.
    pub(crate) repeat_time: Duration,
    /// How many clusters run at a time.
    pub(crate) jobs: usize,
    /// Whether the user has interrupted the hunt.
    pub(crate) is_over: &'a (dyn Fn() -> bool + Sync),
    /// Called after every episode.
    pub(crate) on_episode: &'a (dyn Fn(&Corpus, Episode<'_>) + Sync),
}

/// An episode's number, its schedule, and its plan.
type Planned = (u64, Schedule, Plan);

/// An episode's outcome, the name of its run directory, and its result.
type Finished = (Outcome, String, EpisodeResult);

/// An episode without a verdict.
struct Broken {
    error: anyhow::Error,
    /// None if its process has crashed, hung or refused the plan.
    outcome: Option<Box<Outcome>>,
}

impl<E: Into<anyhow::Error>> From<E> for Broken {
    fn from(error: E) -> Broken {
        let error = error.into();
        Broken { error, outcome: None }
    }
}

/// The state that all jobs share.
struct Shared<'a> {
    hunt: &'a mut Hunt,
    began: Instant,
    /// How long the hunt had taken before, in seconds.
    before: f64,
    /// The number of the next episode.
    number: u64,
    /// The number of broken episodes since the last finished one.
    broken: usize,
    /// The error of the last of these.
    last_error: Option<anyhow::Error>,
    /// Whether any episode has finished.
    has_ended_any: bool,
    /// The number of running episodes.
    running: usize,
    /// How often the first episode broke, and whether it is to be retried.
    first_broke: usize,
    is_first_due: bool,
    /// Why the search is over.
    result: Option<anyhow::Result<Finding>>,
}

impl Search<'_> {
    /// Runs episodes until one finds a violation, or until the time is over.
    ///
    /// # Errors
    /// When episodes keep breaking, or all did, or the corpus can't be written.
    pub(crate) fn run(&self, hunt: &mut Hunt) -> anyhow::Result<Option<Finding>> {
        let runs = hunt.dir.runs();
        let shared = Mutex::new(Shared {
            began: Instant::now(),
            before: hunt.dir.corpus.seconds,
            number: hunt.dir.corpus.begun(),
            broken: 0,
            last_error: None,
            has_ended_any: false,
            running: 0,
            first_broke: 0,
            is_first_due: false,
            result: None,
            hunt,
        });
        let episodes = std::iter::from_fn(|| self.next_episode(&shared));
        jobs::map(self.jobs, episodes, |planned| {
            self.run_episode(planned, &shared, &runs)
        });
        let shared = shared.into_inner().unwrap_or_else(PoisonError::into_inner);
        let tidied = shared.hunt.dir.save_and_clean();
        let is_broken = shared.broken >= BROKEN_MAX || !shared.has_ended_any;
        match (shared.result, shared.last_error) {
            (Some(result), _) => result.map(Some),
            (None, Some(error)) if is_broken && !(self.is_over)() => Err(error),
            (None, _) => tidied.map(|()| None),
        }
    }

    /// Plans the next episode, or returns `None` if the search is over.
    fn next_episode(&self, shared: &Mutex<Shared<'_>>) -> Option<anyhow::Result<Planned>> {
        loop {
            let mut now = locked(shared);
            if now.result.is_some() || now.began.elapsed() >= self.time || (self.is_over)() {
                return None;
            }
            if now.broken < BROKEN_MAX {
                return Some(now.next());
            }
            // A failed start is quick, so an episode that is still running may yet show that the target works.
            if now.running == 0 {
                return None;
            }
            drop(now);
            thread::sleep(POLL_EVERY);
        }
    }

    /// Runs an episode, and records what came of it. Nothing is locked while a cluster runs.
    fn run_episode(&self, planned: anyhow::Result<Planned>, shared: &Mutex<Shared<'_>>, runs: &Path) {
        // After Ctrl-C, the episodes have had a signal already.
        let is_found = || matches!(locked(shared).result, Some(Ok(_))) && !(self.is_over)();
        let recorded = planned.and_then(|(number, schedule, plan)| {
            let ended = episode(&plan, runs, &is_found);
            let is_cancelled = is_found();
            let mut now = locked(shared);
            now.running -= 1;
            match ended {
                Ok(ended) => now.record(schedule, plan, ended, self.on_episode),
                Err(broken) => {
                    let facts = broken.outcome.as_ref().map(|outcome| &outcome.facts);
                    let refusal = facts.and_then(|facts| facts.get(padding_trial::REFUSED));
                    match refusal.filter(|_| schedule.value_size.is_some()) {
                        Some(refusal) => now.keep_values_small(refusal, self.on_episode),
                        // An episode that is cancelled while it starts has no result, but is not broken.
                        None if is_cancelled => now.cut_short(),
                        None => now.broke(number, &plan, broken, self.on_episode),
                    }
                    .map(|()| None)
                }
            }
        });
        let result = match recorded {
            Ok(None) => return,
            // On a busy machine, a correct cluster may need longer to recover.
            Ok(Some(finding))
                if finding.outcome.is_only_late()
                    && !finding.plan.has_virtual_servers()
                    && (!finding.plan.placement.is_local() || busy_machine::may_be_to_blame())
                    && !self.fails_again(&finding.plan, runs, &is_found) =>
            {
                // Then the tries were cut short, and say nothing.
                if is_found() {
                    return;
                }
                let now = &mut *locked(shared);
                now.hunt.undecided += 1;
                (self.on_episode)(&now.hunt.dir.corpus, Episode::Late(&finding.outcome));
                return;
            }
            Ok(Some(finding)) => Ok(finding),
            Err(error) => Err(error),
        };
        let mut now = locked(shared);
        // A violation takes precedence over the errors of other episodes.
        if !matches!(now.result, Some(Ok(_))) {
            now.result = Some(result);
        }
    }

    /// Is there a violation again when the same is tried a few times?
    fn fails_again(&self, plan: &Plan, runs: &Path, is_cancelled: &dyn Fn() -> bool) -> bool {
        let began = Instant::now();
        let left = || self.repeat_time.saturating_sub(began.elapsed());
        let is_cancelled = || is_cancelled() || left().is_zero();
        (0..LATE_TRIES).any(|_| {
            let again = (!(self.is_over)() && !is_cancelled())
                .then(|| subprocess::run(plan, runs, &[], left(), &is_cancelled));
            again.is_some_and(|again| again.is_ok_and(|outcome| outcome.verdict == Verdict::Invalid))
        })
    }
}

impl Shared<'_> {
    /// Begins the next episode, and returns its number, too.
    fn next(&mut self) -> anyhow::Result<Planned> {
        let hunt = &mut *self.hunt;
        let number = match std::mem::take(&mut self.is_first_due) {
            true => FIRST,
            false => self.number,
        };
        let schedule = hunt.schedule(number);
        let plan = Plan::of(hunt.request(&schedule, number)).context("the hunt drew an invalid schedule")?;
        self.number += 1;
        self.running += 1;
        Ok((number, schedule, plan))
    }

    fn cut_short(&mut self) -> anyhow::Result<()> {
        let dir = &mut self.hunt.dir;
        dir.corpus.seconds = self.before + self.began.elapsed().as_secs_f64();
        dir.corpus.cut_short += 1;
        dir.save()
    }

    /// Records an episode whose padded values the system has refused, and pads no more.
    fn keep_values_small(
        &mut self,
        refusal: &str,
        on_episode: &dyn Fn(&Corpus, Episode<'_>),
    ) -> anyhow::Result<()> {
        self.hunt.space.value_size = None;
        self.hunt.refusal = Some(refusal.to_owned());
        self.cut_short()?;
        on_episode(&self.hunt.dir.corpus, Episode::SmallValuesOnly(refusal));
        Ok(())
    }

    /// Records a broken episode. Only the first episode is retried, and only once.
    fn broke(
        &mut self,
        number: u64,
        plan: &Plan,
        Broken { error, outcome }: Broken,
        on_episode: &dyn Fn(&Corpus, Episode<'_>),
    ) -> anyhow::Result<()> {
        self.broken += 1;
        let run = directory::find(&self.hunt.dir.runs(), plan);
        // Once clients have begun, or if an agent was lost, this episode may have had a violation.
        let has_begun = match outcome {
            Some(outcome) => outcome.facts.contains_key(partita_reports::TIME_ZERO),
            None => run.is_some(),
        };
        self.hunt.undecided += u64::from(has_begun || plan.placement.has_agents());
        if number == FIRST {
            self.first_broke += 1;
            self.is_first_due = self.first_broke == 1;
        }
        let dir = &mut self.hunt.dir;
        dir.corpus.seconds = self.before + self.began.elapsed().as_secs_f64();
        dir.corpus.broken += 1;
        dir.corpus.keep_unexplained(run, &format!("{error:#}"));
        on_episode(&dir.corpus, Episode::Broke(&error));
        self.last_error = Some(error);
        dir.save()
    }

    /// Records a finished episode, and returns its violation, if any.
    fn record(
        &mut self,
        schedule: Schedule,
        plan: Plan,
        (outcome, run, result): Finished,
        on_episode: &dyn Fn(&Corpus, Episode<'_>),
    ) -> anyhow::Result<Option<Finding>> {
        let seconds = self.began.elapsed().as_secs_f64();
        let dir = &mut self.hunt.dir;
        dir.corpus.seconds = self.before + seconds;
        (self.broken, self.last_error, self.has_ended_any) = (0, None, true);
        dir.ended.insert(run.clone());
        dir.corpus.target_version = target_version(&outcome.run_dir);
        if outcome.verdict == Verdict::Invalid {
            dir.corpus.episodes += 1;
            dir.corpus.found.push(StoredViolation {
                run,
                findings: outcome.findings(),
            });
            dir.save()?;
            return Ok(Some(Finding {
                episode: dir.corpus.episodes,
                seconds,
                plan: as_carried_out(plan, &outcome.run_dir)?,
                outcome,
            }));
        }
        if outcome.ended == EndReason::Interrupted {
            return self.cut_short().map(|()| None);
        }
        if outcome.verdict == Verdict::Unknown {
            self.hunt.undecided += 1;
            dir.corpus.keep_unexplained(Some(run.clone()), &outcome.reason);
        }
        // A visit counts only if its outcome was judged.
        let crash_points = outcome.run_dir.join(files::CRASH_POINTS);
        if outcome.verdict != Verdict::Unknown && crash_points.exists() {
            dir.corpus.crash_points.add(&files::read_json(&crash_points)?);
        }
        // A fault that misses is common in a hunt, but a check that can't be made leaves the episode without a result.
        let is_open = |check: &subprocess::Check| check.verdict == Verdict::NotExercised;
        let is_unchecked = !result.is_starved && outcome.checks.iter().any(is_open);
        dir.corpus.unchecked += u64::from(is_unchecked);
        let new = dir.corpus.record(schedule.clone(), &run, result);
        dir.save()?;
        on_episode(&dir.corpus, Episode::Ended(&schedule, new));
        if outcome.verdict == Verdict::Unknown || is_unchecked {
            on_episode(&dir.corpus, Episode::Unjudged(&outcome));
        }
        Ok(None)
    }
}

/// The plan with the calls at which its run has crashed nodes, or with the steps of the life that went wrong.
fn as_carried_out(plan: Plan, run: &Path) -> anyhow::Result<Plan> {
    if !plan.has_lives() && !plan.faults.iter().any(failpoints::searches) {
        return Ok(plan);
    }
    Plan::of(RunRequest {
        target: plan.target_as_named().into(),
        ..Plan::read(&run.join("plan.toml"))?.to_request()
    })
}

fn locked<'a, 'b>(shared: &'a Mutex<Shared<'b>>) -> MutexGuard<'a, Shared<'b>> {
    shared.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Runs an episode.
fn episode(plan: &Plan, runs: &Path, is_cancelled: &dyn Fn() -> bool) -> Result<Finished, Broken> {
    let corpus = runs.with_file_name(files::HUNT);
    let options = ["--keep-data", "--corpus", &corpus.to_string_lossy()];
    let outcome = subprocess::run(plan, runs, &options, Duration::MAX, is_cancelled)?;
    if outcome.verdict == Verdict::HarnessFailure {
        return Err(Broken {
            error: anyhow!("{}", outcome.reason),
            outcome: Some(Box::new(outcome)),
        });
    }
    let run = partita_reports::load(&outcome.run_dir)?;
    let messages = message_diagram::of_nodes(&outcome.run_dir, &run.summary.nodes)?;
    let result = EpisodeResult {
        called: offered::called(plan, &run.history, &outcome.run_dir),
        ..result(plan, &run, &messages)
    };
    // The nodes' data is large, and only needed to investigate a failure.
    if outcome.verdict < Verdict::Unknown {
        let _ = directory::remove_data(&outcome.run_dir);
    }
    Ok((outcome, run.summary.run, result))
}

/// Extracts an episode's result from its run.
fn result(plan: &Plan, run: &Run, messages: &[Vec<RecordedMessage>]) -> EpisodeResult {
    let injected = run.history.faults.iter().map(|event| &event.value);
    let took = injected
        .filter(|value| value.phase == FaultPhase::Injected && value.outcome == Some(FaultOutcome::Took));
    let in_lives = run.history.faults.iter();
    let in_lives =
        in_lives.filter(|event| plan.has_lives() && event.value.outcome == Some(FaultOutcome::Took));
    let seen = run.metrics.iter().filter_map(|metric| metric.role.clone());
    let mut roles: BTreeMap<String, u64> = seen.map(|role| (role, 0)).collect();
    for role in took.clone().flat_map(|value| value.roles.values()) {
        *roles.entry(role.clone()).or_default() += 1;
    }
    let answered = run.summary.tested.as_ref().map_or(1.0, |tested| {
        1.0 - tested.without_success_ms as f64 / tested.asked_ms.max(1) as f64
    });
    let is_starved = !plan.shortfalls(&run.history).is_empty();
    let checks = run.summary.checks.iter();
    let unmade = checks.filter(|check| check.verdict == Verdict::NotExercised && !is_starved);
    // The hunt as a whole says which values and functions it has not tried.
    let is_own =
        |subject: &str| ![CheckKind::Values, CheckKind::Functions].contains(&subject.to_owned().into());
    let gaps = run.summary.gaps().filter(|(subject, _)| is_own(subject));
    let gaps = gaps.chain(unmade.map(|check| (&*check.checker, &*check.reason)));
    EpisodeResult {
        observations: observe(run, messages),
        operations: run.summary.operations.values().map(|outcomes| outcomes.ok).sum(),
        is_starved,
        is_padded: plan.padding().is_some(),
        gaps: gaps
            .map(|(subject, what)| (subject.into(), what.into()))
            .collect(),
        answered: answered.clamp(0.0, 1.0),
        took: took.filter(|_| !plan.has_lives()).map(|value| value.id).collect(),
        roles,
        spent: super::spent::of(plan, &run.history.faults, &run.summary.phases),
        capacity: Capacity::of(plan, &run.history),
        lives: if plan.has_lives() {
            run.history.key_groups().len() as u64
        } else {
            0
        },
        took_in_lives: in_lives.map(|event| event.f.clone()).collect(),
        called: BTreeMap::new(),
    }
}
