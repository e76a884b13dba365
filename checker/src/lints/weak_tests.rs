//! Lints for tests that are too weak to find much.

use partita_history::{OpId, Operation, Outcome, Row};

use super::{Finding, FindingKind, LintContext, NAMED_MAX};
use crate::prose::list_first;

/// How many ok operations a key should have seen.
const PER_KEY_MIN: usize = 10;
/// A shorter history was probably written by hand, and gets no findings about its size.
const BY_HAND_MAX: usize = 100;
/// One operation of so many may have an unknown outcome.
const UNKNOWN_SHARE: usize = 4;

fn of_whole(kind: FindingKind, text: String) -> Finding {
    Finding {
        kind,
        count: 1,
        operations: Vec::new(),
        text,
    }
}

pub(super) fn only_null_reads(test: &LintContext<'_>) -> Option<Finding> {
    let is_ok = |row: &Row<'_>, f: &str| row.outcome() == Outcome::Ok && row.f() == f;
    // One value that was read shows that the client works. A key with only nulls has then lost its data, or was read too early.
    if !test.history.functions().contains(&"read")
        || test
            .rows()
            .any(|row| is_ok(&row, "read") && !row.output().is_null())
    {
        return None;
    }
    let mut keys = Vec::new();
    let mut shown: Vec<OpId> = Vec::new();
    for (key, ids) in test.keys.iter() {
        let rows = || ids.iter().map(|&id| test.history.row(id));
        let mut reads = rows().filter(|row| is_ok(row, "read")).peekable();
        if let Some(first) = reads.peek().map(|read| read.id())
            && reads.all(|read| read.output().is_null())
            && rows().any(|row| is_ok(&row, "write"))
        {
            keys.push(key);
            shown.push(first);
        }
    }
    let name = |key: Option<_>| key.map_or_else(|| "the register".to_owned(), |key| format!("key {key}"));
    let count = keys.len();
    (count > 0).then(|| Finding {
        kind: FindingKind::OnlyNullReads,
        count,
        operations: shown.into_iter().take(NAMED_MAX).collect(),
        text: format!(
            "Every read of {} found null, although writes to it had been acknowledged. Perhaps the client does not \
             record what it reads, or reads from another place than it writes to.",
            list_first(keys.into_iter().map(name), NAMED_MAX)
        ),
    })
}

pub(super) fn nothing_seen(test: &LintContext<'_>) -> Option<Finding> {
    let sees = |operation: &Operation<'_>| {
        let class = test.specification.classify(operation).ok().flatten();
        class.is_some_and(|class| test.specification.is_observer(&class) || !class.result.is_null())
            || (operation.f == "cas" && operation.outcome == Outcome::Ok)
    };
    let mut ok = test.rows().filter(|row| row.outcome() == Outcome::Ok).peekable();
    ok.peek()?;
    if ok.any(|row| sees(&row.operation())) {
        return None;
    }
    Some(of_whole(
        FindingKind::NothingSeen,
        "No successful operation returned a result, so hardly any violation could show. Let clients read."
            .to_owned(),
    ))
}

pub(super) fn no_concurrency(test: &LintContext<'_>) -> Option<Finding> {
    let mut end = None;
    let (mut processes, mut completed) = (None, 0);
    let mut one_process = true;
    for operation in test.rows() {
        if end.is_some_and(|end| operation.invoked().position < end) {
            return None;
        }
        // An operation that never ended overlaps with all that come after it.
        end = Some(operation.deadline().unwrap_or(u32::MAX));
        one_process &= *processes.get_or_insert(operation.process()) == operation.process();
        completed += usize::from(operation.outcome() != Outcome::Info);
    }
    let clients = if one_process {
        "All by one client, each"
    } else {
        "Each"
    };
    (completed > 1).then(|| {
        of_whole(
            FindingKind::NoConcurrency,
            format!(
                "{clients} of the {completed} operations began after the one before had ended: bugs that need \
                 concurrent operations could not show. Use several clients at once."
            ),
        )
    })
}

pub(super) fn mostly_unknown(test: &LintContext<'_>) -> Option<Finding> {
    let all = test.history.len();
    let unknown = test.ids(|op| op.outcome() == Outcome::Info).len();
    (all >= BY_HAND_MAX && unknown * UNKNOWN_SHARE > all).then(|| {
        of_whole(
            FindingKind::MostlyUnknown,
            format!(
                "{unknown} of {all} operations ended with an unknown outcome: each may have happened at any time or never, \
                 which hides violations and makes the check slow. Give clients longer timeouts, and record refusals \
                 that certainly had no effect as `fail`."
            ),
        )
    })
}

pub(super) fn hardly_used_keys(test: &LintContext<'_>) -> Option<Finding> {
    let all = test.history.len();
    let keys = &test.keys;
    let is_ok = |id: &&OpId| test.history.row(**id).outcome() == Outcome::Ok;
    let is_rare = |ids: &[OpId]| ids.iter().filter(is_ok).nth(PER_KEY_MIN - 1).is_none();
    // Beside busy keys, one that is written once is cold on purpose: nothing can hide its loss.
    let has_busy = keys.iter().any(|(_, ids)| !is_rare(ids));
    let changes = |id: &&OpId| test.may_change(test.operation(**id));
    let is_cold = |ids: &[OpId]| has_busy && ids.iter().filter(is_ok).filter(changes).count() <= 1;
    let rare: Vec<_> = keys
        .iter()
        .filter_map(|(key, ids)| key.filter(|_| is_rare(ids) && !is_cold(ids)))
        .collect();
    let (count, of) = (rare.len(), keys.len());
    let not_cold = if has_busy {
        "were changed more than once, but "
    } else {
        ""
    };
    (all >= BY_HAND_MAX && count > 0).then(|| Finding {
        kind: FindingKind::HardlyUsedKeys,
        count,
        operations: Vec::new(),
        text: format!(
            "{count} of {of} keys {not_cold}have fewer than {PER_KEY_MIN} operations that ended ok ({}): violations on them \
             are unlikely to show. Use fewer keys, or more operations.",
            list_first(rare.into_iter().map(ToString::to_string), NAMED_MAX)
        ),
    })
}
