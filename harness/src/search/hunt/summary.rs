//! The verdict of a hunt, and its reason.

use std::collections::BTreeMap;
use std::path::Path;

use partita_checker::Verdict;

use super::Hunt;
use super::estimate_unseen_coverage::Estimate;
use super::offered::Unused;
use super::reproduce::Reproduction;
use super::run_episodes::Finding;
use super::saved_state::{Corpus, GapCount};
use crate::os::own_executable::command;
use crate::text::units::counted;

/// A hunt that is over.
pub(crate) struct HuntSummary<'a> {
    pub(crate) corpus: &'a Corpus,
    pub(crate) directory: &'a Path,
    /// Faults that were possible, and never took effect.
    pub(crate) never_took: Vec<&'a str>,
    pub(crate) unused: Unused,
    /// What was not checked, by subject.
    pub(crate) gaps: BTreeMap<String, GapCount>,
    /// How many episodes can't be judged.
    pub(crate) undecided: u64,
    /// How many episodes had failed before the hunt was resumed.
    pub(crate) failed_before: u64,
    /// Whether a leader was to be expected.
    pub(crate) has_leader: bool,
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
    pub(crate) fn new(hunt: &'a Hunt, found: Option<(Finding, Reproduction)>, is_interrupted: bool) -> Self {
        let episodes = hunt.dir.corpus.episodes;
        let mut gaps = hunt.dir.corpus.gaps.clone();
        let of_all = hunt.gaps().into_iter();
        gaps.extend(of_all.map(|(subject, what)| (subject, GapCount { episodes, what })));
        HuntSummary {
            gaps,
            corpus: &hunt.dir.corpus,
            directory: &hunt.dir.path,
            never_took: hunt.never_took(),
            unused: hunt.unused(),
            undecided: hunt.undecided,
            failed_before: hunt.failed_before,
            has_leader: hunt.plan.target.facts().has_leader,
            found,
            is_interrupted,
        }
    }

    pub(crate) fn verdict(&self) -> Verdict {
        let corpus = self.corpus;
        if self.found.is_some() {
            Verdict::Invalid
        } else if self.undecided > 0 {
            Verdict::Unknown
        } else if self.is_interrupted
            || corpus.episodes == 0
            || corpus.broken > corpus.episodes
            || self.has_tested_little()
            || !self.took_any()
        {
            Verdict::NotExercised
        } else {
            Verdict::Valid
        }
    }

    /// It knows only what was tried, so it may not say that nothing is left while a fault or a crash point is untried.
    pub(crate) fn estimate(&self) -> Option<Estimate> {
        let has_tried_all = self.never_took.is_empty()
            && self.corpus.crash_point_coverage().is_complete()
            && self.corpus.error_point_coverage().is_complete();
        Estimate::of(self.corpus).filter(|it| has_tried_all || it.next >= 0.01 && it.hour >= 0.5)
    }

    fn has_tested_little(&self) -> bool {
        2 * (self.corpus.starved + self.corpus.unchecked) > self.corpus.episodes
    }

    fn took_any(&self) -> bool {
        let corpus = self.corpus;
        corpus.faults.is_empty() || corpus.faults.values().any(|tally| tally.took > 0)
    }

    /// The reason for the verdict, in one sentence.
    pub(crate) fn reason(&self) -> String {
        let corpus = self.corpus;
        if let Some((finding, _)) = &self.found {
            let mut names = finding.outcome.findings();
            // A finding without a name is described by the reason, which is printed only once.
            if names == [finding.outcome.reason.as_str()] {
                names = vec!["a violation".into()];
            }
            return format!(
                "{}, in episode {}, after {}: {}",
                names.join(", "),
                finding.episode,
                minutes(finding.seconds),
                finding.outcome.reason
            );
        }
        let earlier = match self.failed_before {
            0 => String::new(),
            failed => format!(
                "{} failed before the hunt was resumed; otherwise ",
                counted(failed, "episode")
            ),
        };
        let broken = match corpus.broken {
            0 => String::new(),
            broken => format!("; {broken} more broke"),
        };
        let nothing = format!(
            "{earlier}nothing was violated in {} ({}{broken})",
            counted(corpus.episodes, "episode"),
            minutes(corpus.seconds)
        );
        match self.verdict() {
            Verdict::Unknown => format!("{nothing}, but {} of them can't be judged", self.undecided),
            Verdict::NotExercised if self.is_interrupted => {
                format!("{nothing}, and then the hunt was interrupted")
            }
            Verdict::NotExercised if corpus.broken > corpus.episodes => {
                format!("{nothing}, but most episodes broke")
            }
            Verdict::NotExercised if self.has_tested_little() && corpus.unchecked > 0 => {
                let starved = match corpus.starved {
                    0 => String::new(),
                    starved => format!(", and too few operations succeeded in {starved} more"),
                };
                format!(
                    "{nothing}, but a check could not be made in {} of them{starved}",
                    corpus.unchecked
                )
            }
            Verdict::NotExercised if self.has_tested_little() && self.took_any() => {
                match corpus.starved == corpus.episodes {
                    true => format!("{nothing}, but too few operations succeeded in each"),
                    false => format!(
                        "{nothing}, but too few operations succeeded in {} of them",
                        corpus.starved
                    ),
                }
            }
            Verdict::NotExercised if corpus.episodes > 0 => format!("{nothing}, but no fault took effect"),
            _ => nothing,
        }
    }

    /// The command that repeats the violation, or resumes the hunt.
    pub(crate) fn command(&self) -> String {
        let (verb, option, path) = match &self.found {
            Some((finding, reproduction)) => match &reproduction.small {
                Some((_, file)) => ("run", "--plan", file.as_path()),
                None => return finding.outcome.command.clone(),
            },
            None => ("hunt", "--resume", self.directory),
        };
        command(&[verb.into(), option.into(), path.display().to_string()])
    }
}
