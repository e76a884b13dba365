//! A node's process as the router sees it: its standard input and output, and how far it has got with `init`.

use std::collections::VecDeque;
use std::fs::File;
use std::io::{BufRead as _, ErrorKind, Read as _, Write as _};
use std::os::fd::{AsFd as _, BorrowedFd};
use std::path::{Path, PathBuf};
use std::process::{ChildStdin, ChildStdout};
use std::sync::Arc;
use std::time::Duration;

use serde_json::{Value as Json, json};

use super::diagnostics::{Diagnostic, DiagnosticKind, Diagnostics, quoted};
use super::message::{Envelope, Message, Party};

/// How long messages of peers wait for a node that has read `init` to be up. It may need them to get there.
const HOLD_LIMIT: Duration = Duration::from_secs(1);
/// When to warn about a node that has not answered `init`, and when to give up (as Maelstrom does).
const INIT_LATE: Duration = Duration::from_secs(2);
const INIT_LIMIT: Duration = Duration::from_secs(10);
const STATELESS_RESTART: &str = "was restarted and found no file in its directory, so it had forgotten everything. Only nodes that \
                         store their state there (and sync it, for power cuts) survive that; test others with \
                         --nemesis partition,pause.";

/// The Python SDK of Antithesis prints a line that begins so, because we ask for its assertions. The node can't help that.
const SDK_ANNOUNCEMENT: &[u8] = b"Assertion output will be sent to: ";

#[derive(Debug, PartialEq, Eq)]
enum Stage {
    NotStarted,
    /// The node has yet to answer the request of this type.
    Asked(String),
    Up,
    Ended,
}

pub(super) struct NodeProcess {
    name: String,
    /// The client that sends it `init`.
    pub(super) init_client: String,
    /// Where its standard error goes.
    log: PathBuf,
    /// The body of the request that follows `init`.
    setup: Option<Json>,
    remarks: Arc<Diagnostics>,
    stage: Stage,
    input: Option<ChildStdin>,
    output: Option<ChildStdout>,
    /// What did not fit into its standard input yet.
    unwritten: VecDeque<u8>,
    /// The beginning of a line from its standard output.
    line: Vec<u8>,
    /// Messages of peers that came before it was up.
    held: Vec<Envelope>,
    /// How long it has run since it read the request.
    waited: Duration,
    has_printed: bool,
}

impl NodeProcess {
    pub(super) fn new(
        name: &str,
        init_client: String,
        folder: &Path,
        setup: Option<Json>,
        remarks: &Arc<Diagnostics>,
    ) -> NodeProcess {
        NodeProcess {
            name: name.to_owned(),
            init_client,
            log: folder.join("node.log"),
            setup,
            remarks: Arc::clone(remarks),
            stage: Stage::NotStarted,
            input: None,
            output: None,
            unwritten: VecDeque::new(),
            line: Vec::new(),
            held: Vec::new(),
            waited: Duration::ZERO,
            has_printed: false,
        }
    }

    /// A second copy that is not started yet. Its mistakes are only logged, as it stands for a faulty node.
    pub(super) fn twin(&self) -> NodeProcess {
        NodeProcess::new(
            &self.name,
            self.init_client.clone(),
            &self.log.with_file_name("twin"),
            self.setup.clone(),
            &Arc::default(),
        )
    }

    /// Takes the pipes of a new process. Returns its `init`.
    pub(super) fn start(
        &mut self,
        input: ChildStdin,
        output: ChildStdout,
        names: &[String],
        has_forgotten: bool,
    ) -> Option<Message> {
        if has_forgotten {
            self.report(DiagnosticKind::StatelessRestart, STATELESS_RESTART.into());
        }
        for pipe in [input.as_fd(), output.as_fd()] {
            // This fails only for a file that is not open.
            let _ = rustix::io::ioctl_fionbio(pipe, true);
        }
        self.end();
        (self.input, self.output, self.has_printed) = (Some(input), Some(output), false);
        self.ask(
            1,
            json!({"type": "init", "node_id": self.name, "node_ids": names}),
        )
    }

    fn end(&mut self) {
        (self.stage, self.input, self.output) = (Stage::Ended, None, None);
        // The last line of a node that is killed may be cut short.
        (self.unwritten, self.line) = Default::default();
    }

    fn ask(&mut self, id: u32, mut body: Json) -> Option<Message> {
        self.stage = Stage::Asked(body["type"].as_str()?.to_owned());
        self.waited = Duration::ZERO;
        body["msg_id"] = id.into();
        Message::new(&self.init_client, &self.name, &body).ok()
    }

    /// Takes its answer, of this type, to `init` or the request after it. Returns the next request.
    pub(super) fn answered(&mut self, answer: &Message, kind: &str) -> Option<Message> {
        let Stage::Asked(asked) = &self.stage else {
            return None;
        };
        if kind.strip_suffix("_ok") == Some(asked) {
            if let Some(setup) = self.setup.clone().filter(|_| asked == "init") {
                return self.ask(2, setup);
            }
            self.stage = Stage::Up;
            self.report(DiagnosticKind::Up, String::new());
        // Some nodes answer `init` twice.
        } else if kind != "init_ok" {
            let body = quoted(answer.body.get());
            let text = format!("answered `{asked}` with {body}. Its `type` must be `{asked}_ok`.");
            self.report_mistake(DiagnosticKind::Unanswered, text);
        }
        None
    }

    /// Reports a node that does not answer, after it has run for another `step`. The time counts from when it has read the
    /// request, because some start slowly.
    pub(super) fn watch_start(&mut self, step: Duration) {
        let (Stage::Asked(asked), Some(input)) = (&self.stage, &self.input) else {
            return;
        };
        let has_read = self.unwritten.is_empty() && rustix::io::ioctl_fionread(input) == Ok(0);
        if self.waited > Duration::ZERO || has_read {
            self.waited += step;
        }
        if self.waited < INIT_LATE {
            return;
        }
        let kind = if self.waited < INIT_LIMIT {
            DiagnosticKind::Late
        } else {
            DiagnosticKind::Unanswered
        };
        let what = match self.has_printed {
            true => format!("not answered `{asked}_ok`"),
            false => "printed nothing".to_owned(),
        };
        let text = format!(
            "read `{asked}` {} s ago and has {what}. A node must end each message with a newline and then flush standard \
             output, as with print(..., flush=True) in Python.",
            self.waited.as_secs()
        );
        self.report(kind, text);
    }

    pub(super) fn is_up(&self) -> bool {
        self.stage == Stage::Up
    }

    /// Whether a message from there has to wait until the node is up.
    pub(super) fn holds(&self, from: Party) -> bool {
        from.node().is_some() && self.is_holding()
    }

    fn is_holding(&self) -> bool {
        match self.stage {
            Stage::NotStarted => true,
            Stage::Asked(_) => self.waited < HOLD_LIMIT,
            Stage::Up | Stage::Ended => false,
        }
    }

    pub(super) fn hold(&mut self, envelope: Envelope) {
        self.held.push(envelope);
    }

    /// The messages that were held, unless they must wait longer.
    pub(super) fn release_held(&mut self) -> Vec<Envelope> {
        match self.is_holding() {
            true => Vec::new(),
            false => std::mem::take(&mut self.held),
        }
    }

    /// Adds a message to what is to be [written](NodeProcess::write). Returns false if there is no process.
    pub(super) fn give(&mut self, message: &Message) -> bool {
        self.give_line(message.line().as_bytes())
    }

    pub(super) fn give_line(&mut self, line: &[u8]) -> bool {
        if self.input.is_some() {
            self.unwritten.extend(line);
        }
        self.input.is_some()
    }

    /// How many bytes it was given and has not read.
    pub(super) fn unread_bytes(&self) -> usize {
        let in_pipe = self
            .input
            .as_ref()
            .and_then(|input| rustix::io::ioctl_fionread(input).ok());
        self.unwritten.len() + in_pipe.map_or(0, |bytes| bytes as usize)
    }

    /// Writes as much to its standard input as fits. Returns whether that was anything.
    pub(super) fn write(&mut self) -> bool {
        let before = self.unwritten.len();
        while !self.unwritten.is_empty()
            && let Some(input) = &mut self.input
        {
            match input.write(self.unwritten.as_slices().0) {
                Ok(length) => drop(self.unwritten.drain(..length)),
                Err(error) if error.kind() == ErrorKind::WouldBlock => break,
                // It has ended, but what it wrote before may still be unread.
                Err(_) => (self.input, self.unwritten) = Default::default(),
            }
        }
        self.unwritten.len() < before
    }

    /// Reads once from its standard output. Returns the messages that are complete; `None` if there was nothing to read.
    pub(super) fn read(&mut self, buffer: &mut [u8]) -> Option<Vec<Message>> {
        let length = match self.output.as_mut()?.read(buffer) {
            Err(error) if error.kind() == ErrorKind::WouldBlock => return None,
            Ok(0) | Err(_) => {
                self.end();
                return None;
            }
            Ok(length) => length,
        };
        self.has_printed = true;
        let (mut rest, mut messages) = (&buffer[..length], Vec::new());
        while rest.read_until(b'\n', &mut self.line).is_ok() && self.line.ends_with(b"\n") {
            match serde_json::from_slice(&self.line) {
                Ok(message) => messages.push(message),
                Err(_) if self.line.trim_ascii().is_empty() || self.line.starts_with(SDK_ANNOUNCEMENT) => {}
                Err(error) => self.report_invalid_line(&error),
            }
            self.line.clear();
        }
        Some(messages)
    }

    fn report_invalid_line(&self, error: &serde_json::Error) {
        let line = String::from_utf8_lossy(&self.line);
        let is_meant_as_one = line.trim_start().starts_with('{') || line.contains("\"dest\"");
        let (kind, advice) = match is_meant_as_one {
            true => (
                DiagnosticKind::MalformedMessage,
                format!("A message is one line of JSON with `src`, `dest` and `body` ({error})."),
            ),
            false => (
                DiagnosticKind::StrayOutput,
                "Logs belong on standard error.".to_owned(),
            ),
        };
        let line = quoted(&line);
        self.report_mistake(
            kind,
            format!("wrote a line to standard output that is not a message: {line}. {advice}"),
        );
    }

    pub(super) fn output(&self) -> Option<BorrowedFd<'_>> {
        Some(self.output.as_ref()?.as_fd())
    }

    /// Its standard input, if something waits for room there.
    pub(super) fn full_input(&self) -> Option<BorrowedFd<'_>> {
        Some(
            self.input
                .as_ref()
                .filter(|_| !self.unwritten.is_empty())?
                .as_fd(),
        )
    }

    /// How much memory its messages take.
    pub(super) fn waiting_bytes(&self) -> usize {
        self.unwritten.len() + self.line.len() + self.held.iter().map(Envelope::size).sum::<usize>()
    }

    fn report(&self, kind: DiagnosticKind, text: String) {
        let node = self.name.clone();
        self.remarks.add(Diagnostic { kind, node, text });
    }

    /// Reports a mistake. The user sees the first of each kind, and the node's log has all.
    pub(super) fn report_mistake(&self, kind: DiagnosticKind, text: String) {
        // In one piece, because the node writes there too.
        let line = format!("partita: {} {text}\n", self.name);
        let _ = File::options()
            .append(true)
            .open(&self.log)
            .and_then(|mut log| log.write_all(line.as_bytes()));
        self.report(kind, text);
    }
}
