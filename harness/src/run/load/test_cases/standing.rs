//! Where a store stands since its last start, and what follows from the outcome of a call. It does no I/O.

use partita_history::ordered_map::MAINTAIN;
use partita_workloads::ordered_map::keyed;

use crate::run::clients::maintenance::VERIFY;

/// The calls that read entries.
pub(super) const READS: [&str; 5] = [keyed::READ, "get", "scan", "range", "reverse-range"];
/// A store that keeps a read, its plain write or one of these failing without a fault is broken. It may have its reasons to refuse any other call.
const MUST_WORK: [&str; 2] = ["spaces", VERIFY];
/// After a failed call to its disk, a store that answers so many calls with errors is restarted.
const ERRORS_MAX: u32 = 3;
/// A test case ends early after so many other calls have failed. Each may still take effect, and the check must follow all that.
const UNKNOWN_MAX: u32 = 6;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum CallOutcome {
    Succeeded,
    Failed,
    /// The call has failed, and a fault that has struck is still in force.
    FailedUnderFault,
}

/// What to do after a call.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Next {
    /// Go on: its result tells about the store as it is now.
    Trust,
    /// Go on without a result.
    Pass,
    Retry,
}

/// The default is that of an empty store.
#[derive(Default)]
pub(super) struct Standing {
    /// How many calls have failed, and were not tried again.
    errors: u32,
    is_unread: bool,
}

impl Standing {
    pub(super) const RESTARTED: Standing = Standing {
        errors: 0,
        is_unread: true,
    };

    /// Whether the store was restarted, and no read of all of it has begun since.
    pub(super) fn is_unread(&self) -> bool {
        self.is_unread
    }

    pub(super) fn begin_to_read(&mut self) {
        self.is_unread = false;
    }

    /// Whether a store whose disk has failed a call no longer serves.
    pub(super) fn has_given_up(&self) -> bool {
        self.errors >= ERRORS_MAX
    }

    pub(super) fn is_too_uncertain(&self) -> bool {
        self.errors >= UNKNOWN_MAX
    }

    pub(super) fn note(&mut self, f: &str, outcome: CallOutcome) {
        self.errors += u32::from(match outcome {
            CallOutcome::Succeeded => false,
            CallOutcome::Failed => !must_work(f) && f != MAINTAIN,
            CallOutcome::FailedUnderFault => true,
        });
    }

    /// Ask once a restart that the call has led to is over.
    pub(super) fn after(&self, f: &str, outcome: CallOutcome) -> Next {
        match outcome {
            _ if self.is_unread => Next::Pass,
            CallOutcome::Succeeded => Next::Trust,
            CallOutcome::Failed if must_work(f) => Next::Retry,
            CallOutcome::Failed | CallOutcome::FailedUnderFault => Next::Pass,
        }
    }
}

/// Whether it is the plain write of its object.
pub(super) fn stores(f: &str) -> bool {
    f == "put" || keyed::STORING.contains(&f)
}

fn must_work(f: &str) -> bool {
    READS.contains(&f) || stores(f) || MUST_WORK.contains(&f)
}

#[cfg(test)]
mod tests {
    use super::CallOutcome::{Failed, FailedUnderFault, Succeeded};
    use super::*;

    #[test]
    fn a_call_is_retried_only_if_it_must_work_and_nothing_excuses_it() {
        let mut standing = Standing::RESTARTED;
        assert_eq!(standing.after("scan", Succeeded), Next::Pass);
        assert_eq!(standing.after("scan", Failed), Next::Pass);
        standing.begin_to_read();
        for (f, outcome, next) in [
            ("scan", Succeeded, Next::Trust),
            ("scan", Failed, Next::Retry),
            (VERIFY, Failed, Next::Retry),
            ("put", FailedUnderFault, Next::Pass),
            ("batch", Failed, Next::Pass),
        ] {
            assert_eq!(standing.after(f, outcome), next, "{f} {outcome:?}");
        }
    }

    #[test]
    fn only_failures_that_leave_doubt_end_a_process_or_a_test_case() {
        let after = |times, f, outcome| {
            let mut standing = Standing::default();
            (0..times).for_each(|_| standing.note(f, outcome));
            (standing.has_given_up(), standing.is_too_uncertain())
        };
        assert_eq!(after(99, "batch", Succeeded), (false, false));
        assert_eq!(after(99, "put", Failed), (false, false));
        assert_eq!(after(99, MAINTAIN, Failed), (false, false));
        assert_eq!(after(ERRORS_MAX, "put", FailedUnderFault), (true, false));
        assert_eq!(after(UNKNOWN_MAX, "batch", Failed), (true, true));
    }
}
