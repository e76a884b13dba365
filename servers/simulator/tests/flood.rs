//! A protocol whose messages multiply ends in a violation, not in a run without end.

use partita_protocols::{
    Config, Effect, Facts, Input, NodeId, OnDisk, Protocol, Random, RecoverError, Role, Status,
};
use partita_simulator::{Options, simulate};

/// Greets its peers at every tick, and answers every message.
struct Echo(Config);

type Effects = Vec<Effect<u64>>;

impl Protocol for Echo {
    const NAME: &'static str = "echo";
    const FACTS: Facts = Facts::one_log("answers every answer");
    type Message = u64;

    fn recover(config: Config, _: OnDisk<'_>, _: Random, _: &mut Effects) -> Result<Self, RecoverError> {
        Ok(Echo(config))
    }

    fn step(&mut self, input: Input<u64>, effects: &mut Effects) {
        match input {
            Input::Tick => effects.extend(self.0.peers().map(|to| Effect::Send { to, message: 0 })),
            Input::Receive { from: to, message } => effects.push(Effect::Send { to, message }),
            _ => {}
        }
    }

    fn status(&self) -> Status {
        Status {
            role: Role::Follower,
            term: 0,
            leader: None,
            commit: 0,
            applied: 0,
            last_index: 0,
            snapshot_index: 0,
        }
    }

    fn members(&self) -> Vec<NodeId> {
        self.0.members().to_vec()
    }
}

#[test]
fn nodes_that_answer_each_answer_are_stopped() {
    let options = Options {
        spares: 0,
        ..Options::default()
    };
    let violation = simulate::<Echo>(0, &options.guided(0)).violation.unwrap();
    assert_eq!(violation.property, "bounded traffic");
}
