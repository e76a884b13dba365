//! The roles that nodes reported: when they were polled, and in their logs, where some systems record every change.

use std::collections::BTreeSet;

use partita_checker::run::RoleChange;
pub(crate) use partita_checker::run::is_leader as leads;
use partita_history::fault_span::Injection;
use partita_history::{FaultEvent, FaultOutcome, FaultPhase};

use crate::fault_names::PAUSES;
use crate::load_run::Run;
use crate::log_timestamps;
use crate::run::Metric;

/// How long an answer to a poll may take, in nanoseconds: about one polling interval.
const ANSWER_NS_MAX: u64 = 200_000_000;

/// The role samples of all nodes.
pub(crate) struct RoleSamples<'a> {
    /// In order of time.
    pub(crate) metrics: Vec<Metric>,
    /// Nodes that log every change of role.
    pub(crate) logged: BTreeSet<&'a str>,
}

/// Merges the polled samples with the exact changes from logs.
pub(crate) fn roles(run: &Run) -> RoleSamples<'_> {
    let mut metrics = run.metrics.clone();
    let mut logged = BTreeSet::new();
    if let Some(zero_us) = run.summary.time_zero_us {
        let skewed = crate::log_times::skewed(run);
        for log in run
            .logs
            .iter()
            .filter(|log| !skewed.contains(log.node.as_str()) && is_exact(&log.lines))
        {
            let zero_us = zero_us.saturating_add(crate::log_times::zone_of(run, log, zero_us));
            let said: Vec<Metric> = log
                .lines
                .iter()
                .filter_map(|line| change(line, zero_us))
                .collect();
            metrics.retain(|metric| metric.node != log.node || !is_overtaken(metric, &said));
            catch_up(metrics.iter_mut().filter(|it| it.node == log.node), &said);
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

/// Go's default logger gives whole seconds. Such a line would put an election up to a second too early, before the polls that it followed.
fn is_exact(lines: &[String]) -> bool {
    let mut changes = lines.iter().filter(|it| RoleChange::parse(it).is_some());
    changes
        .any(|line| log_timestamps::stamp(line).is_some_and(|it| line[it.from..it.to].contains(['.', ','])))
}

/// A status may lag behind the log: etcd's has the term of the last entry that it has applied. Only if the status itself goes back has
/// the node lost its term.
fn catch_up<'a>(polled: impl Iterator<Item = &'a mut Metric>, logged: &[Metric]) {
    let (mut last_term, mut lost_at) = (None, 0);
    for answer in polled.filter(|it| it.up && it.term.is_some()) {
        if std::mem::replace(&mut last_term, answer.term) > answer.term {
            lost_at = answer.time;
        }
        let said = logged[..logged.partition_point(|it| it.time <= answer.time)].last();
        // Adapters call a node a candidate if its status names no leader, which a follower's does too.
        let is_guess = |it: &Metric| {
            it.term == answer.term
                && [&answer.role, &it.role].map(Option::as_deref) == [Some("candidate"), Some("follower")]
        };
        if let Some(said) = said.filter(|it| (it.term > answer.term || is_guess(it)) && it.time >= lost_at) {
            (answer.role, answer.term) = (said.role.clone(), said.term);
        }
    }
}

/// Whether a polled answer is outdated: the log shows that the node was elected just before, and it did not step down.
fn is_overtaken(answer: &Metric, logged: &[Metric]) -> bool {
    let is_leader = |metric: &Metric| metric.role.as_deref().is_some_and(leads);
    let before = logged.partition_point(|said| said.time <= answer.time);
    let is_just_elected =
        |said: &Metric| is_leader(said) && answer.time.saturating_sub(said.time) < ANSWER_NS_MAX;
    answer.up && !is_leader(answer) && logged[..before].last().is_some_and(is_just_elected)
}

impl RoleSamples<'_> {
    /// The samples, with each node down from the moment it was paused. Polling misses a short pause: the answer is only
    /// late.
    pub(crate) fn with_pauses(&self, faults: &[FaultEvent]) -> Vec<Metric> {
        let mut metrics = self.metrics.clone();
        let heard: BTreeSet<&str> = self.metrics.iter().map(|metric| metric.node.as_str()).collect();
        for pause in Injection::all(faults).filter(|it| is_pause(it.event)) {
            let (pause, during) = (pause.event, pause.certain());
            let nodes = &pause.value.nodes;
            // An answer stamped during the pause was given before it.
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

/// Whether this event is a confirmed pause.
pub(crate) fn is_pause(fault: &FaultEvent) -> bool {
    PAUSES.contains(&fault.f.as_str())
        && fault.value.phase == FaultPhase::Injected
        && fault.value.outcome == Some(FaultOutcome::Took)
}

/// The change of role that a line of a log reports, on the run's clock.
fn change(line: &str, zero_us: i64) -> Option<Metric> {
    let change = RoleChange::parse(line)?;
    let at_us = log_timestamps::stamp(line)?.at_us.checked_sub(zero_us)?;
    Some(Metric {
        time: u64::try_from(at_us).ok()?.checked_mul(1_000)?,
        up: true,
        role: Some(change.role),
        term: change.term,
        leader: change.leader,
        ..Metric::default()
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::load_run::NodeLog;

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
    fn a_follower_without_a_leader_is_no_candidate() {
        let sample = |time, role: &str, term| Metric {
            time,
            up: true,
            role: Some(role.into()),
            term: Some(term),
            ..Metric::default()
        };
        let mut polled = [sample(2, "candidate", 2), sample(3, "candidate", 3)];
        catch_up(polled.iter_mut(), &[sample(1, "follower", 2)]);
        assert_eq!(polled.map(|it| it.role.unwrap()), ["follower", "candidate"]);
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
                lines: vec![
                    r#"1970-01-01T00:00:02.000Z now {"role":"leader","term":2,"leader":"n1"}"#.into(),
                ],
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
        run.logs[0].lines = vec!["raft1970/01/01 00:00:02 INFO: 2 became leader at term 2".into()];
        assert!(change(&run.logs[0].lines[0], 0).is_some());
        assert_eq!(
            super::roles(&run).metrics.len(),
            2,
            "whole seconds are less exact than polls"
        );
    }
}
