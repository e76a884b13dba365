//! Checks that revisions and compactions agree with real time: what one operation returned holds for all that begin later.

use partita_history::{History, OpId, Outcome};

use super::anomalies::{Anomalies, Focus, Kind};
use super::claim::Claim;
use super::index::{Index, NEVER, ObservedRevision, RequestStep, Revision};

/// The highest revision that any operation had returned, at each position of the history.
pub(super) struct HighWater(Vec<(u32, ObservedRevision)>);

impl HighWater {
    pub(super) fn new(history: &History, observed: &[ObservedRevision]) -> HighWater {
        let ended = |&it: &ObservedRevision| Some((history.operation(it.1).completed?.position, it));
        let mut marks: Vec<(u32, ObservedRevision)> = observed.iter().filter_map(ended).collect();
        marks.sort_unstable();
        marks.dedup_by(|later, earlier| later.1.0 <= earlier.1.0);
        HighWater(marks)
    }

    pub(super) fn before(&self, position: u32) -> Option<ObservedRevision> {
        self.0[..self.0.partition_point(|it| it.0 < position)]
            .last()
            .map(|it| it.1)
    }

    /// A write that is invoked at this position gets a higher revision.
    pub(super) fn floor(&self, position: u32) -> Revision {
        self.before(position).map_or(NEVER, |(revision, _)| revision)
    }
}

/// Only puts, deletes, ranges and transactions must be up to date. Every response shows what the store has reached.
pub(super) fn check(
    history: &History,
    index: &Index<'_>,
    reached: &HighWater,
    anomalies: &mut Anomalies<'_>,
) {
    let compacted = HighWater::new(history, &index.compacted);
    for request in index.requests.iter().filter(|it| it.outcome == Outcome::Ok) {
        if let Some((revision, earlier)) = request.revision.zip(reached.before(request.invoked))
            && revision < earlier.0 + Revision::from(request.made().is_some())
        {
            behind(
                history,
                (revision, request.op),
                request.made().is_some(),
                earlier,
                anomalies,
            );
        }
        for step in request.taken.map_or(&[][..], |it| index.branch(request, it)) {
            let RequestStep::Range(read) = step else { continue };
            let Some(asked) = read.revision else { continue };
            if let Some(revision) = request.revision.filter(|&it| it < asked) {
                anomalies.add(Kind::FromTheFuture, Focus::on(asked, None), || Claim::ReadAhead {
                    op: request.op,
                    asked,
                    revision,
                });
            }
            if let Some((floor, by)) = compacted.before(request.invoked).filter(|it| asked < it.0) {
                let kind = match history.operation(by).outcome {
                    Outcome::Fail => Kind::WrongRefusal,
                    _ => Kind::CompactedRead,
                };
                anomalies.add(kind, Focus::on(floor, None), || Claim::ReadCompacted {
                    earlier: (floor, by),
                    op: request.op,
                    asked,
                });
            }
        }
    }
    for &(asked, op) in &index.refused_as_future {
        let earlier = reached.before(history.operation(op).invoked.position);
        if let Some(earlier) = earlier.filter(|it| asked <= it.0) {
            anomalies.add(Kind::WrongRefusal, Focus::on(earlier.0, None), || {
                Claim::RefusedAsFuture { earlier, op, asked }
            });
        }
    }
}

fn behind(
    history: &History,
    (revision, op): ObservedRevision,
    wrote: bool,
    (floor, by): (Revision, OpId),
    anomalies: &mut Anomalies<'_>,
) {
    let (earlier, later) = (history.operation(by), history.operation(op));
    let kind = match earlier.outcome {
        Outcome::Fail => Kind::WrongRefusal,
        _ if wrote || later.node.is_some() && later.node == earlier.node => Kind::RevisionDecreased,
        _ => Kind::StaleRead,
    };
    anomalies.add(kind, Focus::on(floor, None), || Claim::Behind {
        earlier: (floor, by),
        op,
        revision,
        wrote,
    });
}
