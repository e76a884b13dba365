//! Decides which test case comes next, and which crash states of it are tried.
//!
//! A *drawn* test case has its faults only between calls. Its recording gives crash states, and *variants*: the same steps with a crash or
//! a failed call at one of its calls to the disk, and some more steps after that. Variants give crash states too. A state that fails
//! is a *suspect*, and is tried as a test case before all else.
//!
//! A variant aims well, but repeats a test case for one failed call. So half of the time goes to *dense* test cases, in which one call after
//! another fails at whichever crash point has had few visits.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Duration;

use partita_generator::{Random, random};
use partita_history::OpEvent;
use partita_nemesis::crash_points::{Place, RecordedDisk};
use partita_nemesis::disk::{Recording, Replay};
use partita_stored_run::evidence::Tried;
use partita_workloads::ordered_map::inventory::Inventory;
use rand::RngExt;
use tokio::time::Instant;

use super::crash_states::{Failure, Reader};
use super::faults;
use super::moments::{CrashState, During, Lived, Moment};
use super::pace::{Pace, time_for_states};
use super::ranking::{Way, rank};
use super::test_case::{TestCase, Trouble};
use super::variants::{self, Variant};
use crate::plan::{FaultStep, Plan, TestCaseStep};

/// Crash states get so many times as long as the test cases take. Where calls fail they get less, since each failed call needs
/// a test case of its own.
const STATES_TIMES: [f64; 2] = [6.0, 0.7];
/// However slow the store is, it is started on so many states of each test case.
const STATES_MIN: usize = 2;
/// Further variants of a test case begin only within this part of the time limit.
const PART_OF_RUN: u32 = 3;
/// How many losses are drawn at one moment for a crash that can leave any part of what was not synced.
const LOSSES: usize = 8;
/// How often the steps of a suspect are tried, before its state is taken as it is.
const REPEATS: u32 = 2;

/// A crash state on which the store has failed.
struct Suspect {
    fault: String,
    failure: Failure,
    place: Place,
    state: CrashState,
    /// The steps that lead to the same state if the store makes the same calls again.
    steps: Vec<TestCaseStep>,
    events: Vec<OpEvent>,
    inventory: Inventory,
    repeats: u32,
    /// How the store has ended, if it has.
    exit: Option<String>,
}

pub(super) struct Search<'a> {
    plan: &'a Plan,
    /// The plan with the options of the last drawn test case.
    pub(super) own: Plan,
    /// `None` if test cases are not recorded. Their faults then wait for any crash point.
    disk: Option<RecordedDisk<'a>>,
    /// The quickest that has not misled yet.
    place: Place,
    rng: Random,
    pace: Pace,
    /// How many steps the last drawn test case had, and when it began.
    drawn: Option<(usize, u64)>,
    /// Whether that test case was dense, and by how many nanoseconds such test cases are ahead of the others.
    is_dense: bool,
    dense_lead: i64,
    /// The part of their time that crash states have not had yet. A short test case runs out of them.
    owed_to_states: Duration,
    variants: VecDeque<Variant>,
    /// The last test case, if it was one.
    variant: Option<Variant>,
    suspect: Option<Suspect>,
    fingerprints: BTreeSet<u64>,
    pub(super) tried: Tried,
}

impl<'a> Search<'a> {
    pub(super) fn new(test_case: &TestCase<'a>) -> Search<'a> {
        let plan = test_case.run.plan;
        let disk = test_case
            .live
            .faults
            .cluster
            .recorded_disk()
            .filter(|_| plan.draws_steps());
        Search {
            plan,
            own: plan.clone(),
            disk,
            place: match plan.target.facts().recovers && plan.records_restarts() {
                true => Place::Beside,
                false => Place::InMemory,
            },
            rng: random(plan.seed, "crash states"),
            // The variants of a long test case are long, too.
            pace: Pace::new(plan.time_limit_ms / if disk.is_some() { 2 } else { 1 }),
            drawn: None,
            is_dense: false,
            // A slow store has time for few test cases, so either kind may be the first.
            dense_lead: random(plan.seed, "first life").random_range(-1..=0),
            owed_to_states: Duration::ZERO,
            variants: VecDeque::new(),
            variant: None,
            suspect: None,
            fingerprints: BTreeSet::new(),
            tried: Tried::default(),
        }
    }

    /// Whether a test case must follow even if the time is up: that of a suspect, or the first with a failed call.
    pub(super) fn owes_a_test_case(&self) -> bool {
        let is_first = |it: &Variant| it.fails_a_call && !self.tried.faults.contains(it.fault);
        self.suspect.is_some() || self.variants.front().is_some_and(is_first)
    }

    fn part_of_run(&self) -> Duration {
        Duration::from_millis(self.plan.time_limit_ms) / PART_OF_RUN
    }

    /// Carries out the next test case.
    pub(super) async fn live(&mut self, test_case: &mut TestCase<'a>) -> anyhow::Result<Option<Trouble>> {
        let spent = test_case.spent();
        test_case.begin(self.plan.draws_steps() && !self.owes_a_test_case());
        if let Some(suspect) = &mut self.suspect {
            suspect.repeats += 1;
            if suspect.repeats <= REPEATS {
                return test_case.start_and_live(None, suspect.steps.clone()).await;
            }
            test_case.inventory = suspect.inventory.clone();
            let trouble = test_case
                .resume(&suspect.fault, &suspect.state, &suspect.events)
                .await;
            test_case.taken = suspect.steps.iter().map(|it| (0, Some(it.clone()))).collect();
            return trouble;
        }
        let since_drawn = self.drawn.map(|(steps, began)| (steps, spent - began));
        let is_long = since_drawn.is_some_and(|(_, ns)| Duration::from_nanos(ns) > self.part_of_run());
        if is_long && self.variant.is_some() && !self.owes_a_test_case() {
            self.variants.clear();
        }
        self.variant = self.variants.pop_front();
        let steps = match (&self.variant, &self.plan.steps) {
            (Some(Variant { steps, .. }), _) | (_, Some(steps)) => steps.clone(),
            (None, None) => {
                // The first test case has the options of the plan.
                if let Some((steps, ns)) = since_drawn {
                    self.pace.note(steps, ns);
                    self.dense_lead += if self.is_dense {
                        ns.cast_signed()
                    } else {
                        -ns.cast_signed()
                    };
                    self.draw_options(test_case)?;
                }
                let steps = self
                    .pace
                    .next(|number| faults::steps(&self.own, number, self.disk.is_some()));
                self.drawn = Some((steps.len(), spent));
                self.is_dense =
                    self.dense_lead < 0 && self.disk.and(faults::failed_call(self.plan)).is_some();
                match self.is_dense {
                    true => faults::with_failed_calls(&self.own, steps, &mut self.rng),
                    false => steps,
                }
            }
        };
        test_case.start_and_live(self.disk, steps).await
    }

    fn draw_options(&mut self, test_case: &mut TestCase<'a>) -> anyhow::Result<()> {
        if !self.plan.drawn_by_test_cases.is_empty() {
            self.own = self.plan.for_test_case(&mut self.rng)?;
            self.tried.drawn.extend(self.own.options_at_first_start());
            test_case.take_options(&self.own)?;
        }
        Ok(())
    }

    /// Learns from a test case that has taken this long, and in which nothing has gone wrong.
    pub(super) async fn follow(
        &mut self,
        test_case: &mut TestCase<'a>,
        took: Duration,
    ) -> anyhow::Result<()> {
        if let Some(cleared) = self.suspect.take_if(|it| it.repeats > REPEATS) {
            self.doubt(&cleared);
        }
        let Some(disk) = test_case.disk.take() else {
            return Ok(());
        };
        let recording = disk.finish();
        let lived = Lived {
            steps: test_case.taken.iter().map(|(_, step)| step.clone()).collect(),
            marks: std::mem::take(&mut test_case.marks),
            calls: recording.calls(),
            starts: recording.starts(),
        };
        self.tried.is_cut_short |= recording.is_cut_short;
        if lived.starts.is_empty() {
            self.disk = None;
            return Ok(());
        }
        let moments = lived.moments(self.variant.as_ref().map_or(0, |it| it.shared_steps));
        self.note_calls(test_case, &lived, &moments);
        // A slow store must still get the calls that a pass needs.
        let lacks_calls = test_case.live.recorder.counts().ok < 2 * partita_workloads::OK_MIN;
        let left = test_case.time_left() / (1 + u32::from(lacks_calls));
        let times = STATES_TIMES[usize::from(faults::failed_call(self.plan).is_some())];
        self.owed_to_states += took.mul_f64(times);
        let began = Instant::now();
        let deadline = began + time_for_states(self.owed_to_states, took, left);
        self.try_crashes(test_case, disk, (&lived, &recording), &moments, deadline)
            .await?;
        if let (Some(closed), None) = (test_case.closed.take(), &self.suspect) {
            self.try_bits(test_case, disk, &closed, deadline).await?;
        }
        self.owed_to_states = self.owed_to_states.saturating_sub(began.elapsed());
        Ok(())
    }

    /// Counts what a test case has seen and visited, and plans the variants of a drawn one.
    fn note_calls(&mut self, test_case: &TestCase<'a>, lived: &Lived, moments: &[Moment<'_>]) {
        let (search, mut seen) = (
            &mut *test_case.live.faults.cluster.crash_points(),
            BTreeMap::new(),
        );
        for call in moments.iter().filter(|it| it.is_after).filter_map(Moment::call) {
            seen.entry(&call.point).or_insert((call, 0)).1 += 1;
        }
        seen.into_values()
            .for_each(|(call, count)| search.saw(call, count));
        let Some(variant) = &self.variant else {
            if !self.is_dense {
                self.variants = variants::of(&self.own, lived, moments, search, &mut self.rng);
            }
            return;
        };
        // A call of another thread may never come again, and must not stay the most urgent.
        search.cover(&variant.call, &variant.contexts);
        if lived.steps.iter().flatten().any(TestCaseStep::is_aimed) {
            search.visit(&variant.call, variant.fault, variant.is_after);
            self.tried.faults.insert(variant.fault.into());
        }
    }

    async fn try_crashes(
        &mut self,
        test_case: &mut TestCase<'a>,
        disk: RecordedDisk<'a>,
        (lived, recording): (&Lived, &Recording),
        moments: &[Moment<'_>],
        deadline: Instant,
    ) -> anyhow::Result<()> {
        let (run, cluster, options) = (
            test_case.run,
            &test_case.live.faults.cluster,
            self.own.options_at_first_start(),
        );
        let mut crashes = faults::crashes(self.plan);
        crashes.retain(|it| it.facts().needs_disks || !recording.has_mapped_writes);
        let ways = Vec::from_iter(crashes.iter().map(|it| Way::new(it.name(), "", &options)));
        let scatters = crashes
            .iter()
            .find(|it| it.facts().needs_strict_disks)
            .map(|it| it.name());
        let times = |moment: &Moment<'_>, way: &Way| match (moment.span.during, lived.fault_of(moment.span)) {
            (During::Recovery(_), Some((_, first))) => usize::from(first.fault == way.fault),
            (_, None) if Some(way.fault) == scatters => LOSSES,
            _ => 1,
        };
        let turns = rank(
            lived,
            moments,
            &ways,
            times,
            &cluster.crash_points(),
            &mut self.rng,
        );
        if turns.is_empty() {
            return Ok(());
        }
        let place = self.place_for(test_case.closed.is_none() && cluster.status(0).pid().is_some());
        let (mut reader, mut replay) = (
            Reader::begin(test_case, disk, place).await?,
            Replay::new(recording),
        );
        let (mut left, mut failed) = (&turns[..], None);
        // A replay goes only forwards, so it makes states for many turns at once. Few are made in vain if each round doubles them.
        'rounds: while !left.is_empty() {
            let (round, later) = left.split_at((turns.len() - left.len()).clamp(32, 256).min(left.len()));
            left = later;
            let mut round = Vec::from_iter(round.iter().enumerate());
            round.sort_by_key(|(_, turn)| turn.moment.position());
            let states = BTreeMap::from_iter(round.into_iter().map(|(rank, turn)| {
                let (crash, position) = (
                    faults::plain(turn.way.fault, &mut self.rng),
                    turn.moment.position(),
                );
                let state = CrashState {
                    tree: replay.crash(position, lived.loss(turn.moment, &crash)),
                    events: lived.events_by(position),
                    starts: lived.starts_by(position),
                    damage: None,
                };
                (rank, (turn, crash, state))
            }));
            for (turn, crash, state) in states.into_values() {
                match reader.check(&state).await? {
                    Ok(Some(fingerprint)) => self.count(turn.way.fault, fingerprint),
                    Ok(None) => {}
                    Err(failure) => {
                        failed = Some((failure, turn.moment, crash, state));
                        break 'rounds;
                    }
                }
                if let Some(call) = turn.moment.call() {
                    let mut search = cluster.crash_points();
                    search.cover(call, &turn.contexts());
                    search.visit(call, turn.way.fault, turn.moment.is_after);
                }
                if reader.has_read() >= STATES_MIN && Instant::now() >= deadline
                    || run.progress.is_interrupted()
                {
                    break 'rounds;
                }
            }
        }
        let exit = reader.end().await?;
        if let Some((failure, moment, crash, state)) = failed {
            let (fault, mut steps) = (crash.fault.clone(), lived.steps_with(moment, crash));
            // A call of another thread may come later next time.
            let later = lived
                .later_steps(moment, 3)
                .filter(|_| moment.span.during == During::Step);
            steps.extend(
                later
                    .take_while(|it| matches!(it, TestCaseStep::Call(_)))
                    .cloned(),
            );
            if let Some(verify) = test_case.caller.verify().filter(|_| failure == Failure::Error) {
                // Only a restart ends a failed call.
                steps.extend(matches!(moment.span.during, During::FailedCall(_)).then(TestCaseStep::reopen));
                steps.push(TestCaseStep::of(&verify));
            }
            self.suspect = Some(Suspect {
                exit,
                ..Suspect::new(test_case, fault, (failure, place), state, steps)
            });
        }
        Ok(())
    }

    /// Flips other bits in the data with which a test case has ended.
    async fn try_bits(
        &mut self,
        test_case: &mut TestCase<'a>,
        disk: RecordedDisk<'a>,
        closed: &CrashState,
        deadline: Instant,
    ) -> anyhow::Result<()> {
        let (run, mut steps, place) = (test_case.run, test_case.steps_until(None), self.place_for(false));
        let Some(TestCaseStep::Fault(last)) = steps.pop() else {
            return Ok(());
        };
        let mut reader = Reader::begin(test_case, disk, place).await?;
        while Instant::now() < deadline && !run.progress.is_interrupted() {
            let seed = self.rng.random::<u32>().into();
            let Some(state) = closed.damaged(self.plan, seed) else {
                break;
            };
            let Err(failure) = reader.check(&state).await? else {
                continue;
            };
            reader.end().await?;
            steps.push(TestCaseStep::Fault(FaultStep { seed, ..last.clone() }));
            self.suspect = Some(Suspect::new(
                test_case,
                last.fault,
                (failure, place),
                state,
                steps,
            ));
            return Ok(());
        }
        self.tried.flipped_bits += reader.has_read() as u64;
        reader.end().await.map(drop)
    }

    /// `recover` needs a process, and damage may end that.
    fn place_for(&self, can_recover: bool) -> Place {
        match self.place {
            Place::Beside if !can_recover => Place::InMemory,
            place => place,
        }
    }

    fn count(&mut self, fault: &str, fingerprint: u64) {
        self.tried.crash_states += u64::from(self.fingerprints.insert(fingerprint));
        self.tried.faults.insert(fault.into());
    }

    /// What it has tried, once the last test case is over.
    pub(super) fn finish(&mut self) -> Tried {
        // An interruption also looks like a store that does not start.
        let is_evident = |it: &&Suspect| it.failure != Failure::Error || it.exit.is_some();
        let open = self.suspect.as_ref().filter(is_evident).map(|it| {
            format!(
                "after a `{}`, a state did not pass, and was not tried again",
                it.fault
            )
        });
        Tried {
            wrong_once: self.tried.wrong_once.take().or(open),
            ..std::mem::take(&mut self.tried)
        }
    }

    /// The store has failed on a state, and then passed on the same in a test case.
    fn doubt(&mut self, cleared: &Suspect) {
        let (how, next) = match cleared.place {
            Place::Beside => ("in `recover`", Place::InMemory),
            Place::InMemory => ("on tmpfs", Place::OnDisk),
            Place::OnDisk => ("at first", Place::OnDisk),
        };
        let (what, doubt) = match cleared.failure {
            Failure::Error => (
                cleared.exit.as_deref().unwrap_or("failed or was too slow"),
                &mut self.tried.failed_once,
            ),
            Failure::WrongAnswer => ("gave a wrong answer", &mut self.tried.wrong_once),
            Failure::Unjudged => (
                "gave an answer that could not be judged",
                &mut self.tried.wrong_once,
            ),
        };
        let (fault, test_case) = (&cleared.fault, super::name(self.tried.test_cases));
        doubt.get_or_insert(format!("after a `{fault}`, the store {what} {how}, but not when it was started on the same data in {test_case}"));
        self.place = next;
    }
}

impl Suspect {
    fn new(
        test_case: &TestCase<'_>,
        fault: String,
        (failure, place): (Failure, Place),
        state: CrashState,
        steps: Vec<TestCaseStep>,
    ) -> Suspect {
        Suspect {
            events: test_case.caller.events_until(state.events),
            inventory: test_case.inventory.clone(),
            fault,
            failure,
            place,
            state,
            steps,
            repeats: 0,
            exit: None,
        }
    }
}
