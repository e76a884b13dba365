//! Excuses a system that padded values have filled. To refuse writes at its quota is right, and no failure to recover.

use partita_history::printable;

use super::Evidence;
use crate::verdict::CheckOutcome;

/// How etcd, the kernel, ZooKeeper, Redis, NATS and MariaDB say it, in lower case.
const FULL: &[&str] = &[
    "space exceeded",
    "no space",
    "quota",
    "maxmemory",
    "out of memory",
    "maximum bytes",
    "insufficient storage",
    "is full",
];
/// How many of the last errors are looked at. Earlier ones may be from a fault that filled the disk.
const ERRORS: usize = 20;

/// The result of the check of recovery, unless it blames a system that is full.
pub(super) fn excuse(run: &Evidence<'_>, recovery: CheckOutcome) -> CheckOutcome {
    if !matches!(recovery, CheckOutcome::Invalid(_)) || run.plan.padding().is_none() {
        return recovery;
    }
    let errors = Vec::from_iter(run.history.operations().filter_map(|operation| operation.error));
    let says_full = |error: &&&str| FULL.iter().any(|words| error.to_lowercase().contains(words));
    // A life ends with the call that keeps failing, and the error just before may be from a failed call.
    let count = if run.plan.has_lives() { 1 } else { ERRORS };
    match errors.iter().rev().take(count).find(says_full) {
        None => recovery,
        Some(error) => CheckOutcome::Undecided(format!(
            "the system did not serve again, but the padded values may have filled it: `{}`. Lower --value-size, --rate or \
             --time-limit",
            printable(error)
        )),
    }
}

#[cfg(test)]
mod tests {
    use super::super::Observations;
    use super::*;
    use crate::plan::tests::asked;

    #[test]
    fn only_a_system_that_got_padded_values_and_says_that_it_is_full_is_excused() {
        for (line, error, is_excused) in [
            ("etcd --value-size 4KiB", "mvcc: database space exceeded", true),
            ("etcd --value-size 4KiB", "timed out", false),
            ("etcd", "mvcc: database space exceeded", false),
        ] {
            let events = format!(
                "{{\"process\":0,\"type\":\"invoke\",\"f\":\"write\",\"value\":1}}\n\
                 {{\"process\":0,\"type\":\"info\",\"f\":\"write\",\"value\":1,\"error\":\"{error}\"}}\n"
            );
            let run = Evidence {
                plan: &asked(line).unwrap(),
                history: &partita_history::jsonl::read(events.as_bytes(), false).unwrap(),
                observed: &Observations::default(),
                earlier: &[],
            };
            let outcome = excuse(&run, CheckOutcome::Invalid("no writes".into()));
            assert_eq!(
                matches!(outcome, CheckOutcome::Undecided(_)),
                is_excused,
                "{line}: {error}"
            );
        }
    }
}
