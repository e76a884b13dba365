//! Measures how a member that was not read relates to the operations. Each measure takes about one pass.

use std::cell::OnceCell;
use std::hash::Hash;

use rustc_hash::{FxHashMap, FxHashSet};

use super::datum::Datum;
use super::operations::Operations;
use crate::format::columns::Column;
use crate::{Outcome, Row, Value};

/// Where a member stands. That says which operations could have it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Place {
    /// It is a column, or a member of an event.
    Beside,
    /// It is a column within the argument or the result of a record: `Input.Flags`.
    InRecord,
    /// It is a member of an argument that is a map.
    InArgument,
    /// It is a member of a result that is a map.
    InResult,
    /// It is the argument of a function that needs none.
    Argument,
    /// It is the result of a function that needs none.
    Result,
}

pub(super) struct Member {
    /// As `--columns` takes it.
    pub(super) name: String,
    /// The outermost member that was not read, and how deep this one is in it.
    pub(super) root: String,
    pub(super) depth: usize,
    pub(super) place: Place,
    /// The column of ours that has this name, though the reader had no use for it.
    pub(super) column: Option<Column>,
    /// Whether it is a number that is larger in each line of the file.
    pub(super) rises_with_lines: bool,
    /// What it holds in which operation.
    pub(super) samples: Vec<(u32, Datum)>,
}

/// How a member goes with the values that one function wrote and another found.
#[derive(Clone, Copy, Default)]
pub(super) struct Agreement {
    /// With how many values it is the same each time, and how many different data it has with those.
    pub(super) same: usize,
    pub(super) distinct: usize,
    pub(super) different: usize,
}

pub(super) struct Profile<'a, 'h> {
    pub(super) member: &'a Member,
    pub(super) operations: &'a Operations<'h>,
    /// The samples of the operations that ended ok, and of the others; in the order of invocation.
    ok: Vec<(u32, Datum)>,
    failed: Vec<(u32, Datum)>,
    /// Whether it is present in every ok operation that could have it.
    pub(super) is_everywhere: bool,
    distinct: OnceCell<usize>,
    agreement: OnceCell<Agreement>,
}

impl<'a, 'h> Profile<'a, 'h> {
    pub(super) fn new(member: &'a Member, operations: &'a Operations<'h>) -> Profile<'a, 'h> {
        let is_ok = |&(op, _): &(u32, Datum)| operations.history.row(op as usize).outcome() == Outcome::Ok;
        let (ok, failed) = member.samples.iter().copied().partition(is_ok);
        let mut profile = Profile {
            member,
            operations,
            ok,
            failed,
            is_everywhere: false,
            distinct: OnceCell::new(),
            agreement: OnceCell::new(),
        };
        let having = profile.ok.chunk_by(|a, b| a.0 == b.0).count();
        let is_everywhere = profile.peers().nth(having).is_none();
        profile.is_everywhere = is_everywhere;
        profile
    }

    fn row(&self, op: u32) -> Row<'h> {
        self.operations.history.row(op as usize)
    }

    /// The ok operations that could have it.
    pub(super) fn peers(&self) -> impl Iterator<Item = Row<'h>> {
        let f = self.member.samples.first().map(|&(op, _)| self.row(op).f());
        self.operations.history.rows().filter(move |it| {
            it.outcome() == Outcome::Ok
                && match self.member.place {
                    Place::Beside | Place::InRecord => true,
                    Place::InArgument => !it.input().is_null(),
                    Place::InResult => matches!(it.output(), Value::Map(_)) || Some(it.f()) == f,
                    Place::Argument | Place::Result => Some(it.f()) == f,
                }
        })
    }

    pub(super) fn ok(&self) -> impl ExactSizeIterator<Item = (Row<'h>, Datum)> + Clone {
        self.ok.iter().map(|&(op, datum)| (self.row(op), datum))
    }

    pub(super) fn failed(&self) -> impl Iterator<Item = (Row<'h>, Datum)> + Clone {
        self.failed.iter().map(|&(op, datum)| (self.row(op), datum))
    }

    /// The ok samples that are not 0, false or empty.
    pub(super) fn set(&self) -> impl Iterator<Item = (Row<'h>, Datum)> + Clone {
        self.ok().filter(|(_, it)| !it.is_zero())
    }

    pub(super) fn count(&self) -> usize {
        self.ok.len()
    }

    pub(super) fn all(&self, is_so: impl Fn(Datum) -> bool) -> bool {
        self.ok.iter().all(|&(_, it)| is_so(it))
    }

    pub(super) fn distinct(&self) -> usize {
        *self
            .distinct
            .get_or_init(|| self.ok.iter().map(|it| it.1).collect::<FxHashSet<_>>().len())
    }

    pub(super) fn is_unique(&self) -> bool {
        self.distinct() == self.count()
    }

    /// Whether all operations that have it have the same. Call and completion may differ.
    pub(super) fn is_constant(&self) -> bool {
        let mut each = self.ok.chunk_by(|a, b| a.0 == b.0);
        let first = each.next().unwrap_or_default();
        each.all(|other| other.iter().map(|it| it.1).eq(first.iter().map(|it| it.1)))
    }

    /// Whether `part` decides it. That shows only if some part occurs twice.
    pub(super) fn is_function_of<T: Hash + Eq>(&self, part: impl Fn(Row<'h>) -> T) -> bool {
        let mut known = FxHashMap::default();
        self.ok()
            .all(|(row, it)| *known.entry(part(row)).or_insert(it) == it)
            && known.len() < self.count()
    }

    /// Whether some function that could have it never does, among these samples.
    pub(super) fn leaves_out_a_function(&self, samples: impl Iterator<Item = (Row<'h>, Datum)>) -> bool {
        let functions: FxHashSet<&str> = samples.map(|(row, _)| row.f()).collect();
        self.peers().any(|it| !functions.contains(it.f()))
    }

    /// Whether it is the same part of its own operation each time.
    pub(super) fn is_echo(&self) -> bool {
        let (operations, place) = (self.operations, self.member.place);
        let is = |part: &dyn Fn(Row<'h>) -> Option<Datum>| {
            self.ok()
                .all(|(row, it)| part(row).map_or(it.is_zero(), |part| part == it))
        };
        let holds = |value: &Value, datum: Datum| {
            let mut is_there = false;
            operations.each_datum(value, &mut |it| is_there |= it == datum);
            is_there
        };
        // A result that is not read must not be compared with itself.
        let value = |row: Row<'h>| {
            operations
                .value(row)
                .filter(|_| place != Place::Result || !row.input().is_null())
        };
        self.set().next().is_some()
            && (is(&|row| Datum::of(operations.key(row)?))
                || is(&|row| Datum::of_text(operations.f(row)))
                || is(&|row| Datum::of_text(row.node()?))
                || is(&|row| Datum::of(value(row)?))
                    && (self.count() > 1 || self.all(|it| it.text().is_some()))
                || is(&|row| Some(Datum::Int(value(row)?.to_string().len() as i64)))
                    && !self.all(|it| matches!(it, Datum::Int(0 | 1)))
                || place == Place::Result && self.ok().all(|(row, it)| holds(row.input(), it)))
    }

    /// Whether it is the length of its operation, in some unit and up to rounding.
    pub(super) fn is_duration(&self) -> bool {
        [1e-9, 1e-6, 1e-3, 1.0, 1e3, 1e6].into_iter().any(|scale: f64| {
            !self.all(|it| matches!(it, Datum::Int(0 | 1)))
                && self.ok().all(|(row, it)| {
                    let took = row
                        .completed()
                        .map_or(0, |end| end.time.saturating_sub(row.invoked().time));
                    it.int()
                        .is_some_and(|it| (it as f64 - took as f64 * scale).abs() < scale.max(1.0))
                        && took > 0
                })
        })
    }

    /// In how many samples it is below that of an operation on the same `part` that had ended before; none unless it
    /// is an integer.
    pub(super) fn setbacks<T: Hash + Eq>(&self, part: impl Fn(Row<'h>) -> T) -> Option<usize> {
        let ended = self
            .ok()
            .map(|(row, it)| Some((row.deadline()?, row.id() as u32, it.int()?)));
        let mut ended: Vec<(u32, u32, i64)> = ended.collect::<Option<_>>()?;
        ended.sort_by_key(|it| it.0);
        let (mut ended, mut last, mut count) = (ended.into_iter().peekable(), FxHashMap::default(), 0);
        for (row, it) in self.ok() {
            while let Some((_, op, int)) = ended.next_if(|it| it.0 < row.invoked().position) {
                last.insert(part(self.row(op)), int);
            }
            count += usize::from(last.get(&part(row)).copied() > it.int());
        }
        Some(count)
    }

    /// Whether each client counts its operations in it, from the same number. One step may be chance.
    pub(super) fn counts_for_each_client(&self) -> bool {
        let samples = &self.member.samples;
        let Some(first) = samples[0].1.int() else {
            return false;
        };
        let mut next = FxHashMap::default();
        samples.iter().all(|&(op, it)| {
            let next = next.entry(self.row(op).process()).or_insert(first);
            it.int() == Some(std::mem::replace(next, next.saturating_add(1)))
        }) && samples.len() >= next.len() + 2
    }

    /// If it numbers all operations, mostly without a gap: how many gaps there are.
    pub(super) fn gaps(&self) -> Option<usize> {
        let samples = Some(&self.member.samples).filter(|it| it.len() == self.operations.history.len())?;
        let mut numbers: Vec<i64> = samples.iter().map(|it| it.1.int()).collect::<Option<_>>()?;
        numbers.sort_unstable();
        let mut steps = numbers.windows(2).map(|it| it[1].abs_diff(it[0]));
        let gaps = steps.clone().filter(|&it| it > 1).count();
        (matches!(numbers[0], 0..=2) && steps.all(|it| it > 0) && 2 * gaps < numbers.len()).then_some(gaps)
    }

    /// The least difference between two samples, if all are integers.
    pub(super) fn least_distance(&self) -> Option<u64> {
        let mut numbers: Vec<i64> = self.ok.iter().map(|it| it.1.int()).collect::<Option<_>>()?;
        numbers.sort_unstable();
        numbers.windows(2).map(|it| it[1].abs_diff(it[0])).min()
    }

    pub(super) fn agreement(&self) -> Agreement {
        *self.agreement.get_or_init(|| {
            let mut values = FxHashMap::default();
            for (row, it) in self.ok() {
                let Some(value) = self.operations.value(row) else {
                    continue;
                };
                let first = (row.f(), it, false, true);
                let (f, datum, is_found, is_same) =
                    values.entry((self.operations.key(row), value)).or_insert(first);
                *is_found |= *f != row.f();
                *is_same &= *datum == it;
            }
            let (mut agreement, mut data) = (Agreement::default(), FxHashSet::default());
            for (row, _) in self.ok() {
                let key = self.operations.key(row);
                match self
                    .operations
                    .value(row)
                    .and_then(|value| values.remove(&(key, value)))
                {
                    Some((_, datum, true, true)) => {
                        agreement.same += 1;
                        agreement.distinct += usize::from(data.insert((key, datum)));
                    }
                    Some((_, _, true, false)) => agreement.different += 1,
                    _ => {}
                }
            }
            agreement
        })
    }
}
