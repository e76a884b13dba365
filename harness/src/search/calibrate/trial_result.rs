//! The result of a trial, and of all trials of a defect.

use std::collections::BTreeMap;

use serde::Serialize;

use crate::search::tally::{Ending, Tally};
use crate::statistics::{median_interval, quantile, wilson};

/// The result of one trial.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Trial {
    /// The names of the anomalies or violated properties; empty if nothing was found.
    pub(crate) found: Vec<String>,
    /// The time until the first was found, in seconds of virtual, real or CPU time.
    pub(crate) seconds: f64,
}

/// A trial without a verdict is a result of the measurement, and no reason to give up.
pub(super) fn ending(trial: &anyhow::Result<Trial>) -> Ending {
    match trial {
        Ok(trial) if trial.found.is_empty() => Ending::Passed,
        Ok(_) => Ending::Violated,
        Err(_) => Ending::Unjudged,
    }
}

/// All trials of one defect with one kind of faults.
#[derive(Clone, Debug, Serialize)]
pub(crate) struct Row {
    pub(crate) protocol: &'static str,
    /// None: without a defect.
    pub(crate) defect: Option<&'static str>,
    /// The faults, separated by commas.
    pub(crate) faults: String,
    pub(crate) trials: u64,
    /// The number of trials that found anything.
    pub(crate) found: u64,
    /// The number of trials that found what this defect should cause.
    pub(crate) expected: u64,
    /// The detection rate: a 95 % confidence interval.
    pub(crate) interval: (f64, f64),
    /// The median time to find something, in seconds.
    pub(crate) seconds_median: Option<f64>,
    /// Its 95 % confidence interval; none if there are too few findings for one.
    pub(crate) seconds_median_interval: Option<(f64, f64)>,
    /// The 90th percentile of that time.
    pub(crate) seconds_p90: Option<f64>,
    /// How often each anomaly or property was found.
    pub(crate) anomalies: BTreeMap<String, u64>,
    /// The number of trials that ended without a verdict, for example at a timeout.
    pub(crate) failed: u64,
}

impl Row {
    /// The number of trials that found what was expected; without a defect, that found anything.
    pub(crate) fn hits(&self) -> u64 {
        match self.defect {
            Some(_) => self.expected,
            None => self.found,
        }
    }

    /// The defect, or that there is none.
    pub(crate) fn subject(&self) -> &'static str {
        self.defect.unwrap_or("no defect")
    }

    /// Sums up trials. Failed ones are counted separately.
    pub(crate) fn new(
        protocol: &'static str,
        defect: Option<&'static str>,
        faults: &str,
        trials: Vec<anyhow::Result<Trial>>,
        is_expected: impl Fn(&str) -> bool,
    ) -> Row {
        let mut tally = Tally::default();
        trials.iter().for_each(|trial| tally.add(&ending(trial)));
        let trials: Vec<Trial> = trials.into_iter().flatten().collect();
        let found: Vec<&Trial> = trials.iter().filter(|trial| !trial.found.is_empty()).collect();
        let expected = found
            .iter()
            .filter(|trial| trial.found.iter().any(|name| is_expected(name)))
            .count();
        let mut seconds: Vec<f64> = found.iter().map(|trial| trial.seconds).collect();
        seconds.sort_by(f64::total_cmp);
        let mut anomalies = BTreeMap::new();
        for name in found.iter().flat_map(|trial| &trial.found) {
            *anomalies.entry(name.clone()).or_default() += 1;
        }
        let hits = if defect.is_some() { expected } else { found.len() };
        Row {
            protocol,
            defect,
            faults: faults.to_owned(),
            trials: tally.finished - tally.unjudged,
            found: tally.violated,
            expected: expected as u64,
            interval: wilson(hits as u64, trials.len() as u64),
            seconds_median: quantile(&seconds, 0.5),
            seconds_median_interval: median_interval(&seconds),
            seconds_p90: quantile(&seconds, 0.9),
            anomalies,
            failed: tally.unjudged,
        }
    }
}

#[cfg(test)]
pub(super) mod tests {
    use super::*;

    pub(crate) fn trial(found: &[&str], seconds: f64) -> anyhow::Result<Trial> {
        let found = found.iter().map(|name| (*name).to_owned()).collect();
        Ok(Trial { found, seconds })
    }

    #[test]
    fn a_row_counts_what_was_found_and_what_was_expected() {
        let trials = vec![
            trial(&["stale read"], 3.0),
            trial(&["lost write", "stale read"], 1.0),
            trial(&["cycle"], 2.0),
            trial(&[], 8.0),
            Err(anyhow::anyhow!("no network")),
        ];
        let row = Row::new("raft", Some("stale-reads"), "partition", trials, |name| {
            name == "stale read"
        });
        assert_eq!((row.trials, row.found, row.expected, row.failed), (4, 3, 2, 1));
        assert_eq!((row.seconds_median, row.seconds_p90), (Some(2.0), Some(3.0)));
        assert_eq!(row.anomalies["stale read"], 2);
        assert_eq!(row.interval, wilson(2, 4));
    }

    #[test]
    fn nothing_found_takes_no_time() {
        let row = Row::new("raft", None, "kill", Vec::new(), |_| true);
        assert_eq!((row.seconds_median, row.interval), (None, (0.0, 1.0)));
        assert_eq!(row.seconds_median_interval, None);
    }
}
