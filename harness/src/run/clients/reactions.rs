//! Decides what each client may do while faults are in force to which the load [reacts](Reaction).

use std::collections::{BTreeMap, BTreeSet};

use partita_generator::faults::PlannedFault;
use partita_generator::reaction::Reaction;
use partita_history::{FaultOutcome, FaultPhase, FaultValue};
use partita_stored_run::node_record::LEADER;

/// What a client may do next, from the most to the least.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Allowed {
    Anything,
    /// Anything, but as a new client: this one would go back to a node that is to get no writes.
    AnythingAnew,
    Reads,
    Nothing,
}

/// The client that asks.
#[derive(Clone, Copy)]
pub(super) struct Asker<'a> {
    /// The node that it was made for.
    pub(super) home: &'a str,
    /// The node that has last answered it.
    pub(super) served_by: Option<&'a str>,
    /// Whether it makes the workload's writes.
    pub(super) is_writer: bool,
}

/// A fault with a reaction. Times are on the run's clock.
#[derive(Debug)]
struct Watched {
    reaction: Reaction,
    length: u64,
    phase: Option<(FaultPhase, u64)>,
    victims: BTreeSet<String>,
    /// Whether a victim was the leader, and no other node has been seen to lead since.
    awaits_successor: bool,
    has_written: bool,
}

/// The faults with a reaction, by their ids.
#[derive(Debug, Default)]
pub(crate) struct Reactions(BTreeMap<u64, Watched>);

impl Reactions {
    pub(crate) fn new(faults: &[PlannedFault]) -> Reactions {
        Reactions(BTreeMap::from_iter(faults.iter().filter_map(|fault| {
            let watched = Watched {
                reaction: Reaction::of(&fault.settings)?,
                length: fault.for_ms.saturating_mul(1_000_000),
                phase: None,
                victims: BTreeSet::new(),
                awaits_successor: false,
                has_written: false,
            };
            Some((fault.id, watched))
        })))
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// A fault has reached a phase.
    pub(crate) fn note_fault(&mut self, fault: &FaultValue, now: u64) {
        if fault.outcome == Some(FaultOutcome::Skipped) {
            self.0.remove(&fault.id);
        }
        let Some(watched) = self.0.get_mut(&fault.id) else {
            return;
        };
        watched.phase = Some((fault.phase, now));
        if fault.phase == FaultPhase::Injected {
            watched.victims = victims(fault);
            let has_led = |node| fault.roles.get(node).is_some_and(|role| role == LEADER);
            watched.awaits_successor = watched.victims.iter().any(has_led);
        }
    }

    /// This node says that it leads.
    pub(crate) fn note_leader(&mut self, node: &str) {
        for watched in self.0.values_mut() {
            watched.awaits_successor &= watched.victims.contains(node);
        }
    }

    /// A client of this node has begun a write.
    pub(super) fn note_write(&mut self, home: &str) {
        for watched in self.0.values_mut() {
            watched.has_written |= watched.victims.contains(home);
        }
    }

    pub(super) fn allowed(&self, asker: Asker<'_>, now: u64) -> Allowed {
        let each = self.0.values().map(|it| it.allowed(asker, now));
        each.max().unwrap_or(Allowed::Anything)
    }
}

impl Watched {
    fn allowed(&self, asker: Asker<'_>, now: u64) -> Allowed {
        use FaultPhase::{Healed, Injected, Planned};
        let Some((phase, since)) = self.phase else {
            return Allowed::Anything;
        };
        let is_first_half = now.saturating_sub(since) < self.length / 2;
        let is_at_victim = self.victims.contains(asker.home);
        let was_sent_to_victim = asker.served_by.is_some_and(|it| self.victims.contains(it));
        match (self.reaction, phase) {
            // The fault is in force before its probe has ended and named the victims.
            (Reaction::Reads, Planned) => Allowed::Reads,
            (Reaction::Reads, Injected) if is_at_victim => Allowed::Reads,
            (Reaction::Reads, Injected) if was_sent_to_victim && self.awaits_successor => Allowed::Reads,
            (Reaction::Reads, Injected) if was_sent_to_victim && asker.is_writer => Allowed::AnythingAnew,
            (Reaction::OneWrite, Injected) if is_at_victim && asker.is_writer && !self.has_written => {
                match asker.served_by.is_none_or(|it| it == asker.home) {
                    true => Allowed::Anything,
                    false => Allowed::AnythingAnew,
                }
            }
            (Reaction::OneWrite, Planned | Injected) => Allowed::Nothing,
            (Reaction::Rest, Injected) if !is_first_half => Allowed::Nothing,
            (Reaction::Rest, Healed) if is_first_half => Allowed::Nothing,
            _ => Allowed::Anything,
        }
    }
}

/// The nodes that a fault hits. Of a fault on links, those are the nodes that lose the most peers, and of these the ones that hear least.
fn victims(fault: &FaultValue) -> BTreeSet<String> {
    let mut lost = BTreeMap::<&str, (BTreeSet<&str>, usize)>::new();
    for (from, to) in fault.links.iter().filter_map(|it| it.split_once('>')) {
        lost.entry(from).or_default().0.insert(to);
        let (peers, unheard) = lost.entry(to).or_default();
        peers.insert(from);
        *unheard += 1;
    }
    let losses = lost
        .iter()
        .map(|(node, (peers, unheard))| (*node, (peers.len(), *unheard)));
    match losses.clone().map(|it| it.1).max() {
        Some(most) => losses
            .filter(|it| it.1 == most)
            .map(|it| it.0.to_owned())
            .collect(),
        None => fault.nodes.iter().cloned().collect(),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::Allowed::{Anything, AnythingAnew, Nothing, Reads};
    use super::*;

    const ISOLATED: [&str; 4] = ["n1>n2", "n2>n1", "n1>n3", "n3>n1"];
    const SECOND: u64 = 1_000_000_000;

    /// The reactions to one fault of two seconds.
    fn reactions(load: &str) -> Reactions {
        let fault = json!({
            "id": 0, "at_ms": 0, "for_ms": 2000, "fault": "partition", "shape": "", "seed": 0, "settings": {"load": load},
        });
        Reactions::new(&[serde_json::from_value(fault).unwrap()])
    }

    fn phase(phase: &str, links: &[&str]) -> FaultValue {
        let value = json!({"phase": phase, "links": links, "nodes": ["n1"], "roles": {"n1": "leader"}});
        serde_json::from_value(value).unwrap()
    }

    /// For a writer at n1, one at n2, and one of n3 that n1 has answered.
    fn allowed(reactions: &Reactions, now: u64) -> [Allowed; 3] {
        [("n1", "n1"), ("n2", "n2"), ("n3", "n1")].map(|(home, served_by)| {
            let asker = Asker {
                home,
                served_by: Some(served_by),
                is_writer: true,
            };
            reactions.allowed(asker, now)
        })
    }

    #[test]
    fn no_write_reaches_a_leader_that_is_cut_off_and_its_successor_gets_some() {
        let mut reactions = reactions("reads");
        assert_eq!(allowed(&reactions, 0), [Anything; 3]);
        reactions.note_fault(&phase("planned", &[]), 0);
        assert_eq!(allowed(&reactions, 0), [Reads; 3]);
        reactions.note_fault(&phase("injected", &ISOLATED), 0);
        reactions.note_leader("n1");
        assert_eq!(allowed(&reactions, 0), [Reads, Anything, Reads]);
        reactions.note_leader("n2");
        assert_eq!(allowed(&reactions, 0), [Reads, Anything, AnythingAnew]);
        reactions.note_fault(&phase("healed", &ISOLATED), 0);
        assert_eq!(allowed(&reactions, 0), [Anything; 3]);
    }

    #[test]
    fn one_write_goes_to_a_deaf_follower_and_then_all_rest() {
        let mut reactions = reactions("one-write");
        reactions.note_fault(&phase("injected", &["n1>n2"]), 0);
        assert_eq!(allowed(&reactions, 0), [Nothing, Anything, Nothing]);
        reactions.note_write("n2");
        assert_eq!(allowed(&reactions, 0), [Nothing; 3]);
    }

    #[test]
    fn a_rest_spans_the_healing() {
        let mut reactions = reactions("rest");
        reactions.note_fault(&phase("injected", &[]), 0);
        assert_eq!(
            [0, SECOND].map(|now| allowed(&reactions, now)[1]),
            [Anything, Nothing]
        );
        reactions.note_fault(&phase("healed", &[]), 2 * SECOND);
        assert_eq!(
            [2, 3].map(|now| allowed(&reactions, now * SECOND)[1]),
            [Nothing, Anything]
        );
    }

    #[test]
    fn a_fault_that_is_skipped_holds_nobody_back() {
        let mut reactions = reactions("one-write");
        reactions.note_fault(&phase("planned", &[]), 0);
        let skipped = FaultValue {
            outcome: Some(FaultOutcome::Skipped),
            ..phase("injected", &[])
        };
        reactions.note_fault(&skipped, 0);
        assert_eq!(allowed(&reactions, 0), [Anything; 3]);
    }
}
