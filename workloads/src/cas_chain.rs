//! The `cas-chain` workload: registers in which a lost write can't be covered up by a later one.

use std::collections::BTreeMap;

use partita_generator::{Client, Generator, Op, Random};
use partita_history::{EventType, OpEvent, Value};
use rand::RngExt;

use crate::builtin_definition::Builtin;
use crate::key_rotation::Keys;
use crate::register::{PREFIX, REGISTER};

/// Each value replaces the one before by compare-and-set. A replica that lacks one link of such a chain refuses all later ones, so a
/// single read shows the loss, however much later that replica gets to answer.
pub(crate) const CAS_CHAIN: Builtin = Builtin {
    name: "cas-chain",
    summary: "reads, and compare-and-sets that each build on the last, so that no later write hides a lost one; must be linearizable",
    generator: |parameters| {
        Box::new(Operations {
            keys: Keys::new(PREFIX, KEYS, OPS_PER_KEY, parameters),
            last_value: 0,
            registers: BTreeMap::new(),
        })
    },
    ..REGISTER
};

/// Registers in use at a time. One in so many is no chain, but is overwritten: only there does it show if a write is applied twice.
const KEYS: usize = 3;
const OPS_PER_KEY: u32 = 600;
/// The percentage of reads. After a write whose outcome is unknown, a chain can go on only once it was read.
const READS: u32 = 40;

struct Operations {
    keys: Keys,
    last_value: i64,
    registers: BTreeMap<Value, Register>,
}

struct Register {
    is_chain: bool,
    /// The last value that anybody saw or wrote.
    seen: Value,
}

impl Generator for Operations {
    fn next(&mut self, client: Client, rng: &mut Random) -> Option<Op> {
        if let Some(read) = self.keys.read_old_key(rng) {
            return Some(read);
        }
        let key = self.keys.pick(rng).name;
        if client.must_read() || rng.random_ratio(READS, 100) {
            return Some(Op::new("read", key, Value::Null));
        }
        let (is_chain, seen) = (self.registers.len() % KEYS != KEYS - 1, Value::Null);
        let register = self
            .registers
            .entry(key.clone())
            .or_insert(Register { is_chain, seen });
        self.last_value += 1;
        let value = Value::Int(self.last_value);
        // Maelstrom's nodes have no compare-and-set of a missing key.
        Some(match register.is_chain && !register.seen.is_null() {
            true => Op::new("cas", key, Value::pair(register.seen.clone(), value)),
            false => Op::new("write", key, value),
        })
    }

    fn update(&mut self, event: &OpEvent) {
        let register = event.key.as_ref().and_then(|key| self.registers.get_mut(key));
        if let Some(register) = register.filter(|_| event.kind == EventType::Ok) {
            let link = event.value.as_pair().filter(|_| event.f == "cas");
            register.seen = link.map_or(&event.value, |(_, to)| to).clone();
        }
    }

    fn finally(self: Box<Self>) -> Box<dyn Generator> {
        self.keys.final_reads()
    }
}

#[cfg(test)]
mod tests {
    use partita_generator::random;

    use super::*;
    use crate::Workload;

    #[test]
    fn two_registers_of_three_are_written_once_and_then_only_extended() {
        let (mut generator, mut rng) = (CAS_CHAIN.generator(), random(7, "operations"));
        let (mut store, mut writes) = (BTreeMap::<Value, Value>::new(), BTreeMap::<Value, u32>::new());
        for _ in 0..900 {
            let op = generator.next(Client { process: 0, seat: 0 }, &mut rng).unwrap();
            let key = op.key.clone().unwrap();
            let held = store.entry(key.clone()).or_default();
            match (op.f, op.value.as_pair()) {
                ("read", _) => continue,
                ("cas", Some((from, to))) => assert_eq!(&std::mem::replace(held, to.clone()), from),
                _ => {
                    *held = op.value.clone();
                    *writes.entry(key).or_default() += 1;
                }
            }
            generator.update(&OpEvent {
                key: op.key,
                ..OpEvent::new(0, EventType::Ok, op.f, op.value)
            });
        }
        let mut writes = Vec::from_iter(writes.into_values());
        writes.sort_unstable();
        assert!(matches!(writes[..], [1, 1, many] if many > 100), "{writes:?}");
    }
}
