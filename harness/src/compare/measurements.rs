//! Measures one side of a comparison: its verdicts, throughput, latency and availability.

use std::collections::BTreeMap;
use std::path::Path;

use anyhow::{Context, bail};
use partita_checker::Verdict;
use partita_history::History;
use partita_stored_run::{RunFile, Summary};
use serde::Deserialize;

use crate::os::files;
use crate::results::matrix::MatrixDir;
use crate::run::subprocess;
use crate::statistics::latency;

const THROUGHPUT: &str = "ok operations per second";
const MEDIAN: &str = "median latency, ms";
const TAIL: &str = "99th percentile of latency, ms";
const GAP: &str = "longest time without a successful operation, ms";
const WRITE_GAP: &str = "longest time without a successful write, ms";
const LEADERLESS: &str = "longest time without a leader, ms";
const CHANGES: &str = "leader changes";

/// One side.
#[derive(Clone, Debug, Default)]
pub(crate) struct Side {
    pub(crate) name: String,
    /// How often each verdict was given.
    pub(crate) verdicts: BTreeMap<String, u64>,
    /// Trials that ended valid or invalid, and those that ended invalid.
    pub(crate) trials: u64,
    pub(crate) found: u64,
    /// The measures by name, and each by the key that pairs it with the other side.
    pub(crate) measures: BTreeMap<&'static str, BTreeMap<String, f64>>,
}

impl Side {
    /// A side without results.
    pub(crate) fn new(name: &str) -> Side {
        Side {
            name: name.to_owned(),
            ..Side::default()
        }
    }

    pub(crate) fn judged(&mut self, verdict: Verdict) {
        *self.verdicts.entry(verdict.to_string()).or_default() += 1;
        // Other verdicts don't say whether there is a violation.
        self.trials += u64::from([Verdict::Valid, Verdict::Invalid].contains(&verdict));
        self.found += u64::from(verdict == Verdict::Invalid);
    }

    fn measured(&mut self, name: &'static str, key: &str, value: f64) {
        self.measures
            .entry(name)
            .or_default()
            .insert(key.to_owned(), value);
    }

    /// Adds a run that has just ended. `key` is its seed.
    pub(crate) fn add_run(&mut self, key: &str, outcome: &subprocess::FinishedRun) -> anyhow::Result<()> {
        self.judged(outcome.verdict);
        // It may have broken before it had a history.
        if outcome.verdict == Verdict::HarnessFailure {
            return Ok(());
        }
        self.measure(key, &outcome.run_dir, outcome.rate.ok)
    }

    /// Adds the measures of a run, without its recovery and final reads.
    fn measure(&mut self, key: &str, directory: &Path, ok_per_second: f64) -> anyhow::Result<()> {
        let run = partita_stored_run::load(directory)?;
        if run.history.is_empty() {
            bail!("`{}` has no operations to measure", directory.display());
        }
        let end = load_end(
            &run.history,
            Load::read(directory)?.time_limit_ms.saturating_mul(1_000_000),
        );
        self.measured(THROUGHPUT, key, ok_per_second);
        if let Some((median, tail)) = latency(&run.history, end) {
            self.measured(MEDIAN, key, median);
            self.measured(TAIL, key, tail);
        }
        let ms = |ns: u64| ns as f64 / 1e6;
        let served = partita_reports::availability(&run, end);
        self.measured(GAP, key, ms(served.longest_without_success_ns));
        if let Some(longest) = served.longest_without_write_ns {
            self.measured(WRITE_GAP, key, ms(longest));
        }
        if let Some(led) = served.leadership {
            self.measured(LEADERLESS, key, ms(led.longest_without_ns));
            self.measured(CHANGES, key, led.changes as f64);
        }
        Ok(())
    }

    /// A recorded run, which gives a single pair: its seconds are not independent of each other.
    pub(crate) fn of_run(directory: &Path) -> anyhow::Result<Side> {
        let summary: Summary = partita_stored_run::verdict(directory)?;
        let mut side = Side::new(&directory.display().to_string());
        side.judged(summary.verdict);
        side.measure("the run", directory, summary.rate.ok)?;
        Ok(side)
    }

    /// A matrix run, which gives a pair for every kind of test, whatever its seeds.
    pub(crate) fn of_matrix_run(directory: &Path) -> anyhow::Result<Side> {
        let dir = MatrixDir::read(directory)?;
        let mut side = Side::new(&directory.display().to_string());
        for (_, done) in dir.results().filter(|(test, _)| test.canary.is_none()) {
            side.judged(done.verdict);
        }
        for (group, rates) in dir.throughput(|test| &test.group) {
            let mean = rates.iter().sum::<f64>() / rates.len() as f64;
            side.measured(THROUGHPUT, group, mean);
        }
        Ok(side)
    }
}

/// The part of a plan that is needed here. The plan may be of another build, with members unknown to this one.
#[derive(Deserialize)]
struct Load {
    time_limit_ms: u64,
}

impl Load {
    fn read(directory: &Path) -> anyhow::Result<Load> {
        let path = RunFile::Plan.of(directory);
        toml::from_str(&files::read(&path)?).with_context(|| format!("`{}`", path.display()))
    }
}

/// When the load ended: at its time limit, or with the last event where a violation ended the run.
fn load_end(history: &History, time_limit: u64) -> u64 {
    let last = history.operations().map(|operation| {
        let completed = operation.completed.map_or(0, |completed| completed.time);
        completed.max(operation.invoked.time)
    });
    time_limit.min(last.max().unwrap_or(time_limit))
}

#[cfg(test)]
mod tests {
    use partita_history::Call;

    use super::*;
    use crate::statistics::latencies;

    /// Writes that are invoked at one time, in milliseconds, and end ok at another.
    fn history(writes: &[(u64, u64)]) -> History {
        let write = |&(invoked, completed): &(u64, u64)| {
            Call::new(0, invoked * 1_000_000..completed * 1_000_000, "write", ())
        };
        History::from_calls(writes.iter().map(write)).unwrap()
    }

    #[test]
    fn only_the_load_is_measured() {
        let ms = 1_000_000;
        // The last was a read after the recovery.
        let whole = history(&[(0, 100), (200, 300), (9_000, 9_100)]);
        let end = load_end(&whole, 5_000 * ms);
        assert_eq!((end, latencies(&whole, end)), (5_000 * ms, vec![100.0, 100.0]));
        assert_eq!(load_end(&history(&[(0, 100)]), 5_000 * ms), 100 * ms);
    }

    /// A leader is killed at 7.48 s, and the next leads from 8.04 s on; writes wait for it.
    #[test]
    fn a_run_is_measured_as_it_was_made() {
        let home = tempfile::tempdir().unwrap();
        let file = |name: &str, text: String| std::fs::write(home.path().join(name), text).unwrap();
        file("plan.toml", "time_limit_ms = 10000\n".into());
        let check = partita_checker::Analysis {
            model: "register".into(),
            ..Default::default()
        };
        let summary = Summary {
            nodes: ["n1", "n2", "n3"].map(str::to_owned).into(),
            checks: vec![check],
            facts: [("time zero", "2026-01-01T00:00:00Z")].into_iter().collect(),
            ..Summary::default()
        };
        file("verdict.json", serde_json::to_string(&summary).unwrap());
        let mut lines = Vec::new();
        for process in 0..1_000_u64 {
            let begun = process * 10;
            let waits = (7_480..8_040).contains(&begun);
            let ended = if waits { 8_045 } else { begun + 5 };
            for (kind, ms) in [("invoke", begun), ("ok", ended)] {
                let line = serde_json::json!({"time": ms * 1_000_000, "process": process, "type": kind, "f": "write", "value": 1});
                lines.push((ms, line.to_string()));
            }
        }
        lines.sort();
        let killed = serde_json::json!({"time": 7_600_000_000_u64, "process": "nemesis", "type": "fault", "f": "kill",
            "value": {"id": 0, "phase": "injected", "outcome": "took", "what": "the leader", "started": 7_480_000_000_u64,
                "nodes": ["n1"], "evidence": ""}});
        lines.push((0, killed.to_string()));
        file(
            "history.jsonl",
            lines.iter().map(|(_, line)| format!("{line}\n")).collect(),
        );
        let asked = (0..50_u64).flat_map(|tick| [(tick, "n1"), (tick, "n2"), (tick, "n3")]);
        let metrics = asked.map(|(tick, node)| {
            let ms = tick * 200;
            let (leader, term) = if ms < 8_040 { ("n1", 1) } else { ("n2", 2) };
            let role = if node == leader { "leader" } else { "follower" };
            let up = node != "n1" || ms < 7_480;
            serde_json::json!({"time": ms * 1_000_000, "node": node, "up": up, "role": up.then_some(role), "term": up.then_some(term)})
        });
        file("metrics.jsonl", metrics.map(|line| format!("{line}\n")).collect());
        std::fs::create_dir_all(home.path().join("nodes/n2")).unwrap();
        let log = "2026-01-01T00:00:08.04Z  INFO now role=\"leader\" term=2 leader=n2\n";
        file("nodes/n2/node.log", log.into());

        let side = Side::of_run(home.path()).unwrap();
        let of = |name: &str| side.measures[name]["the run"];
        assert_eq!([of(LEADERLESS), of(CHANGES)], [560.0, 1.0]);
        assert_eq!([of(GAP), of(WRITE_GAP)], [565.0, 565.0]);
    }

    #[test]
    fn a_broken_run_is_no_trial_and_needs_no_history() {
        let mut side = Side::new("a");
        let mut broken = subprocess::FinishedRun::default();
        broken.summary.verdict = Verdict::HarnessFailure;
        side.add_run("seed 1", &broken).unwrap();
        side.judged(Verdict::HarnessFailure);
        for verdict in [
            Verdict::Unknown,
            Verdict::NotExercised,
            Verdict::Valid,
            Verdict::Invalid,
        ] {
            side.judged(verdict);
        }
        assert_eq!((side.trials, side.found), (2, 1));
        assert_eq!(side.verdicts["harness failure"], 2);
    }
}
