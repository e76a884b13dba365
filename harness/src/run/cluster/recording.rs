//! What goes into the [record of the nodes](partita_reports::node_record) before the load, and when all is over.

use std::fs::File;
use std::io::{BufReader, Read};

use anyhow::Context;
use partita_nemesis::NodeChange;
use regex::bytes::Regex;

use super::setup::RunContext;
use super::startup::LiveCluster;
use crate::run::lock;
use crate::run::observe::logged_elections;
use partita_reports::node_record::{Event, Header};

pub(crate) fn begin(run: &RunContext<'_>, live: &LiveCluster) -> anyhow::Result<()> {
    let (plan, facts) = (run.plan, live.launcher.target.facts());
    let has_logs = (0..plan.nodes.len()).any(|node| run.deployment.log(&live.faults.cluster, node).is_some());
    let header = Header {
        format: partita_reports::run::FORMAT,
        nodes: plan.nodes.clone(),
        has_definition: facts.definition.is_some(),
        is_attached: plan.placement.is_attached(),
        sees_exits: Some(run.deployment.sees_processes()),
        changes_members: plan.changes_members(),
        one_leader_by_status: facts.has_one_leader_a_term,
        one_leader_by_logs: facts.logs_one_leader_a_term() && (has_logs || plan.placement.is_attached()),
        follows_statuses: (facts.has_majorities && !facts.is_ours || facts.definition.is_some())
            && !plan.placement.is_attached()
            && plan.load() == crate::plan::Load::Clients,
        has_monotonic_status: facts.has_monotonic_status,
        has_durable_term: facts.has_durable_term,
        writes_trace: facts.writes_trace,
        has_atomic_checksums: facts.has_atomic_checksums,
        checksum_kind: live.status.observer.checksum_kind().into(),
    };
    live.recorder.cluster(&header);
    live.recorder.each_node(
        &plan.nodes,
        live.first_members
            .iter()
            .flatten()
            .cloned()
            .map(Event::FirstMembers),
    );
    written(live)
}

/// # Errors
/// When a log can't be read, or a part of the record could not be written.
pub(crate) fn finish(run: &RunContext<'_>, live: &LiveCluster) -> anyhow::Result<()> {
    let (cluster, facts) = (&live.faults.cluster, run.target.facts());
    for (at, node, change) in cluster.node_changes() {
        let event = match change {
            NodeChange::Started => Event::Started {},
            NodeChange::Wiped => Event::Wiped {},
        };
        let time = at.saturating_duration_since(live.recorder.moment(0)).as_nanos();
        live.recorder.node_at(time.try_into()?, cluster.name(node), event);
    }
    let pattern = facts.election_log.map(Regex::new).transpose()?;
    for node in (0..cluster.len()).filter(|_| facts.logs_one_leader_a_term()) {
        // A node that was never started has none.
        let Some(log) = run.deployment.log(cluster, node).filter(|it| it.exists()) else {
            continue;
        };
        // Terms may begin anew at each rewind.
        let ends = Vec::from_iter(lock(&live.launcher.rewinds).log_lengths.iter().map(|it| it[node]));
        let cannot = || format!("can't read {}", log.display());
        let (mut text, mut done) = (BufReader::new(File::open(&log).with_context(cannot)?), 0);
        for (rewinds, end) in ends.into_iter().chain([u64::MAX]).enumerate() {
            let part = (&mut text).take(end.saturating_sub(std::mem::replace(&mut done, end)));
            for event in logged_elections::read(part, pattern.as_ref(), rewinds).with_context(cannot)? {
                live.recorder.node(cluster.name(node), event);
            }
        }
    }
    written(live)
}

fn written(live: &LiveCluster) -> anyhow::Result<()> {
    live.recorder.broken().map_or(Ok(()), |error| {
        Err(anyhow::anyhow!("can't record the run: {error}"))
    })
}
