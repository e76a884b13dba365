//! What a run of a host has seen of its nodes, as the record of a real run.

use partita_simulator::{HostRun, NodeEntry, Seen};
use partita_stored_run::FORMAT;
use partita_stored_run::evidence::Crash;
use partita_stored_run::node_record::{Entry, Event, Header, NodeRecord, Sample};
use partita_targets::Host;

pub(super) fn of(host: &Host, nodes: Vec<String>, run: &HostRun, crashes: &[Crash]) -> NodeRecord {
    let exits = crashes.iter().map(|it| Entry {
        time: it.time.unwrap_or_default(),
        node: it.node.clone(),
        event: Event::Exited {
            how: it.last_words.clone(),
            data_since: 0,
        },
    });
    let mut record = NodeRecord::default();
    record.extend(run.nodes.iter().filter_map(entry).chain(exits));
    // A system without leaders or without terms has made no such promise.
    let leads_term = |it: &Entry| matches!(&it.event, Event::Status(status) if status.led_term().is_some());
    record.header = Header {
        format: FORMAT,
        nodes,
        has_definition: true,
        sees_exits: Some(true),
        one_leader_by_status: host.has_one_leader_a_term && record.entries.iter().any(leads_term),
        follows_statuses: true,
        has_exact_times: true,
        has_monotonic_status: host.has_monotonic_status,
        has_durable_term: host.durable_term == Some(true),
        may_forget_term: host.durable_term == Some(false),
        writes_trace: host.writes_trace,
        ..Header::default()
    };
    record
}

fn entry(it: &NodeEntry) -> Option<Entry> {
    let event = match it.seen {
        Seen::Start => Event::Started {},
        Seen::Status(status) => Event::Status(Sample {
            role: status.role.name().into(),
            term: status.term,
            applied: status.applied,
            ..Sample::default()
        }),
        Seen::Exit => return None,
    };
    Some(Entry {
        time: it.time_us * 1_000,
        node: it.node.to_string(),
        event,
    })
}
