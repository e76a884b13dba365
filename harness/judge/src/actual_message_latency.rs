//! Reports the latency that the nodes' messages really had, and warns if the machine was too slow for the one asked for.

use std::time::Duration;

use partita_target::{MessageStats, Remark};

/// The name of the fact.
pub(super) const CARRIED: &str = "carried latency";
/// With more lateness at the 99th percentile, measured latencies say more about the machine than about the nodes.
pub(super) const LATENESS_MAX: Duration = Duration::from_millis(10);

/// The text of the fact and the warning, if Partita carried messages between servers.
pub(super) fn describe(latency_ms: u64, messages: MessageStats) -> Option<(String, Option<Remark>)> {
    let (median, high) = messages.lateness?;
    let [median_ms, high_ms] = [median, high].map(|late| late.as_secs_f64() * 1e3);
    let fact = format!(
        "{latency_ms} ms asked for, +{median_ms:.1} ms at the median, +{high_ms:.1} ms at the 99th percentile"
    );
    let warning = (high > LATENESS_MAX).then(|| {
        Remark::Note(format!(
            "This machine was too busy to carry messages on time: 1 in 100 came about {high_ms:.0} ms later than \
             --latency asks, so measured latencies are too high."
        ))
    });
    Some((fact, warning))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_slow_machine_gets_a_warning() {
        for (high, warns) in [(10, false), (11, true)] {
            let mut messages = MessageStats::default();
            messages.lateness = Some((Duration::from_micros(600), Duration::from_millis(high)));
            let (fact, warning) = describe(100, messages).unwrap();
            let expected =
                format!("100 ms asked for, +0.6 ms at the median, +{high}.0 ms at the 99th percentile");
            assert_eq!((fact, warning.is_some()), (expected, warns));
        }
    }
}
