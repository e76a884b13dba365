//! The bank workload's accounts on top of registers, for systems with conditional transactions. A client reads balances, and
//! writes new ones on the condition that they have not changed.

use partita_history::{Outcome, Value, object};
use tokio::time::{Instant, timeout_at};

use crate::client_skeleton::{Driver, OpError};
use crate::{Client, ClientOptions, Completion, Request};

/// The names of all accounts.
pub(crate) const ACCOUNTS: [&str; 8] = ["a1", "a2", "a3", "a4", "a5", "a6", "a7", "a8"];
/// The initial balance of an account.
pub(crate) const INITIAL: i64 = 10;
/// How often a transfer is tried on conflicts. With stale reads it would never succeed.
const TRIES: u32 = 3;

/// The client that the options ask for: `client` itself, or accounts on top of its multi-register transactions.
///
/// For that, its `txn` must also know the micro-operation `["if", key, value]`: unless the register holds that value
/// beforehand, nothing is done, and the completion has the value observed.
pub(crate) fn wrap(client: impl Driver, options: ClientOptions) -> Box<dyn Client> {
    let client = client.into_client(options.timeout);
    match options.object == object::ACCOUNTS.name {
        true => BankClient { registers: client }.into_client(options.timeout),
        false => client,
    }
}

struct BankClient<C: ?Sized> {
    registers: Box<C>,
}

impl<C: Client + ?Sized + 'static> Driver for BankClient<C> {
    fn disable_failover(&mut self) {
        self.registers.disable_failover();
    }

    async fn execute(&mut self, request: Request<'_>, deadline: Instant) -> Result<Completion, OpError> {
        match (request.f, transfer(request.value)) {
            ("read", _) => Ok(self.read(deadline, request).await),
            (_, Some(transfer)) => Ok(self.transfer(deadline, request, transfer).await),
            _ => Err(OpError::Definite("a transfer is [from, to, amount]".into())),
        }
    }
}

impl<C: Client + ?Sized> BankClient<C> {
    /// Reads all accounts at once.
    async fn read(&mut self, deadline: Instant, request: Request<'_>) -> Completion {
        let parts = ACCOUNTS.map(|account| part("r", &account.into(), Value::Null));
        let read = self.transact(deadline, request, &Value::List(parts.into())).await;
        if read.outcome != Outcome::Ok {
            return Completion {
                value: request.value.clone(),
                ..read
            };
        }
        if let Some(unreadable) = unreadable(&read) {
            return unreadable;
        }
        let held = values(&read.value);
        let balances = ACCOUNTS.iter().zip(held).map(|(account, held)| {
            let balance = balance(held).map_or_else(|| held.clone(), Value::Int);
            ((*account).into(), balance)
        });
        Completion {
            value: Value::map(balances),
            ..read.clone()
        }
    }

    async fn transfer(
        &mut self,
        deadline: Instant,
        request: Request<'_>,
        (from, to, amount): (&Value, &Value, i64),
    ) -> Completion {
        for _ in 0..TRIES {
            let parts = Value::List(vec![part("r", from, Value::Null), part("r", to, Value::Null)]);
            let read = self.transact(deadline, request, &parts).await;
            // However that ended, nothing was written yet.
            let refused = |why: &str| Completion {
                node: read.node.clone(),
                ..Completion::refused(request, why)
            };
            if read.outcome != Outcome::Ok {
                return refused(read.error.as_deref().unwrap_or("the balances were not read"));
            }
            if let Some(unreadable) = unreadable(&read) {
                return unreadable;
            }
            let [held_from, held_to] = values(&read.value)[..] else {
                return refused("the balances were not read");
            };
            let (Some(balance_from), Some(balance_to)) = (balance(held_from), balance(held_to)) else {
                return refused("an account holds no number");
            };
            if balance_from < amount {
                return refused(&format!("{from} has only {balance_from}"));
            }
            let parts = Value::List(vec![
                part("if", from, held_from.clone()),
                part("if", to, held_to.clone()),
                part("w", from, Value::Int(balance_from - amount)),
                part("w", to, Value::Int(balance_to.saturating_add(amount))),
            ]);
            let moved = self.transact(deadline, request, &parts).await;
            if moved.value.as_unreadable().is_some() {
                return moved;
            }
            if moved.observed.is_none() {
                return Completion {
                    value: request.value.clone(),
                    ..moved
                };
            }
        }
        Completion::refused(request, "other transfers came between")
    }

    async fn transact(&mut self, deadline: Instant, request: Request<'_>, parts: &Value) -> Completion {
        let transaction = Request {
            f: "txn",
            key: request.key,
            value: parts,
        };
        let done = timeout_at(deadline, self.registers.perform(transaction)).await;
        done.unwrap_or_else(|_| Completion::unknown(transaction, "timed out"))
    }
}

fn part(f: &str, account: &Value, value: Value) -> Value {
    Value::List(vec![f.into(), account.clone(), value])
}

/// What the parts of a transaction read or wrote.
fn values(transaction: &Value) -> Vec<&Value> {
    let parts = crate::micro_ops::of(transaction);
    parts.filter_map(|part| part.get(2)).collect()
}

/// The completion for a read that returned something other than balances.
fn unreadable(read: &Completion) -> Option<Completion> {
    if read.value.as_unreadable().is_some() {
        return Some(read.clone());
    }
    let held = values(&read.value)
        .into_iter()
        .find(|held| balance(held).is_none())?;
    Some(Completion {
        node: read.node.clone(),
        ..Completion::unreadable(held.to_string())
    })
}

/// The balance of an account whose register holds this.
fn balance(held: &Value) -> Option<i64> {
    match held {
        Value::Null => Some(INITIAL),
        Value::Int(balance) => Some(*balance),
        _ => None,
    }
}

/// Parses the argument of a transfer: source, destination and amount.
pub(crate) fn transfer(value: &Value) -> Option<(&Value, &Value, i64)> {
    let Value::List(parts) = value else { return None };
    match &parts[..] {
        [from, to, Value::Int(amount)] if from != to && *amount > 0 => Some((from, to, *amount)),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;
    use crate::BoxFuture;

    /// Registers that one client has for itself, but for another's write before each of the first conditional transactions.
    #[derive(Default)]
    struct Registers {
        held: BTreeMap<Value, Value>,
        disturbed: u32,
    }

    impl Client for Registers {
        fn perform<'a>(&'a mut self, request: Request<'a>) -> BoxFuture<'a, Completion> {
            let mut done = Vec::new();
            for part in crate::micro_ops::of(request.value) {
                let [Value::Str(f), key, value] = part else {
                    panic!("{part:?}")
                };
                if f == "if" && self.disturbed > 0 {
                    self.disturbed -= 1;
                    self.held
                        .insert(key.clone(), Value::Int(i64::from(self.disturbed)));
                }
                let held = self.held.get(key).cloned().unwrap_or_default();
                match f.as_str() {
                    "if" if held != *value => {
                        let refused = Completion::not_applied(request, held);
                        return Box::pin(async { refused });
                    }
                    "w" => drop(self.held.insert(key.clone(), value.clone())),
                    _ => {}
                }
                let value = if f == "r" { held } else { value.clone() };
                done.push(Value::List(vec![f.as_str().into(), key.clone(), value]));
            }
            Box::pin(async { Completion::ok(Value::List(done)) })
        }
    }

    async fn perform(accounts: &mut BankClient<Registers>, f: &str, value: &str) -> Completion {
        let value = Value::from_json(value).unwrap();
        let request = Request {
            f,
            key: None,
            value: &value,
        };
        let done = accounts
            .execute(request, Instant::now() + partita_skip::wait_limit())
            .await;
        done.unwrap_or_else(|error| error.complete(request))
    }

    #[tokio::test]
    async fn a_transfer_needs_funds_and_no_conflict() {
        let mut accounts = BankClient {
            registers: Box::<Registers>::default(),
        };
        let moved = perform(&mut accounts, "transfer", r#"["a1","a2",10]"#).await;
        assert_eq!(
            moved,
            Completion::ok(Value::from_json(r#"["a1","a2",10]"#).unwrap())
        );
        let refused = perform(&mut accounts, "transfer", r#"["a1","a2",1]"#).await;
        assert_eq!(refused.outcome, Outcome::Fail);
        assert_eq!(refused.error.unwrap(), "a1 has only 0");
        let all = perform(&mut accounts, "read", "null").await.value;
        let expected = r#"{"a1":0,"a2":20,"a3":10,"a4":10,"a5":10,"a6":10,"a7":10,"a8":10}"#;
        assert_eq!(all, Value::from_json(expected).unwrap());

        accounts.registers.disturbed = 2;
        let retried = perform(&mut accounts, "transfer", r#"["a2","a3",1]"#).await;
        assert_eq!(retried.outcome, Outcome::Fail, "the others left nothing");
        accounts.registers.disturbed = 9;
        let refused = perform(&mut accounts, "transfer", r#"["a4","a5",1]"#).await;
        assert_eq!(refused.error.unwrap(), "other transfers came between");
        assert_eq!(accounts.registers.held.get(&"a5".into()), None);
    }

    #[tokio::test]
    async fn a_malformed_transfer_is_refused() {
        let mut accounts = BankClient {
            registers: Box::<Registers>::default(),
        };
        for transfer in [r#"["a1","a1",1]"#, r#"["a1","a2",-1]"#, r#"["a1","a2"]"#, "null"] {
            let refused = perform(&mut accounts, "transfer", transfer).await;
            assert_eq!(refused.outcome, Outcome::Fail, "{transfer}");
        }
        assert!(accounts.registers.held.is_empty());
    }
}
