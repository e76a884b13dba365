//! What a doubt does to a violation. None ever makes a pass of it.

use partita_checker::{Analysis, Verdict};
use partita_stored_run::evidence::{Doubt, NEVER_RIGHT};
use partita_stored_run::{CheckKind, Summary};

fn concerns(doubt: &Doubt, check: CheckKind) -> bool {
    use CheckKind::{Members, Processes, Recovery, Settle};
    match doubt {
        Doubt::FailsAlone { checks, .. } | Doubt::NeverRight(checks, _) => checks.contains(&check),
        Doubt::UnlikeLinux(_) => true,
        // No disturbance makes a correct system give a wrong answer.
        Doubt::Disturbed(_) => !check.is_of_history(),
        Doubt::Full(_) | Doubt::Late(_) => check == Recovery,
        // The history is checked again up to the kill.
        Doubt::UnpromisedKill { earlier, .. } => !check.is_of_history() && !earlier.contains(&check),
        Doubt::Cancelled => [Processes, Recovery, Settle, Members].contains(&check),
        Doubt::Standstill(_) => [Recovery, Settle, Members].contains(&check),
    }
}

fn weaken(doubt: &Doubt, check: &mut Analysis) {
    let reason = &check.reason;
    (check.verdict, check.reason) = match doubt {
        Doubt::FailsAlone { .. } => return,
        Doubt::NeverRight(..) => (Verdict::NotExercised, NEVER_RIGHT.into()),
        // It keeps its anomalies, so that the user can still look for the cause.
        Doubt::UnlikeLinux(calls) => (
            Verdict::Unknown,
            format!("virtual time {calls}, and no run in real time has confirmed this violation: {reason}"),
        ),
        Doubt::Late(repeats) => (
            Verdict::Unknown,
            format!(
                "{}; but its machine may have been busy, and {repeats}",
                reason.lines().next().unwrap_or_default()
            ),
        ),
        Doubt::Disturbed(why) => (
            Verdict::HarnessFailure,
            format!("{reason}; but the system may not be to blame: {why}"),
        ),
        Doubt::Full(error) => (
            Verdict::NotExercised,
            format!(
                "the system did not serve again, but the padded values may have filled it: `{error}`. Lower --value-size, --rate or \
                     --time-limit"
            ),
        ),
        Doubt::UnpromisedKill { preface, .. } => (Verdict::Unknown, format!("{preface}{reason}")),
        Doubt::Cancelled => (
            Verdict::NotExercised,
            "the signal that interrupted the run has ended nodes, too".into(),
        ),
        Doubt::Standstill(time) => (
            Verdict::NotExercised,
            format!(
                "the machine stood still for {} s while the cluster was to recover",
                time.as_secs()
            ),
        ),
    };
    if check.verdict == Verdict::NotExercised {
        check.anomalies.clear();
    }
}

/// Applies a doubt to the violations that it concerns.
pub(super) fn applied(doubt: &Doubt, mut summary: Summary) -> Summary {
    // A failure of the harness would outrank the violation that stands.
    let stands = |it: &Analysis| it.verdict == Verdict::Invalid && !concerns(doubt, CheckKind::of(it));
    if matches!(doubt, Doubt::Disturbed(_)) && summary.checks.iter().any(stands) {
        return summary;
    }
    for check in summary
        .checks
        .iter_mut()
        .filter(|it| it.verdict == Verdict::Invalid && concerns(doubt, CheckKind::of(it)))
    {
        weaken(doubt, check);
        let note = match doubt {
            // The run has the same explanation.
            Doubt::FailsAlone { .. } if summary.facts.lagging_node.is_some() => continue,
            // The headline has just told the same invariant.
            Doubt::FailsAlone { suspects, checks, .. } if checks[..] == [CheckKind::Consensus] => {
                format!("it also fails {suspects}")
            }
            Doubt::FailsAlone { suspects, shown, .. } => {
                format!(
                    "it also fails {suspects}. Partita tried that in a separate run, which showed: {shown}"
                )
            }
            Doubt::NeverRight(_, shown) => format!("with one client and no fault: {shown}"),
            _ => continue,
        };
        summary.facts.control = Some(note);
    }
    summary
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use partita_stored_run::CheckOutcome;

    use super::*;
    use crate::verdict::{decide, weigh};

    #[test]
    fn a_doubt_weakens_only_what_it_can_explain_and_makes_no_pass() {
        use CheckKind::{Linearizability, Processes, Recovery};
        use Verdict::{Invalid, NotExercised, Unknown};
        for (doubt, expected) in [
            (
                Doubt::FailsAlone {
                    checks: vec![Linearizability],
                    suspects: String::new(),
                    shown: String::new(),
                },
                [Invalid; 3],
            ),
            (
                Doubt::NeverRight(vec![Linearizability], String::new()),
                [NotExercised, Invalid, Invalid],
            ),
            (Doubt::UnlikeLinux(String::new()), [Unknown; 3]),
            (Doubt::Late(String::new()), [Invalid, Invalid, Unknown]),
            (Doubt::Cancelled, [Invalid, NotExercised, NotExercised]),
            (
                Doubt::Standstill(Duration::from_secs(40)),
                [Invalid, Invalid, NotExercised],
            ),
        ] {
            let verdicts = [Linearizability, Processes, Recovery].map(|kind| {
                let promises = CheckOutcome::Invalid("wrong".into()).promises(kind);
                let summary = decide(
                    Summary::default(),
                    &partita_history::History::default(),
                    &promises,
                );
                weigh(summary, std::slice::from_ref(&doubt)).verdict
            });
            assert_eq!(verdicts, expected, "{doubt:?}");
        }
    }
}
