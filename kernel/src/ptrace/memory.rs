//! The memory of a tracee.

use std::fs::File;
use std::io::{self, IoSlice, IoSliceMut};

use nix::errno::Errno;
use nix::sys::uio::{RemoteIoVec, process_vm_readv, process_vm_writev};

use super::Tracee;

/// These methods fail with `EFAULT` wherever a system call of the thread itself would.
impl Tracee {
    /// The bytes at an address.
    pub fn read(self, address: u64, length: usize) -> nix::Result<Vec<u8>> {
        let mut bytes = vec![0; length];
        let remote = [remote(address, length)];
        let read = process_vm_readv(self.pid(), &mut [IoSliceMut::new(&mut bytes)], &remote)?;
        (read == length).then_some(bytes).ok_or(Errno::EFAULT)
    }

    /// The 64-bit words at an address.
    pub fn read_words<const N: usize>(self, address: u64) -> nix::Result<[i64; N]> {
        let bytes = self.read(address, 8 * N)?;
        Ok(std::array::from_fn(|at| {
            i64::from_ne_bytes(bytes.as_chunks().0[at])
        }))
    }

    /// The 32 bits at an address.
    pub fn read_u32(self, address: u64) -> nix::Result<u32> {
        Ok(u32::from_ne_bytes(self.read(address, 4)?.as_chunks().0[0]))
    }

    /// Writes bytes to an address.
    pub fn write(self, address: u64, bytes: &[u8]) -> nix::Result<()> {
        let remote = [remote(address, bytes.len())];
        let written = process_vm_writev(self.pid(), &[IoSlice::new(bytes)], &remote)?;
        (written == bytes.len()).then_some(()).ok_or(Errno::EFAULT)
    }

    /// Writes 64-bit words. It writes nothing to the address 0, with which a program says that it does not want a result.
    pub fn write_words(self, address: u64, words: &[i64]) -> nix::Result<()> {
        let bytes = Vec::from_iter(words.iter().flat_map(|word| word.to_ne_bytes()));
        match address {
            0 => Ok(()),
            _ => self.write(address, &bytes),
        }
    }
}

impl Tracee {
    /// Its memory as a file, whose offsets are addresses. Unlike [`write`](Self::write), this can also change code. Some kernels
    /// allow that only to the tracer (`PROC_MEM_FORCE_PTRACE`).
    pub fn memory(self) -> io::Result<File> {
        let path = format!("/proc/{}/mem", self.0);
        File::options().read(true).write(true).open(path)
    }
}

fn remote(address: u64, len: usize) -> RemoteIoVec {
    let base = address as usize;
    RemoteIoVec { base, len }
}
