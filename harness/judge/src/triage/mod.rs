//! Triage: which violations are one bug, and which bugs are [known]. Nothing here starts a run.
//!
//! A violation has a [signature] as soon as it is seen. Shrinking may then prove what it [needs](trigger), its trigger. A [`Case`] counts
//! the violations that its own suppression matches, and is [told](words) as one group. It remembers its [tries] from night to night.

pub mod known;
pub mod signature;
#[cfg(test)]
mod tests;
pub mod tries;
pub mod trigger;
pub mod words;

use std::collections::BTreeSet;
use std::path::PathBuf;

use partita_stored_run::Site;
use serde::{Deserialize, Serialize};

use self::known::Suppression;
use self::signature::Signature;
use self::tries::{Obstacle, Tries};
use self::trigger::{Need, Trigger, with_milder};
use crate::text::log_templates::{common, fits};

/// A case is forgotten once it has stayed away for so many nights, unless further tries can still show whether it is fixed.
const REMEMBERED_NIGHTS: u64 = 30;

/// A simulated finding lists at most so many other triggers.
const VARIANTS_MAX: usize = 12;

/// How far shrinking got; the best first.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Shrank {
    /// The plan fails reliably, and passed without each of its needs.
    Fully,
    /// Some of the needs may not matter.
    #[default]
    Partly,
    /// The violation did not come again, so the needs are only what its run had.
    NotRepeated,
}

/// The violations of one bug, and one of them as an example.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Case {
    pub signature: Signature,
    /// If earlier versions gave it another signature: the message of that, by which their suppressions go.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub former_message: String,
    /// If earlier versions counted it as a part of another violation: the family of that, by which their suppressions go.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub former_family: String,
    /// For a simulated crash: the file and the line that raised it. A suppression can't name that, since any edit moves it.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub raised_at: String,
    /// Both follow from the signature, and are stored for the readers of `--json`.
    pub symptom: String,
    pub is_telling: bool,
    /// The names under which it has shown, that of the example first.
    pub anomalies: Vec<String>,
    /// Its name in its first result. It keeps that, since CI follows a test by its name.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub reported_as: Option<String>,
    pub object: String,
    #[serde(rename = "needs")]
    pub trigger: Trigger,
    /// The variables that had their first values, which a suppression may name among its needs.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub defaults: Trigger,
    /// The rest of what the run of its example had, such as the roles of victims. A suppression may name that too.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub circumstances: Trigger,
    /// Other needs with which the test case of the example has failed too, or the variants of a simulated finding.
    #[serde(rename = "or_needs")]
    pub other_triggers: BTreeSet<Trigger>,
    /// The symptoms that other seeds of its shrunk scenario have had.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub other_symptoms: BTreeSet<String>,
    pub shrank: Shrank,
    /// Whether shrinking was tried on its example.
    pub was_shrunk: bool,
    /// How often the plan of its example showed it again, and in how many runs.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub repeated: Option<(u64, u64)>,
    pub tries: Tries,
    /// What has kept it from being tried in this night.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub obstacle: Option<Obstacle>,
    /// When and where it came in the run of its story.
    pub site: Site,
    /// The later violations that it can have caused. Only those in the run of its story have a site.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub followed: Vec<Case>,
    /// The part of that run's load which came after the first of those that has no suppression of its own.
    pub unjudged_percent: u64,
    /// If a suppression matches it: the note of that.
    pub known: Option<String>,
    pub count: u64,
    /// How many of those no final result has reported yet. A night that is killed leaves them to the next.
    pub recent: u64,
    /// For how many nights it had stayed away before this one.
    pub absent_for: u64,
    /// In UTC.
    pub first_seen: String,
    pub last_seen: String,
    /// The numbers of the first and the last run, or test of a matrix, that had it.
    pub first: u64,
    pub last: u64,
    pub workload: String,
    /// Whether the simulator has found it in a host. Its plan is then a scenario, and its tries are seeds.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_simulated: bool,
    /// The explanation of one run: the shrunk one, or else the one that found the example.
    pub story: String,
    /// The steps of the shrunk test case, if it is one.
    pub steps: Vec<String>,
    /// The run that found the example, from the directory of the hunt or the night.
    pub run: PathBuf,
    /// The name of its smallest plan in that run. It is empty once the run is gone.
    pub plan: String,
    /// The text of the plan with which the next night begins.
    pub saved_plan: String,
}

impl Case {
    /// The position of the case that it belongs to.
    pub fn among(&self, cases: &[Case]) -> Option<usize> {
        // A field that a signature lacks must not take in those that have it.
        let former = (!self.former_message.is_empty()).then(|| Signature {
            check: self.signature.check.clone(),
            message: self.former_message.clone(),
            ..Signature::default()
        });
        let is_as_exact = |it: &Case| {
            (it.signature.check.is_empty()
                || it.signature == self.signature
                || it.signature.functions == self.signature.functions
                    && it.signature.crash().is_some()
                    && self.signature.has_message(&it.signature.message)
                || it.signature.family == signature::LOST_OR_STALE
                || self.signature.adds_cause_to(&it.signature)
                || former.as_ref() == Some(&it.signature))
                && it.is_proved() >= self.is_proved()
                && it.is_simulated == self.is_simulated
        };
        // In a simulation, another trigger makes a variant.
        let takes_in = |it: &Case| match Suppression::of(it) {
            own if it.is_simulated => own.has_symptom_of(self),
            own => own.matches(self),
        };
        let belongs_to = |it: &Case| is_as_exact(it) && takes_in(it) || self.common_message(it).is_some();
        (cases.iter()).position(|it| it.known == self.known && belongs_to(it))
    }

    /// The message that stands for both, if they are crashes that one line has raised.
    fn common_message(&self, other: &Case) -> Option<String> {
        let (own, others) = (&self.signature, &other.signature);
        let is_one_throw = !self.raised_at.is_empty() && self.raised_at == other.raised_at;
        (is_one_throw && own.functions == others.functions).then(|| common(&own.message, &others.message))?
    }

    /// Gives it the message of a crash that `earlier` has seen vary, or that differs between the two.
    pub fn widen_message(&mut self, earlier: &Case) {
        let wider = &earlier.signature.message;
        let kept = || (self.is_simulated && fits(&self.signature.message, wider)).then(|| wider.clone());
        if let Some(message) = self.common_message(earlier).or_else(kept) {
            self.signature.message = message;
            self.symptom = self.signature.line();
        }
    }

    /// Whether both fail, and are two symptoms of one cause: they have the same trigger, and the shrunk scenario of one has shown the other.
    pub fn shares_cause_with(&self, other: &Case) -> bool {
        let has_shown = |it: &Case, other: &Case| it.other_symptoms.iter().any(|it| fits(it, &other.symptom));
        (has_shown(self, other) || has_shown(other, self))
            && [self, other].iter().all(|it| it.fails() && it.has_trigger())
            && (self.triggers()).any(|own| !own.is_empty() && other.triggers().any(|it| it == own))
    }

    /// All that its run had, with all that this includes.
    pub fn had(&self) -> Trigger {
        let all = [&self.trigger, &self.defaults, &self.circumstances];
        all.into_iter().flat_map(with_milder).collect()
    }

    /// Whether one of its triggers is among these needs.
    pub fn explains(&self, had: &Trigger) -> bool {
        self.triggers().any(|it| it.is_subset(had))
    }

    /// Lists another trigger of a simulated finding, unless that only adds to one that it has.
    pub fn add_variant(&mut self, trigger: Trigger) {
        if !self.explains(&with_milder(&trigger)) && self.other_triggers.len() < VARIANTS_MAX {
            (self.other_triggers).retain(|it| !trigger.is_subset(&with_milder(it)));
            self.other_triggers.insert(trigger);
        }
    }

    /// Counts it among `cases`. Returns its position there.
    pub fn add_to(self, cases: &mut Vec<Case>) -> usize {
        let Some(at) = self.among(cases) else {
            cases.push(self);
            return cases.len() - 1;
        };
        let old = std::mem::take(&mut cases[at]);
        let is_better = !old.has_run()
            || self.was_shrunk && !old.was_shrunk
            || old.signature != self.signature && self.common_message(&old).is_none()
            || self.shrank == Shrank::Fully && old.shrank != Shrank::Fully;
        let (mut example, other) = if is_better {
            (self.clone(), &old)
        } else {
            (old.clone(), &self)
        };
        example.widen_message(other);
        example.add_names(&other.anomalies);
        example
            .other_symptoms
            .extend(other.other_symptoms.iter().cloned());
        example.add_followed(&other.followed);
        // It needs no value that one of its runs did without. A crash at the start can't be shrunk, so only this tells its values.
        if example.shrank != Shrank::Fully {
            (example.trigger).retain(|it| !matches!(it, Need::Variable(_)) || other.trigger.contains(it));
        }
        // The tries are those of the saved plan, so it stays while it works.
        if old.tries.hits > 0 && old.tries.misses == 0 && !(self.was_shrunk && self.repeats()) {
            example.saved_plan.clone_from(&old.saved_plan);
        }
        let mut tries = old.tries;
        tries.add(self.tries.recent_hits, self.tries.recent_runs);
        // What shrinking has shown outlasts the run of the example.
        if old.shrank == Shrank::Fully && old.is_proved() >= example.is_proved() {
            if example.shrank != Shrank::Fully || old.is_proved() && !example.is_proved() {
                example.saved_plan = old.saved_plan;
            }
            (
                example.trigger,
                example.other_triggers,
                example.shrank,
                example.steps,
            ) = (old.trigger, old.other_triggers, old.shrank, old.steps);
            if self.is_simulated {
                (example.defaults, example.circumstances) = (old.defaults, old.circumstances);
                let proved = self.triggers().filter(|_| self.shrank == Shrank::Fully);
                proved.for_each(|it| example.add_variant(it.clone()));
            }
        }
        cases[at] = Case {
            reported_as: old.reported_as,
            tries,
            count: old.count + self.count,
            recent: old.recent + self.recent,
            absent_for: old.absent_for,
            first: old.first,
            first_seen: old.first_seen,
            last: self.last,
            last_seen: self.last_seen,
            ..example
        };
        at
    }

    pub fn add_names(&mut self, names: &[String]) {
        let new = Vec::from_iter(names.iter().filter(|it| !self.anomalies.contains(it)).cloned());
        self.anomalies.extend(new);
    }

    pub fn add_followed(&mut self, others: &[Case]) {
        self.merge_followed(others.iter().filter(|it| it.recent > 0));
    }

    fn merge_followed<'a>(&mut self, others: impl Iterator<Item = &'a Case>) {
        for other in others {
            match self
                .followed
                .iter_mut()
                .find(|it| it.signature == other.signature)
            {
                // So far only the shrunk run had it, which tells nothing of its trigger and its suppression.
                Some(it) if it.count == 0 => {
                    *it = Case {
                        site: it.site.clone(),
                        story: it.story.clone(),
                        anomalies: it.anomalies.clone(),
                        ..other.clone()
                    }
                }
                Some(it) => (it.count, it.recent) = (it.count + other.count, it.recent + other.recent),
                None => self.followed.push(Case {
                    site: Site::default(),
                    ..other.clone()
                }),
            }
        }
    }

    /// Makes it speak of the `shrunk` run. That run counts for nothing, and what followed in earlier ones keeps its counts.
    pub fn tell_of(&mut self, shrunk: Case) {
        (self.story, self.site) = (shrunk.story, shrunk.site);
        let earlier = std::mem::replace(&mut self.followed, shrunk.followed);
        self.merge_followed(earlier.iter().filter(|it| it.count > 0));
    }

    /// For a violation that has followed another: whether it came only in other runs than that of the story.
    fn is_of_other_run(&self) -> bool {
        self.site == Site::default()
    }

    /// What has followed it in the run of its story.
    pub fn followed_in_run(&self) -> impl Iterator<Item = &Case> {
        self.followed.iter().filter(|it| !it.is_of_other_run())
    }

    /// What has followed it this time, and passes only because of its suppression.
    pub fn excused(&self) -> impl Iterator<Item = &Case> {
        self.followed
            .iter()
            .filter(|it| self.known.is_some() && it.fails())
    }

    /// Its tries, with those of this night.
    pub fn all_tries(&self) -> Tries {
        self.tries.settled(self.recent > 0)
    }

    pub fn is_probably_fixed(&self) -> bool {
        self.all_tries().show_fix()
    }

    /// Whether it has not come this time, and nothing says that it is gone or known.
    pub fn is_still_open(&self) -> bool {
        self.known.is_none() && self.recent == 0 && !self.is_probably_fixed()
    }

    pub fn triggers(&self) -> impl Iterator<Item = &Trigger> {
        [&self.trigger].into_iter().chain(&self.other_triggers)
    }

    /// Whether it is a test case of the workload `sql`. Its steps are then the lines of a script.
    pub fn is_sql(&self) -> bool {
        self.symptom == partita_workloads::sql::NAME
    }

    /// Whether it is a test case that has exactly its needs. Among concurrent clients, a few runs without a violation prove nothing.
    pub fn is_proved(&self) -> bool {
        self.has_trigger() && !self.is_simulated
    }

    /// Whether its suppression is to name its needs.
    pub fn has_trigger(&self) -> bool {
        self.shrank == Shrank::Fully && (self.is_sql() || !self.steps.is_empty())
    }

    pub fn has_run(&self) -> bool {
        !self.plan.is_empty()
    }

    pub fn has_shrunk_run(&self) -> bool {
        self.has_run() && self.was_shrunk
    }

    pub fn repeats(&self) -> bool {
        self.shrank != Shrank::NotRepeated
    }

    /// Whether no earlier result has had it. A shard counts from zero, and knows an earlier finding only by its name.
    pub fn is_new(&self) -> bool {
        self.recent == self.count && self.reported_as.is_none()
    }

    /// Whether it fails this night.
    pub fn fails(&self) -> bool {
        self.known.is_none() && self.recent > 0
    }
}

/// Whether a run with these cases may pass.
pub fn are_known(cases: &[Case]) -> bool {
    !cases.is_empty() && cases.iter().all(|it| it.known.is_some())
}

/// The part of the load of a run with these cases that their suppressions have left unjudged.
pub fn unjudged_percent(cases: &[Case]) -> u64 {
    let known = cases.iter().filter(|it| it.known.is_some());
    known.map(|it| it.unjudged_percent).max().unwrap_or(0)
}

/// Makes the cases of a night whose result was given the earlier ones of the next.
pub fn end_night(cases: &mut Vec<Case>) {
    cases.retain_mut(|it| {
        let may_learn_more = it.tries.recent_runs > 0 && it.tries.hits > 0 && !it.is_probably_fixed();
        (it.reported_as, it.tries) = (Some(it.name()), it.all_tries());
        it.absent_for = if it.recent > 0 { 0 } else { it.absent_for + 1 };
        (it.recent, it.obstacle) = (0, None);
        it.followed.iter_mut().for_each(|it| it.recent = 0);
        it.absent_for < REMEMBERED_NIGHTS || may_learn_more
    });
}

/// Applies today's suppressions to the cases of earlier nights.
pub fn suppress(cases: &mut [Case], suppressions: &[Suppression]) {
    for case in cases {
        case.known = known::note(suppressions, case);
        suppress(&mut case.followed, suppressions);
    }
}

/// The cases of earlier nights, for a night in another directory, which lacks their runs.
pub fn carry_over(mut cases: Vec<Case>, suppressions: &[Suppression]) -> Vec<Case> {
    suppress(&mut cases, suppressions);
    cases.iter_mut().for_each(|it| it.plan.clear());
    cases
}
