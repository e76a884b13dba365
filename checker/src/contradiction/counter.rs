//! Rules for counters: a count must be within the bounds that the concurrent changes allow.

use partita_history::Value;

use super::Contradiction;
use crate::models::counter::ADD;
use crate::subhistory::Subhistory;

/// Sums of amounts, of all changes up to some moment.
#[derive(Clone, Copy, Default)]
struct Sums {
    lowest: i128,
    highest: i128,
}

impl Sums {
    fn with(self, amount: i128) -> Sums {
        Sums {
            lowest: self.lowest + amount.min(0),
            highest: self.highest + amount.max(0),
        }
    }
}

pub(crate) fn find(ops: Subhistory<'_>) -> Option<Contradiction> {
    let Value::Int(initial) = ops.specification.initial() else {
        return None;
    };
    let initial = i128::from(initial);
    let amount = |at: usize| match (ops.class(at).action, &ops.class(at).argument) {
        (ADD, Value::Int(amount)) => i128::from(*amount),
        _ => 0,
    };
    // Sums of the operations invoked, and the GCD of their amounts.
    let mut begun = vec![(Sums::default(), 0u128)];
    for at in 0..ops.entries.len() {
        let (sums, divisor) = begun[at];
        begun.push((sums.with(amount(at)), gcd(divisor, amount(at).unsigned_abs())));
    }
    let (all, _) = begun[begun.len() - 1];
    // Counts wrap around, and then anything is possible.
    let fits = |count: i128| i64::try_from(count).is_ok();
    if !fits(initial + all.lowest) || !fits(initial + all.highest) {
        return None;
    }
    let done = ops.completed();
    let mut ended = vec![Sums::default()];
    ended.extend(done.iter().scan(Sums::default(), |sums, done| {
        *sums = sums.with(amount(done.at));
        Some(*sums)
    }));
    done.iter().find_map(|op| {
        let Value::Int(count) = op.class.result else {
            return None;
        };
        let before = ended[done.partition_point(|done| done.deadline < op.invoked)];
        let until = ops.begun_by(op.deadline);
        let (sums, divisor) = begun[until];
        // What had ended counts, and of the rest as much as helps. A change counts for its own count.
        let own = amount(op.at);
        let lowest = initial + before.highest + sums.lowest + own.max(0);
        let highest = initial + before.lowest + sums.highest + own.min(0);
        let change = i128::from(count) - initial;
        let is_possible = (lowest..=highest).contains(&i128::from(count))
            && (change == 0 || divisor != 0 && change.unsigned_abs().is_multiple_of(divisor));
        (!is_possible).then(|| {
            let changes = (0..until).filter(|&at| amount(at) != 0);
            Contradiction::new(op.at, changes)
        })
    })
}

fn gcd(a: u128, b: u128) -> u128 {
    match b {
        0 => a,
        _ => gcd(b, a % b),
    }
}
