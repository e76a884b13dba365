//! Spells the values of raft-rs as the trace has them.

use std::fmt::{self, Display, Write};

use raft::prelude::{ConfState, Entry, EntryType, SnapshotMetadata};

/// Most lines are shorter, and so take one allocation.
const LINE_BYTES: usize = 120;

/// The members of a JSON object that follow `n` and `e`, each with its leading comma.
#[derive(Default)]
pub(crate) struct Fields(String);

impl Fields {
    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(crate) fn as_str(&self) -> &str {
        &self.0
    }

    pub(crate) fn with(mut self, name: &str, value: impl Display) -> Self {
        self.0.reserve(LINE_BYTES.saturating_sub(self.0.len()));
        self.0.extend([",\"", name, "\":"]);
        write!(self.0, "{value}").expect("a string takes any text");
        self
    }

    pub(crate) fn optional(self, name: &str, value: Option<impl Display>) -> Self {
        match value {
            Some(value) => self.with(name, value),
            None => self,
        }
    }

    pub(crate) fn pair(self, name: &str, first: u64, second: impl Display) -> Self {
        self.with(name, format_args!("[{first},{second}]"))
    }

    pub(crate) fn term_and_vote(self, term: u64, vote: u64) -> Self {
        match vote {
            raft::INVALID_ID => self.with("term", term).pair("vote", term, text("")),
            _ => self.with("term", term).pair("vote", term, vote),
        }
    }

    pub(crate) fn entries(self, entries: &[Entry]) -> Self {
        self.with("entries", list(entries.iter().map(entry)))
    }

    pub(crate) fn snapshot(self, snapshot: &SnapshotMetadata) -> Self {
        self.pair("snapshot", snapshot.index, snapshot.term)
            .voters(snapshot.get_conf_state())
    }

    pub(crate) fn voters(self, members: &ConfState) -> Self {
        // The library lists them in the order of a hash table, which may differ between nodes.
        let sorted = |voters: &[u64]| {
            let mut voters = voters.to_vec();
            voters.sort_unstable();
            list(voters.into_iter())
        };
        match (&members.voters_outgoing[..], &members.voters[..]) {
            // A node that waits to be added knows no members.
            ([], []) => self,
            ([], voters) => self.with("voters", sorted(voters)),
            (old, new) => self.with("voters", format_args!("[{},{}]", sorted(old), sorted(new))),
        }
    }
}

pub(crate) fn entry(entry: &Entry) -> impl Display {
    fmt::from_fn(move |out| {
        let (index, term) = (entry.index, entry.term);
        if entry.get_entry_type() != EntryType::EntryNormal {
            write!(out, "[{index},{term},[]]")
        } else if entry.data.is_empty() && entry.context.is_empty() {
            write!(out, "[{index},{term},null]")
        } else {
            let mut hash = crc32fast::Hasher::new();
            hash.update(&entry.context);
            hash.update(&entry.data);
            write!(out, "[{index},{term},{}]", hash.finalize())
        }
    })
}

pub(crate) fn text(text: &str) -> impl Display {
    fmt::from_fn(move |out| {
        out.write_char('"')?;
        for character in text.chars() {
            match character {
                '"' | '\\' | '\0'..' ' => write!(out, "\\u{:04x}", u32::from(character))?,
                _ => out.write_char(character)?,
            }
        }
        out.write_char('"')
    })
}

fn list(items: impl Iterator<Item: Display> + Clone) -> impl Display {
    fmt::from_fn(move |out| {
        out.write_char('[')?;
        for (place, item) in items.clone().enumerate() {
            write!(out, "{}{item}", if place == 0 { "" } else { "," })?;
        }
        out.write_char(']')
    })
}
