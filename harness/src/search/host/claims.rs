//! A suppression claims that a symptom needs its trigger. This tests that on suppressed seeds, and counts what each suppression hides.

use std::collections::BTreeMap;
use std::sync::Mutex;
use std::time::{Duration, Instant};

use partita_generator::Random;
use partita_history::printable;
use partita_simulator::Scenario;
use partita_stored_run::CheckKind;
use rand::seq::SliceRandom;
use serde::Serialize;

use super::Hosted;
use super::had::Had;
use super::runner::Runner;
use super::seed::{Further, Judged};
use crate::run::lock;
use crate::text::units::counted;
use crate::triage::Case;
use crate::triage::known::Suppression;

/// The seeds get at least so many times as long as the tests. A test may overrun, and all must stay below a quarter of the search.
const SEEDS_TO_TESTS: u32 = 4;
/// A seed that passes so often without the trigger does need it.
const TESTS_OF_A_SEED: usize = 16;
/// Another value may fit the next trigger, so taking away has to end somewhere.
const CHANGES_MAX: usize = 32;
/// A symptom is not tested if suppressions would hide it in this share of the seeds. Fewer seeds than these have no share to speak of.
const UNTESTED_PERCENT: u64 = 95;
const SEEDS_MIN: u64 = 10;

/// What the jobs of a search share.
#[derive(Default)]
pub(super) struct Claims(Mutex<Ledger>);

#[derive(Default)]
struct Ledger {
    seeds: u64,
    time_of_seeds: Duration,
    /// By the position of the suppression.
    accounts: BTreeMap<usize, Account>,
}

#[derive(Clone, Copy, Default)]
struct Account {
    hidden: u64,
    blind_seeds: u64,
    tests: u64,
    time: Duration,
}

impl Ledger {
    fn time_of_tests(&self) -> Duration {
        self.accounts.values().map(|it| it.time).sum()
    }

    /// The suppressions that have matched share the time alike, so a frequent bug leaves some for a rare one.
    fn affords(&self, suppression: usize, cost: Duration) -> bool {
        let matched = self.accounts.values().filter(|it| it.hidden > 0).count().max(1);
        let own = self
            .accounts
            .get(&suppression)
            .map_or(Duration::ZERO, |it| it.time);
        let all = self.time_of_seeds / SEEDS_TO_TESTS;
        self.time_of_tests() + cost <= all && own <= all / matched as u32
    }
}

/// What a suppression has done in a search.
#[derive(Clone, Debug, Serialize)]
pub(crate) struct Claim {
    symptom: String,
    note: String,
    /// The violations that it has hidden.
    hidden: u64,
    /// The share of the seeds in which it or another suppression would have hidden that symptom.
    blind_percent: u64,
    /// The runs of its seeds without its trigger.
    tests: u64,
    /// Whether that symptom is as good as not tested.
    #[serde(skip)]
    leaves_gap: bool,
}

/// A scenario in which no suppression would hide that symptom, as far as can be told before it runs.
fn escaping(hosted: &Hosted, own: &Suppression, mut had: Had<'_>, random: &mut Random) -> Option<Scenario> {
    for _ in 0..CHANGES_MAX {
        let Some(trigger) = hosted.hiding(own, &had.all()) else {
            return Some(had.into_scenario());
        };
        let mut needs = Vec::from_iter(trigger);
        needs.shuffle(random);
        needs.iter().find(|it| had.take_away(it, random))?;
    }
    None
}

impl Claims {
    /// Counts a seed that `took` so long, and tests the suppressions of its `cases` if there is time. Returns the runs that have had a
    /// violation which is not suppressed, or in which the host has failed.
    ///
    /// # Errors
    /// When the host can't be started again.
    pub(super) fn test(
        &self,
        runner: &mut Runner<'_>,
        (judged, cases): (&Judged, &[Case]),
        took: Duration,
        is_over: &dyn Fn() -> bool,
    ) -> anyhow::Result<Vec<Further>> {
        let (hosted, mut refuting) = (runner.hosted, Vec::new());
        if hosted.suppressions.is_empty() {
            return Ok(refuting);
        }
        let had = judged.had(hosted);
        let matching = |case| hosted.suppressions.iter().position(|it| it.matches(case));
        let hidden = Vec::from_iter(cases.iter().filter_map(matching));
        let (all, mut ledger) = (had.all(), lock(&self.0));
        ledger.seeds += 1;
        ledger.time_of_seeds += took;
        for (at, it) in hosted.suppressions.iter().enumerate() {
            let account = ledger.accounts.entry(at).or_default();
            account.blind_seeds += u64::from(hosted.hiding(it, &all).is_some());
            account.hidden += hidden.iter().filter(|it| **it == at).count() as u64;
        }
        drop(ledger);
        let random = &mut partita_generator::random(judged.scenario.seed, "tests of suppressions");
        for at in hidden {
            let mut tried = Vec::new();
            while tried.len() < TESTS_OF_A_SEED && !is_over() && lock(&self.0).affords(at, took) {
                let began = Instant::now();
                let Some(mut scenario) = escaping(hosted, &hosted.suppressions[at], had.clone(), random)
                else {
                    break;
                };
                while tried.contains(&scenario) {
                    scenario.seed = scenario.seed.wrapping_add(1);
                }
                let other = runner.replay(&scenario, false)?;
                let found = Vec::from_iter(other.cases(hosted).into_iter().filter(Case::fails));
                tried.push(scenario);
                let mut ledger = lock(&self.0);
                let account = ledger.accounts.entry(at).or_default();
                (account.tests, account.time) = (account.tests + 1, account.time + began.elapsed());
                if !found.is_empty() || other.error.is_some() {
                    refuting.push((found, other));
                    break;
                }
            }
        }
        Ok(refuting)
    }

    /// What each suppression has done so far, and the time of all tests.
    pub(super) fn results(&self, hosted: &Hosted) -> (Vec<Claim>, Duration) {
        let ledger = lock(&self.0);
        let claim = |(at, account): (&usize, &Account)| {
            let (it, blind_percent) = (
                &hosted.suppressions[*at],
                100 * account.blind_seeds / ledger.seeds,
            );
            // Hardly another bug crashes in the same place.
            let is_of_one_crash = it.check == CheckKind::Processes.name() && it.switches_off().is_none();
            Claim {
                symptom: it.symptom(),
                note: it.note.clone(),
                hidden: account.hidden,
                blind_percent,
                tests: account.tests,
                leaves_gap: blind_percent >= UNTESTED_PERCENT
                    && ledger.seeds >= SEEDS_MIN
                    && !is_of_one_crash,
            }
        };
        (
            ledger.accounts.iter().map(claim).collect(),
            ledger.time_of_tests(),
        )
    }
}

/// The symptoms that are not tested, each as a clause.
pub(super) fn gaps(claims: &[Claim]) -> Vec<String> {
    let untested = claims.iter().filter(|it| it.leaves_gap);
    let shares = BTreeMap::from_iter(untested.map(|it| (printable(&it.symptom), it.blind_percent)));
    let clause = |(symptom, percent)| {
        format!("`{symptom}`, which suppressions would have hidden in {percent} % of the seeds")
    };
    shares.into_iter().map(clause).collect()
}

/// A table for the console, or nothing if there are no suppressions.
pub(crate) fn text(claims: &[Claim]) -> String {
    let row = |it: &Claim| {
        let name = if it.note.is_empty() { &it.symptom } else { &it.note };
        let tests =
            (it.hidden > 0).then(|| format!(", and had {} without its trigger", counted(it.tests, "run")));
        let (share, tests) = (it.blind_percent, tests.unwrap_or_default());
        format!("    {share:3} %  hid {}{tests}: {}\n", it.hidden, printable(name))
    };
    let head = "  suppressions, with the share of the seeds that could not have shown another bug with that symptom:\n";
    let head = (!claims.is_empty()).then(|| head.to_owned());
    head.into_iter().chain(claims.iter().map(row)).collect()
}
