//! The names of the servers. A name is a server's identity in Raft, and one that was removed is not taken back for five minutes
//! (`raft.go`, `trackPeer`). So a node that comes back with an empty disk gets a new one: `n2`, then `n2~1`, then `n2~2`.

use std::collections::BTreeMap;
use std::sync::Mutex;

use crate::{Node, Start, lock};

const SEPARATOR: char = '~';

/// By node: how often it got a new name, and whether the last one was removed.
#[derive(Default)]
pub(super) struct ServerNames(Mutex<BTreeMap<String, (u32, bool)>>);

impl ServerNames {
    pub(super) fn current(&self, node: &Node) -> String {
        match lock(&self.0).get(&node.name) {
            Some((count @ 1.., _)) => format!("{}{SEPARATOR}{count}", node.name),
            _ => node.name.clone(),
        }
    }

    pub(super) fn has_renamed(&self) -> bool {
        lock(&self.0).values().any(|it| it.0 > 0)
    }

    pub(super) fn note_removed(&self, node: &Node) {
        lock(&self.0).entry(node.name.clone()).or_default().1 = true;
    }

    /// The name to start a node with. It changes once for each removal, however many commands are made.
    pub(super) fn at_start(&self, node: &Node, start: Start) -> String {
        if let (Start::Joining, Some((count, is_removed @ true))) = (start, lock(&self.0).get_mut(&node.name))
        {
            (*count, *is_removed) = (*count + 1, false);
        }
        self.current(node)
    }
}

/// The node that has or had this server's name.
pub(super) fn node_of(cluster: &[Node], server: &str) -> Option<usize> {
    let find = |name: &str| cluster.iter().position(|node| node.name == name);
    find(server).or_else(|| find(server.rsplit_once(SEPARATOR)?.0))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_node_gets_one_new_name_for_each_removal() {
        let (cluster, names) = (crate::tests::cluster(), ServerNames::default());
        assert_eq!(names.at_start(&cluster[1], Start::Member), "n2");
        for expected in ["n2~1", "n2~2"] {
            for _ in 0..2 {
                names.note_removed(&cluster[1]);
            }
            for _ in 0..2 {
                assert_eq!(names.at_start(&cluster[1], Start::Joining), expected);
            }
            assert_eq!(node_of(&cluster, expected), Some(1));
        }
        assert_eq!(names.current(&cluster[0]), "n1");
        assert_eq!(node_of(&cluster, "n4~1"), None);
    }
}
