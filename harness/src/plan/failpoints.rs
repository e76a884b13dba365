//! Draws the failpoints of random schedules. They name no file, so they suit any system.

use partita_generator::Random;
use partita_generator::faults::PlannedFault;
use partita_generator::settings::{Settings, Value};
use partita_nemesis::fault::{Failpoint, Fault};
use rand::RngExt;
use rand::seq::IndexedRandom;

/// The set of faults that asks for them.
pub(crate) const SET: &str = "failpoints";

/// What the node is doing when a failpoint is armed.
#[derive(Clone, Copy)]
pub(crate) enum Activity<'a> {
    /// It serves clients.
    Load,
    /// This fault makes it rewrite its files.
    During(&'a str),
    /// It is about to be set up anew, as after a change of members.
    Rejoining,
}

/// Whether a fault is one of those that are aimed at failpoints.
pub(crate) fn is_aimed(fault: &dyn Fault) -> bool {
    fault.facts().is_outage && fault.facts().takes_failpoints && !fault.facts().rewrites_files
}

/// Whether a failpoint can be `during` this fault.
pub(crate) fn is_cause(fault: &dyn Fault) -> bool {
    fault.facts().rewrites_files && !fault.facts().lasts
}

/// One of these causes, or plain load.
pub(crate) fn activity<'a>(rng: &mut Random, causes: &[&'a dyn Fault]) -> Activity<'a> {
    let cause = causes.choose(rng).filter(|_| rng.random_ratio(3, 5));
    cause.map_or(Activity::Load, |cause| Activity::During(cause.name()))
}

/// The settings of a fault that waits for a random failpoint.
pub(crate) fn draw(rng: &mut Random, activity: Activity<'_>) -> Settings {
    // Under load most systems write a log, and then a store. What they use after these is made for the occasion.
    let (files, end): (&[u32], _) = match activity {
        Activity::Load => (&[1, 1, 2], "within 1s".to_owned()),
        Activity::During(cause) => (&[1, 2, 2, 2, 2, 3, 3, 3], format!("during {cause} within 3s")),
        Activity::Rejoining => (&[3, 4, 5, 6], "within 10s".to_owned()),
    };
    let file = files.choose(rng).unwrap_or(&1);
    // A crash before a write and one after an fsync leave the states that differ most.
    let calls = [
        "before write",
        "before write",
        "after fsync",
        "after fsync",
        "after write",
        "before fsync",
    ];
    let call = calls.choose(rng).unwrap_or(&calls[0]);
    // Small numbers more often, as few calls may come. A file that is made for the occasion gets the fewest.
    let most = 1 << rng.random_range(0..=if *file > 2 { 1 } else { 3 });
    let number = rng.random_range(1..=most + most / 2);
    let text = match activity {
        Activity::During(_) | Activity::Rejoining if rng.random_ratio(1, 8) => {
            format!("{} rename {end}", if rng.random() { "before" } else { "after" })
        }
        _ => format!("{call} {number} of file {file} {end}"),
    };
    Settings::from_iter([(Failpoint::SETTING, Value::Text(text))])
}

/// Gives the outages of a schedule failpoints. `faults` has the entry of each planned fault.
pub(super) fn aim(seed: u64, schedule: &mut [PlannedFault], faults: &[&'static dyn Fault]) {
    let rng = &mut partita_generator::random(seed, "failpoints");
    let causes: Vec<_> = faults.iter().copied().filter(|fault| is_cause(*fault)).collect();
    // When the previous fault is healed, if that sets a node up anew.
    let mut rejoins_ms = 0;
    for (planned, &fault) in schedule.iter_mut().zip(faults) {
        if is_aimed(fault) {
            let mut activity = activity(rng, &causes);
            let again = fault
                .shapes()
                .iter()
                .find(|it| fault.shape_facts(it.name).hits_previous);
            if let Some(again) = again.filter(|_| planned.at_ms < rejoins_ms) {
                (planned.shape, activity) = (again.name.to_owned(), Activity::Rejoining);
            }
            planned.settings = draw(rng, activity);
        }
        rejoins_ms = match fault.facts().rewrites_files && fault.facts().lasts {
            true => planned.at_ms + planned.for_ms,
            false => 0,
        };
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::plan::tests::{asked, scheduled};
    use crate::plan::{Plan, RunRequest};

    #[test]
    fn only_the_set_aims_outages_and_its_plan_can_be_read_again() {
        let aimed = |plan: &Plan| -> Vec<Failpoint> {
            let faults = plan.faults.iter();
            faults
                .filter_map(|fault| Failpoint::of(&fault.settings))
                .collect()
        };
        assert_eq!(aimed(&asked("raft --nemesis all --time-limit 240s").unwrap()), []);
        let plan = asked("raft --nemesis failpoints --time-limit 240s").unwrap();
        let outages = plan.planned().filter(|(fault, _)| is_aimed(*fault));
        assert_eq!(aimed(&plan).len(), outages.count());
        for cause in [None, Some("snapshot")] {
            assert!(aimed(&plan).iter().any(|failpoint| failpoint.cause() == cause));
        }
        assert!(plan.disk_faults().contains("kill"));
        let text = toml::to_string(&plan).unwrap();
        assert_eq!(toml::from_str::<RunRequest>(&text).unwrap(), plan.to_request());
    }

    #[test]
    fn a_table_names_one_in_when() {
        let table = |when: &str| format!("[[schedule]]\nfaults = [\"kill\"]\nwhen = \"{when}\"");
        let plan = scheduled("raft", &table("after fsync 2 of *.wal")).unwrap();
        assert_eq!(
            Failpoint::of(&plan.faults[0].settings),
            "after fsync 2 of *.wal".parse().ok()
        );
        let text = toml::to_string(&plan).unwrap();
        assert_eq!(toml::from_str::<RunRequest>(&text).unwrap(), plan.to_request());
        for (target, when, expected) in [
            ("raft", "after sync", "expected `write`, `fsync` or `rename`"),
            ("nats", "after fsync during snapshot", "has no known call"),
        ] {
            let error = format!("{:#}", scheduled(target, &table(when)).unwrap_err());
            assert!(error.contains(expected), "{error}");
        }
    }
}
