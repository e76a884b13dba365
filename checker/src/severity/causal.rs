//! Causal memory (Ahamad et al., 1995), for a register with unique values.
//!
//! A write depends on all that its client had written or read before it, and on what those depended on. Views as
//! in `session_guarantees`, but every view keeps writes behind what they depend on. What a view puts before a client's
//! operations is then what they depend on, and that is known from vector clocks (Mattern, 1988).

use super::register_history::RegisterHistory;
use super::session_histories::{SessionViolation, Sessions, Source};
use super::topological_order::{self, TOO_MANY_CLIENTS, Walk};
use crate::monitor::register::NONE;

/// The most numbers of vector clocks that are looked at.
const WORK_MAX: usize = 2_000_000_000;

/// How many writes of each client (completed ones; those of unknown outcome count as clients of their own) are
/// known.
pub(super) type VectorClock = Vec<u32>;

struct Causal<'a> {
    register: &'a RegisterHistory<'a>,
    sessions: &'a Sessions,
    /// For each value with a source of unknown outcome that was read, its place in clocks.
    places: Vec<u32>,
    clocks: Vec<VectorClock>,
    /// For each client, what it saw or wrote last.
    current: Vec<Option<(u32, u32)>>,
    /// For each value that is still to be read, what its write depends on, itself included.
    known: Vec<VectorClock>,
    /// For each value, how many reads of it are still to be handled.
    readers: Vec<u32>,
}

/// The breach that is found first, if there is one.
pub(super) fn causal(
    register: &RegisterHistory<'_>,
    sessions: &Sessions,
    stop: &dyn Fn() -> bool,
) -> Result<Option<SessionViolation>, &'static str> {
    let mut this = Causal::new(register, sessions);
    let width = this.clocks.len() + this.places.iter().filter(|&&place| place != NONE).count();
    if width.saturating_mul(register.ops.len()) > WORK_MAX {
        return Err(TOO_MANY_CLIENTS);
    }
    // What each operation waits for: the one before it in its session, and the writer of what it found.
    let mut waits: Vec<(u32, u32)> = Vec::with_capacity(2 * register.ops.len());
    let mut last = vec![NONE; register.sessions as usize];
    for (i, op) in (0..).zip(&register.ops) {
        let before = last[op.session as usize];
        if before != NONE {
            waits.push((before, i));
        }
        if op.is_pending() {
            continue;
        }
        last[op.session as usize] = i;
        if let Some(value) = op.step.requires() {
            if register.is_from_nowhere(value) {
                return Ok(Some(this.breach(i, value, NONE)));
            }
            let writer = register.writers[value as usize];
            if writer != NONE {
                waits.push((writer, i));
            }
        }
    }
    waits.sort_unstable();
    Ok(
        match topological_order::walk(register.ops.len(), &waits, stop, |i| this.handle(i))? {
            Walk::Done => None,
            Walk::Broken(breach) => Some(breach),
            Walk::Stuck { open, first } => Some(cycle_ops(register, &waits, &open, first)),
        },
    )
}

impl<'a> Causal<'a> {
    fn new(register: &'a RegisterHistory<'a>, sessions: &'a Sessions) -> Causal<'a> {
        let mut readers = vec![0; register.values() as usize];
        for op in register.ops.iter().filter(|op| !op.is_pending()) {
            if let Some(value) = op.step.requires() {
                readers[value as usize] += 1;
            }
        }
        let mut places = vec![NONE; register.values() as usize];
        let mut next = register.sessions;
        for (value, source) in sessions.sources.iter().enumerate() {
            if matches!(source, Source::Pending { .. }) && readers[value] > 0 {
                places[value] = next;
                next += 1;
            }
        }
        Causal {
            register,
            sessions,
            places,
            clocks: vec![VectorClock::new(); register.sessions as usize],
            current: vec![None; register.sessions as usize],
            known: vec![VectorClock::new(); register.values() as usize],
            readers,
        }
    }

    /// Where a value's write is counted, and its number there.
    fn place(&self, value: u32) -> Option<(usize, u32)> {
        match self.sessions.source(value) {
            Source::Completed { session, index } => Some((session as usize, index)),
            Source::Pending { .. } => Some((self.places[value as usize] as usize, 0)),
            Source::Initial | Source::Nowhere => None,
        }
    }

    fn handle(&mut self, i: u32) -> Option<SessionViolation> {
        let op = self.register.ops[i as usize];
        let session = op.session as usize;
        if let Some(value) = op.step.requires().filter(|_| !op.is_pending()) {
            if let Some(breach) = self.see(i, session, value, false) {
                return Some(breach);
            }
            let known = &mut self.known[value as usize];
            join(&mut self.clocks[session], known);
            self.readers[value as usize] -= 1;
            if self.readers[value as usize] == 0 {
                *known = VectorClock::new();
            }
        }
        let value = op.step.produces()?;
        let is_read = self.readers[value as usize] > 0;
        if op.is_pending() {
            if is_read && let Some((place, _)) = self.place(value) {
                let mut clock = self.clocks[session].clone();
                raise(&mut clock, place, 1);
                self.known[value as usize] = clock;
            }
            return None;
        }
        if let Some(breach) = self.see(i, session, value, true) {
            return Some(breach);
        }
        if let Some((place, index)) = self.place(value) {
            raise(&mut self.clocks[session], place, index + 1);
        }
        if is_read {
            self.known[value as usize] = self.clocks[session].clone();
        }
        None
    }

    /// A client sees a value: it must not be behind what it has seen.
    fn see(&mut self, i: u32, session: usize, value: u32, writes: bool) -> Option<SessionViolation> {
        if let Some((last, by)) = self.current[session]
            && (last != value || writes)
        {
            let is_behind = match self.place(value) {
                None => true,
                Some((place, index)) => self.clocks[session]
                    .get(place)
                    .is_some_and(|&count| index < count),
            };
            if is_behind {
                return Some(self.breach(i, value, by));
            }
        }
        self.current[session] = Some((value, i));
        None
    }

    fn breach(&self, at: u32, value: u32, earlier: u32) -> SessionViolation {
        SessionViolation {
            at,
            value,
            earlier,
            others: vec![self.register.writers[value as usize]],
        }
    }
}

pub(super) fn raise(clock: &mut VectorClock, place: usize, count: u32) {
    if clock.len() <= place {
        clock.resize(place + 1, 0);
    }
    clock[place] = clock[place].max(count);
}

pub(super) fn join(clock: &mut VectorClock, other: &VectorClock) {
    if clock.len() < other.len() {
        clock.resize(other.len(), 0);
    }
    for (count, other) in clock.iter_mut().zip(other) {
        *count = (*count).max(*other);
    }
}

/// Operations that wait for each other. `start` waits, and whatever waits is waiting for one that waits: going back,
/// one comes round.
fn cycle_ops(
    register: &RegisterHistory<'_>,
    waits: &[(u32, u32)],
    open: &[u8],
    start: u32,
) -> SessionViolation {
    let mut before = vec![NONE; register.ops.len()];
    for &(earlier, i) in waits {
        if open[earlier as usize] > 0 {
            before[i as usize] = earlier;
        }
    }
    let mut place = vec![usize::MAX; register.ops.len()];
    let (mut path, mut at) = (Vec::new(), start);
    while at != NONE && place[at as usize] == usize::MAX {
        place[at as usize] = path.len();
        path.push(at);
        at = before[at as usize];
    }
    if at != NONE {
        path.drain(..place[at as usize]);
    }
    let reader = path
        .iter()
        .find_map(|&i| Some((i, register.ops[i as usize].step.requires()?)));
    let (at, value) = reader.unwrap_or((start, 0));
    SessionViolation {
        at,
        value,
        earlier: NONE,
        others: path,
    }
}
