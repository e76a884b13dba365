//! Requests to a local node's disk and data files.

use std::io;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::{Duration, Instant};

use super::{ExpectedExit, Held, LocalNode, Worker, kill, poll};
use crate::disk::{
    self, Awaited, Damage, DamageKind, Disk, DiskSupport, Extent, Failure, FileCall, FilePattern, FuseDisk,
    Hits, IoFault, Loss, Progress, Seen,
};
use crate::fault_evidence::FaultEvidence;
use crate::node::OsError;

/// Where its disk keeps deleted files until their deletion is durable, in its folder.
const UNLINKED: &str = "unlinked";

/// Writing a small snapshot may take only a millisecond.
const NEW_FILE_INTERVAL: Duration = Duration::from_micros(50);

impl LocalNode {
    fn fuse_disk(&self) -> Option<&FuseDisk> {
        self.disk.get()?.mounted()
    }

    pub(super) fn data(&self) -> PathBuf {
        let plain = || self.folder.join(disk::DATA);
        self.disk.get().map_or_else(plain, |disk| disk.beneath())
    }

    pub(in crate::node) fn possible_disk(&self, has_own_mounts: bool) -> Option<DiskSupport> {
        disk::detect(has_own_mounts).0
    }

    pub(in crate::node) fn mount_disk(
        &self,
        support: DiskSupport,
        options: disk::Options,
    ) -> Result<(), OsError> {
        let [data, unlinked] = [disk::DATA, UNLINKED].map(|name| self.folder.join(name));
        let disk = Arc::new(Disk::make(support, &data, &unlinked, options)?);
        let is_mounted = |_| OsError::Errno(nix::libc::EEXIST);
        let _ = self.process.disk.set(Arc::downgrade(&disk));
        self.disk.set(disk).map_err(is_mounted)
    }

    pub(in crate::node) fn make_disk_strict(&self, atomic_bytes: u64) {
        if let Some(disk) = self.fuse_disk() {
            disk.make_strict(atomic_bytes);
        }
    }

    pub(in crate::node) fn disk_support(&self) -> Option<DiskSupport> {
        self.disk.get().map(|disk| disk.support())
    }

    pub(in crate::node) fn data_path(&self) -> Option<PathBuf> {
        Some(self.data())
    }

    pub(in crate::node) fn settle_disk(&self) {
        if let Some(disk) = self.fuse_disk() {
            disk.settle();
        }
    }

    pub(in crate::node) fn refused_calls(&self) -> Vec<String> {
        let calls = self.fuse_disk().into_iter().flat_map(FuseDisk::refused);
        calls.map(|refusal| refusal.call.to_owned()).collect()
    }

    pub(in crate::node) fn expect_deliberate_exit(&self, fault: u64, reason: String) {
        self.process
            .expect_deliberate_exit(fault, Some(ExpectedExit::Lasting(reason)));
    }

    pub(in crate::node) fn begin_io_fault(
        &self,
        fault: u64,
        io_fault: IoFault,
        files: Option<FilePattern>,
        exit_reason: Option<String>,
    ) {
        let Some(disk) = self.disk.get() else { return };
        let expected = exit_reason.map(|reason| ExpectedExit::IoFault(Arc::clone(disk), reason));
        self.process.expect_deliberate_exit(fault, expected);
        disk.begin(fault, io_fault, files);
    }

    pub(in crate::node) fn wait_for_io_fault(&self, fault: u64, timeout: Duration) -> Hits {
        let hits = || {
            self.disk
                .get()
                .and_then(|disk| disk.hits(fault))
                .unwrap_or_default()
        };
        poll(timeout, || hits().calls > 0);
        hits()
    }

    pub(in crate::node) fn end_io_fault(&self, fault: u64, exit_reason: Option<String>) -> Hits {
        let hits = self
            .disk
            .get()
            .and_then(|disk| disk.end(fault))
            .unwrap_or_default();
        // A process that got an error may take a while to exit because of it.
        let expected = exit_reason
            .filter(|_| hits.calls > 0)
            .map(ExpectedExit::ThisProcess);
        self.process.expect_deliberate_exit(fault, expected);
        self.process.expire_expected_exit(fault);
        hits
    }

    pub(in crate::node) fn arm_failpoint(&self, fault: u64, awaited: Awaited) {
        if let Some(disk) = self.disk.get() {
            disk.arm_failpoint(fault, awaited);
        }
    }

    pub(in crate::node) fn failpoint_progress(&self, fault: u64) -> Progress {
        let progress = self.disk.get().and_then(|disk| disk.failpoint_progress(fault));
        progress.unwrap_or_default()
    }

    pub(in crate::node) fn fail_held_call(&self, fault: u64, failure: Failure) -> Option<FileCall> {
        let call = self.disk.get()?.fail_held_call(fault, failure)?;
        self.has_failed_call.store(true, Relaxed);
        Some(call)
    }

    pub(in crate::node) fn disarm_failpoint(&self, fault: u64) -> Seen {
        let seen = self.disk.get().map(|disk| disk.disarm_failpoint(fault));
        seen.unwrap_or_default()
    }

    pub(in crate::node) fn arm_torn_write(&self) {
        if let Some(disk) = self.fuse_disk() {
            disk.arm();
        }
    }

    pub(in crate::node) fn wait_for_torn_write(&self, timeout: Duration) -> bool {
        poll(timeout, || !self.fuse_disk().is_some_and(FuseDisk::is_armed))
    }

    pub(in crate::node) fn cut_power(&self) {
        if let Some(disk) = self.fuse_disk() {
            disk.cut();
        }
    }

    pub(in crate::node) fn roll_back(&self, extent: Extent) -> Option<Loss> {
        self.fuse_disk()?.roll_back(extent)
    }

    pub(in crate::node) fn remember_files(&self, files: Option<FilePattern>) -> Result<(), OsError> {
        Ok(self.damage_turns.lock().remember(&self.data(), files.as_ref())?)
    }

    pub(in crate::node) fn corrupt_file(
        &self,
        fault: u64,
        kind: DamageKind,
        files: Option<FilePattern>,
        seed: u64,
    ) -> (Option<Damage>, FaultEvidence) {
        let (name, data) = (&self.name, self.data());
        let corrupt = || -> io::Result<_> {
            let Some(damage) = self
                .damage_turns
                .lock()
                .damage(&data, kind, files.as_ref(), seed)?
            else {
                let files = FilePattern::suffix(files.as_ref());
                return Ok((
                    None,
                    FaultEvidence::uncertain(format!(
                        "{name} has no non-empty file{files} that can have such damage"
                    )),
                ));
            };
            let evidence = FaultEvidence::new(damage.is_there(&data)?, format!("{name}: {damage}"));
            self.expect_deliberate_exit(fault, damage.exit_reason());
            Ok((Some(damage), evidence))
        };
        corrupt().unwrap_or_else(|error| (None, FaultEvidence::uncertain(format!("{name}: {error}"))))
    }

    pub(in crate::node) fn restore_file(&self, damage: Damage) -> (bool, FaultEvidence) {
        let (name, file) = (&self.name, damage.file.display());
        let (is_undone, mut evidence) = match damage.restore(&self.data()) {
            Ok(true) => (
                true,
                FaultEvidence::new(true, format!("{name}: {file} is restored")),
            ),
            Ok(false) => {
                let note = format!("{name} has overwritten the damage in {file}, or removed the file");
                (damage.is_undone_by_writing(), FaultEvidence::new(true, note))
            }
            Err(error) => (false, FaultEvidence::uncertain(format!("{name}: {error}"))),
        };
        if !is_undone {
            evidence.note(format!("{name} may still exit because of what it has lost"));
        }
        (is_undone, evidence)
    }

    pub(in crate::node) fn kill_on_new_file(&self, fault: u64, timeout: Duration) -> Result<(), String> {
        let (process, disk, data) = (Arc::clone(&self.process), self.disk.get().cloned(), self.data());
        let (before, deadline) = (disk::files(&data), Instant::now() + timeout);
        // The thread that sees the file also kills: any delay between the two lets the node finish the file.
        let worker = Worker::spawn("new file", move |stop| {
            let mut new = None;
            while let Ok(before) = &before
                && !stop.load(Relaxed)
                && Instant::now() < deadline
            {
                // Listing fails if a folder vanishes meanwhile; the next round tries again.
                let now = disk::files(&data).unwrap_or_default();
                new = now.into_iter().find(|file| before.binary_search(file).is_err());
                if new.is_some() {
                    break;
                }
                std::thread::sleep(NEW_FILE_INTERVAL);
            }
            (new, kill(&process, disk.as_ref()))
        })?;
        self.held.lock().insert(fault, Held::KillOnNewFile(worker));
        Ok(())
    }

    pub(in crate::node) fn finish_kill_on_new_file(&self, fault: u64) -> (Option<PathBuf>, Option<i32>) {
        match self.take_held(fault) {
            Some(Held::KillOnNewFile(mut worker)) => worker.finish().unwrap_or_default(),
            _ => (None, None),
        }
    }
}
