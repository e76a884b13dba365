//! The invariant of a bank: every read shows the same accounts and the same total, and no negative balance.

use partita_history::{History, OpId, Value};
use rustc_hash::FxHashMap;

use crate::history_checker::{CheckContext, CheckResult, HistoryChecker};
use crate::input_error::InputError;
use crate::models::bank::MODEL;
use crate::prose::{Clock, client_via, sentence};
use crate::specification::{OpClass, Options};
use crate::verdict::AnomalyKind;
use crate::witness::WitnessError;

/// Compares each read with the first.
pub(crate) struct BankChecker;

impl HistoryChecker for BankChecker {
    fn name(&self) -> &str {
        "bank"
    }

    fn summary(&self) -> &str {
        MODEL.summary
    }

    fn check(&self, history: &History, context: &CheckContext<'_>) -> Result<CheckResult, InputError> {
        let specification = (MODEL.specification)(context.options);
        let clock = Clock::new(history);
        let mut firsts: FxHashMap<Option<&Value>, (Value, Option<OpId>)> = FxHashMap::default();
        let look = |id, class: OpClass| {
            let operation = history.operation(id);
            let read = || {
                let when = sentence(&clock.ended(operation));
                format!("{when} {} read", client_via(operation))
            };
            if let Some((account, balance)) = class.argument.as_pair() {
                let story = format!(
                    "{} a balance of {balance} in account {account}: nobody may spend what isn't there.",
                    read()
                );
                return Some((AnomalyKind::NegativeBalance, vec![id], story));
            }
            let (expected, first) = firsts.entry(operation.key).or_insert_with(|| {
                match (MODEL.specification)(&context.options.of_key(operation.key)).initial() {
                    Value::Null => (class.result.clone(), Some(id)),
                    initial => (initial, None),
                }
            });
            let ((accounts, total), (now, sum)) = (expected.as_pair()?, class.result.as_pair()?);
            let before = || match first.map(|first| history.operation(first)) {
                Some(other) => format!("{} had read", client_via(other)),
                None => "at first there were".to_owned(),
            };
            let (kind, story) = if accounts != now {
                let story = format!(
                    "{} the accounts {now}, but {} {accounts}: none may come or go.",
                    read(),
                    before()
                );
                (AnomalyKind::AccountsChanged, story)
            } else if total != sum {
                let story = format!(
                    "{} {sum} in all accounts together, but {} {total}: transfers don't change the total.",
                    read(),
                    before()
                );
                (AnomalyKind::TotalChanged, story)
            } else {
                return None;
            };
            Some((kind, first.iter().copied().chain([id]).collect(), story))
        };
        let reason = |reads: usize, wrong: usize, first: Option<&str>| match first {
            None => format!("All {reads} reads show the same total and no negative balance."),
            Some(name) => format!("{wrong} of {reads} reads are impossible ({name})."),
        };
        super::judge(history, &*specification, context.stop, look, reason)
    }

    fn verify(&self, history: &History, options: &Options, order: &[OpId]) -> Result<(), WitnessError> {
        super::verify(history, &MODEL, options, order)
    }
}
