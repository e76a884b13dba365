//! What needs two hosts. The calls on one are compared with the kernel's, in the tests of `traced`.

use std::net::SocketAddrV4;
use std::time::Duration;

use nix::errno::Errno;

use super::*;
use crate::faults::{Cut, Fate};
use crate::{MILLISECOND, SECOND};

const THERE: SocketAddrV4 = SocketAddrV4::new(Ipv4Addr::new(10, 77, 0, 2), 7);

/// A cut of all links, and the fates of the next datagrams from the last to the first.
#[derive(Debug)]
struct Faults(Option<Cut>, Vec<Fate>);

impl Links for Faults {
    fn cut(&self, _: [Ipv4Addr; 2]) -> Option<Cut> {
        self.0
    }

    fn fault(&self, _: [Ipv4Addr; 2]) -> Option<u64> {
        self.0.is_some().then_some(0)
    }

    fn delay(&mut self, _: [Ipv4Addr; 2], _: usize, _: Duration) -> Duration {
        Duration::ZERO
    }

    fn fate(&mut self, _: [Ipv4Addr; 2], _: usize, _: Duration) -> Fate {
        self.1.pop().unwrap_or(Fate::USUAL)
    }
}

/// A socket on one host, and one that is bound on the other.
fn two_hosts(protocol: Protocol) -> (Network, SocketId, SocketId) {
    let mut network = Network::new(
        Choices::new(1, 0, 0),
        vec![vec![[10, 77, 0, 1].into()], vec![*THERE.ip()]],
    );
    let [here, there] = [0, 1].map(|host| network.create(host, protocol));
    network.bind(there, THERE, 0).unwrap();
    (network, here, there)
}

fn settle(network: &mut Network) {
    while let Some(due) = network.next_due() {
        network.deliver(due);
    }
}

/// Both ends of a connection, whose listener is closed.
fn connected() -> (Network, SocketId, SocketId) {
    let (mut network, client, listener) = two_hosts(Protocol::Tcp);
    network.listen(listener, 1, 0).unwrap();
    assert_eq!(network.connect(client, Some(THERE), 0), Err(Errno::EINPROGRESS));
    settle(&mut network);
    let server = network.accept(listener).unwrap();
    network.close(listener, MILLISECOND);
    (network, client, server)
}

#[test]
fn datagrams_keep_their_order_unless_a_fault_loses_doubles_or_holds_up_some() {
    let copies = |copies| Fate {
        copies,
        ..Fate::USUAL
    };
    let late = Fate {
        overtaken_for: Duration::from_millis(5),
        ..Fate::USUAL
    };
    for (faults, during, after) in [
        (Faults(None, vec![]), "abcdef", ""),
        (Faults(None, vec![copies(2), copies(0), late]), "ccdefa", ""),
        (Faults(Some(Cut::Held), vec![]), "", "abcdef"),
        (Faults(Some(Cut::Dropped), vec![]), "", ""),
    ] {
        let (mut network, here, there) = two_hosts(Protocol::Udp);
        let arrived = |network: &mut Network| {
            settle(network);
            String::from_iter(std::iter::from_fn(|| {
                Some(char::from(network.next_datagram(there, false).ok()?.bytes[0]))
            }))
        };
        network.set_links(Box::new(faults), 0);
        (b'a'..=b'f').for_each(|byte| network.send_datagram(here, Some(THERE), vec![byte], 0).unwrap());
        assert_eq!(arrived(&mut network), during);
        network.set_links(Box::new(Faults(None, vec![])), SECOND);
        assert_eq!(arrived(&mut network), after);
    }
}

#[test]
fn the_side_that_closes_first_keeps_its_port_for_a_minute() {
    let (mut network, client, server) = connected();
    for id in [server, client] {
        network.close(id, SECOND);
        settle(&mut network);
    }
    let again = network.create(1, Protocol::Tcp);
    assert_eq!(network.bind(again, THERE, 60 * SECOND), Err(Errno::EADDRINUSE));
    assert_eq!(network.bind(again, THERE, 62 * SECOND), Ok(()));
}

#[test]
fn a_reset_follows_the_bytes_that_fit_and_does_not_wait_for_the_others() {
    for (sent, arrived) in [(5, 5), (1 << 20, 128 << 10)] {
        let (mut network, client, server) = connected();
        network.send(client, b"unread".into(), false, SECOND);
        settle(&mut network);
        network.send(server, vec![0; sent], false, 2 * SECOND);
        network.close(server, 2 * SECOND);
        settle(&mut network);
        let client = network.socket(client);
        assert_eq!(
            (client.unread(), client.error),
            (arrived, Some(Errno::ECONNRESET))
        );
    }
}
