//! Reads a record of `watch.json` so that the responses before a damage are kept: one record may be the whole file.

use std::fmt;

use serde::de::{DeserializeSeed, Deserializer, Error, IgnoredAny, MapAccess, SeqAccess, Visitor};

use super::schema::{WatchRequest, WatchResponse};

/// What has been read of a record.
#[derive(Default)]
pub(super) struct WatchRecord {
    pub(super) request: Option<WatchRequest>,
    pub(super) responses: Responses,
}

#[derive(Default)]
pub(super) struct Responses(pub(super) Vec<WatchResponse>);

impl<'de> Visitor<'de> for &mut WatchRecord {
    type Value = ();

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a watch, with `Request` and `Responses`")
    }

    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<(), A::Error> {
        while let Some(name) = map.next_key::<String>()? {
            match name.as_str() {
                "Request" if self.request.is_some() => return Err(Error::duplicate_field("Request")),
                "Request" => self.request = Some(map.next_value()?),
                "Responses" => map.next_value_seed(&mut self.responses)?,
                _ => _ = map.next_value::<IgnoredAny>()?,
            }
        }
        match self.request {
            Some(_) => Ok(()),
            None => Err(Error::missing_field("Request")),
        }
    }
}

impl<'de> DeserializeSeed<'de> for &mut Responses {
    type Value = ();

    fn deserialize<D: Deserializer<'de>>(self, deserializer: D) -> Result<(), D::Error> {
        deserializer.deserialize_any(self)
    }
}

impl<'de> Visitor<'de> for &mut Responses {
    type Value = ();

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a list of responses")
    }

    fn visit_unit<E: Error>(self) -> Result<(), E> {
        Ok(())
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut responses: A) -> Result<(), A::Error> {
        while let Some(response) = responses.next_element()? {
            self.0.push(response);
        }
        Ok(())
    }
}
