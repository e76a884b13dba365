//! Checks our own servers from inside: a thread repeats the steps that they record, with the simulator's invariants.
//!
//! A node that forgets a vote is wrong at once. A client sees it only if a second candidate asks in the same term.

use std::fs::{self, File};
use std::io::BufReader;
use std::path::{Path, PathBuf};
use std::sync::mpsc::{self, RecvTimeoutError};
use std::thread::{self, JoinHandle};
use std::time::Duration;

use anyhow::Context;
use partita_checker::{Analysis, Verdict};
use partita_history::counted;
use partita_protocols::ProtocolKind;
use partita_replica::input_log::Reader;
use partita_simulator::Violation;
use tokio::sync::watch;

use crate::child::INVARIANTS;

/// The steps, in the run directory. Like all that is of use only while a run goes on, its name begins with a dot.
const FILE: &str = ".steps";
/// How often the file is looked at for more.
const PERIOD: Duration = Duration::from_millis(100);

/// The check, while it goes on.
pub(crate) struct Invariants {
    /// Where nodes record their steps.
    pub(crate) file: PathBuf,
    is_broken: watch::Receiver<bool>,
    /// Dropped when no more steps come.
    running: mpsc::Sender<()>,
    thread: JoinHandle<anyhow::Result<Analysis>>,
}

impl Invariants {
    /// Begins to follow the steps of a run.
    ///
    /// # Errors
    /// When the file or the thread can't be made.
    pub(crate) fn follow(protocol: ProtocolKind, directory: &Path) -> anyhow::Result<Invariants> {
        let file = directory.join(FILE);
        let steps = File::create_new(&file).with_context(|| format!("can't create {}", file.display()))?;
        let (running, ended) = mpsc::channel();
        let (alarm, is_broken) = watch::channel(false);
        let work = move || {
            let (verdict, reason) = check(protocol, steps, &ended)?;
            alarm.send_replace(verdict == Verdict::Invalid);
            Ok(Analysis {
                checker: INVARIANTS.into(),
                verdict,
                reason,
                ..Analysis::default()
            })
        };
        let thread = thread::Builder::new().name(INVARIANTS.into()).spawn(work);
        let thread = thread.context("can't start the thread that checks invariants")?;
        Ok(Invariants {
            file,
            is_broken,
            running,
            thread,
        })
    }

    /// Ends when an invariant is broken.
    pub(crate) async fn broken(&self) {
        if self.is_broken.clone().wait_for(|&is| is).await.is_err() {
            std::future::pending().await
        }
    }

    /// Checks the last steps of nodes that have ended, and removes the file.
    ///
    /// # Errors
    /// When the steps can't be read or repeated.
    pub(crate) async fn finish(self) -> anyhow::Result<Analysis> {
        drop(self.running);
        fs::remove_file(&self.file).with_context(|| format!("can't remove {}", self.file.display()))?;
        let joined = tokio::task::spawn_blocking(|| self.thread.join()).await?;
        let checked = joined.ok().context("the check of invariants panicked")?;
        checked.context("can't repeat the steps of the nodes")
    }
}

fn check(
    protocol: ProtocolKind,
    steps: File,
    ended: &mpsc::Receiver<()>,
) -> anyhow::Result<(Verdict, String)> {
    let mut steps = Reader::new(BufReader::new(steps));
    let mut cluster = partita_simulator::repeat(protocol);
    loop {
        let is_whole = ended.recv_timeout(PERIOD) == Err(RecvTimeoutError::Disconnected);
        while let Some(bytes) = steps.read()? {
            if let Some(Violation { property, what, .. }) = cluster.take(&bytes)? {
                return Ok((
                    Verdict::Invalid,
                    format!("the invariant `{property}` is broken: {what}"),
                ));
            }
        }
        if is_whole {
            let steps = counted(cluster.steps(), "step");
            return Ok((
                Verdict::Valid,
                format!("the protocol's invariants held after each of {steps}"),
            ));
        }
    }
}
