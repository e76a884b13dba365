//! Disks refuse to read, write or sync.

use partita_generator::random;
use partita_generator::settings::Settings;
use rand::RngExt as _;

use super::builtin_definition::Builtin;
use super::disk_io_common::{self, Description, FILES};
use super::injection_context::{Hit, Injection};
use super::{Allowed, Category, Setting};
use crate::disk::{self, Calls, DiskSupport, IoError, IoFault};

pub(super) const IO_ERRORS: Builtin = Builtin {
    name: "io-errors",
    summary: "Fails each fsync, each write, or every disk operation with EIO. A server may exit because of it.",
    nodes_were: "given disk errors",
    needs_disk: Some(DiskSupport::Syncs),
    mechanism: disk::mechanism,
    is_harsh: true,
    settings: &[ON, FILES],
    impossible_with,
    category: Category::Disk,
    inject: |hit| Box::pin(inject(hit)),
    ..Builtin::PLAIN
};

/// What is refused.
const ON: Setting = Setting {
    name: "on",
    summary: "what is answered with EIO; with \"read\", also what the kernel has read before",
    allowed: Allowed::Word(&[READ, WRITE, FSYNC, ALL]),
};
const READ: &str = "read";
const WRITE: &str = "write";
const FSYNC: &str = "fsync";
const ALL: &str = "all";

/// Nothing but syncs can be refused without a file system of ours.
fn impossible_with(settings: &Settings) -> Option<String> {
    let on = settings.text(ON.name).filter(|on| *on != FSYNC)?;
    let why = disk::impossible(DiskSupport::Everything)?;
    Some(format!("on = \"{on}\": {why}; or set on = \"{FSYNC}\""))
}

async fn inject(hit: Hit<'_>) -> Injection {
    let support = |&node: &usize| hit.cluster.node(node).disk_support();
    let only_syncs = hit.victims.iter().map(support).min().flatten() == Some(DiskSupport::Syncs);
    let drawn = [FSYNC, WRITE, ALL][random(hit.seed, "calls").random_range(0..3)];
    let on = hit
        .settings
        .text(ON.name)
        .unwrap_or(if only_syncs { FSYNC } else { drawn });
    if on != FSYNC && only_syncs {
        let means = DiskSupport::Syncs.means();
        return Err(format!(
            "on = \"{on}\": the disks of its nodes can be made to fail their fsyncs only ({means})"
        ));
    }
    let (what, calls, exit_reason) = match on {
        READ => (
            "each read",
            "reads answered with EIO",
            "its disk had answered a read with EIO",
        ),
        WRITE => (
            "each write",
            "writes answered with EIO",
            "its disk had answered a write with EIO",
        ),
        FSYNC => (
            "each fsync",
            "fsyncs answered with EIO",
            "its disk had answered an fsync with EIO",
        ),
        _ => (
            "everything",
            "reads, writes and fsyncs answered with EIO",
            "its disk had answered with EIO",
        ),
    };
    let (what, exit_reason) = (format!("EIO for {what}"), Some(exit_reason));
    let description = Description {
        what,
        calls,
        exit_reason,
    };
    let refused = Calls {
        read: [READ, ALL].contains(&on),
        write: [WRITE, ALL].contains(&on),
        sync: [FSYNC, ALL].contains(&on),
        allocate: on == ALL,
    };
    disk_io_common::inject(hit, IoFault::Refuse(refused, IoError::Io), description).await
}
