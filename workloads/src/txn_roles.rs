//! The `txn-roles` workload: each client repeats one transaction, on very few keys.
//!
//! Some anomalies need three particular transactions within a moment, such as a writer, a transaction that has read before it, and
//! a reader of both. Among random transactions that hardly ever happens, as they abort each other first. Here a round fixes three
//! roles, and they meet hundreds of times.

use partita_generator::{Client, Generator, Op, Random};
use partita_history::{OpEvent, Value, object};
use rand::RngExt;

use crate::builtin_definition::Builtin;
use crate::transactions::{part, read, read_all, txn};

pub(crate) const TXN_ROLES: Builtin = Builtin {
    name: "txn-roles",
    summary: "the same transactions in fixed roles on few keys: finds anomalies that need three of them at once",
    object: object::MULTI_LIST,
    functions: None,
    model: "list-append",
    remembers: false,
    settings: &[],
    generator: |_| Box::<Rounds>::default(),
};

const ROLES: usize = 3;
/// The keys of a round: two that all clients share, and three of which each client has one as its own.
const SHARED: u64 = 2;
const OWN: u64 = 3;
/// A round ends with so many appends to one key, so that lists stay short.
const APPENDS_MAX: u32 = 64;

#[derive(Clone, Copy)]
enum Keys {
    Shared(u64),
    Own,
    /// The own keys of all clients.
    AllOwn,
}

#[derive(Default)]
struct Rounds {
    /// How many have begun.
    rounds: u64,
    /// What each role reads, and what it then appends to.
    roles: Vec<(Vec<Keys>, Option<Keys>)>,
    appends: [u32; (SHARED + OWN) as usize],
    last_value: i64,
}

fn key(number: u64) -> Value {
    Value::Str(format!("k{number}"))
}

impl Rounds {
    fn begin(&mut self, rng: &mut Random) {
        let (x, y) = (Keys::Shared(0), Keys::Shared(1));
        let (written, to_read) = [(y, y), (Keys::Own, Keys::AllOwn)][rng.random_range(0..2)];
        let writer = [(vec![], Some(x)), (vec![x], Some(x)), (vec![to_read], Some(x))];
        let third = [
            (vec![x, to_read], None),
            (vec![to_read, x], None),
            (vec![x, to_read, x], None),
            (vec![x, to_read], Some(written)),
        ];
        self.roles = vec![
            writer[rng.random_range(0..writer.len())].clone(),
            (vec![x], Some(written)),
            third[rng.random_range(0..third.len())].clone(),
        ];
        self.rounds += 1;
        self.appends = Default::default();
    }
}

impl Generator for Rounds {
    fn next(&mut self, client: Client, rng: &mut Random) -> Option<Op> {
        if self.roles.is_empty() || self.appends.contains(&APPENDS_MAX) {
            self.begin(rng);
        }
        // The roles move on with each round, so that fewer than three clients play all of them too.
        let player = client.process + self.rounds;
        let numbers = |keys| match keys {
            Keys::Shared(number) => number..number + 1,
            Keys::Own => SHARED + player / ROLES as u64 % OWN..SHARED + player / ROLES as u64 % OWN + 1,
            Keys::AllOwn => SHARED..SHARED + OWN,
        };
        let first = (self.rounds - 1) * (SHARED + OWN);
        let (reads, written) = &self.roles[player as usize % ROLES];
        let reads = reads.iter().flat_map(|&keys| numbers(keys));
        let mut parts = Vec::from_iter(reads.map(|number| read(&key(first + number))));
        for number in written.iter().flat_map(|&keys| numbers(keys)) {
            self.last_value += 1;
            parts.push(part("append", &key(first + number), Value::Int(self.last_value)));
            self.appends[number as usize] += 1;
        }
        // A client that is alone, and only reads, would never end its round.
        if written.is_none() && rng.random_ratio(1, 4 * APPENDS_MAX) {
            self.roles.clear();
        }
        Some(txn(parts))
    }

    fn update(&mut self, _event: &OpEvent) {}

    fn finally(self: Box<Self>) -> Box<dyn Generator> {
        read_all((0..self.rounds * (SHARED + OWN)).map(key), 10)
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use partita_generator::random;

    use super::*;

    #[test]
    fn within_a_round_each_client_repeats_its_transaction_and_the_others_have_other_ones() {
        let (mut rounds, rng) = (Rounds::default(), &mut random(1, ""));
        let mut seen = BTreeSet::new();
        for number in 0..3_000 {
            let process = number % 3;
            let op = rounds.next(Client { process, seat: 0 }, rng).unwrap();
            let parts = Vec::from_iter(op.value.items().iter().map(|part| part.items()[..2].to_vec()));
            seen.insert((rounds.rounds, process, parts));
        }
        let clients = BTreeSet::from_iter(seen.iter().map(|(round, process, _)| (round, process)));
        let shapes = BTreeSet::from_iter(seen.iter().map(|(round, _, parts)| (round, parts)));
        assert!(rounds.rounds > 5);
        assert_eq!([clients.len(), shapes.len()], [seen.len(); 2]);
    }
}
