//! The parts of an event of Raft that say nothing, and are taken out before it is checked.

use super::{Cluster, quorum};
use crate::disk::StaleLog;
use crate::event::{Event, Kind, Last, Position};
use crate::evidence::PROPOSE;
use crate::node::Shown;

impl Cluster {
    /// A fetch tells where a log ends. If the leader's log has no such entry, that is only an answer in this term, and no promise.
    pub(super) fn drop_unmatched_ack(&self, event: &mut Event) {
        let (Some(term), Some(at)) = (event.term_of(Kind::Ack), event.last.and_then(Last::position)) else {
            return;
        };
        if !self.is_raft() || at.term >= term || at.index == 0 {
            return;
        }
        let is_unmatched = match quorum::leaders_end(self, term) {
            Some(end) => self.lacks(end, at),
            None => self.has(PROPOSE) && self.leader(term).is_none(),
        };
        event.last.take_if(|_| is_unmatched);
    }

    /// A crash may come between the write of a leader's snapshot and the deletion of the log that it replaces (Raft, figure 13).
    pub(super) fn drop_stale_log(&self, event: &mut Event) -> Option<Shown<StaleLog>> {
        let snapshot = event
            .snapshot
            .filter(|_| event.kind == Kind::Start && self.is_raft())?;
        let entries = event.entries.as_mut()?;
        let (covered, rest) = entries.split_at(entries.partition_point(|it| it.index <= snapshot.index));
        let first = rest.first()?.position();
        let differs = covered
            .last()
            .is_some_and(|it| it.index == snapshot.index && it.term != snapshot.term);
        (differs || first.term < snapshot.term).then(|| {
            entries.clear();
            (StaleLog { snapshot, first }, event.line)
        })
    }

    /// Whether the log that ends at `end` is known not to have this entry.
    pub(crate) fn lacks(&self, end: Position, entry: Position) -> bool {
        entry.index > end.index || self.entries.at(end, entry.index).is_some_and(|it| it != entry)
    }
}
