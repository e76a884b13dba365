//! Reads and writes a node's disk without running the node, for benchmarks and tests of recovery.

use std::path::Path;
use std::sync::mpsc::channel;

use anyhow::Context as _;
use partita_protocols::{Config, Protocol, Random, Status, WriteId};

use crate::recovery::recover;
use crate::wal::{self, Wal, WalEvent, Write};

/// Appends records to the log of a stopped node as the node would, and waits until they are durable. Each group is one
/// group commit.
pub fn append(data: &Path, groups: impl IntoIterator<Item = Vec<Vec<u8>>>) -> anyhow::Result<()> {
    let opened = wal::open(&data.join("wal"), wal::SEGMENT_BYTES)?.finish()?;
    let (report, events) = channel();
    let log = Wal::start(opened, false, move |event| report.send(event).is_ok())
        .context("failed to start the log's thread")?;
    let mut write = WriteId(0);
    for group in groups {
        let writes = group.into_iter().map(|record| {
            write.0 += 1;
            Write::Record { write, record }
        });
        log.append(writes.collect());
        // One group at a time is under way, so that the log is never in memory as a whole.
        loop {
            match events.recv().context("the log's thread ended")? {
                WalEvent::Persisted(durable) if durable == write => break,
                WalEvent::Persisted(_) => {}
                WalEvent::Failed(error) => return Err(error).context("failed to write the log"),
            }
        }
    }
    drop(log);
    // The thread lets go of the directory when it ends, and of this end of the channel.
    while events.recv().is_ok() {}
    Ok(())
}

/// Recovers from the disk as a starting node does, and returns its status.
pub fn examine<P: Protocol>(data: &Path, config: Config, random: Random) -> anyhow::Result<Status> {
    Ok(recover::<P>(&data.join("wal"), config, random)?.core.status())
}
