//! What each job of a search does: it runs seeds, and the runs that those lead to.

use std::collections::BTreeSet;
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::time::{Duration, Instant};

use anyhow::bail;
use partita_history::printable;

use super::{HostSearch, Unrepeated};
use crate::run::lock;
use crate::search::driver::Tries;
use crate::search::host::claims::Claims;
use crate::search::host::lanes::Task;
use crate::search::host::process::RUN;
use crate::search::host::runner::Runner;
use crate::search::host::seed::{Further, Judged};
use crate::search::host::shifted;
use crate::triage::Case;
use crate::triage::signature::Signature;

/// How many of the first seeds run twice, to see whether the host repeats them.
const REPEATED_SEEDS: u64 = 4;

/// What the jobs share. They know the stored scenarios and then the seeds by their numbers, from 0.
pub(super) struct Jobs<'a> {
    pub(super) search: &'a HostSearch<'a>,
    pub(super) claims: Claims,
    pub(super) began: Instant,
    /// A run that can't be repeated for its report must have its messages and logs at once.
    pub(super) is_fickle: AtomicBool,
    /// The findings whose first seed is known not to owe them to other runs in its host.
    pub(super) repeated: Mutex<BTreeSet<Signature>>,
}

/// A seed or a stored scenario, with the runs that it has led to.
pub(super) struct Tried {
    pub(super) judged: Judged,
    pub(super) cases: Vec<Case>,
    pub(super) unrepeated: Option<Unrepeated>,
    pub(super) further: Vec<Further>,
    pub(super) warning: Option<String>,
}

impl Jobs<'_> {
    pub(super) fn work(&self, first: u64, tries: &Tries<'_, u64, (u64, anyhow::Result<Tried>)>) {
        // All further runs have another process, since the order of a set may differ only between two.
        let (mut of_seeds, mut other) = (Runner::new(self.search.hosted), Runner::new(self.search.hosted));
        let (mut first, mut since) = (Some(first), Instant::now());
        let mut next = || Some(self.task(first.take().or_else(tries.begin)?));
        of_seeds.run_all(&mut next, &mut |number, judged| {
            let tried = judged.and_then(|it| self.follow(&mut other, number, it, since.elapsed()));
            (tries.end)((number, tried));
            since = Instant::now();
        });
    }

    fn task(&self, number: u64) -> Task {
        let (search, traced) = (self.search, self.is_fickle.load(Relaxed));
        let seed = || search.seeds.start + (number - search.scenarios.len() as u64);
        let task = match search.scenarios.get(number as usize) {
            Some(scenario) => Task::replaying(scenario.clone(), traced),
            None => Task::drawing(search.hosted.draw(seed()), traced),
        };
        Task { number, ..task }
    }

    /// Whether so small a part of the time is over.
    fn is_past(&self, part: u32) -> bool {
        let driver = &self.search.driver;
        (driver.is_interrupted)() || driver.time.is_some_and(|it| self.began.elapsed() >= it / part)
    }

    /// Makes the runs that one leads to, which `took` so long.
    fn follow(
        &self,
        runner: &mut Runner<'_>,
        number: u64,
        judged: Judged,
        took: Duration,
    ) -> anyhow::Result<Tried> {
        let (search, cases) = (self.search, judged.cases(self.search.hosted));
        let is_early = number < search.scenarios.len() as u64 + REPEATED_SEEDS;
        let failing = || cases.iter().filter(|it| it.fails()).map(|it| &it.signature);
        let is_new = failing().any(|it| !lock(&self.repeated).contains(it));
        let must_repeat = is_early || is_new && runner.holds_several()?;
        let unrepeated = match must_repeat && judged.error.is_none() && !judged.has_looped {
            true => repeat(runner, &judged)?,
            false => None,
        };
        lock(&self.repeated).extend(failing().cloned());
        self.is_fickle.fetch_or(unrepeated.is_some(), Relaxed);
        let run = (&judged, &cases[..]);
        let (further, warning) = match search.scenarios.get(number as usize) {
            // Earlier findings leave half of the time to new ones.
            Some(it) => shifted::seek(runner, it, run, !search.seeds.is_empty(), &|| self.is_past(2))?,
            None => (self.claims.test(runner, run, took, &|| self.is_past(1))?, None),
        };
        Ok(Tried {
            judged,
            cases,
            unrepeated,
            further,
            warning,
        })
    }
}

/// Runs a scenario again, alone.
///
/// # Errors
/// If only the other runs in its host have made it go differently. What it has shown is then no finding.
fn repeat(runner: &mut Runner<'_>, judged: &Judged) -> anyhow::Result<Option<Unrepeated>> {
    let again = runner.replay(&judged.scenario, false)?;
    if again.is_like(judged) {
        return Ok(None);
    }
    let (seed, difference) = (judged.scenario.seed, judged.difference(&again));
    if runner.holds_several()?
        && Runner::new(runner.hosted)
            .replay(&judged.scenario, false)?
            .is_like(&again)
    {
        let quote = String::from_iter(difference.map(|it| format!(": {}", printable(&it.to_string()))));
        bail!(
            "seed {seed} went one way beside other runs of the host, and another way twice alone{quote}. Let its runs share nothing, or take `{RUN}` out of its first line"
        );
    }
    Ok(Some(Unrepeated { seed, difference }))
}
