//! The real-time order of transactions, as a chain of barriers.
//!
//! All completions between two invocations form one barrier. A transaction precedes the barrier after its end. A barrier
//! precedes the next barrier, and the transactions that began after it. So real time needs one edge per transaction, not one
//! per pair.

use partita_history::{History, Outcome};

use crate::version_index::{NONE, Txn};

/// The barriers of a history.
pub(crate) struct Timeline {
    /// The barrier after the end of each transaction; [`NONE`] if its outcome is unknown, as it may take effect later.
    after: Vec<u32>,
    /// The first transaction that began after each barrier, in the order of the history, and how many there are in all.
    began: Vec<Txn>,
}

impl Timeline {
    pub(crate) fn new(history: &History) -> Timeline {
        let ok = |outcome| outcome == Outcome::Ok;
        let mut ends: Vec<(u32, Txn)> = Vec::with_capacity(history.len());
        let operations = history.operations().enumerate();
        ends.extend(
            operations
                .filter(|(_, it)| ok(it.outcome))
                .filter_map(|(id, it)| Some((it.deadline()?, id as Txn))),
        );
        ends.sort_unstable();
        let mut ends = ends.into_iter().peekable();
        let (mut after, mut began) = (vec![NONE; history.len()], vec![0]);
        for (id, operation) in history.operations().enumerate() {
            let position = operation.invoked.position;
            let mut is_new = false;
            while let Some((_, ended)) = ends.next_if(|&(end, _)| end < position) {
                after[ended as usize] = began.len() as u32;
                is_new = true;
            }
            if is_new {
                began.push(id as Txn);
            }
        }
        began.push(history.len() as Txn);
        // Nothing began after the last ones to end.
        Timeline { after, began }
    }

    /// How many barriers there are. The first one has nothing before it.
    pub(crate) fn len(&self) -> u32 {
        self.began.len() as u32 - 1
    }

    /// The barrier that comes after a transaction.
    pub(crate) fn after(&self, txn: Txn) -> Option<u32> {
        Some(self.after[txn as usize]).filter(|&barrier| barrier != NONE)
    }

    /// What comes directly after a barrier: the next barrier is number 0, then the transactions that began.
    pub(crate) fn successor(&self, barrier: u32, number: u32) -> Option<After> {
        let barrier = barrier as usize;
        match number {
            0 if barrier + 1 < self.len() as usize => Some(After::Barrier(barrier as u32 + 1)),
            0 => Some(After::Nothing),
            _ => {
                let txn = self.began[barrier] + number - 1;
                (txn < self.began[barrier + 1]).then_some(After::Txn(txn))
            }
        }
    }
}

/// What follows a barrier.
pub(crate) enum After {
    Barrier(u32),
    Txn(Txn),
    Nothing,
}
