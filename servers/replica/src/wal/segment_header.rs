//! The header with which each segment of the log begins.

use std::path::Path;

use anyhow::{bail, ensure};

/// The first bytes of a segment, and the version after them.
const MAGIC: &[u8; 7] = b"PARTLOG";
const VERSION: u8 = 1;

/// Magic, version, number, first sequence number, salt, checksum.
pub(super) const HEADER_BYTES: usize = 36;

#[derive(Clone, Copy, Debug)]
pub(super) struct Header {
    pub(super) number: u64,
    pub(super) first_sequence: u64,
    pub(super) salt: u64,
}

impl Header {
    pub(super) fn to_bytes(self) -> [u8; HEADER_BYTES] {
        let mut bytes = [0; HEADER_BYTES];
        bytes[..7].copy_from_slice(MAGIC);
        bytes[7] = VERSION;
        bytes[8..16].copy_from_slice(&self.number.to_le_bytes());
        bytes[16..24].copy_from_slice(&self.first_sequence.to_le_bytes());
        bytes[24..32].copy_from_slice(&self.salt.to_le_bytes());
        let checksum = crc32fast::hash(&bytes[..32]);
        bytes[32..].copy_from_slice(&checksum.to_le_bytes());
        bytes
    }

    /// Reads the header of this segment from `content`, its first bytes.
    pub(super) fn read(path: &Path, content: &[u8], number: u64) -> anyhow::Result<Header> {
        let path = path.display();
        let version = content.strip_prefix(MAGIC).and_then(<[u8]>::first);
        let is_other = version.is_some_and(|&version| version != VERSION);
        if content.starts_with(b"PARTITA\x01") || is_other {
            bail!(
                "{path}: the log has another version of the format than {VERSION}, which this program reads: start \
                 the node with the program that wrote it, or replace it by a new member with an empty directory"
            );
        }
        let field = |at: usize| {
            let bytes = content.get(at..at + 8).and_then(|bytes| bytes.try_into().ok());
            bytes.map_or(0, u64::from_le_bytes)
        };
        let header = Header {
            number,
            first_sequence: field(16),
            salt: field(24),
        };
        // A fuzzer does not guess a checksum, and is to get beyond it.
        let checked = if cfg!(fuzzing) { 32 } else { HEADER_BYTES };
        ensure!(
            content.len() >= HEADER_BYTES && content.starts_with(&header.to_bytes()[..checked]),
            "{path} is not a log segment: its first {HEADER_BYTES} bytes are not those of segment {number}. Restore \
             the file, or replace the node by a new member with an empty directory"
        );
        Ok(header)
    }
}
