//! Compares the nodes, even if no client has seen a difference: they must apply the same operations, and those at the same
//! position must have the same state.

use std::collections::BTreeMap;
use std::time::Duration;

use partita_checker::{Analysis, Verdict};
use partita_targets::Checksum;

use crate::run::node_status::StatusPoller;

/// How long nodes may take to reach the same position after the last operation.
const LIMIT: Duration = Duration::from_secs(10);

/// The name of the check, and of what it finds.
const CHECKER: &str = "replicas";

/// How many blocks of operations are remembered: the newest.
const REMEMBERED: usize = 10_000;

/// What nodes have applied, as they told while they worked. A restart may undo a difference before the states are compared.
#[derive(Debug, Default)]
pub(crate) struct Applied {
    /// The sum of each block by its last position, and the first node that told it.
    blocks: BTreeMap<u64, (String, String)>,
    /// The first difference, in words.
    pub(crate) apart: Option<String>,
}

impl Applied {
    /// A node has told the sums of some blocks.
    pub(crate) fn note(&mut self, node: &str, sums: Vec<Checksum>) {
        for Checksum { position, sum } in sums {
            match self.blocks.get(&position) {
                None => drop(self.blocks.insert(position, (sum, node.to_owned()))),
                Some((first, by)) if *first != sum && self.apart.is_none() => {
                    self.apart = Some(format!(
                        "{by} and {node} applied different operations, at position {position} or just before it"
                    ));
                }
                Some(_) => {}
            }
        }
        while self.blocks.len() > REMEMBERED {
            self.blocks.pop_first();
        }
    }
}

/// Compares all nodes once they are at the same position; `None` if the target has no checksums.
pub(crate) async fn compare(watch: &StatusPoller, names: &[String]) -> Option<Analysis> {
    let deadline = tokio::time::Instant::now() + LIMIT;
    loop {
        let told = watch.checksums().await;
        if told.iter().any(|told| matches!(told, Ok(None))) {
            return None;
        }
        let known = names
            .iter()
            .zip(&told)
            .filter_map(|(name, told)| Some((name.as_str(), told.as_ref().ok()?.as_ref()?)));
        let analysis = judge(names.len(), known);
        if let Some(apart) = watch.applied_apart() {
            return Some(Analysis {
                verdict: Verdict::Invalid,
                reason: apart,
                ..analysis
            });
        }
        if analysis.verdict != Verdict::NotExercised || tokio::time::Instant::now() >= deadline {
            return Some(analysis);
        }
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
}

/// Compares the checksums of the nodes that answered.
fn judge<'a>(nodes: usize, known: impl Iterator<Item = (&'a str, &'a Checksum)>) -> Analysis {
    let mut positions: BTreeMap<u64, BTreeMap<&str, Vec<&str>>> = BTreeMap::new();
    for (node, Checksum { position, sum }) in known {
        let sums = positions.entry(*position).or_default();
        sums.entry(sum).or_default().push(node);
    }
    let apart = positions.iter().find(|(_, sums)| sums.len() > 1);
    let (verdict, reason) = if let Some((position, sums)) = apart {
        let mut groups: Vec<String> = sums.values().map(|nodes| nodes.join(", ")).collect();
        groups.sort();
        let told = format!(
            "nodes at the same position {position} have different states: {}",
            groups.join(" against ")
        );
        (Verdict::Invalid, told)
    } else if let Some((position, sums)) = positions.iter().next()
        && sums.values().map(Vec::len).sum::<usize>() == nodes
    {
        let told = format!("all {nodes} nodes have the same state at position {position}");
        (Verdict::Valid, told)
    } else {
        let at: Vec<String> = positions
            .iter()
            .flat_map(|(position, sums)| {
                sums.values()
                    .flatten()
                    .map(move |node| format!("{node} at {position}"))
            })
            .collect();
        let told = format!(
            "the nodes could not be compared, because after {} s without operations they were still at different positions ({})",
            LIMIT.as_secs(),
            at.join(", ")
        );
        (Verdict::NotExercised, told)
    };
    Analysis {
        checker: CHECKER.into(),
        verdict,
        reason,
        ..Analysis::default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn told(sums: &[(&str, u64, &str)]) -> Analysis {
        let sums: Vec<(&str, Checksum)> = sums
            .iter()
            .map(|&(node, position, sum)| {
                (
                    node,
                    Checksum {
                        position,
                        sum: sum.into(),
                    },
                )
            })
            .collect();
        judge(3, sums.iter().map(|(node, sum)| (*node, sum)))
    }

    #[test]
    fn operations_are_compared_while_nodes_work() {
        let mut applied = Applied::default();
        let mut tell = |node: &str, sums: &[(u64, &str)]| {
            let sums = sums.iter().map(|&(position, sum)| Checksum {
                position,
                sum: sum.into(),
            });
            applied.note(node, sums.collect());
            applied.apart.clone()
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
        let same = told(&[("n1", 7, "a"), ("n2", 7, "a"), ("n3", 7, "a")]);
        assert_eq!(same.verdict, Verdict::Valid, "{}", same.reason);
        let apart = told(&[("n1", 7, "a"), ("n2", 7, "b"), ("n3", 7, "a")]);
        assert_eq!(apart.verdict, Verdict::Invalid);
        assert!(apart.reason.ends_with("n1, n3 against n2"), "{}", apart.reason);
        let behind = told(&[("n1", 7, "a"), ("n2", 6, "b"), ("n3", 7, "a")]);
        assert_eq!(behind.verdict, Verdict::NotExercised);
        assert!(behind.reason.contains("n2 at 6, n1 at 7"), "{}", behind.reason);
        let silent = told(&[("n1", 7, "a"), ("n3", 7, "a")]);
        assert_eq!(silent.verdict, Verdict::NotExercised);
        let apart_though_one_is_silent = told(&[("n1", 7, "a"), ("n3", 7, "b")]);
        assert_eq!(apart_though_one_is_silent.verdict, Verdict::Invalid);
    }
}
