//! Sorts violations into groups that probably have one cause. Nothing here starts a run.
//!
//! A [`Case`] counts the violations of which shrinking has left the same: one symptom, on one object, with the same [needs](need).
//! A [`Group`] joins cases that are much alike. That is a guess, so it only decides how they are [shown](show). What is
//! [known] is decided for each case alone.

pub(crate) mod known;
pub(crate) mod need;
pub(crate) mod show;
#[cfg(test)]
pub(crate) mod tests;

use std::collections::BTreeSet;
use std::path::PathBuf;

use serde::{Deserialize, Serialize};

use self::need::{Need, Needs, has_fault, with_milder, without_milder};

/// How far shrinking got; the best first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Shrank {
    /// The plan fails reliably, and passed without each of its needs.
    Fully,
    /// Some of the needs may not matter.
    Partly,
    /// The violation did not come again, so the needs are only what its runs had.
    NotRepeated,
}

/// Violations that shrinking can't tell apart, and one of them as an example.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Case {
    /// The check and the family of its anomalies. It is only compared.
    pub(crate) symptom: String,
    /// Whether few bugs have that symptom. Many lose a write, but few send a progress notification early.
    pub(crate) is_telling: bool,
    /// The names under which it has shown, that of the example first.
    pub(crate) anomalies: Vec<String>,
    pub(crate) object: String,
    pub(crate) needs: Needs,
    /// Other needs with which the life of the example has failed too.
    pub(crate) or_needs: BTreeSet<Needs>,
    pub(crate) shrank: Shrank,
    /// If a mark covers it: the note of that mark.
    pub(crate) known: Option<String>,
    pub(crate) count: u64,
    /// In UTC.
    pub(crate) first_seen: String,
    /// The numbers of the first and the last episode, or cell, that had it.
    pub(crate) first: u64,
    pub(crate) last: u64,
    pub(crate) workload: String,
    pub(crate) story: String,
    /// Those of the shrunk life, if it is one.
    pub(crate) steps: Vec<String>,
    /// The run that found the example, from the directory of the hunt or the night.
    pub(crate) run: PathBuf,
    /// The name of the shrunk plan in that run. It is empty once the run is gone.
    pub(crate) plan: String,
}

impl Case {
    /// Counts it among `cases`. Returns its position there.
    pub(crate) fn add_to(mut self, cases: &mut Vec<Case>) -> usize {
        let Some(at) = cases.iter().position(|it| it.is_same(&self)) else {
            cases.push(self);
            return cases.len() - 1;
        };
        let same = &mut cases[at];
        let seen = (
            same.count + self.count,
            same.first,
            same.first_seen.clone(),
            self.last,
        );
        if self.shrank < same.shrank || !same.has_run() {
            std::mem::swap(same, &mut self);
        }
        (same.count, same.first, same.first_seen, same.last) = seen;
        same.needs = same.common_needs(&self);
        self.anomalies.retain(|name| !same.anomalies.contains(name));
        same.anomalies.append(&mut self.anomalies);
        at
    }

    pub(crate) fn all_needs(&self) -> impl Iterator<Item = &Needs> {
        [&self.needs].into_iter().chain(&self.or_needs)
    }

    /// Whether it is a life of the workload `sql`. Its steps are then the lines of a script.
    pub(crate) fn is_sql(&self) -> bool {
        self.symptom == partita_workloads::sql::NAME
    }

    pub(crate) fn has_run(&self) -> bool {
        !self.plan.is_empty()
    }

    pub(crate) fn repeats(&self) -> bool {
        self.shrank != Shrank::NotRepeated
    }

    /// Whether its faults may be only those that its episode happened to have. A life is too quick to shrink for that.
    pub(crate) fn is_unsettled(&self) -> bool {
        self.steps.is_empty()
            && match self.shrank {
                Shrank::Fully => false,
                Shrank::Partly => has_fault(&self.needs),
                Shrank::NotRepeated => true,
            }
    }

    fn common_needs(&self, other: &Case) -> Needs {
        without_milder(&(&with_milder(&self.needs) & &with_milder(&other.needs)))
    }

    pub(crate) fn is_same(&self, other: &Case) -> bool {
        // Violations that don't repeat shrink only by what their runs have in common.
        let share_a_fault = || has_fault(&self.common_needs(other));
        (&self.symptom, &self.object, &self.known) == (&other.symptom, &other.object, &other.known)
            && self.repeats() == other.repeats()
            && (self.needs == other.needs || !self.repeats() && self.known.is_none() && share_a_fault())
    }

    /// Whether `other` is the same, or has needs with which this example has failed too.
    pub(crate) fn has_form(&self, other: &Case) -> bool {
        self.all_needs().any(|needs| {
            let needs = needs.clone();
            Case {
                needs,
                ..self.clone()
            }
            .is_same(other)
        })
    }

    /// Whether it probably has the cause of `lead`, of which more is known.
    fn is_like(&self, lead: &Case) -> bool {
        // The window of one bug often spans calls on several files.
        let anywhere = |needs: &Needs| {
            let blurred = needs.iter().map(|need| match need {
                Need::Failpoint(_) => Need::Failpoint(String::new()),
                need => need.clone(),
            });
            blurred.collect::<Needs>()
        };
        let fit = |own: Needs, leads: Needs| {
            let may_have_more = self.shrank != Shrank::Fully || self.is_telling;
            match self.object == lead.object {
                true => {
                    own == leads
                        || self.is_telling && self.is_unsettled()
                        || may_have_more
                            && leads
                                .iter()
                                .all(|it| it.is_failpoint() || with_milder(&own).contains(it))
                }
                false => own == leads && !own.is_empty(),
            }
        };
        let needs_fit = self
            .all_needs()
            .any(|own| lead.all_needs().any(|leads| fit(anywhere(own), anywhere(leads))));
        // Replicas that differ also give clients wrong answers.
        let is_side_effect = self.run == lead.run && !self.is_telling && !lead.is_telling;
        needs_fit
            && (self.symptom == lead.symptom || is_side_effect)
            && self.known.is_some() == lead.known.is_some()
    }
}

/// Cases that probably have one cause, the one that shrank best first.
pub(crate) struct Group<'a>(pub(crate) Vec<&'a Case>);

impl<'a> Group<'a> {
    /// The groups of these cases: the new ones first, and each kind in the order in which they came.
    pub(crate) fn all(cases: &'a [Case]) -> Vec<Group<'a>> {
        let mut cases = Vec::from_iter(cases);
        cases.sort_by_key(|it| (it.shrank, it.needs.len(), it.steps.is_empty()));
        let mut groups: Vec<Group<'_>> = Vec::new();
        for case in cases {
            match groups
                .iter_mut()
                .find(|group| group.0.iter().any(|it| case.is_like(it)))
            {
                Some(group) => group.0.push(case),
                None => groups.push(Group(vec![case])),
            }
        }
        for group in &mut groups {
            group.0.sort_by_key(|it| !it.has_run());
        }
        groups.sort_by_key(|it| (it.is_known(), it.earliest().first));
        groups
    }

    pub(crate) fn lead(&self) -> &'a Case {
        self.0[0]
    }

    pub(crate) fn is_known(&self) -> bool {
        self.lead().known.is_some()
    }

    pub(crate) fn count(&self) -> u64 {
        self.0.iter().map(|it| it.count).sum()
    }

    pub(crate) fn earliest(&self) -> &'a Case {
        self.0.iter().min_by_key(|it| it.first).unwrap_or(&self.0[0])
    }

    pub(crate) fn last(&self) -> u64 {
        self.0.iter().map(|it| it.last).max().unwrap_or(0)
    }
}

/// Whether a run with these cases may pass.
pub(crate) fn are_known(cases: &[Case]) -> bool {
    !cases.is_empty() && cases.iter().all(|it| it.known.is_some())
}

/// The names of the anomalies by which these cases are known.
pub(crate) fn names<'a>(cases: impl IntoIterator<Item = &'a Case>) -> String {
    let names = BTreeSet::from_iter(cases.into_iter().filter_map(|it| it.anomalies.first().cloned()));
    Vec::from_iter(names).join(", ")
}
