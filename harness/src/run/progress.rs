//! Shows the progress of a run (one updating line on a terminal, plain lines elsewhere), and handles Ctrl-C.

use std::io::{self, IsTerminal, Write};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use anyhow::Context;
use partita_history::{AFTER_LOST_MAJORITY, FaultOutcome, FaultPhase, FaultValue, clock};
use serde::{Deserialize, Serialize};
use tokio::runtime::Runtime;
use tokio::sync::watch;

use crate::run::lock;
use crate::text::console;
use crate::text::units;

/// A second SIGTERM within this time is the same request.
const ECHO: std::time::Duration = std::time::Duration::from_secs(1);

/// Prints progress on standard error, and knows whether the run was interrupted.
#[derive(Clone)]
pub(crate) struct Progress(Arc<Inner>);

struct Inner {
    quiet: bool,
    terminal: bool,
    interrupted: watch::Receiver<bool>,
    ending: Arc<Mutex<OnInterrupt>>,
    /// On a terminal, it stands behind the counts.
    last_fault: Mutex<String>,
}

/// How many events were recorded.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Counts {
    pub(crate) invoked: u64,
    pub(crate) ok: u64,
    pub(crate) fail: u64,
    pub(crate) info: u64,
    pub(crate) faults_took: u64,
}

/// What Ctrl-C does.
pub(crate) struct OnInterrupt {
    /// Describes what the first Ctrl-C does.
    pub(crate) early: &'static str,
    /// Runs on the second Ctrl-C, just before the process exits, and returns the exit code.
    pub(crate) at_once: Box<dyn Fn() -> u8 + Send>,
}

impl OnInterrupt {
    /// For a child whose parent says what happens, and ends it at the second Ctrl-C.
    pub(crate) fn left_to_parent() -> OnInterrupt {
        OnInterrupt {
            early: "",
            at_once: Box::new(|| 0),
        }
    }
}

impl Progress {
    /// Listens for Ctrl-C, SIGTERM and SIGHUP from now on: the first ends the load early, the second ends everything at
    /// once. What else they do may change ([`Progress::on_interrupt`]).
    ///
    /// # Errors
    /// When the signal handlers can't be installed.
    pub(crate) fn new(quiet: bool, ending: OnInterrupt) -> io::Result<Self> {
        use tokio::signal::unix::{SignalKind, signal};
        let (signalled, interrupted) = watch::channel(false);
        let terminal = io::stderr().is_terminal();
        let ending = Arc::new(Mutex::new(ending));
        let asked = Arc::clone(&ending);
        let mut interrupt = signal(SignalKind::interrupt())?;
        let mut terminate = signal(SignalKind::terminate())?;
        let mut hang_up = signal(SignalKind::hangup())?;
        tokio::spawn(async move {
            let mut terminated = None::<std::time::Instant>;
            loop {
                tokio::select! {
                    _ = interrupt.recv() => {}
                    // `timeout` and service managers signal a process and then its group, and a hunt passes that on to its runs.
                    _ = terminate.recv() => if terminated.replace(std::time::Instant::now()).is_some_and(|it| it.elapsed() < ECHO) {
                        continue;
                    },
                    _ = hang_up.recv() => {}
                }
                let ending = asked.lock().unwrap_or_else(PoisonError::into_inner);
                if signalled.send_replace(true) {
                    std::process::exit(i32::from((ending.at_once)()));
                }
                if !quiet && !ending.early.is_empty() {
                    let early = ending.early;
                    line(terminal, &format!("{early}; once more ends everything at once"));
                }
            }
        });
        Ok(Progress(Arc::new(Inner {
            quiet,
            terminal,
            interrupted,
            ending,
            last_fault: Mutex::default(),
        })))
    }

    /// As [`Progress::new`], for a command that has no runtime. It listens until the returned one is dropped.
    pub(crate) fn on_own_thread(quiet: bool, ending: OnInterrupt) -> anyhow::Result<(Self, Runtime)> {
        let runtime = crate::os::runtime::start(1, "the signal handler")?;
        let progress = runtime.block_on(async { Progress::new(quiet, ending) });
        Ok((progress.context("can't handle signals")?, runtime))
    }

    /// From now on, Ctrl-C does this.
    pub(crate) fn on_interrupt(&self, ending: OnInterrupt) {
        *self.0.ending.lock().unwrap_or_else(PoisonError::into_inner) = ending;
    }

    /// Also runs `work` before a second Ctrl-C exits, until the handler is [replaced](Progress::on_interrupt).
    pub(crate) fn before_exit(&self, work: impl Fn() + Send + 'static) {
        let mut ending = self.0.ending.lock().unwrap_or_else(PoisonError::into_inner);
        let at_once = std::mem::replace(&mut ending.at_once, Box::new(|| 0));
        ending.at_once = Box::new(move || {
            work();
            at_once()
        });
    }

    pub(crate) fn is_quiet(&self) -> bool {
        self.0.quiet
    }

    /// Whether the run was asked to end.
    pub(crate) fn is_interrupted(&self) -> bool {
        *self.0.interrupted.borrow()
    }

    /// Waits until the run is asked to end.
    pub(crate) async fn interrupted(&self) {
        let mut interrupted = self.0.interrupted.clone();
        if interrupted.wait_for(|&interrupted| interrupted).await.is_err() {
            std::future::pending().await
        }
    }

    /// A new phase began.
    pub(crate) fn phase(&self, phase: &str) {
        self.for_now(&format!("{phase} ..."));
    }

    /// Shows a transient status. On a terminal the next line replaces it.
    pub(crate) fn for_now(&self, text: &str) {
        if self.0.terminal && !self.0.quiet {
            // A terminal can't rewrite a line that has wrapped, so wrapping is switched off for it.
            let _ = write!(
                io::stderr().lock(),
                "\r\x1b[K\x1b[?7l{}\x1b[?7h",
                console::line(text)
            );
        } else {
            self.line(text);
        }
    }

    /// Shows a transient status only on a terminal, because elsewhere it would interrupt the results.
    pub(crate) fn on_terminal(&self, text: &str) {
        if self.0.terminal {
            self.for_now(text);
        }
    }

    /// Clears the transient status before something is printed on standard output.
    pub(crate) fn make_room(&self) {
        if self.0.terminal && !self.0.quiet {
            let _ = write!(io::stderr().lock(), "\r\x1b[K");
        }
    }

    /// A fault has entered a phase, at this time in nanoseconds.
    pub(crate) fn fault(&self, time: u64, fault: &str, value: &FaultValue) {
        match describe_fault(time, fault, value) {
            Some(text) if self.0.terminal => *lock(&self.0.last_fault) = format!(" |{text}"),
            Some(text) => self.line(&text),
            None => {}
        }
    }

    /// Shows the time of the run (in nanoseconds) and the counts, again and again.
    pub(crate) async fn show(&self, counts: impl Fn() -> (u64, Counts)) {
        /// The period is the same with and without a terminal, since in virtual time each timer is a part of the run.
        const PERIOD: Duration = Duration::from_millis(250);
        /// Without a terminal, each time takes a line.
        const TICKS_FOR_A_LINE: u64 = 20;
        let mut ticks = tokio::time::interval(PERIOD);
        ticks.tick().await;
        for tick in 1.. {
            ticks.tick().await;
            if self.0.terminal || tick % TICKS_FOR_A_LINE == 0 {
                let (time, counts) = counts();
                self.for_now(&(describe_counts(time, &counts) + &lock(&self.0.last_fault)));
            }
        }
    }

    /// Prints a permanent line.
    pub(crate) fn line(&self, text: &str) {
        if !self.0.quiet {
            line(self.0.terminal, text);
        }
    }
}

/// Prints a line over the transient status.
fn line(terminal: bool, text: &str) {
    let start = if terminal { "\r\x1b[K" } else { "" };
    let _ = writeln!(io::stderr().lock(), "{start}{}", console::line(text));
}

/// Describes what happened to a fault, and when. Returns `None` if it is only planned.
fn describe_fault(time: u64, fault: &str, value: &FaultValue) -> Option<String> {
    let (what, evidence, nodes) = (&value.what, &value.evidence, value.nodes.join(", "));
    let text = match (value.phase, value.outcome) {
        (FaultPhase::Planned, _) => return None,
        (FaultPhase::Injected, _) if fault == AFTER_LOST_MAJORITY => format!("begins: {evidence}"),
        (FaultPhase::Healed, _) if fault == AFTER_LOST_MAJORITY => format!("ends: {evidence}"),
        (FaultPhase::Injected, Some(FaultOutcome::Confirmed)) => format!("injected: {what}"),
        (_, Some(FaultOutcome::Skipped)) => format!("skipped: {evidence}"),
        (FaultPhase::Injected, _) => format!("injected, but not confirmed: {what} ({evidence})"),
        (FaultPhase::Healed, Some(FaultOutcome::Confirmed)) => format!("healed: {nodes}"),
        (FaultPhase::Healed, _) => format!("healed, but not confirmed: {nodes} ({evidence})"),
    };
    let at = clock(time, 1);
    Some(format!("{at:>7}: {fault} {text}"))
}

/// Describes the counts at a time, in nanoseconds.
fn describe_counts(time: u64, counts: &Counts) -> String {
    format!(
        "{:>5}: {} ok, {} failed, {} unknown; {} injected",
        clock(time, 0),
        counts.ok,
        counts.fail,
        counts.info,
        units::counted(counts.faults_took, "fault")
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_run_is_told_while_it_goes_on() {
        let fault = |phase, outcome| FaultValue {
            id: 1,
            phase,
            outcome,
            what: "isolate the leader".into(),
            started: 0,
            nodes: vec!["n1".into()],
            roles: Default::default(),
            links: Vec::new(),
            effect: None,
            evidence: "2 of 2 probes were lost".into(),
            disk_losses: Vec::new(),
            spans: Vec::new(),
        };
        use FaultOutcome::{Confirmed, Skipped, Uncertain};
        let lines = [
            (FaultPhase::Planned, None),
            (FaultPhase::Injected, Some(Confirmed)),
            (FaultPhase::Injected, Some(Skipped)),
            (FaultPhase::Injected, Some(Uncertain)),
            (FaultPhase::Healed, Some(Confirmed)),
            (FaultPhase::Healed, Some(Uncertain)),
        ];
        let lines = lines.into_iter().filter_map(|(phase, outcome)| {
            describe_fault(12_340_000_000, "partition", &fault(phase, outcome))
        });
        let counts = Counts {
            invoked: 110,
            ok: 90,
            fail: 7,
            info: 3,
            faults_took: 2,
        };
        let lines = lines.chain([describe_counts(12_340_000_000, &counts)]);
        insta::assert_snapshot!(lines.collect::<Vec<_>>().join("\n"));
    }
}
