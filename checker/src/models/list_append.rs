//! Transactions that read lists and append to them. A read shows in which order the appends came, so this finds the most.
//!
//! | f | value invoked | value completed |
//! |---|---|---|
//! | `txn` | a list of `["r", key, null]` and `["append", key, element]` | the same, with the lists that were read |
//!
//! Initially every list is empty, or the `initial` one; a list of `[key, list]` gives each its own. Null is the empty list. No
//! element may be appended to a list twice. More is said at the top of `transaction.rs`.

use partita_history::Value;
use partita_transactions::Objects;

use super::transaction::{Transactions, Writes};
use crate::specification::{Facts, Model, items_of};

pub(crate) const MODEL: Model = Model {
    name: "list-append",
    summary: "transactions that read lists and append to them; isolation levels",
    specification: |options| Box::new(Transactions::new(&WRITES, options)),
};

static WRITES: Writes = Writes {
    facts: Facts { model: MODEL.name },
    names: &["append"],
    effect: |before, element| {
        let elements = items_of(before).iter().chain([element]);
        Value::List(elements.cloned().collect())
    },
    objects: Objects::Lists,
};
