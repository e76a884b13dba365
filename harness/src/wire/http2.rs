//! HTTP/2, which gRPC uses: only the texts in the bodies. Headers are compressed with the help of all earlier ones.

use partita_secrets::patterns::{mask, mentions};

use super::{HIDDEN, Reader};

const PREFACE: &[u8] = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";
const DATA: u8 = 0;

pub(super) fn starts(bytes: &[u8]) -> bool {
    bytes.starts_with(PREFACE)
}

pub(super) fn text(bytes: &[u8]) -> String {
    let (mut frames, mut parts) = (
        Reader(bytes.strip_prefix(PREFACE).unwrap_or(bytes)),
        vec!["(HTTP/2)".into()],
    );
    while let Some((length, head)) = frames.big(3).zip(frames.exactly(6)) {
        match frames.up_to(length) {
            _ if head[0] != DATA => {}
            body if mentions(body) => parts.push(HIDDEN.into()),
            body => {
                let texts = body
                    .split(|it| !matches!(it, b' '..=b'~'))
                    .filter(|it| it.len() > 1);
                parts.extend(texts.map(String::from_utf8_lossy));
            }
        }
    }
    mask(&parts.join(" "))
}
