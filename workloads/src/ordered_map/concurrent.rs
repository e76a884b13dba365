//! The generator of `ordered-map`: several clients call one store for the whole run.
//!
//! Few stores say what a `clear` or a dropped space means for calls that are under way, so only test cases have those.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use partita_generator::{Client, Generator, Op, Random, UntilOk};
use partita_history::ordered_map::{RESTART, SPACE};
use partita_history::{EventType, OpEvent, Value, object};
use rand::RngExt;
use rand::seq::{IndexedRandom, IteratorRandom};

use super::mix::{self, Mix, call};
use super::races::Races;
use crate::Parameters;

const ONLY_IN_TEST_CASES: [&str; 4] = ["clear", "create-space", "drop-space", "spaces"];
const SPACES: usize = 2;
/// The choices for the number of keys. With few, calls conflict. With many, the store has several levels.
const KEYS: [usize; 3] = [6, 20, 84];
/// After so many calls the mix changes.
const CALLS_PER_MIX: u64 = 300;
/// A write of several keys with an unknown outcome may take effect between any two later writes to them, and would excuse
/// their loss. So the clients move on to keys with the next of these prefixes.
const PREFIXES: std::ops::Range<u8> = b'e'..b'u';
/// One in this many calls reads a key that was written at any time.
const OLD_KEY_ONE_IN: u32 = 20;
const SNAPSHOTS_MAX: usize = 2;
/// All but the first two change several keys.
const WRITES: [&str; 6] = ["put", "delete", "batch", "multi-batch", "load", "delete-range"];

pub(super) struct Concurrent {
    offered: &'static [&'static str],
    drawn: Vec<&'static str>,
    mix: Option<Mix>,
    calls: u64,
    moves: usize,
    spaces: Vec<Value>,
    /// The spaces that must be created before they are used. A store that keeps only a prefix may lose one.
    doubtful: BTreeSet<Value>,
    /// The snapshots that are held, and that no client is using.
    idle_snapshots: Vec<i64>,
    /// The snapshots that are in use, by the client that uses each.
    busy_snapshots: BTreeMap<u64, i64>,
    last_snapshot: i64,
    written: BTreeSet<(Value, Value)>,
    since_restart: BTreeSet<(Value, Value)>,
    races: Races,
    /// The reads that follow a restart or a race.
    due: VecDeque<Op>,
    /// The reads that are under way, by their clients. A read that fails is due again.
    reading: BTreeMap<u64, Op>,
    /// The reads of whole spaces that have yet to show what a restart has left. Writes wait, or they would cover up a loss.
    unread: Vec<Op>,
}

impl Concurrent {
    pub(super) fn new(parameters: &Parameters) -> Concurrent {
        let offered = parameters.offered.unwrap_or(object::ORDERED_MAP.functions);
        // A snapshot is held by one process of one node.
        let is_drawn = |f: &&str| {
            !ONLY_IN_TEST_CASES.contains(f)
                && (parameters.sees_restarts || !(f.starts_with("snapshot") || *f == "release"))
        };
        let spaces = mix::spaces(offered, SPACES);
        Concurrent {
            offered,
            drawn: offered.iter().copied().filter(is_drawn).collect(),
            mix: None,
            calls: 0,
            moves: 0,
            doubtful: spaces.iter().filter(|it| !it.is_null()).cloned().collect(),
            spaces,
            idle_snapshots: Vec::new(),
            busy_snapshots: BTreeMap::new(),
            last_snapshot: 0,
            written: BTreeSet::new(),
            since_restart: BTreeSet::new(),
            races: Races::default(),
            due: VecDeque::new(),
            reading: BTreeMap::new(),
            unread: Vec::new(),
        }
    }

    fn make_due(&mut self, read: Op) {
        if !self.due.contains(&read) {
            self.due.push_back(read);
        }
    }

    fn read_soon(&mut self, (space, key): (Value, Value)) {
        match mix::read_space(self.offered, &space) {
            Some(read) if !self.offered.contains(&"get") => self.make_due(read),
            _ => self.make_due(call("get", [space, key])),
        }
    }

    fn doubt_spaces(&mut self) {
        self.doubtful
            .extend(self.spaces.iter().filter(|it| !it.is_null()).cloned());
    }
}

impl Generator for Concurrent {
    fn next(&mut self, client: Client, rng: &mut Random) -> Option<Op> {
        if let Some(space) = self.doubtful.first() {
            return Some(call("create-space", [space.clone()]));
        }
        if let Some(read) = self.due.pop_front() {
            self.reading.insert(client.process, read.clone());
            return Some(read);
        }
        if self.offered.contains(&"get")
            && rng.random_ratio(1, OLD_KEY_ONE_IN)
            && let Some((space, key)) = self.written.iter().choose(rng)
        {
            return Some(call("get", [space.clone(), key.clone()]));
        }
        let mix = self.mix.get_or_insert_with(|| {
            let keys = KEYS[rng.random_range(0..KEYS.len())];
            Mix::new(&self.drawn, keys, rng)
        });
        self.calls += 1;
        if self.calls.is_multiple_of(CALLS_PER_MIX) {
            mix.change(&self.drawn, rng);
        }
        mix.prefix = char::from(PREFIXES.start + (self.moves % PREFIXES.len()) as u8).to_string();
        let held = self.idle_snapshots.len() + self.busy_snapshots.len();
        let (f, snapshot) = match mix.function(rng) {
            "snapshot" if held < SNAPSHOTS_MAX => {
                self.last_snapshot += 1;
                ("snapshot", Some(self.last_snapshot))
            }
            "snapshot" | "snapshot-get" | "snapshot-scan" | "release" if self.idle_snapshots.is_empty() => {
                ("put", None)
            }
            "snapshot" => ("release", Some(self.idle_snapshots.remove(0))),
            f @ ("snapshot-get" | "snapshot-scan" | "release") => (f, Some(self.idle_snapshots.remove(0))),
            f => (f, None),
        };
        self.busy_snapshots
            .extend(snapshot.map(|it| (client.process, it)));
        let read = ["get", "range", "scan"]
            .into_iter()
            .find(|f| self.offered.contains(f));
        let must_wait = !self.unread.is_empty();
        let f = read.filter(|_| WRITES.contains(&f) && must_wait).unwrap_or(f);
        let space = self.spaces.choose(rng)?;
        let op = mix.call(f, space, &self.spaces, snapshot.unwrap_or_default(), rng);
        if WRITES.contains(&f) {
            self.races.begin(client.process, &op);
        }
        Some(op)
    }

    fn update(&mut self, event: &OpEvent) {
        let f = event.f.as_str();
        match event.kind {
            EventType::Invoke => {
                let places = mix::stored(f, &event.value);
                self.since_restart.extend(places.iter().cloned());
                return self.written.extend(places);
            }
            EventType::Ok if f == RESTART => {
                (self.idle_snapshots, self.busy_snapshots) = Default::default();
                self.doubt_spaces();
                let spaces = self
                    .spaces
                    .iter()
                    .filter_map(|it| mix::read_space(self.offered, it));
                self.unread = spaces.collect();
                self.unread.clone().into_iter().for_each(|it| self.make_due(it));
                for place in std::mem::take(&mut self.since_restart) {
                    if mix::read_space(self.offered, &place.0).is_none() {
                        self.read_soon(place);
                    }
                }
            }
            EventType::Ok if f == "create-space" => drop(self.doubtful.remove(event.value.member(SPACE))),
            EventType::Ok => {}
            EventType::Info if WRITES[2..].contains(&f) => self.moves += 1,
            EventType::Info | EventType::Fail => {}
        }
        self.races
            .end(event.process)
            .into_iter()
            .for_each(|it| self.read_soon(it));
        match self.reading.remove(&event.process) {
            Some(read) if event.kind == EventType::Ok => self.unread.retain(|it| *it != read),
            Some(read) => self.make_due(read),
            None => {}
        }
        // After any error the snapshot may be gone.
        let snapshot = self.busy_snapshots.remove(&event.process);
        self.idle_snapshots
            .extend(snapshot.filter(|_| event.kind == EventType::Ok && f != "release"));
    }

    fn finally(mut self: Box<Self>) -> Box<dyn Generator> {
        self.doubt_spaces();
        let creations = self
            .doubtful
            .iter()
            .map(|space| call("create-space", [space.clone()]));
        let reads: Option<Vec<Op>> = self
            .spaces
            .iter()
            .map(|it| mix::read_space(self.offered, it))
            .collect();
        let gets = self
            .written
            .iter()
            .map(|(space, key)| call("get", [space.clone(), key.clone()]));
        Box::new(UntilOk::new(
            creations.chain(reads.unwrap_or_else(|| gets.collect())),
            1,
        ))
    }
}
