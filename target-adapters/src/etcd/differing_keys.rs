//! Names the keys in which members at the same revision differ.

use std::collections::BTreeSet;
use std::hash::{DefaultHasher, Hash as _, Hasher as _};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use serde_json::Value as Json;

use crate::{Contents, Replica, ReplicaItem};

/// How many characters of a value are shown.
const VALUE_MAX: usize = 40;

/// A member's revision, and its keys as the gateway gives them.
pub(super) type Keys = (u64, Vec<Json>);

/// Only the keys that differ. None if there are none: the checksums cover the same, and take less room in a run.
pub(super) fn among(members: &[Result<Keys, String>]) -> Option<Contents> {
    let held = |(revision, keys): &Keys| (*revision, BTreeSet::from_iter(keys.iter().map(described)));
    let all = Vec::from_iter(members.iter().flatten().map(held));
    let replica = |member: &Keys| {
        let (position, mut own) = held(member);
        own.retain(|key| {
            all.iter()
                .any(|(at, other)| *at == position && !other.contains(key))
        });
        let item = |(name, content)| ReplicaItem {
            name,
            content,
            ..ReplicaItem::default()
        };
        Replica {
            position,
            items: own.into_iter().map(item).collect(),
        }
    };
    let replicas = Vec::from_iter(
        members
            .iter()
            .map(|it| it.as_ref().map(replica).map_err(String::clone)),
    );
    let differ = replicas.iter().flatten().any(|it| !it.items.is_empty());
    differ.then_some(Contents {
        item: "key",
        replicas,
        left_out: 0,
    })
}

/// The name of a key, and all that is stored with it.
fn described(key: &Json) -> (String, String) {
    let text = |name: &str| {
        let bytes = BASE64.decode(key[name].as_str().unwrap_or_default());
        bytes
            .unwrap_or_default()
            .escape_ascii()
            .to_string()
            .replace("\\\"", "\"")
    };
    let mut value = text("value");
    if value.len() > VALUE_MAX {
        let mut hasher = DefaultHasher::new();
        value.hash(&mut hasher);
        value = format!("{value:.VALUE_MAX$}… with the hash {:016x}", hasher.finish());
    }
    let numbers = ["create_revision", "mod_revision", "version", "lease"]
        .into_iter()
        .filter_map(|name| Some(format!("{name} {}", key[name].as_str()?)));
    (
        text("key"),
        format!("\"{value}\" ({})", Vec::from_iter(numbers).join(", ")),
    )
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn only_keys_that_differ_at_one_revision_are_named() {
        let [a, b] = ["YQ==", "Yg=="].map(|key| json!({"key": key, "value": "Nw==", "mod_revision": "3"}));
        let at = |revision| {
            among(&[
                Ok((9, vec![a.clone()])),
                Ok((revision, vec![a.clone(), b.clone()])),
                Err("down".into()),
            ])
        };
        assert!(at(10).is_none());
        let items = at(9)
            .unwrap()
            .replicas
            .into_iter()
            .flatten()
            .flat_map(|it| it.items);
        assert_eq!(
            Vec::from_iter(items.map(|it| [it.name, it.content])),
            [["b", "\"7\" (mod_revision 3)"]]
        );
    }
}
