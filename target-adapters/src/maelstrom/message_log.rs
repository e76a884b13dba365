//! Logs the messages that a bridge carries, for the report's diagram.

use std::fs::File;
use std::io::{self, Write};
use std::path::Path;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{SystemTime, UNIX_EPOCH};

use super::message::{BodyHeader, Message};
use crate::{MESSAGES, RecordedMessage};

/// How much of a message is recorded, in characters.
const BODY_MAX: usize = 300;

pub(super) struct MessageLog {
    file: File,
    /// The next id. Ids start at the current time, so they keep rising after a restart.
    next: AtomicU64,
    /// Whether the node has run before.
    pub(super) is_continued: bool,
}

impl MessageLog {
    /// Opens the log beside the node's data directory, for appending.
    pub(super) fn open(data: &Path) -> io::Result<MessageLog> {
        let path = data.with_file_name(MESSAGES);
        let file = File::options().create(true).append(true).open(path)?;
        Ok(MessageLog {
            is_continued: file.metadata()?.len() > 0,
            file,
            next: AtomicU64::new(now()),
        })
    }

    /// Numbers a message, and records that it was sent.
    pub(super) fn sent(&self, message: &mut Message) {
        message.id = Some(self.next.fetch_add(1, Ordering::Relaxed));
        self.write(message, false);
    }

    /// Records that a message arrived.
    pub(super) fn arrived(&self, message: &Message) {
        self.write(message, true);
    }

    fn write(&self, message: &Message, arrived: bool) {
        let body = message.body.get();
        let record = RecordedMessage {
            at_us: now(),
            arrived,
            src: message.src.clone(),
            dest: message.dest.clone(),
            id: message.id.unwrap_or_default(),
            word: BodyHeader::of(message).kind,
            body: match arrived {
                true => String::new(),
                false => body.chars().take(BODY_MAX).collect(),
            },
        };
        let mut line = serde_json::to_vec(&record).unwrap_or_default();
        line.push(b'\n');
        // One write, so that a killed bridge leaves whole lines. An error does not stop the test.
        let _ = (&self.file).write_all(&line);
    }
}

fn now() -> u64 {
    let since = SystemTime::now().duration_since(UNIX_EPOCH);
    since.map_or(0, |since| u64::try_from(since.as_micros()).unwrap_or(u64::MAX))
}
