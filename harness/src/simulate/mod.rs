//! Runs our own protocols in virtual time, with the workloads, the checker and the reports of real runs.
//!
//! - [`Simulation`]: a protocol and its clients. [`scenario_file`] stores one run, and [`scenario_steps`] tells that of a host.
//! - [`workload_adapter`]: a workload as the simulator's load. [`store_operations`] and [`bank`] translate its operations.
//! - [`client_history`], [`fault_events`]: the history of the built-in load, and of the faults.
//! - [`evidence`]: what the judge is given. [`run_directory`]: one run as a directory, also that of a host. [`diagram`]: its messages.
//! - [`expected_findings`]: what counts as finding a deliberate bug.

mod bank;
mod client_history;
pub(crate) mod diagram;
mod evidence;
pub(crate) mod expected_findings;
pub(crate) mod fault_events;
pub(crate) mod run_directory;
pub(crate) mod scenario_file;
pub(crate) mod scenario_steps;
pub(crate) mod store_operations;
mod workload_adapter;

use crate::registry::name_lookup;
use std::collections::BTreeMap;

use anyhow::{Context, bail};
use partita_history::{History, OpEvent};
use partita_protocols::ProtocolKind;
use partita_simulator::{
    FaultRecord, Options, Overrides, Recorded, Scenario, Violation, simulate_for_report,
};
use partita_stored_run::node_record::{Header, NodeRecord};
use partita_stored_run::{FORMAT, Summary};
use partita_workloads::Workload;

use self::run_directory::{Recording, RunDirectory};

/// The budget of runs for minimizing a scenario.
const MINIMIZING_RUNS: u64 = 12_000;

/// A protocol, and what its clients do.
#[derive(Clone, Copy)]
pub(crate) struct Simulation {
    pub(crate) protocol: ProtocolKind,
    /// `None` for the protocol's built-in load, which checks its answers itself.
    pub(crate) workload: Option<&'static dyn Workload>,
}

/// The result of one seed.
pub(crate) struct SimulatedRun {
    pub(crate) recorded: Recorded,
    /// Empty unless the run was traced.
    faults: Vec<FaultRecord>,
    /// The kinds of the messages in the trace, by their numbers.
    message_kinds: BTreeMap<u64, &'static str>,
    /// The clients' history. For the built-in load it is empty unless the run was traced.
    operations: Vec<OpEvent>,
    /// Whether the checker gave up on the history.
    pub(crate) is_undecided: bool,
}

impl SimulatedRun {
    /// The diagram of its end.
    pub(crate) fn diagram(&self, protocol: &str) -> partita_stored_run::diagram::Diagram {
        diagram::diagram(protocol, &self.recorded, &self.message_kinds)
    }
}

/// The simulator reports a failed assertion in a protocol as a violation, so the panic needs no message.
pub(crate) fn silence_panics() {
    std::panic::set_hook(Box::new(|_| {}));
}

impl Simulation {
    /// # Errors
    /// When there is no such protocol, or no such workload for it.
    pub(crate) fn new(protocol: &str, workload: Option<&str>) -> anyhow::Result<Simulation> {
        let kind = name_lookup::protocol(protocol)?;
        let find = |name| {
            let meant = partita_workloads::find(name).map(Workload::name);
            workload_adapter::all(kind)
                .find(|it| Some(it.name()) == meant)
                .with_context(|| {
                    let what = format!("workload for a simulation of {protocol}");
                    name_lookup::unknown(&what, name, workload_adapter::all(kind).map(Workload::name))
                })
        };
        Ok(Simulation {
            protocol: kind,
            workload: workload.map(find).transpose()?,
        })
    }

    /// The simulation that a scenario names.
    pub(crate) fn of(scenario: &Scenario) -> anyhow::Result<Simulation> {
        Simulation::new(&scenario.protocol, scenario.workload.as_deref())
    }

    /// The default options, with a defect.
    ///
    /// # Errors
    /// When the protocol has no such defect.
    pub(crate) fn options(&self, defect: Option<&str>) -> anyhow::Result<Options> {
        let (defect, protocol) = (defect.map(name_lookup::defect).transpose()?, self.protocol.name());
        if let Some(defect) = defect.filter(|defect| !defect.fits(protocol)) {
            bail!("the deliberate bug `{defect}` is not one of {protocol}");
        }
        Ok(Options {
            defect,
            ..Options::default()
        })
    }

    /// Runs one seed.
    ///
    /// # Errors
    /// When its history can't be checked. The same goes for the methods below.
    pub(crate) fn run(
        &self,
        seed: u64,
        options: &Options,
        overrides: Overrides,
    ) -> anyhow::Result<SimulatedRun> {
        if let Some(workload) = self.workload {
            return workload_adapter::simulate(self.protocol, workload, seed, options, overrides);
        }
        let (recorded, faults, message_kinds) = simulate_for_report(self.protocol, seed, options, overrides);
        Ok(SimulatedRun {
            operations: client_history::history(&recorded.client_events),
            recorded,
            faults,
            message_kinds,
            is_undecided: false,
        })
    }

    /// Runs a seed, and returns it as a scenario with the faults that it drew.
    pub(crate) fn scenario(&self, seed: u64, options: Options) -> anyhow::Result<Scenario> {
        let run = self.run(seed, &options, Overrides::default())?;
        Ok(Scenario {
            workload: self.workload.map(|workload| workload.name().to_owned()),
            ..Scenario::new(self.protocol.name(), seed, options, run.recorded.schedule)
        })
    }

    /// Runs a scenario, with or without a trace.
    pub(crate) fn replay(&self, scenario: &Scenario, traced: bool) -> anyhow::Result<SimulatedRun> {
        let overrides = Overrides {
            traced,
            ..scenario.overrides()
        };
        self.run(scenario.seed, &scenario.options, overrides)
    }

    /// Stores a traced run, and returns the judge's verdict. `command` repeats the run.
    pub(crate) fn store(
        &self,
        scenario: &Scenario,
        run: &SimulatedRun,
        directory: &RunDirectory,
        command: String,
    ) -> anyhow::Result<Summary> {
        let events = run_directory::events(&run.operations, &run.faults);
        let history = History::from_events(events.clone()).context("the history of a simulated run")?;
        // A built-in load is checked like the first workload that has its functions.
        let fits = |it: &&dyn Workload| history.operations().all(|op| it.functions().contains(&op.f));
        let workload = (self.workload).or_else(|| partita_workloads::ALL.iter().copied().find(fits));
        let workload = workload.context("no workload has the functions of the protocol's own load")?;
        let mut evidence = evidence::of_run(scenario, &run.recorded, &history, workload)?;
        evidence.run.command = command;
        let header = Header {
            format: FORMAT,
            nodes: evidence.run.nodes.clone(),
            ..Header::default()
        };
        directory.end(Recording {
            scenario,
            definition: None,
            transcript: None,
            trace: None,
            events,
            // The protocol's invariants see more than statuses would show.
            nodes: &NodeRecord {
                header,
                entries: Vec::new(),
            },
            evidence,
            recorded: &run.recorded,
            diagram: &run.diagram(&scenario.protocol),
        })
    }

    /// A smaller scenario that violates the same property; `None` if this one does not fail.
    pub(crate) fn minimize(&self, scenario: &Scenario) -> anyhow::Result<Option<(Scenario, Violation)>> {
        let run = |seed: u64, options: &Options, overrides| Ok(self.run(seed, options, overrides)?.recorded);
        partita_simulator::minimize(scenario, MINIMIZING_RUNS, &run)
    }
}
