//! Whether processes can have another time since boot (time_namespaces(7)), and which one a process has.

use partita_kernel::child;

use crate::procfs;

/// Tries it on the calling process, which must be disposable.
pub(crate) fn try_boot() -> Result<(), String> {
    child::enter_time_namespace(3_600).map_err(|error| format!("make a time namespace: {error}"))
}

/// By how many seconds a process's time since boot is ahead of ours; `None` if it has ended, or the kernel has no time
/// namespaces.
pub(crate) fn boot_ahead(pid: i32) -> Option<i64> {
    let ours = procfs::boot_offset(std::process::id().cast_signed())?;
    Some(procfs::boot_offset(pid)? - ours)
}
