//! The messages of a user's host by their kind, which is the first word of their text.

use std::collections::BTreeMap;

use partita_protocols::NodeId;

/// A kind is rare while it has at most one in so many messages.
const RARE_ONE_IN: u64 = 20;
/// A host that begins each text with a number has no kinds to speak of.
const KINDS_MAX: usize = 64;

#[derive(Default)]
pub(super) struct Sent {
    kinds: Vec<Kind>,
    count: u64,
}

#[derive(Default)]
struct Kind {
    name: String,
    count: u64,
    /// By receiver: the id of the last message, and that of the last before the present leader.
    last: BTreeMap<NodeId, u64>,
    stale: BTreeMap<NodeId, u64>,
}

impl Sent {
    /// Returns whether the message is of a rare kind.
    pub(super) fn add(&mut self, text: &str, to: NodeId, id: u64) -> bool {
        let name = text.split(' ').next().unwrap_or_default();
        let at = self
            .kinds
            .iter()
            .position(|it| it.name == name)
            .unwrap_or(self.kinds.len());
        if at == KINDS_MAX {
            return false;
        }
        if at == self.kinds.len() {
            self.kinds.push(Kind {
                name: name.into(),
                ..Kind::default()
            });
        }
        let kind = &mut self.kinds[at];
        (self.count, kind.count) = (self.count + 1, kind.count + 1);
        kind.last.insert(to, id);
        kind.count * RARE_ONE_IN <= self.count
    }

    /// A new leader has come.
    pub(super) fn outdate(&mut self) {
        self.kinds.iter_mut().for_each(|it| it.stale.append(&mut it.last));
    }

    /// The receivers and ids of the last messages of each kind before the present leader.
    pub(super) fn stale(&self) -> Vec<(NodeId, u64)> {
        self.kinds.iter().flat_map(|it| it.stale.clone()).collect()
    }
}
