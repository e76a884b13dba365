//! When the workloads for stores in etcd's style compact.
//!
//! A cycle is: any requests, a delete, a compaction, and often a spell without writes. Compaction is hardest for a store when
//! its revision is that of a delete, and the newest: nothing else then remembers that revision.

use partita_generator::Random;
use partita_history::{EventType, OpEvent};
use rand::seq::IndexedRandom;

const MS: u64 = 1_000_000;
/// The lengths of a cycle's requests. Short ones leave little to compact, so that a crash more often comes at its end.
const BUSY_MS: [u64; 8] = [30, 30, 30, 30, 100, 200, 200, 1_500];
const QUIET_MS: [u64; 3] = [0, 250, 250];
/// Compaction rests for this long after an error, so that it doesn't erase what a crash has left before anybody looked.
const AFTER_ERROR_MS: u64 = 400;
/// How long the compaction waits for the delete.
const DELETE_MS: u64 = 100;

/// What a writer is to do.
pub(super) enum WriterStep {
    Any,
    Read,
    Delete,
    Compact,
}

#[derive(Default)]
enum Phase {
    Busy,
    /// This process deletes.
    Deleting(u64),
    #[default]
    Quiet,
}

#[derive(Default)]
pub(super) struct CompactionCycle {
    phase: Phase,
    /// When the phase ends.
    until: u64,
    /// Nothing holds back the first compaction.
    has_compacted: bool,
    held_until: u64,
}

impl CompactionCycle {
    pub(super) fn next(&mut self, process: u64, now: u64, rng: &mut Random) -> WriterStep {
        let rests = self.has_compacted && now < self.held_until;
        let (phase, lengths, step): (_, &[u64], _) = match self.phase {
            Phase::Busy if now < self.until || rests => return WriterStep::Any,
            _ if now < self.until => return WriterStep::Read,
            Phase::Busy => (Phase::Deleting(process), &[DELETE_MS], WriterStep::Delete),
            Phase::Deleting(_) => (Phase::Quiet, &QUIET_MS, WriterStep::Compact),
            Phase::Quiet => (Phase::Busy, &BUSY_MS, WriterStep::Any),
        };
        self.phase = phase;
        self.until = now + lengths.choose(rng).map_or(0, |length| length * MS);
        step
    }

    /// Notes that an operation has ended.
    pub(super) fn update(&mut self, event: &OpEvent) {
        if matches!(self.phase, Phase::Deleting(process) if process == event.process) {
            self.until = event.time;
        }
        let is_answer = |error: &str| {
            ["compacted", "future revision"]
                .iter()
                .any(|it| error.starts_with(it))
        };
        if event.kind == EventType::Ok {
            self.has_compacted |= event.f == "compact";
        } else if !event.error.as_deref().is_some_and(is_answer) {
            self.held_until = event.time + AFTER_ERROR_MS * MS;
        }
    }
}
