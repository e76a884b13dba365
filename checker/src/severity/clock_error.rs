//! The clock error Γ of any object with a monitor: how much all intervals must be widened to make it linearizable
//! (docs/algorithms.md, Distance from linearizability).
//!
//! Widening never breaks a linearization (docs/algorithms.md, Smaller counterexamples), so the least amount is found
//! by bisection.

use super::register_history::{Moment, NEVER, length, span};
use crate::engine::Object;
use crate::monitor::{Monitor, MonitorResult};
use crate::subhistory::Entry;
use crate::verdict::severity::{Extent, Unit};

/// The most operations that are judged again and again.
const OPERATIONS_MAX: usize = 100_000;

/// The least amount by which all ends must be moved on.
pub(super) fn clock_error(object: &Object<'_>, unit: Unit, stop: &dyn Fn() -> bool) -> Extent {
    let Some(monitor) = &object.monitor else {
        return Extent::NotKnown("no near-linear monitor judges this object".to_owned());
    };
    if object.entries.len() > OPERATIONS_MAX {
        return Extent::NotKnown("there are too many operations".to_owned());
    }
    let spans: Vec<(Moment, Moment)> = object
        .entries
        .iter()
        .map(|entry| span(object, entry, unit))
        .collect();
    let fits = |slack| passes(&**monitor, &widened(&object.entries, &spans, slack));
    let last = spans.iter().map(|&(began, _)| began).max();
    let first = spans.iter().map(|&(_, ended)| ended).min();
    let (Some(last), Some(first)) = (last, first) else {
        return Extent::Exactly(0);
    };
    let (mut low, mut high) = (0, (last - first).max(0));
    match fits(high) {
        Some(true) => {}
        Some(false) => {
            return Extent::Boundless("it would be a violation even if all operations overlapped".to_owned());
        }
        None => return Extent::NotKnown("its monitor cannot judge these operations".to_owned()),
    }
    while low < high {
        if stop() {
            return Extent::AtLeast(length(low));
        }
        let middle = low + (high - low) / 2;
        match fits(middle) {
            Some(true) => high = middle,
            Some(false) => low = middle + 1,
            None => return Extent::AtLeast(length(low)),
        }
    }
    Extent::Exactly(length(low))
}

fn passes(monitor: &dyn Monitor, entries: &[Entry]) -> Option<bool> {
    match monitor.judge(entries) {
        MonitorResult::Pass(_) => Some(true),
        MonitorResult::Fail(_) => Some(false),
        MonitorResult::NotApplicable(_) => None,
    }
}

/// The entries with their ends moved on, in the order of their invocations; moments become positions. Intervals
/// are closed: at one moment, invocations come before returns.
fn widened(entries: &[Entry], spans: &[(Moment, Moment)], slack: Moment) -> Vec<Entry> {
    let mut events: Vec<(Moment, bool, u32)> = Vec::with_capacity(2 * entries.len());
    for (i, (entry, &(began, ended))) in (0..).zip(entries.iter().zip(spans)) {
        events.push((began, false, i));
        if entry.deadline.is_some() {
            events.push(((ended + slack).min(NEVER), true, i));
        }
    }
    events.sort_unstable();
    let mut widened = entries.to_vec();
    for (position, (_, returns, i)) in (0..).zip(events) {
        let entry = &mut widened[i as usize];
        match returns {
            true => entry.deadline = Some(position),
            false => entry.invoked = position,
        }
    }
    widened.sort_unstable_by_key(|entry| entry.invoked);
    widened
}
