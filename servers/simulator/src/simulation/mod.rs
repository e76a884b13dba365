//! The simulation loop, which connects the cluster, the clients, the operator and the faults.

mod bare_majority;
mod calm;
mod clients;
mod fault_log;
mod inject;
mod of_host;
mod of_protocol;
mod operator;
mod promises;
mod recovery;
mod request_delivery;

use partita_protocols::NodeId;

use self::calm::Calm;
pub use self::calm::HostPromises;
use self::clients::Clients;
use self::fault_log::FaultLog;
pub use self::fault_log::{FaultRecord, Phase};
pub use self::of_host::{HostRun, HostSettings, HostSimulation};
pub(crate) use self::of_protocol::simulate_with_faults;
pub use self::of_protocol::{simulate, simulate_with};
use self::operator::Operator;
use self::promises::Promises;
pub use self::promises::is_ruled_out;
use self::recovery::{Next, Recovery};
use self::request_delivery::Requester;
use crate::baseline_conditions::Conditions;
use crate::cluster::{Cluster, Host};
use crate::event::Event;
use crate::event_queue::{MILLISECOND, Time};
use crate::load::{ClientEvent, Load};
use crate::options::Options;
use crate::random_faults::{ClusterView, TacticFaults, TimedFaults, stream};
use crate::run_result::{Counts, Report, Violation};
use crate::schedule::{Entry, Schedule, Timetable, Turn};
use crate::trace::{EventKind, MessageKinds, Recorder, TraceEvent};

/// Under stress, more pending events than this for each link and client are a flood. A correct protocol has a few.
const EVENTS_EACH_MAX: usize = 300;

/// Replaces parts of a run that the seed would otherwise decide, or turns on tracing.
#[derive(Default)]
pub struct Overrides {
    /// The faults, instead of random ones.
    pub schedule: Option<Schedule>,
    /// The times of all requests, instead of after each think time. Progress is then not checked, because there may be too
    /// few operations.
    pub turns: Option<Vec<Turn>>,
    /// Whether a request depends only on the seed, the client and the time, so that removing a turn does not change the
    /// others.
    pub independent_turns: bool,
    /// The load, instead of the protocol's built-in one.
    pub load: Option<Box<dyn Load>>,
    /// Whether to record a trace, which takes time and memory.
    pub traced: bool,
}

/// A run's result, with what is needed to repeat or show it.
#[derive(Clone, Debug)]
pub struct Recorded {
    /// The result.
    pub report: Report,
    /// The faults.
    pub schedule: Schedule,
    /// The times of all requests.
    pub turns: Vec<Turn>,
    /// The trace; empty unless the run was traced.
    pub events: Vec<TraceEvent>,
    /// The clients' requests and responses; empty unless the run was traced.
    pub client_events: Vec<ClientEvent>,
}

/// If nodes answer each other's answers, every duplicate adds to the messages in flight, and the run would never end.
fn flood(events_max: usize) -> Violation {
    let what =
        format!("about {events_max} messages are under way at once: do nodes answer each other without end?");
    Violation::new(Violation::BOUNDED_TRAFFIC, None, what)
}

/// The nodes that found the cluster.
fn founders(options: &Options) -> Vec<NodeId> {
    let names = (1..=options.nodes).map(|number| NodeId::new(&format!("n{number}")));
    names.filter_map(Result::ok).collect()
}

/// Why a simulation does not go on.
enum Pause {
    /// A user's host is to carry out its commands.
    Batch,
    End,
}

struct Simulation<H: Host> {
    cluster: Cluster<H>,
    clients: Clients,
    /// Absent in guided runs, and if a schedule was given.
    faults: Option<TimedFaults>,
    /// Only in some runs of a user's host, until the faults are healed.
    tactic: Option<TacticFaults>,
    timetable: Timetable,
    /// The number of the fault that has begun last.
    last_fault: usize,
    /// The number of the fault that keeps nodes out of the bare majority. The recovery makes it, so it is no part of the schedule.
    recovery_fault: Option<usize>,
    promises: Promises,
    /// Whether a crash that is drawn is a power cut, and not only a kill.
    cuts_power: bool,
    /// Only in a traced run, and for a user's host.
    fault_log: Option<FaultLog>,
    operator: Operator,
    founders: Vec<NodeId>,
    conditions: Conditions,
    clocks_may_jump: bool,
    /// How many faults keep the clients from sending.
    rests: u32,
    /// What a user's host must achieve after the faults. It takes the place of the check of progress.
    recovery: Option<Recovery>,
    /// What it has promised beyond that.
    calm: Calm,
    /// The sender of each request, by its number minus one.
    requesters: Vec<Requester>,
    seed: u64,
    /// The times of all requests.
    turns: Vec<Turn>,
    /// The times of all requests, if they were given.
    script: Option<Vec<Turn>>,
    independent_turns: bool,
    /// The count of leaderships when faults were last drawn for a new leader.
    leaderships_seen: u64,
    /// The counts of writes and reads when the faults were healed.
    calm_from: Option<(u64, u64)>,
    /// Whether the cluster has made progress since then.
    recovered: bool,
    /// More pending events are a flood.
    events_max: usize,
}

impl<H: Host> Simulation<H> {
    /// A run that draws no faults yet. It has `load` unless the overrides have one.
    fn new(
        host: H,
        seed: u64,
        options: &Options,
        conditions: Conditions,
        overrides: Overrides,
        load: impl FnOnce() -> Box<dyn Load>,
    ) -> Self {
        let (founders, load) = (founders(options), overrides.load.unwrap_or_else(load));
        let mut timetable = Timetable::default();
        timetable.extend(overrides.schedule.unwrap_or_default().0);
        let mut cluster = Cluster::new(host, seed, conditions, options.clock_drift_percent);
        founders.iter().for_each(|&node| cluster.insert(node, false));
        let (random, nodes) = (stream(seed, 4), founders.clone());
        let mut clients = Clients::new(random, conditions.behaviour, nodes, options.clients, load);
        if overrides.traced {
            cluster.recorder = Recorder::on();
            clients.record = Some(Vec::new());
        }
        Simulation {
            cluster,
            clients,
            faults: None,
            tactic: None,
            timetable,
            last_fault: 0,
            recovery_fault: None,
            promises: Promises::default(),
            cuts_power: true,
            fault_log: overrides.traced.then(FaultLog::default),
            operator: Operator::new(stream(seed, 7), options.nodes, options.spares),
            founders,
            conditions,
            clocks_may_jump: true,
            rests: 0,
            recovery: None,
            calm: Calm::default(),
            requesters: Vec::new(),
            seed,
            turns: Vec::new(),
            script: overrides.turns,
            independent_turns: overrides.independent_turns,
            leaderships_seen: 0,
            calm_from: None,
            recovered: false,
            events_max: usize::MAX,
        }
    }

    /// The result of a run that has `ended` so, with the phases of its faults, the kinds of its messages, and its host.
    fn finish(mut self, ended: Result<(), Violation>) -> (Recorded, Vec<FaultRecord>, MessageKinds, H) {
        let (virtual_us, mut violation) = (self.cluster.now, ended.err());
        if let Some(violation) = &mut violation {
            violation.time_us = virtual_us;
            self.note(violation.node, || EventKind::Violated {
                property: violation.property.to_owned(),
                text: violation.what.clone(),
            });
        }
        let (calm_writes, calm_reads) = self.calm_counts().unwrap_or_default();
        let (cluster, clients) = (self.cluster, self.clients);
        let counts = Counts {
            writes: clients.writes,
            reads: clients.reads,
            calm_writes,
            calm_reads,
            ..cluster.counts
        };
        let report = Report {
            seed: self.seed,
            violation,
            virtual_us,
            counts,
            trace: cluster.fingerprint.value(),
        };
        let (events, message_kinds) = cluster.recorder.finish();
        (self.timetable.schedule.0).truncate(self.recovery_fault.unwrap_or(usize::MAX));
        let recorded = Recorded {
            report,
            schedule: self.timetable.schedule,
            turns: self.turns,
            events,
            client_events: clients.record.unwrap_or_default(),
        };
        let faults = self.fault_log.unwrap_or_default().records;
        (recorded, faults, message_kinds, cluster.host)
    }

    /// Starts the nodes, the clients and the faults, and then [advances](Simulation::advance).
    fn start(&mut self, options: &Options) -> Result<Pause, Violation> {
        if self.founders.is_empty() {
            return Ok(Pause::End);
        }
        for node in self.cluster.names() {
            self.cluster.start(node)?;
        }
        match &self.script {
            Some(turns) => {
                for turn in turns.iter().filter(|turn| turn.client < options.clients) {
                    self.cluster
                        .events
                        .after(turn.at_us, Event::ClientNext(turn.client));
                }
            }
            None => {
                for client in 0..options.clients {
                    self.after(client as Time, Event::ClientNext(client));
                }
            }
        }
        if let Some(faults) = &mut self.faults {
            self.cluster.events.after(faults.pause(), Event::NextFault);
        }
        self.after(options.faulty_ms * MILLISECOND, Event::Healed);
        if self.recovery.is_none() {
            self.after((options.faulty_ms + options.calm_ms) * MILLISECOND, Event::End);
        }
        self.answer_all();
        self.events_max = self.events_max(options);
        self.advance(options)
    }

    /// Goes on until the host's batch is due, or the run is over.
    fn advance(&mut self, options: &Options) -> Result<Pause, Violation> {
        while let Some(next) = self.cluster.events.next_time() {
            let fault = self.timetable.next_time().filter(|&due| due <= next);
            if let Some(due) = self.cluster.host.due().filter(|&due| due < fault.unwrap_or(next)) {
                self.advance_to(due);
                return Ok(Pause::Batch);
            } else if let Some(due) = fault {
                self.advance_to(due);
                self.apply_next_fault()?;
            } else {
                self.cluster.now = next;
                match self.cluster.events.next() {
                    None | Some(Event::End) => break,
                    Some(event) => self.handle(event)?,
                }
            }
            self.end_step(options)?;
        }
        self.check_progress(options).map(|()| Pause::End)
    }

    /// Likewise, once the effects of a batch have come.
    fn advance_after_batch(&mut self, options: &Options) -> Result<Pause, Violation> {
        let next = self.recovery.as_mut().map(|it| it.advance(&self.cluster));
        match next.transpose()? {
            Some(Next::End) if self.has_kept_calm()? => return Ok(Pause::End),
            Some(Next::HealAll) => self.heal(&[])?,
            Some(Next::AppendAt(leader)) => self.append_alone(leader),
            Some(Next::End | Next::GoOn) | None => {}
        }
        self.end_step(options)?;
        self.advance(options)
    }

    /// Lets the clients and the faults react to what has just happened.
    fn end_step(&mut self, options: &Options) -> Result<(), Violation> {
        if let Some(log) = &mut self.fault_log {
            log.update(&self.cluster, &self.timetable);
        }
        self.answer_all();
        self.watch_leaders();
        self.draw_guided_faults();
        if self.cluster.events.len() > self.events_max {
            return Err(flood(self.events_max));
        }
        if !self.recovered && self.recovery.is_none() && self.has_made_progress(options) {
            self.recovered = true;
            self.after(self.conditions.settling, Event::End);
        }
        Ok(())
    }

    fn advance_to(&mut self, time: Time) {
        self.cluster.events.advance_to(time);
        self.cluster.now = time;
    }

    /// The number of pending events above which there is a flood.
    fn events_max(&self, options: &Options) -> usize {
        if options.stress.is_none() {
            return usize::MAX;
        }
        // A schedule may add more nodes than there are spares.
        let nodes = options.nodes.saturating_add(options.spares).max(5);
        let links = nodes.saturating_pow(2);
        let each = links
            .saturating_add(options.clients)
            .saturating_mul(EVENTS_EACH_MAX);
        each.saturating_add(self.cluster.events.len())
    }

    /// The successful writes and reads since the faults were healed, if they were.
    fn calm_counts(&self) -> Option<(u64, u64)> {
        let (writes, reads) = self.calm_from?;
        Some((self.clients.writes - writes, self.clients.reads - reads))
    }

    fn has_made_progress(&self, options: &Options) -> bool {
        let least = options.calm_operations_min;
        let counts = self.calm_counts();
        counts.is_some_and(|(writes, reads)| {
            writes >= least && (reads >= least || !self.clients.load.has_reads())
        })
    }

    /// Liveness: when no fault is left, a quorum makes progress.
    fn check_progress(&self, options: &Options) -> Result<(), Violation> {
        if self.recovered || self.script.is_some() {
            return Ok(());
        }
        let (writes, reads) = self.calm_counts().unwrap_or_default();
        let what = format!(
            "in {} ms without faults, {writes} writes and {reads} reads succeeded, but {} of each are expected",
            options.calm_ms, options.calm_operations_min
        );
        Err(Violation::new(Violation::PROGRESS, None, what))
    }

    fn handle(&mut self, event: Event<H::Message, H::Event>) -> Result<(), Violation> {
        match event {
            Event::Node { node, event } => self.cluster.handle(node, event)?,
            Event::ClientNext(client) => self.ask(client),
            Event::Answer {
                client,
                request,
                outcome,
            } => self.settle(client, request, outcome)?,
            Event::ClientTimeout(client) => self.check_timeout(client)?,
            Event::NextFault if self.calm_from.is_none() => {
                let view = self.view();
                if let Some(faults) = &mut self.faults {
                    self.timetable.extend(faults.draw(&view));
                    self.cluster.events.after(faults.pause(), Event::NextFault);
                }
            }
            Event::Retire(node) => {
                self.cluster.nodes.remove(&node);
                self.clients.nodes = self.cluster.names();
            }
            Event::Restart(node) if self.cluster.nodes.get(&node).is_some_and(|it| !it.is_stopped) => {
                self.cluster.start(node)?;
            }
            Event::Healed => {
                self.begin_recovery()?;
                // Turns fix only the requests among the faults. A recovery needs its own.
                if self.recovery.is_some() && self.script.take().is_some() {
                    for client in self.clients.idle() {
                        self.after(0, Event::ClientNext(client));
                    }
                }
            }
            Event::NextFault | Event::Restart(_) | Event::End => {}
        }
        Ok(())
    }

    fn view(&self) -> ClusterView {
        let (nodes, members) = (self.cluster.names(), self.cluster.members());
        let all = [&members.voters[..], &members.learners].concat();
        ClusterView {
            now: self.cluster.now,
            leader: self.cluster.leader(),
            candidates: self.operator.candidates(&nodes, &all),
            nodes,
            members: members.voters,
            learners: members.learners,
        }
    }

    /// Schedules those of these faults that the host's nodes can take, and have promised to survive.
    fn schedule(&mut self, entries: Vec<Entry>) {
        for mut entry in entries {
            if !self.cuts_power {
                entry.fault = entry.fault.keeping_writes();
            }
            if self.cluster.host.allows(&entry.fault) && !self.promises.always_rule_out(&entry.fault) {
                self.timetable.push(entry);
            }
        }
    }

    /// Draws faults if there is a new leader.
    fn watch_leaders(&mut self) {
        if self.cluster.counts.leaderships == self.leaderships_seen || self.calm_from.is_some() {
            return;
        }
        self.leaderships_seen = self.cluster.counts.leaderships;
        let view = self.view();
        if let Some(faults) = &mut self.faults {
            self.timetable.extend(faults.draw_at_new_leader(&view));
        }
    }

    /// Draws faults if the last step triggered any.
    fn draw_guided_faults(&mut self) {
        while let Some(seen) = self.cluster.moments.take() {
            let Some(chosen) = self
                .tactic
                .as_mut()
                .and_then(|it| it.choose(seen, self.cluster.now))
            else {
                continue;
            };
            let view = self.view();
            if let Some(tactic) = &mut self.tactic {
                let entries = tactic.make(chosen, seen, &view, &mut self.timetable);
                self.schedule(entries);
            }
        }
        let (now, guided) = (self.cluster.now, self.cluster.guided_faults.as_mut());
        let Some(target) = guided.and_then(|guided| guided.take_target(now)) else {
            return;
        };
        let view = self.view();
        if let Some(guided_faults) = &mut self.cluster.guided_faults {
            let entries = guided_faults.draw(&view, target);
            self.schedule(entries);
        }
    }

    fn after(&mut self, delay: Time, event: Event<H::Message, H::Event>) {
        self.cluster.events.after(delay, event);
    }

    fn note(&mut self, node: Option<NodeId>, what: impl FnOnce() -> EventKind) {
        self.cluster.recorder.note(self.cluster.now, node, what);
    }
}
