//! Shrinks the violations of a run until it is clear to which [cases](crate::verdict::groups) they belong.

use std::collections::BTreeSet;
use std::path::Path;
use std::time::{Duration, SystemTime};

use anyhow::{Context, ensure};
use humantime::format_rfc3339_seconds;

use super::child_runs::{ChildRuns, Options};
use super::search::Search;
use super::sighting::{Sighting, Violations};
use super::trials::{Runner, Tally, Trials};
use crate::os::files;
use crate::plan::Plan;
use crate::reproduce::symptom::Symptom;
use crate::verdict::groups::known::{self, Mark};
use crate::verdict::groups::need::{Needs, with_milder};
use crate::verdict::groups::{Case, Shrank};

/// A plan must pass so often without something to show that it needs that, and fail so often with it.
const TRIES: u64 = 3;

/// How violations are sorted.
pub(crate) struct Sorter<'a> {
    pub(crate) marks: &'a [Mark],
    pub(crate) earlier: &'a [Case],
    /// The time for each symptom of a run.
    pub(crate) time: Duration,
    pub(crate) jobs: usize,
    pub(crate) is_interrupted: &'a dyn Fn() -> bool,
}

impl Sorter<'_> {
    /// A case for each symptom of a run, so that a known one does not hide another. `number` is that of its episode or cell.
    ///
    /// # Errors
    /// When the run can't be read, or a plan can't be written into it.
    pub(crate) fn cases(&self, plan: &Plan, run: &Path, number: u64) -> anyhow::Result<Vec<Case>> {
        let violations = Violations::read(run)?;
        let (symptoms, mut cases) = (violations.symptoms(), Vec::new());
        let unknown = || format!("no check of `{}` has a violation", run.display());
        ensure!(!symptoms.is_empty(), unknown());
        // The last leaves its plan for a bug report, and that is about the first symptom.
        for (at, symptom) in symptoms.iter().enumerate().rev() {
            let name = format!("case-{}.toml", at + 1);
            let options = Options {
                original: run.to_owned(),
                runs_dir: run.join("shrinking"),
                file: run.join(&name),
                repeats: 0,
                tries: TRIES,
                final_runs: 0,
                jobs: self.jobs,
                time: self.time,
                is_interrupted: self.is_interrupted,
            };
            let sighting = violations.sighting(symptom, run, plan)?.with_context(unknown)?;
            let case = self.case(plan, symptom, sighting, &ChildRuns::new(&options, symptom, plan));
            // A leftover only wastes space.
            let _ = files::remove(&options.runs_dir);
            let run = Path::new("runs").join(run.file_name().unwrap_or_default());
            cases.insert(
                0,
                Case {
                    first: number,
                    last: number,
                    run,
                    plan: name,
                    ..case?
                },
            );
        }
        Ok(cases)
    }

    pub(super) fn case(
        &self,
        plan: &Plan,
        symptom: &Symptom,
        found: Sighting,
        runner: &dyn Runner,
    ) -> anyhow::Result<Case> {
        let first_seen = format_rfc3339_seconds(SystemTime::now()).to_string();
        // Which anomaly a long life ends in is chance, but its shrunk steps give the same each time. Elsewhere, a smaller plan may
        // show a known bug in place of the one that was found.
        let goes_by_steps = plan.life().is_some() && symptom.has_many_names();
        let case_of = |search: &Search<'_, '_>, needs, shrank| {
            let best = search.trials.best();
            let named = if goes_by_steps { &best.sighting } else { &found };
            let told = if best.sighting.names.first() == named.names.first() {
                &best.sighting
            } else {
                named
            };
            let mut case = Case {
                symptom: symptom.key(&named.names),
                is_telling: symptom.is_telling(),
                anomalies: named.names.clone(),
                object: plan.workload.object().to_owned(),
                needs,
                shrank,
                known: None,
                count: 1,
                first_seen: first_seen.clone(),
                first: 0,
                last: 0,
                workload: plan.workload.name().to_owned(),
                story: told.story.clone(),
                steps: best
                    .plan
                    .steps
                    .iter()
                    .flatten()
                    .map(ToString::to_string)
                    .collect(),
                run: Default::default(),
                plan: String::new(),
            };
            case.known = known::note(self.marks, &case);
            case
        };
        runner.keep(plan, Tally::default())?;
        let tries = if plan.virtual_time { 1 } else { TRIES };
        let mut trials = Trials::new(plan.clone(), found.clone(), tries, runner, &|_| {});
        trials.confirms = symptom.is_incidental();
        let mut search = Search {
            trials: &mut trials,
            symptom,
            needed: Vec::new(),
        };
        if !search.single_out_life()? {
            return Ok(Case {
                known: None,
                ..case_of(&search, plan.needs(), Shrank::Partly)
            });
        }
        let has = search.until_violation().needs();
        let unshrunk = case_of(&search, has.clone(), Shrank::Partly);
        // A violation that came before any fault has shown itself that it needs none. A telling symptom is enough to count one among
        // those that need none, but not to call it known.
        let plain = case_of(&search, Needs::new(), Shrank::Fully);
        let is_plain = has.is_empty() && !goes_by_steps;
        if (is_plain || plain.is_telling && plain.known.is_none())
            && self.earlier.iter().any(|it| it.is_same(&plain))
        {
            return Ok(plain);
        }
        if search.needs_as_before(&self.guesses(&unshrunk, goes_by_steps, true))? {
            let mut case = case_of(&search, search.plan().needs(), Shrank::Partly);
            let same = self.earlier.iter().find(|it| it.is_same(&case));
            if let Some(same) = same
                .filter(|it| !goes_by_steps || case.anomalies.iter().all(|name| it.anomalies.contains(name)))
            {
                case.shrank = same.shrank;
                return Ok(case);
            }
        }
        let is_done = search.find_needs()?;
        if !search.trials.is_repeated() && is_plain {
            return Ok(plain);
        }
        if !search.trials.is_repeated() {
            // Without a run of its own, nothing says that it is rare, and no mark may cover it.
            if !search.trials.has_run_original() {
                return Ok(Case {
                    known: None,
                    ..unshrunk
                });
            }
            let guesses = [false, true].map(|repeats| self.guesses(&unshrunk, false, repeats));
            let needs = guesses
                .into_iter()
                .flatten()
                .find(|it| it.is_subset(&with_milder(&has)))
                .unwrap_or(has);
            return Ok(case_of(&search, needs, Shrank::NotRepeated));
        }
        let needs = search.plan().needs();
        let is_sure = needs.is_empty() || is_done && search.trials.fails_each_time()?;
        let mut case = case_of(
            &search,
            needs,
            if is_sure { Shrank::Fully } else { Shrank::Partly },
        );
        if case.known.is_none() && symptom.has_many_names() {
            // Its mark should have the other names that the same needs have given.
            let alike = trials.failures.iter().filter(|(needs, _)| *needs == case.needs);
            let mut names = BTreeSet::from_iter(alike.flat_map(|(_, names)| names.clone()));
            names.retain(|name| !case.anomalies.contains(name));
            case.anomalies.extend(names);
        }
        Ok(case)
    }

    /// What the marks and the earlier cases need that `case` may belong to, the least first.
    fn guesses(&self, case: &Case, has_any_name: bool, repeats: bool) -> Vec<Needs> {
        let marks = self.marks.iter().filter(|mark| {
            let is_named = has_any_name || case.anomalies.iter().any(|it| mark.anomalies.contains(it));
            mark.object == case.object && mark.unrepeated != repeats && is_named
        });
        let earlier = self
            .earlier
            .iter()
            .filter(|it| repeats && it.repeats() && it.symptom == case.symptom);
        let all = BTreeSet::from_iter(marks.map(|it| &it.needs).chain(earlier.map(|it| &it.needs)));
        let mut all = Vec::from_iter(all.into_iter().cloned());
        all.sort_by_key(|needs| with_milder(needs).len());
        all
    }
}
