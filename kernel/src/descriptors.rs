//! Gets a descriptor from another process: sent over a socket (unix(7)), or copied (pidfd_getfd(2)). Opens files apart from
//! this process's descriptors.

use std::io::{self, IoSlice, IoSliceMut};
use std::mem::MaybeUninit;
use std::os::fd::{AsRawFd as _, BorrowedFd, OwnedFd, RawFd};
use std::os::unix::net::UnixDatagram;
use std::path::PathBuf;
use std::sync::mpsc;

use nix::fcntl::OFlag;
use nix::libc;
use nix::sys::stat::Mode;
use rustix::net::{
    RecvAncillaryBuffer, RecvAncillaryMessage, RecvFlags, SendAncillaryBuffer, SendAncillaryMessage,
    SendFlags, recvmsg, sendmsg,
};
use rustix::process::{Pid, PidfdFlags, PidfdGetfdFlags, getpid, pidfd_getfd, pidfd_open};

/// The room that one descriptor needs beside a message.
const ROOM: usize = rustix::cmsg_space!(ScmRights(1));

/// Opens and closes these files on a thread that holds none of our descriptors, and closes the channel then. If we were killed, a
/// thread that waits for a file system of ours while it holds that one's device would never end. Before Linux 5.9 it does hold them.
pub fn open_apart(paths: Vec<PathBuf>) -> io::Result<mpsc::Receiver<()>> {
    let (done, is_done) = mpsc::channel();
    let open = move || {
        #[expect(
            unsafe_code,
            reason = "it empties only this thread's table, and this thread uses no descriptor of another"
        )]
        let _ = unsafe { libc::syscall(libc::SYS_close_range, 0, u32::MAX, libc::CLOSE_RANGE_UNSHARE) };
        for path in paths {
            let _ = nix::fcntl::open(
                &path,
                OFlag::O_NONBLOCK | OFlag::O_NOFOLLOW | OFlag::O_CLOEXEC,
                Mode::empty(),
            );
        }
        drop(done);
    };
    std::thread::Builder::new()
        .name("open".into())
        .spawn(open)
        .map(|_| is_done)
}

/// Sends a descriptor. It allocates nothing, so a child may call it between fork and exec.
pub(crate) fn send(socket: &UnixDatagram, descriptor: BorrowedFd<'_>) -> io::Result<()> {
    let (mut room, descriptors) = ([MaybeUninit::uninit(); ROOM], [descriptor]);
    let mut control = SendAncillaryBuffer::new(&mut room);
    if !control.push(SendAncillaryMessage::ScmRights(&descriptors)) {
        return Err(rustix::io::Errno::NOBUFS.into());
    }
    sendmsg(socket, &[IoSlice::new(&[0])], &mut control, SendFlags::NOSIGNAL)?;
    Ok(())
}

/// Takes a descriptor that was sent before. It does not wait.
pub(crate) fn receive(socket: &UnixDatagram) -> io::Result<OwnedFd> {
    let mut room = [MaybeUninit::uninit(); ROOM];
    let mut control = RecvAncillaryBuffer::new(&mut room);
    let flags = RecvFlags::CMSG_CLOEXEC | RecvFlags::DONTWAIT;
    recvmsg(socket, &mut [IoSliceMut::new(&mut [0])], &mut control, flags)?;
    let received = control.drain().find_map(|message| match message {
        RecvAncillaryMessage::ScmRights(mut descriptors) => descriptors.next(),
        _ => None,
    });
    received.ok_or_else(|| io::Error::other("no descriptor was received"))
}

/// A copy of a descriptor of another process.
pub fn copy(pid: i32, descriptor: RawFd) -> io::Result<OwnedFd> {
    let pid = Pid::from_raw(pid).ok_or(rustix::io::Errno::SRCH)?;
    let process = pidfd_open(pid, PidfdFlags::empty())?;
    Ok(pidfd_getfd(process, descriptor, PidfdGetfdFlags::empty())?)
}

/// Why the descriptors of other processes can't be copied here.
pub fn why_unreachable() -> Option<String> {
    let copied = io::pipe().and_then(|(pipe, _)| copy(getpid().as_raw_pid(), pipe.as_raw_fd()));
    let error = copied.err()?;
    Some(format!(
        "pidfd_getfd fails ({error}): it needs Linux 5.6, and in a container --cap-add SYS_PTRACE"
    ))
}

#[cfg(test)]
mod tests {
    use std::fs::File;
    use std::io::Write as _;
    use std::os::fd::AsFd as _;

    use super::*;

    #[test]
    fn a_descriptor_arrives_once_and_leads_to_the_same_pipe() {
        let ((ours, theirs), (reader, writer)) = (UnixDatagram::pair().unwrap(), io::pipe().unwrap());
        send(&theirs, writer.as_fd()).unwrap();
        drop(writer);
        File::from(receive(&ours).unwrap()).write_all(b"passed").unwrap();
        assert_eq!(io::read_to_string(reader).unwrap(), "passed");
        assert_eq!(receive(&ours).unwrap_err().kind(), io::ErrorKind::WouldBlock);
    }

    #[test]
    fn a_message_without_a_descriptor_is_an_error() {
        let (ours, theirs) = UnixDatagram::pair().unwrap();
        theirs.send(&[0]).unwrap();
        assert_eq!(
            receive(&ours).unwrap_err().to_string(),
            "no descriptor was received"
        );
    }
}
