//! Stores the values of a history.
//!
//! Transactions are rarely equal, and as trees they would take kilobytes each. So they are packed: twelve bytes for each
//! micro-operation, and the lists that were read of a key share their common prefix. A packed transaction becomes a tree only
//! if somebody asks for that. All other values are interned.

use std::borrow::Cow;
use std::sync::OnceLock;

use rustc_hash::FxHashMap;

use super::interner::{ABSENT, Interner, NULL, NUMBERS_MAX};
use super::value_tokens::{Token, Tokens};
use crate::Value;

/// The number of the first packed transaction.
const PACKED: u32 = NUMBERS_MAX;

/// The functions of micro-operations.
pub(super) const FUNCTIONS: [&str; 5] = ["r", "read", "w", "write", "append"];
pub(super) const APPEND: u32 = 4;

const LENGTH_BITS: u32 = 29;
/// The length of a step that has no shared list.
const NO_LIST: u32 = (1 << LENGTH_BITS) - 1;

/// A packed micro-operation.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) struct PackedMicroOp {
    pub(super) key: u32,
    /// The number of its value, or of its shared list; [`ABSENT`] for a read that is written without a value.
    value: u32,
    /// Its index in [`FUNCTIONS`], above the length of the list that it read.
    shape: u32,
}

impl PackedMicroOp {
    fn new(f: u32, key: u32, (value, length): (u32, u32)) -> PackedMicroOp {
        let shape = f << LENGTH_BITS | length;
        PackedMicroOp { key, value, shape }
    }

    #[inline]
    pub(super) fn f(self) -> u32 {
        self.shape >> LENGTH_BITS
    }

    /// The number of its value; none if it read a list.
    #[inline]
    pub(super) fn number(self) -> Option<u32> {
        let number = if self.value == ABSENT { NULL } else { self.value };
        (self.shape & NO_LIST == NO_LIST).then_some(number)
    }
}

#[inline]
pub(super) fn is_read(f: u32) -> bool {
    f < 2
}

/// The function of a list with this first item and this many items, if it is a micro-operation.
fn function(name: &str, items: usize) -> Option<u32> {
    // Keywords that were turned into JSON may keep their colon.
    let name = name.strip_prefix(':').unwrap_or(name);
    let f = FUNCTIONS.iter().position(|known| *known == name)? as u32;
    // Some tools leave out the value of a read that has not completed.
    (items == 3 || items == 2 && is_read(f)).then_some(f)
}

fn function_of(item: &Value) -> Option<u32> {
    match item.items() {
        parts @ [Value::Str(name), ..] => function(name, parts.len()),
        _ => None,
    }
}

#[derive(Clone)]
struct Packed {
    first: u32,
    end: u32,
    tree: OnceLock<Box<Value>>,
}

/// All values of a history, by number. Methods that give numbers give `None` if there are too many.
#[derive(Clone, Default)]
pub(super) struct ValueStore {
    pub(super) interner: Interner,
    packed: Vec<Packed>,
    steps: Vec<PackedMicroOp>,
    lists: Vec<Vec<Value>>,
    /// For each key, the list that its last read was a prefix of.
    last_list: FxHashMap<u32, u32>,
}

impl ValueStore {
    /// Stores an argument or a result.
    pub(super) fn store(&mut self, value: &Value) -> Option<u32> {
        let items = value.items();
        if items.is_empty() || !items.iter().all(|item| function_of(item).is_some()) {
            return self.interner.number(value);
        }
        let first = self.steps.len();
        for item in items {
            let (f, parts) = (function_of(item)?, item.items());
            let key = self.interner.number(&parts[1])?;
            let value = match parts.get(2) {
                None => (ABSENT, NO_LIST),
                Some(Value::List(read)) if is_read(f) => self.share(key, read, Value::eq, Value::clone)?,
                Some(value) => (self.interner.number(value)?, NO_LIST),
            };
            self.steps.push(PackedMicroOp::new(f, key, value));
        }
        self.end_transaction(first)
    }

    /// As [`ValueStore::store`]; the usual values need no tree.
    pub(super) fn store_tokens(&mut self, mut tokens: Tokens<'_>) -> Option<u32> {
        let [Token::List(_), Token::List(_), Token::Text(_), ..] = tokens.rest else {
            return self.intern_tokens(&mut tokens);
        };
        let first = self.steps.len();
        if self.pack_tokens(tokens).is_some() {
            return self.end_transaction(first);
        }
        self.steps.truncate(first);
        self.store(&tokens.value())
    }

    /// Takes the next value, and interns it.
    #[inline(always)]
    pub(super) fn intern_tokens(&mut self, tokens: &mut Tokens<'_>) -> Option<u32> {
        let number = match tokens.rest.first()? {
            Token::Null => Some(NULL),
            Token::Int(int) => self.interner.number_of_int(*int),
            Token::Text(span) => self.interner.number_of_text(span.of(tokens.text)),
            Token::Bool(_) | Token::List(_) | Token::Map(_) => return self.intern_tree(tokens),
        };
        tokens.token();
        number
    }

    fn intern_tree(&mut self, tokens: &mut Tokens<'_>) -> Option<u32> {
        self.interner.number_owned(tokens.value())
    }

    /// `None` if it is no transaction, or one that read lists of lists.
    fn pack_tokens(&mut self, mut tokens: Tokens<'_>) -> Option<()> {
        let text = tokens.text;
        let Token::List(steps) = tokens.token() else {
            return None;
        };
        for _ in 0..steps {
            let (Token::List(parts), Token::Text(name)) = (tokens.token(), tokens.token()) else {
                return None;
            };
            let f = function(name.of(text), parts as usize)?;
            let key = self.intern_tokens(&mut tokens)?;
            let value = match tokens.rest {
                _ if parts == 2 => (ABSENT, NO_LIST),
                [Token::List(length), rest @ ..] if is_read(f) => {
                    let (read, rest) = rest.split_at_checked(*length as usize)?;
                    if read
                        .iter()
                        .any(|token| matches!(token, Token::List(_) | Token::Map(_)))
                    {
                        return None;
                    }
                    tokens.rest = rest;
                    let make = |token: &Token| {
                        let rest = std::slice::from_ref(token);
                        Tokens { rest, text }.value()
                    };
                    let is_same = |token: &Token, value: &Value| match (token, value) {
                        (Token::Int(a), Value::Int(b)) => a == b,
                        (Token::Text(a), Value::Str(b)) => a.of(text) == b,
                        _ => make(token) == *value,
                    };
                    self.share(key, read, is_same, make)?
                }
                _ => (self.intern_tokens(&mut tokens)?, NO_LIST),
            };
            self.steps.push(PackedMicroOp::new(f, key, value));
        }
        Some(())
    }

    /// Stores a list that was read of a key: which shared list it is a prefix of, and its length.
    fn share<T>(
        &mut self,
        key: u32,
        read: &[T],
        is_same: impl Fn(&T, &Value) -> bool,
        make: impl Fn(&T) -> Value,
    ) -> Option<(u32, u32)> {
        let length = u32::try_from(read.len())
            .ok()
            .filter(|&length| length < NO_LIST)?;
        let new = u32::try_from(self.lists.len())
            .ok()
            .filter(|&new| new != ABSENT)?;
        let last = self.last_list.entry(key).or_insert(new);
        match self.lists.get_mut(*last as usize) {
            Some(list) if read.iter().zip(&*list).all(|(a, b)| is_same(a, b)) => {
                list.extend(read.get(list.len()..).unwrap_or_default().iter().map(make));
            }
            _ => {
                *last = new;
                self.lists.push(read.iter().map(make).collect());
            }
        }
        Some((*last, length))
    }

    fn end_transaction(&mut self, first: usize) -> Option<u32> {
        let number = u32::try_from(self.packed.len()).ok()?.checked_add(PACKED);
        let number = number.filter(|&number| number != ABSENT)?;
        self.packed.push(Packed {
            end: u32::try_from(self.steps.len()).ok()?,
            first: first as u32,
            tree: OnceLock::new(),
        });
        Some(number)
    }

    /// `earlier` if the value that was stored last equals it, and else `last`. So equal values of one operation have one number.
    pub(super) fn merge_last(&mut self, last: u32, earlier: u32) -> u32 {
        let is_newest =
            last != earlier && last.checked_sub(PACKED) == Some((self.packed.len() as u32).wrapping_sub(1));
        if is_newest
            && self.steps(last) == self.steps(earlier)
            && let Some(packed) = self.packed.pop()
        {
            self.steps.truncate(packed.first as usize);
            return earlier;
        }
        last
    }

    /// The steps of a packed transaction.
    #[inline]
    pub(super) fn steps(&self, number: u32) -> Option<&[PackedMicroOp]> {
        let packed = self.packed.get(number.checked_sub(PACKED)? as usize)?;
        Some(&self.steps[packed.first as usize..packed.end as usize])
    }

    /// The value of that number.
    #[inline]
    pub(super) fn get(&self, number: u32) -> &Value {
        match number.checked_sub(PACKED) {
            None => self.interner.get(number),
            Some(packed) => self.tree(&self.packed[packed as usize]),
        }
    }

    /// The value of that number, unless it is [`ABSENT`].
    #[inline]
    pub(super) fn get_if_present(&self, number: u32) -> Option<&Value> {
        (number != ABSENT).then(|| self.get(number))
    }

    fn tree<'s>(&'s self, packed: &'s Packed) -> &'s Value {
        let unpack = |&step: &PackedMicroOp| {
            let f = FUNCTIONS[step.f() as usize].into();
            let key = self.interner.get(step.key).clone();
            Value::List(match step.value {
                ABSENT => vec![f, key],
                _ => vec![f, key, self.value_of(step).into_owned()],
            })
        };
        let steps = &self.steps[packed.first as usize..packed.end as usize];
        packed
            .tree
            .get_or_init(|| Box::new(Value::List(steps.iter().map(unpack).collect())))
    }

    /// The list that a step read.
    #[inline]
    pub(super) fn list_of(&self, step: PackedMicroOp) -> Option<&[Value]> {
        let length = Some(step.shape & NO_LIST).filter(|&length| length != NO_LIST)?;
        Some(&self.lists[step.value as usize][..length as usize])
    }

    /// What a step wrote or read.
    pub(super) fn value_of(&self, step: PackedMicroOp) -> Cow<'_, Value> {
        match step.number() {
            Some(number) => Cow::Borrowed(self.interner.get(number)),
            None => Cow::Owned(Value::List(self.list_of(step).unwrap_or_default().to_vec())),
        }
    }

    /// All values but null. It unpacks every transaction.
    pub(super) fn all(&self) -> impl Iterator<Item = &Value> {
        let transactions = self.packed.iter().map(|packed| self.tree(packed));
        self.interner.all().chain(transactions)
    }

    /// The interned values, and the elements of shared lists.
    pub(super) fn parts(&self) -> impl Iterator<Item = &Value> {
        self.interner.all().chain(self.lists.iter().flatten())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn value(json: &str) -> Value {
        Value::from_json(json).unwrap()
    }

    #[test]
    fn packed_and_unpacked_values_round_trip() {
        let mut store = ValueStore::default();
        let stored = [
            (
                r#"[["r","x",[1,2]],["append","x",3],["read","y"],["w",[1],[2]]]"#,
                true,
            ),
            (
                r#"[["r","x",[1]],["r","x",[]],["r","x",null],["write",null,{"a":1}]]"#,
                true,
            ),
            (
                r#"[["r","x",[1,2,3]],["r","x",[1,3]],["r","x",[1,2,3,[4]]]]"#,
                true,
            ),
            (r#"[["r","x",1],["cas","x",[1,2]]]"#, false),
            (r#"[["w","x"]]"#, false),
            (r#"[["r","x",1,2]]"#, false),
            ("[]", false),
        ]
        .map(|(json, is_packed)| (store.store(&value(json)).unwrap(), json, is_packed));
        for (number, json, is_packed) in stored {
            assert_eq!(store.steps(number).is_some(), is_packed, "{json}");
            assert_eq!(*store.get(number), value(json));
        }
    }

    #[test]
    fn reads_of_a_list_that_grows_take_the_room_of_the_longest() {
        let mut store = ValueStore::default();
        for length in (0..100).chain([7, 0]) {
            let read = Value::List((0..length).map(Value::Int).collect());
            store.store(&[["r".into(), "x".into(), read]].into()).unwrap();
        }
        assert_eq!(store.lists.concat().len(), 99);
    }
}
