//! Holds events back until the outcome of every operation that began before them is known.

use std::collections::VecDeque;

use super::{End, Time};
use crate::specification::OpClass;

/// An event whose operation has a known outcome.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Ready {
    /// An operation began.
    Begin(Begin),
    /// An operation ended, which had a deadline.
    End(End),
}

/// An operation that says something about the object.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Begin {
    /// Its number.
    pub(super) operation: u32,
    /// When it began.
    pub(super) began: Time,
    /// What it did.
    pub(super) class: OpClass,
    /// When it will have ended; none if it may never.
    pub(super) deadline: Option<Time>,
}

#[derive(Debug)]
enum Held {
    /// An operation that has not ended: its number, and when it began.
    Open(u32, Time),
    Ready(Ready),
    /// An operation that says nothing about the object.
    Nothing,
}

/// The events held back.
#[derive(Debug, Default)]
pub(super) struct DelayBuffer {
    held: VecDeque<Held>,
    /// How many were let go, modulo 2^32.
    gone: u32,
}

impl DelayBuffer {
    /// How many events are held back.
    pub(super) fn len(&self) -> usize {
        self.held.len()
    }

    /// An operation began; returns a ticket for its end.
    pub(super) fn begin(&mut self, operation: u32, began: Time) -> u32 {
        let ticket = self.gone.wrapping_add(self.held.len() as u32);
        self.held.push_back(Held::Open(operation, began));
        ticket
    }

    /// Notes the end of an operation: what it did, if it says anything, and whether it may still do so.
    pub(super) fn end(&mut self, ticket: u32, time: Time, class: Option<OpClass>, is_pending: bool) {
        let at = ticket.wrapping_sub(self.gone) as usize;
        let Some(&Held::Open(operation, began)) = self.held.get(at) else {
            return;
        };
        let Some(class) = class else {
            self.held[at] = Held::Nothing;
            return;
        };
        let deadline = (!is_pending).then_some(time);
        self.held[at] = Held::Ready(Ready::Begin(Begin {
            operation,
            began,
            class,
            deadline,
        }));
        if !is_pending {
            self.held
                .push_back(Held::Ready(Ready::End(End { time, operation })));
        }
    }

    /// The next event, if it need not be held back any longer.
    pub(super) fn next(&mut self) -> Option<Ready> {
        loop {
            let held = self.held.pop_front_if(|held| !matches!(held, Held::Open(..)))?;
            self.gone = self.gone.wrapping_add(1);
            if let Held::Ready(ready) = held {
                return Some(ready);
            }
        }
    }

    /// Lets all go.
    pub(super) fn clear(&mut self) {
        self.gone = self.gone.wrapping_add(self.held.len() as u32);
        self.held.clear();
        self.held.shrink_to(CAPACITY_KEPT);
    }
}

/// Room for so many events is kept.
const CAPACITY_KEPT: usize = 64;

#[cfg(test)]
mod tests {
    use partita_history::Value;

    use super::*;

    fn class(action: &'static str) -> OpClass {
        let (argument, result) = (Value::Null, Value::Null);
        OpClass {
            action,
            argument,
            result,
        }
    }

    #[test]
    fn nothing_passes_an_operation_that_is_open() {
        let mut lag = DelayBuffer::default();
        let [a, b, c] = [0, 1, 2].map(|operation| lag.begin(operation, operation + 1));
        lag.end(b, 4, Some(class("b")), false);
        assert_eq!(lag.next(), None);
        lag.end(a, 5, None, false);
        let Some(Ready::Begin(begin)) = lag.next() else {
            panic!("b is to begin")
        };
        assert_eq!((begin.operation, begin.deadline), (1, Some(4)));
        assert_eq!(lag.next(), None);
        lag.end(c, 6, Some(class("c")), true);
        assert!(matches!(
            lag.next(),
            Some(Ready::Begin(Begin {
                operation: 2,
                deadline: None,
                ..
            }))
        ));
        assert_eq!(
            lag.next(),
            Some(Ready::End(End {
                time: 4,
                operation: 1
            }))
        );
        assert_eq!((lag.next(), lag.len()), (None, 0));
    }
}
