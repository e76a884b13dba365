//! What simulated clients request, and how their answers are checked.

mod single_writer_lists;
mod unique_appends;
mod write_once_registers;

use partita_protocols::store::Answer;
use partita_protocols::{Command, NodeId, Protocol, Random, Serves};

pub use self::single_writer_lists::Lists;
pub(crate) use self::unique_appends::UniqueAppends;
pub use self::write_once_registers::Registers;
use crate::options::Options;

/// A request of a client.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ClientRequest {
    /// A command that goes through the log.
    Apply(Command),
    /// A command that only reads.
    Query(Command),
}

/// How a request ended, as its client sees it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ClientResponse {
    /// The request was answered.
    Answer(Answer),
    /// The request certainly had no effect.
    Refused,
    /// The request may have had an effect, or may have one later.
    Unknown,
}

/// A client began a request, or saw it end.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ClientEvent {
    /// When, in simulated microseconds.
    pub time_us: u64,
    /// The number of the client.
    pub client: usize,
    /// The node that it asked.
    pub node: NodeId,
    /// What it did or saw.
    pub what: ClientEventKind,
}

/// What a client did or saw.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ClientEventKind {
    /// The client sent this request.
    Asked(ClientRequest),
    /// The client got this response.
    Saw(ClientResponse),
}

/// Generates the requests of clients and checks the responses. Each client has one request at a time.
pub trait Load {
    /// The client's next request; `None` if it has nothing to do for now.
    fn ask(&mut self, client: usize, now_us: u64) -> Option<ClientRequest>;

    /// Restarts all random choices from this seed. When a run is minimized, an operation must not depend on how many came
    /// before it.
    fn reseed(&mut self, seed: u64);

    /// The client's last request has ended. An error describes a violation.
    fn settle(&mut self, client: usize, ended: ClientResponse, now_us: u64) -> Result<(), String>;

    /// Whether clients ever send a [`ClientRequest::Query`]. If not, writes alone show that the cluster makes progress.
    fn has_reads(&self) -> bool {
        true
    }
}

/// The built-in load of a protocol.
pub(crate) fn of<P: Protocol>(options: &Options, random: Random) -> Box<dyn Load> {
    match P::FACTS.serves {
        Serves::Store => Box::new(Lists::new(options.clients, random)),
        Serves::WriteOnceRegisters if options.stress.is_some() => Box::new(Registers::contended(random)),
        Serves::WriteOnceRegisters => Box::new(Registers::new(random)),
    }
}
