//! Gives the tests of a matrix run the [failing runs that it has not recorded](crate::reproduce::unrecorded).

use std::collections::BTreeSet;

use super::run_test::{attempt_of, position};
use crate::reproduce::confirmation::Confirmation;
use crate::reproduce::shrink::triage::at_sight;
use crate::reproduce::unrecorded;
use crate::results::matrix::MatrixDir;
use crate::results::test::{Attempt, MatrixTest, TestResult};
use crate::run::directory::tag_of;
use crate::run::subprocess::FinishedRun;
use crate::triage::known;

/// Each such run becomes an attempt of its test. A test that was under way still gets its retries and its shrinking.
///
/// # Errors
/// When the result of a test can't be stored.
pub(super) fn adopt_failures(dir: &mut MatrixDir) -> anyhow::Result<()> {
    let attempts = dir.done.values().flat_map(|it| &it.attempts);
    let recorded = BTreeSet::from_iter(attempts.filter_map(|it| it.run.as_ref()?.file_name()?.to_str()));
    // The runs of a canary are meant to fail, so it is only tried again.
    let test_of = |tag: &str| {
        position(tag).filter(|&at| dir.matrix.tests.get(at).is_some_and(|it| it.canary.is_none()))
    };
    let failures = unrecorded::failures(&dir.runs(), |tag, name| {
        test_of(tag).is_some() && !recorded.contains(name)
    });
    for failure in failures {
        let name = failure.run_dir.file_name().and_then(|it| it.to_str());
        let Some(at) = name.and_then(tag_of).and_then(position) else {
            continue;
        };
        let (test, before) = (&dir.matrix.tests[at], dir.done.get(&at));
        let earlier = before.iter().flat_map(|it| it.attempts.clone());
        let attempts = earlier.chain([attempt(test, failure)]).collect();
        let done = TestResult {
            unfinished: before.is_none_or(|it| it.unfinished),
            ..test.judge(attempts, before.map_or(0.0, |it| it.seconds))
        };
        dir.keep(at, done)?;
    }
    Ok(())
}

/// The run may have been killed before the repeats that can take its violation back. Whatever fails here, that violation stands.
fn attempt(test: &MatrixTest, failure: FinishedRun) -> Attempt {
    let (run, suppressions) = (
        &failure.run_dir,
        known::read(&test.suppressions()).unwrap_or_default(),
    );
    let words = test.tries.first().map_or(&[][..], |it| it);
    let Ok(plan) = unrecorded::plan(run, test.target_as_named()) else {
        return attempt_of(failure, words);
    };
    let confirmation = Confirmation {
        run,
        plan: &plan,
        departures: None,
        suppressions: &suppressions,
        time_in_hunt: None,
        is_cancelled: &|| false,
    };
    let confirmed = confirmation.make_later(|it| it.decides, |_| {});
    let cases = at_sight(&plan, run, &suppressions).unwrap_or_default();
    let outcome = FinishedRun {
        summary: confirmed.map_or(failure.summary, |it| it.summary),
        run_dir: failure.run_dir,
    };
    Attempt {
        cases,
        ..attempt_of(outcome, words)
    }
}
