//! The neighbours that the workload `broadcast` suggests to each node.

use serde_json::{Value as Json, json};

/// The names of the topologies that a Maelstrom node can be given. The first is the default.
pub const TOPOLOGIES: [&str; 7] = ["grid", "line", "total", "tree", "tree2", "tree3", "tree4"];

/// The request that gives a node its neighbours in one of the [`TOPOLOGIES`].
pub(super) fn request(topology: &str, nodes: &[&str]) -> Json {
    let of_node = |(at, name): (usize, &&str)| {
        let neighbours = neighbours(topology, at, nodes.len()).into_iter();
        let names: Json = neighbours.map(|neighbour| nodes[neighbour]).collect();
        ((*name).to_owned(), names)
    };
    let map: serde_json::Map<_, _> = nodes.iter().enumerate().map(of_node).collect();
    json!({"type": "topology", "topology": map})
}

/// Nodes may depend on the order, so it is Maelstrom's.
fn neighbours(topology: &str, at: usize, count: usize) -> Vec<usize> {
    let tree = |children: usize| {
        let parent = at.checked_sub(1).map(|before| before / children);
        parent
            .into_iter()
            .chain(at * children + 1..=(at + 1) * children)
            .collect()
    };
    let mut neighbours: Vec<usize> = match topology {
        "line" => at.checked_sub(1).into_iter().chain([at + 1]).collect(),
        "total" => (0..count).filter(|&other| other != at).collect(),
        "tree" | "tree2" => tree(2),
        "tree3" => tree(3),
        "tree4" => tree(4),
        _ => {
            let width = (count - 1).isqrt() + 1;
            let (below, above) = (Some(at + width), at.checked_sub(width));
            let right = (at % width + 1 < width).then_some(at + 1);
            let left = (at % width).checked_sub(1).map(|_| at - 1);
            [below, above, right, left].into_iter().flatten().collect()
        }
    };
    neighbours.retain(|&neighbour| neighbour < count);
    neighbours
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn five_nodes_have_the_neighbours_that_maelstrom_gives_them() {
        for (topology, expected) in [
            (
                "grid",
                json!({"a": ["d", "b"], "b": ["e", "c", "a"], "c": ["b"], "d": ["a", "e"], "e": ["b", "d"]}),
            ),
            (
                "line",
                json!({"a": ["b"], "b": ["a", "c"], "c": ["b", "d"], "d": ["c", "e"], "e": ["d"]}),
            ),
            (
                "tree",
                json!({"a": ["b", "c"], "b": ["a", "d", "e"], "c": ["a"], "d": ["b"], "e": ["b"]}),
            ),
            (
                "tree3",
                json!({"a": ["b", "c", "d"], "b": ["a", "e"], "c": ["a"], "d": ["a"], "e": ["b"]}),
            ),
        ] {
            assert_eq!(
                request(topology, &["a", "b", "c", "d", "e"])["topology"],
                expected,
                "{topology}"
            );
        }
    }

    #[test]
    fn every_topology_is_symmetric_and_connects_all_nodes() {
        for topology in ["grid", "line", "total", "tree2", "tree3", "tree4"] {
            for count in 1..=26 {
                for at in 0..count {
                    let own = neighbours(topology, at, count);
                    assert!(
                        own.iter()
                            .all(|&other| other != at && neighbours(topology, other, count).contains(&at))
                    );
                    assert!(
                        at == 0 || own.iter().any(|&other| other < at),
                        "{topology}: {at} of {count}"
                    );
                }
            }
        }
    }
}
