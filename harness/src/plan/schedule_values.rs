//! Parses the values in a `[[schedule]]` table, with helpful errors for wrong ones.

use std::fmt;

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
