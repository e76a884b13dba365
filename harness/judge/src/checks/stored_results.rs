//! Joins today's results with those that a run has stored because its directory may not hold all that they rest on.

use partita_checker::{Analysis, Verdict};
use partita_stored_run::Summary;

/// A stored result counts if its check could not be made again, or had more to go by. So less evidence never makes a pass.
pub(super) fn added(mut summary: Summary, stored: &[Analysis]) -> Summary {
    use Verdict::{Invalid, NotExercised, Unknown, Valid};
    let mut taken = Vec::new();
    for old in stored {
        let is_same = |it: &Analysis| it.checker == old.checker;
        if (summary.checks.iter()).any(|it| is_same(it) && it.verdict == old.verdict) {
            continue;
        }
        match summary.checks.iter_mut().find(|it| is_same(it)) {
            None => summary.checks.push(old.clone()),
            Some(new) => match (old.verdict, new.verdict) {
                // The record was cut, or the check has since been mended. Nothing tells which.
                (Invalid, Valid) => {
                    new.verdict = Unknown;
                    new.reason = format!(
                        "the run failed `{}`, but what it stored does not prove that: {}",
                        old.checker, old.reason
                    );
                    continue;
                }
                // Today's check has found more, or a doubt has been added since.
                (Valid, Invalid | Unknown) | (Invalid, Unknown | NotExercised) => continue,
                _ => *new = old.clone(),
            },
        }
        taken.push(&*old.checker);
    }
    if !taken.is_empty() {
        summary.facts.stored_results = Some(taken.join(", "));
    }
    summary
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_stored_result_never_becomes_a_pass_and_a_doubt_stays() {
        use Verdict::{Invalid, NotExercised, Unknown, Valid};
        let result = |verdict| Analysis {
            checker: "leaders".into(),
            verdict,
            ..Analysis::default()
        };
        for (stored, today, expected) in [
            (Invalid, None, Invalid),
            (Invalid, Some(Valid), Unknown),
            (Invalid, Some(Unknown), Unknown),
            (Unknown, Some(Invalid), Unknown),
            (Unknown, Some(Valid), Unknown),
            (NotExercised, Some(Valid), NotExercised),
            (Valid, Some(Invalid), Invalid),
            (Valid, Some(NotExercised), Valid),
        ] {
            let summary = Summary {
                checks: Vec::from_iter(today.map(result)),
                ..Summary::default()
            };
            let checks = added(summary, &[result(stored)]).checks;
            assert_eq!(checks[0].verdict, expected, "{stored} and then {today:?}");
        }
    }
}
