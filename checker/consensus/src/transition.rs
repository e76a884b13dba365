//! The changes of a node's state that a fault can be aimed at. A trace implies them, and no single line says so.

use crate::cluster::{Cluster, Effect};
use crate::event::{Content, Event, Kind};

/// What a node has just done.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Transition {
    /// It asks for votes in this term. It may do so several times.
    Candidate(u64),
    /// It has granted its vote to another.
    Voted,
    /// It has sent its first message as the leader of this term, or as a sole voter has stored its first entry.
    Elected(u64),
    /// It has given up entries at the end of its log.
    Truncated,
    /// It has stored an entry with other voters, or has begun to use such.
    Reconfigured,
}

/// `cluster` has learnt the event, and has not finished it.
pub(crate) fn of(cluster: &Cluster, event: &Event, effect: &Effect) -> Option<Transition> {
    let node = &cluster.nodes[&event.by];
    match event.kind {
        Kind::Ask => event.term.map(Transition::Candidate),
        Kind::Grant => (event.to.as_ref() != Some(&event.by)).then_some(Transition::Voted),
        _ if let Some(term) = effect.leads => {
            let (_, line) = cluster.terms.get(&term)?.leader.as_ref()?;
            (*line == event.line).then_some(Transition::Elected(term))
        }
        Kind::Members => {
            let (old, _) = node.voters.as_ref()?;
            (Some(old) != event.voters.as_ref()).then_some(Transition::Reconfigured)
        }
        Kind::Stored => {
            let disks = node.present_disk().zip(effect.disk.as_ref());
            let has_voters = |it: &Content| matches!(it, Content::Voters(voters) if voters.are_known());
            if disks.is_some_and(|(old, new)| old.first_lost(new, cluster.protocol).is_some()) {
                Some(Transition::Truncated)
            } else {
                let mut entries = event.entries().iter();
                entries
                    .any(|it| has_voters(&it.content))
                    .then_some(Transition::Reconfigured)
            }
        }
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::Transition::*;
    use crate::Checker;

    #[test]
    fn only_a_change_is_a_transition_and_compaction_is_no_truncation() {
        let mut checker = Checker::default();
        for (line, expected) in [
            (
                r#""e":"start","node":"n1","term":1,"vote":[0,""],"entries":[],"voters":["a","b"]"#,
                None,
            ),
            (r#""e":"ask","term":2,"last":[0,0]"#, Some(Candidate(2))),
            (r#""e":"propose","term":2"#, Some(Elected(2))),
            (r#""e":"propose","term":2"#, None),
            (
                r#""e":"stored","entries":[[1,2,7],[2,2,8],[3,2,9],[4,2,1]]"#,
                None,
            ),
            (
                r#""e":"stored","snapshot":[2,2],"voters":["a","b"],"delete":[1,2]"#,
                None,
            ),
            (r#""e":"grant","term":3,"to":"b""#, Some(Voted)),
            (r#""e":"stored","entries":[[4,3,5]]"#, Some(Truncated)),
            (r#""e":"stored","delete":[4,4]"#, Some(Truncated)),
            (r#""e":"members","voters":["a","b"],"last":[2,2]"#, None),
            (r#""e":"stored","entries":[[4,3,["a"]]]"#, Some(Reconfigured)),
        ] {
            checker.line(format!("{{\"n\":\"a\",{line}}}\n").as_bytes());
            assert_eq!(checker.transition(), expected.map(|it| ("n1", it)), "{line}");
        }
        assert!(checker.shows_truncations());
        checker.line(b"nothing after this line is read\n");
        assert!(!checker.shows_truncations());
    }
}
