//! Checks the protocol invariants of our own servers: a thread replays the steps that they record, with the simulator's
//! invariants.
//!
//! A node that forgets a vote is wrong at once. A client sees it only if a second candidate asks in the same term.

use std::fs::{self, File};
use std::io::BufReader;
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::mpsc::{self, RecvTimeoutError};
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use anyhow::Context;
use partita_protocols::ProtocolKind;
use partita_replica::input_log::Reader;
use partita_simulator::Violation;
use partita_stored_run::{CheckOutcome, Held};
use tokio::sync::watch;

use crate::plan::Plan;

/// The file with the steps, in the run directory. Like all temporary files there, its name begins with a dot.
const FILE: &str = ".steps";
/// How often the file is polled.
const PERIOD: Duration = Duration::from_millis(100);

/// The running check.
pub(crate) struct InvariantChecker {
    /// Where nodes record their steps.
    pub(crate) file: PathBuf,
    is_broken: watch::Receiver<bool>,
    /// Dropped when no more steps come.
    running: mpsc::Sender<()>,
    thread: JoinHandle<anyhow::Result<(CheckOutcome, Option<Broken>)>>,
}

pub(crate) struct Broken {
    pub(crate) invariant: &'static str,
    pub(crate) node: Option<String>,
    /// Steps have no time of the run. This one came after the file was last read to its end.
    pub(crate) between: Range<Instant>,
}

impl InvariantChecker {
    /// Starts to check the steps of a run, if its plan asks for that.
    ///
    /// # Errors
    /// When the file or the thread can't be made.
    pub(crate) fn start(plan: &Plan, directory: &Path) -> anyhow::Result<Option<InvariantChecker>> {
        if !plan.invariants {
            return Ok(None);
        }
        let protocol = plan.target.name().parse()?;
        let file = directory.join(FILE);
        let steps = File::create_new(&file).with_context(|| format!("can't create {}", file.display()))?;
        let (running, ended) = mpsc::channel();
        let (alarm, is_broken) = watch::channel(false);
        let work = move || {
            let result = check(protocol, steps, &ended)?;
            alarm.send_replace(result.1.is_some());
            Ok(result)
        };
        let thread = thread::Builder::new().name("invariants".into()).spawn(work);
        let thread = thread.context("can't start the thread that checks invariants")?;
        Ok(Some(InvariantChecker {
            file,
            is_broken,
            running,
            thread,
        }))
    }

    /// Ends when an invariant is broken.
    pub(crate) async fn broken(&self) {
        if self.is_broken.clone().wait_for(|&is| is).await.is_err() {
            std::future::pending().await
        }
    }

    /// Checks the steps that the nodes have recorded by now, and removes the file.
    ///
    /// # Errors
    /// When the steps can't be read or repeated.
    pub(crate) async fn finish(self) -> anyhow::Result<(CheckOutcome, Option<Broken>)> {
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
) -> anyhow::Result<(CheckOutcome, Option<Broken>)> {
    let mut steps = Reader::new(BufReader::new(steps));
    let mut cluster = partita_simulator::repeat(protocol);
    let mut read_until = Instant::now();
    loop {
        let is_whole = ended.recv_timeout(PERIOD) == Err(RecvTimeoutError::Disconnected);
        while let Some(bytes) = steps.read()? {
            if let Some(Violation {
                property, what, node, ..
            }) = cluster.take(&bytes)?
            {
                let why = format!("the invariant `{property}` is broken: {what}");
                let broken = Broken {
                    invariant: property,
                    node: node.map(|it| it.to_string()),
                    between: read_until..Instant::now(),
                };
                return Ok((CheckOutcome::Invalid(why), Some(broken)));
            }
        }
        read_until = Instant::now();
        if is_whole {
            let claim = "the server's own invariants held";
            return Ok((
                Held::new(claim, "after each of", cluster.steps(), "step").into(),
                None,
            ));
        }
    }
}
