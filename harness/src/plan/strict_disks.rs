//! Whether a plan has strict disks, and the same plan under the rules of ext4.

use partita_generator::failpoints::THEN;
use partita_generator::settings::{Settings, Value};
use partita_nemesis::fault;

use super::{Plan, RunRequest, TestCaseStep, failpoints};
use crate::triage::trigger::with_milder_faults;

/// The setting by which a fault does without the strict disks that it usually needs.
const RULES: &str = "rules";
const EXT4: &str = "ext4";

fn is_strict(name: &str, settings: &Settings) -> bool {
    fault::find(settings.text(THEN).unwrap_or(name)).is_some_and(|it| it.facts().needs_strict_disks)
        && settings.text(RULES) != Some(EXT4)
}

impl Plan {
    /// Whether its disks must promise only what POSIX does.
    pub(crate) fn has_strict_disks(&self) -> bool {
        let in_test_cases = match &self.steps {
            Some(_) => self.fault_steps().any(|it| is_strict(&it.fault, &it.settings)),
            None => self
                .test_case_faults()
                .iter()
                .any(|it| it.facts().needs_strict_disks),
        };
        in_test_cases || self.planned().any(|(_, it)| is_strict(&it.fault, &it.settings))
    }
}

impl RunRequest {
    /// Puts its strict power cuts under the rules of ext4. In variation 0 they lose all that is not durable, and in each other a part.
    pub(crate) fn put_on_ext4(&mut self, variation: u64) {
        let in_steps = self.steps.iter_mut().flatten().filter_map(|step| match step {
            TestCaseStep::Fault(it) => Some((&mut it.fault, &mut it.settings, &mut it.seed)),
            TestCaseStep::Call(_) => None,
        });
        let planned = self
            .faults
            .iter_mut()
            .map(|it| (&mut it.fault, &mut it.settings, &mut it.seed));
        for (name, settings, seed) in in_steps.chain(planned).filter(|it| is_strict(it.0, it.1)) {
            let mut rules = None;
            let then = settings.text(THEN);
            let milder = with_milder_faults(then.unwrap_or(name)).nth(1).map(str::to_owned);
            match milder {
                // The cut after a failed call has no rules of its own.
                Some(milder) if then.is_some() => *settings = failpoints::with_word(settings, THEN, milder),
                Some(milder) if variation == 0 => *name = milder,
                _ => rules = Some((RULES, Value::Text(EXT4.into()))),
            }
            // In a test case, the lowest bits of a seed choose the restart that follows.
            *seed ^= variation.saturating_sub(1) << 8;
            let others = settings.iter().filter(|(name, _)| *name != RULES);
            *settings = others
                .map(|(name, value)| (name, value.clone()))
                .chain(rules)
                .collect();
        }
        self.name_faults();
    }
}
