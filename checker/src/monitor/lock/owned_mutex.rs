//! The sweep for a lock that only its holder can release.
//!
//! When an acquisition ends, the holder must have released the lock. So the holder's open release takes effect, and if it has none,
//! that is a violation. An owner whose acquisition timed out and whose release then succeeded must have held the lock for a moment.
//! These two are a *pair*, and take effect together as soon as the lock is free, where they are in nobody's way.

use std::cmp::Reverse;
use std::collections::BinaryHeap;

use crate::monitor::sweep::{NEVER, Operation, Order, Sweep, Violation, release_observers};

/// What an operation does; owners are numbered.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::monitor) enum MutexStep {
    Acquire(u32),
    Release(u32),
    SawHeld,
    SawNotHeldBy(u32),
}

impl MutexStep {
    fn is_true(self, holder: Option<u32>) -> bool {
        match self {
            MutexStep::SawHeld => holder.is_some(),
            MutexStep::SawNotHeldBy(owner) => holder != Some(owner),
            MutexStep::Acquire(_) | MutexStep::Release(_) => false,
        }
    }
}

/// An owner's operations that have begun and have not taken effect, by deadline.
#[derive(Clone, Debug, Default)]
struct Owner {
    acquire: BinaryHeap<Reverse<(u32, u32)>>,
    release: BinaryHeap<Reverse<(u32, u32)>>,
    /// When its last completed operation ends.
    busy_until: Option<u32>,
    /// Whether it has a release of unknown outcome.
    may_have_released: bool,
}

impl Owner {
    /// Whether the operation begins after all others of the owner have ended. A pending acquisition need not: its
    /// point can still be anywhere.
    fn is_next(&mut self, operation: &Operation<MutexStep>) -> bool {
        if operation.is_pending() && matches!(operation.step, MutexStep::Acquire(_)) {
            return true;
        }
        let is_next =
            !self.may_have_released && self.busy_until.is_none_or(|until| until < operation.invoked);
        match operation.is_pending() {
            true => self.may_have_released = true,
            false => self.busy_until = Some(operation.deadline),
        }
        is_next
    }

    /// A completed release, and the acquisition, which must be a pending one, that belongs to it.
    fn pair(&mut self) -> Option<(u32, u32)> {
        let &Reverse((deadline, release)) = self.release.peek()?;
        if deadline == NEVER {
            return None;
        }
        let Reverse((_, acquire)) = self.acquire.pop()?;
        self.release.pop();
        Some((acquire, release))
    }
}

/// Acquires only for whom an operation that ends demands it, and releases only then; but a release that belongs to a
/// pending acquisition takes effect with it as soon as the lock is free.
///
/// An owner must do one thing at a time. If it does not, the sweep proves nothing any more.
#[derive(Clone, Debug, Default)]
pub(in crate::monitor) struct Owned {
    holder: Option<u32>,
    initial: Option<u32>,
    owners: Vec<Owner>,
    /// Open observers whose results have not yet fitted the state.
    observers: Vec<(u32, MutexStep)>,
    /// Owners with a waiting release, which may be part of a pair.
    pairs: Vec<u32>,
    doubt: Option<&'static str>,
    /// Whether some owner began to acquire or release while another acquisition or release of its own was open. Acquisitions of
    /// unknown outcome don't count. The sweep then reports no more violations.
    has_given_up: bool,
}

impl Owned {
    pub(super) fn new(initial: Option<u32>) -> Owned {
        Owned {
            holder: initial,
            initial,
            ..Owned::default()
        }
    }

    fn owner(&mut self, owner: u32) -> &mut Owner {
        let at = owner as usize;
        if self.owners.len() <= at {
            self.owners.resize_with(at + 1, Owner::default);
        }
        &mut self.owners[at]
    }

    fn acquire(&mut self, owner: u32, order: &mut Order) -> Result<(), Violation> {
        let Reverse((_, index)) = self.owner(owner).acquire.pop().ok_or(Violation)?;
        self.set(Some(owner), index, order);
        Ok(())
    }

    /// The holder, if there is one, releases it.
    fn release(&mut self, order: &mut Order) -> Result<(), Violation> {
        if let Some(holder) = self.holder {
            let Reverse((_, index)) = self.owner(holder).release.pop().ok_or(Violation)?;
            self.set(None, index, order);
        }
        self.pair(order);
        Ok(())
    }

    /// While it is free, pairs take effect.
    fn pair(&mut self, order: &mut Order) {
        if self.holder.is_some() {
            return;
        }
        for owner in std::mem::take(&mut self.pairs) {
            while let Some((acquire, release)) = self.owner(owner).pair() {
                self.set(Some(owner), acquire, order);
                self.set(None, release, order);
            }
            if !self.owner(owner).release.is_empty() {
                self.pairs.push(owner);
            }
        }
    }

    fn force(&mut self, operation: &Operation<MutexStep>, order: &mut Order) -> Result<(), Violation> {
        let ends = Some(&Reverse((operation.deadline, operation.index)));
        match operation.step {
            MutexStep::Acquire(owner) if self.owner(owner).acquire.peek() == ends => {
                self.release(order)?;
                self.acquire(owner, order)
            }
            MutexStep::Release(owner) if self.owner(owner).release.peek() == ends => {
                if self.holder != Some(owner) {
                    self.release(order)?;
                }
                // Freeing the lock lets pairs take effect, and this release may have been in one.
                if self.owner(owner).release.peek() == ends {
                    if self.holder != Some(owner) {
                        self.acquire(owner, order)?;
                    }
                    self.release(order)?;
                }
                Ok(())
            }
            MutexStep::Acquire(_) | MutexStep::Release(_) => Ok(()),
            MutexStep::SawHeld | MutexStep::SawNotHeldBy(_) => {
                let waits = |&(index, _): &(u32, MutexStep)| index == operation.index;
                let Some(at) = self.observers.iter().position(waits) else {
                    return Ok(());
                };
                if let MutexStep::SawNotHeldBy(_) = operation.step {
                    // The owner holds the lock, so only its release can make the observer right.
                    return self.release(order);
                }
                self.observers.swap_remove(at);
                self.doubt = Some("a refused acquisition depends on when others held the lock");
                Ok(())
            }
        }
    }

    fn set(&mut self, holder: Option<u32>, index: u32, order: &mut Order) {
        self.holder = holder;
        order.push(index);
        release_observers(&mut self.observers, |step| step.is_true(holder), order);
        if holder == self.initial {
            order.settle();
        }
    }
}

impl Sweep for Owned {
    type Step = MutexStep;

    fn is_observer(step: MutexStep) -> bool {
        matches!(step, MutexStep::SawHeld | MutexStep::SawNotHeldBy(_))
    }

    fn begin(&mut self, operation: &Operation<MutexStep>, order: &mut Order) {
        let waits = Reverse((operation.deadline, operation.index));
        if let MutexStep::Acquire(owner) | MutexStep::Release(owner) = operation.step
            && !self.owner(owner).is_next(operation)
        {
            self.has_given_up = true;
            self.doubt = Some("an owner acquires or releases while it is still at something else");
        }
        match operation.step {
            MutexStep::Acquire(owner) => self.owner(owner).acquire.push(waits),
            MutexStep::Release(owner) => {
                self.owner(owner).release.push(waits);
                self.pairs.push(owner);
            }
            step if step.is_true(self.holder) => order.push(operation.index),
            step => self.observers.push((operation.index, step)),
        }
        self.pair(order);
    }

    fn end(&mut self, operation: &Operation<MutexStep>, order: &mut Order) -> Result<(), Violation> {
        match self.has_given_up {
            true => Ok(()),
            false => self.force(operation, order),
        }
    }

    fn doubt(&self) -> Option<&'static str> {
        self.doubt
    }
}
