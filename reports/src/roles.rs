//! What nodes said of themselves: when they were asked, now and then; and in the logs of our own servers, at every
//! change.

use std::collections::BTreeSet;

use partita_history::{FaultEvent, FaultOutcome, FaultPhase};
use serde::Deserialize;

use crate::events::{began, phase_of};
use crate::load::Run;
use crate::run::Metric;
use crate::{legacy, log_timestamps};

/// How long an answer may be on its way, in nanoseconds: about until the next question.
const ANSWER_NS_MAX: u64 = 200_000_000;

/// What all nodes said.
pub(crate) struct RoleSamples<'a> {
    /// In order of time.
    pub(crate) metrics: Vec<Metric>,
    /// Nodes whose logs tell of every change.
    pub(crate) logged: BTreeSet<&'a str>,
}

/// From the metrics, and to the microsecond from logs that tell.
pub(crate) fn roles(run: &Run) -> RoleSamples<'_> {
    let mut metrics = run.metrics.clone();
    let mut logged = BTreeSet::new();
    if let Some(zero_us) = run.summary.time_zero_us {
        let bent = bent(run);
        for log in run.logs.iter().filter(|log| !bent.contains(log.node.as_str())) {
            let said: Vec<Metric> = log
                .lines
                .iter()
                .filter_map(|line| change(line, zero_us))
                .collect();
            metrics.retain(|metric| metric.node != log.node || !is_overtaken(metric, &said));
            let before = metrics.len();
            metrics.extend(said.into_iter().map(|said| Metric {
                node: log.node.clone(),
                ..said
            }));
            if metrics.len() > before {
                logged.insert(log.node.as_str());
            }
        }
    }
    for metric in &mut metrics {
        // A system without terms is recorded with term 0.
        metric.term = metric.term.filter(|&term| term > 0);
    }
    metrics.sort_by_key(|metric| metric.time);
    RoleSamples { metrics, logged }
}

/// Whether an answer was on its way while the node was elected, as its log tells: it did not step down again.
fn is_overtaken(answer: &Metric, logged: &[Metric]) -> bool {
    let is_leader = |metric: &Metric| metric.role.as_deref().is_some_and(leads);
    let before = logged.partition_point(|said| said.time <= answer.time);
    let is_just_elected =
        |said: &Metric| is_leader(said) && answer.time.saturating_sub(said.time) < ANSWER_NS_MAX;
    answer.up && !is_leader(answer) && logged[..before].last().is_some_and(is_just_elected)
}

impl RoleSamples<'_> {
    /// The metrics, in which a node is silent from the moment at which it was paused. Asking does not show that: after a
    /// short pause the answer only comes late.
    pub(crate) fn with_pauses(&self, faults: &[FaultEvent]) -> Vec<Metric> {
        let mut metrics = self.metrics.clone();
        let heard: BTreeSet<&str> = self.metrics.iter().map(|metric| metric.node.as_str()).collect();
        for pause in faults.iter().filter(|fault| is_pause(fault)) {
            let healed = phase_of(faults, pause, FaultPhase::Healed);
            let during = pause.time..healed.map_or(u64::MAX, began);
            let nodes = &pause.value.nodes;
            // What is stamped meanwhile was said before.
            metrics.retain(|metric| {
                !(metric.up && during.contains(&metric.time) && nodes.contains(&metric.node))
            });
            let paused = nodes.iter().filter(|node| heard.contains(node.as_str()));
            metrics.extend(paused.map(|node| Metric {
                time: pause.time,
                node: node.clone(),
                ..Metric::default()
            }));
        }
        metrics.sort_by_key(|metric| metric.time);
        metrics
    }
}

/// Whether nodes were seen to stand still, to go on later as they were.
pub(crate) fn is_pause(fault: &FaultEvent) -> bool {
    matches!(fault.f.as_str(), "pause" | "freeze")
        && fault.value.phase == FaultPhase::Injected
        && fault.value.outcome == Some(FaultOutcome::Took)
}

/// The nodes whose wall clocks a fault changed: their logs are stamped by those.
fn bent(run: &Run) -> BTreeSet<&str> {
    let effects = run
        .history
        .faults
        .iter()
        .filter_map(|fault| fault.value.effect.as_ref());
    let clocks = effects.flat_map(|effect| &effect.clocks);
    clocks
        .filter(|change| change.clock == "wall")
        .map(|change| change.node.as_str())
        .collect()
}

/// Whether this is what a node calls itself that leads.
pub(crate) fn leads(role: &str) -> bool {
    matches!(role, "leader" | "primary" | "leading")
}

/// The term that a node leads, if this line of its log says so.
pub fn elected(line: &str) -> Option<u64> {
    let said = role(line)?;
    said.role.is_some_and(|role| leads(&role)).then_some(said.term)?
}

/// What a line of a log says of the node's role.
fn role(line: &str) -> Option<Metric> {
    structured(line)
        .or_else(|| etcd(line))
        .or_else(|| legacy::role(line))
}

/// The same, and when.
fn change(line: &str, zero_us: i64) -> Option<Metric> {
    let said = role(line)?;
    let at_us = log_timestamps::stamp(line)?.at_us.checked_sub(zero_us)?;
    Some(Metric {
        time: u64::try_from(at_us).ok()?.checked_mul(1_000)?,
        up: true,
        ..said
    })
}

/// `... {"role":"leader","term":2,"leader":"n4"}`, as our own servers log it. Any other may, too.
fn structured(line: &str) -> Option<Metric> {
    #[derive(Deserialize)]
    struct Record {
        role: String,
        term: u64,
        leader: Option<String>,
    }
    // Most lines need not be parsed.
    let record = line.contains("\"role\":").then(|| line.find('{'))??;
    let Record { role, term, leader } = serde_json::from_str(&line[record..]).ok()?;
    Some(Metric {
        role: Some(role),
        term: Some(term),
        leader,
        ..Metric::default()
    })
}

/// `... 8e9e05c52164694d became leader at term 2"...`, as etcd's Raft library logs it of the node itself.
fn etcd(line: &str) -> Option<Metric> {
    let (_, role) = line.split_once(" became ")?;
    let (role, term) = role.split_once(" at term ")?;
    let role = match role {
        "pre-candidate" => "candidate",
        "leader" | "follower" | "candidate" => role,
        _ => return None,
    };
    let digits = term
        .find(|char: char| !char.is_ascii_digit())
        .unwrap_or(term.len());
    Some(Metric {
        role: Some(role.to_owned()),
        term: term[..digits].parse().ok(),
        ..Metric::default()
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::load::NodeLog;

    #[test]
    fn roles_are_read_from_the_logs_of_our_servers() {
        let line =
            |record: &str| format!("1970-01-01T00:00:02.5Z  INFO partita_replica::driver: now {record}");
        let leads = r#"{"last_index":1,"leader":"n4","role":"leader","term":2}"#;
        // And as older builds logged it.
        for record in [leads, "role=\"leader\" term=2 leader=n4 last_index=1"] {
            let said = change(&line(record), 1_000_000).unwrap();
            let of = (said.time, said.role.as_deref(), said.term, said.leader.as_deref());
            assert_eq!(of, (1_500_000_000, Some("leader"), Some(2), Some("n4")));
            assert!(change(&line(record), 9_000_000).is_none(), "before the run");
        }
        let alone = r#"{"last_index":1,"leader":null,"role":"candidate","term":3}"#;
        for record in [alone, "role=\"candidate\" term=3 leader=nobody last_index=1"] {
            assert_eq!(change(&line(record), 0).unwrap().leader, None);
        }
        for other in ["asked role=\"x\"", r#"{"role":"admin"}"#, r#"{"role":"#] {
            assert!(change(&line(other), 0).is_none(), "{other}");
        }
    }

    #[test]
    fn changes_stand_between_the_answers() {
        let mut run = Run {
            metrics: [0, 4_000_000_000]
                .map(|time| Metric {
                    time,
                    node: "n1".into(),
                    up: true,
                    ..Metric::default()
                })
                .into(),
            logs: vec![NodeLog {
                node: "n1".into(),
                lines: vec![r#"1970-01-01T00:00:02Z now {"role":"leader","term":2,"leader":"n1"}"#.into()],
                cut: false,
            }],
            ..Run::default()
        };
        assert_eq!(
            roles(&run).metrics.len(),
            2,
            "whose clock the stamps are of is not known"
        );
        run.summary.time_zero_us = Some(0);
        let told = roles(&run);
        let roles: Vec<_> = told.metrics.iter().map(|metric| metric.role.as_deref()).collect();
        assert_eq!(roles, [None, Some("leader"), None]);
        assert!(told.logged.contains("n1"));
    }
}
