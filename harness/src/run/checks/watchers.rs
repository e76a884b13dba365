//! The checkers that follow a test while it goes on.

use std::path::Path;

use futures_util::future::OptionFuture;

use super::online_checker::OnlineChecker;
use super::protocol_invariants::InvariantChecker;
use crate::plan::Plan;
use crate::run::observe::assertions::AssertionWatcher;
use crate::run::observe::controller_observations::Observations;

pub(crate) struct Watchers {
    pub(crate) online: OnlineChecker,
    pub(crate) invariants: Option<InvariantChecker>,
    pub(crate) assertions: AssertionWatcher,
}

impl Watchers {
    pub(crate) fn start(plan: &Plan, directory: &Path, online: OnlineChecker) -> anyhow::Result<Watchers> {
        Ok(Watchers {
            online,
            invariants: InvariantChecker::start(plan, directory)?,
            assertions: AssertionWatcher::start(plan, directory)?,
        })
    }

    /// Notes what two of them have found. The online checker may still be at work.
    pub(crate) async fn finish(self, observed: &mut Observations) -> anyhow::Result<OnlineChecker> {
        let invariants = OptionFuture::from(self.invariants.map(InvariantChecker::finish)).await;
        observed.invariants = invariants.transpose()?;
        let failed = self.assertions.failed_at().zip(observed.began);
        observed.assertion_failed_ns =
            failed.and_then(|(at, began)| at.saturating_duration_since(began).as_nanos().try_into().ok());
        observed.assertions = self.assertions.finish().await?;
        Ok(self.online)
    }
}
