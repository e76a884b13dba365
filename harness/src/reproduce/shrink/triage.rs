//! The [cases](crate::triage) of a run: at once by their signatures, and again when they are shrunk.

use std::path::Path;
use std::time::{Duration, Instant, SystemTime};

use humantime::format_rfc3339_seconds;
use partita_stored_run::secrets::load_hidden;

use super::circumstances::Circumstances;
use super::guesses::FailedPlan;
use super::other_ways::trigger_of;
use super::sighting::{Sighting, Violations};
use super::{Options, Shrinking, as_test_case, shrink_to, sql_cases};
use crate::judge::violations::Violation;
use crate::os::files;
use crate::plan::Plan;
use crate::triage::known::{self, Suppression};
use crate::triage::signature::Signature;
use crate::triage::trigger::{Trigger, defaults, has_fault, with_milder};
use crate::triage::{Case, Shrank};

/// A plan must pass so often without something to show that it needs that, and fail so often with it.
const TRIES: u64 = 3;

/// A case for each finding of a run, so that a known one does not hide another. Each gets a plan in the run. Nothing is run.
///
/// # Errors
/// When the run can't be read.
pub(crate) fn at_sight(plan: &Plan, run: &Path, suppressions: &[Suppression]) -> anyhow::Result<Vec<Case>> {
    let (violations, mut cases) = (Violations::read(run, plan)?, Vec::new());
    let circumstances = Circumstances::read(run, plan);
    let case = |it: &Violation| {
        let sighting = violations.sighting(&it.signature, run, plan)?.unwrap_or_default();
        let mut case = Case {
            symptom: it.signature.line(),
            is_telling: it.signature.is_telling(),
            trigger: had(plan, &sighting, &it.signature),
            defaults: defaults(plan.target.facts().variables, &plan.widest_trigger()),
            circumstances: circumstances.until(it.site.latest()),
            signature: it.signature.clone(),
            former_message: it.former_message.clone(),
            former_family: it.former_family.clone(),
            site: violations.told(it).site,
            anomalies: sighting.names,
            story: sighting.told.story,
            object: plan.workload.object().into(),
            count: 1,
            recent: 1,
            ..Case::default()
        };
        case.known = known::note(suppressions, &case);
        anyhow::Ok(case)
    };
    for (first, followed) in violations.findings() {
        if first.signature == Signature::sql() {
            cases.extend(sql_cases::of(plan, run, suppressions)?);
            continue;
        }
        let followed = followed
            .into_iter()
            .map(case)
            .collect::<anyhow::Result<Vec<_>>>()?;
        // Until then, every check has held.
        let judged_ns = followed
            .iter()
            .filter(|it| it.fails())
            .filter_map(|it| it.site.time)
            .min();
        let unjudged_ms = judged_ns.map_or(0, |it| plan.time_limit_ms.saturating_sub(it / 1_000_000));
        cases.push(Case {
            followed,
            unjudged_percent: 100 * unjudged_ms / plan.time_limit_ms.max(1),
            saved_plan: plan.stored()?,
            ..case(first)?
        });
    }
    let now = format_rfc3339_seconds(SystemTime::now()).to_string();
    for (number, case) in (1..).zip(&mut cases) {
        (case.object, case.workload) = (plan.workload.object().into(), plan.workload.name().into());
        (case.count, case.recent, case.first_seen, case.last_seen) = (1, 1, now.clone(), now.clone());
        case.run = Path::new("runs").join(run.file_name().unwrap_or_default());
        (case.plan, case.known) = (format!("case-{number}.toml"), known::note(suppressions, case));
        // A full disk must not cost the finding. It then counts as one whose run is gone, and still has the text of its plan.
        if files::write(run, &case.plan, &case.saved_plan).is_err() {
            case.plan.clear();
        }
    }
    Ok(cases)
}

/// What a run had until its violation. A fault that came later, or never, is no trigger.
pub(super) fn had(plan: &Plan, sighting: &Sighting, signature: &Signature) -> Trigger {
    let trimmed = FailedPlan { plan, sighting }
        .trimmed()
        .filter(|it| it.test_case().is_none());
    trigger_of(trimmed.as_ref().unwrap_or(plan), signature)
}

impl Shrinking {
    /// Tells a case what has come of its `original` plan.
    pub(crate) fn update(&self, case: &mut Case, original: &Plan) -> anyhow::Result<()> {
        (case.shrank, case.was_shrunk) = (self.shrank, true);
        let again = self
            .shrunk
            .as_ref()
            .map_or((self.repeats.hits, self.repeats.runs), |it| (it.hits, it.runs));
        case.repeated = Some(again).filter(|&(_, runs)| runs > 0);
        // In virtual time a plan repeats exactly, which says nothing of another build.
        if !self.shrunk.as_ref().map_or(original, |it| &it.plan).virtual_time {
            case.tries.add(again.0, again.1);
        } else if !original.virtual_time {
            case.tries.add(self.repeats.hits, self.repeats.runs);
        }
        let Some(small) = self.shrunk.as_ref().map(|it| &it.plan) else {
            return Ok(());
        };
        let trigger = had(small, &self.sighting, &case.signature);
        // It is chance if only a plan with later faults has shown it again.
        match small.steps.is_none() && has_fault(&trigger) && !has_fault(&case.trigger) {
            true => case.shrank = Shrank::Partly,
            false => {
                case.trigger = trigger;
                case.tell_of(self.sighting.told.clone());
            }
        }
        let first_names = std::mem::replace(&mut case.anomalies, self.sighting.names.clone());
        case.add_names(&first_names);
        case.workload = small.workload.name().into();
        case.steps = small.steps.iter().flatten().map(ToString::to_string).collect();
        if case.is_proved() {
            case.other_triggers.clone_from(&self.other_triggers);
        }
        // A run in virtual time is one interleaving, which tomorrow's build will not have.
        if small.virtual_time == original.virtual_time {
            case.saved_plan = small.stored()?;
        }
        Ok(())
    }
}

/// How cases are shrunk.
pub(crate) struct Triage<'a> {
    pub(crate) suppressions: &'a [Suppression],
    pub(crate) earlier: &'a [Case],
    /// The time for each, and when that for all is over.
    pub(crate) time: Duration,
    pub(crate) deadline: Option<Instant>,
    pub(crate) jobs: usize,
    pub(crate) is_interrupted: &'a dyn Fn() -> bool,
}

impl Triage<'_> {
    /// The time for the next of so many cases.
    fn time_for_one_of(&self, cases: usize) -> Duration {
        let left = self
            .deadline
            .map(|it| it.saturating_duration_since(Instant::now()) / cases as u32);
        left.map_or(self.time, |it| it.min(self.time))
    }

    /// Whether shrinking can tell more about a case: it has no shrunk example yet, or only its trigger can tell it from another.
    pub(crate) fn is_open(&self, plan: &Plan, case: &Case) -> bool {
        let is_suppressed_anyway = self
            .suppressions
            .iter()
            .any(|it| it.triggers().next().is_none() && !it.unrepeated && it.matches(case));
        let may_have_trigger = plan.test_case().is_some() || as_test_case::is_possible(plan);
        let lacks_example = case.known.is_none()
            && case
                .among(self.earlier)
                .is_none_or(|at| !self.earlier[at].has_shrunk_run());
        !self.time_for_one_of(1).is_zero()
            && case.has_run()
            && !case.is_sql()
            && (lacks_example || may_have_trigger && !is_suppressed_anyway)
    }

    /// Shrinks the open cases of a run, and adds those that only the smaller plans have shown.
    ///
    /// # Errors
    /// When a run can't be read, or a plan can't be written into it.
    pub(crate) fn shrink(&self, plan: &Plan, run: &Path, cases: &mut Vec<Case>) -> anyhow::Result<()> {
        // The last leaves its plan for a bug report, and that is about the first.
        let shrunk = (0..cases.len()).rev().try_for_each(|at| {
            let waiting = cases[..at].iter().filter(|it| self.is_open(plan, it)).count();
            match self.is_open(plan, &cases[at]) && !(self.is_interrupted)() {
                true => self
                    .shrink_one(plan, run, &mut cases[at], self.time_for_one_of(1 + waiting))?
                    .totals
                    .others
                    .iter()
                    .try_for_each(|it| self.adopt(plan, run, it, cases)),
                false => Ok(()),
            }
        });
        // A leftover only wastes space.
        let _ = partita_stored_run::remove_scratch(&run.join(files::SHRINKING));
        shrunk
    }

    fn shrink_one(
        &self,
        plan: &Plan,
        run: &Path,
        case: &mut Case,
        time: Duration,
    ) -> anyhow::Result<Shrinking> {
        let earlier = Vec::from_iter(self.earlier.iter().filter(|it| it.has_run()).map(Suppression::of));
        let alike = self
            .suppressions
            .iter()
            .chain(&earlier)
            .filter(|it| it.matches(case));
        let mut known = Vec::from_iter(alike.flat_map(Suppression::triggers).cloned());
        known.sort_by_key(|it| with_milder(it).len());
        let file = run.join(&case.plan);
        let options = Options {
            original: run.to_owned(),
            runs_dir: run.join(files::SHRINKING),
            save: &|plan| files::save(&file, plan),
            small_run: case.plan.trim_end_matches(".toml"),
            repeats: 0,
            tries: TRIES,
            final_runs: TRIES - 1,
            jobs: self.jobs,
            time,
            is_interrupted: self.is_interrupted,
        };
        let shrinking = shrink_to(&case.signature, Some(&known), plan, &options, &|_| {})?;
        shrinking.update(case, plan)?;
        case.known = known::note(self.suppressions, case);
        Ok(shrinking)
    }

    /// Keeps a try that has a violation of its own, unless the tries beside it or virtual time may have caused that.
    fn adopt(&self, original: &Plan, run: &Path, tried: &Path, cases: &mut Vec<Case>) -> anyhow::Result<()> {
        let name = tried.file_name().unwrap_or_default();
        std::fs::rename(tried, run.join(name))?;
        let (kept, within) = (run.join(name), cases[0].run.join(name));
        let plan = Plan::of_run(&kept, original.target_as_named())?;
        let mut new = at_sight(&plan, &kept, self.suppressions)?;
        let is_unseen = |it: &Case| {
            it.among(cases).is_none()
                && it
                    .among(self.earlier)
                    .is_none_or(|at| self.earlier[at].recent == 0)
        };
        new.retain(|it| {
            it.fails()
                && is_unseen(it)
                && !it.signature.is_incidental()
                && plan.virtual_time == original.virtual_time
        });
        if new.is_empty() {
            return Ok(partita_stored_run::remove(&kept)?);
        }
        partita_reports::write_loaded(&load_hidden(&kept)?)?;
        cases.extend(new.into_iter().map(|it| Case {
            run: within.clone(),
            ..it
        }));
        Ok(())
    }
}
