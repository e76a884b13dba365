//! Starts a child, and sees to it that the child ends with its parent.
//!
//! - `tie`: the kernel kills the child when its parent ends. `tied_group`: the same for all of a process group.
//! - `before_exec`: what else the child of a `Command` does before its program starts.
//! - `fork`: a copy of this process.
//! - `traced`: a child that is under ptrace from its first instruction.
//!
//! Between fork and exec, a lock that another thread held stays locked for ever, and that includes the allocator's. So the child may only
//! make system calls, on memory that was prepared (signal-safety(7)). That is why no function here takes a closure.

#[cfg(target_os = "linux")]
mod before_exec;
#[cfg(target_os = "linux")]
mod fork;
#[cfg(all(test, target_os = "linux"))]
pub(crate) mod tests;
mod tie;
mod tied_group;
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
mod traced;

#[cfg(target_os = "linux")]
pub use self::before_exec::{
    PendingListener, change_root, enter_time_namespace, intercept, restore_fd_limit, shift_boot_time,
    try_intercepting,
};
#[cfg(target_os = "linux")]
pub use self::fork::{becomes_single_threaded, fork, reset_sigchld};
pub use self::tie::{Parent, tie};
pub use self::tied_group::TiedGroup;
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
pub use self::traced::TracedCommand;
