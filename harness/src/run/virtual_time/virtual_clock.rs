//! Lets virtual time pass while a cluster is tested, and follows its steps: to guide faults, and to stop where the user asks.

use std::sync::{Arc, Mutex};

use anyhow::{Context, anyhow};
use partita_generator::faults::PlannedFault;
use partita_nemesis::Cluster;
use partita_target::Step;
use tokio::runtime::Runtime;
use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel};
use tokio::task::JoinSet;
use tokio::time::Instant;

use super::guided_faults::GuidedFaults;
use crate::plan::{Plan, Until};
use crate::run::lock;

pub(crate) struct VirtualClock {
    /// It runs the test.
    pub(crate) runtime: Runtime,
    follower: Arc<Mutex<Follower>>,
}

struct Follower {
    until: Option<Until>,
    guided: Option<GuidedFaults>,
    /// When the load began, and where its guided faults go.
    load: Option<(Instant, UnboundedSender<PlannedFault>)>,
}

impl VirtualClock {
    pub(crate) fn new(plan: &Plan) -> anyhow::Result<VirtualClock> {
        let follower = Follower {
            until: plan.until,
            guided: plan
                .guided
                .as_ref()
                .map(|allowed| GuidedFaults::new(plan, allowed)),
            load: None,
        };
        Ok(VirtualClock {
            runtime: crate::os::runtime::in_virtual_time()?,
            follower: Arc::new(Mutex::new(follower)),
        })
    }

    /// Says when the load began. Returns its guided faults, as they are drawn.
    pub(crate) fn begin_load(&self, began: Instant) -> UnboundedReceiver<PlannedFault> {
        let (sender, faults) = unbounded_channel();
        lock(&self.follower).load = Some((began, sender));
        faults
    }

    /// Runs the nodes during `test`. `None` if they were stopped as the user asked. Afterwards the runtime's clock is a real one,
    /// for the checkers.
    ///
    /// # Errors
    /// When a node can't run in virtual time.
    pub(crate) async fn during<T>(
        &self,
        cluster: &Arc<Cluster>,
        test: impl Future<Output = anyhow::Result<Option<T>>>,
    ) -> anyhow::Result<Option<T>> {
        let (mut passing, cluster, follower) =
            (JoinSet::new(), Arc::clone(cluster), Arc::clone(&self.follower));
        passing.spawn(async move {
            cluster
                .pass_time(|step| lock(&follower).goes_on_after(step))
                .await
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
    fn goes_on_after(&mut self, step: &Step) -> bool {
        let elapsed = self.load.as_ref().map(|(began, _)| began.elapsed());
        if let (Some(guided), Some((_, faults)), Some(elapsed)) = (&mut self.guided, &self.load, elapsed) {
            for fault in guided.after(&step.sent, elapsed.as_micros() as u64) {
                // Nobody listens once the load has ended.
                let _ = faults.send(fault);
            }
        }
        match self.until {
            None => true,
            Some(Until::Time(time)) => elapsed.is_none_or(|elapsed| elapsed <= time),
            Some(Until::Message(id)) => step.messages <= id,
        }
    }
}
