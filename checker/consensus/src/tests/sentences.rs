//! Holds the sentence of each broken invariant against the lines of the trace that it cites.

use super::*;

/// The first violation of each of the [`BREACHES`], with its trace.
fn violations() -> impl Iterator<Item = (Violation, Vec<String>)> {
    BREACHES.lines().filter_map(|it| it.split_once(": ")).map(|it| {
        let trace = after_beginning(it.1);
        (report(&trace).violations.remove(0), trace)
    })
}

fn numbers(text: &str) -> BTreeSet<&str> {
    let parts = text.split(|it: char| !it.is_ascii_digit());
    parts.filter(|it| !it.is_empty()).collect()
}

#[test]
fn a_sentence_is_about_the_node_of_its_last_line_and_has_only_numbers_of_its_lines() {
    for (Violation { what, lines, .. }, trace) in violations() {
        let cited = String::from_iter(lines.iter().map(|&it| &*trace[it as usize - 1]));
        let (subject, _) = what.split_once(' ').unwrap();
        let is_subject = trace
            .last()
            .unwrap()
            .starts_with(&format!(r#"{{"n":"{subject}""#));
        assert!(
            is_subject && numbers(&what).is_subset(&numbers(&cited)),
            "{what}\n{cited}"
        );
    }
}

#[test]
fn each_breach_has_its_sentence() {
    let told = String::from_iter(violations().map(|(it, _)| format!("{}: {}\n", it.invariant, it.what)));
    assert!(told == include_str!("sentences.txt"), "{told}");
}
