//! Maelstrom's services: key-value stores with three consistency levels, and a timestamp oracle.
//!
//! All nodes share them, faults don't affect them, and they live as long as the cluster. The weaker ones are as weak as
//! allowed, to expose nodes that assume more.

use std::collections::{BTreeMap, VecDeque};

use partita_history::Value;
use serde::Deserialize;
use serde_json::json;

use super::errors;
use super::message::Message;
use crate::client_skeleton::to_json;

/// How many old states a client of `seq-kv` can still see.
const OLD_STATES: usize = 32;
/// How many replicas `lww-kv` has.
const REPLICAS: usize = 5;

/// What nodes call the services.
pub(super) const NAMES: [&str; 4] = ["lin-kv", "seq-kv", "lww-kv", "lin-tso"];

/// All services of one cluster.
#[derive(Default)]
pub(super) struct Services {
    linearizable: Store,
    sequential: Sequential,
    last_write_wins: LastWriteWins,
    timestamp: u64,
}

/// A request to a service.
#[derive(Debug, Deserialize)]
struct ServiceRequest {
    #[serde(rename = "type")]
    kind: String,
    msg_id: Option<i64>,
    #[serde(default)]
    key: Value,
    #[serde(default)]
    value: Value,
    #[serde(default)]
    from: Value,
    #[serde(default)]
    to: Value,
    #[serde(default)]
    create_if_not_exists: bool,
}

/// Keys are compared as JSON: `1` and `"1"` differ.
type Store = BTreeMap<String, Value>;
type Reply = serde_json::Value;

impl Services {
    /// The answer to a message, if it is for a service.
    pub(super) fn answer(&mut self, message: &Message) -> Option<Message> {
        let request: Result<ServiceRequest, _> = serde_json::from_str(message.body.get());
        let mut answer = match (&request, message.dest.as_str()) {
            (Err(error), name) if NAMES.contains(&name) => refusal(errors::MALFORMED, &error.to_string()),
            (Ok(request), "lin-kv") => apply(&mut self.linearizable, request),
            (Ok(request), "seq-kv") => self.sequential.apply(&message.src, request),
            (Ok(request), "lww-kv") => self.last_write_wins.apply(request),
            (Ok(request), "lin-tso") if request.kind == "ts" => {
                self.timestamp += 1;
                json!({"type": "ts_ok", "ts": self.timestamp - 1})
            }
            (Ok(request), "lin-tso") => not_supported(request),
            _ => return None,
        };
        if let Some(id) = request.ok().and_then(|request| request.msg_id) {
            answer["in_reply_to"] = id.into();
        }
        Message::new(&message.dest, &message.src, &answer).ok()
    }
}

fn refusal(code: i64, text: &str) -> Reply {
    json!({"type": "error", "code": code, "text": text})
}

fn not_supported(request: &ServiceRequest) -> Reply {
    refusal(
        errors::NOT_SUPPORTED,
        &format!("there is no request `{}`", request.kind),
    )
}

fn apply(store: &mut Store, request: &ServiceRequest) -> Reply {
    let key = to_json(&request.key);
    let found = store.get(&key);
    match (request.kind.as_str(), found) {
        ("read", Some(value)) => json!({"type": "read_ok", "value": value}),
        ("write", _) => {
            store.insert(key, request.value.clone());
            json!({"type": "write_ok"})
        }
        ("cas", None) if !request.create_if_not_exists => no_such_key(),
        ("cas", Some(value)) if *value != request.from => {
            let text = format!("the value is {}, not {}", to_json(value), to_json(&request.from));
            refusal(errors::PRECONDITION_FAILED, &text)
        }
        ("cas", _) => {
            store.insert(key, request.to.clone());
            json!({"type": "cas_ok"})
        }
        ("read", None) => no_such_key(),
        _ => not_supported(request),
    }
}

fn no_such_key() -> Reply {
    refusal(errors::NO_SUCH_KEY, "the key does not exist")
}

/// `seq-kv`: all clients share one order of states, but a read may see an old one. No client ever goes back.
#[derive(Default)]
struct Sequential {
    /// The newest is last.
    states: VecDeque<Store>,
    /// The number of the oldest of them.
    first: usize,
    /// The number of the state that each client saw last.
    seen: BTreeMap<String, usize>,
}

impl Sequential {
    fn apply(&mut self, client: &str, request: &ServiceRequest) -> Reply {
        if self.states.is_empty() {
            self.states.push_back(Store::new());
        }
        let newest = self.first + self.states.len() - 1;
        // A client that keeps asking sees everything in the end.
        let next = self.seen.get(client).map_or(0, |seen| seen + 1);
        let at = next.clamp(self.first, newest);
        let old = &self.states[at - self.first];
        let mut state = old.clone();
        let answer = apply(&mut state, request);
        if state == *old {
            self.seen.insert(client.to_owned(), at);
            return answer;
        }
        let mut state = self.states.back().cloned().unwrap_or_default();
        let answer = apply(&mut state, request);
        self.states.push_back(state);
        if self.states.len() > OLD_STATES {
            self.states.pop_front();
            self.first += 1;
        }
        self.seen
            .insert(client.to_owned(), self.first + self.states.len() - 1);
        answer
    }
}

/// Replicas that answer alone and learn from each other late. The newest write of a key wins.
#[derive(Default)]
struct LastWriteWins {
    replicas: [Replica; REPLICAS],
    requests: usize,
}

#[derive(Clone, Default)]
struct Replica {
    clock: u64,
    store: Store,
    /// When each key was written.
    written: BTreeMap<String, u64>,
}

impl LastWriteWins {
    fn apply(&mut self, request: &ServiceRequest) -> Reply {
        self.requests += 1;
        // Steps without a common factor, so that each pair meets in time.
        let (from, to) = (self.requests % REPLICAS, self.requests / REPLICAS % REPLICAS);
        let other = self.replicas[from].clone();
        self.replicas[to].merge(other);
        let replica = &mut self.replicas[self.requests * 3 % REPLICAS];
        let before = replica.store.get(&to_json(&request.key)).cloned();
        let answer = apply(&mut replica.store, request);
        let key = to_json(&request.key);
        if replica.store.get(&key) != before.as_ref() || request.kind == "write" {
            replica.clock += 1;
            replica.written.insert(key, replica.clock);
        }
        answer
    }
}

impl Replica {
    fn merge(&mut self, other: Replica) {
        self.clock = self.clock.max(other.clock);
        for (key, value) in other.store {
            let theirs = (other.written.get(&key), to_json(&value));
            let ours = (
                self.written.get(&key),
                self.store.get(&key).map(to_json).unwrap_or_default(),
            );
            if theirs > ours {
                self.written
                    .extend(other.written.get(&key).map(|at| (key.clone(), *at)));
                self.store.insert(key, value);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ask(
        services: &mut Services,
        client: &str,
        service: &str,
        body: serde_json::Value,
    ) -> serde_json::Value {
        let answer = services
            .answer(&Message::new(client, service, &body).unwrap())
            .unwrap();
        assert_eq!((answer.src.as_str(), answer.dest.as_str()), (service, client));
        let answer: serde_json::Value = serde_json::from_str(answer.body.get()).unwrap();
        assert_eq!(answer["in_reply_to"], body["msg_id"]);
        answer
    }

    fn read(services: &mut Services, client: &str, service: &str) -> serde_json::Value {
        let body = json!({"type": "read", "msg_id": 9, "key": "x"});
        ask(services, client, service, body)["value"].clone()
    }

    fn write(services: &mut Services, client: &str, service: &str, value: u64) {
        let body = json!({"type": "write", "msg_id": 1, "key": "x", "value": value});
        assert_eq!(ask(services, client, service, body)["type"], "write_ok");
    }

    #[test]
    fn lin_kv_compares_and_sets() {
        let services = &mut Services::default();
        let cas = |from: u64, to: u64, create: bool| json!({"type": "cas", "msg_id": 2, "key": "x", "from": from, "to": to, "create_if_not_exists": create});
        assert_eq!(
            ask(services, "n1", "lin-kv", cas(1, 2, false))["code"],
            errors::NO_SUCH_KEY
        );
        assert_eq!(ask(services, "n1", "lin-kv", cas(1, 2, true))["type"], "cas_ok");
        assert_eq!(
            ask(services, "n2", "lin-kv", cas(1, 3, true))["code"],
            errors::PRECONDITION_FAILED
        );
        assert_eq!(ask(services, "n2", "lin-kv", cas(2, 3, false))["type"], "cas_ok");
        assert_eq!(read(services, "n1", "lin-kv"), 3);
    }

    #[test]
    fn seq_kv_shows_old_states_but_never_goes_back() {
        let services = &mut Services::default();
        for value in 1..=5 {
            write(services, "n1", "seq-kv", value);
        }
        assert_eq!(read(services, "n1", "seq-kv"), 5, "its own write");
        let seen: Vec<_> = (0..7).map(|_| read(services, "n2", "seq-kv")).collect();
        assert_eq!(
            seen,
            [
                json!(null),
                json!(1),
                json!(2),
                json!(3),
                json!(4),
                json!(5),
                json!(5)
            ]
        );
    }

    #[test]
    fn lww_kv_forgets_writes_and_agrees_in_the_end() {
        let services = &mut Services::default();
        write(services, "n1", "lww-kv", 1);
        write(services, "n2", "lww-kv", 2);
        let seen: Vec<_> = (0..200).map(|_| read(services, "n1", "lww-kv")).collect();
        assert!(
            seen.contains(&json!(null)),
            "a replica that has not heard of the key"
        );
        assert!(
            seen[100..]
                .iter()
                .all(|value| *value == seen[100] && !value.is_null()),
            "{seen:?}"
        );
    }

    #[test]
    fn timestamps_grow_and_nonsense_is_refused() {
        let services = &mut Services::default();
        for expected in 0..3 {
            assert_eq!(
                ask(services, "n1", "lin-tso", json!({"type": "ts", "msg_id": 4}))["ts"],
                expected
            );
        }
        let unknown = json!({"type": "frobnicate", "msg_id": 4});
        assert_eq!(
            ask(services, "n1", "lin-kv", unknown)["code"],
            errors::NOT_SUPPORTED
        );
        let other = Message::new("n1", "n2", &json!({})).unwrap();
        assert!(services.answer(&other).is_none());
    }
}
