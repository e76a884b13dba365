//! Holds each claim about a followed write against the lines of the trace, which it reads in its own plain way.

use std::collections::{BTreeMap, BTreeSet};

use partita_consensus::explain::{Claim, Removal, Trail, clock_line};
use serde_json::Value;

use super::*;

fn entries(event: &Value) -> &[Value] {
    event["entries"].as_array().map_or(
        event.get("entry").map_or(&[], std::slice::from_ref),
        Vec::as_slice,
    )
}

fn number(value: &Value) -> u64 {
    value.as_u64().or(value[0].as_u64()).unwrap_or(0)
}

/// A node's stored entries after these events, and the index of its snapshot.
fn disk<'a>(events: &'a [Value], node: &str, is_raft: bool) -> (BTreeMap<u64, &'a Value>, u64) {
    let (mut log, mut snapshot) = (BTreeMap::new(), 0);
    for event in events
        .iter()
        .filter(|it| it["n"] == node && (it["e"] == "start" || it["e"] == "stored"))
    {
        if event["e"] == "start" {
            (log, snapshot) = (BTreeMap::new(), 0);
        }
        snapshot = snapshot.max(number(&event["snapshot"]));
        let deleted = number(&event["delete"])..=number(&event["delete"][1]);
        let replaced = entries(event)
            .first()
            .filter(|_| is_raft)
            .map_or(u64::MAX, number);
        log.retain(|index, _| !deleted.contains(index) && *index < replaced);
        log.extend(entries(event).iter().map(|it| (number(it), it)));
    }
    (log, snapshot)
}

/// For a write that was under way during these lines.
fn verify(events: &[Value], write: std::ops::Range<usize>, claims: &[(Option<u64>, Claim)], is_raft: bool) {
    let linked = claims.iter().find_map(|it| match it {
        (Some(line), Claim::Linked { entry, .. }) => Some((*line, *entry)),
        _ => None,
    });
    // The entries with commands that the trace shows for the first time during the write.
    let mut seen = BTreeSet::new();
    let all_entries = (1..)
        .zip(events)
        .flat_map(|(line, it)| entries(it).iter().map(move |it| (line, it)));
    let new = all_entries.filter(|(line, it)| {
        let ballot = if is_raft { &it[1] } else { &Value::Null };
        seen.insert(format!("{} {ballot} {}", it[0], it[2])) && write.contains(line) && it[2].is_u64()
    });
    let new = Vec::from_iter(new.map(|it| it.1));
    let hashes = BTreeSet::from_iter(new.iter().map(|it| number(&it[2])));
    let is_commit = |event: &Value, index| {
        let members = ["last", "commit", "entry", "snapshot"];
        event["e"] != "ack" && members.iter().any(|it| number(&event[it]) >= index)
    };
    match &claims[0].1 {
        Claim::Unlinked { .. } => assert_eq!(hashes.len(), 0),
        Claim::Linked { is_the_only, .. } => assert!(*is_the_only && hashes.len() == 1),
        Claim::Several {
            commands,
            committed,
            lost,
        } => {
            assert_eq!((*commands, *lost > 0), (hashes.len(), linked.is_some()));
            for &(index, term) in committed {
                assert!(new.iter().any(|it| it[0] == index && it[1] == term));
                assert!(events[..write.end].iter().any(|it| is_commit(it, index)));
            }
            let has = |is_meant: fn(&Claim) -> bool| claims.iter().any(|it| is_meant(&it.1));
            let is_lost = has(|it| matches!(it, Claim::Committed { .. }))
                && has(|it| matches!(it, Claim::Elected { .. } | Claim::Replaced { .. }));
            assert_eq!(is_lost, *lost > 0, "{claims:?}");
        }
        other => panic!("a trail begins with {other:?}"),
    }
    let Some((born, (index, term))) = linked else {
        return;
    };
    let at_index = |event| entries(event).iter().find(|it| it[0] == index);
    let entry = at_index(&events[born as usize - 1]).unwrap();
    let is_own = |it: &Value| it[2] == entry[2] && (!is_raft || it[1] == term);
    // `None` if a snapshot hides it.
    let holds = |node: &str, lines: usize| {
        let (log, snapshot) = disk(&events[..lines], node, is_raft);
        (snapshot < index).then(|| log.get(&index).is_some_and(|it| is_own(it)))
    };
    let has_acknowledged = |node: &str, lines: usize| {
        let covers = |it: &Value| (number(&it["first"])..=number(&it["last"])).contains(&index);
        events[born as usize..lines]
            .iter()
            .any(|it| it["n"] == node && it["e"] == "ack" && it["term"] == term && covers(it))
    };
    let all = BTreeSet::from_iter(events.iter().filter_map(|it| it["n"].as_str()));
    for (line, claim) in claims {
        let line = line.map_or(write.end, |it| it as usize);
        let (event, before) = (&events[line - 1], &events[..line - 1]);
        let is_true = match claim {
            Claim::Linked { .. } => {
                write.contains(&line)
                    && entry[1] == term
                    && !before.iter().any(|it| at_index(it) == Some(entry))
            }
            Claim::Several { .. } => continue,
            Claim::AlsoIn { entry: (index, term) } => {
                let is_copy = |it: &Value| it[0] == *index && it[1] == *term && it[2] == entry[2];
                write.contains(&line) && entries(event).iter().any(is_copy)
            }
            Claim::Committed { node } => {
                let mut own = events[..line].iter().filter(|it| it["n"] == *node);
                let last_shown = own.rfind(|it| at_index(it).is_some()).and_then(at_index);
                event["n"] == *node
                    && line < write.end
                    && is_commit(event, index)
                    && last_shown.is_some_and(is_own)
            }
            Claim::Stored { nodes } => all
                .iter()
                .all(|&node| holds(node, line).is_none_or(|it| it == nodes.contains(&node.into()))),
            Claim::Acknowledged { nodes } => all
                .iter()
                .all(|&node| has_acknowledged(node, line) == nodes.contains(&node.into())),
            Claim::Removed { node, how } => {
                event["n"] == *node
                    && (event["e"] == "start") == (*how == Removal::Restart)
                    && holds(node, line) == Some(false)
                    && (holds(node, line - 1) != Some(false)
                        || *how == Removal::Restart && has_acknowledged(node, line))
            }
            Claim::Elected {
                node,
                term,
                last,
                voters,
                holders,
            } => {
                let leads = |it: &Value| it["e"] == "propose" && it["term"] == *term;
                let is_vote = |it: &Value| {
                    it["term"] == *term && (it["e"] == "grant" && it["to"] == *node || it["vote"][1] == *node)
                };
                let (log, snapshot) = disk(before, node, is_raft);
                event["n"] == *node
                    && leads(event)
                    && !before.iter().any(leads)
                    && holds(node, line) == Some(false)
                    && last.0 == log.last_key_value().map_or(snapshot, |it| *it.0)
                    && voters
                        .iter()
                        .all(|voter| before.iter().any(|it| it["n"] == *voter && is_vote(it)))
                    && holders
                        .iter()
                        .all(|it| voters.contains(it) && holds(it, line) != Some(false))
            }
            Claim::Replaced { node, term } => {
                event["n"] == *node && at_index(event).is_some_and(|it| !is_own(it) && it[1] == *term)
            }
            Claim::ReaderApplied { node, index } => {
                event["n"] == *node
                    && event["entry"][0] == *index
                    && !events[line..]
                        .iter()
                        .any(|it| it["n"] == *node && it["e"] == "apply")
            }
            Claim::Unharmed => all
                .iter()
                .all(|it| holds(it, line) != Some(true) || holds(it, events.len()) != Some(false)),
            Claim::Untimed | Claim::Unlinked { .. } => false,
        };
        assert!(is_true, "{claim:?} at {event}, among {claims:?}");
    }
}

fn verified<P: Protocol>(bugs: &[(&str, u64)]) -> Vec<Claim> {
    let mut verified = Vec::new();
    for &(name, seed) in bugs.iter().take(8) {
        let options = Options {
            defect: Some(Defect::by_name(name).unwrap()),
            ..Options::default()
        };
        let trace = trace::<P>(seed, &options.guided(seed));
        // Each clock line has its own number as the time.
        let mut lines = Vec::new();
        for chunk in Vec::from_iter(trace.split_inclusive('\n').take(1_500)).chunks(49) {
            lines.extend(chunk.iter().map(|&it| it.to_owned()));
            lines.push(clock_line(lines.len() as u64 + 1));
        }
        let events = Vec::from_iter(lines.iter().map(|it| serde_json::from_str::<Value>(it).unwrap()));
        for end in (100..lines.len()).step_by(50) {
            let mut trail = Trail::new(end as u64 - 50..end as u64, lines.len() as u64, Some("n1"));
            lines.iter().for_each(|it| trail.line(it.as_bytes()));
            verify(&events, end - 50..end, &trail.claims(), P::NAME == Raft::NAME);
            verified.extend(trail.claims().into_iter().map(|it| it.1));
        }
    }
    verified
}

#[test]
fn each_claim_about_a_write_is_true_of_the_trace() {
    let all = format!(
        "{:?}",
        [verified::<Raft>(RAFT_BUGS), verified::<MultiPaxos>(PAXOS_BUGS)]
    );
    for kind in
        "Several Linked Committed Stored Acknowledged Restart Truncation Elected Replaced ReaderApplied Unharmed"
            .split(' ')
    {
        assert!(all.contains(kind), "no trace gave the claim {kind}");
    }
}
