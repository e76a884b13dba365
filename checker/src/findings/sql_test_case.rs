//! A test case of SQL transactions that has failed, ready to be drawn.

use partita_history::OpId;
use partita_sql_checker::Violation;
use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SqlTestCase {
    /// The culprit of its anomaly.
    pub operation: OpId,
    pub script: String,
    setup: Vec<String>,
    names: Vec<String>,
    steps: Vec<ShownStatement>,
    end: String,
    orders: Vec<String>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct ShownStatement {
    column: usize,
    sql: String,
    answer: String,
    pending_until: Option<usize>,
    disputed: bool,
}

impl SqlTestCase {
    pub(crate) fn new(operation: OpId, it: Violation) -> SqlTestCase {
        let steps = it.lines.into_iter().map(|line| ShownStatement {
            column: line.column,
            sql: line.sql,
            answer: line.answer,
            pending_until: line.pending_until,
            disputed: line.disputed,
        });
        SqlTestCase {
            operation,
            setup: it.setup,
            names: it.sessions,
            steps: steps.collect(),
            end: it.end,
            orders: it.orders,
            script: it.script,
        }
    }
}
