//! Carries out the faults of a plan: at the times in the plan, at the pace of the system, as [`fault_timing`] decides, at
//! the nodes' [events](at_events), or between their [catch-ups](catch_ups).

mod at_events;
mod catch_ups;
mod fault_timing;
mod timetable;
mod visited_crash_points;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use anyhow::Context;
use partita_generator::faults::PlannedFault;
use partita_generator::guided_faults::Change;
use partita_generator::pace::Pace;
use partita_history::FaultValue;
use partita_nemesis::fault::ClusterObserver as _;
use partita_nemesis::schedule::{self, ScheduleError};
use tokio::sync::{mpsc, watch};
use tokio::task::JoinSet;
use tokio::time::Instant;

use self::at_events::AtEvents;
use self::fault_timing::{Action, Impact, Limits, Measured, Pacer, RunState, median};
use self::timetable::{Due, Timetable};
use crate::os::files;
use crate::plan::{Plan, failpoints};
use crate::run::cluster::setup::RunContext;
use crate::run::cluster::startup::LiveCluster;
use crate::run::watchers::online_checker::OnlineChecker;

/// How often the pacer looks at the run.
const TICK: Duration = Duration::from_millis(10);
/// How long clients get to see what the last fault of a schedule with milestones has left.
const AFTER_MILESTONES: Duration = Duration::from_secs(1);
const LEADER: &str = "leader";

/// The faults of a load.
pub(crate) struct FaultDriver<'a> {
    run: &'a RunContext<'a>,
    live: &'a LiveCluster,
    nemesis: schedule::Nemesis,
    mode: Mode,
    /// Each task carries out faults, starting at a position of the schedule.
    tasks: JoinSet<(usize, Result<(), ScheduleError>)>,
    /// Signals each task to heal its faults and end.
    stops: BTreeMap<usize, watch::Sender<bool>>,
    /// The faults that were injected, by position.
    injections: (
        mpsc::UnboundedSender<Injection>,
        mpsc::UnboundedReceiver<Injection>,
    ),
    result: anyhow::Result<()>,
}

/// What decides when a fault is injected.
enum Mode {
    /// The times in the plan hold. One task carries out all faults.
    AsPlanned,
    /// Faults flip-flop: each also waits until the last of its name is healed. Each name has a task.
    InTurn,
    /// The system sets the pace. Each fault gets a task when the pacer says so.
    Paced(Box<Pacer>),
    /// The run is in virtual time. Each fault gets a task at its millisecond. A guided run gets more faults as it goes.
    Timed(Timetable, mpsc::UnboundedReceiver<Change>),
    /// A guided run in real time, where the guide follows the events of servers.
    AtEvents(Box<AtEvents>),
    /// The times in the plan hold, on a clock that stands still while nodes catch up. Each fault gets a task.
    BetweenCatchUps,
}

type Injection = (usize, FaultValue);

impl<'a> FaultDriver<'a> {
    /// The schedule's times count from now.
    pub(crate) fn start(
        run: &'a RunContext<'a>,
        live: &'a LiveCluster,
        nemesis: schedule::Nemesis,
    ) -> FaultDriver<'a> {
        let plan = run.plan;
        live.faults.cluster.crash_points().all = plan.crash_points.clone();
        let mode = match run.clock.begin_load(live.recorder.moment(0)) {
            _ if plan.nemesis_flip_flop => Mode::InTurn,
            Some(guided) => Mode::Timed(Timetable::new(&plan.faults), guided),
            None if plan.guided.is_some() => Mode::AtEvents(Box::new(AtEvents::new(plan, live))),
            None if plan.waits_for_catch_ups() => Mode::BetweenCatchUps,
            None if plan.is_paced => Mode::Paced(Box::new(pacer(plan))),
            None => Mode::AsPlanned,
        };
        let mut driver = FaultDriver {
            run,
            live,
            nemesis,
            mode,
            tasks: JoinSet::new(),
            stops: BTreeMap::new(),
            injections: mpsc::unbounded_channel(),
            result: Ok(()),
        };
        match driver.mode {
            Mode::AsPlanned => driver.spawn(0, driver.nemesis.clone(), plan.faults.clone()),
            Mode::InTurn => driver.spawn_in_turn(),
            Mode::Paced(_) | Mode::Timed(..) | Mode::AtEvents(_) | Mode::BetweenCatchUps => {}
        }
        driver
    }

    /// Injects and heals faults until the load should end.
    pub(crate) async fn until_the_end(&mut self, online: &OnlineChecker) {
        match self.mode {
            Mode::AsPlanned | Mode::InTurn => {
                let (start, plan) = (self.live.recorder.moment(0), self.run.plan);
                if plan.waits_for_states() {
                    let done = async {
                        while let Some(ended) = self.tasks.join_next().await {
                            self.join(ended);
                        }
                        tokio::time::sleep(AFTER_MILESTONES).await;
                    };
                    let _ =
                        tokio::time::timeout_at(start + Duration::from_millis(plan.longest_ms()), done).await;
                }
                tokio::time::sleep_until(start + plan.time_limit()).await;
            }
            Mode::Paced(_) => {
                while self.result.is_ok() && self.step(online).await {
                    tokio::time::sleep(TICK).await;
                }
            }
            Mode::Timed(..) => self.inject_when_due().await,
            Mode::AtEvents(_) => self.inject_at_events().await,
            Mode::BetweenCatchUps => {
                let (start, plan) = (self.live.recorder.moment(0), self.run.plan);
                let end = start + Duration::from_millis(plan.longest_ms());
                let _ = tokio::time::timeout_at(end, self.inject_between_catch_ups()).await;
                self.stops.values().for_each(|it| _ = it.send_replace(true));
                tokio::time::sleep(AFTER_MILESTONES).await;
                tokio::time::sleep_until(start + plan.time_limit()).await;
            }
        }
    }

    /// Injects each fault at its millisecond, until the time limit.
    async fn inject_when_due(&mut self) {
        let (recorder, plan) = (&self.live.recorder, self.run.plan);
        while let Mode::Timed(timetable, guided) = &mut self.mode {
            let next_ms = timetable.next_ms(plan.time_limit_ms);
            tokio::select! {
                biased;
                Some(change) = guided.recv() => timetable.change(change),
                () = tokio::time::sleep_until(recorder.moment(next_ms * 1_000_000)) => match timetable.take(plan.time_limit_ms) {
                    Some(due) => self.carry_out(due),
                    None => return,
                }
            }
        }
    }

    /// Injects each fault as the guide draws it, until the time limit.
    async fn inject_at_events(&mut self) {
        while self.result.is_ok() {
            let ended = self.tasks.try_join_next().and_then(|ended| self.join(ended));
            let Mode::AtEvents(guided) = &mut self.mode else {
                return;
            };
            if let Some(position) = ended {
                guided.ended(position);
                continue;
            }
            let Some(due) = guided.step(&self.live.recorder).await else {
                return;
            };
            due.into_iter().for_each(|due| self.carry_out(due));
        }
    }

    fn carry_out(&mut self, due: Due) {
        match due {
            Due::Inject(position, fault) => self.spawn(position, self.nemesis.clone(), vec![fault]),
            Due::Heal(position) => drop(self.stops.get(&position).map(|stop| stop.send_replace(true))),
        }
    }

    /// Heals all faults. The times and calls that the system has decided go into `plan.toml`, so that the run can be repeated.
    /// Returns the rate that replaced our default, if the system was too slow for that.
    ///
    /// # Errors
    /// When a fault panicked, or the plan can't be written.
    pub(crate) async fn finish(mut self) -> anyhow::Result<Option<f64>> {
        let ended = self.now();
        for stop in self.stops.values() {
            stop.send_replace(true);
        }
        while let Some(ended) = self.tasks.join_next().await {
            self.join(ended);
        }
        let (plan, directory) = (self.run.plan, &self.run.directory);
        let mut carried_out = plan.to_request();
        let mut lowered_rate = None;
        let is_rescheduled = match self.mode {
            Mode::Paced(pacer) => {
                if let Some(pace) = describe(pacer.measured()) {
                    self.run.facts.note("pace of the system", pace);
                }
                lowered_rate = pacer.measured().rate.map(f64::from);
                let (faults, time_limit_ms) = pacer.schedule(ended);
                (carried_out.faults, carried_out.time_limit_ms) = (faults, Some(time_limit_ms));
                carried_out.rate = lowered_rate.or(Some(plan.rate));
                true
            }
            Mode::Timed(timetable, _) if plan.guided.is_some() => {
                carried_out.faults = timetable.into_begun();
                carried_out.name_faults();
                true
            }
            Mode::AtEvents(guided) => {
                carried_out.faults = guided.into_faults();
                carried_out.name_faults();
                true
            }
            Mode::AsPlanned | Mode::InTurn | Mode::Timed(..) | Mode::BetweenCatchUps => false,
        };
        let mut search = self.live.faults.cluster.crash_points().clone();
        // There, the same file is the first each time.
        for fault in plan
            .faults
            .iter()
            .filter(|it| plan.virtual_time && !failpoints::searches(it))
        {
            search.visits.remove(&fault.id);
        }
        if !search.visits.is_empty() {
            visited_crash_points::name_in(
                &mut carried_out,
                &search.visits,
                self.live.recorder.moment(0).into_std(),
            );
        }
        if plan.faults.iter().any(failpoints::searches) {
            let text = serde_json::to_string(&search.own)?;
            self.result = self
                .result
                .and(files::write(directory, files::CRASH_POINTS, &text));
        }
        if is_rescheduled || !search.visits.is_empty() {
            let kept = self.run.clock.keep(self.run.clock_context(), carried_out);
            self.result = self.result.and(kept);
        }
        self.result.map(|()| lowered_rate)
    }

    /// Reports events to the pacer, and carries out its decisions. Returns whether the load goes on.
    async fn step(&mut self, online: &OnlineChecker) -> bool {
        let roles = self.live.status.roles().await;
        let leaders = roles.into_iter().filter(|(_, role)| role == LEADER);
        let leaders: Vec<String> = leaders.map(|(node, _)| node).collect();
        // A task that has ended has reported its injection before, so those are taken second.
        let ended: Vec<_> = std::iter::from_fn(|| self.tasks.try_join_next()).collect();
        let ended: Vec<_> = ended.into_iter().filter_map(|ended| self.join(ended)).collect();
        let injected: Vec<_> = std::iter::from_fn(|| self.injections.1.try_recv().ok()).collect();
        let hit = |(position, value): Injection| (position, self.hit(position, &value));
        let injected: Vec<_> = injected.into_iter().map(hit).collect();
        let recorder = &self.live.recorder;
        let (outages, invoked) = (recorder.outages(), recorder.counts().invoked);
        let moment = RunState {
            now: self.now(),
            outages: &outages,
            invoked,
            leaders: &leaders,
            is_violated: online.is_alarmed(),
        };
        let Mode::Paced(pacer) = &mut self.mode else {
            return false;
        };
        for (position, hit) in injected {
            pacer.injected(position, moment.now, hit);
        }
        for position in ended {
            pacer.ended(position, moment.now);
        }
        if pacer.is_over(moment) {
            return false;
        }
        let was_measured = !pacer.measured().elections.is_empty();
        let actions = pacer.actions(moment);
        if let Some(&election) = pacer.measured().elections.first().filter(|_| !was_measured) {
            let election = seconds(election);
            let text = format!("an election takes {election}; faults are timed to match");
            self.run.progress.line(&text);
        }
        for step in actions {
            match step {
                Action::Inject(position) => self.inject(position),
                Action::Rate(rate) => {
                    let pace = Pace::new(self.run.plan.seed, rate.into());
                    self.live.clients.operations.set_pace(pace);
                    self.run.progress.line(&lowered(rate));
                }
                Action::Heal(position) => drop(self.stops.get(&position).map(|stop| stop.send_replace(true))),
            }
        }
        true
    }

    /// Injects a fault now. It lasts until it is stopped.
    fn inject(&mut self, position: usize) {
        let plan = self.run.plan;
        let fault = PlannedFault {
            at_ms: 0,
            for_ms: plan.longest_ms(),
            ..plan.faults[position].clone()
        };
        let (record, injections) = (Arc::clone(&self.nemesis.sink), self.injections.0.clone());
        let nemesis = schedule::Nemesis {
            sink: Arc::new(move |name, value| {
                if value.has_hit() {
                    // Nobody listens once the load has ended.
                    let _ = injections.send((position, value.clone()));
                }
                record(name, value);
            }),
            ..self.nemesis.clone()
        };
        self.spawn(position, nemesis, vec![fault]);
    }

    fn spawn(&mut self, position: usize, nemesis: schedule::Nemesis, faults: Vec<PlannedFault>) {
        let (stop, stopped) = watch::channel(false);
        self.stops.insert(position, stop);
        self.tasks
            .spawn(async move { (position, schedule::run(&nemesis, &faults, stopped).await) });
    }

    /// Has each fault wait until the last of its name is healed, which is later than planned if its injection took time.
    fn spawn_in_turn(&mut self) {
        let mut tracks: BTreeMap<&str, Vec<PlannedFault>> = BTreeMap::new();
        for fault in &self.run.plan.faults {
            tracks.entry(&fault.fault).or_default().push(fault.clone());
        }
        let start = Instant::now();
        for (position, faults) in tracks.into_values().enumerate() {
            let (nemesis, (stop, stopped)) = (self.nemesis.clone(), watch::channel(false));
            self.stops.insert(position, stop);
            let track = async move {
                for mut fault in faults.into_iter().take_while(|_| !*stopped.borrow()) {
                    fault.at_ms = fault.at_ms.saturating_sub(start.elapsed().as_millis() as u64);
                    schedule::run(&nemesis, &[fault], stopped.clone()).await?;
                }
                Ok(())
            };
            self.tasks.spawn(async move { (position, track.await) });
        }
    }

    /// Keeps the error of a task that has ended, and gives its position.
    fn join(
        &mut self,
        ended: Result<(usize, Result<(), ScheduleError>), tokio::task::JoinError>,
    ) -> Option<usize> {
        let ended = ended.context("the nemesis panicked");
        match ended.and_then(|(position, result)| Ok(result.map(|()| position)?)) {
            Ok(position) => self.stops.remove(&position).map(|_| position),
            Err(error) => {
                self.live.faults.cluster.cut_short();
                self.result = std::mem::replace(&mut self.result, Ok(())).and(Err(error));
                None
            }
        }
    }

    fn hit(&self, position: usize, value: &FaultValue) -> Impact {
        let (plan, cluster) = (self.run.plan, &self.live.faults.cluster);
        let isolates = plan
            .planned()
            .nth(position)
            .is_some_and(|(fault, _)| fault.facts().isolates);
        let mut nodes = value.nodes.iter().filter_map(|node| cluster.find(node));
        Impact {
            deposed: deposed(value, plan.nodes.len()).filter(|_| isolates),
            restarts: self.run.deployment.sees_processes()
                && nodes.any(|node| cluster.status(node).has_ended()),
        }
    }

    fn now(&self) -> u64 {
        self.live.recorder.now() / 1_000_000
    }
}

fn pacer(plan: &Plan) -> Pacer {
    let limits = Limits {
        shortest: plan.time_limit_ms,
        longest: plan.longest_ms(),
        rate: plan.rate,
        // The default rate and the drawn times are made for our own servers.
        is_rate_open: plan.unset.rate && !plan.target.facts().is_ours,
        measures: plan.target.facts().has_leader && !plan.target.facts().is_ours,
        max_outage: plan.promised_outage_ms().unwrap_or(0),
    };
    Pacer::new(plan.faults.clone(), needed(plan), limits)
}

/// The length of the shortest prefix of the schedule that contains every fault that was asked for.
fn needed(plan: &Plan) -> usize {
    let first = |(name, shape): (&str, Option<&str>)| {
        let mut faults = plan.faults.iter();
        faults.position(|fault| crate::plan::is_asked(fault, (name, shape)))
    };
    let last = plan.asked().into_iter().filter_map(first).max();
    last.map_or(0, |last| last + 1)
}

/// The leader, if this fault separated it from an unharmed majority.
fn deposed(value: &FaultValue, nodes: usize) -> Option<String> {
    let (leader, _) = value.roles.iter().find(|(_, role)| *role == LEADER)?;
    let effect = value.effect.as_ref()?;
    let is_cut = |from: &str, to: &str| effect.cut.iter().any(|link| link.from == from && link.to == to);
    let links = effect.cut.iter();
    let lost = links.filter(|link| link.from == *leader && is_cut(&link.to, leader));
    let is_apart = effect.cut.is_empty() || !effect.intermittent && 2 * lost.count() > nodes;
    (is_apart && 2 * value.nodes.len() < nodes).then(|| leader.clone())
}

fn describe(measured: &Measured) -> Option<String> {
    let text = [
        median(&measured.elections).map(|time| format!("an election took {}", seconds(time))),
        (measured.no_election).map(|time| format!("once no other node led within {}", seconds(time))),
        median(&measured.restarts).map(|time| format!("a restart took {}", seconds(time))),
        measured.rate.map(lowered),
    ];
    let text: Vec<_> = text.into_iter().flatten().collect();
    (!text.is_empty()).then(|| text.join("; "))
}

fn lowered(rate: u32) -> String {
    format!("the system can't serve the default rate, so {rate} operations a second are requested (--rate)")
}

fn seconds(milliseconds: u64) -> String {
    partita_history::clock(milliseconds * 1_000_000, 1)
}
