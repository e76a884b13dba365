//! A row of the picture, and the rows of messages from the record.

use partita_history::clock;
use partita_stored_run::traffic::{Fate, Message};
use serde::Serialize;

use super::telling_messages::Telling;
use super::words;
use crate::display;
use crate::report::Report;

/// The longest text of a row, in characters.
const TEXT_MAX: usize = 400;
/// The copies of a broadcast are sent within so many microseconds.
const TOGETHER_US: u64 = 1_000;

#[derive(Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum Kind {
    Fault,
    End,
    Message,
    Late,
    Lost,
    Log,
    Operation,
    Culprit,
}

#[derive(Serialize)]
pub(crate) struct Row {
    pub(super) at_us: Option<i64>,
    pub(crate) time: String,
    kind: Kind,
    /// The lanes that get a mark. An arrow begins at the first.
    pub(super) on: Vec<String>,
    /// Where its arrows end, and whether they got there.
    pub(super) tips: Vec<(String, Fate)>,
    /// The lanes that are under a fault.
    pub(super) under: Vec<String>,
    text: String,
    /// What a program sent or logged.
    quote: String,
}

impl Row {
    pub(super) fn new(at_us: i64, kind: Kind, on: &[impl AsRef<str>], text: &str) -> Row {
        let sign = if at_us < 0 { "-" } else { "" };
        Row {
            at_us: Some(at_us),
            time: format!("{sign}{}", clock(at_us.unsigned_abs().saturating_mul(1_000), 3)),
            kind,
            on: on.iter().map(|it| it.as_ref().to_owned()).collect(),
            tips: Vec::new(),
            under: Vec::new(),
            text: display::clip(&display::printable(text), TEXT_MAX),
            quote: String::new(),
        }
    }

    pub(super) fn towards(mut self, lane: &str) -> Row {
        let fate = if self.kind == Kind::Lost {
            Fate::Lost
        } else {
            Fate::Prompt
        };
        self.tips.push((lane.to_owned(), fate));
        self
    }

    pub(super) fn quoting(mut self, quote: &str) -> Row {
        self.quote = display::clip(&display::printable(quote), TEXT_MAX);
        self
    }

    /// All that it says, for a reader who has no lanes.
    pub(crate) fn in_words(&self) -> String {
        format!("{} {}", self.text, self.quote).trim_end().to_owned()
    }
}

/// A row for each sending, and one for each late arrival until `end_us`.
pub(super) fn of_messages(run: &Report<'_>, telling: &Telling, end_us: u64) -> Vec<Row> {
    let name = |lane: usize| run.summary.nodes.get(lane).map_or("", String::as_str);
    let quote = |it: &Message| {
        let own = telling
            .index
            .filter(|&index| it.entries.iter().any(|it| it.index == index));
        it.text(|entry| own.is_none_or(|index| entry.index == index))
    };
    let (mut rows, mut broadcasts) = (Vec::new(), Vec::<Vec<&Message>>::new());
    for it in telling.messages.iter().map(|&at| &run.cause_files.traffic[at]) {
        let is_copy = |other: &&Message| {
            (other.from, &other.word, &other.label, &other.entries)
                == (it.from, &it.word, &it.label, &it.entries)
                && other.to != it.to
                && other.sent_us.abs_diff(it.sent_us) < TOGETHER_US
        };
        match broadcasts.iter_mut().find(|copies| copies.iter().all(is_copy)) {
            Some(copies) => copies.push(it),
            None => broadcasts.push(vec![it]),
        }
        if let Some(us) = it
            .arrived_us
            .filter(|&us| it.fate() == Fate::Late && us <= end_us)
        {
            let sent = clock(it.sent_us.saturating_mul(1_000), 3);
            let text = format!("{} got what {} had sent at {sent}:", name(it.to), name(it.from));
            let row = Row::new(us as i64, Kind::Late, &[name(it.from)], &text);
            rows.push(row.towards(name(it.to)).quoting(&quote(it)));
        }
    }
    for mut copies in broadcasts {
        copies.sort_by_key(|it| it.to);
        let (first, from) = (copies[0], name(copies[0].from));
        let to = Vec::from_iter(
            copies
                .iter()
                .map(|it| format!("{}{}", name(it.to), words::delivery(it))),
        );
        let sent_us = copies.iter().fold(first.sent_us, |us, it| us.min(it.sent_us));
        let mut row = Row::new(
            sent_us as i64,
            Kind::Message,
            &[from],
            &format!("{from} → {}:", to.join(", ")),
        );
        row.tips = copies
            .iter()
            .map(|it| (name(it.to).to_owned(), it.fate()))
            .collect();
        rows.push(row.quoting(&quote(first)));
    }
    rows
}
