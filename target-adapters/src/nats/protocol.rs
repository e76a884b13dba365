//! Encodes and decodes NATS' client protocol: lines of text, some of which announce a payload.

use crate::tcp::{ParseError, split_payload};

/// What a server sends, as far as it matters here.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Frame {
    /// `INFO`, which it also sends when something has changed, and `+OK`: nothing to do.
    Notice,
    /// The server wants a `PONG`.
    Ping,
    Pong,
    /// `-ERR`, after which it mostly closes the connection.
    Error(String),
    Message {
        subject: String,
        /// Empty if it wants no answer.
        reply_to: String,
        content: Content,
    },
}

/// What a message holds.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Content {
    pub(super) headers: String,
    pub(super) payload: Vec<u8>,
}

impl Content {
    /// `NATS/1.0 503 No Responders`: headers may begin with a code.
    pub(super) fn status(&self) -> Option<u16> {
        let code = self.headers.lines().next()?.strip_prefix("NATS/1.0")?;
        code.split_ascii_whitespace().next()?.parse().ok()
    }

    /// The value of a header that is a number.
    pub(super) fn number(&self, name: &str) -> Option<u64> {
        let mut lines = self.headers.lines();
        let value = lines.find_map(|line| line.strip_prefix(name)?.strip_prefix(':'))?;
        value.trim().parse().ok()
    }
}

/// Far more than anything that Partita asks for.
const LINE_BYTES_MAX: usize = 64 << 10;
/// A server takes 1 MiB. Its API returns a message in base64.
const PAYLOAD_BYTES_MAX: usize = 2 << 20;

/// Asks for all that is sent to these subjects.
pub(super) fn subscribe(subject: &str) -> String {
    format!("SUB {subject} 1\r\n")
}

/// A message that wants an answer, perhaps with a header.
pub(super) fn publish(
    subject: &str,
    answer_to: &str,
    header: Option<(&str, String)>,
    payload: &[u8],
) -> Vec<u8> {
    let (line, headers) = match header {
        None => (
            format!("PUB {subject} {answer_to} {}\r\n", payload.len()),
            String::new(),
        ),
        Some((name, value)) => {
            let headers = format!("NATS/1.0\r\n{name}: {value}\r\n\r\n");
            let all = headers.len() + payload.len();
            let line = format!("HPUB {subject} {answer_to} {} {all}\r\n", headers.len());
            (line, headers)
        }
    };
    [line.as_bytes(), headers.as_bytes(), payload, b"\r\n"].concat()
}

/// The first frame in `bytes`, and what follows it.
pub(super) fn parse(bytes: &[u8]) -> Result<(Frame, &[u8]), ParseError> {
    let Some(end) = bytes.windows(2).position(|two| two == b"\r\n") else {
        return Err(match bytes.len() > LINE_BYTES_MAX {
            true => ParseError::Malformed,
            false => ParseError::Incomplete,
        });
    };
    let (line, rest) = (&bytes[..end], &bytes[end + 2..]);
    let line = std::str::from_utf8(line).map_err(|_| ParseError::Malformed)?;
    let mut words = line.split_ascii_whitespace();
    let frame = match words.next() {
        Some("INFO" | "+OK") => Frame::Notice,
        Some("PING") => Frame::Ping,
        Some("PONG") => Frame::Pong,
        Some("-ERR") => Frame::Error(line["-ERR".len()..].trim().to_owned()),
        Some(kind @ ("MSG" | "HMSG")) => {
            return message(kind == "HMSG", &words.collect::<Vec<_>>(), rest);
        }
        _ => return Err(ParseError::Malformed),
    };
    Ok((frame, rest))
}

/// `MSG subject sid [reply-to] bytes` or `HMSG subject sid [reply-to] header-bytes bytes`, and what it announces.
fn message<'a>(has_headers: bool, words: &[&str], rest: &'a [u8]) -> Result<(Frame, &'a [u8]), ParseError> {
    let size = |word: &str| match word.parse::<usize>() {
        Ok(size) if size <= PAYLOAD_BYTES_MAX => Ok(size),
        _ => Err(ParseError::Malformed),
    };
    let (subject, reply_to, headers, all) = match (has_headers, words) {
        (false, [subject, _, reply_to @ .., all]) if reply_to.len() <= 1 => {
            (subject, reply_to, 0, size(all)?)
        }
        (true, [subject, _, reply_to @ .., headers, all]) if reply_to.len() <= 1 => {
            (subject, reply_to, size(headers)?, size(all)?)
        }
        _ => return Err(ParseError::Malformed),
    };
    let (content, rest) = split_payload(rest, all)?;
    let (headers, payload) = content.split_at_checked(headers).ok_or(ParseError::Malformed)?;
    let frame = Frame::Message {
        subject: (*subject).to_owned(),
        reply_to: reply_to.concat(),
        content: Content {
            headers: String::from_utf8_lossy(headers).into_owned(),
            payload: payload.to_vec(),
        },
    };
    Ok((frame, rest))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn message(reply_to: &str, headers: &str, payload: &str) -> Frame {
        let (headers, payload) = (headers.into(), payload.into());
        Frame::Message {
            subject: "a.b".into(),
            reply_to: reply_to.into(),
            content: Content { headers, payload },
        }
    }

    #[test]
    fn messages_say_how_long_they_are() {
        assert_eq!(publish("a", "b.1", None, b"7\r\n"), b"PUB a b.1 3\r\n7\r\n\r\n");
        let header = Some(("Name", "3".to_owned()));
        assert_eq!(
            publish("a", "b.1", header, b"7"),
            b"HPUB a b.1 21 22\r\nNATS/1.0\r\nName: 3\r\n\r\n7\r\n"
        );
    }

    #[test]
    fn frames_of_every_kind_are_read_and_what_follows_is_left() {
        let cases = [
            ("INFO {\"server_id\":\"x\"} \r\n", Frame::Notice),
            ("+OK\r\n", Frame::Notice),
            ("PING\r\n", Frame::Ping),
            ("PONG\r\n", Frame::Pong),
            (
                "-ERR 'Stale Connection'\r\n",
                Frame::Error("'Stale Connection'".into()),
            ),
            ("MSG a.b 1 4\r\n7\r\n8\r\n", message("", "", "7\r\n8")),
            ("MSG a.b 1 c.d 0\r\n\r\n", message("c.d", "", "")),
            (
                "HMSG a.b 1  16 16\r\nNATS/1.0 503\r\n\r\n\r\n",
                message("", "NATS/1.0 503\r\n\r\n", ""),
            ),
            (
                "HMSG a.b 1 c 18 19\r\nNATS/1.0\r\nA: b\r\n\r\n7\r\n",
                message("c", "NATS/1.0\r\nA: b\r\n\r\n", "7"),
            ),
        ];
        for (bytes, frame) in cases {
            let followed = format!("{bytes}+next");
            assert_eq!(
                parse(followed.as_bytes()),
                Ok((frame, &b"+next"[..])),
                "{bytes:?}"
            );
            for end in 0..bytes.len() {
                assert_eq!(
                    parse(&bytes.as_bytes()[..end]),
                    Err(ParseError::Incomplete),
                    "{bytes:?} {end}"
                );
            }
        }
    }

    #[test]
    fn malformed_input_is_refused() {
        let long = "x".repeat(LINE_BYTES_MAX + 1);
        let cases = [
            "\r\n",
            "HTTP/1.1 400\r\n",
            "MSG\r\n",
            "MSG a 1 x\r\n",
            "MSG a 1 99999999999\r\n",
            "MSG a 1 1\r\nabc",
            "HMSG a 1 2 1\r\na\r\n",
            &long,
        ];
        for bytes in cases {
            let shown = &bytes[..bytes.len().min(20)];
            assert_eq!(parse(bytes.as_bytes()), Err(ParseError::Malformed), "{shown:?}");
        }
    }
}
