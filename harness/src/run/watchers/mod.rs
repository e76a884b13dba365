//! The checkers that follow a test while it goes on.

pub(super) mod online_checker;
pub(super) mod protocol_invariants;
pub(super) mod trace;

use std::path::Path;

use futures_util::future::OptionFuture;
use partita_stored_run::Site;
use partita_stored_run::evidence::Watched;

use self::online_checker::OnlineChecker;
use self::protocol_invariants::InvariantChecker;
use crate::plan::Plan;
use crate::run::observe::assertions::AssertionWatcher;
use crate::run::observe::seen::TimeZero;

pub(crate) struct Watchers {
    pub(crate) online: OnlineChecker,
    pub(crate) invariants: Option<InvariantChecker>,
    pub(crate) assertions: AssertionWatcher,
    is_virtual: bool,
}

impl Watchers {
    pub(crate) fn start(plan: &Plan, directory: &Path, online: OnlineChecker) -> anyhow::Result<Watchers> {
        Ok(Watchers {
            online,
            is_virtual: plan.virtual_time,
            invariants: InvariantChecker::start(plan, directory)?,
            assertions: AssertionWatcher::start(plan, directory)?,
        })
    }

    /// The online checker may still be at work.
    pub(crate) async fn finish(self, zero: Option<TimeZero>) -> anyhow::Result<(OnlineChecker, Watched)> {
        let invariants = OptionFuture::from(self.invariants.map(InvariantChecker::finish)).await;
        let (invariants, broken) = invariants.transpose()?.unzip();
        let assertion_failed = self.assertions.failed_at();
        let assertions = self.assertions.finish().await?;
        // The threads that follow files know only real time.
        let time = |at| Some(zero.filter(|_| !self.is_virtual)?.until(at));
        let failed = assertions.failed().into_iter();
        let watched = Watched {
            invariants,
            broken_invariant: broken.flatten().map(|it| {
                let site = Site {
                    until: time(it.between.end),
                    ..Site::new(time(it.between.start), it.node)
                };
                (it.invariant.to_owned(), site)
            }),
            assertion_failed: assertion_failed.zip(zero).map(|(at, zero)| zero.until(at)),
            failed_assertions: failed
                .map(|(message, seen, nodes)| (message.to_owned(), Site::new(time(seen), nodes)))
                .collect(),
            assertions: assertions.outcome(),
        };
        Ok((self.online, watched))
    }
}
