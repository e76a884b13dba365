//! Decides the outcome of an operation from the line with which a client program answered it.

use std::collections::BTreeMap;
use std::sync::atomic::AtomicBool;
use std::sync::{Arc, OnceLock};

use partita_history::{Cause, Outcome, object};
use serde::Deserialize;
use serde::de::IgnoredAny;
use serde_json::Value as Json;

use super::call_client::contains;
use super::reply::{ERROR, REFUSAL};
use super::{extract_from_response, placeholders};
use crate::client_skeleton::OpError;
use crate::http::HttpResponse;
use crate::{Completion, Node, Request, kafka_micro_ops};

#[derive(Deserialize)]
struct ProgramResponse {
    id: u64,
    #[serde(rename = "type")]
    outcome: Outcome,
    #[serde(default, deserialize_with = "crate::http::present")]
    value: Option<Json>,
    #[serde(default, deserialize_with = "crate::http::present")]
    observed: Option<Json>,
    error: Option<Json>,
    /// The node that answered it.
    node: Option<Json>,
    #[serde(flatten)]
    others: BTreeMap<String, IgnoredAny>,
}

pub(super) struct Interpreter {
    pub(super) object: &'static str,
    pub(super) cluster: Vec<Node>,
    /// Whether any client has reported the value that a refused compare-and-set observed.
    pub(super) has_observed: Arc<AtomicBool>,
    /// The function of the first success that had no `value`, and the unknown member that it had instead.
    pub(super) unread: Arc<OnceLock<[String; 2]>>,
}

impl Interpreter {
    /// What an answer says of the operation with this number.
    pub(super) fn interpret(
        &self,
        id: u64,
        request: Request<'_>,
        line: &[u8],
    ) -> Result<Completion, OpError> {
        let shown = || extract_from_response::shown(line);
        let answered: ProgramResponse = serde_json::from_slice(line).map_err(|error| {
            // A program that copies a corrupt value into its response verbatim breaks the JSON.
            let has_read = object::signature_in(self.object, request.f).returns_written
                && contains(line, id.to_string().as_bytes())
                && contains(line, b"\"ok\"");
            let cause = if has_read { Cause::NoResult } else { Cause::Unclear };
            OpError::Indefinite(cause.error(format_args!("the client answered `{}`: {error}", shown())))
        })?;
        if answered.id != id {
            let message = format!("the client answered `{}`, and was asked {id}", shown());
            return Err(OpError::Indefinite(message));
        }
        if answered.outcome == Outcome::Ok
            && answered.value.is_none()
            && let Some(name) = answered
                .others
                .keys()
                .find(|it| !["f", "key", "object", "client"].contains(&it.as_str()))
        {
            self.unread.get_or_init(|| [request.f.to_owned(), name.clone()]);
        }
        let error = answered.error.as_ref().map(extract_from_response::text);
        let error = error.map_or_else(|| "the client does not say why".into(), Cause::relayed);
        let node = answered.node.as_ref().and_then(Json::as_str);
        let node = node.and_then(|node| placeholders::named(&self.cluster, node));
        let node = node.map(|node| self.cluster[node].name.clone());
        let mut completion = match (answered.outcome, answered.observed) {
            // As in an HTTP response, `false` says that the comparison failed.
            (Outcome::Ok, observed)
                if request.f == "cas"
                    && object::find(self.object).is_some()
                    && answered.value == Some(Json::Bool(false)) =>
            {
                extract_from_response::refused(request, observed.as_ref(), &self.has_observed)
            }
            (Outcome::Ok, _) => {
                extract_from_response::done(self.object, request, answered.value.as_ref(), line.trim_ascii())
            }
            (Outcome::Fail, Some(observed)) => {
                extract_from_response::refused(request, Some(&observed), &self.has_observed)
            }
            (Outcome::Fail, None) => Completion::refused(request, error),
            (Outcome::Info, _) => Completion::unknown(request, error),
        };
        // What a transaction on logs got before it was cut short is evidence, too.
        if let Some(partial) = answered.value.filter(|_| answered.outcome != Outcome::Ok)
            && self.object == object::LOG.name
            && request.f != "assign"
            && let Some(steps) =
                kafka_micro_ops::with_results(request.value, &extract_from_response::value(&partial), false)
        {
            completion.value = steps;
        }
        Ok(Completion { node, ..completion })
    }
}

/// What a program answered to a request that is no operation: its value, or else its error.
pub(super) fn response(line: &[u8]) -> HttpResponse {
    let shown = || format!("the client answered `{}`", extract_from_response::shown(line));
    let answered: ProgramResponse = match serde_json::from_slice(line) {
        Ok(answered) => answered,
        Err(error) => return HttpResponse::of(ERROR, format!("{}: {error}", shown())),
    };
    let error = || {
        answered
            .error
            .as_ref()
            .map_or_else(shown, extract_from_response::text)
    };
    match answered.outcome {
        Outcome::Ok => HttpResponse::of(200, answered.value.unwrap_or_default().to_string()),
        Outcome::Fail => HttpResponse::of(REFUSAL, error()),
        Outcome::Info => HttpResponse::of(ERROR, error()),
    }
}
