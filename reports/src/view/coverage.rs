//! The data for the section on coverage: the operations, faults and checks of the run.

use partita_checker::{Analysis, Verdict};
use partita_stored_run::{FaultCount, Run};
use serde::Serialize;

use crate::display;
use crate::run_words::RunWords;

/// How many keys are named.
const KEYS_MAX: usize = 40;

/// What was tested, and what was not.
#[derive(Serialize)]
pub(super) struct TestCoverage<'a> {
    /// Function; ok, failed, unknown.
    operations: Vec<(&'a str, [u64; 3])>,
    rate: String,
    /// The share of the asked rate that was reached, where one was asked for.
    achieved: Option<f64>,
    faults: Vec<FaultRow<'a>>,
    /// What is known of snapshots that were installed.
    #[serde(skip_serializing_if = "Option::is_none")]
    snapshots: Option<String>,
    not_exercised: &'a [String],
    checks: Vec<Check<'a>>,
}

#[derive(Serialize)]
struct FaultRow<'a> {
    name: &'a str,
    #[serde(flatten)]
    count: &'a FaultCount,
    hit: String,
}

#[derive(Serialize)]
struct Check<'a> {
    checker: &'a str,
    model: &'a str,
    verdict: &'static str,
    word: String,
    reason: String,
    anomalies: usize,
    assumptions: &'a [String],
    keys: usize,
    configurations: u64,
    /// Keys whose verdict is not valid: the key, its verdict, how many events of the history are known good.
    open_keys: Vec<(String, String, u32)>,
    open_keys_left_out: usize,
}

/// What was tested, and what was not.
pub(super) fn coverage(run: &Run) -> TestCoverage<'_> {
    let summary = &run.summary;
    let asked = summary.rate.asked;
    let count = |name, count| FaultRow {
        name,
        count,
        hit: display::roles(count),
    };
    TestCoverage {
        operations: summary
            .operations
            .iter()
            .map(|(f, count)| (f.as_str(), [count.ok, count.fail, count.info]))
            .collect(),
        rate: display::rates(&summary.rate),
        achieved: (asked > 0.0).then(|| (summary.rate.invoked / asked * 1000.0).round() / 1000.0),
        faults: summary
            .faults
            .iter()
            .map(|(name, of)| count(name.as_str(), of))
            .collect(),
        snapshots: summary.snapshots_installed.map(display::installed),
        not_exercised: &summary.not_exercised,
        checks: summary.checks.iter().map(|it| check(run, it)).collect(),
    }
}

/// For a pass, a sentence that the faults of its plan were all that it tried. It has an example of each large family that is missing.
pub(super) fn untried_faults(run: &Run) -> Option<String> {
    let expected = &run.evidence.expected;
    if run.verdict() != Verdict::Valid || run.plan.is_none() || expected.is_simulated {
        return None;
    }
    let lacks = |prefix: &str| !run.summary.faults.keys().any(|it| it.starts_with(prefix));
    let families = [
        (
            expected.faults.of_disks.is_empty() && lacks("torn-writes"),
            "disks (`torn-writes`)",
        ),
        (lacks("clock-"), "clocks (`clock-jump`)"),
        (
            expected.has_replicas && lacks("membership"),
            "members (`membership`)",
        ),
    ];
    let missing = Vec::from_iter(families.iter().filter(|it| it.0).map(|it| it.1));
    (!missing.is_empty()).then(|| {
        format!(
            "Faults that this run did not plan, such as those of {}. `partita list faults` names them all.",
            missing.join(" or ")
        )
    })
}

fn check<'a>(run: &Run, check: &'a Analysis) -> Check<'a> {
    let open = || check.keys.iter().filter(|key| key.verdict != Verdict::Valid);
    let name = |key: &Option<partita_history::Value>| key.as_ref().map_or("all".to_owned(), display::value);
    Check {
        checker: &check.checker,
        model: &check.model,
        verdict: display::verdict_id(check.verdict),
        word: check.verdict.to_string(),
        reason: run.sentence(&check.reason),
        anomalies: check.anomalies.len(),
        assumptions: &check.assumptions,
        keys: if display::is_weaker_level(check) {
            0
        } else {
            check.keys.len()
        },
        configurations: check.keys.iter().map(|key| key.configurations).sum(),
        open_keys: open()
            .take(KEYS_MAX)
            .map(|key| (name(&key.key), key.verdict.to_string(), key.verified_events))
            .collect(),
        open_keys_left_out: open().count().saturating_sub(KEYS_MAX),
    }
}
