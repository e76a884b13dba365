//! Records a local node's disk, and lets the node run on the crash states that are made from that.
//!
//! These are no requests, since a recording is far too large to be sent.

use std::path::{Path, PathBuf};
use std::sync::atomic::Ordering::Relaxed;
use std::{fs, io};

use nix::mount::{MntFlags, MsFlags, mount, umount2};

use super::LocalNode;
use crate::disk::{DATA, FuseDisk, Recording};

/// The folder for crash states, in the node's.
const CRASH_STATE: &str = "crash-state";
/// In place of a fault's number; no schedule gets this far.
const ANY_STATE: u64 = u64::MAX - 1;

/// A disk that can be recorded.
#[derive(Clone, Copy, Debug)]
pub struct RecordedDisk<'a> {
    node: &'a LocalNode,
    disk: &'a FuseDisk,
}

/// Where a node finds a crash state.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Place {
    /// In memory, beside its data directory.
    Beside,
    /// In memory, at the path of its data directory.
    InMemory,
    /// On the real disk, at that path. Not every store runs on tmpfs, which lacks `O_DIRECT` before Linux 6.6.
    OnDisk,
}

impl LocalNode {
    /// `None` without FUSE, and for a node in an image, which sees no later mounts.
    pub(crate) fn recorded_disk(&self) -> Option<RecordedDisk<'_>> {
        let disk = self.disk.get()?.mounted()?;
        self.root
            .get()
            .is_none()
            .then_some(RecordedDisk { node: self, disk })
    }
}

impl<'a> RecordedDisk<'a> {
    /// Begins a new recording. The node must not run.
    pub fn begin(self) {
        self.disk.begin_recording();
    }

    /// The present position in the recording; `None` if that was cut short.
    pub fn mark(self) -> Option<usize> {
        self.disk.mark()
    }

    /// Ends the recording.
    pub fn finish(self) -> Recording {
        self.disk.finish_recording()
    }

    /// Mounts a folder for crash states. Unless it is beside the data directory, the node must not run.
    ///
    /// # Errors
    /// When it can't be mounted.
    pub fn mount(self, place: Place) -> io::Result<StateFolder<'a>> {
        let (node, none) = (self.node, None::<&str>);
        let own = node.folder.join(CRASH_STATE);
        fs::create_dir_all(&own)?;
        let path = node
            .folder
            .join(if place == Place::Beside { CRASH_STATE } else { DATA });
        let log_length = fs::metadata(&node.process.log)?.len();
        let flags = MsFlags::MS_NOSUID | MsFlags::MS_NODEV;
        match place {
            Place::OnDisk => mount(Some(&own), &path, none, MsFlags::MS_BIND, none)?,
            _ => mount(Some("partita"), &path, Some("tmpfs"), flags, Some("size=1g"))?,
        }
        node.is_on_crash_states.store(true, Relaxed);
        node.expect_exit(ANY_STATE, Some("it ran on a crash state".into()));
        Ok(StateFolder {
            node,
            path,
            log_length,
            exits: node.exits(),
        })
    }
}

/// A folder for crash states. End the node before it is dropped. What the node has logged meanwhile, and its exits, are then
/// forgotten: a state that fails is tried again where the history sees it.
#[derive(Debug)]
pub struct StateFolder<'a> {
    node: &'a LocalNode,
    path: PathBuf,
    log_length: u64,
    exits: crate::node::process_spec::Exits,
}

impl StateFolder<'_> {
    /// Where it is mounted.
    pub fn path(&self) -> &Path {
        &self.path
    }
}

impl Drop for StateFolder<'_> {
    fn drop(&mut self) {
        let node = self.node;
        if let Err(error) = umount2(&self.path, MntFlags::MNT_DETACH) {
            tracing::warn!("unmount {}: {error}", self.path.display());
        }
        let _ = fs::remove_dir_all(node.folder.join(CRASH_STATE));
        let log = fs::OpenOptions::new().write(true).open(&node.process.log);
        let _ = log.and_then(|log| log.set_len(self.log_length));
        node.process.set_exits(std::mem::take(&mut self.exits));
        node.expect_exit(ANY_STATE, None);
        node.is_on_crash_states.store(false, Relaxed);
    }
}
