//! Single-writer lists: a load that is nearly free to check.
//!
//! Every second client owns a list, to which it appends 1, 2, 3 and so on, retrying each until it is acknowledged. All
//! clients read all lists. The read-only clients matter: one whose append hangs at an isolated leader does not see what
//! that leader serves meanwhile.
//!
//! A read must return `1..=k`. With one writer, it is linearizable if and only if k is at least what was acknowledged or
//! read before the read began, and at most what the owner had begun to append when it ended.

use partita_protocols::store::{Answer, Command, Operation, SessionSequence, Value};
use partita_protocols::{Encode, Random};
use rand::{RngExt, SeedableRng};

use super::{ClientRequest, ClientResponse, Load};

/// The lists, and what is known of each.
#[derive(Debug)]
pub struct Lists {
    random: Random,
    lists: Vec<List>,
    in_flight: Vec<Option<InFlight>>,
}

/// A client's list. That of a read-only client stays empty.
#[derive(Clone, Debug, Default)]
struct List {
    /// The last value that its owner has begun to append, and the last that was acknowledged.
    begun: i64,
    acknowledged: i64,
    /// The last value that any read gave.
    seen: i64,
}

#[derive(Clone, Debug)]
enum InFlight {
    Append,
    /// A read of the list of `owner`, with the least length that it may return.
    Read {
        owner: usize,
        at_least: i64,
    },
}

impl Lists {
    /// Empty lists for this number of clients.
    pub fn new(clients: usize, random: Random) -> Lists {
        Lists {
            random,
            lists: vec![List::default(); clients],
            in_flight: vec![None; clients],
        }
    }

    fn check(&mut self, owner: usize, at_least: i64, value: &Value) -> Result<(), String> {
        let items = match value {
            Value::Null => &[][..],
            Value::List(items) => items,
            _ => return Err(format!("the list of {} is {value}", name(owner))),
        };
        let list = &mut self.lists[owner];
        let length = items.len() as i64;
        if let Some((expected, found)) = (1..)
            .zip(items)
            .find(|(expected, item)| **item != Value::Int(*expected))
        {
            return Err(format!(
                "the list of {} has {found} where {expected} should be",
                name(owner)
            ));
        }
        if length < at_least {
            let owner = name(owner);
            return Err(format!(
                "the list of {owner} was read with {length} items, but it had {at_least} before the read began"
            ));
        }
        if length > list.begun {
            let begun = list.begun;
            return Err(format!(
                "the list of {} was read with {length} items, but only {begun} were ever appended",
                name(owner)
            ));
        }
        list.seen = list.seen.max(length);
        Ok(())
    }
}

impl Load for Lists {
    fn ask(&mut self, client: usize, _now_us: u64) -> Option<ClientRequest> {
        let owner = self.random.random_range(0..self.lists.len()) / 2 * 2;
        let mine = &mut self.lists[client];
        let unacknowledged = mine.begun > mine.acknowledged;
        let appends = client.is_multiple_of(2) && (unacknowledged || self.random.random_bool(0.7));
        if !appends {
            let at_least = self.lists[owner].acknowledged.max(self.lists[owner].seen);
            self.in_flight[client] = Some(InFlight::Read { owner, at_least });
            return Some(ClientRequest::Query(read(name(owner))));
        }
        mine.begun = mine.acknowledged + 1;
        let command = Command {
            session: Some(SessionSequence {
                session: name(client),
                sequence: mine.begun.unsigned_abs(),
            }),
            operation: Operation::Append {
                key: name(client),
                value: Value::Int(mine.begun),
            },
        };
        self.in_flight[client] = Some(InFlight::Append);
        Some(ClientRequest::Apply(command.to_bytes().into()))
    }

    fn reseed(&mut self, seed: u64) {
        self.random = Random::seed_from_u64(seed);
    }

    fn settle(&mut self, client: usize, ended: ClientResponse, _now_us: u64) -> Result<(), String> {
        let Some(in_flight) = self.in_flight[client].take() else {
            return Ok(());
        };
        match (in_flight, ended) {
            (InFlight::Append, ClientResponse::Answer(Answer::Done)) => {
                let mine = &mut self.lists[client];
                mine.acknowledged = mine.begun;
                Ok(())
            }
            (InFlight::Read { owner, at_least }, ClientResponse::Answer(Answer::Value(value))) => {
                self.check(owner, at_least, &value)
            }
            (_, ClientResponse::Refused | ClientResponse::Unknown) => Ok(()),
            (InFlight::Append, ClientResponse::Answer(answer)) => {
                Err(format!("{} appended and was answered: {answer}", name(client)))
            }
            (InFlight::Read { .. }, ClientResponse::Answer(answer)) => {
                Err(format!("{} read a list and was answered: {answer}", name(client)))
            }
        }
    }
}

fn read(key: String) -> partita_protocols::Command {
    let command = Command {
        session: None,
        operation: Operation::Read { key },
    };
    command.to_bytes().into()
}

fn name(client: usize) -> String {
    format!("c{client}")
}
