//! Tries whether a column that was not read explains a violation, as the key or as the outcome.

use std::time::{Duration, Instant};

use anyhow::bail;
use partita_checker::Verdict;
use partita_history::Outcome;
use partita_history::format::{pasteable, unread};
use partita_history::history::{Meaning, Suspect};

use super::ALTERNATIVES_MAX;
use super::choose_model::Interpretation;
use crate::os::own_executable::quoted;

/// A try may take so many times as long as the check did. Unknown outcomes can make a search endless.
const TRY_PER_CHECK: u32 = 4;

/// A note for each column under which an invalid history is valid. `took` is how long its check took.
///
/// # Errors
/// If such a meaning is likely, as the violation would be our own.
pub(super) fn try_meanings(
    input: &Interpretation,
    stop: &(dyn Fn() -> bool + Sync),
    took: Duration,
) -> anyhow::Result<Vec<String>> {
    let history = &input.history;
    let mut suspects: Vec<&Suspect> = history.suspects().iter().collect();
    // What can be tried gives the better advice, and the key is the simpler explanation.
    suspects.sort_by_key(|it| {
        let rank = match it.meaning {
            Meaning::Key => 0,
            Meaning::Outcome(Outcome::Fail, _) => 1,
            Meaning::Outcome(..) => 2,
            Meaning::Other(_) => 3,
        };
        (!it.is_likely, rank)
    });
    let enough = Instant::now() + ALTERNATIVES_MAX + took * TRY_PER_CHECK * suspects.len() as u32;
    let (mut notes, mut explaining) = (Vec::new(), Vec::new());
    for suspect in suspects {
        let name = &suspect.name;
        let ignore = || unread::how_to_ignore(history);
        if let Meaning::Other(why) = suspect.meaning {
            bail!(
                "`{name}` is not read, and the violation may come from that, because {why}: write it in the form of \
                 a model that reads it (`partita list models`); {}",
                ignore()
            );
        }
        let is_likely_key = suspect.is_likely && matches!(suspect.meaning, Meaning::Key);
        let stop = || stop() || !is_likely_key && Instant::now() >= enough;
        if explaining.contains(&name) || !is_likely_key && stop() {
            continue;
        }
        let verdict = history.assuming(suspect).and_then(|changed| {
            let check = partita_checker::Check::new(&changed, input.model, &input.options);
            let judged = check.without_findings().judge(&stop);
            judged.ok().map(|it| it.analysis().verdict)
        });
        let (condition, remedy) = in_words(suspect);
        match verdict {
            Some(Verdict::Unknown) if is_likely_key => bail!(
                "`{name}` is not read, and the checker gave up on whether the history is valid if {condition}: {remedy}; {}",
                ignore()
            ),
            Some(Verdict::Valid) if suspect.is_likely => bail!(
                "`{name}` is not read, and the history is valid if {condition}: {remedy}; {}",
                ignore()
            ),
            Some(Verdict::Valid) => {
                notes.push(format!("it is valid if {condition}: {remedy}"));
                explaining.push(name);
            }
            _ => {}
        }
    }
    Ok(notes)
}

/// What was assumed, and how the user can say it.
fn in_words(suspect: &Suspect) -> (String, String) {
    let (name, column) = (&suspect.name, pasteable(&suspect.name));
    let Meaning::Outcome(outcome, values) = &suspect.meaning else {
        return match suspect.is_likely {
            true => (
                format!("`{name}` is the key"),
                format!("--columns key={column} says so"),
            ),
            false => (
                format!("each `{name}` has objects of its own"),
                "if so, put that into the key".to_owned(),
            ),
        };
    };
    let (word, meaning, or_unknown) = match outcome {
        Outcome::Fail => (
            "fail",
            "had no effect",
            " (with `info` for `fail`, that nobody knows)",
        ),
        _ => ("info", "have an unknown outcome", ""),
    };
    let marks: Vec<String> = values.iter().map(|it| format!("{word}={column}:{it}")).collect();
    let remedy = match values.iter().any(|it| it.contains(',')) {
        true => format!("if so, record them as `{word}`"),
        false => format!("--columns {} says so{or_unknown}", quoted(&marks.join(","))),
    };
    let values = values.join(" or ");
    (
        format!("the operations whose `{name}` is {values} {meaning}"),
        remedy,
    )
}
