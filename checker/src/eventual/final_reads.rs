//! Finds the reads that show what a system holds in the end. Only they can tell lost from late.

use partita_history::{FaultPhase, History};
use rustc_hash::FxHashMap;

use super::operation::Op;

/// A test that does nothing for this long, in nanoseconds, is waiting for the system to settle.
const PAUSE: u64 = 1_000_000_000;
/// If a test did not wait, a write may take one part in so many of its length to arrive, up to [`PAUSE`]. A share, because a
/// history may have any unit of time, or none.
const GRACE_SHARE: u64 = 20;

/// Whether a function, by the model's name for it, adds to an object or overwrites it.
fn is_write(f: &str) -> bool {
    !matches!(f, "read" | "contains" | "peek" | "dequeue")
}

/// Where the final phase of a history begins.
pub(super) struct Ending {
    /// The position after all writes, and after the longest pause that follows them.
    from: u32,
    has_pause: bool,
    /// The times of the last write and of the last change of a fault.
    written: u64,
    healed: u64,
    grace: u64,
}

/// The last reads of one object.
#[derive(Default)]
pub(super) struct FinalReads<'h> {
    /// The last answer of each node, the latest first. What these lack is lost.
    pub(super) certain: Vec<Op<'h>>,
    /// Last answers that perhaps came too early. What these lack may be late.
    pub(super) early: Vec<Op<'h>>,
    /// Answers that count for less only because they began before their node's last one, though they did not end before it.
    pub(super) overlapping: Vec<Op<'h>>,
    /// For each node that gave no answer in the end, its last attempt.
    pub(super) unanswered: Vec<Op<'h>>,
    /// The test marked the certain reads as final, or waited for them. Operations of unknown outcome are then taken to be
    /// over.
    pub(super) is_settled: bool,
    /// How long a write may take to reach a read that the test neither marked nor waited for.
    grace: u64,
    /// When the object's last acknowledged write ended.
    pub(super) written: u64,
}

impl FinalReads<'_> {
    /// Whether a read began so soon after a write had ended that the write may still have been on its way.
    pub(super) fn is_too_soon(&self, read: &Op<'_>, written: u64) -> bool {
        self.grace > 0 && read.invoked.time < written.saturating_add(self.grace)
    }
}

impl Ending {
    pub(super) fn of<'h>(history: &'h History, meant: impl Fn(&'h str) -> &'h str) -> Ending {
        let writes = history.operations().filter(|it| is_write(meant(it.f)));
        let written = writes.map(|it| it.completed.unwrap_or(it.invoked));
        let written = written.max_by_key(|moment| moment.position);
        let faults = history.faults.iter();
        let faults = faults.filter(|fault| fault.value.phase != FaultPhase::Planned);
        let mut ending = Ending {
            from: written.map_or(0, |moment| moment.position + 1),
            has_pause: false,
            written: written.map_or(0, |moment| moment.time),
            healed: faults.map(|fault| fault.time).max().unwrap_or(0),
            grace: 0,
        };
        let began = history.operations().next().map_or(0, |it| it.invoked.time);
        ending.grace = PAUSE.min(ending.written.saturating_sub(began) / GRACE_SHARE);
        let (mut busy_until, mut longest) = (None, PAUSE);
        for it in history.operations() {
            let idle = busy_until.map_or(0, |until| it.invoked.time.saturating_sub(until));
            if it.invoked.position >= ending.from && idle >= longest {
                (ending.from, ending.has_pause, longest) = (it.invoked.position, true, idle);
            }
            busy_until = busy_until.max(Some(it.completed.unwrap_or(it.invoked).time));
        }
        ending
    }

    /// Whether an operation began after the last fault.
    pub(super) fn is_healed(&self, op: &Op<'_>) -> bool {
        op.invoked.time >= self.healed
    }

    /// The final reads among the operations of one object.
    pub(super) fn final_reads<'h>(
        &self,
        history: &History,
        ops: impl DoubleEndedIterator<Item = Op<'h>>,
    ) -> FinalReads<'h> {
        // The marked reads and those that began after the object's last write did, the latest first.
        let mut reads: Vec<Op<'h>> = Vec::new();
        let mut found = FinalReads::default();
        let (mut written, mut acknowledged) = (None, None);
        for op in ops.rev() {
            if is_write(op.f) {
                written = written.max(Some(op.end()));
                if let Some(end) = op.completed.filter(|_| op.is_ok()) {
                    acknowledged = acknowledged.max(Some(end.position));
                    found.written = found.written.max(end.time);
                }
            } else if op.f == "read" && (written.is_none() || history.is_final(op.id)) {
                reads.push(op);
            }
        }
        let is_after = |read: &Op<'_>, position: Option<u32>| Some(read.invoked.position) > position;
        // A write that times out during the marked reads does not undo them.
        let is_marked = reads
            .iter()
            .any(|read| history.is_final(read.id) && is_after(read, acknowledged));
        reads.retain(|read| match is_marked {
            true => history.is_final(read.id),
            false => is_after(read, written),
        });
        let is_final =
            |read: &&Op<'h>| is_marked || read.invoked.position >= self.from && self.is_healed(read);
        // Clients stand for nodes only in a phase of their own. Otherwise one that merely stopped early would seem to lag.
        let by_client = is_marked || self.has_pause;
        let (mut has_answered, mut last_began) = (FxHashMap::default(), FxHashMap::default());
        for read in reads.iter().filter(is_final) {
            let client = (by_client && read.node.is_none()).then_some(read.process);
            let later = has_answered.get(&(read.node, client)).copied();
            match (later, read.is_ok()) {
                (Some(true), is_ok) => {
                    if is_ok
                        && last_began
                            .get(&(read.node, client))
                            .is_some_and(|&began| read.end() > began)
                    {
                        found.overlapping.push(*read);
                    }
                    continue;
                }
                (None, true) if is_after(read, acknowledged) => found.certain.push(*read),
                (None, false) => found.unanswered.push(*read),
                (_, true) => found.early.push(*read),
                (Some(false), false) => {}
            }
            last_began.insert((read.node, client), read.invoked.position);
            has_answered.insert((read.node, client), read.is_ok());
        }
        if found.certain.is_empty() && found.early.is_empty() {
            found.early.extend(reads.iter().find(|read| read.is_ok()));
        }
        let settled = self.written.max(self.healed).saturating_add(PAUSE);
        let first = found.certain.last();
        found.is_settled =
            first.is_some_and(|read| is_after(read, written) && (is_marked || read.invoked.time >= settled));
        found.grace = if is_marked || found.is_settled {
            0
        } else {
            self.grace
        };
        found
    }
}
