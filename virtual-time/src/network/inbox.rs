//! The bytes of a stream that have arrived, and wait to be read.

use std::collections::VecDeque;

/// The bytes that wait to be read. One of them may be *urgent* (tcp(7)). A read ends before that byte, and the next leaves it out
/// unless it `is_inline`.
#[derive(Debug, Default)]
pub(crate) struct Inbox {
    bytes: VecDeque<u8>,
    /// The position of the urgent byte.
    mark: Option<usize>,
    /// The urgent byte, until it is read with `MSG_OOB` or passed.
    pub(crate) urgent: Option<u8>,
}

impl Inbox {
    pub(super) fn len(&self) -> usize {
        self.bytes.len()
    }

    pub(super) fn push(&mut self, bytes: &[u8]) {
        self.bytes.extend(bytes);
    }

    /// An earlier urgent byte becomes an ordinary one, unless it was next (`tcp_check_urg`).
    pub(super) fn push_urgent(&mut self, byte: u8, is_inline: bool) {
        self.take(0, is_inline);
        (self.mark, self.urgent) = (Some(self.bytes.len()), Some(byte));
        self.bytes.push_back(byte);
    }

    pub(crate) fn is_at_mark(&self) -> bool {
        self.mark == Some(0)
    }

    fn left_out(&self, is_inline: bool) -> usize {
        usize::from(self.is_at_mark() && !is_inline)
    }

    pub(crate) fn readable(&self, is_inline: bool) -> usize {
        self.bytes.len() - self.left_out(is_inline)
    }

    /// What `FIONREAD` says.
    pub(super) fn announced(&self, is_inline: bool) -> usize {
        self.mark.filter(|_| !is_inline).unwrap_or(self.bytes.len())
    }

    /// What a read of so many bytes gets.
    pub(crate) fn peek(&self, most: usize, is_inline: bool) -> Vec<u8> {
        let start = self.left_out(is_inline);
        let end = self.mark.filter(|&mark| mark > 0).unwrap_or(self.bytes.len());
        let end = end.min(start.saturating_add(most));
        let (front, back) = self.bytes.as_slices();
        let split = front.len();
        [
            &front[start.min(split)..end.min(split)],
            &back[start.saturating_sub(split)..end.saturating_sub(split)],
        ]
        .concat()
    }

    /// Removes so many of the bytes that a peek has shown.
    pub(super) fn take(&mut self, length: usize, is_inline: bool) {
        let length = length + self.left_out(is_inline);
        self.bytes.drain(..length);
        self.mark = self.mark.and_then(|mark| mark.checked_sub(length));
        self.urgent = self.mark.and(self.urgent);
    }
}
