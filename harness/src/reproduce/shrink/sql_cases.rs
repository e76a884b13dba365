//! The cases of a run of the workload `sql`. The run has shrunk its test cases itself, so nothing is run here.

use std::path::Path;

use partita_checker::sql::TestCases;

use crate::plan::Plan;
use crate::triage::Case;
use crate::triage::known::{self, Suppression};

/// One case for each trigger.
pub(super) fn of(plan: &Plan, run: &Path, suppressions: &[Suppression]) -> anyhow::Result<Vec<Case>> {
    let mut cases: Vec<Case> = Vec::new();
    for failed in TestCases::of(&partita_stored_run::load(run)?.history)?.failed {
        let mut case = Case {
            anomalies: vec![failed.violation.anomaly.name().into()],
            story: failed.violation.story,
            steps: failed.violation.script.lines().map(str::to_owned).collect(),
            saved_plan: plan.for_sql_test_case(&failed.test_case).stored()?,
            ..plan.sql_case(&failed.test_case, failed.shrinking)
        };
        case.known = known::note(suppressions, &case);
        match case.among(&cases) {
            Some(at) => cases[at].add_names(&case.anomalies),
            None => cases.push(case),
        }
    }
    Ok(cases)
}
