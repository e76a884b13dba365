//! What each client read and wrote, in its own order: the input of the session guarantees.

use super::register_history::RegisterHistory;
use crate::monitor::register::{INITIAL, NONE};

/// One thing that a client saw or did; a compare-and-set is a read and then a write.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct SessionEvent {
    pub(super) op: u32,
    pub(super) value: u32,
    pub(super) writes: bool,
}

/// Where a value was written.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Source {
    /// The value was there before all clients.
    Initial,
    /// By a client's completed write, after so many completed ones of it.
    Completed { session: u32, index: u32 },
    /// By a write of unknown outcome, after so many completed ones. Nothing need come after it.
    Pending { session: u32, after: u32 },
    /// Nowhere.
    Nowhere,
}

impl Source {
    /// Whether every view has this write before the other: it is the initial one, or an earlier one of the same client.
    pub(super) fn precedes(self, other: Source) -> bool {
        let Source::Completed { session: own, index } = self else {
            return self == Source::Initial;
        };
        matches!(other, Source::Completed { session, index: after } | Source::Pending { session, after } if session == own && index < after)
    }
}

/// What each client wrote and read, in a history whose values are unique.
pub(super) struct Sessions {
    /// For each client, in its own order. Writes of unknown outcome are not among them.
    pub(super) all: Vec<Vec<SessionEvent>>,
    /// For each value.
    pub(super) sources: Vec<Source>,
}

impl Sessions {
    pub(super) fn new(register: &RegisterHistory<'_>) -> Sessions {
        let mut all = vec![Vec::new(); register.sessions as usize];
        let mut sources = vec![Source::Nowhere; register.values() as usize];
        sources[INITIAL as usize] = Source::Initial;
        let mut written = vec![0; register.sessions as usize];
        for (i, op) in (0..).zip(&register.ops) {
            let Some(value) = op.step.produces() else {
                let read = op.step.requires().map(|value| SessionEvent {
                    op: i,
                    value,
                    writes: false,
                });
                all[op.session as usize].extend(read);
                continue;
            };
            let count = &mut written[op.session as usize];
            if op.is_pending() {
                sources[value as usize] = Source::Pending {
                    session: op.session,
                    after: *count,
                };
                continue;
            }
            sources[value as usize] = Source::Completed {
                session: op.session,
                index: *count,
            };
            *count += 1;
            let found = op.step.requires().map(|value| (value, false));
            let events = found.into_iter().chain([(value, true)]);
            all[op.session as usize].extend(events.map(|(value, writes)| SessionEvent {
                op: i,
                value,
                writes,
            }));
        }
        Sessions { all, sources }
    }

    pub(super) fn source(&self, value: u32) -> Source {
        self.sources[value as usize]
    }
}

/// Operations that show that a guarantee does not hold.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct SessionViolation {
    /// At which operation it shows.
    pub(super) at: u32,
    /// The value found there.
    pub(super) value: u32,
    /// The earlier operation of the same client that it contradicts; [`NONE`] if there is no such.
    pub(super) earlier: u32,
    /// The other operations that show why.
    pub(super) others: Vec<u32>,
}

impl SessionViolation {
    pub(super) fn operations(&self) -> impl Iterator<Item = u32> {
        let all = [self.at, self.earlier]
            .into_iter()
            .chain(self.others.iter().copied());
        all.filter(|&i| i != NONE)
    }
}
