//! The failpoints in a plan. [`partita_generator::failpoints`] draws those of random schedules.

use partita_generator::faults::PlannedFault;
use partita_generator::possible_fault::FaultRole;
use partita_generator::settings::{Settings, Value};
use partita_nemesis::fault::{self, Failpoint, Fault};

/// The set of faults that asks for them.
pub(crate) const SET: &str = "failpoints";

/// How many of the last crashes are suspected of causing a violation. They keep their whole time to wait, and are tried alone.
pub(crate) const SUSPECTS: usize = 3;

/// A copy of the settings with this failpoint.
pub(crate) fn with(settings: &Settings, failpoint: String) -> Settings {
    with_word(settings, Failpoint::SETTING, failpoint)
}

/// A copy of the settings with another value for one name.
pub(crate) fn with_word(settings: &Settings, name: &str, word: String) -> Settings {
    let others = settings.iter().filter(|it| it.0 != name);
    let others = others.map(|(name, value)| (name, value.clone()));
    others.chain([(name, Value::Text(word))]).collect()
}

/// A copy of the settings with only the names that `keeps` accepts.
pub(crate) fn only(settings: &Settings, keeps: impl Fn(&str) -> bool) -> Settings {
    let kept = settings.iter().filter(|(name, _)| keeps(name));
    kept.map(|(name, value)| (name, value.clone())).collect()
}

pub(crate) fn fails_a_call(name: &str) -> bool {
    fault::find(name).is_some_and(|it| fault::roles(it).contains(&FaultRole::FailedCall))
}

/// The failpoint that this fault waits for with these settings. One that fails a call always has one.
pub(crate) fn of(name: &str, settings: &Settings) -> Option<Failpoint> {
    Failpoint::of(settings).or(fails_a_call(name).then(Failpoint::any_crash_point))
}

/// Whether the run chooses the call at which this fault strikes.
pub(crate) fn searches(fault: &PlannedFault) -> bool {
    of(&fault.fault, &fault.settings).is_some_and(|it| it.searches())
}

/// Gives the outages of a schedule failpoints. `faults` has the entry of each planned fault.
pub(super) fn aim(seed: u64, schedule: &mut [PlannedFault], faults: &[&'static dyn Fault]) {
    let in_all_shapes = |&it: &&dyn Fault| fault::possible(it, it.shapes().iter().map(|shape| shape.name));
    let faults = Vec::from_iter(faults.iter().map(in_all_shapes));
    partita_generator::failpoints::aim(seed, schedule, &faults);
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::plan::Plan;
    use crate::plan::tests::{asked, read_back, scheduled};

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
        let outages = plan
            .planned()
            .filter(|(fault, _)| fault::roles(*fault).contains(&FaultRole::AtCrashPoints));
        assert_eq!(aimed(&plan).len(), outages.count());
        for cause in [None, Some("snapshot")] {
            assert!(aimed(&plan).iter().any(|failpoint| failpoint.cause() == cause));
        }
        assert!(plan.disk_faults().contains("kill"));
        read_back(&plan);
    }

    #[test]
    fn a_table_names_one_in_when() {
        let table = |when: &str| format!("[[schedule]]\nfaults = [\"kill\"]\nwhen = \"{when}\"");
        let plan = scheduled("raft", &table("after fsync 2 of *.wal")).unwrap();
        assert_eq!(
            Failpoint::of(&plan.faults[0].settings),
            "after fsync 2 of *.wal".parse().ok()
        );
        read_back(&plan);
        for (target, when, expected) in [
            ("raft", "after sync", "expected a call: write, fsync"),
            ("nats", "after fsync during snapshot", "has no known call"),
        ] {
            let error = format!("{:#}", scheduled(target, &table(when)).unwrap_err());
            assert!(error.contains(expected), "{error}");
        }
    }
}
