//! The load of a user's host: appends of values that come only once, and reads of the whole list. The caller checks the history.

use partita_protocols::store::{Command, Operation, Value};
use partita_protocols::{Encode, Random};
use rand::{RngExt, SeedableRng};

use super::{ClientRequest, ClientResponse, Load};

/// One list is enough, since consensus does not look at keys, and each read of it shows the order of all appends.
const KEY: &str = "x";
const APPEND_SHARE: f64 = 0.55;

#[derive(Debug)]
pub(crate) struct UniqueAppends {
    random: Random,
    last_value: i64,
}

impl UniqueAppends {
    pub(crate) fn new(random: Random) -> UniqueAppends {
        UniqueAppends {
            random,
            last_value: 0,
        }
    }
}

impl Load for UniqueAppends {
    fn ask(&mut self, _client: usize, _now_us: u64) -> Option<ClientRequest> {
        let command = |operation| {
            let session = None;
            Command { session, operation }.to_bytes().into()
        };
        let key = KEY.to_owned();
        if !self.random.random_bool(APPEND_SHARE) {
            return Some(ClientRequest::Query(command(Operation::Read { key })));
        }
        self.last_value += 1;
        let value = Value::Int(self.last_value);
        Some(ClientRequest::Apply(command(Operation::Append { key, value })))
    }

    fn reseed(&mut self, seed: u64) {
        // The clients get the same seed, and the choice of a node must not decide the function.
        self.random = Random::seed_from_u64(!seed);
    }

    fn settle(&mut self, _client: usize, _ended: ClientResponse, _now_us: u64) -> Result<(), String> {
        Ok(())
    }
}
