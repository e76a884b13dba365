//! Finds out what a shrunk scenario needs. Shrinking has taken out each fault that it can do without, so this asks about the rest.

use std::collections::{BTreeMap, BTreeSet};

use partita_simulator::Scenario;

use super::Hosted;
use super::had::set;
use super::shrink::{SEEDS_FOR_VALUE, Trials, neighbours};
use crate::plan::variables;
use crate::triage::trigger::{FEW_VOTERS, Need, Trigger, without_milder};

/// A scenario that fails with fewer of its other seeds would, by chance, often pass with all of them under a value that does not matter.
const REPEATS_MIN: usize = 4;

/// The share of the seeds that have a value is estimated from so many of them.
const DRAWS: usize = 512;
/// A value is avoided if failing seeds have it so many times less often than other seeds. Chance does that to one value in 70 if it is
/// expected this often.
const AVOIDED_FACTOR: usize = 4;
const EXPECTED_MIN: usize = 8;

/// The values that these failing seeds had far less often than seeds draw them. The few that had one may be of another bug.
pub(super) fn avoided(hosted: &Hosted, seen: &[Trigger]) -> Trigger {
    let mut drawn = BTreeMap::<Need, usize>::new();
    for scenario in (0..DRAWS).map(|it| hosted.draw(it as u64)) {
        for (name, value) in scenario.host.iter().flat_map(|it| &it.variables) {
            *drawn
                .entry(Need::Variable(format!("{name}={value}")))
                .or_default() += 1;
        }
    }
    drawn.retain(|value, count| {
        let expected = *count * seen.len() / DRAWS;
        expected >= EXPECTED_MIN
            && AVOIDED_FACTOR * seen.iter().filter(|it| it.contains(value)).count() <= expected
    });
    drawn.into_keys().collect()
}

/// The trigger of a finding in this scenario, and the same with each other value that will do. `whole` is all that it had before it was shrunk,
/// and `seen` has the same for each seed with that symptom and no other known trigger. `None` if the trials have ended before.
pub(super) fn of(
    trials: &Trials<'_>,
    scenario: &Scenario,
    whole: &Trigger,
    seen: &[Trigger],
    avoided: &Trigger,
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
        let text = setting.to_string();
        let (name, value) = variables::split(&text);
        let is_avoided = |other: &str| avoided.contains(&Need::Variable(format!("{name}={other}")));
        let is_favoured = trials.hosted.other_values(name, value).any(is_avoided);
        if is_incidental && repeats.len() < REPEATS_MIN && !is_favoured {
            continue;
        }
        let shows = |other: &&str| {
            let mut changed = scenario.clone();
            set(&mut changed, name, other);
            (neighbours(&changed).take(SEEDS_FOR_VALUE)).any(|it| trials.case(&it).is_some())
        };
        let will_do = |other: &&str| is_favoured && !is_avoided(other) || shows(other);
        let (showing, passing): (Vec<_>, Vec<_>) = trials.hosted.other_values(name, value).partition(will_do);
        // An odd value may hide any bug in one scenario, so a first one matters only if no other will do, or if the search agrees.
        if !passing.is_empty() && (!is_first || showing.is_empty() || is_favoured) {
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
