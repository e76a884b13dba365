//! Replays the recorded steps of real processes, and checks the invariants after each.

use std::collections::BTreeMap;

use partita_protocols::input_log::Steps;
use partita_protocols::{
    Decode as _, DecodeError, NodeId, OnDisk, Protocol, ProtocolKind, ProtocolVisitor, Random,
};
use rand::SeedableRng as _;

use crate::invariants::{self, Invariant, Observed};
use crate::run_result::Violation;

/// Replays the steps of a real cluster on copies of its protocol cores.
pub trait Repeat {
    /// Repeats the [`Steps`] in these bytes, up to the first violation. Steps that sent a message must come before those that
    /// received it.
    ///
    /// # Errors
    /// When no node of this protocol can have taken these steps.
    fn take(&mut self, bytes: &[u8]) -> Result<Option<Violation>, DecodeError>;

    /// How many steps were repeated.
    fn steps(&self) -> u64;
}

/// Begins a replay for this protocol, before any node has started.
pub fn repeat(protocol: ProtocolKind) -> Box<dyn Repeat> {
    protocol.visit(Begin)
}

struct Begin;

impl ProtocolVisitor for Begin {
    type Output = Box<dyn Repeat>;

    fn visit<P: Protocol + 'static>(self) -> Box<dyn Repeat> {
        let mut invariants = invariants::of::<P>();
        invariants.retain(|invariant| !invariant.needs_time());
        Box::new(Replay {
            cores: BTreeMap::new(),
            invariants,
            steps: 0,
        })
    }
}

struct Replay<P: Protocol> {
    cores: BTreeMap<NodeId, P>,
    invariants: Vec<Box<dyn Invariant<P>>>,
    steps: u64,
}

impl<P: Protocol> Repeat for Replay<P> {
    fn take(&mut self, bytes: &[u8]) -> Result<Option<Violation>, DecodeError> {
        let Steps { node, start, inputs } = Steps::from_bytes(bytes)?;
        if start.as_ref().is_some_and(|start| start.is_new()) {
            self.invariants
                .iter_mut()
                .for_each(|invariant| invariant.replaced(node));
        }
        let mut check = |core: &P, effects: &[_]| {
            self.steps += 1;
            let observed = Observed {
                node,
                core,
                status: core.status(),
                effects,
            };
            invariants::check(&mut self.invariants, &observed).err()
        };
        let mut effects = Vec::new();
        let mut violation = None;
        if let Some(start) = start {
            let disk = OnDisk::new(start.snapshot.as_deref(), &start.records);
            let core = P::recover(start.config, disk, Random::from_seed(start.seed), &mut effects)
                .map_err(|_| DecodeError::Impossible("no node can start from this disk"))?;
            violation = check(&core, &effects);
            self.cores.insert(node, core);
        }
        let core = self.cores.get_mut(&node);
        let core = core.ok_or(DecodeError::Impossible("a node takes steps before its start"))?;
        let step = |input| {
            effects.clear();
            core.step(input, &mut effects);
            check(core, &effects)
        };
        Ok(violation.or_else(|| inputs.into_iter().find_map(step)))
    }

    fn steps(&self) -> u64 {
        self.steps
    }
}

#[cfg(test)]
mod tests {
    use partita_protocols::input_log::Start;
    use partita_protocols::multi_paxos::{Ballot, Message};
    use partita_protocols::{Config, Encode as _, Input, WriteId};

    use super::*;

    /// What is found when a node promises a ballot, and then starts with an empty disk and this configuration.
    fn after_a_lost_disk(configured: fn(Config) -> Config) -> Option<String> {
        let [node, from] = ["n1", "n2"].map(|name| NodeId::new(name).unwrap());
        let config = Config::new(node, [from], 5, 50).unwrap();
        let life = |config, inputs: Vec<Input<Message>>| {
            let start = Some(Start {
                config,
                seed: [0; 32],
                snapshot: None,
                records: Vec::new(),
            });
            Steps { node, start, inputs }.to_bytes()
        };
        let message = Message::Prepare {
            ballot: Ballot { round: 4, node: from },
            first: 1,
            after: None,
        };
        let inputs = vec![Input::Receive { from, message }, Input::Persisted(WriteId(1))];
        let mut cluster = repeat(ProtocolKind::MultiPaxos);
        assert_eq!(cluster.take(&life(config.clone(), inputs)), Ok(None));
        let violation = cluster.take(&life(configured(config), Vec::new())).unwrap();
        assert_eq!(cluster.steps(), 4);
        violation.map(|violation| violation.what)
    }

    #[test]
    fn a_member_must_remember_its_promise_and_its_replacement_need_not() {
        let forgotten = "n1 has forgotten that it promised ballot 4.n2";
        assert_eq!(after_a_lost_disk(|same| same).as_deref(), Some(forgotten));
        assert_eq!(after_a_lost_disk(Config::joining), None);
    }
}
