//! Runs your consensus library in Partita's simulator, and by the same code as a real server.
//!
//! You write one [`Node`]. It gets each [`Input`], and reaches the world only through its [`Io`]. This one
//! replicates nothing: node 1 stores and serves the lists, and the others refuse.
//!
//! ```no_run
//! use partita_host::{Answer, Call, Input, Io, Lists, Node, Status};
//!
//! struct Alone {
//!     io: Io,
//!     lists: Lists,
//! }
//!
//! impl Node for Alone {
//!     fn start(io: Io) -> Self {
//!         let mut lists = Lists::default();
//!         for command in io.records("log") {
//!             lists.apply(&command);
//!         }
//!         Self { io, lists }
//!     }
//!
//!     fn step(&mut self, inputs: Vec<Input>) {
//!         for input in inputs {
//!             let Input::Request(request, call) = input else { continue };
//!             let answer = match call {
//!                 _ if self.io.id() != 1 => Answer::fail("only node 1 serves"),
//!                 Call::Append { key, value } => {
//!                     let command = Lists::append_command(&key, &value);
//!                     self.io.wait_for(self.io.append("log", command.clone()));
//!                     self.lists.apply(&command)
//!                 }
//!                 Call::Read { key } => self.lists.read(&key),
//!                 _ => Answer::fail("the members are fixed"),
//!             };
//!             self.io.answer(request, answer);
//!         }
//!     }
//!
//!     fn status(&self) -> Status {
//!         Status { voters: vec![1], ..Status::default() }
//!     }
//! }
//!
//! fn main() {
//!     partita_host::main::<Alone>();
//! }
//! ```
//!
//! # As a host
//!
//! With `PARTITA_HOST` in its environment, the program holds all nodes of a simulated cluster. A seed repeats if
//! your node counts ticks in place of reading a clock, draws from [`Io::random`], and starts no threads.
//!
//! With `PARTITA_REPLAY`, it [replays](replay) that transcript of a simulated run, in one process for a debugger.
//!
//! # As a real server
//!
//! Otherwise the program is one node, which ticks every 30 ms. With the argument `--join`, it waits to be added.
//! The definition gives it this environment, and each of its variables by that name in capitals:
//!
//! ```toml
//! [node]
//! peers = "{number}={peer_address}"
//!
//! [node.environment]
//! NUMBER = "{number}"
//! ADDRESS = "{address}"
//! PEER_ADDRESS = "{peer_address}"
//! PEERS = "{peers}"
//! DATA = "{data}"
//! SHARED = "{shared}"   # only for nodes that join
//! MANGLE = "{mangle}"   # optional: so many tenths of the messages come late or twice
//! ```
//!
//! It serves `/append/KEY` with the value as the body, `/read/KEY`, `/snapshot`, and `/add/NUMBER`,
//! `/add-learner/NUMBER`, `/demote/NUMBER`, `/remove/NUMBER` and `/transfer/NUMBER`. A refusal has the code 409.
//! `/status` has `leader`, `term`, `applied`, `checksum`, `members`, `learners`, `snapshot` and `installed`.

#![warn(missing_docs)]

mod host;
mod io;
mod lists;
mod node;
mod server;

pub use host::replay;
pub use io::Io;
pub use lists::Lists;
pub use node::{Answer, Call, Input, Node, RequestId, Role, Status, WriteId};

type Result<T> = std::result::Result<T, Box<dyn std::error::Error>>;

/// The exit code of a Rust program that has panicked.
const PANIC_EXIT_CODE: i32 = 101;

/// Runs the program as a host if `PARTITA_HOST` is set, and otherwise as a real server. A panic on any thread or
/// in any task ends the process.
pub fn main<N: Node>() {
    if let Some(transcript) = std::env::var_os("PARTITA_REPLAY") {
        return replay::<N>(transcript);
    }
    let result = match std::env::var_os("PARTITA_HOST") {
        Some(_) => host::run::<N>(),
        None => server::run::<N>(),
    };
    result.unwrap_or_else(|error| fail(error));
}

fn fail(reason: impl std::fmt::Display) -> ! {
    eprintln!("error: {reason}");
    std::process::exit(1)
}
