//! Locks and semaphores. All are judged by [sweeps](super::sweep).
//!
//! A lock without an owner is a [switch](super::two_state_sweep): an acquisition turns it on, a release turns it off, and a refused
//! acquisition saw it on.
//!
//! With several permits or with owners, a refused acquisition is harder, as there is a choice of who held the lock at that moment. The
//! sweep makes no such choice. If its own order happens to explain the refusal, all is well. Otherwise it goes on, and can still find a
//! violation, but has a *doubt* and can't give a pass. For a semaphore, a second sweep then guesses, and only its passes count.

mod owned_mutex;
mod semaphore;

use partita_history::Value;
use rustc_hash::FxHashMap;

use self::owned_mutex::Owned;
use self::semaphore::Permits;
use super::sweep_adapter::{OnlineSweep, Translated};
use super::two_state_sweep::{self, Switch};
use super::{Monitor, MonitorResult};
use crate::models::lock_common::{ACQUIRE, HELD, NOT_HELD, RELEASE};
use crate::specification::{OpClass, Specification};
use crate::subhistory::{Classes, Entry, intern};

const MANY: &str = "several permits are acquired or released at once";

/// The monitor of a lock without an owner.
pub(crate) fn mutex_monitor(
    classes: &Classes,
    specification: &dyn Specification,
) -> Option<Box<dyn Monitor>> {
    Some(mutex(specification).into_monitor(classes))
}

/// The sweep of a lock without an owner.
pub(crate) fn mutex_stream(specification: &dyn Specification) -> Box<dyn OnlineSweep> {
    Box::new(mutex(specification))
}

fn mutex(specification: &dyn Specification) -> Translated<Switch> {
    // The lock is held at first if the model refuses an acquisition in the initial state.
    let acquire = OpClass::new(ACQUIRE, &Value::Null, &Value::Null);
    let is_held = specification.step(&specification.initial(), &acquire).is_none();
    Translated::new(Switch::new(is_held), |class| Ok(turn(class)))
}

fn turn(class: &OpClass) -> two_state_sweep::SwitchStep {
    match class.action {
        ACQUIRE => two_state_sweep::SwitchStep::Turn(true),
        RELEASE => two_state_sweep::SwitchStep::Turn(false),
        HELD => two_state_sweep::SwitchStep::Saw(true),
        _ => two_state_sweep::SwitchStep::Saw(false),
    }
}

/// The monitor of a semaphore.
pub(crate) fn semaphore_monitor(
    classes: &Classes,
    specification: &dyn Specification,
) -> Option<Box<dyn Monitor>> {
    Some(match all_permits(specification) {
        1 => single().into_monitor(classes),
        all => Box::new(Several {
            sweep: several(all, false).into_monitor(classes),
            guess: several(all, true).into_monitor(classes),
        }),
    })
}

/// A semaphore with several permits, or none.
struct Several {
    sweep: Box<dyn Monitor>,
    /// The sweep that is tried if the first has a doubt. Only its passes count.
    guess: Box<dyn Monitor>,
}

impl Monitor for Several {
    fn judge(&self, entries: &[Entry]) -> MonitorResult {
        match self.sweep.judge(entries) {
            MonitorResult::NotApplicable(why) => match self.guess.judge(entries) {
                MonitorResult::Pass(order) => MonitorResult::Pass(order),
                MonitorResult::Fail(_) | MonitorResult::NotApplicable(_) => MonitorResult::NotApplicable(why),
            },
            finding => finding,
        }
    }
}

/// The sweep of a semaphore.
pub(crate) fn semaphore_stream(specification: &dyn Specification) -> Box<dyn OnlineSweep> {
    match all_permits(specification) {
        1 => Box::new(single()),
        all => Box::new(several(all, false)),
    }
}

/// All permits are free at first.
fn all_permits(specification: &dyn Specification) -> i64 {
    match specification.initial() {
        Value::Int(all) => all,
        _ => 0,
    }
}

fn single() -> Translated<Switch> {
    Translated::new(Switch::new(false), |class| match class.argument {
        Value::Int(1) => Ok(turn(class)),
        _ => Err(MANY),
    })
}

fn several(all: i64, guesses: bool) -> Translated<Permits> {
    Translated::new(Permits::new(all, guesses), move |class| {
        match (class.action, &class.argument) {
            (ACQUIRE, Value::Int(1)) => Ok(semaphore::SemaphoreStep::Acquire),
            (RELEASE, Value::Int(1)) => Ok(semaphore::SemaphoreStep::Release),
            // Fewer are free, or taken, than were asked for.
            (HELD, Value::Int(permits)) => Ok(semaphore::SemaphoreStep::SawAtLeast(
                all.saturating_sub(permits - 1),
            )),
            (NOT_HELD, Value::Int(permits)) => Ok(semaphore::SemaphoreStep::SawAtMost(permits - 1)),
            _ => Err(MANY),
        }
    })
}

/// The monitor of a lock that only its holder can release.
pub(crate) fn owned_mutex_monitor(
    classes: &Classes,
    specification: &dyn Specification,
) -> Option<Box<dyn Monitor>> {
    Some(owned_mutex(specification).into_monitor(classes))
}

/// The sweep of a lock that only its holder can release.
pub(crate) fn owned_mutex_stream(specification: &dyn Specification) -> Box<dyn OnlineSweep> {
    Box::new(owned_mutex(specification))
}

fn owned_mutex(specification: &dyn Specification) -> Translated<Owned> {
    let mut names: FxHashMap<Value, u32> = FxHashMap::default();
    let mut name = move |owner: &Value| match names.get(owner) {
        Some(&name) => name,
        None => intern(&mut names, owner.clone()),
    };
    let initial = match specification.initial() {
        Value::Null => None,
        holder => Some(name(&holder)),
    };
    Translated::new(Owned::new(initial), move |class| {
        Ok(match class.action {
            ACQUIRE => owned_mutex::MutexStep::Acquire(name(&class.argument)),
            RELEASE => owned_mutex::MutexStep::Release(name(&class.argument)),
            HELD => owned_mutex::MutexStep::SawHeld,
            _ => owned_mutex::MutexStep::SawNotHeldBy(name(&class.argument)),
        })
    })
}
