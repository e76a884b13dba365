//! Checks that a healthy majority makes progress while faults are in force, in a run and in `partita check`.
//!
//! [`majorities`] finds the periods in which some majority of the members had no fault. Within each, [`outages`] looks at the
//! probes and the history, and [`statuses`] at what the nodes said.
//! The statuses of each Raft group are judged apart, and [`groups`] finds the outages of single ones.
//! [`judgement`] holds the worst of each kind against the promise, in [`words`].
//! All times are nanoseconds on the run's clock.

mod groups;
mod judgement;
mod majorities;
mod outages;
mod statuses;
mod words;

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::ops::Range;

use partita_history::History;
use partita_stored_run::LongestOutages;
use partita_stored_run::evidence::Conditions;
use partita_stored_run::node_record::NodeRecord;

use self::groups::{GroupOutage, Leadership};
use self::majorities::{Period, Quorums};
use self::outages::{Outage, Requests, ServedProbes, Subject};
use self::statuses::{Depositions, Standstill, Statuses};

const SECOND: u64 = 1_000_000_000;
/// A fault or a starved machine may show its effect this much later.
const AFTERMATH: u64 = SECOND;
/// A lost heartbeat can depose any leader, and its successor may meet a late candidate.
const DEPOSITIONS_MAX: u64 = 2;

/// What was measured.
#[derive(Debug, Default)]
pub struct Liveness {
    conditions: Conditions,
    outages: Vec<Outage>,
    /// The worst that the history alone shows, if there are probes. Their key may work while those of the workload don't.
    outage_of_workload: Option<Outage>,
    /// The worst of each subject that has one beyond the limit, the longest first.
    key_outages: Vec<(Subject, Outage)>,
    /// The worst outage of each subject that is beyond the limit, but is not proved.
    unproved_key_outages: Vec<(Subject, Outage)>,
    /// Those beyond the limit, the longest first.
    group_outages: Vec<GroupOutage>,
    /// How long the Raft groups that have replaced a leader took for it at most.
    longest_election: u64,
    /// The node that has led, if no other has.
    only_leader: Option<usize>,
    depositions: Option<Depositions>,
    standstill: Option<Standstill>,
    /// How much of each kind of evidence there was while some majority was healthy.
    writes: u64,
    leader_statuses: u64,
    positions: u64,
    /// Whether any probe has succeeded.
    has_probes: bool,
}

/// The items that lie in a time. They must be in the order of their times.
fn within<'a, T>(items: &'a [T], time: &Range<u64>, at: impl Fn(&T) -> u64) -> &'a [T] {
    let later = &items[items.partition_point(|it| at(it) < time.start)..];
    &later[..later.partition_point(|it| at(it) < time.end)]
}

impl Liveness {
    pub fn measure(conditions: Conditions, history: &History, record: &NodeRecord) -> Liveness {
        let statuses = Statuses::new(&conditions, record);
        let periods_of = |it: &Quorums| {
            majorities::periods(&conditions, it, |node, time| statuses.first_answer(node, time))
        };
        let (mut groups, mut depositions, mut standstills) = (Vec::new(), Vec::new(), Vec::new());
        let (mut leader_statuses, mut positions, mut leaderships) = (0, 0, Vec::new());
        for part in record.parts() {
            let (own, quorums) = (
                Statuses::new(&conditions, &part),
                Quorums::of_group(&conditions, &part),
            );
            let periods = periods_of(&quorums);
            depositions.extend(
                periods
                    .iter()
                    .filter_map(|it| own.depositions(it))
                    .max_by_key(|it| it.count),
            );
            standstills.extend(
                periods
                    .iter()
                    .flat_map(|it| own.standstills(it))
                    .max_by_key(|it| it.unexcused),
            );
            for time in majorities::union(&periods) {
                leader_statuses += own.count(&time, statuses::leads);
                positions += own.count(&time, |it| it.applied > 0);
            }
            if conditions.max_outage_per_key && !part.header.group.is_empty() {
                leaderships.push(Leadership::of(&part.header.group, &own, &periods));
            }
            groups.push(quorums);
        }
        depositions.sort_by_key(|it| Reverse(it.count));
        standstills.sort_by_key(|it| Reverse(it.unexcused));
        let deposed = depositions
            .iter()
            .filter(|it| it.count > DEPOSITIONS_MAX)
            .flat_map(|it| it.groups.clone());
        let stood = standstills
            .iter()
            .filter(|it| it.unexcused > conditions.limit())
            .flat_map(|it| it.groups.clone());

        let periods = periods_of(&Quorums::of_each(&conditions, groups));
        let outages =
            |all: &Requests<'_>| Vec::from_iter(periods.iter().flat_map(|it| all.outages(it, &statuses)));
        let worst = |all: &Requests<'_>| outages(all).into_iter().max_by_key(|it| it.certain);
        let writes = Requests::writes(&conditions, history, record);
        let served = ServedProbes::of(&conditions, record);
        let of_workload = (writes.has_probes)
            .then(|| Requests::writes(&conditions, history, &NodeRecord::default()).beside(&served));
        let (mut key_outages, mut unproved_key_outages) = (Vec::new(), Vec::new());
        let by_key = (conditions.max_outage_per_key).then(|| Requests::by_key(&conditions, history, record));
        for (subject, requests) in by_key.into_iter().flatten() {
            let limit = conditions.limit();
            match outages(&requests.beside(&served))
                .into_iter()
                .max_by_key(|it| (it.certain > limit, it.likely))
            {
                Some(it) if it.certain > limit => key_outages.push((subject, it)),
                Some(it) if it.likely > limit => unproved_key_outages.push((subject, it)),
                _ => {}
            }
        }
        key_outages.sort_by_key(|it| Reverse(it.1.length));
        let mut group_outages = groups::outages(&conditions, history, &leaderships, &periods, &statuses);
        group_outages.sort_by_key(|it| Reverse(it.outage.length));
        Liveness {
            outages: outages(&writes),
            outage_of_workload: of_workload.and_then(|it| worst(&it)),
            key_outages,
            unproved_key_outages,
            group_outages,
            longest_election: groups::longest_election(&conditions, &leaderships),
            only_leader: statuses.only_leader(),
            depositions: depositions.first().map(|it| Depositions {
                groups: deposed.collect(),
                ..it.clone()
            }),
            standstill: standstills.first().map(|it| Standstill {
                groups: stood.collect(),
                ..it.clone()
            }),
            writes: majorities::union(&periods)
                .iter()
                .map(|time| writes.count(time))
                .sum(),
            leader_statuses,
            positions,
            has_probes: writes.has_probes,
            conditions,
        }
    }

    fn longest_outage(&self) -> Option<&Outage> {
        self.outages
            .iter()
            .max_by_key(|it| (it.length, it.period.nodes.len()))
    }

    pub(crate) fn longest_outages(&self) -> LongestOutages {
        let mut by_fault = BTreeMap::<String, u64>::new();
        for outage in &self.outages {
            let began = outage.period.during.start;
            let onset = began.saturating_sub(AFTERMATH)..began + outages::SHORTEST;
            let mut faults = self
                .conditions
                .impairments_during(&onset)
                .filter_map(|it| it.fault.as_ref());
            if let Some(fault) = faults.next().filter(|&first| faults.all(|it| it == first)) {
                let longest = by_fault.entry(fault.clone()).or_default();
                *longest = outage.length.max(*longest);
            }
        }
        LongestOutages {
            longest_outage: (self.longest_outage().into_iter())
                .chain(self.key_outages.first().map(|it| &it.1))
                .chain(self.group_outages.first().map(|it| &it.outage))
                .max_by_key(|it| it.length)
                .map(|it| it.period.during.clone()),
            by_fault,
        }
    }
}

#[cfg(test)]
mod drawn_tests;
#[cfg(test)]
mod tests;
