//! The FUSE disk backend: mounts a volume over a node's data directory.

use std::fs::{self, File, OpenOptions};
use std::io;
use std::os::fd::AsRawFd;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, Once};

use nix::mount::{MntFlags, MsFlags, mount, umount2};
use nix::unistd::{getegid, geteuid};
use parking_lot::Mutex;
use partita_kernel::seccomp::Listener;

use super::Options;
use super::fd_cache::proc_path;
use super::file_operations::Volume;
use super::fuse::Session;
use super::fuse_request_handler::Passthrough;
use super::inode_table::InodeTable;
use super::io_faults::IoFaults;
use super::power_switch::{Power, PowerSwitch};
use super::recording::{Entry, Recording};
use super::rules::Extent;
use super::seccomp_disk::{self, SyncInterceptor};
use super::sync_all::{self, SyncAll};
use super::undo_unsynced_writes::{self, Loss};
use crate::fd_limit;
use crate::namespaces::{self, Unsupported};

/// The device by which file systems are served from user space.
const DEVICE: &str = "/dev/fuse";

/// How many threads serve one disk: an fsync that waits for the disk beneath must not keep others waiting.
const THREADS: usize = 4;

/// Why no file system of ours can lie under a disk, and what to do about it.
pub(super) fn why_unsupported(own_mounts: bool) -> Option<Unsupported> {
    if !own_mounts {
        return Some(namespaces::why_unsupported().cloned().unwrap_or_else(|| {
            Unsupported::new(
                "disks need a mount namespace, so that their mounts stay invisible to the host",
                "run as root (sudo), or allow user namespaces",
            )
        }));
    }
    let error = open_device().err()?;
    let (why, remedy) = match error.kind() {
        io::ErrorKind::NotFound => (
            format!("there is no {DEVICE}"),
            format!("load the module (sudo modprobe fuse); in a container add --device {DEVICE}"),
        ),
        io::ErrorKind::PermissionDenied => (
            format!("{DEVICE} can't be opened by this user"),
            format!("sudo chmod 666 {DEVICE}, or run as root (sudo)"),
        ),
        _ => (
            format!("{DEVICE} can't be opened ({error})"),
            format!("in a container add --device {DEVICE}"),
        ),
    };
    Some(Unsupported { why, remedy })
}

fn open_device() -> io::Result<File> {
    OpenOptions::new().read(true).write(true).open(DEVICE)
}

/// A disk that is served by FUSE. It is unmounted when it is dropped.
#[derive(Debug)]
pub(crate) struct FuseDisk {
    volume: Arc<Volume>,
    table: Arc<InodeTable>,
    /// There is none before it is served.
    session: Option<Session>,
    mountpoint: PathBuf,
    beneath: PathBuf,
    unlinked: PathBuf,
    /// Held during a rollback.
    rolling_back: Mutex<()>,
}

impl FuseDisk {
    /// Mounts it over a directory. The attic is a directory beside it, which is made, and removed in the end.
    pub(super) fn mount(over: &Path, unlinked: &Path, options: Options) -> io::Result<FuseDisk> {
        fs::create_dir_all(over)?;
        fs::create_dir_all(unlinked)?;
        fd_limit::allow_many();
        let volume = Arc::new(Volume::new(over, unlinked, options)?);
        // The root's descriptor is never closed.
        let beneath = proc_path(&*volume.root.handle()?);
        let device = open_device()?;
        let settings = format!(
            "fd={},rootmode=40000,user_id={},group_id={},default_permissions,allow_other",
            device.as_raw_fd(),
            geteuid(),
            getegid()
        );
        let flags = MsFlags::MS_NOSUID | MsFlags::MS_NODEV;
        mount(
            Some("partita"),
            over,
            Some("fuse"),
            flags,
            Some(settings.as_str()),
        )?;
        // From here on dropping it unmounts.
        let table = Arc::new(InodeTable::new(Arc::clone(&volume.root)));
        let mut disk = FuseDisk {
            volume: Arc::clone(&volume),
            table: Arc::clone(&table),
            session: None,
            mountpoint: over.to_owned(),
            beneath,
            unlinked: unlinked.to_owned(),
            rolling_back: Mutex::new(()),
        };
        disk.session = Some(Session::begin(device, THREADS, Passthrough::new(volume, table))?);
        Ok(disk)
    }

    /// The path of the directory beneath, for us; the mount itself may hold us up.
    pub(super) fn beneath(&self) -> PathBuf {
        self.beneath.clone()
    }

    fn power(&self) -> Power {
        self.volume.gate.power()
    }

    /// Whether it has power, and no torn write is pending.
    pub(super) fn has_power(&self) -> bool {
        self.power() == Power::On && !self.is_armed()
    }

    /// Cuts the power: from now on nothing is answered, and nothing becomes durable.
    pub(crate) fn cut(&self) {
        self.volume.cut();
    }

    /// Makes the next write that is long enough to be torn cut the power.
    pub(crate) fn arm(&self) {
        self.volume.is_armed.store(true, Relaxed);
    }

    pub(crate) fn is_armed(&self) -> bool {
        self.volume.is_armed.load(Relaxed)
    }

    /// Undoes [`arm`](FuseDisk::arm). Returns whether it was armed.
    pub(super) fn disarm(&self) -> bool {
        self.volume.is_armed.swap(false, Relaxed)
    }

    /// Undoes what is not durable. The disk must have no users. `None` if it has power, because then a restart has undone it
    /// already.
    pub(crate) fn roll_back(&self, extent: Extent) -> Option<Loss> {
        let _alone = self.rolling_back.lock();
        (self.power() != Power::On).then(|| {
            self.table.clear();
            undo_unsynced_writes::roll_back(&self.volume, extent)
        })
    }

    /// The node is about to start. If the disk has no power, it undoes what is not durable and has not yet been undone.
    pub(super) fn node_starts(&self) {
        if let Some(loss) = self.roll_back(Extent::All) {
            if !loss.failed.is_empty() {
                tracing::error!("what was not synced can't be undone: {}", loss.failed.join("; "));
            }
            self.volume.record_whole();
        }
        self.volume.record(|| Entry::Start);
    }

    pub(crate) fn begin_recording(&self) {
        self.volume.begin_recording();
    }

    pub(crate) fn mark(&self) -> Option<usize> {
        self.volume.mark()
    }

    pub(crate) fn finish_recording(&self) -> Recording {
        // Only then does it know whether the node has written through a mapping.
        self.sync_all().fetch_mapped_pages();
        self.volume.recording.lock().take().unwrap_or_default()
    }

    /// Has the kernel read all files anew when they are next read, and not take what it has kept of them.
    pub(super) fn forget_pages(&self) {
        let Some(session) = self.session.clone() else {
            return;
        };
        let numbers = self.table.numbers();
        let forget = move || {
            for number in numbers {
                // Nothing is left to do if the kernel has already forgotten it.
                let _ = session.forget_pages(number);
            }
        };
        // In virtual time the node must not run before this is done. It has no read under way, unless the disk holds a call.
        if self.gate().is_in_virtual_time() && !self.gate().is_holding() && self.power() == Power::On {
            return forget();
        }
        // It may have to wait for a reader.
        if let Err(error) = std::thread::Builder::new().name("pages".into()).spawn(forget) {
            tracing::warn!("what the kernel has kept of files is still read: {error}");
        }
    }

    /// From now on it promises only what POSIX does, and writes only so many bytes atomically.
    pub(crate) fn make_strict(&self, atomic_bytes: u64) {
        self.volume.log.lock().make_strict(atomic_bytes);
    }

    /// Has the child tell it of sync and syncfs, if seccomp is there. A strict disk can't do without.
    pub(super) fn watch(&self, command: &mut Command) -> io::Result<Option<SyncInterceptor>> {
        let is_strict = self.volume.log.lock().is_strict();
        if !is_strict && let Some(why) = seccomp_disk::why_unsupported_in_sandbox() {
            static ONCE: Once = Once::new();
            ONCE.call_once(|| tracing::warn!("sync and syncfs make nothing durable here: {why}"));
            return Ok(None);
        }
        let all = self.sync_all();
        let decide = move |listener: &Arc<Listener>, call| all.answer(listener, call);
        SyncInterceptor::new(command, sync_all::CALLS, Box::new(decide)).map(Some)
    }

    pub(super) fn sync_all(&self) -> SyncAll {
        SyncAll {
            volume: Arc::clone(&self.volume),
            table: Arc::clone(&self.table),
            mountpoint: self.mountpoint.clone(),
        }
    }

    pub(super) fn volume(&self) -> &Arc<Volume> {
        &self.volume
    }

    /// The path of a file in the data directory; `None` for one elsewhere.
    pub(super) fn path_within(&self, file: &Path) -> Option<PathBuf> {
        file.strip_prefix(&self.mountpoint).ok().map(Path::to_owned)
    }

    /// All that was written until now is durable.
    pub(crate) fn settle(&self) {
        self.volume.settle();
    }

    /// The calls that were made and that it does not have.
    pub(crate) fn refused(&self) -> Vec<partita_virtual_time::Refusal> {
        self.volume.refused()
    }

    pub(super) fn gate(&self) -> &PowerSwitch {
        &self.volume.gate
    }

    pub(super) fn io_faults(&self) -> &IoFaults {
        &self.volume.io_faults
    }
}

impl Drop for FuseDisk {
    fn drop(&mut self) {
        // Those who wait get an error: nobody else is going to answer them.
        self.volume.gate.cut();
        self.volume.gate.release();
        if let Err(error) = umount2(&self.mountpoint, MntFlags::MNT_DETACH) {
            tracing::warn!("unmount {}: {error}", self.mountpoint.display());
        }
        // What is kept there was lost by its owner, and is now durably so.
        let _ = fs::remove_dir_all(&self.unlinked);
    }
}
