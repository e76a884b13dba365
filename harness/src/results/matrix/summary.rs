//! Sums up the tests of a matrix run into one verdict.

use std::collections::{BTreeMap, BTreeSet};

use partita_checker::Verdict;
use serde::Serialize;

use super::MatrixDir;
use crate::os::files;
use crate::results::{Overview, RESULT, Row, outputs};
use crate::text::console::json_result;
use crate::text::units;
use crate::triage::unjudged_percent;

/// The result of a matrix run.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub(crate) struct MatrixSummary {
    /// The worst verdict of all tests.
    pub(crate) verdict: Verdict,
    /// The reason for the verdict, in one sentence.
    pub(crate) reason: String,
    /// The number of tests, without canaries.
    #[serde(rename = "cells")]
    pub(crate) tests: usize,
    /// The number of finished tests, by verdict.
    pub(crate) verdicts: BTreeMap<String, usize>,
    /// The number of canaries that were caught, and of all.
    pub(crate) canaries: (usize, usize),
    /// Tests without a result: not started in time, or interrupted.
    pub(crate) left_out: usize,
    /// Operations that ended ok, in processes.
    pub(crate) ok_operations: u64,
    /// Simulated seeds.
    pub(crate) seeds: u64,
    /// Faults that took effect.
    pub(crate) faults: BTreeMap<String, u64>,
    /// What was wrong with the shards, unless it is the reason.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(crate) warnings: Vec<String>,
}

impl MatrixSummary {
    /// The result of the finished tests.
    ///
    /// A matrix run fails if a test fails, if a canary was not caught, if nothing was done, or if there was no time for any test
    /// of some group. Missing only some seeds of a group is fine: that is what a time budget is for.
    pub(crate) fn of(dir: &MatrixDir) -> MatrixSummary {
        let tests = &dir.matrix.tests;
        let is_canary = |number: &usize| tests[*number].canary.is_some();
        let (canaries, done): (Vec<_>, Vec<_>) = dir.done.iter().partition(|(number, _)| is_canary(number));
        let canaries_all = tests.iter().filter(|test| test.canary.is_some()).count();
        let caught = canaries
            .iter()
            .filter(|(_, it)| it.verdict == Verdict::Valid)
            .count();
        let groups: BTreeSet<_> = tests.iter().map(|test| test.group.as_str()).collect();
        let met: BTreeSet<_> = dir
            .done
            .keys()
            .map(|&number| tests[number].group.as_str())
            .collect();
        let never: Vec<_> = groups.difference(&met).collect();

        let mut verdict = Verdict::Valid;
        let mut reason = None;
        let mut worse = |it: Verdict, why: String| {
            if it > verdict {
                verdict = it;
                reason = Some(why);
            }
        };
        // A blind harness finds nothing wrong with the other tests, so this comes first.
        let worst = done
            .iter()
            .rev()
            .max_by_key(|(_, it)| crate::verdict::rank(it.verdict));
        for (number, it) in canaries.iter().chain(worst) {
            worse(it.verdict, format!("{}: {}", tests[**number].name, it.reason));
        }
        let missing = dir.matrix.merged.missing();
        if let Some(missing) = &missing {
            worse(Verdict::NotExercised, missing.clone());
        }
        if done.is_empty() {
            worse(Verdict::NotExercised, "nothing was done".into());
        }
        if canaries_all == 0 {
            worse(
                Verdict::NotExercised,
                "there was no canary, so nothing shows that a bug would be found".into(),
            );
        }
        if let Some(first) = never.first() {
            let all = units::counted(never.len() as u64, "kind");
            worse(
                Verdict::NotExercised,
                format!("the time budget left no time for {all} of tests, such as {first}"),
            );
        }

        let unjudged = done.iter().filter_map(|(_, it)| it.worst_attempt());
        if unjudged.map(|it| unjudged_percent(&it.cases)).sum::<u64>() > 50 * done.len() as u64 {
            worse(
                Verdict::NotExercised,
                "what followed suppressed violations left most of the work unjudged".into(),
            );
        }

        let left_out = tests.len() - dir.done.len();
        if left_out > 0 && dir.matrix.time_budget_ms.is_none() {
            worse(
                Verdict::NotExercised,
                format!("interrupted: {}", units::counted(left_out as u64, "test")),
            );
        }

        let mut verdicts = BTreeMap::new();
        let mut faults = BTreeMap::new();
        let mut ok_operations = 0;
        let mut seeds = 0;
        for (_, it) in &done {
            *verdicts.entry(it.verdict.to_string()).or_default() += 1;
            for attempt in &it.attempts {
                ok_operations += attempt.operations.values().map(|count| count.ok).sum::<u64>();
                seeds += attempt.seeds;
                for (name, count) in &attempt.faults {
                    *faults.entry(name.clone()).or_default() += count.took;
                }
            }
        }
        let all = tests.len() - canaries_all;
        let reason = reason.unwrap_or_else(|| {
            let known = done
                .iter()
                .filter(|(_, it)| it.attempts.iter().any(|it| !it.cases.is_empty()));
            let (passed, known) = match known.count() {
                0 => (done.len(), String::new()),
                known => (
                    done.len() - known,
                    format!(", {known} had only suppressed violations"),
                ),
            };
            let excused = dir.groups().into_values().filter_map(|it| it.excused());
            let excused = String::from_iter(excused.map(|it| format!("; excused: {it}")));
            format!(
                "{passed} of {all} tests passed{known}, and {caught} of {canaries_all} canaries were caught{excused}"
            )
        });
        let missing = missing.filter(|missing| *missing != reason);
        MatrixSummary {
            warnings: missing
                .into_iter()
                .chain(dir.matrix.merged.version_warnings())
                .collect(),
            verdict,
            reason,
            tests: all,
            verdicts,
            canaries: (caught, canaries_all),
            left_out,
            ok_operations,
            seeds,
            faults,
        }
    }

    /// How many tests ended with each verdict: `3 valid`.
    pub(crate) fn counts(&self) -> Vec<String> {
        let counts = self.verdicts.iter();
        counts
            .map(|(verdict, count)| format!("{count} {verdict}"))
            .collect()
    }

    /// The work done, in one line.
    pub(crate) fn work(&self) -> String {
        let mut parts = self.counts();
        parts.push(format!(
            "{} of {} canaries caught",
            self.canaries.0, self.canaries.1
        ));
        if self.left_out > 0 {
            parts.push(format!("{} not done", self.left_out));
        }
        parts.push(units::counted(self.ok_operations, "ok operation"));
        if self.seeds > 0 {
            parts.push(units::counted(self.seeds, "simulated seed"));
        }
        let faults: u64 = self.faults.values().sum();
        parts.push(format!("{} took effect", units::counted(faults, "fault")));
        parts.join(", ")
    }

    pub(crate) fn overview<'a>(&self, dir: &'a MatrixDir) -> Overview<'a> {
        let matrix = &dir.matrix;
        let tests = Vec::from_iter(matrix.tests.iter().enumerate().map(|(number, test)| Row {
            name: &test.name,
            target: &test.target,
            is_canary: test.canary.is_some(),
            result: dir.done.get(&number),
        }));
        let lines = tests.iter().map(|test| match test.result {
            Some(done) => {
                let rate = done.rate().map_or(String::new(), |it| format!(", {it} ok/s"));
                format!("{}: {}{rate}, {:.0} s\n", test.name, done.verdict, done.seconds)
            }
            None => format!("{}: not done\n", test.name),
        });
        let part = String::from_iter(matrix.shard.iter().map(|it| format!(", part {it}")));
        Overview {
            command: "matrix",
            directory: dir.directory.clone(),
            verdict: self.verdict,
            reason: self.reason.clone(),
            started: &matrix.started,
            seconds: dir.done.values().map(|it| it.seconds).sum(),
            subject: format!(
                "{}, started {}, seed {}{part}, {} at a time, Partita {}",
                matrix.file, matrix.started, matrix.seed, matrix.jobs, matrix.version
            ),
            work: self.work(),
            warnings: self.warnings.iter().cloned().chain(dir.blind_spots()).collect(),
            findings: dir.groups().into_iter().collect(),
            charts: vec![(
                "Faults that took effect".into(),
                self.faults.clone().into_iter().collect(),
            )],
            details: lines.collect(),
            tests,
            properties: vec![
                ("seed", matrix.seed.to_string()),
                ("shard", matrix.shard.clone().unwrap_or_default()),
                ("matrix", matrix.file.clone()),
            ],
            ..Overview::default()
        }
    }

    /// Writes the result of a matrix run that is over into its directory.
    pub(crate) fn write(&self, dir: &MatrixDir) -> anyhow::Result<()> {
        self.overview(dir).write()?;
        outputs::check_result(&dir.directory)?;
        files::write(&dir.directory, RESULT, &format!("{:#}", json(dir, self)))
    }
}

/// The object that `--json` prints; also `result.json`.
pub(crate) fn json(dir: &MatrixDir, summary: &MatrixSummary) -> serde_json::Value {
    let tests = dir.matrix.tests.iter().enumerate();
    let tests: Vec<_> = tests
        .map(|(number, test)| {
            let done = dir.done.get(&number);
            serde_json::json!({
                "name": test.name,
                "group": test.group,
                "canary": test.canary.as_ref().map(|canary| &canary.defect),
                "verdict": done.map(|done| done.verdict),
                "reason": done.map(|done| &done.reason),
                "seconds": done.map(|done| done.seconds),
                "attempts": done.map(|done| &done.attempts),
            })
        })
        .collect();
    let members = serde_json::json!({
        "reason": summary.reason,
        "seed": dir.matrix.seed,
        "started": dir.matrix.started,
        "directory": dir.directory.display().to_string(),
        "tally": summary,
        "cells": tests,
        "groups": BTreeMap::from_iter(dir.groups().iter().map(|(target, it)| (*target, it.json()))),
    });
    json_result(summary.verdict, members)
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;
    use crate::results::matrix::tests::matrix;
    use crate::results::test::tests::{attempt, test};
    use crate::text::html::tests::unstyled;

    /// A matrix run with a canary and three tests: one passed, one (with `<b>` in its name) failed, and one did not start.
    pub(crate) fn sample_matrix_run(home: &std::path::Path) -> MatrixDir {
        let tests = vec![
            test("canary raft stale-reads", Some("stale-reads")),
            test("raft register kill seed 7", None),
            test("raft set <b>|all seed 7", None),
            test("raft register kill seed 8", None),
        ];
        let mut dir = MatrixDir::create(&home.join("night"), matrix(tests.clone())).unwrap();
        let results = [
            vec![attempt(Verdict::Invalid, "stale read")],
            vec![attempt(Verdict::Valid, "")],
            vec![
                attempt(Verdict::Invalid, "lost <write>"),
                attempt(Verdict::Valid, ""),
            ],
        ];
        for (number, attempts) in results.into_iter().enumerate() {
            dir.keep(number, tests[number].judge(attempts, 20.0)).unwrap();
        }
        dir
    }

    #[test]
    fn a_matrix_run_is_as_good_as_its_worst_test() {
        let home = tempfile::tempdir().unwrap();
        let summary = MatrixSummary::of(&sample_matrix_run(home.path()));
        assert_eq!(summary.verdict, Verdict::Invalid);
        assert_eq!(
            summary.reason,
            "raft set <b>|all seed 7: 1 of 2 attempts: because lost <write>"
        );
        assert_eq!(
            (summary.tests, summary.canaries, summary.left_out),
            (3, (1, 1), 1)
        );
        assert_eq!(
            summary.work(),
            "1 invalid, 1 valid, 1 of 1 canaries caught, 1 not done, 0 ok operations, 0 faults took effect"
        );
    }

    #[test]
    fn a_matrix_run_as_a_page_in_markdown_and_in_junit() {
        let home = tempfile::tempdir().unwrap();
        let dir = sample_matrix_run(home.path());
        MatrixSummary::of(&dir).write(&dir).unwrap();
        for name in ["index.html", "summary.md", "junit.xml"] {
            let text = unstyled(&files::read(&dir.directory.join(name)).unwrap());
            insta::assert_snapshot!(name, text.replace(&home.path().display().to_string(), "/home"));
        }
    }

    #[test]
    fn a_canary_that_passes_outranks_everything() {
        let home = tempfile::tempdir().unwrap();
        let mut dir = sample_matrix_run(home.path());
        let blind = dir.matrix.tests[0].judge(vec![attempt(Verdict::Valid, "")], 1.0);
        dir.keep(0, blind).unwrap();
        let summary = MatrixSummary::of(&dir);
        assert_eq!(summary.verdict, Verdict::HarnessFailure);
        assert!(
            summary.reason.contains("the harness is blind"),
            "{}",
            summary.reason
        );
    }

    #[test]
    fn an_empty_matrix_run_or_group_does_not_pass() {
        let home = tempfile::tempdir().unwrap();
        let mut dir = sample_matrix_run(home.path());
        let passed = dir.matrix.tests[2].judge(vec![attempt(Verdict::Valid, "")], 1.0);
        dir.keep(2, passed).unwrap();
        assert_eq!(
            MatrixSummary::of(&dir).verdict,
            Verdict::Valid,
            "seeds may be left out"
        );
        dir.matrix.time_budget_ms = None;
        let summary = MatrixSummary::of(&dir);
        assert_eq!(summary.verdict, Verdict::NotExercised);
        assert_eq!(summary.reason, "interrupted: 1 test");
        dir.matrix.time_budget_ms = Some(60_000);
        dir.done.remove(&2);
        let summary = MatrixSummary::of(&dir);
        assert_eq!(summary.verdict, Verdict::NotExercised);
        assert!(summary.reason.contains("1 kind of tests"), "{}", summary.reason);
        dir.done.retain(|number, _| *number == 0);
        assert_eq!(MatrixSummary::of(&dir).reason, "nothing was done");
        dir.matrix.tests.remove(0);
        dir.done.clear();
        assert_eq!(MatrixSummary::of(&dir).verdict, Verdict::NotExercised);
    }
}
