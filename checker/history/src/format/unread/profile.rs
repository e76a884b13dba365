//! Measures how a member that was not read relates to the operations. Each measure takes about one pass.

use std::cell::OnceCell;
use std::hash::Hash;

use rustc_hash::{FxHashMap, FxHashSet};

use super::datum::{Datum, Text, says};
use super::operations::Operations;
use crate::format::columns::Column;
use crate::{Outcome, Row, Value};

/// A term or a phase lasts for at least so many operations.
const PHASE_OPERATIONS_MIN: usize = 4;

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
    /// How its first few data are written.
    pub(super) spellings: Vec<(Datum, String)>,
}

impl Member {
    /// One sample for each operation: that of its completion, if both events have one.
    pub(super) fn last_samples(&self) -> impl Iterator<Item = &(u32, Datum)> {
        self.samples.chunk_by(|a, b| a.0 == b.0).filter_map(<[_]>::last)
    }

    pub(super) fn spelling(&self, datum: Datum) -> Option<String> {
        let found = self.spellings.iter().find(|(known, _)| *known == datum);
        found.map(|(_, text)| text.clone())
    }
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
    fn peers(&self) -> impl Iterator<Item = Row<'h>> {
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

    /// The same, each with its last sample, if it has any.
    pub(super) fn peers_with_data(&self) -> impl Iterator<Item = (Row<'h>, Option<Datum>)> {
        self.peers_with_samples()
            .map(|(row, samples)| (row, samples.last().map(|it| it.1)))
    }

    fn peers_with_samples(&self) -> impl Iterator<Item = (Row<'h>, &[(u32, Datum)])> {
        let mut rest = &self.ok[..];
        self.peers().map(move |row| {
            let before = rest.iter().take_while(|it| (it.0 as usize) < row.id()).count();
            let own = rest[before..]
                .iter()
                .take_while(|it| it.0 as usize == row.id())
                .count();
            let samples = &rest[before..before + own];
            rest = &rest[before + own..];
            (row, samples)
        })
    }

    /// Whether it is a column of ours for who, where or when, of which the record has one too many.
    pub(super) fn is_circumstance(&self) -> bool {
        matches!(
            self.member.column,
            Some(Column::Duration | Column::Time | Column::Node | Column::Process)
        )
    }

    /// What each datum says of an outcome. Numbers do only if all are statuses of HTTP, and not, say, sizes.
    pub(super) fn outcome_words(&self) -> impl Fn(Datum) -> Option<Text> {
        let is_status =
            |(_, datum): &(u32, Datum)| matches!(datum, Datum::Int(0 | 200..=204 | 400..=429 | 500..=504));
        let are_statuses = self.member.samples.iter().all(is_status);
        move |datum| match datum {
            Datum::Int(200 | 201 | 204) if are_statuses => Some(Text::Success),
            Datum::Int(status @ 1..) if are_statuses => says(&status.to_string()),
            _ => datum
                .text()
                .filter(|it| !matches!(it, Text::Word | Text::Id | Text::Phrase)),
        }
    }

    /// Whether a sample of an ok operation says that it was not.
    pub(super) fn denial(&self) -> impl Fn((Row<'h>, Datum)) -> bool {
        let said = self.outcome_words();
        move |(row, datum)| match said(datum) {
            Some(Text::Nothing) => self.operations.value(row).is_some(),
            other => matches!(other, Some(Text::Failure | Text::Refusal)),
        }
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

    /// If `part` decides what it holds, and whether it is there at all: how many parts there are, and how many operations.
    fn decided_by<T: Hash + Eq>(&self, part: impl Fn(Row<'h>) -> T) -> Option<(usize, usize)> {
        let (mut known, mut count) = (FxHashMap::default(), 0);
        for (row, samples) in self.peers_with_samples() {
            let first = *known.entry(part(row)).or_insert(samples);
            if !first.iter().map(|it| it.1).eq(samples.iter().map(|it| it.1)) {
                return None;
            }
            count += 1;
        }
        Some((known.len(), count))
    }

    /// Whether `part` decides it. That shows only if most parts occur twice.
    pub(super) fn is_function_of<T: Hash + Eq>(&self, part: impl Fn(Row<'h>) -> T) -> bool {
        self.decided_by(part)
            .is_some_and(|(parts, count)| parts <= count.div_ceil(2))
    }

    /// Whether `part` decides it, alone or with the function.
    pub(super) fn follows<T: Hash + Eq>(&self, part: impl Fn(Row<'h>) -> T) -> bool {
        self.is_function_of(&part) || self.is_function_of(|row| (row.f(), part(row)))
    }

    /// Whether it is the same for each function, or at least for its operations with a value and for those without.
    pub(super) fn follows_the_function(&self) -> bool {
        self.decided_by(|row| (row.f(), self.operations.value(row).is_some()))
            .is_some()
    }

    /// Whether each datum has one stretch of time to itself. A flag that turns once may be the beginning of an outage.
    pub(super) fn follows_the_time(&self) -> bool {
        if !self.is_everywhere
            || self.all(|it| matches!(it, Datum::Flag(_) | Datum::Int(0 | 1)))
            || PHASE_OPERATIONS_MIN * self.distinct() > self.count()
        {
            return false;
        }
        // For each datum: its first completion, its last invocation, and how many operations have it.
        let mut stretches = FxHashMap::default();
        for (row, it) in self.ok() {
            let (begin, end, count) = stretches.entry(it).or_insert((u32::MAX, 0, 0));
            *begin = row.deadline().unwrap_or(u32::MAX).min(*begin);
            (*end, *count) = (row.invoked().position, *count + 1);
        }
        let mut stretches: Vec<(u32, u32, usize)> = stretches.into_values().collect();
        stretches.sort_unstable();
        stretches.iter().all(|it| it.2 >= PHASE_OPERATIONS_MIN)
            && stretches.windows(2).all(|it| it[0].1 < it[1].0)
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

    /// Whether it is the length of its operation, in some unit and up to rounding. One tick of a coarse clock fits any number.
    pub(super) fn is_duration(&self) -> bool {
        [1e-9, 1e-6, 1e-3, 1.0, 1e3, 1e6].into_iter().any(|scale: f64| {
            !self.all(|it| matches!(it, Datum::Int(0 | 1)))
                && self.ok().all(|(row, it)| {
                    let took = row
                        .completed()
                        .map_or(0, |end| end.time.saturating_sub(row.invoked().time));
                    it.int()
                        .is_some_and(|it| (it as f64 - took as f64 * scale).abs() < scale.max(1.0))
                        && took > u64::from(scale > 1.0)
                })
        })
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
