//! Interprets the answer to a step in `before`.

use partita_history::Value;

use super::{Attempt, Call};
use crate::definition::extract_from_response;
use crate::definition::reply::{ResponseMatcher, any_doubts, any_matches, describe};
use crate::definition::saved_values::{self, Saved};
use crate::http::HttpResponse;
use crate::{Completion, Request};

/// What the answer to a step before a call leads to.
pub(super) enum Prepared {
    /// The next request, with these further values.
    Proceed(Saved),
    /// The object's state does not allow the operation, or is damaged.
    Decided(Completion),
    Refused(String),
    /// The node did not serve the step, and another node may do better.
    Elsewhere(String),
}

impl Call {
    pub(super) fn prepare(&self, object: &str, request: Request<'_>, answer: &HttpResponse) -> Prepared {
        let says = |list: &[ResponseMatcher]| any_matches(list, answer);
        let (json, shown) = (extract_from_response::json(&answer.body), || {
            describe(answer.status, &answer.body)
        });
        if says(&self.fail) && !any_doubts(&self.info, answer) {
            return Prepared::Refused(shown());
        }
        if self.value.is_some() {
            let expected = match request.f {
                "cas" => request.value.as_pair().map_or(&Value::Null, |(from, _)| from),
                // A lock is free, or held with this token.
                _ => request.value,
            };
            let read = Request {
                f: "read",
                value: &Value::Null,
                ..request
            };
            match self.interpret(object, read, answer) {
                Attempt::Done(read) if read.error.is_none() && read.value == *expected => {}
                Attempt::Done(read) if read.value.as_unreadable().is_some() => {
                    return Prepared::Decided(read);
                }
                Attempt::Done(read) => {
                    return Prepared::Decided(match read.error {
                        // Its first words may keep the run from passing.
                        Some(why) => Completion::refused(request, why),
                        None => Completion::not_applied(request, read.value),
                    });
                }
                Attempt::Redirect(_) | Attempt::Unreachable(_) => return Prepared::Elsewhere(shown()),
            }
        } else if any_doubts(&self.info, answer)
            || says(&self.elsewhere)
            || !(answer.is_success() || says(&self.done))
        {
            return Prepared::Elsewhere(shown());
        } else if self.ok.as_ref().is_some_and(|ok| !ok.holds(&json)) {
            return Prepared::Refused(shown());
        }
        match saved_values::extract(&self.save, &answer.headers, &json) {
            Ok(saved) => Prepared::Proceed(saved),
            Err(why) => Prepared::Refused(format!("{why}: {}", shown())),
        }
    }
}
