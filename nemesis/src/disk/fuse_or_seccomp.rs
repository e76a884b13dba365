//! A node's disk, with either of two backends: FUSE, or seccomp where nothing can be mounted.

use std::io;
use std::path::{Path, PathBuf};
use std::process::Command;

use serde::{Deserialize, Serialize};

use super::Options;
use super::crash_point::FileCall;
use super::failpoints::{Awaited, Failure, Progress, Seen};
use super::file_pattern::FilePattern;
use super::fuse_disk::{self, FuseDisk};
use super::io_faults::{Hits, IoFault, IoFaults};
use super::power_switch::PowerSwitch;
use super::seccomp_disk::{self, SeccompDisk, SyncInterceptor};
use crate::namespaces::{self, Unsupported};

/// Which disk faults are possible, in increasing order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum DiskSupport {
    /// Only fsync can be delayed or failed.
    Syncs,
    /// All disk faults.
    Everything,
}

impl DiskSupport {
    /// The name of the mechanism, to follow the word "by".
    pub fn means(self) -> &'static str {
        match self {
            DiskSupport::Syncs => "answers to fsync (seccomp)",
            DiskSupport::Everything => "a file system of ours (FUSE)",
        }
    }
}

/// Which disk faults are possible here, and why no more are.
pub(crate) fn detect(own_mounts: bool) -> (Option<DiskSupport>, Option<Unsupported>) {
    let Some(mut no_fuse) = fuse_disk::why_unsupported(own_mounts) else {
        return (Some(DiskSupport::Everything), None);
    };
    let Some(no_seccomp) = seccomp_disk::why_unsupported() else {
        return (Some(DiskSupport::Syncs), Some(no_fuse));
    };
    no_fuse.why = format!("{}, and {no_seccomp}", no_fuse.why);
    (None, Some(no_fuse))
}

/// Why faults that need this much support are not possible. This is tried in child processes, so call it before the sandbox is
/// entered and before there are threads.
pub(crate) fn impossible(need: DiskSupport) -> Option<String> {
    let (support, why) = detect(namespaces::why_unsupported().is_none());
    why.filter(|_| support < Some(need)).map(|why| why.to_string())
}

/// Why a FUSE disk can't be strict here. Call it before there are threads, too.
pub(crate) fn why_not_strict() -> Option<String> {
    seccomp_disk::why_unsupported().map(|why| format!("a strict disk must see syncfs, and {why}"))
}

/// How faults of fsync are implemented here.
pub(crate) fn mechanism() -> Option<String> {
    let (support, _) = detect(namespaces::why_unsupported().is_none());
    support.map(|support| support.means().to_owned())
}

#[derive(Debug)]
pub(crate) enum Disk {
    Fuse(FuseDisk),
    Seccomp(SeccompDisk),
}

impl Disk {
    /// Over or at a directory, with the directory of unlinked files beside it, which is removed in the end.
    pub(crate) fn make(
        support: DiskSupport,
        over: &Path,
        unlinked: &Path,
        options: Options,
    ) -> io::Result<Disk> {
        match support {
            DiskSupport::Everything => FuseDisk::mount(over, unlinked, options).map(Disk::Fuse),
            DiskSupport::Syncs => SeccompDisk::new(over).map(Disk::Seccomp),
        }
    }

    /// What it can be made to do.
    pub(crate) fn support(&self) -> DiskSupport {
        match self {
            Disk::Fuse(_) => DiskSupport::Everything,
            Disk::Seccomp(_) => DiskSupport::Syncs,
        }
    }

    /// What only a file system can do.
    pub(crate) fn mounted(&self) -> Option<&FuseDisk> {
        match self {
            Disk::Fuse(mounted) => Some(mounted),
            Disk::Seccomp(_) => None,
        }
    }

    /// The path of the directory beneath, for us; a mount itself may hold us up.
    pub(crate) fn beneath(&self) -> PathBuf {
        match self {
            Disk::Fuse(mounted) => mounted.beneath(),
            Disk::Seccomp(answered) => answered.folder.clone(),
        }
    }

    pub(super) fn gate(&self) -> &PowerSwitch {
        match self {
            Disk::Fuse(mounted) => mounted.gate(),
            Disk::Seccomp(answered) => &answered.answers.gate,
        }
    }

    pub(super) fn io_faults(&self) -> &IoFaults {
        match self {
            Disk::Fuse(mounted) => mounted.io_faults(),
            Disk::Seccomp(answered) => &answered.answers.io_faults,
        }
    }

    /// Prepares a command to use the disk, if the backend needs that.
    pub(crate) fn watch(&self, command: &mut Command) -> io::Result<Option<SyncInterceptor>> {
        match self {
            Disk::Fuse(mounted) => mounted.watch(command),
            Disk::Seccomp(answered) => answered.watch(command).map(Some),
        }
    }

    /// Whether it has power, and no torn write is pending.
    pub(crate) fn has_power(&self) -> bool {
        self.mounted().is_none_or(FuseDisk::has_power)
    }

    /// Cancels a pending torn write. Returns whether there was one.
    fn disarm(&self) -> bool {
        self.mounted().is_some_and(FuseDisk::disarm)
    }

    /// Unblocks the calls of processes that have been killed.
    pub(crate) fn release(&self) {
        self.disarm();
        self.gate().release();
    }

    /// Gives it power, after undoing what is not durable and has not yet been undone.
    pub(crate) fn power_on(&self) {
        if let Some(mounted) = self.mounted() {
            mounted.node_starts();
        }
        self.io_faults().failpoints.node_starts();
        self.gate().power_on();
    }

    /// Begins an I/O fault, of these files only if there is a pattern.
    pub(crate) fn begin(&self, fault: u64, io_fault: IoFault, files: Option<FilePattern>) {
        self.io_faults().begin(fault, io_fault, files);
        if let Some(mounted) = self.mounted().filter(|_| io_fault.wants_fresh_reads()) {
            mounted.forget_pages();
        }
    }

    /// Ends an I/O fault, and returns how often it was met; `None` if there is none.
    pub(crate) fn end(&self, fault: u64) -> Option<Hits> {
        let hits = self.io_faults().end(fault);
        self.gate().wake_held();
        hits
    }

    /// Ends all its faults, including a torn write that is armed. Returns how many there were.
    pub(crate) fn end_all(&self) -> usize {
        let ended = self.faults().into_iter().filter_map(|fault| self.end(fault));
        ended.count() + usize::from(self.disarm())
    }

    pub(crate) fn arm_failpoint(&self, fault: u64, awaited: Awaited) {
        self.io_faults().failpoints.arm(fault, awaited, self.gate());
    }

    pub(crate) fn failpoint_progress(&self, fault: u64) -> Option<Progress> {
        self.io_faults().failpoints.progress(fault)
    }

    pub(crate) fn fail_held_call(&self, fault: u64, failure: Failure) -> Option<FileCall> {
        self.io_faults().failpoints.fail(fault, failure)
    }

    pub(crate) fn disarm_failpoint(&self, fault: u64) -> Seen {
        self.io_faults().failpoints.disarm(fault, self.gate())
    }

    pub(crate) fn hits(&self, fault: u64) -> Option<Hits> {
        self.io_faults().hits(fault)
    }

    /// The faults that trouble it.
    pub(crate) fn faults(&self) -> Vec<u64> {
        self.io_faults().faults()
    }
}
