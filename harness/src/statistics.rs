//! Confidence intervals and quantiles.

use partita_history::{History, Outcome};

/// The 97.5th percentile of the normal distribution: for intervals of 95 %.
pub(crate) const Z: f64 = 1.959_963_984_540_054;

/// Wilson's 95 % score interval for the probability of a hit (E. B. Wilson, Journal of the American Statistical
/// Association 22, 1927). Unlike the normal approximation, it also works for few trials, and for no hits or only hits.
pub(crate) fn wilson(hits: u64, trials: u64) -> (f64, f64) {
    if trials == 0 {
        return (0.0, 1.0);
    }
    let n = trials as f64;
    let p = hits as f64 / n;
    let z2 = Z * Z;
    let center = p + z2 / (2.0 * n);
    let spread = Z * (p * (1.0 - p) / n + z2 / (4.0 * n * n)).sqrt();
    let scale = 1.0 + z2 / n;
    (
        ((center - spread) / scale).max(0.0),
        ((center + spread) / scale).min(1.0),
    )
}

/// A distribution-free 95 % confidence interval for the median, from the ranks of a sorted sample. None for fewer than
/// six values.
pub(crate) fn median_interval(sorted: &[f64]) -> Option<(f64, f64)> {
    let count = sorted.len();
    // The logarithm of the chance that exactly `below` of them are less than the median. The chance itself underflows.
    let mut log_chance = count as f64 * 0.5_f64.ln();
    let (mut sum, mut below) = (log_chance.exp(), 0);
    while sum <= 0.025 {
        below += 1;
        log_chance += ((count + 1 - below) as f64 / below as f64).ln();
        sum += log_chance.exp();
    }
    let low = *sorted.get(below.checked_sub(1)?)?;
    let high = *sorted.get(count - below)?;
    Some((low, high))
}

/// `(95 % confidence: 40 to 89 %)`, for the probability of a hit.
pub(crate) fn confidence(hits: u64, trials: u64) -> String {
    let (low, high) = wilson(hits, trials);
    format!("(95 % confidence: {:.0} to {:.0} %)", 100.0 * low, 100.0 * high)
}

/// A quantile of sorted numbers, by the nearest rank.
pub(crate) fn quantile(sorted: &[f64], part: f64) -> Option<f64> {
    let rank = (part * sorted.len() as f64).ceil() as usize;
    sorted.get(rank.max(1) - 1).copied()
}

/// The median and the 99th percentile of [`latencies`].
pub(crate) fn latency(history: &History, end: u64) -> Option<(f64, f64)> {
    let mut latencies = latencies(history, end);
    latencies.sort_by(f64::total_cmp);
    Some((quantile(&latencies, 0.5)?, quantile(&latencies, 0.99)?))
}

/// The latencies in milliseconds of operations that began before this time and ended ok.
pub(crate) fn latencies(history: &History, end: u64) -> Vec<f64> {
    let ok = history
        .operations()
        .filter(|operation| operation.outcome == Outcome::Ok);
    let ok = ok.filter(|operation| operation.invoked.time < end);
    ok.filter_map(|operation| {
        let completed = operation.completed?;
        Some(completed.time.saturating_sub(operation.invoked.time) as f64 / 1e6)
    })
    .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_interval_of_a_median_has_the_ranks_of_the_tables() {
        let numbers: Vec<f64> = (1..=2000).map(f64::from).collect();
        // Conover, Practical Nonparametric Statistics: from the binomial distribution with p = 1/2.
        for (count, ranks) in [
            (5, None),
            (6, Some((1.0, 6.0))),
            (10, Some((2.0, 9.0))),
            (20, Some((6.0, 15.0))),
            (40, Some((14.0, 27.0))),
            // From the same distribution, in exact arithmetic.
            (2000, Some((956.0, 1045.0))),
        ] {
            assert_eq!(median_interval(&numbers[..count]), ranks, "{count}");
        }
        assert_eq!(median_interval(&[]), None);
    }

    #[test]
    fn intervals_are_as_the_literature_has_them() {
        // Newcombe, Statistics in Medicine 17 (1998), table I, method 3.
        for (hits, trials, low, high) in [
            (81, 263, 0.2553, 0.3662),
            (15, 148, 0.0624, 0.1605),
            (0, 20, 0.0, 0.1611),
            (1, 29, 0.0061, 0.1718),
        ] {
            let (found_low, found_high) = wilson(hits, trials);
            assert!((found_low - low).abs() < 5e-5, "{hits} of {trials}: {found_low}");
            assert!(
                (found_high - high).abs() < 5e-5,
                "{hits} of {trials}: {found_high}"
            );
        }
        assert_eq!(wilson(0, 0), (0.0, 1.0));
        assert!(wilson(20, 20).1 <= 1.0);
    }
}
