//! Finds out what a shrunk scenario needs. Shrinking has taken out each fault that it can do without, so this asks about the rest.

use std::collections::BTreeSet;

use partita_simulator::Scenario;

use super::had::set;
use super::shrink::{SEEDS_FOR_VALUE, Trials, neighbours};
use crate::plan::variables;
use crate::triage::trigger::{FEW_VOTERS, Need, Trigger, without_milder};

/// A scenario that fails with fewer of its other seeds would, by chance, often pass with all of them under a value that does not matter.
const REPEATS_MIN: usize = 4;

/// The trigger of a finding in this scenario, and the same with each other value that will do. `whole` is all that it had before it was shrunk,
/// and `seen` has the same for each seed with that symptom. `None` if the trials have ended before.
pub(super) fn of(
    trials: &Trials<'_>,
    scenario: &Scenario,
    whole: &Trigger,
    seen: &[Trigger],
) -> Option<(Trigger, Vec<Trigger>)> {
    let case = trials.case(scenario)?;
    let (settings, mut needs): (Trigger, Trigger) =
        (case.had().into_iter()).partition(|it| matches!(it, Need::Variable(_)));
    // Shrinking itself takes nodes away, and changes who leads.
    needs.retain(|it| matches!(it, Need::Fault(_)) || whole.contains(it));
    // That this scenario repeats a fault does not show that every run must.
    needs.retain(|it| !matches!(it, Need::Twice(_)));
    let mut larger = scenario.clone();
    larger.options.nodes = larger.options.nodes.max(FEW_VOTERS + 1);
    let is_small = larger != *scenario && needs.contains(&Need::Voters(FEW_VOTERS));
    // With another seed, other nodes lead when the faults strike.
    let others = (neighbours(scenario).skip(1).take(SEEDS_FOR_VALUE))
        .chain(neighbours(&larger).take(if is_small { SEEDS_FOR_VALUE } else { 0 }));
    let repeats = Vec::from_iter(others.filter_map(|it| Some(trials.case(&it)?.had())));
    needs.retain(|need| repeats.iter().all(|had| had.contains(need)));
    let faults = Trigger::from_iter(needs.iter().filter(|it| matches!(it, Need::Fault(_))).cloned());
    let mut exchanges = BTreeSet::new();
    for setting in settings {
        let is_first = case.defaults.contains(&setting);
        // A scenario that most seeds pass hangs on many values by its timing alone, so the search's own seeds know better. They don't
        // overrule any other, as they may be of another bug.
        let does_without = |it: &Trigger| faults.is_subset(it) && !it.contains(&setting);
        let lacking = seen.iter().filter(|it| !it.contains(&setting)).count();
        let is_incidental = 3 * lacking > seen.len() || is_first && seen.iter().any(does_without);
        if is_incidental && repeats.len() < REPEATS_MIN {
            continue;
        }
        let text = setting.to_string();
        let (name, value) = variables::split(&text);
        let shows = |other: &&str| {
            let mut changed = scenario.clone();
            set(&mut changed, name, other);
            (neighbours(&changed).take(SEEDS_FOR_VALUE)).any(|it| trials.case(&it).is_some())
        };
        let (showing, passing): (Vec<_>, Vec<_>) = trials.hosted.other_values(name, value).partition(shows);
        // An odd value may hide any bug, so a first one matters only if no other will do.
        if !passing.is_empty() && (!is_first || showing.is_empty()) {
            let others = showing.iter().map(|it| Need::Variable(format!("{name}={it}")));
            exchanges.extend(others.map(|it| (setting.clone(), it)));
            needs.insert(setting);
        }
    }
    let trigger = without_milder(&needs);
    let exchanged = |(old, new)| &trigger ^ &Trigger::from([old, new]);
    let others = exchanges.into_iter().map(exchanged).collect();
    trials.are_whole().then_some((trigger, others))
}
