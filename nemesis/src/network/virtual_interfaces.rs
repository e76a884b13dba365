//! The network namespaces of servers in [virtual time](partita_virtual_time).
//!
//! No packet passes through them. They give each node its own abstract Unix sockets, and an interface on which it finds its address.

use std::fs::{self, File};
use std::io;
use std::net::Ipv4Addr;
use std::os::fd::{AsRawFd as _, OwnedFd};
use std::time::Duration;

use nix::sched::{CloneFlags, setns, unshare};

use super::netns::INTERFACE;
use crate::netlink;

const OF_THIS_THREAD: &str = "/proc/thread-self/ns/net";
/// The kernel marks an interface as running in the background, usually at once and else within a second.
const LOOKS_MAX: usize = 10_000;
const PAUSE: Duration = Duration::from_millis(1);

/// A new namespace, whose interface has these addresses. The calling thread must be in a namespace of our own, which gets the other end.
pub(crate) fn namespace_with(addresses: &[Ipv4Addr]) -> io::Result<OwnedFd> {
    let (ours, [a, b, c, d]) = (File::open(OF_THIS_THREAD)?, addresses[0].octets());
    let enter = |namespace: &File| setns(namespace, CloneFlags::CLONE_NEWNET);
    // IPv6 would send packets in real time, and they would show in the counters. The kernel may not have it.
    let without_ipv6 = || drop(fs::write("/proc/sys/net/ipv6/conf/default/disable_ipv6", "1"));
    without_ipv6();
    unshare(CloneFlags::CLONE_NEWNET)?;
    without_ipv6();
    let (new, other_end) = (File::open(OF_THIS_THREAD)?, format!("v{d}"));
    netlink::set_up("lo")?;
    let interface = match netlink::add_veth(
        INTERFACE,
        &other_end,
        format!("/proc/self/fd/{}", ours.as_raw_fd()).as_ref(),
    ) {
        // Virtual time also runs on a kernel without veth.
        Err(error) if error.raw_os_error() == Some(nix::libc::EOPNOTSUPP) => "lo",
        added => {
            added?;
            enter(&ours)?;
            netlink::set_up(&other_end)?;
            enter(&new)?;
            // Programs make their ids of it.
            netlink::set_hardware_address(INTERFACE, [2, 0, a, b, c, d])?;
            netlink::set_up(INTERFACE)?;
            INTERFACE
        }
    };
    addresses
        .iter()
        .try_for_each(|&address| netlink::add_address(interface, address))?;
    for _ in 0..LOOKS_MAX {
        if netlink::is_running(interface)? {
            break;
        }
        std::thread::sleep(PAUSE);
    }
    enter(&ours)?;
    Ok(new.into())
}
