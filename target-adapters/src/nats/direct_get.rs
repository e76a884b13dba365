//! Reads the messages of a subject by direct gets, each of which goes to any one replica (`stream.go`, `getDirectRequest`).
//!
//! Since 2.11 a request can get a batch of messages, and then a status that ends it. An older server ignores `batch`, and sends one.

use serde_json::json;

use super::STREAM;
use super::connection::Connection;
use super::errors::Message;
use super::protocol::Content;
use crate::Completion;

const END_OF_BATCH: u16 = 204;
const NOT_FOUND: u16 = 404;

/// The messages after the sequence number `last`, oldest first: all, one at a time, or about one `batch`. After an error, the
/// connection is unusable.
pub(super) async fn after(
    connection: &mut Connection,
    subject: &str,
    last: u64,
    batch: Option<usize>,
) -> Result<Vec<Message>, String> {
    let api = format!("$JS.API.DIRECT.GET.{STREAM}");
    let mut read = Read {
        last,
        ..Read::default()
    };
    let mut next = Next::Ask;
    loop {
        match next {
            Next::Ask if batch.is_none_or(|batch| read.messages.len() < batch) => {
                let mut question = json!({ "seq": read.last.saturating_add(1), "next_by_subj": subject });
                if let Some(batch) = batch {
                    question["batch"] = batch.into();
                }
                let sent = connection.send(&api, None, question.to_string().as_bytes()).await;
                sent.map_err(|error| error.to_string())?;
            }
            Next::Receive => {}
            Next::Ask | Next::Done => return Ok(read.messages),
        }
        next = read.take(connection.receive().await.map_err(|error| error.to_string())?)?;
    }
}

#[derive(Debug, PartialEq, Eq)]
enum Next {
    Ask,
    Receive,
    Done,
}

/// What has arrived so far.
#[derive(Default)]
struct Read {
    messages: Vec<Message>,
    /// The sequence number of the last message.
    last: u64,
    /// The sequence number of the last message in the present batch, or 0 at the start of a batch.
    last_of_batch: u64,
}

impl Read {
    fn take(&mut self, answer: Content) -> Result<Next, String> {
        // Answers are not stored, so a route that breaks may drop some. That must not look like a loss in the stream.
        let previous = answer.number("Nats-Last-Sequence");
        if previous.is_some_and(|previous| previous != self.last_of_batch) {
            return Err("a part of the answer did not arrive".into());
        }
        let pending = answer.number("Nats-Num-Pending");
        match (answer.status(), answer.number("Nats-Sequence")) {
            (None, Some(sequence)) if sequence > self.last => {
                self.messages.push(Message {
                    seq: sequence,
                    text: answer.payload,
                });
                self.last = sequence;
                if pending.is_none() {
                    return Ok(Next::Ask);
                }
                self.last_of_batch = sequence;
                Ok(Next::Receive)
            }
            (None, _) => Err(Completion::UNCLEAR.into()),
            (Some(END_OF_BATCH), _) if pending != Some(0) => {
                self.last_of_batch = 0;
                Ok(Next::Ask)
            }
            (Some(END_OF_BATCH | NOT_FOUND), _) => Ok(Next::Done),
            (Some(_), _) => {
                let line = answer.headers.lines().next().unwrap_or_default();
                Err(format!("no replica answered: {line}"))
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// What follows each answer, given by its status and its sequence, pending and last sequence numbers.
    fn steps(answers: &[(&str, [Option<u64>; 3])]) -> Result<(Vec<Next>, usize), String> {
        let mut read = Read::default();
        let take = |(status, numbers): &(&str, [Option<u64>; 3])| {
            let names = ["Sequence", "Num-Pending", "Last-Sequence"].iter().zip(numbers);
            let lines = names.filter_map(|(name, number)| Some(format!("Nats-{name}: {}\r\n", (*number)?)));
            read.take(Content {
                headers: format!("NATS/1.0{status}\r\n{}\r\n", lines.collect::<String>()),
                payload: b"1".to_vec(),
            })
        };
        let steps = answers.iter().map(take).collect::<Result<_, _>>()?;
        Ok((steps, read.messages.len()))
    }

    fn batched(sequence: u64, pending: u64, last: u64) -> (&'static str, [Option<u64>; 3]) {
        ("", [sequence, pending, last].map(Some))
    }

    fn end(pending: u64, last: u64) -> (&'static str, [Option<u64>; 3]) {
        (" 204 EOB", [None, Some(pending), Some(last)])
    }

    #[test]
    fn batches_and_single_messages_are_read_to_the_end() {
        use Next::{Ask, Done, Receive};
        let batches = [
            batched(3, 2, 0),
            batched(5, 1, 3),
            end(1, 5),
            batched(9, 0, 0),
            end(0, 9),
        ];
        assert_eq!(
            steps(&batches),
            Ok((vec![Receive, Receive, Ask, Receive, Done], 3))
        );
        let singles = [("", [Some(3), None, None]), (" 404 Message Not Found", [None; 3])];
        assert_eq!(steps(&singles), Ok((vec![Ask, Done], 1)));
    }

    #[test]
    fn an_incomplete_answer_is_no_list() {
        for answers in [
            &[batched(5, 1, 3)][..],
            &[batched(3, 2, 0), batched(9, 0, 5)],
            &[batched(3, 1, 0), end(0, 5)],
            &[(" 503", [None; 3])],
            &[("", [None; 3])],
        ] {
            assert!(steps(answers).is_err(), "{answers:?}");
        }
    }
}
