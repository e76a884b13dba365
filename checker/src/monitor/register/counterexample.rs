//! Completes the operations of a violation to a counterexample that stands alone.
//!
//! Two kinds of deletion keep a linearizable history linearizable. Without compare-and-sets, all operations
//! on one value may be deleted. With them, the end of a chain may be deleted, unless it leaves the register
//! absent.

use super::blocks::Renamed;
use super::deletes::Overlap;
use super::{BEGINNING, INITIAL, NONE, Operation, RegisterStep, Time};

/// Adds to `found` the writers of the values that it needs, and the operations that show that its pending ones happened.
///
/// Such a set has a linearization if the whole history has one, because leaving out a chain, the end of a
/// chain, or a read can't cause a violation. If a refusal found "not u", that holds only if `found` has all
/// that might have overwritten u.
pub(super) fn closed(renamed: Renamed<'_>, found: Vec<u32>) -> Vec<u32> {
    let operations = renamed.unique;
    let mut closure = Closure {
        renamed,
        is_in: vec![false; operations.len()],
        towards_absent: towards_absent(renamed),
    };
    closure.add(found);
    if renamed.absent != NONE {
        closure.add(closure.deletes());
        closure.add_zones();
    }
    closure.members().collect()
}

/// The compare-and-sets by which a version leads to an absent register, each after the version that it needs; sorted.
fn towards_absent(renamed: Renamed<'_>) -> Vec<(u32, u32)> {
    let mut swaps = Vec::new();
    let mut is_visited = vec![false; renamed.versions.len()];
    for (original, unique) in renamed.original.iter().zip(renamed.unique) {
        let is_end = original.step.produces() == Some(renamed.absent);
        let mut next = unique.step.produces().filter(|_| is_end);
        while let Some(value) = next
            && !std::mem::replace(&mut is_visited[value as usize], true)
        {
            let version = renamed.versions.get(value);
            next = (version.predecessor != NONE).then_some(version.predecessor);
            swaps.extend(next.map(|from| (from, version.writer)));
        }
    }
    swaps.sort_unstable();
    swaps
}

struct Closure<'a> {
    renamed: Renamed<'a>,
    is_in: Vec<bool>,
    /// The end of a chain can't be left out if it deletes.
    towards_absent: Vec<(u32, u32)>,
}

impl Closure<'_> {
    fn members(&self) -> impl Iterator<Item = u32> {
        (0..).zip(&self.is_in).filter_map(|(i, is_in)| is_in.then_some(i))
    }

    fn swaps_from(&self, value: u32) -> impl Iterator<Item = u32> {
        let first = self.towards_absent.partition_point(|&(from, _)| from < value);
        let swaps = self.towards_absent[first..].iter();
        swaps.map_while(move |&(from, swap)| (from == value).then_some(swap))
    }

    fn add(&mut self, mut work: Vec<u32>) {
        let versions = self.renamed.versions;
        while let Some(i) = work.pop() {
            if i == NONE || std::mem::replace(&mut self.is_in[i as usize], true) {
                continue;
            }
            let operation = &self.renamed.unique[i as usize];
            if let Some(value) = operation.step.requires() {
                work.push(versions.get(value).writer);
                work.extend(self.swaps_from(value));
            }
            if let Some(value) = operation.step.produces() {
                work.extend(self.swaps_from(value));
                if operation.is_pending() {
                    work.push(versions.get(value).reason);
                }
            }
        }
    }

    /// For the members that need the register absent, the deletes that they may owe it to. Without those they would be wrong for
    /// another reason than in the whole history.
    fn deletes(&self) -> Vec<u32> {
        let Renamed {
            original,
            unique,
            absent,
            ..
        } = self.renamed;
        let members = || self.members().map(|i| &original[i as usize]);
        let ends = members().filter(|it| !it.is_pending()).map(|it| it.ended);
        let end = ends.max().unwrap_or(BEGINNING);
        let needs = members().filter(|it| it.step.requires() == Some(absent));
        let needs = Vec::from_iter(needs.map(|it| (it.began, it.ended.min(end))));
        // A chain that begins with a create and ends with a delete leaves the register as it found it, so its delete helps nobody.
        let roots = (0..).zip(unique).filter_map(|(i, it): (usize, _)| match it.step {
            RegisterStep::Write(value) if original[i].step.requires() == Some(absent) => Some(value),
            _ => None,
        });
        let mut is_useless = vec![false; unique.len()];
        let mut work = Vec::from_iter(roots);
        while let Some(value) = work.pop() {
            for swap in self.swaps_from(value) {
                is_useless[swap as usize] = true;
                work.extend(unique[swap as usize].step.produces());
            }
        }
        let is_delete =
            |&(i, it): &(u32, &Operation)| it.step.produces() == Some(absent) && !is_useless[i as usize];
        let overlap = Overlap::new(needs.clone());
        let (mut kept, mut others) = (Vec::<u32>::new(), Vec::new());
        // A pending delete stays possible for ever, so the earliest ones are enough: one for each operation that needs one.
        let mut pending_left = needs.len();
        for (i, delete) in (0..).zip(original).filter(is_delete) {
            if !overlap.with((delete.began, delete.ended)) {
                others.push((delete.ended, i));
            } else if !delete.is_pending() || delete.step.requires().is_some() {
                kept.push(i);
            } else if pending_left > 0 {
                pending_left -= 1;
                kept.push(i);
            }
        }
        // Each operation that needs a delete also gets the latest one that ended before it began and is not yet taken.
        others.sort_unstable();
        let (mut others, mut over) = (others.into_iter().peekable(), Vec::<(Time, u32)>::new());
        for (began, _) in needs {
            over.extend(std::iter::from_fn(|| others.next_if(|&(ended, _)| ended < began)));
            kept.extend(over.pop().map(|(_, i)| i));
        }
        kept
    }

    /// Adds the reads that give each version its zone: with a shorter one, a chain might delete where it did not.
    fn add_zones(&mut self) {
        let Renamed { unique, versions, .. } = self.renamed;
        for (i, operation) in unique.iter().enumerate() {
            if let RegisterStep::Read(value) = operation.step {
                let version = versions.get(value);
                let is_written = self.is_in.get(version.writer as usize).copied();
                self.is_in[i] |= is_written.unwrap_or(value == INITIAL)
                    && !operation.is_pending()
                    && (operation.began == version.read_began || operation.ended == version.read_ended);
            }
        }
    }
}
