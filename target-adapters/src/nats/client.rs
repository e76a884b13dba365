//! Registers: each a subject of the stream, holding what its last message says.

use std::net::SocketAddr;
use std::time::Duration;

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD as WORD;
use partita_history::Value;
use serde_json::json;
use tokio::time::{Instant, sleep_until, timeout_at};

use super::STREAM;
use super::connection::{Answer, Connection};
use super::errors::{Message, Trouble, acknowledged, found};
use crate::{BoxFuture, Client, Completion, Request};

/// The header that makes a publication conditional. 0 stands for: there is no message of this subject.
const EXPECTED: &str = "Nats-Expected-Last-Subject-Sequence";

/// How long a client waits that was turned away, before it says so and tries the next thing.
const TURNED_AWAY_WAIT: Duration = Duration::from_millis(100);
/// How long a message that is on its way may take until it is in the stream, and how often we look for it.
const ARRIVAL_WAIT: Duration = Duration::from_millis(50);
const ARRIVAL_LOOKS: u32 = 3;

pub(super) struct NatsClient {
    at: SocketAddr,
    name: String,
    timeout: Duration,
    connection: Option<Connection>,
}

impl NatsClient {
    pub(super) fn new(at: SocketAddr, name: &str, timeout: Duration) -> NatsClient {
        NatsClient {
            at,
            name: name.to_owned(),
            timeout,
            connection: None,
        }
    }

    async fn perform_op(&mut self, request: Request<'_>) -> Completion {
        let deadline = Instant::now() + self.timeout;
        match self.operate(request, deadline).await {
            Ok(completion) => completion,
            Err(Trouble::Refused(why) | Trouble::Perhaps(why)) => Completion::unknown(request, why),
            Err(Trouble::NoEffect(why)) => {
                sleep_until(deadline.min(Instant::now() + TURNED_AWAY_WAIT)).await;
                Completion::refused(request, why)
            }
        }
    }

    async fn operate(&mut self, request: Request<'_>, deadline: Instant) -> Result<Completion, Trouble> {
        let subject = subject(request.key.unwrap_or(&Value::Null));
        match (request.f, request.value.as_pair()) {
            ("read", _) => {
                let (held, _) = self.last(&subject, deadline).await?;
                Ok(held.map_or_else(Completion::unreadable, Completion::ok))
            }
            ("write", _) => {
                let text = encode(request.value);
                self.publish(&subject, None, &text, deadline).await?;
                Ok(Completion::ok(request.value.clone()))
            }
            ("cas", Some((from, to))) => {
                let (seen, sequence) = match self.last(&subject, deadline).await? {
                    (Ok(seen), sequence) => (seen, sequence),
                    (Err(bytes), _) => return Ok(Completion::unreadable(bytes)),
                };
                if seen != *from {
                    return Ok(Completion::not_applied(request, seen));
                }
                let text = encode(to);
                let expected = Some((EXPECTED, sequence.to_string()));
                match self.publish(&subject, expected, &text, deadline).await {
                    Err(Trouble::Refused(why)) => {
                        Err(self.settle(&subject, sequence, &text, why, deadline).await)
                    }
                    published => published.map(|()| Completion::ok(request.value.clone())),
                }
            }
            (other, _) => Err(Trouble::NoEffect(format!("NATS has no `{other}` here"))),
        }
    }

    /// What the last message of a subject says, or its bytes if no client could have written them, and its place in the
    /// stream; null and 0 if there is none.
    async fn last(
        &mut self,
        subject: &str,
        deadline: Instant,
    ) -> Result<(Result<Value, Vec<u8>>, u64), Trouble> {
        let question = json!({ "last_by_subj": subject });
        let last = self.look(&question, deadline).await.map_err(Trouble::NoEffect)?;
        let Some(message) = last else {
            return Ok((Ok(Value::Null), 0));
        };
        let value = serde_json::from_slice(&message.text);
        Ok((value.map_err(|_| message.text), message.seq))
    }

    /// Asks for a message, which changes nothing.
    async fn look(
        &mut self,
        question: &serde_json::Value,
        deadline: Instant,
    ) -> Result<Option<Message>, String> {
        let api = format!("$JS.API.STREAM.MSG.GET.{STREAM}");
        let asked = self
            .ask(&api, None, question.to_string().as_bytes(), deadline)
            .await;
        match asked {
            Ok(answer) => found(answer),
            Err(Trouble::NoEffect(why) | Trouble::Refused(why) | Trouble::Perhaps(why)) => Err(why),
        }
    }

    /// What became of a message that a server refused to put behind the one at `sequence`. Another server, which takes
    /// itself for the leader, too, may have stored it. But once something else follows there, ours can't be in the
    /// stream, nor come into it.
    pub(super) async fn settle(
        &mut self,
        subject: &str,
        sequence: u64,
        text: &str,
        why: String,
        deadline: Instant,
    ) -> Trouble {
        let question = json!({ "seq": sequence + 1, "next_by_subj": subject });
        for _ in 0..ARRIVAL_LOOKS {
            match self.look(&question, deadline).await {
                Ok(Some(next)) if next.text != text.as_bytes() => return Trouble::NoEffect(why),
                Ok(Some(_)) => return Trouble::Perhaps(format!("{why}, but the stream has such a message")),
                Ok(None) => sleep_until(deadline.min(Instant::now() + ARRIVAL_WAIT)).await,
                Err(error) => {
                    return Trouble::Perhaps(format!(
                        "{why}; whether another leader took it is unknown: {error}"
                    ));
                }
            }
        }
        Trouble::Perhaps(format!("{why}, though nothing newer is in the stream"))
    }

    async fn publish(
        &mut self,
        subject: &str,
        expected: Option<(&str, String)>,
        text: &str,
        deadline: Instant,
    ) -> Result<(), Trouble> {
        acknowledged(self.ask(subject, expected, text.as_bytes(), deadline).await?)
    }

    async fn ask(
        &mut self,
        subject: &str,
        header: Option<(&str, String)>,
        payload: &[u8],
        deadline: Instant,
    ) -> Result<Answer, Trouble> {
        let not_reached = |why: String| Trouble::NoEffect(format!("{} can't be reached: {why}", self.at));
        let kept = self.connection.take();
        let mut connection = match kept.and_then(|mut kept| (!kept.is_closed()).then_some(kept)) {
            Some(kept) => kept,
            None => timeout_at(deadline, Connection::open(self.at, None, &self.name))
                .await
                .map_err(|_| not_reached("timed out".into()))?
                .map_err(|error| not_reached(error.to_string()))?,
        };
        let answer = timeout_at(deadline, connection.ask(subject, header, payload))
            .await
            .map_err(|_| Trouble::Perhaps("timed out".into()))?
            .map_err(|error| Trouble::Perhaps(error.to_string()))?;
        self.connection = Some(connection);
        Ok(answer)
    }
}

/// The subject of a register. Any text must become one word.
fn subject(key: &Value) -> String {
    format!("{STREAM}.{}", WORD.encode(encode(key)))
}

/// JSON, so that an integer comes back as an integer.
fn encode(value: &Value) -> String {
    serde_json::to_string(value).unwrap_or_default()
}

impl Client for NatsClient {
    fn perform<'a>(&'a mut self, request: Request<'a>) -> BoxFuture<'a, Completion> {
        Box::pin(self.perform_op(request))
    }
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
