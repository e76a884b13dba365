//! The requests to a store in etcd's style, made from what it returned to clients.

use partita_generator::{Op, Random};
use partita_history::{EventType, OpEvent, Value};
use rand::RngExt;
use rand::seq::{IndexedRandom, IteratorRandom};

use super::{Fields, Style, map, number, op};

/// Few keys, so that each is often deleted and created again.
const KEYS: [&str; 8] = ["k0", "k1", "k2", "k3", "k4", "k5", "k6", "k7"];
const AFTER_KEYS: &str = "l";
/// Leases are revoked long before they expire, so that every change has a known cause.
const LEASE_SECONDS: i64 = 3_600;

pub(super) fn all_keys() -> Fields {
    vec![("key", "k".into()), ("end", AFTER_KEYS.into())]
}

fn key(index: usize) -> Fields {
    vec![("key", KEYS[index].into())]
}

fn any_index(rng: &mut Random) -> usize {
    rng.random_range(0..KEYS.len())
}

pub(super) fn one_key(rng: &mut Random) -> Fields {
    key(any_index(rng))
}

/// One key, some, or all.
pub(super) fn selection(rng: &mut Random) -> Fields {
    let first = any_index(rng);
    match rng.random_range(0..4) {
        0 => key(first),
        1 => {
            let end = KEYS.get(first + 3).unwrap_or(&AFTER_KEYS);
            vec![("key", KEYS[first].into()), ("end", (*end).into())]
        }
        _ => all_keys(),
    }
}

fn step(f: &'static str, argument: Fields) -> Value {
    map([(f, map(argument))])
}

fn txn(conditions: Vec<Value>, then: Vec<Value>, otherwise: Vec<Value>) -> Op {
    let parts = [("if", conditions), ("then", then), ("else", otherwise)];
    op("txn", map(parts.map(|(name, list)| (name, Value::List(list)))))
}

/// What clients know of the store. It may be out of date, and only steers the requests.
#[derive(Default)]
pub(super) struct Store {
    pub(super) revision: i64,
    pub(super) compacted: i64,
    /// The revision of each key's last put; 0 if the key doesn't exist.
    modified: [i64; KEYS.len()],
    lease: Option<i64>,
    last_value: i64,
}

impl Store {
    /// A revision at which stores go wrong: a recent one, one around the compaction, or one that is still to come.
    pub(super) fn some_revision(&self, rng: &mut Random) -> i64 {
        let revision = match rng.random_range(0..10) {
            0..4 => (self.revision - rng.random_range(0..30)).max(self.compacted),
            4..7 => self.compacted,
            7 => self.compacted - rng.random_range(1..4),
            8 => self.compacted + 1,
            _ => self.revision + rng.random_range(1..20),
        };
        // A watch from long ago would fill the history with its events.
        revision.max(self.revision - 200).max(1)
    }

    pub(super) fn put(&mut self, index: usize) -> Fields {
        self.last_value += 1;
        vec![("key", KEYS[index].into()), ("value", self.last_value.into())]
    }

    pub(super) fn request(&mut self, style: Style, rng: &mut Random) -> Op {
        let index = any_index(rng);
        match (style, rng.random_range(0..100)) {
            (Style::Kubernetes, 0..60) => {
                let put = step("put", self.put(index));
                self.if_unchanged(index, put)
            }
            (Style::Kubernetes, 60..72) => self.delete_existing(style, rng),
            (Style::Kubernetes, 72..88) => self.use_lease(index, rng),
            (_, 0..50) | (Style::PlainWatch | Style::PlainRevisions, 70..88) => {
                op("put", map(self.put(index)))
            }
            (Style::PlainWatch, _) | (Style::PlainRevisions, 65..70) | (_, 50..62) => {
                self.delete_existing(style, rng)
            }
            (_, 62..65) => op("delete", map(selection(rng))),
            (_, 65..88) => {
                let conditions = (0..rng.random_range(0..3)).map(|_| self.unchanged(any_index(rng)));
                txn(
                    conditions.collect(),
                    self.branch(style, rng),
                    self.branch(style, rng),
                )
            }
            _ => self.read(style, rng),
        }
    }

    pub(super) fn read(&self, style: Style, rng: &mut Random) -> Op {
        let mut range = selection(rng);
        if rng.random_ratio(1, 4) {
            range.push(("limit", rng.random_range(1..4).into()));
        }
        if rng.random_ratio(1, 3) {
            // Kubernetes reads the further pages of a list at the revision of the first.
            let revision = match style {
                Style::Kubernetes => (self.revision - rng.random_range(0..5)).max(1),
                _ => self.some_revision(rng),
            };
            range.push(("revision", revision.into()));
        }
        op("range", map(range))
    }

    pub(super) fn delete_existing(&self, style: Style, rng: &mut Random) -> Op {
        let existing = (0..KEYS.len()).filter(|&index| self.modified[index] > 0);
        let index = existing.choose(rng).unwrap_or_else(|| any_index(rng));
        match style {
            Style::Kubernetes => self.if_unchanged(index, step("delete", key(index))),
            _ => op("delete", map(key(index))),
        }
    }

    pub(super) fn compact(&self, rng: &mut Random) -> Op {
        let behind = [0, 0, 0, 1, 10].choose(rng).copied().unwrap_or(0);
        let revision = (self.revision - behind).max(self.compacted + 1);
        op("compact", map([("revision", revision.into())]))
    }

    fn unchanged(&self, index: usize) -> Value {
        map([("key", KEYS[index].into()), ("mod", self.modified[index].into())])
    }

    /// How Kubernetes creates, updates and deletes.
    fn if_unchanged(&self, index: usize, change: Value) -> Op {
        txn(
            vec![self.unchanged(index)],
            vec![change],
            vec![step("range", key(index))],
        )
    }

    /// The steps of a transaction. Each has another key, because etcd refuses to change one twice.
    fn branch(&mut self, style: Style, rng: &mut Random) -> Vec<Value> {
        let first = any_index(rng);
        let steps = (0..rng.random_range(1..4)).map(|nth| {
            let index = (first + nth * 3) % KEYS.len();
            match rng.random_range(0..10) {
                0..5 => step("put", self.put(index)),
                5..7 => step("delete", key(index)),
                7 if style == Style::Revisions => {
                    let revision = ("revision", self.some_revision(rng).into());
                    step("range", [selection(rng), vec![revision]].concat())
                }
                _ => step("range", selection(rng)),
            }
        });
        steps.collect()
    }

    fn use_lease(&mut self, index: usize, rng: &mut Random) -> Op {
        let Some(lease) = self.lease else {
            let lease = rng.random_range(1..1_000_000_000);
            return op(
                "grant",
                map([("lease", lease.into()), ("ttl", LEASE_SECONDS.into())]),
            );
        };
        if rng.random_ratio(1, 8) {
            self.lease = None;
            return op("revoke", map([("lease", lease.into())]));
        }
        op(
            "put",
            map([self.put(index), vec![("lease", lease.into())]].concat()),
        )
    }

    /// Learns from an operation that has ended.
    pub(super) fn update(&mut self, argument: &Value, event: &OpEvent) {
        if event.kind != EventType::Ok {
            return;
        }
        let revision = number(&event.value, "revision").unwrap_or(0);
        self.revision = self.revision.max(revision);
        match &*event.f {
            "compact" => self.compacted = self.compacted.max(number(argument, "revision").unwrap_or(0)),
            "grant" => self.lease = number(argument, "lease"),
            "txn" => {
                let succeeded = *event.value.member("succeeded") == true.into();
                let steps = argument.member(if succeeded { "then" } else { "else" }).items();
                for (step, result) in steps.iter().zip(event.value.member("results").items()) {
                    for f in ["put", "delete", "range"] {
                        self.learn(f, step.member(f), result, revision);
                    }
                }
            }
            f => self.learn(f, argument, &event.value, revision),
        }
    }

    /// Only from requests about one key: that is enough for most conditions to hold.
    fn learn(&mut self, f: &str, argument: &Value, result: &Value, revision: i64) {
        let is_key = |key: &&str| matches!(argument.member("key"), Value::Str(asked) if asked == key);
        let is_present = ["end", "revision"]
            .iter()
            .all(|name| argument.member(name).is_null());
        let Some(index) = KEYS.iter().position(is_key).filter(|_| is_present) else {
            return;
        };
        self.modified[index] = match (f, result.member("entries").items()) {
            ("put", _) => revision,
            ("range", [entry]) => number(entry, "mod").unwrap_or(0),
            ("range" | "delete", _) => 0,
            _ => return,
        };
    }
}
