//! The simulator's fault records as events of a history.

use partita_history::{
    ClockChange, DirectedLink, FaultEffect, FaultEvent, FaultOutcome, FaultPhase, FaultValue,
};
use partita_protocols::NodeId;
use partita_simulator::schedule::Fault;
use partita_simulator::{FaultRecord, Phase};

/// The event for a record. Its index is not set.
pub(crate) fn event(record: &FaultRecord) -> FaultEvent {
    let (fault, time) = (&record.fault, record.time_us * 1_000);
    let (phase, outcome, evidence) = match record.phase {
        Phase::Planned => (FaultPhase::Planned, None, ""),
        Phase::Skipped(why) => (FaultPhase::Injected, Some(FaultOutcome::Skipped), why),
        Phase::Injected => (FaultPhase::Injected, Some(FaultOutcome::Confirmed), ""),
        Phase::Healed => (FaultPhase::Healed, Some(FaultOutcome::Confirmed), ""),
    };
    let roles = record.roles.iter();
    FaultEvent {
        index: 0,
        time,
        f: fault.name().to_owned(),
        value: FaultValue {
            id: record.number as u64,
            phase,
            outcome,
            what: details(fault),
            started: time,
            nodes: names(fault.nodes()),
            roles: roles
                .map(|(node, role)| (node.to_string(), role.name().to_owned()))
                .collect(),
            links: cut(fault).iter().map(ToString::to_string).collect(),
            effect: (record.phase == Phase::Injected).then(|| effect(fault)),
            evidence: evidence.to_owned(),
            disk_losses: Vec::new(),
            spans: Vec::new(),
        },
    }
}

fn names(nodes: &[NodeId]) -> Vec<String> {
    nodes.iter().map(ToString::to_string).collect()
}

/// What a fault does, or else its nodes.
fn details(fault: &Fault) -> String {
    match fault {
        Fault::Partition { one, other, one_way } | Fault::Hold { one, other, one_way } => {
            let sign = if *one_way { ">" } else { "|" };
            format!("{} {sign} {}", names(one).join(", "), names(other).join(", "))
        }
        Fault::Clock { percent, .. } => format!("{percent} % of the right speed"),
        Fault::ClockJump { by_ms, .. } => format!("by {by_ms} ms"),
        Fault::Loss(percent) | Fault::Duplicate(percent) | Fault::Reorder(percent) => {
            format!("{percent} % of the messages")
        }
        Fault::ReorderRare(percent) => format!("{percent} % of the messages of rare kinds"),
        Fault::ChangeMembers { .. } => Vec::from_iter(fault.parts().iter().map(Fault::to_string)).join(", "),
        Fault::Rest => "the clients send nothing".into(),
        Fault::Storm => "many messages are lost, repeated or late".into(),
        _ => names(fault.nodes()).join(", "),
    }
}

/// The links that it cuts.
fn cut(fault: &Fault) -> Vec<DirectedLink> {
    let (Fault::Partition { one, other, one_way } | Fault::Hold { one, other, one_way }) = fault else {
        return Vec::new();
    };
    let link = |from: &NodeId, to: &NodeId| DirectedLink {
        from: from.to_string(),
        to: to.to_string(),
    };
    let pairs = one.iter().flat_map(|a| other.iter().map(move |b| (a, b)));
    let both = pairs.flat_map(|(a, b)| {
        let back = (!one_way).then(|| link(b, a));
        std::iter::once(link(a, b)).chain(back)
    });
    both.collect()
}

fn effect(fault: &Fault) -> FaultEffect {
    let nodes_were = match fault {
        Fault::Kill(_) | Fault::KillAtSync(_) => "killed",
        Fault::Crash(_) | Fault::CrashAtSync(_) => "hit by a power failure",
        Fault::TornWrite(_) => "killed during a write",
        Fault::Pause(_) => "paused",
        Fault::SlowDisk(_) => "slowed down by its disk",
        Fault::Rot(_) => "restarted with a damaged file",
        Fault::AddMember(_) => "added to the cluster",
        Fault::RemoveMember(_) => "removed from the cluster",
        Fault::Transfer(_) => "asked to take over the leadership",
        Fault::Snapshot(_) => "told to take a snapshot",
        Fault::Echo(_) => "given its last messages again",
        Fault::Stop(_) => "stopped",
        Fault::AddLearner(_) => "added as a learner",
        Fault::Demote(_) => "made a learner",
        Fault::ChangeMembers { .. } => "named in a change of the members",
        Fault::Action { name, .. } => &format!("asked for the action {name}"),
        Fault::FailurePoint { name, .. } => &format!("exposed to the failure point {name}"),
        Fault::StuckDisk(_) => "left with a disk that ends no write",
        Fault::RepeatRequest(_) => "given an append once more",
        Fault::Hold { .. }
        | Fault::ReorderRare(_)
        | Fault::Loss(_)
        | Fault::Duplicate(_)
        | Fault::Reorder(_)
        | Fault::Rest
        | Fault::Partition { .. }
        | Fault::Storm
        | Fault::Clock { .. }
        | Fault::ClockJump { .. } => "",
    };
    let (ahead_ns, drift_ppm) = match fault {
        Fault::ClockJump { by_ms, .. } => (Some(by_ms * 1_000_000), None),
        Fault::Clock { percent, .. } => (None, Some((i64::from(*percent) - 100) * 10_000)),
        _ => (None, None),
    };
    let changes_clocks = ahead_ns.or(drift_ppm).is_some();
    let clocks = fault.nodes().iter().filter(|_| changes_clocks);
    let clocks = clocks.map(|node| ClockChange {
        node: node.to_string(),
        clock: "monotonic".to_owned(),
        ahead_ns,
        drift_ppm,
        every_ns: None,
    });
    FaultEffect {
        nodes_were: nodes_were.to_owned(),
        cut: cut(fault),
        clocks: clocks.collect(),
        ..FaultEffect::default()
    }
}

#[cfg(test)]
mod tests {
    use partita_simulator::schedule::{Entry, Schedule};
    use partita_simulator::{Options, Scenario};

    use super::super::Simulation;
    use super::*;

    fn id(name: &str) -> NodeId {
        NodeId::new(name).unwrap()
    }

    #[test]
    fn a_fault_says_what_it_did() {
        let cut = Fault::Partition {
            one: vec![id("n1")],
            other: vec![id("n2"), id("n3")],
            one_way: true,
        };
        let slow = Fault::Clock {
            node: id("n2"),
            percent: 80,
        };
        let entries = [cut, slow].map(|fault| Entry {
            at_us: 1,
            fault,
            for_us: 5,
        });
        let scenario = Scenario::new("raft", 1, Options::default(), Schedule(entries.into()));
        let run = Simulation::of(&scenario)
            .unwrap()
            .replay(&scenario, true)
            .unwrap();
        let phases: Vec<_> = run.faults.iter().map(event).collect();
        let effects: Vec<&FaultEffect> = phases
            .iter()
            .filter_map(|phase| phase.value.effect.as_ref())
            .collect();
        let links: Vec<String> = effects[0].cut.iter().map(ToString::to_string).collect();
        assert_eq!(links, ["n1>n2", "n1>n3"]);
        assert_eq!(effects[1].clocks[0].drift_ppm, Some(-200_000));
        assert_eq!(effects.len(), 2, "only injections have one");
    }
}
