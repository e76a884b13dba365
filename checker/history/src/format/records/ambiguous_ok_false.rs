//! Decides what `Ok: false` without an error means. In Go it is "not found" (`value, ok := m[key]`) as often as "no
//! reply" (`ok := Call(...)`).

use rustc_hash::FxHashMap;

use super::unordered_operations::{Row, Rows, Timestamp};
use crate::format::ReadError;
use crate::{Outcome, Value};

/// Decides its meaning from the outcomes of writes.
///
/// # Errors
/// If they don't decide it, and a read may show a lost write.
pub(super) fn settle(rows: &mut Rows, functions: &[String]) -> Result<(), ReadError> {
    let is_ok_false = |row: &Row| row.details.is_ok_false && row.end.is_some();
    if !rows.rows.iter().any(is_ok_false) {
        return Ok(());
    }
    let f = |row: &Row| functions[row.f].to_lowercase();
    let is_write = |row: &Row| matches!(f(row).as_str(), "write" | "append" | "enqueue" | "push");
    let writes = || rows.rows.iter().filter(|row| is_write(row));
    let denied = writes().filter(|row| is_ok_false(row)).count();
    let is_never_ok = writes().all(|row| row.outcome != Outcome::Ok);
    let is_blank = |found: &Value| found.is_null() || *found == Value::from("") || *found == Value::Int(0);
    let has_found = |row: &Row| f(row) == "read" && row.output.as_ref().is_some_and(|found| !is_blank(found));
    // A read that is not ok and has found a value was no failed call.
    let is_unused = is_never_ok && rows.rows.iter().any(|row| is_ok_false(row) && has_found(row));
    if !is_unused
        && denied > 1
        && is_never_ok
        && let Some(read) = rows.rows.iter().find(|row| has_found(row))
    {
        let message = "`Ok` is false for all writes, and yet a read found a value: --columns found=Ok says that it only tells \
                       whether something was found, --columns status=Ok that the writes failed";
        return Err(ReadError::at(read.line, message));
    }
    if !is_unused
        && (denied == 0 || is_never_ok)
        && let Some(loss) = possible_loss(&rows.rows, "Ok", |row| functions[row.f] == "read")
    {
        return Err(loss);
    }
    let mut is_used = false;
    for row in rows.rows.iter_mut().filter(|row| is_ok_false(row)) {
        row.outcome = match f(row).as_str() {
            "dequeue" | "pop" if denied == 0 => Outcome::Ok,
            "read" | "dequeue" | "pop" | "delete" if is_unused => Outcome::Ok,
            "cas" if is_unused => Outcome::Fail,
            _ if is_unused && is_write(row) => Outcome::Ok,
            _ => continue,
        };
        is_used = true;
        if row.output.as_ref().is_none_or(is_blank) {
            row.details.found.get_or_insert(false);
        }
    }
    let note = match is_used {
        true => {
            "outcomes: `Ok` is false where nothing was found; if it says that a call failed, use --columns status=Ok"
        }
        false => {
            "outcomes: `false` counts as unknown, because the operation may have happened; if it says that nothing was \
             found, use --columns found=Ok"
        }
    };
    rows.notes.push(note.to_owned());
    Ok(())
}

/// An outcome of another name, such as `Success`, counts as unknown if false. If that never happens to a write, it may
/// mean "not found" as well.
pub(super) fn loss_behind_other_flag(rows: &[Row], functions: &[String], name: &str) -> Option<ReadError> {
    let is_other = |row: &Row| row.details.is_flag_false && !row.details.is_ok_false;
    let is_write = |row: &Row| {
        matches!(
            functions[row.f].as_str(),
            "write" | "append" | "add" | "enqueue" | "push"
        )
    };
    if !rows.iter().any(is_other) || rows.iter().any(|row| is_other(row) && is_write(row)) {
        return None;
    }
    possible_loss(rows, name, |row| {
        matches!(functions[row.f].as_str(), "read" | "dequeue" | "pop")
    })
}

/// Before a key is known to have a value, both meanings come to the same.
fn possible_loss(rows: &[Row], name: &str, is_read: impl Fn(&Row) -> bool) -> Option<ReadError> {
    let mut filled: FxHashMap<&Option<Value>, Timestamp> = FxHashMap::default();
    for row in rows.iter().filter(|row| row.outcome == Outcome::Ok) {
        if let Some(end) = row.end {
            let first = filled.entry(&row.key).or_insert(end);
            *first = end.min(*first);
        }
    }
    let may_show_loss = |row: &&Row| {
        row.details.is_flag_false
            && row.details.found.is_none()
            && is_read(row)
            && row.end.is_some()
            && filled.get(&row.key).is_some_and(|since| *since < row.start)
    };
    let message = format!(
        "`{name}` is false for a read of a key that had a value, which may show a lost write: --columns found={name} says \
         that the key was not there, --columns status={name} that the read failed"
    );
    rows.iter()
        .find(may_show_loss)
        .map(|row| ReadError::at(row.line, message))
}
