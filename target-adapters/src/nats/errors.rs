//! What servers answer, and what follows from it.
//!
//! Each server that takes itself for the leader of a stream listens to the stream's subjects, and is sent every
//! publication (`stream.go`, `setLeader` and `subscribeToStream`). So one that was deposed and does not know it yet may
//! refuse what the new leader stores, and its answer may come first. No error of a publication is therefore a certain
//! refusal by itself. Those in [`REFUSALS`] are certain of the server that answers; for a publication under a condition
//! the stream tells the rest (`NatsClient::settle`).
//!
//! Read in nats-server 2.9.10 and 2.10.27, and for what came with 2.11 in its `main` at `00c3827` (2025).

#[cfg(test)]
mod server_tests;

use base64::Engine;
use base64::engine::general_purpose::STANDARD as BASE64;
use serde::{Deserialize, Deserializer};

use super::ApiError;
use super::connection::Answer;

/// An error that says of the server that answers that it stored nothing, and never will.
#[derive(Debug)]
pub(super) struct Refusal {
    /// Its number in `server/errors.json`.
    pub(super) code: u32,
    pub(super) why: &'static str,
    /// Where that was read.
    #[cfg_attr(not(test), expect(dead_code, reason = "for who reads and tests the table"))]
    pub(super) source: &'static str,
}

/// The only ones. Others come up after a message was proposed, or both before and after: of "insufficient resources"
/// (10023) the leader speaks for itself, and other copies may have room.
pub(super) const REFUSALS: &[Refusal] = &[
    Refusal {
        code: 10071,
        why: "the subject has another last message than the condition says",
        source: "2.9.10 jetstream_cluster.go, processClusteredInboundMsg; stream.go, processJetStreamMsg",
    },
    Refusal {
        code: 10164,
        why: "another message under a condition is on its way to the same subject",
        source: "00c3827 jetstream_batching.go, checkMsgHeadersPreClusteredProposal",
    },
    Refusal {
        code: 10167,
        why: "too many messages wait to be looked at",
        source: "000ed87 stream.go, queueInbound",
    },
];

/// "no message found".
const NO_MESSAGE: u32 = 10037;

/// Why an operation came to no end.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Trouble {
    /// It certainly had no effect.
    NoEffect(String),
    /// The server that answered did nothing; another may have.
    Refused(String),
    Perhaps(String),
}

/// A message of the stream.
#[derive(Debug, Deserialize, PartialEq, Eq)]
pub(super) struct Message {
    /// Its place.
    pub(super) seq: u64,
    #[serde(default, rename = "data", deserialize_with = "decode")]
    pub(super) text: Vec<u8>,
}

fn decode<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Vec<u8>, D::Error> {
    let text = String::deserialize(deserializer)?;
    BASE64.decode(text).map_err(serde::de::Error::custom)
}

/// The answers to a publication and to a question for a message.
#[derive(Deserialize)]
struct Told {
    error: Option<ApiError>,
    message: Option<Message>,
    #[serde(default)]
    seq: u64,
}

/// The server to which we are connected knows of nobody who listens, and has dropped the message (`client.go`,
/// `processInboundClientMsg`).
fn nobody_there() -> String {
    "no server says that it leads the stream".into()
}

fn unreadable() -> String {
    crate::Completion::UNCLEAR.into()
}

/// The message that was asked for, if there is one.
pub(super) fn found(answer: Answer) -> Result<Option<Message>, String> {
    let Answer::Text(text) = answer else {
        return Err(nobody_there());
    };
    let told: Told = serde_json::from_slice(&text).map_err(|_| unreadable())?;
    match told {
        Told {
            error: Some(error), ..
        } if error.err_code == NO_MESSAGE => Ok(None),
        Told {
            error: Some(error), ..
        } => Err(error.to_string()),
        Told {
            message: Some(message),
            ..
        } => Ok(Some(message)),
        _ => Err(unreadable()),
    }
}

/// Is a message in the stream?
pub(super) fn acknowledged(answer: Answer) -> Result<(), Trouble> {
    let Answer::Text(text) = answer else {
        return Err(Trouble::NoEffect(nobody_there()));
    };
    match serde_json::from_slice(&text) {
        Ok(Told {
            error: Some(error), ..
        }) => {
            let refusal = REFUSALS.iter().find(|refusal| refusal.code == error.err_code);
            Err(match refusal {
                Some(refusal) => Trouble::Refused(format!("{error}: {}", refusal.why)),
                None => Trouble::Perhaps(error.to_string()),
            })
        }
        Ok(Told { seq: 1.., .. }) => Ok(()),
        _ => Err(Trouble::Perhaps(unreadable())),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn text(text: &str) -> Answer {
        Answer::Text(text.into())
    }

    #[test]
    fn no_error_of_a_publication_is_certain_by_itself() {
        let judged = |code: u32| {
            let answer = format!(r#"{{"error":{{"code":500,"err_code":{code},"description":"x"}},"seq":0}}"#);
            acknowledged(text(&answer))
        };
        for refusal in REFUSALS {
            assert!(
                matches!(judged(refusal.code), Err(Trouble::Refused(_))),
                "{refusal:?}"
            );
            assert!(refusal.source.contains(".go, "));
        }
        for code in [0, 10008, 10023, 10077] {
            assert!(matches!(judged(code), Err(Trouble::Perhaps(_))), "{code}");
        }
        let dropped = acknowledged(Answer::NobodyThere);
        assert!(matches!(dropped, Err(Trouble::NoEffect(_))));
    }

    #[test]
    fn an_acknowledgement_has_the_place_of_the_message() {
        assert!(acknowledged(text(r#"{"stream":"partita", "seq":7}"#)).is_ok());
        for open in [r#"{"stream":"partita","seq":0}"#, "{}", ""] {
            assert!(
                matches!(acknowledged(text(open)), Err(Trouble::Perhaps(_))),
                "{open}"
            );
        }
    }

    #[test]
    fn a_message_is_found_or_is_not_there() {
        let there = r#"{"message":{"subject":"partita.x","seq":2,"data":"OA==","time":"2026"}}"#;
        let message = Message {
            seq: 2,
            text: b"8".to_vec(),
        };
        assert_eq!(found(text(there)), Ok(Some(message)));
        let none = r#"{"error":{"code":404,"err_code":10037,"description":"no message found"}}"#;
        assert_eq!(found(text(none)), Ok(None));
        let no_stream = r#"{"error":{"code":404,"err_code":10059,"description":"stream not found"}}"#;
        assert_eq!(found(text(no_stream)), Err("stream not found (10059)".into()));
        let strange = r#"{"message":{"seq":2,"data":"?"}}"#;
        for trouble in [text(strange), text(""), text("{}"), Answer::NobodyThere] {
            assert!(found(trouble).is_err());
        }
    }
}
