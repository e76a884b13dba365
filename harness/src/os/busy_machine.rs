//! Whether the machine may be to blame for a cluster that has just failed to recover.

/// Tasks may have waited for this share of the time, in percent. A correct cluster then still had most of its limit.
const WAITED_MAX: f64 = 40.0;

/// True also if the kernel does not say (Documentation/accounting/psi.rst).
pub(crate) fn may_be_to_blame() -> bool {
    let read = |resource| std::fs::read_to_string(format!("/proc/pressure/{resource}")).unwrap_or_default();
    !["cpu", "io", "memory"]
        .into_iter()
        .all(|resource| is_calm(&read(resource)))
}

/// By the averages over the last ten seconds and the last minute.
fn is_calm(pressure: &str) -> bool {
    let some = pressure
        .lines()
        .find(|line| line.starts_with("some "))
        .unwrap_or_default();
    ["avg10=", "avg60="].into_iter().all(|name| {
        let average = some
            .split(' ')
            .find_map(|word| word.strip_prefix(name)?.parse::<f64>().ok());
        average.is_some_and(|percent| percent < WAITED_MAX)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_low_pressure_clears_the_machine() {
        let pressure = |ten, sixty| {
            format!("some avg10={ten} avg60={sixty} avg300=90.00 total=1\nfull avg10=0.00 avg60=0.00\n")
        };
        assert!(is_calm(&pressure("6.97", "5.44")));
        assert!(!is_calm(&pressure("80.00", "5.44")) && !is_calm(&pressure("1.00", "70.00")) && !is_calm(""));
    }
}
