//! Says what a member would do as the key or as the outcome. Only a model can tell whether that explains a violation.

use rustc_hash::{FxHashMap, FxHashSet};

use super::datum::{Datum, Text};
use super::profile::{Place, Profile};
use super::rules::FEW_VALUES_MAX;
use crate::history::{Meaning, Suspect};
use crate::{Outcome, Row};

/// The value for success is among the most frequent: so many are tried.
const SUCCESSES_TRIED: usize = 2;
/// Timeouts are exceptions. If more than one operation in so many is taken for one, violations vanish by chance.
const OPERATIONS_PER_TIMEOUT: usize = 4;

/// A label on every operation may name its object.
pub(super) fn as_key(it: &Profile<'_, '_>) -> Option<Suspect> {
    let is_text = it.all(|datum| datum.text().is_some());
    let is_label = matches!(it.member.place, Place::Beside | Place::InRecord)
        && it.is_everywhere
        && !it.is_circumstance()
        && it.all(|datum| datum.int().is_some() || datum.text().is_some())
        && (is_text || !it.operations.has_keys || it.distinct() <= FEW_VALUES_MAX)
        && !it.is_constant()
        && (!it.is_unique() || it.all(|datum| datum.text() == Some(Text::Word)))
        && !it.is_duration();
    if !is_label {
        return None;
    }
    let mut numbers = FxHashMap::default();
    let label = |&(op, datum): &(u32, Datum)| {
        let next = numbers.len() as u32;
        (op, *numbers.entry(datum).or_insert(next))
    };
    let labels = it.member.last_samples().map(label).collect();
    let written = it.ok().filter(|&(row, _)| !it.operations.is_read(row));
    let are_several_written = written.map(|(_, datum)| datum).collect::<FxHashSet<_>>().len() > 1;
    Some(Suspect {
        name: it.member.name.clone(),
        meaning: Meaning::Key,
        is_likely: !it.operations.has_keys
            && !it.counts_for_each_client()
            && !it.follows_the_function()
            && (are_several_written || is_text && !it.is_function_of(Row::process)),
        labels,
    })
}

/// One of a few values, or the lack of any, may stand for success, and the others for a rollback or a timeout.
///
/// What follows from the client or the time is not `in_doubt`. If all writes of one region vanish, that is likely the bug.
pub(super) fn as_outcome(it: &Profile<'_, '_>, in_doubt: bool) -> Vec<Suspect> {
    // `n1` and `10.0.0.2` name a place.
    if it.distinct() > FEW_VALUES_MAX
        || it.is_circumstance()
        || it.all(|datum| matches!(datum, Datum::Text(_, Text::Id) | Datum::Decimal(_) | Datum::Empty))
        || it.follows_the_function()
    {
        return Vec::new();
    }
    let operations = it.operations;
    let functions: FxHashSet<&str> = it.ok().map(|(row, _)| row.f()).collect();
    let peers = || {
        it.peers_with_data()
            .filter(|(row, _)| functions.contains(row.f()))
    };
    let mut counts: Vec<(Option<Datum>, usize)> = Vec::new();
    for (_, datum) in peers() {
        match counts.iter_mut().find(|(known, _)| *known == datum) {
            Some((_, count)) => *count += 1,
            None => counts.push((datum, 1)),
        }
    }
    counts.sort_by_key(|&(_, count)| std::cmp::Reverse(count));
    let mut suspects = Vec::new();
    for (rank, &(success, _)) in counts.iter().take(SUCCESSES_TRIED).enumerate() {
        let is_mark = |datum: Option<Datum>| datum.is_some() && datum != success;
        let marked = || peers().filter(|&(_, datum)| is_mark(datum)).map(|(row, _)| row);
        let marks = counts
            .iter()
            .filter_map(|&(datum, _)| datum.filter(|_| is_mark(datum)));
        let values: Option<Vec<String>> = marks.map(|datum| it.member.spelling(datum)).collect();
        let Some(values) = values.filter(|values| !values.is_empty()) else {
            continue;
        };
        let suspect = |outcome, is_likely, rows: &mut dyn Iterator<Item = Row<'_>>| Suspect {
            name: it.member.name.clone(),
            meaning: Meaning::Outcome(outcome, values.clone()),
            is_likely,
            labels: rows.map(|row| (row.id() as u32, 0)).collect(),
        };
        // Taking away a read that found something would explain any wrong read. So those stay, and refute a wrong guess.
        let is_witness = |row| operations.only_looks(row) && operations.has_found(row);
        let has_change = marked().any(|row| !operations.only_looks(row));
        if has_change {
            let mut rows = marked().filter(|&row| !is_witness(row));
            suspects.push(suspect(
                Outcome::Fail,
                in_doubt || it.all(Datum::is_flag),
                &mut rows,
            ));
        }
        // Whatever the column means, a violation goes if most operations do.
        if rank == 0 && in_doubt && 2 * marked().count() <= peers().count() {
            let is_likely = has_change
                && !marked().any(is_witness)
                && OPERATIONS_PER_TIMEOUT * marked().count() <= peers().count();
            suspects.push(suspect(Outcome::Info, is_likely, &mut marked()));
        }
    }
    suspects
}
