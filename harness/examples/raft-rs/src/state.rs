//! The replicated state machine.

use std::collections::{BTreeMap, BTreeSet};

use raft::prelude::Snapshot;
use serde_json::{Value, json};

use crate::Result;

#[derive(Default)]
pub struct State {
    pub applied: u64,
    /// A sum over all items and their places, which an append can update cheaply.
    pub checksum: u64,
    /// The ids of removed nodes, which must never be members again.
    pub retired: BTreeSet<u64>,
    /// The items are JSON texts.
    lists: BTreeMap<String, Vec<String>>,
}

/// A command that appends the item, or without one reads the list.
pub fn command(key: &str, item: Option<Value>) -> Vec<u8> {
    json!([key, item.map(|item| item.to_string())])
        .to_string()
        .into_bytes()
}

impl State {
    pub fn restore(snapshot: &Snapshot) -> Result<Self> {
        let mut state = Self::default();
        if !snapshot.is_empty() {
            (state.applied, state.retired, state.lists) = serde_json::from_slice(&snapshot.data)?;
        }
        for (key, list) in &state.lists {
            for (place, item) in list.iter().enumerate() {
                state.checksum += hash(key, place, item);
            }
        }
        Ok(state)
    }

    pub fn capture(&self) -> Result<Vec<u8>> {
        Ok(serde_json::to_vec(&(self.applied, &self.retired, &self.lists))?)
    }

    /// Returns the answer for the client.
    pub fn execute(&mut self, command: &[u8]) -> Result<String> {
        let (key, item): (String, Option<String>) = serde_json::from_slice(command)?;
        let Some(item) = item else {
            let items = self.lists.get(&key).map(|list| list.join(","));
            return Ok(format!("[{}]", items.unwrap_or_default()));
        };
        let list = self.lists.entry(key.clone()).or_default();
        self.checksum += hash(&key, list.len(), &item);
        list.push(item);
        Ok(String::new())
    }
}

fn hash(key: &str, place: usize, item: &str) -> u64 {
    crc32fast::hash(format!("{key} {place} {item}").as_bytes()).into()
}
