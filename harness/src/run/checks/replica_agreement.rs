//! Checks that the replicas agree, even if no client saw a difference: they must apply the same operations, and those at the
//! same position must have the same state.

use std::collections::BTreeMap;
use std::time::Duration;

use partita_history::printable;
use partita_targets::Checksum;

use crate::verdict::{CheckOutcome, Held};

/// How long nodes may take to reach the same position once all have caught up.
pub(crate) const SAME_POSITION_LIMIT: Duration = Duration::from_secs(10);

/// So many characters of a checksum are shown.
const SUM_MAX: usize = 64;

/// How many blocks of operations are remembered: the newest.
const REMEMBERED: usize = 10_000;

/// Checksums of the operations that nodes applied during the run. A restart may undo a difference before the final states are
/// compared.
#[derive(Debug, Default)]
pub(crate) struct AppliedBlocks {
    /// The checksum of each block by its last position, and the first node that reported it.
    blocks: BTreeMap<u64, (String, String)>,
    /// Describes the first difference.
    pub(crate) divergence: Option<String>,
}

impl AppliedBlocks {
    /// Records a node's checksums of some blocks.
    pub(crate) fn note(&mut self, node: &str, sums: Vec<Checksum>) {
        for Checksum { position, sum } in sums {
            match self.blocks.get(&position) {
                None => drop(self.blocks.insert(position, (sum, node.to_owned()))),
                Some((first, by)) if *first != sum && self.divergence.is_none() => {
                    let who = match by == node {
                        true => format!("{node} applied different operations at different times"),
                        false => format!("{by} and {node} applied different operations"),
                    };
                    self.divergence = Some(format!("{who}, at position {position} or just before it"));
                }
                Some(_) => {}
            }
        }
        while self.blocks.len() > REMEMBERED {
            self.blocks.pop_first();
        }
    }
}

/// Compares the checksums of the nodes that answered.
pub(crate) fn compare(names: &[String], sums: &[Result<Checksum, String>]) -> CheckOutcome {
    let (nodes, answers) = (names.len(), names.iter().zip(sums));
    let known = answers
        .clone()
        .filter_map(|(name, sum)| Some((name, sum.as_ref().ok()?)));
    let mut positions: BTreeMap<u64, BTreeMap<&str, Vec<&str>>> = BTreeMap::new();
    for (node, Checksum { position, sum }) in known {
        let sums = positions.entry(*position).or_default();
        sums.entry(sum).or_default().push(node);
    }
    if let Some((position, sums)) = positions.iter().find(|(_, sums)| sums.len() > 1) {
        let group = |(sum, nodes): (&&str, &Vec<&str>)| {
            format!(
                "{} with the checksum {:.SUM_MAX$}",
                nodes.join(", "),
                printable(sum).to_string()
            )
        };
        let mut groups: Vec<String> = sums.iter().map(group).collect();
        groups.sort();
        let groups = groups.join(" against ");
        return CheckOutcome::Invalid(format!(
            "nodes at the same position {position} have different states: {groups}"
        ));
    }
    if let Some((position, sums)) = positions.first_key_value()
        && sums.values().flatten().count() == nodes
    {
        let claim = match nodes {
            1 => format!("the only node is at position {position}"),
            _ => format!("all {nodes} nodes have the same state at position {position}"),
        };
        return Held::new(claim, "by", nodes as u64, "checksum").into();
    }
    let at = answers.map(|(node, sum)| match sum {
        Ok(sum) => format!("{node} at {}", sum.position),
        Err(error) => format!("{node} gave none: {}", printable(error)),
    });
    CheckOutcome::Undecided(format!(
        "the nodes could not be compared, because they gave no checksums of the same position ({})",
        Vec::from_iter(at).join(", ")
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn judged(sums: &[(&str, u64, &str)]) -> CheckOutcome {
        let names = ["n1", "n2", "n3"];
        let sums = names.map(|name| {
            let &(_, position, sum) = sums.iter().find(|it| it.0 == name).ok_or("timed out")?;
            Ok(Checksum {
                position,
                sum: sum.into(),
            })
        });
        compare(&names.map(String::from), &sums)
    }

    #[test]
    fn operations_are_compared_while_nodes_work() {
        let mut applied = AppliedBlocks::default();
        let mut tell = |node: &str, sums: &[(u64, &str)]| {
            let sums = sums.iter().map(|&(position, sum)| Checksum {
                position,
                sum: sum.into(),
            });
            applied.note(node, sums.collect());
            applied.divergence.clone()
        };
        assert_eq!(tell("n1", &[(64, "a"), (128, "b")]), None);
        assert_eq!(tell("n2", &[(64, "a")]), None);
        let apart =
            Some("n1 and n2 applied different operations, at position 128 or just before it".to_owned());
        assert_eq!(tell("n2", &[(128, "c")]), apart);
        assert_eq!(tell("n3", &[(64, "z")]), apart, "the first is told");
    }

    #[test]
    fn nodes_are_compared_where_they_have_applied_as_much() {
        use CheckOutcome::{Held, Invalid, Undecided};
        let same = judged(&[("n1", 7, "a"), ("n2", 7, "a"), ("n3", 7, "a")]);
        assert!(matches!(same, Held(_)), "{same:?}");
        let apart = judged(&[("n1", 7, "a"), ("n2", 7, "b"), ("n3", 7, "a")]);
        assert!(
            matches!(&apart, Invalid(why) if why.ends_with("n1, n3 with the checksum a against n2 with the checksum b")),
            "{apart:?}"
        );
        let behind = judged(&[("n1", 7, "a"), ("n2", 6, "b"), ("n3", 7, "a")]);
        assert!(
            matches!(&behind, Undecided(why) if why.contains("n1 at 7, n2 at 6")),
            "{behind:?}"
        );
        let silent = judged(&[("n1", 7, "a"), ("n3", 7, "a")]);
        assert!(
            matches!(&silent, Undecided(why) if why.contains("n2 gave none: timed out")),
            "{silent:?}"
        );
        let apart_though_one_is_silent = judged(&[("n1", 7, "a"), ("n3", 7, "b")]);
        assert!(matches!(apart_though_one_is_silent, Invalid(_)));
    }
}
