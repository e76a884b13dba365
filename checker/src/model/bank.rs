//! Accounts between which money is moved (docs/algorithms.md, Invariants).
//!
//! | f | value invoked | value completed |
//! |---|---|---|
//! | `transfer` | anything: `[from, to, amount]`, say | anything |
//! | `read` | anything | the balances of all accounts: a map, or a list of `[account, balance]` |
//!
//! All reads must show the same accounts and the same total, and no balance below zero. Which accounts there are, and what is in
//! them, the reads say themselves, or `initial`, which is written as they are. Each key is a bank by itself.

use partita_history::{History, OpId, Operation, Outcome, Value};
use rustc_hash::FxHashMap;

use super::words::{self, Name, Quoted, Start, class, function, integer, list};
use super::{Class, Facts, Function, Model, Options, Specification, facts, functions};
use crate::InputError;
use crate::entire::{Entire, Found};
use crate::invariants;
use crate::linearizability::words::{Words, client_via, sentence};

pub(super) const MODEL: Model = Model {
    name: "bank",
    summary: "transfer, read all balances: the total stays the same, no balance is negative",
    specification: |options| {
        let expected = "the balances of all accounts, as a map";
        let start = Start::new("bank", options, Value::Null, expected, |initial| {
            balances(initial).map(|balances| sum(&balances))
        });
        Box::new(Bank { start })
    },
};

const TRANSFER: &str = "transfer";
const READ: &str = "read";
const FUNCTIONS: &[Function] = &[Function::new(TRANSFER, &["move", "pay"]), functions::READ];

/// A read of which one balance is below zero; its argument is that account and its balance.
const OVERDRAWN: &str = "read an overdrawn account";

/// Its state is what must stay the same: the accounts, and their total; null before anybody has read it.
struct Bank {
    start: Start,
}

/// The accounts with their balances, by name, if that is what the value is.
fn balances(value: &Value) -> Option<Vec<(Value, i64)>> {
    // JSON can write the names of accounts only as text.
    let named = |account: &Value| integer(account).filter(|number| number.to_string() == account.to_string());
    let balance = |(account, balance): (&Value, &Value)| match integer(balance)? {
        Value::Int(balance) => Some((named(account).unwrap_or_else(|| account.clone()), balance)),
        _ => None,
    };
    let mut balances: Vec<_> = match value {
        Value::Map(map) => map
            .entries()
            .iter()
            .map(|(account, held)| balance((account, held)))
            .collect::<Option<_>>()?,
        Value::List(pairs) => pairs
            .iter()
            .map(|pair| balance(pair.as_pair()?))
            .collect::<Option<_>>()?,
        _ => return None,
    };
    balances.sort();
    Some(balances)
}

/// `[accounts, total]`
fn sum(balances: &[(Value, i64)]) -> Value {
    let total = balances
        .iter()
        .fold(0_i64, |total, (_, balance)| total.saturating_add(*balance));
    let accounts = balances.iter().map(|(account, _)| account.clone()).collect();
    Value::pair(Value::List(accounts), Value::Int(total))
}

impl Specification for Bank {
    fn initial(&self) -> Value {
        self.start.state()
    }

    fn functions(&self) -> &'static [Function] {
        FUNCTIONS
    }

    fn facts(&self) -> &'static Facts {
        &Facts {
            entire: Some(&Entire {
                checker: "bank",
                judge,
                verify: Some(invariants::verify),
            }),
            ..facts::UNKNOWN
        }
    }

    fn classify(&self, operation: &Operation) -> Result<Option<Class>, String> {
        self.start.check()?;
        let f = function("bank", FUNCTIONS, operation)?;
        if f == TRANSFER || operation.outcome != Outcome::Ok {
            return Ok(None);
        }
        let Some(balances) = balances(operation.output) else {
            return Err("`read` must give each account with its balance, an integer".to_owned());
        };
        let overdrawn = balances.iter().find(|(_, balance)| *balance < 0);
        Ok(Some(match overdrawn {
            Some((account, balance)) => {
                let which = Value::pair(account.clone(), Value::Int(*balance));
                class(OVERDRAWN, which, Value::Null)
            }
            None => class(READ, Value::Null, sum(&balances)),
        }))
    }

    fn step(&self, state: &Value, class: &Class) -> Option<Value> {
        let is_possible = class.action == READ && (state.is_null() || *state == class.result);
        is_possible.then(|| class.result.clone())
    }

    fn describe(&self, operation: &Operation) -> String {
        let bank = operation
            .key
            .map_or(String::new(), |key| format!(" of {}", Name("", Some(key))));
        match (operation.f, operation.input) {
            (READ, _) => format!("read all accounts{bank}{}", words::found(operation)),
            (_, Value::List(transfer)) if transfer.len() == 3 => format!(
                "transfer {} from {} to {}{bank}{}",
                transfer[2],
                transfer[0],
                transfer[1],
                words::known(operation)
            ),
            (_, transfer) => format!("transfer {}{bank}{}", Quoted(transfer), words::known(operation)),
        }
    }

    fn describe_state(&self, _: Option<&Value>, state: &Value) -> String {
        match state.as_pair() {
            Some((accounts, total)) => format!("{} accounts hold {total} in total", list(accounts).len()),
            None => "nobody has read the accounts".to_owned(),
        }
    }

    fn describe_need(&self, class: &Class) -> String {
        match class.result.as_pair() {
            Some((_, total)) => format!("it read {total} in total"),
            None => "it read a balance below zero".to_owned(),
        }
    }
}

/// Compares each read with the first.
fn judge(
    history: &History,
    options: &Options,
    stop: &(dyn Fn() -> bool + Sync),
) -> Result<Found, InputError> {
    let specification = (MODEL.specification)(options);
    let initial = specification.initial();
    let words = Words::new(history);
    let mut firsts: FxHashMap<Option<&Value>, (Value, Option<OpId>)> = FxHashMap::default();
    let look = |id, class: Class| {
        let operation = history.operation(id);
        let read = || {
            let when = sentence(&words.ended(operation));
            format!("{when} {} read", client_via(operation))
        };
        if let Some((account, balance)) = class.argument.as_pair() {
            let story = format!(
                "{} a balance of {balance} in account {account}: nobody may spend what isn't there.",
                read()
            );
            return Some(("negative balance", vec![id], story));
        }
        let (expected, first) = firsts
            .entry(operation.key)
            .or_insert_with(|| match initial.is_null() {
                true => (class.result.clone(), Some(id)),
                false => (initial.clone(), None),
            });
        let ((accounts, total), (now, sum)) = (expected.as_pair()?, class.result.as_pair()?);
        let before = || match first.map(|first| history.operation(first)) {
            Some(other) => format!("{} had read", client_via(other)),
            None => "at first there were".to_owned(),
        };
        let (name, story) = if accounts != now {
            let story = format!(
                "{} the accounts {now}, but {} {accounts}: none may come or go.",
                read(),
                before()
            );
            ("accounts changed", story)
        } else if total != sum {
            let story = format!(
                "{} {sum} in all accounts together, but {} {total}: transfers don't change the total.",
                read(),
                before()
            );
            ("total changed", story)
        } else {
            return None;
        };
        Some((name, first.iter().copied().chain([id]).collect(), story))
    };
    invariants::judge(
        history,
        &*specification,
        stop,
        look,
        |reads, wrong, first| match first {
            None => format!("All {reads} reads show the same total and no negative balance."),
            Some(name) => format!("Of {reads} reads, {wrong} show what can't be ({name})."),
        },
    )
}
