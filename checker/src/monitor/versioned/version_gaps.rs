//! Fills the gaps in a sequence of versions with pending changes.
//!
//! Each gap gets the first of these that applies:
//!
//! 1. a pending change that can only have made this state, such as a compare-and-set from the version before, if it began in time
//!    and its value fits what was seen;
//! 2. if an observer saw the state's value, the pending change of unknown number that wrote that value (if there are several, the
//!    monitor does not apply);
//! 3. any pending change of unknown number that is left, the one that began first.

use rustc_hash::FxHashMap;

use super::{Failure, NEVER, Operation, VersionedStep, needs};

/// No operation.
const NONE: u32 = u32::MAX;

/// A complete sequence of changes.
pub(super) struct Filled {
    /// The last state that must have been.
    pub(super) last: u32,
    /// For each pending change that happened, its state.
    pub(super) fillers: FxHashMap<u32, u32>,
}

/// A state, and what is known of it.
#[derive(Clone, Copy)]
struct State {
    /// The change that made it.
    maker: u32,
    /// The value that an observer saw in this state, and that observer.
    saw: Option<(u32, u32)>,
    /// The change that began first among those that can only have made this state, and whose value fits what was seen.
    candidate: u32,
    /// The deadline for making this state: the earliest end of an operation that needs it, and that operation.
    needed: (u32, u32),
}

fn fail<T>(operations: impl Into<Vec<u32>>) -> Result<T, Failure> {
    Err(Failure::Violation(operations.into()))
}

pub(super) fn fill(operations: &[Operation<VersionedStep>]) -> Result<Filled, Failure> {
    let mut states = table(operations)?;
    observe(operations, &mut states)?;
    make(operations, &mut states)?;
    // An operation that needs a state also needs all earlier ones.
    for at in (1..states.len()).rev() {
        let after = states.get(at + 1).map_or((NEVER, NONE), |state| state.needed);
        states[at].needed = states[at].needed.min(after);
    }
    let mut anonymous: FxHashMap<u32, Anonymous> = FxHashMap::default();
    for operation in operations {
        if let VersionedStep::Change { state: None, value } = operation.step {
            let entry = anonymous.entry(value).or_insert(Anonymous {
                first: operation.index,
                is_alone: true,
            });
            entry.is_alone = entry.first == operation.index;
        }
    }
    let filled = Filled {
        last: states.len() as u32 - 1,
        fillers: FxHashMap::default(),
    };
    Gaps {
        operations,
        states: &states,
        anonymous,
        filled,
        free: Vec::new(),
    }
    .fill()
}

/// The pending changes of unknown number that write one value.
struct Anonymous {
    first: u32,
    is_alone: bool,
}

/// Makes an empty row for each state up to the highest that a completed operation needs.
fn table(operations: &[Operation<VersionedStep>]) -> Result<Vec<State>, Failure> {
    let completed = || operations.iter().filter(|operation| !operation.is_pending());
    let is_impossible = |operation: &&Operation<VersionedStep>| match operation.step {
        VersionedStep::Never => true,
        VersionedStep::Change { state, .. } => state.is_some_and(|state| state < 1),
        VersionedStep::Observe { to, .. } => to < 0,
        VersionedStep::Differ(_) => false,
    };
    if let Some(operation) = completed().find(is_impossible) {
        return fail([operation.index]);
    }
    let changes = operations
        .iter()
        .filter(|operation| matches!(operation.step, VersionedStep::Change { .. }))
        .count();
    let last = completed().max_by_key(|operation| needs(operation.step));
    let last_state = last.map_or(0, |last| needs(last.step));
    match usize::try_from(last_state) {
        Ok(needed) if needed > changes => fail(last.map(|last| last.index).into_iter().collect::<Vec<_>>()),
        needed => {
            let state = State {
                maker: NONE,
                saw: None,
                candidate: NONE,
                needed: (NEVER, NONE),
            };
            Ok(vec![state; needed.unwrap_or(0) + 1])
        }
    }
}

/// Enters what the completed operations say about the states. Two makers or two values of one state are a violation.
fn observe(operations: &[Operation<VersionedStep>], states: &mut [State]) -> Result<(), Failure> {
    for operation in operations.iter().filter(|operation| !operation.is_pending()) {
        let index = operation.index;
        let state = &mut states[usize::try_from(needs(operation.step)).unwrap_or(0)];
        state.needed = state.needed.min((operation.deadline, index));
        match operation.step {
            VersionedStep::Change { state: Some(_), .. } if state.maker != NONE => {
                return fail([state.maker, index]);
            }
            VersionedStep::Change { state: Some(_), .. } => state.maker = index,
            VersionedStep::Observe {
                saw: Some((_, value)),
                ..
            } => match state.saw {
                Some((other, seer)) if other != value => return fail([seer, index]),
                _ => state.saw = Some((value, index)),
            },
            _ => {}
        }
    }
    Ok(())
}

/// Compares the values of numbered changes with what was seen, and notes the candidates for the gaps.
fn make(operations: &[Operation<VersionedStep>], states: &mut [State]) -> Result<(), Failure> {
    for operation in operations {
        let VersionedStep::Change {
            state: Some(state),
            value,
        } = operation.step
        else {
            continue;
        };
        let Some(state) = usize::try_from(state)
            .ok()
            .and_then(|state| states.get_mut(state))
        else {
            continue;
        };
        match state.saw {
            Some((seen, seer)) if seen != value && !operation.is_pending() => {
                return fail([operation.index, seer]);
            }
            Some((seen, _)) if seen != value => {}
            // The first of them began first.
            _ if state.candidate == NONE => state.candidate = operation.index,
            _ => {}
        }
    }
    Ok(())
}

struct Gaps<'a> {
    operations: &'a [Operation<VersionedStep>],
    states: &'a [State],
    /// The pending changes of unknown number, by the values that they write.
    anonymous: FxHashMap<u32, Anonymous>,
    filled: Filled,
    /// States that any change can have made.
    free: Vec<u32>,
}

impl Gaps<'_> {
    fn fill(mut self) -> Result<Filled, Failure> {
        for number in 1..self.states.len() as u32 {
            let state = self.states[number as usize];
            if state.maker != NONE {
                continue;
            }
            if state.candidate != NONE && self.began(state.candidate) <= state.needed.0 {
                self.filled.fillers.insert(state.candidate, number);
                continue;
            }
            match state.saw {
                Some((value, seer)) => self.by_value(number, value, seer)?,
                None => self.free.push(number),
            }
        }
        self.freely()?;
        Ok(self.filled)
    }

    fn began(&self, index: u32) -> u32 {
        self.operations[index as usize].invoked
    }

    /// Fills a gap in which `seer` saw `value`. Only a change that writes this value can have made it.
    fn by_value(&mut self, number: u32, value: u32, seer: u32) -> Result<(), Failure> {
        let needed = self.states[number as usize].needed;
        match self.anonymous.get(&value) {
            Some(Anonymous { is_alone: false, .. }) => Err(Failure::NotApplicable(
                "it is not known which of several equal changes made a state",
            )),
            Some(&Anonymous { first, .. }) if self.began(first) <= needed.0 => {
                match self.filled.fillers.insert(first, number) {
                    // It can't have made both.
                    Some(other) => {
                        let other = self.states[other as usize];
                        let seers = [other, self.states[number as usize]]
                            .map(|state| [state.saw.map(|(_, seer)| seer), Some(state.needed.1)]);
                        fail(seers.into_iter().flatten().flatten().collect::<Vec<_>>())
                    }
                    None => Ok(()),
                }
            }
            _ => fail([seer, needed.1]),
        }
    }

    /// Fills the gaps that any change can have made.
    fn freely(&mut self) -> Result<(), Failure> {
        let mut fillers = self
            .operations
            .iter()
            .filter(|operation| matches!(operation.step, VersionedStep::Change { state: None, .. }));
        for &number in &self.free {
            let needed = self.states[number as usize].needed;
            let used = &mut self.filled.fillers;
            match fillers.find(|operation| !used.contains_key(&operation.index)) {
                Some(filler) if filler.invoked <= needed.0 => {
                    used.insert(filler.index, number);
                }
                _ => {
                    // The core must show why no change was left. An observer of a gap may have ruled a change out, or tied it to
                    // that gap. An operation that needed a state early may have ruled out that state's own candidate.
                    let began = |index: u32| self.operations[index as usize].invoked;
                    let gaps = self.states.iter().filter(|state| state.maker == NONE);
                    let witnesses = gaps.flat_map(|state| {
                        let late = state.candidate != NONE && began(state.candidate) > state.needed.0;
                        let hurry = late.then_some(state.needed.1);
                        state.saw.map(|(_, seer)| seer).into_iter().chain(hurry)
                    });
                    return fail(witnesses.chain([needed.1]).collect::<Vec<_>>());
                }
            }
        }
        Ok(())
    }
}
