//! Lets tasks wait for writes.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

use partita_host::{Io, WriteId};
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

    /// The records of a file, at a start. A killed process may have left some only in the page cache, and the library takes
    /// all for durable. So with `sync_at_start`, the node first writes them again.
    pub fn read(&self, io: &Io, file: &str) -> Vec<Vec<u8>> {
        let records = io.records(file);
        if io.is_on("sync_at_start") && !records.is_empty() {
            let write = io.replace(file, records.clone());
            self.when_durable(write, || {});
            io.wait_for(write);
        }
        records
    }

    pub fn stored(&self, write: WriteId) {
        let callback = self.0.lock().unwrap().remove(&write);
        callback.expect("each write has a callback")();
    }
}
