//! The operations of a history, grouped by their keys.

use std::collections::BTreeMap;

use super::{ABSENT, History, OpId};
use crate::Value;

/// The keys of a history in ascending order, each with its operations in the order of their invocations. Operations without
/// a key share the key `None`, which comes first.
pub struct KeyGroups<'a> {
    /// Each key, and where its operations end.
    keys: Vec<(Option<&'a Value>, usize)>,
    operations: Vec<OpId>,
}

impl<'a> KeyGroups<'a> {
    /// How many keys there are.
    pub fn len(&self) -> usize {
        self.keys.len()
    }

    /// Whether there is none.
    pub fn is_empty(&self) -> bool {
        self.keys.is_empty()
    }

    /// The key at this place, and its operations.
    ///
    /// # Panics
    /// If there is none.
    #[inline]
    pub fn get(&self, place: usize) -> (Option<&'a Value>, &[OpId]) {
        let first = place.checked_sub(1).map_or(0, |before| self.keys[before].1);
        let (key, end) = self.keys[place];
        (key, &self.operations[first..end])
    }

    /// All keys with their operations.
    pub fn iter(&self) -> impl ExactSizeIterator<Item = (Option<&'a Value>, &[OpId])> {
        (0..self.len()).map(|place| self.get(place))
    }
}

impl History {
    /// The keys that occur, each with its operations in the order of their invocations. Operations without a
    /// key share the key `None`.
    pub fn by_key(&self) -> BTreeMap<Option<&Value>, Vec<OpId>> {
        let groups = self.key_groups();
        groups.iter().map(|(key, ids)| (key, ids.to_vec())).collect()
    }

    /// All operations as those of the key `None`.
    pub fn as_one_group(&self) -> KeyGroups<'_> {
        KeyGroups {
            keys: vec![(None, self.len())],
            operations: (0..self.len()).collect(),
        }
    }

    /// As [`History::by_key`], in much less time and memory if there are many keys.
    pub fn key_groups(&self) -> KeyGroups<'_> {
        let absent = self.value_numbers();
        let index = |key: u32| if key == ABSENT { absent } else { key } as usize;
        // For each key, first the number of its operations, and then where the next one goes.
        let mut places = vec![0_u32; absent as usize + 1];
        let mut keys: Vec<(Option<&Value>, usize)> = Vec::new();
        for &key in &self.key {
            if places[index(key)] == 0 {
                keys.push((self.values.get_if_present(key), index(key)));
            }
            places[index(key)] += 1;
        }
        keys.sort_unstable();
        let mut end = 0;
        for (_, index_then_end) in &mut keys {
            end += std::mem::replace(&mut places[*index_then_end], end);
            *index_then_end = end as usize;
        }
        let mut operations = vec![0; self.len()];
        for (id, &key) in self.key.iter().enumerate() {
            operations[places[index(key)] as usize] = id;
            places[index(key)] += 1;
        }
        KeyGroups { keys, operations }
    }
}
