//! PostgreSQL's protocol, version 3.

use std::collections::BTreeMap;

use partita_secrets::patterns::{mentions, names_secret};

use super::{Exchange, FRAGMENT, LOGIN, Reader, content, error, lines_or, signed, statement, value};

const REQUESTS: &[u8] = b"BCDEFHPQSXcdfp";
const REPLIES: &[u8] = b"123ACDEGHIKNRSTVWZcdnstv";

pub(super) fn starts(bytes: &[u8]) -> bool {
    match bytes {
        [0, 0, _, _, 4, 210, 22, 46..=48, ..] => true,
        [0, 0, _, _, 0, 3, 0, _, names @ ..] => names.windows(5).any(|name| name == b"user\0"),
        _ => false,
    }
}

fn messages<'a>(bytes: &'a [u8], kinds: &'a [u8]) -> impl Iterator<Item = (u8, Reader<'a>)> {
    let mut reader = Reader(bytes);
    std::iter::from_fn(move || {
        let kind = *reader.up_to(1).first().filter(|kind| kinds.contains(kind))?;
        let length = reader.big(4).filter(|length| (4..1 << 27).contains(length))?;
        Some((kind, Reader(reader.up_to(length - 4))))
    })
}

/// What is known of a prepared statement.
#[derive(Clone, Copy)]
struct Prepared<'a> {
    sql: &'a [u8],
    /// The types of its parameters as the client gave them; empty if the message was cut.
    declared: &'a [u8],
    /// The reply to its preparation.
    reply: &'a [u8],
    /// Whether no other statement is described in that reply.
    alone: bool,
}

impl<'a> Prepared<'a> {
    fn described(&self, wanted: u8) -> Option<Reader<'a>> {
        messages(self.reply, REPLIES)
            .find(|(kind, _)| self.alone && *kind == wanted)
            .map(|(_, body)| body)
    }

    fn is_secret(&self) -> bool {
        self.declared.is_empty()
            || mentions(self.sql)
            || messages(self.reply, REPLIES).any(|(kind, body)| kind == b'T' && mentions(body.0))
    }
}

fn parse<'a>(mut body: Reader<'a>, [request, reply]: Exchange<'a>) -> (&'a [u8], Prepared<'a>) {
    let others = messages(request, REQUESTS).filter(|(kind, _)| b"PDQ".contains(kind));
    let alone = others.map(|(kind, _)| kind).eq(*b"PD");
    (
        body.until(0),
        Prepared {
            sql: body.until(0),
            declared: body.0,
            reply,
            alone,
        },
    )
}

pub(super) fn texts(earlier: &[Exchange], now: Exchange) -> [String; 2] {
    let mut prepared = BTreeMap::new();
    for &exchange in earlier {
        let parses = messages(exchange[0], REQUESTS).filter(|(kind, _)| *kind == b'P');
        prepared.extend(parses.map(|(_, body)| parse(body, exchange)));
    }
    let (mut lines, mut secret, mut unbound) = (Vec::new(), false, None);
    let (mut columns, mut known, mut other) = (Vec::new(), 0, FRAGMENT);
    for (kind, mut body) in messages(now[0], REQUESTS) {
        match kind {
            b'Q' => {
                secret |= mentions(body.0);
                known += body.0.split(|&byte| byte == b';').count();
                lines.push(statement(body.until(0), b"'", &[]));
            }
            b'P' => {
                let (name, parsed) = parse(body, now);
                secret |= parsed.is_secret();
                // If the message was cut, its execution may be in what is missing.
                let verb = if parsed.declared.is_empty() {
                    ""
                } else {
                    "prepare "
                };
                lines.push(format!("{verb}{}", statement(parsed.sql, b"'", &[])));
                unbound = Some((name, lines.len()));
                prepared.insert(name, parsed);
            }
            b'B' => {
                let (_portal, name) = (body.until(0), body.until(0));
                if unbound.take() == Some((name, lines.len())) {
                    lines.pop();
                }
                let Some(bound) = prepared.get(name) else {
                    secret = true;
                    lines.push(format!("execute {}", value(name, false)));
                    continue;
                };
                let types = list(&mut bound.described(b't').unwrap_or(Reader(bound.declared)), 4);
                let types = binary(types, &list(&mut body, 2));
                lines.push(statement(
                    bound.sql,
                    b"'",
                    &cells(&mut body, &types, bound.is_secret()),
                ));
                let types = bound.described(b'T').map(fields).unwrap_or_default().0;
                columns.resize(known, Vec::new());
                columns.push(binary(types, &list(&mut body, 2)));
                secret |= bound.is_secret();
                known += 1;
            }
            b'p' => other = LOGIN,
            b'X' => other = "(quit)",
            b'd' | b'c' => other = "(data of COPY)",
            _ if other == FRAGMENT => other = "(no statement)",
            _ => {}
        }
    }
    let request = match now[0] {
        [0, 0, _, _, 4, 210, 22, 46, ..] => "(cancel)".into(),
        bytes if starts(bytes) => LOGIN.into(),
        _ => lines_or(&lines, other),
    };
    columns.resize(known, Vec::new());
    [request, reply(now[1], &columns, secret)]
}

/// `columns` has the binary types of each statement that was seen. The rows of others are hidden.
fn reply(bytes: &[u8], columns: &[Vec<u64>], mut secret: bool) -> String {
    let (mut lines, mut rows, mut done, mut described) = (Vec::new(), String::new(), 0, None);
    let mut other = if matches!(bytes, b"S" | b"N") {
        LOGIN
    } else {
        FRAGMENT
    };
    for (kind, mut body) in messages(bytes, REPLIES) {
        match kind {
            b'T' => {
                secret |= mentions(body.0);
                let (types, formats) = fields(body);
                described = formats.contains(&1).then(|| binary(types, &formats));
            }
            b'D' => {
                let types = described
                    .as_ref()
                    .or(columns.get(done))
                    .map_or(&[][..], Vec::as_slice);
                rows += &format!(
                    " ({})",
                    cells(&mut body, types, secret || done >= columns.len()).join(", ")
                );
            }
            b'C' => {
                lines.push(content(body.until(0)) + &std::mem::take(&mut rows));
                (done, described) = (done + 1, None);
            }
            b'E' => {
                let field = |code| {
                    body.0
                        .split(|&byte| byte == 0)
                        .find_map(|field| field.strip_prefix(&[code]))
                };
                let [level, code, text] =
                    (*b"SCM").map(|code| error(field(code).unwrap_or_default(), secret));
                lines.push(format!("{level} {code}: {text}"));
            }
            b'A' => {
                let (_process, channel) = (body.up_to(4), body.until(0));
                lines.push(format!(
                    "NOTIFY {} {}",
                    content(channel),
                    value(body.until(0), mentions(channel))
                ));
            }
            b'R' => other = LOGIN,
            b'1' => other = "(prepared)",
            b'd' => other = "(data of COPY)",
            _ if other == FRAGMENT => other = "(no result)",
            _ => {}
        }
    }
    lines.extend(rows.strip_prefix(' ').map(String::from));
    lines_or(&lines, other)
}

fn list(body: &mut Reader, width: u64) -> Vec<u64> {
    (0..body.big(2).unwrap_or(0))
        .map_while(|_| body.big(width))
        .collect()
}

/// The types and the formats of columns.
fn fields(mut body: Reader) -> (Vec<u64>, Vec<u64>) {
    let fields = (0..body.big(2).unwrap_or(0)).map_while(|_| {
        let (_name, _origin, kind, _size) = (body.until(0), body.up_to(6), body.big(4)?, body.up_to(6));
        Some((kind, body.big(2)?))
    });
    fields.unzip()
}

/// The types, with 0 for those that are sent as text. A single format counts for all.
fn binary(types: Vec<u64>, formats: &[u64]) -> Vec<u64> {
    types
        .into_iter()
        .zip(formats.iter().cycle())
        .map(|(kind, format)| kind * format)
        .collect()
}

fn cells(body: &mut Reader, types: &[u64], mut secret: bool) -> Vec<String> {
    let cells = (0..body.big(2).unwrap_or(0) as usize).map_while(|index| {
        let length = body.big(4)?;
        if length == u64::from(u32::MAX) {
            return Some("NULL".into());
        }
        let bytes = body.up_to(length);
        let text = match (types.get(index).filter(|_| !secret), length) {
            (Some(16), 1) => (Reader(bytes).big(1)? != 0).to_string(),
            (Some(20 | 21 | 23), 2 | 4 | 8) => signed(Reader(bytes).big(length)?, length),
            (Some(2950), 16) => format!("{:032x}", u128::from_be_bytes(bytes.try_into().ok()?)),
            _ => value(bytes, secret),
        };
        // A table of settings has the name in one cell and the secret in a later one.
        secret |= names_secret(bytes);
        Some(text)
    });
    cells.collect()
}
