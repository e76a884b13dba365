//! Decodes the messages between nodes: those of our own servers, of etcd, and of peers that speak HTTP with JSON.

use partita_protocols::described::Described;
use partita_protocols::{Decode, Protocol, ProtocolKind, ProtocolVisitor};
use serde_json::{Map, Value};

pub(crate) use super::http::starts as begins_http;
use super::{RECORDED, Reader, Unread, etcd, http, one_line, shorten, transport};

const TEXT_MAX: usize = 400;
/// How many bytes may wait for the rest of their message.
const PENDING_MAX: usize = 1 << 18;
const HELLO: &str = "partita-peer";

enum Framing {
    Own(ProtocolKind),
    Etcd(etcd::Stream),
    /// Each write is an HTTP message, or is not understood.
    None,
}

/// Reads one connection, write by write. A framed protocol has its messages in one direction only.
pub(crate) struct Decoder {
    framing: Framing,
    pending: Vec<u8>,
    /// Whether `pending` is known to begin with a message. Otherwise what looks like a length could swallow the next messages.
    is_in_step: bool,
    /// The kind of the last HTTP request.
    asked: Option<String>,
}

impl Decoder {
    /// `opening` is the first write on the connection.
    pub(crate) fn new(opening: &[u8]) -> Decoder {
        // One name may be a part of another.
        let named = ProtocolKind::ALL
            .iter()
            .filter(|it| has(opening, HELLO) && has(opening, it.name()));
        let own = named.max_by_key(|it| it.name().len()).map(|it| Framing::Own(*it));
        Decoder {
            framing: own
                .or_else(|| etcd::Stream::opened_by(opening).map(Framing::Etcd))
                .unwrap_or(Framing::None),
            pending: Vec::new(),
            is_in_step: false,
            asked: None,
        }
    }

    /// Whether the connection is a stream of messages, and has no requests with replies.
    pub(crate) fn is_stream(&self) -> bool {
        !matches!(self.framing, Framing::None)
    }

    /// The messages that a write completes. `bytes` is the beginning of its `length` bytes.
    pub(crate) fn read(&mut self, bytes: &[u8], length: usize) -> Vec<Described> {
        if !self.is_stream() {
            let posted = etcd::posted(bytes).filter(|_| bytes.len() == length);
            return vec![
                posted
                    .or_else(|| self.of_http(bytes))
                    .unwrap_or_else(|| unread(length)),
            ];
        }
        let mut all = Vec::new();
        let is_understood = self.frames(bytes, &mut all).is_some();
        self.is_in_step |= !all.is_empty();
        if !is_understood || !self.is_in_step || bytes.len() < length || self.pending.len() > PENDING_MAX {
            let left = std::mem::take(&mut self.pending).len() + length.saturating_sub(bytes.len());
            all.push(unread(if all.is_empty() { left.max(length) } else { left }));
            self.is_in_step = false;
            if let Framing::Etcd(stream) = &mut self.framing {
                stream.forget();
            }
        }
        all
    }

    fn frames(&mut self, mut bytes: &[u8], all: &mut Vec<Described>) -> Option<()> {
        if let Framing::Etcd(stream) = &mut self.framing {
            if http::starts(bytes) {
                all.push(Described {
                    fields: http::text(Reader(bytes).line()),
                    ..transport("stream")
                });
                bytes = &bytes[memchr::memmem::find(bytes, b"\r\n\r\n")? + 4..];
            }
            stream.unchunk(bytes, &mut self.pending)?;
        } else {
            self.pending.extend(bytes);
        }
        loop {
            let mut rest = Reader(&self.pending);
            let next = match &mut self.framing {
                Framing::Own(protocol) => own_frame(*protocol, &mut rest),
                Framing::Etcd(stream) => stream.read(&mut rest).map(|it| vec![it]),
                Framing::None => Err(Unread::Garbled),
            };
            match next {
                Ok(messages) => all.extend(messages),
                Err(Unread::Incomplete) => return Some(()),
                Err(Unread::Garbled) => return None,
            }
            let taken = self.pending.len() - rest.0.len();
            self.pending.drain(..taken);
        }
    }

    /// A request is named by the `type` in its body, or else by its path. A reply is named after its request.
    fn of_http(&mut self, bytes: &[u8]) -> Option<Described> {
        let text = http::starts(bytes).then(|| http::text(&bytes[..bytes.len().min(RECORDED)]))?;
        let (first, last) = (text.lines().next()?, text.lines().next_back()?);
        let body: Map<String, Value> = serde_json::from_str(last).unwrap_or_default();
        let member = |name: &str| {
            body.iter()
                .find(|it| it.0.eq_ignore_ascii_case(name))
                .map(|it| it.1)
        };
        let path = || {
            first
                .split([' ', '?'])
                .nth(1)?
                .rsplit('/')
                .find(|it| !it.is_empty() && !it.contains(|it: char| it.is_ascii_digit()))
        };
        let is_reply = bytes.starts_with(b"HTTP/");
        let kind = match member("type").and_then(Value::as_str) {
            Some(kind) => kind.to_owned(),
            None if is_reply => self
                .asked
                .take()
                .map_or("reply".into(), |it| format!("{it} reply")),
            None => path().unwrap_or("request").to_owned(),
        };
        let kind = shorten(&kind, 40);
        self.asked = (!is_reply).then(|| kind.clone());
        Some(Described {
            kind,
            era: member("term")
                .and_then(Value::as_u64)
                .map(|it| format!("term {it}")),
            fields: shorten(&one_line(&text), TEXT_MAX),
            ..Described::default()
        })
    }
}

fn has(bytes: &[u8], text: &str) -> bool {
    memchr::memmem::find(bytes, text.as_bytes()).is_some()
}

fn unread(bytes: usize) -> Described {
    Described {
        kind: "data".into(),
        fields: format!("{bytes} bytes"),
        ..Described::default()
    }
}

fn own_frame(protocol: ProtocolKind, frames: &mut Reader<'_>) -> Result<Vec<Described>, Unread> {
    let length = frames.little(4).ok_or(Unread::Incomplete)?;
    match frames.exactly(length).ok_or(Unread::Incomplete)? {
        [_, rest @ ..] if rest.starts_with(HELLO.as_bytes()) => Ok(vec![transport("greeting")]),
        frame => protocol.visit(Frame(frame)).ok_or(Unread::Garbled),
    }
}

struct Frame<'a>(&'a [u8]);

impl ProtocolVisitor for Frame<'_> {
    type Output = Option<Vec<Described>>;

    fn visit<P: Protocol>(self) -> Self::Output {
        Some(P::describe(&P::Message::from_bytes(self.0).ok()?))
    }
}

#[cfg(test)]
mod tests {
    use partita_protocols::store::{Command, Operation};
    use partita_protocols::{Encode, NodeId, multi_paxos, paxos, store};

    use super::*;

    const STREAM: &[u8] = b"GET /raft/stream/message/a1 HTTP/1.1\r\n\r\n";
    const VOTE: &[u8] = b"\x08\x05\x10\x02\x20\x03\x28\x02\x30\x09";

    fn told(opening: &[u8], writes: &[&[u8]]) -> Vec<String> {
        let mut decoder = Decoder::new(opening);
        let all = writes.iter().flat_map(|it| decoder.read(it, it.len()));
        all.map(|it| it.to_string()).collect()
    }

    fn sized(message: &[u8]) -> Vec<u8> {
        [&(message.len() as u64).to_be_bytes(), message].concat()
    }

    fn chunk(body: &[u8]) -> Vec<u8> {
        [format!("{:x}\r\n", body.len()).as_bytes(), body, b"\r\n"].concat()
    }

    #[test]
    fn a_stream_of_etcd_is_read_wherever_its_writes_end() {
        let read = b"\x08\x0f\x10\x01\x3a\x04\x22\x02\xab\x01";
        let reply = b"\x08\x09\x10\x01\x20\x02\x62\x02\xab\x01";
        let bytes = [VOTE, read, reply].map(|it| chunk(&sized(it))).concat();
        for at in 1..bytes.len() {
            assert_eq!(
                told(STREAM, &[b"HTTP/1.1 200 OK\r\n\r\n", &bytes[..at], &bytes[at..]]),
                [
                    "stream · 200 OK",
                    "MsgVote, term 3 · index: 9, logTerm: 2",
                    "MsgReadIndex · context: ab01",
                    "MsgHeartbeatResp, term 2 · context: ab01"
                ]
            );
        }
    }

    #[test]
    fn a_compact_append_takes_its_term_and_index_from_the_last() {
        let entry = sized(b"\x10\x02\x18\x07\x22\x08\x22\x06\x0a\x01x\x12\x015");
        let append = |count: u64, entries: &[u8]| {
            chunk(&[&[1][..], &count.to_be_bytes(), entries, &6_u64.to_be_bytes()].concat())
        };
        assert_eq!(
            told(
                b"GET /raft/stream/msgapp/a1",
                &[&append(1, &entry), &append(0, b"")]
            ),
            [
                "MsgApp, term 2 · index: 6, logTerm: 2, commit: 6 [#7, term 2: put x = 5]",
                "MsgApp, term 2 · index: 7, logTerm: 2, commit: 6"
            ]
        );
    }

    #[test]
    fn a_write_that_is_cut_short_costs_no_other_message() {
        let (vote, mut decoder) = (chunk(&sized(VOTE)), Decoder::new(STREAM));
        let mut kinds =
            |bytes: &[u8], length| Vec::from_iter(decoder.read(bytes, length).into_iter().map(|it| it.kind));
        assert_eq!(kinds(&[&vote, &vote[..9]].concat(), 9_000), ["MsgVote", "data"]);
        assert_eq!(kinds(b"fff\r\nx", 6), ["data"]);
        assert_eq!(kinds(&vote, vote.len()), ["MsgVote"]);
    }

    #[test]
    fn our_own_commands_are_words_and_a_batch_is_several_messages() {
        let frame = |bytes: Vec<u8>| [&(bytes.len() as u32).to_le_bytes(), &bytes[..]].concat();
        let operation = Operation::Write {
            key: "x".into(),
            value: store::Value::Int(5),
        };
        let command = Command {
            operation,
            session: None,
        }
        .to_bytes();
        let (round, node) = (2, NodeId::new("n1").unwrap());
        let accept = multi_paxos::Message::Accept {
            ballot: multi_paxos::Ballot { round, node },
            first: 7,
            values: vec![
                multi_paxos::Value::Noop,
                multi_paxos::Value::Command(command.into()),
            ],
            chosen: 6,
        };
        assert_eq!(
            told(b"partita-peer multi-paxos", &[&frame(accept.to_bytes())]),
            [
                "Accept, ballot 2.n1 · first: 7, chosen: 6 [#7, ballot 2.n1: no-op] [#8, ballot 2.n1: write 5 to x]"
            ]
        );
        let prepare = |key: &str| paxos::Body::Prepare {
            key: key.into(),
            ballot: paxos::Ballot { round, node },
        };
        let batch = paxos::Message(vec![prepare("x"), prepare("y")]);
        assert_eq!(
            told(b"partita-peer paxos", &[&frame(batch.to_bytes())]),
            ["Prepare, ballot 2.n1 · key: x", "Prepare, ballot 2.n1 · key: y"]
        );
    }

    #[test]
    fn a_reply_in_http_is_named_after_its_request() {
        let request = b"POST /raft/vote HTTP/1.1\r\nContent-Length: 10\r\n\r\n{\"Term\":3}";
        assert_eq!(
            told(
                request,
                &[request, b"HTTP/1.1 200 OK\r\n\r\n{\"term\":4}", b"\x01\x02"]
            ),
            [
                r#"vote, term 3 · POST /raft/vote {"Term":3}"#,
                r#"vote reply, term 4 · 200 OK {"term":4}"#,
                "data · 2 bytes"
            ]
        );
    }
}
