//! What a store is known to have during a test case. It decides which steps are possible, and how the whole store is read.
//!
//! A step may have become impossible because a crash has undone an earlier one, or because `shrink` has taken that out.

use std::collections::BTreeSet;
use std::sync::Arc;

use partita_generator::Op;
use partita_history::Value;
use partita_history::ordered_map::SPACE;

use super::keyed;
use super::mix::{self, call};
use super::spelling::BINARY_BOUNDS;

/// How many keys are also read one by one at the end of a test case, since a look-up takes other ways through a store than a scan.
const GETS_MAX: usize = 12;

/// The spaces and snapshots that exist, and the keys that were written.
#[derive(Clone)]
pub struct Inventory {
    offered: &'static [&'static str],
    /// Null is the one space of a store without spaces.
    spaces: BTreeSet<Value>,
    /// All that a call has tried to create.
    created: BTreeSet<Value>,
    snapshots: BTreeSet<Value>,
    /// Clones share it, as it may have thousands of keys.
    written: Arc<BTreeSet<(Value, Value)>>,
    has_binary_keys: bool,
}

impl Inventory {
    /// The inventory of an empty store with these functions.
    pub fn new(offered: &'static [&'static str]) -> Inventory {
        Inventory {
            offered,
            spaces: mix::spaces(offered, 0).into_iter().collect(),
            created: BTreeSet::new(),
            snapshots: BTreeSet::new(),
            written: Arc::default(),
            has_binary_keys: false,
        }
    }

    /// The calls that carry out a step; none if it is not possible.
    pub fn calls(&self, step: &Op) -> Vec<Op> {
        let stored = mix::stored(step.f, &step.value);
        let mut spaces = stored.iter().map(|(space, _)| space).chain(step.value.get(SPACE));
        let has_spaces = step.f == "create-space" || spaces.all(|it| self.spaces.contains(it));
        let snapshot = step.value.get("snapshot");
        if !has_spaces || snapshot.is_some_and(|it| self.snapshots.contains(it) == (step.f == "snapshot")) {
            return Vec::new();
        }
        // Stores differ in what a snapshot shows after these.
        let ends_snapshots = matches!(step.f, "clear" | "create-space" | "drop-space");
        let releases = self.releases().into_iter().filter(|_| ends_snapshots);
        releases.chain([step.clone()]).collect()
    }

    /// The calls that release all snapshots.
    pub fn releases(&self) -> Vec<Op> {
        Vec::from_iter(
            self.snapshots
                .iter()
                .map(|snapshot| call("release", [snapshot.clone()])),
        )
    }

    /// A call has ended, with this result if it succeeded.
    pub fn note(&mut self, op: &Op, result: Option<&Value>) {
        let (space, snapshot) = (op.value.member(SPACE), op.value.member("snapshot"));
        let mut stored = mix::stored(op.f, &op.value);
        stored.extend(
            op.key
                .clone()
                .filter(|_| keyed::is_offered(self.offered))
                .map(|key| (Value::Null, key)),
        );
        for place in stored {
            self.has_binary_keys |= matches!(&place.1, Value::Str(key) if key.starts_with(['%', '~']));
            Arc::make_mut(&mut self.written).insert(place);
        }
        match (op.f, result) {
            ("create-space", _) => {
                self.created.insert(space.clone());
                self.spaces.extend(result.map(|_| space.clone()));
            }
            ("drop-space", _) => drop(self.spaces.remove(space)),
            ("spaces", Some(listed)) => {
                let ours = listed.items().iter().filter(|it| self.created.contains(it));
                self.spaces = ours.cloned().collect();
            }
            ("snapshot", Some(_)) => drop(self.snapshots.insert(snapshot.clone())),
            ("release", _) => drop(self.snapshots.remove(snapshot)),
            _ => {}
        }
    }

    /// The store was restarted.
    pub fn restarted(&mut self) {
        self.snapshots.clear();
    }

    /// The call that lists the spaces, if the store has any. It comes before [`Inventory::reads`].
    pub fn listing(&self) -> Option<Op> {
        self.offered.contains(&"spaces").then(|| call("spaces", []))
    }

    /// The calls that read all entries. The last time, some keys are also looked up.
    pub fn reads(&self, is_last: bool) -> Vec<Op> {
        if keyed::is_offered(self.offered) {
            // A store without any must still show that it serves.
            let keys = self.written.iter().map(|(_, key)| key.clone());
            let keys = keys.chain(self.written.is_empty().then(|| keyed::key(0)));
            return keys.map(|key| Op::new(keyed::READ, key, Value::Null)).collect();
        }
        let scan = |space: &Value| match mix::read_space(self.offered, space) {
            Some(Op { f: "range", .. }) if self.has_binary_keys => Some(call(
                "range",
                [space.clone()].into_iter().chain(BINARY_BOUNDS.map(Value::from)),
            )),
            read => read,
        };
        let scans = Vec::from_iter(self.spaces.iter().filter_map(scan));
        let keys = self
            .written
            .iter()
            .filter(|(space, _)| self.spaces.contains(space));
        let get = |(space, key): &(Value, Value)| call("get", [space.clone(), key.clone()]);
        match (scans.is_empty(), is_last && self.offered.contains(&"get")) {
            (true, _) => keys.map(get).collect(),
            (false, true) => {
                let keys = keys.step_by(self.written.len().div_ceil(GETS_MAX).max(1));
                scans.into_iter().chain(keys.map(get)).collect()
            }
            (false, false) => scans,
        }
    }
}

#[cfg(test)]
mod tests {
    use partita_history::object::ORDERED_MAP;
    use partita_history::ordered_map::{parse, written};

    use super::*;

    /// The calls that these steps lead to if all succeed, and then the reads of the whole store.
    fn made(offered: &'static [&'static str], steps: &str) -> String {
        let (mut inventory, mut made) = (Inventory::new(offered), Vec::new());
        for step in steps.split("; ") {
            let (f, value) = parse(step).unwrap();
            for op in inventory.calls(&Op { f, key: None, value }) {
                inventory.note(&op, Some(&Value::Null));
                made.push(op);
            }
        }
        made.extend(inventory.reads(false));
        Vec::from_iter(made.iter().map(|op| written(op.f, &op.value))).join("; ")
    }

    #[test]
    fn only_spaces_and_snapshots_that_exist_are_used() {
        let steps = r#"put("s1", "a", 1); create-space("s1"); multi-batch([["s1","a",2],["s2","a",3]]); release(1); snapshot(1); clear("s1"); snapshot-scan("s1", 1)"#;
        assert_eq!(
            made(ORDERED_MAP.functions, steps),
            r#"create-space("s1"); snapshot(1); release(1); clear("s1"); scan("s1")"#
        );
    }

    #[test]
    fn the_whole_store_is_read_by_the_calls_that_it_has() {
        let put = r#"put("b", 1)"#;
        assert_eq!(made(&["put", "get"], put), format!(r#"{put}; get("b")"#));
        assert_eq!(
            made(&["put", "get", "range"], put),
            format!(r#"{put}; range("a", "z")"#)
        );
    }
}
