//! Runs one node as a real process.

mod disk;
mod http;
mod ids;
mod mangler;
mod network;
mod world;

use std::collections::BTreeMap;
use std::hash::{BuildHasher, RandomState};
use std::net::SocketAddr;
use std::path::PathBuf;
use std::str::FromStr;
use std::sync::{Arc, mpsc};
use std::time::{Duration, Instant};

use crate::io::{Message, Settings};
use crate::{Input, Io, Node, Result, Status};
use mangler::Mangler;
use world::RealWorld;

const TICK: Duration = Duration::from_millis(30);
const ELECTION_TICKS: u64 = 10;
const HEARTBEAT_TICKS: u64 = 2;
/// The most events that share one step, and so one write to the disk.
const EVENTS_PER_STEP: usize = 64;

/// What the other threads give to the node's thread.
enum Event {
    Input(Input),
    Message(Message),
    /// A client waits for the status. A node that hangs gives none.
    Status(mpsc::Sender<Status>),
}

type Inbox = mpsc::Sender<Event>;

pub(crate) fn run<N: Node>() -> Result<()> {
    exit_at_panics();
    let peers = peers()?;
    let (inbox, events) = mpsc::channel();
    let world = Arc::new(RealWorld::new(required("DATA")?, &peers, inbox.clone())?);
    let io = Io::new(settings(&peers, world.traces())?, world.clone());
    let mut node = N::start(io.clone());
    network::receive(required("PEER_ADDRESS")?, io.id(), inbox.clone())?;
    let routes = http::Routes {
        commands: N::COMMANDS,
        numbers: peers.keys().copied().chain([io.number()]).collect(),
        clients: world.clients(),
        inbox,
    };
    routes.serve(required("ADDRESS")?)?;

    let is_mangled = std::env::var_os("MANGLE").is_some() && !world.keeps_order();
    let mut mangler = Mangler::new(if is_mangled { required("MANGLE")? } else { 0 });
    let mut last_tick = Instant::now();
    loop {
        let status = node.status();
        let first = events.recv_timeout(TICK.saturating_sub(last_tick.elapsed()));
        let mut inputs = Vec::new();
        for event in first.into_iter().chain(events.try_iter()).take(EVENTS_PER_STEP) {
            match event {
                Event::Input(input) => inputs.push(input),
                Event::Message(message) => inputs.extend(mangler.arrive(message, status.leader)),
                Event::Status(client) => drop(client.send(status.clone())),
            }
        }
        inputs.extend(mangler.due());
        if last_tick.elapsed() >= TICK {
            last_tick = Instant::now();
            inputs.push(Input::Tick);
        }
        if !inputs.is_empty() {
            node.step(inputs);
        }
    }
}

/// A panic would otherwise end only one thread or task, and leave half a node.
fn exit_at_panics() {
    let print = std::panic::take_hook();
    std::panic::set_hook(Box::new(move |panic| {
        print(panic);
        std::process::exit(crate::PANIC_EXIT_CODE);
    }));
}

fn settings(peers: &BTreeMap<u64, SocketAddr>, traces: bool) -> Result<Settings> {
    let number = required("NUMBER")?;
    let (id, mut founders) = if std::env::args().any(|argument| argument == "--join") {
        let (data, shared): (PathBuf, PathBuf) = (required("DATA")?, required("SHARED")?);
        (ids::claim(number, &data, &shared)?, Vec::new())
    } else {
        (number, peers.keys().copied().chain([number]).collect())
    };
    founders.sort_unstable();
    Ok(Settings {
        number,
        id,
        name: std::env::var("PARTITA_NODE").unwrap_or_else(|_| format!("n{number}")),
        founders,
        election_ticks: ELECTION_TICKS,
        heartbeat_ticks: HEARTBEAT_TICKS,
        seed: random(),
        logs: true,
        traces,
    })
}

/// The other nodes, by their numbers.
fn peers() -> Result<BTreeMap<u64, SocketAddr>> {
    let mut peers = BTreeMap::new();
    for peer in required::<String>("PEERS")?.split_terminator(',') {
        let (number, address) = peer.split_once('=').ok_or("a peer must be NUMBER=ADDRESS")?;
        peers.insert(number.parse()?, address.parse()?);
    }
    Ok(peers)
}

fn required<T: FromStr>(name: &str) -> Result<T> {
    let value = std::env::var(name).ok().and_then(|text| text.parse().ok());
    value.ok_or_else(|| format!("the environment has no valid {name}").into())
}

fn random() -> u64 {
    RandomState::new().hash_one(())
}
