//! The result of shrinking a run.

use std::path::{Path, PathBuf};

use partita_checker::Verdict;

use super::Tally;
use crate::os::own_executable::command;
use crate::plan::Plan;
use crate::statistics::wilson;
use crate::text::console::json_result;

/// The smallest plan found.
pub(crate) struct Shrunk {
    pub(crate) plan: Plan,
    /// The variables without whose values it passed.
    pub(crate) needed: Vec<String>,
    /// What went wrong in its run.
    pub(crate) story: String,
    /// If the original had no violation of that name: the name, and that of the original's.
    pub(crate) renamed: Option<(String, String)>,
    /// The report of that run.
    pub(crate) report: Option<PathBuf>,
    /// If the original had clients on an ordered map: the runs of test cases in their place.
    pub(crate) as_test_case: Option<Tally>,
    /// How often it failed the same way again. It is 0 only if `runs` is.
    pub(crate) hits: u64,
    /// The number of its runs after that in which it was found.
    pub(crate) runs: u64,
}

impl Shrunk {
    /// The probability that a run fails the same way: a 95 % confidence interval.
    pub(crate) fn interval(&self) -> (f64, f64) {
        wilson(self.hits, self.runs)
    }

    /// For a program.
    pub(crate) fn json(&self, before: &Plan, file: &Path) -> serde_json::Value {
        let size = |plan: &Plan| {
            let mut size = serde_json::json!({
                "faults": plan.faults.len(),
                "nodes": plan.nodes.len(),
                "concurrency": plan.concurrency,
                "rate": plan.rate,
                "time_limit_ms": plan.time_limit_ms,
            });
            if let Some(requests) = &plan.requests {
                size["requests"] = requests.len().into();
            }
            if let Some(steps) = plan.test_case() {
                size["steps"] = steps.iter().map(ToString::to_string).collect();
            }
            if !plan.variables.is_empty() {
                size["variables"] = plan.variables.clone().into();
            }
            size
        };
        let mut members = serde_json::json!({
            "before": size(before),
            "after": size(&self.plan),
            "variables_that_matter": self.needed,
            "hits": self.hits,
            "runs": self.runs,
            "interval": self.interval(),
            "file": file,
            "command": command(&["run".into(), "--plan".into(), file.display().to_string()]),
        });
        if let Some(report) = &self.report {
            members["report"] = report.display().to_string().into();
        }
        if let Some(Tally { hits, runs }) = self.as_test_case {
            (members["life_runs"], members["life_hits"]) = (runs.into(), hits.into());
        }
        json_result(Verdict::Invalid, members)
    }
}
