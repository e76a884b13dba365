//! The file in which all nodes of a cluster record their [`Steps`].
//!
//! A node appends its steps in one write, before it carries out their effects. So the step that sent a message precedes
//! the step that received it, and no clock is needed.
//!
//! A node may be killed during that write, and the others append after the fragment. So each frame has a checksum and
//! is delimited by a byte that occurs nowhere else (SLIP, RFC 1055). Fragments are skipped, since their steps had no
//! effect.

use std::fs::File;
use std::io::{self, BufRead, Write as _};
use std::path::Path;

use partita_protocols::input_log::{Start, Steps};
use partita_protocols::{Encode, Input};

const END: u8 = 0xc0;
const ESCAPE: u8 = 0xdb;
const ESCAPED_END: u8 = 0xdc;
const ESCAPED_ESCAPE: u8 = 0xdd;

/// How many steps without effects may be buffered. Most ticks have none.
const WAITING_MAX: usize = 100;

/// Records the steps of one process.
pub(crate) struct Writer<M> {
    file: File,
    waiting: Steps<M>,
}

impl<M: Encode + Clone> Writer<M> {
    pub(crate) fn open(path: &Path, start: Start) -> io::Result<Self> {
        let mut writer = Writer {
            file: File::options().append(true).create(true).open(path)?,
            waiting: Steps {
                node: start.config.me,
                start: Some(start),
                inputs: Vec::new(),
            },
        };
        writer.flush(true)?;
        Ok(writer)
    }

    pub(crate) fn note(&mut self, input: &Input<M>) {
        self.waiting.inputs.push(input.clone());
    }

    /// Must be called before the effects of the noted steps are carried out.
    pub(crate) fn flush(&mut self, has_effects: bool) -> io::Result<()> {
        if !has_effects && self.waiting.inputs.len() < WAITING_MAX {
            return Ok(());
        }
        let frame = frame(&self.waiting.to_bytes());
        self.waiting.start = None;
        self.waiting.inputs.clear();
        // The rest of a short write could come after another node's frame, so it is not written.
        match self.file.write(&frame)? == frame.len() {
            true => Ok(()),
            false => Err(nix::errno::Errno::ENOSPC.into()),
        }
    }
}

fn frame(content: &[u8]) -> Vec<u8> {
    let mut frame = vec![END];
    for &byte in content.iter().chain(&crc32fast::hash(content).to_le_bytes()) {
        match byte {
            END => frame.extend([ESCAPE, ESCAPED_END]),
            ESCAPE => frame.extend([ESCAPE, ESCAPED_ESCAPE]),
            plain => frame.push(plain),
        }
    }
    frame.push(END);
    frame
}

/// The bytes between two delimiters, if they are a whole frame.
fn content(frame: &[u8]) -> Option<Vec<u8>> {
    let mut content = Vec::with_capacity(frame.len());
    let mut bytes = frame.iter().copied();
    while let Some(byte) = bytes.next() {
        content.push(match byte {
            ESCAPE if bytes.next()? == ESCAPED_END => END,
            other => other,
        });
    }
    let sum = content.split_off(content.len().checked_sub(size_of::<u32>())?);
    (sum == crc32fast::hash(&content).to_le_bytes()).then_some(content)
}

/// Reads the file while it grows.
#[derive(Debug)]
pub struct Reader<R> {
    file: R,
    frame: Vec<u8>,
}

impl<R: BufRead> Reader<R> {
    /// Starts at the current position of `file`.
    pub fn new(file: R) -> Self {
        Reader {
            file,
            frame: Vec::new(),
        }
    }

    /// The bytes of the next [`Steps`]; none if there are no more so far.
    ///
    /// # Errors
    /// When the file can't be read.
    pub fn read(&mut self) -> io::Result<Option<Vec<u8>>> {
        loop {
            self.file.read_until(END, &mut self.frame)?;
            let Some(frame) = self.frame.strip_suffix(&[END]) else {
                return Ok(None);
            };
            let content = content(frame);
            self.frame.clear();
            if content.is_some() {
                return Ok(content);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use std::collections::VecDeque;

    use super::*;

    const AWKWARD: &[u8] = &[1, END, ESCAPE, ESCAPED_END, ESCAPE, END, ESCAPED_ESCAPE];

    #[test]
    fn a_frame_that_is_being_written_is_waited_for_and_a_torn_one_is_skipped() {
        let whole = frame(AWKWARD);
        for cut in 0..whole.len() - 1 {
            for (more, expected) in [(&whole[cut..], AWKWARD), (&frame(b"next"), b"next")] {
                let mut reader = Reader::new(VecDeque::from(whole[..cut].to_vec()));
                assert_eq!(reader.read().unwrap(), None);
                reader.file.extend(more);
                assert_eq!(reader.read().unwrap().as_deref(), Some(expected), "{cut}");
                assert_eq!(reader.read().unwrap(), None);
            }
        }
    }
}
