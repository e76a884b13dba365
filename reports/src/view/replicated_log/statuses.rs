//! Frames for a run without a trace: one for each status that says something new.

use std::collections::BTreeMap;
use std::path::Path;
use std::rc::Rc;

use partita_consensus::explain::{Frame, NodeState};
use serde::Deserialize;

use crate::load_run::{Run, read_records};
use crate::run::{Metric, RunFile};

/// A line of the nodes' record, as far as it has members. The metrics lack them.
#[derive(Default, Deserialize)]
#[serde(default)]
struct Recorded {
    time: u64,
    node: String,
    event: Event,
}

#[derive(Default, Deserialize)]
struct Event {
    status: Option<Status>,
}

#[derive(Deserialize)]
struct Status {
    members: Option<Vec<String>>,
}

/// Empty unless several nodes have positions in a log.
pub(super) fn frames(run: &Run, directory: Option<&Path>, notes: &mut Vec<String>) -> Vec<Frame> {
    if run.summary.nodes.len() < 2 || !run.metrics.iter().any(|it| it.applied.max(it.commit) > Some(0)) {
        return Vec::new();
    }
    let recorded = directory.map_or(Ok(Vec::new()), |it| {
        read_records::<Recorded>(&RunFile::Nodes.of(it), notes)
    });
    let recorded = recorded
        .map_err(|it| notes.push(format!("The members are left out: {it}.")))
        .unwrap_or_default();
    let members = BTreeMap::from_iter(
        recorded
            .iter()
            .filter_map(|it| Some(((&it.node, it.time), it.event.status.as_ref()?.members.as_ref()))),
    );
    // A system that has only one position gives it as both.
    let has_commit = run.metrics.iter().any(|it| it.commit != it.applied);
    let mut metrics = Vec::from_iter(&run.metrics);
    metrics.sort_by_key(|it| it.time);
    let (mut frames, mut nodes) = (Vec::new(), BTreeMap::new());
    for metric in metrics {
        // Earlier releases stored 0 for what a node did not report.
        let reported = |number: Option<u64>| number.filter(|&it| it > 0);
        let latest = members
            .range((&metric.node, 0)..=(&metric.node, metric.time))
            .next_back();
        let state = Rc::new(NodeState {
            node: metric.node.clone(),
            term: reported(metric.term),
            role: if metric.up {
                metric.role.clone()
            } else {
                Some("no status".into())
            },
            members: latest
                .and_then(|it| *it.1)
                .filter(|_| metric.up)
                .map(|it| vec![it.clone()]),
            commit: reported(metric.commit).filter(|_| has_commit),
            applied: reported(metric.applied),
            ..NodeState::default()
        });
        let old = nodes.insert(&metric.node, Rc::clone(&state));
        if old.as_ref() != Some(&state) {
            let is_notable = old.is_none_or(|it| {
                (it.term, &it.role, &it.members) != (state.term, &state.role, &state.members)
            });
            let line = frames.len() as u64 + 1;
            frames.push(Frame {
                line,
                time: Some(metric.time),
                node: metric.node.clone(),
                what: said(metric, &state),
                indexes: None,
                is_notable,
                rank: Frame::rank(line, is_notable, false),
                nodes: nodes.values().cloned().collect(),
            });
        }
    }
    frames
}

fn said(metric: &Metric, state: &NodeState) -> String {
    let parts = [
        state.role.clone().filter(|it| !it.is_empty()),
        state.term.map(|it| format!("term {it}")),
        state.commit.map(|it| format!("commit {it}")),
        state.applied.map(|it| format!("applied {it}")),
    ];
    match metric.up {
        true => format!(
            "gave its status: {}",
            Vec::from_iter(parts.into_iter().flatten()).join(", ")
        ),
        false => "gave no status".into(),
    }
}
