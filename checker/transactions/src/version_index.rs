//! What all transactions did with all keys, in numbers: the same for lists and for registers.

use partita_history::{History, OpId, Outcome, Value};

use crate::Objects;
use crate::findings::Findings;
use crate::graph::Kind;

/// A transaction, by its number in the history.
pub(crate) type Txn = u32;

/// No transaction, and no place.
pub(crate) const NONE: u32 = u32::MAX;

const WRITE: u32 = 1 << 31;

/// What a transaction did with a key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Act {
    /// The key's number, and whether this is a write.
    key: u32,
    /// Of a write, the number of its version among those of the key. Of a read, the number of the version that it found,
    /// plus one; 0 if that was the state before all writes.
    pub(crate) at: u32,
}

impl Act {
    pub(crate) fn read(key: u32, at: u32) -> Act {
        Act { key, at }
    }

    pub(crate) fn write(key: u32, at: u32) -> Act {
        Act { key: key | WRITE, at }
    }

    pub(crate) fn key(self) -> u32 {
        self.key & !WRITE
    }

    pub(crate) fn is_write(self) -> bool {
        self.key & WRITE != 0
    }
}

/// All transactions, and who wrote which version of which key.
///
/// The versions of a key have numbers. The first [`Scene::ordered`] of them came one after the other in this order; the
/// rest came after those, in an order that nobody saw.
pub(crate) struct Scene<'a> {
    pub(crate) history: &'a History,
    pub(crate) objects: Objects,
    pub(crate) keys: Vec<&'a Value>,
    /// What transactions saw and did, one transaction after the other. Reads of what they wrote themselves are left out.
    pub(crate) acts: Vec<Act>,
    /// Where the acts of each transaction begin; and where the last ones end.
    pub(crate) first_act: Vec<u32>,
    /// Who wrote each version, one key after the other. [`NONE`] for versions that should not exist.
    pub(crate) writers: Vec<Txn>,
    /// Where the versions of each key begin; and where the last ones end.
    pub(crate) first_version: Vec<u32>,
    /// How many versions of each key are in a known order.
    pub(crate) ordered: Vec<u32>,
    /// What else is known of the order of two transactions that wrote one key.
    pub(crate) extra: Vec<(Txn, Txn, Kind)>,
    pub(crate) findings: Findings,
    pub(crate) notes: Vec<String>,
}

impl<'a> Scene<'a> {
    /// Nothing happened yet.
    pub(crate) fn new(history: &'a History, objects: Objects) -> Scene<'a> {
        Scene {
            history,
            objects,
            keys: Vec::new(),
            acts: Vec::with_capacity(history.len()),
            first_act: Vec::with_capacity(history.len() + 1),
            writers: Vec::new(),
            first_version: vec![0],
            ordered: Vec::new(),
            extra: Vec::new(),
            findings: Findings::default(),
            notes: Vec::new(),
        }
    }

    /// Forgets what may not have happened: transactions of unknown outcome of which nobody saw anything. Whatever holds
    /// with them holds without them.
    pub(crate) fn forget_unseen(&mut self, is_seen: &[bool]) {
        for txn in 0..self.len() as Txn {
            if is_seen[txn as usize] || self.history.operation(txn as OpId).outcome != Outcome::Info {
                continue;
            }
            for act in self.first_act[txn as usize]..self.first_act[txn as usize + 1] {
                let act = &mut self.acts[act as usize];
                if act.is_write() && act.at != NONE {
                    self.writers[(self.first_version[act.key() as usize] + act.at) as usize] = NONE;
                    act.at = NONE;
                }
            }
        }
        let is_there = |txn: Txn| is_seen[txn as usize] || history_is_ok(self.history, txn);
        self.extra
            .retain(|&(first, second, _)| is_there(first) && is_there(second));
    }

    /// The same, with all versions in an order, of which `rank` is the lesser the earlier a transaction comes.
    pub(crate) fn in_order(&self, rank: &dyn Fn(u32, Txn) -> u64) -> Scene<'a> {
        let mut decided = Scene {
            keys: self.keys.clone(),
            acts: self.acts.clone(),
            first_act: self.first_act.clone(),
            writers: self.writers.clone(),
            first_version: self.first_version.clone(),
            ordered: self.ordered.clone(),
            extra: self.extra.clone(),
            ..Scene::new(self.history, self.objects)
        };
        // Where each loose version went.
        let mut places: Vec<u32> = (0..self.writers.len() as u32).collect();
        for key in 0..self.keys.len() {
            let loose = self.first_version[key] + self.ordered[key]..self.first_version[key + 1];
            if loose.len() > 1 {
                let mut order: Vec<u32> = loose.clone().collect();
                order.sort_by_key(|&version| match self.writers[version as usize] {
                    NONE => u64::MAX,
                    writer => rank(key as u32, writer),
                });
                for (place, &version) in loose.zip(&order) {
                    places[version as usize] = place;
                    decided.writers[place as usize] = self.writers[version as usize];
                }
            }
            decided.ordered[key] = self.first_version[key + 1] - self.first_version[key];
        }
        for act in &mut decided.acts {
            let first = self.first_version[act.key() as usize];
            if act.is_write() && act.at != NONE {
                act.at = places[(first + act.at) as usize] - first;
            } else if !act.is_write() && act.at > 0 {
                act.at = places[(first + act.at - 1) as usize] - first + 1;
            }
        }
        decided
    }

    /// What a transaction did.
    pub(crate) fn acts_of(&self, txn: Txn) -> &[Act] {
        let txn = txn as usize;
        &self.acts[self.first_act[txn] as usize..self.first_act[txn + 1] as usize]
    }

    /// Who wrote the versions of a key.
    pub(crate) fn writers_of(&self, key: u32) -> &[Txn] {
        let key = key as usize;
        &self.writers[self.first_version[key] as usize..self.first_version[key + 1] as usize]
    }

    /// Who wrote the next version of a key whose place is known, from this version on.
    pub(crate) fn next_writer(&self, key: u32, from: u32) -> Option<Txn> {
        let ordered = &self.writers_of(key)[..self.ordered[key as usize] as usize];
        let later = ordered.get(from as usize..)?;
        later.iter().copied().find(|&writer| writer != NONE)
    }

    /// Who wrote the versions of a key that came after the others, in an order that nobody saw.
    pub(crate) fn loose_writers(&self, key: u32) -> impl Iterator<Item = Txn> {
        let loose = &self.writers_of(key)[self.ordered[key as usize] as usize..];
        let mut last = NONE;
        loose.iter().copied().filter(move |&writer| {
            // Several elements of one transaction stand together.
            let is_new = writer != NONE && writer != last;
            last = writer;
            is_new
        })
    }

    /// How many operations there are, failed ones among them.
    pub(crate) fn len(&self) -> usize {
        self.history.len()
    }

    /// Did it certainly have no effect?
    pub(crate) fn is_failed(&self, txn: Txn) -> bool {
        self.history.operation(txn as OpId).outcome == Outcome::Fail
    }
}

fn history_is_ok(history: &History, txn: Txn) -> bool {
    history.operation(txn as OpId).outcome == Outcome::Ok
}
