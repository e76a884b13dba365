//! What a real run had that its plan does not tell: the roles of the victims, repeated faults, and few voters. The same suppressions then hold as in a simulation.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use partita_stored_run::RunFile;
use partita_stored_run::node_record::{Event, LEADER, NodeRecord};

use crate::os::files;
use crate::plan::Plan;
use crate::triage::trigger::{Need, Trigger, of_hit};

/// Each need with its time.
pub(super) struct Circumstances(Vec<(u64, Need)>);

impl Circumstances {
    /// What can't be read is left out, so that a suppression which names it does not match.
    pub(super) fn read(run: &Path, plan: &Plan) -> Circumstances {
        let lines = files::read(&RunFile::Faults.of(run)).unwrap_or_default();
        let faults = partita_history::jsonl::read(lines.as_bytes(), false).map(|it| it.faults);
        let (hits, mut earlier) = (
            faults.into_iter().flatten().filter(|it| it.value.has_hit()),
            BTreeSet::new(),
        );
        let of_faults = hits.flat_map(|event| {
            let needs = of_hit(&event.f, &event.value, &mut earlier).into_iter();
            needs.map(move |it| (event.value.started, it))
        });
        let entries = NodeRecord::read(run).into_iter().flat_map(|it| it.entries);
        // What a status tells has come about at some time since the node's previous one.
        let mut previous = BTreeMap::new();
        let members = entries.filter_map(|it| {
            let Event::Status(status) = it.event else {
                return None;
            };
            let since = previous.insert(it.node, it.time).unwrap_or(it.time);
            Some((since, status.members.filter(|_| status.role == LEADER)?.len()))
        });
        let counts = members.chain([(0, plan.nodes.len())]);
        let of_voters = counts.filter_map(|(time, count)| Some((time, Need::of_voters(count)?)));
        Circumstances(of_faults.chain(of_voters).collect())
    }

    pub(super) fn until(&self, time: Option<u64>) -> Trigger {
        let so_far = self.0.iter().filter(|it| time.is_none_or(|time| it.0 <= time));
        so_far.map(|it| it.1.clone()).collect()
    }
}
