//! Atomic visibility: a transaction sees those that it reads from.

use rustc_hash::FxHashMap;

use super::{Consequences, VisibleWrite};
use crate::budget::{Budget, Spent};
use crate::version_index::{Access, NONE, Txn, VersionIndex};

/// With more accesses than this, a search by key is faster than a scan.
const FEW: usize = 16;

/// Applies the rule to these readers. With `only_later`, as for monotonic atomic view, it binds only the reads that follow
/// the first read from a transaction.
///
/// Of a reader and a writer, the accesses of the shorter one are gone through. So n accesses take O(n √n) steps at worst.
pub(crate) fn infer_write_order(
    index: &VersionIndex<'_>,
    only_later: bool,
    readers: impl Iterator<Item = Txn>,
    budget: &mut Budget<'_>,
) -> Result<Consequences, Spent> {
    let mut found = Consequences::default();
    let mut long_writers: FxHashMap<Txn, Vec<Access>> = FxHashMap::default();
    let mut last_reader = vec![NONE; index.len()];
    // Each read with its place in the transaction, sorted by key.
    let mut reads: Vec<(Access, usize)> = Vec::new();
    for reader in readers.filter(|&reader| index.reads(reader).nth(1).is_some()) {
        reads.clear();
        reads.extend(index.reads(reader).zip(0..));
        reads.sort_by_key(|(read, _)| read.key());
        for (first, writer) in index.reads(reader).map(|read| index.source(read)).enumerate() {
            let Some(writer) = writer.filter(|&writer| writer != reader) else {
                continue;
            };
            if std::mem::replace(&mut last_reader[writer as usize], reader) == reader {
                continue;
            }
            let accesses = index.accesses_of(writer).len();
            found.spend(budget, accesses.min(reads.len()))?;
            let mut add = |(read, place): (Access, usize), write: Access| {
                if !only_later || place > first {
                    let seen = VisibleWrite {
                        reader,
                        read,
                        writer,
                        write,
                    };
                    found.add(index, seen);
                }
            };
            if accesses <= FEW.max(reads.len()) {
                for write in index.writes(writer) {
                    let same_key = with_key(&reads, write.key(), |(read, _)| read.key());
                    same_key.for_each(|read| add(read, write));
                }
            } else {
                let writes = long_writers.entry(writer).or_insert_with(|| {
                    let mut writes: Vec<Access> = index.writes(writer).collect();
                    writes.sort_by_key(|write| write.key());
                    writes
                });
                for &read in &reads {
                    with_key(writes, read.0.key(), Access::key).for_each(|write| add(read, write));
                }
            }
        }
        if found.miss.is_some() {
            break;
        }
    }
    Ok(found)
}

/// The items that have this key, of those sorted by their keys.
fn with_key<T: Copy>(sorted: &[T], key: u32, key_of: fn(T) -> u32) -> impl Iterator<Item = T> {
    let first = sorted.partition_point(|&item| key_of(item) < key);
    sorted[first..]
        .iter()
        .copied()
        .take_while(move |&item| key_of(item) == key)
}
