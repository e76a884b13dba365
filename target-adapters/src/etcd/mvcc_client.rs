//! The client of the object `mvcc`. It speaks gRPC, because the JSON gateway reads a watch stream on the client's behalf,
//! and so hides a slow reader from the server.

use std::time::Duration;

use futures_util::TryFutureExt as _;
use partita_history::Value;
use prost::Message;
use tokio::time::{Instant, timeout_at};

use super::errors::of_grpc;
use super::grpc_messages::{
    Acknowledgement, DeleteResponse, Number, RangeResponse, TxnResponse, WatchRequest,
};
use super::mvcc_translation::{Fields, Input, Namespace, object, revision};
use crate::client_skeleton::{Driver, OpError, back_off, reconnect};
use crate::grpc::{Call, Connection, LARGE_WINDOW};
use crate::{Completion, Node, Reads, Request};

/// How much a node may send to a client that does not poll. It queues another 64 KB before its send loop blocks.
const WATCH_WINDOW: u32 = 4 << 10;
/// A poll ends when nothing has come for this long, or at one of the limits below.
const POLL_SILENCE: Duration = Duration::from_millis(3);
const POLL_TIME_MAX: Duration = Duration::from_millis(50);
const POLL_RESPONSES_MAX: usize = 2_000;
const CONNECT_TIMED_OUT: &str = "timed out connecting";

pub(super) struct MvccClient {
    cluster: Vec<Node>,
    reads: Reads,
    /// The node that is asked for everything but watches.
    node: usize,
    connection: Option<Connection>,
    /// The node of the watch stream, or of the next one.
    stream_node: usize,
    /// The watch stream has its own connection, so that it neither delays other requests nor ends with them.
    stream: Option<(Call, Connection)>,
}

impl Driver for MvccClient {
    async fn execute(&mut self, request: Request<'_>, deadline: Instant) -> Result<Completion, OpError> {
        let (input, namespace) = (Input::parse(request.value)?, Namespace::new(request.key));
        let mut message = WatchRequest::default();
        let result = match request.f {
            "poll" => Ok(self.poll(&namespace, deadline).await),
            "watch" => {
                message.create = Some(namespace.watch(&input));
                self.open_stream(input.r#move, deadline)
                    .await
                    .and_then(|()| self.send(&message))
            }
            "cancel" => {
                message.cancel = Some(Number {
                    number: input.watch_id(),
                });
                self.send(&message)
            }
            "progress" => {
                message.progress = Some(());
                self.send(&message)
            }
            f => {
                return match self.ask_store(f, &input, &namespace, deadline).await {
                    Ok(result) => Ok(Completion::ok(object(result))),
                    // A read has no effect, and `info` would end the process with its watches.
                    Err(OpError::Indefinite(why)) if f == "range" || f == "txn" && input.only_reads() => {
                        Err(OpError::Definite(why))
                    }
                    Err(error) => Err(error),
                };
            }
        };
        if let Err(OpError::Unavailable(_)) = result {
            back_off(deadline).await;
        }
        Ok(Completion {
            node: Some(self.cluster[self.stream_node].name.clone()),
            ..result.map_or_else(|error| error.complete(request), Completion::ok)
        })
    }
}

impl MvccClient {
    pub(super) fn new(cluster: &[Node], node: usize, reads: Reads) -> MvccClient {
        MvccClient {
            cluster: cluster.to_vec(),
            reads,
            node,
            connection: None,
            stream_node: node,
            stream: None,
        }
    }

    /// Performs a function that is not about watches.
    async fn ask_store(
        &mut self,
        f: &str,
        input: &Input,
        namespace: &Namespace,
        deadline: Instant,
    ) -> Result<Fields, OpError> {
        let number = |number| Number { number };
        let acknowledged = |response: Acknowledgement| (response.header, Fields::new());
        let (header, mut result) = match f {
            "put" => acknowledged(
                self.call("etcdserverpb.KV/Put", namespace.put(input), deadline)
                    .await?,
            ),
            "compact" => acknowledged(
                self.call("etcdserverpb.KV/Compact", number(input.revision), deadline)
                    .await?,
            ),
            "grant" => acknowledged(
                self.call("etcdserverpb.Lease/LeaseGrant", namespace.grant(input), deadline)
                    .await?,
            ),
            "revoke" => {
                let lease = number(namespace.lease(input.lease));
                acknowledged(
                    self.call("etcdserverpb.Lease/LeaseRevoke", lease, deadline)
                        .await?,
                )
            }
            "delete" => {
                let request = namespace.delete(input);
                let response: DeleteResponse = self
                    .call("etcdserverpb.KV/DeleteRange", request, deadline)
                    .await?;
                (response.header, vec![("deleted", response.deleted.into())])
            }
            "range" => {
                let request = namespace.range(input, self.reads);
                let response: RangeResponse = self.call("etcdserverpb.KV/Range", request, deadline).await?;
                let result = namespace.range_result(&response);
                (response.header, result)
            }
            "txn" => {
                let request = namespace.txn(input, self.reads);
                let response: TxnResponse = self.call("etcdserverpb.KV/Txn", request, deadline).await?;
                let asked_for = response.responses.iter().filter(|_| !input.has_no_steps());
                let results = Value::List(asked_for.map(|step| namespace.step_result(step)).collect());
                (
                    response.header,
                    vec![("succeeded", response.succeeded.into()), ("results", results)],
                )
            }
            _ => return Err(OpError::Definite(format!("etcd has no `{f}`"))),
        };
        result.push(revision(header.as_ref())?);
        Ok(result)
    }

    async fn call<R: Message + Default>(
        &mut self,
        method: &str,
        request: impl Message,
        deadline: Instant,
    ) -> Result<R, OpError> {
        let kept = match self.connection.take() {
            Some(connection) => connection.if_open().await,
            None => None,
        };
        let open = Connection::open(self.cluster[self.node].client, LARGE_WINDOW);
        let mut connection = reconnect(kept, deadline, open, CONNECT_TIMED_OUT).await?;
        let response = timeout_at(deadline, connection.unary(method, &request).map_err(of_grpc)).await;
        let response = response.map_err(|_| OpError::Indefinite("timed out".into()))?;
        self.connection = Some(connection);
        response
    }

    /// Opens a stream unless there is one. A stream that has broken stays until a poll has reported that.
    async fn open_stream(&mut self, moves: bool, deadline: Instant) -> Result<(), OpError> {
        if moves {
            self.stream = None;
            self.stream_node = (self.stream_node + 1) % self.cluster.len();
        }
        if self.stream.is_none() {
            let open = Connection::open(self.cluster[self.stream_node].client, WATCH_WINDOW);
            let mut connection = reconnect(None, deadline, open, CONNECT_TIMED_OUT).await?;
            self.stream = Some((
                connection.call("etcdserverpb.Watch/Watch", Default::default())?,
                connection,
            ));
        }
        Ok(())
    }

    fn send(&mut self, message: &WatchRequest) -> Result<Value, OpError> {
        let (stream, _) = self
            .stream
            .as_mut()
            .ok_or_else(|| OpError::Definite("there is no stream".into()))?;
        stream.send(message, false).map(|()| Value::Null)
    }

    async fn poll(&mut self, namespace: &Namespace, deadline: Instant) -> Value {
        let deadline = deadline.min(Instant::now() + POLL_TIME_MAX);
        let mut responses = Vec::new();
        while let Some((stream, _)) = &mut self.stream
            && let Ok(received) =
                timeout_at(Instant::now() + POLL_SILENCE, stream.receive().map_err(of_grpc)).await
        {
            let response = match received {
                Ok(Some(response)) => namespace.watch_response(&response),
                Ok(None) => Err("the node ended the stream".into()),
                Err(error) => Err(error.into()),
            };
            responses.push(response.unwrap_or_else(|why| {
                self.stream = None;
                object(vec![("closed", Value::Str(why))])
            }));
            if responses.len() >= POLL_RESPONSES_MAX || Instant::now() >= deadline {
                break;
            }
        }
        Value::List(responses)
    }
}

#[cfg(test)]
mod server_tests;
