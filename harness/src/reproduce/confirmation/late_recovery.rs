//! Repeats a run whose only violation is a late recovery, if a busy machine may explain that.

use std::time::{Duration, Instant};

use partita_checker::Verdict;
use partita_stored_run::evidence::Doubt;
use partita_stored_run::{CheckKind, EndReason, Summary};

use super::{Confirmation, failed};
use crate::judge::violations;
use crate::os::busy_machine;
use crate::plan::Plan;
use crate::reproduce::on_ext4;
use crate::run::job::Job;
use crate::run::subprocess::{self, FinishedRun};
use crate::text::units::counted;
use crate::triage::Case;

const LATE_TRIES: usize = 3;
/// Outside a hunt, the time for the repeats after the first.
const TIME: Duration = Duration::from_secs(60);
/// In a run's directory, the folder of its repeats while they last.
const FOLDER: &str = "repeats";

pub(super) fn is_in_doubt(it: &Confirmation<'_>, summary: &Summary) -> bool {
    let (plan, object) = (it.plan, it.plan.workload.object());
    // Who asks for one run expects no second that is long, or that brings faults to somebody's cluster again.
    let may_repeat = it.time_in_hunt.is_some()
        || !plan.placement.is_attached() && summary.duration_ms <= on_ext4::DURATION_MAX_MS;
    // A definite answer needs no repeat. A suppressed bug fails nothing, but a run that can't be judged would.
    let is_settled = |violation: violations::Violation| {
        let case = Case {
            former_family: violation.former_family,
            signature: violation.signature,
            anomalies: vec![violation.name],
            object: object.into(),
            trigger: plan.widest_trigger(),
            ..Case::default()
        };
        !case.signature.is_incidental() || it.suppressions.iter().any(|known| known.matches(&case))
    };
    failed(summary) == [CheckKind::Recovery]
        && !plan.virtual_time
        && may_repeat
        && (!plan.placement.is_local() || busy_machine::may_be_to_blame())
        && !violations::of(it.run, summary, object)
            .into_iter()
            .all(is_settled)
}

/// `None` if a repeat has a violation too.
pub(super) fn doubt(it: &Confirmation<'_>) -> Option<Doubt> {
    let folder = it.run.join(FOLDER);
    let repeat = |limit| {
        let began = Instant::now();
        // The file has the faults as they really came.
        let plan = Plan::of_run(it.run, it.plan.target_as_named()).ok();
        let is_over = || (it.is_cancelled)() || began.elapsed() >= limit;
        subprocess::run(
            &plan.filter(|_| !is_over())?,
            &folder,
            Job::default(),
            limit,
            &is_over,
        )
        .ok()
    };
    let repeats = Repeats::within(it.time_in_hunt.unwrap_or(TIME), repeat);
    // A leftover only wastes space.
    let _ = partita_stored_run::remove_scratch(&folder);
    Some(Doubt::Late(repeats?.describe()))
}

/// The repeats of a late recovery, none of which had a violation.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct Repeats {
    recovered: u64,
    /// How many repeats broke, were cut short, or could not check the recovery.
    open: u64,
}

impl Repeats {
    /// Repeats for so long, and returns `None` at a violation. The first repeat may take longer, since no less than the whole
    /// limit of the recovery can confirm the failure.
    fn within(time: Duration, mut run: impl FnMut(Duration) -> Option<FinishedRun>) -> Option<Repeats> {
        let (began, mut repeats) = (Instant::now(), Repeats::default());
        let has_recovered = |run: &FinishedRun| {
            run.checks_with(Verdict::Valid)
                .any(|it| it == CheckKind::Recovery)
        };
        for number in 0..LATE_TRIES {
            let left = time.saturating_sub(began.elapsed());
            if left.is_zero() {
                break;
            }
            match run(if number == 0 { Duration::MAX } else { left }) {
                Some(it) if it.verdict == Verdict::Invalid => return None,
                Some(it) if it.end_reason() != EndReason::Interrupted && has_recovered(&it) => {
                    repeats.recovered += 1
                }
                _ => repeats.open += 1,
            }
        }
        Some(repeats)
    }

    fn describe(self) -> String {
        match (self.recovered, self.open) {
            (0, 0) => "there was no time for a repeat (--shrink-time, --time-budget)".into(),
            (0, _) => "no repeat came to a result".into(),
            (recovered, 0) => format!("it recovered in {}", counted(recovered, "repeat")),
            (recovered, open) => format!(
                "it recovered in {}, while {open} more came to no result",
                counted(recovered, "repeat")
            ),
        }
    }
}

#[cfg(test)]
mod tests {
    use partita_checker::Analysis;

    use super::*;

    #[test]
    fn the_first_repeat_runs_to_its_end_and_one_that_is_cut_short_has_not_recovered() {
        let hour = Duration::from_secs(3_600);
        let repeats = |time, verdict| {
            Repeats::within(time, |limit| {
                let recovery = Analysis {
                    checker: CheckKind::Recovery.name().into(),
                    verdict,
                    ..Analysis::default()
                };
                let summary = Summary {
                    verdict,
                    ended: EndReason::TimeLimit.name().into(),
                    checks: vec![recovery],
                    ..Summary::default()
                };
                (limit > hour).then(|| FinishedRun {
                    summary,
                    ..FinishedRun::default()
                })
            })
        };
        assert_eq!(repeats(hour, Verdict::Invalid), None);
        assert_eq!(
            repeats(hour, Verdict::Valid),
            Some(Repeats {
                recovered: 1,
                open: 2
            })
        );
        assert_eq!(
            repeats(Duration::ZERO, Verdict::Invalid),
            Some(Repeats::default())
        );
    }
}
