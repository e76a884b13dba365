//! Excuses a system that padded values have filled. To refuse writes at its quota is right, and no failure to recover.

use partita_history::{History, printable};
use partita_stored_run::evidence::Doubt;
use partita_stored_run::evidence::expected::Expected;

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

pub(super) fn doubt(expected: &Expected, history: &History) -> Option<Doubt> {
    if !expected.has_padded_values {
        return None;
    }
    let errors = Vec::from_iter(history.operations().filter_map(|operation| operation.error));
    let says_full = |error: &&&str| FULL.iter().any(|words| error.to_lowercase().contains(words));
    // A test case ends with the call that keeps failing, and the error just before may be from a failed call.
    let count = if expected.has_test_cases { 1 } else { ERRORS };
    let error = errors.iter().rev().take(count).find(says_full)?;
    Some(Doubt::Full(printable(error).into()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_system_that_got_padded_values_and_says_that_it_is_full_is_excused() {
        for (has_padded_values, error, is_excused) in [
            (true, "mvcc: database space exceeded", true),
            (true, "timed out", false),
            (false, "mvcc: database space exceeded", false),
        ] {
            let events = format!(
                "{{\"process\":0,\"type\":\"invoke\",\"f\":\"write\",\"value\":1}}\n\
                 {{\"process\":0,\"type\":\"info\",\"f\":\"write\",\"value\":1,\"error\":\"{error}\"}}\n"
            );
            let history = partita_history::jsonl::read(events.as_bytes(), false).unwrap();
            let expected = Expected {
                has_padded_values,
                ..Expected::default()
            };
            assert_eq!(
                doubt(&expected, &history).is_some(),
                is_excused,
                "{has_padded_values}: {error}"
            );
        }
    }
}
