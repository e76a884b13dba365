//! How much sooner guided simulations find defects than unguided ones.

use std::fmt;

use serde::Serialize;

use super::trial_result::Row;
use crate::statistics::Z;

/// The `faults` of the rows of unguided and of guided simulations.
pub(crate) const UNGUIDED: &str = "all";
pub(crate) const GUIDED: &str = "guided";

/// The ratio of the median times, by geometric mean over the defects.
#[derive(Clone, Copy, Debug, PartialEq, Serialize)]
pub(crate) struct Speedup {
    ratio: f64,
    /// Its 95 % confidence interval; none if there are too few trials for one.
    interval: Option<(f64, f64)>,
    compared: usize,
    /// Defects that some trial missed. The median of the other trials would flatter.
    left_out: usize,
}

impl Speedup {
    /// None if no defect was found by all trials of both kinds.
    pub(crate) fn of(rows: &[Row]) -> Option<Speedup> {
        let with = |faults| {
            rows.iter()
                .filter(move |row| row.faults == faults && row.defect.is_some())
        };
        let pairs: Vec<[&Row; 2]> = with(UNGUIDED).zip(with(GUIDED)).map(Into::into).collect();
        let median = |row: &Row| row.seconds_median.filter(|_| row.expected == row.trials);
        let (mut sum, mut variance, mut compared) = (0.0, Some(0.0), 0);
        for &[usual, guided] in &pairs {
            let (Some(slow), Some(fast)) = (median(usual), median(guided)) else {
                continue;
            };
            sum += (slow / fast).ln();
            variance = [variance, log_variance(usual), log_variance(guided)]
                .into_iter()
                .sum();
            compared += 1;
        }
        let mean = sum / compared as f64;
        let spread = variance.map(|variance: f64| Z * variance.sqrt() / compared as f64);
        (compared > 0).then(|| Speedup {
            ratio: mean.exp(),
            interval: spread.map(|spread| ((mean - spread).exp(), (mean + spread).exp())),
            compared,
            left_out: pairs.len() - compared,
        })
    }
}

/// The variance of the logarithm of a row's median, from the width of its confidence interval.
fn log_variance(row: &Row) -> Option<f64> {
    let (low, high) = row.seconds_median_interval?;
    Some(((high / low).ln() / (2.0 * Z)).powi(2))
}

impl fmt::Display for Speedup {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Guided runs were {:.1} times as fast", self.ratio)?;
        if let Some((low, high)) = self.interval {
            write!(f, " (95 % confidence: {low:.1} to {high:.1})")?;
        }
        write!(
            f,
            ", by the geometric mean of the medians. Deliberate bugs compared: {}.",
            self.compared
        )?;
        if self.left_out > 0 {
            write!(f, " Left out, because a trial found nothing: {}.", self.left_out)?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::super::trial_result::tests::trial;
    use super::*;

    /// A trial of no time found nothing.
    fn row(defect: Option<&'static str>, faults: &str, seconds: &[f64]) -> Row {
        let trials = seconds
            .iter()
            .map(|&it| trial(if it > 0.0 { &["votes"] } else { &[] }, it));
        Row::new("raft", defect, faults, trials.collect(), |_| true)
    }

    #[test]
    fn only_defects_that_every_trial_found_are_compared() {
        let rows = [
            row(Some("a"), UNGUIDED, &[1.0, 2.0, 50.0]),
            row(Some("a"), GUIDED, &[1.0]),
            row(Some("b"), UNGUIDED, &[16.0]),
            row(Some("b"), GUIDED, &[2.0]),
            row(Some("c"), UNGUIDED, &[100.0]),
            row(Some("c"), GUIDED, &[1.0, 0.0]),
            row(None, UNGUIDED, &[100.0]),
            row(None, GUIDED, &[1.0]),
        ];
        assert_eq!(
            Speedup::of(&rows).unwrap().to_string(),
            "Guided runs were 4.0 times as fast, by the geometric mean of the medians. Deliberate bugs compared: 2. \
             Left out, because a trial found nothing: 1."
        );
        assert_eq!(Speedup::of(&rows[..1]), None);
    }

    #[test]
    fn beside_times_that_do_not_vary_the_interval_is_that_of_the_median() {
        let rows = [
            row(Some("a"), UNGUIDED, &[3.0, 4.0, 6.0, 6.0, 9.0, 12.0]),
            row(Some("a"), GUIDED, &[1.0; 6]),
        ];
        let speedup = Speedup::of(&rows).unwrap();
        crate::text::documented_formats::assert_documented(
            "speedup",
            &serde_json::to_value(speedup).unwrap(),
        );
        assert!(
            speedup
                .to_string()
                .contains("6.0 times as fast (95 % confidence: 3.0 to 12.0)"),
            "{speedup}"
        );
    }
}
