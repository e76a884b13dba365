//! Checks causal consistency across all keys.
//!
//! This is weak causal consistency (Bouajjani, Enea, Guerraoui and Hamza, POPL 2017): a read depends on what its
//! client had done before, on the write that it saw, and on what those depend on. It is explained unless something
//! depends on itself, or it depends on a write to the same key that itself depends on the one it saw (or, if it
//! saw the initial value, on any write to the key). With unique values that is exact.

use rustc_hash::FxHashMap;

use super::causal::{VectorClock, join, raise};
use super::register_history::RegisterHistory;
use super::topological_order::{self, TOO_MANY_CLIENTS, Walk};
use crate::engine::Object;
use crate::monitor::register::{INITIAL, NONE};
use crate::subhistory::intern;
use crate::verdict::severity::Holds;

/// The most numbers of vector clocks that are kept, and looked at.
const KEPT_MAX: usize = 32_000_000;
const WORK_MAX: usize = 500_000_000;

/// An operation on one of the keys.
struct KeyedOp {
    key: u32,
    /// Its place among those on its key.
    op: u32,
    invoked: u32,
    session: u32,
    pending: bool,
    /// The versions that it found and left, numbered over all keys.
    found: Option<u32>,
    left: Option<u32>,
}

/// Where a version was written: a place in clocks, and its number there.
#[derive(Clone, Copy)]
struct Written {
    by: u32,
    place: u32,
    number: u32,
}

struct AcrossKeys<'a> {
    registers: &'a [RegisterHistory<'a>],
    all: Vec<KeyedOp>,
    /// For each version, where it was written; none for initial values.
    written: Vec<Option<Written>>,
    /// For each key, its initial version.
    initials: Vec<u32>,
    /// For each place and key, the writes there: number and version.
    writes: FxHashMap<(u32, u32), Vec<(u32, u32)>>,
    clocks: Vec<VectorClock>,
    /// For each version, what its write depends on, itself included.
    known: Vec<VectorClock>,
    width: u32,
}

/// Whether all keys together are causally consistent; none if some object is no register.
pub(super) fn across(objects: &[Object<'_>], stop: &dyn Fn() -> bool) -> Option<Holds> {
    let registers: Vec<RegisterHistory<'_>> = objects
        .iter()
        .map(|object| RegisterHistory::new(object, &object.entries))
        .collect::<Option<_>>()?;
    if let Some(ambiguity) = registers.iter().find_map(|register| register.ambiguity) {
        return Some(Holds::not_known(ambiguity.why()));
    }
    let mut this = AcrossKeys::new(&registers);
    Some(match this.first_breach(stop) {
        Ok(None) => Holds::Yes,
        Ok(Some(found)) => this.describe(&found),
        Err(why) => Holds::not_known(why),
    })
}

impl<'a> AcrossKeys<'a> {
    fn new(registers: &'a [RegisterHistory<'a>]) -> AcrossKeys<'a> {
        let (mut all, mut versions) = (Vec::new(), 0);
        let mut initials = Vec::with_capacity(registers.len());
        let mut sessions: FxHashMap<u64, u32> = FxHashMap::default();
        for (key, register) in (0..).zip(registers) {
            for (i, op) in (0..).zip(&register.ops) {
                all.push(KeyedOp {
                    key,
                    op: i,
                    invoked: op.invoked,
                    session: intern(&mut sessions, register.recorded(op).process),
                    pending: op.is_pending(),
                    found: op.step.requires().map(|value| versions + value),
                    left: op.step.produces().map(|value| versions + value),
                });
            }
            initials.push(versions + INITIAL);
            versions += register.values();
        }
        all.sort_unstable_by_key(|keyed| keyed.invoked);
        let mut this = AcrossKeys {
            registers,
            all,
            written: vec![None; versions as usize],
            initials,
            writes: FxHashMap::default(),
            clocks: vec![VectorClock::new(); sessions.len()],
            known: vec![VectorClock::new(); versions as usize],
            width: sessions.len() as u32,
        };
        this.place_writes();
        this
    }

    /// A write of unknown outcome has a place of its own: nothing need come after it.
    fn place_writes(&mut self) {
        let mut counts = vec![0; self.clocks.len()];
        for (i, keyed) in (0..).zip(&self.all) {
            let Some(version) = keyed.left else { continue };
            let (place, number) = if keyed.pending {
                self.width += 1;
                (self.width - 1, 0)
            } else {
                let count = &mut counts[keyed.session as usize];
                *count += 1;
                (keyed.session, *count - 1)
            };
            self.written[version as usize] = Some(Written { by: i, place, number });
            self.writes
                .entry((place, keyed.key))
                .or_default()
                .push((number, version));
        }
    }

    /// Operations that show that something is not explained: the last is the one that is not.
    fn first_breach(&mut self, stop: &dyn Fn() -> bool) -> Result<Option<Vec<u32>>, &'static str> {
        let width = self.width as usize;
        if width * self.written.len() > KEPT_MAX || width * self.all.len() > WORK_MAX {
            return Err(TOO_MANY_CLIENTS);
        }
        let mut waits: Vec<(u32, u32)> = Vec::with_capacity(2 * self.all.len());
        let mut last = vec![NONE; self.clocks.len()];
        for (i, keyed) in (0..).zip(&self.all) {
            let before = last[keyed.session as usize];
            if before != NONE {
                waits.push((before, i));
            }
            if keyed.pending {
                continue;
            }
            last[keyed.session as usize] = i;
            if let Some(version) = keyed.found {
                match self.written[version as usize] {
                    Some(written) => waits.push((written.by, i)),
                    None if self.initials[keyed.key as usize] == version => {}
                    None => return Ok(Some(vec![i])),
                }
            }
        }
        waits.sort_unstable();
        let found = topological_order::walk(self.all.len(), &waits, stop, |i| {
            let newer = self.handle(i)?;
            Some(vec![newer, i])
        })?;
        Ok(match found {
            Walk::Done => None,
            Walk::Broken(breach) => Some(breach),
            Walk::Stuck { first, .. } => Some(vec![first]),
        })
    }

    /// A write that this operation depends on, and that is newer than the one it saw.
    fn handle(&mut self, i: u32) -> Option<u32> {
        let KeyedOp {
            key,
            session,
            pending,
            found,
            left,
            ..
        } = self.all[i as usize];
        let session = session as usize;
        if let Some(version) = found.filter(|_| !pending) {
            join(&mut self.clocks[session], &self.known[version as usize]);
            if let Some(newer) = self.newer(session, key, version) {
                return Some(newer);
            }
        }
        let version = left?;
        let Written { place, number, .. } = self.written[version as usize]?;
        let mut clock = self.clocks[session].clone();
        raise(&mut clock, place as usize, number + 1);
        if !pending {
            self.clocks[session].clone_from(&clock);
        }
        self.known[version as usize] = clock;
        None
    }

    fn newer(&self, session: usize, key: u32, version: u32) -> Option<u32> {
        let seen = self.written[version as usize];
        for (place, &count) in (0..).zip(&self.clocks[session]) {
            let Some(writes) = self.writes.get(&(place, key)).filter(|_| count > 0) else {
                continue;
            };
            // The last of that client's to this key which is known.
            let known = writes.partition_point(|&(number, _)| number < count);
            let Some(&(_, other)) = known.checked_sub(1).and_then(|last| writes.get(last)) else {
                continue;
            };
            let is_newer = match seen {
                None => true,
                Some(seen) => {
                    let depends = self.known[other as usize].get(seen.place as usize);
                    other != version && depends.is_some_and(|&count| seen.number < count)
                }
            };
            if is_newer {
                return self.written[other as usize].map(|written| written.by);
            }
        }
        None
    }

    fn describe(&self, found: &[u32]) -> Holds {
        let op = |i: u32| {
            let keyed = &self.all[i as usize];
            let register = &self.registers[keyed.key as usize];
            (register, &register.ops[keyed.op as usize])
        };
        let operations = found.iter().map(|&i| op(i).1.id).collect();
        let last = found.last().copied().unwrap_or_default();
        let (register, reader) = op(last);
        let seen = reader.step.requires().map(|value| register.name(value));
        let on = match register.object.key {
            Some(key) => format!(" on key {key}"),
            None => String::new(),
        };
        let read = format!(
            "{} found {}{on}",
            register.who(reader),
            seen.map(ToString::to_string).unwrap_or_default()
        );
        let why = match found {
            [newer, _] => {
                let (register, newer) = op(*newer);
                let value = newer.step.produces().map(|value| register.name(value));
                format!(
                    "{read}, though what it had seen before depends on the newer {}",
                    value.map(ToString::to_string).unwrap_or_default()
                )
            }
            _ => format!("{read} before that can have been there"),
        };
        Holds::No { operations, why }
    }
}
