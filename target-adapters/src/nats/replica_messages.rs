//! Reads the messages of each replica of the stream.
//!
//! No request can name a replica: the leader answers the API, and any replica a direct get. But a consumer with one replica lives
//! on a random one of the stream's servers, says which, and delivers that server's own copy (`jetstream_cluster.go`,
//! `createGroupForConsumer`). So consumers are created until every server has had one. They expire by themselves.

use std::net::IpAddr;
use std::time::Duration;

use serde::Deserialize;
use serde_json::json;
use tokio::time::{Instant, sleep};

use super::client::key_of;
use super::connection::{Connection, Reply};
use super::monitoring::{Group, State};
use super::protocol::Frame;
use super::server_names::node_of;
use super::{ApiError, STREAM};
use crate::client_skeleton::{until, within};
use crate::replica_contents::{READ_LIMIT, abridged, written};
use crate::{Contents, Node, Replica, ReplicaItem};

/// In a larger stream, only this many of the newest messages are read.
const MESSAGES_MAX: u64 = 100_000;
const BYTES_MAX: u64 = 128 << 20;
/// With this many for each server, the chance to miss one is below one in a hundred million.
const CONSUMERS_MAX: usize = 20;
/// This many of the largest messages stay below the 64 MiB at which a server drops a slow client.
const BATCH: u64 = 32;
/// How long a request may take, and how long an idle consumer stays.
pub(super) const PATIENCE: Duration = Duration::from_secs(5);
const PAUSE: Duration = Duration::from_millis(100);

/// `states` is what each server says of its copy, and `patience` how long the creation of a consumer may take.
pub(super) async fn read(
    cluster: &[Node],
    source: Option<IpAddr>,
    states: &[Result<State, String>],
    patience: Duration,
) -> Contents {
    let left_out = states.iter().flatten().map(left_out).max().unwrap_or(0);
    let deadline = Instant::now() + READ_LIMIT;
    let unread = |state: &Result<State, String>| state.clone().and(Err("it was given no consumer".into()));
    let mut replicas = Vec::from_iter(states.iter().map(unread));
    for _ in 0..CONSUMERS_MAX * cluster.len() {
        let is_missing = |node: &usize| states[*node].is_ok() && replicas[*node].is_err();
        let Some(at) = (0..cluster.len())
            .find(is_missing)
            .filter(|_| Instant::now() < deadline)
        else {
            break;
        };
        match within(patience, Consumer::create(cluster, at, source, left_out + 1)).await {
            Ok(mut consumer) if is_missing(&consumer.node) => {
                if let Ok(state) = states[consumer.node] {
                    let read = until(deadline, consumer.read(state, left_out)).await;
                    replicas[consumer.node] = read;
                }
            }
            Ok(_) => {}
            Err(why) => {
                replicas[at] = Err(format!("no consumer could be created: {why}"));
                sleep(PAUSE).await;
            }
        }
    }
    Contents {
        item: "message",
        replicas,
        left_out,
    }
}

/// The last sequence number that is not read.
fn left_out(state: &State) -> u64 {
    let size = state.bytes.div_ceil(state.messages.max(1)).max(1);
    state.last_seq.saturating_sub(MESSAGES_MAX.min(BYTES_MAX / size))
}

struct Consumer {
    connection: Connection,
    name: String,
    /// The node whose copy it delivers.
    node: usize,
}

impl Consumer {
    /// Asks the node `at` for a consumer that begins with the sequence number `first`.
    async fn create(
        cluster: &[Node],
        at: usize,
        source: Option<IpAddr>,
        first: u64,
    ) -> Result<Consumer, String> {
        #[derive(Default, Deserialize)]
        #[serde(default)]
        struct Created {
            error: Option<ApiError>,
            name: String,
            cluster: Group,
        }

        let request = json!({ "stream_name": STREAM, "config": {
            "deliver_policy": "by_start_sequence", "opt_start_seq": first, "ack_policy": "none",
            "num_replicas": 1, "mem_storage": true, "inactive_threshold": PATIENCE.as_nanos(),
        }});
        let (subject, request) = (format!("$JS.API.CONSUMER.CREATE.{STREAM}"), request.to_string());
        let opened = Connection::open(cluster[at].control, source, "comparer").await;
        let mut connection = opened.map_err(|error| error.to_string())?;
        let reply = connection.ask(&subject, None, request.as_bytes()).await;
        let Reply::Text(text) = reply.map_err(|error| error.to_string())? else {
            return Err("JetStream does not answer".into());
        };
        let created: Created = serde_json::from_slice(&text).map_err(|error| error.to_string())?;
        if let Some(error) = created.error {
            return Err(error.to_string());
        }
        let node =
            node_of(cluster, &created.cluster.leader).ok_or("the response does not name its server")?;
        // Another server may not know of the consumer yet, and would drop the request for its messages.
        if node != at {
            let opened = Connection::open(cluster[node].control, source, "comparer").await;
            connection = opened.map_err(|error| error.to_string())?;
        }
        Ok(Consumer {
            connection,
            node,
            name: created.name,
        })
    }

    async fn read(&mut self, state: State, left_out: u64) -> Result<Replica, String> {
        let api = format!("$JS.API.CONSUMER.MSG.NEXT.{STREAM}.{}", self.name);
        let mut read = Read::new(state, left_out);
        while !read.is_complete() {
            let batch = BATCH.min(state.last_seq - read.last);
            let request = json!({ "batch": batch, "expires": PATIENCE.as_nanos() }).to_string();
            let sent = self.connection.send(&api, None, request.as_bytes()).await;
            sent.map_err(|error| error.to_string())?;
            for _ in 0..batch {
                if !read.is_complete() {
                    read.take(self.connection.next().await.map_err(|error| error.to_string())?)?;
                }
            }
        }
        Ok(Replica {
            position: state.last_seq,
            items: read.items,
        })
    }
}

/// What has been delivered so far.
struct Read {
    state: State,
    /// The sequence number of the last message.
    last: u64,
    /// How many more sequence numbers may lack a message, by the server's own count.
    holes: u64,
    items: Vec<ReplicaItem>,
}

impl Read {
    fn new(state: State, left_out: u64) -> Read {
        Read {
            state,
            last: left_out,
            holes: state.last_seq.saturating_sub(state.messages),
            items: Vec::new(),
        }
    }

    fn is_complete(&self) -> bool {
        self.last >= self.state.last_seq
    }

    /// A message that is lost on its way must not look like one that the replica lacks, so that is an error.
    fn take(&mut self, frame: Frame) -> Result<(), String> {
        let stopped = || format!("its consumer did not deliver message {}", self.last + 1);
        let Frame::Message {
            subject,
            reply_to,
            content,
        } = frame
        else {
            return Err(stopped());
        };
        let Some([sequence, count]) = sequence_numbers(&reply_to) else {
            let status = content.headers.lines().next().unwrap_or_default();
            return Err(format!("{}: {status}", stopped()));
        };
        let skipped = sequence.checked_sub(self.last + 1);
        let holes = skipped.and_then(|skipped| self.holes.checked_sub(skipped));
        self.holes = holes
            .filter(|_| count == self.items.len() as u64 + 1)
            .ok_or_else(stopped)?;
        self.last = sequence;
        if sequence <= self.state.last_seq {
            self.items.push(ReplicaItem {
                name: sequence.to_string(),
                content: format!("{subject} {}", abridged(&content.payload)),
                written: Vec::from_iter(key_of(&subject).and_then(|key| written(&key, &content.payload))),
                position: Some(sequence),
            });
        }
        Ok(())
    }
}

/// A delivered message's numbers in the stream and in the consumer. They are in its subject for acknowledgements, which has 9
/// words, or more if it begins with a domain and an account (NATS' ADR 15).
fn sequence_numbers(reply_to: &str) -> Option<[u64; 2]> {
    let words = Vec::from_iter(reply_to.strip_prefix("$JS.ACK.")?.split('.'));
    let at = if words.len() == 7 { 3 } else { 5 };
    Some([words.get(at)?.parse().ok()?, words.get(at + 1)?.parse().ok()?])
}

#[cfg(test)]
mod tests {
    use super::super::protocol::Content;
    use super::*;

    fn state(messages: u64, bytes: u64, last_seq: u64) -> State {
        State {
            messages,
            bytes,
            last_seq,
        }
    }

    /// The names of the items after these deliveries, each with its number in the stream and in the consumer.
    fn delivered(state: State, numbers: &[(u64, u64)]) -> Result<Vec<String>, String> {
        let mut read = Read::new(state, 0);
        for (sequence, count) in numbers {
            assert!(!read.is_complete());
            read.take(Frame::Message {
                subject: "partita.a".into(),
                reply_to: format!("$JS.ACK.partita.c.1.{sequence}.{count}.99.0"),
                content: Content {
                    headers: String::new(),
                    payload: b"7".to_vec(),
                },
            })?;
        }
        assert!(read.is_complete());
        Ok(read.items.into_iter().map(|item| item.name).collect())
    }

    #[test]
    fn only_a_hole_that_the_server_counts_is_one() {
        assert_eq!(delivered(state(2, 9, 2), &[(1, 1), (2, 2)]).unwrap(), ["1", "2"]);
        assert_eq!(delivered(state(2, 9, 3), &[(1, 1), (3, 2)]).unwrap(), ["1", "3"]);
        let skipped = delivered(state(3, 9, 3), &[(1, 1), (3, 2)]);
        assert_eq!(skipped.unwrap_err(), "its consumer did not deliver message 2");
        assert!(
            delivered(state(2, 9, 3), &[(1, 1), (3, 3)]).is_err(),
            "lost on its way"
        );
        assert_eq!(
            sequence_numbers("$JS.ACK._.hash.partita.c.1.8.5.99.0"),
            Some([8, 5])
        );
    }

    #[test]
    fn of_a_large_stream_the_newest_messages_are_read() {
        assert_eq!(left_out(&state(0, 0, 0)), 0);
        assert_eq!(left_out(&state(5000, 250_000, 5000)), 0);
        assert_eq!(left_out(&state(300_000, 15_000_000, 300_000)), 200_000);
        assert_eq!(left_out(&state(1000, 1000 << 20, 1000)), 872);
    }
}
