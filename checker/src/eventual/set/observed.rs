//! Collects what the operations on one set or list say of each element.
//!
//! One pass finds when each element was first seen, and the last read that has it. A second pass, from the
//! last read backwards, finds the last read that lacks it. The cost is the total length of all reads, not the
//! number of reads times the number of elements.

use partita_history::{Moment, OpId, Outcome, Value};
use rustc_hash::FxHashMap;

use crate::eventual::final_reads::FinalReads;
use crate::eventual::operation::Op;
use crate::eventual::split_by_key::Object;
use crate::input_error::InputError;
use crate::interruption::INTERVAL;
use crate::models::set::{ABSENT, FOUND, REMOVED};
use crate::specification::items_of;

/// An index into [`ObservedSet::elements`].
pub(super) type ElementId = u32;

/// What the operations say of one element.
pub(super) struct ObservedElement<'v> {
    pub(super) value: &'v Value,
    /// The first acknowledged addition, or else the first that may have happened, or else the first that failed.
    pub(super) add: Option<OpId>,
    pub(super) first_failed_add: Option<OpId>,
    /// The position in the history from which the element may be there.
    possible_from: Option<u32>,
    /// How many copies may be there: the initial ones, and one for each addition that did not fail.
    possible_copies: u32,
    /// How many copies must be there: the initial ones, and one for each acknowledged addition.
    pub(super) acknowledged_copies: u32,
    /// Whether a removal may have happened.
    pub(super) has_removal: bool,
    pub(super) known: Option<Known>,
    /// The read that began last among those that have the element.
    pub(super) last_present: Option<OpId>,
    /// The read that began last among those that lack the element.
    pub(super) last_absent: Option<OpId>,
    /// An operation that saw the element when it can't have been there.
    pub(super) seen_too_early: Option<OpId>,
    /// A read with more copies than can be there.
    pub(super) read_too_often: Option<OpId>,
    pub(super) most_copies_read: u32,
}

/// The first proof that an element was there: the end of an operation that added it or saw it.
#[derive(Clone, Copy)]
pub(super) struct Known {
    pub(super) since: Moment,
    pub(super) by: OpId,
}

/// An addition or removal that may have happened.
pub(super) struct Change {
    element: ElementId,
    pub(super) id: OpId,
    pub(super) is_add: bool,
    /// Whether the operation was acknowledged, and did not say that it changed nothing.
    pub(super) is_certain: bool,
}

/// A read of the whole set that ended ok.
pub(super) struct Read {
    pub(super) id: OpId,
    /// The elements that it returned, sorted, with one entry for each copy.
    pub(super) elements: Vec<ElementId>,
}

/// What the operations say of one set or list.
pub(super) struct ObservedSet<'h, 'o> {
    pub(super) object: &'o Object<'h, 'o>,
    pub(super) is_list: bool,
    ids: FxHashMap<&'o Value, ElementId>,
    pub(super) elements: Vec<ObservedElement<'o>>,
    /// The reads in the order of their invocations.
    pub(super) reads: Vec<Read>,
    /// The changes, sorted by element and then by invocation.
    pub(super) changes: Vec<Change>,
    pub(super) finals: FinalReads<'h>,
}

impl<'h, 'o> ObservedSet<'h, 'o> {
    pub(super) fn of(object: &'o Object<'h, 'o>, is_list: bool) -> Result<Self, InputError> {
        let mut set = ObservedSet {
            object,
            is_list,
            ids: FxHashMap::default(),
            elements: Vec::new(),
            reads: Vec::new(),
            changes: Vec::new(),
            finals: object.final_reads(),
        };
        for value in object.initial.iter().flat_map(items_of) {
            set.note_initial(value);
        }
        // Reads and other sightings are noted after all additions, to tell whether they came too early.
        let (mut reads, mut sightings) = (Vec::new(), Vec::new());
        for op in object.ops() {
            // To classify a read would copy and sort it.
            if op.f == "read" && matches!(op.output, Value::List(_) | Value::Null) {
                if op.is_ok() {
                    reads.push(op.id);
                }
                continue;
            }
            let action = object.classify(&op)?.map(|class| class.action);
            match op.f {
                "add" | "append" => set.note_addition(&op, action == Some(FOUND)),
                "remove" if op.outcome != Outcome::Fail => set.note_removal(&op, action == Some(ABSENT)),
                _ => {}
            }
            if matches!((op.f, action), ("contains", Some(FOUND)) | (_, Some(REMOVED))) {
                sightings.push((op.id, set.id_of(op.input)));
            }
        }
        set.changes.sort_by_key(|change| change.element);
        for (op, element) in sightings {
            set.note_sighting(&object.op(op), element);
        }
        for read in reads {
            set.note_read(&object.op(read))?;
        }
        set.find_last_absences();
        Ok(set)
    }

    pub(super) fn element(&self, id: ElementId) -> &ObservedElement<'o> {
        &self.elements[id as usize]
    }

    /// The additions and removals of one element, in the order of their invocations.
    pub(super) fn changes_of(&self, id: ElementId) -> &[Change] {
        let from = self.changes.partition_point(|change| change.element < id);
        let to = self.changes.partition_point(|change| change.element <= id);
        &self.changes[from..to]
    }

    /// The elements that a read returned, sorted, with one entry for each copy.
    pub(super) fn elements_in(&self, read: &Op<'_>) -> &[ElementId] {
        let at = self.reads.binary_search_by_key(&read.id, |read| read.id);
        at.map_or(&[], |at| &self.reads[at].elements)
    }

    /// Whether a read has fewer copies of an element than it must have in the end.
    pub(super) fn lacks(&self, read: &Op<'_>, id: ElementId) -> bool {
        let copies = match self.is_list {
            true => self.element(id).acknowledged_copies.max(1) as usize,
            false => 1,
        };
        let returned = self.elements_in(read);
        let first_copy = returned.partition_point(|&other| other < id);
        returned.get(first_copy + copies - 1) != Some(&id)
    }

    /// The id of the element with this value. A new value gets the next id.
    fn id_of(&mut self, value: &'o Value) -> ElementId {
        *self.ids.entry(value).or_insert_with(|| {
            self.elements.push(ObservedElement::new(value));
            self.elements.len() as ElementId - 1
        })
    }

    fn note_initial(&mut self, value: &'o Value) {
        let id = self.id_of(value);
        let element = &mut self.elements[id as usize];
        element.possible_from = Some(0);
        element.possible_copies += 1;
        element.acknowledged_copies += 1;
    }

    fn note_addition(&mut self, op: &Op<'h>, changed_nothing: bool) {
        let id = self.id_of(op.input);
        let element = &mut self.elements[id as usize];
        let has_failed = op.outcome == Outcome::Fail;
        let is_first_possible = !has_failed && element.possible_copies == 0;
        let is_first_acknowledged = op.is_ok() && element.acknowledged_copies == 0;
        if element.add.is_none() || is_first_possible || is_first_acknowledged {
            element.add = Some(op.id);
        }
        if has_failed {
            element.first_failed_add.get_or_insert(op.id);
            return;
        }
        element.possible_from.get_or_insert(op.invoked.position);
        element.possible_copies += 1;
        if op.is_ok() {
            element.acknowledged_copies += 1;
            element.note_known_by(op);
        }
        self.changes.push(Change {
            element: id,
            id: op.id,
            is_add: true,
            is_certain: op.is_ok() && !changed_nothing,
        });
    }

    fn note_removal(&mut self, op: &Op<'h>, changed_nothing: bool) {
        let id = self.id_of(op.input);
        self.elements[id as usize].has_removal = true;
        self.changes.push(Change {
            element: id,
            id: op.id,
            is_add: false,
            is_certain: op.is_ok() && !changed_nothing,
        });
    }

    /// Notes that an operation saw an element. If the initial state is unknown, any element may have been there from the start.
    fn note_sighting(&mut self, op: &Op<'_>, id: ElementId) {
        let element = &mut self.elements[id as usize];
        if self.object.initial.is_some() && element.possible_from.is_none_or(|from| from > op.end()) {
            element.seen_too_early.get_or_insert(op.id);
        }
        element.note_known_by(op);
    }

    /// Notes the elements that a read returned. Reads must come in the order of their invocations.
    fn note_read(&mut self, read: &Op<'h>) -> Result<(), InputError> {
        let values = items_of(read.output);
        let mut returned = Vec::with_capacity(values.len());
        for chunk in values.chunks(INTERVAL) {
            self.object.interruption.before(chunk.len())?;
            returned.extend(chunk.iter().map(|value| self.id_of(value)));
        }
        returned.sort_unstable();
        for copies in returned.chunk_by(|a, b| a == b) {
            let (id, copies) = (copies[0], copies.len() as u32);
            self.note_sighting(read, id);
            let element = &mut self.elements[id as usize];
            element.last_present = Some(read.id);
            element.most_copies_read = element.most_copies_read.max(copies);
            let copies_max = match (self.is_list, &self.object.initial) {
                (true, None) => u32::MAX,
                (true, Some(_)) => element.possible_copies.max(1),
                (false, _) => 1,
            };
            if copies > copies_max {
                element.read_too_often.get_or_insert(read.id);
            }
        }
        self.reads.push(Read {
            id: read.id,
            elements: returned,
        });
        Ok(())
    }

    /// Finds the last read that lacks each element. It goes backwards, and follows only the elements that all later reads have.
    /// So no read costs more than its own length and that of the next one, however many elements there are.
    fn find_last_absences(&mut self) {
        let mut in_all_later_reads = Vec::from_iter(0..self.elements.len() as ElementId);
        for read in self.reads.iter().rev() {
            // Both lists are sorted, so they are merged.
            let mut returned = read.elements.iter().peekable();
            in_all_later_reads.retain(|id| {
                while returned.next_if(|other| *other < id).is_some() {}
                let is_there = returned.peek() == Some(&id);
                if !is_there {
                    self.elements[*id as usize].last_absent = Some(read.id);
                }
                is_there
            });
        }
    }
}

impl<'v> ObservedElement<'v> {
    fn new(value: &'v Value) -> Self {
        ObservedElement {
            value,
            add: None,
            first_failed_add: None,
            possible_from: None,
            possible_copies: 0,
            acknowledged_copies: 0,
            has_removal: false,
            known: None,
            last_present: None,
            last_absent: None,
            seen_too_early: None,
            read_too_often: None,
            most_copies_read: 0,
        }
    }

    /// Notes an operation that ended ok and added or saw the element. The one that ended first is kept.
    fn note_known_by(&mut self, op: &Op<'_>) {
        if let Some(end) = op.completed
            && self.known.is_none_or(|known| end.position < known.since.position)
        {
            self.known = Some(Known {
                since: end,
                by: op.id,
            });
        }
    }
}
