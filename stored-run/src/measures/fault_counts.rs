//! Counts how often each fault was planned, took effect and was healed.

use std::collections::BTreeMap;

use partita_history::{FaultEvent, FaultOutcome, FaultPhase};

/// What became of the faults of one name.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct FaultTally {
    /// Planned by the schedule.
    pub planned: u64,
    /// Not applied.
    pub skipped: u64,
    /// The results of the faults that were applied.
    pub all: FaultEffects,
    /// The results of the applied faults, counted for each node that was hit, by its role.
    pub by_role: BTreeMap<String, FaultEffects>,
}

/// What the probes saw of faults that were applied.
#[derive(Clone, Copy, Debug, Default)]
#[non_exhaustive]
pub struct FaultEffects {
    /// Seen to be in force.
    pub confirmed: u64,
    /// Not confirmed, or without the state that they aimed at.
    pub uncertain: u64,
    /// Seen to be healed.
    pub healed: u64,
}

/// Counts faults by name, and converts each tally to the caller's form.
pub fn count_faults<T: From<FaultTally>>(events: &[FaultEvent]) -> BTreeMap<String, T> {
    let mut tallies: BTreeMap<&str, FaultTally> = BTreeMap::new();
    let missed = Vec::from_iter(
        events
            .iter()
            .filter(|it| it.value.has_missed_aim())
            .map(|it| it.value.id),
    );
    for FaultEvent { f, value, .. } in events
        .iter()
        .filter(|it| it.f != partita_history::AFTER_LOST_MAJORITY)
    {
        let tally = tallies.entry(f).or_default();
        let column: fn(&mut FaultEffects) -> &mut u64 = match (value.phase, value.outcome) {
            (FaultPhase::Planned, _) => {
                tally.planned += 1;
                continue;
            }
            (FaultPhase::Injected, Some(FaultOutcome::Confirmed)) if !missed.contains(&value.id) => {
                |effects| &mut effects.confirmed
            }
            (FaultPhase::Injected, _) => |effects| &mut effects.uncertain,
            (FaultPhase::Healed, Some(FaultOutcome::Confirmed)) => |effects| &mut effects.healed,
            (FaultPhase::Healed, _) => continue,
        };
        match value.outcome {
            Some(FaultOutcome::Skipped) => tally.skipped += 1,
            _ => *column(&mut tally.all) += 1,
        }
        for node in &value.nodes {
            let role = value.roles.get(node).map_or("unknown", String::as_str);
            *column(tally.by_role.entry(role.to_owned()).or_default()) += 1;
        }
    }
    let tallies = tallies.into_iter();
    tallies
        .map(|(name, tally)| (name.to_owned(), tally.into()))
        .collect()
}
