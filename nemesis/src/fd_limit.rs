//! Raises the controller's limit on open files. It relays the connections and files of all nodes, so it needs more
//! descriptors than they do. Nodes get the original limit.

use std::sync::OnceLock;

use nix::libc::rlim_t;
use nix::sys::resource::{Resource, getrlimit, setrlimit};

/// The limits that this process was started with.
static GIVEN: OnceLock<(rlim_t, rlim_t)> = OnceLock::new();

/// Raises the soft limit to the hard limit.
pub(crate) fn allow_many() {
    let Ok((soft, hard)) = getrlimit(Resource::RLIMIT_NOFILE) else {
        return;
    };
    if GIVEN.set((soft, hard)).is_ok() {
        // It stays as it is if this fails.
        let _ = setrlimit(Resource::RLIMIT_NOFILE, hard, hard);
    }
}

/// The limits for a node, if they differ from those that it would inherit.
pub(crate) fn given() -> Option<(rlim_t, rlim_t)> {
    GIVEN.get().copied()
}
