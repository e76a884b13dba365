//! Rules for strings with write and append. A read returns a written (or the initial) string followed by appended ones,
//! none more often than it was appended. It includes each earlier append that no write followed.

use rustc_hash::FxHashMap;

use super::Contradiction;
use crate::models::kv::{APPEND, READ, WRITE, text};
use crate::models::kv_pieces::Pieces;
use crate::subhistory::{CompletedOp, Subhistory};

/// All that appended one string, in the order of invocations.
type Appends<'a> = FxHashMap<&'a str, Vec<usize>>;

/// What is wrong with a string that was read.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum WrongRead {
    /// Nothing that was written and appended by then gives it.
    Nowhere,
    /// The result has this piece more often than the piece had been appended.
    TooOften(String),
    /// The result lacks what these operations appended.
    Missing(Vec<usize>),
}

struct Texts<'a> {
    ops: Subhistory<'a>,
    appends: Appends<'a>,
    pieces: Pieces<'a>,
    /// The written strings, each with its first write.
    writes: FxHashMap<&'a str, usize>,
    /// For each number of operations that have begun, when the last of the writes among them ends: what was appended
    /// later stays.
    written_until: Vec<i64>,
    initial: &'a str,
}

/// How a string that was read came about.
enum Origin<'a> {
    /// In no way.
    Nowhere,
    /// In exactly one way: from a start of this length and these appended strings.
    Of(usize, FxHashMap<&'a str, usize>),
    Several,
}

/// The appends that have ended: when they began, in ascending order.
#[derive(Default)]
struct Ended<'a> {
    all: Vec<u32>,
    of: FxHashMap<&'a str, Vec<u32>>,
}

impl<'a> Ended<'a> {
    fn add(&mut self, appended: &'a str, invoked: u32) {
        for list in [&mut self.all, self.of.entry(appended).or_default()] {
            // Those that ended last began last, nearly.
            let at = list.partition_point(|&other| other < invoked);
            list.insert(at, invoked);
        }
    }

    /// How many began later than `since`.
    fn count(list: &[u32], since: i64) -> usize {
        list.len() - list.partition_point(|&invoked| i64::from(invoked) <= since)
    }
}

pub(crate) fn find(ops: Subhistory<'_>) -> Option<Contradiction> {
    fault(ops).map(|(found, _)| found)
}

/// What was read wrongly, and how.
pub(crate) fn fault(ops: Subhistory<'_>) -> Option<(Contradiction, WrongRead)> {
    let initial = ops.specification.initial();
    let changes = (0..ops.entries.len()).map(|at| ops.class(at));
    let changes = changes.filter(|class| class.action != READ);
    let mut texts = Texts {
        ops,
        appends: FxHashMap::default(),
        pieces: Pieces::new(changes.map(|class| text(&class.argument)).chain([text(&initial)])),
        writes: FxHashMap::default(),
        written_until: vec![-1],
        initial: text(&initial),
    };
    for (at, entry) in ops.entries.iter().enumerate() {
        let class = ops.class(at);
        let mut until = texts.written_until[at];
        match (class.action, text(&class.argument)) {
            // It leaves no trace.
            (APPEND, "") => {}
            (APPEND, appended) => texts.appends.entry(appended).or_default().push(at),
            (WRITE, written) => {
                texts.writes.entry(written).or_insert(at);
                until = until.max(entry.deadline.map_or(i64::MAX, i64::from));
            }
            _ => {}
        }
        texts.written_until.push(until);
    }
    texts.judge()
}

impl<'a> Texts<'a> {
    fn judge(&self) -> Option<(Contradiction, WrongRead)> {
        let mut done = self.ops.completed();
        let mut appended = done
            .clone()
            .into_iter()
            .filter(|done| done.class.action == APPEND && !text(&done.class.argument).is_empty())
            .peekable();
        done.retain(|done| done.class.action == READ);
        done.sort_unstable_by_key(|read| read.invoked);
        let mut ended = Ended::default();
        let mut origins: FxHashMap<&str, Origin<'_>> = FxHashMap::default();
        for read in &done {
            while let Some(append) = appended.next_if(|append| append.deadline < read.invoked) {
                ended.add(text(&append.class.argument), append.invoked);
            }
            let whole = text(&read.class.result);
            let is_new = !origins.contains_key(whole);
            let origin = origins
                .entry(whole)
                .or_insert_with(|| self.origin(whole, u32::MAX));
            let nowhere = || Some((Contradiction::new(read.at, []), WrongRead::Nowhere));
            let found = match origin {
                Origin::Nowhere => nowhere(),
                Origin::Of(start, parts) => self.miscounted(read, *start, parts, &ended),
                Origin::Several if is_new => match self.origin(whole, read.deadline) {
                    Origin::Nowhere => nowhere(),
                    Origin::Of(..) | Origin::Several => None,
                },
                Origin::Several => None,
            };
            if found.is_some() {
                return found;
            }
        }
        None
    }

    fn has_begun(&self, at: usize, by: u32) -> bool {
        self.ops.entries[at].invoked <= by
    }

    /// What a string is made of that was read, of what had begun by some moment.
    fn origin(&self, whole: &'a str, by: u32) -> Origin<'a> {
        let may_start = |piece| {
            let start = self.pieces.text(piece);
            let written = self.writes.get(start);
            start == self.initial || written.is_some_and(|&write| self.has_begun(write, by))
        };
        let may_follow = |piece| {
            let appends = self.appends.get(self.pieces.text(piece));
            appends.is_some_and(|appends| self.has_begun(appends[0], by))
        };
        match self.pieces.split(whole, may_start, may_follow) {
            None => Origin::Nowhere,
            Some(split) if split.is_unique => {
                let mut parts: FxHashMap<&str, usize> = FxHashMap::default();
                for &piece in &split.appended {
                    *parts.entry(self.pieces.text(piece)).or_default() += 1;
                }
                Origin::Of(self.pieces.text(split.start).len(), parts)
            }
            Some(_) => Origin::Several,
        }
    }

    /// Whether some string was read more often than it was appended, or less often than it must have been.
    fn miscounted(
        &self,
        read: &CompletedOp<'a>,
        start: usize,
        parts: &FxHashMap<&'a str, usize>,
        ended: &Ended<'a>,
    ) -> Option<(Contradiction, WrongRead)> {
        let entries = self.ops.entries;
        let start = &text(&read.class.result)[..start];
        let write = self.writes.get(start).copied();
        let begun = |part: &str| {
            let appends = self.appends.get(part).map_or(&[][..], Vec::as_slice);
            &appends[..appends.partition_point(|&at| self.has_begun(at, read.deadline))]
        };
        let is_started =
            start == self.initial || write.is_some_and(|write| self.has_begun(write, read.deadline));
        // All that it is made of: otherwise the rest would miss that, and not what is wrong.
        let origins = parts.keys().flat_map(|part| begun(part)).copied();
        let origins = origins.chain(write.filter(|&write| self.has_begun(write, read.deadline)));
        let too_often = parts.iter().filter(|&(part, &count)| count > begun(part).len());
        let too_often = too_often.map(|(part, _)| *part).min();
        if !is_started || too_often.is_some() {
            let fault = match too_often.filter(|part| is_started && !begun(part).is_empty()) {
                Some(part) => WrongRead::TooOften(part.to_owned()),
                None => WrongRead::Nowhere,
            };
            return Some((Contradiction::new(read.at, origins), fault));
        }
        let since = self.written_until[self.ops.begun_by(read.deadline)];
        let shown: usize = parts
            .iter()
            .map(|(part, &count)| count.min(ended.of.get(part).map_or(0, |list| Ended::count(list, since))))
            .sum();
        if shown == Ended::count(&ended.all, since) {
            return None;
        }
        let is_due = |&at: &usize| {
            let entry = entries[at];
            i64::from(entry.invoked) > since && entry.deadline.is_some_and(|deadline| deadline < read.invoked)
        };
        let missing = self.appends.iter().filter_map(|(part, appends)| {
            let due: Vec<usize> = appends.iter().copied().filter(is_due).collect();
            (due.len() > parts.get(part).copied().unwrap_or(0)).then_some(due)
        });
        let missing = missing.min()?;
        let others = origins.chain(missing.iter().copied());
        Some((Contradiction::new(read.at, others), WrongRead::Missing(missing)))
    }
}
