//! The library's options, from the definition's variables.

use std::sync::LazyLock;

use openraft::{Config, SnapshotPolicy};
use partita_host::Io;

use crate::runtime::TICK;

/// `Config::default` runs a parser of command lines, which is too slow for each start of a simulated node.
static DEFAULTS: LazyLock<Config> = LazyLock::new(Config::default);

pub fn config(io: &Io) -> Config {
    let tick = TICK.as_millis() as u64;
    let (election, heartbeat) = (io.election_ticks() * tick, io.heartbeat_ticks() * tick);
    // A follower waits for the longest timeout, which is its leader's lease, and then for a random one.
    let election_timeout_min = election * 2 / 5;
    let config = Config {
        election_timeout_min,
        election_timeout_max: election * 4 / 5,
        // This is also the timeout of each append, which must outlast the tick that has begun.
        heartbeat_interval: (heartbeat + tick / 2).min(election_timeout_min - 1),
        install_snapshot_timeout: election,
        max_payload_entries: io.variable("payload_entries"),
        snapshot_policy: SnapshotPolicy::LogsSinceLast(io.variable("snapshot_interval")),
        max_in_snapshot_log_to_keep: io.variable("kept_entries"),
        purge_batch_size: io.variable("purge_batch"),
        snapshot_max_chunk_size: io.variable("chunk_bytes"),
        ..DEFAULTS.clone()
    };
    config.validate().expect("the options fit together")
}
