//! Lets virtual time pass while Maelstrom's nodes are tested, and follows its steps: to guide faults, and to stop where the user asks.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use anyhow::{Context, anyhow};
use partita_generator::guided_faults::{Change, Guide};
use partita_nemesis::Cluster;
use partita_target::RelayStep;
use tokio::runtime::Runtime;
use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel};
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::Instant;

use crate::plan::{Plan, Until};
use crate::run::lock;
use crate::run::progress::Progress;
use crate::run::virtual_time::guided_faults;

/// How much real time a run gets to end in the usual way, once it was interrupted. A second of virtual time can take many.
const GRACE: Duration = Duration::from_secs(1);

pub(crate) struct PausedClock {
    /// The runtime that runs the test.
    pub(crate) runtime: Runtime,
    follower: Arc<Mutex<Follower>>,
    are_abandoned: watch::Sender<bool>,
}

struct Follower {
    until: Option<Until>,
    guide: Option<Guide>,
    /// When the load began, and where its guided faults go.
    load: Option<(Instant, UnboundedSender<Change>)>,
}

impl PausedClock {
    pub(crate) fn new(plan: &Plan) -> anyhow::Result<PausedClock> {
        let follower = Follower {
            until: plan.until,
            guide: guided_faults::guide(plan),
            load: None,
        };
        Ok(PausedClock {
            runtime: crate::os::runtime::in_virtual_time()?,
            follower: Arc::new(Mutex::new(follower)),
            are_abandoned: watch::Sender::new(false),
        })
    }

    /// Says when the load began. Returns its guided faults, as they are drawn.
    pub(crate) fn begin_load(&self, began: Instant) -> UnboundedReceiver<Change> {
        let (sender, faults) = unbounded_channel();
        lock(&self.follower).load = Some((began, sender));
        faults
    }

    /// Waits until the nodes are no longer run, because the run was interrupted and took too long to end. Their silence from then on
    /// says nothing about them.
    pub(crate) async fn abandoned(&self) {
        let _ = self.are_abandoned.subscribe().wait_for(|&are| are).await;
    }

    /// Runs the nodes during `test`. `None` if they were stopped as the user asked. Afterwards the runtime's clock is a real one,
    /// for the checkers.
    ///
    /// # Errors
    /// When a node can't run in virtual time.
    pub(crate) async fn during<T>(
        &self,
        cluster: &Arc<Cluster>,
        progress: &Progress,
        test: impl Future<Output = anyhow::Result<Option<T>>>,
    ) -> anyhow::Result<Option<T>> {
        let (mut passing, cluster, follower) =
            (JoinSet::new(), Arc::clone(cluster), Arc::clone(&self.follower));
        let (progress, are_abandoned) = (progress.clone(), self.are_abandoned.clone());
        passing.spawn(async move {
            let mut interrupted = None;
            let goes_on = |step: &RelayStep| {
                if progress.is_interrupted()
                    && interrupted.get_or_insert_with(std::time::Instant::now).elapsed() > GRACE
                {
                    are_abandoned.send_replace(true);
                    return false;
                }
                lock(&follower).goes_on_after(step)
            };
            let stopped = cluster.pass_time(goes_on).await;
            if *are_abandoned.borrow() {
                // The test ends by its timeouts, which now take no time.
                std::future::pending::<()>().await;
            }
            stopped
        });
        let tested = tokio::select! {
            biased;
            Some(stopped) = passing.join_next() => stopped
                .context("virtual time panicked")
                .and_then(|stopped| stopped.map(|()| None).map_err(|why| anyhow!(why))),
            tested = test => tested,
        };
        passing.shutdown().await;
        tokio::time::resume();
        tested
    }
}

impl Follower {
    fn goes_on_after(&mut self, step: &RelayStep) -> bool {
        let elapsed = self.load.as_ref().map(|(began, _)| began.elapsed());
        if let (Some(guide), Some((_, changes)), Some(elapsed)) = (&mut self.guide, &self.load, elapsed) {
            for change in guided_faults::after(guide, &step.sent, elapsed.as_millis() as u64) {
                // Nobody listens once the load has ended.
                let _ = changes.send(change);
            }
        }
        match self.until {
            None => true,
            Some(Until::Time(time)) => elapsed.is_none_or(|elapsed| elapsed <= time),
            Some(Until::Message(id)) => step.messages <= id,
        }
    }
}
