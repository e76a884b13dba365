//! A linearizable read sees every command that any node had applied before it began (Ongaro's thesis, section 6.4).
//!
//! A lease rests on clocks, and few libraries promise it under every fault. So a read with a lease breaks an invariant of its own, whose
//! suppression hides nothing else.
//!
//! A follower may apply a command before its leader does. If only the leader answers clients, a read may still come before that command.

use super::{Breach, InPaxos, Invariant, NodeStep};
use crate::event::Content;
use crate::evidence::{APPLY, LEASED, READ, UNLEASED};
use crate::node::Shown;

pub(crate) const INVARIANT: Invariant = Invariant {
    name: "read-up-to-date",
    needs: &[READ | UNLEASED | APPLY],
    in_paxos: InPaxos::Same,
    start: || Box::new(|step| check(step).filter(|_| step.event.lease != Some(true))),
};

pub(crate) const WITH_LEASE: Invariant = Invariant {
    name: "lease-kept",
    needs: &[READ | LEASED | APPLY],
    in_paxos: InPaxos::Same,
    start: || Box::new(|step| check(step).filter(|_| step.event.lease == Some(true))),
};

fn check(
    &NodeStep {
        cluster,
        node,
        event,
        effect,
    }: &NodeStep<'_>,
) -> Option<Breach> {
    let read = effect.read?;
    // The line of an entry may come before the state has it.
    let index = event.index?.max(node.applied);
    let missed = |(highest, line): Shown<u64>| {
        let later = (index < highest).then(|| cluster.applied.range(index + 1..=highest))?;
        let (command, _) = later
            .rev()
            .find(|it| matches!(it.1.content, Content::Command(_)))?;
        let what = format!(
            "answered a read from its state at entry {index}, although entry {command} had been applied before the read arrived"
        );
        Some(Breach::new(what, [line, read.line]))
    };
    let condition = "the followers that had applied it answer no clients";
    missed(read.before.visible).or_else(|| Some(missed(read.before.applied)?.safe_if(Some(condition))))
}
