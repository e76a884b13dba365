//! What the seeds of a search have reached together. One seed is meant to be short and to have outages, so a pass is earned by all of them.

use std::collections::{BTreeMap, BTreeSet};

use partita_checker::Verdict;
use partita_history::counted;
use partita_protocols::Role;
use partita_simulator::{CallOutcome, Phase, Seen, Violation, is_ruled_out};
use partita_stored_run::CheckKind;
use partita_targets::ways::{Treatment, Way};

use super::Hosted;
use super::process::OPTIONAL_COMMANDS;
use super::promises::OUTAGE_MS_MIN;
use super::runner::Runner;
use super::seed::Judged;

/// Under dense faults some seeds serve nothing. If fewer than one in so many do, the search has not tested what it seems to.
const SERVING_ONE_IN: u64 = 4;
/// Fewer requests may all have come at bad moments.
const REFUSALS_MIN: u64 = 10;

/// A single write at rest may be the last of a request.
const RESTLESS_WRITES: u64 = 2;

/// It counts only the seeds that drew their faults. A stored scenario asks whether one finding is back.
#[derive(Default)]
pub(super) struct Reached {
    /// What no seed can test, each as a clause.
    known_gaps: Vec<String>,
    needs_failover: bool,
    needs_writes: bool,
    ignores_crashes: bool,
    /// The checks of liveness that are promised, and have not had a result yet.
    unchecked: Vec<CheckKind>,
    seeds: u64,
    /// The seeds in which an append succeeded before the faults were over.
    served: u64,
    /// Whether some seed had the voters to replace a leader, had a leader, had a second one, had a write, and was not ended early.
    has_majority: bool,
    has_leader: bool,
    has_failover: bool,
    has_write: bool,
    has_recovered: bool,
    /// By the family of the operator's requests: how many were refused, and how many were not.
    requests: BTreeMap<String, (u64, u64)>,
    /// The promises about a calm cluster that no seed has tested yet.
    untested_promises: Vec<&'static str>,
    /// The failure points to which no node has come yet while they were armed.
    unreached_points: Vec<String>,
    /// The seeds in which the nodes went on writing while no request came.
    restless: u64,
}

impl Reached {
    /// # Errors
    /// When the host can't be started.
    pub(super) fn begin(hosted: &Hosted) -> anyhow::Result<Reached> {
        let (host, mut runner) = (&hosted.host, Runner::new(hosted));
        let commands = runner.commands()?;
        let lacking = OPTIONAL_COMMANDS
            .into_iter()
            .filter(|it| !commands.iter().any(|own| own == it));
        // Such a host is killed too, but then keeps all that it has written.
        let of_cache = (lacking.clone().any(|it| it == "kill"))
            .then(|| "a power cut that takes what a killed process had not synced, since the host does not list `kill`".into());
        let promises = hosted.promises();
        let of_stops = (promises.calls_return_at_stop && lacking.clone().any(|it| it == "stop")).then(|| {
            format!(
                "`{}`, since the host does not list `stop`",
                Violation::CALLS_RETURN_AT_STOP
            )
        });
        let of_majority = (host.needs_all_nodes)
            .then(|| "service while a node is away, since [host] has `needs_all_nodes`".into());
        let of_commands = listed(lacking.filter(|it| *it != "kill"))
            .map(|it| format!("{it}, which the host does not list among its commands"));
        let of_processes = host
            .keys
            .iter()
            .filter(|it| it.by(Way::Host) == Treatment::Untested);
        let of_processes = Vec::from_iter(
            ["the assertions of SDKs"]
                .into_iter()
                .chain(of_processes.map(|it| &*it.name)),
        );
        let outage_ms = hosted.promised_outage_ms(hosted.max_outage_ms);
        let promised = [
            (CheckKind::Outage, outage_ms.is_some()),
            (CheckKind::StableLeader, host.has_stable_leader),
        ];
        let promised = Vec::from_iter(promised.iter().filter(|it| it.1).map(|it| it.0));
        let of_liveness = match outage_ms {
            _ if host.has_fixed_leader && !promised.is_empty() => {
                Some("the promised liveness, since the leader is fixed")
            }
            Some(..OUTAGE_MS_MIN) => Some("outages of up to 1 s, since each seed draws its timeouts"),
            _ => None,
        };
        let of_processes = format!(
            "{}, which Partita checks only on processes",
            of_processes.join(" and ")
        );
        let is_allowed = |family: &str| !is_ruled_out(&host.without_faults, family);
        Ok(Reached {
            known_gaps: (of_commands
                .into_iter()
                .chain(of_cache)
                .chain(of_stops)
                .chain(of_majority)
                .chain(of_liveness.map(str::to_owned))
                .chain([of_processes]))
            .collect(),
            untested_promises: [
                (promises.calm_leader, Violation::CALM_LEADER),
                (promises.handover, Violation::HANDOVER),
            ]
            .into_iter()
            .filter_map(|it| it.0.then_some(it.1))
            .collect(),
            unreached_points: Vec::from_iter(host.failure_points.iter().filter(|it| is_allowed(it)).cloned()),
            needs_failover: !host.has_fixed_leader,
            needs_writes: is_allowed("kill"),
            ignores_crashes: is_allowed("power-cut") && runner.ignores_crashes()?,
            unchecked: if host.has_fixed_leader {
                Vec::new()
            } else {
                promised
            },
            ..Reached::default()
        })
    }

    pub(super) fn add(&mut self, judged: &Judged) {
        let (run, options) = (&judged.run, &judged.scenario.options);
        let leads = |seen| matches!(seen, Seen::Status(status) if status.role == Role::Leader);
        let leaders = BTreeSet::from_iter(run.nodes.iter().filter(|it| leads(it.seen)).map(|it| it.node));
        self.has_failover |= leaders.len() > 1;
        self.unreached_points
            .retain(|it| !run.reached_points.contains(it));
        if !judged.is_drawn {
            return;
        }
        let mut appends = run.calls.iter().filter(|it| it.value.is_some());
        let has_served = appends.any(
            |it| matches!(it.ended, Some((at_us, CallOutcome::Ok(_))) if at_us < options.faulty_ms * 1_000),
        );
        self.seeds += 1;
        self.served += u64::from(has_served);
        self.has_majority |= options.nodes >= 3;
        self.has_leader |= !leaders.is_empty();
        self.has_write |= run.writes > 0;
        self.has_recovered |= run.recorded.report.violation.is_none();
        let has_result = |kind: &CheckKind| {
            let mut checks = judged.summary.checks.iter();
            checks.any(|it| CheckKind::of(it) == *kind && it.verdict != Verdict::NotExercised)
        };
        self.unchecked.retain(|it| !has_result(it));
        let broken = run.recorded.report.violation.as_ref().map(|it| it.property);
        (self.untested_promises).retain(|it| !run.tested_promises.contains(it) && broken != Some(it));
        self.restless += u64::from(run.writes_at_rest >= RESTLESS_WRITES);
        for record in run.faults.iter().filter(|it| it.fault.is_request()) {
            let (refused, others) = self.requests.entry(record.fault.family().into()).or_default();
            *refused += u64::from(record.phase == Phase::REFUSED);
            *others += u64::from(record.phase == Phase::Injected);
        }
    }

    /// Why the search has not earned a pass, as a clause.
    pub(super) fn lack(&self) -> Option<&'static str> {
        let are_refused = |families: &[&str]| {
            let counts = || families.iter().filter_map(|it| self.requests.get(*it));
            counts().all(|it| it.1 == 0) && counts().map(|it| it.0).sum::<u64>() >= REFUSALS_MIN
        };
        let lacks = [
            (!self.has_recovered, "no seed came to the end of its recovery"),
            (
                self.served * SERVING_ONE_IN < self.seeds,
                "hardly any seed served an append under faults: give the library the `election` and the `heartbeat` of each run",
            ),
            (
                self.needs_writes && !self.has_write,
                "no node wrote `store`, so no crash could lose anything. If the nodes need not survive that, write \
                 without_faults = [\"crashes\"] under [run]",
            ),
            (
                self.ignores_crashes,
                "a node kept a term through `crash` although it had stored none, so its storage was not tested: forget all that it has in memory",
            ),
            (
                self.needs_failover && self.has_majority && self.has_leader && !self.has_failover,
                "no seed had a second leader. If the leader is never replaced, write fixed_leader = true under [status]",
            ),
            (
                are_refused(&["membership", "demote"])
                    || are_refused(&Vec::from_iter(self.requests.keys().map(String::as_str))),
                "the host refused every change that it was asked for: list only the commands that the library has",
            ),
            (
                !self.unchecked.is_empty(),
                "no seed could test the promised liveness, which needs three or more constant members",
            ),
        ];
        lacks.iter().find(|it| it.0 && self.seeds > 0).map(|it| it.1)
    }

    /// What no seed has tried, each as a clause.
    pub(super) fn gaps(&self) -> Vec<String> {
        let refused = self
            .requests
            .iter()
            .filter(|(_, counts)| counts.0 > 0 && counts.1 == 0);
        let refused =
            listed(refused.map(|it| it.0.as_str())).map(|it| format!("{it}, which the host always refused"));
        let failover =
            (!self.has_failover).then(|| "failovers, since no status showed a second leader".into());
        self.known_gaps
            .iter()
            .cloned()
            .chain(refused)
            .chain(failover)
            .chain(
                listed(self.unreached_points.iter().map(String::as_str))
                    .map(|it| format!("{it}, which no node has reached while it was armed")),
            )
            .chain(
                listed(self.untested_promises.iter().copied())
                    .map(|it| format!("{it}, since no seed came to a calm end that allowed it")),
            )
            .collect()
    }

    /// Says that the nodes write without a reason, if they did in most seeds.
    pub(super) fn writes_at_rest(&self) -> Option<String> {
        (2 * self.restless > self.seeds).then(|| {
            let seeds = counted(self.seeds, "seed");
            format!("in {} of {seeds} the nodes went on writing after all had caught up, although no request came", self.restless)
        })
    }
}

fn listed<'a>(names: impl Iterator<Item = &'a str>) -> Option<String> {
    let names = Vec::from_iter(names);
    (!names.is_empty()).then(|| format!("`{}`", names.join("`, `")))
}
