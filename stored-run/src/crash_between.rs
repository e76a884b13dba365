//! Which crash lies between a write and the read that lacks it.

use partita_checker::{Analysis, Model, Options};
use partita_history::{FaultEvent, History, Operation, Outcome};

use crate::fault_names::{CRASHES_UNTIL_HEALED, OTHER_CRASHES};
use crate::history_queries::{began, ended, injected};
use crate::missed_operation;

/// Whether the nodes that a fault hit answer nothing from then until it is healed.
pub fn ends_node(fault: &FaultEvent) -> bool {
    CRASHES_UNTIL_HEALED.contains(&fault.f.as_str())
}

/// Whether a fault ends nodes without warning.
fn is_crash(fault: &FaultEvent) -> bool {
    ends_node(fault) || OTHER_CRASHES.contains(&fault.f.as_str())
}

/// The crash that most likely took a write, and how many crashes (of this node, if one is given) lie between the write's start and
/// the end of the first read that lacks it. That is the first at which a disk lost something, or else the first.
pub fn crash_between<'a>(
    history: &'a History,
    node: Option<&str>,
    write_began: u64,
    read_ended: u64,
) -> Option<(&'a FaultEvent, usize)> {
    let counts = |name: &String| node.is_none_or(|node| node == name);
    let between = Vec::from_iter(history.faults.iter().filter(|fault| {
        injected(fault)
            && is_crash(fault)
            && fault.value.nodes.iter().any(counts)
            && write_began <= fault.time
            && fault.time <= read_ended
    }));
    let first = between.iter().min_by_key(|fault| {
        let mut losses = fault.value.disk_losses.iter();
        (
            !losses.any(|loss| counts(&loss.node) && !loss.is_empty()),
            began(fault),
        )
    })?;
    Some((*first, between.len()))
}

/// The write and the read of a check's first anomaly that have a crash between them. The read is its culprit. The write is the
/// one that it missed. If the anomaly does not say, it is the last such operation that is not known to change nothing.
pub fn write_and_read<'a>(history: &'a History, check: &Analysis) -> Option<[Operation<'a>; 2]> {
    let anomaly = check.anomalies.first()?;
    let read = history.get(anomaly.culprit)?;
    let model = Model::by_name(&check.model).map(|model| (model.specification)(&Options::default()));
    let only_reads = |operation: &Operation<'_>| {
        let model = model.as_ref();
        model.is_some_and(|it| matches!(it.classify(operation), Ok(Some(class)) if it.is_observer(&class)))
    };
    let missed = missed_operation::missed(history, anomaly);
    let (_, write) = missed_operation::earlier(history, anomaly)
        .into_iter()
        .find(|(id, it)| {
            missed.map_or(it.outcome == Outcome::Ok && !only_reads(it), |missed| {
                *id == missed
            }) && crash_between(history, None, it.invoked.time, ended(&read)).is_some()
        })?;
    Some([write, read])
}

#[cfg(test)]
mod tests {
    use partita_checker::Anomaly;
    use partita_history::disk_loss::{DiskLoss, LostChange};
    use serde_json::json;

    use super::*;

    fn fault(f: &str, at: u64) -> String {
        let value = json!({"id": at, "phase": "injected", "outcome": "took", "started": at, "nodes": ["n1"]});
        format!(
            "{}\n",
            json!({"time": at + 1, "process": "nemesis", "type": "fault", "f": f, "value": value})
        )
    }

    fn operation(f: &str, value: u64, at: u64) -> String {
        let event = |kind, time| json!({"time": time, "process": 0, "type": kind, "f": f, "value": value});
        format!("{}\n{}\n", event("invoke", at), event("ok", at + 2))
    }

    fn history(lines: &[String]) -> History {
        partita_history::jsonl::read(lines.concat().as_bytes(), false).unwrap()
    }

    #[test]
    fn the_crash_is_between_the_write_and_the_read() {
        let faults = [
            ("power-cut", 10),
            ("pause", 20),
            ("kill", 30),
            ("kill", 40),
            ("power-cut", 50),
            ("power-cut", 60),
        ];
        let mut history = history(&faults.map(|(f, at)| fault(f, at)));
        let lost = DiskLoss::new("n1", vec![LostChange::Creation { path: "log".into() }]);
        history.faults[5].value.disk_losses = vec![lost];
        assert_eq!(crash_between(&history, Some("n2"), 0, 99), None);
        let chosen = |write, read| {
            crash_between(&history, Some("n1"), write, read).map(|(it, count)| (it.value.id, count))
        };
        assert_eq!(chosen(15, 35), Some((30, 1)));
        assert_eq!(chosen(15, 45), Some((30, 2)));
        assert_eq!(chosen(15, 99), Some((60, 4)));
        assert_eq!(chosen(15, 25), None);
    }

    #[test]
    fn the_write_is_the_last_change_before_a_crash() {
        let history = history(&[
            operation("write", 1, 10),
            fault("kill", 20),
            operation("write", 2, 30),
            operation("read", 2, 40),
            fault("kill", 50),
            operation("read", 1, 60),
        ]);
        let check = Analysis {
            model: "register".into(),
            anomalies: vec![Anomaly::new(&history, "lost write", vec![0, 1, 2, 3], "")],
            ..Analysis::default()
        };
        let times = write_and_read(&history, &check).map(|both| both.map(|it| it.invoked.time));
        assert_eq!(times, Some([30, 60]));
    }
}
