//! Says when a majority of a host's nodes was healthy, for the checks of liveness. In doubt a fault takes more, which can only hide a finding.

use std::ops::Range;

use partita_protocols::NodeId;
use partita_simulator::schedule::Fault;
use partita_simulator::{FaultRecord, HostRun, Phase, Scenario};
use partita_stored_run::evidence::{Conditions, Evidence, Impairment};

use super::Hosted;

const MS: u64 = 1_000_000;
/// A client of the simulator gives up sooner. The judge takes this for the time after which a silence says nothing.
const OPERATION_TIMEOUT: u64 = 100 * MS;

/// The conditions of a run with this evidence, or why its liveness can't be measured.
pub(super) fn of(
    evidence: &Evidence,
    hosted: &Hosted,
    scenario: &Scenario,
    run: &HostRun,
) -> Result<Conditions, &'static str> {
    let injected = || run.faults.iter().filter(|it| it.phase == Phase::Injected);
    let nodes = &evidence.run.nodes;
    let obstacles = [
        (
            scenario.options.nodes < 3,
            "a cluster of fewer than three nodes can lose none",
        ),
        (
            injected().any(|it| it.fault.changes_members()),
            "the members changed",
        ),
    ];
    if let Some((_, why)) = obstacles.into_iter().find(|it| it.0) {
        return Err(why);
    }
    // A node whose addition was refused runs, but is no member.
    let strangers = Impairment {
        during: 0..u64::MAX,
        nodes: (scenario.options.nodes..nodes.len()).collect(),
        are_removed: true,
        ..Impairment::default()
    };
    let of_exits = evidence.exits.crashes.iter().map(|crash| Impairment {
        during: crash.time.unwrap_or(0)..u64::MAX,
        nodes: Vec::from_iter(nodes.iter().position(|it| *it == crash.node)),
        ..Impairment::default()
    });
    let max_outage = scenario
        .host
        .as_ref()
        .and_then(|it| Some(hosted.outage_limit_ms(it)? * MS));
    let until = evidence.load.stopped_at.unwrap_or_default();
    let of_silences =
        silences(run, until, max_outage.map_or(u64::MAX, |it| it / 2)).map(|during| Impairment {
            during,
            nodes: (0..nodes.len()).collect(),
            ..Impairment::default()
        });
    let of_faults = injected().filter_map(|it| of_fault(it, run, nodes));
    let strangers = Some(strangers).filter(|it| !it.nodes.is_empty());
    Ok(Conditions {
        nodes: nodes.clone(),
        has_direct_calls: true,
        operation_timeout: OPERATION_TIMEOUT,
        until,
        impairments: of_faults
            .chain(strangers)
            .chain(of_exits)
            .chain(of_silences)
            .collect(),
        max_outage,
        max_outage_per_key: hosted.host.max_outage_per_key,
        stable_leader: hosted.host.has_stable_leader,
        ..Conditions::default()
    })
}

/// The times of more than `longest` in which no request came, as in a scenario that was shrunk. A call that is open meanwhile shows nothing.
fn silences(run: &HostRun, until: u64, longest: u64) -> impl Iterator<Item = Range<u64>> {
    let requests = run.calls.iter().map(|it| it.began_us * 1_000).chain([until]);
    let gaps = requests.scan(0, |start, end| Some(std::mem::replace(start, end)..end));
    gaps.filter(move |it| it.end.saturating_sub(it.start) > longest)
}

fn of_fault(record: &FaultRecord, run: &HostRun, names: &[String]) -> Option<Impairment> {
    let indexes = |nodes: &[NodeId]| {
        Vec::from_iter(
            nodes
                .iter()
                .filter_map(|node| names.iter().position(|it| it == node.as_str())),
        )
    };
    let is_healing = |it: &&FaultRecord| it.number == record.number && it.phase == Phase::Healed;
    let healed = run.faults.iter().find(is_healing);
    // An instant still ends the time in which a majority was healthy.
    let mut during = record.time_us * 1_000..healed.map_or(u64::MAX, |it| it.time_us * 1_000 + 1);
    let (mut nodes, mut links) = (indexes(record.fault.nodes()), Vec::new());
    match &record.fault {
        Fault::Snapshot(_) | Fault::Echo(_) | Fault::RepeatRequest(_) => return None,
        Fault::Partition { other, .. } | Fault::Hold { other, .. } => {
            let others = indexes(other);
            links.extend(
                nodes
                    .drain(..)
                    .flat_map(|one| others.iter().map(move |&other| (one, other))),
            );
        }
        // The clock then stands still for so long.
        Fault::ClockJump {
            by_ms: by_ms @ ..0, ..
        } => during.end = during.start + by_ms.unsigned_abs() * MS,
        Fault::Transfer(_) | Fault::Action { .. } => nodes = (0..names.len()).collect(),
        _ if nodes.is_empty() => nodes = (0..names.len()).collect(),
        _ => {}
    }
    Some(Impairment {
        fault: Some(record.fault.name().into()),
        during,
        nodes,
        links,
        ..Impairment::default()
    })
}
