//! The `unique-ids` workload: no id may be given out twice.

use partita_generator::{Client, Generator, Op, Random, UntilOk};
use partita_history::{OpEvent, Value, object};
use rand::RngExt;

use crate::builtin_definition::Builtin;

/// Clients ask a few generators for ids. These last for the whole run, so a new leader that has lost state repeats an id.
pub(crate) const UNIQUE_IDS: Builtin = Builtin {
    name: "unique-ids",
    summary: "ids from several generators: none of them may give one twice",
    object: object::IDS,
    functions: None,
    model: "unique-ids",
    remembers: false,
    settings: &[],
    generator: |_| Box::new(Operations),
};

const GENERATORS: i64 = 3;
/// How many ids to get from each generator after all faults are healed.
const FINAL_IDS: u32 = 10;

struct Operations;

fn generate(generator: i64) -> Op {
    Op::new("generate", Value::Str(format!("i{generator}")), Value::Null)
}

impl Generator for Operations {
    fn next(&mut self, _client: Client, rng: &mut Random) -> Option<Op> {
        Some(generate(rng.random_range(0..GENERATORS)))
    }

    fn update(&mut self, _event: &OpEvent) {}

    fn finally(self: Box<Self>) -> Box<dyn Generator> {
        Box::new(UntilOk::new((0..GENERATORS).map(generate), FINAL_IDS))
    }
}
