//! The built-in faults that reports know by name, because a history does not hold the facts of its faults. A test in the harness
//! compares these lists with those facts.

/// Crashes whose nodes are known to answer nothing until the fault is healed.
pub const CRASHES_UNTIL_HEALED: [&str; 5] = [
    "kill",
    "power-cut",
    "strict-power-cut",
    "torn-writes",
    "kill-in-snapshot",
];

/// The other faults that end a node without warning. Reports assume that it may answer again before the fault is healed.
pub const OTHER_CRASHES: [&str; 5] = [
    "restart-storm",
    "other-boot",
    "lost-disk",
    "bit-rot",
    "file-damage",
];

/// The fault that holds single threads, at moments that only `hits.jsonl` has.
pub const STALL: &str = "stall";

/// Faults after which a node continues where it stood.
pub const PAUSES: [&str; 2] = ["pause", "freeze"];
