//! A run together with the findings of its checks.

use std::borrow::Cow;
use std::ops::Deref;
use std::sync::OnceLock;

use partita_checker::findings::{Findings, SqlTestCase};
use partita_checker::{Analysis, Anomaly, Verdict};
use partita_stored_run::cause::CauseFiles;
use partita_stored_run::timeline::Timeline;
use partita_stored_run::{LoadError, Run, RunFile, Summary};

use crate::display;
use crate::run_words::RunWords;

/// How many figures of a check are shown.
const FIGURES_MAX: usize = 20;

/// A run and the findings of its checks: all that the formats render. Functions such as [`html`](fn@crate::html) make one with
/// [`Report::of`].
#[derive(Debug)]
pub struct Report<'a> {
    run: &'a Run,
    findings: Cow<'a, [Findings]>,
    /// Why the stored findings could not be used.
    problem: Option<LoadError>,
    pub(crate) cause_files: CauseFiles,
    timeline: OnceLock<Timeline>,
}

impl Deref for Report<'_> {
    type Target = Run;

    fn deref(&self) -> &Run {
        self.run
    }
}

impl<'a> Report<'a> {
    /// With findings that are at hand, as from `partita_checker::Check::run`.
    pub fn new(run: &'a Run, findings: &'a [Findings]) -> Report<'a> {
        Report {
            run,
            findings: findings.into(),
            cause_files: CauseFiles::of(run),
            timeline: OnceLock::new(),
            problem: None,
        }
    }

    /// With the findings in the run's directory. For a run without them, the checker makes them again, with the options that
    /// runs have. For a history that was checked with others, use [`Report::new`].
    pub fn of(run: &'a Run) -> Report<'a> {
        let (findings, problem) = run.findings();
        Report {
            run,
            findings: findings.into(),
            cause_files: CauseFiles::of(run),
            timeline: OnceLock::new(),
            problem,
        }
    }

    pub(crate) fn timeline(&self) -> &Timeline {
        self.timeline.get_or_init(|| Timeline::of_run(self.run))
    }

    /// Tells the roles of the nodes that are involved in an anomaly, and the faults that hit them. None if nothing is known.
    #[doc(hidden)]
    pub fn state_of_nodes(&self, anomaly: &Anomaly) -> Option<String> {
        let sentences = crate::anomaly_context::evidence(self, self.timeline(), anomaly).sentences;
        (!sentences.is_empty()).then(|| sentences.join(" "))
    }

    /// The findings of one of the run's checks. Those that came with another verdict are not its own.
    #[doc(hidden)]
    pub fn findings(&self, check: &Analysis) -> Option<&Findings> {
        self.findings
            .iter()
            .find(|it| it.model == check.model && it.verdict == check.verdict)
    }

    #[doc(hidden)]
    pub fn all_findings(&self) -> impl Iterator<Item = &Findings> {
        self.run
            .summary
            .checks
            .iter()
            .filter_map(|check| self.findings(check))
    }

    pub(crate) fn sql_test_case(&self, check: &Analysis, anomaly: &Anomaly) -> Option<&SqlTestCase> {
        self.findings(check)?
            .lives
            .iter()
            .find(|it| it.operation == anomaly.culprit)
    }

    /// The figures of all checks, as text.
    pub(crate) fn check_figures(&self) -> impl Iterator<Item = (String, String)> {
        let figures = self
            .all_findings()
            .flat_map(|it| it.figures.iter().take(FIGURES_MAX));
        figures.map(|(name, value)| (display::value(&name.as_str().into()), display::value(value)))
    }

    fn missed_defect(&self) -> Option<String> {
        let Summary {
            target,
            defect,
            verdict,
            ..
        } = &self.run.summary;
        let defect = defect
            .as_ref()
            .filter(|_| [Verdict::Valid, Verdict::NotExercised].contains(verdict))?;
        Some(format!(
            "The deliberate bug {defect} did not show in this run. `partita hunt {target} --defect {defect}` searches for it, and \
             `partita list defects` names the faults that it needs."
        ))
    }

    /// What stands beside the verdict: the gaps of a pass, and the notes on the run's files.
    pub(crate) fn all_notes(&self) -> Vec<String> {
        self.notes_with(self.run.summary.caveat())
    }

    pub(crate) fn notes_with(&self, gaps: Option<String>) -> Vec<String> {
        let problem = self.problem.iter().map(|error| {
            format!(
                "The stored findings are left out, and those of built-in checks were made again: {error}."
            )
        });
        let unread = self.timeline().problem.iter();
        let unread = unread.map(|why| {
            format!(
                "Roles are from the metrics and logs, since {} can't be read: {why}.",
                RunFile::Nodes.name()
            )
        });
        (self.run.summary.facts.warnings())
            .map(|it| self.run.sentence(it.1))
            .chain(self.missed_defect())
            .chain(gaps)
            .chain(crate::operators_steps::note(&self.run.history))
            .chain(self.run.notes.iter().cloned())
            .chain(problem)
            .chain(unread)
            .chain(self.cause_files.notes.iter().cloned())
            .collect()
    }
}
