//! Under sequential consistency a read may lag for ever, so the check of the history allows a store to forget all that it has
//! acknowledged. This check does not: once the cluster has recovered, its final reads must have what was written during the load.

use std::collections::{BTreeMap, BTreeSet};

use partita_checker::{Model, ObjectLevel};
use partita_history::{Outcome, Value, clock, printable};
use partita_stored_run::{CheckOutcome, Held};

use super::Case;

pub(super) fn check(run: &Case<'_>) -> Option<CheckOutcome> {
    let (evidence, history) = (run.evidence, run.history);
    let level = Model::by_name(evidence.expected.checking.models.first()?)?.level();
    // A restore undoes writes by right, and so does a client that removes something.
    let may_undo = run.measured.cluster.restored_state.is_some()
        || history
            .rows()
            .any(|it| !["read", "write", "cas", "append", "add"].contains(&it.f()));
    if level != Some(ObjectLevel::Sequential) || may_undo || !evidence.recovery.failures.is_empty() {
        return None;
    }
    let (mut written, mut last) = (BTreeMap::<_, Vec<_>>::new(), BTreeMap::new());
    for it in history.operations().filter(|it| it.outcome == Outcome::Ok) {
        if it.f != "read" && it.completed?.time < evidence.load.end() {
            written.entry(it.key).or_default().push(it);
        } else if it.f == "read"
            && it.invoked.time >= evidence.recovery.final_reads_began.max(evidence.load.end())
        {
            last.insert(it.key, it);
        }
    }
    last.retain(|key, _| written.contains_key(key));
    let lost = last.iter().find_map(|(key, read)| {
        let items = match read.output {
            Value::List(items) => BTreeSet::from_iter(items.iter()),
            Value::Null => BTreeSet::new(),
            // Any write of a register may count as its last.
            _ => return None,
        };
        Some((written[key].iter().find(|it| !items.contains(it.input))?, read))
    });
    let Some((write, read)) = lost else {
        let held = Held::new(
            "no acknowledged write was lost",
            "in",
            last.len() as u64,
            "final read",
        );
        return held.has_observed().then(|| held.into());
    };
    let key = write.key.map_or(String::new(), |it| format!(" to key {it}"));
    Some(CheckOutcome::Invalid(
        printable(&format!(
            "the `{}` of {}{key} was acknowledged at {}, but after the recovery a final read at {} lacks it",
            write.f,
            write.input,
            clock(write.completed?.time, 3),
            clock(read.invoked.time, 3)
        ))
        .into(),
    ))
}
