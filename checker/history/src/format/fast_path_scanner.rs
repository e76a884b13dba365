//! A fast scanner for plain events, which most histories consist of: on one line, with known fields, each once; a number as
//! the process; and integers, booleans, nulls, strings without escapes, and lists of these as values. In JSON, also objects.
//!
//! It never reports an error. What it does not take, valid or not, is left to the reader of the format.

#[cfg(test)]
mod tests;

use super::jepsen_log_prefix;
use crate::EventType;
use crate::history::Record;
use crate::history::value_tokens::{Span, Token, Tokens};

/// How deep values may be nested here.
const DEPTH_MAX: usize = 8;

/// How events are written.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Syntax {
    /// An object that fills its line.
    JsonLine,
    /// An object anywhere.
    Json,
    /// A map anywhere.
    Edn,
    /// A line of Jepsen's `history.txt`.
    TextLine,
    /// A line of Jepsen's `history.txt` after the prefix of a log.
    LogLine,
}

/// A plain event. Its values are the indices of their first tokens.
#[derive(Clone, Copy, Debug)]
pub(super) struct PlainEvent {
    /// Where it is in the text; for a syntax of lines, with the line end.
    pub(super) span: Span,
    pub(super) index: Option<u64>,
    pub(super) time: Option<u64>,
    process: u64,
    kind: EventType,
    f: Span,
    key: Option<u32>,
    value: Option<u32>,
    observed: Option<u32>,
    node: Option<Span>,
    error: Option<Span>,
}

impl PlainEvent {
    const EMPTY: PlainEvent = PlainEvent {
        span: Span { start: 0, end: 0 },
        index: None,
        time: None,
        process: 0,
        kind: EventType::Invoke,
        f: Span { start: 0, end: 0 },
        key: None,
        value: None,
        observed: None,
        node: None,
        error: None,
    };

    /// What it says, given what it was scanned from and into.
    #[inline(always)]
    pub(super) fn record<'a>(&self, text: &'a str, tokens: &'a [Token]) -> Record<'a, Tokens<'a>> {
        let at = |first: u32| Tokens {
            rest: &tokens[first as usize..],
            text,
        };
        let null = Tokens {
            rest: &[Token::Null],
            text,
        };
        Record {
            time: self.time.unwrap_or(0),
            process: self.process,
            kind: self.kind,
            f: self.f.of(text),
            key: self.key.map(at).filter(|key| !matches!(key.rest[0], Token::Null)),
            value: self.value.map_or(null, at),
            observed: self.observed.map(at),
            node: self.node.map(|span| span.of(text)),
            error: self.error.map(|span| span.of(text)),
        }
    }
}

/// Finds the plain events in a text of less than 4 GiB. It can't know where an event may begin, so it may also find one within
/// a string or another event. Its reader never arrives there.
pub(super) fn scan(text: &str, syntax: Syntax, events: &mut Vec<PlainEvent>, tokens: &mut Vec<Token>) {
    let bytes = text.as_bytes();
    let mut at = 0;
    while at < bytes.len() {
        if matches!(syntax, Syntax::Json | Syntax::Edn) {
            match bytes[at..].iter().position(|&byte| byte == b'{') {
                Some(skipped) => at += skipped,
                None => return,
            }
        }
        let before = tokens.len();
        let event = events.push_mut(PlainEvent::EMPTY);
        let end = match syntax {
            Syntax::JsonLine => Scanner::<false>::new(bytes, at, tokens).json_line(event),
            Syntax::Json => Scanner::<false>::new(bytes, at, tokens).map(event),
            Syntax::Edn => Scanner::<true>::new(bytes, at, tokens).map(event),
            Syntax::TextLine => Scanner::new(bytes, at, tokens).text_line(event),
            Syntax::LogLine => Scanner::new(bytes, at, tokens).log_line(event),
        };
        if let Some(end) = end {
            event.span = span(at, end);
            at = end;
            continue;
        }
        events.pop();
        tokens.truncate(before);
        at += match syntax {
            Syntax::Json | Syntax::Edn => 1,
            _ => memchr::memchr(b'\n', &bytes[at..]).map_or(bytes.len(), |end| end + 1),
        };
    }
}

fn span(start: usize, end: usize) -> Span {
    Span {
        start: start as u32,
        end: end as u32,
    }
}

#[derive(Clone, Copy)]
enum Field {
    Process,
    Type,
    F,
    Value,
    Key,
    Index,
    Time,
    Observed,
    Node,
    Error,
}

impl Field {
    const fn bit(self) -> u16 {
        1 << self as u16
    }
}

/// Whether a keyword or a number of EDN ends before this byte.
fn ends_atom(byte: u8) -> bool {
    const ENDS: [bool; 256] = {
        let (mut ends, others, mut at) = ([false; 256], b",()[]{}\";\\", 0);
        while at <= b' ' as usize {
            ends[at] = true;
            ends[others[at % others.len()] as usize] = true;
            at += 1;
        }
        ends
    };
    ENDS[usize::from(byte)]
}

const POWERS_OF_TEN: [u64; 9] = [
    1,
    10,
    100,
    1_000,
    10_000,
    100_000,
    1_000_000,
    10_000_000,
    100_000_000,
];

/// How many of eight bytes, the first in the lowest bits, are digits before any other; and the number that they spell.
#[inline(always)]
fn leading_digits(word: u64) -> (usize, u64) {
    const EACH: u64 = u64::MAX / 255;
    let values = word ^ (EACH * u64::from(b'0'));
    // A carry out of a byte spoils only the bytes after one that is no digit.
    let others = (values | values.wrapping_add(EACH * 0x76)) & (EACH * 0x80);
    let digits = others.trailing_zeros() / 8;
    // With zeros before them, neighbours are joined into numbers of two, four and eight digits.
    let ones = values.checked_shl(64 - 8 * digits).unwrap_or(0);
    let twos = ones.wrapping_mul(10).wrapping_add(ones >> 8) & 0x00ff_00ff_00ff_00ff;
    let fours = twos.wrapping_mul(100).wrapping_add(twos >> 16) & 0x0000_ffff_0000_ffff;
    (
        digits as usize,
        fours.wrapping_mul(10_000).wrapping_add(fours >> 32) & 0xffff_ffff,
    )
}

/// Scans one event, in EDN or else in JSON. The methods for whole events return where it ends.
struct Scanner<'s, const EDN: bool> {
    bytes: &'s [u8],
    at: usize,
    tokens: &'s mut Vec<Token>,
}

impl<'s, const EDN: bool> Scanner<'s, EDN> {
    fn new(bytes: &'s [u8], at: usize, tokens: &'s mut Vec<Token>) -> Self {
        Scanner { bytes, at, tokens }
    }

    /// The next byte; at the end, one that nothing accepts.
    fn peek(&self) -> u8 {
        self.bytes.get(self.at).copied().unwrap_or(0)
    }

    /// Skips a byte if it comes next.
    fn eat(&mut self, byte: u8) -> bool {
        let is_next = self.peek() == byte;
        self.at += usize::from(is_next);
        is_next
    }

    fn expect(&mut self, byte: u8) -> Option<()> {
        self.eat(byte).then_some(())
    }

    #[inline(always)]
    fn skip_while(&mut self, is_skipped: impl Fn(u8) -> bool) -> Span {
        let (start, mut at) = (self.at, self.at);
        while self.bytes.get(at).is_some_and(|&byte| is_skipped(byte)) {
            at += 1;
        }
        self.at = at;
        span(start, at)
    }

    #[inline(always)]
    fn blanks(&mut self) {
        self.skip_while(|byte| byte == b' ' || EDN && byte == b',');
    }

    #[inline(always)]
    fn string(&mut self) -> Option<Span> {
        self.expect(b'"')?;
        let text = self.skip_while(|byte| byte >= b' ' && byte != b'"' && byte != b'\\');
        self.expect(b'"').map(|()| text)
    }

    /// A keyword of EDN, or a string of JSON.
    #[inline(always)]
    fn name(&mut self) -> Option<Span> {
        if !EDN {
            return self.string();
        }
        self.expect(b':')?;
        Some(self.skip_while(|byte| !ends_atom(byte))).filter(|name| name.start < name.end)
    }

    /// Skips the keyword or string with this name, if it comes next.
    #[inline(always)]
    fn eat_name(&mut self, name: &[u8]) -> bool {
        let is_next = match self.bytes.get(self.at..self.at + name.len() + 2) {
            Some([b':', text @ .., after]) if EDN => text == name && ends_atom(*after),
            Some([b'"', text @ .., b'"']) if !EDN => text == name,
            _ => false,
        };
        if is_next {
            self.at += name.len() + if EDN { 1 } else { 2 };
        }
        is_next
    }

    #[inline(always)]
    fn kind(&mut self) -> Option<EventType> {
        Some(match () {
            () if self.eat_name(b"invoke") => EventType::Invoke,
            () if self.eat_name(b"ok") => EventType::Ok,
            () if self.eat_name(b"fail") => EventType::Fail,
            () if self.eat_name(b"info") => EventType::Info,
            () => return None,
        })
    }

    /// The name of a field; in JSON, with its colon.
    #[inline(always)]
    fn field(&mut self) -> Option<Field> {
        let field = match self.bytes.get(self.at + 1)? {
            b'p' if self.eat_name(b"process") => Field::Process,
            b't' if self.eat_name(b"type") => Field::Type,
            b't' if self.eat_name(b"time") => Field::Time,
            b'f' if self.eat_name(b"f") => Field::F,
            b'v' if self.eat_name(b"value") => Field::Value,
            b'k' if self.eat_name(b"key") => Field::Key,
            b'i' if self.eat_name(b"index") => Field::Index,
            b'o' if self.eat_name(b"observed") => Field::Observed,
            b'n' if self.eat_name(b"node") => Field::Node,
            b'e' if self.eat_name(b"error") => Field::Error,
            _ => return None,
        };
        (EDN || self.eat(b':')).then_some(field)
    }

    #[inline(always)]
    fn text(&mut self) -> Option<Span> {
        match self.peek() {
            b'"' => self.string(),
            _ => self.name(),
        }
    }

    #[inline(always)]
    fn null(&mut self) -> Option<()> {
        self.word(if EDN { b"nil" } else { b"null" })
    }

    #[inline(always)]
    fn text_or_null(&mut self) -> Option<Option<Span>> {
        match self.peek() {
            b'n' => self.null().map(|()| None),
            _ => self.text().map(Some),
        }
    }

    #[inline(always)]
    fn word(&mut self, word: &[u8]) -> Option<()> {
        self.bytes[self.at..].starts_with(word).then_some(())?;
        self.at += word.len();
        (!EDN || ends_atom(self.peek())).then_some(())
    }

    /// A number from 0 that fits in an `i64`, without leading zeros.
    #[inline(always)]
    fn natural(&mut self) -> Option<u64> {
        let (start, mut at, mut number) = (self.at, self.at, 0_u64);
        // Times and indices are long, and a loop over their digits would end where the processor does not expect it.
        while let Some(&word) = self.bytes.get(at..).and_then(<[u8]>::first_chunk) {
            let (digits, value) = leading_digits(u64::from_le_bytes(word));
            number = number.wrapping_mul(POWERS_OF_TEN[digits]).wrapping_add(value);
            at += digits;
            if digits < word.len() {
                break;
            }
        }
        while let Some(digit @ 0..10) = self.bytes.get(at).map(|byte| byte.wrapping_sub(b'0')) {
            number = number.wrapping_mul(10).wrapping_add(digit.into());
            at += 1;
        }
        self.at = at;
        let is_plain = match self.at - start {
            1 => true,
            2..=19 => self.bytes[start] != b'0' && i64::try_from(number).is_ok(),
            _ => false,
        };
        (is_plain && (!EDN || ends_atom(self.peek()))).then_some(number)
    }

    /// Adds the tokens of a value, and returns the index of the first.
    #[inline(always)]
    fn value(&mut self, depth: usize) -> Option<u32> {
        let first = self.tokens.len() as u32;
        let token = match self.peek() {
            b'0'..=b'9' => Token::Int(self.natural()?.cast_signed()),
            b'[' => return self.list(b']', depth.checked_sub(1)?).map(|()| first),
            b'(' if EDN => return self.list(b')', depth.checked_sub(1)?).map(|()| first),
            b'{' if !EDN => {
                self.at =
                    Scanner::<EDN>::new(self.bytes, self.at, self.tokens).entries(depth.checked_sub(1)?)?;
                return Some(first);
            }
            b'n' => self.null().map(|()| Token::Null)?,
            b't' => self.word(b"true").map(|()| Token::Bool(true))?,
            b'f' => self.word(b"false").map(|()| Token::Bool(false))?,
            b'-' => {
                self.at += 1;
                // To serde_json, -0 is a float.
                Token::Int(-self.natural().filter(|&number| number > 0)?.cast_signed())
            }
            _ => Token::Text(self.text()?),
        };
        self.tokens.push(token);
        Some(first)
    }

    /// After an item: whether another one follows before `close`.
    #[inline(always)]
    fn has_more(&mut self, close: u8) -> Option<bool> {
        self.blanks();
        if self.eat(close) {
            return Some(false);
        }
        if !EDN {
            self.expect(b',')?;
            self.blanks();
        }
        Some(true)
    }

    /// A list has a scanner of its own, so that this one is never lent, and can stay in registers.
    #[inline(always)]
    fn list(&mut self, close: u8, depth: usize) -> Option<()> {
        self.at = Scanner::<EDN>::new(self.bytes, self.at, self.tokens).items(close, depth)?;
        Some(())
    }

    fn items(mut self, close: u8, depth: usize) -> Option<usize> {
        let head = self.tokens.len();
        self.tokens.push(Token::List(0));
        self.at += 1;
        self.blanks();
        if self.eat(close) {
            return Some(self.at);
        }
        for items in 1.. {
            self.value(depth)?;
            if !self.has_more(close)? {
                self.tokens[head] = Token::List(items);
                break;
            }
        }
        Some(self.at)
    }

    /// Like [`items`](Self::items), for an object of JSON.
    fn entries(mut self, depth: usize) -> Option<usize> {
        let head = self.tokens.len();
        self.tokens.push(Token::Map(0));
        self.at += 1;
        self.blanks();
        if self.eat(b'}') {
            return Some(self.at);
        }
        for entries in 1.. {
            let key = self.string()?;
            self.tokens.push(Token::Text(key));
            self.expect(b':')?;
            self.blanks();
            self.value(depth)?;
            if !self.has_more(b'}')? {
                self.tokens[head] = Token::Map(entries);
                break;
            }
        }
        Some(self.at)
    }

    /// `{...}`.
    #[inline(always)]
    fn map(&mut self, event: &mut PlainEvent) -> Option<usize> {
        const REQUIRED: u16 = Field::Process.bit() | Field::Type.bit() | Field::F.bit();
        self.expect(b'{')?;
        self.blanks();
        let mut seen = 0_u16;
        loop {
            let field = self.field()?;
            self.blanks();
            match field {
                Field::Process => event.process = self.natural()?,
                Field::Type => event.kind = self.kind()?,
                Field::F => event.f = self.text()?,
                Field::Value => event.value = Some(self.value(DEPTH_MAX)?),
                Field::Key => event.key = Some(self.value(DEPTH_MAX)?),
                Field::Index => event.index = Some(self.natural()?),
                Field::Time => event.time = Some(self.natural()?),
                Field::Observed => event.observed = Some(self.value(DEPTH_MAX)?),
                Field::Node => event.node = self.text_or_null()?,
                Field::Error => event.error = self.text_or_null()?,
            }
            if seen & field.bit() != 0 {
                return None;
            }
            seen |= field.bit();
            if !self.has_more(b'}')? {
                return (seen & REQUIRED == REQUIRED).then_some(self.at);
            }
        }
    }

    #[inline(always)]
    fn line_end(&mut self) -> Option<usize> {
        self.skip_while(|byte| matches!(byte, b' ' | b'\t' | b'\r'));
        self.expect(b'\n').map(|()| self.at)
    }
}

impl Scanner<'_, false> {
    #[inline(always)]
    fn json_line(&mut self, event: &mut PlainEvent) -> Option<usize> {
        self.blanks();
        self.map(event)?;
        // Lines that were taken out of an array keep its commas.
        self.eat(b',');
        self.line_end()
    }
}

impl Scanner<'_, true> {
    #[inline(always)]
    fn gap(&mut self) -> Option<()> {
        let gap = self.skip_while(|byte| byte == b' ' || byte == b'\t');
        (gap.start < gap.end).then_some(())
    }

    /// `4 :ok :read 3`.
    #[inline(always)]
    fn text_line(&mut self, event: &mut PlainEvent) -> Option<usize> {
        event.process = self.natural()?;
        self.gap()?;
        event.kind = self.kind()?;
        self.gap()?;
        event.f = self.name()?;
        self.gap()?;
        // A keyword in this place may be an error.
        if self.peek() == b':' && matches!(event.kind, EventType::Fail | EventType::Info) {
            return None;
        }
        event.value = Some(self.value(DEPTH_MAX)?);
        self.line_end()
    }

    fn log_line(&mut self, event: &mut PlainEvent) -> Option<usize> {
        let rest = &self.bytes[self.at..];
        let line = rest[..memchr::memchr(b'\n', rest)?].trim_ascii_end();
        let entry = jepsen_log_prefix::entry(line.trim_ascii_start())?;
        self.at += line.len() - entry.operation?.len();
        event.time = entry.time;
        self.text_line(event)
    }
}
