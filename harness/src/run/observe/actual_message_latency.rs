//! Reports the latency that the nodes' messages really had, and warns if the machine was too slow for the one asked for.

use std::time::Duration;

use partita_targets::Remark;

use super::controller_observations::Observations;

/// The name of the fact.
const CARRIED: &str = "carried latency";
/// With more lateness at the 99th percentile, measured latencies say more about the machine than about the nodes.
pub(crate) const LATENESS_MAX: Duration = Duration::from_millis(10);

/// Adds the fact and the warning, if Partita carried messages between servers.
pub(crate) fn record(latency_ms: u64, observed: &mut Observations) {
    let Some((median, high)) = observed.messages.and_then(|messages| messages.lateness) else {
        return;
    };
    let [median_ms, high_ms] = [median, high].map(|late| late.as_secs_f64() * 1e3);
    let fact = format!(
        "{latency_ms} ms asked for, +{median_ms:.1} ms at the median, +{high_ms:.1} ms at the 99th percentile"
    );
    observed.fact(CARRIED, fact);
    if high > LATENESS_MAX {
        observed.remarks.push(Remark::Note(format!(
            "This machine was too busy to carry messages on time: 1 in 100 came about {high_ms:.0} ms later than \
             --latency asks, so measured latencies are too high."
        )));
    }
}

#[cfg(test)]
mod tests {
    use partita_targets::MessageStats;

    use super::*;

    #[test]
    fn only_a_slow_machine_gets_a_warning() {
        for (high, warnings) in [(10, 0), (11, 1)] {
            let (mut messages, mut observed) = (MessageStats::default(), Observations::default());
            messages.lateness = Some((Duration::from_micros(600), Duration::from_millis(high)));
            observed.messages = Some(messages);
            record(100, &mut observed);
            let fact =
                format!("100 ms asked for, +0.6 ms at the median, +{high}.0 ms at the 99th percentile");
            assert_eq!(
                (&observed.facts[CARRIED], observed.remarks.len()),
                (&fact, warnings)
            );
        }
    }
}
