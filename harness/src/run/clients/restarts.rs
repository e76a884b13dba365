//! Notices that the process of a single node has been replaced, so that the history can say so.
//!
//! The check of an ordered map needs that, whichever fault has caused it. It is enough to look before each completion is recorded:
//! the old process has then served all that completed before, and the new one serves all that begins later.

use std::sync::Arc;

use partita_history::ordered_map::{BYPASS_LOG, RESTART, RESTARTER};
use partita_history::{EventType, OpEvent, Value};
use partita_nemesis::Cluster;

use crate::plan::Plan;

pub(crate) struct Restarts {
    cluster: Arc<Cluster>,
    /// The process that the history knows of.
    pid: Option<i32>,
}

impl Restarts {
    pub(crate) fn new(cluster: &Arc<Cluster>) -> Restarts {
        Restarts {
            pid: cluster.status(0).pid(),
            cluster: Arc::clone(cluster),
        }
    }

    /// Whether the history lacks a restart before a completion. It then knows of it.
    pub(crate) fn is_due(&mut self, has_succeeded: bool) -> bool {
        let pid = self.cluster.status(0).pid();
        // Without a process, a success may come from a new one whose start is not yet noted.
        let is_due = if pid.is_some() {
            pid != self.pid
        } else {
            has_succeeded
        };
        if is_due {
            self.pid = pid;
        }
        is_due
    }
}

/// The argument of a restart. It says which writes bypass the store's log, so that a later check needs only the history.
pub(crate) fn argument(plan: &Plan) -> Value {
    plan.target
        .facts()
        .run_defaults
        .bypass_log
        .map_or(Value::Null, |calls| {
            let calls = calls.iter().map(|f| f.as_str().into());
            Value::map([(BYPASS_LOG.into(), Value::List(calls.collect()))])
        })
}

/// The events that record a reopen, or a restart with this [`argument`].
pub(crate) fn events(f: &str, key: Option<&Value>, argument: &Value) -> [OpEvent; 2] {
    let argument = if f == RESTART { argument } else { &Value::Null };
    [EventType::Invoke, EventType::Ok].map(|kind| OpEvent {
        key: key.cloned(),
        ..OpEvent::new(RESTARTER, kind, f, argument.clone())
    })
}
