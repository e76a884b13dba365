//! A userspace Ethernet switch: each node's veth pair ends in one namespace, in a packet socket that one thread serves.
//!
//! ```text
//! node i: eth0 ====== v<i>  hub namespace  vc ====== eth0: controller (clients, control)
//!                       \___ this thread ___/
//! ```
//! So each frame can be handled separately, per directed link: [`frame_decisions`] decides, and this module has the sockets, the clock
//! and the thread. ARP and the controller's status requests always pass, as they do with packet filters. Links without a
//! fault are left to the kernel where possible ([`fast_path`]).

mod counters;
mod fast_path;
pub(super) mod frame;
mod frame_decisions;
mod remote_tunnel;
mod socket;

use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, Read, Write};
use std::os::fd::AsFd;
use std::os::unix::net::UnixStream;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use nix::errno::Errno;
use nix::poll::{PollFd, PollFlags, ppoll};
use nix::sys::prctl::set_timerslack;
use nix::sys::time::TimeSpec;
use parking_lot::Mutex;

pub(crate) use self::counters::Counters;
use self::fast_path::FastPath;
use self::frame::FrameKind;
pub(super) use self::frame_decisions::{Action, Core};
pub(super) use self::remote_tunnel::relay_frames;
use self::socket::Port;
use super::addresses::{end_of, is_control};
use super::link::{Endpoint, Link, LinkFault};

/// How many frames of one port are served before the next port.
const TURN: usize = 32;
/// How many are drained before a link goes back to the kernel. More wait only under the heaviest load.
const DRAIN: usize = 4_096;

#[derive(Debug)]
pub(crate) struct Switch {
    shared: Arc<Shared>,
    /// Wakes the thread, for an earlier deadline or to stop it.
    wake_sender: UnixStream,
    thread: Option<JoinHandle<()>>,
}

#[derive(Debug)]
struct Shared {
    ports: BTreeMap<Endpoint, Port>,
    /// The error says why there is no fast path. Its lock decides which links are ours, and is taken before the core's.
    fast_path: Mutex<Result<FastPath, String>>,
    /// Its lock decides which faults are in force. The thread holds it while it sends a frame.
    core: Mutex<Core>,
    began: Instant,
    ended: AtomicBool,
}

impl Switch {
    /// Opens a port at each of these interfaces of the calling thread's network namespace, and serves them.
    pub(crate) fn open(interfaces: &BTreeMap<Endpoint, String>) -> io::Result<Switch> {
        let mut ports = BTreeMap::new();
        for (end, interface) in interfaces {
            ports.insert(*end, Port::open(interface)?);
        }
        let fast_path = FastPath::open(&ports).map_err(|error| error.to_string());
        let shared = Arc::new(Shared {
            ports,
            fast_path: Mutex::new(fast_path),
            core: Mutex::default(),
            began: Instant::now(),
            ended: AtomicBool::new(false),
        });
        let (wake_sender, wake_receiver) = UnixStream::pair()?;
        wake_sender.set_nonblocking(true)?;
        wake_receiver.set_nonblocking(true)?;
        let service = Service {
            shared: Arc::clone(&shared),
            wake_receiver,
            frame: vec![0; frame::LENGTH_MAX],
        };
        let thread = std::thread::Builder::new()
            .name("switch".into())
            .spawn(move || service.run())?;
        Ok(Switch {
            shared,
            wake_sender,
            thread: Some(thread),
        })
    }

    /// Replaces the faults of all links at once. They are in force when it returns, except for frames that the kernel is
    /// already forwarding.
    ///
    /// # Errors
    /// If the kernel does not give links back; then what was in force still is, and nothing else.
    pub(crate) fn set(&self, in_force: BTreeMap<Link, Vec<LinkFault>>) -> io::Result<()> {
        let mut fast_path = self.shared.fast_path.lock();
        // Take all links from the kernel before any fault applies. Until then we forward their frames unchanged.
        let taken = match &mut *fast_path {
            Ok(fast_path) => fast_path.take(in_force.keys().copied()),
            Err(_) => Ok(()),
        };
        let mut core = self.shared.core.lock();
        match &taken {
            Ok(()) => core.set(self.shared.began.elapsed(), in_force),
            Err(_) => core.may_have_idled(),
        }
        drop(core);
        drop(fast_path);
        self.wake();
        taken
    }

    /// Why there is no fast path, if there is none.
    pub(crate) fn obstacle(&self) -> Option<String> {
        self.shared.fast_path.lock().as_ref().err().cloned()
    }

    /// Whether the kernel serves all these links now.
    pub(crate) fn leaves(&self, links: &BTreeSet<Link>) -> bool {
        let fast_path = self.shared.fast_path.lock();
        fast_path
            .as_ref()
            .is_ok_and(|fast_path| fast_path.taken().is_disjoint(links))
    }

    /// The counters of these links, without the traffic on the fast path.
    pub(crate) fn tallies(&self, links: &BTreeSet<Link>) -> BTreeMap<Link, Counters> {
        let core = self.shared.core.lock();
        links.iter().map(|link| (*link, core.tally(*link))).collect()
    }

    fn wake(&self) {
        // If the socket's buffer is full, a wake-up is pending anyway.
        let _ = (&self.wake_sender).write(&[1]);
    }
}

impl Drop for Switch {
    fn drop(&mut self) {
        self.shared.ended.store(true, Relaxed);
        self.wake();
        if let Some(thread) = self.thread.take() {
            let _ = thread.join();
        }
    }
}

struct Service {
    shared: Arc<Shared>,
    wake_receiver: UnixStream,
    frame: Vec<u8>,
}

impl Service {
    fn run(mut self) {
        // The default timer slack would add 50 us to each delay.
        let _ = set_timerslack(1);
        while !self.shared.ended.load(Relaxed) {
            let next = self.deliver_due();
            self.give_back();
            let (ready, rung) = match self.wait(next) {
                Ok(ready) => ready,
                Err(Errno::EINTR) => continue,
                Err(error) => return tracing::error!("the switch has to stop: {error}"),
            };
            if rung {
                let _ = self.wake_receiver.read(&mut [0; 64]);
            }
            for from in ready {
                self.serve(from, TURN);
            }
        }
    }

    /// Sends the frames that are due. Returns the time until the next.
    fn deliver_due(&self) -> Option<Duration> {
        loop {
            let mut core = self.shared.core.lock();
            let now = self.shared.began.elapsed();
            let Some((to, frame)) = core.take_due(now) else {
                return core.next_due().map(|due| due.saturating_sub(now));
            };
            self.send(to, &frame);
        }
    }

    /// Gives the kernel the links that are no longer busy.
    fn give_back(&mut self) {
        let shared = Arc::clone(&self.shared);
        // If it is locked, `set` is about to wake us. While we hold it, no idle link becomes busy.
        let Some(mut fast_path) = shared.fast_path.try_lock() else {
            return;
        };
        let Ok(fast_path) = &mut *fast_path else { return };
        let mut core = shared.core.lock();
        if !core.take_idled() {
            return;
        }
        let busy = core.busy();
        drop(core);
        let idle: Vec<Link> = fast_path.taken().difference(&busy).copied().collect();
        for link in idle {
            // Forward the frames that we hold before the kernel forwards newer ones.
            self.serve(link.from, DRAIN);
            if let Err(error) = fast_path.give_back(link) {
                return tracing::warn!(
                    "can't return {link:?} to the kernel, so the switch keeps forwarding it: {error}"
                );
            }
            self.serve(link.from, DRAIN);
        }
    }

    /// Waits for frames, a wake-up or the timeout. Returns the ports with frames, and whether it was woken.
    fn wait(&self, at_most: Option<Duration>) -> Result<(Vec<Endpoint>, bool), Errno> {
        let ports = &self.shared.ports;
        let mut polled: Vec<PollFd<'_>> = ports
            .values()
            .flat_map(Port::sockets)
            .chain([self.wake_receiver.as_fd()])
            .map(|socket| PollFd::new(socket, PollFlags::POLLIN))
            .collect();
        ppoll(&mut polled, at_most.map(TimeSpec::from_duration), None)?;
        let is_ready = |polled: &PollFd<'_>| polled.any().unwrap_or(false);
        let ready = ports.keys().zip(polled.chunks(2));
        let ready = ready.filter(|(_, sockets)| sockets.iter().any(is_ready));
        let ready = ready.map(|(end, _)| *end).collect();
        Ok((ready, polled.last().is_some_and(is_ready)))
    }

    /// Forwards at most this many frames of a port.
    fn serve(&mut self, from: Endpoint, at_most: usize) {
        let mut frame = std::mem::take(&mut self.frame);
        for _ in 0..at_most {
            // No more frames, or an interface that is gone: then the node is, too.
            let port = self.shared.ports.get(&from);
            let Some(Ok(length)) = port.map(|port| port.receive(&mut frame)) else {
                break;
            };
            self.forward(from, &frame[..length]);
        }
        self.frame = frame;
    }

    fn forward(&self, from: Endpoint, frame: &[u8]) {
        match frame::kind(frame) {
            Some(FrameKind::Arp { to }) => {
                if let Some(to) = end_of(to) {
                    self.send(to, frame);
                }
            }
            Some(FrameKind::Ip {
                from: source,
                to: target,
            }) => {
                let Some(to) = end_of(target) else { return };
                if is_control(source) || is_control(target) {
                    return self.send(to, frame);
                }
                let mut core = self.shared.core.lock();
                match core.arrive(self.shared.began.elapsed(), Link { from, to }, frame) {
                    Action::PassOn => self.send(to, frame),
                    Action::SendBack(answer) => self.send(from, &answer),
                    Action::Taken => {}
                }
            }
            None => {}
        }
    }

    /// What can't be sent is lost, as in any switch.
    fn send(&self, to: Endpoint, frame: &[u8]) {
        if let Some(port) = self.shared.ports.get(&to) {
            let _ = port.send(frame);
        }
    }
}
