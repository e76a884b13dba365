//! The entries of the log, and the snapshots that OmniPaxos makes of them.

use std::sync::atomic::{AtomicBool, Ordering};

use omnipaxos::storage::{Entry, Snapshot};
use partita_host::Lists;
use serde::{Deserialize, Serialize};

/// OmniPaxos asks the type whether it uses snapshots, so each node sets this before it works.
static USES_SNAPSHOTS: AtomicBool = AtomicBool::new(false);

pub fn use_snapshots(is_on: bool) {
    USES_SNAPSHOTS.store(is_on, Ordering::Relaxed);
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Command {
    /// A random number, by which the node that has proposed the command finds its client.
    pub id: u64,
    pub bytes: Vec<u8>,
}

impl Entry for Command {
    type Snapshot = EncodedLists;
}

/// The values that some consecutive commands have appended.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct EncodedLists {
    /// How many commands those are.
    slots: usize,
    bytes: Vec<u8>,
}

impl EncodedLists {
    pub fn of(lists: &Lists, slots: usize) -> Self {
        Self {
            slots,
            bytes: lists.encode(),
        }
    }

    pub fn slots(&self) -> usize {
        self.slots
    }

    pub fn decode(&self) -> Lists {
        Lists::restore(&self.bytes)
    }
}

impl Snapshot<Command> for EncodedLists {
    fn create(commands: &[Command]) -> Self {
        let mut lists = Lists::default();
        for command in commands {
            lists.apply(&command.bytes);
        }
        Self::of(&lists, commands.len())
    }

    fn merge(&mut self, delta: Self) {
        // Decoding joins the values of a key that comes twice.
        self.bytes.extend(delta.bytes);
        *self = Self::of(&self.decode(), self.slots + delta.slots);
    }

    fn use_snapshots() -> bool {
        USES_SNAPSHOTS.load(Ordering::Relaxed)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_snapshot_with_its_delta_is_the_snapshot_of_all_commands() {
        let commands = [("a", "1"), ("b", "2"), ("a", "3"), ("c", "4")].map(|(key, value)| Command {
            id: 0,
            bytes: Lists::append_command(key, value),
        });
        for cut in 0..=commands.len() {
            let mut snapshot = EncodedLists::create(&commands[..cut]);
            snapshot.merge(EncodedLists::create(&commands[cut..]));
            assert_eq!(snapshot, EncodedLists::create(&commands));
        }
    }
}
