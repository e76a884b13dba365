//! Calls between the nodes, over links that a program can cut.

use std::io::{Error, ErrorKind};

use openraft::error::{Infallible, InstallSnapshotError, RPCError, RaftError, RemoteError, Unreachable};
use openraft::network::RPCOption;
use openraft::raft::{
    AppendEntriesRequest, AppendEntriesResponse, InstallSnapshotRequest, InstallSnapshotResponse,
    VoteRequest, VoteResponse,
};
use openraft::{EmptyNode, Raft, RaftNetwork, RaftNetworkFactory};

use crate::{Cluster, Types};

type CallResult<T, E = Infallible> = Result<T, RPCError<u64, EmptyNode, RaftError<u64, E>>>;

#[derive(Clone, Copy, Default)]
pub enum Link {
    #[default]
    Up,
    /// A call fails at once as `Unreachable`.
    Refusing,
    /// A call is lost, and times out.
    Silent,
}

pub struct Sender {
    cluster: Cluster,
    id: u64,
}

impl Sender {
    pub fn new(cluster: Cluster, id: u64) -> Self {
        Self { cluster, id }
    }
}

impl RaftNetworkFactory<Types> for Sender {
    type Network = Client;

    async fn new_client(&mut self, to: u64, _: &EmptyNode) -> Client {
        Client {
            cluster: self.cluster.clone(),
            from: self.id,
            to,
        }
    }
}

pub struct Client {
    cluster: Cluster,
    from: u64,
    to: u64,
}

impl Client {
    async fn reach(&self) -> Result<Raft<Types>, Unreachable> {
        let link = self.cluster.parts().links.get(&(self.from, self.to)).copied();
        let receiver = self.cluster.parts().nodes.get(&self.to).cloned();
        match (link.unwrap_or_default(), receiver) {
            (Link::Up, Some((raft, _))) => Ok(raft),
            (Link::Silent, _) => std::future::pending().await,
            _ => Err(Unreachable::new(&Error::from(ErrorKind::ConnectionRefused))),
        }
    }
}

impl RaftNetwork<Types> for Client {
    async fn vote(&mut self, request: VoteRequest<u64>, _: RPCOption) -> CallResult<VoteResponse<u64>> {
        let result = self.reach().await?.vote(request).await;
        result.map_err(|error| RemoteError::new(self.to, error).into())
    }

    async fn append_entries(
        &mut self,
        request: AppendEntriesRequest<Types>,
        _: RPCOption,
    ) -> CallResult<AppendEntriesResponse<u64>> {
        let result = self.reach().await?.append_entries(request).await;
        result.map_err(|error| RemoteError::new(self.to, error).into())
    }

    async fn install_snapshot(
        &mut self,
        request: InstallSnapshotRequest<Types>,
        _: RPCOption,
    ) -> CallResult<InstallSnapshotResponse<u64>, InstallSnapshotError> {
        let result = self.reach().await?.install_snapshot(request).await;
        result.map_err(|error| RemoteError::new(self.to, error).into())
    }
}
