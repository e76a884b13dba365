//! `save`: values that a step takes from its answer, and that later steps use as placeholders.

use std::collections::BTreeMap;

use reqwest::header::{HeaderMap, HeaderName};
use serde_json::Value as Json;

use super::extract_from_response::{self, Lookup, Pointer};

/// Saved values by name. They are texts, without the quotes of JSON.
pub(super) type Saved = BTreeMap<String, String>;

/// Where a value is found.
#[derive(Clone, Debug)]
pub(super) enum Origin {
    Body(Pointer),
    Header(HeaderName),
}

impl Origin {
    /// # Errors
    /// If the text is neither a pointer nor `header:NAME`.
    pub(super) fn parse(text: &str) -> Result<Origin, String> {
        match text.strip_prefix("header:") {
            Some(name) => (name.trim().parse().map(Origin::Header))
                .map_err(|_| format!("`{name}` is not the name of a header")),
            None => (Pointer::parse(text).map(Origin::Body))
                .map_err(|wrong| format!("{wrong}; or name a header, as in \"header:ETag\"")),
        }
    }
}

/// A copy of `save` with the placeholders in its pointers filled in.
pub(super) fn filled(save: &[(String, Origin)], value: Lookup<'_>) -> Vec<(String, Origin)> {
    let fill = |(name, origin): &(String, Origin)| match origin {
        Origin::Body(pointer) => (name.clone(), Origin::Body(pointer.filled(value))),
        Origin::Header(_) => (name.clone(), origin.clone()),
    };
    save.iter().map(fill).collect()
}

/// The values that `save` names in an answer.
///
/// # Errors
/// When one is missing.
pub(super) fn extract(save: &[(String, Origin)], headers: &HeaderMap, body: &Json) -> Result<Saved, String> {
    let find = |origin: &Origin| match origin {
        Origin::Header(name) => Some(headers.get(name)?.to_str().ok()?.to_owned()),
        Origin::Body(pointer) => {
            let found = pointer.find_one(body).filter(|found| !found.is_null())?;
            Some(extract_from_response::text(&found))
        }
    };
    let one = |(name, origin): &(String, Origin)| match find(origin) {
        Some(text) => Ok((name.clone(), text)),
        None => Err(format!("the answer has nothing to save as `{name}`")),
    };
    save.iter().map(one).collect()
}

/// As [`extract`], for a step that sets up a cluster or logs in. What it saves is masked from now on, unless that is an ordinary value.
pub(super) fn extract_secrets(
    save: &[(String, Origin)],
    headers: &HeaderMap,
    body: &Json,
) -> Result<Saved, String> {
    let saved = extract(save, headers, body)?;
    saved
        .iter()
        .for_each(|(name, value)| partita_secrets::learn_saved(name, value));
    Ok(saved)
}
