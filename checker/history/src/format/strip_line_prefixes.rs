//! Removes line prefixes that a viewer, a mail or Markdown added to a history.
//!
//! ```text
//!      1    0 :invoke :write 7        > {"process":0,"type":"invoke", ...
//!      2    0 :ok :write 7            > {"process":0,"type":"ok", ...
//! ```
//! Prefixes are looked for only if the text is not a history as it is, and removed only if it then is one. They are
//! replaced by blanks, so that columns in errors match the file.

use std::cell::OnceCell;
use std::io::{self, BufRead, BufReader, Read};
use std::rc::Rc;

use super::LINE_BYTES_MAX;

/// What marks a line of Markdown that is a code fence.
const FENCE: &[u8] = b"```";

/// The first line number that was left out between two others. It is set while the text is read.
pub(super) type SkippedLine = Rc<OnceCell<u64>>;

/// What stands before every line.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Prefix {
    /// Line numbers, which increase, and what separates them from the line.
    Numbers,
    /// The mark of a quotation or a list: `>`, `-` or `*`.
    Mark(u8),
    /// Nothing: there are only code fences.
    Fences,
}

/// The text without its last line, unless that is all: it may be cut.
pub(super) fn whole_lines(text: &[u8]) -> &[u8] {
    match text.iter().rposition(|&byte| byte == b'\n') {
        Some(end) => &text[..=end],
        None => text,
    }
}

/// The candidate prefixes for this text, whose last line may be incomplete. Code fences come first, because numbers
/// inside them may be processes.
pub(super) fn find(text: &[u8]) -> Vec<Prefix> {
    let mut lines: Vec<&[u8]> = whole_lines(text).split(|&byte| byte == b'\n').collect();
    let mut found = Vec::new();
    if lines.iter().any(|line| is_fence(line)) {
        found.push(Prefix::Fences);
    }
    lines.retain(|line| !is_blank(line));
    let first = lines.first().and_then(|line| line.trim_ascii_start().first());
    let before_all = match first {
        Some(b'0'..=b'9') => Prefix::Numbers,
        Some(&mark @ (b'>' | b'-' | b'*')) => Prefix::Mark(mark),
        _ => return found,
    };
    let mut last = None;
    if lines.iter().all(|line| before_all.len(line, &mut last).is_some()) {
        found.push(before_all);
    }
    found
}

fn is_fence(line: &[u8]) -> bool {
    line.trim_ascii_start().starts_with(FENCE)
}

fn is_blank(line: &[u8]) -> bool {
    line.trim_ascii().is_empty() || is_fence(line)
}

impl Prefix {
    /// How long it is before this line, which follows one that had the number `last`.
    fn len(self, line: &[u8], last: &mut Option<u64>) -> Option<usize> {
        let indent = line.len() - line.trim_ascii_start().len();
        let rest = &line[indent..];
        match self {
            Prefix::Fences => Some(0),
            Prefix::Mark(mark) => (rest.first() == Some(&mark)).then_some(indent + 1),
            Prefix::Numbers => {
                let digits = rest.iter().take_while(|byte| byte.is_ascii_digit()).count();
                let number: u64 = std::str::from_utf8(&rest[..digits]).ok()?.parse().ok()?;
                if last.replace(number).is_some_and(|last| last >= number) {
                    return None;
                }
                match rest.get(digits) {
                    None | Some(b' ' | b'\t' | b'\r') => Some(indent + digits),
                    Some(b':' | b'|' | b')' | b'.') => Some(indent + digits + 1),
                    _ => None,
                }
            }
        }
    }

    /// The text with blanks for this and for code fences.
    pub(super) fn blanked<'a>(self, input: impl BufRead + 'a, skipped: SkippedLine) -> Box<dyn BufRead + 'a> {
        Box::new(BufReader::new(Blanked {
            input,
            prefix: self,
            skipped,
            number: 0,
            last: None,
            begins: true,
            piece: Vec::new(),
            next: 0,
        }))
    }
}

struct Blanked<R> {
    input: R,
    prefix: Prefix,
    skipped: SkippedLine,
    /// The line number, from 1.
    number: u64,
    /// The number that the line before had in front.
    last: Option<u64>,
    /// Whether the next piece begins a line.
    begins: bool,
    /// A line, or as much of it as is held.
    piece: Vec<u8>,
    next: usize,
}

impl<R: BufRead> Blanked<R> {
    fn advance(&mut self) -> io::Result<()> {
        self.piece.clear();
        self.next = 0;
        let most = LINE_BYTES_MAX as u64 + 1;
        self.input
            .by_ref()
            .take(most)
            .read_until(b'\n', &mut self.piece)?;
        if self.begins && !self.piece.is_empty() {
            self.number += 1;
            let expected = self.last.and_then(|last| last.checked_add(1));
            let blank = match is_blank(&self.piece) {
                true => self.piece.trim_ascii_end().len(),
                false => self
                    .prefix
                    .len(&self.piece, &mut self.last)
                    .ok_or_else(|| self.refused())?,
            };
            if let Some(expected) = expected.filter(|&it| self.last > Some(it)) {
                self.skipped.get_or_init(|| expected);
            }
            self.piece[..blank].fill(b' ');
        }
        self.begins = self.piece.last() == Some(&b'\n');
        Ok(())
    }

    fn refused(&self) -> io::Error {
        let expected = match self.prefix {
            Prefix::Numbers => "a line number that is larger than the one before".to_owned(),
            Prefix::Mark(mark) => format!("`{}`", char::from(mark)),
            Prefix::Fences => "anything".to_owned(),
        };
        let text = format!(
            "line {} does not begin with {expected}, as the lines before it do",
            self.number
        );
        io::Error::new(io::ErrorKind::InvalidData, text)
    }
}

impl<R: BufRead> Read for Blanked<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        if self.next == self.piece.len() {
            self.advance()?;
        }
        let read = (&self.piece[self.next..]).read(buffer)?;
        self.next += read;
        Ok(read)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn blanked(text: &str) -> Option<Result<String, String>> {
        let prefix = find(text.as_bytes()).into_iter().next()?;
        let mut read = String::new();
        let result = prefix
            .blanked(text.as_bytes(), Rc::default())
            .read_to_string(&mut read);
        Some(result.map(|_| read).map_err(|error| error.to_string()))
    }

    #[test]
    fn line_prefixes_are_replaced_by_blanks() {
        for (text, expected) in [
            (
                "  9\t0 :ok\n 10\t\n 12\t1 :ok\n",
                "   \t0 :ok\n   \t\n   \t1 :ok\n",
            ),
            ("1: {}\n2: {}", "   {}\n   {}"),
            ("> {}\n\n> {}\n", "  {}\n\n  {}\n"),
            ("- {}\n- {}\n", "  {}\n  {}\n"),
            ("```json\n{}\n```\n", "       \n{}\n   \n"),
        ] {
            assert_eq!(blanked(text), Some(Ok(expected.to_owned())), "{text:?}");
        }
    }

    #[test]
    fn a_prefix_of_only_some_lines_is_kept() {
        for text in ["", "{}\n", "1 a\n1 b\n", "> a\nb\n", "hello\n", "7,8\n9,10\n"] {
            assert_eq!(blanked(text), None, "{text:?}");
        }
        let mut late = "1 a\n2 b\n".to_owned();
        let prefix = find(late.as_bytes())[0];
        late.push_str("c\n");
        let error = io::read_to_string(prefix.blanked(late.as_bytes(), Rc::default())).unwrap_err();
        assert_eq!(
            error.to_string(),
            "line 3 does not begin with a line number that is larger than the one before, as the lines before it do"
        );
    }
}
