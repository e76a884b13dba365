//! The rules that judge a member that was not read. The first that applies decides.
//!
//! A *member* is a column or a field for which the reader and the model had no use, such as `latency` or `committed`. If it says
//! what an operation did, a verdict that ignores it may be wrong. Its name is no reliable guide, so the rules look at its data.
//!
//! By its data alone, `committed` can't be told from `cache_hit`. So the rules don't try: they refuse only what plainly
//! belongs to the history, and otherwise ask whether the member could say anything new.
//!
//! The rules come in three groups, and their order matters:
//!
//! 1. The first five find signs that a part of the history is in the member, or is missing.
//! 2. The sixth clears a member that only repeats what was read. It comes after those, as a member can follow the function or the
//!    key and still hold values.
//! 3. The last two weaken a pass if what is left looks like a version, an outcome or a key. If it looks like the offsets of a log,
//!    a violation is refused too.

use rustc_hash::FxHashSet;

use super::datum::{Datum, Text, says};
use super::profile::{Place, Profile};
use crate::format::columns::Column;
use crate::{Outcome, Row};

use Judgement::{Bearing, Doubt, Evidence, Harmless};

/// Outcomes, modes and levels have at most so many values. What has more is an id or a measurement.
pub(super) const FEW_VALUES_MAX: usize = 12;
/// A small number can equal the key's previous value by chance. If this many different numbers do, that is not taken for a
/// coincidence.
const CONVINCING_VALUES_MIN: usize = 3;
/// A history of at most this many operations is too short to ask for [`CONVINCING_VALUES_MIN`] values.
const EXAMPLE_OPERATIONS_MAX: usize = 20;
/// A version that is wrong now and then is still a version: it may differ for one value among so many.
const VALUES_PER_EXCEPTION: usize = 5;
/// A version belongs to one value, and a flag or a mode to many. A member counts as the former if its data are shared by fewer
/// than this many values on average.
const VALUES_PER_SHARED_DATUM: usize = 2;
/// Keys are used again, and ids are not. A member can be the key if its names occur at least this often on average.
const USES_PER_KEY_MIN: usize = 2;
/// Numbers below this count something, such as retries, even if no two are the same.
const MEASUREMENT_MIN: u64 = 10;

pub(super) const HOLDS_VALUES: &str = "it holds values or keys of the history";

/// What it means for the verdict that a member was not read. Each reason is a clause about the member.
#[derive(Clone, Copy)]
pub(super) enum Judgement {
    /// The verdict stands.
    Harmless,
    /// A pass is weak.
    Doubt(&'static str),
    /// A pass is weak, and a violation is refused: the model may be the wrong one.
    Bearing(&'static str),
    /// The history is refused. The column is the one of ours that the member most likely is.
    Evidence(&'static str, Option<Column>),
}

type Rule = fn(&Profile<'_, '_>) -> Option<Judgement>;

const RULES: [Rule; 8] = [
    contradicts_the_outcome,
    stands_in_for_values,
    holds_values_of_others,
    is_part_of_a_value,
    numbers_rows_with_gaps,
    follows_from_what_was_read,
    travels_with_values,
    has_few_values,
];

/// A member to which no rule applies is harmless: it has many values of its own, as latencies, sizes and trace ids do.
pub(super) fn judge(it: &Profile<'_, '_>) -> Judgement {
    RULES.iter().find_map(|rule| rule(it)).unwrap_or(Harmless)
}

/// The member says that an operation ended otherwise than was read.
///
/// Examples: `code` is 200 on most ok operations and 503 on one, which therefore did not succeed. `cause` is "not found" on a read
/// that failed, which therefore has an answer.
fn contradicts_the_outcome(it: &Profile<'_, '_>) -> Option<Judgement> {
    let said = it.outcome_words();
    let denies = &it.denial();
    // The member must also have a word for success. Otherwise `miss` may be about a cache, and `error` the level of a log.
    if it.ok().any(denies) && it.ok().any(|(_, datum)| said(datum) == Some(Text::Success)) {
        let why = "it says that an operation did not succeed";
        return Some(Evidence(why, Some(Column::Status)));
    }
    // If it says "not found" even where an ok operation has a value, it is not about the key.
    let is_cache = it
        .ok()
        .any(|sample| said(sample.1) == Some(Text::Nothing) && denies(sample));
    let is_answer = |(row, datum): (Row<'_>, Datum)| match said(datum) {
        Some(Text::Nothing) => !is_cache && row.error().and_then(says) != Some(Text::Nothing),
        Some(Text::Refusal) => row.outcome() == Outcome::Info && row.completed().is_some(),
        _ => false,
    };
    // A deeply nested member is more likely a part of a stack trace, or a copy of the request.
    (it.member.depth <= 1 && it.failed().any(is_answer)).then_some(Evidence(
        "it says that an operation found nothing, or was refused",
        Some(Column::Error),
    ))
}

/// The writes or the reads have no values at all, and the member is filled where these are missing.
///
/// Example: no write has a value, and each has a `payload`. Without it, null would be read where null was written, and the history
/// would pass whatever the system did.
fn stands_in_for_values(it: &Profile<'_, '_>) -> Option<Judgement> {
    let operations = it.operations;
    let column = operations.lacking().filter(|_| it.count() > 0)?;
    let fills_the_gaps = it.ok().all(|(row, _)| operations.value(row).is_none());
    // A constant that no client has written, if it is on every operation or only the results are missing, is a setting, such as
    // `consistency` on each read.
    let is_setting = || {
        it.is_constant()
            && it.all(|datum| !operations.is_given(datum))
            && (it.is_everywhere || column == Column::Output)
    };
    let is_request_id =
        || it.is_unique() && it.all(|datum| datum.text() == Some(Text::Id) && !operations.is_given(datum));
    let why = "it is filled where operations have no value";
    (fills_the_gaps && !is_setting() && !is_request_id()).then_some(Evidence(why, Some(column)))
}

/// The member holds keys or values that clients gave to the system, other than the value of its own operation.
///
/// Examples: `if_match` on a write holds what the write before it wrote, so the write is really a compare-and-set. `seen` holds a
/// written value on each refused compare-and-set, and is on no ok operation.
fn holds_values_of_others(it: &Profile<'_, '_>) -> Option<Judgement> {
    let operations = it.operations;
    if it.count() == 0 {
        let is_seen = |(row, datum)| operations.f(row) == "cas" && operations.is_given(datum);
        let applies = it.member.depth == 0 && it.failed().all(is_seen);
        // This is only a doubt: a refusal says less without the member, so ignoring it can't cause a false violation.
        let why = "it may be what a refused compare-and-set saw, which --columns observed=NAME would check";
        return applies.then_some(Doubt(why));
    }
    let filled = || it.set().filter(|(_, datum)| !datum.is_flag());
    // Not all have to match, as a member may also hold the initial value, or a wrong one.
    let is_half_or_more = |count: usize| count > 0 && 2 * count >= filled().count();
    // Clients often write their own names or the ids of their requests, so an operation's own value is no sign.
    let is_of_other = |&(row, datum): &(_, Datum)| {
        operations.is_given(datum) && operations.value(row).and_then(Datum::of) != Some(datum)
    };
    let of_others = || filled().filter(is_of_other);
    let is_on_every_row = matches!(it.member.place, Place::Beside | Place::InRecord) && it.is_everywhere;
    let names_the_client = || is_on_every_row && it.is_function_of(Row::process);
    if !is_half_or_more(of_others().count()) || it.is_echo() || names_the_client() {
        return None;
    }
    // A text does not equal a written one by chance, but a count or a size does. So numbers must also be what the key held just
    // before.
    let has_texts = of_others().any(|(_, datum)| datum.text().is_some());
    let is_previous = |&(row, datum): &(_, Datum)| operations.previous(row) == Some(datum);
    let previous: Vec<Datum> = filled().filter(is_previous).map(|(_, datum)| datum).collect();
    let is_short = operations.history.len() <= EXAMPLE_OPERATIONS_MAX;
    let is_convincing = previous.iter().collect::<FxHashSet<_>>().len() >= CONVINCING_VALUES_MIN
        || is_short && !is_on_every_row && !it.follows_the_function();
    if !(has_texts || is_half_or_more(previous.len()) && is_convincing) {
        return None;
    }
    let column = match filled().any(|(row, _)| matches!(operations.f(row), "write" | "cas")) {
        true => Some(Column::Expected),
        false => (filled().all(|(row, _)| operations.value(row).is_none())).then_some(Column::Output),
    };
    Some(Evidence(HOLDS_VALUES, column))
}

/// The member is inside the argument or the result of some operations, but not of all. Inside the argument of a function that needs
/// none, it counts even if all have it.
///
/// Examples: `rev` in the argument of a `range`, or `at` in that of a read. These ask for an older state, so the model would answer
/// another question than was asked.
fn is_part_of_a_value(it: &Profile<'_, '_>) -> Option<Judgement> {
    let applies = match it.member.place {
        Place::InArgument | Place::InResult => !it.is_everywhere && it.count() > 0,
        // Some generators give every operation a value, though a read needs none. So a plain value on every read is no sign.
        Place::Argument => (!it.is_everywhere || it.member.depth > 0) && it.set().next().is_some(),
        _ => false,
    };
    (applies && !it.is_echo() && !it.is_circumstance()).then_some(match it.member.place {
        Place::InResult => Doubt("it is a part of some results"),
        _ => Bearing("it is a part of what some operations asked for"),
    })
}

/// The member numbers the rows of the file, and some numbers are missing.
///
/// Example: `row` is 1, 2, 5, 6. The operations in rows 3 and 4 may have been filtered out, and a violation with them.
fn numbers_rows_with_gaps(it: &Profile<'_, '_>) -> Option<Judgement> {
    (it.member.rises_with_lines && it.gaps() > Some(0))
        .then_some(Doubt("it numbers the rows with gaps, so some may be missing"))
}

/// The member can be worked out from what was read, so it says nothing new.
///
/// Examples: `env` is constant. `consistency` is the same for each function, `region` for each client, and `shard` for each key.
/// `term` changes only with the time, and `size` only with the length of the value.
fn follows_from_what_was_read(it: &Profile<'_, '_>) -> Option<Judgement> {
    let (operations, said) = (it.operations, it.outcome_words());
    let length = |row| operations.value(row).map(|value| value.to_string().len());
    // In a history without reads, an offset is all that tells a log from a queue. So it is left to the next rule, even if it
    // happens to equal a value or a client's count.
    let may_be_offset = || !operations.has_reads() && travels_with_values(it).is_some();
    let applies = it.is_circumstance()
        || it.all(|datum| said(datum) == Some(Text::Success))
        || it.follows_the_function()
        || it.follows(Row::process)
        || it.follows(Row::node)
        || it.follows(|row| operations.key(row))
        || it.follows_the_time()
        || it.is_duration()
        || it.all(|datum| datum.int().is_some()) && it.follows(length)
        || (it.is_echo() || it.counts_for_each_client()) && !may_be_offset();
    applies.then_some(Harmless)
}

/// The member is the same where a value is written and where it is found.
///
/// Example: `revision` is 7 on the write of "a" and on each read of "a", and 8 for "b". The system may promise an order of these
/// numbers, which the model does not check.
fn travels_with_values(it: &Profile<'_, '_>) -> Option<Judgement> {
    let agreement = it.agreement();
    // A flag that is mostly false is the same at both ends by chance, so the data must differ from value to value.
    let is_per_value =
        VALUES_PER_SHARED_DATUM * agreement.distinct > agreement.same && !it.all(Datum::is_flag);
    let has_few_exceptions =
        VALUES_PER_EXCEPTION * agreement.different <= agreement.same + agreement.different;
    let applies =
        agreement.distinct > 1 && (is_per_value || agreement.distinct > FEW_VALUES_MAX) && has_few_exceptions;
    match is_per_value && !it.operations.has_reads() && it.all(|datum| datum.int().is_some()) {
        true => applies.then_some(Bearing("it goes with the items, as the offsets of a log do")),
        false => applies.then_some(Doubt("it goes with the values, as a version or a key does")),
    }
}

/// The member has a few values, or names that repeat, and no rule before has explained them.
///
/// Examples: `committed`, `cache_hit`, `attempt`, `topic`. Any of them may be the outcome, or a part of the key.
fn has_few_values(it: &Profile<'_, '_>) -> Option<Judgement> {
    let is_id_or_measurement = |datum| match datum {
        Datum::Int(int) => {
            int.unsigned_abs() >= MEASUREMENT_MIN || it.member.rises_with_lines && it.is_everywhere
        }
        _ => matches!(datum, Datum::Decimal(_) | Datum::Text(_, Text::Id)),
    };
    // In a short history even ids have few values, but none of them occurs twice. A majority that look like ids is enough, as an
    // id in hexadecimal may look like a word.
    let ids = it.ok().filter(|&(_, datum)| is_id_or_measurement(datum)).count();
    let are_most_ids = 2 * ids > it.count();
    if it.is_unique() && it.count() > 1 && are_most_ids {
        return None;
    }
    if it.distinct() <= FEW_VALUES_MAX {
        return Some(Doubt(
            "it is a flag or has a few values, which don't follow from what was read",
        ));
    }
    let are_names = it.all(|datum| datum.text().is_some()) && USES_PER_KEY_MIN * it.distinct() <= it.count();
    (are_names && it.is_everywhere && !it.operations.has_keys).then_some(Doubt("it may be the key"))
}
