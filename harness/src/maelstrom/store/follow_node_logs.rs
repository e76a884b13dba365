//! Prints what nodes log, send and receive, while they run.

use std::fs::File;
use std::path::PathBuf;
use std::sync::mpsc::{RecvTimeoutError, channel};
use std::time::Duration;

use partita_targets::{MESSAGES, RecordedMessage};

use crate::os::tail::Tail;
use crate::run::cluster::setup::RunContext;
use partita_stored_run::node_directory;

const LOOK_EVERY: Duration = Duration::from_millis(50);

/// What to print.
#[derive(Clone, Copy, clap::Args)]
pub(crate) struct Logs {
    /// Print what nodes write to standard error
    #[arg(long)]
    log_stderr: bool,
    /// Print each message that is sent
    #[arg(long)]
    log_net_send: bool,
    /// Print each message that is delivered
    #[arg(long)]
    log_net_recv: bool,
}

/// A file that grows, or is yet to be created.
struct Followed<'a> {
    /// The node, if this is its log; otherwise the file has messages.
    log_of: Option<&'a str>,
    path: PathBuf,
    tail: Option<Tail>,
}

impl Followed<'_> {
    /// Gives `take` each whole line that is new, without its line break.
    fn read(&mut self, take: impl Fn(&str)) {
        if self.tail.is_none() {
            self.tail = File::open(&self.path).ok().map(Tail::new);
        }
        let Some(tail) = &mut self.tail else { return };
        while let Ok(true) = tail.read(|line| take(&String::from_utf8_lossy(&line[..line.len() - 1]))) {}
    }
}

impl Logs {
    /// Prints what was asked for, until `work` is done.
    pub(crate) fn during<T>(self, run: &RunContext<'_>, work: impl FnOnce() -> T) -> T {
        let mut files = Vec::new();
        for node in &run.plan.nodes {
            let followed = |name, log_of| Followed {
                log_of,
                path: node_directory(&run.directory, node).join(name),
                tail: None,
            };
            files.extend(
                self.log_stderr
                    .then(|| followed(partita_stored_run::NODE_LOG, Some(node.as_str()))),
            );
            files.extend((self.log_net_send || self.log_net_recv).then(|| followed(MESSAGES, None)));
        }
        if files.is_empty() {
            return work();
        }
        let progress = &run.progress;
        let (working, done) = channel::<()>();
        std::thread::scope(|scope| {
            scope.spawn(move || {
                let mut goes_on = true;
                while goes_on {
                    goes_on = done.recv_timeout(LOOK_EVERY) == Err(RecvTimeoutError::Timeout);
                    for file in &mut files {
                        let log_of = file.log_of;
                        file.read(|line| self.text(log_of, line).iter().for_each(|it| progress.line(it)));
                    }
                }
            });
            let _working = working;
            work()
        })
    }

    fn text(self, log_of: Option<&str>, line: &str) -> Option<String> {
        if let Some(node) = log_of {
            return Some(format!("{node} stderr: {line}"));
        }
        let message: RecordedMessage = serde_json::from_str(line).ok()?;
        let RecordedMessage { src, dest, id, .. } = &message;
        match message.arrived {
            true if self.log_net_recv => Some(format!("recv {src} -> {dest} #{id} {}", message.word)),
            false if self.log_net_send => Some(format!("send {src} -> {dest} #{id} {}", message.body)),
            _ => None,
        }
    }
}
