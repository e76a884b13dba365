//! Parses a `[[schedule]]` table, with helpful errors for wrong values.

use std::fmt;

use partita_generator::faults::When;
use partita_generator::milestone::Milestone;
use partita_generator::settings::Settings;
use partita_nemesis::fault::Failpoint;
use serde::de::{Deserializer, Error, SeqAccess, Unexpected, Visitor};
use serde::{Deserialize, Serialize};

/// A time, or the minimum and the maximum that it is drawn from.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(untagged)]
pub(super) enum Length {
    Exactly(u64),
    Between([u64; 2]),
}

/// Not derived, so that the error says what is expected.
impl<'de> Deserialize<'de> for Length {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(LengthVisitor { may_vary: true })
    }
}

/// A single time.
pub(super) fn milliseconds<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<u64>, D::Error> {
    let one = LengthVisitor { may_vary: false };
    match deserializer.deserialize_any(one)? {
        Length::Exactly(time) => Ok(Some(time)),
        Length::Between(_) => Err(D::Error::invalid_type(Unexpected::Seq, &one)),
    }
}

/// The faults of a table.
pub(super) fn faults<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Vec<String>, D::Error> {
    #[derive(Deserialize)]
    #[serde(untagged, expecting = "expected a list, as in [\"kill:leader\"]")]
    enum Listed {
        Faults(Vec<String>),
    }
    let Listed::Faults(faults) = Listed::deserialize(deserializer)?;
    Ok(faults)
}

#[derive(Clone, Copy)]
struct LengthVisitor {
    /// Is a minimum and a maximum allowed as well?
    may_vary: bool,
}

impl<'de> Visitor<'de> for LengthVisitor {
    type Value = Length;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a time in milliseconds, as in 1500")?;
        match self.may_vary {
            true => f.write_str(", or a minimum and a maximum, as in [500, 1500]"),
            false => Ok(()),
        }
    }

    fn visit_u64<E: Error>(self, time: u64) -> Result<Length, E> {
        Ok(Length::Exactly(time))
    }

    fn visit_i64<E: Error>(self, time: i64) -> Result<Length, E> {
        let length = u64::try_from(time).map(Length::Exactly);
        length.map_err(|_| E::invalid_value(Unexpected::Signed(time), &self))
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut times: A) -> Result<Length, A::Error> {
        let mut all = Vec::new();
        while let Some(time) = times.next_element::<u64>()? {
            all.push(time);
        }
        <[u64; 2]>::try_from(all.as_slice())
            .map(Length::Between)
            .map_err(|_| A::Error::invalid_length(all.len(), &self))
    }
}

/// One table: a sequence of faults.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct ScheduleTable {
    /// The faults: `kill`, `kill:leader`, or a set.
    #[serde(deserialize_with = "faults")]
    pub(super) faults: Vec<String>,
    /// In the order listed, or random.
    #[serde(default, skip_serializing_if = "is_default")]
    pub(super) order: TableOrder,
    /// When the first begins, in milliseconds since the load began.
    #[serde(default, deserialize_with = "milliseconds")]
    pub(super) at_ms: Option<u64>,
    /// The time from the beginning of one to that of the next; without it, each is injected once.
    #[serde(default, deserialize_with = "milliseconds")]
    pub(super) every_ms: Option<u64>,
    /// When the last has ended; by default the end of the load.
    #[serde(default, deserialize_with = "milliseconds")]
    pub(super) until_ms: Option<u64>,
    /// How long each lasts.
    pub(super) for_ms: Option<Length>,
    /// The condition that each waits for when its time has come.
    pub(super) when: Option<Condition>,
    /// Settings that are not left to the seed. Every fault of the track must have them.
    #[serde(default, skip_serializing_if = "Settings::is_empty")]
    pub(super) settings: Settings,
}

/// The order of a track.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum TableOrder {
    #[default]
    Mix,
    Sequence,
}

fn is_default(order: &TableOrder) -> bool {
    *order == TableOrder::Mix
}

/// The `when` of a table.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(untagged, try_from = "String")]
pub(super) enum Condition {
    State(When),
    Failpoint(String),
    Milestone(String),
}

impl TryFrom<String> for Condition {
    type Error = String;

    fn try_from(text: String) -> Result<Condition, String> {
        if ["before", "after", "at "]
            .iter()
            .any(|word| text.starts_with(word))
        {
            return text.parse::<Failpoint>().map(|_| Condition::Failpoint(text));
        }
        if Milestone::NAMES.contains(&text.as_str()) {
            return Ok(Condition::Milestone(text));
        }
        let milestones = Milestone::NAMES.join(", ");
        let unknown =
            |error| format!("{error}, {milestones}, and failpoints, as in \"before write of *.wal\"");
        text.parse().map(Condition::State).map_err(unknown)
    }
}
