//! The `bank` workload: transfers between accounts, whose total must never change.

use partita_generator::{Client, Generator, Op, Random, UntilOk};
use partita_history::{EventType, OpEvent, Value, object};
use rand::RngExt;

use crate::builtin_definition::Builtin;
use crate::settings::READ_PERCENT;

/// The first read shows the accounts and their balances. Amounts go up to half of the average balance, so that some transfers
/// would overdraw an account.
pub(crate) const BANK: Builtin = Builtin {
    name: "bank",
    summary: "transfers between accounts, and reads of all balances: they follow the transfers, keep their total, and are not negative",
    object: object::ACCOUNTS,
    functions: None,
    model: "bank",
    remembers: false,
    settings: &[READ_PERCENT],
    generator: |settings| {
        Box::new(Operations {
            accounts: Vec::new(),
            amount_max: 1,
            read_percent: settings.read_percent.unwrap_or(READS),
        })
    },
};

const READS: u32 = 30;
/// Reads when all faults are healed: enough for every node to be asked.
const FINAL_READS: u32 = 10;

struct Operations {
    /// None before the first read has ended.
    accounts: Vec<Value>,
    amount_max: i64,
    read_percent: u32,
}

fn read() -> Op {
    Op {
        f: "read",
        key: None,
        value: Value::Null,
    }
}

/// The accounts and their balances: a map, or a list of pairs.
fn balances(read: &Value) -> Vec<(Value, i64)> {
    let pairs: Vec<(&Value, &Value)> = match read {
        Value::Map(map) => map.entries().iter().map(|(name, it)| (name, it)).collect(),
        Value::List(pairs) => pairs.iter().filter_map(Value::as_pair).collect(),
        _ => Vec::new(),
    };
    let balance = |(name, balance): (&Value, &Value)| match balance {
        Value::Int(balance) => Some((name.clone(), *balance)),
        _ => None,
    };
    pairs.into_iter().filter_map(balance).collect()
}

impl Generator for Operations {
    fn next(&mut self, client: Client, rng: &mut Random) -> Option<Op> {
        let count = self.accounts.len();
        if count < 2 || client.only_reads() || rng.random_range(0..100) < self.read_percent {
            return Some(read());
        }
        let from = rng.random_range(0..count);
        let to = (from + rng.random_range(1..count)) % count;
        let amount = rng.random_range(1..=self.amount_max);
        Some(Op {
            f: "transfer",
            key: None,
            value: Value::List(vec![
                self.accounts[from].clone(),
                self.accounts[to].clone(),
                Value::Int(amount),
            ]),
        })
    }

    fn update(&mut self, event: &OpEvent) {
        if !self.accounts.is_empty() || event.kind != EventType::Ok || event.f != "read" {
            return;
        }
        let balances = balances(&event.value);
        let total = balances
            .iter()
            .fold(0_i64, |total, (_, balance)| total.saturating_add(*balance));
        self.amount_max = total.checked_div(2 * balances.len() as i64).unwrap_or(1).max(1);
        self.accounts = balances.into_iter().map(|(name, _)| name).collect();
    }

    fn finally(self: Box<Self>) -> Box<dyn Generator> {
        Box::new(UntilOk::new([read()], FINAL_READS))
    }
}

#[cfg(test)]
mod tests {
    use partita_generator::random;

    use super::*;
    use crate::Workload;

    #[test]
    fn money_is_moved_between_the_accounts_that_the_first_read_shows() {
        for shown in [r#"{"a":15,"b":5,"c":10}"#, r#"[["a",15],["b",5],["c",10]]"#] {
            let mut generator = BANK.generator();
            let mut rng = random(3, "operations");
            let client = Client { process: 0, seat: 0 };
            assert!((0..20).all(|_| generator.next(client, &mut rng) == Some(read())));
            generator.update(&OpEvent {
                index: 0,
                time: 0,
                process: 0,
                kind: EventType::Ok,
                f: "read".into(),
                key: None,
                value: Value::from_json(shown).unwrap(),
                observed: None,
                node: None,
                error: None,
            });
            let mut largest = 0;
            for _ in 0..500 {
                let Some(Op {
                    f: "transfer",
                    value: Value::List(moved),
                    ..
                }) = generator.next(client, &mut rng)
                else {
                    continue;
                };
                let [from, to, Value::Int(amount)] = &moved[..] else {
                    panic!("{moved:?}")
                };
                assert_ne!(from, to);
                assert!(
                    [from, to]
                        .into_iter()
                        .all(|name| ["a", "b", "c"].map(Value::from).contains(name))
                );
                largest = largest.max(*amount);
            }
            assert_eq!(largest, 5);
        }
    }
}
