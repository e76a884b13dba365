//! Fills in the placeholders in the pointers of a call, as in `value = "/{key}"`.

use std::borrow::Cow;

use partita_history::Value;

use super::extract_from_response::{Condition, Pointer};
use super::http_client::{Call, HttpClient, argument};
use super::saved_values::{self, Origin, Saved};
use crate::client_skeleton::to_json;
use crate::{Reads, Request};

impl HttpClient {
    /// The call, with the pointers that this request needs.
    pub(super) fn with_pointers<'a>(
        &self,
        call: &'a Call,
        request: Request<'_>,
        saved: &Saved,
    ) -> Cow<'a, Call> {
        let to_save = call.save.iter().filter_map(|(_, origin)| match origin {
            Origin::Body(pointer) => Some(pointer),
            Origin::Header(_) => None,
        });
        let mut pointers = call.value.iter().chain(&call.observed).chain(to_save);
        if !pointers.any(Pointer::may_have_placeholders)
            && !call.ok.iter().any(Condition::may_have_placeholders)
        {
            return Cow::Borrowed(call);
        }
        let value = |name: &str| {
            let value = match name {
                "client" => return Some(self.name.clone()),
                "local" => return Some((self.reads == Reads::Local).to_string()),
                _ => argument(self.object, request, name),
            };
            match value {
                Some(Value::Str(text)) => Some(text.clone()),
                Some(other) => Some(to_json(other)),
                None => saved.get(name).cloned(),
            }
        };
        Cow::Owned(Call {
            value: call.value.as_ref().map(|pointer| pointer.filled(&value)),
            observed: call.observed.as_ref().map(|pointer| pointer.filled(&value)),
            ok: call.ok.as_ref().map(|condition| condition.filled(&value)),
            save: saved_values::filled(&call.save, &value),
            ..call.clone()
        })
    }
}
