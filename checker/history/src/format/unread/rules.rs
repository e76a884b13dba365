//! The rules that judge a member that was not read. The first that applies decides.
//!
//! By its data alone, `committed` can't be told from `cache_hit`. So the rules don't try: they refuse only what plainly
//! belongs to the history, and otherwise ask whether the member could say anything new.

use rustc_hash::FxHashSet;

use super::datum::{Datum, Text, says};
use super::profile::{Place, Profile};
use crate::format::columns::Column;
use crate::{Outcome, Row};

use Judgement::{Bearing, Doubt, Evidence, Harmless};

/// Outcomes, modes and levels have at most so many values. What has more is an id or a measurement.
pub(super) const FEW_VALUES_MAX: usize = 12;
/// Small numbers equal the key's last value by chance, but not with so many different values.
const CONVINCING_VALUES_MIN: usize = 3;
/// A shorter history is an example, and has no room for so many.
const EXAMPLE_OPERATIONS_MAX: usize = 20;
/// A version that is wrong now and then is still a version: it may differ for one value among so many.
const VALUES_PER_EXCEPTION: usize = 5;
/// Numbers below this count something, such as retries, even if no two are the same.
const MEASUREMENT_MIN: u64 = 10;

pub(super) const HOLDS_VALUES: &str = "it holds values or keys of the history";

/// Each reason is a clause about the member.
#[derive(Clone, Copy)]
pub(super) enum Judgement {
    Harmless,
    /// A pass is weak.
    Doubt(&'static str),
    /// A pass is weak, and a violation is refused: the model may be the wrong one.
    Bearing(&'static str),
    /// The history is refused. With the column of ours that it most likely is.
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

/// What no rule knows has many values of its own, as latencies, sizes and trace ids do.
pub(super) fn judge(it: &Profile<'_, '_>) -> Judgement {
    RULES.iter().find_map(|rule| rule(it)).unwrap_or(Harmless)
}

/// Example: `code` is 200 on most ok operations and 503 on one; or `cause` is "not found" on a read that failed.
fn contradicts_the_outcome(it: &Profile<'_, '_>) -> Option<Judgement> {
    let said = it.outcome_words();
    let denies = &it.denial();
    // Without a word for success, `miss` is of a cache and `error` is the level of a log.
    if it.ok().any(denies) && it.ok().any(|(_, datum)| said(datum) == Some(Text::Success)) {
        let why = "it says that an operation did not succeed";
        return Some(Evidence(why, Some(Column::Status)));
    }
    let is_cache = it
        .ok()
        .any(|sample| said(sample.1) == Some(Text::Nothing) && denies(sample));
    let is_answer = |(row, datum): (Row<'_>, Datum)| match said(datum) {
        Some(Text::Nothing) => !is_cache && row.error().and_then(says) != Some(Text::Nothing),
        Some(Text::Refusal) => row.outcome() == Outcome::Info && row.completed().is_some(),
        _ => false,
    };
    // What is deep inside is a stack trace, or the request again.
    (it.member.depth <= 1 && it.failed().any(is_answer)).then_some(Evidence(
        "it says that an operation found nothing, or was refused",
        Some(Column::Error),
    ))
}

/// Example: `payload`, where no write has a value. Null would be read where null was written, whatever the system did.
fn stands_in_for_values(it: &Profile<'_, '_>) -> Option<Judgement> {
    let column = it.operations.lacking().filter(|_| it.count() > 0)?;
    let is_setting = it.is_constant() && it.all(|datum| !it.operations.is_given(datum));
    let is_so = it.ok().all(|(row, _)| it.operations.value(row).is_none())
        && !(is_setting && (it.is_everywhere || column == Column::Output))
        && !(it.is_unique()
            && it.all(|datum| datum.text() == Some(Text::Id) && !it.operations.is_given(datum)));
    is_so.then_some(Evidence(
        "it is filled where operations have no value",
        Some(column),
    ))
}

/// Example: `if_match` or `prev` holds what another write wrote; `seen` does so on each refused compare-and-set.
fn holds_values_of_others(it: &Profile<'_, '_>) -> Option<Judgement> {
    let operations = it.operations;
    if it.count() == 0 {
        let is_seen = |(row, datum)| operations.f(row) == "cas" && operations.is_given(datum);
        let is_so = it.member.depth == 0 && it.failed().all(is_seen);
        // Without it a refusal says less, so no violation rests on it.
        let why = "it may be what a refused compare-and-set saw, which --columns observed=NAME would check";
        return is_so.then_some(Doubt(why));
    }
    let set = || it.set().filter(|(_, datum)| !datum.is_flag());
    let is_most = |count: usize| count > 0 && 2 * count >= set().count();
    // Clients often write their own names, or the ids of their requests.
    let is_of_other = |&(row, datum): &(_, Datum)| {
        operations.is_given(datum) && operations.value(row).and_then(Datum::of) != Some(datum)
    };
    let given = || set().filter(is_of_other);
    let is_beside = matches!(it.member.place, Place::Beside | Place::InRecord);
    if !is_most(given().count())
        || it.is_echo()
        || is_beside && it.is_everywhere && it.is_function_of(Row::process)
    {
        return None;
    }
    // Counts and sizes are among the values by chance, but are not what the key held just before.
    let is_previous = |&(row, datum): &(_, Datum)| operations.previous(row) == Some(datum);
    let previous: Vec<Datum> = set().filter(is_previous).map(|(_, datum)| datum).collect();
    let is_convincing = previous.iter().collect::<FxHashSet<_>>().len() >= CONVINCING_VALUES_MIN
        || operations.history.len() <= EXAMPLE_OPERATIONS_MAX
            && !(is_beside && it.is_everywhere)
            && !it.follows_the_function();
    if !(given().any(|(_, datum)| datum.text().is_some()) || is_most(previous.len()) && is_convincing) {
        return None;
    }
    let column = match set().any(|(row, _)| matches!(operations.f(row), "write" | "cas")) {
        true => Some(Column::Expected),
        false => (set().all(|(row, _)| operations.value(row).is_none())).then_some(Column::Output),
    };
    Some(Evidence(HOLDS_VALUES, column))
}

/// Example: `rev` in the argument of a `range`, or `at` in that of a read. The model answers another question than was asked.
fn is_part_of_a_value(it: &Profile<'_, '_>) -> Option<Judgement> {
    let is_so = match it.member.place {
        Place::InArgument | Place::InResult => !it.is_everywhere && it.count() > 0,
        // Some generators give every operation a value, though a read needs none.
        Place::Argument => (!it.is_everywhere || it.member.depth > 0) && it.set().next().is_some(),
        _ => false,
    };
    (is_so && !it.is_echo() && !it.is_circumstance()).then_some(match it.member.place {
        Place::InResult => Doubt("it is a part of some results"),
        _ => Bearing("it is a part of what some operations asked for"),
    })
}

/// Example: `row` is 1, 2, 5, 6.
fn numbers_rows_with_gaps(it: &Profile<'_, '_>) -> Option<Judgement> {
    (it.member.rises_with_lines && it.gaps() > Some(0))
        .then_some(Doubt("it numbers the rows with gaps, so some may be missing"))
}

/// Examples: `env` is constant; `consistency` and `read_mode` follow the function, `region` the client, `shard` the key,
/// `term` the time, and `size` the value.
fn follows_from_what_was_read(it: &Profile<'_, '_>) -> Option<Judgement> {
    let (operations, said) = (it.operations, it.outcome_words());
    let length = |row| operations.value(row).map(|value| value.to_string().len());
    let is_so = it.is_circumstance()
        || it.all(|datum| said(datum) == Some(Text::Success))
        || it.follows_the_function()
        || it.follows(Row::process)
        || it.follows(Row::node)
        || it.follows(|row| operations.key(row))
        || it.follows_the_time()
        || it.is_duration()
        || it.all(|datum| datum.int().is_some()) && it.follows(length)
        // Without reads, an offset is what tells a log from a queue, whatever else it equals.
        || (it.is_echo() || it.counts_for_each_client())
            && (operations.has_reads() || travels_with_values(it).is_none());
    is_so.then_some(Harmless)
}

/// Example: `revision` or `offset` is the same where a value is written and where it is found. It has an order to keep.
fn travels_with_values(it: &Profile<'_, '_>) -> Option<Judgement> {
    let found = it.agreement();
    // A flag that is mostly false is the same at both ends by chance.
    let is_own = 2 * found.distinct > found.same && !it.all(Datum::is_flag);
    let is_so = found.distinct > 1
        && (is_own || found.distinct > FEW_VALUES_MAX)
        && VALUES_PER_EXCEPTION * found.different <= found.same + found.different;
    match is_own && !it.operations.has_reads() && it.all(|datum| datum.int().is_some()) {
        true => is_so.then_some(Bearing("it goes with the items, as the offsets of a log do")),
        false => is_so.then_some(Doubt("it goes with the values, as a version or a key does")),
    }
}

/// Examples: `committed`, `cache_hit`, `attempt`, `topic`. Any of them may be the outcome, or a part of the key.
fn has_few_values(it: &Profile<'_, '_>) -> Option<Judgement> {
    let is_id_or_measurement = |datum| match datum {
        Datum::Int(int) => {
            int.unsigned_abs() >= MEASUREMENT_MIN || it.member.rises_with_lines && it.is_everywhere
        }
        _ => matches!(datum, Datum::Decimal(_) | Datum::Text(_, Text::Id)),
    };
    // A short history has few of anything, but ids don't come twice. One in hexadecimal may look like a word.
    let ids = it.ok().filter(|&(_, datum)| is_id_or_measurement(datum)).count();
    if it.is_unique() && it.count() > 1 && 2 * ids > it.count() {
        return None;
    }
    if it.distinct() <= FEW_VALUES_MAX {
        return Some(Doubt(
            "it is a flag or has a few values, which don't follow from what was read",
        ));
    }
    let are_names = it.all(|datum| datum.text().is_some()) && 2 * it.distinct() <= it.count();
    (are_names && it.is_everywhere && !it.operations.has_keys).then_some(Doubt("it may be the key"))
}
