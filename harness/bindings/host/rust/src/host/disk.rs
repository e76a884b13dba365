//! The disks of a simulated cluster.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

use crate::WriteId;
use crate::io::{Change, Write};

/// The durable records of one node, by the names of their files.
pub(super) type Files = Arc<Mutex<BTreeMap<String, Vec<Vec<u8>>>>>;

#[derive(Default)]
pub(super) struct Disks {
    files: BTreeMap<u64, Files>,
    /// In the order of their making.
    pending: Vec<Pending>,
    /// The writes of killed processes that are only in the page cache, in the same order.
    cached: Vec<Pending>,
    last_store: u64,
}

struct Pending {
    node: u64,
    id: WriteId,
    /// The number by which the simulator knows the write.
    store: u64,
    /// The file and its change. A delay has none.
    target: Option<(String, Change)>,
}

impl Pending {
    fn shares_file_with(&self, other: &Self) -> bool {
        match (&self.target, &other.target) {
            (Some((file, _)), Some((other_file, _))) => self.node == other.node && file == other_file,
            _ => false,
        }
    }
}

pub(super) struct Stored {
    pub node: u64,
    pub id: WriteId,
    /// The next write to the same file, which now begins.
    pub next_store: Option<u64>,
}

impl Disks {
    fn files(&mut self, node: u64) -> &Files {
        self.files.entry(node).or_default()
    }

    /// The records that a new process of the node can read.
    pub fn readable(&mut self, node: u64) -> Files {
        if self.cached.iter().all(|it| it.node != node) {
            return self.files(node).clone();
        }
        let files = Arc::new(Mutex::new(self.files(node).lock().unwrap().clone()));
        let own = self.cached.iter().filter(|it| it.node == node);
        own.for_each(|it| apply(&files, it.target.clone()));
        files
    }

    /// Returns the write's number if it begins now. The simulator ends writes in any order, so it learns of only
    /// one for each file at a time.
    pub fn write(&mut self, node: u64, file: String, write: Write) -> Option<u64> {
        self.add(node, write.id, Some((file, write.change)))
    }

    pub fn delay(&mut self, node: u64, id: WriteId) -> Option<u64> {
        self.add(node, id, None)
    }

    fn add(&mut self, node: u64, id: WriteId, target: Option<(String, Change)>) -> Option<u64> {
        self.last_store += 1;
        let write = Pending {
            node,
            id,
            store: self.last_store,
            target,
        };
        let must_wait = self.pending.iter().any(|it| it.shares_file_with(&write));
        self.pending.push(write);
        (!must_wait).then_some(self.last_store)
    }

    pub fn is_pending(&self, node: u64, id: WriteId) -> bool {
        self.pending.iter().any(|it| it.node == node && it.id == id)
    }

    pub fn make_durable(&mut self, store: u64) -> crate::Result<Stored> {
        let place = self.pending.iter().position(|it| it.store == store);
        let write = self.pending.remove(place.ok_or("no such write is pending")?);
        let next = self.pending.iter().find(|it| it.shares_file_with(&write));
        let next_store = next.map(|it| it.store);
        // A sync makes all of its file durable.
        let files = self.files(write.node).clone();
        let earlier = self.cached.extract_if(.., |it| it.shares_file_with(&write));
        earlier.for_each(|it| apply(&files, it.target));
        apply(&files, write.target);
        Ok(Stored {
            node: write.node,
            id: write.id,
            next_store,
        })
    }

    /// A kill leaves the node's pending writes in the page cache, and a power cut empties that.
    pub fn end_process(&mut self, node: u64, is_kill: bool) {
        self.cached
            .extend(self.pending.extract_if(.., |it| it.node == node));
        self.cached.retain(|it| is_kill || it.node != node);
    }
}

fn apply(files: &Files, target: Option<(String, Change)>) {
    if let Some((file, change)) = target {
        let mut files = files.lock().unwrap();
        let records = files.entry(file).or_default();
        match change {
            Change::Append(record) => records.push(record),
            Change::Replace(new_records) => *records = new_records,
        }
    }
}
