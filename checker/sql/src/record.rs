//! A test case, and the record of what happened in it.

use std::collections::BTreeSet;
use std::fmt;
use std::sync::Arc;

use partita_history::{Value, printable};
use serde::{Deserialize, Serialize};

/// The most sessions of a test case. Each runs one transaction.
pub const SESSIONS: usize = 4;

/// Nearly every test case has some of these forms, so they tell little about a bug.
const PLAIN_FORMS: [&str; 4] = ["select", "insert", "update", "delete"];

/// The cells of a row as SQL writes them: `1, NULL, 2`. In a table, the first is the key.
pub type Row = String;

/// The sorted rows of each table. Test cases and replays share them.
pub type State = Arc<Vec<Vec<Row>>>;

/// Stores what an `Arc` holds.
mod shared {
    use super::{Arc, Deserialize, Serialize};

    pub(super) fn serialize<T: Serialize, S: serde::Serializer>(
        value: &Arc<T>,
        to: S,
    ) -> Result<S::Ok, S::Error> {
        T::serialize(value, to)
    }

    pub(super) fn deserialize<'a, T: Deserialize<'a>, D: serde::Deserializer<'a>>(
        from: D,
    ) -> Result<Arc<T>, D::Error> {
        T::deserialize(from).map(Arc::new)
    }
}

pub(crate) fn cell(row: &str, column: usize) -> Option<&str> {
    row.split(", ").nth(column)
}

/// Replaces `{t1}` and `{t2}` by the names of the tables, which begin with `prefix`.
pub fn with_tables(sql: &str, prefix: &str) -> String {
    let mut parts = sql.split('{');
    let mut text = String::with_capacity(sql.len() + prefix.len());
    text.extend(parts.next());
    for part in parts {
        match part.split_at_checked(3) {
            Some((table @ ("t1}" | "t2}"), rest)) => text.extend([prefix, &table[..2], rest]),
            _ => text.extend(["{", part]),
        }
    }
    text
}

/// The level that a test case must satisfy.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Level {
    /// Each transaction works on what the one before it left.
    Serializable,
    /// A transaction may work on an earlier state, if the rows that it changes are still the same.
    SnapshotIsolation,
}

/// What a statement is for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Kind {
    /// Begins the transaction.
    Begin,
    /// Changes how later statements of the transaction are planned.
    Hint,
    /// A plain read.
    Read,
    /// A locking read.
    Lock,
    /// May change rows.
    Write,
    /// Sets the savepoint.
    Savepoint,
    /// Rolls back to the latest savepoint.
    Undo,
    /// Commits.
    Commit,
    /// Rolls the transaction back.
    Rollback,
}

impl Kind {
    /// Whether the statement reads or writes, so that its result counts.
    pub fn touches_rows(self) -> bool {
        matches!(self, Self::Read | Self::Lock | Self::Write)
    }

    /// Whether it ends the transaction.
    pub fn ends(self) -> bool {
        matches!(self, Self::Commit | Self::Rollback)
    }
}

/// One statement. It is stored as a list, to keep histories small.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "StoredStep", into = "StoredStep")]
pub struct SqlStep {
    /// Who sends it, from 0.
    pub session: usize,
    /// What it is for.
    pub kind: Kind,
    /// Its text, with `{t1}` and `{t2}` for the tables.
    pub sql: Arc<str>,
    /// The names of its forms, with spaces between them.
    pub forms: Arc<str>,
}

type StoredStep = (usize, Kind, String, String);

impl From<StoredStep> for SqlStep {
    fn from((session, kind, sql, forms): StoredStep) -> Self {
        Self {
            session,
            kind,
            sql: sql.into(),
            forms: forms.into(),
        }
    }
}

impl From<SqlStep> for StoredStep {
    fn from(step: SqlStep) -> Self {
        (step.session, step.kind, (*step.sql).into(), (*step.forms).into())
    }
}

/// What is to be played.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct TestCase {
    /// The statements that make the tables.
    pub schema: Vec<String>,
    /// The names of their forms.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub schema_forms: Vec<String>,
    /// The rows at the start.
    #[serde(with = "shared")]
    pub rows: State,
    /// The statements, in the order in which they are sent.
    pub steps: Vec<SqlStep>,
    /// Whether the database crashes after the last one.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub crash: bool,
}

impl TestCase {
    /// Says why the test case can't be played or judged, if so.
    pub fn validate(&self) -> Result<(), String> {
        if !(1..=2).contains(&self.rows.len()) {
            return Err("a test case must have the rows of one or two tables".into());
        }
        let mut last = [None::<Kind>; SESSIONS];
        for (number, step) in (1..).zip(&self.steps) {
            let Some(last) = last.get_mut(step.session) else {
                return Err(format!("the session of step {number} must be below {SESSIONS}"));
            };
            let fits = match last.replace(step.kind) {
                None => step.kind == Kind::Begin,
                // A commit that was refused is followed by a rollback.
                Some(Kind::Commit) => step.kind == Kind::Rollback,
                Some(Kind::Rollback) => false,
                Some(_) => step.kind != Kind::Begin,
            };
            if !fits {
                return Err(format!(
                    "step {number} is outside the one transaction of its session"
                ));
            }
        }
        Ok(())
    }

    /// The steps of a session, with their positions.
    pub fn steps_of(&self, session: usize) -> impl Iterator<Item = (usize, &SqlStep)> {
        self.steps
            .iter()
            .enumerate()
            .filter(move |(_, step)| step.session == session)
    }

    /// The positions of the steps that a replay runs between its begin and its commit: those that were not undone.
    pub fn lasting(&self, session: usize) -> Vec<usize> {
        let (mut lasting, mut saved) = (Vec::new(), 0);
        for (at, step) in self.steps_of(session) {
            match step.kind {
                Kind::Savepoint => saved = lasting.len(),
                Kind::Undo => lasting.truncate(saved),
                Kind::Hint | Kind::Read | Kind::Lock | Kind::Write => lasting.push(at),
                Kind::Begin | Kind::Commit | Kind::Rollback => {}
            }
        }
        lasting
    }

    /// The sorted names of its forms. The four plain ones are named only if its statements have no other.
    pub fn forms(&self) -> Vec<String> {
        let mut names: BTreeSet<_> = self
            .steps
            .iter()
            .flat_map(|step| step.forms.split_whitespace())
            .collect();
        if names.iter().any(|name| !PLAIN_FORMS.contains(name)) {
            names.retain(|name| !PLAIN_FORMS.contains(name));
        }
        names.extend(self.schema_forms.iter().map(String::as_str));
        names
            .into_iter()
            .map(|name| printable(name).to_string())
            .collect()
    }
}

/// What a statement returned.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(untagged)]
pub enum Answer {
    /// The number of affected rows.
    Count(i64),
    /// Rows, sorted.
    Rows(Vec<Row>),
    /// An error, after which the transaction is rolled back. Of statements that were sent together, the last has it, and the
    /// others are unknown.
    Error(String),
    /// Nothing is known.
    Unknown,
}

/// What a transaction did alone.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum ReplayOutcome {
    /// The transaction committed: the answers to its [lasting](TestCase::lasting) steps, and the rows afterwards.
    Done(Vec<Answer>, #[serde(with = "shared")] State),
    /// The transaction broke a constraint, with this error.
    Refused(String),
    /// The rows on which it was to run break a constraint, with this error.
    Impossible(String),
    /// Any other error, which proves nothing.
    Failed(String),
}

/// One transaction, run alone.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Replay {
    /// Whose transaction. With none, the replay only shows whether the tables accept the rows.
    pub session: Option<usize>,
    /// The rows on which it ran.
    #[serde(with = "shared")]
    pub on: State,
    /// What it did.
    #[serde(with = "shared")]
    pub gave: Arc<ReplayOutcome>,
}

/// What must have happened after a transaction's snapshot for an exception to apply.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum When {
    /// Rows changed, and on its snapshot the transaction breaks a constraint.
    Refused,
    /// A row was deleted, or changed in one of its first two columns, which may be unique.
    KeyFreed,
    /// A foreign key has an action, and a row of the second table was deleted, or changed in its key or its reference.
    ReferenceFreed,
    /// Rows changed.
    Changed,
}

/// A documented departure from snapshot isolation.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Exception {
    /// Its name.
    pub name: String,
    /// Where it is documented.
    pub source: String,
    /// When it applies.
    pub when: When,
    /// The exception concerns the writes and locking reads that contain one of these texts. With none, it concerns them all.
    #[serde(default)]
    pub statements: Vec<String>,
    /// The isolations at which the database has it. With none, it has it at all of them.
    #[serde(default, skip_serializing)]
    pub isolations: Vec<String>,
}

/// Why a test case is not judged.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Reason {
    /// A connection broke, a node lagged, or an error left the outcome open.
    Interrupted(String),
    /// The exception of this name may explain it.
    Documented(String),
    /// A replay failed with this error, which is not a constraint's.
    ReplayFailed(String),
    /// Two replays of a transaction on the same rows differ.
    Unrepeatable,
    /// The record lacks a replay.
    MissingReplay,
    /// The record makes no sense.
    Malformed(String),
}

impl Reason {
    /// A name to count by.
    pub fn name(&self) -> &'static str {
        match self {
            Self::Interrupted(_) => "interrupted",
            Self::Documented(_) => "documented-exception",
            Self::ReplayFailed(_) => "replay-failed",
            Self::Unrepeatable => "unrepeatable",
            Self::MissingReplay => "missing-replay",
            Self::Malformed(_) => "malformed",
        }
    }
}

impl fmt::Display for Reason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Interrupted(why) => write!(f, "it was interrupted ({})", printable(why)),
            Self::Documented(name) => write!(f, "the exception {} may explain it", printable(name)),
            Self::ReplayFailed(why) => write!(f, "a replay failed ({})", printable(why)),
            Self::Unrepeatable => f.write_str("a transaction gave different results when it ran alone twice"),
            Self::MissingReplay => f.write_str("its record lacks a replay"),
            Self::Malformed(why) => write!(f, "its record is malformed ({})", printable(why)),
        }
    }
}

/// All that the verdict on a test case needs.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Record {
    /// The level for which the replays were made.
    pub level: Level,
    /// What was really sent.
    pub life: TestCase,
    /// The answer to each step.
    pub answers: Vec<Answer>,
    /// Each step that was pending while others were sent, with the last of those.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub waits: Vec<(usize, usize)>,
    /// The rows at the end.
    #[serde(with = "shared")]
    pub end: State,
    /// The replays. A valid test case keeps only those that explain it.
    pub replays: Vec<Replay>,
    /// Why the test case or its replays could not be finished.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub interrupted: Option<String>,
    /// The error which said, after the crash, that a table does not exist.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lost_table: Option<String>,
    /// The database's exceptions. A valid test case needs none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub exceptions: Vec<Exception>,
    /// What each session ran first, for the script of a violation.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub settings: Vec<String>,
    /// Whether the sessions were spread over a cluster.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub cluster: bool,
}

impl Record {
    /// The record of a test case in which nothing has been answered yet.
    pub fn new(level: Level, test_case: TestCase) -> Self {
        Self {
            level,
            life: test_case,
            answers: Vec::new(),
            waits: Vec::new(),
            end: State::default(),
            replays: Vec::new(),
            interrupted: None,
            lost_table: None,
            exceptions: Vec::new(),
            settings: Vec::new(),
            cluster: false,
        }
    }

    /// The sessions whose commits were acknowledged, in the order in which those were sent.
    pub fn committed(&self) -> Vec<usize> {
        self.commits(|answer| matches!(answer, Answer::Count(_) | Answer::Rows(_)))
    }

    pub(crate) fn commits(&self, wanted: fn(&Answer) -> bool) -> Vec<usize> {
        let steps = self.life.steps.iter().zip(&self.answers);
        steps
            .filter(|(step, answer)| step.kind == Kind::Commit && wanted(answer))
            .map(|(step, _)| step.session)
            .collect()
    }

    /// The last step that was sent before this one was answered.
    pub(crate) fn answered_after(&self, step: usize) -> usize {
        self.waits
            .iter()
            .find(|wait| wait.0 == step)
            .map_or(step, |wait| wait.1)
    }

    /// The record as the value of an operation.
    pub fn to_value(&self) -> Value {
        let text = serde_json::to_string(self).expect("a record has no map with odd keys");
        Value::from_json(&text).expect("it is JSON")
    }

    /// Reads what [`Record::to_value`] made.
    pub fn from_value(value: &Value) -> Result<Self, Reason> {
        serde_json::to_string(value)
            .and_then(|text| serde_json::from_str(&text))
            .map_err(|error| Reason::Malformed(error.to_string()))
    }
}
