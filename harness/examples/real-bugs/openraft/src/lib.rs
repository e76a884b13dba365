//! A cluster of unchanged OpenRaft nodes in one process, for programs that run on Tokio's paused clock.

mod network;
mod store;

use std::collections::{BTreeMap, BTreeSet};
use std::io::Cursor;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use openraft::error::Fatal;
use openraft::{Config, EmptyNode, Raft};

pub use network::Link;
use network::Sender;
pub use store::{Disk, Store};

openraft::declare_raft_types!(pub Types: D = String, R = (), Node = EmptyNode);

pub async fn wait(milliseconds: u64) {
    tokio::time::sleep(Duration::from_millis(milliseconds)).await;
}

#[derive(Clone)]
pub struct Cluster {
    config: Arc<Config>,
    parts: Arc<Mutex<Parts>>,
}

#[derive(Default)]
struct Parts {
    nodes: BTreeMap<u64, (Raft<Types>, Store)>,
    /// By sender and receiver. The others are up.
    links: BTreeMap<(u64, u64), Link>,
}

impl Cluster {
    /// Starts the voters 1 to `size`, with node 1 as their leader.
    pub async fn new(size: u64, config: Config) -> Self {
        let cluster = Self {
            config: Arc::new(config.validate().unwrap()),
            parts: Arc::default(),
        };
        for id in 1..=size {
            cluster.start(id, Disk::default()).await.unwrap();
        }
        cluster
            .raft(1)
            .initialize(BTreeSet::from_iter(1..=size))
            .await
            .unwrap();
        wait(10).await;
        cluster
    }

    /// Stops a node, and starts it from what its disk has at the moment of this call.
    pub async fn crash_and_restart(&self, id: u64) -> Result<(), Fatal<u64>> {
        let disk = self.store(id).disk().clone();
        let (raft, _) = self.parts().nodes.remove(&id).unwrap();
        raft.shutdown().await.unwrap();
        self.start(id, disk).await
    }

    async fn start(&self, id: u64, disk: Disk) -> Result<(), Fatal<u64>> {
        let (store, network) = (Store::open(disk), Sender::new(self.clone(), id));
        let raft = Raft::new(id, self.config.clone(), network, store.clone(), store.clone()).await?;
        self.parts().nodes.insert(id, (raft, store));
        Ok(())
    }

    pub fn raft(&self, id: u64) -> Raft<Types> {
        self.parts().nodes[&id].0.clone()
    }

    pub fn store(&self, id: u64) -> Store {
        self.parts().nodes[&id].1.clone()
    }

    /// Sets the links between two groups of nodes, in both directions.
    pub fn link(&self, some: &[u64], others: &[u64], link: Link) {
        for &one in some {
            for &other in others {
                self.parts()
                    .links
                    .extend([((one, other), link), ((other, one), link)]);
            }
        }
    }

    /// Gives a command to a node, and tells whether the node has acknowledged it within 10 ms.
    pub async fn write(&self, id: u64, command: &str) -> bool {
        let raft = self.raft(id);
        let answer = tokio::time::timeout(Duration::from_millis(10), raft.client_write(command.into())).await;
        matches!(answer, Ok(Ok(_)))
    }

    fn parts(&self) -> MutexGuard<'_, Parts> {
        self.parts.lock().unwrap()
    }
}
