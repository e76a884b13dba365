//! No two values are decided for a key.

use std::collections::BTreeMap;

use super::{decisions, shown};
use crate::paxos::{Key, Paxos};
use crate::{Command, Invariant, NodeId, Observed};

/// "Only a single value is chosen" (paper 2.1): no two nodes, and no two incarnations of one, decide differently.
#[derive(Debug, Default)]
pub struct Agreement {
    decided: BTreeMap<Key, (NodeId, Command)>,
}

impl Invariant<Paxos> for Agreement {
    fn name(&self) -> &'static str {
        "agreement"
    }

    fn check(&mut self, observed: &Observed<'_, Paxos>) -> Result<(), String> {
        for (key, value) in decisions(observed) {
            let (first, known) = self
                .decided
                .entry(Key::clone(&key))
                .or_insert_with(|| (observed.node, Command::clone(value)));
            if known != value {
                return Err(format!(
                    "{} decides {} for {key}, but {first} decided {}",
                    observed.node,
                    shown(value),
                    shown(known)
                ));
            }
        }
        Ok(())
    }
}
