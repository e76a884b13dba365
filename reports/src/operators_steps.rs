//! Notes the steps that Partita took as the operator of a cluster. The run says nothing of how the cluster would have done without them.

use partita_history::{AFTER_LOST_MAJORITY, FaultOutcome, History, Injection, clock};

/// So many times are named.
const NAMED_MAX: usize = 5;

pub(crate) fn note(history: &History) -> Option<String> {
    let steps =
        Vec::from_iter(Injection::all(&history.faults).filter(|it| it.event.f == AFTER_LOST_MAJORITY));
    let when = |step: &Injection<'_>| match step.healed.map(|it| it.value.outcome) {
        Some(Some(FaultOutcome::Confirmed)) => clock(step.event.time, 1),
        Some(_) => format!("{} (it failed)", clock(step.event.time, 1)),
        None => format!("{} (it did not end)", clock(step.event.time, 1)),
    };
    let mut times = Vec::from_iter(steps.iter().take(NAMED_MAX).map(when));
    times.extend((steps.len() > NAMED_MAX).then(|| format!("and {} more times", steps.len() - NAMED_MAX)));
    (!steps.is_empty()).then(|| {
        format!(
            "Since faults had taken a majority away, Partita took the operator's step `{AFTER_LOST_MAJORITY}` at {}.",
            times.join(", ")
        )
    })
}
