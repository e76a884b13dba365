//! The serde types of those keys of a role that have the forms of the Compose specification.

use std::collections::BTreeMap;
use std::fmt;

use serde::Deserialize;
use serde::de::{Deserializer, MapAccess, SeqAccess, Visitor};
use toml::Spanned;

/// For `deserialize_with`: a table, or a list of `NAME=VALUE`.
pub(super) fn environment<'de, D: Deserializer<'de>>(
    from: D,
) -> Result<BTreeMap<String, Spanned<String>>, D::Error> {
    struct Either;
    impl<'de> Visitor<'de> for Either {
        type Value = BTreeMap<String, Spanned<String>>;

        fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
            f.write_str("{ NAME = \"value\" } or [\"NAME=value\"]")
        }

        fn visit_map<A: MapAccess<'de>>(self, mut table: A) -> Result<Self::Value, A::Error> {
            std::iter::from_fn(|| table.next_entry().transpose()).collect()
        }

        fn visit_seq<A: SeqAccess<'de>>(self, mut list: A) -> Result<Self::Value, A::Error> {
            let mut all = BTreeMap::new();
            while let Some(item) = list.next_element::<Spanned<String>>()? {
                // A name alone asks for the value in our own environment, which nodes get anyway.
                let pair = item.get_ref().split_once('=');
                all.extend(
                    pair.map(|(name, value)| (name.to_owned(), Spanned::new(item.span(), value.to_owned()))),
                );
            }
            Ok(all)
        }
    }
    from.deserialize_any(Either)
}

/// The names of roles, each with what is awaited of it.
#[derive(Default)]
pub(super) struct DependsOn(pub(super) Vec<(Spanned<String>, Awaited)>);

#[derive(Clone, Copy, PartialEq, Eq, Deserialize)]
pub(super) enum Awaited {
    #[serde(rename = "service_started")]
    Started,
    #[serde(rename = "service_healthy")]
    Ready,
    #[serde(rename = "service_completed_successfully")]
    Completed,
}

#[derive(Deserialize)]
#[serde(
    deny_unknown_fields,
    expecting = "a table, as in { condition = \"service_healthy\" }"
)]
struct Dependency {
    condition: Awaited,
    /// This key is about Compose's own commands, and not about a service that dies.
    #[serde(default, rename = "restart")]
    _restart: bool,
    /// A run needs all its roles anyway.
    #[serde(default, rename = "required")]
    _required: bool,
}

impl<'de> Deserialize<'de> for DependsOn {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(DependsOn::default())
    }
}

impl<'de> Visitor<'de> for DependsOn {
    type Value = DependsOn;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("roles, as in [\"db\"] or { db.condition = \"service_healthy\" }")
    }

    fn visit_seq<A: SeqAccess<'de>>(mut self, mut names: A) -> Result<DependsOn, A::Error> {
        while let Some(name) = names.next_element()? {
            // Compose waits only for the start, but a role's `setup` relies on more.
            self.0.push((name, Awaited::Ready));
        }
        Ok(self)
    }

    fn visit_map<A: MapAccess<'de>>(mut self, mut table: A) -> Result<DependsOn, A::Error> {
        while let Some((name, Dependency { condition, .. })) = table.next_entry()? {
            self.0.push((name, condition));
        }
        Ok(self)
    }
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct HealthCheck {
    /// A text, or a list of texts.
    pub(super) test: Option<toml::Value>,
    #[serde(default)]
    pub(super) disable: bool,
    pub(super) interval: Option<Spanned<String>>,
    pub(super) timeout: Option<Spanned<String>>,
    pub(super) retries: Option<u16>,
    pub(super) start_period: Option<Spanned<String>>,
    pub(super) start_interval: Option<Spanned<String>>,
}
