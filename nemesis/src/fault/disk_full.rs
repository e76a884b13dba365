//! Disks have no room left.

use super::Category;
use super::builtin_definition::Builtin;
use super::disk_io_common::{self, Description, FILES};
use crate::disk::{Calls, DiskSupport, IoError, IoFault};

pub(super) const DISK_FULL: Builtin = Builtin {
    name: "disk-full",
    summary: "Fails writes and new files with ENOSPC, as a full copy-on-write disk does. Reads still work.",
    nodes_were: "out of disk space",
    needs_disk: Some(DiskSupport::Everything),
    is_harsh: true,
    settings: &[FILES],
    category: Category::Disk,
    inject: |hit| {
        let calls = Calls {
            write: true,
            allocate: true,
            ..Calls::default()
        };
        let description = Description {
            what: "ENOSPC for each write and each new name".into(),
            calls: "calls answered with ENOSPC",
            exit_reason: Some("its disk was full"),
        };
        let io_fault = IoFault::Refuse(calls, IoError::NoSpace);
        Box::pin(disk_io_common::inject(hit, io_fault, description))
    },
    ..Builtin::PLAIN
};
