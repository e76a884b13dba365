//! The plans of earlier findings, with which a hunt begins. Otherwise a rare bug would fail one night, and pass the next.

use super::Hunt;
use super::saved_state::Schedule;
use crate::plan::{Plan, RunRequest};
use crate::verdict::groups::Case;

impl Hunt {
    /// The most urgent last. A plan that the definition no longer allows is left out.
    pub(super) fn replays(&self) -> Vec<Plan> {
        let mut cases = Vec::from_iter(&self.dir.corpus.cases);
        cases.sort_by_key(|it| (it.known.is_some(), it.absent_for));
        cases.dedup_by_key(|it| &it.saved_plan);
        cases.into_iter().rev().filter_map(|it| self.replay(it)).collect()
    }

    /// The programs are today's, wherever they were then.
    fn replay(&self, case: &Case) -> Option<Plan> {
        let (mut then, now) = (
            RunRequest::parse_file(&case.saved_plan).ok()?,
            self.plan.to_request(),
        );
        for (option, path) in then.scripts_mut() {
            now.scripts().find(|it| it.0 == option)?.1.clone_into(path);
        }
        Plan::of(RunRequest {
            target: now.target,
            binary: now.binary,
            binary_b: now.binary_b,
            ..then
        })
        .ok()
    }
}

/// What the counts of a hunt need to know of a plan.
pub(super) fn schedule(plan: &Plan) -> Schedule {
    Schedule {
        strategy: None,
        nodes: plan.nodes.len(),
        concurrency: plan.concurrency,
        rate: plan.rate,
        snapshot_entries: None,
        workload: Some(plan.workload.name().into()),
        time_limit_ms: Some(plan.time_limit_ms),
        value_size: None,
        variables: plan.variables.clone(),
        guide: None,
        faults: plan.faults.clone(),
    }
}
