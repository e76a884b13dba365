//! Fills in the placeholders of a call.

use std::borrow::Cow;

use partita_history::Value;
use partita_target::internal::padding;

use super::{Call, CallClient, DIRECTORY, KEY_NUMBER, argument, written};
use crate::client_skeleton::{OpError, to_json};
use crate::definition::request::{Filled, Location};
use crate::definition::saved_values::Saved;
use crate::definition::template::{COOKIE_OF, Encoding};
use crate::{Reads, Request, lock};

impl CallClient {
    pub(super) fn filled<'c>(
        &self,
        call: &'c Call,
        request: Request<'_>,
        saved: &Saved,
    ) -> Result<Filled<'c>, OpError> {
        let in_body = if call.is_form {
            Location::Path
        } else {
            Location::Body
        };
        (call.ask).fill(in_body, |name, form, location| {
            self.placeholder((call, request, saved), name, form, location)
        })
    }

    pub(super) fn placeholder(
        &self,
        (call, request, saved): (&Call, Request<'_>, &Saved),
        name: &str,
        form: Encoding,
        location: Location,
    ) -> Cow<'static, str> {
        let cookie = name
            .starts_with(COOKIE_OF)
            .then(|| self.cookie(name).unwrap_or_default());
        let value = match (name, cookie.or_else(|| saved.get(name).cloned())) {
            (_, Some(text)) if (form, location) == (Encoding::Plain, Location::Body) => return text.into(),
            (_, Some(text)) => return written(&text.as_str().into(), form, location),
            ("client", _) => return written(&self.name.as_str().into(), form, location),
            ("local", _) => return (self.reads == Reads::Local).to_string().into(),
            (KEY_NUMBER, _) => {
                let mut numbers = lock(&self.target.state.key_numbers);
                let next = numbers.len() as i64 + 1;
                let number = *numbers.entry(request.key.cloned()).or_insert(next);
                return written(&number.into(), form, location);
            }
            _ => argument(self.object, request, name),
        };
        match value.unwrap_or(&Value::Null) {
            value if name == DIRECTORY && location == Location::Body => {
                written(value, form, Location::Header)
            }
            value if name != "key" && padding::is_padded(value) => {
                self.padded(call, name, value, form, location)
            }
            value => written(value, form, location),
        }
    }

    /// Formats a padded value where the definition expects a number. A number reads the same as JSON and as text, so a system
    /// may compare one from a path with one from a body. Therefore it is JSON everywhere, unless a body adds the quotes.
    fn padded(
        &self,
        call: &Call,
        name: &str,
        value: &Value,
        form: Encoding,
        at: Location,
    ) -> Cow<'static, str> {
        let stores_text = |call: &Call| ["value", "from", "to"].iter().any(|name| call.quotes(name));
        match (form, at) {
            (Encoding::Plain, Location::Body) if call.quotes(name) => written(value, form, Location::Header),
            (Encoding::Plain, Location::Body) => written(value, form, at),
            _ if self.calls.values().any(stores_text) => written(value, form, at),
            _ => written(&Value::Str(to_json(value)), form, at),
        }
    }
}
