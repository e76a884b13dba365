//! Gives a run the results of the [check of liveness](crate::liveness), or says why there are none.

use partita_stored_run::{CheckKind, CheckOutcome, Facts};

use super::Case;

pub(super) fn check(run: &Case<'_>, kind: CheckKind) -> Option<CheckOutcome> {
    let Some(liveness) = &run.measured.liveness else {
        let expected = &run.evidence.expected;
        let why = expected.without_majorities.as_ref()?;
        let skipped = CheckOutcome::Skipped(format!("the promised liveness, since {why}"));
        return (expected.promises_liveness && kind == CheckKind::Outage).then_some(skipped);
    };
    let mut checks = liveness.checks().into_iter();
    checks.find(|it| it.0 == kind).map(|it| it.1)
}

pub(super) fn facts(run: &Case<'_>) -> Facts {
    let expected = &run.evidence.expected;
    match (&run.measured.liveness, &expected.without_majorities) {
        (Some(liveness), _) => liveness.facts(),
        (None, Some(why)) if expected.has_replicas => Facts {
            outage: Some(format!("not measured, since {why}")),
            ..Facts::default()
        },
        (None, _) => Facts::default(),
    }
}
