//! The NATS client. A register is a subject of the stream, and holds its last message; a list or a log holds all.

use std::net::SocketAddr;
use std::time::Duration;

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD as WORD;
use partita_history::Value;
use partita_history::object::LIST;
use serde_json::json;
use tokio::time::{Instant, sleep_until};

use super::STREAM;
use super::connection::{Connection, Reply};
use super::direct_get;
use super::errors::{Ack, Message, parse_ack, parse_message};
use super::log_consumer::{self, LogConsumer};
use crate::client_skeleton::{Driver, OpError, from_json, reconnect, to_json, until};
use crate::{Completion, Request, micro_ops};

/// The header that makes a publication conditional. 0 stands for: there is no message of this subject.
const EXPECTED: &str = "Nats-Expected-Last-Subject-Sequence";

/// The header by which a stream stores a message only once. Without it, two leaders in turn might both store one publication.
const MESSAGE_ID: &str = "Nats-Msg-Id";

/// How many messages of a key a poll asks for.
const POLL_BATCH: usize = 32;

/// How long to wait for a message in flight to reach the stream, and how many times.
const ARRIVAL_WAIT: Duration = Duration::from_millis(50);
const ARRIVAL_POLLS: u32 = 3;

pub(super) struct NatsClient {
    at: SocketAddr,
    name: String,
    connection: Option<Connection>,
    has_lists: bool,
    /// Whether the stream drops the older messages of a subject.
    forgets: bool,
    appended: u64,
    consumer: LogConsumer,
}

impl Driver for NatsClient {
    async fn execute(&mut self, request: Request<'_>, deadline: Instant) -> Result<Completion, OpError> {
        let subject = subject(request.key.unwrap_or(&Value::Null));
        // For a compare-and-set: the sequence number of the message that it compared.
        let (text, sequence) = match (request.f, request.value.as_pair()) {
            ("read", _) if self.has_lists => return self.all(&subject, deadline).await,
            ("append", _) => {
                self.append(&subject, request.value, deadline).await?;
                return Ok(Completion::ok(request.value.clone()));
            }
            ("send", _) => return self.send(request.value, deadline).await,
            ("poll", _) => return self.poll(deadline).await,
            ("assign", _) => {
                self.consumer.assign(request.value);
                return Ok(Completion::ok(request.value.clone()));
            }
            ("read", _) => {
                let (held, _) = self.last(&subject, deadline).await?;
                return Ok(held.map_or_else(Completion::unreadable, Completion::ok));
            }
            ("write", _) => (to_json(request.value), None),
            ("cas", Some((from, to))) => match self.last(&subject, deadline).await? {
                (Ok(seen), sequence) if seen == *from => (to_json(to), Some(sequence)),
                (Ok(seen), _) => return Ok(Completion::not_applied(request, seen)),
                (Err(bytes), _) => return Ok(Completion::unreadable(bytes)),
            },
            (other, _) => return Err(OpError::Unavailable(format!("NATS has no `{other}` here"))),
        };
        let expected = sequence.map(|sequence| (EXPECTED, sequence.to_string()));
        let answer = self.ask(&subject, expected, &text, deadline).await?;
        match (parse_ack(answer)?, sequence) {
            (Ack::Stored(_), _) => Ok(Completion::ok(request.value.clone())),
            (Ack::Refused(why), Some(sequence)) => Err(self
                .resolve_refusal(&subject, sequence, &text, why, deadline)
                .await),
            (Ack::Refused(why), None) => Err(OpError::Indefinite(why)),
        }
    }
}

impl NatsClient {
    pub(super) fn new(at: SocketAddr, name: &str, object: &str) -> NatsClient {
        NatsClient {
            at,
            name: name.to_owned(),
            connection: None,
            has_lists: object == LIST.name,
            forgets: false,
            appended: 0,
            consumer: LogConsumer::default(),
        }
    }

    pub(super) fn forgetting(self, forgets: bool) -> NatsClient {
        NatsClient { forgets, ..self }
    }

    /// Publishes a message that is to be stored at most once. Returns its sequence number.
    async fn append(&mut self, subject: &str, value: &Value, deadline: Instant) -> Result<u64, OpError> {
        self.appended += 1;
        let id = (MESSAGE_ID, format!("{}.{}", self.name, self.appended));
        match parse_ack(self.ask(subject, Some(id), &to_json(value), deadline).await?)? {
            Ack::Stored(sequence) => Ok(sequence),
            Ack::Refused(why) => Err(OpError::Indefinite(why)),
        }
    }

    async fn send(&mut self, steps: &Value, deadline: Instant) -> Result<Completion, OpError> {
        let [[_, key, message]] = Vec::from_iter(micro_ops::of(steps))[..] else {
            return Err(OpError::Definite("a send has one key and one message".into()));
        };
        let sequence = self.append(&subject(key), message, deadline).await?;
        Ok(Completion::ok(log_consumer::sent(key, sequence, message)))
    }

    async fn poll(&mut self, deadline: Instant) -> Result<Completion, OpError> {
        let mut polled = Vec::new();
        for (key, last) in self.consumer.positions() {
            let messages = self
                .after(&subject(&key), last, Some(POLL_BATCH), deadline)
                .await?;
            polled.push((key, messages));
        }
        Ok(self.consumer.polled(polled))
    }

    /// Reads all messages of a subject, as a list.
    async fn all(&mut self, subject: &str, deadline: Instant) -> Result<Completion, OpError> {
        let messages = self.after(subject, 0, None, deadline).await?;
        let items: Result<_, _> = messages.iter().map(|message| from_json(&message.text)).collect();
        Ok(items.map_or_else(Completion::unreadable, |items| Completion::ok(Value::List(items))))
    }

    async fn after(
        &mut self,
        subject: &str,
        last: u64,
        batch: Option<usize>,
        deadline: Instant,
    ) -> Result<Vec<Message>, OpError> {
        let mut connection = self.take_connection(deadline).await?;
        let messages = until(deadline, direct_get::after(&mut connection, subject, last, batch)).await;
        let messages = messages.map_err(OpError::Unavailable)?;
        self.connection = Some(connection);
        Ok(messages)
    }

    /// The value of a subject's last message, or its bytes if no client could have written them, and its sequence number;
    /// null and 0 if there is none.
    async fn last(
        &mut self,
        subject: &str,
        deadline: Instant,
    ) -> Result<(Result<Value, Vec<u8>>, u64), OpError> {
        let question = json!({ "last_by_subj": subject });
        let last = self
            .get_message(&question, deadline)
            .await
            .map_err(OpError::Unavailable)?;
        Ok(last.map_or((Ok(Value::Null), 0), |last| (from_json(&last.text), last.seq)))
    }

    /// Asks for a message, which changes nothing.
    async fn get_message(
        &mut self,
        question: &serde_json::Value,
        deadline: Instant,
    ) -> Result<Option<Message>, String> {
        let api = format!("$JS.API.STREAM.MSG.GET.{STREAM}");
        parse_message(self.ask(&api, None, &question.to_string(), deadline).await?)
    }

    /// Finds out what became of a message that a server refused to store after `sequence`. Another server that also believes
    /// itself leader may have stored it. But once a different message follows there, ours is not in the stream and never will
    /// be.
    pub(super) async fn resolve_refusal(
        &mut self,
        subject: &str,
        sequence: u64,
        text: &str,
        why: String,
        deadline: Instant,
    ) -> OpError {
        let question = json!({ "seq": sequence + 1, "next_by_subj": subject });
        for _ in 0..ARRIVAL_POLLS {
            match self.get_message(&question, deadline).await {
                Ok(Some(next)) if self.forgets && next.seq > sequence + 1 => {
                    return OpError::Indefinite(format!(
                        "{why}, but the stream may have had it and dropped it"
                    ));
                }
                Ok(Some(next)) if next.text != text.as_bytes() => return OpError::Unavailable(why),
                Ok(Some(_)) => {
                    return OpError::Indefinite(format!("{why}, but the stream has such a message"));
                }
                Ok(None) => sleep_until(deadline.min(Instant::now() + ARRIVAL_WAIT)).await,
                Err(error) => {
                    return OpError::Indefinite(format!(
                        "{why}; whether another leader took it is unknown: {error}"
                    ));
                }
            }
        }
        OpError::Indefinite(format!("{why}, though nothing newer is in the stream"))
    }

    async fn ask(
        &mut self,
        subject: &str,
        header: Option<(&str, String)>,
        payload: &str,
        deadline: Instant,
    ) -> Result<Reply, OpError> {
        let mut connection = self.take_connection(deadline).await?;
        let answer = until(deadline, connection.ask(subject, header, payload.as_bytes())).await;
        let answer = answer.map_err(OpError::Indefinite)?;
        self.connection = Some(connection);
        Ok(answer)
    }

    async fn take_connection(&mut self, deadline: Instant) -> Result<Connection, OpError> {
        self.connection.take_if(|kept| kept.is_closed());
        let not_reached = |why: &str| format!("{} can't be reached: {why}", self.at);
        let open = async {
            let opened = Connection::open(self.at, None, &self.name).await;
            opened.map_err(|error| not_reached(&error.to_string()))
        };
        reconnect(self.connection.take(), deadline, open, &not_reached("timed out")).await
    }
}

/// The subject of a register, a list or a log. Any text must become one word.
fn subject(key: &Value) -> String {
    format!("{STREAM}.{}", WORD.encode(to_json(key)))
}

/// The JSON of the key that a [`subject`] stands for.
pub(super) fn key_of(subject: &str) -> Option<Vec<u8>> {
    WORD.decode(subject.split_once('.')?.1).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn any_key_is_one_word() {
        let odd = subject(&"a. *>".into());
        assert_eq!(odd.split('.').count(), 2, "{odd}");
        assert!(!odd.contains([' ', '*', '>']), "{odd}");
    }
}
