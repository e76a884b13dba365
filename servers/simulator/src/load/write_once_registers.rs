//! Write-once registers: the load for single-decree consensus.
//!
//! Several clients propose unique values for a register at about the same time, and others read it. The checks are
//! *validity* (the decided value was proposed), *agreement* and *integrity* (all clients see the same value, for ever), and
//! that no read finds the register empty after a client has seen its value.

use std::collections::{BTreeMap, BTreeSet};

use partita_protocols::store::{Answer, Command, Operation, Value};
use partita_protocols::{Encode as _, Random};
use rand::{RngExt, SeedableRng};

use super::{ClientRequest, ClientResponse, Load};

/// The distribution of requests.
#[derive(Clone, Copy, Debug)]
struct Mix {
    /// The number of requests from one new register to the next.
    requests_a_register: u64,
    /// Most requests go to this many newest registers, for which clients compete.
    newest: u64,
    /// Some go to this many recent ones, which a fault may have hit. A few go to any.
    recent: u64,
    /// The share of reads.
    reads: f64,
}

/// The registers, and what is known of each.
#[derive(Debug)]
pub struct Registers {
    random: Random,
    mix: Mix,
    requests: u64,
    registers: BTreeMap<u64, Register>,
    /// What each client waits for.
    in_flight: BTreeMap<usize, Asked>,
}

#[derive(Debug, Default)]
struct Register {
    /// The values that anybody proposed.
    proposed: BTreeSet<i64>,
    /// The decided value, once a client has seen it.
    decided: Option<i64>,
}

/// What a client asked for.
#[derive(Clone, Debug)]
enum Asked {
    Propose {
        register: u64,
    },
    Read {
        register: u64,
        /// Whether a client had seen the decided value before the read began.
        was_decided: bool,
    },
}

impl Load for Registers {
    fn ask(&mut self, client: usize, _now_us: u64) -> Option<ClientRequest> {
        self.requests += 1;
        let newest = self.requests / self.mix.requests_a_register;
        let age = match self.random.random_range(0..10) {
            0..6 => self.random.random_range(0..self.mix.newest),
            6..9 => self.random.random_range(0..self.mix.recent),
            _ => self.random.random_range(0..=newest),
        };
        let register = newest.saturating_sub(age);
        let state = self.registers.entry(register).or_default();
        let key = name(register);
        let reads = self.random.random_bool(self.mix.reads);
        let (asked, operation) = if reads {
            let was_decided = state.decided.is_some();
            (
                Asked::Read {
                    register,
                    was_decided,
                },
                Operation::Read { key },
            )
        } else {
            let value = self.requests.cast_signed();
            state.proposed.insert(value);
            let value = Value::Int(value);
            (Asked::Propose { register }, Operation::Propose { key, value })
        };
        self.in_flight.insert(client, asked);
        let session = None;
        let command = Command { session, operation }.to_bytes().into();
        Some(if reads {
            ClientRequest::Query(command)
        } else {
            ClientRequest::Apply(command)
        })
    }

    fn reseed(&mut self, seed: u64) {
        self.random = Random::seed_from_u64(seed);
    }

    fn settle(&mut self, client: usize, ended: ClientResponse, _now_us: u64) -> Result<(), String> {
        match (self.in_flight.remove(&client), ended) {
            (Some(asked), ClientResponse::Answer(Answer::Value(value))) => self.check(&asked, &value),
            (_, ClientResponse::Answer(answer)) => Err(format!("a register answered: {answer}")),
            (_, ClientResponse::Refused | ClientResponse::Unknown) => Ok(()),
        }
    }
}

impl Registers {
    /// For any number of clients.
    pub fn new(random: Random) -> Registers {
        Registers {
            random,
            mix: Mix {
                requests_a_register: 12,
                newest: 3,
                recent: 30,
                reads: 0.5,
            },
            requests: 0,
            registers: BTreeMap::new(),
            in_flight: BTreeMap::new(),
        }
    }

    /// For few clients that ask at the same moment: they mostly propose for the same register, which is still undecided.
    pub(crate) fn contended(random: Random) -> Registers {
        Registers {
            mix: Mix {
                requests_a_register: 8,
                newest: 1,
                recent: 6,
                reads: 0.3,
            },
            ..Registers::new(random)
        }
    }

    /// Checks an answer.
    fn check(&mut self, asked: &Asked, value: &Value) -> Result<(), String> {
        let (Asked::Propose { register } | Asked::Read { register, .. }) = *asked;
        let name = name(register);
        let Register { proposed, decided } = self.registers.entry(register).or_default();
        match (asked, value) {
            (
                Asked::Read {
                    was_decided: false, ..
                },
                Value::Null,
            ) => Ok(()),
            (Asked::Read { .. }, Value::Null) => {
                let decided = decided.map_or("a value".to_owned(), |value| value.to_string());
                Err(format!(
                    "stale read: {name} was read as empty, but {decided} had been decided before the read"
                ))
            }
            (_, Value::Int(value)) if !proposed.contains(value) => Err(format!(
                "validity: {value} was decided for {name}, but nobody proposed it"
            )),
            (_, Value::Int(value)) => match *decided.get_or_insert(*value) {
                known if known == *value => Ok(()),
                known => Err(format!(
                    "agreement: both {known} and {value} were decided for {name}"
                )),
            },
            _ => Err(format!("{name} was answered {value}")),
        }
    }
}

fn name(register: u64) -> String {
    format!("w{register}")
}

#[cfg(test)]
mod tests {
    use super::*;
    use rand::SeedableRng;

    #[test]
    fn a_violated_property_is_reported_by_name() {
        let mut registers = Registers::new(Random::seed_from_u64(1));
        let proposed = [7, 8].into();
        registers.registers.insert(
            1,
            Register {
                proposed,
                decided: None,
            },
        );
        let propose = Asked::Propose { register: 1 };
        let read = |was_decided| Asked::Read {
            register: 1,
            was_decided,
        };
        let mut check = |asked: &Asked, value| match registers.check(asked, &value) {
            Ok(()) => "fine".to_owned(),
            Err(what) => what.split(':').next().unwrap_or_default().to_owned(),
        };
        assert_eq!(check(&read(false), Value::Null), "fine");
        assert_eq!(check(&propose, Value::Int(9)), "validity");
        assert_eq!(check(&propose, Value::Int(8)), "fine");
        assert_eq!(
            check(&read(false), Value::Null),
            "fine",
            "it may have come before"
        );
        assert_eq!(check(&read(true), Value::Null), "stale read");
        assert_eq!(check(&propose, Value::Int(8)), "fine");
        assert_eq!(check(&read(true), Value::Int(7)), "agreement");
    }
}
