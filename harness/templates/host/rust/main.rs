//! One node of a cluster that keeps lists. The program is a host for `partita simulate`, and a real server for
//! `partita run` and `partita hunt`.
//!
//! So far nothing is replicated: node 1 alone stores and serves the lists, and the others refuse. The comments that
//! begin with YOUR LIBRARY say what goes where. `cargo doc --open -p partita-host` describes all calls of `Io`.

use partita_host::{Answer, Call, Input, Io, Lists, Node, RequestId, Role, Status};

const SERVING_NODE: u64 = 1;
const LOG_FILE: &str = "log";

struct Replica {
    io: Io,
    lists: Lists,
    syncs: bool,
}

impl Node for Replica {
    // YOUR LIBRARY: list what it can do, of "voter", "learner", "demote", "remove", "transfer" and "snapshot".
    const COMMANDS: &[&str] = &[];

    // YOUR LIBRARY: create its node from the stored records, with `io.id()`, `io.founders()`, `io.election_ticks()`
    // and `io.heartbeat_ticks()`. Seed it from `io.random()`, and make each of its options a variable.
    fn start(io: Io) -> Self {
        let mut lists = Lists::default();
        for command in io.records(LOG_FILE) {
            lists.apply(&command);
        }
        let syncs = io.is_on("sync");
        Self { io, lists, syncs }
    }

    fn step(&mut self, inputs: Vec<Input>) {
        for input in inputs {
            match input {
                // YOUR LIBRARY: tick it. Seeds repeat only if it reads no real clock and starts no thread.
                Input::Tick => {}
                // YOUR LIBRARY: give it the message.
                Input::Message { .. } => {}
                // YOUR LIBRARY: tell it of a durable write or of a new connection, if it wants to know.
                Input::Stored(_) | Input::Reconnected(_) => {}
                Input::Request(request, call) => self.handle(request, call),
            }
        }
        // YOUR LIBRARY: do what it now asks for, with `io.append`, `io.wait_for`, `io.send` and `lists.apply`.
        // Report those steps with `io.trace`, and Partita checks the invariants of consensus at each of them.
    }

    // YOUR LIBRARY: give its role, term and members, and how far it has applied its log. Faults aim by them.
    fn status(&self) -> Status {
        Status {
            role: if self.serves() {
                Role::Leader
            } else {
                Role::Follower
            },
            leader: Some(SERVING_NODE),
            term: 1,
            voters: vec![SERVING_NODE],
            ..Status::default()
        }
    }
}

impl Replica {
    fn serves(&self) -> bool {
        self.io.id() == SERVING_NODE
    }

    // YOUR LIBRARY: propose the command, keep `request`, and answer it when the command is applied. Answer `Fail` only
    // if the request certainly has no effect, now or later.
    fn handle(&mut self, request: RequestId, call: Call) {
        let answer = match call {
            _ if !self.serves() => Answer::fail("this node does not lead"),
            Call::Append { key, value } => {
                let command = Lists::append_command(&key, &value);
                let write = self.io.append(LOG_FILE, command.clone());
                if self.syncs {
                    self.io.wait_for(write);
                }
                self.lists.apply(&command)
            }
            Call::Read { key } => self.lists.read(&key),
            _ => Answer::fail("this node has only lists"),
        };
        self.io.answer(request, answer);
    }
}

fn main() {
    partita_host::main::<Replica>();
}
