//! How a controller that runs in virtual time reaches the process that supervises it and its servers.
//!
//! It writes a line of JSON to its standard output, and reads the answer from its standard input. Servers may run between two messages.

use std::io::{self, Write as _};
use std::net::Ipv4Addr;
use std::time::Duration;

use parking_lot::Mutex;
use serde::{Deserialize, Serialize};

use crate::event::Event;
use crate::network::{Link, LinkFault};
use crate::node::{Node, Request, Response, poll};

/// How long to wait for the first stall. A local node waits as long.
const FIRST_STALL: Duration = Duration::from_secs(2);

#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum Message {
    /// The controller is ready to start the servers.
    TestBegins,
    LoadBegins,
    Request(usize, Request),
    /// All that is in force from now on.
    Links(Vec<(Link, Vec<LinkFault>)>),
    /// The fault with this number waits for a message on one of these links.
    SetTrap(u64, Event, Vec<[Ipv4Addr; 2]>),
    /// Asks on which of them it has come.
    Trapped(u64),
    RemoveTrap {
        fault: u64,
        resets: bool,
    },
    /// The test is over, with this result. There is no answer.
    Result(serde_json::Value),
}

/// The answer to a message; only a request has more than `None`.
pub(crate) type Reply = Option<Result<Response, String>>;

/// Sends a message from the controller, and waits for the answer. The controller can't outlive its supervisor, so this does not fail.
pub(crate) fn tell(message: &Message) -> Reply {
    ask(message)
}

/// Sends a message from the controller, and waits for an answer of any type.
pub(crate) fn ask<T: serde::de::DeserializeOwned>(message: &Message) -> Option<T> {
    static TURN: Mutex<()> = Mutex::new(());
    let _turn = TURN.lock();
    let mut line = serde_json::to_string(message).ok()? + "\n";
    io::stdout().write_all(line.as_bytes()).ok()?;
    line.clear();
    io::stdin().read_line(&mut line).ok()?;
    serde_json::from_str(&line).ok()?
}

/// A [`VirtualNode`](crate::node::VirtualNode), by its index, as the controller sees it.
#[derive(Debug)]
pub(crate) struct SupervisedNode(pub(crate) usize);

impl SupervisedNode {
    fn ask(&self, request: Request) -> Result<Response, String> {
        tell(&Message::Request(self.0, request))
            .unwrap_or_else(|| Err("the supervisor gave no answer".into()))
    }

    /// Makes a request, without letting it wait, until the answer is the awaited one or the time is up.
    fn ask_until(
        &self,
        timeout: Duration,
        request: impl Fn(Duration) -> Request,
    ) -> Result<Response, String> {
        let mut answer = Err(String::new());
        poll(timeout, || {
            answer = self.ask(request(Duration::ZERO));
            match &answer {
                Ok(Response::wait_for_exit(state)) => state.is_some(),
                Ok(Response::wait_for_io_fault(hits)) => hits.calls > 0,
                Ok(Response::probe_stalls(evidence)) => evidence.is_certain(),
                Ok(Response::wait_for_torn_write(has_come) | Response::catch_at_work(has_come)) => *has_come,
                _ => true,
            }
        });
        answer
    }
}

impl Node for SupervisedNode {
    fn handle(&self, request: Request) -> Result<Response, String> {
        match request {
            Request::wait_for_exit { pid, timeout } => {
                self.ask_until(timeout, |timeout| Request::wait_for_exit { pid, timeout })
            }
            Request::wait_for_io_fault { fault, timeout } => {
                self.ask_until(timeout, |timeout| Request::wait_for_io_fault { fault, timeout })
            }
            Request::wait_for_torn_write { timeout } => {
                self.ask_until(timeout, |timeout| Request::wait_for_torn_write { timeout })
            }
            Request::catch_at_work { timeout } => {
                self.ask_until(timeout, |timeout| Request::catch_at_work { timeout })
            }
            Request::probe_stalls { fault } => {
                self.ask_until(FIRST_STALL, |_| Request::probe_stalls { fault })
            }
            // The way around a disk leads through a file that only the supervisor has open.
            Request::data_path {} => Ok(Response::data_path(None)),
            request => self.ask(request),
        }
    }

    fn is_ours(&self) -> bool {
        false
    }
}
