//! Reads the input in blocks of whole lines. While the reader works on one block, other threads scan the next ones for
//! [plain events](super::fast_path_scanner).

use std::collections::VecDeque;
use std::io::{self, BufRead, Read};
use std::sync::{Arc, Mutex, PoisonError};

use super::fast_path_scanner::{self, PlainEvent, Syntax};
use crate::history::Record;
use crate::history::value_tokens::{Token, Tokens};

/// The usual size of a block: large enough to be worth waking a thread, and small enough for the caches.
const BLOCK_BYTES: u64 = 512 << 10;
/// A block grows to this size in search of a line end.
const BLOCK_BYTES_MAX: usize = 4 << 20;
/// How many blocks are read ahead.
const AHEAD: usize = 2;

#[derive(Default)]
struct Block {
    /// Its content is in `text` once that is known to be UTF-8, and otherwise here.
    bytes: Vec<u8>,
    text: String,
    /// The syntax to scan it for; none once that is done.
    unscanned: Option<Syntax>,
    events: Vec<PlainEvent>,
    tokens: Vec<Token>,
}

impl Block {
    #[inline]
    fn content(&self) -> &[u8] {
        match self.text.is_empty() {
            true => &self.bytes,
            false => self.text.as_bytes(),
        }
    }

    fn scan(&mut self) {
        let Some(syntax) = self.unscanned.take() else {
            return;
        };
        match String::from_utf8(std::mem::take(&mut self.bytes)) {
            Ok(text) => self.text = text,
            Err(error) => self.bytes = error.into_bytes(),
        }
        fast_path_scanner::scan(&self.text, syntax, &mut self.events, &mut self.tokens);
    }

    /// Empties it, and keeps its memory.
    fn clear(&mut self) {
        if !self.text.is_empty() {
            self.bytes = std::mem::take(&mut self.text).into_bytes();
        }
        self.bytes.clear();
        self.events.clear();
        self.tokens.clear();
    }
}

/// A plain event that was taken from the input.
pub(super) struct Plain<'b> {
    pub(super) index: Option<u64>,
    pub(super) time: Option<u64>,
    pub(super) record: Record<'b, Tokens<'b>>,
    /// Its length in the input.
    pub(super) bytes: u32,
}

/// A buffered input.
pub(super) struct Blocks<'a> {
    input: &'a mut dyn Read,
    syntax: Option<Syntax>,
    current: Block,
    /// The next byte of the current block, and the first event that may begin there or later.
    at: usize,
    event: usize,
    /// The thread that locks a block first scans it, so the reader never waits for one that has not begun.
    ahead: VecDeque<Arc<Mutex<Block>>>,
    /// The beginning of a line that the last block did not hold.
    carried: Vec<u8>,
    has_ended: bool,
    /// Why it ended early. This is reported after the bytes before it.
    error: Option<io::Error>,
}

impl<'a> Blocks<'a> {
    /// Without a syntax, there are no plain events.
    pub(super) fn new(input: &'a mut dyn Read, syntax: Option<Syntax>) -> Blocks<'a> {
        Blocks {
            input,
            syntax,
            current: Block::default(),
            at: 0,
            event: 0,
            ahead: VecDeque::new(),
            carried: Vec::new(),
            has_ended: false,
            error: None,
        }
    }

    /// Takes the plain event that begins at the next byte, if there is one.
    #[inline(always)]
    pub(super) fn plain(&mut self) -> Option<Plain<'_>> {
        if self.at == self.current.content().len() {
            self.advance();
        }
        let Block {
            text, events, tokens, ..
        } = &self.current;
        while (events.get(self.event)?.span.start as usize) < self.at {
            self.event += 1;
        }
        let event = Some(&events[self.event]).filter(|event| event.span.start as usize == self.at)?;
        self.at = event.span.end as usize;
        self.event += 1;
        Some(Plain {
            index: event.index,
            time: event.time,
            record: event.record(text, tokens),
            bytes: event.span.end - event.span.start,
        })
    }

    /// Goes on to the next block, which is empty at the end of the input.
    fn advance(&mut self) {
        let mut spare = std::mem::take(&mut self.current);
        spare.clear();
        (self.at, self.event) = (0, 0);
        self.current = match self.ahead.pop_front() {
            Some(next) => std::mem::take(&mut *next.lock().unwrap_or_else(PoisonError::into_inner)),
            None => self.read_block(std::mem::take(&mut spare)),
        };
        while self.syntax.is_some() && !self.has_ended && self.ahead.len() < AHEAD {
            let block = Arc::new(Mutex::new(self.read_block(std::mem::take(&mut spare))));
            self.ahead.push_back(Arc::clone(&block));
            rayon::spawn(move || block.lock().unwrap_or_else(PoisonError::into_inner).scan());
        }
        self.current.scan();
    }

    fn read_block(&mut self, mut block: Block) -> Block {
        let bytes = &mut block.bytes;
        bytes.append(&mut self.carried);
        while !self.has_ended && bytes.len() < BLOCK_BYTES_MAX {
            let before = bytes.len();
            match (&mut *self.input).take(BLOCK_BYTES).read_to_end(bytes) {
                Ok(read) => self.has_ended = (read as u64) < BLOCK_BYTES,
                Err(error) => (self.has_ended, self.error) = (true, Some(error)),
            }
            if let Some(end) = memchr::memrchr(b'\n', &bytes[before..]).filter(|_| !self.has_ended) {
                self.carried.extend(bytes.drain(before + end + 1..));
                break;
            }
        }
        block.unscanned = self.syntax;
        block
    }
}

impl Read for Blocks<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let read = self.fill_buf()?.read(buffer)?;
        self.consume(read);
        Ok(read)
    }
}

impl BufRead for Blocks<'_> {
    #[inline]
    fn fill_buf(&mut self) -> io::Result<&[u8]> {
        if self.at == self.current.content().len() {
            self.advance();
            if let Some(error) = self.error.take_if(|_| self.current.content().is_empty()) {
                return Err(error);
            }
        }
        Ok(&self.current.content()[self.at..])
    }

    #[inline]
    fn consume(&mut self, bytes: usize) {
        self.at += bytes;
    }
}
