//! Gives a folder of a run a second path, which is short enough for the address of a Unix socket: that has at most 107 bytes.

use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};

use nix::mount::{MsFlags, mount};

use super::Sandbox;

/// A mount on an empty folder hides nothing. The kernel keeps the last of these empty, for a server of NFS.
const MOUNT_POINTS: [&str; 3] = ["/mnt", "/media", "/proc/fs/nfsd"];
const NAME: &str = "partita-shared";

/// A short path to a folder, for the processes of a sandbox. Nothing of it is on a disk, so nothing is left when they are killed.
#[derive(Debug)]
pub struct ShortPath {
    /// The path.
    pub path: PathBuf,
    /// The descriptor through which the path leads, if it is no mount.
    _parent: Option<File>,
}

impl Sandbox {
    /// Creates the folder `name` in `parent`, and gives it a short path.
    pub fn short_path(&self, parent: &Path, name: &str) -> io::Result<ShortPath> {
        let folder = parent.join(name);
        fs::create_dir_all(&folder)?;
        let points = MOUNT_POINTS.iter().map(Path::new);
        let mut points = points.filter(|point| self.has_own_mounts() && is_free(point));
        if let Some(path) = points.find_map(|point| mount_below(point, &folder).ok()) {
            return Ok(ShortPath { path, _parent: None });
        }
        // A mount is better, since a program may resolve this link, and one in another user namespace can't follow it.
        let parent = File::open(parent)?;
        let descriptor = std::os::fd::AsRawFd::as_raw_fd(&parent);
        Ok(ShortPath {
            path: format!("/proc/{}/fd/{descriptor}/{name}", std::process::id()).into(),
            _parent: Some(parent),
        })
    }
}

/// A run that another has started, such as a control, inherits the folder of that one, and may hide it.
fn is_free(point: &Path) -> bool {
    fs::read_dir(point).is_ok_and(|mut all| all.all(|it| it.is_ok_and(|it| it.file_name() == NAME)))
}

fn mount_below(point: &Path, folder: &Path) -> io::Result<PathBuf> {
    let (path, none) = (point.join(NAME), None::<&str>);
    let flags = MsFlags::MS_NOSUID | MsFlags::MS_NODEV;
    mount(Some("tmpfs"), point, Some("tmpfs"), flags, Some("mode=755"))?;
    fs::create_dir(&path)?;
    mount(Some(folder), &path, none, MsFlags::MS_BIND, none)?;
    Ok(path)
}
