//! Disks take long to sync.

use std::time::Duration;

use partita_generator::possible_fault::{FaultRole, Unit};
use partita_generator::random;
use rand::seq::IndexedRandom as _;

use super::builtin_definition::Builtin;
use super::disk_io_common::{self, Description, FILES};
use super::{Allowed, Category, Setting};
use crate::disk::{self, DiskSupport, IoFault};

pub(super) const SLOW_FSYNC: Builtin = Builtin {
    name: "slow-fsync",
    summary: "Makes each fsync take 20 ms to 1 s longer. Only writes to the same file wait for it.",
    nodes_were: "slowed down by its disk",
    needs_disk: Some(DiskSupport::Syncs),
    mechanism: disk::mechanism,
    settings: &[MS, FILES],
    category: Category::Disk,
    inject: |hit| {
        let set = hit.settings.whole(MS.name);
        let delay = set.unwrap_or_else(|| drawn_ms(hit.seed));
        let description = Description {
            what: format!("each fsync takes {delay} ms longer"),
            calls: "fsyncs held up",
            exit_reason: None,
        };
        let io_fault = IoFault::Slow(Some(Duration::from_millis(delay)));
        Box::pin(disk_io_common::inject(hit, io_fault, description))
    },
    roles: &[FaultRole::Slowdown],
    units: &[(MS.name, Unit::Milliseconds)],
    ..Builtin::PLAIN
};

const MS: Setting = Setting {
    name: "ms",
    summary: "additional time of each fsync, in milliseconds",
    allowed: Allowed::Whole {
        least: 1,
        most: 60_000,
    },
};

/// From what a busy disk takes to more than the timeouts of most servers.
const DELAYS_MS: [u64; 3] = [20, 200, 1_000];

fn drawn_ms(seed: u64) -> u64 {
    let delay = DELAYS_MS.choose(&mut random(seed, "delay"));
    delay.copied().unwrap_or(DELAYS_MS[0])
}
