//! Do two transactions both act on something that the other one changes?

use partita_generator::{Client, Generator, Op, Random};
use partita_history::{OpEvent, Value, object};
use rand::RngExt;

use crate::builtin::Builtin;
use crate::key_groups::{Groups, read_each};
use crate::transactions::{part, txn};

/// A transaction looks whether any of two keys exists, and writes one of them. Of two that both found none, the first would have
/// been seen by the second if one had run after the other. As the keys are new, it is their absence that was read, which locks on
/// rows that exist don't protect.
pub(crate) const WRITE_SKEW: Builtin = Builtin {
    name: "write-skew",
    summary: "transactions that read two new keys and write one of them: can two of them both find neither?",
    object: object::MULTI_REGISTER,
    functions: None,
    model: "rw-register",
    remembers: false,
    settings: &[],
    generator: |_| {
        Box::new(Operations {
            pairs: Groups::new('p', 1, OPS_PER_PAIR, KEYS),
            last_value: 0,
        })
    },
};

const KEYS: usize = 2;
/// One pair is in use at a time, and for a short time: its transactions meet.
const OPS_PER_PAIR: u32 = 4;
/// Of a hundred transactions, this many only read.
const READS: u32 = 10;

struct Operations {
    pairs: Groups,
    last_value: i64,
}

impl Generator for Operations {
    /// Every client writes: one that only read would often take the place of one that could meet another.
    fn next(&mut self, _client: Client, rng: &mut Random) -> Option<Op> {
        let pair = self.pairs.pick(rng);
        let mut parts = read_each(&pair);
        if rng.random_range(0..100) < READS {
            return Some(txn(parts));
        }
        self.last_value += 1;
        let written = &pair[rng.random_range(0..KEYS)];
        parts.push(part("w", written, Value::Int(self.last_value)));
        Some(txn(parts))
    }

    fn update(&mut self, _event: &OpEvent) {}

    fn finally(self: Box<Self>) -> Box<dyn Generator> {
        self.pairs.read_all()
    }
}
