//! Which runs have a majority whose liveness is measured, and what they promise of it.

use partita_checker::ObjectLevel;
use partita_history::object;

use super::{Load, Plan};
use crate::registry::name_lookup::built_in_workload;

/// The types of objects that a probe can write to, each with its function.
const PROBE_CALLS: [(&str, &str); 3] = [("register", "write"), ("list", "append"), ("set", "add")];

impl Plan {
    /// Why its liveness can't be measured, if it can't.
    pub(crate) fn without_majorities(&self) -> Option<&'static str> {
        let facts = self.target.facts();
        let is_eventual = self
            .models
            .iter()
            .any(|it| it.level() == Some(ObjectLevel::Eventual));
        let reasons = [
            (
                !facts.has_majorities || !facts.has_replicas || is_eventual,
                "the system is not known to decide by majorities",
            ),
            (facts.roles.len() > 1, "the nodes have different roles"),
            (
                self.nodes.len() < 3,
                "a cluster of fewer than three nodes can lose none",
            ),
            (self.load() != Load::Clients, "this workload has no steady load"),
        ];
        reasons.into_iter().find(|it| it.0).map(|it| it.1)
    }

    /// The longest outage that the option or else the target allows, in milliseconds.
    pub(crate) fn promised_outage_ms(&self) -> Option<u64> {
        let of_target = self.target.facts().run_defaults.max_outage;
        self.max_outage_ms
            .or(of_target.map(|it| u64::try_from(it.as_millis()).unwrap_or(u64::MAX)))
    }

    /// The object and the function of the writes that probe its liveness. It has none if the workload might see them: watches and scans
    /// would, and a user's own workload may do anything.
    pub(crate) fn probe_call(&self) -> Option<(&'static str, &'static str)> {
        let own = built_in_workload(self.workload.name())?.object();
        let sees_all =
            [object::MVCC.name, object::ORDERED_MAP.name].contains(&own) || !self.target.has_keys(own);
        let is_offered = |&(object, f): &(&str, &str)| {
            self.target.has_keys(object) && self.target.functions(object).contains(&f)
        };
        let call = PROBE_CALLS
            .into_iter()
            .filter(is_offered)
            .min_by_key(|it| it.0 != own);
        call.filter(|_| !sees_all && self.without_majorities().is_none())
    }

    /// Whether keys begin with any letter, and so reach every shard of a store that splits by range.
    pub(crate) fn spreads_keys(&self) -> bool {
        (self.target.facts().run_defaults.spreads_keys).unwrap_or(self.spread_keys)
    }

    pub(crate) fn promises_liveness(&self) -> bool {
        self.promised_outage_ms().is_some() || self.promises_stable_leader()
    }

    /// A built-in target is held to that only together with `--max-outage`, so that other commands keep their exit codes.
    pub(crate) fn promises_stable_leader(&self) -> bool {
        let facts = self.target.facts();
        facts.has_stable_leader && (facts.definition.is_some() || self.max_outage_ms.is_some())
    }
}
