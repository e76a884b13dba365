//! Finds out how clocks can be changed on this machine, by trying it on a sleeping process.

use std::fmt;
use std::fs;
use std::path::PathBuf;
use std::process::{Child, Command, Stdio};
use std::sync::OnceLock;

use nix::errno::Errno;

use super::{ClockError, ClockKind, Distortion, Epoch, Wanted, arch, faketime, shows};
use crate::namespaces::{CONTAINER, Unsupported};

/// How clocks are changed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Mechanism {
    /// By patching the memory of any process.
    Vdso,
    /// By preloading this library.
    Preload(PathBuf),
}

impl fmt::Display for Mechanism {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Mechanism::Vdso => "code of ours in the vDSO (ptrace)",
            Mechanism::Preload(_) => {
                "libfaketime: the wall clock alone, in steps of 10 ms, of programs that load it (no static ones), read clocks \
                 by it (none in Go) and work with it (Debian's redis-server does not)"
            }
        })
    }
}

/// The best available mechanism, or why neither works. Detected once, on the calling thread.
pub(crate) fn mechanism() -> Result<Mechanism, &'static Unsupported> {
    static FOUND: OnceLock<Result<Mechanism, Unsupported>> = OnceLock::new();
    let found = FOUND.get_or_init(|| {
        let Some(Unsupported { why, remedy }) = obstacle() else {
            return Ok(Mechanism::Vdso);
        };
        let lacks = |lack: String, remedy| Unsupported {
            why: format!("{why}, and {lack}"),
            remedy,
        };
        let Some(library) = faketime::library() else {
            let remedy = format!("{remedy}; or, for wall clocks only, apt-get install libfaketime");
            return Err(lacks("libfaketime is not installed".into(), remedy));
        };
        match faketime::attempt(&library) {
            Ok(()) => Ok(Mechanism::Preload(library)),
            Err(error) => Err(lacks(
                format!("libfaketime does not work ({error})"),
                remedy.clone(),
            )),
        }
    });
    match found {
        Ok(mechanism) => Ok(mechanism.clone()),
        Err(unsupported) => Err(unsupported),
    }
}

/// Why the vDSO can't be patched here, if it can't.
pub(super) fn obstacle() -> Option<&'static Unsupported> {
    static OBSTACLE: OnceLock<Option<Unsupported>> = OnceLock::new();
    OBSTACLE.get_or_init(|| attempt().err()).as_ref()
}

fn attempt() -> Result<(), Unsupported> {
    let sleeper = Command::new("sleep")
        .arg("60")
        .stdin(Stdio::null())
        .stdout(Stdio::null())
        .stderr(Stdio::null())
        .spawn();
    let mut sleeper = sleeper.map_err(|error| Unsupported {
        why: format!("no process can be started to try it on (sleep: {error})"),
        remedy: "apt-get install coreutils".into(),
    })?;
    let tried = on(&sleeper);
    // It may have exited already.
    let _ = sleeper.kill();
    let _ = sleeper.wait();
    tried.map_err(|error| explain(&error))
}

/// Puts a clock ahead by a minute, reads it, and puts it back.
fn on(sleeper: &Child) -> Result<(), ClockError> {
    const MINUTE: i64 = 60_000_000_000;
    let pid = sleeper.id().cast_signed();
    let ahead = Distortion {
        step: MINUTE,
        ..Distortion::NONE
    };
    let reads = |least: i64| -> Result<bool, ClockError> {
        let ahead = arch::read(pid, ClockKind::Wall.number())? - shows(ClockKind::Wall.number())?;
        Ok((ahead - least).abs() < MINUTE / 2)
    };
    let wanted = |wall| Wanted {
        epoch: Epoch::now(),
        boot_ahead: 0,
        wall,
        monotonic: Distortion::NONE,
        at_once: true,
    };
    arch::patch(pid, &wanted(ahead))?;
    let patched = reads(MINUTE)?;
    arch::patch(pid, &wanted(Distortion::NONE))?;
    if patched && reads(0)? && arch::patched(pid)?.is_none() {
        Ok(())
    } else {
        Err(ClockError::Other("it had no effect".into()))
    }
}

fn explain(error: &ClockError) -> Unsupported {
    let refused = matches!(
        error,
        ClockError::Refused(Errno::EPERM | Errno::EACCES | Errno::ENOSYS)
    ) || matches!(error, ClockError::Memory(_));
    let remedy = if !refused {
        "leave clock faults out".to_owned()
    } else if scope().is_some_and(|scope| scope >= 2) {
        "sudo sysctl -w kernel.yama.ptrace_scope=1".to_owned()
    } else {
        format!("run as root (sudo); {CONTAINER}")
    };
    Unsupported {
        why: format!("a process's clock can't be changed ({error})"),
        remedy,
    }
}

/// How far the kernel restricts tracing, where it does (Documentation/admin-guide/LSM/Yama.rst).
fn scope() -> Option<u32> {
    fs::read_to_string("/proc/sys/kernel/yama/ptrace_scope")
        .ok()?
        .trim()
        .parse()
        .ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_permission_error_comes_with_a_remedy() {
        let unsupported = explain(&ClockError::Refused(Errno::EPERM));
        assert!(
            unsupported.why.contains("EPERM") && !unsupported.remedy.is_empty(),
            "{unsupported:?}"
        );
        assert_eq!(explain(&ClockError::Gone).remedy, "leave clock faults out");
    }
}
