//! The ways in which the stream can be set up: `--variable` chooses one, and hunts try all.

use std::collections::BTreeMap;
use std::sync::LazyLock;

use partita_target::Variable;

const HISTORY: &str = "history";

pub(super) static VARIABLES: LazyLock<[Variable; 1]> = LazyLock::new(|| {
    [Variable {
        name: HISTORY.into(),
        values: vec!["all".into(), "1".into()],
        changes: false,
        is_only_in_commands: false,
    }]
});

/// How many messages the stream keeps of each register; `None` for all. A bucket of NATS' key-value store keeps one by default.
pub(super) fn history(values: &BTreeMap<String, String>) -> Result<Option<u32>, String> {
    if let Some(name) = values.keys().find(|it| *it != HISTORY) {
        return Err(format!("NATS has no variable `{name}`"));
    }
    let Some(value) = values.get(HISTORY).filter(|it| *it != "all") else {
        return Ok(None);
    };
    match value.parse() {
        Ok(count @ 1..) => Ok(Some(count)),
        _ => Err(format!(
            "--variable {HISTORY}={value}: expected `all` or a number of messages"
        )),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_register_keeps_all_its_messages_or_at_least_one() {
        let of = |name: &str, value: &str| history(&[(name.into(), value.into())].into());
        assert_eq!([of(HISTORY, "all"), of(HISTORY, "1")], [Ok(None), Ok(Some(1))]);
        assert!(of(HISTORY, "0").is_err() && of("story", "1").is_err());
    }
}
