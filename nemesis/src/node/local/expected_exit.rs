//! Reasons that faults give a process to exit, so that its exit is not reported as a crash.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Instant;

use crate::disk::Disk;

/// Something that a fault did to a process, and that it may exit because of.
#[derive(Debug)]
pub(super) enum ExpectedExit {
    /// An I/O fault, which counts once it has hit a call.
    IoFault(Arc<Disk>, String),
    /// Applies to the current process, not to one that is started later.
    ThisProcess(String),
    /// A fault that is healed, but may still take effect until then.
    Until(String, Instant),
    /// Applies to every process, until it is withdrawn.
    Lasting(String),
}

impl ExpectedExit {
    /// The reason, if it applies at this moment.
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

/// The reasons by fault: faults overlap, and each sets and withdraws its own.
#[derive(Debug, Default)]
pub(super) struct ExpectedExits {
    by_fault: BTreeMap<u64, ExpectedExit>,
    /// The faults that allow only a deliberate exit. A disk's error or bad bytes are for the program to handle.
    pub(super) of_disks: BTreeSet<u64>,
}

impl ExpectedExits {
    /// Sets, replaces or withdraws a fault's reason.
    pub(super) fn set(&mut self, fault: u64, expected: Option<ExpectedExit>) {
        match expected {
            Some(expected) => drop(self.by_fault.insert(fault, expected)),
            None => drop(self.by_fault.remove(&fault)),
        }
    }

    /// Makes a reason for the current process expire at this time.
    pub(super) fn end(&mut self, fault: u64, end: Instant) {
        if let Some(expected) = self.by_fault.get_mut(&fault)
            && let ExpectedExit::ThisProcess(reason) = expected
        {
            *expected = ExpectedExit::Until(std::mem::take(reason), end);
        }
    }

    /// Notes that another process is started, and forgets the reasons that applied only to the old one.
    pub(super) fn restart(&mut self) {
        self.by_fault.retain(|_, expected| expected.outlives_process());
    }

    /// Whether a fault may have given the current process a reason by now.
    pub(super) fn has_any(&self) -> bool {
        !self.by_fault.is_empty()
    }

    /// A reason for an exit at this moment, if there is one.
    pub(super) fn reason(&self, now: Instant, is_segmentation_fault: bool) -> Option<&str> {
        self.by_fault
            .iter()
            .filter(|(fault, _)| !(is_segmentation_fault && self.of_disks.contains(fault)))
            .find_map(|(&fault, expected)| expected.reason(fault, now))
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[test]
    fn a_lack_of_memory_explains_a_segmentation_fault_and_a_disk_does_not() {
        let (now, mut exits) = (Instant::now(), ExpectedExits::default());
        exits.set(1, Some(ExpectedExit::Lasting("a bit was flipped".into())));
        exits.of_disks.insert(1);
        assert_eq!(exits.reason(now, false), Some("a bit was flipped"));
        assert_eq!(exits.reason(now, true), None);
        exits.set(2, Some(ExpectedExit::ThisProcess("no memory".into())));
        assert_eq!(exits.reason(now, true), Some("no memory"));
    }

    #[test]
    fn a_fault_withdraws_only_its_own_exit_reason() {
        let now = Instant::now();
        let mut exits = ExpectedExits::default();
        exits.set(1, Some(ExpectedExit::Lasting("a bit was flipped".into())));
        exits.set(2, Some(ExpectedExit::ThisProcess("no memory".into())));
        exits.set(2, None);
        assert_eq!(exits.reason(now, false), Some("a bit was flipped"));
        exits.restart();
        assert_eq!(exits.reason(now, false), Some("a bit was flipped"));
        exits.set(1, None);
        assert_eq!(exits.reason(now, false), None);
    }

    #[test]
    fn an_exit_reason_ends_with_its_process_or_expires() {
        let now = Instant::now();
        let mut exits = ExpectedExits::default();
        exits.set(1, Some(ExpectedExit::ThisProcess("no memory".into())));
        exits.end(1, now + Duration::from_secs(5));
        assert_eq!(
            exits.reason(now + Duration::from_secs(5), false),
            Some("no memory")
        );
        assert_eq!(exits.reason(now + Duration::from_secs(6), false), None);
        exits.restart();
        exits.end(1, now + Duration::from_secs(5));
        assert_eq!(exits.reason(now, false), None, "the next process never met it");
    }
}
