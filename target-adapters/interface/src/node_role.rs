//! Roles: the kinds of node in a cluster whose nodes are not all alike, such as controllers and brokers.

/// A kind of node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Role {
    /// Its name, as in `kill@broker`.
    pub name: &'static str,
    /// How many nodes have it; `None` for the last role, if it takes all remaining nodes.
    pub nodes: Option<usize>,
}

impl Role {
    /// A role of this many nodes, or of the remaining ones.
    pub const fn new(name: &'static str, nodes: Option<usize>) -> Role {
        Role { name, nodes }
    }

    /// The index of the role that a node has, given by its index in the cluster.
    pub fn of(roles: &[Role], node: usize) -> Option<usize> {
        let mut end = 0_usize;
        roles.iter().position(|role| {
            end = end.saturating_add(role.nodes.unwrap_or(usize::MAX));
            node < end
        })
    }

    /// The sizes of a cluster in which every role has a node, and every node a role.
    pub fn sizes(roles: &[Role]) -> std::ops::RangeInclusive<usize> {
        let least = roles.iter().map(|role| role.nodes.unwrap_or(1)).sum();
        let is_fixed = roles.last().is_some_and(|role| role.nodes.is_some());
        least..=if is_fixed { least } else { usize::MAX }
    }
}
