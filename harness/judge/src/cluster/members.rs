//! Checks that in the end all nodes list the same members, and each once. A node with one member too many needs another majority.
//!
//! A member that is missing keeps the cluster from being ready, so the check of the recovery finds that.

use std::collections::BTreeMap;

use partita_history::printable;
use partita_stored_run::node_record::{Event, NodeRecord};
use partita_stored_run::{CheckOutcome, Held};

pub(super) fn check(record: &NodeRecord) -> Option<CheckOutcome> {
    let first = record.of_each(|it| match it {
        Event::FirstMembers(list) => Some(list.clone()),
        _ => None,
    });
    let last = record.of_each(|it| match it {
        Event::LastMembers(list) => Some(list.clone()),
        _ => None,
    });
    let outcome = match first.zip(last) {
        Some((first, last)) => compare(&record.header.nodes, &first, &last),
        None => CheckOutcome::Skipped(
            "the lists of members were not compared, since not every node gave one".into(),
        ),
    };
    (record.header.changes_members || matches!(outcome, CheckOutcome::Invalid(_))).then_some(outcome)
}

/// Compares the sorted lists of the nodes. What they were like from the start only shows how the system writes them.
pub fn compare(nodes: &[String], first: &[Vec<String>], last: &[Vec<String>]) -> CheckOutcome {
    let agree = |lists: &[Vec<String>]| lists.iter().all(|it| *it == lists[0]);
    let doubled = |lists: &[Vec<String>]| {
        let mut pairs = lists.iter().flat_map(|it| it.windows(2));
        pairs
            .find(|it| it[0] == it[1] && nodes.contains(&it[0]))
            .map(|it| it[0].clone())
    };
    if !agree(last) {
        return match agree(first) {
            true => CheckOutcome::Invalid(format!(
                "the nodes disagree about the members: {}",
                described(nodes, last)
            )),
            false => CheckOutcome::Skipped(
                "the lists of members were not compared, since they differed from the start".into(),
            ),
        };
    }
    if let (None, Some(member)) = (doubled(first), doubled(last)) {
        return CheckOutcome::Invalid(format!(
            "{member} has come to count twice as a member: {}",
            described(nodes, last)
        ));
    }
    let unknown = last.iter().flatten().find(|it| !nodes.contains(it));
    Held::new("all nodes list the same members", "in", last.len() as u64, "list").unless_in_doubt(
        unknown.map(|it| {
            format!(
                "all nodes list a member that is none of them: `{}`",
                printable(it)
            )
        }),
    )
}

fn described(nodes: &[String], lists: &[Vec<String>]) -> String {
    let mut groups = BTreeMap::<_, Vec<_>>::new();
    for (node, list) in nodes.iter().zip(lists) {
        groups.entry(list).or_default().push(node.as_str());
    }
    let mut said = Vec::from_iter(groups.iter().map(|(list, nodes)| {
        let verb = if nodes.len() == 1 { "lists" } else { "list" };
        format!("{} {verb} [{}]", nodes.join(", "), printable(&list.join(", ")))
    }));
    said.sort();
    said.join("; ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_member_too_many_allows_no_pass() {
        let right = ["n1 n2"; 2];
        for (first, last, expected) in [
            (right, right, "valid: all nodes list the same members, in 2 lists"),
            (
                right,
                ["n1 n2", "n1 n2 n2"],
                "invalid: the nodes disagree about the members: n1 lists [n1, n2]; n2 lists [n1, n2, n2]",
            ),
            (right, ["n1 n2", "7f n1 n2"], "invalid: the nodes disagree"),
            (right, ["n1 n2 n2"; 2], "invalid: n2 has come to count twice"),
            (
                right,
                ["7f n1 n2"; 2],
                "unknown: all nodes list a member that is none of them: `7f`",
            ),
            (["n1 n1 n2 n2"; 2], ["n1 n1 n2 n2"; 2], "valid"),
            (["n1 n2", "n1 n2 n2"], ["n1 n2", "n1 n2 n2"], "skipped"),
        ] {
            let [first, last] =
                [first, last].map(|lists| lists.map(|it| it.split(' ').map(str::to_owned).collect()));
            let told = compare(&crate::tests::node_names(2), &first, &last).told();
            assert!(told.starts_with(expected), "{told}");
        }
    }
}
