//! Logs the messages of a node, for diagrams.

use std::fs::File;
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::time::{SystemTime, UNIX_EPOCH};

use partita_target::LOST_MESSAGES;

use super::message::Envelope;
use crate::{MESSAGES, RecordedMessage};

/// How much of a message is recorded, in bytes.
const BODY_MAX: usize = 300;

pub(super) struct MessageLog {
    file: File,
    /// Whole lines, so that those who follow the file never see a part of one.
    unwritten: Vec<u8>,
    /// The file of lost messages, which is made when the first is lost. `lost` has its unwritten lines.
    lost_file: PathBuf,
    lost: Vec<u8>,
}

impl MessageLog {
    /// Creates the log in a node's folder.
    pub(super) fn create(folder: &Path) -> io::Result<MessageLog> {
        Ok(MessageLog {
            file: File::options()
                .create(true)
                .append(true)
                .open(folder.join(MESSAGES))?,
            unwritten: Vec::new(),
            lost_file: folder.join(LOST_MESSAGES),
            lost: Vec::new(),
        })
    }

    /// Records that a message was sent.
    pub(super) fn sent(&mut self, envelope: &Envelope, at: SystemTime) {
        let body = envelope.message.body.get();
        Self::record(
            &mut self.unwritten,
            envelope,
            at,
            false,
            &body[..body.floor_char_boundary(BODY_MAX)],
        );
    }

    /// Records that it arrived.
    pub(super) fn arrived(&mut self, envelope: &Envelope, at: SystemTime) {
        Self::record(&mut self.unwritten, envelope, at, true, "");
    }

    /// Records that it was dropped.
    pub(super) fn lost(&mut self, envelope: &Envelope, at: SystemTime) {
        Self::record(&mut self.lost, envelope, at, false, "");
    }

    fn record(lines: &mut Vec<u8>, envelope: &Envelope, at: SystemTime, arrived: bool, body: &str) {
        let message = &envelope.message;
        let since = at.duration_since(UNIX_EPOCH);
        let record = RecordedMessage {
            at_us: since.map_or(0, |since| u64::try_from(since.as_micros()).unwrap_or(u64::MAX)),
            arrived,
            src: envelope.from.label(&message.src),
            dest: envelope.to.label(&message.dest),
            id: message.id.unwrap_or_default(),
            word: envelope.kind.clone(),
            body: body.to_owned(),
        };
        // Strings and numbers always fit into a vector.
        let _ = serde_json::to_writer(&mut *lines, &record);
        lines.push(b'\n');
    }

    /// Writes what was recorded. An error does not stop the test.
    pub(super) fn flush(&mut self) {
        let _ = self.file.write_all(&self.unwritten);
        self.unwritten.clear();
        if !self.lost.is_empty() {
            let file = File::options().create(true).append(true).open(&self.lost_file);
            let _ = file.and_then(|mut file| file.write_all(&self.lost));
            self.lost.clear();
        }
    }
}
