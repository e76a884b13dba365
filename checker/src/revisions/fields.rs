//! Reads the fields of inputs and results. One that is left out is `None`; one of the wrong type is an error.

use partita_history::{Value, printable};

use crate::unreadable_results::shown;

pub(super) type Parsed<T> = Result<T, String>;

pub(super) fn map(value: &Value) -> Parsed<&Value> {
    match value {
        Value::Map(_) => Ok(value),
        _ => Err(format!("expected a map, but found {}", printable(&shown(value)))),
    }
}

fn typed<'h, T>(
    of: &'h Value,
    name: &str,
    kind: &str,
    read: impl Fn(&'h Value) -> Option<T>,
) -> Parsed<Option<T>> {
    let wrong = |value: &Value| format!("expected {kind} as `{name}`, but found {}", value.kind());
    let value = of.get(name).filter(|it| !it.is_null());
    value.map(|it| read(it).ok_or_else(|| wrong(it))).transpose()
}

pub(super) fn integer(of: &Value, name: &str) -> Parsed<Option<i64>> {
    typed(of, name, "an integer", |it| match it {
        Value::Int(it) => Some(*it),
        _ => None,
    })
}

/// The greatest revision that is accepted. It leaves room to count on without overflow.
const REVISION_MAX: i64 = i64::MAX - 4;

/// A revision in a result.
pub(super) fn revision(of: &Value, name: &str) -> Parsed<Option<i64>> {
    match integer(of, name)? {
        Some(it) if !(0..=REVISION_MAX).contains(&it) => Err(format!(
            "expected a revision from 0 to {REVISION_MAX} as `{name}`, but found {it}"
        )),
        found => Ok(found),
    }
}

/// The revision in an input, if it is positive. A client may ask for any.
pub(super) fn asked_revision(of: &Value) -> Parsed<Option<i64>> {
    let asked = integer(of, "revision")?.filter(|&it| it > 0);
    Ok(asked.map(|it| it.min(REVISION_MAX)))
}

pub(super) fn flag(of: &Value, name: &str) -> Parsed<Option<bool>> {
    typed(of, name, "true or false", |it| match it {
        Value::Bool(it) => Some(*it),
        _ => None,
    })
}

pub(super) fn text<'h>(of: &'h Value, name: &str) -> Parsed<Option<&'h str>> {
    typed(of, name, "a string", |it| match it {
        Value::Str(it) => Some(it.as_str()),
        _ => None,
    })
}

pub(super) fn list<'h>(of: &'h Value, name: &str) -> Parsed<Option<&'h [Value]>> {
    typed(of, name, "a list", |it| match it {
        Value::List(it) => Some(it.as_slice()),
        _ => None,
    })
}
