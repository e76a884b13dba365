//! Checksums of the commands that a node applied, for comparing nodes while they run. Their states are rarely at the
//! same position, and a restart can undo a difference before it is seen.

use std::collections::VecDeque;

use crc32fast::Hasher;

/// The number of log positions per block. Blocks are aligned, so all nodes have the same ones.
const POSITIONS: u64 = 64;
/// How many blocks are remembered: those of a second or more.
const REMEMBERED: usize = 32;

/// The latest blocks that were applied as a whole.
#[derive(Debug, Default)]
pub(crate) struct AppliedChecksums {
    /// The block that is being applied, unless a snapshot took the place of its beginning.
    open: Option<Hasher>,
    whole: VecDeque<Block>,
}

/// A block that was applied.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Block {
    pub(crate) last: u64,
    pub(crate) checksum: u32,
}

impl AppliedChecksums {
    /// Adds the command applied at a position; empty if there was none. Applying a position twice changes the checksum.
    pub(crate) fn applied(&mut self, position: u64, command: &[u8]) {
        if position % POSITIONS == 1 && self.open.is_none() {
            self.open = Some(Hasher::new());
        }
        let Some(hasher) = &mut self.open else { return };
        hasher.update(&(command.len() as u64).to_le_bytes());
        hasher.update(command);
        if position.is_multiple_of(POSITIONS)
            && let Some(hasher) = self.open.take()
        {
            self.whole.push_back(Block {
                last: position,
                checksum: hasher.finalize(),
            });
            if self.whole.len() > REMEMBERED {
                self.whole.pop_front();
            }
        }
    }

    /// A snapshot took the place of the state: what the block held so far can't be compared.
    pub(crate) fn restored(&mut self) {
        self.open = None;
    }

    pub(crate) fn latest(&self) -> Vec<Block> {
        self.whole.iter().copied().collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn blocks(positions: impl Iterator<Item = u64>, command: impl Fn(u64) -> &'static [u8]) -> Vec<Block> {
        let mut blocks = AppliedChecksums::default();
        for position in positions {
            blocks.applied(position, command(position));
        }
        blocks.latest()
    }

    #[test]
    fn the_same_operations_have_the_same_sum_wherever_a_node_began() {
        let all = blocks(1..=200, |_| b"x");
        assert_eq!(
            all.iter().map(|block| block.last).collect::<Vec<_>>(),
            [64, 128, 192]
        );
        // It began with a snapshot at 70.
        assert_eq!(blocks(71..=200, |_| b"x"), all[2..]);
        // One other operation changes its block alone, and so does one that is applied twice.
        let other = blocks(1..=200, |position| if position == 100 { b"y" } else { b"x" });
        let twice = blocks((1..=100).chain(100..=200), |_| b"x");
        for changed in [other, twice] {
            assert_eq!((changed[0], changed[2]), (all[0], all[2]));
            assert_ne!(changed[1], all[1]);
        }
        let mut restored = AppliedChecksums::default();
        for position in (1..=10).chain(100..=200) {
            if position == 100 {
                restored.restored();
            }
            restored.applied(position, b"x");
        }
        assert_eq!(restored.latest(), all[2..]);
    }

    #[test]
    fn only_the_latest_are_remembered() {
        let all = blocks(1..=64 * 100, |_| b"x");
        assert_eq!((all.len(), all[0].last), (REMEMBERED, 64 * 69));
    }
}
