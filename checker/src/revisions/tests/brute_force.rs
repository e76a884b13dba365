//! Compares the check with trying every order of the writes of unknown outcome, on short histories of a store that errs.

use std::collections::{BTreeMap, BTreeSet};

use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;

use super::*;

type Name = &'static str;

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Request {
    /// The key, its value and its lease.
    Put(Name, i64, i64),
    /// Without a key: of all.
    Delete(Option<Name>),
    Range(Option<Name>),
    /// Puts the value to the key if that has this version, and otherwise deletes "b".
    Txn(Name, i64, i64),
    Revoke,
}

impl Request {
    fn call(self) -> (&'static str, Json) {
        match self {
            Request::Put(name, value, lease) => ("put", with(write(name, value), json!({"lease": lease}))),
            Request::Delete(name) => ("delete", name.map_or_else(all, key)),
            Request::Range(name) => ("range", name.map_or_else(all, key)),
            Request::Txn(name, value, version) => {
                let (condition, put) = (json!({"key": name, "version": version}), write(name, value));
                (
                    "txn",
                    json!({"if": [condition], "then": [{"put": put}], "else": [{"delete": key("b")}]}),
                )
            }
            Request::Revoke => ("revoke", json!({"lease": 7})),
        }
    }
}

#[derive(Clone, Default, PartialEq, Eq, PartialOrd, Ord)]
struct Store {
    revision: i64,
    /// The value, mod revision, version and lease of each key.
    keys: BTreeMap<Name, [i64; 4]>,
    has_lease: bool,
    pending: Vec<Request>,
    events: Vec<(i64, Name, Option<i64>)>,
}

impl Store {
    fn delete(&mut self, is_meant: impl Fn(Name, i64) -> bool) -> Json {
        let names: Vec<Name> = self
            .keys
            .iter()
            .filter(|it| is_meant(it.0, it.1[3]))
            .map(|it| *it.0)
            .collect();
        self.revision += i64::from(!names.is_empty());
        self.keys.retain(|name, _| !names.contains(name));
        self.events
            .extend(names.iter().map(|&name| (self.revision, name, None)));
        json!({"deleted": names.len()})
    }

    /// None if it is refused.
    fn perform(&mut self, request: Request) -> Option<Json> {
        let version = |name| self.keys.get(name).map_or(0, |it| it[2]);
        let result = match request {
            Request::Put(_, _, 7) | Request::Revoke if !self.has_lease => return None,
            Request::Put(name, value, lease) => {
                self.revision += 1;
                self.keys
                    .insert(name, [value, self.revision, version(name) + 1, lease]);
                self.events.push((self.revision, name, Some(value)));
                json!({})
            }
            Request::Delete(only) => self.delete(|name, _| only.is_none_or(|it| it == name)),
            Request::Range(only) => {
                let found = self
                    .keys
                    .iter()
                    .filter(|it| only.is_none_or(|only| only == *it.0));
                let entries = found
                    .map(|(name, it)| json!({"key": name, "value": it[0], "mod": it[1], "version": it[2]}));
                json!({"entries": entries.collect::<Vec<_>>()})
            }
            Request::Txn(name, value, expected) => {
                let succeeded = version(name) == expected;
                let step = if succeeded {
                    Request::Put(name, value, 0)
                } else {
                    Request::Delete(Some("b"))
                };
                json!({"succeeded": succeeded, "results": [self.perform(step)]})
            }
            Request::Revoke => {
                self.has_lease = false;
                self.delete(|_, lease| lease == 7);
                json!({})
            }
        };
        Some(with(result, from(self.revision)))
    }

    fn perform_pending(&mut self, at: usize) {
        let request = self.pending.remove(at);
        self.perform(request);
    }
}

/// The stores that give this result after any of their pending requests.
fn answering(mut open: Vec<Store>, request: Request, result: &Json) -> Vec<Store> {
    let mut reached = BTreeSet::new();
    while let Some(store) = open.pop() {
        if Some(store.revision) <= result["revision"].as_i64() && reached.insert(store.clone()) {
            for at in 0..store.pending.len() {
                let mut next = store.clone();
                next.perform_pending(at);
                open.push(next);
            }
        }
    }
    let answers = |mut it: Store| (it.perform(request).as_ref() == Some(result)).then_some(it);
    reached.into_iter().filter_map(answers).collect()
}

/// A history, and whether a correct store can have made it.
fn random_history(seed: u64) -> (Script, bool) {
    const STEPS: i64 = 9;
    let mut random = ChaCha8Rng::seed_from_u64(seed);
    // The pending revocation is the lease's expiry.
    let mut store = Store {
        revision: 1,
        has_lease: true,
        pending: vec![Request::Revoke],
        ..Store::default()
    };
    let (mut script, mut possible) = (new().lease("grant", 1).list(1, &[]), vec![store.clone()]);
    for step in 1..=STEPS {
        let name = ["a", "b", "c"][random.random_range(0..3)];
        if !store.pending.is_empty() && random.random_bool(0.35) {
            let before = store.clone();
            store.perform_pending(random.random_range(0..store.pending.len()));
            match random.random_range(0..10) {
                0 => store.keys = before.keys,
                1 => store.pending = before.pending,
                2 => store.events = before.events,
                3 => store.has_lease = true,
                4 => store.revision = before.revision + 1,
                5 => store.keys.extend(before.keys.get(name).map(|it| (name, *it))),
                _ => {}
            }
        }
        let only = random.random_bool(0.6).then_some(name);
        let value = if seed.is_multiple_of(4) { step % 2 } else { step };
        let request = match random.random_range(0..14) {
            _ if step == STEPS => Request::Range(only),
            0..3 => Request::Put(name, value, 0),
            3..6 => Request::Put(name, value, 7),
            6..8 => Request::Delete(only),
            8..10 => Request::Txn(name, value, random.random_range(0..2)),
            10 => Request::Revoke,
            _ => Request::Range(only),
        };
        let (f, input) = request.call();
        if f != "range" && random.random_bool(0.4) {
            script = script.info(f, input);
            possible
                .iter_mut()
                .chain([&mut store])
                .for_each(|it| it.pending.push(request));
        } else if let Some(result) = store.perform(request) {
            possible = answering(possible, request, &result);
            script = script.ok(f, input, result);
        }
    }
    if random.random_bool(0.3) && !store.events.is_empty() {
        let event = |&(revision, name, value): &(i64, Name, Option<i64>)| match value {
            Some(value) => json!({"key": name, "value": value, "mod": revision}),
            None => gone(name, revision),
        };
        let delivered: Vec<Json> = store.events.iter().map(event).collect();
        script = script
            .watch(from(2))
            .poll(&[events(&delivered), from(store.revision)]);
        possible.retain(|it| it.events == store.events);
    }
    (script, !possible.is_empty())
}

#[test]
fn the_verdict_is_that_of_trying_every_order() {
    let count = partita_skip::histories(400);
    let (mut invalid, mut wrong) = (0, Vec::new());
    for seed in 0..count {
        let (script, is_valid) = random_history(seed);
        invalid += u64::from(!is_valid);
        let mut scripts = vec![script.clone()];
        if is_valid {
            // To know less is no reason for an alarm: neither that the store began empty, nor who else writes.
            let mut later = script.clone();
            later.lines.drain(2..4);
            scripts.extend([later, script.in_namespace()]);
        }
        for script in scripts {
            let analysis = script.by("revisions");
            if (analysis.verdict == Verdict::Invalid) == is_valid {
                wrong.push(format!("seed {seed}: {analysis}\n{}", json!(script.lines)));
            }
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
    assert!((count / 10..=count / 2).contains(&invalid), "{invalid}");
}
