//! The peer in `compare`: three nodes of raft-rs in turmoil, with appends, reads and cuts of the leader, and without any check.
//! It runs as many seeds as its argument says, and prints how many messages were delivered.

use std::cell::Cell;
use std::rc::Rc;
use std::time::Duration;

use protobuf::Message as _;
use raft::StateRole;
use raft::prelude::{Config, Message, RawNode};
use raft::storage::MemStorage;
use turmoil::net::UdpSocket;

const NAMES: [&str; 3] = ["n1", "n2", "n3"];
const PORT: u16 = 1;
/// About as long as a seed of Partita, which has the same tick.
const SEED_MS: u64 = 1_900;
const TICK: Duration = Duration::from_millis(10);
/// The leader is cut off from this time in each period, until its end.
const PERIOD_MS: u64 = 400;
const CUT_AT_MS: u64 = 250;

#[derive(Default)]
struct Shared {
    delivered: Cell<u64>,
    /// Its place in [`NAMES`].
    leader: Cell<usize>,
}

fn main() -> turmoil::Result {
    let seeds: u64 = std::env::args().nth(1).ok_or("give a number of seeds")?.parse()?;
    let shared = Rc::new(Shared::default());
    (0..seeds).try_for_each(|seed| simulate(seed, &shared))?;
    println!("{}", shared.delivered.get());
    Ok(())
}

fn simulate(seed: u64, shared: &Rc<Shared>) -> turmoil::Result {
    let mut simulation = turmoil::Builder::new()
        .rng_seed(seed)
        .tick_duration(Duration::from_millis(1))
        .min_message_latency(Duration::ZERO)
        .max_message_latency(Duration::from_millis(2))
        .build();
    for (place, name) in NAMES.into_iter().enumerate() {
        let shared = Rc::clone(shared);
        simulation.host(name, move || node(place, Rc::clone(&shared)));
    }
    let mut cut = NAMES[0];
    for now in 0..SEED_MS {
        if now % PERIOD_MS == CUT_AT_MS {
            cut = NAMES[shared.leader.get()];
        }
        for other in NAMES.into_iter().filter(|it| *it != cut) {
            match now % PERIOD_MS {
                CUT_AT_MS => simulation.partition(cut, other),
                0 => simulation.repair(cut, other),
                _ => {}
            }
        }
        simulation.step()?;
    }
    Ok(())
}

async fn node(place: usize, shared: Rc<Shared>) -> turmoil::Result {
    let config = Config {
        id: place as u64 + 1,
        election_tick: 5,
        heartbeat_tick: 1,
        ..Config::default()
    };
    let storage = MemStorage::new_with_conf_state((vec![1, 2, 3], vec![]));
    let mut raw = RawNode::new(&config, storage, &slog::Logger::root(slog::Discard, slog::o!()))?;
    let socket = UdpSocket::bind((std::net::Ipv4Addr::UNSPECIFIED, PORT)).await?;
    let (peers, mut clock) = (NAMES.map(turmoil::lookup), tokio::time::interval(TICK));
    let (mut buffer, mut ticks) = (vec![0; 1 << 16], 0_u64);
    loop {
        tokio::select! {
            _ = clock.tick() => {
                ticks += 1;
                raw.tick();
                if raw.raft.state == StateRole::Leader {
                    shared.leader.set(place);
                    request(&mut raw, ticks);
                }
            }
            received = socket.recv_from(&mut buffer) => {
                shared.delivered.set(shared.delivered.get() + 1);
                // The library refuses some stale messages.
                let _ = raw.step(Message::parse_from_bytes(&buffer[..received?.0])?);
            }
        }
        while raw.has_ready() {
            for message in advance(&mut raw)? {
                let peer = peers[message.to as usize - 1];
                socket.send_to(&message.write_to_bytes()?, (peer, PORT)).await?;
            }
        }
    }
}

fn request(leader: &mut RawNode<MemStorage>, ticks: u64) {
    let bytes = || ticks.to_le_bytes().to_vec();
    match ticks % 8 {
        0 | 4 => drop(leader.propose(Vec::new(), bytes())),
        1 => leader.read_index(bytes()),
        _ => {}
    }
}

/// Stores one `Ready`, and returns its messages.
fn advance(raw: &mut RawNode<MemStorage>) -> raft::Result<Vec<Message>> {
    let mut ready = raw.ready();
    let mut messages = ready.take_messages();
    raw.store().wl().append(ready.entries())?;
    if let Some(state) = ready.hs() {
        raw.store().wl().set_hardstate(state.clone());
    }
    messages.extend(ready.take_persisted_messages());
    messages.extend(raw.advance(ready).take_messages());
    raw.advance_apply();
    Ok(messages)
}
