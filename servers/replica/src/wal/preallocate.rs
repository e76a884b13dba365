//! Preallocation: a background thread writes zeros ahead of the end of a segment.

use std::fs::{File, OpenOptions};
use std::io;
use std::ops::RangeInclusive;
use std::os::unix::fs::FileExt as _;
use std::path::Path;
use std::sync::mpsc::{Receiver, sync_channel};

/// How many zeros are written at a time: as many bytes as the segment has, within these limits. Where snapshots come often,
/// segments stay short, and many zeros would be most of what a node writes.
const STRIDE_BYTES: RangeInclusive<u64> = 256 << 10..=4 << 20;
/// More zeros are written when less than this fraction of a stride is left.
const LEFT_ONE_IN: u64 = 4;

/// How far the zeros reach.
#[derive(Debug)]
pub(super) struct Preallocator {
    /// Opened anew, not duplicated. An fsync from here may be the one that fails to write a frame, and Linux reports that once to
    /// each open file. If the two shared one, the log's own fsync would then succeed.
    file: File,
    zeroed: u64,
    reserved: u64,
    /// Up to where zeros are being written.
    under_way: Option<(u64, Receiver<io::Result<()>>)>,
}

impl Preallocator {
    /// A segment that is zero, where there is nothing else, up to `zeroed`, and has its blocks up to
    /// `reserved`.
    pub(super) fn new(path: &Path, zeroed: u64, reserved: u64) -> io::Result<Preallocator> {
        Ok(Preallocator {
            file: OpenOptions::new().write(true).open(path)?,
            zeroed,
            reserved,
            under_way: None,
        })
    }

    /// Waits, if zeros are still being written before this offset: they must not come after what is written
    /// there.
    pub(super) fn make_room(&mut self, end: u64) -> io::Result<()> {
        if end <= self.zeroed {
            return Ok(());
        }
        if let Some((zeroed, written)) = self.under_way.take() {
            written.recv().map_err(io::Error::other)??;
            self.zeroed = zeroed;
        }
        self.zeroed = self.zeroed.max(end.min(self.reserved));
        Ok(())
    }

    /// Begins to write more zeros if few are left.
    pub(super) fn go_on(&mut self, end: u64) -> io::Result<()> {
        let stride = end.clamp(*STRIDE_BYTES.start(), *STRIDE_BYTES.end());
        let are_enough = end + stride / LEFT_ONE_IN < self.zeroed;
        if self.under_way.is_some() || self.zeroed >= self.reserved || are_enough {
            return Ok(());
        }
        let from = self.zeroed.max(end);
        let to = self.reserved.min(from + stride);
        let file = self.file.try_clone()?;
        let (report, written) = sync_channel(1);
        std::thread::Builder::new()
            .name("wal-ahead".into())
            .spawn(move || {
                let zeros = vec![0; (to - from) as usize];
                let result = file.write_all_at(&zeros, from).and_then(|()| file.sync_data());
                let _ = report.send(result);
            })?;
        self.under_way = Some((to, written));
        Ok(())
    }
}

impl Drop for Preallocator {
    /// Zeros that came after the log was closed could erase what its next owner has written.
    fn drop(&mut self) {
        // They were written only for speed, so it does not matter whether that failed.
        let _ = self.make_room(u64::MAX);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_zeros_are_written_after_the_preallocator_is_gone() {
        let segment = tempfile::NamedTempFile::new().expect("a file");
        let reserved = *STRIDE_BYTES.start();
        let mut ahead = Preallocator::new(segment.path(), 0, reserved).expect("a preallocator");
        ahead.go_on(0).expect("a thread");
        drop(ahead);
        assert_eq!(segment.as_file().metadata().expect("its size").len(), reserved);
    }
}
