//! What a node has answered, and the texts and conditions by which a definition lists it.
//!
//! Every protocol gives an [`HttpResponse`], so that one set of rules reads them all. The others have statuses below those of HTTP.

use partita_history::Cause;
use partita_target::internal::padding;
use reqwest::header::LOCATION;
use serde_json::Value as Json;

use super::error_heuristics;
use super::extract_from_response::{self, Condition, is_set};
use crate::http::HttpResponse;

/// An error of gRPC, of Redis or of a command. The body is its text.
pub(super) const ERROR: u16 = 0;
/// Any other reply of gRPC or Redis. The body is JSON.
pub(super) const SUCCESS: u16 = 1;
/// A line, which may be either.
pub(super) const LINE: u16 = 2;
/// The answer `fail` of the client program, by which it says that nothing has happened. The body is its error.
pub(super) const REFUSAL: u16 = 3;

/// Begins a text that is compared with where a redirect leads.
pub(super) const LOCATION_IS: &str = "location:";
/// Begins a text that is a condition.
const IF: &str = "if:";

pub(super) fn is_http(status: u16) -> bool {
    status > REFUSAL
}

/// The path of a URL.
pub(super) fn path_of(url: &str) -> &str {
    let after_scheme = ["http://", "https://", "//"]
        .iter()
        .find_map(|it| url.strip_prefix(it));
    after_scheme.map_or(url, |rest| rest.find('/').map_or("/", |at| &rest[at..]))
}

pub(super) fn without_query(path: &str) -> &str {
    path.split(['?', '#']).next().unwrap_or_default()
}

/// A response, as one line.
pub(super) fn describe(status: u16, body: &[u8]) -> String {
    let shown = extract_from_response::shown(body);
    match is_http(status) {
        true => Cause::Status(status).error(shown),
        false if shown.is_empty() => "an empty reply".into(),
        false => Cause::relayed(shown),
    }
}

impl HttpResponse {
    /// A response that is whole, and has no headers.
    pub(super) fn of(status: u16, body: impl Into<Vec<u8>>) -> HttpResponse {
        HttpResponse {
            status,
            headers: Default::default(),
            body: body.into(),
            is_framed: true,
        }
    }

    /// Its body without padding, which holds any short text by chance.
    pub(super) fn text(&self) -> String {
        padding::elided(&String::from_utf8_lossy(&self.body)).to_string()
    }

    /// Whether its protocol has no objection.
    pub(super) fn is_success(&self) -> bool {
        matches!(self.status, SUCCESS | LINE | 200..300)
    }

    /// Where it redirects to.
    pub(super) fn location(&self) -> Option<&str> {
        let location = self.headers.get(LOCATION)?.to_str().ok();
        location.filter(|_| (300..400).contains(&self.status))
    }

    pub(super) fn described(&self) -> String {
        match self.location() {
            Some(to) if self.body.is_empty() => describe(self.status, format!("to {to}").as_bytes()),
            _ => describe(self.status, &self.body),
        }
    }

    /// What the pointers of a status or a step read, if it is a success.
    pub(super) fn content(&self) -> Result<Json, String> {
        match self.status {
            // An address in a line has a colon, too.
            LINE => Ok(extract_from_response::json(&self.body)),
            SUCCESS => Ok(match extract_from_response::json(&self.body) {
                // A text of Redis may hold JSON.
                Json::String(text) => extract_from_response::status(text.as_bytes()),
                other => other,
            }),
            ERROR | REFUSAL => Err(partita_secrets::hide(&String::from_utf8_lossy(&self.body)).into_owned()),
            _ if self.is_success() => Ok(extract_from_response::status(&self.body)),
            _ => Err(describe(self.status, &self.body)),
        }
    }
}

/// What a reply says besides that all is well: a member's path, or nothing for the reply as a whole. Outside HTTP, servers put their
/// refusals into successful replies, so such a one confirms nothing. Members that are expected don't count.
pub(super) fn remark(reply: &Json, is_expected: impl Fn(&str, &Json) -> bool) -> Option<String> {
    /// The numbers inside a header count revisions and terms.
    fn inside(name: &str, value: &Json, is_nested: bool) -> Option<String> {
        let is_plain = match value {
            Json::String(text) => error_heuristics::is_no_error(text),
            Json::Number(_) if is_nested => true,
            Json::Object(members) if error_heuristics::is_wrapper(name) => {
                let inner = members.iter().find_map(|(name, value)| inside(name, value, true));
                return Some(format!("{name}/{}", inner?));
            }
            _ => !is_set(value),
        };
        (!is_plain).then(|| name.to_owned())
    }
    let Json::Object(members) = reply else {
        return (!reply.is_number() && reply != "OK").then(String::new);
    };
    let mut others = members.iter().filter(|(name, value)| !is_expected(name, value));
    let first = others.find_map(|(name, value)| inside(name, value, false));
    first.filter(|_| !error_heuristics::affirms(reply))
}

/// What stands before and after each place where a text has these whole words.
pub(super) fn around<'a>(text: &'a str, words: &'a str) -> impl Iterator<Item = (&'a str, &'a str)> {
    let is_word = |it: char| it.is_ascii_alphanumeric() || it == '_';
    let places = text.match_indices(words).filter(|_| !words.is_empty());
    let parts = places.map(|(at, _)| (&text[..at], &text[at + words.len()..]));
    parts.filter(move |(before, after)| {
        !(words.starts_with(is_word) && before.ends_with(is_word)
            || words.ends_with(is_word) && after.starts_with(is_word))
    })
}

/// Matches a response by its status, by a text in its body, or by a condition.
#[derive(Clone, Debug, PartialEq)]
pub(super) enum ResponseMatcher {
    Status(u16),
    Text(String),
    If(Condition),
}

pub(super) fn any_matches(list: &[ResponseMatcher], answer: &HttpResponse) -> bool {
    list.iter().any(|it| it.matches(answer))
}

/// Whether an answer matches a list for `info`. A part of a word is enough there, since a doubt convicts nobody.
pub(super) fn any_doubts(list: &[ResponseMatcher], answer: &HttpResponse) -> bool {
    let is_part = |it: &ResponseMatcher| matches!(it, ResponseMatcher::Text(text) if !text.is_empty() && answer.text().contains(text));
    list.iter().any(|it| is_part(it) || it.matches(answer))
}

/// Whether an answer matches a list for `done`. A line must begin with the text, or `OK` would match `NOT OK`.
pub(super) fn any_confirms(list: &[ResponseMatcher], answer: &HttpResponse) -> bool {
    list.iter().any(|it| match it {
        ResponseMatcher::Text(text) if answer.status == LINE => {
            around(answer.text().trim(), text).any(|(before, _)| before.is_empty())
        }
        _ => it.matches(answer),
    })
}

impl ResponseMatcher {
    /// # Errors
    /// If it begins like a condition, and is none.
    pub(super) fn parse(text: &str) -> Result<ResponseMatcher, String> {
        match text.strip_prefix(IF) {
            Some(condition) => Condition::parse(condition.trim()).map(ResponseMatcher::If),
            None => Ok(ResponseMatcher::Text(text.to_owned())),
        }
    }

    pub(super) fn matches(&self, answer: &HttpResponse) -> bool {
        if let (ResponseMatcher::Text(text), Some(to)) = (self, answer.location())
            && let Some(start) = text.strip_prefix(LOCATION_IS)
        {
            // The front page is the start of every path.
            return match (start.trim(), path_of(to)) {
                ("/", path) => without_query(path) == "/",
                (start, path) => path.starts_with(start),
            };
        }
        match self {
            ResponseMatcher::Status(named) => answer.status == *named,
            ResponseMatcher::Text(text) => around(&answer.text(), text).next().is_some(),
            ResponseMatcher::If(condition) => condition.matches(&extract_from_response::json(&answer.body)),
        }
    }
}
