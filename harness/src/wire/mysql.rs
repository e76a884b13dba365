//! The protocol of MySQL and MariaDB.

use std::collections::BTreeMap;

use partita_secrets::patterns::{mentions, names_secret};

use super::{Exchange, FRAGMENT, HIDDEN, LOGIN, Reader, both, error, lines_or, signed, statement, value};

const QUOTES: &[u8] = b"'\"";
const COMPRESSED: u64 = (1 << 5) | (1 << 26);
const TLS: u64 = 1 << 11;
const ATTRIBUTES: u64 = 1 << 27;
/// MariaDB's id for the statement that was prepared last.
const LAST: u64 = 0xffff_ffff;

pub(super) fn greets(bytes: &[u8]) -> bool {
    matches!(bytes, [_, 0, 0, 0, 10, b'0'..=b'9', ..])
}

/// Each packet with its number in the exchange.
fn packets(bytes: &[u8]) -> impl Iterator<Item = (u64, &[u8])> {
    let mut reader = Reader(bytes);
    std::iter::from_fn(move || {
        let length = reader.little(3)?;
        Some((reader.little(1)?, reader.up_to(length)))
    })
}

/// The capabilities that both sides have.
fn agreed(earlier: &[Exchange], now: Exchange) -> Option<u64> {
    let mut greeting = Reader(earlier.first()?[1].get(5..)?);
    let (_version, _salt, low, _status) = (
        greeting.until(0),
        greeting.up_to(13),
        greeting.little(2)?,
        greeting.up_to(3),
    );
    let login = earlier.get(1).unwrap_or(&now)[0];
    Some((low | (greeting.little(2)? << 16)) & Reader(login.get(4..)?).little(4)?)
}

pub(super) fn texts(earlier: &[Exchange], now: Exchange) -> [String; 2] {
    let flags = agreed(earlier, now).unwrap_or(0);
    if flags & (TLS | COMPRESSED) != 0 {
        return both(if flags & TLS != 0 {
            "encrypted"
        } else {
            "(compressed)"
        });
    }
    let mut prepared = BTreeMap::new();
    for [request, reply] in earlier.iter().chain([&now]) {
        let mut answers = packets(reply).filter(|(number, _)| *number == 1);
        // Sending a long parameter and closing a statement get no answer.
        for (_, command) in packets(request).filter(|(_, body)| !matches!(body, [24 | 25, ..])) {
            if let ([22, sql @ ..], answer) = (command, answers.next()) {
                prepared.insert(LAST, (sql, 0, *reply));
                if let Some((_, &[0, a, b, c, d, _, _, low, high, ..])) = answer {
                    let known = (sql, u16::from_le_bytes([low, high]).into(), *reply);
                    prepared.extend([(u32::from_le_bytes([a, b, c, d]).into(), known), (LAST, known)]);
                }
            }
        }
    }
    let (mut lines, mut secret, mut commands) = (Vec::new(), false, Vec::new());
    for (number, body) in packets(now[0]) {
        let mut described = &[][..];
        lines.push(match (number, body) {
            (0, [3, 0, 1, sql @ ..] | [3 | 22, sql @ ..]) => {
                secret |= mentions(sql);
                format!(
                    "{}{}",
                    if body[0] == 22 { "prepare " } else { "" },
                    statement(sql, QUOTES, &[])
                )
            }
            (0, [23, rest @ ..]) => {
                let mut rest = Reader(rest);
                if let Some(&(sql, count, reply)) = rest.little(4).and_then(|id| prepared.get(&id)) {
                    described = reply;
                    secret |= mentions(sql) || mentions(reply) || sql.len() + 5 >= super::RECORDED;
                    statement(
                        sql,
                        QUOTES,
                        &parameters(rest, count, flags, secret).unwrap_or_default(),
                    )
                } else {
                    secret = true;
                    "(execute a statement)".into()
                }
            }
            (0, [24 | 25, ..]) => continue,
            (0, [1]) => "(quit)".into(),
            (0, [2, name @ ..]) => format!("USE {}", value(name, false)),
            (0, [14]) => "(ping)".into(),
            (0, [17, ..]) | (1 | 3 | 5, _) if lines.is_empty() => LOGIN.into(),
            (0, [code, ..]) => format!("(command {code})"),
            _ => FRAGMENT.into(),
        });
        commands.push((body.first().copied().filter(|_| number == 0), described));
    }
    let mut replies = Vec::new();
    results(now[1], &commands, secret, &mut replies);
    let other = if greets(now[1]) || lines == [LOGIN] {
        LOGIN
    } else {
        FRAGMENT
    };
    [lines_or(&lines, "(no statement)"), lines_or(&replies, other)]
}

/// Each command comes with the reply to its preparation, as MariaDB describes columns only once.
fn results(
    bytes: &[u8],
    commands: &[(Option<u8>, &[u8])],
    mut secret: bool,
    lines: &mut Vec<String>,
) -> Option<()> {
    let (mut rest, mut commands) = (packets(bytes).peekable(), commands.iter());
    let (mut command, mut described) = (None, &[][..]);
    while let Some((number, body)) = rest.next() {
        if number == 1 {
            (command, described) = commands.next().copied().unwrap_or_default();
        }
        match (body, command) {
            ([255, low, high, b'#', _, _, _, _, _, text @ ..], _) => {
                lines.push(format!(
                    "ERROR {}: {}",
                    u16::from_le_bytes([*low, *high]),
                    error(text, secret)
                ));
            }
            ([0, ..], Some(22)) => lines.push("(prepared)".into()),
            ([0, count @ ..], Some(3 | 23)) => {
                lines.push(format!("OK, {} affected", length(&mut Reader(count))?))
            }
            ([0, 0, 0, ..], _) => lines.push("OK".into()),
            ([count @ 1..=250] | [count @ 1..=250, 0 | 1], Some(3 | 23)) => {
                let count = usize::from(*count);
                let columns: Vec<_> = if body.get(1) == Some(&0) {
                    packets(described)
                        .filter(|(_, body)| body.starts_with(b"\x03def"))
                        .collect()
                } else {
                    rest.by_ref().take(count).collect()
                };
                lines.push("rows".into());
                let columns = &columns[columns.len().checked_sub(count)?..];
                secret |= columns.iter().any(|(_, column)| mentions(column));
                let types = columns.iter().map(|(_, column)| {
                    column
                        .last_chunk()
                        .map(|[kind, flags, _, _, _, _]| (*kind, flags & 32 != 0))
                });
                let types: Vec<_> = types.collect::<Option<_>>()?;
                rest.next_if(|(_, body)| matches!(body, [254, _, _, _, _]));
                let line = lines.last_mut()?;
                // The flag 64 says that a cursor holds the rows.
                if matches!(rest.peek()?.1, [254, _, _, status, ..] if status & 64 == 0) {
                    *line = "no rows".into();
                }
                while let Some((_, row)) = rest.next_if(|(_, body)| !matches!(body, [254 | 255, ..])) {
                    let mut row = Reader(row);
                    let cells = if command == Some(23) {
                        let nulls = row.up_to(1 + (count as u64 + 2).div_ceil(8));
                        cells(row, &types, nulls, 10, secret)
                    } else {
                        cells(row, &vec![(253, false); count], &[], 0, secret)
                    };
                    *line += &format!(" ({})", cells.join(", "));
                }
            }
            ([254, ..], _) | (_, None | Some(22)) => {}
            _ => return None,
        }
    }
    Some(())
}

fn length(reader: &mut Reader) -> Option<u64> {
    match reader.little(1)? {
        252 => reader.little(2),
        253 => reader.little(3),
        254 => reader.little(8),
        short => Some(short),
    }
}

/// `None` if the client relies on the types of an earlier execution.
fn parameters(mut body: Reader, mut count: u64, flags: u64, secret: bool) -> Option<Vec<String>> {
    body.up_to(5);
    if flags & ATTRIBUTES != 0 {
        count = length(&mut body)?;
    }
    let nulls = body.exactly(count.div_ceil(8))?;
    body.little(1).filter(|&typed| typed == 1)?;
    let mut types = Vec::new();
    for _ in 0..count {
        types.push((body.exactly(1)?[0], body.little(1)? >= 128));
        if flags & ATTRIBUTES != 0 {
            let name = length(&mut body)?;
            body.up_to(name);
        }
    }
    Some(cells(body, &types, nulls, 0, secret))
}

/// Each type says whether it is unsigned. The bits of `nulls` count from `first`.
fn cells(
    mut body: Reader,
    types: &[(u8, bool)],
    nulls: &[u8],
    first: usize,
    mut secret: bool,
) -> Vec<String> {
    let cells = types.iter().zip(first..).map_while(|(&(kind, unsigned), bit)| {
        if nulls
            .get(bit / 8)
            .is_some_and(|byte| (byte >> (bit % 8)) & 1 == 1)
        {
            return Some("NULL".into());
        }
        let width = match kind {
            1 => 1,
            2 | 13 => 2,
            3 | 4 | 9 => 4,
            5 | 8 => 8,
            _ if body.0.first() == Some(&251) => return body.little(1).map(|_| "NULL".into()),
            _ => length(&mut body)?,
        };
        let bytes = body.up_to(width);
        let number = Reader(bytes).little(width);
        let text = match kind {
            _ if secret => HIDDEN.into(),
            1..=3 | 8 | 9 | 13 if unsigned => number?.to_string(),
            1..=3 | 8 | 9 | 13 => signed(number?, width),
            4 => f32::from_bits(number? as u32).to_string(),
            5 => f64::from_bits(number?).to_string(),
            7 | 10..=12 => "(time)".into(),
            _ => value(bytes, false),
        };
        secret |= names_secret(bytes);
        Some(text)
    });
    cells.collect()
}
