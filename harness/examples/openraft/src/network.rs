//! The library's remote calls, as a request and a response that are two messages.

use std::collections::BTreeMap;
use std::io::{Error, ErrorKind};
use std::sync::{Arc, Mutex};

use openraft::error::{Infallible, InstallSnapshotError, RPCError, RaftError, RemoteError, Unreachable};
use openraft::network::{Backoff, RPCOption};
use openraft::raft::{
    AppendEntriesRequest, AppendEntriesResponse, InstallSnapshotRequest, InstallSnapshotResponse,
    VoteRequest, VoteResponse,
};
use openraft::{EmptyNode, RaftNetwork, RaftNetworkFactory};
use partita_host::Io;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use tokio::sync::oneshot;

use crate::log::Log;
use crate::runtime::TICK;
use crate::trace;
use crate::types::{Raft, Types, Vote, decode, encode};

type CallResult<T, E = Infallible> = Result<T, RPCError<u64, EmptyNode, RaftError<u64, E>>>;

/// Names a call. It is random, so that a response to an earlier process fits no call of this one.
type CallId = u64;

#[derive(Serialize, Deserialize)]
pub enum Message {
    Request(CallId, Request),
    Response(CallId, Vec<u8>),
    /// Asks the receiver to stand for election, unless it has a later vote than the sender's.
    Elect(Vote),
}

#[derive(Serialize, Deserialize)]
pub enum Request {
    Vote(VoteRequest<u64>),
    Append(AppendEntriesRequest<Types>),
    Snapshot(InstallSnapshotRequest<Types>),
}

struct OpenCall {
    peer: u64,
    caller: oneshot::Sender<Vec<u8>>,
}

#[derive(Clone)]
pub struct Network {
    io: Io,
    calls: Arc<Mutex<BTreeMap<CallId, OpenCall>>>,
    log: Log,
    checks_vote: bool,
}

impl Network {
    pub fn new(io: Io, log: Log) -> Self {
        Self {
            checks_vote: io.is_on("check_vote"),
            log,
            io,
            calls: Arc::default(),
        }
    }

    /// Gives a response to its caller, unless that has one already or has given up.
    pub fn complete(&self, call: CallId, response: Vec<u8>) {
        if let Some(call) = self.calls.lock().unwrap().remove(&call) {
            _ = call.caller.send(response);
        }
    }

    /// Fails the open calls to a peer, as a broken connection does.
    pub fn disconnect(&self, peer: u64) {
        self.calls.lock().unwrap().retain(|_, call| call.peer != peer);
    }

    fn open(&self, peer: u64) -> (CallId, oneshot::Receiver<Vec<u8>>) {
        let (id, (caller, response)) = (self.io.random(), oneshot::channel());
        let mut calls = self.calls.lock().unwrap();
        // The library has its own timeout for each call, and then drops it.
        calls.retain(|_, call| !call.caller.is_closed());
        calls.insert(id, OpenCall { peer, caller });
        (id, response)
    }
}

/// Hands a peer's request to the library, and sends back its response.
pub async fn respond(io: Io, raft: Raft, peer: u64, call: CallId, request: Request) {
    let (kind, response) = match request {
        Request::Vote(request) => {
            let vote = request.vote;
            let result = raft.vote(request).await;
            if matches!(&result, Ok(response) if response.vote_granted) {
                trace::grant(&io, vote);
            }
            ("VoteResponse", encode(&result))
        }
        Request::Append(request) => {
            let vote = request.vote;
            let last = request
                .entries
                .last()
                .map(|entry| entry.log_id)
                .or(request.prev_log_id);
            let result = raft.append_entries(request).await;
            match result {
                Ok(AppendEntriesResponse::Success) => trace::ack(&io, vote, last),
                Ok(AppendEntriesResponse::PartialSuccess(last)) => trace::ack(&io, vote, last),
                Ok(AppendEntriesResponse::Conflict) => trace::follow(&io, vote),
                Ok(AppendEntriesResponse::HigherVote(_)) | Err(_) => {}
            }
            ("AppendEntriesResponse", encode(&result))
        }
        Request::Snapshot(request) => {
            let (vote, last, is_last_chunk) = (request.vote, request.meta.last_log_id, request.done);
            let result = raft.install_snapshot(request).await;
            if matches!(&result, Ok(response) if is_last_chunk && response.vote == vote) {
                trace::ack(&io, vote, last);
            }
            ("InstallSnapshotResponse", encode(&result))
        }
    };
    io.send(peer, kind, encode(&Message::Response(call, response)));
}

impl RaftNetworkFactory<Types> for Network {
    type Network = Client;

    async fn new_client(&mut self, peer: u64, _: &EmptyNode) -> Client {
        Client {
            network: self.clone(),
            peer,
        }
    }
}

/// Makes the calls to one peer.
pub struct Client {
    network: Network,
    peer: u64,
}

impl Client {
    /// The library's replication outlives its leadership, and then reads what the next leader has written. Such a
    /// call is held here until it times out.
    async fn check_vote(&self, vote: Vote) {
        if self.network.checks_vote && self.network.log.vote() != Some(vote) {
            std::future::pending().await
        }
    }

    async fn call<T, E>(&self, kind: &'static str, request: Request) -> CallResult<T, E>
    where
        T: DeserializeOwned,
        E: DeserializeOwned + std::error::Error,
    {
        let (call, response) = self.network.open(self.peer);
        self.network
            .io
            .send(self.peer, kind, encode(&Message::Request(call, request)));
        let Ok(response) = response.await else {
            return Err(Unreachable::new(&Error::from(ErrorKind::ConnectionReset)).into());
        };
        decode::<Result<T, _>>(&response).map_err(|error| RemoteError::new(self.peer, error).into())
    }
}

impl RaftNetwork<Types> for Client {
    async fn vote(&mut self, request: VoteRequest<u64>, _: RPCOption) -> CallResult<VoteResponse<u64>> {
        trace::ask(&self.network.io, &request);
        self.call("Vote", Request::Vote(request)).await
    }

    async fn append_entries(
        &mut self,
        request: AppendEntriesRequest<Types>,
        _: RPCOption,
    ) -> CallResult<AppendEntriesResponse<u64>> {
        self.check_vote(request.vote).await;
        trace::propose_entries(&self.network.io, self.peer, &request);
        self.call("AppendEntries", Request::Append(request)).await
    }

    async fn install_snapshot(
        &mut self,
        request: InstallSnapshotRequest<Types>,
        _: RPCOption,
    ) -> CallResult<InstallSnapshotResponse<u64>, InstallSnapshotError> {
        self.check_vote(request.vote).await;
        trace::propose_snapshot(&self.network.io, self.peer, &request);
        self.call("InstallSnapshot", Request::Snapshot(request)).await
    }

    /// The library's 500 ms would be several of our election timeouts.
    fn backoff(&self) -> Backoff {
        Backoff::new(std::iter::repeat(TICK))
    }
}
