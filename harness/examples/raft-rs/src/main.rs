//! Lists that raft-rs replicates, as a real server and as a host for the simulator.

mod apply;
mod logger;
mod node;
mod reads;
mod ready;
mod requests;
mod settings;
mod state;
mod store;
mod timer;

fn main() {
    partita_host::main::<node::Replica>();
}
