//! Maelstrom's services: key-value stores with three consistency levels, and a timestamp oracle.
//!
//! All nodes share them, faults don't affect them, and they live as long as the cluster. The weaker ones are as weak as
//! Maelstrom's, to expose nodes that assume more, and no weaker, as nodes wait for them to catch up.

use std::collections::{BTreeMap, VecDeque};
use std::hash::{DefaultHasher, Hasher};
use std::time::{Duration, Instant};

use partita_history::Value;
use serde::{Deserialize, Serialize};
use serde_json::value::{RawValue, to_raw_value};

use super::errors;
use super::message::Message;

/// How many states a client of `seq-kv` can see, including the newest.
const STATES: usize = 32;
/// After so long without a read, as before the final ones, `seq-kv` shows a reader the oldest state that it may. Maelstrom
/// draws that state by chance, and a node that trusts in waiting should not pass by luck.
const LONG_SILENCE: Duration = Duration::from_secs(10);

/// What nodes call the services.
pub(super) const NAMES: [&str; 4] = ["lin-kv", "seq-kv", "lww-kv", "lin-tso"];

/// All services of one cluster.
#[derive(Default)]
pub(super) struct Services {
    linearizable: BTreeMap<Key, Json>,
    sequential: Sequential,
    last_write_wins: LastWriteWins,
    timestamp: i64,
    dice: Dice,
}

/// Any JSON, as the node wrote it: a typed language can't read `2` where it has written `2.0`.
#[derive(Clone, Default, Serialize, Deserialize)]
#[serde(transparent)]
struct Json(Box<RawValue>);

/// What makes two texts the same to Maelstrom: blanks and the order of members don't count, but `1`, `1.0` and `"1"` differ.
/// The first part has all digits of the numbers, and the second their types.
type Key = (Option<Value>, String);

impl Json {
    fn of(value: impl Serialize) -> Json {
        Json(to_raw_value(&value).unwrap_or_default())
    }

    fn text(&self) -> &str {
        self.0.get()
    }

    fn compact(&self) -> String {
        let Ok(mut value) = serde_json::from_str::<serde_json::Value>(self.text()) else {
            return self.text().to_owned();
        };
        value.sort_all_objects();
        value.to_string()
    }

    fn key(&self) -> Key {
        (Value::from_json(self.text()).ok(), self.compact())
    }
}

impl PartialEq for Json {
    fn eq(&self, other: &Json) -> bool {
        self.text() == other.text() || self.key() == other.key()
    }
}

/// The members of a reply.
type Reply = Vec<(&'static str, Json)>;

impl Services {
    /// The answer to a message, if it is for a service; and whether `seq-kv` gave it from an outdated value.
    pub(super) fn answer(&mut self, message: &Message, now: Instant) -> Option<(Message, bool)> {
        let (members, error) = match serde_json::from_str(message.body.get()) {
            Ok(members) => (members, None),
            Err(error) => (BTreeMap::new(), Some(error)),
        };
        let (request, mut is_stale) = (
            ServiceRequest {
                members,
                null: Json::default(),
            },
            false,
        );
        let mut reply = match (error, message.dest.as_str()) {
            (Some(error), name) if NAMES.contains(&name) => refusal(errors::MALFORMED, &error.to_string()),
            (_, "lin-kv") => {
                let key = request.get("key").key();
                let (reply, written) = request.apply(self.linearizable.get(&key), true);
                self.linearizable
                    .extend(written.map(|value| (key, value.clone())));
                reply
            }
            (_, "seq-kv") => {
                let reply;
                (reply, is_stale) = self.sequential.apply(&message.src, &request, now, &mut self.dice);
                reply
            }
            (_, "lww-kv") => self.last_write_wins.apply(&request, &mut self.dice),
            (_, "lin-tso") if request.kind() == "ts" => {
                self.timestamp += 1;
                vec![("type", Json::of("ts_ok")), ("ts", Json::of(self.timestamp - 1))]
            }
            (_, "lin-tso") => request.not_supported(),
            _ => return None,
        };
        reply.extend(
            request
                .members
                .get("msg_id")
                .map(|id| ("in_reply_to", id.clone())),
        );
        let answer = Message::new(&message.dest, &message.src, &BTreeMap::from_iter(reply));
        Some((answer.ok()?, is_stale))
    }
}

/// The body of a request.
struct ServiceRequest {
    members: BTreeMap<String, Json>,
    /// Stands for each missing member.
    null: Json,
}

impl ServiceRequest {
    fn get(&self, name: &str) -> &Json {
        self.members.get(name).unwrap_or(&self.null)
    }

    fn kind(&self) -> String {
        serde_json::from_str(self.get("type").text()).unwrap_or_default()
    }

    /// The reply if the key has the value `found`, and the value that is written. `may_create` is whether a `cas` can ask for
    /// the key to be created.
    fn apply(&self, found: Option<&Json>, may_create: bool) -> (Reply, Option<&Json>) {
        let creates = may_create && !matches!(self.get("create_if_not_exists").text(), "null" | "false");
        let no_such_key = || (refusal(errors::NO_SUCH_KEY, "key does not exist"), None);
        match (self.kind().as_str(), found) {
            ("read", Some(value)) => (
                vec![("type", Json::of("read_ok")), ("value", value.clone())],
                None,
            ),
            ("read", None) => no_such_key(),
            ("write", _) => (vec![("type", Json::of("write_ok"))], Some(self.get("value"))),
            ("cas", None) if !creates => no_such_key(),
            // Some nodes look for these words.
            ("cas", Some(value)) if value != self.get("from") => {
                let text = format!(
                    "current value {} is not {}",
                    value.text(),
                    self.get("from").text()
                );
                (refusal(errors::PRECONDITION_FAILED, &text), None)
            }
            ("cas", _) => (vec![("type", Json::of("cas_ok"))], Some(self.get("to"))),
            _ => (self.not_supported(), None),
        }
    }

    fn not_supported(&self) -> Reply {
        refusal(
            errors::NOT_SUPPORTED,
            &format!("there is no request `{}`", self.kind()),
        )
    }
}

fn refusal(code: i64, text: &str) -> Reply {
    vec![
        ("type", Json::of("error")),
        ("code", Json::of(code)),
        ("text", Json::of(text)),
    ]
}

/// Random numbers, the same in every run.
#[derive(Default)]
struct Dice(DefaultHasher);

impl Dice {
    fn below(&mut self, limit: usize) -> usize {
        self.0.write_u8(0);
        (self.0.finish() % limit as u64) as usize
    }
}

/// `seq-kv`: all clients share one order of states, but a request that changes nothing may see an old one. No client ever goes
/// back.
#[derive(Default)]
struct Sequential {
    newest: BTreeMap<Key, Json>,
    /// The number of the newest state.
    last: usize,
    /// The key of each recent change, and its value before. The last one led to the newest state.
    changes: VecDeque<(Key, Option<Json>)>,
    /// The number of the state that each client saw last, and when it last read.
    seen: BTreeMap<String, (usize, Instant)>,
}

impl Sequential {
    /// The reply, and whether it comes from an outdated value.
    fn apply(
        &mut self,
        client: &str,
        request: &ServiceRequest,
        now: Instant,
        dice: &mut Dice,
    ) -> (Reply, bool) {
        let key = &request.get("key").key();
        let (seen, read_at) = self.seen.entry(client.to_owned()).or_insert((0, now));
        let most = (self.last - *seen).min(self.changes.len());
        let has_waited = request.kind() == "read" && now - std::mem::replace(read_at, now) >= LONG_SILENCE;
        let behind = if has_waited { most } else { dice.below(most + 1) };
        let mut later = self.changes.range(self.changes.len() - behind..);
        let next_change = later.find(|(changed, _)| changed == key);
        let found = next_change.map_or_else(|| self.newest.get(key), |(_, before)| before.as_ref());
        let (reply, written) = request.apply(found, true);
        if written.is_none() || written == found {
            *seen = self.last - behind;
            return (reply, found != self.newest.get(key));
        }
        let (reply, written) = request.apply(self.newest.get(key), true);
        if let Some(value) = written {
            let before = self.newest.insert(key.clone(), value.clone());
            self.changes.push_back((key.clone(), before));
            self.last += 1;
            if self.changes.len() == STATES {
                self.changes.pop_front();
            }
        }
        *seen = self.last;
        (reply, false)
    }
}

/// `lww-kv`: two replicas that answer alone and learn from each other late. The write with the later logical time wins.
#[derive(Default)]
struct LastWriteWins([Replica; 2]);

/// A value, after the time of its write and the replica that took it.
type Stamped = (u64, usize, Json);

#[derive(Default)]
struct Replica {
    clock: u64,
    store: BTreeMap<Key, Stamped>,
    /// The writes of the other replica that it has not heard of.
    unheard: Vec<(Key, Stamped)>,
}

impl LastWriteWins {
    fn apply(&mut self, request: &ServiceRequest, dice: &mut Dice) -> Reply {
        // With every second request, one of them learns from the other.
        if let Some(replica) = self.0.get_mut(dice.below(4)) {
            for (key, theirs) in replica.unheard.drain(..) {
                replica.clock = replica.clock.max(theirs.0);
                if replica
                    .store
                    .get(&key)
                    .is_none_or(|ours| (ours.0, ours.1) < (theirs.0, theirs.1))
                {
                    replica.store.insert(key, theirs);
                }
            }
        }
        let (key, at) = (&request.get("key").key(), dice.below(2));
        let replica = &mut self.0[at];
        let (reply, written) = request.apply(replica.store.get(key).map(|(.., value)| value), false);
        if let Some(value) = written {
            replica.clock += 1;
            let write = (replica.clock, at, value.clone());
            replica.store.insert(key.clone(), write.clone());
            self.0[1 - at].unheard.push((key.clone(), write));
        }
        reply
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;
    use std::sync::LazyLock;

    use serde_json::json;

    use super::*;

    static START: LazyLock<Instant> = LazyLock::new(Instant::now);

    fn ask(
        services: &mut Services,
        client: &str,
        service: &str,
        body: serde_json::Value,
    ) -> serde_json::Value {
        let (answer, _) = services
            .answer(&Message::new(client, service, &body).unwrap(), *START)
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
    fn keys_and_values_are_any_json_to_the_last_digit() {
        let services = &mut Services::default();
        let mut answer = |body: &str| {
            let line = format!(r#"{{"src": "n1", "dest": "lin-kv", "body": {body}}}"#);
            let (answer, _) = services
                .answer(&serde_json::from_str(&line).unwrap(), *START)
                .unwrap();
            answer.body.get().to_owned()
        };
        answer(r#"{"type": "write", "key": {"a": 1, "b": [2]}, "value": [1234567890123456789012345, 0.5]}"#);
        let read = answer(r#"{"type": "read", "key": {"b": [2], "a": 1}, "create_if_not_exists": null}"#);
        assert_eq!(
            read,
            r#"{"type":"read_ok","value":[1234567890123456789012345, 0.5]}"#
        );
    }

    #[test]
    fn seq_kv_shows_recent_states_never_goes_back_and_soon_catches_up() {
        let services = &mut Services::default();
        for value in 1..=100 {
            write(services, "n0", "seq-kv", value);
        }
        assert_eq!(read(services, "n0", "seq-kv"), 100, "its own write");
        let mut first_reads = BTreeSet::new();
        for client in 1..500 {
            let seen = [(); 20].map(|()| read(services, &format!("n{client}"), "seq-kv").as_u64().unwrap());
            assert!(seen.is_sorted() && seen[19] == 100, "{seen:?}");
            first_reads.insert(seen[0]);
        }
        assert_eq!(first_reads, (69..=100).collect());
    }

    #[test]
    fn seq_kv_changes_only_its_newest_state_and_shows_that_to_the_writer() {
        let services = &mut Services::default();
        for round in 1..100 {
            write(services, "n0", "seq-kv", 2 * round);
            write(services, "n0", "seq-kv", 2 * round + 1);
            let stale = json!({"type": "cas", "key": "x", "from": 2 * round, "to": 0});
            assert_eq!(ask(services, "n1", "seq-kv", stale)["type"], "error");
            ask(
                services,
                "n1",
                "seq-kv",
                json!({"type": "write", "key": "y", "value": round}),
            );
            assert_eq!(read(services, "n1", "seq-kv"), 2 * round + 1);
        }
    }

    #[test]
    fn lww_kv_shows_old_values_and_agrees_in_the_end() {
        let services = &mut Services::default();
        let mut stale = 0;
        for value in 1..=50 {
            write(services, "n1", "lww-kv", 2 * value);
            write(services, "n2", "lww-kv", 2 * value + 1);
            let seen = [(); 80].map(|()| read(services, "n1", "lww-kv"));
            stale += usize::from(seen[0] != 2 * value + 1);
            assert!(
                seen[60..]
                    .iter()
                    .all(|last| *last == seen[60] && last.as_u64() >= Some(2 * value))
            );
        }
        assert!(stale > 5, "{stale}");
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
        assert!(services.answer(&other, *START).is_none());
    }

    #[test]
    fn a_float_stays_a_float_and_is_no_integer() {
        for service in ["lin-kv", "seq-kv", "lww-kv"] {
            let (services, value) = (&mut Services::default(), json!({"a": [2.0, 2]}));
            ask(
                services,
                "n1",
                service,
                json!({"type": "write", "key": "x", "value": value}),
            );
            let seen = [(); 40].map(|()| read(services, "n1", service));
            assert_eq!(seen[39].to_string(), r#"{"a":[2.0,2]}"#, "{service}");
            for (from, kind) in [(json!({"a": [2, 2]}), "error"), (value, "cas_ok")] {
                let cas = json!({"type": "cas", "key": "x", "from": from, "to": 0});
                assert_eq!(ask(services, "n1", service, cas)["type"], kind, "{service}");
            }
        }
    }

    #[test]
    fn seq_kv_gets_no_fresher_by_waiting() {
        let services = &mut Services::default();
        for value in 1..=20 {
            write(services, &format!("n{value}"), "seq-kv", value);
        }
        for value in 1..=20 {
            let read = Message::new(
                &format!("n{value}"),
                "seq-kv",
                &json!({"type": "read", "key": "x"}),
            );
            let (answer, is_stale) = services.answer(&read.unwrap(), *START + LONG_SILENCE).unwrap();
            let expected = format!(r#"{{"type":"read_ok","value":{value}}}"#);
            assert_eq!((answer.body.get(), is_stale), (&*expected, value < 20));
        }
    }
}
