//! Tries each finding of two sides on both, and says what the counts show.

use std::path::{Path, PathBuf};

use partita_checker::Verdict;

use super::releases::Release;
use super::standing::{Counts, Standing};
use crate::plan::Plan;
use crate::search::hunt::{replays, single_try};
use crate::triage::signature::Signature;
use crate::triage::{Case, known};

/// The two sides, as they are called in the output.
pub(super) const LETTERS: [&str; 2] = ["A", "B"];

pub(crate) struct Finding {
    /// It is `known` if the suppressions of B match it.
    pub(super) case: Case,
    pub(super) counts: [Counts; 2],
    /// A run that has shown it.
    pub(super) run: Option<PathBuf>,
}

/// How many of the runs that a comparison has made itself had no result.
#[derive(Clone, Copy, Default)]
pub(crate) struct Troubles {
    pub(super) broken: u64,
    pub(super) unjudged: u64,
}

impl Troubles {
    pub(super) fn add(&mut self, verdict: Verdict) {
        self.broken += u64::from(verdict == Verdict::HarnessFailure);
        self.unjudged += u64::from(verdict == Verdict::Unknown);
    }
}

impl Finding {
    pub(super) fn standing(&self) -> Standing {
        Standing::of(self.counts)
    }

    /// Whether a hunt would count this case as a repeat of it. The tries of one that was stored without a signature count nothing.
    fn covers(&self, case: &Case) -> bool {
        let own = &self.case;
        own.signature == case.signature && own.known == case.known
            || !own.signature.check.is_empty() && case.among(std::slice::from_ref(own)).is_some()
    }
}

/// How findings are tried.
pub(super) struct Trials<'a> {
    pub(super) sides: &'a [Release; 2],
    /// The runs of each plan on each side.
    pub(super) runs: u64,
    pub(super) runs_dir: &'a Path,
    pub(super) progress: fn(&str),
    pub(super) warn: fn(&str),
}

fn is_alike(a: &Signature, b: &Signature) -> bool {
    a.may_be(b) || b.may_be(a) || a.adds_cause_to(b) || b.adds_cause_to(a)
}

impl Trials<'_> {
    /// The findings of both sides, and those that only their tries have shown. The most urgent comes first.
    pub(super) fn make(&self, troubles: &mut Troubles) -> Vec<Finding> {
        // Two bugs can share a signature, so each side's own plan is tried.
        let mut findings: Vec<Finding> = Vec::new();
        for case in self.sides.iter().flat_map(|it| &it.cases) {
            let is_same = |it: &Case| it.signature == case.signature && it.saved_plan == case.saved_plan;
            if !findings.iter().any(|it| is_same(&it.case)) {
                findings.push(self.finding(case));
            }
        }
        let mut seen = (self.sides.each_ref())
            .map(|side| Vec::from_iter(side.cases.iter().filter(|it| it.recent > 0).cloned()));
        let mut next = 0;
        while let Some(finding) = findings.get_mut(next) {
            for (side, case) in self.try_on_both(finding, troubles) {
                let found = self.finding(&case);
                if !findings.iter().any(|it| it.covers(&found.case)) {
                    findings.push(found);
                }
                seen[side].push(case);
            }
            next += 1;
        }
        for finding in &mut findings {
            for (counts, seen) in finding.counts.iter_mut().zip(&seen) {
                let is_it = |it: &Case| is_alike(&it.signature, &finding.case.signature);
                counts.seen = counts.hits > 0 || seen.iter().any(is_it);
            }
        }
        findings.sort_by_key(|it| (it.case.known.is_some(), it.standing()));
        findings
    }

    fn finding(&self, case: &Case) -> Finding {
        Finding {
            case: Case {
                known: known::note(&self.sides[1].suppressions, case),
                ..case.clone()
            },
            counts: Default::default(),
            run: Some(case.run.clone()).filter(|it| it.is_dir()),
        }
    }

    /// The plan of a finding on a side, if that allows it. A simulated one has no plan for processes.
    fn plan(&self, case: &Case, side: usize) -> anyhow::Result<Plan> {
        let Release {
            plan, suppressions, ..
        } = &self.sides[side];
        anyhow::ensure!(!case.is_simulated, "only the simulator has shown it");
        let request = replays::of_today(case, plan);
        let mut request = request.ok_or_else(|| anyhow::anyhow!("that side lacks a script of its plan"))?;
        request.invariants &= !plan.names_other_programs();
        let has_test_cases = Plan::of(request.clone())?.has_test_cases();
        Plan::of(replays::past_known(request, plan, suppressions, has_test_cases))
    }

    /// Counts the tries of a finding. Returns all that they have shown, each with its side.
    fn try_on_both(&self, finding: &mut Finding, troubles: &mut Troubles) -> Vec<(usize, Case)> {
        let name = finding.case.name();
        let plans = [0, 1].map(|side| {
            let cannot = |why| (self.warn)(&format!("can't try {name} on {}: {why:#}", LETTERS[side]));
            self.plan(&finding.case, side).map_err(cannot).ok()
        });
        // Where both would make the same run, any difference would be chance. So each run then counts for both.
        let is_same = self.sides[0].is_same(&self.sides[1])
            && (plans[0].as_ref().zip(plans[1].as_ref())).is_some_and(|(a, b)| {
                let mut b = b.to_request();
                b.binary.clone_from(&a.binary);
                a.to_request() == b
            });
        let mut shown = Vec::new();
        for number in 1..=self.runs {
            // The order changes, so that a machine that becomes slower favours no side.
            let order = if number % 2 == 1 { [0, 1] } else { [1, 0] };
            for side in order.into_iter().filter(|&side| !is_same || side == 1) {
                let Some(plan) = &plans[side] else { continue };
                let on = if is_same { "both" } else { LETTERS[side] };
                let run = format!("{name}, try {number} on {on}");
                match self.try_once(finding, plan, side, number, troubles) {
                    Ok((result, cases)) => {
                        (self.progress)(&format!("{run}: {result}"));
                        shown.extend(cases.into_iter().map(|it| (side, it)));
                    }
                    Err(error) => {
                        troubles.add(Verdict::HarnessFailure);
                        (self.warn)(&format!("{run} broke: {error:#}"));
                    }
                }
            }
        }
        if is_same {
            finding.counts[0] = finding.counts[1];
            shown.extend(Vec::from_iter(shown.iter().map(|it| (0, it.1.clone()))));
        }
        shown
    }

    fn try_once(
        &self,
        finding: &mut Finding,
        plan: &Plan,
        side: usize,
        number: u64,
        troubles: &mut Troubles,
    ) -> anyhow::Result<(&'static str, Vec<Case>)> {
        let release = &self.sides[side];
        let (outcome, hit) =
            single_try::make(&finding.case, plan, number, &release.suppressions, self.runs_dir)?;
        troubles.add(outcome.verdict);
        let counts = &mut finding.counts[side];
        counts.tries += u64::from(hit.is_some());
        counts.hits += u64::from(hit == Some(true));
        let cases = match outcome.verdict {
            Verdict::Invalid => release.cases_of(&outcome.run_dir)?,
            _ => Vec::new(),
        };
        let result = match hit {
            Some(true) => {
                finding.run.get_or_insert(outcome.run_dir);
                "shown"
            }
            Some(false) => "not shown",
            None => "does not count, since it could not have shown it",
        };
        Ok((result, cases))
    }
}
