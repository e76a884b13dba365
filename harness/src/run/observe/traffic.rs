//! The messages between servers in virtual time: `traffic.jsonl`, and their sequence diagram.

use std::collections::BTreeMap;
use std::path::Path;

use partita_history::History;
use partita_nemesis::Cluster;
use partita_nemesis::hits::Sent;
use partita_reports::run::{FORMAT, Summary};
use partita_reports::sequence::{Arrow, Diagram, LATE_US, Mark, MarkKind, TRAFFIC};

use crate::os::files;
use crate::run::virtual_time::timed_logs::fault_lines;
use crate::text::wire::{Named, peers};
use crate::verdict::secrets::Secrets;

const ARROWS_MAX: usize = 150;
/// The head of an HTTP message and its body are written closer together than this, in nanoseconds.
const PAUSE: i64 = 1_000_000;
const UNKNOWN: &str = "data";

/// `zero` is when the load began, in the time of the writes.
pub(crate) fn write(
    run: &Path,
    cluster: &Cluster,
    mut writes: Vec<Sent>,
    zero: i64,
    secrets: &Secrets,
) -> anyhow::Result<()> {
    let lane = |address| cluster.find(cluster.name_at(address)?);
    let (us, end) = (
        |time: i64| (time - zero).unsigned_abs() / 1_000,
        writes.last().map_or(zero, |it| it.at),
    );
    // What was sent in the last moment is not lost.
    writes.retain(|it| it.at >= zero && (it.arrived.is_some() || us(it.at) + LATE_US < us(end)));
    let (mut arrows, mut asked) = (Vec::new(), BTreeMap::<usize, String>::new());
    for it in with_bodies(writes) {
        let [Some(from), Some(to)] = it.link.map(lane) else {
            continue;
        };
        let messages = peers::binary(&it.opening, &it.bytes).unwrap_or_else(|| {
            let named = peers::of_http(&it.bytes, asked.get(&(it.flow ^ 1)).map(String::as_str));
            asked.extend(named.as_ref().map(|named| (it.flow, named.kind.clone())));
            vec![named.unwrap_or_else(|| Named {
                kind: UNKNOWN.into(),
                term: None,
                text: format!("{} bytes", it.length),
            })]
        });
        arrows.extend(messages.iter().map(|named| Arrow {
            from,
            to,
            sent_us: us(it.at),
            arrived_us: it.arrived.map(us),
            word: secrets.hide(&named.name()),
            label: secrets.hide(&named.text),
        }));
    }
    let is_heartbeat = |it: &Arrow, last: &Arrow| {
        it.word.to_lowercase().contains("heartbeat") || it.label == last.label && it.word != UNKNOWN
    };
    let lines = folded(arrows, is_heartbeat)
        .into_iter()
        .map(|it| Ok(serde_json::to_string(&it)? + "\n"));
    files::write(run, TRAFFIC, &lines.collect::<anyhow::Result<String>>()?)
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
                joined[at].arrived = it.arrived;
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

/// Leaves out each message that `repeats` the last with its name on its link, and has met the same fate. That one says so.
fn folded(arrows: Vec<Arrow>, repeats: impl Fn(&Arrow, &Arrow) -> bool) -> Vec<Arrow> {
    let fate = |it: &Arrow| it.arrived_us.map(|us| us >= it.sent_us + LATE_US);
    let (mut kept, mut last) = (Vec::<(Arrow, Option<u64>)>::new(), BTreeMap::new());
    for it in arrows {
        let at = last
            .entry((it.from, it.to, it.word.clone()))
            .or_insert(usize::MAX);
        match kept
            .get_mut(*at)
            .filter(|(first, _)| fate(first) == fate(&it) && repeats(&it, first))
        {
            Some((_, until)) => *until = Some(it.sent_us),
            None => {
                *at = kept.len();
                kept.push((it, None));
            }
        }
    }
    let told = |(mut it, until): (Arrow, Option<u64>)| {
        if let Some(us) = until {
            it.label = format!("(more until {:.3} s) {}", us as f64 / 1e6, it.label);
        }
        it
    };
    kept.into_iter().map(told).collect()
}

/// What has changed in the messages until the first violation: each new kind, term or fate on a link.
pub(crate) fn diagram(run: &Path, summary: &Summary, history: &History) -> Option<Diagram> {
    let mut arrows: Vec<Arrow> = partita_reports::read_records(&run.join(TRAFFIC), &mut Vec::new()).ok()?;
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
    let end = violation.as_ref().map_or(arrows.last()?.sent_us, |it| it.time_us);
    arrows.retain(|it| it.sent_us <= end);
    let mut arrows = folded(arrows, |_, _| true);
    for it in &mut arrows {
        it.word.extend(
            it.arrived_us
                .filter(|&us| us >= it.sent_us + LATE_US)
                .map(|_| " (late)"),
        );
    }
    arrows.drain(..arrows.len().saturating_sub(ARROWS_MAX));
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
        title: "of like messages on a link, only the first is drawn".into(),
        lanes: summary.nodes.clone(),
        marks: faults.chain(violation).collect(),
        arrows,
        from_us,
        to_us,
        states: Vec::new(),
    })
}
