//! The run that shows each finding of a search. The first is stored as soon as it is judged, and a shrunk one replaces it in the end.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::sync::Arc;
use std::time::Instant;

use partita_simulator::{Difference, Scenario};
use partita_stored_run::RunFile;

use super::{HostSearch, Searched, Totals, Unrepeated};
use crate::os::jobs::{self, Job};
use crate::search::host::runner::Runner;
use crate::search::host::seed::Judged;
use crate::search::host::shrink::{self, Trials};
use crate::search::host::{store, trigger};
use crate::simulate::run_directory::RunDirectory;
use crate::simulate::{scenario_file, scenario_steps};
use crate::triage::trigger::{Trigger, with_milder, without_milder};
use crate::triage::{Case, Shrank};

/// So many seeds of a finding are kept, to see whether its trigger explains them. So many of the others are shrunk to variants.
const SIGHTINGS_MAX: usize = 64;
const SHRUNK_VARIANTS_MAX: usize = 4;

/// By the position of their cases.
pub(super) type Examples = BTreeMap<usize, Example>;

pub(super) struct Example {
    /// The seed in which the finding came soonest, and the finding as that has shown it.
    judged: Arc<Judged>,
    case: Case,
    /// The stored run, unless the disk has refused it.
    directory: Option<RunDirectory>,
    sightings: Sightings,
}

/// The first seeds with a finding: all that each had until then, and its scenario.
type Sightings = (Vec<Trigger>, Vec<Scenario>);

/// What has come of storing a run. The error may have left it without a report, or without a directory.
struct Stored {
    case: Case,
    directory: Option<RunDirectory>,
    written: anyhow::Result<()>,
}

impl HostSearch<'_> {
    /// Takes the `cases` of a seed that the totals have counted. Each that is new is on disk when this returns.
    ///
    /// # Errors
    /// When a run can't be stored, or the caller can't record it. The totals have the finding all the same.
    pub(super) fn take_examples(
        &self,
        searched: &mut Searched,
        judged: Judged,
        cases: Vec<Case>,
    ) -> anyhow::Result<()> {
        let (Searched { totals, examples, .. }, judged) = (searched, Arc::new(judged));
        let mut results = Vec::new();
        for case in cases.into_iter().filter(Case::fails) {
            let Some(at) = case.among(&totals.cases) else {
                continue;
            };
            let (sighting, judged) = ((case.had(), judged.scenario.clone()), Arc::clone(&judged));
            match examples.entry(at) {
                Entry::Occupied(old) if size(&case) < size(&old.get().case) => {
                    let old = old.into_mut();
                    (old.judged, old.case) = (judged, case);
                }
                Entry::Occupied(_) => {}
                Entry::Vacant(none) => {
                    let stored = self.store(&judged, case.clone());
                    let own = &mut totals.cases[at];
                    (own.run, own.plan, own.saved_plan) =
                        (stored.case.run, stored.case.plan, stored.case.saved_plan);
                    none.insert(Example {
                        judged,
                        case,
                        directory: stored.directory,
                        sightings: Sightings::default(),
                    });
                    results.push(stored.written);
                }
            }
            if let Some(it) = examples
                .get_mut(&at)
                .filter(|it| it.sightings.0.len() < SIGHTINGS_MAX)
            {
                it.sightings.extend([sighting]);
            }
        }
        if !results.is_empty() {
            results.push((self.on_finding)(totals));
        }
        results.into_iter().collect()
    }

    /// Repeats and shrinks the example of each case that fails, and replaces its stored run. Returns the directories.
    pub(crate) fn shrink_examples(&self, searched: &mut Searched) -> Vec<RunDirectory> {
        let (Searched { totals, examples, .. }, began) = (searched, Instant::now());
        let tasks = Vec::from_iter(examples.iter_mut().map(|(&at, it)| {
            (
                at,
                Arc::clone(&it.judged),
                it.case.clone(),
                std::mem::take(&mut it.sightings),
            )
        }));
        let shrink = |(at, judged, case, sightings), job: &Job<_>| {
            let until = (self.all_shrink_time).min(began.elapsed().saturating_add(self.shrink_time));
            let is_over = || began.elapsed() >= until || (self.driver.is_interrupted)();
            let mut difference = None;
            let (case, judged) = self.shrunk(judged, case, &sightings, &is_over, &mut difference);
            let seed = judged.scenario.seed;
            let unrepeated = (!case.repeats()).then_some(Unrepeated { seed, difference });
            job.send((at, self.store(&judged, case), unrepeated));
        };
        let take = |stored: Option<(usize, Stored, _)>| {
            let Some((at, stored, unrepeated)) = stored else {
                return Ok(());
            };
            totals.unrepeated = totals.unrepeated.take().or(unrepeated);
            if let Some(example) = examples.get_mut(&at)
                && let Err(error) = self.replace(totals, (at, example), stored)
            {
                totals.error.get_or_insert(format!("{error:#}"));
            }
            Ok::<(), std::convert::Infallible>(())
        };
        let Ok(()) = jobs::run(self.driver.jobs, tasks.into_iter(), shrink, take);
        let examples = std::mem::take(examples).into_values();
        examples.filter_map(|it| it.directory).collect()
    }

    /// The first run goes only when the new one is whole and on record, so that the finding always has one.
    fn replace(
        &self,
        totals: &mut Totals,
        (at, example): (usize, &mut Example),
        new: Stored,
    ) -> anyhow::Result<()> {
        if new.written.is_err() && example.directory.is_some() {
            discard(new.directory);
            return new.written;
        }
        adopt(&mut totals.cases[at], new.case);
        let first = std::mem::replace(&mut example.directory, new.directory);
        (self.on_finding)(totals)?;
        discard(first);
        new.written
    }

    /// The smallest run with this finding that there is time for, with its messages and logs if the host repeats it. Otherwise it sets
    /// the `difference`.
    fn shrunk(
        &self,
        first: Arc<Judged>,
        case: Case,
        sightings: &Sightings,
        is_over: &dyn Fn() -> bool,
        difference: &mut Option<Difference>,
    ) -> (Case, Arc<Judged>) {
        jobs::own_processors()(0);
        let mut runner = Runner::new(self.hosted);
        let signature = &case.signature.clone();
        let with_case = |judged: Judged| Some((judged.case(self.hosted, signature)?, Arc::new(judged)));
        // A host that has hung is not asked to do so again.
        if first.error.is_some() {
            return (case, first);
        }
        let again = runner.replay(&first.scenario, true).ok();
        *difference = again.as_ref().and_then(|it| first.difference(it));
        let Some(whole) = again.filter(|it| it.is_like(&first)).and_then(with_case) else {
            let shrank = Shrank::NotRepeated;
            return (Case { shrank, ..case }, first);
        };
        if is_over() || first.has_looped {
            return whole;
        }
        let trials = Trials::new(self.hosted, signature, is_over);
        let small = shrink::shrink(&trials, &first.scenario, None);
        let Some((mut case, judged)) = runner.replay(&small, true).ok().and_then(with_case) else {
            return whole;
        };
        (case.steps, case.was_shrunk) = (scenario_steps::of(&judged.scenario), true);
        let avoided = trigger::avoided(self.hosted, &sightings.0);
        match trigger::of(&trials, &small, &whole.0.had(), &sightings.0, &avoided) {
            Some((trigger, others)) => {
                case.circumstances =
                    without_milder(&(&(&case.had() - &case.defaults) - &with_milder(&trigger)));
                (case.trigger, case.shrank) = (trigger, Shrank::Fully);
                others.into_iter().for_each(|it| case.add_variant(it));
                case.other_symptoms = trials.other_symptoms(&small);
                add_variants(&trials, &mut case, sightings, &avoided);
            }
            None if is_over() => {
                let size = &case.steps[0];
                case.steps = vec![format!(
                    "{size}; the time for shrinking ran out, and `partita shrink RUN` goes on"
                )];
            }
            None => {}
        }
        (case, judged)
    }

    fn store(&self, judged: &Judged, mut case: Case) -> Stored {
        let (name, mut directory) = (&self.hosted.host.name, None);
        let name = self.tag.map_or(name.clone(), |tag| format!("{tag}-{name}"));
        let mut write = || {
            case.saved_plan = scenario_file::text(&judged.scenario_showing(Some(&case)))?;
            let directory = directory.insert(RunDirectory::create(None, self.runs, &name)?);
            store::write(self.hosted, judged, Some(&case), directory).map(drop)
        };
        let written = write().map_err(|error: anyhow::Error| error.context("a run could not be kept"));
        // Without its verdict a run is of no use, and on a full disk it would take the room of the result.
        discard(directory.take_if(|it| written.is_err() && partita_stored_run::verdict(&it.path).is_err()));
        if let Some(directory) = &directory {
            (case.run, case.plan) = (directory.path.clone(), RunFile::Scenario.name().into());
        }
        Stored {
            case,
            directory,
            written,
        }
    }
}

/// Shrinks seeds that had the finding's symptom without its trigger. They may be of another bug.
fn add_variants(trials: &Trials<'_>, case: &mut Case, (had, scenarios): &Sightings, avoided: &Trigger) {
    let mut sightings = had.iter().zip(scenarios);
    for _ in 0..SHRUNK_VARIANTS_MAX {
        let unexplained = Vec::from_iter(had.iter().filter(|it| !case.explains(it)).cloned());
        let proved = sightings
            .find(|it| !case.explains(it.0))
            .and_then(|(whole, scenario)| {
                let small = shrink::shrink(trials, scenario, Some(case));
                trigger::of(trials, &small, whole, &unexplained, avoided)
            });
        let Some((trigger, others)) = proved else {
            return;
        };
        [trigger]
            .into_iter()
            .chain(others)
            .for_each(|it| case.add_variant(it));
    }
}

/// Removes a run that this search has stored. A leftover only wastes space.
fn discard(directory: Option<RunDirectory>) {
    if let Some(RunDirectory { path, .. }) = &directory {
        let _ = match partita_stored_run::is_run(path) {
            true => partita_stored_run::remove(path),
            false => partita_stored_run::remove_scratch(path),
        };
    }
}

/// Makes a stored run the example of a case, which keeps its counts.
fn adopt(case: &mut Case, mut example: Case) {
    example.widen_message(case);
    example.add_names(&case.anomalies);
    example.add_followed(&case.followed);
    *case = Case {
        count: case.count,
        recent: case.recent,
        tries: case.tries,
        known: None,
        first_seen: std::mem::take(&mut case.first_seen),
        last_seen: std::mem::take(&mut case.last_seen),
        ..example
    };
}

/// Examples with less before their violation shrink sooner.
fn size(case: &Case) -> (u64, usize) {
    (case.site.time.unwrap_or(u64::MAX), case.trigger.len())
}
