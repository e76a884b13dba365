//! Requests that an operator makes of a local node's data directory. They go through its disk, as the node does.

use std::path::Path;
use std::sync::mpsc;
use std::time::Duration;
use std::{fs, io};

use super::LocalNode;
use crate::disk::DATA;
use crate::node::OsError;

impl LocalNode {
    pub(in crate::node) fn fetch_files(&self) -> Result<(), OsError> {
        Ok(())
    }

    pub(in crate::node) fn free_bytes(&self) -> Option<u64> {
        let disk = nix::sys::statvfs::statvfs(&self.folder).ok()?;
        Some(disk.blocks_available() * disk.fragment_size())
    }

    pub(in crate::node) fn delete_data(&self) -> Result<usize, OsError> {
        Ok(empty(&self.folder.join(DATA))?)
    }

    pub(in crate::node) fn sync_data(&self, timeout: Duration) -> Result<(), OsError> {
        let (data, (done, synced)) = (self.folder.join(DATA), mpsc::channel());
        // In its own thread, because a fault may delay it. It does no harm if it ends later.
        std::thread::spawn(move || done.send(fs::File::open(data).and_then(|data| data.sync_all())));
        Ok(synced
            .recv_timeout(timeout)
            .unwrap_or_else(|_| Err(io::ErrorKind::TimedOut.into()))?)
    }
}

/// Leaves an empty directory. Returns how many files were in it.
fn empty(data: &Path) -> io::Result<usize> {
    let files = files(data).unwrap_or(0);
    match fs::remove_dir_all(data) {
        // The content is deleted first. The directory itself can't be while one of our disks is mounted there.
        Err(error) if error.kind() == io::ErrorKind::ResourceBusy => Ok(files),
        Err(error) if error.kind() != io::ErrorKind::NotFound => Err(error),
        _ => fs::create_dir_all(data).map(|()| files),
    }
}

fn files(directory: &Path) -> io::Result<usize> {
    let count = |entry: io::Result<fs::DirEntry>| {
        let entry = entry?;
        if entry.file_type()?.is_dir() {
            files(&entry.path())
        } else {
            Ok(1)
        }
    };
    fs::read_dir(directory)?.map(count).sum()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_wiped_directory_is_there_and_empty() {
        let folder = tempfile::tempdir().unwrap();
        let data = folder.path().join("data");
        assert_eq!(empty(&data).unwrap(), 0);
        fs::create_dir(data.join("wal")).unwrap();
        fs::write(data.join("wal/segment"), "promises").unwrap();
        assert_eq!(empty(&data).unwrap(), 1);
        assert_eq!(fs::read_dir(&data).unwrap().count(), 0);
    }
}
