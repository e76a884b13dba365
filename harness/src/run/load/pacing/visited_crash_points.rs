//! Puts the calls that a search of crash points chose into the plan, so that the run can be repeated.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use partita_nemesis::crash_points::Visit;
use partita_nemesis::fault::Failpoint;

use crate::plan::RunRequest;
use crate::plan::failpoints::{self, SUSPECTS, searches};

/// A repeat waits this long for a call, and twice as long as it took. One that doesn't come holds up all later crashes.
const LEAST_WAIT: Duration = Duration::from_secs(2);

/// Names the call of each fault that waited for any crash point, and removes those that never struck. The load began at `start`.
pub(super) fn name_in(plan: &mut RunRequest, visits: &BTreeMap<u64, Visit>, start: Instant) {
    let planned = plan.faults.len();
    plan.faults
        .retain(|fault| !searches(fault) || visits.contains_key(&fault.id));
    let mut limit_ms = plan.time_limit_ms.unwrap_or(0);
    for fault in &mut plan.faults {
        let Some(visit) = visits.get(&fault.id) else {
            continue;
        };
        let mut failpoint = visit.failpoint.clone();
        if !searches(fault) {
            // Only its file was open. A system may call that `file`, which no failpoint can name alone.
            let named = failpoints::with(&fault.settings, failpoint.to_string());
            if Failpoint::of(&named).is_some() {
                fault.settings = named;
            }
            continue;
        }
        if visits.range(fault.id..).nth(SUSPECTS).is_some() {
            failpoint = failpoint.within(LEAST_WAIT + 2 * visit.waited);
        }
        fault.settings = failpoints::with(&fault.settings, failpoint.to_string());
        fault.at_ms = visit.from.saturating_duration_since(start).as_millis() as u64;
        // The calls may come later next time.
        let struck_ms = fault.at_ms + (visit.waited + LEAST_WAIT).as_millis() as u64;
        limit_ms = limit_ms.max(struck_ms + struck_ms / 4 + fault.for_ms);
    }
    plan.time_limit_ms = Some(limit_ms);
    plan.faults.sort_by_key(|fault| fault.at_ms);
    if plan.faults.len() < planned {
        plan.name_faults();
    }
}
