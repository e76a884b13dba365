//! Makes a claim of what is wrong with the elements of a set or list.

use partita_history::OpId;

use super::judge::{FAILED, LOST, RETURNED, TWICE, Violation, ViolationsOfKind};
use super::observed::{ElementId, ObservedSet};
use crate::eventual::claim::{Claim, Missing, Noun};
use crate::eventual::evidence::ConvergenceEvidence;

impl<'h> ObservedSet<'h, '_> {
    /// Explains the first element, and names some of the others.
    pub(super) fn report(&self, all: &ViolationsOfKind<'h>, evidence: &mut ConvergenceEvidence<'h>) {
        let Some((&Violation { id, change, read }, others)) = all.first.split_first() else {
            return;
        };
        let it = self.element(id);
        let of = if self.is_list { Noun::List } else { Noun::Set };
        // A sighting is part of the proof if no addition was acknowledged, or only just before the read.
        let is_recent =
            change.is_some_and(|add| add.is_ok() && self.finals.is_too_soon(&read, add.end_time()));
        let is_sighting = |op: &OpId| !matches!(self.object.op(*op).f, "add" | "append");
        let seen = it
            .known
            .map(|known| known.by)
            .filter(|op| (it.acknowledged_copies == 0 || is_recent) && is_sighting(op));
        let (element, add, read) = (it.value.clone(), change.map(|op| op.id), read.id);
        let claim = match add {
            _ if *all.kind == LOST => Claim::LostElement {
                of,
                element,
                // Otherwise it was there at first, and that is the better proof.
                add: add.filter(|_| it.acknowledged_copies == 0 || change.is_some_and(|op| op.is_ok())),
                seen,
                read,
                missing: self.missing(id),
            },
            _ if *all.kind == TWICE => Claim::TooOften {
                of,
                element,
                add,
                read,
            },
            Some(removal) if *all.kind == RETURNED => Claim::RemovedElementSeen {
                element,
                removal,
                read,
            },
            Some(write) if *all.kind == FAILED => Claim::FailedWriteSeen {
                of,
                item: element,
                write,
                read,
            },
            later => Claim::SeenTooEarly {
                of,
                item: element,
                later,
                read,
            },
        };
        let others = others.iter().map(|it| self.element(it.id).value);
        evidence.violation(all.kind, all.count, &self.finals, claim, (all.count - 1, others));
    }

    fn missing(&self, id: ElementId) -> Missing {
        let it = self.element(id);
        if it.acknowledged_copies > 1 && self.is_list {
            return Missing::Copies(it.acknowledged_copies);
        }
        let reads = |lacks: bool| -> Vec<OpId> {
            let reads = self
                .finals
                .certain
                .iter()
                .filter(|read| self.lacks(read, id) == lacks);
            reads.map(|read| read.id).collect()
        };
        Missing::Wholly {
            lacking: reads(true),
            having: reads(false),
            last_seen: it.last_present,
        }
    }
}
