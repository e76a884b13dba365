//! The calls that a node was refused, or whose answer was made up. A violation may come from these, and not from the node.
//!
//! What virtual time is there to decide is no departure: clocks, random bytes, the order of threads and the size of the machine.

use nix::errno::Errno;

/// A call that did not do what it does on Linux.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Departure {
    /// Its name, for people, such as `getsockopt(TCP_INFO)`.
    pub call: &'static str,
    /// What the node was told; `None` if the call seemed to succeed.
    pub error: Option<Errno>,
    /// Whether it is routine.
    pub is_routine: bool,
}

impl Departure {
    /// The call has failed, though Linux carries it out.
    pub(crate) fn refused(call: &'static str, error: Errno) -> Departure {
        Departure {
            call,
            error: Some(error),
            // Go, Java and glibc ask for IPv6 to learn whether the machine has it, and many machines don't.
            is_routine: error == Errno::EAFNOSUPPORT,
        }
    }

    /// The call has seemed to succeed, but had no effect, or its result was made up.
    pub(crate) fn faked(call: &'static str) -> Departure {
        Departure {
            call,
            error: None,
            is_routine: false,
        }
    }

    /// Marks a call that common runtimes make for any program, and whose effect they do without, as Go sets `SO_KEEPALIVE`. It is named,
    /// but casts no doubt on a violation. Otherwise no rare bug of a program in that language could be found.
    pub(crate) fn routine(self) -> Departure {
        Departure {
            is_routine: true,
            ..self
        }
    }
}
