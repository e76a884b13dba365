//! The rules that judge a member that was not read. The first that applies decides.

use std::collections::{BTreeMap, BTreeSet};

use rustc_hash::{FxHashMap, FxHashSet};

use super::datum::{Datum, Text, says};
use super::profile::{Place, Profile};
use crate::format::columns::Column;
use crate::history::PossibleKey;
use crate::{Outcome, Row};

use Judgement::{Doubt, Evidence, Harmless};

/// With fewer samples, the lack of a pattern shows nothing.
const NOISE_SAMPLES_MIN: usize = 20;
/// Numbers that are all so far apart count nothing in the history: they are ids or measurements.
const SCATTERED_DISTANCE_MIN: u64 = 10;
/// No test counts so far: a larger number is a clock or a random id.
const COUNT_MAX: u64 = 1_000_000_000;

pub(super) const HOLDS_VALUES: &str = "it holds values or keys of the history";
const WITH_FUNCTION: &str = "it comes and goes with the function";

/// Each reason is a clause about the member.
#[derive(Clone, Copy)]
pub(super) enum Judgement {
    Harmless,
    Doubt(&'static str),
    /// With the column of ours that it most likely is.
    Evidence(&'static str, Option<Column>),
}

type Rule = fn(&Profile<'_, '_>) -> Option<Judgement>;

/// The rules for what ok operations have. Small numbers equal values by chance, so exact explanations come before
/// evidence, and loose ones after it.
const RULES: [Rule; 13] = [
    denies_success,
    is_constant_or_counts,
    stands_in_for_values,
    identifies_values,
    repeats_what_was_read,
    holds_values,
    sets_writes_apart,
    marks_missed_writes,
    is_rare_count,
    goes_with_function,
    says_who_where_or_when,
    follows_the_state,
    is_noise,
];

pub(super) fn judge(it: &Profile<'_, '_>) -> Judgement {
    let of_ok = match it.count() {
        0 => Harmless,
        _ => (RULES.iter().find_map(|rule| rule(it)))
            .unwrap_or(Doubt("it varies, but not with the row, the time or the client")),
    };
    match (of_ok, tells_more_of_failures(it)) {
        (_, Some(evidence @ Evidence(..))) => evidence,
        (Harmless, Some(doubt)) => doubt,
        _ => of_ok,
    }
}

/// What each datum says of an outcome. Numbers do only if all are statuses of HTTP, and not, say, sizes.
fn outcomes(it: &Profile<'_, '_>) -> impl Fn(Datum) -> Option<Text> {
    let is_status =
        |(_, datum): &(u32, Datum)| matches!(datum, Datum::Int(0 | 200..=204 | 400..=429 | 500..=504));
    let are_statuses = it.member.samples.iter().all(is_status);
    move |datum| match datum {
        Datum::Int(200 | 201 | 204) if are_statuses => Some(Text::Success),
        Datum::Int(status @ 1..) if are_statuses => says(&status.to_string()),
        _ => datum
            .text()
            .filter(|it| !matches!(it, Text::Word | Text::Id | Text::Phrase)),
    }
}

/// A failure constrains little, so an answer that is taken for one hides violations. Other details of an error don't.
fn tells_more_of_failures(it: &Profile<'_, '_>) -> Option<Judgement> {
    // What is deep inside is a stack trace or the request again.
    it.failed().next().filter(|_| it.member.depth <= 1)?;
    let said = outcomes(it);
    let is_open = |row: Row<'_>| row.outcome() == Outcome::Info && row.completed().is_some();
    let is_cache = it
        .ok()
        .any(|(row, datum)| said(datum) == Some(Text::Nothing) && it.operations.value(row).is_some());
    let is_answer = |(row, datum): (Row<'_>, Datum)| match said(datum) {
        Some(Text::Nothing) => !is_cache && row.error().and_then(says) != Some(Text::Nothing),
        Some(Text::Refusal) => is_open(row),
        _ => false,
    };
    if it.failed().any(is_answer) {
        return Some(Evidence(
            "it says that an operation found nothing, or was refused",
            Some(Column::Error),
        ));
    }
    let is_seen = |(row, datum)| it.operations.f(row) == "cas" && it.operations.is_given(datum);
    if it.count() == 0 && it.member.depth == 0 && it.failed().all(is_seen) {
        return Some(Evidence(HOLDS_VALUES, Some(Column::Observed)));
    }
    let usual = it.ok().next().map(|(_, datum)| datum);
    let is_unexplained = |(row, datum): (Row<'_>, Datum)| {
        Some(datum) != usual
            && said(datum).is_none()
            && match datum {
                Datum::Flag(_) => is_open(row) && it.member.depth == 0,
                _ => {
                    row.error().is_none()
                        && row.completed().is_some()
                        && (usual.is_none() || datum.text() == Some(Text::Word))
                }
            }
    };
    (it.is_constant() && it.failed().any(is_unexplained))
        .then_some(Doubt("it comes and goes with the outcome"))
}

/// A status that was not read makes a failure count as a success.
fn denies_success(it: &Profile<'_, '_>) -> Option<Judgement> {
    let said = outcomes(it);
    let is_bad = |(row, datum)| match said(datum) {
        Some(Text::Nothing) => it.operations.value(row).is_some(),
        other => matches!(other, Some(Text::Failure | Text::Refusal)),
    };
    let are_all_outcomes = it.all(|datum| said(datum).is_some());
    if !it.ok().any(is_bad) {
        return are_all_outcomes.then_some(Harmless);
    }
    let is_status = are_all_outcomes || !it.all(|datum| said(datum) != Some(Text::Success));
    (is_status && !(it.is_everywhere && it.is_constant())).then_some(Evidence(
        "it says that an operation did not succeed",
        Some(Column::Status),
    ))
}

/// What is the same everywhere, numbers the rows or measures their time says nothing of any one operation.
fn is_constant_or_counts(it: &Profile<'_, '_>) -> Option<Judgement> {
    if !it.is_everywhere {
        return None;
    }
    // A function may occur only once, and then all that it has is constant.
    let is_of_function = !matches!(it.member.place, Place::Beside | Place::InRecord);
    if it.is_constant() {
        let says_more = |datum: Datum| {
            datum.text().is_some() && it.operations.is_given(datum)
                || it.member.place == Place::Argument && !datum.is_zero()
        };
        return (!is_of_function || it.all(|datum| !says_more(datum))).then_some(Harmless);
    }
    if it.is_duration() {
        return Some(Harmless);
    }
    let rises = || it.member.rises_with_lines || it.setbacks(|_| ()) == Some(0) && it.is_unique();
    match it.gaps() {
        Some(0) if it.count() >= NOISE_SAMPLES_MIN => Some(Harmless),
        Some(1..) if rises() => Some(Doubt("it numbers the rows with gaps, so some may be missing")),
        _ => (it.member.place != Place::Argument && rises()).then_some(Harmless),
    }
}

/// Without values, null is read where null was written, whatever the system did.
fn stands_in_for_values(it: &Profile<'_, '_>) -> Option<Judgement> {
    let column = it.operations.lacking()?;
    (it.ok().all(|(row, _)| it.operations.value(row).is_none())
        && !(it.is_unique() && it.all(|datum| datum.text() == Some(Text::Id))))
    .then_some(Evidence(
        "it is filled where operations have no value",
        Some(column),
    ))
}

/// A number that comes back with each value is its version or its offset, and has an order to keep.
fn identifies_values(it: &Profile<'_, '_>) -> Option<Judgement> {
    if !it.all(|datum| datum.int().is_some()) || it.is_constant() || is_circumstance(it) {
        return None;
    }
    let is_so = it.member.column == Some(Column::Version) || {
        let found = it.agreement();
        found.distinct >= 2
            && found.distinct == found.same
            && found.same >= 4 * found.different
            && !it.is_function_of(|row| it.operations.key(row))
            && !it.is_function_of(Row::process)
            // Without reads, an offset is what tells a log from a queue, whatever else it equals.
&& !((it.is_echo() || it.counts_for_each_client()) && it.ok().any(|(row, _)| it.operations.is_read(row)))
    };
    let has_reads = it.peers().any(|row| it.operations.is_read(row));
    is_so.then_some(Evidence(
        "it goes with the values, as a version or an offset does",
        has_reads.then_some(Column::Version),
    ))
}

/// A copy of the operation's key, function, node or value, or the size of that, adds nothing.
fn repeats_what_was_read(it: &Profile<'_, '_>) -> Option<Judgement> {
    it.is_echo().then_some(Harmless)
}

/// Values of other operations are a condition, or something that the operation saw.
fn holds_values(it: &Profile<'_, '_>) -> Option<Judgement> {
    let set = || it.set().filter(|(_, datum)| !datum.is_flag());
    let given = || set().filter(|&(_, datum)| it.operations.is_given(datum));
    let count = set().count();
    // Clients often write their own names, or the ids of their requests.
    let is_own = |&(row, datum): &(_, Datum)| it.operations.value(row).and_then(Datum::of) == Some(datum);
    if count == 0
        || 2 * given().filter(|sample| !is_own(sample)).count() < count
        || it.is_everywhere && it.distinct() > 1 && it.is_function_of(Row::process)
    {
        return None;
    }
    // Counts and sizes are among the values by chance. They are not what the key held just before.
    let is_no_chance = given().any(|(_, datum)| datum.text().is_some()) || {
        let previous: Vec<Datum> = set()
            .filter(|&(row, datum)| it.operations.previous(row) == Some(datum))
            .map(|(_, datum)| datum)
            .collect();
        match it.is_everywhere {
            true => 4 * previous.len() >= 3 * count && previous.iter().collect::<FxHashSet<_>>().len() > 2,
            false => 2 * previous.len() >= count,
        }
    };
    is_no_chance.then(|| Evidence(HOLDS_VALUES, column_of_values(it)))
}

fn column_of_values(it: &Profile<'_, '_>) -> Option<Column> {
    match it
        .set()
        .any(|(row, _)| matches!(it.operations.f(row), "write" | "cas"))
    {
        true => Some(Column::Expected),
        false => it
            .set()
            .all(|(row, _)| it.operations.value(row).is_none())
            .then_some(Column::Output),
    }
}

/// A flag on some writes may say that they timed out, or had a condition. It says neither if reads that found a value
/// have it both ways.
fn sets_writes_apart(it: &Profile<'_, '_>) -> Option<Judgement> {
    if !it.all(Datum::is_flag) {
        return None;
    }
    let is_split = |is_meant: &dyn Fn(usize) -> bool| {
        let all = it.peers().filter(|row| is_meant(row.id())).count();
        [true, false].into_iter().any(|flag| {
            (1..all).contains(
                &it.ok()
                    .filter(|&(row, datum)| is_meant(row.id()) && datum == Datum::Flag(flag))
                    .count(),
            )
        })
    };
    let row = |id| it.operations.history.row(id);
    let is_read = |id| it.operations.is_read(row(id));
    (is_split(&|id| !is_read(id)) && !is_split(&|id| is_read(id) && it.operations.value(row(id)).is_some()))
        .then(|| {
            let is_exception = it.set().next().is_some() && 2 * it.set().count() <= it.peers().count();
            Evidence(
                "it sets some writes apart",
                Some(if is_exception {
                    Column::Unknown
                } else {
                    Column::Status
                }),
            )
        })
}

/// A word or a bit that no read has, nor any write that was seen, but a write that a read missed, is an outcome.
fn marks_missed_writes(it: &Profile<'_, '_>) -> Option<Judgement> {
    let is_mark = |datum: Datum| {
        matches!(datum, Datum::Int(0 | 1)) || datum.text().is_some_and(|kind| kind != Text::Id)
    };
    if !it.all(is_mark) || it.is_unique() || is_circumstance(it) || it.is_function_of(Row::process) {
        return None;
    }
    let operations = it.operations;
    let entry = |row| (operations.key(row), operations.value(row).and_then(Datum::of));
    let reads = || it.peers().filter(|&row| operations.is_read(row));
    let seen: FxHashSet<_> = reads().map(entry).collect();
    let due: FxHashSet<_> = reads()
        .map(|row| (operations.key(row), operations.previous(row)))
        .collect();
    let usual: FxHashSet<Datum> = it
        .ok()
        .filter(|&(row, _)| seen.contains(&entry(row)))
        .map(|(_, datum)| datum)
        .collect();
    let is_marked = it.ok().any(|(row, datum)| {
        operations.f(row) == "write" && !usual.contains(&datum) && due.contains(&entry(row))
    });
    // Without keys, a word may be the key instead, which the model finds out.
    (is_marked && usual.len() == 1 && (operations.has_keys || it.all(|datum| datum.int().is_some())))
        .then_some(Evidence(
            "it sets apart writes that nobody saw",
            Some(Column::Status),
        ))
}

/// What only some functions have is an argument or a result of theirs.
fn goes_with_function(it: &Profile<'_, '_>) -> Option<Judgement> {
    let is_absent = match it.member.place {
        // Some generators give every operation a value, though a read needs none.
        Place::Argument => !it.is_everywhere || it.member.depth > 0,
        _ => !it.is_everywhere && it.leaves_out_a_function(it.ok()),
    };
    if !is_absent {
        // Go and tables have 0 or false for "absent". So has a count of retries, which the function does not decide.
        if it.set().count() == it.count() || it.set().next().is_none() || !it.leaves_out_a_function(it.set())
        {
            return None;
        }
        if it.is_function_of(Row::process)
            && !it.all(|datum| datum.is_flag() || matches!(datum, Datum::Int(0 | 1)))
            || it
                .ok()
                .all(|(row, datum)| datum.int() == i64::try_from(row.process()).ok())
            || it.counts_for_each_client()
        {
            return None;
        }
        let is_on_writes = it.set().filter(|&(row, _)| !it.operations.is_read(row)).count() > 1;
        if it.member.place == Place::Beside && !(is_on_writes && it.is_function_of(Row::f)) {
            return Some(Doubt(WITH_FUNCTION));
        }
    }
    // No model has a use for ids, remarks or measurements that are not among the values.
    let is_remark =
        |datum: Datum| matches!(datum, Datum::Decimal(_) | Datum::Text(_, Text::Id | Text::Phrase));
    if it.all(is_remark) && it.member.place != Place::InArgument
        || is_circumstance(it)
        || it.is_duration() && !it.is_constant()
    {
        return Some(Doubt(WITH_FUNCTION));
    }
    let are_values = it.set().next().is_some() && it.set().all(|(_, datum)| it.operations.is_given(datum));
    let column = match it.ok().all(|(row, _)| it.operations.is_read(row)) {
        _ if are_values => column_of_values(it),
        true => it.all(Datum::is_flag).then_some(Column::Final),
        false => None,
    };
    Some(Evidence(WITH_FUNCTION, column))
}

/// A small count that is left out when it is 0, as of retries, is too rare to show that it spares some function.
fn is_rare_count(it: &Profile<'_, '_>) -> Option<Judgement> {
    let mut functions = it.ok().chain(it.failed()).map(|(row, _)| row.f());
    let first = functions.next()?;
    let is_so = matches!(it.member.place, Place::Beside | Place::InRecord)
        && it.all(|datum| matches!(datum, Datum::Int(1..=9)))
        && 10 * it.count() <= it.peers().count()
        && functions.any(|f| f != first);
    is_so.then_some(Doubt("it is a small number that few operations have"))
}

/// Whether it is a column of ours for who, where or when, of which the record has one too many.
fn is_circumstance(it: &Profile<'_, '_>) -> bool {
    matches!(
        it.member.column,
        Some(Column::Duration | Column::Time | Column::Node | Column::Process)
    )
}

/// A function of the row, the client, the key or the time.
fn says_who_where_or_when(it: &Profile<'_, '_>) -> Option<Judgement> {
    if it.member.place == Place::Argument {
        return None;
    }
    let is_measured = it.all(|datum| matches!(datum, Datum::Decimal(_) | Datum::Int(_)))
        && !it.all(|datum| datum.int().is_some());
    let is_large = it.all(|datum| datum.int().is_some_and(|int| int.unsigned_abs() > COUNT_MAX));
    let is_id = it.all(|datum| !matches!(datum, Datum::Flag(_) | Datum::Text(_, Text::Phrase)))
        && !it.all(|datum| datum.text() != Some(Text::Id));
    let is_so = is_circumstance(it)
        || is_measured
        || is_large
        || (is_id || it.member.column == Some(Column::Id)) && it.is_unique()
        || it.is_everywhere
            && (it.is_function_of(Row::process)
                || it.is_function_of(Row::node)
                || it.is_function_of(|row| it.operations.key(row))
                || it.counts_for_each_client()
|| it.is_unique() && it.least_distance() >= Some(SCATTERED_DISTANCE_MIN)
                // A term or a phase, which changes much less often than a version.
                || 4 * it.distinct() <= it.count() && it.setbacks(|_| ()) == Some(0));
    is_so.then_some(Harmless)
}

/// A number that each function mostly changes by a step of its own shows the object's state, as the length of a queue does.
fn follows_the_state(it: &Profile<'_, '_>) -> Option<Judgement> {
    let (mut last, mut steps) = (FxHashMap::default(), BTreeMap::<_, BTreeMap<i64, usize>>::new());
    for (row, datum) in it.ok() {
        let number = datum.int()?;
        if let Some(before) = last.insert(it.operations.key(row), number) {
            *steps
                .entry(row.f())
                .or_default()
                .entry(number.wrapping_sub(before))
                .or_default() += 1;
        }
    }
    let usual = steps
        .values()
        .filter_map(|counts| counts.iter().max_by_key(|(_, count)| **count));
    let (usual, counts): (BTreeSet<i64>, Vec<usize>) = usual.map(|(&step, &count)| (step, count)).unzip();
    let is_mostly_so = 3 * counts.iter().sum::<usize>() > 2 * (it.count() - last.len());
    (it.count() >= NOISE_SAMPLES_MIN && usual.len() > 1 && is_mostly_so)
        .then_some(Doubt("it rises and falls with the function"))
}

/// What every operation has, whatever its function and its value, is a circumstance: a host, a size, a number of attempts.
fn is_noise(it: &Profile<'_, '_>) -> Option<Judgement> {
    if !it.is_everywhere || matches!(it.member.place, Place::Argument | Place::Result) {
        return None;
    }
    let found = it.agreement();
    if found.distinct > 1 && found.same > 4 * found.different && 4 * it.distinct() > found.same {
        return Some(Doubt("it goes with the values"));
    }
    // A value that was written with one and found with another shows that it is no key. Once, that may be the violation.
    if !it.operations.has_keys && found.different < 2 && !it.is_unique() {
        return Some(Doubt("it may be the key"));
    }
    let is_so = if it.all(|datum| datum.text() == Some(Text::Id)) {
        true
    } else if let Some(setbacks) = it.setbacks(|row| it.operations.key(row)) {
        // What rises but for a few setbacks may be a revision that went back.
        let rises = |setbacks: usize| 10 * setbacks < it.count();
        it.count() >= NOISE_SAMPLES_MIN
            && (!rises(setbacks) || is_spread(it) && found.different > 1 && it.distinct().pow(2) < it.count())
    } else {
        is_spread(it) && (it.count() >= NOISE_SAMPLES_MIN || !it.all(Datum::is_flag))
    };
    is_so.then_some(Harmless)
}

/// Whether nothing that it holds belongs to one function.
fn is_spread(it: &Profile<'_, '_>) -> bool {
    let (mut first, mut shared) = (FxHashMap::default(), FxHashSet::default());
    for (row, datum) in it.ok() {
        if *first.entry(datum).or_insert(row.f()) != row.f() {
            shared.insert(datum);
        }
    }
    shared.len() == first.len()
}

/// A label on every operation may name its object. Only a model can tell whether that explains a violation.
pub(super) fn possible_key(it: &Profile<'_, '_>) -> Option<PossibleKey> {
    let is_text = it.all(|datum| datum.text().is_some());
    let is_label = matches!(it.member.place, Place::Beside | Place::InRecord)
        && it.is_everywhere
        && !is_circumstance(it)
        && (is_text
            || !it.operations.has_keys && it.all(|datum| datum.int().is_some() || datum.text().is_some()))
        && !it.is_constant()
        && (!it.is_unique() || it.all(|datum| datum.text() == Some(Text::Word)))
        && !it.is_duration();
    if !is_label {
        return None;
    }
    let (mut numbers, mut labels) = (FxHashMap::default(), vec![0; it.operations.history.len()]);
    for &(op, datum) in &it.member.samples {
        let next = numbers.len() as u32 + 1;
        labels[op as usize] = *numbers.entry(datum).or_insert(next);
    }
    let mut written = it
        .ok()
        .filter(|&(row, _)| !it.operations.is_read(row))
        .map(|(_, datum)| datum);
    let first = written.next();
    let are_several_written = written.any(|datum| Some(datum) != first);
    Some(PossibleKey {
        name: it.member.name.clone(),
        is_likely: !it.operations.has_keys
            && !it.counts_for_each_client()
            && (are_several_written || is_text && !it.is_function_of(Row::process)),
        labels,
    })
}
