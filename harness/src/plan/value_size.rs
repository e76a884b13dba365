//! `--value-size`: how it is written, and which workloads it applies to.

use std::fmt;
use std::str::FromStr;

use anyhow::{anyhow, bail};
use partita_history::object;
use partita_target::internal::padding::{BYTES_MIN, Padding};
use partita_targets::Target;
use serde::{Deserialize, Serialize};

use super::Plan;
use crate::text::units;

/// The largest value.
const BYTES_MAX: u64 = 1 << 20;
/// How much one object or answer may be expected to hold: half of what our clients accept.
const OBJECT_BYTES_MAX: usize = 8 << 20;
/// The workloads replace a list, a set or a queue after at most so many operations.
const OPERATIONS_PER_KEY: usize = 150;
/// The different elements of a set from which elements are also removed.
const ELEMENTS: usize = 10;
/// The default of `--max-writes-per-key`.
const WRITES_PER_KEY: u32 = 64;
/// The most keys of a space in a test case. One with thousands is drawn only if its values are small.
const KEYS_IN_A_TEST_CASE: usize = 340;
/// How many values a poll may return when it catches up, or a scan of all that several clients have written.
const POLLED: usize = 2048;

/// A size such as `4KiB`, or a range such as `100B..64KiB`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub(crate) struct ValueSize(Padding);

impl FromStr for ValueSize {
    type Err = String;

    fn from_str(text: &str) -> Result<ValueSize, String> {
        let size = |text| match units::bytes(text) {
            Ok(bytes) if (BYTES_MIN as u64..=BYTES_MAX).contains(&bytes) => Ok(bytes as usize),
            Ok(_) => Err(format!("{text} is out of range: {BYTES_MIN}B to 1MiB")),
            Err(_) => Err("expected a size such as 4KiB, or a range such as 100B..64KiB".to_owned()),
        };
        let (least, most) = text.split_once("..").unwrap_or((text, text));
        match (size(least)?, size(most)?) {
            (least, most) if least <= most => Ok(ValueSize(Padding::new(least, most))),
            _ => Err(format!("the smaller size comes first, as in {most}..{least}")),
        }
    }
}

impl fmt::Display for ValueSize {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let exact = |bytes: usize| match bytes.trailing_zeros() {
            20.. => format!("{}MiB", bytes >> 20),
            10.. => format!("{}KiB", bytes >> 10),
            _ => format!("{bytes}B"),
        };
        match (self.0.least(), self.0.most()) {
            (least, most) if least == most => f.write_str(&exact(most)),
            (least, most) => write!(f, "{}..{}", exact(least), exact(most)),
        }
    }
}

impl TryFrom<String> for ValueSize {
    type Error = String;

    fn try_from(text: String) -> Result<ValueSize, String> {
        text.parse()
    }
}

impl From<ValueSize> for String {
    fn from(size: ValueSize) -> String {
        size.to_string()
    }
}

impl ValueSize {
    /// Whether a system that takes the other takes this.
    pub(super) fn is_within(self, other: ValueSize) -> bool {
        self.0.most() <= other.0.most() && self.0.mean() <= other.0.mean()
    }

    /// The target's default, if it has one.
    pub(super) fn of_target(target: &dyn Target) -> anyhow::Result<Option<ValueSize>> {
        let size = target.facts().run_defaults.value_size.map(str::parse).transpose();
        size.map_err(|why: String| anyhow!("`value_size` in `[run]` of `{}`: {why}", target.name()))
    }
}

impl Plan {
    /// How values are padded, if they are.
    pub(crate) fn padding(&self) -> Option<Padding> {
        self.values_together()
            .ok()
            .and(self.value_size)
            .map(|size| size.0)
    }

    /// How many padded values one object, or one answer, may come to hold.
    ///
    /// # Errors
    /// Why this workload's values stay small on this target, whatever `--value-size` says.
    pub(crate) fn values_together(&self) -> Result<usize, &'static str> {
        let (facts, workload) = (self.target.facts(), self.workload);
        let writes = self.max_writes_per_key.unwrap_or(WRITES_PER_KEY) as usize;
        match workload.object() {
            _ if facts.relays_messages => Err("Maelstrom's protocol says what values are"),
            _ if self.has_workload_script() => Err("a script chooses its own values"),
            _ if workload.name() == "g-set" => Err("its one set would outgrow any answer"),
            name if !self.target.has_keys(name) => Err("the target has no second object to try them on"),
            "register" | "write-once-register" | "multi-register" => Ok(1),
            "set" if workload.functions().contains(&"remove") && !self.has_test_cases() => Ok(ELEMENTS),
            "list" | "set" | "queue" => Ok(OPERATIONS_PER_KEY),
            "multi-list" => Ok(writes),
            "ordered-map" if self.has_test_cases() => Ok(KEYS_IN_A_TEST_CASE),
            "log" | "ordered-map" => Ok(POLLED),
            "mvcc" if facts.takes_padded_values => Ok(POLLED),
            "mvcc" => Err("a trial of them would show in the revisions that are checked"),
            name if [object::COUNTER.name, object::ACCOUNTS.name].contains(&name) => {
                Err("its values are sums")
            }
            _ => Err("it stores no items under keys"),
        }
    }

    /// Refuses sizes with which reads would fail by no fault of the system.
    pub(super) fn check_value_size(&self) -> anyhow::Result<()> {
        if let (Some(size), Ok(count)) = (self.value_size, self.values_together())
            && size.0.mean().saturating_mul(count) > OBJECT_BYTES_MAX
        {
            bail!(
                "--value-size {size} is too large for workload `{}`, in which one answer may hold {count} values: \
                 their mean size can be at most {}B",
                self.workload.name(),
                OBJECT_BYTES_MAX / count
            );
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use std::collections::{BTreeMap, BTreeSet};

    use partita_generator::{Client, random};

    use super::super::tests::{Definition, asked};
    use super::*;

    #[test]
    fn a_definition_may_give_the_default() {
        let store = |size: &str| Definition::with(&format!("[run]\nvalue_size = '{size}'"));
        let plan = |size: &str, options: &str| store(size).asked(options);
        let usual = plan("2KiB", "").unwrap();
        assert_eq!(usual.padding(), Some(Padding::new(2048, 2048)));
        assert_eq!(usual.shortest_request().value_size, None);
        let given = plan("2KiB", "--value-size 1KiB").unwrap();
        assert_eq!(given.shortest_request().value_size, "1KiB".parse().ok());
        let error = plan("large", "").err().unwrap().to_string();
        assert!(error.contains("`value_size` in `[run]`"), "{error}");
    }

    #[test]
    fn sizes_are_read_and_written_back() {
        let read = |text: &str| text.parse::<ValueSize>().map(String::from);
        for text in ["4KiB", "100B..64KiB", "32B..1MiB", "1025B"] {
            assert_eq!(read(text).as_deref(), Ok(text));
        }
        assert_eq!(read("1kB..1000").unwrap(), "1000B");
        for (text, expected) in [
            ("31B", "31B is out of range: 32B to 1MiB"),
            ("1K..2MiB", "2MiB is out of range"),
            ("4KiB..1KiB", "as in 1KiB..4KiB"),
            ("1KiB..", "expected a size"),
            ("big", "expected a size"),
        ] {
            assert!(read(text).unwrap_err().contains(expected), "{text}");
        }
    }

    #[test]
    fn sums_stay_small_and_lists_must_fit_into_an_answer() {
        let plan = |rest: &str| asked(&format!("raft --value-size 64KiB --workload {rest}"));
        assert_eq!(
            plan("register").unwrap().padding(),
            Some(Padding::new(65_536, 65_536))
        );
        for workload in ["counter", "bank", "lock", "unique-ids", "g-set"] {
            assert_eq!(plan(workload).unwrap().padding(), None, "{workload}");
        }
        plan("txn-append").unwrap();
        for rest in ["list", "txn-append --max-writes-per-key 1000"] {
            assert!(
                plan(rest)
                    .unwrap_err()
                    .to_string()
                    .contains("is too large for workload")
            );
        }
    }

    #[test]
    fn no_object_gets_more_values_than_are_reckoned_with() {
        for workload in ["list", "set", "set --consistency eventual", "queue", "txn-append"] {
            let plan = asked(&format!("raft --workload {workload}")).unwrap();
            let (mut generator, mut rng) = (plan.workload.generator_for(&plan.settings()), random(1, "test"));
            let mut stored: BTreeMap<_, BTreeSet<_>> = BTreeMap::new();
            for _ in 0..5000 {
                let op = generator.next(Client { process: 0, seat: 0 }, &mut rng).unwrap();
                for part in op.value.items().iter().map(|part| part.items()) {
                    let values = stored.entry(Some(part[1].clone())).or_default();
                    values.extend((!part[2].is_null()).then(|| part[2].clone()));
                }
                if object::signature(op.f).takes_item {
                    stored.entry(op.key).or_default().insert(op.value);
                }
            }
            let most = stored.values().map(BTreeSet::len).max().unwrap();
            assert!(
                (10..=plan.values_together().unwrap()).contains(&most),
                "{workload}: {most}"
            );
        }
    }
}
