//! Lists replicated by OpenRaft. The same program is a real server, and a host for Partita's simulator.

mod disk;
mod log;
mod machine;
mod network;
mod node;
mod requests;
mod runtime;
mod settings;
mod snapshots;
mod trace;
mod types;

fn main() {
    partita_host::main::<node::OpenRaftNode>();
}
