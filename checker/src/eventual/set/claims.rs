//! Makes a claim of what is wrong with the elements of a set or list.

use partita_history::OpId;

use super::{FAILED, LOST, RETURNED, Set, TWICE, Wrong, Wrongs};
use crate::eventual::claim::{Claim, Missing, Noun};
use crate::eventual::evidence::ConvergenceEvidence;

impl<'h> Set<'h, '_> {
    /// Explains the first element, and names some of the others.
    pub(super) fn report(&self, all: &Wrongs<'h>, evidence: &mut ConvergenceEvidence<'h>) {
        let Some((&Wrong { place, earlier, read }, others)) = all.first.split_first() else {
            return;
        };
        let it = &self.elements[place as usize];
        let of = if self.is_list { Noun::List } else { Noun::Set };
        // A sighting is part of the proof if no addition was acknowledged, or only just before the read.
        let is_recent =
            earlier.is_some_and(|add| add.is_ok() && self.finals.is_too_soon(&read, add.end_time()));
        let is_sighting = |id: &OpId| !matches!(self.object.op(*id).f, "add" | "append");
        let seen = it
            .known
            .map(|(_, id)| id)
            .filter(|id| (it.acknowledged == 0 || is_recent) && is_sighting(id));
        let (element, add, read) = (it.value.clone(), earlier.map(|op| op.id), read.id);
        let claim = match add {
            _ if *all.kind == LOST => Claim::LostElement {
                of,
                element,
                // Otherwise it was there at first, and that is the better proof.
                add: add.filter(|_| it.acknowledged == 0 || earlier.is_some_and(|op| op.is_ok())),
                seen,
                read,
                missing: self.missing(place),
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
        let others = others.iter().map(|it| self.elements[it.place as usize].value);
        evidence.violation(all.kind, all.count, &self.finals, claim, (all.count - 1, others));
    }

    fn missing(&self, place: u32) -> Missing {
        let it = &self.elements[place as usize];
        if it.acknowledged > 1 && self.is_list {
            return Missing::Copies(it.acknowledged);
        }
        let reads = |lacks: bool| -> Vec<OpId> {
            let reads = self
                .finals
                .certain
                .iter()
                .filter(|read| self.lacks(read, place) == lacks);
            reads.map(|read| read.id).collect()
        };
        Missing::Wholly {
            lacking: reads(true),
            having: reads(false),
            last_seen: it.last_present,
        }
    }
}
