//! A matrix run as JUnit XML, for CI systems: one test case per test.

use partita_checker::Verdict;
use partita_reports::junit_xml::{Outcome, Suite};
use partita_stored_run::RunFile;

use super::directory::MatrixDir;
use super::summary::MatrixSummary;

/// `junit.xml`. A canary that was not caught is an error, and a test that did not run is skipped. One more test case,
/// `night`, has the verdict of the matrix run, so that a matrix run in which nothing ran fails too.
pub(super) fn junit(dir: &MatrixDir, summary: &MatrixSummary) -> String {
    let matrix = &dir.matrix;
    // The file may be read from another directory.
    let directory = std::path::absolute(&dir.directory).unwrap_or_else(|_| dir.directory.clone());
    let mut suite = Suite::default();
    suite.property("verdict", &summary.verdict.to_string());
    suite.property("seed", &matrix.seed.to_string());
    suite.property("shard", matrix.shard.as_deref().unwrap_or_default());
    suite.property("matrix", &matrix.file);
    suite.property("report", &directory.join("index.html").display().to_string());
    for (number, test) in matrix.tests.iter().enumerate() {
        let done = dir.done.get(&number);
        let outcome = done.map_or(Outcome::Skipped("not done".into()), |done| {
            let worst = done.worst_attempt();
            let mut details = format!("reproduce: {}\nrun: ", worst.map_or("", |it| &it.command));
            if let Some(run) = worst.and_then(|it| it.run.as_ref()) {
                let report = directory.join(run).join(RunFile::Report.name());
                details += &format!("{}\nreport: {}", run.display(), report.display());
            }
            Outcome::of(
                done.verdict,
                done.verdict.to_string(),
                done.reason.clone(),
                details,
            )
        });
        let class = format!("partita.{}", test.target);
        suite.case(&class, &test.name, done.map(|it| it.seconds), &outcome);
    }
    let outcome = match summary.verdict {
        Verdict::Valid => Outcome::Passed(None),
        verdict => Outcome::Failure(verdict.to_string(), summary.reason.clone(), String::new()),
    };
    suite.case("partita.matrix", "night", None, &outcome);
    let seconds = dir.done.values().map(|it| it.seconds).sum();
    suite.finish(
        "partita.matrix",
        seconds,
        Some(matrix.started.trim_end_matches('Z')),
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::matrix_run::summary::tests::sample_matrix_run;

    #[test]
    fn a_matrix_run_in_junit() {
        let home = tempfile::tempdir().unwrap();
        let dir = sample_matrix_run(home.path());
        let output = junit(&dir, &MatrixSummary::of(&dir));
        insta::assert_snapshot!(output.replace(&home.path().display().to_string(), "/home"));
    }
}
