//! Where a replay in virtual time stops.

use std::fmt;
use std::str::FromStr;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::text::units;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Until {
    /// After this moment of the run.
    Time(Duration),
    /// Once the message with this id was sent.
    Message(u64),
}

impl FromStr for Until {
    type Err = String;

    fn from_str(text: &str) -> Result<Until, String> {
        match text.strip_prefix('m').map(str::parse) {
            Some(Ok(id)) => Ok(Until::Message(id)),
            _ => units::duration(text).map(Until::Time).map_err(|_| {
                "expected a time, such as 3.25s, or a message as the report names it, such as m812".into()
            }),
        }
    }
}

impl fmt::Display for Until {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Until::Time(time) => write!(f, "{}s", time.as_secs_f64()),
            Until::Message(id) => write!(f, "m{id}"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_time_needs_a_unit_and_both_kinds_are_read_as_they_are_written() {
        for text in ["3.25s", "0.001s", "m812"] {
            assert_eq!(text.parse::<Until>().unwrap().to_string(), text);
        }
        assert!("812".parse::<Until>().unwrap_err().contains("m812"));
    }
}
