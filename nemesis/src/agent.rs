//! The agent: this program at a node that the controller can't reach by itself. It takes requests on standard input, and no others.
//!
//! On a [host](crate::hosts) it runs one node, in a sandbox of its own. At a [container](crate::containers) it relays connections,
//! filters packets and stops processes. When its input ends or the controller falls silent, it heals everything and ends. What it
//! does to containers is undone by the kernel, however it ends.

use std::net::{IpAddr, SocketAddr};
use std::os::linux::net::SocketAddrExt as _;
use std::os::unix;
use std::sync::{Arc, mpsc};
use std::time::Duration;

use crate::channel::{self, Channel, Hello, Role, Topic};
use crate::hosts::Machine;
use crate::namespaces::NetnsThread;
use crate::network::{self, container_filter, port_forward};
use crate::node::{LocalNode, Node};
use crate::sandbox::{self, NetworkChoice, SandboxOptions};
use crate::{containers, fault, fd_limit, hosts, procfs};

/// How often new lines of the log are sent.
const LOG_EVERY: Duration = Duration::from_millis(25);
/// How long the last healing may take. The end of the sandbox undoes nearly everything, too.
const HEAL_TIMEOUT: Duration = Duration::from_secs(5);
/// How long a container of ours waits for its agent.
const ARRIVAL_TIMEOUT: Duration = Duration::from_secs(60);

/// Serves the controller until it is done or gone. Call it before there are threads, and end the process afterwards.
///
/// # Errors
/// When it can't do what it is asked for. The controller gets the same text.
pub fn serve() -> Result<(), String> {
    let hello = channel::greet(Role::Agent).map_err(|error| format!("no controller: {error}"))?;
    if hello.is(Topic::Host) {
        return run_node(&hello);
    }
    hello.answer(
        hello
            .request()
            .and_then(|assignment| join_container(&hello.channel, &assignment)),
    )?;
    while !hello.channel.closes_within(channel::LEASE) {}
    Ok(())
}

/// As the main process of a container: waits for an agent to be started in it, and then until that has ended.
pub fn wait() {
    let is_there = || procfs::sharing_mounts(std::process::id().cast_signed()).len() > 1;
    let look = |_: &u32| std::thread::sleep(Duration::from_secs(1));
    let mut seconds = (0..).inspect(look);
    seconds.find(|&second| is_there() || u64::from(second) > ARRIVAL_TIMEOUT.as_secs());
    seconds.find(|_| !is_there());
}

fn run_node(hello: &Hello) -> Result<(), String> {
    let (node, machine) = match hello
        .request()
        .and_then(|assignment| prepare_node(&hello.channel, &assignment))
    {
        Ok(prepared) => prepared,
        Err(why) => return hello.answer(Err::<(), _>(why)),
    };
    hello.answer(Ok(machine))?;
    let mut offset = 0;
    loop {
        let is_over = hello.channel.closes_within(LOG_EVERY);
        // In a thread of its own: after a cable is cut, sending can block beyond the lease.
        if let Some((bytes, end)) = node.read_log(Some(offset)).filter(|(bytes, _)| !bytes.is_empty()) {
            let (channel, (sent, done)) = (Arc::clone(&hello.channel), mpsc::channel());
            std::thread::spawn(move || sent.send(channel.send(Topic::Log, 0, &bytes)));
            while done.recv_timeout(HEAL_TIMEOUT / 10).is_err() && hello.channel.is_open() {}
            offset = end;
        }
        if is_over {
            break;
        }
    }
    let (healed, done) = mpsc::channel();
    std::thread::spawn(move || {
        node.heal_all();
        healed.send(node.kill().map(|pid| node.wait_for_exit(pid, HEAL_TIMEOUT)))
    });
    done.recv_timeout(HEAL_TIMEOUT)
        .map(drop)
        .map_err(|_| "the node was not healed in time".into())
}

fn prepare_node(
    controller: &Arc<Channel>,
    assignment: &hosts::Assignment,
) -> Result<(Arc<dyn Node>, Machine), String> {
    let failed = |error: std::io::Error| error.to_string();
    let obstacles = fault::all()
        .filter_map(|fault| Some((fault.name().to_owned(), fault.impossible()?)))
        .collect();
    let options = SandboxOptions {
        network: NetworkChoice::Switch,
        prefer_switch: true,
        tcp: assignment.tcp,
    };
    let sandbox = sandbox::enter(options).map_err(|error| match error {
        sandbox::EnterError::Impossible { why, remedy, .. } => format!("{why}; {remedy}"),
        error => error.to_string(),
    })?;
    let directory = std::env::current_dir().map_err(failed)?;
    let folder = directory.join("run/nodes").join(&assignment.name);
    for folder in [folder.join(crate::disk::DATA), directory.join("folder")] {
        std::fs::create_dir_all(folder).map_err(failed)?;
    }
    let thread = Arc::new(NetnsThread::open(&assignment.name, true).map_err(failed)?);
    let setup = sandbox.netns().ok_or("there are no network namespaces")?;
    network::join_switch(setup, assignment.node, &thread, controller)?;
    let node: Arc<dyn Node> = Arc::new(LocalNode::new(&assignment.name, &folder, sandbox.mark(), thread));
    let (served, unpacked) = (Arc::clone(&node), directory.clone());
    controller.serve(Topic::Node, move |request| served.handle(request));
    controller.serve_bytes(Topic::Files, move |archive| {
        let mut archive = tar::Archive::new(archive);
        archive.set_preserve_mtime(false);
        archive.unpack(&unpacked).map_err(failed)
    });
    let machine = Machine {
        directory,
        program: std::env::current_exe().map_err(failed)?,
        obstacles,
        description: sandbox.facts().remove("isolation").unwrap_or_default(),
    };
    Ok((node, machine))
}

fn join_container(
    controller: &Arc<Channel>,
    assignment: &containers::Assignment,
) -> Result<containers::Addresses, String> {
    fd_limit::allow_many();
    let addresses = own_addresses()?;
    let Some(&IpAddr::V4(own)) = addresses.first() else {
        return Err("the container has no IPv4 address".into());
    };
    if assignment.relays {
        claim_network().map_err(|error| {
            format!("another run is attached to this container: run one at a time ({error})")
        })?;
        port_forward::serve(controller, SocketAddr::from((own, assignment.port)));
    }
    if assignment.filters {
        if let Some(address) = addresses.iter().find(|address| address.is_ipv6()) {
            return Err(format!(
                "the container has the address {address}, and faults of links would miss IPv6"
            ));
        }
        container_filter::serve(controller, assignment.node, own)?;
    }
    if assignment.traces {
        containers::processes::serve(controller)?;
    }
    Ok(addresses)
}

/// Takes a name in the network namespace until this process ends. Runs on the same container would spoil each other's verdicts.
fn claim_network() -> std::io::Result<()> {
    let name = unix::net::SocketAddr::from_abstract_name("partita-agent")?;
    // Nothing ever reads from it.
    unix::net::UnixDatagram::bind_addr(&name).map(std::mem::forget)
}

/// The addresses at which other containers can reach this one, IPv4 first.
fn own_addresses() -> Result<containers::Addresses, String> {
    let interfaces = nix::ifaddrs::getifaddrs().map_err(|error| format!("can't list addresses: {error}"))?;
    let ip = |address: nix::sys::socket::SockaddrStorage| match (
        address.as_sockaddr_in(),
        address.as_sockaddr_in6(),
    ) {
        (Some(v4), _) => Some(IpAddr::from(v4.ip())),
        (_, v6) => Some(v6?.ip())
            .filter(|ip| !ip.is_unicast_link_local())
            .map(IpAddr::from),
    };
    let mut addresses = Vec::from_iter(interfaces.filter_map(|interface| ip(interface.address?)));
    addresses.retain(|address| !address.is_loopback());
    addresses.sort();
    Ok(addresses)
}
