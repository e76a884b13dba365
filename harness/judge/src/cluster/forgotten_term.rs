//! Finds a node that restarts with a lower term than one in which writes were committed.
//!
//! A status may show a term that is only in memory, and a node may rightly lose that. But it must have stored one in which the cluster has
//! worked, or it can vote twice.

use std::collections::BTreeSet;
use std::ops::Range;

use partita_history::{History, Outcome, clock, object};
use partita_stored_run::groups::{if_named, preface};
use partita_stored_run::node_record::{Event, NodeRecord};
use partita_stored_run::{BrokenInvariant, Site};

use crate::rewinds::eras;

const INVARIANT: &str = "rising-terms";

/// Tells of the first such node.
pub(super) fn find(record: &NodeRecord, history: &History) -> Option<BrokenInvariant> {
    let header = &record.header;
    if !header.follows_statuses || header.may_forget_term {
        return None;
    }
    let is_write = |f| !object::signature(f).is_read_only;
    let writes = history
        .operations()
        .filter(|it| it.outcome == Outcome::Ok && is_write(it.f));
    let writes = Vec::from_iter(writes.filter_map(|it| Some(it.invoked.time..it.completed?.time)));
    let advice = match header.has_definition {
        true => ". If a node need not store that `term`, write durable_term = false under [status]",
        false => "",
    };
    record.parts().find_map(|part| {
        let of_node = |era: &NodeRecord, node: &String| {
            Some((
                node.clone(),
                fall(era, node, &writes, &faulty_times(history, node))?,
            ))
        };
        let (node, (time, what)) = eras(&part)
            .iter()
            .find_map(|era| header.nodes.iter().find_map(|it| of_node(era, it)))?;
        let groups = if_named(&part.header.group);
        Some(BrokenInvariant {
            name: INVARIANT.into(),
            story: format!("{}{what}{advice}", preface(&groups)),
            lines: Vec::new(),
            site: Site {
                groups,
                ..Site::new(Some(time), [node])
            },
        })
    })
}

/// A fault may keep a node from storing its term, for example by holding up its disk.
fn faulty_times(history: &History, node: &String) -> Vec<Range<u64>> {
    let of_node = history
        .applied_faults()
        .filter(|it| it.event.value.nodes.contains(node));
    of_node.map(|it| it.possible()).collect()
}

/// The writes are in the order in which they began.
fn fall(era: &NodeRecord, node: &str, writes: &[Range<u64>], faulty: &[Range<u64>]) -> Option<(u64, String)> {
    let led = BTreeSet::from_iter(era.entries.iter().filter_map(|it| match &it.event {
        Event::Status(status) if status.role == "leader" => Some(status.term),
        _ => None,
    }));
    let has_write = |time: Range<u64>| {
        let later = writes[writes.partition_point(|it| it.start < time.start)..].iter();
        later
            .take_while(|it| it.start < time.end)
            .any(|it| it.end <= time.end)
    };
    let has_positions =
        (era.entries.iter()).any(|it| matches!(&it.event, Event::Status(status) if status.applied > 0));
    // `steady` is the node's term, since when it has reported that without a fault, and its position then.
    let (mut committed, mut before_start, mut steady, mut suspected) = (0, 0, None, None);
    for entry in era.of_node(node) {
        match &entry.event {
            Event::Wiped {} => (committed, before_start, steady, suspected) = (0, 0, None, None),
            Event::Started {} => (before_start, steady) = (committed, None),
            Event::Status(status) if (1..before_start).contains(&status.term) => {
                // One answer may have overtaken another.
                if let Some((time, to)) = suspected.replace((entry.time, status.term)) {
                    return Some((
                        time,
                        format!(
                            "at {} the term of {node} fell to {to} across a restart, although writes had been committed in term {before_start}",
                            clock(time, 1)
                        ),
                    ));
                }
            }
            Event::Status(status) => {
                let is_unharmed = |since| faulty.iter().all(|it| it.end < since || entry.time < it.start);
                let lasting = steady.filter(|&(term, since, _)| term == status.term && is_unharmed(since));
                let (term, since, applied) = lasting.unwrap_or((status.term, entry.time, status.applied));
                // The writes may have gone to other groups, or past a node that has only heard of the term.
                let has_worked = status.applied > applied || !has_positions && era.header.group.is_empty();
                if term > committed && led.contains(&term) && has_worked && has_write(since..entry.time) {
                    committed = term;
                } else if (1..committed).contains(&term) {
                    // No restart is to blame for this fall.
                    committed = 0;
                }
                (steady, suspected) = (Some((term, since, applied)), None);
            }
            _ => {}
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use partita_stored_run::node_record::{Header, Sample};

    use super::*;
    use crate::cluster::consensus;
    use crate::rewinds::tests::history;

    /// The events of n1, five a second: a digit is its term as the leader, and `F` is 6 as a follower. `s` is a start, `w` a wipe, and
    /// `(` and `)` enclose a restore.
    fn record(events: &str) -> NodeRecord {
        let status = |role: &str, term| {
            Event::Status(Sample {
                role: role.into(),
                term,
                ..Sample::default()
            })
        };
        let events = events.chars().map(|it| match it {
            's' => Event::Started {},
            'w' => Event::Wiped {},
            '(' => Event::Rewinding { kept_until: 0 },
            ')' => Event::Rewound {},
            'F' => status("follower", 6),
            _ => status("leader", it.to_digit(10).unwrap().into()),
        });
        let header = Header {
            has_definition: true,
            follows_statuses: true,
            ..Header::default()
        };
        NodeRecord::of_events(header, events.map(|it| (1, it)))
    }

    /// Between the first two events.
    const WRITE: &str = "100000000 write x 1";

    #[test]
    fn a_term_in_which_writes_were_committed_must_survive_a_restart() {
        let told = consensus::check(&record("55s033"), &history(WRITE), None, &[])
            .0
            .unwrap()
            .told();
        assert_eq!(
            told,
            "invalid: the invariant `rising-terms` is broken: at 0.8 s the term of n1 fell to 3 across a restart, although writes had been \
             committed in term 5. If a node need not store that `term`, write durable_term = false under [status]."
        );
    }

    #[test]
    fn a_term_may_rightly_fall() {
        for (why, events) in [
            ("a later term was only in memory", "5577s55"),
            ("nobody led that term", "FFs33"),
            ("the node is still starting", "55s0005"),
            ("only one answer is lower", "55s356"),
            ("it has lost its disk", "55ws33"),
            ("the cluster was restored", "55()s3333333333"),
            ("it fell before the restart", "5533s33"),
        ] {
            assert_eq!(find(&record(events), &history(WRITE)), None, "{why}");
        }
        let mut falling = record("55s33");
        assert!(find(&falling, &history(WRITE)).is_some());
        assert_eq!(find(&falling, &history("100000000 read x 1")), None);
        let stuck = r#"{"time":1,"process":"nemesis","type":"fault","f":"stuck-fsync","value":{"phase":"injected","nodes":["n1"]}}"#;
        let mut under_fault = history(WRITE);
        under_fault.faults = partita_history::jsonl::read(format!("{stuck}\n").as_bytes(), false)
            .unwrap()
            .faults;
        assert_eq!(find(&falling, &under_fault), None);
        for (step, is_found) in [(0, false), (1, true)] {
            let mut with_positions = falling.clone();
            for (at, entry) in (0..).zip(&mut with_positions.entries) {
                if let Event::Status(status) = &mut entry.event {
                    status.applied = 7 + step * at;
                }
            }
            assert_eq!(
                find(&with_positions, &history(WRITE)).is_some(),
                is_found,
                "by {step}"
            );
        }
        falling.header.may_forget_term = true;
        assert_eq!(find(&falling, &history(WRITE)), None);
    }
}
