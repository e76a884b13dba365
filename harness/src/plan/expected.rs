//! Says what a plan expects of its run, in the form in which the run stores that for the judge.

use std::collections::BTreeSet;
use std::time::Duration;

use partita_checker::ObjectLevel;
use partita_history::{History, object};
use partita_nemesis::fault::{self, Capability};
use partita_stored_run::evidence::expected::{
    AtSnapshot, Checking, Counted, Expected, Faults, Probe, Thresholds, Work,
};
use partita_workloads::ordered_map::is_on_map;

use super::Plan;
use crate::registry::consistency::Consistency;
use crate::registry::name_lookup::built_in_workload;

impl Plan {
    /// Only the `history` tells which faults a guide or a test case has drawn.
    pub(crate) fn expected(&self, history: &History) -> Expected {
        let facts = self.target.facts();
        let has_replicas = self.nodes.len() > 1 && facts.has_replicas;
        let without_comparison = match self.placement.is_attached() {
            true => "Partita did not start them",
            false if self.is_sql() => "each test case is read on one node, and its tables are dropped",
            false => "the target gives no checksums",
        };
        Expected {
            checking: self.checking(),
            work: self.least_work(),
            faults: self.expected_faults(history),
            thresholds: Thresholds {
                availability: self.availability,
                max_msgs_per_op: self.max_msgs_per_op,
                max_median_latency_ms: self.max_median_latency_ms,
                max_stable_latency_ms: self.max_stable_latency_ms,
                latency_ms: self.latency_ms,
                has_stable_latencies: self.has_stable_latencies(),
                is_eventual: self.models[0].level() == Some(ObjectLevel::Eventual),
            },
            concurrency: self.concurrency,
            rate: self.rate,
            recovery_limit: facts.recovery_limit,
            is_sql: self.is_sql(),
            has_test_cases: self.has_test_cases(),
            is_definition: facts.definition.is_some(),
            has_users_client: facts.definition.is_some() && !self.has_workload_script(),
            is_simulated: false,
            without_recovery: None,
            has_leader: facts.has_leader,
            has_replicas,
            has_cold_keys: self.most_cold_keys().is_some(),
            has_padded_values: self.padding().is_some(),
            has_forbidden_logs: !facts.forbidden_logs.is_empty(),
            has_breakpoints: self.holds_in_functions(),
            other_objects: self.other_objects(),
            lacks_power_cut: self.lacks_power_cut(),
            promises_liveness: self.promises_liveness(),
            without_majorities: self.without_majorities().map(|it| it.to_string()),
            // Only messages reach Maelstrom's nodes.
            without_comparison: (has_replicas && !facts.relays_messages).then(|| without_comparison.into()),
            without_padding: (self.value_size.and(self.values_together().err())).map(|it| it.to_string()),
        }
    }

    /// The user has described these, and may think that a run tests them.
    fn other_objects(&self) -> Vec<String> {
        let objects = object::ALL.iter().map(|it| it.name);
        let is_other = |it: &&str| *it != self.workload.object() && !self.target.functions(it).is_empty();
        let is_usual = super::resolve::usual_workload(self.target, self.placement.is_attached())
            .is_ok_and(|it| it == self.workload.name());
        let is_users = self.target.facts().definition.is_some() && is_usual;
        objects
            .filter(is_other)
            .filter(|_| is_users)
            .map(str::to_owned)
            .collect()
    }

    /// A kill leaves unsynced data in the kernel's cache, so it is easily taken for the harder test.
    fn lacks_power_cut(&self) -> bool {
        let mut crashes = self
            .planned()
            .map(|it| it.0.facts())
            .filter(|it| it.crashes)
            .peekable();
        self.target.facts().is_durable
            && self.placement.is_local()
            && !self.is_unpromised("power-cut")
            && !self.left_out.contains_key("power-cut")
            && crashes.peek().is_some()
            && crashes.all(|it| !it.needs_disks)
    }

    pub(crate) fn checking(&self) -> Checking {
        Checking {
            models: Vec::from_iter(self.models.iter().map(|it| it.name.to_owned())),
            consistency: (self.consistency.and_then(Consistency::isolation)).unwrap_or_default(),
            time: Duration::from_millis(self.checker_time_ms),
            memory_bytes: self.checker_memory_bytes,
            lease: self.target.facts().run_defaults.lease,
            overdraft: self.target.facts().run_defaults.overdraft,
            orders_sends: !self.target.facts().relays_messages,
        }
    }

    pub(crate) fn least_work(&self) -> Work {
        let names = |functions: &[&str]| Vec::from_iter(functions.iter().map(|&it| it.to_owned()));
        let counted = match self.is_sql() {
            true if self.sql_test_case.is_some() => Counted::Nothing,
            true => Counted::SqlTestCases,
            false if is_on_map(self.workload) || self.has_test_cases() => Counted::CallsOnMap,
            false => Counted::Functions {
                names: names(self.workload.functions()),
                // A user's workload may call a function only after the load.
                load_ns: match built_in_workload(self.workload.name()) {
                    Some(_) => u64::MAX,
                    None => self.time_limit_ms.saturating_mul(1_000_000),
                },
            },
        };
        Work {
            least: self.min_ok.map_or(partita_workloads::OK_MIN, u64::from),
            counted,
            offered: names(match is_on_map(self.workload) {
                true => self.target.functions(self.workload.object()),
                false => self.workload.functions(),
            }),
        }
    }

    fn expected_faults(&self, history: &History) -> Faults {
        let recorded = BTreeSet::from_iter(history.faults.iter().map(|it| &it.f));
        let unpromised = recorded.iter().filter(|name| self.is_unpromised(name));
        let unpromised = unpromised.map(|&name| {
            let nodes = (0..self.nodes.len()).filter(|&node| self.is_unpromised_at(name, node));
            (name.clone(), nodes.map(|node| self.nodes[node].clone()).collect())
        });
        let probes = recorded.iter().filter_map(|&name| {
            let probe = match fault::find_with(self.target.facts().faults, name)? {
                fault if !fault::is_built_in(fault) => Probe::Nodes,
                fault if fault.facts().needs == Some(Capability::Members) => Probe::Cluster,
                _ => return None,
            };
            Some((name.clone(), probe))
        });
        let asked = self.asked();
        let at_snapshots = (self.planned())
            .filter(|(fault, it)| fault.shape_facts(&it.shape).awaits_snapshot)
            .map(|(_, it)| AtSnapshot {
                id: it.id,
                name: format!("{}:{}", it.fault, it.shape),
                is_asked_for: asked.contains(&(&it.fault, Some(&it.shape))),
            });
        let needs_data = ![object::ECHO.name, object::IDS.name].contains(&self.workload.object());
        let of_disks = self.disk_faults().into_iter().filter(|_| needs_data);
        Faults {
            asked: self.faults_by_request(),
            required: Vec::from_iter(self.faults.iter().filter(|it| it.required).cloned()),
            of_test_cases: Vec::from_iter(self.test_case_faults().into_iter().map(|it| it.name().to_owned())),
            of_disks: of_disks.map(|it| it.to_string()).collect(),
            at_snapshots: at_snapshots.collect(),
            unpromised: unpromised.collect(),
            probes: probes.collect(),
            no_time: self.no_time(),
            left_out: self.faults_left_out(|_| false),
        }
    }

    fn faults_by_request(&self) -> Vec<(String, BTreeSet<u64>)> {
        let ids = |asked| BTreeSet::from_iter(self.faults_of(asked).map(|it| it.id));
        let mut requests = self.without_steps(self.asked());
        // A plan that was written by hand may have faults that its `nemesis` does not ask for.
        let covered = BTreeSet::from_iter(requests.iter().flat_map(|&it| ids(it)));
        let unasked = self.faults.iter().filter(|it| !covered.contains(&it.id));
        requests.extend(unasked.map(|it| (it.fault.as_str(), None)));
        let named = |(name, shape)| {
            let asked = Option::map_or(shape, str::to_owned(name), |shape| format!("{name}:{shape}"));
            (asked, ids((name, shape)))
        };
        // If a drawn plan lacks a fault, there was no time for it, which is said apart.
        let all = requests.into_iter().map(named);
        all.filter(|it| !it.1.is_empty() || !self.is_as_drawn()).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::plan::tests::{asked, plan};

    fn expected(line: &str) -> Expected {
        asked(line).unwrap().expected(&History::default())
    }

    #[test]
    fn a_plan_made_by_hand_must_take_effect_as_well() {
        let (mut unasked, mut taken_out) = (plan("kill"), plan("kill"));
        unasked.nemesis.clear();
        unasked.faults[1].required = true;
        taken_out.faults.clear();
        let ids = unasked.faults.iter().map(|it| it.id).collect();
        let [unasked, taken_out] = [unasked, taken_out].map(|it| it.expected(&History::default()).faults);
        assert_eq!(unasked.asked[0], ("kill".to_owned(), ids));
        assert_eq!(Vec::from_iter(unasked.required.iter().map(|it| it.id)), [1]);
        assert_eq!(taken_out.asked, [("kill".to_owned(), BTreeSet::new())]);
    }

    #[test]
    fn every_kind_of_fault_in_a_set_must_take_effect() {
        // Of all targets the one that least is left out for.
        let all = asked("viewstamped --binary-b /tmp/b --nemesis all --time-limit 900s").unwrap();
        assert!(all.left_out.keys().eq(["compact", "defragment", "demote"]));
        let expected = all.expected(&History::default()).faults.asked;
        let names = fault::Set::find("all").unwrap().faults().map(|it| it.name());
        for name in names.filter(|name| !all.left_out.contains_key(*name)) {
            let ids = all.faults.iter().filter(|it| it.fault == name).map(|it| it.id);
            assert!(expected.contains(&(name.to_owned(), ids.collect())), "{name}");
        }
    }

    #[test]
    fn options_reach_the_judge() {
        assert!(expected("etcd --value-size 4KiB").has_padded_values && !expected("etcd").has_padded_values);
        assert_eq!(
            expected("raft --nemesis kill,power-cut").faults.of_disks,
            ["power-cut"]
        );
        let it = expected(
            "maelstrom --workload broadcast --nemesis none --latency 100ms --availability total --max-msgs-per-op 30 \
             --max-median-latency 400ms --max-stable-latency 600ms",
        )
        .thresholds;
        assert_eq!((it.availability, it.max_msgs_per_op), (Some(1.0), Some(30.0)));
        assert_eq!(
            (it.latency_ms, it.max_median_latency_ms, it.max_stable_latency_ms),
            (100, Some(400), Some(600))
        );
    }
}
