//! Internal consistency: a read of a list must agree with the same transaction's earlier reads and appends.

use partita_history::{History, Value};
use rustc_hash::FxHashMap;

use crate::display;
use crate::version_index::Txn;

/// From this many keys on, a map is faster than a scan.
const FEW: usize = 16;

/// The keys that one transaction has touched so far. It is reused for the next transaction.
#[derive(Default)]
pub(super) struct TxnState<'a> {
    touched: Vec<Touched<'a>>,
    /// Where the keys are in `touched`, if there are many.
    places: FxHashMap<u32, usize>,
    appended: Vec<(u32, &'a Value)>,
}

#[derive(Clone, Copy)]
struct Touched<'a> {
    key: u32,
    /// What other transactions had appended, if the key was read.
    read: Option<Read<'a>>,
    /// How many elements the transaction has appended.
    appended: u32,
    /// How many it had appended at the time of that read.
    appended_at_read: u32,
}

/// The part of a read that other transactions appended.
#[derive(Clone, Copy)]
struct Read<'a> {
    elements: &'a [Value],
    /// It is a prefix of the key's longest read.
    fits: bool,
}

impl Read<'_> {
    fn is_same(self, other: Read<'_>) -> bool {
        match self.fits && other.fits {
            true => self.elements.len() == other.elements.len(),
            false => self.elements == other.elements,
        }
    }
}

/// What a read says.
pub(super) struct Seen {
    /// The length of the list, if this is an external read.
    pub(super) external: Option<u32>,
    /// It contradicts what the transaction did and saw before.
    pub(super) contradiction: Option<Expected>,
}

/// What a transaction should have read.
pub(super) enum Expected {
    /// What it had read before.
    Again,
    /// What it had read before, and what it appended.
    Longer,
    /// Its own elements, at the end.
    OwnSuffix,
}

impl<'a> TxnState<'a> {
    /// A new transaction begins.
    pub(super) fn begin(&mut self) {
        self.touched.clear();
        self.appended.clear();
        if !self.places.is_empty() {
            self.places.clear();
        }
    }

    fn touch(&mut self, key: u32) -> &mut Touched<'a> {
        let found = match self.touched.len() {
            0..FEW => self.touched.iter().position(|it| it.key == key),
            _ => {
                if self.places.is_empty() {
                    let known = self.touched.iter().enumerate();
                    self.places.extend(known.map(|(at, it)| (it.key, at)));
                }
                self.places.get(&key).copied()
            }
        };
        let at = found.unwrap_or_else(|| {
            if !self.places.is_empty() {
                self.places.insert(key, self.touched.len());
            }
            self.touched.push(Touched {
                key,
                read: None,
                appended: 0,
                appended_at_read: 0,
            });
            self.touched.len() - 1
        });
        &mut self.touched[at]
    }

    /// It appends an element. Returns whether it has read that element already, in a read behind an append of its own. Other
    /// reads are external, and are compared with the order of versions.
    pub(super) fn append(&mut self, key: u32, element: &'a Value) -> bool {
        self.appended.push((key, element));
        let touched = self.touch(key);
        touched.appended += 1;
        touched.appended_at_read > 0 && touched.read.is_some_and(|read| read.elements.contains(element))
    }

    /// It reads a list. `fits` means that all reads so far are prefixes of one list, so comparing lengths is enough.
    pub(super) fn read(&mut self, key: u32, read: &'a [Value], fits: bool) -> Seen {
        let length = read.len() as u32;
        let appended = self.touch(key).appended;
        let mut mine = self.appended.iter().rev().filter(|(other, _)| *other == key);
        let ends_with_mine =
            appended <= length && read.iter().rev().zip(&mut mine).all(|(a, (_, b))| a == *b);
        let known = self.touch(key).read;
        if !ends_with_mine {
            return Seen {
                external: fits.then_some(length),
                contradiction: Some(match known {
                    Some(_) => Expected::Longer,
                    None => Expected::OwnSuffix,
                }),
            };
        }
        let left_by_others = Read {
            elements: &read[..(length - appended) as usize],
            fits,
        };
        let is_as_before = known.is_none_or(|known| known.is_same(left_by_others));
        let touched = self.touch(key);
        (touched.read, touched.appended_at_read) = (Some(left_by_others), appended);
        Seen {
            external: (fits && appended == 0).then_some(length),
            contradiction: (!is_as_before).then_some(match appended {
                0 => Expected::Again,
                _ => Expected::Longer,
            }),
        }
    }
}

impl Expected {
    /// What happened, in words.
    pub(super) fn story(&self, history: &History, txn: Txn, key: &Value, read: &[Value]) -> String {
        let who = display::name_and_client(history, txn);
        let found = display::list(read);
        match self {
            Expected::Again => format!(
                "{who} read {key} a second time and found {found}, which is not what it had found before, although it had not \
                 changed {key} itself."
            ),
            Expected::Longer => format!(
                "{who} read {key} again and found {found}, which is not what it had found before, followed by what it had \
                 appended since."
            ),
            Expected::OwnSuffix => format!(
                "{who} appended to {key} and then read {key} = {found}, without its own elements at the end."
            ),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_same_list_read_twice_is_no_contradiction_even_if_others_read_another() {
        let [list, other] = [[1, 2], [1, 3]].map(|list| list.map(Value::Int));
        for fits in [true, false] {
            let mut own = TxnState::default();
            own.begin();
            assert!(own.read(0, &list, fits).contradiction.is_none());
            assert!(own.read(0, &list, fits).contradiction.is_none());
            assert!(own.read(0, &list[..1], fits).contradiction.is_some());
            own.begin();
            assert!(own.read(0, &list, true).contradiction.is_none());
            assert!(own.read(0, &other, false).contradiction.is_some());
        }
    }
}
