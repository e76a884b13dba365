//! Tells a check to stop once it has used its time or its memory.
//!
//! Searches count their own memory. All other passes, and users' own checks, only poll this. So the memory is measured: it is
//! what the process has grown by since the check began. That needs `/proc`.

use std::fs;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::Relaxed};
use std::time::{Duration, Instant};

use partita_checker::{Analysis, Verdict};

use crate::text::units;

/// The time between two measurements, in which a check allocates a few megabytes at most.
const INTERVAL_MS: u64 = 4;
/// Added to the budget beside a tenth of it, so that a search gives up on one key before the whole check is stopped.
const SLACK_BYTES: u64 = 2 << 20;

pub struct CheckerBudget {
    begun: Instant,
    time: Duration,
    memory: u64,
    resident_max: u64,
    /// Under `ulimit -v` an allocation that fails aborts the process, and the next one may double a table.
    address_space_max: u64,
    next_look_ms: AtomicU64,
    is_out_of_memory: AtomicBool,
}

/// The first number on the line of a file in `/proc` that begins with `name`.
fn figure(text: &str, name: &str) -> Option<u64> {
    let rest = text.lines().find_map(|line| line.strip_prefix(name))?;
    rest.split_whitespace().next()?.parse().ok()
}

/// The resident bytes of this process apart from files, and its address space.
fn used() -> Option<(u64, u64)> {
    let status = fs::read_to_string("/proc/self/status").ok()?;
    Some((
        figure(&status, "RssAnon:")? << 10,
        figure(&status, "VmSize:")? << 10,
    ))
}

/// Whether there is still time, for a check that only steers a run.
pub fn until(limit: Duration) -> impl Fn() -> bool + Sync {
    // A deadline that overflows is no limit.
    let deadline = Instant::now().checked_add(limit);
    move || deadline.is_none_or(|deadline| Instant::now() < deadline)
}

impl CheckerBudget {
    pub fn begin(time: Duration, memory: u64) -> CheckerBudget {
        let (resident, address_space) = used().unwrap_or_default();
        let limits = fs::read_to_string("/proc/self/limits").unwrap_or_default();
        let limit = figure(&limits, "Max address space").unwrap_or(u64::MAX);
        CheckerBudget {
            begun: Instant::now(),
            time,
            memory,
            resident_max: (resident + memory / 10 + SLACK_BYTES).saturating_add(memory),
            address_space_max: address_space + limit.saturating_sub(address_space) / 2,
            next_look_ms: AtomicU64::new(INTERVAL_MS),
            is_out_of_memory: AtomicBool::new(false),
        }
    }

    /// Once it is, it stays so.
    pub fn is_spent(&self) -> bool {
        let elapsed = self.begun.elapsed();
        let now = elapsed.as_millis() as u64;
        if now >= self.next_look_ms.load(Relaxed) {
            self.next_look_ms.store(now + INTERVAL_MS, Relaxed);
            if used()
                .is_some_and(|(resident, all)| resident > self.resident_max || all > self.address_space_max)
            {
                self.is_out_of_memory.store(true, Relaxed);
            }
        }
        elapsed >= self.time || self.is_out_of_memory()
    }

    pub fn is_out_of_memory(&self) -> bool {
        self.is_out_of_memory.load(Relaxed)
    }

    /// A check does not know why it was stopped, and blames the time.
    pub fn with_cause(&self, mut analysis: Analysis) -> Analysis {
        if analysis.verdict == Verdict::Unknown && self.is_out_of_memory() {
            analysis.reason = format!(
                "The check needs more memory than it may use. Raise `--checker-memory`, which is {}, and `ulimit -v` if that \
                 is set.",
                units::size(self.memory)
            );
        }
        analysis
    }
}
