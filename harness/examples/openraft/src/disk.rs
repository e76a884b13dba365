//! Lets tasks wait for writes.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

use partita_host::WriteId;
use tokio::sync::oneshot;

type Callback = Box<dyn FnOnce() + Send>;

/// The writes that are not durable yet, and what is to happen then.
#[derive(Clone, Default)]
pub struct PendingWrites(Arc<Mutex<BTreeMap<WriteId, Callback>>>);

impl PendingWrites {
    pub fn when_durable(&self, write: WriteId, callback: impl FnOnce() + Send + 'static) {
        self.0.lock().unwrap().insert(write, Box::new(callback));
    }

    /// Only the calling task waits. The node's other tasks go on, as they would on other threads.
    pub async fn wait_for(&self, write: WriteId) {
        let (signal, durable) = oneshot::channel();
        self.when_durable(write, move || _ = signal.send(()));
        durable.await.expect("a callback is kept until it is called");
    }

    pub fn stored(&self, write: WriteId) {
        let callback = self.0.lock().unwrap().remove(&write);
        callback.expect("each write has a callback")();
    }
}
