//! The messages between servers in virtual time: `traffic.jsonl`, and their sequence diagram.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::net::Ipv4Addr;
use std::path::Path;

use partita_history::History;
use partita_nemesis::Cluster;
use partita_nemesis::hits::Sent;
use partita_protocols::described::{self, Described};
use partita_secrets::hide;
use partita_stored_run::RunFile;
use partita_stored_run::diagram::{Diagram, LATE_US, Mark, MarkKind};
use partita_stored_run::traffic::{Entry, Message, Purpose};
use partita_stored_run::{FORMAT, Summary};

use crate::run::virtual_time::timed_logs::fault_lines;
use crate::wire::peers::{self, Decoder};

const ARROWS_MAX: usize = 150;
/// The head of an HTTP message and its body are written closer together than this, in nanoseconds.
const PAUSE: i64 = 1_000_000;
/// The file keeps the last messages that fit into so many bytes.
const FILE_BYTES_MAX: usize = 32 << 20;
/// How many characters are kept of a command, and of the fields of a message.
const COMMAND_MAX: usize = 200;
const LABEL_MAX: usize = 1_000;

/// `zero` is when the load began, in the time of the writes.
pub(crate) fn write(run: &Path, cluster: &Cluster, writes: Vec<Sent>, zero: i64) -> anyhow::Result<()> {
    let lane = |address| cluster.find(cluster.name_at(address)?);
    let (mut lines, mut bytes) = (VecDeque::new(), 0);
    for message in messages(writes, lane, zero) {
        let line = serde_json::to_string(&message)? + "\n";
        bytes += line.len();
        lines.push_back(line);
        while bytes > FILE_BYTES_MAX
            && let Some(oldest) = lines.pop_front()
        {
            bytes -= oldest.len();
        }
    }
    Ok(RunFile::Traffic.write(run, String::from_iter(lines))?)
}

fn messages(
    mut writes: Vec<Sent>,
    lane: impl Fn(Ipv4Addr) -> Option<usize>,
    zero: i64,
) -> impl Iterator<Item = Message> {
    let us = move |time: i64| (time - zero).unsigned_abs() / 1_000;
    let mut decoders = BTreeMap::new();
    writes.retain(|it| it.link.iter().all(|&end| lane(end).is_some()));
    with_bodies(writes).into_iter().flat_map(move |it| {
        let [from, to] = it.link.map(|end| lane(end).unwrap_or_default());
        let decoder = decoders
            .entry(it.flow & !1)
            .or_insert_with(|| Decoder::new(&it.opening));
        // What was sent before the load is decoded too, since later messages build on it.
        let read = decoder
            .read(&it.bytes, it.length)
            .into_iter()
            .filter(|_| it.at >= zero);
        Vec::from_iter(read.map(|described| Message {
            from,
            to,
            sent_us: us(it.at),
            arrived_us: it.arrived.map(us),
            lost: it.is_lost,
            ..contents(described)
        }))
    })
}

fn contents(it: Described) -> Message {
    let kept = |text: &str, most: usize| {
        let text = hide(text).into_owned();
        match text.char_indices().nth(most) {
            Some((end, _)) => format!("{}…", &text[..end]),
            None => text,
        }
    };
    let entry = |it: described::Entry| Entry {
        index: it.index,
        era: it.era,
        text: kept(&it.text, COMMAND_MAX),
    };
    Message {
        word: hide(&it.name()).into_owned(),
        label: kept(&it.fields, LABEL_MAX),
        purpose: it.purpose.map(|it| match it {
            described::Purpose::Election => Purpose::Election,
            described::Purpose::Replication => Purpose::Replication,
            described::Purpose::Control => Purpose::Control,
            described::Purpose::Transport => Purpose::Transport,
        }),
        topic: it.topic.map(|it| kept(&it, LABEL_MAX)),
        entries: it.entries.into_iter().map(entry).collect(),
        acknowledges: it.acknowledges.map(|it| it.into_inner()),
        ..Message::default()
    }
}

/// Joins each head of an HTTP message with a body that follows in a write of its own.
fn with_bodies(writes: Vec<Sent>) -> Vec<Sent> {
    let (mut joined, mut heads) = (Vec::<Sent>::new(), BTreeMap::<usize, usize>::new());
    for it in writes {
        let is_head = peers::begins_http(&it.bytes);
        match heads
            .remove(&it.flow)
            .filter(|&at| !is_head && it.at - joined[at].at < PAUSE)
        {
            Some(at) => {
                joined[at].bytes.extend(it.bytes);
                joined[at].length += it.length;
                (joined[at].arrived, joined[at].is_lost) = (it.arrived, it.is_lost);
            }
            None => {
                // The answer to a `GET` may be an endless stream of messages.
                heads.extend(
                    (is_head && it.bytes.ends_with(b"\r\n\r\n") && !it.opening.starts_with(b"GET "))
                        .then_some((it.flow, joined.len())),
                );
                joined.push(it);
            }
        }
    }
    joined
}

/// The last messages that were sent or received before the first violation.
pub(crate) fn diagram(run: &Path, summary: &Summary, history: &History) -> Option<Diagram> {
    let mut all: Vec<Message> =
        partita_stored_run::read_records(&RunFile::Traffic.of(run), &mut Vec::new()).ok()?;
    let violation = summary
        .checks
        .iter()
        .find_map(|it| it.anomalies.first())
        .and_then(|it| {
            let culprit = history.get(it.culprit)?;
            let lane = summary
                .nodes
                .iter()
                .position(|it| Some(it.as_str()) == culprit.node);
            Some(Mark {
                lane,
                time_us: culprit.completed?.time / 1_000,
                kind: MarkKind::Violation,
                text: it.name.clone(),
            })
        });
    let end = violation.as_ref().map_or(all.last()?.sent_us, |it| it.time_us);
    all.retain(|it| it.sent_us <= end);
    all.sort_by_key(|it| it.arrived_us.filter(|&us| us <= end).unwrap_or(it.sent_us));
    // Otherwise heartbeats would push out all that says something.
    let (mut said, is_long) = (BTreeSet::new(), all.len() > ARROWS_MAX);
    let telling = all.iter().rev().map(Message::arrow).filter(|it| {
        let is_prompt = it.arrived_us.is_some_and(|us| us < it.sent_us + LATE_US);
        !is_long || !is_prompt || said.insert((it.from, it.to, it.word.clone(), it.label.clone()))
    });
    let mut arrows = Vec::from_iter(telling.take(ARROWS_MAX));
    arrows.reverse();
    arrows.sort_by_key(|it| it.sent_us);
    let (from_us, to_us) = (
        arrows.first()?.sent_us,
        arrows.iter().filter_map(|it| it.arrived_us).fold(end, u64::max),
    );
    let faults = fault_lines(history, from_us..=to_us).into_iter();
    let faults = faults.map(|(time_us, text)| Mark {
        lane: None,
        time_us: time_us.max(from_us),
        kind: MarkKind::Fault,
        text,
    });
    Some(Diagram {
        format: FORMAT,
        title: format!(
            "the last {} messages{}",
            arrows.len(),
            if is_long {
                ", without repeats that arrived in time"
            } else {
                ""
            }
        ),
        lanes: summary.nodes.clone(),
        marks: faults.chain(violation).collect(),
        arrows,
        from_us,
        to_us,
        states: Vec::new(),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn repeated_late_and_last_messages_are_all_recorded() {
        let heartbeat = b"e\r\n\0\0\0\0\0\0\0\x06\x08\x08\x10\x02\x20\x03\r\n";
        let fates = [
            (1, Some(2), false),
            (2, Some(3), false),
            (3, Some(500_000), false),
            (4, Some(2_000_000), false),
            (5, None, true),
            (6, None, false),
        ];
        let write = |(us, arrived, is_lost): (u64, Option<u64>, bool)| Sent {
            flow: 1,
            link: [Ipv4Addr::LOCALHOST; 2],
            opening: b"GET /raft/stream/message/a1"[..].into(),
            bytes: heartbeat.to_vec(),
            length: heartbeat.len(),
            at: us as i64 * 1_000,
            arrived: arrived.map(|us| us as i64 * 1_000),
            is_lost,
        };
        let all = Vec::from_iter(messages(fates.map(write).into(), |_| Some(0), 0));
        assert_eq!(
            Vec::from_iter(all.iter().map(|it| (it.sent_us, it.arrived_us, it.lost))),
            fates
        );
        assert_eq!(all[4].word, "MsgHeartbeat, term 3");
        crate::text::documented_formats::assert_documented(
            RunFile::Traffic.name(),
            &serde_json::to_value(&all[4]).unwrap(),
        );
    }
}
