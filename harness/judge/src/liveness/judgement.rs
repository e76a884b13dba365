//! Holds what was measured against what was promised. What nobody has promised is only pointed out.

use std::ops::Range;

use partita_history::clock;
use partita_stored_run::CheckOutcome::{self, Invalid, Skipped, Unknown};
use partita_stored_run::{CheckKind, Facts, Held, Site};

use partita_stored_run::evidence::USUAL_LIMIT;
use partita_stored_run::groups::named;
use partita_target::DEFAULT_LIMIT;

use super::words::Words;
use super::{DEPOSITIONS_MAX, Depositions, Liveness, Outage, SECOND, Standstill, outages};

const PROMISE: &str = "pass `--max-outage 3s`, or write `max_outage = \"3s\"` under [run] in a definition";
const PROMISE_OF_LEADER: &str =
    "write `stable_leader = true` under [run] in a definition, or pass `--max-outage 3s` for etcd or raft";
/// Without a promise, a run does not pass if its cluster, or a part of it, has stood still for this long.
const GENEROUS_LIMIT: u64 = 10 * SECOND;
/// Or for this long without its leader, if no other node has ever led. That is time for several elections.
const FAILOVER_LIMIT: u64 = 5 * SECOND;
const UNPROBED: &str =
    "outages while the workload sent no write, since Partita could make no writes of its own";

impl Liveness {
    fn outage_beyond(&self, limit: u64) -> Option<&Outage> {
        self.outages
            .iter()
            .filter(|it| it.certain > limit)
            .max_by_key(|it| (it.length, it.period.nodes.len()))
    }

    /// What some keys have gone without for longer than the limit.
    fn told_of_keys(&self) -> Option<String> {
        Words(&self.conditions).key_outages(&self.key_outages)
    }

    fn standstill_beyond(&self, limit: u64) -> Option<&Standstill> {
        self.standstill.as_ref().filter(|it| it.unexcused > limit)
    }

    fn many_depositions(&self) -> Option<&Depositions> {
        self.depositions.as_ref().filter(|it| it.count > DEPOSITIONS_MAX)
    }

    /// The outages of single groups and keys that are beyond the limit, each with its sentence.
    fn outages_of_parts(&self) -> impl Iterator<Item = (&Outage, String)> {
        let words = Words(&self.conditions);
        let of_groups = (self.group_outages.iter()).map(move |it| (&it.outage, words.group_outage(it)));
        let of_keys = self.key_outages.iter().chain(&self.unproved_key_outages);
        let of_keys =
            of_keys.filter_map(move |it| Some((&it.1, words.key_outages(std::slice::from_ref(it))?)));
        of_groups.chain(of_keys)
    }

    /// An outage that breaks no promise, but during which the run can't have tested what it seems to.
    fn without_promise(&self) -> Option<CheckOutcome> {
        let (conditions, recovery_limit) = (&self.conditions, self.conditions.recovery_limit?);
        let follows_fault = |it: &Outage| {
            let so_far = 0..it.period.during.end;
            conditions.impairments_during(&so_far).next().is_some()
        };
        // A system whose recovery limit was raised has said that it is slow after faults.
        let is_slow = u128::from(recovery_limit) > DEFAULT_LIMIT.as_nanos();
        let limit = |it: &Outage| match is_slow && follows_fault(it) {
            true => recovery_limit,
            false => GENEROUS_LIMIT,
        };
        // Clients with a long timeout may wait for a request that a fault has swallowed, while the cluster would serve.
        let is_too_long = |it: &&Outage| {
            let waited = if follows_fault(it) { recovery_limit } else { 0 };
            it.asked > limit(it) || it.length > limit(it).max(waited)
        };
        let words = Words(conditions);
        let of_cluster = self.outages.iter().find(is_too_long).map(|it| words.outage(it));
        let of_group = (self.group_outages.iter()).find(|it| it.outage.length > limit(&it.outage));
        let of_part = || self.outages_of_parts().find(|it| it.0.asked > limit(it.0));
        let too_long = of_cluster
            .or(of_group.map(|it| words.group_outage(it)))
            .or_else(|| Some(of_part()?.1))
            .map(|it| {
                format!(
                    "{it}. If that is allowed, promise a longer --max-outage, and otherwise a shorter one"
                )
            });
        self.without_failover().or(too_long).map(CheckOutcome::Undecided)
    }

    /// Tells of a leader that was away for long, and that nobody has replaced then or at any other time.
    fn without_failover(&self) -> Option<String> {
        let (conditions, words) = (&self.conditions, Words(&self.conditions));
        conditions.recovery_limit?;
        let is_away = |it: &Outage, leader, limit| it.length > limit && !it.period.nodes.contains(&leader);
        let of_cluster = self.only_leader.and_then(|leader| {
            let outage = self
                .outages
                .iter()
                .find(|it| is_away(it, leader, FAILOVER_LIMIT))?;
            Some((leader, String::new(), words.outage(outage)))
        });
        // Among many groups with slow elections, some will not be done when their leader returns.
        let limit = FAILOVER_LIMIT.max(2 * self.longest_election);
        let of_group = self.group_outages.iter().find_map(|it| {
            let leader = it
                .only_leader
                .filter(|&leader| is_away(&it.outage, leader, limit))?;
            Some((leader, format!(" {}", named([&it.group])), words.group_outage(it)))
        });
        let (leader, group, outage) = of_cluster.or(of_group)?;
        Some(format!(
            "no node but {} has ever led{group}, so no failover was tested: {outage}. If an election takes longer, raise --time-limit. \
             If the leader is never replaced, a definition says so with fixed_leader = true under [status]",
            conditions.nodes[leader],
        ))
    }

    /// The results of the checks that were promised.
    pub fn checks(&self) -> Vec<(CheckKind, CheckOutcome)> {
        let mut checks = Vec::new();
        if let Some(limit) = self.conditions.max_outage {
            checks.push((CheckKind::Outage, self.check_outages(limit)));
            checks.push((CheckKind::ReplicaProgress, self.check_replicas(limit)));
        } else {
            checks.extend(self.without_promise().map(|it| (CheckKind::Outage, it)));
        }
        checks.extend(
            self.conditions
                .stable_leader
                .then(|| (CheckKind::StableLeader, self.check_leaders())),
        );
        checks
    }

    /// Where each promise is broken, and when it had been.
    pub(crate) fn sites(&self) -> Vec<(CheckKind, Site)> {
        let site =
            |check, during: &Range<u64>, nodes: &mut dyn Iterator<Item = &usize>, groups: &[String]| {
                let names = nodes.filter_map(|&it| self.conditions.nodes.get(it));
                (
                    check,
                    Site {
                        groups: groups.into(),
                        ..Site::new(Some(during.end), names)
                    },
                )
            };
        let limit = self.conditions.max_outage;
        let of_key = self.key_outages.first();
        let outage = limit.and_then(|it| self.outage_beyond(it).or(of_key.map(|it| &it.1)));
        let standstill = limit.and_then(|it| self.standstill_beyond(it));
        let depositions = self.many_depositions().filter(|_| self.conditions.stable_leader);
        let sites = [
            outage.map(|it| {
                site(
                    CheckKind::Outage,
                    &it.period.during,
                    &mut it.period.nodes.iter(),
                    &[],
                )
            }),
            standstill.map(|it| {
                site(
                    CheckKind::ReplicaProgress,
                    &it.during,
                    &mut [&it.node].into_iter(),
                    &it.groups,
                )
            }),
            depositions.map(|it| {
                site(
                    CheckKind::StableLeader,
                    &it.period.during,
                    &mut it.period.nodes.iter(),
                    &it.groups,
                )
            }),
        ];
        sites.into_iter().flatten().collect()
    }

    fn check_outages(&self, limit: u64) -> CheckOutcome {
        let (conditions, most) = (&self.conditions, clock(limit, 1));
        if let Some(outage) = self.outage_beyond(limit) {
            return Invalid(format!(
                "{}. The promise is {most}",
                Words(conditions).outage(outage)
            ));
        }
        if let Some(told) = self.told_of_keys() {
            return Invalid(format!("{told}. The promise is {most} for each key"));
        }
        let starved = conditions.until - conditions.unstarved(&(0..conditions.until));
        let starved = (starved >= limit).then(|| {
            format!(
                "liveness during {} in which the machine was starved",
                clock(starved, 1)
            )
        });
        let of_workload = self.outage_of_workload.as_ref().filter(|it| it.certain > limit);
        let of_workload = of_workload.map(|it| {
            format!(
                "probes were served, but in the workload, {}",
                Words(conditions).outage(it)
            )
        });
        let of_keys = Words(conditions).key_outages(&self.unproved_key_outages);
        let of_keys = of_keys.map(|it| {
            format!("{it}. That may have broken the promise, but the key was asked too rarely to prove it")
        });
        let of_group = self.group_outages.iter().find(|it| it.outage.likely > limit);
        let of_group = of_group.map(|it| {
            let told = Words(conditions).group_outage(it);
            format!("{told}. That may have broken the promise, but no key was asked often enough to prove it")
        });
        match self.longest_outage().filter(|it| it.length > limit) {
            Some(it) => Unknown(format!(
                "an outage of {} may have broken the promise, but {}",
                clock(it.length, 1),
                match it.may_be_slowness {
                    true => "the log grew while writes timed out, so they may only have been slow",
                    false if self.has_probes => "the healthy nodes were not asked in vain for quite so long",
                    false =>
                        "the healthy nodes were asked too rarely. Keep --operation-timeout below half the promise",
                }
            )),
            None if let Some(why) = self.without_failover() => CheckOutcome::Undecided(why),
            None if self.writes == 0 => Skipped(
                starved.unwrap_or("outages, since no write was sent while a majority was healthy".into()),
            ),
            None => Held::new(
                format!(
                    "no outage of a healthy majority was longer than {most}{}",
                    Words(conditions).unmeasured()
                ),
                "over",
                self.writes,
                "write",
            )
            .skipping(starved)
            .skipping(
                (!conditions.max_outage_per_key)
                    .then(|| "outages of single keys, which are allowed".to_owned()),
            )
            .skipping((!self.has_probes).then(|| UNPROBED.to_owned()))
            .unless_in_doubt(of_workload.or(of_keys).or(of_group)),
        }
    }

    fn check_replicas(&self, limit: u64) -> CheckOutcome {
        match self.standstill_beyond(limit) {
            Some(it) => Invalid(format!("{}. The promise is {}", Words(&self.conditions).standstill(it), clock(limit, 1))),
            None if self.positions == 0 => Skipped("whether healthy replicas advance, since no status had a position while a majority was healthy".into()),
            None => Held::new("no healthy replica stood still for too long", "in", self.positions, "sample").into(),
        }
    }

    fn check_leaders(&self) -> CheckOutcome {
        match self.many_depositions() {
            Some(it) => Invalid(format!("{}. The promise is a stable leader, for which Raft needs pre-vote", Words(&self.conditions).depositions(it))),
            None if self.leader_statuses == 0 => Skipped(
                "whether the leader is stable, since none was seen while a majority was healthy".into(),
            ),
            None => Held::new(
                format!("no healthy majority lost its leader more than the {DEPOSITIONS_MAX} times that are allowed"),
                "in",
                self.leader_statuses,
                "sample",
            )
            .into(),
        }
    }

    /// The longest outage, and what a promise would have made a violation.
    pub(crate) fn facts(&self) -> Facts {
        let conditions = &self.conditions;
        // An outage of the whole cluster is a slightly longer one of each part.
        let whole = self.longest_outage().map_or(0, |it| it.length);
        let of_part = self.outages_of_parts().find(|it| it.0.length > 2 * whole);
        let longest = match self.longest_outage() {
            _ if let Some((_, told)) = of_part => told,
            Some(it) => Words(conditions).outage(it),
            None if self.writes == 0 => {
                "not measured, since no write was sent while the machine and a majority were healthy".into()
            }
            None => format!(
                "none of {} or more while a majority was healthy{}{}",
                clock(outages::SHORTEST, 1),
                Words(conditions).unmeasured(),
                Words(conditions).starvation(&(0..conditions.until))
            ),
        };
        let limit = conditions.max_outage.is_none().then_some(USUAL_LIMIT);
        let advise = |finding: String, promise| format!("{finding}. To make that a violation, {promise}");
        let outage = limit
            .and_then(|it| self.outage_beyond(it))
            .map(|it| advise(Words(conditions).outage(it), PROMISE));
        let of_keys = limit.and(self.told_of_keys());
        let outage = outage.or(of_keys.map(|it| advise(it, PROMISE)));
        let standstill = limit
            .and_then(|it| self.standstill_beyond(it))
            .map(|it| advise(Words(conditions).standstill(it), PROMISE));
        let depositions = self.many_depositions().filter(|_| !conditions.stable_leader);
        let depositions = depositions.map(|it| advise(Words(conditions).depositions(it), PROMISE_OF_LEADER));
        Facts {
            outage: Some(longest),
            long_outage: outage.filter(|_| self.without_promise().is_none()),
            stuck_replica: standstill,
            unstable_leader: depositions,
            ..Facts::default()
        }
    }
}
