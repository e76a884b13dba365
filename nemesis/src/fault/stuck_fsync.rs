//! Syncs never return until the fault is healed.

use super::Category;
use super::builtin_definition::Builtin;
use super::disk_io_common::{self, Description, FILES};
use crate::disk::{self, DiskSupport, IoFault};

pub(super) const STUCK_FSYNC: Builtin = Builtin {
    name: "stuck-fsync",
    summary: "Blocks each fsync until healing. Only writes to the same file wait for it.",
    nodes_were: "blocked by its disk",
    needs_disk: Some(DiskSupport::Syncs),
    mechanism: disk::mechanism,
    settings: &[FILES],
    category: Category::Disk,
    inject: |hit| {
        let description = Description {
            what: "no fsync comes back".into(),
            calls: "fsyncs held up",
            exit_reason: None,
        };
        Box::pin(disk_io_common::inject(hit, IoFault::Slow(None), description))
    },
    ..Builtin::PLAIN
};
