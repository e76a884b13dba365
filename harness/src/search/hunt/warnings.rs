//! What the runs of a hunt have shown that is no violation: their warnings, such as leaks and doubtful steps, and their longest outages.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use partita_history::{clock, printable};
use partita_stored_run::Run;
use serde::{Deserialize, Serialize};

use partita_stored_run::LongestOutages;

/// By their kinds.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Warnings(BTreeMap<String, Warning>);

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Warning {
    /// How many have had it.
    #[serde(rename = "episodes")]
    runs: u64,
    /// What the first of them said, and the name of its run directory, which is kept.
    what: String,
    run: String,
    /// The values of variables that all of them were given.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    values: Vec<String>,
}

impl Warnings {
    pub(super) fn of(run: &Run, values: &[String]) -> Warnings {
        let facts = (run.summary.facts.warnings()).map(|(name, what)| (name.to_owned(), what.clone()));
        let had = facts.map(|(name, what)| {
            let (run, values) = (run.summary.run.clone(), values.to_vec());
            (
                name,
                Warning {
                    runs: 1,
                    what,
                    run,
                    values,
                },
            )
        });
        Warnings(had.collect())
    }

    pub(crate) fn add(&mut self, other: &Warnings) {
        for (name, warning) in &other.0 {
            let own = self.0.entry(name.clone()).and_modify(|it| {
                it.runs += warning.runs;
                it.values.retain(|it| warning.values.contains(it));
            });
            own.or_insert_with(|| warning.clone());
        }
    }

    /// Forgets those whose runs are gone. A leak that was mended must not be reported night after night.
    pub(super) fn retain(&mut self, is_there: impl Fn(&String) -> bool) {
        self.0.retain(|_, it| is_there(&it.run));
    }

    /// Each kind, with the name of its first run.
    pub(crate) fn runs(&self) -> impl Iterator<Item = (&str, &str)> {
        self.0.iter().map(|(name, it)| (name.as_str(), it.run.as_str()))
    }

    /// Each kind, with the number of its runs since `before`, what the first of all said, and the values that all had.
    pub(crate) fn told(&self, before: &Warnings) -> impl Iterator<Item = (&str, u64, &str, &[String])> {
        self.0.iter().map(|(name, it)| {
            let earlier = before.0.get(name).map_or(0, |it| it.runs);
            // A single run has too many that don't matter.
            let values = if it.runs > 1 { &it.values[..] } else { &[] };
            (name.as_str(), it.runs - earlier, it.what.as_str(), values)
        })
    }
}

/// The longest outage of a healthy majority under each fault, in milliseconds, whether or not anything was promised.
#[derive(Clone, Debug, Default, Serialize)]
pub(crate) struct WorstOutages(BTreeMap<String, u64>);

impl WorstOutages {
    pub(super) fn of(liveness: &LongestOutages) -> WorstOutages {
        let by_fault = liveness.by_fault.iter();
        WorstOutages(
            by_fault
                .map(|(fault, ns)| (fault.clone(), ns / 1_000_000))
                .collect(),
        )
    }

    pub(super) fn add(&mut self, other: &WorstOutages) {
        for (fault, &ms) in &other.0 {
            let worst = self.0.entry(fault.clone()).or_default();
            *worst = ms.max(*worst);
        }
    }

    pub(crate) fn text(&self) -> String {
        let mut worst = Vec::from_iter(&self.0);
        worst.sort_by_key(|it| Reverse(it.1));
        let worst = worst
            .iter()
            .map(|(fault, ms)| format!("{} {}", printable(fault), clock(**ms * 1_000_000, 1)))
            .reduce(|all, next| format!("{all}, {next}"));
        String::from_iter(worst.map(|it| format!("  longest outage of a healthy majority: {it}\n")))
    }
}
