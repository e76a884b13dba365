//! The disk backend for machines without FUSE: a plain folder whose syncs are intercepted with seccomp.
//!
//! It needs no root. It does not see syncs by io_uring, msync, or writes to files opened with `O_DSYNC`.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::{Arc, OnceLock};

use nix::errno::Errno;
use nix::libc::{self, c_long};
use partita_kernel::child::{self, PendingListener};
use partita_kernel::seccomp::{Calls, Listener, TrappedCall};

use super::crash_point::{DiskCall, FileCall};
use super::io_faults::{Call, IoFaults};
use super::power_switch::PowerSwitch;
use super::sync_all;

/// The system calls that sync. The first two have the descriptor of their file as the first argument.
const SYNCS: &[c_long] = &[
    libc::SYS_fsync,
    libc::SYS_fdatasync,
    libc::SYS_syncfs,
    libc::SYS_sync,
];

#[derive(Debug)]
pub(crate) struct SeccompDisk {
    pub(super) folder: PathBuf,
    pub(super) answers: Arc<SyncHandler>,
}

/// The state that decides how a sync is answered.
#[derive(Debug)]
pub(super) struct SyncHandler {
    pub(super) gate: PowerSwitch,
    pub(super) io_faults: IoFaults,
}

/// Answers an intercepted call.
type Decide = Box<dyn Fn(&Arc<Listener>, TrappedCall) + Send>;

/// A child whose syncs will be intercepted.
pub(crate) struct SyncInterceptor {
    decide: Decide,
    socket: PendingListener,
}

impl SeccompDisk {
    pub(super) fn new(folder: &Path) -> io::Result<SeccompDisk> {
        fs::create_dir_all(folder)?;
        Ok(SeccompDisk {
            folder: folder.canonicalize()?,
            answers: Arc::new(SyncHandler {
                gate: PowerSwitch::new(),
                io_faults: IoFaults::default(),
            }),
        })
    }

    /// Intercepts the syncs of the child.
    pub(super) fn watch(&self, command: &mut Command) -> io::Result<SyncInterceptor> {
        let (folder, answers) = (self.folder.clone(), Arc::clone(&self.answers));
        let decide: Decide = Box::new(move |listener, call| answers.decide(listener, call, &folder));
        SyncInterceptor::new(command, SYNCS, decide)
    }
}

impl SyncInterceptor {
    pub(super) fn new(command: &mut Command, trapped: &[c_long], decide: Decide) -> io::Result<Self> {
        let socket = child::intercept(
            command,
            Calls {
                trapped,
                ..Calls::default()
            },
        )?;
        Ok(SyncInterceptor { decide, socket })
    }

    /// Call it after the exec. Answers the syncs of the child and its descendants until they have all ended.
    pub(crate) fn begin(self) -> io::Result<()> {
        let listener = Arc::new(self.socket.listener()?);
        let decide = self.decide;
        let serve = move || {
            loop {
                match listener.next() {
                    Ok(Some(call)) => decide(&listener, call),
                    Ok(None) => return,
                    Err(error) => {
                        // Without a listener each sync fails, which the node will say.
                        tracing::error!("syncs are no longer answered: {error}");
                        return;
                    }
                }
            }
        };
        std::thread::Builder::new()
            .name("syncs".into())
            .spawn(serve)
            .map(drop)
    }
}

impl SyncHandler {
    fn decide(self: &Arc<Self>, listener: &Arc<Listener>, call: TrappedCall, folder: &Path) {
        let Some(below) = synced_path(call, folder) else {
            return listener.answer(call, None);
        };
        // sync(2) can't report an error.
        if call.number != libc::SYS_sync
            && let Some(refusal) = self.io_faults.refusal(Call::Sync, &|| Some(below.clone()))
        {
            return listener.answer(call, Some(refusal));
        }
        if !self.io_faults.is_slow() && !self.io_faults.failpoints.is_armed() {
            return listener.answer(call, None);
        }
        let (answers, theirs) = (Arc::clone(self), Arc::clone(listener));
        let hold = move || {
            let SyncHandler { gate, io_faults } = &*answers;
            let delay = |_| Ok(io_faults.delay_sync(gate, &|| Some(below.clone())));
            // This fails only if the caller is being killed.
            let _ =
                io_faults
                    .failpoints
                    .around(gate, &DiskCall::new(FileCall::Fsync, [below.clone()]), delay);
            theirs.answer(call, None);
        };
        // The others must not wait for this one.
        if let Err(error) = std::thread::Builder::new().name("sync".into()).spawn(hold) {
            tracing::error!("can't delay a sync: {error}");
            listener.answer(call, None);
        }
    }
}

/// What a call syncs in this folder, if anything.
fn synced_path(call: TrappedCall, folder: &Path) -> Option<PathBuf> {
    if sync_all::CALLS.contains(&call.number) {
        return Some(PathBuf::new());
    }
    // The file that the thread has open. A thread that has ended since needs no answer.
    let file = fs::read_link(format!("/proc/{}/fd/{}", call.thread, call.arguments[0])).ok()?;
    // A node from an image has its folder at the same path below its own root.
    let root = fs::read_link(format!("/proc/{}/root", call.thread)).unwrap_or_default();
    let file = Path::new("/").join(file.strip_prefix(root).unwrap_or(&file));
    file.strip_prefix(folder).ok().map(Path::to_owned)
}

/// Why syncs can't be intercepted here. Detected once.
pub(super) fn why_unsupported() -> Option<&'static str> {
    detect_after(child::reset_sigchld)
}

/// Why syncs can't be intercepted here. Use this once SIGCHLD was reset, when a runtime may have a handler for it.
pub(super) fn why_unsupported_in_sandbox() -> Option<&'static str> {
    detect_after(|| ())
}

fn detect_after(prepare: fn()) -> Option<&'static str> {
    static FOUND: OnceLock<Option<String>> = OnceLock::new();
    let found = FOUND.get_or_init(|| {
        prepare();
        let error = child::try_intercepting().err()?;
        Some(match error.raw_os_error().map(Errno::from_raw) {
            Some(Errno::EBUSY) => "another seccomp listener is already installed".to_owned(),
            _ => format!("can't install a seccomp filter ({error})"),
        })
    });
    found.as_deref()
}

#[cfg(test)]
mod tests {
    use std::process::{Child, Output, Stdio};
    use std::time::Duration;

    use super::super::file_pattern::FilePattern;
    use super::super::io_faults::{Calls, IoFault};
    use super::*;

    /// Writes and syncs a file in each folder, and returns the results.
    fn begin(disk: &SeccompDisk, folders: &[&Path]) -> Child {
        let mut command = Command::new("sh");
        command
            .args(["-c", "for folder; do dd if=/dev/zero of=$folder/f count=1 conv=fsync 2>/dev/null && echo yes || echo no; done", "sh"])
            .args(folders)
            .stdout(Stdio::piped());
        let watch = disk.watch(&mut command).unwrap();
        let child = command.spawn().unwrap();
        watch.begin().unwrap();
        child
    }

    fn calls_of_sync() -> Calls {
        Calls {
            sync: true,
            ..Calls::default()
        }
    }

    fn said(output: &Output) -> &str {
        std::str::from_utf8(&output.stdout).unwrap()
    }

    fn wait_until(what: impl Fn() -> bool) {
        let begun = std::time::Instant::now();
        while !what() {
            assert!(begun.elapsed() < partita_skip::wait_limit());
            std::thread::sleep(Duration::from_millis(2));
        }
    }

    #[test]
    fn only_syncs_in_the_data_directory_are_affected() {
        if let Some(why) = why_unsupported() {
            partita_skip::skip_optional(&format!("seccomp notifications: {why}"), false);
            return;
        }
        let root = tempfile::tempdir().unwrap();
        let [data, other] = ["data", "other"].map(|name| root.path().join(name));
        std::fs::create_dir(&other).unwrap();
        let disk = SeccompDisk::new(&data).unwrap();
        let both = [data.as_path(), other.as_path()];
        let run = || begin(&disk, &both).wait_with_output().unwrap();
        assert_eq!(said(&run()), "yes\nyes\n");

        let (gate, io_faults) = (&disk.answers.gate, &disk.answers.io_faults);
        io_faults.begin(
            1,
            IoFault::Refuse(calls_of_sync(), crate::disk::IoError::Io),
            None,
        );
        assert_eq!(said(&run()), "no\nyes\n");
        assert_eq!(io_faults.end(1).unwrap().calls, 1);

        // Only other files.
        for (pattern, expected, calls) in [("*.wal", "yes\nyes\n", 0), ("?", "no\nyes\n", 1)] {
            let files = Some(FilePattern::new(pattern));
            io_faults.begin(
                4,
                IoFault::Refuse(calls_of_sync(), crate::disk::IoError::Io),
                files,
            );
            assert_eq!(said(&run()), expected, "{pattern}");
            assert_eq!(io_faults.end(4).unwrap().calls, calls, "{pattern}");
        }

        io_faults.begin(2, IoFault::Slow(Some(Duration::from_millis(30))), None);
        assert_eq!(said(&run()), "yes\nyes\n");
        let hits = io_faults.end(2).unwrap();
        assert!((hits.calls, hits.over) == (1, 1) && hits.longest >= Duration::from_millis(30));

        io_faults.begin(3, IoFault::Slow(None), None);
        let child = begin(&disk, &both);
        wait_until(|| io_faults.hits(3).unwrap().calls == 1);
        io_faults.end(3);
        gate.wake_held();
        assert_eq!(said(&child.wait_with_output().unwrap()), "yes\nyes\n");
    }
}
