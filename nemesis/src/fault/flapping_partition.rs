//! A cut that comes and goes, as with a loose plug.

use std::time::Duration;

use partita_generator::random;
use rand::RngExt;
use tokio::sync::watch;
use tokio::task::JoinHandle;

use super::injection_context::Hit;
use crate::network::Interference;

/// How long it is cut, or open, in milliseconds: about an election timeout, now below and now above it.
const TURN_MS: std::ops::RangeInclusive<u64> = 200..=700;

/// Cuts and opens links by turns until it is ended, or dropped. It begins with links that are cut.
pub(super) struct Flapping {
    stop: watch::Sender<bool>,
    task: JoinHandle<u32>,
}

impl Flapping {
    pub(super) fn begin(hit: &Hit<'_>, interference: Interference) -> Flapping {
        let (stop, mut stopped) = watch::channel(false);
        let (cluster, id, links) = (hit.context.cluster.clone(), hit.id, hit.links.clone());
        let mut rng = random(hit.seed, "flapping");
        let task = tokio::spawn(async move {
            let mut cuts = 1;
            let mut is_cut = true;
            loop {
                let turn = Duration::from_millis(rng.random_range(TURN_MS));
                if tokio::time::timeout(turn, stopped.changed()).await.is_ok() {
                    return cuts;
                }
                let changed = if is_cut {
                    cluster.lift(id).await.map(drop)
                } else {
                    cuts += 1;
                    cluster.impose(id, interference, links.clone()).await
                };
                if let Err(error) = changed {
                    // The probe after healing checks the result.
                    tracing::warn!("flapping: {error}");
                }
                is_cut = !is_cut;
            }
        });
        Flapping { stop, task }
    }

    /// Stops flapping, and returns the number of cuts. Links that are cut stay cut.
    pub(super) async fn end(mut self) -> u32 {
        self.stop.send_replace(true);
        (&mut self.task).await.unwrap_or_default()
    }
}

impl Drop for Flapping {
    fn drop(&mut self) {
        self.task.abort();
    }
}
