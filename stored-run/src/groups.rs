//! Splits the record of the nodes by Raft group, so that checks and pictures need to know of only one.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};

use partita_history::printable;

use crate::node_record::{Entry, Event, Header, NodeRecord};

/// So many groups are named in a list, and the others counted.
const NAMED_MAX: usize = 6;

/// Sorts names with numbers as people do.
pub fn order(name: &str) -> (usize, &str) {
    (name.len(), name)
}

/// `group 2`, or `groups 2, 5 and 11`.
pub fn named<'a>(groups: impl IntoIterator<Item = &'a String>) -> String {
    let mut all = Vec::from_iter(groups);
    all.sort_by_key(|it| order(it));
    let mut names = Vec::from_iter(
        all.iter()
            .take(NAMED_MAX)
            .map(|it| format!("{:.60}", printable(it).as_ref())),
    );
    names.extend((all.len() > NAMED_MAX).then(|| format!("{} more", all.len() - NAMED_MAX)));
    match &names[..] {
        [] => "no group".into(),
        [only] => format!("group {only}"),
        [others @ .., last] => format!("groups {} and {last}", others.join(", ")),
    }
}

/// What comes before a clause about the first of these groups. Nothing if there is none.
pub fn preface(groups: &[String]) -> String {
    groups
        .first()
        .map_or(String::new(), |it| format!("in {}, ", named([it])))
}

/// A sentence about the others, which follows one without its full stop.
pub fn likewise(groups: &[String]) -> String {
    match groups {
        [_, others @ ..] if !others.is_empty() => format!(". That also happened in {}", named(others)),
        _ => String::new(),
    }
}

/// The name as a list, which is empty for the group without a name.
pub fn if_named(group: &str) -> Vec<String> {
    Vec::from_iter((!group.is_empty()).then(|| group.to_owned()))
}

impl NodeRecord {
    /// A record for each group, which looks like that of a cluster with only its members. Without groups, it is the whole.
    pub fn parts(&self) -> impl Iterator<Item = Cow<'_, NodeRecord>> {
        let (mut own, mut shared) = (BTreeMap::<_, Vec<_>>::new(), Vec::new());
        let mut open = BTreeMap::new();
        for entry in &self.entries {
            match &entry.event {
                Event::InGroup { group, event } => {
                    own.entry(order(group)).or_default().push((entry, &**event))
                }
                Event::Status(_) | Event::ReadProbe { .. } => {}
                // Probes are as many as groups, and a group asks only whether a node's latest was left open.
                Event::Probe { outcome, .. } => {
                    let is_open = matches!(outcome, crate::node_record::ProbeOutcome::Info { .. });
                    shared.extend((open.insert(&entry.node, is_open) != Some(is_open)).then_some(entry));
                }
                _ => shared.push(entry),
            }
        }
        let whole = own.is_empty().then_some(Cow::Borrowed(self));
        let parts = own
            .into_iter()
            .map(move |((_, group), own)| Cow::Owned(self.part(group, &own, &shared)));
        whole.into_iter().chain(parts)
    }

    fn part(&self, group: &str, own: &[(&Entry, &Event)], shared: &[&Entry]) -> NodeRecord {
        let hosts = BTreeSet::from_iter(own.iter().map(|it| &it.0.node));
        let is_its = |it: &&&Entry| {
            hosts.contains(&it.node) || matches!(it.event, Event::Rewinding { .. } | Event::Rewound {})
        };
        let mut part = NodeRecord {
            header: Header {
                group: group.into(),
                ..self.header.clone()
            },
            entries: shared.iter().filter(is_its).map(|&it| it.clone()).collect(),
        };
        part.extend(own.iter().map(|&(entry, event)| Entry {
            time: entry.time,
            node: entry.node.clone(),
            event: event.clone(),
        }));
        let listed = part.leaders_lists().last().map(<[_]>::to_vec);
        let is_member = |node: &String| {
            listed
                .as_ref()
                .map_or(hosts.contains(node), |it| it.contains(node))
        };
        part.header.nodes.retain(is_member);
        part
    }

    /// The members that leaders have listed, in order. Those of a run that changes members don't count, since its faults tell more.
    pub fn leaders_lists(&self) -> impl Iterator<Item = &[String]> {
        let lists = self.entries.iter().filter_map(|it| match &it.event {
            Event::Status(status) if status.leads() => status.members.as_deref(),
            _ => None,
        });
        lists.filter(|it| !it.is_empty() && !self.header.changes_members)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::node_record::Sample;

    #[test]
    fn a_part_has_the_members_of_its_group_and_what_happened_to_their_nodes() {
        let status = |role: &str, members: &[&str]| {
            Event::Status(Sample {
                role: role.into(),
                members: Some(members.iter().map(|&it| it.into()).collect()),
                ..Sample::default()
            })
        };
        let events = [
            (1, status("", &[])),
            (1, status("leader", &["n1", "n2"]).in_group("10")),
            (3, status("follower", &["n3"]).in_group("10")),
            (2, status("follower", &[]).in_group("9")),
            (3, Event::Started {}),
        ];
        let record = NodeRecord::of_events(Header::default(), events);
        let parts = record
            .parts()
            .map(|it| format!("{} {:?} {}", it.header.group, it.header.nodes, it.entries.len()));
        assert_eq!(Vec::from_iter(parts), [r#"9 ["n2"] 1"#, r#"10 ["n1", "n2"] 3"#]);
    }

    #[test]
    fn long_lists_are_counted() {
        let all = Vec::from_iter((5..14).map(|it| it.to_string()));
        assert_eq!(named(&all), "groups 5, 6, 7, 8, 9, 10 and 3 more");
        assert_eq!(
            preface(&all[..2]) + "it broke" + &likewise(&all[..2]),
            "in group 5, it broke. That also happened in group 6"
        );
    }
}
