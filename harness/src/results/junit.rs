//! A result as JUnit XML, for CI systems.

use partita_checker::Verdict;
use partita_reports::junit_xml::{Suite, TestOutcome};
use partita_stored_run::RunFile;

use super::{Overview, PAGE};

/// One test case has the verdict, so the suite passes only if the exit code is 0. Each finding and each test is one more.
pub(super) fn junit(it: &Overview<'_>) -> String {
    // The file may be read from another directory.
    let directory = std::path::absolute(&it.directory).unwrap_or_else(|_| it.directory.clone());
    let (class, mut suite) = (format!("partita.{}", it.command), Suite::default());
    suite.property("verdict", &it.verdict.to_string());
    for (name, value) in &it.properties {
        suite.property(name, value);
    }
    suite.property("report", &directory.join(PAGE).display().to_string());
    let outcome =
        |verdict: Verdict, message, details| TestOutcome::of(verdict, verdict.to_string(), message, details);
    let findings = String::from_iter(it.findings.iter().map(|(_, it)| it.text()));
    let all = format!("{}\n{}{findings}", it.reason, it.details);
    suite.case(
        &class,
        "verdict",
        None,
        &outcome(it.verdict, it.reason.clone(), all),
    );
    for (target, listing) in &it.findings {
        for (_, case) in listing.groups() {
            let seen = format!("{}: {}", case.status(), case.seen());
            let consequences = [case.consequences(), listing.other_symptoms(case)].concat();
            let stories = [case]
                .into_iter()
                .chain(case.followed_in_run())
                .map(|it| it.story.clone());
            let outcome = match case.fails() {
                true => outcome(
                    Verdict::Invalid,
                    seen,
                    [consequences, stories.collect()].concat().join("\n"),
                ),
                false => TestOutcome::Skipped([vec![seen], consequences].concat().join("; ")),
            };
            // Among tests, the class tells the findings of one target from those of another.
            let class = if it.tests.is_empty() {
                class.clone()
            } else {
                format!("partita.{target}")
            };
            suite.case(&class, &super::listing::test_name(case), None, &outcome);
        }
    }
    for test in &it.tests {
        let outcome = test
            .result
            .map_or(TestOutcome::Skipped("not done".into()), |done| {
                let worst = done.worst_attempt();
                let mut details = format!("reproduce: {}\nrun: ", worst.map_or("", |it| &it.command));
                if let Some(run) = worst.and_then(|it| it.run.as_ref()) {
                    let report = RunFile::Report.of(&directory.join(run));
                    details += &format!("{}\nreport: {}", run.display(), report.display());
                }
                outcome(done.verdict, done.reason.clone(), details)
            });
        let seconds = test.result.map(|it| it.seconds);
        suite.case(&format!("partita.{}", test.target), test.name, seconds, &outcome);
    }
    suite.finish(&class, it.seconds, Some(it.started.trim_end_matches('Z')))
}
