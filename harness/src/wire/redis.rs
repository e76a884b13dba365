//! Redis's protocol, versions 2 and 3.

use partita_secrets::patterns::{among, mentions, names_secret};

use super::{Exchange, FRAGMENT, RECORDED, Reader, error, shorten, unknown, value};

pub(super) fn starts(bytes: &[u8]) -> bool {
    command(&mut Reader(bytes)).is_some()
}

pub(super) fn texts([request, reply]: Exchange) -> [String; 2] {
    let (mut reader, mut commands, mut secret) = (Reader(request), Vec::new(), false);
    let mut unseen = request.len() >= RECORDED;
    while !reader.0.is_empty() {
        let Some(words) = command(&mut reader) else {
            unseen = true;
            break;
        };
        // One mention covers all replies, as a transaction answers its commands at its end.
        secret |= words.iter().any(|word| names_secret(word)) || among("acl", words[0]);
        commands.push(command_text(&words));
    }
    let (mut reader, mut replies) = (Reader(reply), Vec::new());
    while let Some((text, _)) = answer(
        &mut reader,
        secret || unseen && replies.len() >= commands.len(),
        0,
    ) {
        replies.push(text);
    }
    [(commands, request), (replies, reply)].map(|(lines, bytes)| match lines[..] {
        [] if secret || mentions(bytes) => FRAGMENT.into(),
        [] => unknown(bytes),
        _ => lines.join("\n"),
    })
}

fn count(digits: &[u8]) -> Option<u64> {
    std::str::from_utf8(digits).ok()?.parse().ok()
}

fn bulk<'a>(reader: &mut Reader<'a>, length: &[u8]) -> Option<&'a [u8]> {
    let bytes = reader.up_to(count(length)?);
    reader.up_to(2);
    Some(bytes)
}

fn command<'a>(reader: &mut Reader<'a>) -> Option<Vec<&'a [u8]>> {
    let words = (0..count(reader.line().strip_prefix(b"*")?)?).map_while(|_| {
        let length = reader.line().strip_prefix(b"$")?;
        bulk(reader, length)
    });
    Some(words.collect::<Vec<_>>()).filter(|words| !words.is_empty())
}

fn command_text(words: &[&[u8]]) -> String {
    let has_fields = among("hset hmset xadd", words[0]);
    let (mut all, mut next, mut shown) = (false, false, Vec::new());
    for (index, word) in words.iter().enumerate() {
        let text = value(word, all || next);
        shown.push(if index == 1 && among("eval eval_ro", words[0]) {
            shorten(&text, 40)
        } else {
            text
        });
        next = names_secret(word) || index == 2 && among("setuser", words[1]);
        all |= next && !(has_fields && index > 1);
    }
    shown.join(" ")
}

/// The text of a reply, and whether it names a secret that would follow it.
fn answer(reader: &mut Reader, secret: bool, depth: u8) -> Option<(String, bool)> {
    let (&kind, line) = reader.line().split_first()?;
    let text = match (kind, line) {
        (b'_', b"") | (b'$' | b'*', b"-1") => "nil".into(),
        (b'#', b"t" | b"f") => (line == b"t").to_string(),
        (b'+', _) => value(line, secret && !among("ok queued pong", line)),
        (b':' | b',' | b'(', [b'0'..=b'9' | b'-' | b'i' | b'n', ..]) => value(line, false),
        (b'-', _) => error(line, secret),
        (b'$' | b'=' | b'!', _) => {
            let bytes = bulk(reader, line)?;
            return Some((value(bytes, secret), names_secret(bytes)));
        }
        (b'*' | b'~' | b'>' | b'%' | b'|', _) if depth < 16 => {
            let (mut items, mut named) = (Vec::new(), false);
            for _ in 0..count(line)?.saturating_mul(if b"%|".contains(&kind) { 2 } else { 1 }) {
                let Some((text, names)) = answer(reader, secret || named, depth + 1) else {
                    reader.0 = &[];
                    items.push("…".into());
                    break;
                };
                items.push(text);
                named = names;
            }
            format!("[{}]", items.join(", "))
        }
        _ => return None,
    };
    Some((text, kind == b'+' && names_secret(line)))
}
