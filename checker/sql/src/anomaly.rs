//! Names what happened in a test case that no order explains. A classic name is given only if the record proves it.

use crate::record::{Answer, Kind, Level, Record, ReplayOutcome, Row, State, cell};
use crate::search::{DeadEnd, Objection, apply, difference};

/// What went wrong. Steps are positions in the test case.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Anomaly {
    /// This step saw a change before any writer had asked to commit.
    DirtyRead(usize),
    /// These steps are the same query, and found different sets of rows.
    Phantom(usize, usize),
    /// These steps are the same query, and returned different values.
    NonRepeatableRead(usize, usize),
    /// This session only read, and its reads fit different states.
    ReadSkew(usize),
    /// Two transactions changed one version of a row, and only one change is left.
    LostUpdate,
    /// Two transactions changed different rows, and each missed the other's change.
    WriteSkew,
    /// The final rows break a constraint.
    BrokenConstraint,
    /// A table is gone after the crash.
    LostTable,
    /// An order explains the answers, but not the rows after the crash.
    WrongRowsAfterCrash,
    /// Any other violation of serializability.
    NoSerialOrder,
    /// Any other violation of snapshot isolation.
    NoSnapshot,
}

impl Anomaly {
    /// Its name in reports.
    pub fn name(self) -> &'static str {
        match self {
            Self::DirtyRead(_) => "dirty-read",
            Self::Phantom(..) => "phantom",
            Self::NonRepeatableRead(..) => "non-repeatable-read",
            Self::ReadSkew(_) => "read-skew",
            Self::LostUpdate => "lost-update",
            Self::WriteSkew => "write-skew",
            Self::BrokenConstraint => "broken-constraint",
            Self::LostTable => "lost-table",
            Self::WrongRowsAfterCrash => "wrong-rows-after-crash",
            Self::NoSerialOrder => "no-serial-order",
            Self::NoSnapshot => "no-snapshot",
        }
    }

    pub(crate) fn of(record: &Record, dead_ends: &[DeadEnd]) -> Self {
        if record.lost_table.is_some() {
            return Self::LostTable;
        }
        if dead_ends
            .iter()
            .any(|end| matches!(end.1, Objection::BrokenEnd(_)))
        {
            return Self::BrokenConstraint;
        }
        if record.life.crash && dead_ends.iter().any(|end| matches!(end.1, Objection::End(_))) {
            return Self::WrongRowsAfterCrash;
        }
        let committed = record.committed();
        [dirty_read, changed_read, read_skew]
            .iter()
            .find_map(|find| committed.iter().find_map(|&session| find(record, session)))
            .or_else(|| unaware_pair(record, &committed))
            .unwrap_or(match record.level {
                Level::Serializable => Self::NoSerialOrder,
                Level::SnapshotIsolation => Self::NoSnapshot,
            })
    }
}

/// The replays in which a session committed: the rows before, the answers, and the rows after.
fn replays(record: &Record, session: usize) -> impl Iterator<Item = (&State, &[Answer], &State)> {
    record
        .replays
        .iter()
        .filter_map(move |replay| match &*replay.gave {
            ReplayOutcome::Done(answers, after) if replay.session == Some(session) => {
                Some((&replay.on, &answers[..], after))
            }
            _ => None,
        })
}

fn as_first(record: &Record, session: usize) -> Option<(&[Answer], &State)> {
    replays(record, session)
        .find(|replay| *replay.0 == record.life.rows)
        .map(|replay| (replay.1, replay.2))
}

fn dirty_read(record: &Record, session: usize) -> Option<Anomaly> {
    let (at, _) = difference(record, session, as_first(record, session)?.0)?;
    let sent = &record.life.steps[..=record.answered_after(at)];
    let did = |who, kind| sent.iter().any(|step| step.session == who && step.kind == kind);
    let writers = || {
        sent.iter()
            .filter(|step| step.kind == Kind::Write)
            .map(|step| step.session)
    };
    let proved = sent[at].kind == Kind::Read
        && writers().next().is_some()
        && writers().all(|writer| writer != session && !did(writer, Kind::Commit));
    proved.then_some(Anomaly::DirtyRead(at))
}

fn changed_read(record: &Record, session: usize) -> Option<Anomaly> {
    let (steps, lasting) = (&record.life.steps, record.life.lasting(session));
    for reads in lasting.split(|&at| steps[at].kind == Kind::Write) {
        for (index, &second) in reads.iter().enumerate() {
            for &first in reads[..index]
                .iter()
                .filter(|&&first| steps[first].sql == steps[second].sql)
            {
                if let (Answer::Rows(old), Answer::Rows(new)) =
                    (&record.answers[first], &record.answers[second])
                    && old != new
                {
                    // Only of whole rows is it known that the first cell is the key.
                    let other_rows = steps[first].sql.starts_with("SELECT * ")
                        && !old
                            .iter()
                            .map(|row| cell(row, 0))
                            .eq(new.iter().map(|row| cell(row, 0)));
                    return Some(if other_rows {
                        Anomaly::Phantom(first, second)
                    } else {
                        Anomaly::NonRepeatableRead(first, second)
                    });
                }
            }
        }
    }
    None
}

fn read_skew(record: &Record, session: usize) -> Option<Anomaly> {
    let lasting = record.life.lasting(session);
    let each_fits = lasting.iter().enumerate().all(|(index, &at)| {
        record.life.steps[at].kind != Kind::Write
            && replays(record, session).any(|replay| replay.1[index] == record.answers[at])
    });
    let all_fit = replays(record, session).any(|replay| difference(record, session, replay.1).is_none());
    (lasting.len() > 1 && each_fits && !all_fit).then_some(Anomaly::ReadSkew(session))
}

/// The anomalies of two transactions that both answered as if they were the first.
fn unaware_pair(record: &Record, committed: &[usize]) -> Option<Anomaly> {
    let (&[one, other], start) = (committed, &record.life.rows) else {
        return None;
    };
    let left_by = |session| {
        let (answers, after) = as_first(record, session)?;
        (difference(record, session, answers).is_none() && after != start).then_some(after)
    };
    let (one, other) = (left_by(one)?, left_by(other)?);
    if let Some(both) = apply(start, one, other) {
        return (both == record.end).then_some(Anomaly::WriteSkew);
    }
    let lost = |table: usize, row: &Row| {
        let [one, other, end] =
            [one, other, &record.end].map(|state| state[table].iter().find(|it| cell(it, 0) == cell(row, 0)));
        one != Some(row) && other != Some(row) && one.or(other).is_some() && (end == one || end == other)
    };
    let any_lost = start
        .iter()
        .enumerate()
        .any(|(table, rows)| rows.iter().any(|row| lost(table, row)));
    any_lost.then_some(Anomaly::LostUpdate)
}
