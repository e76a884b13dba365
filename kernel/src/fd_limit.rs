//! Raises the controller's limit on open files. It relays the connections and files of all nodes, so it needs more
//! descriptors than they do. Nodes get the original limit.

use std::sync::OnceLock;

use nix::libc::rlim_t;
use nix::sys::resource::{Resource, getrlimit, setrlimit};

/// The limits that this process was started with.
static GIVEN: OnceLock<(rlim_t, rlim_t)> = OnceLock::new();

/// Raises the soft limit to the hard limit.
pub fn allow_many() {
    let Ok((soft, hard)) = getrlimit(Resource::RLIMIT_NOFILE) else {
        return;
    };
    if GIVEN.set((soft, hard)).is_ok() {
        // It stays as it is if this fails.
        let _ = setrlimit(Resource::RLIMIT_NOFILE, hard, hard);
    }
}

/// Goes back to the original limits. It allocates nothing and takes no lock, so a child may call it between fork and exec.
pub(crate) fn restore() -> nix::Result<()> {
    let given = GIVEN.get();
    given.map_or(Ok(()), |&(soft, hard)| {
        setrlimit(Resource::RLIMIT_NOFILE, soft, hard)
    })
}
