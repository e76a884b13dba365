//! The messages between members of etcd: `raftpb.Message` in the framings of its package `rafthttp`.

use partita_protocols::described::{self, Described, Purpose};
use partita_secrets::patterns::mentions;
use prost::Message as _;

use super::{Reader, Unread, transport, value};

/// `raftpb.MessageType`, in the order of its numbers. Later ones never leave a node.
const TYPES: &str = "Hup Beat Prop App AppResp Vote VoteResp Snap Heartbeat HeartbeatResp Unreachable SnapStatus CheckQuorum TransferLeader \
    TimeoutNow ReadIndex ReadIndexResp PreVote PreVoteResp";
const APP: u32 = 3;

#[derive(prost::Message)]
struct Message {
    #[prost(uint32, tag = "1")]
    kind: u32,
    #[prost(uint64, tag = "2")]
    to: u64,
    #[prost(uint64, tag = "4")]
    term: u64,
    #[prost(uint64, tag = "5")]
    log_term: u64,
    #[prost(uint64, tag = "6")]
    index: u64,
    #[prost(message, repeated, tag = "7")]
    entries: Vec<Entry>,
    #[prost(uint64, tag = "8")]
    commit: u64,
    #[prost(bool, tag = "10")]
    reject: bool,
    #[prost(uint64, tag = "11")]
    reject_hint: u64,
    #[prost(bytes = "vec", tag = "12")]
    context: Vec<u8>,
}

#[derive(prost::Message)]
struct Entry {
    #[prost(uint32, tag = "1")]
    kind: u32,
    #[prost(uint64, tag = "2")]
    term: u64,
    #[prost(uint64, tag = "3")]
    index: u64,
    #[prost(bytes = "vec", tag = "4")]
    data: Vec<u8>,
}

/// `etcdserverpb.InternalRaftRequest`. Its other requests stay unread, since some have passwords.
#[derive(prost::Message)]
struct Request {
    #[prost(message, optional, tag = "4")]
    put: Option<Put>,
    #[prost(message, optional, tag = "6")]
    txn: Option<Txn>,
}

#[derive(prost::Message)]
struct Put {
    #[prost(bytes = "vec", tag = "1")]
    key: Vec<u8>,
    #[prost(bytes = "vec", tag = "2")]
    value: Vec<u8>,
}

#[derive(prost::Message)]
struct Txn {
    #[prost(message, repeated, tag = "2")]
    success: Vec<RequestOp>,
}

#[derive(prost::Message)]
struct RequestOp {
    #[prost(message, optional, tag = "2")]
    put: Option<Put>,
}

/// The endless reply to `GET /raft/stream/…`.
#[derive(Default)]
pub(super) struct Stream {
    /// Whether it has the codec `msgappv2`, which leaves out what follows from the last message.
    is_compact: bool,
    /// The term and the last index of that message, or 0 if it was not seen.
    last: (u64, u64),
    /// The beginning of a line that gives the size of an HTTP chunk, and what is left of the current chunk.
    line: Vec<u8>,
    left: u64,
}

impl Stream {
    pub(super) fn opened_by(request: &[u8]) -> Option<Stream> {
        Some(Stream {
            is_compact: request.strip_prefix(b"GET /raft/stream/")?.starts_with(b"msgapp"),
            ..Stream::default()
        })
    }

    pub(super) fn forget(&mut self) {
        *self = Stream {
            is_compact: self.is_compact,
            ..Stream::default()
        };
    }

    /// Adds the contents of HTTP chunks to `body`. Returns `None` if these bytes are something else.
    pub(super) fn unchunk(&mut self, bytes: &[u8], body: &mut Vec<u8>) -> Option<()> {
        for &byte in bytes {
            match byte {
                _ if self.left > 0 => {
                    body.push(byte);
                    self.left -= 1;
                }
                b'\n' if !self.line.is_empty() => {
                    self.left = u64::from_str_radix(str::from_utf8(&self.line).ok()?, 16).ok()?;
                    self.line.clear();
                }
                b'\r' | b'\n' => {}
                _ if byte.is_ascii_hexdigit() && self.line.len() < 8 => self.line.push(byte),
                _ => return None,
            }
        }
        Some(())
    }

    pub(super) fn read(&mut self, body: &mut Reader<'_>) -> Result<Described, Unread> {
        let framing = if self.is_compact { body.big(1) } else { Some(2) };
        let message = match framing.ok_or(Unread::Incomplete)? {
            0 => return Ok(transport("keep-alive")),
            1 => {
                let count = body.big(8).ok_or(Unread::Incomplete)?;
                let entries: Vec<Entry> = (0..count).map(|_| sized(body)).collect::<Result<_, _>>()?;
                let (term, index) = entries
                    .first()
                    .map_or(self.last, |it| (it.term, it.index.saturating_sub(1)));
                let commit = body.big(8).ok_or(Unread::Incomplete)?;
                Message {
                    kind: APP,
                    to: 1,
                    term,
                    log_term: term,
                    index,
                    entries,
                    commit,
                    ..Message::default()
                }
            }
            2 => sized(body)?,
            _ => return Err(Unread::Garbled),
        };
        self.last = (
            message.term,
            message.entries.last().map_or(message.index, |it| it.index),
        );
        describe(&message).ok_or(Unread::Garbled)
    }
}

/// A message that was sent as a request of its own, which etcd does while it has no stream.
pub(super) fn posted(request: &[u8]) -> Option<Described> {
    let request = request.strip_prefix(b"POST /raft ")?;
    let body = memchr::memmem::find(request, b"\r\n\r\n")? + 4;
    describe(&Message::decode(&request[body..]).ok().filter(|it| it.to != 0)?)
}

fn sized<T: prost::Message + Default>(body: &mut Reader<'_>) -> Result<T, Unread> {
    let size = body.big(8).ok_or(Unread::Incomplete)?;
    T::decode(body.exactly(size).ok_or(Unread::Incomplete)?).map_err(|_| Unread::Garbled)
}

fn describe(it: &Message) -> Option<Described> {
    let kind = TYPES.split(' ').nth(it.kind as usize)?;
    if it.to == 0 {
        return (kind == "Heartbeat").then(|| transport("keep-alive"));
    }
    let numbers = [
        ("index", it.index),
        ("logTerm", it.log_term),
        ("commit", it.commit),
        ("rejectHint", it.reject_hint),
    ];
    let numbers = numbers.iter().filter(|it| it.1 > 0);
    let mut fields = Vec::from_iter(numbers.map(|(name, number)| format!("{name}: {number}")));
    // A read has its id in an entry. The heartbeats that confirm it have the same id as their context.
    let context = match it.entries.first() {
        Some(entry) if kind.starts_with("ReadIndex") => &entry.data,
        _ => &it.context,
    };
    let context = (!context.is_empty()).then(|| match &context[..] {
        b"CampaignTransfer" => "CampaignTransfer".to_owned(),
        id => String::from_iter(id.iter().map(|byte| format!("{byte:02x}"))),
    });
    fields.extend(context.iter().map(|it| format!("context: {it}")));
    let entries = it.entries.iter();
    fields.extend(entries.clone().filter(|_| kind == "Prop").map(command));
    let entry = |it: &Entry| described::Entry {
        index: it.index,
        era: format!("term {}", it.term),
        text: command(it),
    };
    Some(Described {
        kind: format!("Msg{kind}{}", if it.reject { " (rejects)" } else { "" }),
        era: (it.term > 0).then(|| format!("term {}", it.term)),
        fields: fields.join(", "),
        purpose: Some(match kind {
            "Vote" | "VoteResp" | "TimeoutNow" => Purpose::Election,
            "Prop" | "App" | "AppResp" | "Snap" => Purpose::Replication,
            _ => Purpose::Control,
        }),
        topic: context.filter(|_| !kind.ends_with("Vote")),
        entries: entries.filter(|_| it.kind == APP).map(entry).collect(),
        acknowledges: (kind == "AppResp" && !it.reject).then_some(0..=it.index),
    })
}

fn command(entry: &Entry) -> String {
    let put = |it: &Put| {
        format!(
            "put {} = {}",
            value(&it.key, false),
            value(&it.value, mentions(&it.key))
        )
    };
    let request = Request::decode(&entry.data[..]).unwrap_or_default();
    let branch = request.txn.iter().flat_map(|it| &it.success);
    let puts = Vec::from_iter(branch.filter_map(|it| it.put.as_ref().map(put)));
    match &request.put {
        _ if entry.kind != 0 => "a change of members".to_owned(),
        _ if entry.data.is_empty() => "no-op".to_owned(),
        Some(it) => put(it),
        None if !puts.is_empty() => format!("a transaction that may {}", puts.join(", ")),
        None => format!("a request of {} bytes", entry.data.len()),
    }
}
