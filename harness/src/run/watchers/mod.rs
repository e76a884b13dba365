//! The checkers that follow a test while it goes on.

pub(super) mod online_checker;
pub(super) mod protocol_invariants;
pub(super) mod trace;

use std::path::Path;

use futures_util::future::OptionFuture;

use self::online_checker::OnlineChecker;
use self::protocol_invariants::InvariantChecker;
use crate::judge::evidence::Watched;
use crate::plan::Plan;
use crate::run::observe::assertions::AssertionWatcher;
use crate::run::observe::seen::TimeZero;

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

    /// The online checker may still be at work.
    pub(crate) async fn finish(self, zero: Option<TimeZero>) -> anyhow::Result<(OnlineChecker, Watched)> {
        let invariants = OptionFuture::from(self.invariants.map(InvariantChecker::finish)).await;
        let watched = Watched {
            invariants: invariants.transpose()?,
            assertion_failed: self
                .assertions
                .failed_at()
                .zip(zero)
                .map(|(at, zero)| zero.until(at)),
            assertions: self.assertions.finish().await?,
        };
        Ok((self.online, watched))
    }
}
