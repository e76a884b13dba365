//! Chooses the Raft group whose roles and logs a report shows.

use std::borrow::Cow;

use crate::groups::named;
use crate::node_record::{Entry, Event, NodeRecord};
use crate::{Metric, Run};

/// The group of the first violation that has one, and the others that it has hit.
pub fn of_violation(run: &Run) -> Vec<String> {
    let mut all = run.summary.violations.iter().map(|it| it.groups.clone());
    all.find(|it| !it.is_empty()).unwrap_or_default()
}

/// The part that a report shows. For a violation of no known group there is none, since another group's roles would mislead.
pub fn shown(run: &Run, record: &NodeRecord) -> Option<NodeRecord> {
    let violated = of_violation(run).into_iter().next();
    let is_meant = |group: &String| {
        violated
            .as_ref()
            .map_or(run.summary.verdict != partita_checker::Verdict::Invalid, |it| {
                it == group
            })
    };
    let mut named = record.parts().filter(|it| !it.header.group.is_empty());
    named.find(|it| is_meant(&it.header.group)).map(Cow::into_owned)
}

/// Gives a run with groups the statuses of the [shown] one. Its own metrics say only which nodes answered.
pub fn narrow(mut run: Run) -> Run {
    if run.metrics.is_empty() || run.metrics.iter().any(|it| it.up && it.term.is_some()) {
        return run;
    }
    let Some(part) = NodeRecord::stored(&run.directory)
        .ok()
        .flatten()
        .and_then(|it| shown(&run, &it))
    else {
        return run;
    };
    let metric = |Entry { time, node, event }: Entry| {
        let silent = Metric {
            time,
            node,
            ..Metric::default()
        };
        match event {
            Event::Status(it) => Some(Metric {
                up: true,
                role: Some(it.role),
                term: Some(it.term),
                leader: it.leader,
                commit: Some(it.applied),
                applied: Some(it.applied),
                ..silent
            }),
            Event::Silent { .. } => Some(silent),
            _ => None,
        }
    };
    let text = format!(
        "roles, terms and positions are those of {}",
        named([&part.header.group])
    );
    run.summary.facts.shown_group = Some(text);
    run.metrics = part.entries.into_iter().filter_map(metric).collect();
    run
}
