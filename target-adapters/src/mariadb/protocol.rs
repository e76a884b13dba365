//! Encodes and decodes MariaDB's client protocol, as far as statements without parameters need it. MySQL has the same.
//!
//! It is described under "Clientserver Protocol" in MariaDB's documentation, whose names of flags and fields are used here.

use std::fmt;

const COM_QUERY: u8 = 3;
/// In the low byte of the server's status.
const SERVER_MORE_RESULTS_EXISTS: u8 = 8;

/// A row: the text of each column, or nothing for NULL.
pub(super) type Row = Vec<Option<String>>;

/// The result of a statement.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum QueryResult {
    /// The result has no rows.
    Done {
        /// The last value that the server gave to a column with `AUTO_INCREMENT`.
        id: u64,
        /// How many rows it affected.
        changed: u64,
    },
    Rows(Vec<Row>),
}

/// An error that the server reports.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct ServerError {
    pub(super) number: u16,
    pub(super) text: String,
}

impl fmt::Display for ServerError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "error {}: {}", self.number, self.text)
    }
}

/// A packet other than a row or those of the login.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Packet {
    /// `OK_Packet`.
    Ok { id: u64, changed: u64, has_more: bool },
    /// `ERR_Packet`.
    Error(ServerError),
    /// `EOF_Packet`, or a request for another way to authenticate.
    End,
    /// The number of columns of a result set.
    Columns(u64),
}

pub(super) fn query(statement: &str) -> Vec<u8> {
    [&[COM_QUERY], statement.as_bytes()].concat()
}

/// Parses a packet that is not a row; `None` if it is malformed.
pub(super) fn packet(packet: &[u8]) -> Option<Packet> {
    match packet.first()? {
        0x00 => {
            let mut fields = Fields(&packet[1..]);
            let (changed, id) = (fields.length()??, fields.length()??);
            Some(Packet::Ok {
                id,
                changed,
                has_more: has_more(fields.0.first()),
            })
        }
        0xff => error(packet).map(Packet::Error),
        0xfe => Some(Packet::End),
        _ => Fields(packet).length()?.map(Packet::Columns),
    }
}

/// Parses a row with this many columns; `None` if it is malformed.
pub(super) fn row(packet: &[u8], columns: u64) -> Option<Row> {
    let mut fields = Fields(packet);
    let column = |_| match fields.length()? {
        None => Some(None),
        Some(length) => {
            let text = fields.take(usize::try_from(length).ok()?)?;
            Some(Some(String::from_utf8_lossy(text).into_owned()))
        }
    };
    let row = (0..columns).map(column).collect::<Option<Row>>()?;
    fields.0.is_empty().then_some(row)
}

/// Whether this packet ends the rows: no row that begins with this byte is so short.
pub(super) fn ends_rows(packet: &[u8]) -> bool {
    packet.first() == Some(&0xfe) && packet.len() < 9
}

/// Whether another result follows the `EOF_Packet` that ends these rows.
pub(super) fn has_more_after_rows(end: &[u8]) -> bool {
    has_more(end.get(3))
}

fn has_more(status: Option<&u8>) -> bool {
    status.is_some_and(|status| status & SERVER_MORE_RESULTS_EXISTS != 0)
}

fn error(packet: &[u8]) -> Option<ServerError> {
    let mut fields = Fields(&packet[1..]);
    let number = u16::from_le_bytes(fields.take(2)?.try_into().ok()?);
    // The SQLSTATE comes first, except in the first packet of a connection.
    let text = match fields.0 {
        [b'#', _, _, _, _, _, text @ ..] => text,
        text => text,
    };
    Some(ServerError {
        number,
        text: String::from_utf8_lossy(text).into_owned(),
    })
}

/// The unread rest of a packet.
struct Fields<'a>(&'a [u8]);

impl<'a> Fields<'a> {
    fn take(&mut self, length: usize) -> Option<&'a [u8]> {
        let (taken, rest) = self.0.split_at_checked(length)?;
        self.0 = rest;
        Some(taken)
    }

    /// A length-encoded integer, or `Some(None)` for NULL.
    fn length(&mut self) -> Option<Option<u64>> {
        let bytes = match self.take(1)? {
            [small @ 0..=0xfa] => return Some(Some(u64::from(*small))),
            [0xfb] => return Some(None),
            [0xfc] => 2,
            [0xfd] => 3,
            [0xfe] => 8,
            _ => return None,
        };
        let taken = self.take(bytes)?.iter().rev();
        Some(Some(taken.fold(0, |number, byte| number << 8 | u64::from(*byte))))
    }
}

/// A text as a literal, with `sql_mode` as we set it.
pub(super) fn quoted(text: &str) -> String {
    let escaped = text.replace('\\', "\\\\").replace('\'', "\\'");
    format!("'{escaped}'")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn packets_are_read_as_they_are_described() {
        assert_eq!(
            packet(&[0, 1, 0xfc, 7, 1, 2, 0, 0, 0]),
            Some(Packet::Ok {
                id: 263,
                changed: 1,
                has_more: false
            })
        );
        assert_eq!(packet(&[0xfe, 0, 0, 2, 0]), Some(Packet::End));
        assert_eq!(packet(&[3]), Some(Packet::Columns(3)));
        let deadlock = ServerError {
            number: 1213,
            text: "Deadlock found".into(),
        };
        let bytes = b"\xff\xbd\x04#40001Deadlock found";
        assert_eq!(packet(bytes), Some(Packet::Error(deadlock.clone())));
        assert_eq!(
            packet(b"\xff\xbd\x04Deadlock found"),
            Some(Packet::Error(deadlock))
        );
        for unreadable in [&b""[..], b"\0", b"\0\x01\xfc", b"\xfb/etc/passwd", b"\xff"] {
            assert_eq!(packet(unreadable), None, "{unreadable:?}");
        }
    }

    #[test]
    fn a_row_has_as_many_columns_as_were_announced() {
        let long = [&[0xfc, 0x2c, 1][..], &[b'a'; 300]].concat();
        let bytes = [&b"\x02ab\xfb\x00"[..], &long].concat();
        let expected = vec![
            Some("ab".into()),
            None,
            Some(String::new()),
            Some("a".repeat(300)),
        ];
        assert_eq!(row(&bytes, 4), Some(expected));
        assert_eq!(row(&bytes, 3), None);
        assert_eq!(row(&bytes, 5), None);
        assert_eq!(row(b"\x05ab", 1), None);
        assert!(ends_rows(&[0xfe, 0, 0, 2, 0]) && !ends_rows(&[0xfe; 9]) && !ends_rows(b"\x02ab"));
    }

    #[test]
    fn a_literal_ends_where_the_text_ends() {
        assert_eq!(quoted(r#"["it's \"x\""]"#), r#"'["it\'s \\"x\\""]'"#);
        assert_eq!(quoted(r"\"), r"'\\'");
    }
}
