//! The operations on one register, prepared for measuring: numbered values, sessions, and both positions and times.

use partita_history::{OpId, Operation as Recorded, Value};
use rustc_hash::FxHashMap;

use crate::engine::Object;
use crate::monitor::Failure;
use crate::monitor::register::version_predecessors::Versions;
use crate::monitor::register::{self, INITIAL, NONE, Operation, RegisterStep};
use crate::prose::client_via;
use crate::subhistory::{Entry, intern};
use crate::verdict::severity::{Holds, Unit};

/// A moment on the history's clock, or a position where there is none, in steps of 2^-32: positions decide between
/// events at one reading of the clock, which may be coarse.
pub(crate) type Moment = i128;
/// How many bits of a moment are less than one nanosecond (or one event).
const FRACTION: u32 = 32;
/// Before all operations: when the initial value was written. Far from the ends, so that lengths can be added.
pub(crate) const BEGINNING: Moment = i128::MIN / 4;
/// After all operations.
pub(crate) const NEVER: Moment = i128::MAX / 4;

/// The length of a stretch of time, to the nearest nanosecond (or event).
pub(crate) fn length(stretch: Moment) -> u64 {
    u64::try_from((stretch + (1 << (FRACTION - 1))) >> FRACTION).unwrap_or(0)
}

/// An operation.
#[derive(Clone, Copy, Debug)]
pub(crate) struct RegisterOp {
    pub(crate) id: OpId,
    /// Its client, numbered.
    pub(crate) session: u32,
    pub(crate) step: RegisterStep,
    /// Position of its invocation.
    pub(crate) invoked: u32,
    /// Position by which it had taken effect; the largest number if it is pending.
    pub(crate) deadline: u32,
    pub(crate) began: Moment,
    /// [`NEVER`] if it is pending.
    pub(crate) ended: Moment,
}

impl RegisterOp {
    pub(crate) fn is_pending(&self) -> bool {
        self.deadline == u32::MAX
    }
}

/// Why a register's values say less than they might.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Ambiguity {
    /// Some value is written more than once, or the initial value is written again.
    Repeated,
    /// Something is only known to have found another value than this, or contradicts itself.
    Refusals,
}

impl Ambiguity {
    pub(crate) fn why(self) -> &'static str {
        match self {
            Ambiguity::Repeated => {
                "a value was written more than once, so a read does not show which write it saw"
            }
            Ambiguity::Refusals => "refused compare-and-sets did not say what they saw",
        }
    }
}

/// The operations on one register, in the order of their invocations.
pub(crate) struct RegisterHistory<'a> {
    pub(crate) object: &'a Object<'a>,
    pub(crate) ops: Vec<RegisterOp>,
    /// How many sessions there are.
    pub(crate) sessions: u32,
    /// For each value, what wrote it ([`NONE`] if nothing did, or for the initial value).
    pub(crate) writers: Vec<u32>,
    pub(crate) ambiguity: Option<Ambiguity>,
    names: Vec<Value>,
}

impl<'a> RegisterHistory<'a> {
    /// None if the object is not a register.
    pub(crate) fn new(object: &'a Object<'a>, entries: &[Entry]) -> Option<RegisterHistory<'a>> {
        let (steps, values) = register::steps(&object.classes, object.specification)?;
        let unit = unit_of(object);
        let mut sessions: FxHashMap<u64, u32> = FxHashMap::default();
        let mut ops = Vec::with_capacity(entries.len());
        for entry in entries {
            let recorded = object.history.operation(entry.id);

            let (began, ended) = span(object, entry, unit);
            ops.push(RegisterOp {
                id: entry.id,
                session: intern(&mut sessions, recorded.process),
                step: steps[entry.class as usize],
                invoked: entry.invoked,
                deadline: entry.deadline.unwrap_or(u32::MAX),
                began,
                ended,
            });
        }
        let mut register = RegisterHistory {
            object,
            ops,
            sessions: sessions.len() as u32,
            writers: vec![NONE; values as usize],
            ambiguity: None,
            names: names(object, &steps, values),
        };
        register.find_writers();
        Some(register)
    }

    fn find_writers(&mut self) {
        for (i, op) in (0..).zip(&self.ops) {
            if let Some(value) = op.step.produces() {
                if value == INITIAL || self.writers[value as usize] != NONE {
                    self.ambiguity = Some(Ambiguity::Repeated);
                }
                self.writers[value as usize] = i;
            }
        }
        let is_refusal = |op: &RegisterOp| {
            matches!(op.step, RegisterStep::Differs(_)) || op.step == RegisterStep::Never && !op.is_pending()
        };
        if self.ambiguity.is_none() && self.ops.iter().any(is_refusal) {
            self.ambiguity = Some(Ambiguity::Refusals);
        }
    }

    pub(crate) fn values(&self) -> u32 {
        self.writers.len() as u32
    }

    /// Whether some value is written more than once, or the initial value again.
    pub(crate) fn has_repeated(&self) -> bool {
        self.ambiguity == Some(Ambiguity::Repeated)
    }

    /// Whether nothing can have left the value.
    pub(crate) fn is_from_nowhere(&self, value: u32) -> bool {
        value != INITIAL && self.writers[value as usize] == NONE
    }

    pub(crate) fn name(&self, value: u32) -> &Value {
        &self.names[value as usize]
    }

    pub(crate) fn recorded(&self, op: &RegisterOp) -> Recorded<'a> {
        self.object.history.operation(op.id)
    }

    /// The chains of versions. If there are none: why not, and the operations that show a contradiction, if that is why.
    pub(crate) fn versions(&self) -> Result<Versions, (&'static str, Option<Vec<u32>>)> {
        let operation = |op: &RegisterOp| Operation {
            step: op.step,
            began: op.invoked + 1,
            ended: op.deadline.saturating_add(1),
        };
        let operations: Vec<Operation> = self.ops.iter().map(operation).collect();
        Versions::new(&operations, self.values()).map_err(|(_, failure)| match failure {
            Failure::NotApplicable(why) => (why, None),
            Failure::Violation(found) if found.len() == 1 => ("a value came from nowhere", Some(found)),
            Failure::Violation(found) => ("two compare-and-sets both succeeded from one value", Some(found)),
        })
    }

    /// `client 4 (via n1)`
    pub(crate) fn who(&self, op: &RegisterOp) -> String {
        client_via(self.recorded(op))
    }
}

/// What lengths of time on this object are counted in.
pub(crate) fn unit_of(object: &Object<'_>) -> Unit {
    let has_time = |entry: &Entry| {
        let operation = object.history.operation(entry.id);
        operation.invoked.time > 0 || operation.completed.is_some_and(|moment| moment.time > 0)
    };
    match object.entries.iter().any(has_time) {
        true => Unit::Nanoseconds,
        false => Unit::Events,
    }
}

/// When an entry began and ended, in that unit.
pub(crate) fn span(object: &Object<'_>, entry: &Entry, unit: Unit) -> (Moment, Moment) {
    let operation = object.history.operation(entry.id);
    let moment = |position: u32, time: u64| match unit {
        Unit::Nanoseconds => (Moment::from(time) << FRACTION) + Moment::from(position),
        Unit::Events => Moment::from(position) << FRACTION,
    };
    let began = moment(entry.invoked, operation.invoked.time);
    let ended = entry.deadline.map_or(NEVER, |deadline| {
        moment(
            deadline,
            operation.completed.map_or(0, |completed| completed.time),
        )
    });
    // A clock that went back must not turn an operation around.
    (began, ended.max(began))
}

/// For each number, its value.
fn names(object: &Object<'_>, steps: &[RegisterStep], values: u32) -> Vec<Value> {
    let mut names = vec![Value::Null; values as usize];
    names[INITIAL as usize] = object.specification.initial();
    for (step, class) in steps.iter().zip(object.classes.iter()) {
        let Some(access) = object.specification.access(class) else {
            continue;
        };
        for (number, value) in [
            (step.requires(), access.requires()),
            (step.produces(), access.produces()),
        ] {
            if let (Some(number), Some(value)) = (number, value) {
                names[number as usize] = value.clone();
            }
        }
    }
    names
}

/// A guarantee that these operations show not to hold.
pub(super) fn refuted(
    register: &RegisterHistory<'_>,
    ops: impl IntoIterator<Item = u32>,
    why: String,
) -> Holds {
    let mut operations: Vec<OpId> = ops.into_iter().map(|i| register.ops[i as usize].id).collect();
    operations.sort_unstable();
    operations.dedup();
    Holds::No { operations, why }
}
