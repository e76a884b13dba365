//! Lines that were skipped, although they seem to be meant as events.

use serde_json::Value;

use crate::event::{self, Event, Kind};

/// The first skipped line that resembles a kind of event.
#[derive(Debug)]
pub(crate) struct Slip {
    pub(crate) meant: Kind,
    pub(crate) line: u64,
    /// What is wrong with it, and what to do.
    pub(crate) why: String,
}

impl Slip {
    /// `text` is a line that is no event.
    pub(crate) fn of(line: u64, text: &[u8]) -> Option<Slip> {
        let members: Value = serde_json::from_slice(event::bare(text)).ok()?;
        let written = members.get("e")?.as_str()?;
        Kind::OF_NODES.into_iter().find_map(|(meant, name)| {
            let why = if written == name {
                format!("it lacks a member of `{name}`; see docs/reference/keys/traces.md")
            } else if resembles(written, name) && Event::would_be(meant, &members) {
                format!("its kind `{written}` is unknown; write `{name}`, or a name that is less alike")
            } else {
                return None;
            };
            Some(Slip { meant, line, why })
        })
    }
}

/// Whether it is a typo, or another form of the verb.
fn resembles(written: &str, name: &str) -> bool {
    let written = written.to_lowercase();
    let stem = name.trim_end_matches(['e', 'd', 'y']);
    let endings = ["", "e", "s", "es", "ed", "ted", "ied", "ing", "ies"];
    written.strip_prefix(stem).is_some_and(|it| endings.contains(&it))
        || name.len() > 3 && strsim::damerau_levenshtein(&written, name) <= 1
}
