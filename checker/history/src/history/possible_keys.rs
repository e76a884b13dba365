//! Columns that were not read, and may say which object each operation is on.

use super::History;
use crate::Value;

/// Such a column.
#[doc(hidden)]
#[derive(Clone, Debug)]
pub struct PossibleKey {
    /// As `--columns` takes it.
    pub name: String,
    /// Whether the history has no other key, and nothing else explains the column.
    pub is_likely: bool,
    /// A number for what it holds in each operation.
    pub(crate) labels: Vec<u32>,
}

impl History {
    /// Each such column, with the history in which it is a part of the key.
    #[doc(hidden)]
    pub fn with_possible_keys(&self) -> impl Iterator<Item = (&PossibleKey, History)> {
        self.possible_keys.iter().filter_map(|possible| {
            let mut keyed = self.clone();
            for (row, &label) in self.rows().zip(&possible.labels) {
                let key = Value::pair(row.key().cloned().unwrap_or_default(), Value::Int(label.into()));
                keyed.key[row.id()] = keyed.value_if_present(Some(&key)).ok()?;
            }
            Some((possible, keyed))
        })
    }
}
