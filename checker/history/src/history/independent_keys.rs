//! Keys inside values: `[key value]`, as tests with `jepsen.independent` and Maelstrom write them.

use rustc_hash::FxHashMap;

use super::{ABSENT, History, NULL, ValueStore};
use crate::{Operation, Outcome, PairingError, Value};

/// What an operation looks like.
#[derive(Clone, Copy)]
struct Shape {
    /// Whether the operation is invoked with `[key nil]`.
    asks: bool,
    /// Whether it gave `[key value]` back, if it ended ok.
    answers: Option<bool>,
    /// Whether the operation has a key, and then one argument, or two: `[key value]`, `[key from to]`.
    has_key: bool,
}

/// The key and what follows it, if it may be a key.
fn split(value: &Value) -> Option<(&Value, &[Value])> {
    match value {
        Value::List(items) => match &items[..] {
            [key, rest @ ..] if (1..=2).contains(&rest.len()) => Some((key, rest)),
            _ => None,
        },
        _ => None,
    }
}

/// What is left of a value without its key.
fn without_key(rest: &[Value]) -> Value {
    match rest {
        [value] => value.clone(),
        several => Value::List(several.to_vec()),
    }
}

/// Whether it only has places for what is to be read: `nil`, `[nil nil]`, `[[:r x nil]]`.
fn is_blank(value: &Value) -> bool {
    let is_place = |part: &Value| match part {
        Value::List(step) => matches!(&step[..], [Value::Str(f), _, Value::Null] if f == "r" || f == "read"),
        part => part.is_null(),
    };
    match value {
        Value::List(parts) => !parts.is_empty() && parts.iter().all(is_place),
        value => value.is_null(),
    }
}

impl Shape {
    fn at(operation: &Operation<'_>) -> Shape {
        let Some((_, rest)) = split(operation.input).filter(|(key, _)| !matches!(key, Value::Null)) else {
            return Shape {
                asks: false,
                answers: None,
                has_key: false,
            };
        };
        Shape {
            asks: matches!(rest, [asked] if is_blank(asked)),
            answers: (operation.outcome == Outcome::Ok).then(|| operation.output.as_pair().is_some()),
            has_key: true,
        }
    }
}

impl History {
    /// Whether the values contain their keys. Such values look like any other pair, such as `[from to]`, but only with
    /// keys is a read invoked with `[key nil]` and completed with `[key value]`. Numbers that count up with the
    /// operations are request ids, not keys.
    pub fn has_keys_in_values(&self) -> bool {
        if self.is_empty() || self.key.iter().any(|&key| key != ABSENT) {
            return false;
        }
        // For each function: whether all ask, and whether any answers. One damaged result must not hide the keys.
        let mut asks: FxHashMap<u16, (bool, Option<bool>)> = FxHashMap::default();
        let (mut counts, mut last) = (self.len() > 2, None);
        for (row, &f) in self.rows().zip(&self.f) {
            // Its first micro-operation is no key.
            if row.input_micro_ops().is_some() {
                return false;
            }
            let operation = row.operation();
            let shape = Shape::at(&operation);
            if !shape.has_key {
                return false;
            }
            let (all, any) = asks.entry(f).or_insert((true, None));
            *all &= shape.asks;
            *any = shape.answers.max(*any);
            let number = match split(operation.input) {
                Some((Value::Int(number), _)) => Some(*number),
                _ => None,
            };
            let next = last.map(|last: i64| last.checked_add(1));
            counts &= number.is_some() && next.is_none_or(|next| next == number);
            last = number;
        }
        !counts && asks.into_values().any(|(all, any)| all && any != Some(false))
    }

    /// Takes the keys out of the values of all operations that have no key of their own: `[key value]` becomes a key and
    /// a value, `[key from to]` a key and `[from to]`.
    ///
    /// # Errors
    /// If there are more values than can be numbered.
    pub fn take_keys_out_of_values(&mut self) -> Result<(), PairingError> {
        let old = std::mem::take(&mut self.values);
        let mut renumbering = Renumbering {
            old: &old,
            new: ValueStore::default(),
            numbers: FxHashMap::default(),
        };
        for id in 0..self.key.len() {
            let input = old.get(self.input[id]);
            let whole = (self.key[id] == ABSENT).then(|| split(input)).flatten();
            let Some((key, rest)) = whole else {
                for column in [
                    &mut self.key,
                    &mut self.input,
                    &mut self.output,
                    &mut self.observed,
                ] {
                    column[id] = renumbering.number(column[id])?;
                }
                continue;
            };
            self.key[id] = match key {
                Value::Null => ABSENT,
                key => renumbering.intern(key)?,
            };
            let same = self.output[id] == self.input[id];
            self.input[id] = renumbering.insert(&without_key(rest))?;
            for (column, same) in [(&mut self.output, same), (&mut self.observed, false)] {
                column[id] = match old.get_if_present(column[id]).and_then(split) {
                    _ if same => self.input[id],
                    Some((of, rest)) if of == key => renumbering.insert(&without_key(rest))?,
                    _ => renumbering.number(column[id])?,
                };
            }
        }
        for error in self.error.values_mut() {
            *error = renumbering.number(*error)?;
        }
        self.values = renumbering.new;
        Ok(())
    }
}

/// Copies values from one store to another, which drops those that are no longer used.
struct Renumbering<'a> {
    old: &'a ValueStore,
    new: ValueStore,
    numbers: FxHashMap<u32, u32>,
}

impl Renumbering<'_> {
    fn insert(&mut self, value: &Value) -> Result<u32, PairingError> {
        self.new.store(value).ok_or(PairingError::TooLong)
    }

    fn intern(&mut self, value: &Value) -> Result<u32, PairingError> {
        self.new.interner.number(value).ok_or(PairingError::TooLong)
    }

    /// The new number of what had this one.
    fn number(&mut self, old: u32) -> Result<u32, PairingError> {
        if matches!(old, NULL | ABSENT) {
            return Ok(old);
        }
        if let Some(&number) = self.numbers.get(&old) {
            return Ok(number);
        }
        let number = match self.old.steps(old) {
            Some(_) => self.insert(self.old.get(old))?,
            None => self.intern(self.old.get(old))?,
        };
        self.numbers.insert(old, number);
        Ok(number)
    }
}

#[cfg(test)]
mod tests {
    use crate::{History, jsonl};

    /// Lines such as `0 invoke read ["x",null]`.
    fn history(lines: &[&str]) -> History {
        let line = |line: &&str| {
            let [process, kind, f, value] = line.splitn(4, ' ').collect::<Vec<_>>()[..] else {
                panic!("four words")
            };
            format!(r#"{{"process":{process},"type":"{kind}","f":"{f}","value":{value}}}"#)
        };
        let text: Vec<String> = lines.iter().map(line).collect();
        jsonl::read(text.join("\n").as_bytes(), false).unwrap()
    }

    #[test]
    fn keys_are_found_and_taken_out() {
        let mut found = history(&[
            r#"0 invoke write ["x",3]"#,
            r#"0 ok write ["x",3]"#,
            r#"0 invoke cas ["x",[3,1]]"#,
            r#"1 invoke cas ["x",1,2]"#,
            r#"0 ok cas ["x",[3,1]]"#,
            r#"1 info cas null"#,
            r#"0 invoke read ["x",null]"#,
            r#"2 invoke read [7,null]"#,
            r#"0 ok read ["x",2]"#,
            r#"2 fail read [7,null]"#,
        ]);
        assert!(found.has_keys_in_values());
        found.take_keys_out_of_values().unwrap();
        let said = found.operations().map(|it| {
            let key = it.key.map(ToString::to_string);
            format!("{} {} {} {}", key.unwrap_or_default(), it.f, it.input, it.output)
        });
        assert_eq!(
            said.collect::<Vec<_>>(),
            [
                "x write 3 3",
                "x cas [3, 1] [3, 1]",
                "x cas [1, 2] null",
                "x read null 2",
                "7 read null null"
            ]
        );
    }

    #[test]
    fn other_pairs_are_no_keys() {
        let check = |what: &str, lines: &[&str]| assert!(!history(lines).has_keys_in_values(), "{what}");
        check("nothing", &[]);
        check(
            "a register that holds pairs",
            &[
                "0 invoke write [1,2]",
                "0 ok write [1,2]",
                "0 invoke cas [[1,2],[1,3]]",
                "0 ok cas [[1,2],[1,3]]",
                "1 invoke read null",
                "1 ok read [1,3]",
            ],
        );
        check(
            "compare-and-set from and to null",
            &[
                "0 invoke cas [1,null]",
                "0 ok cas [1,null]",
                "1 invoke cas [null,1]",
                "1 ok cas [null,1]",
            ],
        );
        check(
            "compare-and-set to null alone",
            &[
                "0 invoke cas [1,null]",
                "0 fail cas [1,null]",
                "1 invoke write 1",
                "1 ok write 1",
            ],
        );
        check(
            "several registers",
            &[
                r#"0 invoke write [["x",1],["y",2]]"#,
                r#"0 ok write [["x",1],["y",2]]"#,
                r#"1 invoke read ["x","y"]"#,
                r#"1 ok read [["x",1],["y",2]]"#,
            ],
        );
        check(
            "a transaction of two",
            &[
                r#"0 invoke txn [["r","x",null],["w","x",1]]"#,
                r#"0 ok txn [["r","x",null],["w","x",1]]"#,
            ],
        );
        check(
            "a list",
            &[
                "0 invoke append 1",
                "0 ok append 1",
                "1 invoke read null",
                "1 ok read [1,2]",
            ],
        );
        check(
            "a queue of pairs",
            &[
                "0 invoke enqueue [1,2]",
                "0 ok enqueue [1,2]",
                "1 invoke dequeue null",
                "1 ok dequeue [1,2]",
            ],
        );
        check(
            "numbers of requests",
            &[
                "0 invoke write [1,5]",
                "0 ok write [1,5]",
                "0 invoke read [2,null]",
                "0 ok read [2,5]",
                "0 invoke read [3,null]",
                "0 ok read [3,5]",
            ],
        );
        check(
            "keys beside the values",
            &[
                r#"0 invoke read [1,null],"key":"x""#,
                r#"0 ok read [1,2],"key":"x""#,
            ],
        );
    }
}
