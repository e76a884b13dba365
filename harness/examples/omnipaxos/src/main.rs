//! Lists that OmniPaxos replicates. The program is a real server, or a host of Partita's simulator.
//!
//! Reads go through the log, and the members are fixed.

mod command;
mod packet;
mod server;
mod storage;
mod trace;
mod workarounds;

fn main() {
    partita_host::main::<server::Server>();
}
