//! What one node has stored.

use std::sync::Arc;

use crate::event::{Event, Kind, Last, Name, Position, Protocol};
use crate::window::RUNS;

/// Consecutive entries of one term.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) struct Run {
    pub(crate) first: u64,
    pub(crate) last: u64,
    pub(crate) term: u64,
}

/// Entries that a node has started with, although they don't continue its snapshot.
#[derive(Clone, Copy, Debug)]
pub(crate) struct StaleLog {
    pub(crate) snapshot: Position,
    /// The first after the snapshot.
    pub(crate) first: Position,
}

impl StaleLog {
    pub(crate) fn is_removed_by(self, stored: &Event) -> bool {
        let index = self.first.index;
        stored.delete.is_some_and(|it| (it.0..=it.1).contains(&index))
            || stored.entries().first().is_some_and(|it| it.index <= index)
            || stored.snapshot.is_some_and(|it| it.index >= index)
    }
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Disk {
    pub(crate) term: u64,
    pub(crate) vote: Option<(u64, Name)>,
    /// In Sequence Paxos, the ballot of the whole log. Each entry keeps the one that it was written with.
    pub(crate) accepted: Option<u64>,
    pub(crate) snapshot: Position,
    /// The entries after the snapshot, in order. There may be gaps. Each event makes a new disk, which mostly shares these.
    runs: Arc<Vec<Run>>,
    /// How many more entries the last run has than it says.
    appended: u64,
    /// The lines that last changed the term or the vote, and the log.
    pub(crate) term_line: u64,
    pub(crate) log_line: u64,
}

impl Disk {
    /// The disk after a `start` or `stored`, unless it is in too many pieces to remember.
    pub(crate) fn after(mut self, event: &Event, protocol: Protocol) -> Option<Disk> {
        if event.term.is_some() || event.vote.is_some() {
            (self.term, self.term_line) = (event.term.unwrap_or(self.term), event.line);
            self.vote = event.vote.clone().or(self.vote);
        }
        self.accepted = event.accepted.or(self.accepted);
        if event.changes_log() || event.accepted.is_some() || event.kind == Kind::Start {
            self.log_line = event.line;
        }
        let is_raft = protocol == Protocol::Raft;
        if let Some(snapshot) = event.snapshot.filter(|it| it.index > self.snapshot.index) {
            // Entries that don't continue a snapshot are void (Raft, figure 13).
            let is_void = is_raft && !self.holds(snapshot.into());
            self.delete(0, if is_void { u64::MAX } else { snapshot.index });
            self.snapshot = snapshot;
        }
        if let Some((first, last)) = event.delete.filter(|it| it.0 <= it.1) {
            self.delete(first, last);
        }
        if let Some(first) = event
            .entries()
            .first()
            .filter(|_| protocol != Protocol::MultiPaxos)
        {
            self.delete(first.index, u64::MAX);
        }
        for entry in event.entries() {
            self.put(entry.position());
            if self.runs.len() > RUNS {
                return None;
            }
        }
        (self.runs.len() <= RUNS).then_some(self)
    }

    fn put(&mut self, Position { index, term }: Position) {
        if index <= self.snapshot.index {
            return;
        }
        if !self.runs.is_empty()
            && self.last()
                == (Position {
                    index: index - 1,
                    term,
                })
        {
            self.appended += 1;
            return;
        }
        self.delete(index, index);
        let runs = self.runs_mut();
        let at = runs.partition_point(|it| it.last < index);
        match runs[..at].last_mut() {
            Some(run) if run.term == term && run.last == index - 1 => run.last = index,
            _ => runs.insert(
                at,
                Run {
                    first: index,
                    last: index,
                    term,
                },
            ),
        }
        // A slot that fills a gap joins the runs on both sides.
        let at = runs.partition_point(|it| it.last < index);
        if runs
            .get(at + 1)
            .is_some_and(|it| it.term == term && it.first - 1 == index)
        {
            runs[at].last = runs.remove(at + 1).last;
        }
    }

    fn runs_mut(&mut self) -> &mut Vec<Run> {
        let runs = Arc::make_mut(&mut self.runs);
        if let Some(run) = runs.last_mut() {
            run.last += std::mem::take(&mut self.appended);
        }
        runs
    }

    fn delete(&mut self, first: u64, last: u64) {
        if first > self.last().index {
            return;
        }
        let rests = self.runs().flat_map(|it| {
            let before = (it.first < first).then(|| Run {
                last: it.last.min(first - 1),
                ..it
            });
            before.into_iter().chain((it.last > last).then(|| Run {
                first: it.first.max(last + 1),
                ..it
            }))
        });
        (self.runs, self.appended) = (Arc::new(rests.collect()), 0);
    }

    pub(crate) fn runs(&self) -> impl Iterator<Item = Run> {
        (0..).map_while(|at| self.run(at))
    }

    fn run(&self, at: usize) -> Option<Run> {
        let appended = if at + 1 == self.runs.len() {
            self.appended
        } else {
            0
        };
        self.runs.get(at).map(|&it| Run {
            last: it.last + appended,
            ..it
        })
    }

    pub(crate) fn last(&self) -> Position {
        self.runs.last().map_or(self.snapshot, |it| Position {
            index: it.last + self.appended,
            term: it.term,
        })
    }

    /// In Sequence Paxos, the ballot in which the log is accepted. Without `accepted`, its last entry tells.
    pub(crate) fn ballot(&self) -> u64 {
        self.accepted.unwrap_or_else(|| self.last().term)
    }

    fn run_at(&self, index: u64) -> Option<Run> {
        let at = self.runs.partition_point(|it| it.first <= index).checked_sub(1)?;
        self.run(at).filter(|it| index <= it.last)
    }

    pub(crate) fn at(&self, index: u64) -> Option<Position> {
        let in_log = self.run_at(index).map(|it| Position { index, term: it.term });
        in_log.or(Some(self.snapshot).filter(|it| it.index == index))
    }

    pub(crate) fn holds(&self, entry: Last) -> bool {
        entry.index <= self.snapshot.index
            || self
                .run_at(entry.index)
                .is_some_and(|run| entry.term.is_none_or(|it| it == run.term))
    }

    /// The first index in this range that has no entry with a fitting term.
    pub(crate) fn first_missing(&self, first: u64, last: u64, fits: impl Fn(u64) -> bool) -> Option<u64> {
        let mut index = first.max(self.snapshot.index.checked_add(1)?);
        while let Some(run) = self.run_at(index).filter(|it| index <= last && fits(it.term)) {
            index = run.last.checked_add(1)?;
        }
        (index <= last).then_some(index)
    }

    /// The index of the last entry that a later disk lacks.
    pub(crate) fn last_lost(&self, later: &Disk, protocol: Protocol) -> Option<u64> {
        let mut runs = (0..self.runs.len()).rev().filter_map(|at| self.run(at));
        runs.find_map(|run| {
            let term = (protocol == Protocol::Raft).then_some(run.term);
            (run.first..=run.last).rfind(|&index| !later.holds(Last { index, term }))
        })
    }

    /// The first entry that a later disk lacks. In Paxos, a slot may get another ballot.
    pub(crate) fn first_lost(&self, later: &Disk, protocol: Protocol) -> Option<Position> {
        if Arc::ptr_eq(&self.runs, &later.runs) && self.appended <= later.appended {
            return None;
        }
        // Each new term makes a new list of runs, which differs only at its end.
        let kept = self.runs().zip(later.runs()).take_while(|(a, b)| a == b).count();
        self.runs().skip(kept).find_map(|Run { first, last, term }| {
            let index = later.first_missing(first, last, |it| it == term || protocol != Protocol::Raft)?;
            Some(Position { index, term })
        })
    }
}
