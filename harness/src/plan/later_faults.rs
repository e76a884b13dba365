//! The built-in faults that came after the first release, and what that means for older plans and definitions.

use partita_nemesis::fault::Set;

use super::{LeftOut, Plan};

/// A row for each release that added faults, the oldest first. A row never changes once it is released.
const LATER_FAULTS: &[&[&str]] = &[
    &[
        "slow-consumer",
        "compact",
        "defragment",
        "strict-power-cut",
        "twins",
    ],
    &["reset", "stall", "file-damage"],
    &["failed-call"],
    &["firewall"],
    &["restore", "new-cluster"],
    &["demote"],
];

/// Whether a definition may be older than the built-in fault of this name.
pub(super) fn is_later(name: &str) -> bool {
    LATER_FAULTS.iter().any(|release| release.contains(&name))
}

/// The names of the faults in these sets.
fn members<'a>(sets: impl IntoIterator<Item = &'a str>) -> Vec<&'static str> {
    let faults = sets.into_iter().filter_map(Set::find).flat_map(Set::faults);
    faults.map(|fault| fault.name()).collect()
}

impl Plan {
    /// A plan that names no fault that a release added to the sets, not even as left out, is older, and its sets did not ask for them.
    /// Nothing else tells them from faults that it had no time for, or that were taken out, and those must still be missed.
    pub(super) fn leave_out_later_faults(&mut self) {
        let (in_any_set, asked) = (members(["all"]), members(self.nemesis.iter().map(String::as_str)));
        for release in LATER_FAULTS.iter().rev() {
            let is_named = |name: &&str| {
                self.left_out.contains_key(*name) || self.faults_of((name, None)).next().is_some()
            };
            if release.iter().filter(|it| in_any_set.contains(it)).any(is_named) {
                return;
            }
            for &name in release.iter().filter(|it| asked.contains(it)) {
                let why = LeftOut::Impossible("the plan is older than this fault".into());
                self.options.left_out.insert(name.into(), why);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use partita_nemesis::fault;

    use super::super::tests::request;
    use super::*;

    #[test]
    fn the_table_has_every_fault_that_the_first_release_lacked() {
        let first = fault::ALL.iter().filter(|it| !is_later(it.name()));
        assert_eq!(
            first.count(),
            35,
            "put the new fault into a row for the next release"
        );
    }

    #[test]
    fn an_older_plan_misses_only_faults_that_its_sets_had() {
        let missed = |plan: &Plan| -> Vec<String> {
            let plan = Plan::of(plan.to_request()).unwrap();
            let asked = plan.asked().into_iter();
            let missed = asked.filter(|&asked| plan.faults_of(asked).next().is_none());
            missed.map(|(name, _)| name.to_owned()).collect()
        };
        for set in ["hard", "all"] {
            let line = format!("etcd --nemesis {set} --time-limit 900s --seed 7");
            let mut plan = Plan::new(request(&line).unwrap()).unwrap();
            plan.faults.retain(|it| it.fault != "compact");
            assert_eq!(missed(&plan), ["compact"], "a plan of today");
            plan.faults.retain(|it| !is_later(&it.fault));
            plan.left_out.retain(|name, _| !is_later(name));
            assert_eq!(missed(&plan), [""; 0]);
            plan.faults.retain(|it| it.fault != "kill");
            assert_eq!(missed(&plan), ["kill"]);
        }
    }
}
