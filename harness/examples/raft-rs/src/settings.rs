//! Reads the variables of `cluster.toml`, which says what they mean.

use partita_host::Io;
use raft::{Config, ReadOnlyOption};

/// The variables that are no options of the library.
pub struct Settings {
    pub reads_by_index: bool,
    pub async_writes: bool,
    pub overlap: bool,
    pub joint: bool,
    pub snapshot_interval: u64,
    pub guards: bool,
    pub term_first: bool,
    pub store_commit: bool,
    pub apply_first: bool,
    pub advance_snapshot: bool,
}

impl Settings {
    pub fn new(io: &Io) -> Self {
        Self {
            reads_by_index: io.variable::<String>("reads") != "log",
            async_writes: io.variable::<String>("writes") == "async",
            overlap: io.is_on("overlap"),
            joint: io.is_on("joint"),
            snapshot_interval: io.variable("snapshot_interval"),
            guards: io.is_on("guards"),
            term_first: io.is_on("term_first"),
            store_commit: io.is_on("store_commit"),
            apply_first: io.is_on("apply_first"),
            advance_snapshot: io.is_on("advance_snapshot"),
        }
    }
}

/// The library's options, for a node whose state is applied up to this index.
pub fn config(io: &Io, applied: u64) -> Config {
    let has_leases = io.variable::<String>("reads") == "lease";
    let limit = |name| match io.variable(name) {
        0 => raft::NO_LIMIT,
        bytes => bytes,
    };
    Config {
        id: io.id(),
        applied,
        election_tick: io.election_ticks() as usize,
        heartbeat_tick: io.heartbeat_ticks() as usize,
        read_only_option: if has_leases {
            ReadOnlyOption::LeaseBased
        } else {
            ReadOnlyOption::Safe
        },
        pre_vote: io.is_on("pre_vote"),
        check_quorum: io.is_on("check_quorum") || has_leases,
        priority: if io.is_on("priority") {
            io.number() as i64
        } else {
            0
        },
        max_size_per_msg: io.variable("batch_bytes"),
        batch_append: io.is_on("batch_append"),
        skip_bcast_commit: io.is_on("skip_bcast_commit"),
        max_inflight_msgs: io.variable("in_flight"),
        max_uncommitted_size: limit("uncommitted_bytes"),
        max_committed_size_per_ready: limit("apply_bytes"),
        ..Config::default()
    }
}
