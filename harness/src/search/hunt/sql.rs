//! The runs of a hunt with the workload `sql`. Test cases draw all else themselves, so runs differ only in their isolation and
//! their variables.

use std::time::Duration;

use partita_checker::sql::TestCases;
use partita_generator::faults::PlannedFault;
use partita_history::History;

use super::Hunt;
use super::saved_state::{RunResult, Schedule};
use crate::plan::{OnViolation, Plan, RunRequest};
use crate::registry::consistency::Consistency;

/// The default length of a run. A database takes seconds to start.
pub(crate) const RUN_MS: u64 = 60_000;
/// The last runs end with the hunt's time, unless they would be shorter than this.
const SHORTEST_MS: u64 = 4_000;
/// The option that such a hunt varies unless a level is given.
pub(super) const ISOLATION: &str = "isolation";

impl Hunt {
    /// The run with this number, when so much time is `left`.
    pub(super) fn sql_run(
        &mut self,
        number: u64,
        left: Duration,
        keeps_going: bool,
    ) -> anyhow::Result<(Schedule, Plan)> {
        // Only the variables take turns.
        let drawn = self
            .schedule(number, u64::MAX, Duration::MAX)
            .map(|it| it.0.variables);
        let common = &self.plan;
        let left_ms = u64::try_from(left.as_millis()).unwrap_or(u64::MAX);
        let crashes = (0..)
            .zip(common.test_case_faults())
            .map(|(id, fault)| PlannedFault {
                id,
                at_ms: 0,
                for_ms: 0,
                fault: fault.name().into(),
                shape: "one".into(),
                required: false,
                when: None,
                seed: 0,
                settings: Default::default(),
            });
        let mut schedule = Schedule {
            time_limit_ms: Some(common.time_limit_ms.min(left_ms.max(SHORTEST_MS))),
            variables: drawn.unwrap_or_default(),
            faults: crashes.collect(),
            ..super::replays::schedule(common)
        };
        let mut request = RunRequest {
            faults: Vec::new(),
            nemesis: common.nemesis.clone(),
            known: self.suppressions.clone(),
            on_violation: if keeps_going {
                OnViolation::Continue
            } else {
                OnViolation::Stop
            },
            ..self.request(&schedule, number)
        };
        let mut promises = common.sql_promises();
        // Of the servers that speak MySQL's protocol, only MariaDB has that isolation.
        promises.retain(|it| !common.placement.is_attached() || it.0 != Some("snapshot-isolation"));
        if self.dir.corpus.varied.contains(ISOLATION) && !promises.is_empty() {
            let (isolation, level) = promises[number as usize % promises.len()];
            request.isolation = isolation.map(str::to_owned);
            request.consistency = Some(Consistency::Isolation(level));
        }
        schedule
            .variables
            .extend(request.isolation.iter().map(|it| format!("{ISOLATION}={it}")));
        Ok((schedule, Plan::of(request)?))
    }
}

/// Counts the test cases of a run, of which its history has only a few as operations.
pub(super) fn count(history: &History, result: &mut RunResult) -> anyhow::Result<()> {
    let tally = TestCases::of(history)?.tally;
    (result.operations, result.test_cases.test_cases) = (tally.valid, tally.valid);
    result.is_starved |= tally.is_mostly_unjudged();
    result.called.clear();
    if let gaps @ [_, ..] = &tally.gaps()[..] {
        result
            .gaps
            .insert("lives".into(), format!("in the latest, {}", gaps.join("; ")));
    }
    Ok(())
}
