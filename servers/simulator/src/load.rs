//! What clients do, and who judges what they are answered.

use partita_protocols::store::Answer;
use partita_protocols::{Command, NodeId, Protocol, Random, Serves};

use crate::lists::Lists;
use crate::registers::Registers;
use crate::report::Options;

/// What a client wants.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Ask {
    /// That a command be applied.
    Apply(Command),
    /// To read, by a command that changes nothing.
    Query(Command),
}

/// How a request ended, as its client sees it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Ended {
    /// It was answered.
    Answer(Answer),
    /// It certainly had no effect.
    Refused,
    /// It may have had an effect, or may have one later.
    Unknown,
}

/// A client began a request, or saw it end.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ClientEvent {
    /// When, in virtual microseconds.
    pub time_us: u64,
    /// Which client, by its number.
    pub client: usize,
    /// The node that it asked.
    pub node: NodeId,
    /// What it did or saw.
    pub what: ClientDid,
}

/// What a client did or saw.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ClientDid {
    /// It asked for this.
    Asked(Ask),
    /// Its request ended so.
    Saw(Ended),
}

/// What clients do, and what they may be answered. Each client does one thing at a time.
pub trait Load {
    /// What the client wants next; nothing if it has nothing to do for a moment.
    fn ask(&mut self, client: usize, now_us: u64) -> Option<Ask>;

    /// Whatever is drawn from here on is drawn from this seed. Where operations are left out of a run, what the others are
    /// must not depend on how many came before.
    fn reseed(&mut self, seed: u64);

    /// What it wanted last has ended. Says what is wrong with that.
    fn settle(&mut self, client: usize, ended: Ended, now_us: u64) -> Result<(), String>;
}

/// What clients of a protocol do if nothing else is said.
pub(crate) fn of<P: Protocol>(options: &Options, random: Random) -> Box<dyn Load> {
    match P::FACTS.serves {
        Serves::Store => Box::new(Lists::new(options.clients, random)),
        Serves::WriteOnceRegisters if options.stress.is_some() => Box::new(Registers::contended(random)),
        Serves::WriteOnceRegisters => Box::new(Registers::new(random)),
    }
}
