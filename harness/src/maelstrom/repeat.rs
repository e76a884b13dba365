//! Repeats a test of `partita maelstrom`. Each run needs namespaces of its own, and so a process.

use std::ffi::OsString;

use anyhow::{Context, anyhow};
use partita_checker::Verdict;

use crate::run::progress::{OnInterrupt, Progress};
use crate::run::subprocess;
use crate::verdict::failure::{Failure, usage};

/// Runs `count` tests, or until one is not valid. `words` gives the command line of each, and `on_start` is called before it.
pub(crate) fn repeat(
    count: u32,
    words: impl Fn(u32) -> Vec<OsString>,
    on_start: impl Fn(u32),
) -> Result<Verdict, Failure> {
    let ending = OnInterrupt {
        early: "",
        at_once: Box::new(|| Verdict::HarnessFailure.exit_code()),
    };
    let (progress, _runtime) = Progress::on_own_thread(true, ending)?;
    for repetition in 0..count {
        if progress.is_interrupted() {
            return Ok(Verdict::Unknown);
        }
        on_start(repetition);
        let status = subprocess::partita()?.args(words(repetition)).status();
        let status = status.context("the run can't be started")?;
        match status.code() {
            Some(0) => {}
            Some(1) => return Ok(Verdict::Invalid),
            Some(2) => return Ok(Verdict::Unknown),
            Some(254) => return Err(usage!("the test was refused")),
            Some(255) => return Ok(Verdict::HarnessFailure),
            _ => return Err(anyhow!("the run ended without a verdict: {status}").into()),
        }
    }
    Ok(Verdict::Valid)
}
