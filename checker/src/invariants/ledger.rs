//! Bounds the balances of a bank by its transfers.
//!
//! A read sees every transfer that had succeeded before it began, and any of those that had begun before it ended. So each read says within
//! what range an account began, and all these ranges must meet. Below strict serializability, a read may miss any transfer.

use partita_history::{History, OpId, Outcome, Value};
use partita_transactions::Level;
use rustc_hash::FxHashMap;

use super::claim::{Claim, Wrong};
use crate::history_checker::CheckContext;
use crate::input_error::InputError;
use crate::interruption::Interruption;
use crate::models::bank::{TRANSFER, balances, transfer};
use crate::specification::Options;

/// Amounts, each at a position of the history.
#[derive(Default)]
struct Sums(Vec<(u32, [i128; 2])>);

impl Sums {
    fn add(&mut self, position: u32, amount: i128) {
        self.0.push((position, [amount.min(0), amount.max(0)]));
    }

    fn accumulate(&mut self) {
        self.0.sort_unstable_by_key(|it| it.0);
        for at in 1..self.0.len() {
            self.0[at].1 = [0, 1].map(|side| self.0[at - 1].1[side] + self.0[at].1[side]);
        }
    }

    /// What was withdrawn before this position, and what was paid in.
    fn before(&self, position: u32) -> [i128; 2] {
        let earlier = &self.0[..self.0.partition_point(|it| it.0 < position)];
        earlier.last().map_or([0; 2], |it| it.1)
    }
}

#[derive(Default)]
struct Account {
    begun: Sums,
    acknowledged: Sums,
    /// The least and the most that it can have held at first, each with the read that shows it.
    at_first: Option<[(i128, Option<OpId>); 2]>,
}

pub(super) struct Ledger<'h> {
    history: &'h History,
    options: &'h Options,
    accounts: FxHashMap<(Option<&'h Value>, Value), Account>,
}

impl<'h> Ledger<'h> {
    pub(super) fn new(history: &'h History, context: &CheckContext<'h>) -> Result<Ledger<'h>, InputError> {
        let (options, interruption) = (context.options, Interruption::new(context.stop));
        let mut accounts = FxHashMap::<_, Account>::default();
        let is_strict = options.consistency == Level::StrictSerializable;
        let transfers = history.operations().filter(|it| it.f == TRANSFER);
        for it in transfers.filter(|it| it.outcome != Outcome::Fail && *it.output != Value::Bool(false)) {
            interruption.before_operation(&it)?;
            let Some((from, to, amount)) = transfer(&it).filter(|it| it.0 != it.1) else {
                continue;
            };
            for (name, amount) in [(from, -i128::from(amount)), (to, amount.into())] {
                let account = accounts.entry((it.key, name)).or_default();
                account.begun.add(it.invoked.position, amount);
                if let Some(end) = it.completed.filter(|_| is_strict && it.outcome == Outcome::Ok) {
                    account.acknowledged.add(end.position, amount);
                }
            }
        }
        for account in accounts.values_mut() {
            account.begun.accumulate();
            account.acknowledged.accumulate();
        }
        Ok(Ledger {
            history,
            options,
            accounts,
        })
    }

    /// Takes the next read that has ended. One that is wrong says nothing of the others.
    pub(super) fn read(&mut self, of: OpId) -> Option<Claim> {
        let it = self.history.operation(of);
        let (end, mut narrowed) = (it.completed?.position, Vec::new());
        for (name, balance) in balances(it.output)? {
            let account = self.accounts.entry((it.key, name.clone())).or_default();
            let [least, most] = *account.at_first.get_or_insert_with(|| {
                let initial = balances(&self.options.of_key(it.key).initial).unwrap_or_default();
                match initial.iter().find(|it| it.0 == name) {
                    Some(&(_, balance)) => [(balance.into(), None); 2],
                    None => [(i128::MIN / 2, None), (i128::MAX / 2, None)],
                }
            });
            let (sure, possible) = (
                account.acknowledged.before(it.invoked.position),
                account.begun.before(end),
            );
            let (low, high, balance) = (sure[1] + possible[0], sure[0] + possible[1], i128::from(balance));
            let broken = match balance {
                _ if balance < least.0 + low => Some((least.0 + low, least.1)),
                _ => (balance > most.0 + high).then_some((most.0 + high, most.1)),
            };
            if let Some((bound, first)) = broken {
                let wrong = Wrong::Balance {
                    account: name,
                    balance,
                    bound,
                };
                return Some(Claim { of, first, wrong });
            }
            let own = [balance - high, balance - low].map(|bound| (bound, Some(of)));
            let least = if own[0].0 >= least.0 { own[0] } else { least };
            let most = if own[1].0 <= most.0 { own[1] } else { most };
            narrowed.push((name, [least, most]));
        }
        for (name, at_first) in narrowed {
            self.accounts.entry((it.key, name)).or_default().at_first = Some(at_first);
        }
        None
    }
}
