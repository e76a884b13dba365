//! Finds the outages of single Raft groups, which the writes of the others hide.
//!
//! Nothing says which group has a key, and an idle group need not elect anybody. So a group is out only while it has no leader and
//! some keys get no write through.

use std::ops::Range;

use partita_history::History;
use partita_stored_run::evidence::Conditions;

use super::outages::KeyedWrites;
use super::{Outage, Period, Statuses};

/// What the statuses of a group show of its leaders.
pub(super) struct Leadership {
    group: String,
    only_leader: Option<usize>,
    /// When a healthy majority of its members had no leader.
    leaderless: Vec<Range<u64>>,
}

#[derive(Clone, Debug)]
pub(super) struct GroupOutage {
    pub(super) group: String,
    /// The node that has led the group, if no other has.
    pub(super) only_leader: Option<usize>,
    pub(super) outage: Outage,
}

impl Leadership {
    /// `statuses` and `periods` are those of the group.
    pub(super) fn of(group: &str, statuses: &Statuses<'_>, periods: &[Period]) -> Leadership {
        Leadership {
            group: group.to_owned(),
            only_leader: statuses.only_leader(),
            leaderless: periods.iter().flat_map(|it| statuses.leaderless(it)).collect(),
        }
    }
}

/// The longest time without a leader in the groups that have had several.
pub(super) fn longest_election(conditions: &Conditions, groups: &[Leadership]) -> u64 {
    let replaced = groups.iter().filter(|it| it.only_leader.is_none());
    let lengths = replaced.flat_map(|it| &it.leaderless);
    lengths.map(|it| conditions.unstarved(it)).max().unwrap_or(0)
}

/// The outages beyond the limit. `periods` and `statuses` are those of the whole cluster, since a key may be of any group.
pub(super) fn outages(
    conditions: &Conditions,
    history: &History,
    groups: &[Leadership],
    periods: &[Period],
    statuses: &Statuses<'_>,
) -> Vec<GroupOutage> {
    let (mut all, mut writes) = (Vec::new(), None);
    for group in groups {
        let parts = group.leaderless.iter().flat_map(|time| {
            let part = |it: &Period| it.part(it.during.start.max(time.start)..it.during.end.min(time.end));
            periods.iter().map(part)
        });
        for part in parts.filter(|it| conditions.unstarved(&it.during) > conditions.limit()) {
            let writes = writes.get_or_insert_with(|| KeyedWrites::of(conditions, history));
            let found = writes.of_unserved_keys(&part.during).outages(&part, statuses);
            let long = found
                .into_iter()
                .filter(|it| it.is_often && it.length > conditions.limit());
            all.extend(long.map(|outage| GroupOutage {
                group: group.group.clone(),
                only_leader: group.only_leader,
                outage,
            }));
        }
    }
    all
}

#[cfg(test)]
mod tests {
    use partita_history::{Event, EventType, OpEvent, Value};
    use partita_stored_run::evidence::Impairment;
    use partita_stored_run::node_record::{self, Entry, NodeRecord, Sample};

    use super::super::{Liveness, SECOND};
    use super::*;

    const TICK: u64 = SECOND / 5;
    const KILLED: u64 = 2 * SECOND;

    /// n1 leads both groups, and is away for `away` seconds. Group 1 elects n2 after `election` seconds, and group 2 waits for n1. Each
    /// write has a key of its own.
    fn measured(away: u64, election: u64, is_idle: bool) -> Liveness {
        let (nodes, down) = (
            ["n1", "n2", "n3"].map(String::from),
            KILLED..KILLED + away * SECOND,
        );
        let leader = |group, now| match group {
            1 if now >= KILLED + election * SECOND => Some(1),
            _ => (!down.contains(&now)).then_some(0),
        };
        let (mut record, mut events) = (NodeRecord::default(), Vec::new());
        record.header.nodes = nodes.to_vec();
        for (number, now) in (0..100).map(|it| (it, it * TICK)) {
            for (node, name) in nodes.iter().enumerate().skip(usize::from(down.contains(&now))) {
                let status = |group| {
                    let role = if leader(group, now) == Some(node) {
                        "leader"
                    } else {
                        "follower"
                    }
                    .into();
                    node_record::Event::Status(Sample {
                        role,
                        ..Sample::default()
                    })
                };
                let all = [status(1).in_group("1"), status(2).in_group("2")];
                let own = node_record::Event::Status(Sample::default());
                record
                    .entries
                    .extend(all.into_iter().chain([own]).map(|event| Entry {
                        time: now,
                        node: name.clone(),
                        event,
                    }));
            }
            for group in 1..=if is_idle { 1 } else { 2 } {
                let end = leader(group, now).map_or(EventType::Info, |_| EventType::Ok);
                events.extend([EventType::Invoke, end].map(|kind| OpEvent {
                    time: now,
                    node: Some(nodes[1 + number as usize % 2].clone()),
                    key: Some(Value::Str(format!("{group}-{number}"))),
                    ..OpEvent::new(2 * number + group, kind, "write", Value::Int(1))
                }));
            }
        }
        let conditions = Conditions {
            nodes: nodes.to_vec(),
            until: 100 * TICK,
            impairments: vec![Impairment {
                during: down,
                nodes: vec![0],
                ..Impairment::default()
            }],
            max_outage_per_key: true,
            recovery_limit: Some(30 * SECOND),
            ..Conditions::default()
        };
        let history = History::from_events(events.into_iter().map(Event::Op)).unwrap();
        Liveness::measure(conditions, &history, &record)
    }

    fn told(away: u64, election: u64, is_idle: bool) -> Option<String> {
        Some(measured(away, election, is_idle).checks().first()?.1.told())
    }

    #[test]
    fn a_dead_group_is_no_pass_and_is_the_outage_that_is_shown() {
        let shown = &measured(12, 0, false).facts().outage.unwrap();
        assert!(shown.starts_with("for 10.8 s group 2 had no leader"), "{shown}");
        let untested = "not exercised: no node but n1 has ever led group 2";
        assert!(told(7, 0, false).unwrap().starts_with(untested));
        assert!(told(12, 8, false).unwrap().contains("If that is allowed"));
    }

    #[test]
    fn a_group_may_be_idle_or_as_slow_as_the_others() {
        assert_eq!(told(12, 0, true), None);
        assert_eq!(told(7, 5, false), None);
    }
}
