//! Checks the visibility rules of read atomic, monotonic atomic view and causal consistency.
//!
//! A transaction sees another if it reads from it, or, for causal consistency, from one that saw it. It must then not read an
//! older version of any key that the other wrote. Where the version order is unknown, this gives an order: the version that was
//! read is newer (Biswas and Enea, On the Complexity of Checking Transactional Consistency, 2019; Møldrup and Pavlogiannis,
//! AWDIT, 2025).

use std::collections::VecDeque;

use rustc_hash::{FxHashMap, FxHashSet};

use crate::version_index::{Access, Txn, VersionIndex};

/// Which writes a transaction has to see.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum VisibilityRule {
    /// After a read from a transaction: all writes of that transaction.
    Monotonic,
    /// All writes of every transaction that it reads from.
    Atomic,
    /// The same, transitively.
    Causal,
}

/// A transaction that had to see a write, and read an older version.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Miss {
    pub(crate) reader: Txn,
    /// The one that it saw.
    pub(crate) writer: Txn,
    /// What it read of that one; none if it saw it through others.
    pub(crate) seen: Option<Access>,
    /// The read that was too old.
    pub(crate) old: Access,
    /// What it should have seen.
    pub(crate) write: Access,
}

/// What follows from a visibility rule.
#[derive(Default)]
pub(crate) struct Consequences {
    /// A contradiction.
    pub(crate) miss: Option<Miss>,
    /// The first transaction of each pair wrote a key before the second one.
    pub(crate) order: Vec<(Txn, Txn)>,
}

/// With more accesses than this, a map is faster than a scan.
const FEW: usize = 32;

/// Finds the writes of transactions on a key.
struct Writes<'s, 'a> {
    index: &'s VersionIndex<'a>,
    /// The first write of long transactions on each key.
    long: FxHashMap<(Txn, u32), Access>,
}

impl<'s, 'a> Writes<'s, 'a> {
    fn new(index: &'s VersionIndex<'a>) -> Writes<'s, 'a> {
        let mut long = FxHashMap::default();
        for txn in 0..index.len() as Txn {
            let accesses = index.accesses_of(txn);
            if accesses.len() > FEW {
                for &access in accesses.iter().filter(|access| access.is_write()) {
                    long.entry((txn, access.key())).or_insert(access);
                }
            }
        }
        Writes { index, long }
    }

    fn find(&self, txn: Txn, key: u32) -> Option<Access> {
        match self.index.accesses_of(txn).len() {
            0..=FEW => self.index.writes(txn).find(|access| access.key() == key),
            _ => self.long.get(&(txn, key)).copied(),
        }
    }
}

/// Applies a rule to these transactions. `Err` if that takes more than `steps_max` steps.
pub(crate) fn consequences(
    index: &VersionIndex<'_>,
    rule: VisibilityRule,
    readers: impl Iterator<Item = Txn>,
    steps_max: u64,
) -> Result<Consequences, ()> {
    let writes = Writes::new(index);
    let mut found = Consequences::default();
    let mut steps = 0;
    for reader in readers {
        let reads: Vec<Access> = index.reads(reader).collect();
        if reads.len() < 2 && rule != VisibilityRule::Causal {
            continue;
        }
        let mut check = |writer: Txn, seen: Option<Access>, reads: &[Access]| {
            for &old in reads {
                steps += 1;
                let Some(write) = writes.find(writer, old.key()) else {
                    continue;
                };
                match compare(index, old, write) {
                    Age::Missed => {
                        found.miss.get_or_insert(Miss {
                            reader,
                            writer,
                            seen,
                            old,
                            write,
                        });
                    }
                    Age::Unknown(newer) if newer != writer => found.order.push((writer, newer)),
                    _ => {}
                }
            }
        };
        let mut seen = FxHashSet::default();
        let mut causes = VecDeque::new();
        for (place, &read) in reads.iter().enumerate() {
            let Some(writer) = index.source(read).filter(|&writer| writer != reader) else {
                continue;
            };
            match rule {
                VisibilityRule::Monotonic => check(writer, Some(read), &reads[place + 1..]),
                VisibilityRule::Atomic => check(writer, Some(read), &reads),
                VisibilityRule::Causal if seen.insert(writer) => causes.push_back((writer, Some(read))),
                VisibilityRule::Causal => {}
            }
        }
        while let Some((cause, read)) = causes.pop_front() {
            check(cause, read, &reads);
            let earlier = index.reads(cause).filter_map(|read| index.source(read));
            let new = earlier.filter(|&writer| writer != reader && seen.insert(writer));
            causes.extend(new.map(|writer| (writer, None)));
        }
        steps += seen.len() as u64;
        if found.miss.is_some() {
            break;
        }
        if steps > steps_max {
            return Err(());
        }
    }
    Ok(found)
}

/// How a read compares with a write of the same key.
enum Age {
    /// It shows that write or a later one.
    Fine,
    /// It shows an earlier version.
    Missed,
    /// It shows a loose version, written by this transaction.
    Unknown(Txn),
}

fn compare(index: &VersionIndex<'_>, read: Access, write: Access) -> Age {
    let ordered = index.ordered[read.key() as usize];
    match (read.at, write.at) {
        (0, _) => Age::Missed,
        (read, write) if read == write + 1 => Age::Fine,
        (read, write) if read <= ordered && write < read => Age::Fine,
        (read, _) if read <= ordered => Age::Missed,
        (_, write) if write < ordered => Age::Fine,
        _ => index.source(read).map_or(Age::Fine, Age::Unknown),
    }
}
