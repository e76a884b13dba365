//! Rules for locks with fencing tokens: tokens grow, and a held lock can't be acquired.

use partita_history::Value;
use rustc_hash::FxHashMap;

use super::{Contradiction, HighWaterMark};
use crate::models::fenced_lock::RELEASE_TOKEN;
use crate::models::lock_common::{ACQUIRE, HELD};
use crate::subhistory::{CompletedOp, Subhistory};

/// The rules that name only two holders come first.
pub(crate) fn find(ops: Subhistory<'_>) -> Option<Contradiction> {
    let mut acquired = ops.completed();
    acquired.retain(|done| done.class.action == ACQUIRE);
    let releases = Releases::new(ops);
    let token = |op: &CompletedOp<'_>| match op.class.result {
        Value::Int(token) => Some(token),
        _ => None,
    };
    let tokens = Vec::from_iter(acquired.iter().filter_map(|op| Some((token(op)?, *op))));
    let pairs = backwards(&tokens)
        .into_iter()
        .chain(overlapping(ops, tokens, &releases));
    match pairs.min_by_key(|(_, second)| second.deadline) {
        Some((first, second)) => {
            // Otherwise the two would contradict each other for want of a release.
            let in_time = [first, second].into_iter().filter_map(|holder| {
                let at = releases.first_of(&holder)?;
                let release = &ops.entries[at];
                let may_follow = release.deadline.is_none_or(|end| end >= holder.invoked);
                (may_follow && release.invoked <= second.deadline).then_some(at)
            });
            Some(Contradiction::new(second.at, in_time.chain([first.at])))
        }
        None => too_many(ops, &acquired, &releases.all),
    }
}

/// Two acquisitions, by their ends.
type Pair<'a> = (CompletedOp<'a>, CompletedOp<'a>);

/// A token that is not larger than one that was given before. The acquisitions are in the order of their ends.
fn backwards<'a>(tokens: &[(i64, CompletedOp<'a>)]) -> Option<Pair<'a>> {
    let mut highest = HighWaterMark::default();
    for (token, op) in tokens {
        if let Some((_, by)) = highest.before(op).filter(|(other, _)| other >= token) {
            return Some((tokens.iter().find(|(_, it)| it.at == by)?.1, *op));
        }
        highest.push(op, *token);
    }
    None
}

/// A token that was given twice, or a larger one that was given before anybody began to release the smaller.
fn overlapping<'a>(
    ops: Subhistory<'a>,
    mut tokens: Vec<(i64, CompletedOp<'a>)>,
    releases: &Releases<'a>,
) -> Option<Pair<'a>> {
    tokens.sort_by_key(|&(token, _)| token);
    let mut pairs = Vec::new();
    for twice in tokens.windows(2).filter(|it| it[0].0 == it[1].0) {
        pairs.push((twice[0].1, twice[1].1));
    }
    // Of those with larger tokens, the one that ended first.
    let mut next: Option<CompletedOp<'a>> = None;
    for &(_, op) in tokens.iter().rev() {
        let released = releases
            .first_of(&op)
            .map_or(u32::MAX, |at| ops.entries[at].invoked);
        pairs.extend(
            next.filter(|next| next.deadline < released)
                .map(|next| (op, next)),
        );
        next = next.filter(|next| next.deadline < op.deadline).or(Some(op));
    }
    let by_ends = |(a, b): Pair<'a>| if a.deadline < b.deadline { (a, b) } else { (b, a) };
    pairs
        .into_iter()
        .map(by_ends)
        .min_by_key(|(_, second)| second.deadline)
}

/// As many as acquired it before have released it by now.
fn too_many(ops: Subhistory<'_>, acquired: &[CompletedOp<'_>], releases: &[usize]) -> Option<Contradiction> {
    acquired.iter().enumerate().find_map(|(before, op)| {
        let begun = releases.partition_point(|&at| ops.entries[at].invoked <= op.deadline);
        let others = acquired[..before].iter().map(|done| done.at);
        (before > begun).then(|| Contradiction::new(op.at, others.chain(releases[..begun].iter().copied())))
    })
}

/// The releases, in the order of their invocations.
#[derive(Default)]
struct Releases<'a> {
    all: Vec<usize>,
    /// The first release with each token.
    of_token: FxHashMap<&'a Value, usize>,
    /// The releases without a token, by process. Each has the latest end among that process's releases so far.
    of_process: FxHashMap<&'a Value, Vec<(u32, usize)>>,
}

impl<'a> Releases<'a> {
    fn new(ops: Subhistory<'a>) -> Self {
        let mut this = Releases::default();
        for (at, entry) in ops.entries.iter().enumerate() {
            let class = ops.class(at);
            match class.action {
                ACQUIRE | HELD => continue,
                RELEASE_TOKEN => {
                    this.of_token.entry(&class.argument).or_insert(at);
                }
                _ => {
                    let own = this.of_process.entry(&class.argument).or_default();
                    let last = own.last().map_or(0, |&(end, _)| end);
                    own.push((last.max(entry.deadline.unwrap_or(u32::MAX)), at));
                }
            }
            this.all.push(at);
        }
        this
    }

    /// The first release that may have ended this acquisition.
    fn first_of(&self, acquire: &CompletedOp<'_>) -> Option<usize> {
        let own = self.of_process.get(&acquire.class.argument).and_then(|own| {
            let over = own.partition_point(|&(end, _)| end < acquire.invoked);
            Some(own.get(over)?.1)
        });
        own.into_iter()
            .chain(self.of_token.get(&acquire.class.result).copied())
            .min()
    }
}
