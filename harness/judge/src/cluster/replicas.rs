//! Joins all that the record shows of whether the replicas agree: during the load, and in the end.

use std::collections::BTreeMap;

use partita_history::{History, counted};
use partita_stored_run::CheckOutcome::{self, Held, Invalid, Undecided, Unknown};
use partita_stored_run::Site;
use partita_stored_run::node_record::{Entry, Event, NodeRecord};
use partita_target::Checksum;

use super::replica_agreement::{self, ChecksumChanges, Look};
use super::replica_story;
use super::replica_trail::{Divergence, ReplicaTrail};

/// Also returns which of them differ, and since when, if they do.
pub(super) fn check(record: &NodeRecord, history: &History) -> (Option<CheckOutcome>, Option<Site>) {
    let header = &record.header;
    let (mut trail, mut applied, mut changes) = (
        ReplicaTrail::default(),
        ReplicaTrail::of_blocks(),
        ChecksumChanges::default(),
    );
    for Entry { time, node, event } in &record.entries {
        match event {
            Event::Status(status) => trail.note_position(node, status.applied, *time),
            Event::Applied(sum) => applied.note_sum(node, sum, *time),
            Event::Checksum(sum) => {
                trail.note_sum(node, sum, *time);
                changes.note(sum);
            }
            _ => {}
        }
    }
    let by_blocks = first_difference(record, &applied, |it| match it {
        Event::Applied(sum) => Some(sum),
        _ => None,
    });
    let by_states = first_difference(record, &trail, |it| match it {
        Event::Checksum(sum) => Some(sum),
        _ => None,
    });
    let (in_load, first) = by_blocks
        .or(by_states.filter(|_| header.has_atomic_checksums))
        .unzip();
    let last = record.of_each(|it| match it {
        Event::LastChecksum(sum) => Some(sum.clone()),
        _ => None,
    });
    let in_the_end =
        last.map(
            |sums| match replica_agreement::compare(&header.nodes, &sums, &header.checksum_kind) {
                Held(held) => {
                    let agreed = format!(
                        "In all, {} of checksums agreed",
                        counted(trail.comparisons, "pair")
                    );
                    // What the checksums of a built-in target stand for is known.
                    let gap = changes.gap().filter(|_| header.has_definition);
                    Held(
                        held.with_note(header.has_atomic_checksums.then_some(agreed))
                            .skipping(gap),
                    )
                }
                other => other,
            },
        );
    let (by_contents, item) = after_catch_up(record, &trail)
        .or_else(|| by_contents(record, &trail))
        .unzip();
    let outcome = replica_agreement::together(in_load.map(Invalid).or(in_the_end), by_contents);
    let outcome = match outcome {
        Some(Held(held)) if header.may_have_atomic_checksums => {
            Some(held.unless_in_doubt(trail.lasting_difference()))
        }
        other => other,
    };
    let mut item = item.flatten();
    // The contents are read only in the end, and checksums may have differed long before.
    if let (Some(Divergence::Item { seen, .. }), Some(Divergence::Sums { different, .. })) =
        (&mut item, trail.divergence())
        && header.has_atomic_checksums
    {
        *seen = different.known().min(*seen);
    }
    let divergence = item.or(first).or_else(|| trail.divergence());
    let (Some(Invalid(what)), Some(divergence)) = (&outcome, divergence) else {
        return (outcome, None);
    };
    let advice = match divergence {
        Divergence::Sums { same: None, .. } if header.has_definition => {
            ". Some of them were never seen to agree, so check that `sum` under [checksum] points to a sum of the data alone"
        }
        _ => "",
    };
    let story = format!("{what}{advice}. {}", replica_story::told(&divergence, history));
    let since = replica_story::since(&divergence, history);
    (
        Some(Invalid(story)),
        Some(Site::new(Some(since), divergence.nodes())),
    )
}

/// The first difference in this trail, with the checksum that each node gave for that position. Those show which node is the odd one.
fn first_difference(
    record: &NodeRecord,
    trail: &ReplicaTrail,
    sum_in: fn(&Event) -> Option<&Checksum>,
) -> Option<(String, Divergence)> {
    let ((what, divergence), compared) = (trail.first_difference()?, trail.first_compared()?);
    let mut by_node = BTreeMap::new();
    for Entry { time, node, event } in &record.entries {
        if let Some(it) = sum_in(event).filter(|it| it.position == compared.position)
            && (*time <= compared.known() || !by_node.contains_key(node))
        {
            by_node.insert(node, &*it.sum);
        }
    }
    let mut sums = BTreeMap::<_, Vec<_>>::new();
    for (node, sum) in by_node {
        sums.entry(sum).or_default().push(&**node);
    }
    Some(match sums.len() {
        // A node has differed only from itself.
        0 | 1 => (what, divergence),
        _ => (
            format!("{what}: {}", replica_agreement::by_sum(&sums)),
            divergence,
        ),
    })
}

/// A position and the contents are not always read in one step: PostgreSQL's primary shows a commit a moment after its log has it.
/// So a difference counts only if it is seen twice.
fn by_contents(record: &NodeRecord, trail: &ReplicaTrail) -> Option<(CheckOutcome, Option<Divergence>)> {
    let names = &record.header.nodes;
    let first = replica_agreement::compare_contents(names, &look(record, 0)?.0);
    let Invalid(difference) = first else {
        return Some((first, None));
    };
    let Some((second, seen)) = look(record, 1) else {
        return Some((
            Unknown(format!("{difference}. But there was no second look")),
            None,
        ));
    };
    Some(match replica_agreement::compare_contents(names, &second) {
        Undecided(why) => (Unknown(format!("{difference}. But at a second look {why}")), None),
        outcome => (
            outcome,
            replica_agreement::differing_item(names, &second, trail, seen),
        ),
    })
}

/// The first difference that was seen after a catch-up. A later snapshot may have hidden it from the final comparison.
fn after_catch_up(record: &NodeRecord, trail: &ReplicaTrail) -> Option<(CheckOutcome, Option<Divergence>)> {
    let (names, mut look, mut seen) = (&record.header.nodes, Look::default(), 0);
    for node in names {
        let (time, item, replica) = record.of_node(node).find_map(|it| match &it.event {
            Event::DifferingContents { item, replica } => Some((it.time, item, replica)),
            _ => None,
        })?;
        (seen, look.item) = (time, item.clone());
        look.replicas.push(replica.clone());
    }
    let Invalid(difference) = replica_agreement::compare_contents(names, &look) else {
        return None;
    };
    let item = replica_agreement::differing_item(names, &look, trail, seen);
    Some((Invalid(format!("after a catch-up, {difference}")), item))
}

/// The contents of all nodes, with the time by which they were read.
fn look(record: &NodeRecord, number: usize) -> Option<(Look, u64)> {
    let (mut look, mut seen) = (Look::default(), None);
    for node in &record.header.nodes {
        let mut own = record.of_node(node).filter_map(|it| match &it.event {
            Event::Contents {
                item,
                left_out,
                replica,
            } => Some((it.time, item, *left_out, replica)),
            _ => None,
        });
        let (time, item, left_out, replica) = own.nth(number)?;
        (seen, look.item, look.left_out) = (Some(time), item.clone(), left_out);
        look.replicas.push(replica.clone());
    }
    Some((look, seen?))
}

#[cfg(test)]
mod tests {
    use partita_checker::Verdict;
    use partita_stored_run::node_record::Header;
    use partita_target::{Replica, ReplicaItem};

    use super::*;
    use crate::cluster::replica_trail::tests::checksum;

    /// Each round has an event of each node.
    fn verdict(has_atomic_checksums: bool, rounds: Vec<[Event; 3]>) -> Verdict {
        let header = Header {
            has_atomic_checksums,
            ..Header::default()
        };
        let record = NodeRecord::of_events(header, rounds.into_iter().flat_map(|it| (1..).zip(it)));
        check(&record, &History::default()).0.unwrap().judged().unwrap().0
    }

    #[test]
    fn checksums_that_differed_for_a_while_convict_only_if_they_are_atomic() {
        let rounds = vec![
            ["a", "b", "a"].map(|it| Event::Checksum(checksum(5, it))),
            ["c"; 3].map(|it| Event::LastChecksum(Ok(checksum(9, it)))),
        ];
        assert_eq!(verdict(false, rounds.clone()), Verdict::Valid);
        assert_eq!(verdict(true, rounds), Verdict::Invalid);
    }

    #[test]
    fn the_checksums_of_all_nodes_show_the_odd_one() {
        let header = Header {
            has_atomic_checksums: true,
            ..Header::default()
        };
        let sums = ["a", "b", "a"].map(|it| Event::Checksum(checksum(5, it)));
        let record = NodeRecord::of_events(header, (1..).zip(sums));
        let told = check(&record, &History::default()).0.unwrap().told();
        let sums = "position 5: n1, n3 with the checksum a against n2 with the checksum b.";
        assert!(told.contains(sums), "{told}");
    }

    #[test]
    fn contents_that_differed_after_a_catch_up_convict_although_they_agree_in_the_end() {
        let contents = |content: &str| Event::DifferingContents {
            item: "row".into(),
            replica: Ok(Replica {
                position: 5,
                items: vec![ReplicaItem {
                    content: content.into(),
                    ..ReplicaItem::default()
                }],
            }),
        };
        let agreed = ["c"; 3].map(|it| Event::LastChecksum(Ok(checksum(9, it))));
        assert_eq!(
            verdict(false, vec![["a", "a", "b"].map(contents), agreed]),
            Verdict::Invalid
        );
    }

    #[test]
    fn contents_must_differ_twice() {
        let contents = |content: &str| {
            let items = vec![ReplicaItem {
                content: content.into(),
                ..ReplicaItem::default()
            }];
            Event::Contents {
                item: "row".into(),
                left_out: 0,
                replica: Ok(Replica { position: 9, items }),
            }
        };
        let of = |looks: &[[&str; 3]]| verdict(false, looks.iter().map(|it| it.map(contents)).collect());
        let (same, apart) = (["a"; 3], ["a", "a", "b"]);
        assert_eq!(of(&[apart, same]), Verdict::Valid);
        assert_eq!(of(&[apart]), Verdict::Unknown);
        assert_eq!(of(&[apart, apart]), Verdict::Invalid);
    }
}
