//! The `write-skew` workload: can two transactions each miss the other's write?

use partita_generator::{Client, Generator, Op, Random};
use partita_history::{OpEvent, Value, object};
use rand::RngExt;

use crate::builtin_definition::Builtin;
use crate::rotating_register_groups::{Groups, read_each};
use crate::settings::KEY_COUNT;
use crate::transactions::{part, txn};

/// A transaction reads two keys, and writes one of them. If two transactions both find neither key, they did not run one after
/// the other. The keys are new, so their absence is what was read, and locks on existing rows don't protect that.
pub(crate) const WRITE_SKEW: Builtin = Builtin {
    name: "write-skew",
    summary: "transactions that read two new keys and write one of them: can two of them both find neither?",
    object: object::MULTI_REGISTER,
    functions: None,
    model: "rw-register",
    remembers: false,
    settings: &[KEY_COUNT],
    generator: |parameters| {
        Box::new(Operations {
            pairs: Groups::new('p', 1, OPS_PER_PAIR, KEYS, parameters),
            last_value: 0,
        })
    },
};

const KEYS: usize = 2;
/// One pair is in use at a time, and only briefly, so that its transactions conflict.
const OPS_PER_PAIR: u32 = 4;
/// The percentage of read-only transactions.
const READS: u32 = 10;

struct Operations {
    pairs: Groups,
    last_value: i64,
}

impl Generator for Operations {
    /// Every client writes: a reader would often take the turn of a transaction that could conflict.
    fn next(&mut self, client: Client, rng: &mut Random) -> Option<Op> {
        let pair = self.pairs.pick(rng);
        let mut parts = read_each(&pair);
        if client.must_read() || rng.random_range(0..100) < READS {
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
