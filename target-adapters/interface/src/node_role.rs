//! Roles: the kinds of node in a cluster whose nodes are not all alike, such as controllers and brokers.

/// A kind of node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Role {
    /// Its name, as in `kill@broker`.
    pub name: &'static str,
    /// How many nodes have it; `None` for the last role, if it takes all remaining nodes.
    pub nodes: Option<usize>,
    /// Whether clients are dealt to its nodes.
    pub serves_clients: bool,
    /// Whether its nodes listen on their port. If not, only their processes show that they are there.
    pub has_port: bool,
    /// Whether its nodes are those of another target, and not the user's program.
    pub is_shipped: bool,
    /// The indexes of the roles that start before it. They form no cycle.
    pub depends_on: &'static [usize],
    /// The roles among `depends_on` that must also be ready.
    pub waits_for: &'static [usize],
    /// The indexes of the roles to which it may send requests.
    pub calls: &'static [usize],
    /// When its nodes are started again.
    pub restart: Restart,
    /// Whether a run may restart its nodes, to see if that frees work which stands still.
    pub is_restarted_when_stuck: bool,
}

/// After which exits of its own a node is started again.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Restart {
    /// After none.
    No,
    /// At most so many times, if there is a limit.
    OnFailure(Option<u64>),
    /// After every exit.
    Always,
}

impl Role {
    /// A role of this many nodes, or of the remaining ones.
    pub const fn new(name: &'static str, nodes: Option<usize>) -> Role {
        Role {
            name,
            nodes,
            serves_clients: true,
            has_port: true,
            is_shipped: false,
            depends_on: &[],
            waits_for: &[],
            calls: &[],
            restart: Restart::No,
            is_restarted_when_stuck: false,
        }
    }

    /// Whether it runs to its end before the load, as a migration does. It has no node then, so no fault is spent on it.
    pub fn is_job(&self) -> bool {
        self.nodes == Some(0)
    }

    /// The indexes of the nodes that have the role with this index, in a cluster of this size.
    pub fn members(roles: &[Role], role: usize, nodes: usize) -> std::ops::Range<usize> {
        let start: usize = roles[..role].iter().filter_map(|role| role.nodes).sum();
        start.min(nodes)..roles[role].nodes.map_or(nodes, |count| nodes.min(start + count))
    }

    /// The indexes of the roles in waves, of which each depends only on earlier ones. Roles that would wait for ever are left out.
    pub fn start_order(roles: &[Role]) -> Vec<Vec<usize>> {
        let mut waves: Vec<Vec<usize>> = Vec::new();
        loop {
            let started = waves.concat();
            let is_due = |at: &usize| {
                !started.contains(at) && roles[*at].depends_on.iter().all(|it| started.contains(it))
            };
            match Vec::from_iter((0..roles.len()).filter(is_due)) {
                wave if wave.is_empty() => return waves,
                wave => waves.push(wave),
            }
        }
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
