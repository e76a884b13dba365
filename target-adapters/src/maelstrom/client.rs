//! What the clients of all workloads share: sending a request to a node, and waiting for its reply. A [`Translation`] says
//! which requests an operation is.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use partita_history::{Outcome, Value};
use tokio::time::{Instant, timeout_at};

use super::client_names::NameReuse;
use super::diagnostics::{Diagnostic, DiagnosticKind, Diagnostics, quoted};
use super::errors;
use super::message::Message;
use super::router_thread::{Connection, MaelstromRelay};
use crate::client_skeleton::{Driver, OpError};
use crate::{Client, Completion, Node, Request, lock, micro_ops};

/// Turns the operations of one workload into requests, and their replies into results. It may keep state, and make several
/// calls for an operation.
pub(super) trait Translation: Send + 'static {
    /// An error becomes `fail` if it is definite or the operation only reads, and otherwise `info`.
    fn perform(
        &mut self,
        rpc: &mut Rpc,
        request: Request<'_>,
    ) -> impl Future<Output = Result<Completion, CallError>> + Send;
}

/// Why a call has no result.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum CallError {
    /// The node could not be reached.
    NotSent(String),
    /// The call timed out, or the node ended.
    NoReply(String),
    /// The node answered with an error: its code, and a description.
    Refused(i64, String),
    /// The reply breaks the protocol. [`Rpc::malformed`] makes one.
    Malformed(String),
}

impl CallError {
    /// Whether the request certainly had no effect.
    pub(super) fn is_definite(&self) -> bool {
        match self {
            CallError::NotSent(_) => true,
            CallError::Refused(code, _) => errors::find(*code).is_some_and(|error| error.is_definite),
            CallError::NoReply(_) | CallError::Malformed(_) => false,
        }
    }

    /// What the history says about it.
    pub(super) fn into_text(self) -> String {
        match self {
            CallError::NotSent(why) | CallError::NoReply(why) | CallError::Refused(_, why) => why,
            CallError::Malformed(wrong) => format!("malformed reply: {wrong}"),
        }
    }

    fn for_operation(self, request: Request<'_>) -> OpError {
        match self {
            CallError::NotSent(why) => OpError::Unavailable(why),
            CallError::Malformed(_) => OpError::Indefinite(self.into_text()),
            _ if self.is_definite() || micro_ops::is_read_only(request) => {
                OpError::Definite(self.into_text())
            }
            _ => OpError::Indefinite(self.into_text()),
        }
    }
}

/// A client as nodes know it. It has one request open at a time.
pub(super) struct Rpc {
    cluster: Vec<Node>,
    home: usize,
    /// The node that serves it.
    at: usize,
    name_reuse: NameReuse,
    had_unknown_outcome: bool,
    /// Whether it tries the next node while its own is down.
    fails_over: bool,
    /// The client's name, such as `c12`.
    name: String,
    last_id: i64,
    connection: Option<Connection>,
    relay: Arc<MaelstromRelay>,
    /// The deadline of the current operation.
    deadline: Instant,
    /// The type of the last request, and its reply.
    last: Option<(&'static str, Message)>,
    pub(super) remarks: Arc<Diagnostics>,
}

impl Rpc {
    pub(super) fn new(
        cluster: &[Node],
        home: usize,
        name: &str,
        fails_over: bool,
        name_reuse: NameReuse,
        relay: Arc<MaelstromRelay>,
        remarks: Arc<Diagnostics>,
    ) -> Rpc {
        let process = name.rsplit('-').next().and_then(|number| number.parse().ok());
        let (name, last_id) = lock(&relay.client_names).take(home, process);
        Rpc {
            cluster: cluster.to_vec(),
            home,
            at: home,
            fails_over,
            name_reuse,
            had_unknown_outcome: false,
            name,
            last_id,
            connection: None,
            relay,
            deadline: Instant::now(),
            last: None,
            remarks,
        }
    }

    /// A client that performs operations by this translation.
    pub(super) fn into_client(self, translation: impl Translation, timeout: Duration) -> Box<dyn Client> {
        Translated(self, translation).into_client(timeout)
    }

    /// Sends a request of the type `kind` with these members. Returns the member of the reply that `result` names, or null
    /// if it names none.
    pub(super) async fn call(
        &mut self,
        kind: &'static str,
        members: Vec<(&'static str, Value)>,
        result: Option<&'static str>,
    ) -> Result<Value, CallError> {
        self.connect().map_err(CallError::NotSent)?;
        self.last_id += 1;
        let header = [("type", kind.into()), ("msg_id", self.last_id.into())];
        let members = header.into_iter().chain(members);
        let body = Value::map(members.map(|(name, value)| (name.into(), value)));
        let (message, reply) = match timeout_at(self.deadline, self.exchange(&body)).await {
            Ok(Ok(reply)) => reply,
            Ok(Err(error)) => {
                self.connection = None;
                return Err(CallError::NoReply(error.to_string()));
            }
            Err(_) => {
                let text = format!(
                    "answered `init`, but no node has answered a request in time. Nodes must reply to `{kind}`, and flush \
                     standard output after each message; slow ones need a longer --operation-timeout of `partita run`."
                );
                self.report(DiagnosticKind::Silent, text);
                return Err(CallError::NoReply("timed out".into()));
            }
        };
        self.last = Some((kind, message));
        let interpreted = interpret(kind, self.last_id, result, &reply);
        self.remarks.replied(kind, interpreted.is_ok());
        match &interpreted {
            Err(CallError::Malformed(wrong)) => return Err(self.malformed(wrong)),
            Err(CallError::Refused(errors::NOT_SUPPORTED, why)) => {
                self.remarks.not_supported(&self.cluster[self.at].name, kind, why);
            }
            Err(CallError::Refused(errors::CRASH, why)) => {
                let text = format!("answered `{kind}` with {}.", quoted(why));
                self.report(DiagnosticKind::CrashReply, text);
            }
            Ok(_) => {
                if let Some(extra) = extra_member(&reply, result) {
                    let extra = quoted(&extra.to_string());
                    let text = format!(
                        "has the extra member {extra} in `{kind}_ok`. Maelstrom refuses such replies."
                    );
                    self.report(DiagnosticKind::ExtraMember, text);
                }
            }
            Err(_) => {}
        }
        interpreted
    }

    /// Tells the user what is wrong with the last reply. The run will not pass.
    pub(super) fn malformed(&self, wrong: &str) -> CallError {
        if let Some((kind, reply)) = &self.last {
            let sender = self.cluster.iter().find(|node| node.name == reply.src);
            let body = quoted(reply.body.get());
            self.remarks.add(Diagnostic {
                kind: DiagnosticKind::MalformedReply,
                node: sender.unwrap_or(&self.cluster[self.at]).name.clone(),
                text: format!("gave a malformed reply to a {kind}: {body}; {wrong}."),
            });
        }
        CallError::Malformed(wrong.into())
    }

    /// The name of the node that serves it.
    pub(super) fn node(&self) -> &str {
        &self.cluster[self.at].name
    }

    /// Tells the user something about its node.
    pub(super) fn report(&self, kind: DiagnosticKind, text: String) {
        let node = self.node().to_owned();
        self.remarks.add(Diagnostic { kind, node, text });
    }

    /// Nothing has been sent if this fails.
    fn connect(&mut self) -> Result<(), String> {
        self.connection.take_if(|connection| connection.is_closed());
        let mut tries = if self.fails_over { self.cluster.len() } else { 1 };
        while self.connection.is_none() {
            match self.relay.connect(self.at, &self.name) {
                Ok(connection) => self.connection = Some(connection),
                Err(error) if tries == 1 => return Err(format!("{}: {error}", self.cluster[self.at].name)),
                Err(_) => (self.at, tries) = ((self.at + 1) % self.cluster.len(), tries - 1),
            }
        }
        Ok(())
    }

    /// Sends a request, and returns its reply with the parsed body.
    async fn exchange(&mut self, body: &Value) -> io::Result<(Message, Value)> {
        let message = Message::new(&self.name, &self.cluster[self.at].name, body)?;
        let connection = self.connection.as_mut().ok_or(io::ErrorKind::NotConnected)?;
        connection.send(message);
        loop {
            let message = connection.receive().await?;
            let reply = Value::from_json(message.body.get())?;
            match reply.get("in_reply_to") {
                // A late or second reply to an earlier request.
                Some(Value::Int(id)) if (1..self.last_id).contains(id) => {}
                // Not a reply. Maelstrom's clients ignore these too.
                None if !is_reply(&reply) => {}
                _ => return Ok((message, reply)),
            }
        }
    }
}

impl Drop for Rpc {
    fn drop(&mut self) {
        if self.name_reuse.applies(self.had_unknown_outcome) {
            let name = std::mem::take(&mut self.name);
            lock(&self.relay.client_names).give_back(self.home, name, self.last_id);
        }
    }
}

struct Translated<T>(Rpc, T);

impl<T: Translation> Driver for Translated<T> {
    async fn execute(&mut self, request: Request<'_>, deadline: Instant) -> Result<Completion, OpError> {
        let Translated(rpc, translation) = self;
        rpc.deadline = deadline;
        let performed = translation.perform(rpc, request).await;
        let mut completion = match performed.map_err(|error| error.for_operation(request)) {
            Ok(completion) => completion,
            Err(error @ OpError::Unavailable(_)) => return Err(error),
            Err(error) => error.complete(request),
        };
        rpc.had_unknown_outcome |= completion.outcome == Outcome::Info;
        completion.node = (rpc.at != rpc.home).then(|| rpc.cluster[rpc.at].name.clone());
        Ok(completion)
    }
}

/// The members of a JSON object; none for any other value.
pub(super) fn members(object: &Value) -> &[(Value, Value)] {
    match object {
        Value::Map(map) => map.entries(),
        _ => &[],
    }
}

fn text(value: Option<&Value>) -> Option<&str> {
    match value {
        Some(Value::Str(text)) => Some(text),
        _ => None,
    }
}

fn is_reply(body: &Value) -> bool {
    text(body.get("type")).is_none_or(|kind| kind == "error" || kind.ends_with("_ok"))
}

fn extra_member<'a>(reply: &'a Value, result: Option<&str>) -> Option<&'a Value> {
    let is_known = |name| matches!(name, Some("type" | "msg_id" | "in_reply_to")) || name == result;
    let mut names = members(reply).iter().map(|(name, _)| name);
    names.find(|name| !is_known(text(Some(name))))
}

/// The result in the reply to the request `id`.
fn interpret(kind: &str, id: i64, result: Option<&str>, reply: &Value) -> Result<Value, CallError> {
    let malformed = |wrong| Err(CallError::Malformed(wrong));
    if reply.get("in_reply_to") != Some(&Value::Int(id)) {
        return malformed(format!("`in_reply_to` must be the request's `msg_id`, {id}"));
    }
    let replied = text(reply.get("type")).unwrap_or_default();
    if replied.strip_suffix("_ok") == Some(kind) {
        return match result.map(|name| (name, reply.get(name))) {
            None => Ok(Value::Null),
            Some((_, Some(value))) => Ok(value.clone()),
            Some((name, None)) => malformed(format!("`{kind}_ok` needs the member `{name}`")),
        };
    }
    if replied != "error" {
        return malformed(format!("its `type` must be `{kind}_ok` or `error`"));
    }
    let code = match reply.get("code") {
        Some(&Value::Int(code)) => code,
        // Maelstrom's library for Go leaves out the code 0, a timeout.
        None => errors::TIMEOUT,
        Some(_) => return malformed("an `error` needs an integer as its `code`".into()),
    };
    let name = errors::find(code).map_or("an error of the node's own", |error| error.why);
    let said = text(reply.get("text")).unwrap_or_default();
    Err(CallError::Refused(code, format!("{name} ({code}): {said}")))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn interpreted(kind: &str, result: Option<&str>, members: &str) -> Result<Value, CallError> {
        let reply = Value::from_json(&format!(r#"{{"in_reply_to": 7, {members}}}"#)).unwrap();
        interpret(kind, 7, result, &reply)
    }

    #[test]
    fn only_definite_errors_and_reads_fail() {
        let fails = |f, code: i64| {
            let error = interpreted(f, None, &format!(r#""type": "error", "code": {code}"#)).unwrap_err();
            let (key, value) = (None, &Value::Null);
            matches!(
                error.for_operation(Request { f, key, value }),
                OpError::Definite(_)
            )
        };
        for code in [1, 10, 11, 12, 14, 20, 21, 22, 30] {
            assert!(fails("write", code), "{code}");
        }
        for code in [0, 13, 2, 1_000] {
            assert!(!fails("write", code) && fails("read", code), "{code}");
        }
        let without_code = interpreted("cas", None, r#""type": "error""#).unwrap_err();
        assert!(matches!(without_code, CallError::Refused(errors::TIMEOUT, _)));
    }

    #[test]
    fn a_reply_has_its_result_to_the_last_digit_or_is_malformed() {
        let read = |value: &str| {
            interpreted(
                "read",
                Some("value"),
                &format!(r#""type": "read_ok", "value": {value}"#),
            )
        };
        assert_eq!(read("3.0"), Ok(Value::Int(3)));
        assert_eq!(read("null"), Ok(Value::Null));
        assert_ne!(
            read("123456789012345678901234567"),
            read("123456789012345678901234568")
        );
        for (kind, members, named) in [
            ("read", r#""type": "read_ok", "val": 3"#, "`value`"),
            ("write", r#""type": "read_ok", "value": 3"#, "`write_ok`"),
            ("read", r#""type": "error", "code": "20""#, "`code`"),
            ("read", r#""type": "read_ok", "in_reply_to": 8"#, "`msg_id`, 7"),
        ] {
            let wrong = interpreted(kind, Some("value"), members);
            assert!(
                matches!(&wrong, Err(CallError::Malformed(wrong)) if wrong.contains(named)),
                "{wrong:?}"
            );
        }
    }
}
