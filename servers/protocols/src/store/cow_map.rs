//! A copy-on-write map.
//!
//! It consists of many small maps in blocks, each shared with its copies until it changes. Copying a million keys
//! clones a few dozen references, and the first change afterwards copies one block of references and one small map.
//! Copying a plain map would stall the node at every snapshot.

use std::collections::BTreeMap;
use std::sync::Arc;

/// How many blocks there are, and how many maps in each.
const BLOCK: usize = 64;
/// How many maps there are, a power of two: of 1,000,000 keys each has 244.
const SHARDS: usize = BLOCK * BLOCK;

type Shard<T> = BTreeMap<Arc<str>, Arc<T>>;
type Block<T> = Vec<Option<Arc<Shard<T>>>>;

/// A map from names.
#[derive(Clone, Debug)]
pub(super) struct CowMap<T> {
    /// Empty shards are not allocated, so a small store stays small.
    blocks: Vec<Option<Arc<Block<T>>>>,
    length: usize,
}

impl<T> Default for CowMap<T> {
    fn default() -> Self {
        CowMap {
            blocks: (0..BLOCK).map(|_| None).collect(),
            length: 0,
        }
    }
}

/// The map that holds a name: FNV-1a, the same on every node and in every version. If all names fall into one map,
/// copying is as slow as with a plain map, and no worse.
fn shard(name: &str) -> usize {
    let hash = name.bytes().fold(0xcbf2_9ce4_8422_2325_u64, |hash, byte| {
        (hash ^ u64::from(byte)).wrapping_mul(0x100_0000_01b3)
    });
    (hash ^ (hash >> 32)) as usize % SHARDS
}

impl<T> CowMap<T> {
    /// How many names there are.
    pub(super) fn len(&self) -> usize {
        self.length
    }

    /// The value for this key.
    pub(super) fn get(&self, name: &str) -> Option<&T> {
        let place = shard(name);
        let block = self.blocks[place / BLOCK].as_deref()?;
        let shard = block[place % BLOCK].as_deref()?;
        shard.get(name).map(|value| &**value)
    }

    /// All of it, in an order that follows from the names alone.
    pub(super) fn iter(&self) -> impl Iterator<Item = (&Arc<str>, &T)> {
        let blocks = self.blocks.iter().flatten();
        let shards = blocks.flat_map(|block| block.iter().flatten());
        shards.flat_map(|shard| shard.iter().map(|(name, value)| (name, &**value)))
    }
}

impl<T: Clone> CowMap<T> {
    /// The value for this key, mutably.
    pub(super) fn get_mut(&mut self, name: &str) -> Option<&mut T> {
        let place = shard(name);
        let block = Arc::make_mut(self.blocks[place / BLOCK].as_mut()?);
        let shard = Arc::make_mut(block[place % BLOCK].as_mut()?);
        shard.get_mut(name).map(Arc::make_mut)
    }

    /// Inserts or replaces a value. Returns whether the key is new.
    pub(super) fn insert(&mut self, name: Arc<str>, value: T) -> bool {
        let place = shard(&name);
        let empty = || Arc::new((0..BLOCK).map(|_| None).collect());
        let block = self.blocks[place / BLOCK].get_or_insert_with(empty);
        let shard = Arc::make_mut(block)[place % BLOCK].get_or_insert_default();
        let is_new = Arc::make_mut(shard).insert(name, Arc::new(value)).is_none();
        self.length += usize::from(is_new);
        is_new
    }

    /// Removes a key.
    pub(super) fn remove(&mut self, name: &str) {
        if self.get(name).is_none() {
            return;
        }
        let place = shard(name);
        if let Some(block) = &mut self.blocks[place / BLOCK]
            && let Some(shard) = &mut Arc::make_mut(block)[place % BLOCK]
        {
            Arc::make_mut(shard).remove(name);
            self.length -= 1;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_copy_keeps_what_was_there_and_shares_what_is_not_changed() {
        let mut map = CowMap::default();
        for number in 0..10_000 {
            assert!(map.insert(format!("k{number}").into(), number));
        }
        let copy = map.clone();
        assert!(!map.insert("k17".into(), -1));
        *map.get_mut("k18").expect("it is there") = -2;
        map.remove("k19");
        map.remove("never");
        assert_eq!(
            [map.get("k17"), map.get("k18"), map.get("k19")],
            [Some(&-1), Some(&-2), None]
        );
        assert_eq!(
            [copy.get("k17"), copy.get("k18"), copy.get("k19")],
            [Some(&17), Some(&18), Some(&19)]
        );
        assert_eq!((map.len(), copy.len()), (9_999, 10_000));
        assert_eq!(copy.iter().count(), 10_000);
        let shards = |map: &CowMap<i32>| {
            let blocks = map.blocks.iter().flatten();
            let shards = blocks.flat_map(|block| block.iter().flatten());
            shards.cloned().collect::<Vec<_>>()
        };
        let (mine, its) = (shards(&map), shards(&copy));
        let shared = mine.iter().zip(&its);
        let copied = shared.filter(|(one, other)| !Arc::ptr_eq(one, other)).count();
        assert!(
            (1..=3).contains(&copied),
            "{copied} maps were copied for three changes"
        );
    }
}
