//! Measures how far a key is from linearizable, in time and in versions, and which weaker guarantees still
//! hold.
//!
//! Nothing is guessed: a size is exact, or a bound; a guarantee holds for certain, or certainly not, or it is
//! said why nobody can tell. For registers that write every value once all of it takes near-linear time. With
//! repeated values the certainly stale reads, and what can be said of single reads, remain; for other objects
//! the clock error does, if a monitor judges them.

mod causal;
mod causal_across_keys;
mod clock_error;
mod consistency_levels;
mod count_stale_reads;
mod k_atomicity;
pub(crate) mod read_origin;
pub(crate) mod register_history;
mod regular_safe_eventual;
mod sequential;
mod session_guarantees;
mod session_histories;
pub(crate) mod shortest_cycle;
mod staleness;
mod summary;
mod topological_order;

#[cfg(test)]
mod tests;

pub use crate::verdict::severity::{
    Consistency, Extent, Holds, Level, Offender, Severity, Spread, StaleReads, Unit,
};

use self::read_origin::Origin;
use self::register_history::{Ambiguity, RegisterHistory};
use self::staleness::Zones;
use crate::engine::Object;
use crate::monitor::register::RegisterStep;
use crate::prose::client_via;
use crate::search::Budget;
use crate::verdict::Anomaly;

/// Measures a key that is not linearizable. Takes near-linear time; when `budget.stop` says so, what is not yet
/// known stays so.
pub(crate) fn measure(object: &Object<'_>, budget: Budget<'_>) -> Severity {
    let unit = register_history::unit_of(object);
    let Some(register) = RegisterHistory::new(object, &object.entries) else {
        let why = "it is measured only for registers";
        return Severity {
            unit,
            stale_by: Extent::NotKnown(why.to_owned()),
            clock_error: clock_error::clock_error(object, unit, budget.stop),
            versions: Extent::NotKnown(why.to_owned()),
            stale_reads: None,
            levels: Vec::new(),
        };
    };
    let origins = read_origin::origins(&register);
    let stale_reads = count_stale_reads::stale_reads(&register, &origins);
    let (stale_by, clock_error) = match (budget.stop)() {
        true => (late(), late()),
        false => times(&register, &origins, &stale_reads),
    };
    let versions = versions(&register, &origins, &stale_reads, budget);
    Severity {
        unit,
        stale_by,
        clock_error,
        versions,
        levels: consistency_levels::levels(&register, &origins, budget.stop),
        stale_reads: Some(stale_reads),
    }
}

/// Corrects the guarantees by a read that the changes alone show to be stale. `regular` and `safe` go by the times of writes, and
/// miss an order that only a compare-and-set shows.
pub(crate) fn add_stale_read(severity: &mut Severity, object: &Object<'_>, anomaly: &Anomaly) {
    let read = object.history.operation(anomaly.culprit);
    let mut changes = object
        .entries
        .iter()
        .filter(|it| !object.classes.is_observer(it.class));
    let is_alone = changes.all(|it| {
        let change = object.history.operation(it.id);
        it.id == anomaly.culprit || change.precedes(&read) || read.precedes(&change)
    });
    for level in severity.levels.iter_mut().filter(|it| it.holds == Holds::Yes) {
        if level.consistency == Consistency::Regular || level.consistency == Consistency::Safe && is_alone {
            level.holds = Holds::No {
                operations: anomaly.operations.clone(),
                why: format!(
                    "{} found what had been overwritten in every possible order of the changes",
                    client_via(read)
                ),
            };
        }
    }
}

/// The operations, sorted, which show that a register with unique values is not sequentially consistent.
pub(crate) fn against_sequential(object: &Object<'_>) -> Option<Vec<partita_history::OpId>> {
    let register = RegisterHistory::new(object, &object.entries).filter(|it| it.ambiguity.is_none())?;
    match sequential::sequential(&register) {
        Holds::No { operations, .. } => Some(operations),
        Holds::Yes | Holds::NotKnown { .. } => None,
    }
}

/// What was not found out in time.
fn late() -> Extent {
    Extent::NotKnown("the time limit was reached".to_owned())
}

/// Δ and Γ.
fn times(register: &RegisterHistory<'_>, origins: &[Origin], stale_reads: &StaleReads) -> (Extent, Extent) {
    let boundless = |why: &str| {
        (
            Extent::Boundless(why.to_owned()),
            Extent::Boundless(why.to_owned()),
        )
    };
    if register.ops.iter().any(|op| op.step == RegisterStep::Never) {
        return boundless("a refusal contradicts itself");
    }
    if register.has_repeated() {
        return repeated(origins, stale_reads);
    }
    match Zones::new(register) {
        // What was refused for an unknown value may ask for more.
        Ok(zones) if register.ambiguity.is_some() => {
            (at_least(zones.stale_by()), at_least(zones.clock_error()))
        }
        Ok(zones) => (zones.stale_by(), zones.clock_error()),
        Err(why) => boundless(&why),
    }
}

/// How many versions the worst read missed.
fn versions(
    register: &RegisterHistory<'_>,
    origins: &[Origin],
    stale_reads: &StaleReads,
    budget: Budget<'_>,
) -> Extent {
    let nowhere = origins.iter().position(|origin| *origin == Origin::Nowhere);
    if let Some(value) = nowhere.and_then(|i| register.ops[i].step.requires()) {
        let value = register.name(value);
        return Extent::Boundless(format!("{value} was read, and nothing had written it yet"));
    }
    k_atomicity::versions(register, stale_reads.versions.max, budget)
}

/// The guarantee across all keys; none if there is only one key, or if some object is not a register.
pub(crate) fn measure_together(objects: &[Object<'_>], budget: Budget<'_>) -> Option<Level> {
    if objects.len() < 2 {
        return None;
    }
    Some(Level {
        consistency: Consistency::CausalAcrossKeys,
        holds: causal_across_keys::across(objects, budget.stop)?,
    })
}

/// What the certainly stale reads alone say of Δ and Γ: each read must begin before its value was overwritten.
fn repeated(origins: &[Origin], stale: &StaleReads) -> (Extent, Extent) {
    let why = Ambiguity::Repeated.why().to_owned();
    if origins.contains(&Origin::Nowhere) {
        return (
            Extent::Boundless("a value was read before anything had written it".to_owned()),
            Extent::NotKnown(why),
        );
    }
    if stale.stale == 0 {
        return (Extent::NotKnown(why.clone()), Extent::NotKnown(why));
    }
    (Extent::AtLeast(stale.time.max), Extent::NotKnown(why))
}

fn at_least(extent: Extent) -> Extent {
    match extent {
        Extent::Exactly(least) => Extent::AtLeast(least),
        other => other,
    }
}
