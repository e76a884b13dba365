//! The properties of single-decree Paxos, where each key is an instance (*Paxos Made Simple*).
//!
//! | property | says | paper |
//! |---|---|---|
//! | [`Agreement`] | no two values are decided for a key | 2.1 |
//! | [`OnlyChosenLearned`] | no value is learned that was not chosen | 2.1, 2.3 |
//! | [`BallotsGrow`] | no ballot is used twice | 2.5 |
//! | [`PromiseKept`] | an acceptor accepts nothing below what it promised | 2.2, P1a |
//! | [`AcceptanceKept`] | an acceptor remembers what it accepted | 2.2, 2.5 |
//! | [`P2b`] | once a value is chosen, no other is proposed with a higher ballot | 2.2, P2b |
//! | [`P2c`] | what is proposed follows from what some majority has accepted | 2.2, P2c |
//!
//! The clients check validity: that each decided value was proposed.

mod acceptance_kept;
mod agreement;
mod ballots_grow;
mod observed_acceptances;
mod only_chosen_learned;
mod p2b;
mod p2c;
mod promise_kept;

use std::collections::BTreeMap;

use crate::invariant::{Observed, invariants};
use crate::paxos::{Body, Key, Paxos};
use crate::store::{self, Operation};
use crate::{Command, Decode as _, Effect, NodeId};

invariants! {
    Paxos:
    agreement::Agreement,
    only_chosen_learned::OnlyChosenLearned,
    ballots_grow::BallotsGrow,
    promise_kept::PromiseKept,
    acceptance_kept::AcceptanceKept,
    p2b::P2b,
    p2c::P2c,
}

/// All that a node says in a step.
fn sent_bodies<'a>(observed: &Observed<'a, Paxos>) -> impl Iterator<Item = &'a Body> + use<'a> {
    observed.sent().flat_map(|(_, message)| &message.0)
}

/// What a node that has just started must have recovered: its own earlier statement for each key that it does not know
/// to be decided.
fn to_recover<'a, T>(
    observed: &Observed<'a, Paxos>,
    words: &'a BTreeMap<(NodeId, Key), T>,
) -> impl Iterator<Item = (&'a Key, &'a T)> + use<'a, T> {
    let Observed { node, core, .. } = *observed;
    let words = (core.now == 0).then_some(words).into_iter().flatten();
    let own = words.filter(move |((whose, key), _)| *whose == node && core.decision(key).is_none());
    own.map(|((_, key), word)| (key, word))
}

/// The decisions that a node applies in a step, each with its key; some perhaps twice.
fn decisions<'a>(observed: &Observed<'a, Paxos>) -> impl Iterator<Item = (Key, &'a Command)> + use<'a> {
    let core = observed.core;
    observed.effects.iter().filter_map(move |effect| {
        let Effect::Apply {
            command: Some(command),
            ..
        } = effect
        else {
            return None;
        };
        // What is applied may be a proposal that lost; the decision is what the node knows.
        let Ok(store::Command {
            operation: Operation::Propose { key, .. },
            ..
        }) = store::Command::from_bytes(command)
        else {
            return None;
        };
        let decision = core.decision(&key)?;
        Some((Key::from(key), decision))
    })
}

/// What a command proposes, in words.
fn shown(value: &Command) -> String {
    match store::Command::from_bytes(value) {
        Ok(store::Command {
            operation: Operation::Propose { value, .. },
            ..
        }) => value.to_string(),
        _ => store::text(value),
    }
}
