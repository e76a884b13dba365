//! The replicated state machine that Partita's clients expect.

use std::collections::BTreeMap;

use crate::Answer;

/// Lists of JSON values, by their keys.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Lists {
    lists: BTreeMap<String, List>,
    checksum: u64,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
struct List {
    /// The values with commas between them, so that a read is one copy.
    values: String,
    /// The CRC of the key and the values.
    checksum: u32,
}

impl Lists {
    /// The command for the log that appends a value.
    pub fn append_command(key: &str, value: &str) -> Vec<u8> {
        [key, " ", value].concat().into_bytes()
    }

    /// The command for a read that goes through the log.
    pub fn read_command(key: &str) -> Vec<u8> {
        key.into()
    }

    /// Carries out one of those commands, and returns the answer for its client.
    pub fn apply(&mut self, command: &[u8]) -> Answer {
        let command = str::from_utf8(command).expect("a command is text");
        let Some((key, value)) = command.split_once(' ') else {
            return self.read(command);
        };
        self.append(key, value);
        Answer::Ok
    }

    /// Appends a value, which is a JSON text.
    pub fn append(&mut self, key: &str, value: &str) {
        let list = self.lists.entry(key.to_owned()).or_default();
        let mut hasher = crc32fast::Hasher::new_with_initial(list.checksum);
        let old_length = list.values.len();
        if old_length == 0 {
            hasher.update(key.as_bytes());
            hasher.update(b" ");
        } else {
            list.values.push(',');
        }
        list.values.push_str(value);
        hasher.update(&list.values.as_bytes()[old_length..]);
        self.checksum -= u64::from(list.checksum);
        list.checksum = hasher.finalize();
        self.checksum += u64::from(list.checksum);
    }

    /// The answer to a read.
    pub fn read(&self, key: &str) -> Answer {
        let values = self.lists.get(key).map_or("", |list| &list.values);
        Answer::List(["[", values, "]"].concat())
    }

    /// A hash of all lists, which costs nothing to ask for.
    pub fn checksum(&self) -> u64 {
        self.checksum
    }

    /// The content of a snapshot.
    pub fn encode(&self) -> Vec<u8> {
        let mut text = String::new();
        for (key, list) in &self.lists {
            // No JSON text has a zero byte.
            text.extend([key, " ", &list.values, "\0"]);
        }
        text.into_bytes()
    }

    /// The lists of a snapshot. No bytes give no lists.
    pub fn restore(snapshot: &[u8]) -> Self {
        let mut lists = Self::default();
        let text = str::from_utf8(snapshot).expect("a snapshot is text");
        for list in text.split_terminator('\0') {
            let (key, values) = list.split_once(' ').expect("a list has a key");
            lists.append(key, values);
        }
        lists
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn lists(appends: &[(&str, &str)]) -> Lists {
        let mut lists = Lists::default();
        for (key, value) in appends {
            assert_eq!(lists.apply(&Lists::append_command(key, value)), Answer::Ok);
        }
        lists
    }

    #[test]
    fn a_snapshot_has_the_same_lists_and_checksum() {
        let original = lists(&[("a", "1"), ("b", "\"x y\""), ("a", "3")]);
        let mut restored = Lists::restore(&original.encode());
        assert_eq!(restored, original);
        assert_eq!(
            restored.apply(&Lists::read_command("a")),
            Answer::List("[1,3]".into())
        );
        assert_eq!(restored.read("c"), Answer::List("[]".into()));
    }

    #[test]
    fn the_checksum_depends_on_keys_and_on_the_order_within_a_list() {
        let checksum = |appends| lists(appends).checksum();
        assert_ne!(checksum(&[("a", "1")]), checksum(&[("b", "1")]));
        assert_ne!(
            checksum(&[("a", "1"), ("a", "2")]),
            checksum(&[("a", "2"), ("a", "1")])
        );
        assert_eq!(
            checksum(&[("a", "1"), ("b", "2")]),
            checksum(&[("b", "2"), ("a", "1")])
        );
    }
}
