//! Draws the faults that a user's host has only if it says so.

use partita_protocols::{NodeId, Random};
use rand::RngExt;
use rand::seq::IndexedRandom;

use super::membership::{self, Timing};
use super::{ClusterView, split};
use crate::schedule::{Entry, Fault};

/// The share of a host's own faults after which their node is cut off, so that it loses its leader or its followers meanwhile.
const WITH_CUT: f64 = 0.3;

#[derive(Clone, Debug)]
pub(crate) enum OptionalFault {
    Action(String),
    FailurePoint(String),
    ChangeMembers,
    RepeatRequest,
    /// A node is killed in a write, reads that back, and then loses its power.
    KillAndPowerCut,
}

impl OptionalFault {
    /// `nodes` has the victim first.
    pub(super) fn draw(
        &self,
        random: &mut Random,
        view: &ClusterView,
        nodes: &[NodeId],
        timing: Timing,
    ) -> Vec<Entry> {
        let (node, at_us, election) = (nodes[0], view.now + 1, timing.apart);
        let entry = |delay, fault, for_us| Entry {
            at_us: at_us + delay,
            fault,
            for_us,
        };
        let own = match self.clone() {
            OptionalFault::Action(name) => {
                let other = *nodes.get(1).unwrap_or(&node);
                entry(0, Fault::Action { name, node, other }, 0)
            }
            OptionalFault::FailurePoint(name) => {
                let longest = *[election / 4, election, 8 * election]
                    .choose(random)
                    .unwrap_or(&election);
                entry(
                    0,
                    Fault::FailurePoint { name, node },
                    random.random_range(longest / 4..longest),
                )
            }
            OptionalFault::RepeatRequest => entry(0, Fault::RepeatRequest(node), 0),
            OptionalFault::ChangeMembers => return membership::change_several(random, view, timing),
            OptionalFault::KillAndPowerCut => {
                let (killed_for, up_for) = (timing.cut_within, random.random_range(1..2 * election));
                return vec![
                    entry(0, Fault::KillAtSync(node), killed_for),
                    entry(killed_for + up_for, Fault::Crash(vec![node]), killed_for),
                ];
            }
        };
        let (delay, cut_for) = (
            random.random_range(1..election),
            random.random_range(timing.cut_for),
        );
        let cut =
            (random.random_bool(WITH_CUT)).then(|| entry(delay, split(nodes, 1, false), cut_for + election));
        [own].into_iter().chain(cut).collect()
    }
}
