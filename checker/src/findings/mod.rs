//! What a check found besides its verdict, as data. Reports, `results.edn` and thresholds only render it.
//!
//! A [`HistoryChecker`](crate::HistoryChecker) returns its findings in [`CheckResult::findings`](crate::CheckResult::findings),
//! and a [`Check`](crate::Check) hands them on. Their JSON form is that of `findings.json`.

#![expect(
    missing_docs,
    reason = "these types are internal, and their members say all by their names"
)]

mod item;
mod series;
mod size_limits;
mod sql_test_case;
mod watch_excerpt;

use std::collections::BTreeMap;

use partita_history::{OpId, Value};
use serde::{Deserialize, Serialize};

pub use self::item::{Fate, Item, ItemCount};
pub use self::series::Series;
pub(crate) use self::series::{ended, seconds_between};
pub use self::sql_test_case::SqlTestCase;
pub use self::watch_excerpt::{WatchEvent, WatchExcerpt};
use crate::verdict::Verdict;

/// The findings of one check. Start from the default, and fill in what the check has.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
#[non_exhaustive]
pub struct Findings {
    /// The model of the check. Partita fills it in.
    pub model: String,
    /// The verdict of the check. Partita fills it in.
    pub verdict: Verdict,
    /// The options that the verdict depends on. Partita adds its own.
    pub options: BTreeMap<String, Value>,
    /// The kinds of anomalies that occurred. Partita adds those of the check's anomalies that are missing here.
    pub kinds: Vec<AnomalyCount>,
    /// What became of elements, messages and the like.
    pub items: Vec<Item>,
    /// The items that are only counted.
    pub unlisted: Vec<ItemCount>,
    /// Each becomes a chart. Lost items are marked in the first.
    pub series: Vec<Series>,
    /// Results that reports show beside the verdict, by name.
    pub figures: BTreeMap<String, Value>,
    /// Results for programs, by name. Reports don't show them.
    pub details: BTreeMap<String, Value>,
    /// For a history that is not linearizable: whether anything was lost for good, in a sentence.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub permanent_loss: Option<String>,
    /// The first violation of each key that is not linearizable, and the stale reads of registers, by their ends. Of those that ended
    /// close together, only the first.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub wrong_answers: Vec<OpId>,
    /// For a store with revisions, along which its anomalies are drawn: what its watches delivered around them.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub watches: Option<Vec<WatchExcerpt>>,
    /// For the model `sql`: the test case of each anomaly.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub lives: Vec<SqlTestCase>,
}

/// How often one kind of anomaly occurred.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
#[non_exhaustive]
pub struct AnomalyCount {
    /// The name of the kind, as in [`Anomaly::name`](crate::Anomaly::name).
    pub name: String,
    /// How many were found.
    pub count: usize,
    /// Whether it means that acknowledged data is gone.
    pub is_loss: bool,
    /// Whether it leaves the history valid.
    pub is_allowed: bool,
    /// The stories of the first few.
    pub examples: Vec<String>,
}

/// The names of the [`Findings::details`] of built-in checks.
pub mod detail {
    pub const FINAL_READS: &str = "final_reads";
    pub const ACCEPTABLE: &str = "acceptable";
    pub const WORST_LAG: &str = "worst_lag";
    pub const ACKNOWLEDGED: &str = "acknowledged";
    pub const RANGE: &str = "range";
}

impl Findings {
    /// How many items, listed or not, have such a fate.
    pub fn count(&self, is_wanted: impl Fn(Fate) -> bool) -> usize {
        let listed = self.items.iter().filter(|it| is_wanted(it.fate)).count();
        let unlisted = self.unlisted.iter().filter(|it| is_wanted(it.fate));
        unlisted.fold(listed, |sum, it| sum.saturating_add(it.count))
    }

    /// A quantile, from 0 to 1, of the latencies of the listed items with such a fate.
    pub fn latency_ms(&self, is_wanted: impl Fn(Fate) -> bool, quantile: f64) -> Option<u64> {
        let items = self.items.iter().filter(|it| is_wanted(it.fate));
        quantile_of(
            &mut items.filter_map(|it| it.latency_ms).collect::<Vec<_>>(),
            quantile,
        )
    }

    /// Counts items, each given by its key and its fate, without listing them.
    pub(crate) fn add_unlisted<'v>(&mut self, items: impl Iterator<Item = (Option<&'v Value>, Fate)>) {
        let mut counts = BTreeMap::new();
        for item in items {
            *counts.entry(item).or_default() += 1;
        }
        self.unlisted
            .extend(counts.into_iter().map(|((key, fate), count)| ItemCount {
                key: key.cloned(),
                fate,
                count,
            }));
    }

    /// Whether they hold something that rules out a pass.
    pub(crate) fn has_violation(&self) -> bool {
        self.count(Fate::is_loss) > 0 || self.kinds.iter().any(|it| !it.is_allowed && it.count > 0)
    }

    /// Takes back all that claims a violation, for a verdict that claims none.
    pub fn withdraw_violations(&mut self) {
        self.kinds.retain(|kind| kind.is_allowed);
        self.wrong_answers.clear();
        let listed = self.items.iter_mut().map(|it| &mut it.fate);
        let fates = listed.chain(self.unlisted.iter_mut().map(|it| &mut it.fate));
        fates
            .filter(|fate| fate.is_loss())
            .for_each(|fate| *fate = Fate::LateOrLost);
        for series in &mut self.series {
            series.loss_label = Some(Fate::LateOrLost.to_string());
        }
    }
}

/// A quantile, from 0 to 1, by the rank that Jepsen takes. It is `None` if there are no values.
pub fn quantile_of(values: &mut [u64], quantile: f64) -> Option<u64> {
    let place = ((values.len() as f64 * quantile) as usize).min(values.len().checked_sub(1)?);
    Some(*values.select_nth_unstable(place).1)
}
