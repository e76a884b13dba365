//! A workload of real runs as the simulator's load: the same generator, and the same checker.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;

use anyhow::Context;
use partita_checker::{Analysis, Verdict};
use partita_generator::{Client, Generator, Random};
use partita_history::{Event, EventType, History, OpEvent};
use partita_protocols::store::{Answer, Command, Operation};
use partita_protocols::{Encode, ProtocolKind};
use partita_simulator::{
    ClientEvent, ClientEventKind, ClientRequest, ClientResponse, EventKind, Load, Options, Overrides,
    TraceEvent, Violation, simulate_for_report,
};
use partita_workloads::Workload;

use super::{SimulatedRun, bank, store_operations};
use crate::registry::name_lookup;

/// The name of the property that the checker decides.
pub(super) const PROPERTY: &str = "linearizability";

/// The workloads that real runs of this protocol can have.
pub(super) fn all(protocol: ProtocolKind) -> impl Iterator<Item = &'static dyn Workload> {
    let target = partita_targets::find(protocol.name());
    partita_workloads::ALL.iter().copied().filter(move |workload| {
        let offered = target.map_or(&[][..], |target| target.functions(workload.object()));
        workload.functions().iter().all(|f| offered.contains(f))
    })
}

/// Runs the checks of this workload on a history.
pub(super) fn check(workload: &dyn Workload, history: &History) -> anyhow::Result<Vec<Analysis>> {
    let check = |name| {
        let model = name_lookup::model(name)?;
        Ok(partita_checker::check(
            history,
            model,
            &Default::default(),
            &|| false,
        )?)
    };
    name_lookup::checks(workload).map(check).collect()
}

/// Runs a seed with a workload, and checks the history unless an invariant was violated first.
///
/// The checker runs at the end, but the violation gets the time at which it became certain.
pub(super) fn simulate(
    protocol: ProtocolKind,
    workload: &dyn Workload,
    seed: u64,
    options: &Options,
    mut overrides: Overrides,
) -> anyhow::Result<SimulatedRun> {
    let history = Rc::new(RefCell::new(Vec::new()));
    let client = |process| ClientState {
        process,
        invoked: None,
        next_step: None,
    };
    overrides.load = Some(Box::new(WorkloadLoad {
        object: workload.object(),
        has_reads: store_operations::has_reads(workload),
        generator: workload.generator(),
        random: partita_generator::random(seed, "operations"),
        clients: (0..options.clients as u64).map(client).collect(),
        history: Rc::clone(&history),
    }));
    let traced = overrides.traced;
    let (recorded, faults, message_kinds) = simulate_for_report(protocol, seed, options, overrides);
    let mut run = SimulatedRun {
        recorded,
        faults,
        message_kinds,
        operations: history.take(),
        is_undecided: false,
    };
    if traced {
        add_nodes(&mut run.operations, options.clients, &run.recorded.client_events);
    }
    if run.recorded.report.violation.is_some() {
        return Ok(run);
    }
    let events = run.operations.iter().cloned().map(Event::Op);
    let history = History::from_events(events).context("the history of a simulated run")?;
    let checks = check(workload, &history)?;
    run.is_undecided = checks.iter().any(|it| it.verdict == Verdict::Unknown);
    let Some(analysis) = checks.into_iter().find(|it| it.verdict == Verdict::Invalid) else {
        return Ok(run);
    };
    let prefix = analysis.anomalies.first().map(|it| it.prefix_events as usize);
    let last = prefix.and_then(|events| run.operations.get(events.checked_sub(1)?));
    let time_us = last.map_or(run.recorded.report.virtual_us, |event| event.time / 1_000);
    if traced {
        let what = EventKind::Violated {
            property: PROPERTY.to_owned(),
            text: analysis.reason.clone(),
        };
        let trace = &mut run.recorded.events;
        let at = trace.partition_point(|event| event.time_us <= time_us);
        trace.insert(
            at,
            TraceEvent {
                time_us,
                node: None,
                what,
            },
        );
    }
    run.recorded.report.violation = Some(Violation {
        time_us,
        property: PROPERTY,
        node: None,
        what: analysis.reason,
    });
    Ok(run)
}

/// Adds to each event the node that its client asked. A load does not know it.
fn add_nodes(history: &mut [OpEvent], clients: usize, events: &[ClientEvent]) {
    let requests = events
        .iter()
        .filter(|it| matches!(it.what, ClientEventKind::Asked(_)));
    let requests: BTreeMap<_, _> = requests.map(|it| ((it.client, it.time_us), it.node)).collect();
    let mut asked = BTreeMap::new();
    for event in history {
        if event.kind == EventType::Invoke {
            let key = (event.process as usize % clients, event.time / 1_000);
            asked.insert(event.process, requests.get(&key));
        }
        event.node = asked
            .get(&event.process)
            .copied()
            .flatten()
            .map(ToString::to_string);
    }
}

struct WorkloadLoad {
    object: &'static str,
    has_reads: bool,
    generator: Box<dyn Generator>,
    random: Random,
    clients: Vec<ClientState>,
    history: Rc<RefCell<Vec<OpEvent>>>,
}

struct ClientState {
    process: u64,
    invoked: Option<OpEvent>,
    /// The second request of an operation that needs two.
    next_step: Option<Operation>,
}

impl WorkloadLoad {
    fn record(&mut self, mut event: OpEvent, now_us: u64) {
        let mut history = self.history.borrow_mut();
        event.index = history.len() as u64;
        event.time = now_us * 1_000;
        self.generator.update(&event);
        history.push(event);
    }

    /// Invokes the client's next operation, and returns its first request.
    fn invoke(&mut self, client: usize, now_us: u64) -> Option<Operation> {
        let process = self.clients[client].process;
        let seat = u32::try_from(client).unwrap_or(u32::MAX);
        let op = self.generator.next(Client { process, seat }, &mut self.random)?;
        let event = OpEvent {
            key: op.key,
            ..OpEvent::new(process, EventType::Invoke, op.f, op.value)
        };
        let operation = match self.object {
            bank::OBJECT => bank::read_balances(&event),
            object => store_operations::operation(object, &event),
        }?;
        self.clients[client].invoked = Some(event.clone());
        self.record(event, now_us);
        Some(operation)
    }
}

impl Load for WorkloadLoad {
    fn ask(&mut self, client: usize, now_us: u64) -> Option<ClientRequest> {
        let next_step = self.clients[client].next_step.take();
        let operation = next_step.or_else(|| self.invoke(client, now_us))?;
        let request = match operation.only_reads() {
            true => ClientRequest::Query,
            false => ClientRequest::Apply,
        };
        let session = None;
        Some(request(Command { session, operation }.to_bytes().into()))
    }

    fn reseed(&mut self, seed: u64) {
        self.random = partita_generator::random(seed, "operations");
    }

    fn settle(&mut self, client: usize, response: ClientResponse, now_us: u64) -> Result<(), String> {
        let clients = self.clients.len() as u64;
        let client = &mut self.clients[client];
        let Some(mut event) = client.invoked.take() else {
            return Ok(());
        };
        match response {
            ClientResponse::Answer(Answer::Transaction(parts)) if self.object == bank::OBJECT => {
                client.next_step = bank::advance(&mut event, parts)?;
                if client.next_step.is_some() {
                    client.invoked = Some(event);
                    return Ok(());
                }
            }
            ClientResponse::Answer(answer) => store_operations::complete(&mut event, answer)?,
            ClientResponse::Refused => event.kind = EventType::Fail,
            ClientResponse::Unknown => {
                event.kind = EventType::Info;
                // The operation may still take effect, so the client goes on as a new process.
                client.process += clients;
            }
        }
        self.record(event, now_us);
        Ok(())
    }

    fn has_reads(&self) -> bool {
        self.has_reads
    }
}

#[cfg(test)]
mod tests {
    use partita_simulator::Recorded;

    use super::super::Simulation;
    use super::*;

    fn run_of(workload: &str, seed: u64, defect: Option<&str>, traced: bool) -> SimulatedRun {
        let simulation = Simulation::new("raft", Some(workload)).unwrap();
        let overrides = Overrides {
            traced,
            ..Overrides::default()
        };
        simulation
            .run(seed, &simulation.options(defect).unwrap(), overrides)
            .unwrap()
    }

    fn run(seed: u64, defect: Option<&str>, traced: bool) -> Recorded {
        run_of("register", seed, defect, traced).recorded
    }

    #[test]
    fn every_workload_of_real_runs_passes_and_each_of_its_functions_succeeds() {
        let is_stored = |it: &&&dyn Workload| {
            !["broadcast", "echo", "log", "mvcc", "ordered-map", "sql"].contains(&it.object())
        };
        assert_eq!(
            all(ProtocolKind::Raft).count(),
            partita_workloads::ALL.iter().filter(is_stored).count()
        );
        for workload in all(ProtocolKind::Raft) {
            let (name, run) = (workload.name(), run_of(workload.name(), 1, None, false));
            assert_eq!(
                (run.recorded.report.violation, run.is_undecided),
                (None, false),
                "{name}"
            );
            for f in workload.functions() {
                let is_ok = |event: &OpEvent| event.f == *f && event.kind == EventType::Ok;
                assert!(run.operations.iter().any(is_ok), "{name}: {f}");
            }
        }
    }

    #[test]
    fn stale_reads_of_sets_and_counters_are_found() {
        for name in ["set", "counter"] {
            let simulation = Simulation::new("raft", Some(name)).unwrap();
            let options = simulation.options(Some("stale-reads")).unwrap();
            let run = |seed| simulation.run(seed, &options.guided(seed), Overrides::default());
            let found = (0..100).find_map(|seed| run(seed).unwrap().recorded.report.violation);
            assert_eq!(found.expect(name).property, PROPERTY, "{name}");
        }
    }

    /// With a defect, an invariant fails before the clients of these workloads see anything, so a result is falsified instead.
    #[test]
    fn an_item_a_token_or_an_id_that_is_given_twice_is_found() {
        for (name, f) in [
            ("queue", "dequeue"),
            ("lock", "acquire"),
            ("unique-ids", "generate"),
        ] {
            let mut events = run_of(name, 1, None, false).operations;
            let has_result = |it: &&mut OpEvent| it.f == f && it.kind == EventType::Ok && !it.value.is_null();
            let mut results = events.iter_mut().filter(has_result);
            let first = results.next().unwrap();
            results.find(|it| it.key == first.key).unwrap().value = first.value.clone();
            let history = History::from_events(events.into_iter().map(Event::Op)).unwrap();
            let checks = check(partita_workloads::find(name).unwrap(), &history).unwrap();
            assert_eq!(checks[0].verdict, Verdict::Invalid, "{name}");
        }
    }

    #[test]
    fn the_checker_judges_what_simulated_clients_saw() {
        for seed in 0..5 {
            let report = run(seed, None, false).report;
            assert_eq!(report.violation, None, "seed {seed}");
            assert!(report.counts.writes > 20, "seed {seed}: {:?}", report.counts);
            assert_eq!(run(seed, None, false).report, report, "seed {seed}, again");
        }
        let found = (0..200).find_map(|seed| run(seed, Some("stale-reads"), false).report.violation);
        assert_eq!(found.expect("a stale read").property, PROPERTY);
    }

    /// No anomaly without a defect, and one with it.
    #[test]
    fn transactions_run_in_virtual_time() {
        let run = |name: &str, seed, defect| {
            assert!(Simulation::new("paxos", Some(name)).is_err(), "{name}");
            run_of(name, seed, defect, false).recorded.report.violation
        };
        for name in ["txn-append", "multi-register"] {
            for seed in 0..3 {
                assert_eq!(run(name, seed, None), None, "{name}, seed {seed}");
            }
            let found = (0..200).find_map(|seed| run(name, seed, Some("early-acks")));
            assert!(found.is_some(), "{name} finds nothing");
        }
    }

    #[test]
    fn a_trace_tells_when_the_contradiction_became_certain() {
        let found = (0..200)
            .map(|seed| run(seed, Some("stale-reads"), true))
            .find(|recorded| recorded.report.violation.is_some())
            .expect("a stale read");
        let violation = found.report.violation.expect("a stale read");
        assert!(violation.time_us < found.report.virtual_us, "{violation:?}");
        let told = super::super::diagram::until_violation(&found.events);
        assert!(told.len() < found.events.len());
        let last = told.last().expect("events");
        assert_eq!(last.time_us, violation.time_us);
        assert!(matches!(last.what, EventKind::Violated { .. }), "{last}");
        assert!(found.events.is_sorted_by_key(|event| event.time_us));
    }
}
