//! The ways in which etcd can be set up: `--variable` chooses one, and hunts try all.

use std::collections::BTreeMap;
use std::str::FromStr;
use std::sync::LazyLock;

use partita_target::Variable;

/// Each with the values that hunts give it in turn. The first is that of [`Setup::USUAL`].
pub(super) static VARIABLES: LazyLock<[Variable; 5]> = LazyLock::new(|| {
    let all: [(_, &[_]); 5] = [
        ("pre_vote", &["usual", "true", "false"]),
        ("snapshot_count", &["100", "2000"]),
        ("strict_reconfig_check", &["true", "false"]),
        ("expiring_leases", &["false", "true"]),
        // It takes seconds, so it comes less often.
        ("full_wal", &["false", "false", "false", "true"]),
    ];
    all.map(|(name, values)| Variable {
        name: name.into(),
        values: values.iter().map(|&it| it.into()).collect(),
        changes: false,
        is_only_in_commands: false,
    })
});

/// A value for each variable.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Setup {
    /// `None` leaves it to the release: it is on since 3.5.
    pub(super) pre_vote: Option<bool>,
    /// Log entries between two snapshots on disk. A restart replays all since the last.
    pub(super) snapshot_count: u32,
    /// Whether members can change only once all have been connected for five seconds.
    pub(super) strict_reconfig_check: bool,
    /// Whether leases are granted and left to expire, all the time.
    pub(super) expiring_leases: bool,
    /// Whether the first file of the write-ahead log is nearly full when the load begins.
    pub(super) full_wal: bool,
}

impl Setup {
    pub(super) const USUAL: Setup = Setup {
        pre_vote: None,
        snapshot_count: 100,
        strict_reconfig_check: true,
        expiring_leases: false,
        full_wal: false,
    };

    /// The error says which value can't be used.
    pub(super) fn of(values: &BTreeMap<String, String>) -> Result<Setup, String> {
        fn parse<T: FromStr>((name, value): (&String, &String), expected: &str) -> Result<T, String> {
            value
                .parse()
                .map_err(|_| format!("--variable {name}={value}: expected {expected}"))
        }
        let mut setup = Setup::USUAL;
        for given @ (name, value) in values {
            let flag = || parse(given, "true or false");
            match name.as_str() {
                "pre_vote" if value == "usual" => {}
                "pre_vote" => setup.pre_vote = Some(flag()?),
                "snapshot_count" => setup.snapshot_count = parse(given, "a number of entries")?,
                "strict_reconfig_check" => setup.strict_reconfig_check = flag()?,
                "expiring_leases" => setup.expiring_leases = flag()?,
                "full_wal" => setup.full_wal = flag()?,
                _ => return Err(format!("etcd has no variable `{name}`")),
            }
        }
        Ok(setup)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_first_value_of_a_variable_gives_the_usual_setup() {
        for Variable { name, values, .. } in &*VARIABLES {
            let of = |value: &str| Setup::of(&[(name.clone(), value.into())].into());
            for value in values {
                assert_eq!(
                    of(value).unwrap() == Setup::USUAL,
                    *value == values[0],
                    "{name}={value}"
                );
            }
            assert!(of("yes").unwrap_err().contains("=yes: expected"));
        }
    }
}
