//! A file that has the same events as a socket of ours, and takes its place in the program's epolls.
//!
//! So edges, one-shots and nesting remain the kernel's work, and a look into an epoll need not stop a thread.

use std::os::fd::OwnedFd;
use std::sync::Weak;

use nix::errno::Errno;
use nix::libc;
use rustix::event::{PollFlags, epoll};
use rustix::io::{Result, fcntl_dupfd_cloexec};
use rustix::net::{self, AddressFamily, RecvFlags, SendFlags, Shutdown, SocketFlags, SocketType, sockopt};

use crate::kernel_files::errno;

/// The kernel doubles this, and calls a Unix socket writable while at most a quarter of the result is used.
const SMALL_BUFFER: usize = 4_096;
const FILLING: [u8; SMALL_BUFFER / 2 + 1] = [0; _];
/// A Unix socket keeps these once it has them. When one changes, the beacon gets a new file.
const LASTING: PollFlags = PollFlags::ERR.union(PollFlags::HUP).union(PollFlags::RDHUP);

/// An entry in an epoll.
#[derive(Clone, Debug)]
pub(super) struct Interest {
    pub(super) epoll: Weak<OwnedFd>,
    /// The program's descriptor of the socket.
    pub(super) number: i32,
    pub(super) events: u32,
    pub(super) data: u64,
}

#[derive(Debug)]
pub(super) struct Beacon {
    file: OwnedFd,
    /// The other end, if the file can still change.
    far: Option<OwnedFd>,
    shown: PollFlags,
    /// An epoll tells its entries apart by their descriptors. So for each but the first of the program's, there is a copy of the file.
    first: Option<i32>,
    copies: Vec<(i32, OwnedFd)>,
    interests: Vec<Interest>,
}

fn send(file: &OwnedFd, bytes: &[u8]) -> Result<()> {
    net::send(file, bytes, SendFlags::NOSIGNAL).map(drop)
}

fn drain(file: &OwnedFd) -> Result<()> {
    net::recv(file, &mut [0; FILLING.len()], RecvFlags::empty()).map(drop)
}

/// A writable file with the lasting ones of these events, and its other end.
fn file_with(events: PollFlags) -> Result<(OwnedFd, Option<OwnedFd>)> {
    let (family, kind, flags) = (
        AddressFamily::UNIX,
        SocketType::STREAM,
        SocketFlags::CLOEXEC | SocketFlags::NONBLOCK,
    );
    match [PollFlags::ERR, PollFlags::HUP, PollFlags::IN].map(|event| events.contains(event)) {
        // A datagram was refused. An end that disconnects with unread ones gives the other an error, without hanging up.
        [true, false, is_readable] => {
            let (file, far) = net::socketpair(family, SocketType::DGRAM, flags, None)?;
            [&file, &far][..=usize::from(is_readable)]
                .iter()
                .try_for_each(|end| send(end, &[0]))?;
            net::connect_unspec(&far)?;
            if events.contains(PollFlags::RDHUP) {
                net::shutdown(&file, Shutdown::Read)?;
            }
            Ok((file, None))
        }
        [false, true, false] => Ok((net::socket_with(family, kind, flags, None)?, None)),
        [has_error, has_hung_up, _] => {
            let (file, far) = net::socketpair(family, kind, flags, None)?;
            if has_error {
                // An end that is closed with unread bytes resets the other.
                send(&file, &[0])?;
            } else if events.contains(PollFlags::RDHUP) {
                net::shutdown(&far, Shutdown::Write)?;
            }
            Ok((file, (!has_hung_up).then_some(far)))
        }
    }
}

impl Beacon {
    pub(super) fn new(events: PollFlags) -> nix::Result<Beacon> {
        let (file, far) = file_with(events).map_err(errno)?;
        let mut beacon = Beacon {
            file,
            far,
            shown: events & LASTING | PollFlags::OUT,
            first: None,
            copies: Vec::new(),
            interests: Vec::new(),
        };
        beacon.adjust(events, false).map_err(errno)?;
        Ok(beacon)
    }

    /// `is_news` gives an edge to a beacon that is readable already.
    pub(super) fn show(&mut self, events: PollFlags, is_news: bool) -> nix::Result<()> {
        let fixed = if self.far.is_some() {
            LASTING
        } else {
            LASTING | PollFlags::IN
        };
        let changed = (self.shown ^ events) & fixed;
        // Where the file can follow, it stays: a new entry would be an edge, and would wake a one-shot that has fired.
        match (&self.far, changed) {
            _ if changed.is_empty() => {}
            (Some(far), PollFlags::RDHUP) if events.contains(changed) => {
                net::shutdown(far, Shutdown::Write).map_err(errno)?
            }
            (Some(far), _) if events.contains(PollFlags::HUP | PollFlags::RDHUP) => {
                match (
                    events.contains(PollFlags::ERR),
                    self.shown.contains(PollFlags::OUT),
                ) {
                    (true, true) => send(&self.file, &[0]).map_err(errno)?,
                    (false, false) => drain(far).map_err(errno)?,
                    _ => {}
                }
                self.far = None;
            }
            (None, PollFlags::ERR) if events & LASTING == PollFlags::HUP | PollFlags::RDHUP => {
                _ = sockopt::socket_error(&self.file);
            }
            _ => {
                let mut old = std::mem::replace(self, Beacon::new(events)?);
                // The program may have closed an epoll, or changed an entry through another descriptor of that. The latest counts.
                for interest in std::mem::take(&mut old.interests).into_iter().rev() {
                    if old.control(libc::EPOLL_CTL_DEL, interest.clone()).is_ok() {
                        self.control(libc::EPOLL_CTL_ADD, interest)?;
                    }
                }
                return Ok(());
            }
        }
        self.adjust(events, is_news).map_err(errno)
    }

    fn adjust(&mut self, events: PollFlags, is_news: bool) -> Result<()> {
        let before = std::mem::replace(&mut self.shown, events);
        let Some(far) = &self.far else { return Ok(()) };
        let [was_readable, is_readable] = [before, events].map(|it| it.contains(PollFlags::IN));
        if !events.contains(PollFlags::RDHUP) && (is_news || was_readable != is_readable) {
            if was_readable {
                drain(&self.file)?;
            }
            if is_readable {
                send(far, &[0])?;
            }
        }
        match [before, events].map(|it| it.contains(PollFlags::OUT)) {
            [true, false] => {
                sockopt::set_socket_send_buffer_size(&self.file, SMALL_BUFFER)?;
                send(&self.file, &FILLING)
            }
            [false, true] => drain(far),
            _ => Ok(()),
        }
    }

    pub(super) fn control(&mut self, operation: i32, interest: Interest) -> nix::Result<()> {
        let (set, number) = (interest.epoll.upgrade().ok_or(Errno::EBADF)?, interest.number);
        if *self.first.get_or_insert(number) != number && self.copies.iter().all(|it| it.0 != number) {
            self.copies
                .push((number, fcntl_dupfd_cloexec(&self.file, 0).map_err(errno)?));
        }
        let file = self
            .copies
            .iter()
            .find(|it| it.0 == number)
            .map_or(&self.file, |it| &it.1);
        let (data, events) = (
            epoll::EventData::new_u64(interest.data),
            epoll::EventFlags::from_bits_retain(interest.events),
        );
        match operation {
            libc::EPOLL_CTL_ADD => epoll::add(&set, file, data, events),
            libc::EPOLL_CTL_MOD => epoll::modify(&set, file, data, events),
            libc::EPOLL_CTL_DEL => epoll::delete(&set, file),
            _ => return Err(Errno::EINVAL),
        }
        .map_err(errno)?;
        let is_same = |it: &Interest| it.number == number && it.epoll.ptr_eq(&interest.epoll);
        self.interests
            .retain(|it| it.epoll.strong_count() > 0 && !is_same(it));
        self.interests
            .extend((operation != libc::EPOLL_CTL_DEL).then_some(interest));
        Ok(())
    }
}
