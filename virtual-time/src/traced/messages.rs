//! The buffers and addresses that reads and writes have in the caller's memory.

use std::net::{Ipv4Addr, SocketAddrV4};

use nix::errno::Errno;
use nix::libc;

use super::state::Call;

/// The most pieces of a read or a write, and messages of one call.
pub(super) const PIECES_MAX: u64 = 1 << 10;
/// The most bytes that Linux moves in one call.
pub(super) const LENGTH_MAX: u64 = 0x7fff_f000;
const ADDRESS_LENGTH: usize = size_of::<libc::sockaddr_in>();

/// The arguments of any kind of read or write. An address of 0 stands for none.
#[derive(Debug, Default)]
pub(super) struct Message {
    /// Each is an address and a length, as are the next two.
    pub(super) pieces: Vec<[u64; 2]>,
    /// The peer's address.
    pub(super) name: [u64; 2],
    pub(super) control: [u64; 2],
    /// Where a read puts the length of the name, and the `struct msghdr` that gets its other results.
    pub(super) name_length: u64,
    pub(super) header: u64,
    /// The flags, as for `send` and `recv`.
    pub(super) flags: i32,
    /// Whether the call works on sockets only.
    pub(super) needs_socket: bool,
}

impl Message {
    pub(super) fn plain(pieces: Vec<[u64; 2]>) -> Message {
        Message {
            pieces,
            ..Message::default()
        }
    }

    /// The message of `preadv2` or `pwritev2`.
    pub(super) fn with_file_flags(pieces: Vec<[u64; 2]>, flags: u64) -> Message {
        let flags = if flags as i32 & libc::RWF_NOWAIT == 0 {
            0
        } else {
            libc::MSG_DONTWAIT
        };
        Message {
            flags,
            ..Message::plain(pieces)
        }
    }

    /// The message of `sendto`, which has the length of the name, or of `recvfrom`, which has the address of that length.
    pub(super) fn with_name(piece: [u64; 2], flags: u64, name: [u64; 2]) -> Message {
        Message {
            name,
            name_length: name[1],
            flags: flags as i32,
            needs_socket: true,
            ..Message::plain(vec![piece])
        }
    }

    pub(super) fn has(&self, flags: i32) -> bool {
        self.flags & flags != 0
    }

    pub(super) fn length(&self) -> usize {
        self.pieces
            .iter()
            .map(|piece| piece[1].min(LENGTH_MAX))
            .sum::<u64>()
            .min(LENGTH_MAX) as usize
    }
}

/// The addresses and lengths of at most so many bytes, after the first `skipped`.
fn part(pieces: &[[u64; 2]], mut skipped: usize, mut most: usize) -> impl Iterator<Item = (u64, usize)> {
    pieces.iter().filter_map(move |&[address, length]| {
        let start = skipped.min(length as usize);
        let taken = most.min(length as usize - start);
        (skipped, most) = (skipped - start, most - taken);
        (taken > 0).then_some((address.wrapping_add(start as u64), taken))
    })
}

impl Call<'_, '_> {
    /// The addresses and lengths in a list of `struct iovec`.
    pub(super) fn pieces(&self, address: u64, count: u64) -> nix::Result<Vec<[u64; 2]>> {
        if count > PIECES_MAX {
            return Err(Errno::EINVAL);
        }
        let list = self.tracee.read(address, 16 * count as usize)?;
        let pieces = list.as_chunks().0.as_chunks().0.iter();
        Ok(pieces.map(|piece| piece.map(u64::from_ne_bytes)).collect())
    }

    /// Reads a `struct msghdr`.
    pub(super) fn message(&self, header: u64, flags: u64) -> nix::Result<Message> {
        let [name, name_length, pieces, count, control @ ..] =
            self.tracee.read_words::<6>(header)?.map(i64::cast_unsigned);
        Ok(Message {
            pieces: self.pieces(pieces, count)?,
            name: [if name_length as u32 == 0 { 0 } else { name }, name_length],
            control,
            name_length: header + 8,
            header,
            flags: flags as i32,
            needs_socket: true,
        })
    }

    pub(super) fn gather(&self, pieces: &[[u64; 2]], skipped: usize, most: usize) -> nix::Result<Vec<u8>> {
        let mut parts =
            part(pieces, skipped, most).map(|(address, length)| self.tracee.read(address, length));
        let mut bytes = parts.next().transpose()?.unwrap_or_default();
        parts.try_for_each(|part| part.map(|part| bytes.extend(part)))?;
        Ok(bytes)
    }

    pub(super) fn scatter(&self, pieces: &[[u64; 2]], skipped: usize, mut bytes: &[u8]) -> nix::Result<()> {
        part(pieces, skipped, bytes.len()).try_for_each(|(address, length)| {
            self.tracee
                .write(address, bytes.split_off(..length).unwrap_or_default())
        })
    }

    /// `None` for the family `AF_UNSPEC`.
    pub(super) fn read_address(&self, [address, length]: [u64; 2]) -> nix::Result<Option<SocketAddrV4>> {
        let bytes = self
            .tracee
            .read(address, ADDRESS_LENGTH.min(length as u32 as usize))?;
        match i32::from(u16::from_ne_bytes(*bytes.first_chunk().ok_or(Errno::EINVAL)?)) {
            libc::AF_UNSPEC => Ok(None),
            _ if bytes.len() < ADDRESS_LENGTH => Err(Errno::EINVAL),
            libc::AF_INET => Ok(Some(SocketAddrV4::new(
                Ipv4Addr::from(bytes.as_chunks::<4>().0[1]),
                u16::from_be_bytes(bytes.as_chunks().0[1]),
            ))),
            _ => Err(Errno::EAFNOSUPPORT),
        }
    }

    /// Writes as much of an address as its buffer takes, whose size is at `length`, and puts its whole size there.
    pub(super) fn write_address(&self, buffer: u64, length: u64, address: SocketAddrV4) -> nix::Result<()> {
        let family = (libc::AF_INET as u16).to_ne_bytes();
        let mut bytes = [&family[..], &address.port().to_be_bytes(), &address.ip().octets()].concat();
        bytes.resize(ADDRESS_LENGTH.min(self.tracee.read_u32(length)? as usize), 0);
        self.tracee.write(buffer, &bytes)?;
        self.tracee.write(length, &(ADDRESS_LENGTH as u32).to_ne_bytes())
    }

    /// Writes what a read returns beside its bytes.
    pub(super) fn write_envelope(
        &self,
        message: &Message,
        from: Option<SocketAddrV4>,
        control: &[u8],
        mut flags: i32,
    ) -> nix::Result<()> {
        match (message.name[0], from) {
            (0, _) => {}
            (name, Some(from)) => self.write_address(name, message.name_length, from)?,
            (_, None) => self.tracee.write(message.name_length, &[0; 4])?,
        }
        if message.header == 0 {
            return Ok(());
        }
        let length = if control.len() as u64 <= message.control[1] {
            control.len()
        } else {
            0
        };
        flags |= if length < control.len() {
            libc::MSG_CTRUNC
        } else {
            0
        };
        self.scatter(&[message.control], 0, &control[..length])?;
        // The header ends with the length of the control data, and the flags.
        self.tracee
            .write_words(message.header + 40, &[length as i64, flags.into()])
    }
}
