//! `verdict.json`: the verdict of a run, and what it tested.

mod weak_pass_advice;

use std::collections::BTreeMap;

use partita_checker::{Analysis, Verdict};
use serde::{Deserialize, Serialize};

use crate::measures::FaultTally;
use crate::{Details, Facts, Listed};

/// The version of every JSON form: `verdict.json`, `run --json`, `check --json`. It grows when a member changes its
/// meaning or goes away; members may be added at any time.
pub const FORMAT: u32 = 1;

/// `verdict.json`: the verdict of a run, and what it tested.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Summary {
    /// The version of this format.
    pub format: u32,
    /// The run's name, which is that of its directory.
    pub run: String,
    /// The worst verdict of all checks.
    pub verdict: Verdict,
    /// The exit code that goes with the verdict.
    pub exit_code: u8,
    /// One sentence: why this verdict.
    pub reason: String,
    /// The command that repeats the run.
    pub command: String,
    /// The seed of everything random.
    pub seed: u64,
    /// The system under test.
    pub target: String,
    /// The workload.
    pub workload: String,
    /// The deliberate bug that was switched on in our own servers, if any.
    pub defect: Option<String>,
    /// The names of the nodes.
    pub nodes: Vec<String>,
    /// How nodes were connected (`netns` or `proxy`), and why so.
    pub network: String,
    /// When the run began, in UTC, as `2026-11-21T04:05:06Z`.
    pub started: String,
    /// When the run's clock read 0, in microseconds since 1970 (UTC); none if that is not known.
    pub time_zero_us: Option<i64>,
    /// From the first to the last event, in milliseconds.
    pub duration_ms: u64,
    /// Why the load ended: `time limit`, `interrupted`, `violation`, ...
    pub ended: String,
    /// The requested and the achieved rate.
    pub rate: Rate,
    /// Operations by function.
    pub operations: BTreeMap<String, Outcomes>,
    /// Faults by name.
    pub faults: BTreeMap<String, FaultCount>,
    /// What was requested or expected and never happened, in words.
    pub not_exercised: Vec<String>,
    /// How hard the run tested; none if it has no operations.
    pub tested: Option<Tested>,
    /// How many snapshots nodes installed from other nodes, if they report that.
    pub snapshots_installed: Option<u64>,
    /// The result of each check.
    pub checks: Vec<Analysis>,
    /// Further facts of the run (versions, settings, times).
    pub facts: Facts,
    /// How long each phase of the run took, in the order in which they began. Some overlap.
    pub phases: Vec<Phase>,
    /// What the checks have found, in the order of time. A simulation and a bare history list none.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub violations: Vec<Listed>,
    #[serde(skip_serializing_if = "Details::is_empty")]
    pub details: Details,
}

/// A phase of a run.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Phase {
    /// Its name.
    pub name: String,
    /// When it began, in milliseconds since the command was given.
    pub from_ms: u64,
    /// How long it took, in milliseconds.
    pub ms: u64,
}

/// How long the phases took, as text: `load 30.0 s, recovery 0.4 s`. Very short ones are left out.
pub fn times(phases: &[Phase]) -> String {
    let long = phases.iter().filter(|phase| phase.ms >= SHOWN_MS_MIN);
    let parts = long.map(|phase| format!("{} {:.1} s", phase.name, phase.ms as f64 / 1e3));
    parts.collect::<Vec<_>>().join(", ")
}

/// The shortest time that rounds to a tenth of a second, in milliseconds.
const SHOWN_MS_MIN: u64 = 50;

/// How hard a run tested. A pass says no more than what was tried.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Tested {
    /// Whether a pass is only weak evidence.
    pub weakly: bool,
    /// The reasons, each in a few words.
    pub why: Vec<String>,
    /// The share of the requested rate that was reached; none if no rate was requested.
    pub rate_share: Option<f64>,
    /// For how long clients sent requests, in milliseconds.
    pub asked_ms: u64,
    /// How much of that time was in outages: half a second or more in which nothing succeeded.
    pub without_success_ms: u64,
    /// The longest such outage, however short.
    pub longest_without_success_ms: u64,
    /// How much of that time was in outages of writes; none if it is unknown which operations are writes.
    pub without_write_ms: Option<u64>,
    /// The longest such outage, however short.
    pub longest_without_write_ms: Option<u64>,
}

impl Summary {
    /// The verdict as a report's headline has it: `valid, weakly tested`.
    pub fn headline(&self) -> String {
        match self.weakness() {
            Some(_) => format!("{}, weakly tested", self.verdict),
            None => self.verdict.to_string(),
        }
    }

    /// The result of the workload's model; none if the history was not checked.
    pub fn model_check(&self) -> Option<&Analysis> {
        self.checks.iter().find(|it| !it.model.is_empty())
    }

    /// Why a pass is weak, and what to change; none for a strong pass and for any other verdict.
    pub fn weakness(&self) -> Option<String> {
        let tested = self.tested.as_ref().filter(|tested| tested.weakly)?;
        (self.verdict == Verdict::Valid).then(|| {
            // The remedies are options of a run's load. `check` has none, and none helps a system that could serve and does not.
            let may_help = tested.asked_ms > 0 && self.facts.long_outage.is_none();
            match weak_pass_advice::remedy(self, tested).filter(|_| may_help) {
                Some(remedy) => format!("{}. To test more, {remedy}", tested.why.join(", ")),
                None => tested.why.join("; "),
            }
        })
    }
}

/// The rate of operations over the time of the load, per second.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Rate {
    /// The requested rate.
    pub asked: f64,
    /// Operations invoked.
    pub invoked: f64,
    /// Operations that ended ok.
    pub ok: f64,
}

/// How operations ended.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Outcomes {
    /// Took effect.
    pub ok: u64,
    /// Certainly did not take effect.
    pub fail: u64,
    /// May have taken effect.
    pub info: u64,
}

/// How often a fault was planned, and with which results.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct FaultCount {
    /// Planned by the schedule.
    pub planned: u64,
    /// Confirmed to be in force.
    pub took: u64,
    /// Not applied.
    pub skipped: u64,
    /// Applied, but not confirmed.
    pub uncertain: u64,
    /// Confirmed to be healed.
    pub healed: u64,
    /// The confirmed ones, by the role of the nodes that they hit.
    pub roles: BTreeMap<String, u64>,
    /// The results, by the role of the nodes that were hit.
    #[serde(default)]
    pub coverage: BTreeMap<String, Coverage>,
}

/// The results of a fault on nodes of one role. A skipped fault hit no node.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Coverage {
    /// Nodes at which it was seen to be in force.
    pub took: u64,
    /// Nodes at which it was applied, but not confirmed.
    pub uncertain: u64,
    /// Nodes at which it was seen to be healed.
    pub healed: u64,
}

impl From<FaultTally> for FaultCount {
    fn from(tally: FaultTally) -> FaultCount {
        let mut count = FaultCount {
            planned: tally.planned,
            took: tally.all.confirmed,
            skipped: tally.skipped,
            uncertain: tally.all.uncertain,
            healed: tally.all.healed,
            ..FaultCount::default()
        };
        for (role, effects) in tally.by_role {
            let (took, uncertain, healed) = (effects.confirmed, effects.uncertain, effects.healed);
            count.roles.extend((took > 0).then(|| (role.clone(), took)));
            count.coverage.insert(
                role,
                Coverage {
                    took,
                    uncertain,
                    healed,
                },
            );
        }
        count
    }
}

/// One line of `metrics.jsonl`: the status that a node reported at some time.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Metric {
    /// Nanoseconds since the start of the run.
    pub time: u64,
    /// Which node.
    pub node: String,
    /// Whether it answered.
    pub up: bool,
    /// `leader`, `follower`, `candidate`, ...
    pub role: Option<String>,
    /// The leadership number: Raft's term, and so on.
    pub term: Option<u64>,
    /// The node that it believes to be the leader.
    pub leader: Option<String>,
    /// The highest log position that it knows to be committed.
    pub commit: Option<u64>,
    /// The highest log position that it has applied.
    pub applied: Option<u64>,
    /// The size of its log on disk, in bytes.
    pub log_bytes: Option<u64>,
    /// The longest recent gap between messages from its leader, in microseconds.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub leader_silence_us: Option<u64>,
}

#[cfg(test)]
mod tests {
    use partita_history::{FaultEvent, FaultOutcome, FaultPhase, FaultValue};

    use super::*;

    #[test]
    fn phases_in_words() {
        let phases = [("load", 30_010), ("check", 49), ("report", 50)].map(|(name, ms)| Phase {
            name: name.into(),
            from_ms: 0,
            ms,
        });
        assert_eq!(times(&phases), "load 30.0 s, report 0.1 s");
    }

    #[test]
    fn faults_are_counted_by_role_and_outcome() {
        let event = |phase, outcome, nodes: &[&str]| FaultEvent {
            index: 0,
            time: 0,
            f: "kill".into(),
            value: FaultValue {
                id: 0,
                phase,
                outcome,
                what: String::new(),
                started: 0,
                nodes: nodes.iter().map(|&node| node.into()).collect(),
                roles: [("n1".into(), "leader".into()), ("n2".into(), "follower".into())].into(),
                links: Vec::new(),
                effect: None,
                evidence: String::new(),
                disk_losses: Vec::new(),
                spans: Vec::new(),
            },
        };
        use FaultOutcome::{Confirmed, Skipped, Uncertain};
        use FaultPhase::{Healed, Injected, Planned};
        let counts = crate::measures::count_faults::<FaultCount>(&[
            event(Planned, None, &[]),
            event(Injected, Some(Confirmed), &["n1", "n2"]),
            event(Healed, Some(Confirmed), &["n1", "n2"]),
            event(Injected, Some(Uncertain), &["n2"]),
            event(Healed, Some(Uncertain), &["n2"]),
            event(Injected, Some(Confirmed), &["n3"]),
            event(Injected, Some(Skipped), &[]),
        ]);
        let kill = &counts["kill"];
        let totals = [kill.planned, kill.took, kill.skipped, kill.uncertain, kill.healed];
        assert_eq!(totals, [1, 2, 1, 1, 1]);
        let cell = |took, uncertain, healed| Coverage {
            took,
            uncertain,
            healed,
        };
        let expected = [
            ("follower", cell(1, 1, 1)),
            ("leader", cell(1, 0, 1)),
            ("unknown", cell(1, 0, 0)),
        ];
        assert_eq!(
            kill.coverage,
            expected.map(|(role, cell)| (role.to_owned(), cell)).into()
        );
    }
}
