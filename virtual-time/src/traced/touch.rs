//! What a system call does to the [times of files](super::file_times).

/// How a call names a file: by a descriptor, and the address of a path from there. That may be 0, or the path empty.
#[derive(Clone, Copy, Debug)]
pub(super) struct Name(pub(super) u64, pub(super) u64);

/// What a call does to the times of files, if it succeeds. Flags are those of `fstatat` or `renameat2`.
#[derive(Clone, Copy, Debug)]
pub(super) enum Touch {
    /// The call writes to this descriptor.
    Write(u64),
    Modify(Name, u64),
    Change(Name, u64),
    Create(Name),
    /// The call creates or empties the file whose descriptor it returns.
    Open {
        is_new: bool,
    },
    Remove(Name),
    Link(Name, Name),
    Rename(Name, Name, u64),
}
