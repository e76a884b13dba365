//! Partita's one layer over the kernel. It holds the `unsafe` code of the nemesis, the adapters and virtual time, which forbid it.
//!
//! **This crate is internal to Partita.** It promises nothing, and may change in any release.
//!
//! A module imports only from the rows below its own.
//!
//! | modules | job |
//! |---|---|
//! | `vdso` | finds the functions with which a process reads the clock, and replaces them |
//! | `child` | starts a child: tied to its parent, in another root or time, filtered, or traced |
//! | `ptrace` | stops and resumes the threads of another process, and accesses their registers and memory |
//! | `seccomp` | hands chosen system calls of a process to a listener or a tracer |
//! | `clock` | the kinds of clocks, and the formula by which faults distort them |
//! | `descriptors`, `fd_limit`, `sockets` | descriptors from other processes; the limit on their number; socket calls that our libraries lack |
//! | `timer_signal` | sends the signal of a timer |
//! | `procfs` | reads `/proc` |
//!
//! Other systems than Linux get only the ties of `child`. Registers, the vDSO and traced children need x86-64.

pub mod child;
#[cfg(target_os = "linux")]
pub mod clock;
#[cfg(target_os = "linux")]
pub mod descriptors;
#[cfg(target_os = "linux")]
pub mod fd_limit;
#[cfg(target_os = "linux")]
pub mod procfs;
#[cfg(target_os = "linux")]
pub mod ptrace;
#[cfg(target_os = "linux")]
pub mod seccomp;
#[cfg(target_os = "linux")]
pub mod sockets;
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
pub mod timer_signal;
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
pub mod vdso;
