//! The options that each test case of a hunt draws for itself.

use partita_generator::Random;
use rand::RngExt;
use rand::seq::IndexedRandom;
use serde::{Deserialize, Serialize};

use super::{Plan, ValueSize, variables};

/// A variable that changes has at most so many values in a test case.
const CHANGES_MAX: usize = 4;
/// `None` stands for small integers. A test case has few writes, and they must fill a memtable, or a buffer of 8 KiB.
const VALUE_SIZES: [Option<&str>; 8] = [
    None,
    None,
    Some("32B..256B"),
    Some("32B..1KiB"),
    Some("100B..4KiB"),
    Some("1KiB..4KiB"),
    Some("2KiB..16KiB"),
    Some("32B..64KiB"),
];

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub(crate) struct DrawnByTestCases {
    /// All values that may be drawn, each as `NAME=VALUE`.
    pub(crate) variables: Vec<String>,
    /// Whether values may also be smaller than `value_size` says.
    pub(crate) value_size: bool,
}

impl DrawnByTestCases {
    pub(crate) fn is_empty(&self) -> bool {
        *self == DrawnByTestCases::default()
    }
}

impl Plan {
    /// A copy of this plan with the options of one test case.
    ///
    /// # Errors
    /// When a variable is not known.
    pub(crate) fn for_test_case(&self, rng: &mut Random) -> anyhow::Result<Plan> {
        let (mut plan, known) = (self.clone(), self.target.facts().variables);
        let given = &mut plan.options.variables;
        for (name, values) in variables::by_name(&self.drawn_by_test_cases.variables) {
            let variable = known.iter().find(|it| it.name == name);
            let most = if variable.is_some_and(|it| it.changes) {
                CHANGES_MAX
            } else {
                1
            };
            let mut drawn =
                Vec::from_iter((0..rng.random_range(1..=most)).filter_map(|_| values.choose(rng)));
            if drawn.iter().all(|it| *it == drawn[0]) {
                drawn.truncate(usize::from(variable.is_none_or(|it| it.values[0] != *drawn[0])));
            }
            given.retain(|it| variables::split(it).0 != name);
            given.extend(drawn.iter().map(|value| format!("{name}={value}")));
        }
        if *given != self.variables {
            let plain = crate::registry::target_and_fault_lookup::target(&self.options.target)?;
            plan.later_targets = variables::targets(plain, given)?;
            plan.target = plan.later_targets.remove(0);
        }
        if let Some(largest) = self.value_size.filter(|_| self.drawn_by_test_cases.value_size) {
            let mut sizes = Vec::from(VALUE_SIZES.map(|it| it?.parse::<ValueSize>().ok()));
            sizes.retain(|it| it.is_none_or(|it| it.is_within(largest)));
            plan.options.value_size = sizes.choose(rng).copied().flatten();
        }
        Ok(plan)
    }

    /// `NAME=VALUE` for each variable that has several values.
    pub(crate) fn options_at_first_start(&self) -> Vec<String> {
        let (given, known) = (variables::by_name(&self.variables), self.target.facts().variables);
        Vec::from_iter(known.iter().filter(|it| it.values.len() > 1).map(|it| {
            let value = given
                .get(it.name.as_str())
                .map_or(it.values[0].as_str(), |values| values[0]);
            format!("{}={value}", it.name)
        }))
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;
    use crate::plan::tests::Definition;

    #[test]
    fn a_test_case_draws_only_what_it_may() {
        let store = Definition::with("[variables]\nmode = ['a', 'b', 'c']\nfixed = [1, 2]");
        let options = "--variable mode=c --variable fixed=2 --value-size 32B..1KiB";
        let mut plan = store.asked(options).unwrap();
        plan.drawn_by_test_cases = DrawnByTestCases {
            variables: vec!["mode=a".into(), "mode=b".into()],
            value_size: true,
        };
        let rng = &mut partita_generator::random(1, "");
        let test_cases = Vec::from_iter((0..40).map(|_| plan.for_test_case(rng).unwrap()));
        let variables = BTreeSet::from_iter(test_cases.iter().map(|it| it.variables.join(" ")));
        assert_eq!(Vec::from_iter(variables), ["fixed=2", "fixed=2 mode=b"]);
        let sizes = BTreeSet::from_iter(test_cases.iter().map(|it| it.padding().map(|it| it.most())));
        assert_eq!(sizes, [None, Some(256), Some(1024)].into());
    }
}
