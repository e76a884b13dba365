//! Plans the runs of a hunt, and records what comes of them.

mod findings;
mod under_way;
mod waiting;

use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::Context;
use partita_checker::Verdict;
use partita_generator::hunt::strategy_schedule::Charge;

pub(crate) use self::under_way::Activity;
use partita_stored_run::EndReason;

use self::under_way::UnderWay;
use self::waiting::Waiting;
use super::Hunt;
use super::budget::Budget;
use super::one_run::{self, Broken, Finished};
use super::replays::Replays;
use super::room::Room;
use super::saved_state::{Corpus, Schedule, StoredViolation};
use super::steering::{Steering, with_aimed_crashes, without_trigger};
use crate::os::files;
use crate::plan::{Plan, variables};
use crate::reproduce::confirmation::{Confirmation, InHunt, failed_start};
use crate::results::shards::target_version;
use crate::run::directory;
use crate::run::subprocess::FinishedRun;
use crate::search::driver::{Driver, Search, Turn};
use crate::search::tally::Ending;
use crate::triage::trigger::{Need, with_milder};
use crate::triage::{Case, Shrank};

/// The number of the run that looks for common bugs.
const FIRST: u64 = 0;
/// In place of a number, for the plan of an earlier finding.
const REPLAY: u64 = u64::MAX;
/// After so many skipped runs the next one runs, since there may be no other workload.
const SKIPPED_MAX: usize = 10;
/// A target that has only crashed so far gets so many more starts than one that fails in another way.
const MORE_STARTS: usize = 17;

/// A violation.
pub(crate) struct Finding {
    /// The number of its run, from 1.
    pub(crate) number: u64,
    /// The seconds since the hunt was started or resumed.
    pub(crate) seconds: f64,
    pub(crate) outcome: FinishedRun,
    pub(crate) plan: Plan,
    /// Its first violation that is not known, as this run has shown it.
    pub(crate) case: Case,
    /// Whether it was shrunk already.
    pub(crate) is_sorted: bool,
}

/// How a run ended, for progress output.
pub(crate) enum RunEnd<'a> {
    /// The run finished: its schedule, its verdict in the hunt, and the number of new observations.
    Ended(&'a Schedule, Verdict, usize),
    /// The run has shown this case, and whether that will be shrunk.
    Violated(&'a Case, bool),
    Shrunk(&'a Case),
    /// The cluster did not recover in time, which is no violation for this reason.
    Late(&'a str),
    /// The run has ended with the verdict *unknown*.
    Unjudged(&'a FinishedRun),
    /// The system refused its padded values, in this way.
    SmallValuesOnly(&'a str),
    /// The run ended with a harness failure.
    Broke(&'a anyhow::Error),
}

/// How runs are run.
pub(crate) struct Runs<'a> {
    /// How many run at a time. `None` for as many as the machine has room for.
    pub(crate) jobs: Option<usize>,
    pub(crate) budget: Budget,
    pub(crate) is_interrupted: &'a (dyn Fn() -> bool + Sync),
    pub(crate) on_run: &'a (dyn Fn(&Corpus, RunEnd<'_>) + Sync),
    /// Called whenever a run or a shrinking begins or ends.
    pub(crate) on_activity: &'a (dyn Fn(Activity) + Sync),
    /// Called whenever the state was to be stored.
    pub(crate) on_save: &'a (dyn Fn(&Hunt) + Sync),
}

struct Planned {
    number: u64,
    schedule: Schedule,
    plan: Plan,
    /// None if it is of no strategy.
    charge: Option<Charge>,
    /// The positions of the earlier findings of which it is a try.
    replayed: Vec<usize>,
}

impl Planned {
    /// Takes over the faults that a guide has drawn in this run.
    fn adopt_guided(&mut self, run: &Path) -> anyhow::Result<()> {
        if self.schedule.guide.take().is_some() {
            self.plan = Plan::of_run(run, self.plan.target_as_named())?;
            self.schedule.faults.clone_from(&self.plan.faults);
        }
        Ok(())
    }
}

struct Ran {
    ended: Result<Finished, Broken>,
    /// The run's real time, without the repeats.
    took: Duration,
    /// Why its violation does not count, after the repeats.
    unconfirmed: Option<String>,
    /// Whether another run had ended the hunt by then.
    is_outdated: bool,
}

/// A hunt that is under way.
struct Hunting<'a> {
    hunt: &'a mut Hunt,
    how: &'a Runs<'a>,
    steering: Steering,
    /// When the search began. The budget also pays for the control, but that must not keep the first runs from running.
    began: Instant,
    /// How long the hunt had taken before, in seconds.
    before: f64,
    /// The number of the next run.
    number: u64,
    /// How often the first run broke, and whether it is to run again: for that reason, or on a program that may have changed.
    first_broke: usize,
    is_first_due: bool,
    found: Option<Finding>,
    replays: Replays,
    /// How many runs were drawn since the hunt was started or resumed.
    drawn: usize,
    under_way: UnderWay,
    room: Option<Room>,
    unshrunk: findings::Unshrunk,
    /// Whether a cluster has started since the hunt was started or resumed, and the runs that have crashed at their start until then.
    has_started: bool,
    crashed: Vec<(Planned, FinishedRun)>,
}

impl Runs<'_> {
    /// Makes runs until the hunt is over. Returns the first violation that is not known.
    ///
    /// # Errors
    /// When there is none, and runs keep breaking, or all did, or the corpus can't be written.
    pub(crate) fn run(&self, hunt: &mut Hunt) -> anyhow::Result<Option<Finding>> {
        let runs = hunt.dir.runs();
        let mut hunting = Hunting {
            how: self,
            steering: Steering::default(),
            began: Instant::now(),
            before: hunt.session.work_before.seconds,
            number: hunt.dir.corpus.begun() + hunt.dir.corpus.skipped,
            first_broke: 0,
            is_first_due: hunt.dir.is_carried_over && !hunt.plan.is_sql(),
            found: None,
            replays: hunt.replays(),
            drawn: 0,
            under_way: UnderWay::default(),
            room: self.jobs.is_none().then(|| Room::new(runs.clone())),
            unshrunk: Default::default(),
            has_started: false,
            crashed: Vec::new(),
            hunt,
        };
        let run = |(id, mut planned, waiting): (u64, Planned, Waiting), turn: &Turn<'_>| {
            let (began, is_guided) = (Instant::now(), planned.schedule.guide.is_some());
            let ended = one_run::run(
                &planned.plan,
                is_guided,
                waiting.hunt_ends,
                &runs,
                turn.is_outdated,
            )
            .and_then(|it| Ok(planned.adopt_guided(&it.0.run_dir).map(|()| it)?));
            let took = began.elapsed();
            let is_over = || (turn.is_outdated)() || (self.is_interrupted)();
            let invalid = ended.as_ref().ok().filter(|it| it.0.verdict == Verdict::Invalid);
            let unconfirmed = invalid.and_then(|(outcome, ..)| {
                let confirmation = Confirmation {
                    run: &outcome.run_dir,
                    plan: &planned.plan,
                    departures: None,
                    suppressions: &waiting.settled,
                    time_in_hunt: Some(waiting.for_repeats(&self.budget)),
                    is_cancelled: &is_over,
                };
                // If no doubt can be stored, the violation stands.
                let confirmed = confirmation.make_later(|it| it.in_hunt == InHunt::Each, |_| {});
                let now = confirmed.ok()?.summary;
                (now.verdict != Verdict::Invalid)
                    .then(|| format!("{}. To try again: {}", now.reason, outcome.command))
            });
            (
                id,
                planned,
                Ran {
                    ended,
                    took,
                    unconfirmed,
                    is_outdated: (turn.is_outdated)(),
                },
            )
        };
        // The search watches the time itself, since replays must not take all of it.
        let driven = Driver {
            time: None,
            jobs: self
                .jobs
                .unwrap_or(super::room::MOST_PER_CORE * crate::os::jobs::cores()),
            keeps_going: self.budget.keeps_going,
            is_interrupted: self.is_interrupted,
        }
        .run(&mut hunting, run, &mut |_| {});
        hunting.leave_unshrunk();
        let Hunting { hunt, found, .. } = hunting;
        let saved = hunt.dir.save();
        hunt.session.error = match driven.and_then(|(_, error)| saved.map(|()| error)) {
            Ok(error) => error,
            Err(error) if hunt.dir.corpus.cases.iter().any(Case::fails) => Some(format!("{error:#}")),
            Err(error) => return Err(error),
        };
        Ok(found)
    }
}

impl Search for Hunting<'_> {
    /// With the id that it has while it is under way.
    type Try = (u64, Planned, Waiting);
    type Outcome = (u64, Planned, Ran);

    fn next(&mut self) -> anyhow::Result<Option<Self::Try>> {
        let budget = self.how.budget;
        let is_late = match self.hunt.session.tally.finished {
            0 => self.began.elapsed() >= budget.total,
            _ => budget.left().is_zero(),
        };
        if is_late && (self.drawn > 0 || budget.total.is_zero()) {
            return Ok(None);
        }
        let planned = match self.replay() {
            Some(planned) => Some(planned),
            None => self.draw()?,
        };
        Ok(planned.map(|it| (self.begin(&it), it, self.waiting())))
    }

    /// Runs that run would disturb the shrinking, and their own findings would wait for it.
    fn admits(&mut self, running: usize) -> bool {
        self.room.as_mut().is_none_or(|it| it.admits(running)) && self.unshrunk.is_empty()
    }

    /// One start is enough to make findings of these crashes, and a bug of the first election may spare few.
    fn patience(&self) -> usize {
        self.crashed.len().min(MORE_STARTS)
    }

    fn take(&mut self, (id, planned, ran): (u64, Planned, Ran)) -> anyhow::Result<Ending> {
        self.end(id, &planned, &ran);
        let outcome = (ran.ended.as_ref()).map_or_else(|it| it.outcome.as_deref(), |it| Some(&it.0));
        if outcome.is_some_and(|it| failed_start::has_started(&it.run_dir)) {
            self.count_earlier_crashes()?;
        }
        if !ran.is_outdated {
            let has_served = ran.ended.as_ref().is_ok_and(|it| it.2.operations > 0);
            self.hunt
                .dir
                .corpus
                .effort
                .add_values(&planned.schedule.variables, has_served);
        }
        let ending = match ran.ended {
            Ok(finished) => {
                self.count_try(&planned, &finished)?;
                let (outcome, run, result) = finished;
                self.hunt.session.load_ms += planned.plan.time_limit_ms;
                self.hunt.session.reached.add(result.reached.clone());
                self.hunt.session.mixed_runs += u64::from(result.is_mixed);
                self.hunt.session.outages.add(&result.outages);
                let dir = &mut self.hunt.dir;
                dir.corpus.warnings.add(&result.warnings);
                if let Some(why) = &result.overdue {
                    dir.corpus.keep_unexplained(Some(run.clone()), why);
                } else if outcome.verdict < Verdict::Unknown {
                    dir.release(&outcome.run_dir);
                }
                dir.corpus.target_version = target_version(&outcome.run_dir);
                match (outcome.verdict, ran.unconfirmed) {
                    (_, Some(reason)) => {
                        dir.corpus.note_use(&planned.schedule, &result);
                        self.late(&outcome, run, &reason, ran.is_outdated)
                    }
                    (Verdict::Invalid, _) => self.violated(planned, (outcome, run, result))?,
                    _ if outcome.end_reason() == EndReason::Interrupted => self.cut_short(),
                    _ => self.ended(planned, (outcome, run, result))?,
                }
            }
            Err(broken) => {
                let run = broken.outcome.as_ref().map(|outcome| &outcome.run_dir);
                let refusal = run.and_then(|it| partita_stored_run::open(it).ok()?.evidence.refused_values);
                match refusal.filter(|_| planned.schedule.value_size.is_some()) {
                    Some(refusal) => self.keep_values_small(&refusal),
                    // A run that is cancelled while it starts has no result, but is not broken.
                    None if ran.is_outdated => {
                        let is_empty =
                            |it: &Path| !failed_start::is_crash(it) && !failed_start::has_started(it);
                        if let Some(run) = run.filter(|it| is_empty(it)) {
                            self.hunt.dir.release(run);
                        }
                        self.cut_short()
                    }
                    None => self.failed(planned, broken)?,
                }
            }
        };
        self.hunt.session.tally.add(&ending);
        self.save()?;
        self.show();
        if self.under_way.is_empty() {
            self.shrink_all()?;
            self.show();
        }
        Ok(match ending {
            _ if self.found.is_some() && !self.how.budget.keeps_going => Ending::Violated,
            // Shrinking may yet show that it is known.
            Ending::Violated => Ending::Known,
            ending => ending,
        })
    }
}

impl Hunting<'_> {
    /// The next plan of an earlier finding. They get at most half of the budget.
    fn replay(&mut self) -> Option<Planned> {
        let (budget, strategies) = (self.how.budget, &self.hunt.dir.corpus.effort.strategies);
        let is_first = self.hunt.session.tally.finished == 0;
        let fits =
            |it: &Plan| is_first || strategies.expected_ms("", it.time_limit_ms) <= budget.for_run_ms();
        let has_time = self.began.elapsed() < budget.total / 2;
        let (plan, replayed) = self
            .replays
            .next(&self.hunt.dir.corpus.cases, |it| has_time && fits(it))?;
        Some(Planned {
            number: REPLAY,
            schedule: super::replays::schedule(&plan),
            plan,
            charge: None,
            replayed,
        })
    }

    /// `None` if no run would end near the budget.
    fn draw(&mut self) -> anyhow::Result<Option<Planned>> {
        let budget = self.how.budget;
        // A hunt must have a result, however short its budget is.
        let may_overrun = self.hunt.session.tally.finished == 0;
        // A strategy that once took longer than the whole budget would otherwise be passed over in every later night.
        // In a night that was carried over, it comes after the run that looks for common bugs.
        let ignores_budget = self.drawn <= usize::from(self.hunt.dir.is_carried_over);
        self.drawn += 1;
        let mut skipped = 0;
        loop {
            let number = if self.is_first_due { FIRST } else { self.number };
            if self.hunt.plan.is_sql() {
                let (schedule, plan) = self.hunt.sql_run(number, budget.left(), budget.keeps_going)?;
                (self.is_first_due, self.number) = (false, self.number + 1);
                return Ok(Some(Planned {
                    number,
                    schedule,
                    plan,
                    charge: None,
                    replayed: Vec::new(),
                }));
            }
            let left_ms = if ignores_budget {
                u64::MAX
            } else {
                budget.for_run_ms()
            };
            let fitting = self.hunt.schedule(number, left_ms, budget.total);
            let Some((schedule, charge)) = fitting
                .or_else(|| may_overrun.then(|| self.hunt.schedule(number, u64::MAX, budget.total))?)
            else {
                return Ok(None);
            };
            (self.is_first_due, self.number) = (false, self.number + 1);
            let plan = Plan::of(self.hunt.request(&schedule, number))
                .context("the hunt drew an invalid schedule")?;
            let mut planned = Planned {
                number,
                schedule,
                plan,
                charge: Some(charge),
                replayed: Vec::new(),
            };
            let may_skip = skipped < SKIPPED_MAX && self.hunt.dir.corpus.varied.contains("workload");
            if self.steer(&mut planned, may_skip) {
                return Ok(Some(planned));
            }
            skipped += 1;
            self.hunt.dir.corpus.effort.strategies.settle(charge, None);
            self.hunt.dir.corpus.skipped += 1;
        }
    }

    fn save(&mut self) -> anyhow::Result<()> {
        self.note_time();
        let saved = self.hunt.dir.save();
        (self.how.on_save)(self.hunt);
        saved
    }

    fn note_time(&mut self) {
        self.hunt.dir.corpus.seconds = self.before + self.how.budget.began.elapsed().as_secs_f64();
    }

    fn tell(&mut self, run: RunEnd<'_>) {
        self.note_time();
        (self.how.on_run)(&self.hunt.dir.corpus, run);
    }

    /// Takes out of a run what earlier violations need. Returns whether it is worth running.
    fn steer(
        &mut self,
        Planned {
            number,
            schedule,
            plan,
            ..
        }: &mut Planned,
        may_skip: bool,
    ) -> bool {
        let (common, corpus) = (&self.hunt.plan, &self.hunt.dir.corpus);
        let rng = &mut partita_generator::random(common.seed, &format!("steering {number}"));
        let (steered, is_futile) = self.steering.steer(plan.clone(), common, &corpus.cases, rng);
        if is_futile && may_skip {
            return false;
        }
        let mut steered = without_trigger(steered, common, (&self.hunt.suppressions, *number), rng);
        let suppressed = self.hunt.suppressions.iter().flat_map(|it| it.triggers());
        if suppressed
            .chain(
                corpus
                    .cases
                    .iter()
                    .filter(|it| it.has_run() && it.shrank == Shrank::Fully)
                    .map(|it| &it.trigger),
            )
            .flatten()
            .any(Need::is_failpoint)
        {
            steered = with_aimed_crashes(steered);
        }
        let lost = &with_milder(&plan.widest_trigger()) - &with_milder(&steered.widest_trigger());
        // The hunt must not count as tried what it has taken out.
        schedule
            .variables
            .retain(|it| !lost.contains(&Need::Variable(it.clone())));
        for gained in steered.variables.iter().filter(|it| !plan.variables.contains(it)) {
            let name = variables::split(gained).0;
            schedule.variables.retain(|it| variables::split(it).0 != name);
            schedule.variables.push(gained.clone());
        }
        schedule
            .faults
            .retain(|it| !lost.contains(&Need::Fault(it.fault.clone())));
        if !steered.faults.is_empty() {
            schedule.faults.clone_from(&steered.faults);
        }
        if steered.workload.name() != plan.workload.name() {
            schedule.workload = Some(steered.workload.name().into());
        }
        for need in lost.into_iter().filter(|it| !it.is_failpoint()) {
            *self.hunt.session.avoided.entry(need).or_default() += 1;
        }
        *plan = steered;
        true
    }

    fn cut_short(&mut self) -> Ending {
        self.hunt.dir.corpus.cut_short += 1;
        Ending::CutShort
    }

    /// Records a run whose padded values the system has refused, and pads no more.
    fn keep_values_small(&mut self, refusal: &str) -> Ending {
        self.hunt.space.value_size = None;
        self.hunt.refusal = Some(refusal.to_owned());
        let ending = self.cut_short();
        self.tell(RunEnd::SmallValuesOnly(refusal));
        ending
    }

    /// Records a broken run. Only the first run is retried, and only once.
    fn broke(&mut self, Planned { number, plan, .. }: &Planned, Broken { error, outcome }: Broken) -> Ending {
        let run = directory::find(&self.hunt.dir.runs(), plan);
        // Once clients have begun, or if an agent was lost, this run may have had a violation.
        let has_begun = match outcome {
            Some(outcome) => failed_start::has_started(&outcome.run_dir),
            None => run.is_some(),
        };
        self.hunt.session.broke_late += u64::from(has_begun || plan.placement.has_agents());
        if *number == FIRST {
            self.first_broke += 1;
            self.is_first_due = self.first_broke == 1;
        }
        let corpus = &mut self.hunt.dir.corpus;
        corpus.broken += 1;
        corpus.keep_unexplained(run, &format!("{error:#}"));
        self.tell(RunEnd::Broke(&error));
        Ending::Broke(error)
    }

    fn keep_failed(&mut self, outcome: &FinishedRun, run: String) {
        let (corpus, findings) = (&mut self.hunt.dir.corpus, outcome.findings());
        corpus.runs += 1;
        corpus.found.push(StoredViolation { run, findings });
    }

    fn late(&mut self, outcome: &FinishedRun, run: String, reason: &str, is_outdated: bool) -> Ending {
        self.hunt.dir.corpus.keep_unexplained(Some(run.clone()), reason);
        self.keep_failed(outcome, run);
        // Otherwise its repeats were cut short, and say nothing.
        if !is_outdated {
            self.tell(RunEnd::Late(reason));
        }
        Ending::Unjudged
    }

    fn count_visits(&mut self, outcome: &FinishedRun) -> anyhow::Result<()> {
        let file = outcome.run_dir.join(files::CRASH_POINTS);
        if file.exists() {
            self.hunt.dir.corpus.crash_points.add(&files::read_json(&file)?);
        }
        Ok(())
    }

    /// Records a run that has finished without a violation.
    fn ended(&mut self, planned: Planned, (outcome, run, result): Finished) -> anyhow::Result<Ending> {
        let is_open = |check| one_run::is_open(check, &planned.plan);
        let is_unchecked = !result.is_starved && outcome.checks.iter().any(is_open);
        let ending = if outcome.verdict == Verdict::Unknown {
            self.hunt
                .dir
                .corpus
                .keep_unexplained(Some(run.clone()), &outcome.reason);
            Ending::Unjudged
        } else {
            // A visit counts only if its outcome was judged.
            self.count_visits(&outcome)?;
            self.steering.passed(&planned.plan);
            if is_unchecked || result.is_starved {
                Ending::TooLittle
            } else {
                self.hunt.session.has_tested |= planned.number != REPLAY;
                Ending::Passed
            }
        };
        let corpus = &mut self.hunt.dir.corpus;
        corpus.unchecked += u64::from(is_unchecked);
        let new = corpus.record(planned.schedule.clone(), &run, result);
        let verdict = match ending {
            Ending::Passed => Verdict::Valid,
            Ending::TooLittle => Verdict::NotExercised,
            _ => Verdict::Unknown,
        };
        self.tell(RunEnd::Ended(&planned.schedule, verdict, new));
        if outcome.verdict == Verdict::Unknown || is_unchecked {
            self.tell(RunEnd::Unjudged(&outcome));
        }
        Ok(ending)
    }
}
