//! The HTTP client of a definition: fills in request templates, and tries other nodes where that is safe.

use std::borrow::Cow;
use std::fmt::Write as _;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::time::Duration;

use base64::Engine;
use base64::engine::general_purpose::STANDARD as BASE64;
use partita_history::{Value, object};
use reqwest::header::{CONTENT_LENGTH, HeaderMap};
use reqwest::{Method, RequestBuilder};
use tokio::time::{Instant, sleep};

use super::extract_from_response::{Condition, Pointer};
use super::request_log::RequestLog;
use super::template::{Encoding, Template};
use crate::client_skeleton::{Driver, OpError, to_json};
use crate::http;
use crate::{Completion, Node, Reads, Request};

/// The placeholders of a call.
pub(super) const PLACEHOLDERS: &[&str] = &["key", "value", "from", "to", "client", "local"];

/// The call for a compare-and-set whose expected value is null.
pub(super) const CREATE: &str = "create";

/// An HTTP request. Its path begins with `/`, so that it can't leave the node.
#[derive(Clone, Debug)]
pub(super) struct HttpRequest {
    pub(super) method: Method,
    pub(super) path: Template,
    pub(super) body: Option<Template>,
}

/// How one function is called, and what its answers mean.
#[derive(Clone, Debug)]
pub(super) struct Call {
    pub(super) ask: HttpRequest,
    /// Where the result is; by default it is the whole response.
    pub(super) value: Option<Pointer>,
    /// Responses that mean "no value".
    pub(super) null: Vec<ResponseMatcher>,
    /// What must hold for the operation to have happened.
    pub(super) ok: Option<Condition>,
    /// Whether a missing `ok` member means false, as in protobuf's JSON.
    pub(super) missing_is_false: bool,
    /// Responses that mean success, although they look like errors.
    pub(super) done: Vec<ResponseMatcher>,
    /// Responses that mean an unknown outcome, whatever else matches.
    pub(super) info: Vec<ResponseMatcher>,
    /// Responses that mean a definite failure.
    pub(super) fail: Vec<ResponseMatcher>,
    /// Responses by which a node refuses any call, so that another node can be tried.
    pub(super) elsewhere: Vec<ResponseMatcher>,
    /// Where a refused compare-and-set has the value that it observed.
    pub(super) observed: Option<Pointer>,
    /// Whether the pointer has ever found a value.
    pub(super) has_found: Arc<AtomicBool>,
    /// Has a change of any object of this type been acknowledged?
    pub(super) is_written: Arc<AtomicBool>,
}

/// Matches a response by its status, or by a text in its body.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum ResponseMatcher {
    Status(u16),
    Text(String),
}

impl ResponseMatcher {
    /// Whether the response matches.
    pub(super) fn is_in(&self, status: u16, body: &[u8]) -> bool {
        match self {
            ResponseMatcher::Status(named) => status == *named,
            ResponseMatcher::Text(text) => !text.is_empty() && contains(body, text.as_bytes()),
        }
    }
}

/// The calls of one type of object.
pub(super) type Calls = std::collections::BTreeMap<&'static str, Call>;

/// How long to wait before all nodes are asked once more.
const PAUSE: Duration = Duration::from_millis(50);
/// With less time left, another attempt would only end in a timeout.
const MIN_ATTEMPT_TIME: Duration = Duration::from_millis(150);

pub(super) struct HttpClient {
    pub(super) http: reqwest::Client,
    pub(super) headers: &'static HeaderMap,
    pub(super) cluster: Vec<Node>,
    /// The node that it was given.
    pub(super) home: usize,
    /// The nodes that served it last: for changes, and for reads.
    pub(super) at: [usize; 2],

    pub(super) object: &'static str,
    pub(super) calls: &'static Calls,
    pub(super) name: String,
    pub(super) reads: Reads,
    pub(super) exchanges: Arc<RequestLog>,
}

impl HttpRequest {
    /// The path and the body, with placeholders filled in by `value`.
    fn filled<'a>(
        &self,
        value: impl Fn(&str, Encoding, Location) -> Cow<'a, str>,
    ) -> (String, Option<String>) {
        let path = self.path.fill(|name, form| value(name, form, Location::Path));
        let body = self.body.as_ref();
        (
            path,
            body.map(|body| body.fill(|name, form| value(name, form, Location::Body))),
        )
    }
}

/// A request to a node with this path and this body.
pub(super) fn request(
    (http, headers): (&reqwest::Client, &HeaderMap),
    method: &Method,
    at: SocketAddr,
    path: &str,
    body: Option<String>,
) -> RequestBuilder {
    let request = http
        .request(method.clone(), format!("http://{at}{path}"))
        .headers(headers.clone());
    let expects_a_body = matches!(*method, Method::POST | Method::PUT | Method::PATCH);
    match body.filter(|body| !body.is_empty()) {
        Some(body) => request.body(body),
        // Many servers refuse such a request otherwise (RFC 9110, section 8.6).
        None if expects_a_body && !headers.contains_key(CONTENT_LENGTH) => request.header(CONTENT_LENGTH, 0),
        None => request,
    }
}

/// Where a value is filled in.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Location {
    /// As percent-encoded text.
    Path,
    /// As JSON.
    Body,
}

pub(super) fn base64(text: &str) -> String {
    BASE64.encode(text)
}

/// Formats a value for a path or a body.
pub(super) fn written(value: &Value, form: Encoding, location: Location) -> Cow<'static, str> {
    let plain = || match value {
        Value::Str(text) => text.clone(),
        other => to_json(other),
    };
    let text = match (form, location) {
        (Encoding::Base64, _) => base64(&plain()),
        (Encoding::Plain, Location::Body) => return to_json(value).into(),
        (Encoding::Plain, Location::Path) => plain(),
    };
    if location == Location::Body {
        return text.into();
    }
    let mut path = String::with_capacity(text.len());
    for byte in text.bytes() {
        match byte {
            b'a'..=b'z' | b'A'..=b'Z' | b'0'..=b'9' | b'-' | b'_' | b'.' | b'~' => path.push(byte.into()),
            _ => drop(write!(path, "%{byte:02X}")),
        }
    }
    path.into()
}

/// Does the function change nothing?
pub(super) fn only_reads(f: &str) -> bool {
    object::signature(f).is_read_only
}

/// A response, as one line.
pub(super) fn describe(status: u16, body: &[u8]) -> String {
    format!("HTTP {status} {}", super::extract_from_response::shown(body))
        .trim_end()
        .to_owned()
}

pub(super) fn contains(body: &[u8], text: &[u8]) -> bool {
    body.windows(text.len()).any(|window| window == text)
}

/// The result of asking one node.
#[derive(Debug)]
pub(super) enum Attempt {
    Done(Completion),
    /// The node was not reached.
    Unreachable(Completion),
    /// It certainly did nothing, so another node can be tried. The completion applies if none succeeds.
    Redirect(Completion),
}

impl Driver for HttpClient {
    async fn execute(&mut self, request: Request<'_>, deadline: Instant) -> Result<Completion, OpError> {
        // Not every system can express null as a value, so many have a separate call for this.
        let f = match request.value.as_pair() {
            Some((Value::Null, _)) if request.f == "cas" => CREATE,
            _ => request.f,
        };
        let Some(call) = self.calls.get(f) else {
            return Err(OpError::Definite(format!("the definition has no `{f}`")));
        };

        let stays = only_reads(f) && self.reads == Reads::Local;
        let nodes = self.cluster.len();
        let mut at = self.at[usize::from(only_reads(f))];
        let mut asked = 0;
        // After an operation that could not reach some node, the client returns to its home node, as others of its site do.
        let mut returns = false;
        loop {
            let tried = self.try_at(at, call, request, deadline).await;
            let (completion, serves, is_over) = match tried {
                Attempt::Done(completion) => (completion, true, true),
                Attempt::Unreachable(completion) => {
                    returns = true;
                    (completion, false, stays)
                }
                Attempt::Redirect(completion) => (completion, false, stays),
            };
            if is_over || Instant::now() + MIN_ATTEMPT_TIME >= deadline {
                let node = (at != self.home).then(|| self.cluster[at].name.clone());
                self.at[usize::from(only_reads(f))] = if serves && !returns { at } else { self.home };
                return Ok(Completion { node, ..completion });
            }
            asked += 1;
            if asked % nodes == 0 {
                sleep(PAUSE).await;
            }
            at = (at + 1) % nodes;
        }
    }
}

impl HttpClient {
    async fn try_at(&self, at: usize, call: &Call, request: Request<'_>, deadline: Instant) -> Attempt {
        let (from, to) = request.value.as_pair().unzip();
        let value = |name: &str, form, location| {
            let value = match name {
                "key" => request.key,
                "from" => from,
                "to" => to,
                "client" => return written(&self.name.as_str().into(), form, location),
                "local" => return (self.reads == Reads::Local).to_string().into(),
                _ => Some(request.value),
            };
            written(value.unwrap_or(&Value::Null), form, location)
        };
        let (path, body) = call.ask.filled(value);
        let (http, to) = ((&self.http, self.headers), self.cluster[at].client);
        let left = deadline.saturating_duration_since(Instant::now());
        let ask = self::request(http, &call.ask.method, to, &path, body);
        let answer = http::send(ask.timeout(left)).await;
        self.exchanges.note(|| {
            let (path, body) = call.ask.filled(value);
            let sent = format!("{} {path} {}", call.ask.method, body.unwrap_or_default());
            let sent: Vec<_> = sent.split_whitespace().collect();
            let answer = match &answer {
                Ok(answer) => describe(answer.status, &answer.body),
                Err(error) => error.clone().into(),
            };
            (sent.join(" "), format!("{answer} ({})", self.cluster[at].name))
        });
        match answer {
            Ok(answer) => call.interpret(self.object, request, &answer),
            Err(OpError::Definite(why)) => Attempt::Unreachable(Completion::refused(request, why)),
            Err(error) => Attempt::Done(error.complete(request)),
        }
    }
}

#[cfg(test)]
mod tests {
    use tokio::io::AsyncReadExt as _;

    use super::*;

    #[tokio::test]
    async fn a_post_without_a_body_says_that_it_has_none() {
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let http = http::client(Duration::from_secs(30), None).unwrap();
        for (method, body, lengths) in [
            (Method::POST, None, 1),
            (Method::PUT, Some(String::new()), 1),
            (Method::GET, None, 0),
        ] {
            let at = listener.local_addr().unwrap();
            let sent = http::answer(request((&http, &HeaderMap::new()), &method, at, "/", body));
            let head = async {
                let (mut stream, _) = listener.accept().await.unwrap();
                let mut head = String::new();
                while !head.ends_with("\r\n\r\n") {
                    head.push(stream.read_u8().await.unwrap().into());
                }
                head.to_lowercase()
            };
            let (_, head) = tokio::join!(sent, head);
            assert_eq!(head.matches("content-length: 0\r\n").count(), lengths, "{head}");
        }
    }

    #[test]
    fn values_stand_in_paths_as_text_and_in_bodies_as_json() {
        let key = Value::from("a b/ä");
        assert_eq!(written(&key, Encoding::Plain, Location::Path), "a%20b%2F%C3%A4");
        assert_eq!(written(&key, Encoding::Plain, Location::Body), "\"a b/ä\"");
        assert_eq!(written(&7.into(), Encoding::Base64, Location::Body), "Nw==");
        assert_eq!(written(&7.into(), Encoding::Base64, Location::Path), "Nw%3D%3D");
    }
}
