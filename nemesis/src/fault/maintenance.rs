//! The upkeep of a store with revisions: compacting its history, and defragmenting its files.

use std::collections::BTreeSet;

use futures_util::future::join_all;
use partita_generator::possible_fault::FaultRole;
use partita_generator::random;
use rand::seq::IndexedRandom as _;

use super::builtin_definition::Builtin;
use super::injection_context::{Hit, Injection, nothing_to_heal};
use super::{Allowed, Changed, Maintenance, Setting};
use crate::fault_evidence::FaultEvidence;
use crate::shape::nodes::{ALL, LEADER, ONE};
use crate::shape::shapes;

pub(super) const COMPACT: Builtin = Builtin {
    name: "compact",
    summary: "Makes the cluster discard its history before the current revision, or a recent one. Nothing to heal.",
    nodes_were: "told to compact the history",
    shapes: shapes![ONE, LEADER],
    needs_maintenance: true,
    lasts: false,
    roles: &[FaultRole::Storm, FaultRole::Rewrite],
    settings: &[BEHIND],
    inject: |hit| {
        let drawn = DRAWN_BEHIND.choose(&mut random(hit.seed, "behind")).copied();
        let behind = hit.settings.whole(BEHIND.name).or(drawn).unwrap_or(0);
        Box::pin(async move { inject(hit, &[Maintenance::Compact { behind }]).await })
    },
    ..Builtin::PLAIN
};

pub(super) const DEFRAGMENT: Builtin = Builtin {
    name: "defragment",
    summary: "Makes nodes rewrite their database files, and serve no requests meanwhile. Nothing to heal.",
    nodes_were: "told to defragment",
    shapes: shapes![ONE, ALL, LEADER],
    needs_maintenance: true,
    lasts: false,
    roles: &[FaultRole::Storm, FaultRole::Rewrite],
    inject: |hit| Box::pin(inject(hit, &[Maintenance::Defragment])),
    ..Builtin::PLAIN
};

const BEHIND: Setting = Setting {
    name: "behind",
    summary: "how many revisions before the current one are kept",
    allowed: Allowed::Whole {
        least: 0,
        most: 1_000_000,
    },
};

/// Most bugs show at the current revision.
const DRAWN_BEHIND: [u64; 6] = [0, 0, 0, 1, 5, 50];

/// Gives all victims the tasks, one after the other.
pub(super) async fn inject(hit: Hit<'_>, tasks: &[Maintenance]) -> Injection {
    let (operator, running) = (hit.operator()?, hit.running()?);
    let (mut nodes, mut evidence) = (BTreeSet::new(), FaultEvidence::default());
    for &task in tasks {
        let answers = join_all(running.iter().map(|&node| operator.maintain(node, task))).await;
        for (&node, answer) in running.iter().zip(answers) {
            let name = hit.cluster.name(node);
            match answer {
                Ok(seen) => evidence.note(format!("{name}: {seen}")),
                Err(Changed::Rejected(why)) => {
                    evidence.note(format!("{name} refused: {why}"));
                    continue;
                }
                // Another fault may have stopped the node meanwhile.
                Err(Changed::Unknown(why)) => evidence.doubt(format!("{name} was asked: {why}")),
                Err(Changed::Done) => evidence.doubt(format!("{name} says that it is done")),
            }
            nodes.insert(node);
        }
    }
    if nodes.is_empty() {
        return Err(evidence.to_string());
    }
    Ok(hit.injected(Vec::from_iter(nodes), evidence, nothing_to_heal))
}
