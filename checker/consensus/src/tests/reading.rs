//! Lines that are odd, torn, or no events at all.

use super::{after_beginning, checked, lines, report};
use crate::{explain, is_event};

#[test]
fn a_clock_line_counts_as_a_line_and_as_nothing_else() {
    let mut trace = after_beginning("b propose term=2");
    trace.insert(0, explain::clock_line(5));
    let checker = checked(&trace);
    let report = checker.report();
    assert_eq!((report.events, checker.slips().count()), (15, 0));
    assert_eq!(report.violations[0].lines.last(), Some(&16));
}

#[test]
fn a_misspelt_kind_is_named_and_convicts_nobody() {
    let stores = "entries=[[3,2,30]]; b ack term=2 last=3";
    for kind in ["store", "Stored", "stroed", "storing"] {
        let report = report(&after_beginning(&format!("b {kind} {stores}")));
        let (line, why) = report.malformed.unwrap();
        assert!(
            report.violations.is_empty() && line == 15 && why.contains(&format!("`{kind}`")),
            "{why}"
        );
    }
    // These are the user's own kinds, and one that is always misspelt.
    for own in ["state term=2", "task term=2", "store size=5", "captured index=2"] {
        let report = report(&after_beginning(&format!("b {own}; b propose term=2")));
        assert_eq!((report.violations.len(), report.malformed), (1, None), "{own}");
    }
}

#[test]
fn a_logger_may_put_text_before_an_event() {
    let trace = Vec::from_iter(
        after_beginning("b propose term=2")
            .iter()
            .map(|it| format!("12:00 INFO {it}")),
    );
    assert!(trace.iter().all(|it| is_event(it.as_bytes())));
    assert_eq!(report(&trace).violations[0].invariant, "one-leader");
}

#[test]
fn a_torn_line_ends_the_check_unless_it_is_the_last() {
    let whole = after_beginning("");
    for at in 0..whole.len() {
        let mut trace = whole.clone();
        trace[at].truncate(20);
        assert_eq!(report(&trace[..=at]).malformed, None);
        trace[at].push('\n');
        let report = report(&trace);
        assert_eq!(
            (report.violations, report.malformed.unwrap().0),
            (vec![], at as u64 + 1)
        );
    }
    assert!(
        report(&lines("a grant term=2"))
            .malformed
            .unwrap()
            .1
            .contains("needs `to`")
    );
}

#[test]
fn a_log_that_begins_at_0_is_refused() {
    for event in ["a apply entry=[0,1,5] after=0", "a stored entries=[[0,1,null]]"] {
        assert!(report(&lines(event)).malformed.unwrap().1.contains("above 0"));
    }
    assert_eq!(
        report(&lines("a start term=0 entries=[[0,0,null]]")).malformed,
        None
    );
}

#[test]
fn no_number_is_too_large_or_too_small() {
    let whole =
        after_beginning("b capture index=2; b stored snapshot=[2,2] delete=[1,2] voters=['a']").concat();
    for (at, _) in whole.match_indices(char::is_numeric) {
        for number in [0, u64::MAX] {
            let text = format!("{}{number}{}", &whole[..at], &whole[at + 1..]);
            let report = report(&Vec::from_iter(text.split_inclusive('\n').map(String::from)));
            assert!(report.events == 16 || report.malformed.is_some());
        }
    }
}
