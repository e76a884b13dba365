//! Checks that judge a history as a whole, and not key by key against a sequential specification.

use partita_history::{History, OpId, Operation, Value};

use crate::findings::Findings;
use crate::input_error::InputError;
use crate::specification::{Facts, Model, OpClass, Options, Specification};
use crate::verdict::isolation::Isolation;
use crate::verdict::{Anomaly, KeyResult, Verdict};
use crate::witness::WitnessError;

/// A check of a whole history, like a checker in Jepsen. Use it for a property that is not the linearizability of single
/// objects: isolation of transactions, an invariant, eventual consistency.
///
/// ```
/// use partita_checker::history::{Call, History, Outcome};
/// use partita_checker::{Anomaly, CheckContext, CheckResult, HistoryChecker, InputError, Options, Verdict};
///
/// /// No read may return this value.
/// struct NeverRead(i64);
///
/// impl HistoryChecker for NeverRead {
///     fn name(&self) -> &str {
///         "never-read"
///     }
///
///     fn summary(&self) -> &str {
///         "no read returns the forbidden value"
///     }
///
///     fn check(&self, history: &History, _: &CheckContext<'_>) -> Result<CheckResult, InputError> {
///         let mut anomalies = Vec::new();
///         for (id, op) in history.operations().enumerate() {
///             if op.f == "read" && op.outcome == Outcome::Ok && *op.output == self.0.into() {
///                 let story = format!("Client {} read {}, which is forbidden.", op.process, op.output);
///                 anomalies.push(Anomaly::new(history, "forbidden read", vec![id], story));
///             }
///         }
///         Ok(match anomalies.len() {
///             0 => CheckResult::new(Verdict::Valid, "No read returned the forbidden value."),
///             _ => CheckResult::invalid("The forbidden value was read.", anomalies),
///         })
///     }
/// }
///
/// let history = History::from_calls([Call::new(1, 0..10, "read", ()).returned(13)])?;
/// let analysis = partita_checker::check_with(&history, &NeverRead(13), &Options::default(), &|| false)?;
/// assert_eq!(analysis.verdict, Verdict::Invalid);
/// assert_eq!(analysis.anomalies[0].name, "forbidden read");
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
///
/// The crate `partita` has all of these names in `partita::checker`. This `main` is the whole command line with your check:
///
/// ```text
/// fn main() -> std::process::ExitCode {
///     partita::Partita::new().checker(&NeverRead(13)).main()
/// }
/// ```
///
/// `my-program list models` then shows it, and `my-program check history.jsonl --model never-read` runs it. A run uses it if
/// the workload names it in `Workload::model` or `Workload::extra_checks`; it is called once the history is complete.
///
/// Two rules hold for every check. A pass becomes [`Verdict::NotExercised`] if no operation completed ok, or if
/// [`CheckResult::operations`] is 0. A result that the client could not decode is a violation, and the check sees that operation
/// as `info`.
pub trait HistoryChecker: Sync {
    /// Its name in results and after `--model`, in kebab case.
    fn name(&self) -> &str;

    /// What it checks, in one line for `partita list models`.
    fn summary(&self) -> &str;

    /// Checks a history. An operation that ended `fail` did not happen; one that ended `info` may have happened at any time
    /// after its invocation, or never.
    ///
    /// # Errors
    /// If an operation makes no sense to this check. That is bad input, not a verdict.
    fn check(&self, history: &History, context: &CheckContext<'_>) -> Result<CheckResult, InputError>;

    /// Verifies a [`CheckResult::order`] that this check gave, for `partita verify`.
    ///
    /// # Errors
    /// If the order proves nothing; by default, always.
    fn verify(&self, history: &History, options: &Options, order: &[OpId]) -> Result<(), WitnessError> {
        let _ = (history, options, order);
        Err(WitnessError::NoOrder)
    }
}

/// What a [`HistoryChecker`] is given besides the history.
#[non_exhaustive]
pub struct CheckContext<'a> {
    /// The assumptions and budgets that the user chose.
    pub options: &'a Options,
    /// Returns true when time is up. A slow check calls it now and then, and gives up with [`Verdict::Unknown`].
    pub stop: &'a (dyn Fn() -> bool + Sync),
    /// Whether anybody will look at [`CheckResult::findings`]. If not, a check may skip them; its verdict must be the same.
    pub wants_findings: bool,
    /// Why the system may not have settled before the final reads, as a clause.
    pub(crate) unsettled: Option<&'a str>,
}

impl<'a> CheckContext<'a> {
    /// For a check of which only the verdict and the anomalies are wanted.
    pub(crate) fn new(options: &'a Options, stop: &'a (dyn Fn() -> bool + Sync)) -> Self {
        CheckContext {
            options,
            stop,
            wants_findings: false,
            unsettled: None,
        }
    }
}

/// What a [`HistoryChecker`] found. Make one with [`CheckResult::new`] or [`CheckResult::invalid`], then set other fields.
#[derive(Debug, Default)]
#[non_exhaustive]
pub struct CheckResult {
    /// The verdict. With any anomaly it counts as invalid.
    pub verdict: Verdict,
    /// Why, in one sentence that stands alone.
    pub reason: String,
    /// The violations, the clearest first; see [`Anomaly::new`].
    pub anomalies: Vec<Anomaly>,
    /// What was assumed, a clause each.
    pub assumptions: Vec<String>,
    /// How many operations were checked; none means all.
    pub operations: Option<usize>,
    /// An order of operations that proves a pass.
    pub order: Option<Vec<OpId>>,
    /// For transactions, which isolation levels hold.
    pub isolation: Option<Isolation>,
    /// The data for tables and charts. A pass whose findings hold a loss or a violation counts as unknown.
    pub findings: Findings,
    /// The result of each key, if it was checked key by key.
    pub keys: Option<Vec<KeyResult>>,
}

impl CheckResult {
    /// A verdict without anomalies.
    pub fn new(verdict: Verdict, reason: impl Into<String>) -> CheckResult {
        CheckResult {
            verdict,
            reason: reason.into(),
            ..CheckResult::default()
        }
    }

    /// A violation.
    pub fn invalid(reason: impl Into<String>, anomalies: Vec<Anomaly>) -> CheckResult {
        CheckResult {
            anomalies,
            ..CheckResult::new(Verdict::Invalid, reason)
        }
    }
}

/// The [`Facts::model`] of a model that only gives a name to a [`HistoryChecker`].
pub(crate) const UNSPECIFIED: &str = "(no specification)";

/// A model that lets a [`HistoryChecker`] be found by name. It has no sequential specification.
pub(crate) const fn unspecified(name: &'static str, summary: &'static str) -> Model {
    Model {
        name,
        summary,
        specification: |_| Box::new(Unspecified),
    }
}

/// Accepts every operation, and learns nothing from any.
struct Unspecified;

impl Specification for Unspecified {
    fn initial(&self) -> Value {
        Value::Null
    }

    fn classify(&self, _: &Operation) -> Result<Option<OpClass>, String> {
        Ok(None)
    }

    fn step(&self, _: &Value, _: &OpClass) -> Option<Value> {
        None
    }

    fn facts(&self) -> &'static Facts {
        &Facts { model: UNSPECIFIED }
    }
}
