//! Shrinks a run in virtual time. A plan fails always or never, so each is tried once, and single requests can be left out.

use std::path::Path;

use anyhow::Context;

use super::Search;
use crate::plan::Plan;

impl Search<'_> {
    /// Leaves out faults and requests in turn, as long as that helps: with fewer of the one, fewer of the other may do.
    pub(super) fn search_exactly(&mut self) -> anyhow::Result<()> {
        self.end_early()?;
        if let Some(run) = self.best_run.clone() {
            let requests = requests(&run, &self.best)?;
            self.change("only the requests that were made", |plan| {
                plan.requests = Some(requests)
            })?;
        }
        loop {
            let before = size(&self.best);
            self.leave_out_faults()?;
            self.leave_out("request", |plan| plan.requests.as_mut())?;
            self.end_early()?;
            if size(&self.best) == before {
                return Ok(());
            }
        }
    }

    /// Ends the load after the violation; or, as final reads may show that, after the last request and fault.
    fn end_early(&mut self) -> anyhow::Result<()> {
        let requests = self.best.requests.iter().flatten().map(|&(_, at_ms)| at_ms);
        let last = requests
            .chain(self.best.faults.iter().map(|fault| fault.at_ms + fault.for_ms))
            .max();
        let last = last.filter(|_| self.best.requests.is_some());
        for end_ms in [Some(self.violated_ms), last].into_iter().flatten() {
            self.change("less time", |plan| {
                super::plan_reductions::end_at(plan, end_ms + 1)
            })?;
        }
        Ok(())
    }
}

fn size(plan: &Plan) -> usize {
    plan.faults.len() + plan.requests.as_ref().map_or(0, Vec::len)
}

/// The client and the millisecond of each request in the load of a run.
fn requests(run: &Path, plan: &Plan) -> anyhow::Result<Vec<(u32, u64)>> {
    let history = crate::exact_replay::history(run)?;
    let history = partita_history::jsonl::read(history, false).context("can't read the history")?;
    let requests = history.operations().map(|operation| {
        // After an unknown outcome, a client goes on as the process that is as much higher as there are clients.
        let client = operation.process % u64::from(plan.concurrency);
        (client as u32, operation.invoked.time / 1_000_000)
    });
    Ok(requests
        .filter(|&(_, at_ms)| at_ms < plan.time_limit_ms)
        .collect())
}
