//! Orphan reads: violations of registers that need no search, even with repeated values (docs/algorithms.md, Orphan
//! reads).
//!
//! An operation r that found v may have found it only from a mutator w that left v, was invoked before r
//! returned, and was not certainly overwritten before r began: no completed mutator w' lies wholly between w
//! and r. If no w qualifies, there is no linearization. Of several w it is enough to look at the one that
//! returned last.

use partita_history::Value;
use rustc_hash::FxHashMap;

use crate::specification::Access;
use crate::subhistory::{Entry, Subhistory};

/// An operation that found a value which can't have been there.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Orphan {
    /// The operation; an index into the entries.
    pub(crate) reader: usize,
    /// What left the value before the reader returned (apart from the initial value).
    pub(crate) writers: Vec<usize>,
    /// A completed mutator that lies wholly between all of these and the reader; none if nothing had left the
    /// value yet.
    pub(crate) overwriter: Option<usize>,
}

impl Orphan {
    /// All entries concerned: a set that has no linearization.
    pub(crate) fn core(&self) -> Vec<usize> {
        let mut core = self.writers.clone();
        core.extend(self.overwriter);
        core.push(self.reader);
        core.sort_unstable();
        core
    }
}

/// A time that may lie before all events (the initial value) or after them (an operation that crashed).
type Time = i64;
const NEVER: Time = Time::MAX;

/// What an operation asks of, and does to, one register.
#[derive(Clone, Copy, Debug)]
pub(super) struct Touch<'a> {
    /// The operation; an index into the entries.
    pub(super) entry: usize,
    pub(super) access: Access<'a>,
    /// Whether the register may have been as the operation needs it from the beginning.
    pub(super) initially: bool,
}

struct Producer {
    invoked: Time,
    returned: Time,
    entry: usize,
}

/// The orphan that returns first, if there is one and the model's operations are all accesses to one value.
pub(crate) fn find(ops: Subhistory<'_>) -> Option<Orphan> {
    let (entries, specification) = (ops.entries, ops.specification);
    let initial = specification.initial();
    let touches: Vec<Touch<'_>> = entries
        .iter()
        .enumerate()
        .map(|(at, entry)| {
            let class = ops.classes.get(entry.class);
            let access = specification.access(class)?;
            Some(Touch {
                entry: at,
                access,
                initially: match access {
                    Access::Read(value) | Access::Swap { from: value, .. } if *value == initial => true,
                    // Whatever stands for an initial state that is not known.
                    Access::Read(_) | Access::Swap { .. } => specification.step(&initial, class).is_some(),
                    Access::Write(_) | Access::Differs(_) | Access::Never => false,
                },
            })
        })
        .collect::<Option<_>>()?;
    among(entries, &touches)
}

/// The orphan that returns first among the operations on one register, which are in the order of their invocations.
pub(super) fn among(entries: &[Entry], touches: &[Touch<'_>]) -> Option<Orphan> {
    let producers = producers(entries, touches);
    let overwriters = Overwriters::new(entries, touches);
    let mut readers: Vec<(u32, &Touch<'_>)> = touches
        .iter()
        .filter_map(|touch| Some((entries[touch.entry].deadline?, touch)))
        .collect();
    readers.sort_unstable_by_key(|&(deadline, _)| deadline);
    readers.into_iter().find_map(|(deadline, touch)| {
        let reader = touch.entry;
        let value = match touch.access {
            Access::Never => {
                return Some(Orphan {
                    reader,
                    writers: Vec::new(),
                    overwriter: None,
                });
            }
            access => access.requires()?,
        };
        let (list, last) = producers
            .get(value)
            .map_or((&[][..], &[][..]), |(list, last)| (list, last));
        let candidates = list.partition_point(|w| w.invoked < Time::from(deadline));
        let returned = match candidates {
            0 if touch.initially => Some(-1),
            0 => None,
            n => Some(list[last[n - 1]].returned),
        };
        let mut overwriter = None;
        if let Some(returned) = returned {
            let (returned, entry) = overwriters.first_after(returned)?;
            if returned >= Time::from(entries[reader].invoked) {
                return None;
            }
            overwriter = Some(entry);
        }
        Some(Orphan {
            reader,
            writers: list[..candidates].iter().map(|w| w.entry).collect(),
            overwriter,
        })
    })
}

/// For each value: what leaves it, by invocation; and for each prefix of that list the one that returned last.
type Producers<'a> = FxHashMap<&'a Value, (Vec<Producer>, Vec<usize>)>;

fn producers<'a>(entries: &[Entry], touches: &[Touch<'a>]) -> Producers<'a> {
    let mut producers: Producers<'a> = FxHashMap::default();
    for touch in touches {
        if let Some(value) = touch.access.produces() {
            let entry = &entries[touch.entry];
            producers.entry(value).or_default().0.push(Producer {
                invoked: entry.invoked.into(),
                returned: entry.deadline.map_or(NEVER, Time::from),
                entry: touch.entry,
            });
        }
    }
    for (list, last) in producers.values_mut() {
        list.sort_by_key(|w| w.invoked);
        let mut best = 0;
        last.extend((0..list.len()).map(|i| {
            if list[i].returned > list[best].returned {
                best = i;
            }
            best
        }));
    }
    producers
}

/// Completed mutators by invocation, and for each suffix the one that returned first.
struct Overwriters {
    invoked: Vec<Time>,
    first: Vec<(Time, usize)>,
}

impl Overwriters {
    fn new(entries: &[Entry], touches: &[Touch<'_>]) -> Self {
        let mut list: Vec<(Time, (Time, usize))> = touches
            .iter()
            .filter(|touch| touch.access.produces().is_some())
            .filter_map(|touch| {
                let entry = &entries[touch.entry];
                Some((entry.invoked.into(), (entry.deadline?.into(), touch.entry)))
            })
            .collect();
        list.sort_unstable();
        let (invoked, mut first): (Vec<Time>, Vec<(Time, usize)>) = list.into_iter().unzip();
        for i in (0..first.len().saturating_sub(1)).rev() {
            first[i] = first[i].min(first[i + 1]);
        }
        Overwriters { invoked, first }
    }

    /// Of those that were invoked after `time`, the return and the entry of the one that returned first.
    fn first_after(&self, time: Time) -> Option<(Time, usize)> {
        self.first
            .get(self.invoked.partition_point(|&invoked| invoked <= time))
            .copied()
    }
}
