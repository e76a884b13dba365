//! Simulates the nodes of a user's host. The run only records, and the caller judges its calls and its trace.

use std::collections::{BTreeMap, BTreeSet};

use partita_protocols::NodeId;
use rand::RngExt;

use super::calm::{Calm, HostPromises};
use super::fault_log::FaultLog;
use super::promises::Promises;
use super::recovery::Recovery;
use super::{FaultRecord, Overrides, Pause, Recorded, Simulation};
use crate::baseline_conditions::{Conditions, Stress};
use crate::cluster::Unsynced;
use crate::event_queue::MILLISECOND;
use crate::host::node_log::NodeEntry;
use crate::host::piped::{Call, Declared, FailedAssertion, Pipe, Piped};
use crate::host::transcript::Transcript;
use crate::host_scenario::HostScenario;
use crate::load::{Load, UniqueAppends};
use crate::options::Options;
use crate::random_faults::{
    GuidedFaults, OptionalFault, TacticFaults, late_rare_messages, stream, unreliable_network,
};
use crate::run_result::Violation;
use crate::schedule::Fault;

/// The share of runs whose faults follow a tactic. In the others, any fault may follow any step.
const WITH_TACTIC: f64 = 0.4;
/// The share of runs whose crashes are power cuts. The others have kills, so that a known bug under power cuts hides none that needs less.
const WITH_POWER_CUTS: f64 = 0.8;

/// What a run of a host needs beside its [`Options`].
#[derive(Clone, Copy, Debug)]
pub struct HostSettings<'a> {
    /// The optional commands that the host understands.
    pub commands: &'a [String],
    /// The names of its own actions.
    pub actions: &'a [String],
    /// The names of its failure points.
    pub failure_points: &'a [String],
    /// What its definition promises beyond the usual.
    pub promises: HostPromises,
    /// The faults that the nodes need not survive, as in a definition.
    pub without_faults: &'a [String],
    /// The fewest voters with which the nodes keep their promises.
    pub least_voters: usize,
    /// The longest outage that they have promised, in simulated milliseconds.
    pub max_outage_ms: Option<u64>,
    /// How long each step of the recovery may take, in simulated milliseconds.
    pub recovery_limit_ms: u64,
}

impl HostSettings<'_> {
    fn optional_faults(&self) -> Vec<OptionalFault> {
        let has = |command| self.commands.iter().any(|it| it == command);
        let built_in = [
            has("change").then_some(OptionalFault::ChangeMembers),
            has("kill").then_some(OptionalFault::KillAndPowerCut),
            self.promises.applies_once.then_some(OptionalFault::RepeatRequest),
        ];
        let actions = self.actions.iter().cloned().map(OptionalFault::Action);
        let points = self
            .failure_points
            .iter()
            .cloned()
            .map(OptionalFault::FailurePoint);
        built_in
            .into_iter()
            .flatten()
            .chain(actions)
            .chain(points)
            .collect()
    }
}

/// What a run of a host has recorded.
#[derive(Debug)]
pub struct HostRun {
    /// Its violation is only what has ended the run early, or a failure to recover.
    pub recorded: Recorded,
    /// The phases of the faults.
    pub faults: Vec<FaultRecord>,
    /// The appends and reads that have reached a node, in the order of their beginnings.
    pub calls: Vec<Call>,
    /// The starts, statuses and exits of the nodes, in the order of time.
    pub nodes: Vec<NodeEntry>,
    /// For each number of voters that a leader has reported: when one first did, in simulated microseconds.
    pub voters: BTreeMap<usize, u64>,
    /// How many messages have reached a node, without those that a fault has repeated later.
    pub deliveries: u64,
    /// How many writes the nodes have begun.
    pub writes: u64,
    /// How many they have begun in half an election timeout in which all had caught up, and no request came.
    pub writes_at_rest: u64,
    /// The first failure of each assertion.
    pub failed_assertions: Vec<FailedAssertion>,
    /// The failure points to which a node has come while they were armed.
    pub reached_points: BTreeSet<String>,
    /// The promises about a calm cluster that it has tested, by the names of their violations.
    pub tested_promises: Vec<&'static str>,
    /// The bare majority with which the recovery has begun; empty if it had none.
    pub majority: Vec<NodeId>,
    /// When the other nodes returned, in simulated microseconds.
    pub returned_us: Option<u64>,
    /// The only node that has ever tried to lead, if the majority did not serve without it.
    pub sole_leader: Option<NodeId>,
    /// The nodes' trace of consensus, with a line for each new time.
    pub trace: String,
    /// The node that the host has blamed for its end.
    pub panicked: Option<NodeId>,
    /// The stack trace of a panic that has ended the run, but not the host.
    pub caught_panic: Option<String>,
    /// All commands and effects.
    pub transcript: Transcript,
}

/// One run of a host. It waits at each batch, so that the batches of several runs can share a round trip.
pub struct HostSimulation<'a> {
    simulation: Simulation<Piped<'a>>,
    options: Options,
    calls_return_at_stop: bool,
    /// `None` while a batch waits for its effects.
    ended: Option<Result<(), Violation>>,
}

impl<'a> HostSimulation<'a> {
    /// Goes up to the first batch. It uses `pipe` itself only for a batch that can't wait, such as that of a crash. `options` should come
    /// from [`Options::for_host`].
    pub fn begin(
        pipe: Box<dyn Pipe + 'a>,
        settings: HostSettings<'a>,
        (seed, options, scenario): (u64, &Options, &HostScenario),
        overrides: Overrides,
    ) -> HostSimulation<'a> {
        let mut it = HostSimulation {
            simulation: prepare(pipe, settings, (seed, options, scenario), overrides),
            options: options.clone(),
            calls_return_at_stop: settings.promises.calls_return_at_stop,
            ended: None,
        };
        let pause = it.simulation.start(options);
        it.wait_at(pause);
        it
    }

    /// The commands that the host is to carry out now. `None` if the run is over.
    pub fn batch(&self) -> Option<&str> {
        self.ended.is_none().then(|| self.simulation.cluster.host.batch())
    }

    /// Takes what [`Pipe::exchange`] would give for the batch, and goes up to the next.
    pub fn take_effects(&mut self, effects: &str, is_done: bool) {
        let taken = self.simulation.cluster.take_effects(effects, is_done);
        let pause = taken.and_then(|()| self.simulation.advance_after_batch(&self.options));
        self.wait_at(pause);
    }

    fn wait_at(&mut self, pause: Result<Pause, Violation>) {
        self.ended = match pause {
            Ok(Pause::Batch) => self.simulation.cluster.close_batch().err().map(Err),
            ended => Some(ended.map(drop)),
        };
    }

    /// What the run has recorded so far.
    pub fn finish(self) -> HostRun {
        let mut simulation = self.simulation;
        // The run goes on after such a stop, so that it hides no other violation.
        let at_stop = simulation.cluster.host.unanswered_at_stop.take();
        let at_stop = at_stop.filter(|_| self.calls_return_at_stop);
        let ended = self.ended.unwrap_or(Ok(())).and(at_stop.map_or(Ok(()), Err));
        let recovery = simulation.recovery.take();
        let (writes, tested_promises) = (
            simulation.cluster.writes,
            std::mem::take(&mut simulation.calm.tested),
        );
        let (majority, returned_us, sole_leader, writes_at_rest) = recovery
            .map(|it| (it.majority, it.returned_at, it.sole_leader, it.writes_at_rest))
            .unwrap_or_default();
        let (recorded, faults, _, host) = simulation.finish(ended);
        HostRun {
            recorded,
            faults,
            calls: host.calls,
            deliveries: host.deliveries,
            nodes: host.node_log.entries,
            voters: host.node_log.voters,
            writes,
            writes_at_rest,
            failed_assertions: host.failed_assertions,
            reached_points: host.reached_points,
            tested_promises,
            majority,
            returned_us,
            sole_leader,
            trace: host.trace,
            panicked: host.panicked,
            caught_panic: host.caught_panic,
            transcript: host.transcript,
        }
    }
}

fn prepare<'a>(
    pipe: Box<dyn Pipe + 'a>,
    settings: HostSettings<'a>,
    (seed, options, scenario): (u64, &Options, &HostScenario),
    overrides: Overrides,
) -> Simulation<Piped<'a>> {
    let stress = options.stress.unwrap_or(Stress {
        election_ticks: 10,
        loss_percent: 0,
    });
    let election = stress.election();
    let conditions = Conditions {
        makes_up_pauses: !scenario.first_rules,
        has_steady_disks: scenario.steady_disks,
        ..Conditions::for_host(stress, options.clients)
    };
    let begin = serde_json::json!({
        "seed": stream(seed, 3).random::<u64>() >> 11,
        "voters": options.nodes,
        "election": conditions.election_ticks,
        "heartbeat": conditions.heartbeat_ticks,
        "logs": overrides.traced,
        "variables": scenario.variables,
    });
    let host = Piped::new(pipe, settings.commands, &begin).declaring(Declared {
        actions: settings.actions,
        failure_points: settings.failure_points,
        applies_once: settings.promises.applies_once,
    });
    let draws_faults = overrides.schedule.is_none();
    let overrides = Overrides {
        independent_turns: true,
        ..overrides
    };
    let load = || Box::new(UniqueAppends::new(stream(seed, 9))) as Box<dyn Load>;
    let mut simulation = Simulation::new(host, seed, options, conditions, overrides, load);
    let faulty = options.faulty_ms * MILLISECOND;
    (simulation.script.iter_mut()).for_each(|turns| turns.retain(|it| it.at_us < faulty));
    simulation.fault_log = Some(FaultLog::default());
    let (limit, max_outage) = (settings.recovery_limit_ms, settings.max_outage_ms);
    simulation.recovery = Some(Recovery::new(
        limit * MILLISECOND,
        scenario.clone(),
        max_outage.map(|it| it * MILLISECOND),
    ));
    let promises = Promises::new(settings.without_faults, settings.least_voters);
    let may_kill = !scenario.waits_for_stops && !promises.always_rule_out(&Fault::Kill(Vec::new()));
    simulation.cluster.may_kill = scenario.first_rules || may_kill;
    let may_be_stale = [Fault::Reorder(0), Fault::Duplicate(0)]
        .iter()
        .all(|it| !promises.always_rule_out(it));
    simulation.calm = Calm::new(
        settings.promises,
        scenario.ends_calmly,
        may_be_stale,
        limit * MILLISECOND,
        election,
    );
    simulation.cuts_power =
        stream(seed, 12).random_bool(WITH_POWER_CUTS) && !promises.always_rule_out(&Fault::Crash(Vec::new()));
    simulation.promises = promises;
    if scenario.first_rules {
        simulation.cluster.at_exit = Unsynced::MayBeLost;
    } else if let Some(recovery) = &mut simulation.recovery {
        recovery.settling = election;
    }
    simulation.cluster.moments.watch(election);
    if draws_faults {
        let mut random = stream(seed, 11);
        simulation.schedule(unreliable_network(&mut random, faulty));
        simulation.schedule(late_rare_messages(stream(seed, 15), faulty));
        let has_tactic = random.random_bool(WITH_TACTIC);
        let (drift, guided) = (options.clock_drift_percent, stream(seed, 5));
        simulation.cluster.guided_faults = Some(
            GuidedFaults::for_host(guided, election, drift, has_tactic)
                .with_optional(settings.optional_faults(), stream(seed, 16)),
        );
        simulation.tactic = has_tactic.then(|| TacticFaults::new(random, election));
    }
    simulation
}
