//! The interface to a node. Everything that the cluster or a built-in fault does to a node is a [`Request`].
//!
//! Requests and responses are plain, serialisable data, and each request runs to its end beside the node, with its loops and
//! probes. A pid in one only identifies a process to the node that reported it. So a [`Node`] can be on another machine, where an
//! agent passes its requests to a [`LocalNode`].
//!
//! - [`requests`]: the list of requests. To add one, add a line there and a method of that name to `LocalNode`.
//! - [`local`]: a node that Partita starts on this machine.
//! - [`virtual_node`]: one that it runs in virtual time.
//! - [`AttachedNode`]: a node that somebody else started.
//! - [`process_spec`]: how a node is started, and the state of its process.

mod local;
mod process_spec;
mod requests;
#[cfg(test)]
mod tests;
mod virtual_node;

use std::{fmt, io};

use serde::{Deserialize, Serialize};

pub use local::{
    CommandEnd, DATA_AT_CRASH, EARLIER_CRASHES, KeptData, Place, ProcessThreads, RecordedDisk, StateFolder,
};
pub(crate) use local::{LocalNode, Pipes, Resource, Root, Supervised, poll, read_from, tail, tied_to_thread};
pub(crate) use local::{run_bounded, unpack_kept_data};
pub use process_spec::{CommandSpec, Exit, ProcessState, UnexpectedExit};
pub(crate) use requests::{Request, Response};
pub(crate) use virtual_node::VirtualNode;

/// Carries out requests on one node. Call it through the typed methods that [`requests`] defines on `dyn Node`.
pub(crate) trait Node: fmt::Debug + Send + Sync + 'static {
    /// Blocks until the request is done. The error says why this node can't serve it at all.
    fn handle(&self, request: Request) -> Result<Response, String>;

    /// Itself, if this process runs it in real time.
    fn local(&self) -> Option<&LocalNode> {
        None
    }

    /// What people should call the number that tells its processes apart.
    fn word_for_pid(&self) -> &'static str {
        "pid"
    }

    /// Whether it ends with the run.
    fn is_ours(&self) -> bool {
        true
    }

    /// Why its agent is gone, if it has one and that is so.
    fn why_lost(&self) -> Option<String> {
        None
    }

    /// What has happened to it, other than faults, that can make a correct system look slow or unavailable.
    fn disturbance(&self) -> Option<String> {
        None
    }

    /// Makes its agent heal everything and end, and waits for that.
    fn dismiss(&self) {}
}

/// A node of a cluster that already runs. Partita has no access to its process, disk or clocks.
#[derive(Debug)]
pub(crate) struct AttachedNode;

impl Node for AttachedNode {
    fn handle(&self, request: Request) -> Result<Response, String> {
        match request {
            // Nothing was done to it here, so nothing can be left.
            Request::leftovers {} => Ok(Response::leftovers(Vec::new())),
            _ => Err("Partita did not start this node".into()),
        }
    }
}

/// An [`io::Error`] as plain data.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum OsError {
    Errno(i32),
    Other(String),
}

impl From<io::Error> for OsError {
    fn from(error: io::Error) -> OsError {
        let errno = error.raw_os_error();
        errno.map_or_else(|| OsError::Other(error.to_string()), OsError::Errno)
    }
}

impl From<OsError> for io::Error {
    fn from(error: OsError) -> io::Error {
        match error {
            OsError::Errno(errno) => io::Error::from_raw_os_error(errno),
            OsError::Other(message) => io::Error::other(message),
        }
    }
}
