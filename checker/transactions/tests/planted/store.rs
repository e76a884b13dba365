//! A simulated store with skewed keys and timeouts, which is strictly serializable except for what is planted.

use partita_history::{Call, History, Value};
use partita_transactions::Objects;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;

const CLIENTS: u64 = 16;
const KEYS: f64 = 500.0;
/// After this many appends a list gives way to a new one.
const ELEMENTS_MAX: usize = 24;

/// What happens on the two hottest keys.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum Planted {
    /// A client reads the older of its own two writes.
    StaleRead,
    /// Two writes in a row, and then another client reads the older.
    StaleReadOfAnother,
    /// A transaction reads a snapshot that is so many commits old, and writes.
    StaleWriter(u64),
    WriteSkew,
    LongFork,
    LostUpdate,
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct Shape {
    pub(crate) objects: Objects,
    pub(crate) count: u64,
    pub(crate) planted: Planted,
    pub(crate) times: u64,
    /// Otherwise the history has one session after the other.
    pub(crate) has_real_time: bool,
}

#[derive(Clone, Copy)]
enum KeyAccess {
    /// Of a key, from the state before this commit.
    Read(usize, u64),
    Write(usize),
}

struct Store {
    shape: Shape,
    rng: ChaCha8Rng,
    /// By rank: the present name of a key, and the commits that wrote it, which are also the values.
    keys: Vec<(i64, Vec<u64>)>,
    commits: u64,
    calls: Vec<Call>,
}

pub(crate) fn history(seed: u64, shape: Shape) -> History {
    let mut store = Store {
        shape,
        rng: ChaCha8Rng::seed_from_u64(seed),
        keys: (0..KEYS as i64).map(|name| (name, Vec::new())).collect(),
        commits: 0,
        calls: Vec::new(),
    };
    let mut clients: Vec<u64> = (0..CLIENTS).collect();
    for at in 0..shape.count {
        if shape.times > 0 && at % (shape.count / shape.times) == shape.count / shape.times / 2 {
            store.plant(shape.count + 4 * at);
        }
        let (client, steps) = (&mut clients[(at % CLIENTS) as usize], store.ordinary());
        let times_out = store.rng.random_ratio(1, 50);
        store.commit(*client, &steps, 7 * CLIENTS / 2, times_out);
        *client += if times_out { CLIENTS } else { 0 };
    }
    History::from_calls(store.calls).unwrap()
}

impl Store {
    fn ordinary(&mut self) -> Vec<KeyAccess> {
        let length = self.rng.random_range(1..=5);
        let mut ranks: Vec<usize> = (0..length)
            .map(|_| KEYS.powf(self.rng.random()) as usize - 1)
            .collect();
        ranks.sort_unstable();
        ranks.dedup();
        let step = |rank: usize| {
            let (name, versions) = &mut self.keys[rank];
            if self.shape.objects == Objects::Lists && versions.len() >= ELEMENTS_MAX {
                (*name, *versions) = (*name + KEYS as i64, Vec::new());
            }
            match self.rng.random() {
                true => KeyAccess::Write(rank),
                false => KeyAccess::Read(rank, self.commits),
            }
        };
        ranks.into_iter().map(step).collect()
    }

    /// The clients from `first` on are new.
    fn plant(&mut self, first: u64) {
        use KeyAccess::{Read, Write};
        self.commit(first, &[Write(0), Write(1)], 1, false);
        let (old, new) = (self.commits, u64::MAX);
        let txns = match self.shape.planted {
            Planted::StaleRead => vec![(0, vec![Write(0)]), (0, vec![Read(0, old)])],
            Planted::StaleReadOfAnother => vec![(0, vec![Write(0)]), (1, vec![Read(0, old)])],
            Planted::StaleWriter(lag) => {
                let snapshot = old.saturating_sub(lag);
                // The reader makes the write count.
                vec![
                    (1, vec![Read(0, snapshot), Write(1)]),
                    (2, vec![Read(0, new), Read(1, new)]),
                ]
            }
            Planted::WriteSkew => vec![
                (1, vec![Read(0, old), Read(1, old), Write(0)]),
                (2, vec![Read(0, old), Read(1, old), Write(1)]),
            ],
            Planted::LongFork => vec![
                (0, vec![Write(0)]),
                (1, vec![Write(1)]),
                (2, vec![Read(0, new), Read(1, old)]),
                (3, vec![Read(0, old), Read(1, new)]),
            ],
            Planted::LostUpdate => vec![
                (1, vec![Read(0, old), Write(0)]),
                (2, vec![Read(0, old), Write(0)]),
            ],
        };
        for (client, steps) in txns {
            self.commit(first + client, &steps, 1, false);
        }
    }

    /// The call begins and ends up to `spread` from its commit. Commits are 10 apart.
    fn commit(&mut self, client: u64, steps: &[KeyAccess], spread: u64, times_out: bool) {
        let is_list = self.shape.objects == Objects::Lists;
        let number = |commit: &u64| Value::Int(*commit as i64);
        let steps = steps.iter().map(|&step| match step {
            KeyAccess::Write(rank) => {
                let (name, versions) = &mut self.keys[rank];
                versions.push(self.commits);
                Value::from([
                    if is_list { "append" } else { "w" }.into(),
                    (*name).into(),
                    number(&self.commits),
                ])
            }
            KeyAccess::Read(rank, before) => {
                let (name, versions) = &self.keys[rank];
                let seen = &versions[..versions.partition_point(|&commit| commit < before)];
                let value = match is_list {
                    true => Value::List(seen.iter().map(number).collect()),
                    false => seen.last().map_or(Value::Null, number),
                };
                Value::from(["r".into(), (*name).into(), value])
            }
        });
        let steps = Value::List(steps.collect());
        let moment = 10 * (self.commits + CLIENTS) + if self.shape.has_real_time { 0 } else { client << 32 };
        let times = moment - self.rng.random_range(1..=spread)..moment + self.rng.random_range(1..=spread);
        let call = Call::new(client, times, "txn", steps.clone());
        self.calls.push(if times_out {
            call.unknown()
        } else {
            call.returned(steps)
        });
        self.commits += 1;
    }
}
