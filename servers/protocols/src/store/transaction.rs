//! Transactions on several registers.
//!
//! A transaction is one command, so nothing comes between its parts. To make it all or nothing, all parts are first
//! checked on the shapes of the registers, and values change only if no part is refused.
//!
//! It may have conditions. They are about the state before the transaction, wherever they stand among its parts: so a client
//! can read, compute, and write only if nobody has written in between.

use std::collections::BTreeMap;

use super::answer::{Answer, Refusal};
use super::command::Name;
use super::register::{Register, Shape};
use super::state::Objects;
use super::value::{OBJECT_WEIGHT_MAX, Value};
use crate::coded;

/// The most parts that a transaction has.
pub(super) const PARTS_MAX: usize = 256;

/// What a part of a transaction does.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Access {
    /// Reads a register.
    Read,
    /// Sets a register.
    Write,
    /// Appends to the list that a register holds.
    Append,
    /// A condition: the transaction runs only if the register holds this value before it.
    If,
}

/// A part of a transaction.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Part {
    /// What it does.
    pub access: Access,
    /// To which register.
    pub key: String,
    /// The value to write, append or compare. For a read: null in the command, and the result in the answer.
    pub value: Value,
}

impl Part {
    /// Its approximate size in memory.
    pub(super) fn weight(&self) -> usize {
        self.key.len() + self.value.weight()
    }
}

/// Does all parts in their order, or none.
pub(super) fn transact(objects: &mut Objects, mut parts: Vec<Part>) -> Result<Answer, Refusal> {
    for part in parts.iter().filter(|part| part.access == Access::If) {
        let observed = read(objects, &part.key)?;
        if observed != part.value {
            return Ok(Answer::Kept { observed });
        }
    }
    check(objects, &parts)?;
    for part in &mut parts {
        match part.access {
            Access::Read => part.value = read(objects, &part.key)?,
            Access::Write => objects.put(&part.key, Register::new(part.value.clone()))?,
            Access::Append => {
                objects.update(&part.key, |register: &mut Register| {
                    register.append(part.value.clone())
                })??;
            }
            Access::If => {}
        }
    }
    Ok(Answer::Transaction(parts))
}

/// Does a transaction that only reads.
pub(super) fn query(objects: &Objects, parts: &[Part]) -> Result<Answer, Refusal> {
    check(objects, parts)?;
    let mut parts = parts.to_vec();
    for part in &mut parts {
        part.value = read(objects, &part.key)?;
    }
    Ok(Answer::Transaction(parts))
}

fn read(objects: &Objects, key: &str) -> Result<Value, Refusal> {
    let register: Option<&Register> = objects.get(key)?;
    Ok(register
        .map(|register| register.value().clone())
        .unwrap_or_default())
}

/// Checks that all parts can be done, and that the answer is small enough to be remembered.
fn check(objects: &Objects, parts: &[Part]) -> Result<(), Refusal> {
    let mut shapes: BTreeMap<&str, Shape> = BTreeMap::new();
    let mut answer = 0;
    for part in parts {
        let key = part.key.as_str();
        let before = match shapes.get(key) {
            Some(shape) => *shape,
            None => {
                let register: Option<&Register> = objects.get(key)?;
                register.map_or_else(|| Register::default().shape(), Register::shape)
            }
        };
        let after = match part.access {
            Access::Read | Access::If => before,
            Access::Write => Shape::of(&part.value),
            Access::Append => before.append(&part.value)?,
        };
        answer += match part.access {
            Access::Read => before.weight(),
            Access::Write | Access::Append | Access::If => part.weight(),
        };
        shapes.insert(key, after);
    }
    if answer > OBJECT_WEIGHT_MAX {
        return Err(Refusal::TooLarge);
    }
    Ok(())
}

coded!(Part { access, key as Name, value });

coded!(enum Access, "a part of a transaction" {
    0 => Read,
    1 => Write,
    2 => Append,
    3 => If,
});
