//! Splits a node's response into the parts that are about one Raft group each.

use std::borrow::Cow;

use partita_history::printable;
use partita_target::{ByGroup, of_only_group};
use serde_json::Value as Json;

use super::extract_from_response::{Lookup, Pointer, fill_known, text};

/// `[status] groups` and `group`. Without either, there is one group.
#[derive(Default)]
pub(super) struct GroupsSpec {
    /// Where the list is, if a node has several.
    pub(super) list: Option<Pointer>,
    pub(super) name: Option<GroupName>,
}

pub(super) enum GroupName {
    At(Pointer),
    /// A text with the node's placeholders.
    Text(String),
}

impl GroupName {
    pub(super) fn parse(text: &str) -> Result<GroupName, String> {
        match text {
            "" => Err("it must not be empty".into()),
            _ if text.starts_with(['/', ':']) || text.starts_with("text:") => {
                Pointer::parse(text).map(GroupName::At)
            }
            _ => Ok(GroupName::Text(text.into())),
        }
    }
}

impl GroupsSpec {
    pub(super) fn is_given(&self) -> bool {
        self.list.is_some() || self.name.is_some()
    }

    /// The first pointer that leads to a group.
    pub(super) fn pointer(&self) -> Option<&Pointer> {
        match &self.name {
            Some(GroupName::At(name)) => self.list.as_ref().or(Some(name)),
            _ => self.list.as_ref(),
        }
    }

    /// Leaves out a part without a name. Also says what is wrong, if names are missing or repeated.
    pub(super) fn split<'a>(
        &self,
        answer: &'a Json,
        value: Lookup<'_>,
    ) -> (ByGroup<Cow<'a, Json>>, Option<String>) {
        let parts = match &self.list {
            Some(list) => Vec::from_iter(
                (list.filled(value).items(answer).into_iter()).map(|(key, it)| (key, Cow::Owned(it))),
            ),
            None if self.name.is_some() => vec![(None, Cow::Borrowed(answer))],
            None => return (of_only_group(Cow::Borrowed(answer)), None),
        };
        let (mut named, mut wrong) = (ByGroup::new(), None);
        for (key, part) in parts {
            let name = match &self.name {
                Some(GroupName::At(pointer)) => pointer
                    .filled(value)
                    .find_one(&part)
                    .filter(|it| !it.is_null())
                    .map(|it| text(&it)),
                Some(GroupName::Text(name)) => Some(fill_known(name, value)),
                None if key.is_none() => {
                    wrong = Some("[status] groups points to a list, so say where each item has its name, as in group = \"/id\"".into());
                    None
                }
                None => key,
            };
            let name = name.filter(|it| !it.is_empty());
            if name.is_none() && self.list.is_some() {
                let item = printable(&part.to_string()).into_owned();
                wrong.get_or_insert(format!("a group in a status has no name, so it can't be checked: `{item:.200}`. Let [status] group point to a name that each has"));
            }
            if let Some(name) = name
                && named.insert(name.clone(), part).is_some()
            {
                wrong = Some(format!(
                    "one status has two groups with the name `{:.60}`: let [status] group point to what tells them apart",
                    printable(&name)
                ));
            }
        }
        (named, wrong)
    }
}

/// For a definition without groups: how to describe them, if this pointer to a leader has its like elsewhere in the answer.
pub(super) fn advice(leader: &Pointer, answer: &Json) -> Option<String> {
    let (whole, steps) = (leader.to_string(), leader.steps().0);
    let steps =
        Some(steps).filter(|it| !leader.may_have_placeholders() && whole == format!("/{}", it.join("/")))?;
    (0..steps.len().saturating_sub(1)).find_map(|at| {
        let list = String::from_iter(steps[..at].iter().map(|it| format!("/{it}"))) + "/*";
        let rest = format!("/{}", steps[at + 1..].join("/"));
        let count = Pointer::parse(&format!("{list}{rest}")).ok()?.find(answer)?.as_array()?.len();
        (count > 1).then(|| {
            format!(
                "The status names a leader in {count} places, and only one can be checked. If those are Raft groups, write groups = \"{list}\" \
                 under [status], and point into each, as in leader = \"{rest}\" (docs/cluster/groups.md)."
            )
        })
    })
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn split(list: Option<&str>, name: Option<&str>, answer: &Json) -> (Json, Option<String>) {
        let spec = GroupsSpec {
            list: list.map(|it| Pointer::parse(it).unwrap()),
            name: name.map(|it| GroupName::parse(it).unwrap()),
        };
        let (parts, wrong) = spec.split(answer, &|name| (name == "role").then(|| "data".into()));
        (json!(parts), wrong)
    }

    #[test]
    fn a_group_is_named_by_its_key_by_a_member_or_by_its_node() {
        let answer = json!({"map": {"a": 1, "b": 2}, "lists": [{"of": [{"id": 7}, {}]}, {"of": [{"id": 8}]}], "id": 9});
        assert_eq!(
            split(Some("/map/*"), None, &answer),
            (json!({"a": 1, "b": 2}), None)
        );
        assert_eq!(split(Some("/map"), None, &answer).0, answer["map"]);
        let (named, wrong) = split(Some("/lists/*/of/*"), Some("/id"), &answer);
        assert_eq!(named, json!({"7": {"id": 7}, "8": {"id": 8}}));
        assert!(
            wrong
                .unwrap()
                .contains("has no name, so it can't be checked: `{}`")
        );
        assert_eq!(split(Some("/none/*"), None, &answer), (json!({}), None));
        assert_eq!(split(None, Some("/id"), &answer).0, json!({"9": answer}));
        assert_eq!(split(None, Some("{role}"), &answer).0, json!({"data": answer}));
        assert_eq!(split(None, None, &answer).0, json!({"": answer}));
        assert!(
            split(Some("/lists/*"), None, &answer)
                .1
                .unwrap()
                .contains("group = ")
        );
        assert!(
            split(Some("/map/*"), Some("one"), &answer)
                .1
                .unwrap()
                .contains("two groups")
        );
    }

    #[test]
    fn a_leader_among_several_is_recognised() {
        let answer =
            json!({"groups": {"0": {"leader": 1}, "1": {"leader": null}}, "raft": {"leader": 1, "term": 2}});
        let advised = |it| advice(&Pointer::parse(it).unwrap(), &answer);
        for pointer in ["/groups/0/leader", "/groups/*/leader"] {
            assert!(advised(pointer).unwrap().contains("groups = \"/groups/*\""));
        }
        assert_eq!(advised("/raft/leader"), None);
    }
}
