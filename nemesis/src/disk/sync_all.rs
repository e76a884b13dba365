//! `sync` and `syncfs`, of which the kernel tells a FUSE file system nothing. Seccomp or the supervisor of virtual time does.
//!
//! A `syncfs` counts whatever its descriptor is: outside a test, the data would share a file system with the folders around it.

use std::path::PathBuf;
use std::sync::Arc;
use std::sync::mpsc::RecvTimeoutError;
use std::time::Duration;

use nix::errno::Errno;
use nix::libc;
use partita_kernel::seccomp::{Listener, TrappedCall};

use super::file_operations::Volume;
use super::inode_table::InodeTable;
use super::io_faults::Call;

pub(super) const CALLS: &[libc::c_long] = &[libc::SYS_sync, libc::SYS_syncfs];
const POLL_INTERVAL: Duration = Duration::from_millis(1);

/// Syncs all of a mounted disk.
#[derive(Clone, Debug)]
pub(super) struct SyncAll {
    pub(super) volume: Arc<Volume>,
    pub(super) table: Arc<InodeTable>,
    pub(super) mountpoint: PathBuf,
}

impl SyncAll {
    /// Answers on a thread of its own, since a fault may hold the call.
    pub(super) fn answer(&self, listener: &Arc<Listener>, call: TrappedCall) {
        let (this, theirs) = (self.clone(), Arc::clone(listener));
        let answer = move || theirs.answer(call, this.under_faults(call).err());
        if let Err(error) = std::thread::Builder::new().name("sync".into()).spawn(answer) {
            tracing::warn!("a sync holds up others: {error}");
            listener.answer(call, self.under_faults(call).err());
        }
    }

    fn under_faults(&self, call: TrappedCall) -> Result<(), Errno> {
        let (volume, root) = (&self.volume, &|| Some(PathBuf::new()));
        // sync(2) can't report an error.
        if call.number == libc::SYS_syncfs
            && let Some(error) = volume.io_faults.refusal(Call::Sync, root)
        {
            return Err(error);
        }
        volume.io_faults.delay_sync(&volume.gate, root);
        self.sync();
        volume.admit().map_err(|_| Errno::EIO)
    }

    /// Does nothing without power, and does not wait for it.
    pub(super) fn sync(&self) {
        self.fetch_mapped_pages();
        self.volume.sync_everything();
    }

    /// Only the kernel has what was written through a mapping. It writes a file's pages back before it drops them, which it does
    /// whenever the file is opened without `FOPEN_KEEP_CACHE`.
    pub(super) fn fetch_mapped_pages(&self) {
        let open = self.table.open_files().into_iter();
        let paths = Vec::from_iter(open.filter_map(|file| Some(self.mountpoint.join(file.path()?))));
        let is_done = match partita_kernel::descriptors::open_apart(paths) {
            Ok(is_done) => is_done,
            Err(error) => return tracing::error!("a sync misses mapped pages: {error}"),
        };
        // The supervisor must not wait for a call that only it can release.
        let gate = &self.volume.gate;
        while is_done.recv_timeout(POLL_INTERVAL) == Err(RecvTimeoutError::Timeout)
            && !(gate.is_in_virtual_time() && gate.is_holding())
        {}
    }
}
