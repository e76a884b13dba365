//! Why a process may end by itself without being to blame: what faults did to it.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Instant;

use crate::disk::Disk;

/// What was done to a process that it may well end of by itself: an answer of its disk, or what it reads there.
#[derive(Debug)]
pub(super) enum ExpectedExit {
    /// It was met by the fault's trouble of its disk, if it was.
    IoFault(Arc<Disk>, String),
    /// It was met by something, but a process that is started later will not be.
    ThisProcess(String),
    /// It was met by something that is over, and may yet stumble over it until then.
    Until(String, Instant),
    /// Whatever process is started meets it, until the excuse is taken back.
    Lasting(String),
}

impl ExpectedExit {
    /// What to say of an end at this moment, if it holds.
    fn reason(&self, fault: u64, now: Instant) -> Option<&str> {
        let (reason, holds) = match self {
            ExpectedExit::IoFault(disk, reason) => {
                (reason, disk.hits(fault).is_some_and(|hits| hits.calls > 0))
            }
            ExpectedExit::Until(reason, end) => (reason, now <= *end),
            ExpectedExit::ThisProcess(reason) | ExpectedExit::Lasting(reason) => (reason, true),
        };
        holds.then_some(reason)
    }

    fn outlives_process(&self) -> bool {
        matches!(self, ExpectedExit::IoFault(..) | ExpectedExit::Lasting(_))
    }
}

/// The excuses that a process has, by fault: faults overlap, and each gives and takes back its own.
#[derive(Debug, Default)]
pub(super) struct ExpectedExits(BTreeMap<u64, ExpectedExit>);

impl ExpectedExits {
    /// Gives the fault's excuse, instead of the one that it gave before, or takes it back.
    pub(super) fn set(&mut self, fault: u64, expected: Option<ExpectedExit>) {
        match expected {
            Some(expected) => drop(self.0.insert(fault, expected)),
            None => drop(self.0.remove(&fault)),
        }
    }

    /// What is only for the process that it was given for, and that process is still there, holds until then.
    pub(super) fn end(&mut self, fault: u64, end: Instant) {
        if let Some(expected) = self.0.get_mut(&fault)
            && let ExpectedExit::ThisProcess(reason) = expected
        {
            *expected = ExpectedExit::Until(std::mem::take(reason), end);
        }
    }

    /// Another process is started.
    pub(super) fn restart(&mut self) {
        self.0.retain(|_, expected| expected.outlives_process());
    }

    /// What to say of an end at this moment, if there is an excuse for it.
    pub(super) fn reason(&self, now: Instant) -> Option<&str> {
        self.0
            .iter()
            .find_map(|(&fault, expected)| expected.reason(fault, now))
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[test]
    fn a_fault_takes_back_its_own_excuse_and_no_other() {
        let now = Instant::now();
        let mut exits = ExpectedExits::default();
        exits.set(1, Some(ExpectedExit::Lasting("a bit was flipped".into())));
        exits.set(2, Some(ExpectedExit::ThisProcess("no memory".into())));
        exits.set(2, None);
        assert_eq!(exits.reason(now), Some("a bit was flipped"));
        exits.restart();
        assert_eq!(exits.reason(now), Some("a bit was flipped"));
        exits.set(1, None);
        assert_eq!(exits.reason(now), None);
    }

    #[test]
    fn an_excuse_of_one_process_ends_with_it_or_when_it_is_told() {
        let now = Instant::now();
        let mut exits = ExpectedExits::default();
        exits.set(1, Some(ExpectedExit::ThisProcess("no memory".into())));
        exits.end(1, now + Duration::from_secs(5));
        assert_eq!(exits.reason(now + Duration::from_secs(5)), Some("no memory"));
        assert_eq!(exits.reason(now + Duration::from_secs(6)), None);
        exits.restart();
        exits.end(1, now + Duration::from_secs(5));
        assert_eq!(exits.reason(now), None, "the next process never met it");
    }
}
