//! The checks of [`consensus`], [`exits`], [`leaders`], [`members`] and [`replicas`]. Each is a function of the [record of the nodes](NodeRecord).
//! It gets one part of that at a time, and [`groups`] joins its results.

pub mod consensus;
#[cfg(test)]
mod drawn_tests;
mod exits;
mod forgotten_term;
pub(crate) mod groups;
mod leaders;
mod member_changes;
pub mod members;
pub mod replica_agreement;
mod replica_story;
mod replica_trail;
mod replicas;
mod restored_state;

use std::collections::BTreeMap;

use partita_checker::{Analysis, Verdict};
use partita_history::History;
use partita_stored_run::node_record::NodeRecord;
use partita_stored_run::{BrokenInvariant, CheckKind, CheckOutcome, ReachedGroups, Site, Traced};

use self::groups::{joined, severity};
use super::rewinds::{Rewind, eras};
use super::trace_file::Trace;

/// A check has no result if it does not apply.
#[derive(Debug, Default)]
pub(crate) struct ClusterChecks {
    pub(crate) consensus: Option<CheckOutcome>,
    pub(crate) broken_invariants: Vec<BrokenInvariant>,
    pub(crate) exits: Option<CheckOutcome>,
    pub(crate) leaders: Option<CheckOutcome>,
    pub(crate) members: Option<CheckOutcome>,
    pub(crate) member_changes: Option<CheckOutcome>,
    pub(crate) replicas: Option<CheckOutcome>,
    pub(crate) restored_state: Option<CheckOutcome>,
    /// The time and place of the first violation of each check that has failed, unless it records those itself.
    pub(crate) sites: Vec<(CheckKind, Site)>,
    pub(crate) traced: Option<Traced>,
    pub(crate) groups: ReachedGroups,
    pub(crate) by_group: BTreeMap<String, BTreeMap<String, Verdict>>,
    /// What a check has left open beside its violation. It still counts if that is suppressed.
    pub(crate) further: Vec<(CheckKind, CheckOutcome)>,
    /// The checks that the record's header promises.
    pub(crate) promised: Vec<CheckKind>,
}

impl ClusterChecks {
    pub(crate) fn of(record: &NodeRecord, history: &History) -> ClusterChecks {
        let (mut found, mut groups) = (<[Vec<_>; 3]>::default(), ReachedGroups::default());
        for part in record.parts() {
            let eras = eras(&part);
            // What the others lack is compared in the last, which `max_by_key` prefers among equals.
            let of_replicas = eras.iter().map(|it| replicas::check(it, history));
            let of_leaders = eras.iter().map(|it| (leaders::check(it), leaders::site(it)));
            let own = [
                of_replicas.max_by_key(|it| severity(&it.0).max(3)),
                of_leaders.max_by_key(|it| severity(&it.0)),
                Some((members::check(&part), None)),
            ];
            for (all, own) in found.iter_mut().zip(own) {
                all.push((part.header.group.clone(), own.unwrap_or_default()));
            }
            groups.note(&part);
        }
        let kinds = [CheckKind::Replicas, CheckKind::Leaders, CheckKind::Members];
        let of_kinds = || kinds.into_iter().zip(&found);
        let by_group = of_kinds().map(|(kind, it)| (kind.name().to_owned(), groups::verdicts(it)));
        let by_group = by_group.filter(|it| !it.1.is_empty()).collect();
        let further = of_kinds()
            .filter_map(|(kind, it)| Some((kind, groups::beside_violation(it)?)))
            .collect();
        let promised = [
            (CheckKind::Processes, record.header.sees_exits == Some(true)),
            (CheckKind::Leaders, record.header.one_leader_by_status),
        ];
        let [
            (replicas, of_replicas),
            (leaders, of_leaders),
            (members, of_members),
        ] = found.map(joined);
        let (restored_state, of_restore) = restored_state::check(&Rewind::all_in(record), history).unzip();
        let (member_changes, of_change) = member_changes::check(record, &history.faults).unzip();
        let sites = [
            (CheckKind::MemberChanges, of_change.flatten()),
            (CheckKind::Replicas, of_replicas),
            (CheckKind::Leaders, of_leaders),
            (CheckKind::Members, of_members),
            (CheckKind::RestoredState, of_restore.flatten()),
        ];
        ClusterChecks {
            exits: exits::check(record, history),
            leaders,
            restored_state,
            members,
            member_changes,
            groups,
            by_group,
            further,
            promised: promised.into_iter().filter(|it| it.1).map(|it| it.0).collect(),
            replicas,
            sites: sites
                .into_iter()
                .filter_map(|(check, site)| Some((check, site?)))
                .collect(),
            ..ClusterChecks::default()
        }
    }

    pub(crate) fn replicas_differ_since(&self) -> Option<u64> {
        self.sites.iter().find(|it| it.0 == CheckKind::Replicas)?.1.time
    }

    /// Also checks the invariants.
    pub(crate) fn with_trace(
        record: &NodeRecord,
        history: &History,
        trace: Option<Trace>,
        of_history: &[Analysis],
    ) -> ClusterChecks {
        let (consensus, broken_invariants) = consensus::check(record, history, trace.as_ref(), of_history);
        let mut checks = ClusterChecks::of(record, history);
        let open = trace
            .as_ref()
            .filter(|_| !broken_invariants.is_empty())
            .and_then(consensus::left_open);
        checks.further.extend(open.map(|it| (CheckKind::Consensus, it)));
        ClusterChecks {
            consensus,
            broken_invariants,
            traced: trace.map(|it| it.traced),
            ..checks
        }
    }
}
