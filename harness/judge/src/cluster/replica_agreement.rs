//! Checks that the replicas agree, even if no client saw a difference: they must apply the same operations, and those at the
//! same position must have the same state.

use std::collections::{BTreeMap, BTreeSet};

use partita_history::{counted, printable};
use partita_stored_run::{CheckOutcome, Held};
use partita_target::{Checksum, Replica, ReplicaItem};

use super::replica_trail::{Divergence, ReplicaTrail, Variant};

/// So many characters of a checksum are shown.
const SUM_MAX: usize = 64;

/// Whether the checksums of a run have followed the data. A pointer may lead to a constant, or to the position.
#[derive(Debug, Default)]
pub(crate) struct ChecksumChanges {
    first: Option<Checksum>,
    has_moved: bool,
    has_changed: bool,
}

impl ChecksumChanges {
    pub(crate) fn note(&mut self, now: &Checksum) {
        let first = self.first.get_or_insert_with(|| now.clone());
        self.has_moved |= now.position != first.position;
        self.has_changed |= now.sum != first.sum && now.sum != now.position.to_string();
    }

    /// What their agreement leaves open, as a clause.
    pub(crate) fn gap(&self) -> Option<String> {
        let gap = "the nodes' data may differ, since their checksum stayed the same, or was the position itself, while the position rose";
        (self.has_moved && !self.has_changed).then(|| gap.to_owned())
    }
}

/// Compares the checksums of the nodes that answered. `kind` says what they stand for.
pub fn compare(names: &[String], sums: &[Result<Checksum, String>], kind: &str) -> CheckOutcome {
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
        let groups = by_sum(sums);
        return CheckOutcome::Invalid(format!(
            "nodes at the same position {position} have different states: {groups}"
        ));
    }
    if let Some((position, sums)) = positions.first_key_value()
        && sums.values().flatten().count() == nodes
    {
        let claim = same_state(nodes, *position);
        return match position {
            0 => Held::new("the replicas agree", "in", 0, "applied entry").into(),
            _ => Held::new(claim, &format!("by {kind} from"), nodes as u64, "node").into(),
        };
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

/// `n1, n3 with the checksum a against n2 with the checksum b`
pub(super) fn by_sum(sums: &BTreeMap<&str, Vec<&str>>) -> String {
    let group = |(sum, nodes): (&&str, &Vec<&str>)| {
        format!(
            "{} with the checksum {:.SUM_MAX$}",
            nodes.join(", "),
            printable(sum).to_string()
        )
    };
    let mut groups: Vec<String> = sums.iter().map(group).collect();
    groups.sort();
    groups.join(" against ")
}

/// The [contents](partita_target::Contents) of all nodes at one time.
#[derive(Debug, Default)]
pub struct Look {
    pub item: String,
    pub replicas: Vec<Result<Replica, String>>,
    pub left_out: u64,
}

/// Compares the items of the nodes that could be read.
pub fn compare_contents(names: &[String], contents: &Look) -> CheckOutcome {
    let Look {
        item,
        replicas,
        left_out,
    } = contents;
    let positions = by_position(names, contents);
    for (position, nodes) in &positions {
        if let Some(difference) = Difference::among(nodes) {
            return CheckOutcome::Invalid(format!(
                "nodes at the same position {position} have different states: {}",
                difference.describe(item)
            ));
        }
    }
    let Some((position, nodes)) = positions.iter().find(|(_, nodes)| nodes.len() == names.len()) else {
        let at = names.iter().zip(replicas).map(|(node, replica)| match replica {
            Ok(replica) => format!("{node} at {}", replica.position),
            Err(error) => format!("{node} could not be read: {}", printable(error)),
        });
        let most = positions.values().map(Vec::len).max().filter(|most| *most > 1);
        let compared = most.map_or_else(|| "none".to_owned(), |most| format!("only {most}"));
        return CheckOutcome::Undecided(format!(
            "{compared} of {} nodes could be compared by their {item}s ({})",
            names.len(),
            Vec::from_iter(at).join(", ")
        ));
    };
    let (count, claim) = (nodes[0].1.items.len() as u64, same_state(names.len(), *position));
    if count == 0 {
        return CheckOutcome::Skipped(format!("the nodes had no {item} to compare"));
    }
    let skipped =
        (*left_out > 0).then(|| format!("the oldest {left_out} {item}s were not compared between nodes"));
    Held::new(claim, "by their", count, item).skipping(skipped).into()
}

fn same_state(nodes: usize, position: u64) -> String {
    match nodes {
        1 => format!("the only node is at position {position}"),
        _ => format!("all {nodes} nodes have the same state at position {position}"),
    }
}

fn by_position<'a>(names: &'a [String], contents: &'a Look) -> BTreeMap<u64, Vec<(&'a str, &'a Replica)>> {
    let mut positions: BTreeMap<u64, Vec<_>> = BTreeMap::new();
    for (node, replica) in names.iter().zip(&contents.replicas) {
        if let Ok(replica) = replica {
            positions
                .entry(replica.position)
                .or_default()
                .push((node.as_str(), replica));
        }
    }
    positions
}

/// The first item that is not the same on some nodes.
struct Difference<'a> {
    name: &'a str,
    /// Each form of it, with the nodes that have that. The smallest group comes first.
    holders: Vec<(Option<&'a ReplicaItem>, Vec<&'a str>)>,
    /// How many more items differ.
    others: usize,
}

impl<'a> Difference<'a> {
    fn among(nodes: &[(&'a str, &'a Replica)]) -> Option<Difference<'a>> {
        let indexes = nodes
            .iter()
            .map(|(_, replica)| replica.items.iter().map(|it| (&*it.name, it)).collect());
        let indexes: Vec<BTreeMap<&str, &ReplicaItem>> = indexes.collect();
        let content = |node: usize, name: &str| indexes[node].get(name).map(|it| &it.content);
        let items = nodes.iter().flat_map(|(_, replica)| &replica.items);
        let differing =
            items.filter(|it| (1..nodes.len()).any(|node| content(node, &it.name) != content(0, &it.name)));
        let differing = BTreeSet::from_iter(differing.map(|it| (it.position, &*it.name)));
        let &(_, name) = differing.first()?;
        let mut holders = BTreeMap::new();
        for (at, (node, _)) in nodes.iter().enumerate() {
            let none = (indexes[at].get(name).copied(), Vec::new());
            holders.entry(content(at, name)).or_insert(none).1.push(*node);
        }
        let mut holders = Vec::from_iter(holders.into_values());
        holders.sort_by_key(|(_, nodes)| (nodes.len(), nodes[0]));
        Some(Difference {
            name,
            holders,
            others: differing.len() - 1,
        })
    }

    fn describe(&self, item: &str) -> String {
        let groups = self.holders.iter().map(|(held, nodes)| match held {
            Some(held) => format!("`{}` on {}", printable(&held.content), nodes.join(", ")),
            None => format!("missing on {}", nodes.join(", ")),
        });
        let more = match self.others {
            0 => String::new(),
            count => format!(
                "; they also differ in {}",
                counted(count as u64, &format!("other {item}"))
            ),
        };
        let groups = Vec::from_iter(groups).join(", but ");
        format!("{item} {} is {groups}{more}", printable(self.name))
    }
}

/// The item that [`compare_contents`] names, as data. The contents were read by the time `seen`.
pub(crate) fn differing_item(
    names: &[String],
    contents: &Look,
    trail: &ReplicaTrail,
    seen: u64,
) -> Option<Divergence> {
    let Difference { name, holders, .. } = by_position(names, contents)
        .values()
        .find_map(|nodes| Difference::among(nodes))?;
    let written = holders
        .iter()
        .map(|(held, _)| held.iter().flat_map(|it| &it.written).collect());
    let written: Vec<BTreeSet<_>> = written.collect();
    let variants = holders.iter().zip(&written).map(|((held, nodes), own)| {
        let reached = |node: &&str| Some((trail.reached(node, (*held)?.position?)?, (*node).to_owned()));
        let lacked = own
            .iter()
            .find(|it| written.iter().any(|others| !others.contains(*it)));
        Variant {
            nodes: nodes.iter().map(|&node| node.to_owned()).collect(),
            written: lacked.copied().cloned(),
            reached: nodes.iter().filter_map(reached).min(),
        }
    });
    Some(Divergence::Item {
        name: format!("{} {name}", contents.item),
        variants: variants.collect(),
        seen,
    })
}

/// The result of both comparisons. Contents name what differs, and see more than a checksum that only counts.
pub(crate) fn together(
    by_sums: Option<CheckOutcome>,
    by_contents: Option<CheckOutcome>,
) -> Option<CheckOutcome> {
    use CheckOutcome::{Held, Invalid, Undecided};
    match (by_sums, by_contents) {
        (_, Some(Invalid(why))) | (Some(Invalid(why)), _) => Some(Invalid(why)),
        (Some(Held(held)), Some(Undecided(why))) => Some(held.skipping([why]).into()),
        (by_sums, by_contents) => by_contents.or(by_sums),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cluster::replica_trail::tests::checksum;

    fn judged(sums: &[(&str, u64, &str)]) -> CheckOutcome {
        let names = ["n1", "n2", "n3"];
        let sums = names.map(|name| {
            let &(_, position, sum) = sums.iter().find(|it| it.0 == name).ok_or("timed out")?;
            Ok(checksum(position, sum))
        });
        compare(&names.map(String::from), &sums, "counts and sizes")
    }

    /// Each node is at position 9 with these messages, and an empty text is a node that can't be read.
    fn by_contents(nodes: [&str; 3]) -> CheckOutcome {
        let replica = |messages: &str| {
            let items = (8..)
                .zip(messages.split(' '))
                .map(|(number, it): (u64, &str)| ReplicaItem {
                    name: number.to_string(),
                    content: it.into(),
                    written: Vec::new(),
                    position: Some(number),
                })
                .filter(|it| it.content != "-");
            let replica = Replica {
                position: 9,
                items: items.collect(),
            };
            if messages.is_empty() {
                Err("timed out".to_owned())
            } else {
                Ok(replica)
            }
        };
        let contents = Look {
            item: "message".into(),
            replicas: nodes.map(replica).into(),
            left_out: 0,
        };
        compare_contents(&["n1", "n2", "n3"].map(String::from), &contents)
    }

    #[test]
    fn contents_name_the_first_difference_and_outweigh_counts() {
        let counts = judged(&[("n1", 9, "a"), ("n2", 9, "a"), ("n3", 9, "a")]);
        let said = |nodes| {
            together(Some(counts.clone()), Some(by_contents(nodes)))
                .unwrap()
                .judged()
                .unwrap()
                .1
        };
        let same = "all 3 nodes have the same state at position 9, by";
        assert_eq!(said(["a b"; 3]), format!("{same} their 2 messages"));
        assert_eq!(
            said(["a b", "", "a b"]),
            format!("{same} counts and sizes from 3 nodes")
        );
        let apart = "nodes at the same position 9 have different states: message";
        assert_eq!(
            said(["a b c", "a x y", "a b c"]),
            format!("{apart} 9 is `x` on n2, but `b` on n1, n3; they also differ in 1 other message")
        );
        assert_eq!(
            said(["a", "", "a b"]),
            format!("{apart} 9 is missing on n1, but `b` on n3")
        );
        assert!(said(["a - x", "a b c", "a b c"]).starts_with(&format!("{apart} 9 is missing on n1")));
        let two = "only 2 of 3 nodes could be compared by their messages (n1 at 9, n2 could not be read: timed out, n3 at 9)";
        let alone = together(None, Some(by_contents(["a", "", "a"])));
        assert_eq!(alone, Some(CheckOutcome::Undecided(two.into())));
    }

    #[test]
    fn a_checksum_that_does_not_follow_the_data_is_a_gap() {
        for (sums, is_gap) in [
            (["a", "b"], false),
            (["crc32", "crc32"], true),
            (["1", "2"], true),
        ] {
            let mut changes = ChecksumChanges::default();
            for (position, sum) in (1..).zip(sums.map(String::from)) {
                changes.note(&Checksum { position, sum });
            }
            assert_eq!(changes.gap().is_some(), is_gap, "{sums:?}");
        }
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
