//! How much of what the target offers a hunt has used: its functions, and the values of its variables.

use std::collections::BTreeMap;
use std::path::Path;

use partita_history::ordered_map::{MAINTAIN, REOPEN, RESTART};
use partita_history::{History, Outcome, object};
use serde::Serialize;

use super::Hunt;
use crate::plan::Plan;
use crate::run::clients::maintenance;

/// What a hunt has left out. A function is named as in `ordered-map.clear`, and a value as in `compression=lz4`.
#[derive(Debug, Default, Serialize)]
pub(crate) struct Unused {
    pub(crate) never_called: Vec<String>,
    /// The functions that were called, and never succeeded.
    pub(crate) never_ok: Vec<String>,
    pub(crate) never_drawn: Vec<String>,
}

fn named(object: &str, f: &str) -> String {
    format!("{object}.{f}")
}

/// How often each function that a run has called ended ok.
pub(super) fn called(plan: &Plan, history: &History, run: &Path) -> BTreeMap<String, u64> {
    let mut by_name = BTreeMap::<_, u64>::new();
    for row in history.rows() {
        let function = match row.f() {
            object::CRASH | RESTART | REOPEN => continue,
            MAINTAIN => (object::MAINTENANCE, row.input().member("call").to_string()),
            f => (plan.workload.object(), f.to_owned()),
        };
        *by_name.entry(function).or_default() += u64::from(row.outcome() == Outcome::Ok);
    }
    for made in maintenance::read(run) {
        *by_name.entry((object::MAINTENANCE, made.call)).or_default() +=
            u64::from(made.outcome == Outcome::Ok);
    }
    by_name
        .into_iter()
        .map(|((object, f), ok)| (named(object, &f), ok))
        .collect()
}

impl Hunt {
    pub(super) fn unused(&self) -> Unused {
        let (target, corpus) = (self.plan.target, &self.dir.corpus);
        // Nothing is known before the first run has ended, and SQL counts no calls.
        if corpus.called.is_empty() {
            return Unused::default();
        }
        let objects = object::ALL
            .iter()
            .map(|it| it.name)
            .chain([self.plan.workload.object()]);
        let objects =
            objects.filter(|&it| target.facts().serves_all_objects || it == self.plan.workload.object());
        let functions = objects
            .map(|it| (it, target.functions(it)))
            .chain([(object::MAINTENANCE, target.facts().maintenance)]);
        let functions = BTreeMap::from_iter(functions).into_iter();
        let offered = functions.flat_map(|(object, functions)| functions.iter().map(|f| named(object, f)));
        let variables = self.space.variables.iter();
        let mut values = Vec::from_iter(
            variables.flat_map(|it| it.values.iter().map(|value| format!("{}={value}", it.name))),
        );
        values.dedup();
        Unused {
            never_called: offered.filter(|it| !corpus.called.contains_key(it)).collect(),
            never_ok: corpus
                .called
                .iter()
                .filter(|(_, ok)| **ok == 0)
                .map(|(f, _)| f.clone())
                .collect(),
            never_drawn: values
                .into_iter()
                .filter(|it| !corpus.drawn.contains(it))
                .collect(),
        }
    }
}
