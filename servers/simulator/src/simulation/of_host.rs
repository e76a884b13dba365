//! Simulates the nodes of a user's host. The run only records, and the caller judges its calls and its trace.

use std::collections::BTreeMap;

use partita_protocols::NodeId;
use rand::RngExt;

use super::fault_log::FaultLog;
use super::recovery::Recovery;
use super::{FaultRecord, Overrides, Recorded, Simulation};
use crate::baseline_conditions::{Conditions, Stress};
use crate::event_queue::MILLISECOND;
use crate::host::piped::{Call, Pipe, Piped};
use crate::load::{Load, UniqueAppends};
use crate::options::Options;
use crate::random_faults::{GuidedFaults, TacticFaults, stream, unreliable_network};

/// The share of runs whose faults follow a tactic. In the others, any fault may follow any step.
const WITH_TACTIC: f64 = 0.4;

/// What a run of a host needs beside its [`Options`].
#[derive(Clone, Copy, Debug)]
pub struct HostSettings<'a> {
    /// The optional commands that the host understands.
    pub commands: &'a [String],
    /// The value of each variable of the definition.
    pub variables: &'a BTreeMap<String, String>,
    /// The [families](crate::schedule::Fault::family) of the faults that the nodes need not survive.
    pub without_faults: &'a [String],
    /// How long each step of the recovery may take, in simulated milliseconds.
    pub recovery_limit_ms: u64,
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
    /// The nodes' trace of consensus, with a line for each new time.
    pub trace: String,
    /// The node that the host has blamed for its end.
    pub panicked: Option<NodeId>,
}

/// Runs one seed on the host at the other end of `pipe`. `options` should come from [`Options::for_host`].
pub fn simulate_host(
    pipe: &mut dyn Pipe,
    settings: HostSettings<'_>,
    seed: u64,
    options: &Options,
    overrides: Overrides,
) -> HostRun {
    let stress = options.stress.unwrap_or(Stress {
        election_ticks: 10,
        loss_percent: 0,
    });
    let (conditions, election) = (Conditions::for_host(stress, options.clients), stress.election());
    let begin = serde_json::json!({
        "seed": stream(seed, 3).random::<u64>() >> 11,
        "voters": options.nodes,
        "election": conditions.election_ticks,
        "heartbeat": conditions.heartbeat_ticks,
        "logs": overrides.traced,
        "variables": settings.variables,
    });
    let host = Piped::new(pipe, settings.commands, settings.without_faults, &begin);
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
    simulation.recovery = Some(Recovery::new(settings.recovery_limit_ms * MILLISECOND));
    simulation.cluster.moments.watch(election);
    if draws_faults {
        let mut random = stream(seed, 11);
        simulation.schedule(unreliable_network(&mut random, faulty));
        let has_tactic = random.random_bool(WITH_TACTIC);
        let (drift, guided) = (options.clock_drift_percent, stream(seed, 5));
        simulation.cluster.guided_faults = Some(GuidedFaults::for_host(guided, election, drift, has_tactic));
        simulation.tactic = has_tactic.then(|| TacticFaults::new(random, election));
    }
    let ended = simulation.run(options);
    let (recorded, faults, _, host) = simulation.finish(ended);
    HostRun {
        recorded,
        faults,
        calls: host.calls,
        trace: host.trace,
        panicked: host.panicked,
    }
}
