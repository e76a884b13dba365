//! What a violation needs: how often its schedule fails, and the least that still does.

use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::Context;

use super::search::Finding;
use crate::shrink::{Progress, Shrunk, Trials, repeat, shrink};

/// How often the schedule is run again.
const REPLAYS: u64 = 5;
/// A smaller plan is tried so often that one which fails as often as the found one is missed about once in seven times.
const EXPECTED_HITS: u64 = 2;

/// What repeats a violation.
pub(crate) struct Confirmed {
    /// How often the same schedule failed the same way again.
    pub(crate) hits: u64,
    /// Out of so many runs.
    pub(crate) runs: u64,
    /// The smallest plan that still fails, and its file.
    pub(crate) small: Option<(Shrunk, PathBuf)>,
}

/// Runs the plan of a finding again, and shrinks it for as long as `time`.
///
/// # Errors
/// When the result can't be written.
pub(crate) fn confirm(
    finding: &Finding,
    directory: &Path,
    time: Duration,
    is_interrupted: Box<dyn Fn() -> bool>,
    tell: &dyn Fn(Progress<'_>),
) -> anyhow::Result<Confirmed> {
    let mut trials = Trials {
        seen_by_clients: !finding.outcome.anomalies.is_empty(),
        runs_dir: directory.join("shrinking"),
        tries: EXPECTED_HITS,
        final_runs: REPLAYS,
        time_budget: time,
        is_interrupted,
    };
    let (hits, runs) = repeat(&finding.plan, "the same plan", REPLAYS, &trials, tell);
    let shrunk = (hits > 0 && !time.is_zero()).then(|| {
        trials.tries = (EXPECTED_HITS * runs).div_ceil(hits);
        let shrunk = shrink(&finding.plan, &trials, tell).unwrap_or_else(|error| {
            tell(Progress::Broke(&error));
            None
        });
        // It did fail again, if only before the search.
        shrunk.unwrap_or_else(|| Shrunk {
            plan: finding.plan.clone(),
            hits,
            runs,
        })
    });
    // These runs say no more than the counts do. What stays of them only takes room, and the finding stands.
    let _ = crate::files::remove(&trials.runs_dir);
    let small = shrunk.map(|shrunk| {
        let file = directory.join("small-plan.toml");
        let text = toml::to_string(&shrunk.plan).context("can't write the plan as TOML")?;
        std::fs::write(&file, text).with_context(|| format!("can't write `{}`", file.display()))?;
        anyhow::Ok((shrunk, file))
    });
    Ok(Confirmed {
        hits,
        runs,
        small: small.transpose()?,
    })
}
