//! A client of the workload `lin-kv`.

use std::io;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

use partita_history::Value;
use serde::Serialize;
use serde_json::Value as Json;
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::net::TcpStream;
use tokio::time::{Instant, timeout_at};

use super::diagnostics::{Diagnostic, DiagnosticKind, Diagnostics, quoted};
use super::errors;
use super::message::{Hello, Message};
use super::observer::line;
use crate::client_skeleton::{Driver, OpError};
use crate::{Completion, Node, Request, tcp};

const SILENT: &str = "answered `init`, but no node has answered a request in time. Nodes must reply to `read`, `write` and \
                      `cas`, and flush standard output after each message; slow ones need a longer --operation-timeout.";

pub(super) struct MaelstromClient {
    cluster: Vec<Node>,
    home: usize,
    /// The node that serves it: its home, unless that was down.
    at: usize,
    /// As nodes know it: `c12`.
    name: String,
    last_id: i64,
    connection: Option<BufReader<TcpStream>>,
    remarks: Arc<Diagnostics>,
}

#[derive(Serialize)]
struct Body<'a> {
    #[serde(rename = "type")]
    kind: &'a str,
    msg_id: i64,
    key: Value,
    #[serde(skip_serializing_if = "Option::is_none")]
    value: Option<&'a Value>,
    #[serde(skip_serializing_if = "Option::is_none")]
    from: Option<&'a Value>,
    #[serde(skip_serializing_if = "Option::is_none")]
    to: Option<&'a Value>,
}

impl Driver for MaelstromClient {
    async fn execute(&mut self, request: Request<'_>, deadline: Instant) -> Result<Completion, OpError> {
        let (value, from, to) = match (request.f, request.value.as_pair()) {
            // Nodes expect a number here, as nobody can know the value of a key without having seen it.
            ("cas", Some((Value::Null, _))) => {
                let why = "not sent: lin-kv has no cas of a key that does not exist";
                return Err(OpError::Definite(why.into()));
            }
            ("cas", Some((from, to))) => (None, Some(from), Some(to)),
            ("write", _) => (Some(request.value), None, None),
            _ => (None, None, None),
        };
        self.last_id += 1;
        let body = Body {
            kind: request.f,
            msg_id: self.last_id,
            key: number(request.key.unwrap_or(&Value::Null)),
            value,
            from,
            to,
        };
        self.connect(deadline).await.map_err(OpError::Unavailable)?;
        let answer = timeout_at(deadline, self.call(request, &body)).await;
        let mut completion = match answer {
            Ok(Ok(completion)) => completion,
            Ok(Err(error)) => Completion::unknown(request, error.to_string()),
            Err(_) => {
                self.remarks.add(Diagnostic {
                    kind: DiagnosticKind::Silent,
                    node: self.cluster[self.at].name.clone(),
                    text: SILENT.into(),
                });
                Completion::unknown(request, "timed out")
            }
        };
        completion.node = (self.at != self.home).then(|| self.cluster[self.at].name.clone());
        Ok(completion)
    }
}

impl MaelstromClient {
    pub(super) fn new(
        cluster: &[Node],
        home: usize,
        name: &str,
        remarks: Arc<Diagnostics>,
    ) -> MaelstromClient {
        let number = name.rsplit('-').next().unwrap_or(name);
        MaelstromClient {
            cluster: cluster.to_vec(),
            home,
            at: home,
            name: format!("c{number}"),
            last_id: 0,
            connection: None,
            remarks,
        }
    }

    /// Connects to its home, or to the next node that is up. Nothing has been sent if this fails.
    async fn connect(&mut self, deadline: Instant) -> Result<(), String> {
        if self.connection.is_some() {
            return Ok(());
        }
        let mut why = String::new();
        for _ in 0..self.cluster.len() {
            let node = &self.cluster[self.at];
            match timeout_at(deadline, reach(node, &self.name)).await {
                Ok(Ok(connection)) => {
                    self.connection = Some(connection);
                    return Ok(());
                }
                Ok(Err(error)) => why = format!("{}: {error}", node.name),
                Err(_) => return Err(format!("{}: timed out connecting", node.name)),
            }
            self.at = (self.at + 1) % self.cluster.len();
        }
        Err(why)
    }

    /// Sends the request, and interprets the reply.
    async fn call(&mut self, request: Request<'_>, body: &Body<'_>) -> io::Result<Completion> {
        let message = Message::new(&self.name, &self.cluster[self.at].name, body)?;
        // It is put back when the answer is there. After a timeout or an error, the next operation needs another.
        let mut connection = self.connection.take().ok_or(io::ErrorKind::NotConnected)?;
        connection.write_all(message.line().as_bytes()).await?;
        loop {
            let mut line = String::new();
            if connection.read_line(&mut line).await? == 0 {
                return Err(io::Error::new(io::ErrorKind::UnexpectedEof, "the node ended"));
            }
            let message: Message = serde_json::from_str(&line)?;
            let reply: Json = serde_json::from_str(message.body.get())?;
            let interpreted = match reply["in_reply_to"].as_i64() {
                Some(id) if id == body.msg_id => interpret(request, &reply),
                // A second reply to an earlier request.
                Some(id) if (1..body.msg_id).contains(&id) => continue,
                // Not a reply. Maelstrom's clients ignore these too.
                None if !is_reply(&reply) => continue,
                _ => Err(format!(
                    "`in_reply_to` must be the request's `msg_id`, {}",
                    body.msg_id
                )),
            };
            self.remarks.has_reply.store(true, Relaxed);
            self.connection = Some(connection);
            return Ok(interpreted.unwrap_or_else(|wrong| self.malformed(request, &message, &wrong)));
        }
    }

    fn malformed(&self, request: Request<'_>, reply: &Message, wrong: &str) -> Completion {
        let sender = self.cluster.iter().find(|node| node.name == reply.src);
        let body = quoted(reply.body.get());
        self.remarks.add(Diagnostic {
            kind: DiagnosticKind::MalformedReply,
            node: sender.unwrap_or(&self.cluster[self.at]).name.clone(),
            text: format!("gave a malformed reply to a {}: {body}; {wrong}.", request.f),
        });
        Completion::unknown(request, format!("malformed reply: {wrong}"))
    }
}

/// A connection to a node that is ready for clients.
async fn reach(node: &Node, name: &str) -> io::Result<BufReader<TcpStream>> {
    let mut connection = BufReader::new(tcp::connect(node.client, None).await?);
    connection
        .write_all(&line(&Hello::Client(name.to_owned())))
        .await?;
    match connection.read_line(&mut String::new()).await? {
        0 => Err(io::Error::other("the node has not answered `init` yet")),
        _ => Ok(connection),
    }
}

/// Keys are numbers for nodes: `r12` is 12.
fn number(key: &Value) -> Value {
    match key {
        Value::Str(name) => name
            .trim_start_matches(|c: char| !c.is_ascii_digit())
            .parse()
            .map_or_else(|_| key.clone(), Value::Int),
        _ => key.clone(),
    }
}

fn is_reply(body: &Json) -> bool {
    let kind = body["type"].as_str();
    kind.is_none_or(|kind| kind == "error" || kind.ends_with("_ok"))
}

/// What a reply says, or what is wrong with it.
fn interpret(request: Request<'_>, reply: &Json) -> Result<Completion, String> {
    let kind = reply["type"].as_str().unwrap_or_default();
    if kind.strip_suffix("_ok") == Some(request.f) {
        return Ok(match request.f {
            "read" => read(reply.get("value").ok_or("`read_ok` needs the member `value`")?),
            _ => Completion::ok(request.value.clone()),
        });
    }
    if kind != "error" {
        return Err(format!("its `type` must be `{}_ok` or `error`", request.f));
    }
    let code = integer(&reply["code"]).ok_or("an `error` needs an integer as its `code`")?;
    let known = errors::find(code);
    let name = known.map_or("an error of the node's own", |error| error.why);
    let why = format!("{name} ({code}): {}", reply["text"].as_str().unwrap_or_default());
    Ok(match (request.f, known) {
        ("read", Some(error)) if error.code == errors::NO_SUCH_KEY => Completion::ok(Value::Null),
        (_, Some(error)) if error.is_definite => Completion::refused(request, why),
        _ => Completion::unknown(request, why),
    })
}

/// Clients write nothing but integers.
fn read(value: &Json) -> Completion {
    match integer(value) {
        Some(number) => Completion::ok(Value::Int(number)),
        None if value.is_null() => Completion::ok(Value::Null),
        None => Completion::unreadable(value.to_string()),
    }
}

/// Some languages have only one type of number, and write 3 as `3.0`.
fn integer(value: &Json) -> Option<i64> {
    value
        .as_i64()
        .or_else(|| value.as_f64()?.to_string().parse().ok())
}

#[cfg(test)]
mod tests {
    use partita_history::Outcome;
    use serde_json::json;

    use super::*;

    #[test]
    fn only_definite_errors_say_that_nothing_happened() {
        let outcome = |f: &str, answer: serde_json::Value| {
            let value = Value::pair(Value::Int(1), Value::Int(2));
            let request = Request {
                f,
                key: None,
                value: &value,
            };
            interpret(request, &answer).unwrap()
        };
        let error = |code: i64| json!({"type": "error", "code": code, "text": "no"});
        assert_eq!(
            outcome("read", json!({"type": "read_ok", "value": 7})).value,
            Value::Int(7)
        );
        let missing = outcome("read", error(errors::NO_SUCH_KEY));
        assert_eq!((missing.outcome, missing.value), (Outcome::Ok, Value::Null));
        for error_ in errors::ALL
            .iter()
            .filter(|error| error.code != errors::NO_SUCH_KEY)
        {
            let expected = if error_.is_definite {
                Outcome::Fail
            } else {
                Outcome::Info
            };
            assert_eq!(
                outcome("cas", error(error_.code)).outcome,
                expected,
                "{}",
                error_.why
            );
        }
        assert_eq!(outcome("write", error(1_000)).outcome, Outcome::Info);
        assert_eq!(outcome("write", json!({"type": "write_ok"})).outcome, Outcome::Ok);
    }

    #[test]
    fn a_reply_is_understood_or_unreadable_or_malformed() {
        let interpreted = |f: &str, reply: Json| {
            let request = Request {
                f,
                key: None,
                value: &Value::Null,
            };
            interpret(request, &reply).map(|completion| completion.value)
        };
        let read = |value: Json| interpreted("read", json!({"type": "read_ok", "value": value}));
        assert_eq!(read(json!(3.0)), Ok(Value::Int(3)));
        assert_eq!(read(json!(null)), Ok(Value::Null));
        assert_eq!(read(json!(3.5)), Ok(Value::unreadable(b"3.5")));
        assert_eq!(read(json!("3")), Ok(Value::unreadable(b"\"3\"")));
        for (f, reply, named) in [
            ("read", json!({"type": "read_ok", "val": 3}), "`value`"),
            ("write", json!({"type": "read_ok", "value": 3}), "`write_ok`"),
            ("cas", json!([]), "`cas_ok`"),
            ("cas", json!({"type": "error"}), "`code`"),
            ("read", json!({"type": "error", "code": "20"}), "`code`"),
        ] {
            let wrong = interpreted(f, reply).unwrap_err();
            assert!(wrong.contains(named), "{wrong}");
        }
    }

    #[test]
    fn keys_are_numbers() {
        assert_eq!(number(&"r12".into()), Value::Int(12));
        assert_eq!(number(&"accounts".into()), "accounts".into());
    }
}
