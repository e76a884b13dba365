//! The model `sql`: each operation holds a whole test case, which the crate `partita-sql-checker` judges.
//!
//! | f | value completed |
//! |---|---|
//! | `life` | the record of a test case |
//! | `shrink` | that of what is left of the failed test case before it. It fails if the violation did not come again |
//! | `tally` | a [`Tally`] of test cases that have no operation |

#![expect(
    missing_docs,
    reason = "these types are internal, and their members say all by their names"
)]

mod tally;

use partita_history::{History, OpId, Outcome};
pub use partita_sql_checker::{Level, Record, TestCase, Verdict as TestCaseVerdict, Violation};
use partita_sql_checker::{Reason, judge};
use partita_transactions::Level as Asked;

pub use self::tally::Tally;
use self::tally::test_cases;
use crate::findings::{Findings, SqlTestCase};
use crate::history_checker::{CheckContext, CheckResult, HistoryChecker, unspecified};
use crate::input_error::InputError;
use crate::interruption::Interruption;
use crate::specification::Model;
use crate::verdict::{Analysis, Anomaly, Verdict};

pub const MODEL: Model = unspecified(
    "sql",
    "interleaved SQL transactions: each test case equals replays of its transactions in some order",
);

pub const TEST_CASE: &str = "life";
pub const SHRINK: &str = "shrink";
pub const TALLY: &str = "tally";

/// The level of test cases, if they can be judged at this one.
pub fn level(asked: Asked) -> Option<Level> {
    match asked {
        Asked::Serializable => Some(Level::Serializable),
        Asked::SnapshotIsolation => Some(Level::SnapshotIsolation),
        _ => None,
    }
}

/// What came of shrinking a test case; the best first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Shrinking {
    Done,
    Untried,
    NotRepeated,
}

/// A test case that has failed.
pub struct Failed {
    operation: OpId,
    pub test_case: TestCase,
    pub violation: Violation,
    pub shrinking: Shrinking,
}

/// The test cases of a history.
#[derive(Default)]
pub struct TestCases {
    pub tally: Tally,
    /// The test cases that failed. The ones that shrank come first.
    pub failed: Vec<Failed>,
    /// How many have a record.
    recorded: u64,
}

impl TestCases {
    /// Judges them as their run did.
    pub fn of(history: &History) -> Result<TestCases, InputError> {
        TestCases::at(history, None, &|| false)
    }

    /// The default level is that of the first.
    fn at(
        history: &History,
        level: Option<Level>,
        stop: &(dyn Fn() -> bool + Sync),
    ) -> Result<TestCases, InputError> {
        let interruption = Interruption::new(stop);
        let mut all = TestCases::default();
        all.tally.level = level;
        for (id, operation) in history.operations().enumerate() {
            match interruption.before_operation(&operation) {
                Err(_) if !all.failed.is_empty() => break,
                go_on => go_on?,
            }
            let bad = |why: String| InputError::new(id, &operation, why);
            let is_original = |it: &mut Failed| operation.f == SHRINK && it.operation + 1 == id;
            match (operation.f, operation.outcome) {
                (TEST_CASE | SHRINK, Outcome::Ok) => {
                    let mut record =
                        Record::from_value(operation.output).map_err(|why| bad(why.to_string()))?;
                    record.level = *all.tally.level.get_or_insert(record.level);
                    let verdict = judge(&record);
                    let follows = all.failed.last_mut().is_some_and(is_original);
                    if operation.f == TEST_CASE || !follows && matches!(verdict, TestCaseVerdict::Invalid(_))
                    {
                        all.tally.count(&record, &verdict);
                        all.recorded += 1;
                    }
                    match verdict {
                        TestCaseVerdict::NotJudged(why @ Reason::Malformed(_)) => {
                            return Err(bad(why.to_string()));
                        }
                        TestCaseVerdict::Invalid(violation) => {
                            all.failed.pop_if(is_original);
                            let shrinking = if operation.f == SHRINK {
                                Shrinking::Done
                            } else {
                                Shrinking::Untried
                            };
                            all.failed.push(Failed {
                                operation: id,
                                test_case: record.life,
                                violation: *violation,
                                shrinking,
                            });
                        }
                        _ => {}
                    }
                }
                (SHRINK, Outcome::Fail) => {
                    let original = all.failed.pop_if(is_original);
                    all.failed.extend(original.map(|it| Failed {
                        shrinking: Shrinking::NotRepeated,
                        ..it
                    }));
                }
                (TALLY, Outcome::Ok) => {
                    let more = Tally::from_value(operation.output).map_err(|why| bad(why.to_string()))?;
                    all.tally.level = all.tally.level.or(more.level);
                    all.tally.add(more);
                }
                (TEST_CASE | SHRINK | TALLY, _) => {}
                _ => {
                    return Err(bad(format!(
                        "the model `sql` knows {TEST_CASE}, {SHRINK}, {TALLY}"
                    )));
                }
            }
        }
        all.failed.sort_by_key(|it| it.shrinking);
        Ok(all)
    }
}

/// The sessions and the script of an anomaly, if this model has found it.
pub fn violation(history: &History, check: &Analysis, anomaly: &Anomaly) -> Option<Violation> {
    let operation = history
        .get(anomaly.culprit)
        .filter(|_| check.model == MODEL.name)?;
    let mut record = Record::from_value(operation.output).ok()?;
    // The check may have had another level than the run.
    [record.level, Level::Serializable, Level::SnapshotIsolation]
        .into_iter()
        .find_map(|level| {
            record.level = level;
            match judge(&record) {
                TestCaseVerdict::Invalid(it) if it.anomaly.name() == anomaly.name => Some(*it),
                _ => None,
            }
        })
}

impl Failed {
    fn anomaly(&self, history: &History) -> Anomaly {
        let Violation {
            anomaly,
            forms,
            story,
            ..
        } = &self.violation;
        let more = match self.shrinking {
            Shrinking::Done if !forms.is_empty() => {
                format!(" Templates of the shrunk test case: {}.", forms.join(", "))
            }
            Shrinking::Done | Shrinking::Untried => String::new(),
            Shrinking::NotRepeated => " This did not happen again when the test case was repeated.".into(),
        };
        Anomaly {
            minimal: self.shrinking == Shrinking::Done,
            ..Anomaly::new(
                history,
                anomaly.name(),
                vec![self.operation],
                format!("{story}{more}"),
            )
        }
    }
}

pub(crate) struct SqlChecker;

impl HistoryChecker for SqlChecker {
    fn name(&self) -> &str {
        MODEL.name
    }

    fn summary(&self) -> &str {
        MODEL.summary
    }

    fn check(&self, history: &History, context: &CheckContext<'_>) -> Result<CheckResult, InputError> {
        let TestCases {
            tally,
            failed,
            recorded,
        } = TestCases::at(history, level(context.options.consistency), context.stop)?;
        let promise = match tally.level {
            Some(Level::SnapshotIsolation) => "Snapshot isolation",
            _ => "Serializability",
        };
        let judged = test_cases(tally.judged());
        let (verdict, claim) = match (tally.invalid, tally.overlapping) {
            (0, 0) => (
                Verdict::NotExercised,
                "No test case was judged in which transactions overlapped and one committed".into(),
            ),
            (0, _) if tally.is_mostly_unjudged() => (
                Verdict::NotExercised,
                format!("{promise} held in {judged}, which is less than half of all"),
            ),
            (0, some) => (
                Verdict::Valid,
                format!("{promise} held in {judged}, {some} of them with overlapping transactions"),
            ),
            (some, _) => (
                Verdict::Invalid,
                format!("{promise} was violated in {some} of {judged}"),
            ),
        };
        let mut clauses = [vec![claim], tally.gaps()].concat();
        if verdict == Verdict::Valid && recorded < tally.judged() {
            clauses.push(format!(
                "the history has {} in full, and only counts the others",
                test_cases(recorded)
            ));
        }
        Ok(CheckResult {
            anomalies: failed.iter().map(|it| it.anomaly(history)).collect(),
            findings: Findings {
                lives: failed
                    .into_iter()
                    .map(|it| SqlTestCase::new(it.operation, it.violation))
                    .collect(),
                ..Findings::default()
            },
            ..CheckResult::new(verdict, clauses.join("; ") + ".")
        })
    }
}
