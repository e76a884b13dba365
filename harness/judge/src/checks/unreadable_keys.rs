//! Finds a node that serves reads in the end, but not those of some keys. Other nodes answer for it, so no other check would.

use std::collections::{BTreeMap, BTreeSet};

use partita_history::{History, Outcome, printable};

/// So often the last reads of cold keys fail before a node is given up.
const FAILURES: usize = 3;

/// Describes the first such node, by the reads from `since` on.
pub(super) fn find(history: &History, since: u64) -> Option<String> {
    let (mut serving, mut failed) = (BTreeSet::new(), BTreeMap::<_, BTreeMap<_, Vec<_>>>::new());
    for read in history
        .operations()
        .filter(|it| it.f == "read" && it.invoked.time >= since)
    {
        let Some((node, key)) = read.node.zip(read.key) else {
            continue;
        };
        let of_node = failed.entry(node).or_default();
        if read.outcome == Outcome::Ok {
            serving.insert(node);
            of_node.remove(key);
        } else {
            of_node.entry(key).or_default().extend(read.error);
        }
    }
    serving.into_iter().find_map(|node| {
        let mut errors = failed[node]
            .iter()
            .flat_map(|(key, errors)| errors.iter().map(move |it| (key, it)));
        let (key, error) = errors.nth(FAILURES - 1)?;
        Some(
            printable(&format!(
                "in the end {node} served other reads, but none of key {key}: {error}"
            ))
            .into_owned(),
        )
    })
}

#[cfg(test)]
mod tests {
    use partita_history::{Event, EventType, OpEvent, Value};

    use super::*;

    #[test]
    fn only_a_node_that_serves_other_keys_and_never_this_one_is_named() {
        let after_failures = |served: &[(&str, &str)]| {
            let failures = [("n3", "r9", EventType::Fail); 3].into_iter();
            let mut history = History::default();
            for (node, key, end) in failures.chain(served.iter().map(|it| (it.0, it.1, EventType::Ok))) {
                for kind in [EventType::Invoke, end] {
                    let (node, key) = (Some(node.into()), Some(key.into()));
                    let error = (kind == EventType::Fail).then(|| "bad record".into());
                    let event = OpEvent {
                        node,
                        key,
                        error,
                        ..OpEvent::new(0, kind, "read", Value::Null)
                    };
                    history.push(Event::Op(event)).unwrap();
                }
            }
            find(&history, 0)
        };
        let told = after_failures(&[("n3", "r1"), ("n1", "r9")]).unwrap();
        assert!(
            ["n3", "r9", "bad record"].iter().all(|it| told.contains(it)),
            "{told}"
        );
        assert_eq!(
            after_failures(&[("n1", "r9")]),
            None,
            "a follower may serve nothing"
        );
        assert_eq!(after_failures(&[("n3", "r1"), ("n3", "r9")]), None);
    }
}
