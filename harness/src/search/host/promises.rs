//! What a host is held to, and the settings with which it can't be simulated.

use anyhow::{Context, bail};
use partita_checker::{Model, ObjectLevel};
use partita_nemesis::fault::split_role;
use partita_simulator::{HostPromises, HostScenario, Options, Scenario};
use partita_targets::ways::{Setting, Treatment, Way};
use partita_targets::{Host, HostPromise};

use super::{Hosted, WORKLOAD};
use crate::plan::unpromised::{REST, fault_of};
use crate::registry::consistency::Consistency;

/// A shorter outage is no violation in a simulation. Its timeouts are drawn, and an election may have to be repeated several times.
pub(super) const OUTAGE_MS_MIN: u64 = 1_000;

/// The names that scenarios, results and suppressions have for the simulator's own faults.
const SIMULATED_FAULTS: [&str; 29] = [
    "kill",
    "kill-in-sync",
    "power-cut",
    "power-cut-in-sync",
    "crashes",
    "pause",
    "stop",
    "restart",
    "partition",
    "hold",
    "loss",
    "duplicate",
    "echo",
    "reorder",
    "reorder-rare",
    "slow-fsync",
    "stuck-fsync",
    "clock-skew",
    "clock-jump",
    "membership",
    "add-member",
    "add-learner",
    "remove-member",
    "change-members",
    "demote",
    "transfer",
    "snapshot",
    "repeat-request",
    "rest",
];

/// Why the host can't be simulated under its definition and these options, as a clause that names the setting.
pub(crate) fn obstacle(host: &Host, options: &[Setting], consistency: Option<Consistency>) -> Option<String> {
    let of_setting = |it: &Setting| match it.by(Way::Host) {
        Treatment::Refused => Some(format!("a simulation can't obey {}", it.name)),
        Treatment::Elsewhere | Treatment::Untested if !host.has_nodes => Some(format!(
            "`{}` has only a host, and only processes obey {}",
            host.name, it.name
        )),
        _ => None,
    };
    let level = consistency.or(host.consistency.as_ref().and_then(|it| it.parse().ok()));
    let of_level = (level == Some(Consistency::Object(ObjectLevel::Eventual))).then(|| {
        "a simulation can't obey the consistency `eventual`, whose final reads must ask every node".to_owned()
    });
    let most = Options::HOST_VOTERS_MAX;
    let of_size = (host.least_nodes > Some(most)).then(|| {
        format!(
            "a simulation can't obey [cluster] least_nodes, since a host begins with at most {most} voters"
        )
    });
    (host.keys.iter().chain(options).find_map(of_setting))
        .or(of_level)
        .or(of_size)
}

/// # Errors
/// When the definition has an [`obstacle`], or names a fault or a level that does not exist.
pub(super) fn check(host: &Host) -> anyhow::Result<()> {
    let own = || host.actions.iter().chain(&host.failure_points);
    if let Some(name) = own().find(|it| SIMULATED_FAULTS.contains(&it.as_str())) {
        bail!(
            "`{name}` in [host] of `{}` is a fault of the simulator: choose another name",
            host.name
        );
    }
    let is_own =
        |entry: &str| entry == "repeat-request" || own().any(|it| entry.split(':').next() == Some(it));
    for entry in host.without_faults.iter().filter(|it| *it != REST && !is_own(it)) {
        fault_of(
            split_role(entry).0,
            &format!("`without_faults` of `{}` has `{entry}`", host.name),
        )?;
    }
    if let Some(why) = obstacle(host, &[], None) {
        bail!("{why}: leave it out (docs/reference/ways.md)");
    }
    model(host.consistency.as_deref())
        .with_context(|| format!("`consistency` in [run] of `{}`", host.name))?;
    Ok(())
}

/// As in a real run, a level of transactions says nothing about lists.
fn model(level: Option<&str>) -> anyhow::Result<&'static Model> {
    let list = Model::by_name(WORKLOAD).context("there is no model of lists")?;
    let level: Option<Consistency> = level.map(str::parse).transpose().map_err(anyhow::Error::msg)?;
    match level.filter(|it| it.concerns(list)) {
        Some(level) => Ok(level.apply(&[list], "a host")?[0]),
        None => Ok(list),
    }
}

impl Hosted {
    pub(super) fn promises(&self) -> HostPromises {
        let has = |promise| self.host.promises.contains(&promise);
        HostPromises {
            calls_return: has(HostPromise::CallsReturn),
            calls_return_at_stop: has(HostPromise::CallsReturnAtStop),
            calm_leader: has(HostPromise::CalmLeader),
            handover: has(HostPromise::Handover),
            applies_once: has(HostPromise::AppliesOnce),
        }
    }

    /// The model by which the calls of this scenario are judged.
    pub(super) fn model(&self, scenario: &Scenario) -> anyhow::Result<&'static Model> {
        let given = scenario.host.as_ref().and_then(|it| it.consistency.as_deref());
        model(given.or(self.host.consistency.as_deref()))
    }

    /// The longest outage that is promised, in milliseconds.
    pub(super) fn promised_outage_ms(&self, given: Option<u64>) -> Option<u64> {
        given.or(self
            .host
            .max_outage
            .map(|it| u64::try_from(it.as_millis()).unwrap_or(u64::MAX)))
    }

    /// The longest outage of a healthy majority that this scenario allows, in milliseconds.
    pub(super) fn outage_limit_ms(&self, scenario: &HostScenario) -> Option<u64> {
        let promised = self.promised_outage_ms(scenario.max_outage_ms);
        // The upper bound is a day, which keeps nanoseconds from overflowing.
        (promised.filter(|_| !self.host.has_fixed_leader)).map(|it| it.clamp(OUTAGE_MS_MIN, 86_400_000))
    }

    /// Whether a healthy majority is to serve in time, or to keep its leader.
    pub(super) fn promises_liveness(&self, scenario: &HostScenario) -> bool {
        self.outage_limit_ms(scenario).is_some() || self.host.has_stable_leader && !self.host.has_fixed_leader
    }
}
