//! HTTP/1: the first line, the headers that say something, and the body.

use partita_secrets::patterns::{among, mentions};

use super::{HIDDEN, Reader, content, shorten, unknown, value};

const ROUTINE: &str = "host user-agent date server connection keep-alive transfer-encoding vary expect te \
    cache-control pragma x-powered-by x-content-type-options x-frame-options traceparent";

pub(crate) fn starts(bytes: &[u8]) -> bool {
    let line = Reader(bytes).line();
    line.starts_with(b"HTTP/1.") || line.ends_with(b" HTTP/1.1") || line.ends_with(b" HTTP/1.0")
}

pub(super) fn text(bytes: &[u8]) -> String {
    let (mut reader, mut lines) = (Reader(bytes), Vec::new());
    while starts(reader.0) {
        let words = reader
            .line()
            .split(|&byte| byte == b' ')
            .filter(|word| !word.starts_with(b"HTTP/1."));
        let first = shorten(&words.map(content).collect::<Vec<_>>().join(" "), 200);
        let mut length = if first.starts_with(['2', '3', '4', '5']) {
            u64::MAX
        } else {
            0
        };
        let (mut chunked, mut compressed, mut multipart) = (false, false, false);
        lines.push(first);
        while let header @ [_, ..] = reader.line() {
            let mut header = Reader(header);
            let (name, said) = (header.until(b':'), header.0.trim_ascii());
            match &name.to_ascii_lowercase()[..] {
                b"content-length" => length = number(said, 10).unwrap_or(u64::MAX),
                b"transfer-encoding" => chunked = true,
                b"content-encoding" => compressed = among("gzip deflate br zstd", said),
                b"content-type" => multipart = said.starts_with(b"multipart"),
                _ if said.is_empty() || among(ROUTINE, name) => {}
                _ if among("accept content sec", Reader(name).until(b'-')) => {}
                _ => lines.push(format!("{}: {}", content(name), value(said, mentions(name)))),
            }
        }
        let mut body = reader.up_to(if chunked { 0 } else { length }).to_vec();
        while chunked && !reader.0.is_empty() {
            let size = number(Reader(reader.line()).until(b';'), 16).unwrap_or(0);
            body.extend(reader.up_to(size));
            reader.line();
            chunked = size > 0;
        }
        match &body[..] {
            [] => {}
            _ if compressed => lines.push("(compressed)".into()),
            body if multipart && mentions(body) => lines.push(HIDDEN.into()),
            body => lines.push(content(body)),
        }
    }
    match reader.0 {
        [] => {}
        parts @ [b'-', b'-', ..] if mentions(parts) => lines.push(HIDDEN.into()),
        rest => lines.push(unknown(rest)),
    }
    lines.join("\n")
}

fn number(digits: &[u8], radix: u32) -> Option<u64> {
    u64::from_str_radix(std::str::from_utf8(digits).ok()?, radix).ok()
}
