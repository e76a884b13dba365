//! What the grants and revocations say about the lives of leases, and the rules for a lease that was revoked.

use partita_history::{History, OpId, Outcome};
use rustc_hash::FxHashMap;

use super::anomalies::{Anomalies, Focus, Kind};
use super::change_log::ChangeLog;
use super::claim::Claim;
use super::index::{Index, Lease, RequestStep, Revision};

/// For each lease that has keys or is revoked, whether it has only one life: once that has ended, it is gone for good. A lease
/// that is used before its grant is acknowledged may also have a life from before the history.
pub(super) fn has_one_life<'a>(
    history: &History,
    index: &Index<'a>,
    log: &ChangeLog<'a>,
) -> FxHashMap<Lease<'a>, bool> {
    let puts = index.requests.iter().flat_map(|request| {
        index.possible_steps(request).filter_map(|step| match *step {
            RequestStep::Put { key, lease, .. } => Some((index.lease(key, lease)?, request.op)),
            _ => None,
        })
    });
    let mut leases = FxHashMap::default();
    for (lease, op) in puts.chain(index.revocations.iter().map(|it| (it.1, it.0))) {
        *leases.entry(lease).or_insert(true) &= match index.grants_of(lease) {
            [] => true,
            [only] => only.acknowledged < history.operation(op).invoked.position,
            _ => false,
        };
    }
    let old = log.changes.iter().filter(|it| it.revision <= log.base);
    for lease in old.filter_map(|it| index.lease(it.key, it.lease?)) {
        leases.insert(lease, index.grants_of(lease).is_empty());
    }
    leases
}

/// A put must be refused if its lease was revoked and not granted again: nothing would ever delete its key.
pub(super) fn check_puts(
    history: &History,
    index: &Index<'_>,
    log: &ChangeLog<'_>,
    anomalies: &mut Anomalies<'_>,
) {
    let mut revocations: FxHashMap<Lease<'_>, Vec<(OpId, Option<Revision>)>> = FxHashMap::default();
    for &(op, lease, revision) in &index.revocations {
        if history.operation(op).outcome == Outcome::Ok {
            revocations.entry(lease).or_default().push((op, revision));
        }
    }
    let began = |op| history.operation(op).invoked.position;
    let ended = |op| history.operation(op).deadline().unwrap_or(u32::MAX);
    let revoked_before = |lease, put, revision: Option<Revision>| {
        let (grants, revocations) = (index.grants_of(lease), revocations.get(&lease)?);
        let last_grant = grants[..grants.partition_point(|it| it.invoked < ended(put))].last();
        let granted = last_grant.map_or(0, |it| it.all_acknowledged);
        let &(op, at) = revocations.get(revocations.partition_point(|it| began(it.0) < granted))?;
        let is_lower = at.zip(revision).is_some_and(|(at, revision)| at < revision);
        (ended(op) < began(put) || is_lower && began(op) < ended(put)).then_some(op)
    };
    for (request, placed) in index.requests.iter().zip(&log.placed) {
        let Some(branch) = placed.map(|it| it.branch).or(request.taken) else {
            continue;
        };
        let revision = placed.map(|it| it.revision);
        for step in index.branch(request, branch) {
            if let RequestStep::Put { key, lease: id, .. } = *step
                && let Some(lease) = index.lease(key, id)
                && let Some(revocation) = revoked_before(lease, request.op, revision)
            {
                anomalies.add(Kind::RevokedLease, Focus::on(revision.unwrap_or(0), key), || {
                    Claim::PutAfterRevocation {
                        revocation,
                        put: request.op,
                        lease: id,
                        key,
                    }
                });
            }
        }
    }
}

/// etcd refuses to revoke a lease that it does not have. So between two revocations that succeed, there is a grant. Clients may
/// send a grant again, so one grant may lie between several pairs.
pub(super) fn check_revocations(history: &History, index: &Index<'_>, anomalies: &mut Anomalies<'_>) {
    let began = |op| history.operation(op).invoked.position;
    let ended = |op| history.operation(op).deadline().unwrap_or(u32::MAX);
    let mut earlier: FxHashMap<Lease<'_>, Vec<OpId>> = FxHashMap::default();
    for &(second, lease, revision) in &index.revocations {
        if history.operation(second).outcome != Outcome::Ok {
            continue;
        }
        let (grants, earlier) = (index.grants_of(lease), earlier.entry(lease).or_default());
        // When all grants were over that had begun by this position.
        let granted = |by| {
            grants[..grants.partition_point(|it| it.invoked < by)]
                .last()
                .map_or(0, |it| it.all_acknowledged)
        };
        let first = earlier.get(earlier.partition_point(|&it| began(it) < granted(ended(second))));
        if let Some(&first) = first.filter(|&&first| granted(ended(first)) <= began(first)) {
            anomalies.add(Kind::RevokedTwice, Focus::on(revision.unwrap_or(0), None), || {
                Claim::RevokedTwice {
                    revocations: [first, second],
                    lease: lease.1,
                }
            });
        }
        earlier.push(second);
    }
}
