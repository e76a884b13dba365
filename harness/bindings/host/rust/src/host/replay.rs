//! Gives a cluster the commands of a transcript, and compares its effects with those there.

use std::collections::VecDeque;
use std::path::Path;

use super::carry_out;
use crate::Node;

/// Repeats the run of a transcript without Partita, as in a `#[test]`. It returns as soon as the nodes do anything
/// else, as after a fix.
///
/// # Panics
/// If they do all that led to the finding again, if one of them panics, or if the file is no transcript.
pub fn replay<N: Node>(transcript: impl AsRef<Path>) {
    let path = transcript.as_ref().display();
    let text = std::fs::read_to_string(&transcript).unwrap_or_else(|error| panic!("{path}: {error}"));
    let has_begin = text.lines().any(|it| it.starts_with("> begin "));
    assert!(
        has_begin,
        "{path} is no transcript, since it has no line `> begin`"
    );
    let (mut cluster, mut output, mut effects) = (None, Vec::new(), VecDeque::<String>::new());
    for (number, line) in (1..).zip(text.lines()) {
        let (mark, rest) = line.trim_end().split_once(' ').unwrap_or_default();
        let expected = (mark == "<").then_some(rest);
        if expected.is_some_and(|it| !must_repeat(it)) {
            continue;
        }
        let effect = effects.pop_front();
        if effect.as_deref() != expected {
            let effect = effect.unwrap_or_default();
            eprintln!(
                "{path}:{number}: the host now writes `{effect}`, so the run goes differently from here on"
            );
            return;
        }
        assert!(
            mark != "!",
            "the nodes did all the same again, so this finding remains: {rest}"
        );
        if mark == ">" {
            carry_out::<N>(rest, &mut cluster, &mut output)
                .unwrap_or_else(|error| panic!("{path}:{number}: {error}"));
        }
        if (mark, rest) == (">", "flush") {
            let lines = String::from_utf8_lossy(&output);
            effects.extend(
                lines
                    .lines()
                    .filter(|it| must_repeat(it))
                    .map(|it| it.trim_end().to_owned()),
            );
            output.clear();
        }
    }
}

fn must_repeat(effect: &str) -> bool {
    !matches!(effect.split(' ').next(), Some("log" | "stack"))
}
