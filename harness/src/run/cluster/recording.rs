//! What goes into the [record of the nodes](partita_stored_run::node_record) before the load, and when all is over.

use std::fs::File;
use std::io::BufReader;

use anyhow::Context;
use partita_nemesis::NodeChange;
use partita_stored_run::node_record::{Event, Header};
use partita_stored_run::timeline::LogReader;
use partita_stored_run::{RunFile, log_times};
use regex::bytes::Regex;

use super::setup::RunContext;
use super::startup::LiveCluster;
use crate::run::lock;
use crate::run::observe::logged_elections::Log;

pub(crate) fn begin(run: &RunContext<'_>, live: &LiveCluster) -> anyhow::Result<()> {
    let (plan, facts) = (run.plan, live.launcher.target.facts());
    let has_logs = (0..plan.nodes.len()).any(|node| run.deployment.log(&live.faults.cluster, node).is_some());
    let header = Header {
        format: partita_stored_run::FORMAT,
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
        has_exact_times: false,
        has_monotonic_status: facts.has_monotonic_status,
        has_durable_term: facts.has_durable_term,
        may_forget_term: facts.may_forget_term,
        writes_trace: plan.expects_trace(),
        has_atomic_checksums: facts.has_atomic_checksums,
        may_have_atomic_checksums: facts.may_have_atomic_checksums,
        checksum_kind: live.status.observer.checksum_kind().into(),
        group: String::new(),
    };
    live.recorder.cluster(&header);
    for (group, (names, lists)) in &live.first_members {
        let events = lists
            .iter()
            .map(|it| Event::FirstMembers(it.clone()).in_group(group));
        live.recorder.each_node(names, events);
    }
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
    let faults = partita_history::jsonl::read(
        BufReader::new(File::open(RunFile::Faults.of(&run.directory))?),
        true,
    )?
    .faults;
    let now = live.recorder.now();
    let run_us = live.zero.us..=live.zero.us.saturating_add_unsigned(now / 1_000);
    for node in 0..cluster.len() {
        // A node that was never started has none.
        let Some(path) = run.deployment.log(cluster, node).filter(|it| it.is_file()) else {
            continue;
        };
        let name = cluster.name(node);
        let mut reader = LogReader::new(name, run_us.clone(), &faults);
        let log = Log {
            pattern: pattern.as_ref(),
            lengths: partita_stored_run::read_records(
                &path.with_file_name(log_times::FILE),
                &mut Vec::new(),
            )?,
            rewinds: Vec::from_iter(lock(&live.launcher.rewinds).log_lengths.iter().map(|it| it[node])),
        };
        let elections =
            File::open(&path).and_then(|it| log.read(BufReader::with_capacity(1 << 20, it), &mut reader));
        let elections = elections.with_context(|| format!("can't read {}", path.display()))?;
        for (time, event) in elections.into_iter().filter(|_| facts.logs_one_leader_a_term()) {
            live.recorder.node_at(time.unwrap_or(now), name, event);
        }
        reader
            .finish()
            .for_each(|it| live.recorder.node_at(it.time, name, it.event));
    }
    written(live)
}

fn written(live: &LiveCluster) -> anyhow::Result<()> {
    live.recorder.broken().map_or(Ok(()), |error| {
        Err(anyhow::anyhow!("can't record the run: {error}"))
    })
}
