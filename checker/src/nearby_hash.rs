//! A hash that keeps consecutive integers in one place of a table.
//!
//! Tests count their values up. With a million of them, an ordinary hash misses the cache for each.

use std::collections::HashMap;
use std::hash::{BuildHasherDefault, Hasher};

use rustc_hash::FxHasher;

/// Integers that differ only in so many low bits are neighbours. Longer runs would fill the table's groups.
const BITS: u32 = 3;

pub(crate) type Nearby = BuildHasherDefault<NearbyHasher>;
pub(crate) type NearbyMap<K, V> = HashMap<K, V, Nearby>;

/// Adds the low bits of the last integer to the hash of everything else.
#[derive(Default)]
pub(crate) struct NearbyHasher {
    rest: FxHasher,
    low: u64,
}

impl Hasher for NearbyHasher {
    #[inline]
    fn write(&mut self, bytes: &[u8]) {
        self.rest.write(bytes);
    }

    #[inline]
    fn write_u8(&mut self, byte: u8) {
        self.rest.write_u8(byte);
    }

    #[inline]
    fn write_usize(&mut self, number: usize) {
        self.rest.write_usize(number);
    }

    #[inline]
    fn write_i64(&mut self, int: i64) {
        let int = int.cast_unsigned();
        let earlier = std::mem::replace(&mut self.low, int % (1 << BITS));
        self.rest.write_u64(int - self.low + earlier);
    }

    /// The table takes the place from the low bits of a hash, and tells neighbours apart by the high ones.
    #[inline]
    fn finish(&self) -> u64 {
        self.rest
            .finish()
            .wrapping_add(self.low | self.low << (64 - BITS))
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;
    use std::hash::BuildHasher;

    use super::*;

    #[test]
    fn neighbours_stay_together_and_strides_and_lists_do_not_pile_up() {
        fn place(value: impl std::hash::Hash) -> u64 {
            Nearby::default().hash_one(value) % (1 << 16)
        }
        assert_eq!(place(1_007_i64).wrapping_sub(place(1_000_i64)) % (1 << 16), 7);
        let strides = (0..4_096_i64).map(|int| place(int << 20));
        let lists = (0..4_096_i64).map(|int| place((int % 8, int / 8 % 8, int / 64 % 8, int / 512)));
        for places in [BTreeSet::from_iter(strides), BTreeSet::from_iter(lists)] {
            assert!(places.len() > 3_000, "{}", places.len());
        }
    }
}
