//! The examples of the monitor's page. `crate::tests::strings` compares the monitor with the oracle.

use partita_history::Value;

use super::ids::VersionId;
use super::monitor;
use crate::models::kv::{APPEND, MODEL, READ, WRITE};
use crate::monitor::MonitorResult::{self, Fail, NotApplicable, Pass};
use crate::specification::{OpClass, Options};
use crate::subhistory::{Classes, Entry};

/// An action, its string, and the positions of its invocation and its completion.
type Call = (&'static str, &'static str, u32, u32);

const EXAMPLE: [Call; 5] = [
    (WRITE, "x", 0, 1),
    (APPEND, "a", 2, 4),
    (APPEND, "b", 3, 5),
    (READ, "xba", 6, 7),
    (APPEND, "c", 8, 9),
];

/// Judges the example, followed by some more calls.
fn judge_with(more: &[Call]) -> MonitorResult {
    let (specification, mut classes) = ((MODEL.specification)(&Options::default()), Classes::default());
    let mut entries = Vec::new();
    for (id, &(action, text, invoked, completed)) in EXAMPLE.iter().chain(more).enumerate() {
        let class = match action {
            READ => OpClass::new(action, &Value::Null, &text.into()),
            _ => OpClass::new(action, &text.into(), &Value::Null),
        };
        entries.push(Entry {
            id,
            class: classes.intern(class, &*specification),
            invoked,
            deadline: Some(completed),
        });
    }
    monitor(&classes, &*specification).unwrap().judge(&entries)
}

#[test]
fn a_read_orders_the_appends() {
    assert_eq!(judge_with(&[]), Pass(vec![0, 2, 1, 3, 4]));
}

#[test]
fn a_later_read_of_an_older_version_is_a_violation() {
    assert!(matches!(judge_with(&[(READ, "xb", 10, 11)]), Fail(core) if core.contains(&5)));
}

#[test]
fn an_append_in_two_places_is_a_violation_that_names_both_reads() {
    assert_eq!(judge_with(&[(READ, "xab", 10, 11)]), Fail(vec![0, 1, 2, 3, 5]));
}

#[test]
fn a_guess_can_pass_but_a_failure_must_not_rest_on_one() {
    let again = (APPEND, "a", 10, 11);
    assert!(matches!(judge_with(&[again, (READ, "xbaca", 12, 13)]), Pass(_)));
    assert!(matches!(
        judge_with(&[again, (READ, "xab", 12, 13)]),
        NotApplicable(_)
    ));
    let stale = (READ, "x", 14, 15);
    assert!(matches!(judge_with(&[again, (READ, "xab", 12, 13), stale]), Fail(core) if !core.contains(&6)));
}

#[test]
fn an_optional_index_is_as_small_as_a_bare_number() {
    assert_eq!(size_of::<Option<VersionId>>(), size_of::<u32>());
}
