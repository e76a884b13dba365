//! Interns values: each is stored once and identified by a number.

use hashbrown::HashTable;
use rustc_hash::FxHasher;
use std::hash::Hasher;

use crate::Value;

/// The number of [`Value::Null`] in every table.
pub(super) const NULL: u32 = 0;

/// Never the number of a value.
pub(super) const ABSENT: u32 = u32::MAX;

/// All numbers of an interner are below this.
pub(super) const NUMBERS_MAX: u32 = 1 << 31;

/// How far integers may run ahead of the number of values, and still be found by their own index.
const DENSE_SLACK: usize = 1 << 12;

static NULL_VALUE: Value = Value::Null;

/// The number of a value, by the hash of that. Values are not looked at again when the table grows, for which the hash
/// is kept.
#[derive(Clone, Copy)]
struct Entry {
    hash: u32,
    number: u32,
}

impl Entry {
    /// The hash as hashbrown wants it, which looks at both ends.
    fn spread(hash: u32) -> u64 {
        u64::from(hash) | u64::from(hash) << 32
    }
}

/// All values that occur, each once.
#[derive(Clone, Default)]
pub(super) struct Interner {
    /// All values except null, which has no place: the value of number n is at n - 1.
    values: Vec<Value>,
    numbers: HashTable<Entry>,
    /// The numbers of small integers, or 0. Tests count their values up, so this is read in order, where a hash table misses
    /// the cache each time.
    dense: Vec<u32>,
}

impl Interner {
    /// The number of a value, which is cloned if it is new. `None` if there are too many.
    pub(super) fn number(&mut self, value: &Value) -> Option<u32> {
        match value {
            Value::Null => Some(NULL),
            Value::Int(int) => self.number_of_int(*int),
            Value::Str(text) => self.number_of_text(text),
            _ => self.find_or_insert(hash(value), |other| other == value, || value.clone()),
        }
    }

    /// As [`Interner::number`], without the clone.
    pub(super) fn number_owned(&mut self, value: Value) -> Option<u32> {
        if let Value::Null | Value::Int(_) | Value::Str(_) = value {
            return self.number(&value);
        }
        let hash = hash(&value) as u32;
        let found = self.find(hash, |other| *other == value);
        found.or_else(|| self.insert(hash, value))
    }

    /// As [`Interner::number`], of an integer.
    #[inline(always)]
    pub(super) fn number_of_int(&mut self, int: i64) -> Option<u32> {
        let index = usize::try_from(int).unwrap_or(usize::MAX);
        match self.dense.get(index) {
            Some(&number) if number != NULL => Some(number),
            _ => self.number_of_other_int(int, index),
        }
    }

    #[inline(never)]
    fn number_of_other_int(&mut self, int: i64, index: usize) -> Option<u32> {
        let hash = hash_of_int(int) as u32;
        // It may have been too large for `dense` when it first came.
        let found = self.find(hash, |other| matches!(other, Value::Int(other) if *other == int));
        if index >= 4 * self.values.len() + DENSE_SLACK {
            return found.or_else(|| self.insert(hash, Value::Int(int)));
        }
        let number = found.or_else(|| self.push(Value::Int(int)))?;
        if index >= self.dense.len() {
            self.dense.resize(index + 1, NULL);
        }
        self.dense[index] = number;
        Some(number)
    }

    /// As [`Interner::number`], of a string.
    pub(super) fn number_of_text(&mut self, text: &str) -> Option<u32> {
        self.find_or_insert(
            hash_of_text(text),
            |other| matches!(other, Value::Str(other) if other == text),
            || Value::Str(text.to_owned()),
        )
    }

    fn find_or_insert(
        &mut self,
        hash_of_it: u64,
        is_it: impl Fn(&Value) -> bool,
        make: impl FnOnce() -> Value,
    ) -> Option<u32> {
        let hash = hash_of_it as u32;
        self.find(hash, is_it).or_else(|| self.insert(hash, make()))
    }

    fn find(&self, hash: u32, is_it: impl Fn(&Value) -> bool) -> Option<u32> {
        let found = self.numbers.find(Entry::spread(hash), |entry| {
            entry.hash == hash && is_it(&self.values[entry.number as usize - 1])
        });
        found.map(|entry| entry.number)
    }

    fn insert(&mut self, hash: u32, value: Value) -> Option<u32> {
        let number = self.push(value)?;
        let entry = Entry { hash, number };
        self.numbers
            .insert_unique(Entry::spread(hash), entry, |entry| Entry::spread(entry.hash));
        Some(number)
    }

    fn push(&mut self, value: Value) -> Option<u32> {
        let number = Some(self.len()).filter(|&number| number < NUMBERS_MAX)?;
        self.values.push(value);
        Some(number)
    }

    /// How many values there are, with null.
    #[inline]
    pub(super) fn len(&self) -> u32 {
        self.values.len() as u32 + 1
    }

    /// The value of that number.
    #[inline]
    pub(super) fn get(&self, number: u32) -> &Value {
        match number {
            NULL => &NULL_VALUE,
            number => &self.values[number as usize - 1],
        }
    }

    /// All values but null.
    pub(super) fn all(&self) -> impl Iterator<Item = &Value> {
        self.values.iter()
    }

    /// The string of that number; empty for other values.
    #[inline]
    pub(super) fn text(&self, number: u32) -> &str {
        match self.get(number) {
            Value::Str(text) => text,
            _ => "",
        }
    }
}

fn hash_of_text(text: &str) -> u64 {
    let mut hasher = FxHasher::default();
    hash_text_into(text, &mut hasher);
    hasher.finish()
}

fn hash_of_int(int: i64) -> u64 {
    let mut hasher = FxHasher::default();
    hasher.write_i64(int);
    hasher.finish()
}

fn hash(value: &Value) -> u64 {
    let mut hasher = FxHasher::default();
    hash_into(value, &mut hasher);
    hasher.finish()
}

fn hash_text_into(text: &str, hasher: &mut FxHasher) {
    hasher.write(text.as_bytes());
}

/// The kind is not hashed: a string rarely has the hash of an integer.
fn hash_into(value: &Value, hasher: &mut FxHasher) {
    match value {
        Value::Null => hasher.write_u8(0),
        Value::Int(int) => hasher.write_i64(*int),
        Value::Str(text) => hash_text_into(text, hasher),
        Value::List(items) => {
            hasher.write_usize(items.len());
            items.iter().for_each(|item| hash_into(item, hasher));
        }
        Value::Bool(it) => hasher.write_u8(1 + u8::from(*it)),
        Value::Number(number) => hash_text_into(number.as_str(), hasher),
        Value::Map(map) => {
            for (key, value) in map.entries() {
                hash_into(key, hasher);
                hash_into(value, hasher);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_integer_keeps_its_number_when_smaller_ones_catch_up_with_it() {
        let mut table = Interner::default();
        let early = table.number_of_int(50_000);
        let numbers: Vec<_> = (0..60_000).map(|int| table.number_of_int(int)).collect();
        assert_eq!((numbers[50_000], table.number_of_int(50_000)), (early, early));
        assert_eq!(table.values.len(), 60_000);
    }

    #[test]
    fn equal_values_have_one_number_and_others_another() {
        let mut table = Interner::default();
        let mut values = vec![Value::Null, "".into(), "0".into(), Value::List(vec![])];
        values.extend((-500..500).map(Value::Int));
        values.extend((0..500).map(|i| Value::Str(i.to_string())));
        values.extend((0..500).map(|i| Value::pair(i.into(), Value::Null)));
        values.push(Value::List(vec![Value::List(vec![])]));
        values.extend([true.into(), false.into(), Value::number("0.5").unwrap()]);
        values.extend((0..9).map(|i| Value::map([("a".into(), i.into())])));
        let mut distinct = values.clone();
        distinct.sort();
        distinct.dedup();
        let numbers: Vec<u32> = distinct
            .iter()
            .map(|value| table.number(value).unwrap())
            .collect();
        assert_eq!(numbers, (0..distinct.len() as u32).collect::<Vec<_>>());
        for value in &values {
            let number = table.number(value).unwrap();
            assert_eq!(table.get(number), value);
        }
        assert_eq!(table.values.len() + 1, distinct.len());
        let x = table.number_of_text("x").unwrap();
        assert_eq!((table.number(&"x".into()), table.text(x)), (Some(x), "x"));
        assert_eq!(table.text(NULL), "");
    }
}
