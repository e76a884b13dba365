//! The simulation loop, which connects the cluster, the clients, the operator and the faults.

mod clients;
mod fault_log;
mod inject;
mod operator;
mod request_delivery;

use std::any::Any;
use std::panic::AssertUnwindSafe;

use partita_protocols::{Config, Defect, NodeId, Protocol, Random};
use rand::{RngExt, SeedableRng};

use self::clients::Clients;
use self::fault_log::FaultLog;
pub use self::fault_log::{FaultRecord, Phase};
use self::operator::Operator;
use self::request_delivery::Requester;
use crate::baseline_conditions::Conditions;
use crate::cluster::Cluster;
use crate::event::Event;
use crate::event_queue::{MILLISECOND, Time};
use crate::load::{self, ClientEvent, Load};
use crate::options::Options;
use crate::random_faults::{ClusterView, GuidedFaults, TimedFaults};
use crate::run_result::{Counts, Report, Violation};
use crate::schedule::{Schedule, Timetable, Turn};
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

/// Runs a cluster under faults, all drawn from the seed. Ends at the first violation.
///
/// With an impossible configuration, such as no nodes, nothing runs and all counts are zero.
pub fn simulate<P: Protocol>(seed: u64, options: &Options) -> Report {
    simulate_with::<P>(seed, options, Overrides::default()).report
}

/// A run's result, with what is needed to repeat or show it.
#[derive(Debug)]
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

/// Like [`simulate`], with overrides.
pub fn simulate_with<P: Protocol>(seed: u64, options: &Options, overrides: Overrides) -> Recorded {
    simulate_with_faults::<P>(seed, options, overrides).0
}

/// Like [`simulate_with`], and also returns the phases of the faults and the kinds of the messages if the run is traced.
pub(crate) fn simulate_with_faults<P: Protocol>(
    seed: u64,
    options: &Options,
    overrides: Overrides,
) -> (Recorded, Vec<FaultRecord>, MessageKinds) {
    let mut simulation = Simulation::<P>::new(seed, options, overrides);
    // A core may have assertions of its own. After a panic its state is not used again.
    let ended = std::panic::catch_unwind(AssertUnwindSafe(|| simulation.run(options)));
    let virtual_us = simulation.cluster.now;
    let mut violation = ended.unwrap_or_else(|panic| Err(assertion(&*panic))).err();
    if let Some(violation) = &mut violation {
        violation.time_us = virtual_us;
        simulation.note(violation.node, || EventKind::Violated {
            property: violation.property.to_owned(),
            text: violation.what.clone(),
        });
    }
    let (calm_writes, calm_reads) = simulation.calm_counts().unwrap_or_default();
    let (cluster, clients) = (simulation.cluster, simulation.clients);
    let counts = Counts {
        writes: clients.writes,
        reads: clients.reads,
        calm_writes,
        calm_reads,
        ..cluster.counts
    };
    let report = Report {
        seed,
        violation,
        virtual_us,
        counts,
        trace: cluster.fingerprint.value(),
    };
    let (events, message_kinds) = cluster.recorder.finish();
    let recorded = Recorded {
        report,
        schedule: simulation.timetable.schedule,
        turns: simulation.turns,
        events,
        client_events: clients.record.unwrap_or_default(),
    };
    (
        recorded,
        simulation.fault_log.unwrap_or_default().records,
        message_kinds,
    )
}

/// The violation for a panic in a core.
fn assertion(panic: &dyn Any) -> Violation {
    let text = panic.downcast_ref::<&str>().map(|text| (*text).to_owned());
    let text = text.or_else(|| panic.downcast_ref::<String>().cloned());
    let what = text.unwrap_or_else(|| "panic without a message".to_owned());
    Violation::new("assertion", None, what)
}

/// If nodes answer each other's answers, every duplicate adds to the messages in flight, and the run would never end.
fn flood(events_max: usize) -> Violation {
    let what =
        format!("about {events_max} messages are under way at once: do nodes answer each other without end?");
    Violation::new("bounded traffic", None, what)
}

/// What nodes are configured with.
struct Settings {
    /// The initial members.
    members: Vec<NodeId>,
    conditions: Conditions,
    snapshot_entries: u64,
    lease_reads: bool,
    jumps_under_leases: bool,
    defect: Option<&'static Defect>,
}

impl Settings {
    fn config(&self, me: NodeId) -> Option<Config> {
        let peers = self.members.iter().copied().filter(|&node| node != me);
        let conditions = &self.conditions;
        let mut config =
            Config::new(me, peers, conditions.heartbeat_ticks, conditions.election_ticks).ok()?;
        config.snapshot_entries = self.snapshot_entries;
        config.lease_reads = self.lease_reads;
        config.window = conditions.window;
        Some(config.with_defect(self.defect))
    }
}

struct Simulation<P: Protocol> {
    cluster: Cluster<P>,
    clients: Clients,
    /// Absent in guided runs, and if a schedule was given.
    faults: Option<TimedFaults>,
    timetable: Timetable,
    /// Only in a traced run.
    fault_log: Option<FaultLog>,
    operator: Operator,
    settings: Settings,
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
}

impl<P: Protocol> Simulation<P> {
    fn new(seed: u64, options: &Options, overrides: Overrides) -> Self {
        // One stream for each purpose, so that the draws for one don't shift those for another.
        let random = |stream: u64| {
            let mut random = Random::seed_from_u64(seed);
            random.set_stream(stream);
            random
        };
        let members: Vec<NodeId> = (1..=options.nodes)
            .filter_map(|number| NodeId::new(&format!("n{number}")).ok())
            .collect();
        let mut drawn = random(6);
        let lease_reads = drawn.random_bool(0.5);
        let fewest_entries = options.snapshot_entries.min(5);
        let conditions = options.stress.map_or(Conditions::USUAL, |stress| {
            Conditions::under(stress, options.clients)
        });
        let settings = Settings {
            conditions,
            snapshot_entries: drawn.random_range(fewest_entries..=options.snapshot_entries),
            lease_reads: options.lease_reads.unwrap_or(lease_reads),
            jumps_under_leases: options.jumps_under_leases,
            defect: options.defect,
            members: members.clone(),
        };
        let load = overrides
            .load
            .unwrap_or_else(|| load::of::<P>(options, random(9)));
        let drift = options.clock_drift_percent;
        let (faults, guided_faults) = match (&overrides.schedule, options.stress) {
            (Some(_), _) => (None, None),
            (None, Some(stress)) => (None, Some(GuidedFaults::new(random(5), stress.election(), drift))),
            (None, None) => (Some(TimedFaults::new(random(5), drift, options.faulty_ms)), None),
        };
        let mut timetable = Timetable::default();
        timetable.extend(overrides.schedule.unwrap_or_default().0);
        let mut cluster = Cluster::new(random, conditions.unreliability, drift);
        for config in members.iter().filter_map(|&node| settings.config(node)) {
            cluster.insert(config);
        }
        cluster.guided_faults = guided_faults;
        let mut clients = Clients::new(random(4), conditions.behaviour, members, options.clients, load);
        if overrides.traced {
            cluster.recorder = Recorder::on();
            clients.record = Some(Vec::new());
        }
        Simulation {
            cluster,
            settings,
            clients,
            faults,
            timetable,
            fault_log: overrides.traced.then(FaultLog::default),
            operator: Operator::new(random(7), options.nodes, options.spares),
            requesters: Vec::new(),
            seed,
            turns: Vec::new(),
            script: overrides.turns,
            independent_turns: overrides.independent_turns,
            leaderships_seen: 0,
            calm_from: None,
            recovered: false,
        }
    }

    fn run(&mut self, options: &Options) -> Result<(), Violation> {
        if self.settings.members.is_empty() {
            return Ok(());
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
        self.after((options.faulty_ms + options.calm_ms) * MILLISECOND, Event::End);
        self.answer_all();
        let events_max = self.events_max(options);
        while let Some(next) = self.cluster.events.next_time() {
            if let Some(due) = self.timetable.next_time().filter(|&due| due <= next) {
                self.cluster.events.advance_to(due);
                self.cluster.now = due;
                self.apply_next_fault()?;
            } else {
                self.cluster.now = next;
                match self.cluster.events.next() {
                    None | Some(Event::End) => break,
                    Some(event) => self.handle(event)?,
                }
            }
            if let Some(log) = &mut self.fault_log {
                log.update(&self.cluster, &self.timetable);
            }
            self.answer_all();
            self.watch_leaders();
            self.draw_guided_faults();
            if self.cluster.events.len() > events_max {
                return Err(flood(events_max));
            }
            if !self.recovered && self.has_made_progress(options) {
                self.recovered = true;
                self.after(self.settings.conditions.settling, Event::End);
            }
        }
        self.check_progress(options)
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
        Err(Violation::new("progress", None, what))
    }

    fn handle(&mut self, event: Event<P::Message>) -> Result<(), Violation> {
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
            Event::Healed => self.heal()?,
            Event::NextFault | Event::End => {}
        }
        Ok(())
    }

    fn view(&self) -> ClusterView {
        let leader = self.cluster.leader();
        let nodes = self.cluster.names();
        let members = leader.map_or_else(Vec::new, |leader| self.cluster.members(leader));
        ClusterView {
            now: self.cluster.now,
            leader,
            candidates: self.operator.candidates(&nodes, &members),
            nodes,
            members,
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
        let (now, guided) = (self.cluster.now, self.cluster.guided_faults.as_mut());
        let Some(target) = guided.and_then(|guided| guided.take_target(now)) else {
            return;
        };
        let view = self.view();
        if let Some(guided_faults) = &mut self.cluster.guided_faults {
            self.timetable.extend(guided_faults.draw(&view, target));
        }
    }

    fn after(&mut self, delay: Time, event: Event<P::Message>) {
        self.cluster.events.after(delay, event);
    }

    fn note(&mut self, node: Option<NodeId>, what: impl FnOnce() -> EventKind) {
        self.cluster.recorder.note(self.cluster.now, node, what);
    }
}
