//! Messages as lines of the page's list. The page draws its diagram from the same lines.

use partita_history::clock;
use partita_stored_run::history_queries::ended;
use partita_stored_run::traffic::{Fate, Message, Purpose};
use serde::Serialize;

use crate::cause::telling_messages::telling;
use crate::cause::words;
use crate::report::Report;
use crate::{columns, display};

/// How many messages are shown, and how large they may be in the page, in bytes.
const MESSAGES_MAX: usize = 6_000;
const BYTES_MAX: usize = 170_000;
const TEXT_MAX: usize = 1_000;
/// The messages around so many violations are preferred.
const VIOLATIONS_MAX: usize = 3;

#[derive(Clone, Serialize)]
pub(super) struct Route {
    from: usize,
    to: usize,
    fate: Fate,
    took_us: Option<u64>,
    /// A late message has a second line, at its arrival.
    is_arrival: bool,
    /// Whether another message with the same text is known to be the same.
    is_foldable: bool,
}

#[derive(Default)]
pub(super) struct MessageLines {
    pub(super) lanes: Vec<String>,
    /// In the order of their times, which are microseconds.
    pub(super) lines: Vec<(u64, String, Route)>,
    /// How many messages were recorded, and how many of those are here.
    pub(super) counts: (usize, usize),
}

/// Of too many, it keeps those of the steps, and those sent or received nearest to a step, a violation or the `moment_ns`.
pub(super) fn message_lines(run: &Report<'_>, moment_ns: Option<u64>) -> MessageLines {
    let drawn: Vec<Message>;
    let (lanes, all) = match &run.messages {
        _ if run.summary.time_zero_us.is_none() => return MessageLines::default(),
        Some(diagram) if run.cause_files.traffic.is_empty() => {
            drawn = diagram.arrows.iter().map(Message::of).collect();
            (&diagram.lanes, &drawn)
        }
        _ => (&run.summary.nodes, &run.cause_files.traffic),
    };
    let culprits = run.anomalies().filter_map(|(_, it)| run.history.get(it.culprit));
    let moments = culprits
        .take(VIOLATIONS_MAX)
        .map(|it| ended(&it))
        .chain(moment_ns);
    let steps = telling(run).messages.into_iter().map(|at| all[at].sent_us);
    let mut moments = Vec::from_iter(moments.map(|ns| ns / 1_000).chain(steps));
    moments.sort_unstable();
    // Without any moment, the last messages are the nearest.
    let distance = |us: u64| {
        let before = moments.partition_point(|&it| it < us).saturating_sub(1);
        moments[before..]
            .iter()
            .take(2)
            .fold(u64::MAX - us, |least, it| least.min(it.abs_diff(us)))
    };
    let mut nearest = Vec::from_iter(0..all.len());
    nearest.sort_by_cached_key(|&at| {
        distance(all[at].sent_us).min(all[at].arrived_us.map_or(u64::MAX, distance))
    });
    let mut most = all.len().min(MESSAGES_MAX);
    loop {
        let mut kept = nearest[..most].to_vec();
        kept.sort_unstable();
        let mut lines = Vec::from_iter(kept.iter().flat_map(|&at| lines_of(&all[at], lanes)));
        lines.sort_by_key(|it| it.0);
        // Numbers and strings always have a JSON form.
        let size = columns::compress(&serde_json::to_string(&lines).unwrap_or_default()).len();
        if size <= BYTES_MAX {
            let lanes = if all.is_empty() { Vec::new() } else { lanes.clone() };
            return MessageLines {
                lanes,
                lines,
                counts: (all.len(), most),
            };
        }
        most = most * (BYTES_MAX * 9 / 10) / size;
    }
}

fn lines_of(it: &Message, lanes: &[String]) -> Vec<(u64, String, Route)> {
    let Some((from, to)) = lanes.get(it.from).zip(lanes.get(it.to)) else {
        return Vec::new();
    };
    let (text, fate) = (display::clip(&it.text(|_| true), TEXT_MAX), it.fate());
    // Commands, long texts and unknown protocols are not shown in full, so they may differ unseen.
    let is_foldable = fate == Fate::Prompt
        && matches!(it.purpose, Some(Purpose::Control | Purpose::Transport))
        && !text.contains('…');
    let line = |us, note: String, is_arrival| {
        let route = Route {
            from: it.from,
            to: it.to,
            fate,
            took_us: it.took_us(),
            is_arrival,
            is_foldable,
        };
        (
            us,
            display::logged(&format!("{from} → {to}{note}: {text}")),
            route,
        )
    };
    let arrival = it.arrived_us.filter(|_| fate == Fate::Late).map(|us| {
        line(
            us,
            format!(
                " (arrives now, sent at {})",
                clock(it.sent_us.saturating_mul(1_000), 3)
            ),
            true,
        )
    });
    [line(it.sent_us, words::delivery(it), false)]
        .into_iter()
        .chain(arrival)
        .collect()
}
