//! What the processes of a node hold, and how long their threads have waited.

use std::fs;
use std::time::Duration;

use super::{family, status_field};

/// What some processes use together.
#[derive(Debug, Default)]
#[non_exhaustive]
pub struct Usage {
    /// Resident, without mapped files.
    pub memory_bytes: u64,
    /// Open files and sockets.
    pub descriptors: u64,
    /// Each thread, with how long it has waited for a processor; zero if the kernel does not say.
    pub waits: Vec<(i32, Duration)>,
    /// How long all of those threads have run.
    pub ran: Duration,
}

/// What the [`family`] of a process uses now.
pub fn usage(leader: i32) -> Usage {
    let number = |text: Option<String>, at| text?.split_whitespace().nth(at)?.parse::<u64>().ok();
    let mut usage = Usage::default();
    for pid in family(leader) {
        let entries = |folder| {
            fs::read_dir(format!("/proc/{pid}/{folder}"))
                .into_iter()
                .flatten()
                .flatten()
        };
        usage.memory_bytes += number(status_field(pid, "RssAnon"), 0).unwrap_or(0) << 10;
        usage.descriptors += entries("fd").count() as u64;
        usage.waits.extend(entries("task").filter_map(|task| {
            // Documentation/scheduler/sched-stats.rst
            let times = fs::read_to_string(task.path().join("schedstat")).ok();
            usage.ran += Duration::from_nanos(number(times.clone(), 0).unwrap_or(0));
            let waited = number(times, 1);
            Some((
                task.file_name().to_str()?.parse().ok()?,
                Duration::from_nanos(waited.unwrap_or(0)),
            ))
        }));
    }
    usage
}
