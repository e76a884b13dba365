//! Converts text to UTF-8 with `\n` line ends.
//!
//! Windows PowerShell writes UTF-16 (`>` and `Out-File`), Excel does for "Unicode Text", and old Mac programs end lines
//! with a carriage return alone. Code pages are not guessed: what is not UTF-8 is refused by the readers, with its
//! place.

use std::io::{self, BufRead, BufReader, Read};

/// The mark that some editors put before UTF-8.
const UTF8_MARK: [u8; 3] = [0xef, 0xbb, 0xbf];
const LITTLE_ENDIAN_MARK: [u8; 2] = [0xff, 0xfe];
const BIG_ENDIAN_MARK: [u8; 2] = [0xfe, 0xff];

/// How much is converted at once, in bytes.
const CHUNK_BYTES: usize = 16 << 10;

/// How a file's text is encoded.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Encoding {
    Utf8,
    Utf16 { big_endian: bool },
}

/// The encoding of a text that begins with these bytes, and how many of them are its mark.
fn encoding(first_bytes: &[u8]) -> (Encoding, usize) {
    let utf16 = |big_endian| Encoding::Utf16 { big_endian };
    match first_bytes {
        bytes if bytes.starts_with(&UTF8_MARK) => (Encoding::Utf8, UTF8_MARK.len()),
        bytes if bytes.starts_with(&LITTLE_ENDIAN_MARK) => (utf16(false), LITTLE_ENDIAN_MARK.len()),
        bytes if bytes.starts_with(&BIG_ENDIAN_MARK) => (utf16(true), BIG_ENDIAN_MARK.len()),
        // Histories begin with ASCII, and no text has zeros between its letters: this needs no mark to be certain.
        [1..=255, 0, 1..=255, 0, ..] => (utf16(false), 0),
        [0, 1..=255, 0, 1..=255, ..] => (utf16(true), 0),
        _ => (Encoding::Utf8, 0),
    }
}

/// The text without a mark, as UTF-8, if it begins with these bytes.
///
/// # Errors
/// When the mark can't be ignored.
pub(super) fn utf8<'a>(
    first_bytes: &[u8],
    mut input: impl BufRead + 'a,
) -> io::Result<Box<dyn BufRead + 'a>> {
    let (encoding, mark) = encoding(first_bytes);
    io::copy(&mut input.by_ref().take(mark as u64), &mut io::sink())?;
    Ok(match encoding {
        Encoding::Utf8 => Box::new(input),
        Encoding::Utf16 { big_endian } => Box::new(BufReader::new(Utf16 {
            input,
            big_endian,
            half: None,
            first: None,
            converted: Vec::new(),
            next: 0,
        })),
    })
}

/// Whether lines end in a carriage return alone.
pub(super) fn has_lone_returns(text: &[u8]) -> bool {
    text.windows(2).any(|pair| pair[0] == b'\r' && pair[1] != b'\n')
}

/// Lines that all end in `\n`.
pub(super) fn with_newlines<'a>(input: impl BufRead + 'a) -> Box<dyn BufRead + 'a> {
    Box::new(BufReader::new(Newlines {
        input,
        after_return: false,
    }))
}

/// The space that pages put where no line may break, and that no reader takes for a space.
const HARD_SPACE: [u8; 2] = [0xc2, 0xa0];

pub(super) fn has_hard_spaces(text: &[u8]) -> bool {
    text.windows(2).any(|pair| pair == HARD_SPACE)
}

/// Text with two plain spaces for each hard one, but for those in quotes.
pub(super) fn with_plain_spaces<'a>(input: impl BufRead + 'a) -> Box<dyn BufRead + 'a> {
    Box::new(BufReader::new(PlainSpaces {
        input,
        in_quotes: false,
        after_backslash: false,
        left: 0,
    }))
}

struct PlainSpaces<R> {
    input: R,
    in_quotes: bool,
    after_backslash: bool,
    /// How many plain spaces are still to be given.
    left: usize,
}

impl<R: BufRead> Read for PlainSpaces<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let mut given = 0;
        while given < buffer.len() {
            if self.left > 0 {
                buffer[given] = b' ';
                self.left -= 1;
                given += 1;
                continue;
            }
            let Some(&byte) = self.input.fill_buf()?.first() else {
                break;
            };
            self.input.consume(1);
            if byte == HARD_SPACE[0]
                && !self.in_quotes
                && self.input.fill_buf()?.first() == Some(&HARD_SPACE[1])
            {
                self.input.consume(1);
                self.left = HARD_SPACE.len();
                continue;
            }
            match byte {
                // A quote that nobody closed ends with its line.
                b'\n' => self.in_quotes = false,
                b'"' if !self.after_backslash => self.in_quotes = !self.in_quotes,
                _ => {}
            }
            self.after_backslash = byte == b'\\' && !self.after_backslash;
            buffer[given] = byte;
            given += 1;
        }
        Ok(given)
    }
}

/// UTF-16 that is read as UTF-8.
struct Utf16<R> {
    input: R,
    big_endian: bool,
    /// The first byte of a unit whose second is still to come.
    half: Option<u8>,
    /// The first unit of a pair whose second is still to come.
    first: Option<u16>,
    converted: Vec<u8>,
    next: usize,
}

impl<R: Read> Utf16<R> {
    fn convert(&mut self) -> io::Result<()> {
        let refused = || {
            io::Error::new(
                io::ErrorKind::InvalidData,
                "it begins as UTF-16, but half a character is in it",
            )
        };
        self.converted.clear();
        self.next = 0;
        let mut chunk = vec![0; CHUNK_BYTES];
        while self.converted.is_empty() {
            let read = self.input.read(&mut chunk)?;
            if read == 0 {
                let whole = self.half.is_none() && self.first.is_none();
                return if whole { Ok(()) } else { Err(refused()) };
            }
            for &byte in &chunk[..read] {
                let Some(half) = self.half.take() else {
                    self.half = Some(byte);
                    continue;
                };
                let unit = match self.big_endian {
                    true => u16::from_be_bytes([half, byte]),
                    false => u16::from_le_bytes([half, byte]),
                };
                let character = match self.first.take() {
                    None if (0xd800..0xdc00).contains(&unit) => {
                        self.first = Some(unit);
                        continue;
                    }
                    None => char::from_u32(unit.into()),
                    Some(first) => char::decode_utf16([first, unit]).next().and_then(Result::ok),
                };
                let character = character.ok_or_else(refused)?;
                self.converted
                    .extend(character.encode_utf8(&mut [0; 4]).as_bytes());
            }
        }
        Ok(())
    }
}

impl<R: Read> Read for Utf16<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        if self.next == self.converted.len() {
            self.convert()?;
        }
        let read = (&self.converted[self.next..]).read(buffer)?;
        self.next += read;
        Ok(read)
    }
}

struct Newlines<R> {
    input: R,
    /// Whether the last byte was a carriage return. A newline after it belongs to the same line end.
    after_return: bool,
}

impl<R: Read> Read for Newlines<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        loop {
            let read = self.input.read(buffer)?;
            let mut kept = 0;
            for at in 0..read {
                let byte = buffer[at];
                if !(byte == b'\n' && self.after_return) {
                    buffer[kept] = if byte == b'\r' { b'\n' } else { byte };
                    kept += 1;
                }
                self.after_return = byte == b'\r';
            }
            // Nothing is the end, and no answer to a lone newline.
            if kept > 0 || read == 0 {
                return Ok(kept);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(bytes: &[u8]) -> Result<String, String> {
        let mut text = String::new();
        let mut input = utf8(bytes, bytes).unwrap();
        match input.read_to_string(&mut text) {
            Ok(_) => Ok(text),
            Err(error) => Err(error.to_string()),
        }
    }

    #[test]
    fn utf16_is_read_in_both_byte_orders_with_and_without_a_mark() {
        let text = "{\"a\": \"é 😀\"}\r\n".repeat(4000);
        let units: Vec<u16> = text.encode_utf16().collect();
        let little: Vec<u8> = units.iter().flat_map(|unit| unit.to_le_bytes()).collect();
        let big: Vec<u8> = units.iter().flat_map(|unit| unit.to_be_bytes()).collect();
        assert_eq!(read(&little).as_ref(), Ok(&text));
        assert_eq!(read(&big).as_ref(), Ok(&text));
        assert_eq!(read(&[&[0xff, 0xfe], &little[..]].concat()).as_ref(), Ok(&text));
        assert_eq!(read(&[&[0xfe, 0xff], &big[..]].concat()).as_ref(), Ok(&text));
        assert_eq!(read(format!("\u{feff}{text}").as_bytes()).as_ref(), Ok(&text));
        assert_eq!(read(text.as_bytes()).as_ref(), Ok(&text));
    }

    #[test]
    fn half_a_character_is_refused() {
        for bytes in [
            &b"\xff\xfea\0b"[..],
            b"\xff\xfea\0\x3d\xd8",
            b"\xff\xfe\x00\xdca\0",
        ] {
            assert!(read(bytes).unwrap_err().contains("half a character"), "{bytes:?}");
        }
    }

    #[test]
    fn hard_spaces_are_kept_in_quotes_only() {
        let text = "a\u{a0}b \"c\u{a0}\\\"\u{a0}d\"\u{a0}é\n";
        assert!(has_hard_spaces(text.as_bytes()) && !has_hard_spaces(b"a b"));
        let read =
            io::read_to_string(with_plain_spaces(BufReader::with_capacity(3, text.as_bytes()))).unwrap();
        assert_eq!(read, "a  b \"c\u{a0}\\\"\u{a0}d\"  é\n");
    }

    #[test]
    fn all_line_endings_are_normalised() {
        let mut text = String::new();
        let input = b"a\rb\r\nc\n\nd\r\r\ne";
        assert!(has_lone_returns(input) && !has_lone_returns(b"a\r\nb\n"));
        with_newlines(&input[..]).read_to_string(&mut text).unwrap();
        assert_eq!(text, "a\nb\nc\n\nd\n\ne");
    }
}
