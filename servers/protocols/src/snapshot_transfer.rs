//! Sends a snapshot to a peer in chunks, because it may be larger than a message and must not stall the cluster.
//!
//! The receiver asks for the bytes from an offset, and the sender answers with one chunk. A lost, duplicated or
//! reordered message only costs a repetition, and neither side gets ahead of the other.

use std::sync::Arc;

use crate::codec::formats::Bytes;
use crate::coded;
use crate::described::{Described, fields};

/// The most bytes in one chunk.
pub const CHUNK_BYTES_MAX: usize = 256 * 1024;

/// Part of a snapshot.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Chunk {
    /// The snapshot's last index, which identifies it.
    pub index: u64,
    /// The offset of the bytes in the snapshot.
    pub offset: u64,
    /// The size of the snapshot in bytes.
    pub total: u64,
    /// The bytes.
    pub bytes: Vec<u8>,
}

impl Chunk {
    pub(crate) fn described(&self) -> Described {
        let Chunk {
            index,
            offset,
            total,
            bytes,
        } = self;
        fields!(Replication, index, offset, bytes = bytes.len(), total)
    }
}

coded!(Chunk { index, offset, total, bytes as Bytes<CHUNK_BYTES_MAX> });

/// The chunk at an offset; empty beyond the end.
pub fn chunk(snapshot: &[u8], index: u64, offset: u64) -> Chunk {
    let start = usize::try_from(offset).unwrap_or(usize::MAX).min(snapshot.len());
    let end = snapshot.len().min(start + CHUNK_BYTES_MAX);
    Chunk {
        index,
        offset: start as u64,
        total: snapshot.len() as u64,
        bytes: snapshot[start..end].to_vec(),
    }
}

/// A snapshot that is being received.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Arriving {
    index: u64,
    total: u64,
    bytes: Vec<u8>,
}

/// The result of receiving a chunk.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Arrived {
    /// Incomplete: ask for the snapshot with this last index, from this offset.
    Wanted {
        /// The last index of the snapshot.
        index: u64,
        /// The first byte that is missing.
        offset: u64,
    },
    /// The snapshot is complete.
    Whole(Arc<[u8]>),
}

impl Arriving {
    /// Receives a chunk. A chunk of a newer snapshot starts over. Chunks of older snapshots and chunks out of order are
    /// ignored.
    pub fn take(&mut self, chunk: Chunk) -> Arrived {
        let newer = chunk.index > self.index;
        let another = chunk.index == self.index && chunk.total != self.total;
        if newer || another {
            *self = Arriving {
                index: chunk.index,
                total: chunk.total,
                bytes: Vec::new(),
            };
        }
        if chunk.index == self.index
            && chunk.offset == self.bytes.len() as u64
            && self.bytes.len() as u64 + chunk.bytes.len() as u64 <= self.total
        {
            self.bytes.extend_from_slice(&chunk.bytes);
        }
        if self.bytes.len() as u64 == self.total && chunk.index == self.index {
            return Arrived::Whole(std::mem::take(self).bytes.into());
        }
        Arrived::Wanted {
            index: self.index,
            offset: self.bytes.len() as u64,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_snapshot_arrives_whole_whatever_is_lost_doubled_or_reordered() {
        let snapshot: Vec<u8> = (0..CHUNK_BYTES_MAX * 2 + 7).map(|byte| byte as u8).collect();
        let mut arriving = Arriving::default();
        let mut offset = 0;
        let mut rounds = 0;
        loop {
            rounds += 1;
            let next = chunk(&snapshot, 9, offset);
            // A chunk that is ahead is ignored, and a duplicate changes nothing.
            let ahead = chunk(&snapshot, 9, offset + CHUNK_BYTES_MAX as u64);
            if offset > 0 {
                assert_eq!(arriving.take(ahead), Arrived::Wanted { index: 9, offset });
                assert_eq!(
                    arriving.take(chunk(&snapshot, 9, 0)),
                    Arrived::Wanted { index: 9, offset }
                );
            }
            match arriving.take(next) {
                Arrived::Wanted {
                    index,
                    offset: wanted,
                } => {
                    assert_eq!(index, 9);
                    offset = wanted;
                }
                Arrived::Whole(bytes) => {
                    assert_eq!((&bytes[..], rounds), (&snapshot[..], 3));
                    break;
                }
            }
        }
    }

    #[test]
    fn a_newer_snapshot_restarts_the_transfer() {
        let mut arriving = Arriving::default();
        let large = vec![1; CHUNK_BYTES_MAX + 1];
        assert_eq!(
            arriving.take(chunk(&large, 5, 0)),
            Arrived::Wanted {
                index: 5,
                offset: CHUNK_BYTES_MAX as u64
            }
        );
        let newer = arriving.take(chunk(&[7, 8], 6, 0));
        assert_eq!(newer, Arrived::Whole([7, 8].into()));
    }
}
