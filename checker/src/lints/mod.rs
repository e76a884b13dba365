//! The lints: findings about the *test*, such as traces of clients that record wrongly, and of tests too weak to find anything.
//!
//! A checker believes the history: `fail` did not happen, a process does one thing at a time, a later event came later.
//! The lints look for signs that this is not so. They never change a verdict.
//!
//! What can't be read as a history at all, such as a completion without an invocation, is not a finding. The reader rejects it.

mod client_mistakes;
mod weak_tests;
mod written_vs_read_values;

use std::fmt;

use partita_history::{History, KeyGroups, OpId, Operation, Outcome, Row};
use serde::{Deserialize, Serialize};

use crate::prose::{Clock, client_via};
use crate::specification::{Model, Options, Specification};

/// The most operations that a finding names.
const NAMED_MAX: usize = 5;

/// What is wrong, or weak, about a test.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum FindingKind {
    /// An operation that `fail`ed, and so did not happen, had an effect that somebody saw.
    FailedButSeen,
    /// An operation that changes something `fail`ed for a reason that leaves open whether it happened.
    IndeterminateFail,
    /// A process continued after an operation with unknown outcome, which may still be running.
    GoesOnAfterInfo,
    /// A later event has an earlier time.
    TimeBackwards,
    /// A write completed with another value than it was invoked with.
    OtherValueCompleted,
    /// Every read found null, even of a key to which something was written.
    OnlyNullReads,
    /// No successful operation returned a result.
    NothingSeen,
    /// No two operations overlapped.
    NoConcurrency,
    /// Many operations ended with an unknown outcome.
    MostlyUnknown,
    /// Some keys saw hardly any operation.
    HardlyUsedKeys,
    /// A value is written, or an item put in, more than once.
    RepeatedValues,
    /// Refused compare-and-sets did not record what they saw.
    RefusedWithoutObserved,
}

/// In words: `failed but seen`.
impl fmt::Display for FindingKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(match self {
            FindingKind::FailedButSeen => "failed but seen",
            FindingKind::IndeterminateFail => "fail that should be info",
            FindingKind::GoesOnAfterInfo => "process goes on after info",
            FindingKind::TimeBackwards => "time runs backwards",
            FindingKind::OtherValueCompleted => "other value completed",
            FindingKind::OnlyNullReads => "only null was read",
            FindingKind::NothingSeen => "nothing was seen",
            FindingKind::NoConcurrency => "nothing was concurrent",
            FindingKind::MostlyUnknown => "many unknown outcomes",
            FindingKind::HardlyUsedKeys => "hardly used keys",
            FindingKind::RepeatedValues => "repeated values",
            FindingKind::RefusedWithoutObserved => "refusals say nothing",
        })
    }
}

/// Something about the test that its author should know.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Finding {
    /// What it is.
    pub kind: FindingKind,
    /// How often it occurs: operations, or keys for [`FindingKind::OnlyNullReads`] and
    /// [`FindingKind::HardlyUsedKeys`], or values for [`FindingKind::RepeatedValues`]; 1 where it is said of the
    /// whole history.
    pub count: usize,
    /// The first few operations that show it, if single operations do.
    pub operations: Vec<OpId>,
    /// What happened, why it matters, and how to fix it.
    pub text: String,
}

impl Finding {
    /// Whether a failure that it names may have taken an item away.
    pub fn may_explain_a_loss(&self, history: &History) -> bool {
        self.operations
            .iter()
            .any(|&id| may_have_removed(history.row(id)))
    }
}

/// An addition that has happened after all can't make another one disappear.
fn may_have_removed(row: Row<'_>) -> bool {
    row.outcome() == Outcome::Fail && !matches!(row.f(), "enqueue" | "push" | "add")
}

/// Runs all lints: the general ones, and of the others those that are `applicable`.
pub(crate) fn findings(
    history: &History,
    model: &Model,
    options: &Options,
    applicable: &[FindingKind],
) -> Vec<Finding> {
    let specification = (model.specification)(options);
    let test = LintContext {
        history,
        specification: &*specification,
        options,
        clock: Clock::new(history),
        keys: history.key_groups(),
    };
    let only = |kind, lint: fn(&LintContext<'_>) -> Option<Finding>| {
        applicable.contains(&kind).then(|| lint(&test))?
    };
    let mut findings: Vec<Finding> = [
        only(
            FindingKind::FailedButSeen,
            written_vs_read_values::failed_but_seen,
        ),
        client_mistakes::indeterminate_fail(&test),
        client_mistakes::goes_on_after_info(&test),
        client_mistakes::time_backwards(&test),
        only(
            FindingKind::OtherValueCompleted,
            written_vs_read_values::other_value_completed,
        ),
        weak_tests::only_null_reads(&test),
        only(FindingKind::NothingSeen, weak_tests::nothing_seen),
        weak_tests::no_concurrency(&test),
        weak_tests::mostly_unknown(&test),
        weak_tests::hardly_used_keys(&test),
        only(
            FindingKind::RepeatedValues,
            written_vs_read_values::repeated_values,
        ),
        only(
            FindingKind::RefusedWithoutObserved,
            written_vs_read_values::refused_without_observed,
        ),
    ]
    .into_iter()
    .flatten()
    .collect();
    findings.sort_by_key(|finding| finding.kind);
    findings
}

/// The kinds of the findings on one line; none if there are no findings.
pub fn lints_in_short(findings: &[Finding]) -> Option<String> {
    let kinds: Vec<String> = findings.iter().map(|finding| finding.kind.to_string()).collect();
    (!kinds.is_empty()).then(|| kinds.join("; "))
}

/// The input of every lint.
struct LintContext<'a> {
    history: &'a History,
    specification: &'a dyn Specification,
    options: &'a Options,
    clock: Clock,
    keys: KeyGroups<'a>,
}

impl<'a> LintContext<'a> {
    fn rows(&self) -> impl Iterator<Item = Row<'a>> + use<'a> {
        self.history.rows()
    }

    fn ids(&self, is_meant: impl Fn(Row<'a>) -> bool) -> Vec<OpId> {
        self.rows().filter(|&row| is_meant(row)).map(Row::id).collect()
    }

    fn operation(&self, id: OpId) -> Operation<'a> {
        self.history.operation(id)
    }

    /// `client 4 (via n1) at 12.402 s`, the time being that of its end.
    fn who_and_when(&self, operation: Operation<'_>) -> String {
        let when = match operation.completed {
            Some(_) => self.clock.ended(operation),
            None => self.clock.at(operation.invoked),
        };
        format!("{} {when}", client_via(operation))
    }

    /// Whether it would change something, had it happened.
    fn may_change(&self, operation: Operation<'_>) -> bool {
        let crashed = Operation {
            outcome: Outcome::Info,
            ..operation
        };
        let class = self.specification.classify(&crashed).ok().flatten();
        class.is_some_and(|class| !self.specification.is_observer(&class))
    }
}

/// A finding about these operations; none if the list is empty. `text` gets the first one, and a sentence about the rest.
fn about(
    kind: FindingKind,
    operations: Vec<OpId>,
    text: impl FnOnce(OpId, &str) -> String,
) -> Option<Finding> {
    let first = *operations.first()?;
    let others = match operations.len() - 1 {
        0 => String::new(),
        1 => " One more operation is like this.".to_owned(),
        more => format!(" {more} more operations are like this."),
    };
    let count = operations.len();
    Some(Finding {
        kind,
        count,
        text: text(first, &others),
        operations: operations.into_iter().take(NAMED_MAX).collect(),
    })
}

#[cfg(test)]
mod tests;
