//! Draws the calls on an ordered map.
//!
//! A mix leaves out about half of the functions, and weighs the others anew (Groce et al., *Swarm testing*, 2012). With all of them
//! at once, a `clear` would remove what a compaction was about to lose, and a `flush` would hide what only the log has.

use partita_generator::{Op, Random};
use partita_history::Value;
use partita_history::ordered_map::argument;
use rand::RngExt;
use rand::seq::{IndexedRandom, SliceRandom};

use super::spelling::Spelling;

/// The functions that are drawn, each with its usual weight. The others come when these need them.
const WEIGHTS: [(&str, u32); 19] = [
    ("put", 12),
    ("delete", 6),
    ("batch", 6),
    ("multi-batch", 4),
    ("load", 3),
    ("delete-range", 3),
    ("clear", 2),
    ("create-space", 2),
    ("drop-space", 2),
    ("get", 6),
    ("scan", 2),
    ("range", 3),
    ("reverse-range", 3),
    ("spaces", 1),
    ("snapshot", 4),
    ("snapshot-get", 3),
    ("snapshot-scan", 1),
    ("release", 2),
    ("sync", 2),
];
/// Each weight is multiplied by one of these.
const FACTORS: [u32; 4] = [1, 2, 2, 6];
/// The functions that store values. Every mix has one.
const STORING: [&str; 4] = ["put", "batch", "multi-batch", "load"];
/// The most writes of a batch; one entry is drawn. Some batches must be larger than a memtable or a block of the log.
const BATCH_WRITES: [usize; 8] = [2, 2, 3, 3, 4, 4, 8, 40];
/// A key that is greater than all others.
pub(super) const END: &str = "z";

/// The key with this number: `a` to `d`, then `aa` to `dd`, and so on. So many keys are prefixes of others.
fn key(number: usize) -> String {
    let last = char::from(b'a' + (number % 4) as u8);
    let mut text = (number / 4).checked_sub(1).map_or_else(String::new, key);
    text.push(last);
    text
}

/// How keys are picked.
#[derive(Clone, Copy)]
enum Pattern {
    Uniform,
    /// Files then cover few keys each, and some move down a level without being merged.
    Ascending,
    /// The other keys sink to the lowest level meanwhile.
    FewAtATime,
}

pub(super) struct Mix {
    weights: Vec<(&'static str, u32)>,
    /// In ascending order.
    keys: Vec<String>,
    /// A text that is greater than all keys.
    end: &'static str,
    pattern: Pattern,
    /// Where the pattern is among the keys.
    position: usize,
    /// The text that comes before every key.
    pub(super) prefix: String,
    last_value: i64,
}

impl Mix {
    /// A mix on so many keys.
    pub(super) fn new(offered: &[&str], keys: usize, rng: &mut Random) -> Mix {
        let mut all = Vec::from_iter((0..keys.max(20)).map(key));
        all.shuffle(rng);
        all.truncate(keys);
        all.sort();
        let mut mix = Mix {
            weights: Vec::new(),
            keys: all,
            end: END,
            pattern: Pattern::Uniform,
            position: 0,
            prefix: String::new(),
            last_value: 0,
        };
        mix.change(offered, rng);
        mix
    }

    pub(super) fn respell(&mut self, spelling: &Spelling, rng: &mut Random) {
        self.keys = self.keys.iter().map(|word| spelling.key(word, rng)).collect();
        self.keys.sort();
        self.end = spelling.end().unwrap_or(END);
    }

    /// Draws other functions, weights and a pattern.
    pub(super) fn change(&mut self, offered: &[&str], rng: &mut Random) {
        let has_snapshots: bool = rng.random();
        let storing = Vec::from_iter(STORING.into_iter().filter(|f| offered.contains(f)));
        let storing = storing.choose(rng).copied();
        self.weights.clear();
        for (f, weight) in WEIGHTS.into_iter().filter(|(f, _)| offered.contains(f)) {
            let is_in = match f.starts_with("snapshot") || f == "release" {
                true => has_snapshots,
                false => Some(f) == storing || rng.random(),
            };
            let factor = FACTORS[rng.random_range(0..FACTORS.len())];
            self.weights.extend(is_in.then_some((f, weight * factor)));
        }
        let patterns = [
            Pattern::Uniform,
            Pattern::Uniform,
            Pattern::Ascending,
            Pattern::FewAtATime,
        ];
        self.pattern = patterns[rng.random_range(0..patterns.len())];
        self.position = rng.random_range(0..self.keys.len());
    }

    pub(super) fn function(&self, rng: &mut Random) -> &'static str {
        let drawn = self.weights.choose_weighted(rng, |(_, weight)| *weight);
        drawn.map_or("put", |(f, _)| f)
    }

    /// A call of this function in `space`, which is null without spaces. A `multi-batch` writes to any of `spaces`.
    pub(super) fn call(
        &mut self,
        f: &'static str,
        space: &Value,
        spaces: &[Value],
        snapshot: i64,
        rng: &mut Random,
    ) -> Op {
        let (space, snapshot) = (space.clone(), Value::Int(snapshot));
        let values = match f {
            "put" => vec![space, self.key(rng), self.value()],
            "delete" => vec![space, self.key(rng)],
            "get" => vec![space, self.any_key(rng)],
            "batch" | "multi-batch" => {
                let deletes = self.weights.iter().any(|(f, _)| *f == "delete");
                let writes = (0..batch_size(rng)).map(|_| {
                    let space = spaces.choose(rng).filter(|_| f == "multi-batch").cloned();
                    let value = if deletes && rng.random_ratio(1, 3) {
                        Value::Null
                    } else {
                        self.value()
                    };
                    Value::List(space.into_iter().chain([self.key(rng), value]).collect())
                });
                let writes = Value::List(writes.collect());
                if f == "batch" {
                    vec![space, writes]
                } else {
                    vec![writes]
                }
            }
            "load" => {
                let mut keys = Vec::from_iter((0..batch_size(rng)).map(|_| self.key(rng)));
                keys.sort();
                keys.dedup();
                let entries = keys.into_iter().map(|key| Value::pair(key, self.value()));
                vec![space, Value::List(entries.collect())]
            }
            "range" | "reverse-range" | "delete-range" => {
                let from = rng.random_range(0..self.keys.len());
                // Most ranges are short, or a `delete-range` would be much like a `clear`.
                let longest = if rng.random_ratio(1, 3) {
                    self.keys.len() - from
                } else {
                    4
                };
                let to = self.keys.get(from + rng.random_range(1..=longest));
                vec![
                    space,
                    self.named(&self.keys[from]),
                    self.named(to.map_or(self.end, String::as_str)),
                ]
            }
            "snapshot" | "release" => vec![snapshot],
            "snapshot-get" => vec![space, snapshot, self.any_key(rng)],
            "snapshot-scan" => vec![space, snapshot],
            _ => vec![space],
        };
        call(f, values)
    }

    fn named(&self, key: &str) -> Value {
        Value::Str(format!("{}{key}", self.prefix))
    }

    pub(super) fn key_at(&self, position: usize) -> Value {
        self.named(&self.keys[position])
    }

    fn any_key(&self, rng: &mut Random) -> Value {
        self.named(&self.keys[rng.random_range(0..self.keys.len())])
    }

    fn key(&mut self, rng: &mut Random) -> Value {
        let at = match self.pattern {
            Pattern::Uniform => return self.any_key(rng),
            Pattern::Ascending => {
                self.position += 1;
                self.position
            }
            Pattern::FewAtATime => self.position + rng.random_range(0..3),
        };
        self.named(&self.keys[at % self.keys.len()])
    }

    /// Each value is written once, so a read shows which write it saw.
    pub(super) fn value(&mut self) -> Value {
        self.last_value += 1;
        Value::Int(self.last_value)
    }
}

fn batch_size(rng: &mut Random) -> usize {
    let most = BATCH_WRITES[rng.random_range(0..BATCH_WRITES.len())];
    rng.random_range(1..=most)
}

/// A call with these values for its parameters.
pub(super) fn call(f: &'static str, values: impl IntoIterator<Item = Value>) -> Op {
    Op {
        f,
        key: None,
        value: argument(f, values),
    }
}

/// The names of `count` spaces. A store without spaces gets null alone.
pub(super) fn spaces(offered: &[&str], count: usize) -> Vec<Value> {
    match offered.contains(&"create-space") {
        true => (1..=count)
            .map(|number| Value::Str(format!("s{number}")))
            .collect(),
        false => vec![Value::Null],
    }
}

/// The keys that a call stores values under, each with its space.
pub(super) fn stored(f: &str, argument: &Value) -> Vec<(Value, Value)> {
    let (space, value) = (argument.member("space"), argument.member("value"));
    let write = |write: &Value| match write.items() {
        [space, key, _] => Some((space.clone(), key.clone())),
        [key, _] => Some((space.clone(), key.clone())),
        _ => None,
    };
    match f {
        "put" => vec![(space.clone(), argument.member("key").clone())],
        _ => value.items().iter().filter_map(write).collect(),
    }
}

/// The one call that reads a whole space, if the store has such a call.
pub(super) fn read_space(offered: &[&str], space: &Value) -> Option<Op> {
    match (offered.contains(&"scan"), offered.contains(&"range")) {
        (true, _) => Some(call("scan", [space.clone()])),
        (_, true) => Some(call("range", [space.clone(), key(0).as_str().into(), END.into()])),
        _ => None,
    }
}
