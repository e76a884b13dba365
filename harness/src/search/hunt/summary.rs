//! The verdict of a hunt, and its reason.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use partita_checker::Verdict;
use partita_stored_run::evidence::NEVER_RIGHT;

use super::hunting::Finding;
use super::offered::Unused;
use super::reproduce::Reproduction;
use super::saved_state::{Corpus, GapCount};
use super::{Hunt, Session};
use crate::os::own_executable::command;
use crate::plan::Plan;
use crate::results::listing::Listing;
use crate::search::tally::{Summary, Tally};
use crate::text::units::counted;
use crate::triage::Case;
use crate::triage::known::{self, Suppression};
use crate::triage::tries::Obstacle;
use crate::triage::words::news;

/// So many findings are named in the reason.
const NAMES_MAX: usize = 3;

/// The counts of a [`Corpus`] that say how much was tested.
#[derive(Clone, Copy, Default)]
pub(crate) struct Work {
    pub(crate) runs: u64,
    pub(crate) starved: u64,
    pub(crate) unchecked: u64,
    pub(crate) cut_short: u64,
    pub(crate) skipped: u64,
    pub(crate) operations: u64,
    pub(crate) test_cases: u64,
    broken: u64,
    /// How many faults were planned, and how many took effect.
    planned: u64,
    took: u64,
    pub(crate) seconds: f64,
}

impl Work {
    pub(crate) fn since(corpus: &Corpus, before: Work) -> Work {
        let faults = || corpus.faults.values();
        Work {
            runs: corpus.runs - before.runs,
            starved: corpus.starved - before.starved,
            unchecked: corpus.unchecked - before.unchecked,
            cut_short: corpus.cut_short - before.cut_short,
            skipped: corpus.skipped - before.skipped,
            operations: corpus.operations - before.operations,
            test_cases: corpus.test_cases - before.test_cases,
            broken: corpus.broken - before.broken,
            planned: faults().map(|it| it.planned).sum::<u64>() - before.planned,
            took: faults().map(|it| it.took).sum::<u64>() - before.took,
            seconds: corpus.seconds - before.seconds,
        }
    }
}

/// The result of a hunt so far.
pub(crate) struct HuntSummary<'a> {
    pub(crate) corpus: &'a Corpus,
    /// What all runs have in common.
    pub(crate) plan: &'a Plan,
    pub(crate) directory: &'a Path,
    /// Faults that were possible, and never took effect.
    pub(crate) never_took: Vec<&'a str>,
    pub(crate) unused: Unused,
    /// The strategies that have had no run.
    pub(crate) untried: Vec<&'static str>,
    /// What was not checked, by subject.
    pub(crate) gaps: BTreeMap<String, GapCount>,
    pub(crate) session: Session,
    pub(crate) groups: Listing<'a>,
    pub(crate) suppressions: &'a [Suppression],
    pub(crate) keeps_going: bool,
    /// Whether a leader was to be expected.
    pub(crate) has_leader: bool,
    pub(crate) has_replicas: bool,
    /// Whether there are several nodes. The role of a single one says nothing.
    pub(crate) has_peers: bool,
    pub(crate) found: Option<(Finding, Reproduction)>,
    pub(crate) is_interrupted: bool,
}

/// `90 s`, `12 min`.
pub(crate) fn minutes(seconds: f64) -> String {
    match seconds < 120.0 {
        true => format!("{seconds:.0} s"),
        false => format!("{:.0} min", seconds / 60.0),
    }
}

impl<'a> HuntSummary<'a> {
    pub(crate) fn new(
        hunt: &'a Hunt,
        found: Option<(Finding, Reproduction)>,
        keeps_going: bool,
        is_interrupted: bool,
    ) -> Self {
        let runs = hunt.dir.corpus.runs;
        let mut gaps = hunt.dir.corpus.gaps.clone();
        let of_all = hunt.gaps().into_iter();
        gaps.extend(of_all.map(|(subject, what)| {
            (
                subject,
                GapCount {
                    runs,
                    what,
                    varies: false,
                },
            )
        }));
        let mut cases = hunt.dir.corpus.cases.clone();
        if !keeps_going && cases.iter().any(Case::fails) {
            let simulated = hunt.session.simulated.as_ref();
            let lacks_tries = |it: &Case| match it.is_simulated {
                true => simulated.is_some_and(|it| it.verdict == Verdict::Invalid),
                false => it.tries.recent_runs < it.tries.wanted(),
            };
            for case in cases
                .iter_mut()
                .filter(|it| it.is_still_open() && lacks_tries(it))
            {
                case.obstacle = Some(Obstacle::Stopped);
            }
        }
        HuntSummary {
            gaps,
            corpus: &hunt.dir.corpus,
            plan: &hunt.plan,
            directory: &hunt.dir.path,
            never_took: hunt.never_took(),
            unused: hunt.unused(),
            untried: hunt.untried_strategies(),
            session: hunt.session.clone(),
            groups: Listing {
                cases,
                directory: &hunt.dir.path,
                suppressions: known::file(hunt.plan.target_as_named()),
            },
            suppressions: &hunt.suppressions,
            keeps_going,
            has_leader: hunt.plan.target.facts().has_leader,
            has_replicas: hunt.plan.target.facts().has_replicas,
            has_peers: hunt.plan.nodes.len() > 1,
            found,
            is_interrupted,
        }
    }

    /// What was done since the hunt was started or resumed.
    pub(crate) fn work(&self) -> Work {
        Work::since(self.corpus, self.session.work_before)
    }

    /// The subject of each gap since then, in how many runs, and what the last of them said.
    pub(crate) fn recent_gaps(&self) -> impl Iterator<Item = (&str, u64, &str)> {
        let gaps = self.gaps.iter().map(|(subject, gap)| {
            let before = self.session.gaps_before.get(subject).map_or(0, |it| it.runs);
            let runs = gap.runs.saturating_sub(before).min(self.work().runs);
            (subject.as_str(), runs, gap.what.as_str())
        });
        gaps.filter(|it| it.1 > 0)
    }

    /// Earlier runs don't count: they would let a night pass in which nothing worked.
    fn summary(&self) -> Summary {
        let (work, session) = (self.work(), &self.session);
        let took_any = work.planned == 0 || work.took > 0;
        let too_little = match (work.unchecked, work.starved) {
            (0, starved) if starved == work.runs => "too few operations succeeded in each".into(),
            (0, starved) => format!("too few operations succeeded in {starved} of them"),
            (unchecked, 0) => format!("a check could not be made in {unchecked} of them"),
            (unchecked, starved) => format!(
                "a check could not be made in {unchecked} of them, and too few operations succeeded in {starved} more"
            ),
        };
        Summary {
            tally: Tally {
                finished: work.runs,
                violated: u64::from(self.found.is_some() || self.failing().next().is_some()),
                known: session.tally.known + session.tally.violated,
                unjudged: session.tally.unjudged + session.broke_late,
                too_little: work.starved + work.unchecked,
                broken: work.broken,
                ..session.tally
            },
            noun: "run",
            aside: Some(minutes(work.seconds)),
            first: None,
            too_little: Some(too_little),
            lack: match self.is_interrupted {
                true => Some("then the hunt was interrupted"),
                false if session.control.is_some() && session.tally.known == 0 => {
                    Some("a simpler run, with one client and no fault, had a violation")
                }
                false if session.tally.known > 0 && !session.has_tested => {
                    Some("they left too little to be tested")
                }
                false if 2 * session.unjudged_ms > session.load_ms => {
                    Some("what followed them left most of the work unjudged")
                }
                false if self.lacks_failover() => {
                    Some("the leader was never replaced, so no failover was tested")
                }
                false => (!took_any && 2 * work.unchecked <= work.runs).then_some("no fault took effect"),
            },
            error: session.error.clone(),
        }
    }

    /// Whether the leader was killed or paused again and again, and no run has had an election.
    fn lacks_failover(&self) -> bool {
        const HITS_MIN: u64 = 5;
        let hits =
            ["kill:leader", "pause:leader"].map(|it| self.corpus.faults.get(it).map_or(0, |it| it.took));
        self.plan.without_majorities().is_none()
            && self.session.reached.elections == Some(0)
            && hits.iter().sum::<u64>().min(self.work().took) >= HITS_MIN
    }

    fn judged(&self) -> (Verdict, String) {
        let summary = self.summary();
        let (verdict, reason) = match &summary.error {
            Some(error) if summary.tally.violated == 0 => return (Verdict::HarnessFailure, error.clone()),
            _ => summary.judged(),
        };
        match &self.session.simulated {
            Some(it) if verdict != Verdict::Invalid && self.session.is_only_simulated => {
                (it.verdict, it.reason.clone())
            }
            Some(it) if verdict != Verdict::Invalid => (
                verdict.max(it.verdict),
                format!("{reason}; in simulation, {}", it.reason),
            ),
            _ => (verdict, reason),
        }
    }

    fn failing(&self) -> impl Iterator<Item = &Case> {
        self.groups.groups().map(|(_, it)| it).filter(|it| it.fails())
    }

    pub(crate) fn verdict(&self) -> Verdict {
        self.judged().0
    }

    /// The reason for the verdict, in one sentence.
    pub(crate) fn reason(&self) -> String {
        let mut reason = self.reason_of_runs();
        if self.verdict() == Verdict::Invalid {
            reason += &self.summary().breakdown();
        } else if let open @ 1.. = self.groups.cases.iter().filter(|it| it.is_still_open()).count() {
            reason += &format!("; still open: {}", counted(open as u64, "earlier finding"));
        }
        if self.verdict() == Verdict::Valid {
            reason += &self.left_out();
        }
        match (&self.session.control, reason) {
            (Some(control), _) if control.is_never_right => format!("{NEVER_RIGHT}: {}", control.shown),
            (Some(control), reason) => format!(
                "{}. A simpler run fails {}",
                reason.trim_end_matches('.'),
                control.suspects()
            ),
            (None, reason) => reason,
        }
    }

    /// The kinds of faults that took effect in any night.
    pub(crate) fn kinds_that_took(&self) -> usize {
        let took = self.corpus.faults.iter().filter(|(_, tally)| tally.took > 0);
        BTreeSet::from_iter(took.map(|(name, _)| name.split(':').next())).len()
    }

    /// Clauses for what a pass lacks as a whole. Many readers see only its reason.
    fn left_out(&self) -> String {
        let (took, never) = (self.kinds_that_took(), self.never_took.len());
        let faults = (took < never && !self.session.is_only_simulated).then(|| {
            let all = counted((took + never) as u64, "kind");
            format!("; only {took} of {all} of faults took effect")
        });
        let host = (self.session.without_host.is_some()).then(|| "; the host was not simulated".into());
        faults.into_iter().chain(host).collect()
    }

    fn reason_of_runs(&self) -> String {
        // In the first result of a hunt, all is new.
        let has_past = self.session.before > 0 || !self.groups.cases.iter().all(Case::is_new);
        let names = Vec::from_iter(self.failing().map(|it| match has_past {
            true => format!("{} ({})", it.name(), it.status()),
            false => it.name(),
        }));
        if let Some(news) = news(self.failing())
            && self.found.as_ref().is_none_or(|it| it.0.is_sorted)
        {
            let left = if self.session.has_unreported {
                ", and before the hunt was last cut off"
            } else {
                ""
            };
            let runs = (!self.session.is_only_simulated).then(|| counted(self.work().runs, "run"));
            let seeds = self
                .session
                .simulated
                .as_ref()
                .map(|it| counted(it.seeds, "simulated seed"));
            return format!(
                "{news}, in {} ({}){left}: {}",
                Vec::from_iter(runs.into_iter().chain(seeds)).join(" and "),
                minutes(self.work().seconds),
                names[..names.len().min(NAMES_MAX)].join("; ")
                    + if names.len() > NAMES_MAX {
                        "; and others"
                    } else {
                        ""
                    }
            );
        }
        let Some((finding, _)) = &self.found else {
            let reason = self.judged().1;
            return match self.session.failed_before {
                0 => reason,
                // Of a suppressed case, only one run is stored.
                _ if !self.corpus.cases.is_empty() => {
                    format!("some runs failed before the hunt was resumed; otherwise {reason}")
                }
                failed => format!(
                    "{} failed before the hunt was resumed; otherwise {reason}",
                    counted(failed, "run")
                ),
            };
        };
        let (number, after) = (finding.number, minutes(finding.seconds));
        // A finding without a name is described by the reason, which is printed only once.
        let (name, reason) = match &finding.case {
            case if !case.followed.is_empty() => (case.name(), case.story.lines().next().unwrap_or_default()),
            _ => {
                let names = finding
                    .case
                    .signature
                    .crash()
                    .map_or_else(|| finding.outcome.findings(), |it| vec![it]);
                let is_unnamed = names == [finding.outcome.reason.as_str()];
                (
                    if is_unnamed {
                        "a violation".into()
                    } else {
                        names.join(", ")
                    },
                    finding.outcome.reason.as_str(),
                )
            }
        };
        let stored = self.case_of(finding).filter(|_| has_past);
        let status = String::from_iter(stored.map(|it| format!(" ({})", it.status())));
        format!("{name}{status}, in run {number}, after {after}: {reason}")
    }

    fn case_of(&self, finding: &Finding) -> Option<&Case> {
        (self.failing()).find(|it| it.signature == finding.case.signature && !it.is_simulated)
    }

    /// Each suppression, how often it has matched since the hunt was resumed, and the runs since it last did.
    pub(crate) fn matches(&self) -> impl Iterator<Item = (&'a Suppression, u64, u64)> {
        self.suppressions.iter().map(|suppression| {
            let all = || {
                self.corpus
                    .cases
                    .iter()
                    .flat_map(|it| it.followed.iter().chain([it]).map(move |own| (own, it.last)))
            };
            let cases = || all().filter(|it| suppression.matches(it.0));
            let last = cases().map(|it| it.1).max().unwrap_or(0);
            (
                suppression,
                cases().map(|it| it.0.recent).sum(),
                self.corpus.begun().saturating_sub(last),
            )
        })
    }

    /// The command that resumes the hunt.
    pub(crate) fn resume(&self) -> String {
        self.resume_in(self.directory)
    }

    /// The command that resumes the hunt, with this path to its directory.
    pub(crate) fn resume_in(&self, directory: &Path) -> String {
        let mut words = vec!["hunt".into(), "--resume".into(), directory.display().to_string()];
        words.extend((self.keeps_going || self.found.is_some()).then(|| "--keep-going".into()));
        command(&words)
    }

    /// The command that repeats the violation, or resumes the hunt.
    pub(crate) fn command(&self) -> String {
        let Some((finding, reproduction)) = &self.found else {
            return self.resume();
        };
        let new = self
            .failing()
            .find_map(|it| self.groups.command(it))
            .filter(|_| finding.is_sorted);
        match (&reproduction.small, new) {
            (Some((_, file)), _) => command(&["run".into(), "--plan".into(), file.display().to_string()]),
            (None, Some(command)) => command,
            (None, None) => finding.outcome.command.clone(),
        }
    }
}
