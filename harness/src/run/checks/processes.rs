//! Nodes that ended by themselves.

use std::path::Path;

use partita_nemesis::{Cluster, UnexpectedExit};

/// The number of SIGKILL.
const KILLED: i32 = 9;
/// With less free disk space than this, in bytes, nodes can't be expected to work.
const FREE_BYTES_MIN: u64 = 1 << 20;
/// How programs spell EOPNOTSUPP and ENOTTY, in lower case.
const UNSUPPORTED: &[&str] = &["not supported", "notsup", "unsupported", "inappropriate ioctl"];

/// Why the machine, and not the target, is to blame for nodes that ended; `None` if it isn't.
pub(crate) fn machine_failed(cluster: &Cluster, directory: &Path) -> Option<String> {
    let exits = cluster.unexpected_exits();
    let first = exits.first()?;
    if let Some(killed) = exits.iter().find(|exit| exit.exit.signal() == Some(KILLED)) {
        return Some(format!(
            "{} was killed, but not by Partita; the machine may have run out of memory",
            killed.node
        ));
    }
    // Most programs manage without what our file system refuses. One that does not names the error as it ends.
    let was_refused = |exit: &UnexpectedExit| {
        let words = exit.last_words.to_lowercase();
        UNSUPPORTED.iter().any(|name| words.contains(name))
    };
    if exits.iter().all(was_refused)
        && let Some(refusals) = crate::run::remarks::refusals(cluster)
    {
        return Some(format!(
            "{} ended, saying that something is not supported. {refusals}",
            first.node
        ));
    }
    let disk = nix::sys::statvfs::statvfs(directory).ok()?;
    let free = disk.blocks_available() * disk.fragment_size();
    (free < FREE_BYTES_MIN).then(|| format!("{} ended, and the disk is full", first.node))
}

/// The exits that no fault caused, with the last lines of the logs.
pub(crate) fn told(cluster: &Cluster) -> Vec<String> {
    let told = |exit: &UnexpectedExit| {
        let lines: Vec<_> = exit.last_words.lines().map(str::trim).collect();
        format!("{}; its log ends: {}", of(exit), lines.join(" | "))
    };
    cluster.unexpected_exits().iter().map(told).collect()
}

/// Which node ended and how, and whether it ran the other program.
fn of(exit: &UnexpectedExit) -> String {
    let whose = if exit.is_other {
        ", and it ran the other program (--binary-b)"
    } else {
        ""
    };
    format!("{}: {}{whose}", exit.node, exit.exit)
}
