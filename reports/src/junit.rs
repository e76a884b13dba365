//! The verdict of a run as JUnit XML, for CI systems.

use partita_checker::{Analysis, Anomaly, Verdict};
use partita_stored_run::{Run, RunFile};

use crate::display;
use crate::headline::{self, Headline};
use crate::junit_xml::{Suite, TestOutcome};
use crate::report::Report;
use crate::run_words::RunWords;

/// `junit.xml`: one test case for each check, and one named `exercised` that says whether enough was tested.
///
/// A violation and a run that did too little are failures. An unknown verdict and a harness failure are errors. So the
/// suite passes only if the exit code is 0. The path of the HTML report is a property, and is repeated in the text of
/// each failure, which is what most CI systems show. Control characters are written as `\u{..}`: XML can't hold them.
pub fn junit(run: &Run) -> String {
    Report::of(run).junit()
}

impl Report<'_> {
    /// As [`junit`](fn@junit).
    pub fn junit(&self) -> String {
        render(self)
    }
}

fn render(run: &Report<'_>) -> String {
    let summary = &run.summary;
    let class = ["partita", &summary.target, &summary.workload].join(".");
    let class = class.trim_end_matches('.');
    // The file may be read from another directory.
    let report = RunFile::Report.of(&run.directory);
    let report = std::path::absolute(&report).unwrap_or(report);
    let report = report.display().to_string();
    let mut suite = Suite::default();
    suite.property("run", &summary.run);
    suite.property("verdict", &run.verdict().to_string());
    suite.property("seed", &summary.seed.to_string());
    suite.property("command", &summary.command);
    suite.property("report", &report);
    let outcome = |verdict, message, details: String| {
        let gap = if details.is_empty() { "" } else { "\n\n" };
        let kind = display::verdict_id(verdict).to_owned();
        TestOutcome::of(verdict, kind, message, format!("{details}{gap}Report: {report}"))
    };
    let headline = Headline::of(run).whole();
    for check in summary.promises().into_iter().filter_map(|it| it.analysis) {
        let message = match check.reason == summary.reason {
            true => headline.clone(),
            false => run.sentence(&check.reason),
        };
        let outcome = outcome(check.verdict, message, stories(check));
        suite.case(class, &display::check(check), None, &outcome);
    }
    // This case also carries a bad verdict that no check explains, so that it is never lost.
    let is_explained = summary.checks.iter().any(|check| check.verdict != Verdict::Valid);
    let exercised = match run.verdict() {
        verdict if verdict == Verdict::NotExercised || (verdict != Verdict::Valid && !is_explained) => {
            outcome(verdict, headline, summary.not_exercised.join("\n"))
        }
        _ => {
            let weakness = summary.weakness().map(|why| format!("weakly tested: {why}"));
            let notes = Vec::from_iter(weakness.into_iter().chain(summary.caveat()));
            TestOutcome::Passed((!notes.is_empty()).then(|| notes.join("\n")))
        }
    };
    suite.case(class, "exercised", None, &exercised);
    suite.finish(class, summary.duration_ms as f64 / 1e3, None)
}

fn stories(check: &Analysis) -> String {
    let story =
        |anomaly: &Anomaly| format!("{}: {}", headline::title(anomaly), display::story(&anomaly.story));
    check
        .distinct_anomalies()
        .map(story)
        .collect::<Vec<_>>()
        .join("\n\n")
}
