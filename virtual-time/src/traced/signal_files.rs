//! `signalfd`, on which PostgreSQL waits. We could not tell when the kernel's is ready: our copy of it would show our own signals.
//!
//! So the program gets a socket, which we make readable while one of its signals is pending, and a read of that becomes
//! `rt_sigtimedwait`.

use std::io;
use std::os::fd::OwnedFd;

use nix::errno::Errno;
use nix::libc;
use partita_kernel::procfs;
use partita_kernel::ptrace::Registers;
use rustix::net::{self, AddressFamily, RecvFlags, SendFlags, SocketAddrUnix, SocketFlags, SocketType};

use super::state::{Call, SignalFile, Traced};
use super::waits::{After, Answer};

/// The size of `siginfo_t`, and of `signalfd_siginfo`.
const RECORD: u64 = 128;

/// Connects a program's Unix socket to us, and returns our end. Call it in the network namespace of that socket.
fn other_end(file: &OwnedFd) -> io::Result<OwnedFd> {
    let listener = net::socket_with(
        AddressFamily::UNIX,
        SocketType::STREAM,
        SocketFlags::CLOEXEC,
        None,
    )?;
    // The kernel picks an abstract name, which vanishes with the listener.
    net::bind(&listener, &SocketAddrUnix::new_unnamed())?;
    net::listen(&listener, 1)?;
    net::connect(file, &net::getsockname(&listener)?)?;
    Ok(net::accept_with(
        &listener,
        SocketFlags::CLOEXEC | SocketFlags::NONBLOCK,
    )?)
}

impl Traced {
    pub(super) fn update_signal_files(&mut self) {
        for file in self.signal_files.values_mut() {
            if std::mem::take(&mut file.may_have_changed)
                && !file.is_readable
                && procfs::signals(file.process).is_some_and(|signals| signals.pending & file.mask != 0)
            {
                file.is_readable = net::send(&file.end, &[0], SendFlags::NOSIGNAL).is_ok();
            }
        }
    }
}

impl Call<'_, '_> {
    pub(super) fn signal_file(&mut self, descriptor: u64, mask: u64, flags: i32) -> nix::Result<Answer> {
        if self.world.server.is_none() {
            return Ok(Answer::Unknown("signalfd"));
        }
        let mask = self.tracee.read_words::<1>(mask)?[0].cast_unsigned();
        if descriptor as i32 == -1 {
            return Ok(self.make_socket(libc::AF_UNIX, flags, After::SignalFile(mask)));
        }
        let inode = self.file_and_status(descriptor)?.1.st_ino;
        let Some(file) = self.node.signal_files.get_mut(&inode) else {
            return Ok(Answer::Pass);
        };
        (file.mask, file.may_have_changed) = (mask, true);
        Ok(Answer::Return(i64::from(descriptor as i32)))
    }

    pub(super) fn has_made_signal_file(&mut self, descriptor: u64, mask: u64) -> nix::Result<()> {
        let (file, status) = self.file_and_status(descriptor)?;
        let server = self.world.server.as_ref().ok_or(Errno::ENOSYS)?;
        let end = server.network.within(server.host, || other_end(&file));
        let file = SignalFile {
            process: self.process,
            mask,
            end: end.map_err(|_| Errno::ENFILE)?,
            is_readable: false,
            may_have_changed: true,
        };
        self.node.signal_files.insert(status.st_ino, file);
        Ok(())
    }

    /// Takes one signal, if this is a readable stand-in for a signalfd.
    pub(super) fn read_signal(
        &mut self,
        file: &OwnedFd,
        inode: u64,
        pieces: &[[u64; 2]],
    ) -> nix::Result<Option<Answer>> {
        let registers = self.registers();
        let signals = self.node.signal_files.get_mut(&inode).filter(|it| it.is_readable);
        let (Some(signals), &[[buffer, (RECORD..)], ..]) = (signals, pieces) else {
            return Ok(None);
        };
        let _ = net::recv(file, &mut [0], RecvFlags::DONTWAIT);
        (signals.is_readable, signals.may_have_changed) = (false, true);
        // The set, and a timeout of 0.
        let arguments = [signals.mask.cast_signed(), 0, 0];
        let arguments = self.push(&arguments)?;
        let registers = Registers {
            orig_rax: libc::SYS_rt_sigtimedwait as u64,
            rdi: arguments,
            rsi: buffer,
            rdx: arguments + 8,
            r10: 8,
            ..registers
        };
        Ok(Some(Answer::Then(Some(registers), After::Signal(buffer))))
    }

    /// Turns the `siginfo_t` at this address into a `signalfd_siginfo`, and returns its length.
    pub(super) fn has_read_signal(&mut self, buffer: u64) -> nix::Result<i64> {
        let info = self.tracee.read(buffer, RECORD as usize)?;
        let mut record = [0; RECORD as usize];
        // The number, error and code; the sender's pid and uid; and the status of a child.
        for (from, to, length) in [(0, 0, 12), (16, 12, 8), (24, 40, 4)] {
            record[to..to + length].copy_from_slice(&info[from..from + length]);
        }
        self.tracee.write(buffer, &record)?;
        Ok(RECORD as i64)
    }
}
