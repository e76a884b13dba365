//! The `echo` workload: the first test of a node's messages.

use partita_generator::{Client, Generator, Op, Random, UntilOk};
use partita_history::{OpEvent, Value, object};
use rand::RngExt;

use crate::builtin_definition::Builtin;

pub(crate) const ECHO: Builtin = Builtin {
    name: "echo",
    summary: "texts that must come back unchanged",
    object: object::ECHO,
    functions: None,
    model: "echo",
    remembers: false,
    settings: &[],
    generator: |_| Box::new(Operations),
};

const TEXTS: u32 = 128;

struct Operations;

fn echo(number: u32) -> Op {
    Op {
        f: "echo",
        key: None,
        value: Value::Str(format!("Please echo {number}")),
    }
}

impl Generator for Operations {
    fn next(&mut self, _client: Client, rng: &mut Random) -> Option<Op> {
        Some(echo(rng.random_range(0..TEXTS)))
    }

    fn update(&mut self, _event: &OpEvent) {}

    fn finally(self: Box<Self>) -> Box<dyn Generator> {
        Box::new(UntilOk::new([echo(0)], 2))
    }
}
