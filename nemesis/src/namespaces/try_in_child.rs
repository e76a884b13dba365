//! Tries something in a child process with fresh namespaces, to find out whether this machine allows it.

use std::fmt;
use std::fs::File;
use std::io::{Read, Write};
use std::sync::OnceLock;

use nix::fcntl::OFlag;
use nix::sys::signal::{Signal, kill};
use nix::sys::wait::waitpid;
use nix::unistd::{Uid, pipe2};
use partita_kernel::child;

use super::{Isolation, Refused, Side, finish_isolation, refused, split};
use crate::{netlink, procfs};

/// Why something is not possible on this machine, and how to change that.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Unsupported {
    pub(crate) why: String,
    pub(crate) remedy: String,
}

impl Unsupported {
    pub(crate) fn new(why: impl Into<String>, remedy: impl Into<String>) -> Unsupported {
        let (why, remedy) = (why.into(), remedy.into());
        Unsupported { why, remedy }
    }
}

impl fmt::Display for Unsupported {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.why, self.remedy)
    }
}

/// Why this machine allows no namespaces. Tried once; if threads already run, namespaces are assumed to work.
pub(crate) fn why_unsupported() -> Option<&'static Unsupported> {
    static FOUND: OnceLock<Option<Unsupported>> = OnceLock::new();
    let attempt = || is_possible().then(|| isolation(false).err()).flatten();
    FOUND.get_or_init(attempt).as_ref()
}

/// Finds the best isolation that works, with or without a network namespace.
pub(crate) fn isolation(network: bool) -> Result<Isolation, Unsupported> {
    // A user who may make namespaces is not always allowed to configure their networks.
    let work = || match network.then(|| netlink::set_up("lo")) {
        Some(Err(error)) => Err(format!("set up loopback: {error}")),
        _ => Ok(()),
    };
    first_that_works(Isolation::ways(network), |way| {
        attempt(*way, work, |why| forbidden(&why))
    })
}

/// The first candidate that passes the trial, or the error of the first. There must be one.
pub(crate) fn first_that_works<T>(
    candidates: Vec<T>,
    trial: impl Fn(&T) -> Result<(), Unsupported>,
) -> Result<T, Unsupported> {
    let mut first_error = None;
    for candidate in candidates {
        match trial(&candidate) {
            Ok(()) => return Ok(candidate),
            Err(error) => first_error = first_error.or(Some(error)),
        }
    }
    Err(first_error.expect("there is a candidate"))
}

/// Runs `work` as the first process of fresh namespaces that vanish with it. `explain` adds a remedy to its error.
pub(crate) fn attempt(
    isolation: Isolation,
    work: impl FnOnce() -> Result<(), String>,
    explain: impl FnOnce(String) -> Unsupported,
) -> Result<(), Unsupported> {
    let report = in_child(isolation, work).map_err(|refused| forbidden(&refused.to_string()))?;
    match report.split_once(' ') {
        Some(("ok", _)) => Ok(()),
        Some(("failed", why)) => Err(explain(why.to_owned())),
        Some(("refused", step)) => Err(forbidden(step)),
        _ => Err(forbidden("the child process that tried it did not report")),
    }
}

/// Forks twice: the child keeps this process's namespaces unchanged, and the grandchild is in the new ones. Returns the report
/// that one of them wrote.
fn in_child(isolation: Isolation, work: impl FnOnce() -> Result<(), String>) -> Result<String, Refused> {
    let (report, reporter) = pipe2(OFlag::O_CLOEXEC).map_err(refused("pipe"))?;
    let Some(child) = child::fork().map_err(refused("fork"))? else {
        drop(report);
        let attempt = match split(isolation) {
            Ok(Side::Outer { child, liveness_pipe }) => {
                drop(reporter);
                let _ = waitpid(child, None);
                drop(liveness_pipe);
                std::process::exit(0);
            }
            Ok(Side::Inner) => finish_isolation(isolation).map(|()| work()),
            Err(refused) => Err(refused),
        };
        let text = match attempt {
            Ok(Ok(())) => "ok ".to_owned(),
            Ok(Err(why)) => format!("failed {why}"),
            Err(refused) => format!("refused {refused}"),
        };
        let written = File::from(reporter).write_all(text.as_bytes());
        std::process::exit(i32::from(written.is_err()));
    };
    drop(reporter);
    let mut text = String::new();
    if File::from(report).read_to_string(&mut text).is_err() {
        let _ = kill(child, Signal::SIGKILL);
    }
    let _ = waitpid(child, None);
    Ok(text)
}

/// The options that a container needs for all our faults.
pub(crate) const CONTAINER: &str = "in a container start that with --cap-add SYS_ADMIN --cap-add NET_ADMIN --cap-add \
     SYS_PTRACE --security-opt apparmor=unconfined --security-opt seccomp=unconfined --security-opt \
     systempaths=unconfined";

fn forbidden(what: &str) -> Unsupported {
    let is_root = Uid::effective().is_root();
    let who = if is_root { "root" } else { "an ordinary user" };
    let remedy = match blocking_sysctl(is_root) {
        Some(setting) if is_root => format!("sysctl -w {setting}; {CONTAINER}"),
        Some(setting) => format!("sudo sysctl -w {setting}, or run as root (sudo)"),
        None if is_root => CONTAINER.to_owned(),
        None => format!("run as root (sudo); {CONTAINER}"),
    };
    Unsupported {
        why: format!("{who} may not make namespaces of its own here ({what})"),
        remedy,
    }
}

/// A sysctl that is known to forbid namespaces, with the value that allows them.
fn blocking_sysctl(is_root: bool) -> Option<String> {
    let reads = |file: &str| Some(std::fs::read_to_string(file).ok()?.trim().to_owned());
    let is = |file: &str, value: &str| reads(file).is_some_and(|text| text == value);
    if !is_root && is("/proc/sys/kernel/apparmor_restrict_unprivileged_userns", "1") {
        return Some("kernel.apparmor_restrict_unprivileged_userns=0".into());
    }
    if !is_root && is("/proc/sys/kernel/unprivileged_userns_clone", "0") {
        return Some("kernel.unprivileged_userns_clone=1".into());
    }
    let limits = ["user", "mnt", "pid", "net"].map(|kind| format!("max_{kind}_namespaces"));
    let mut limits = limits.into_iter();
    let limit = limits.find(|limit| is(&format!("/proc/sys/user/{limit}"), "0"))?;
    Some(format!("user.{limit}=15000"))
}

/// A trial forks, and a fork of several threads inherits their locks but not the threads.
pub(crate) fn is_possible() -> bool {
    procfs::own_threads() == 1
}
