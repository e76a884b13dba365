//! Changes the wall clock of programs through libfaketime, where their vDSO can't be patched.
//!
//! The library is preloaded (`LD_PRELOAD`), and reads the offset from a file at each call. It is given offsets only: its own
//! rates count from the start of each process, so we change a rate by rewriting the offset in small steps.
//!
//! Not affected: the monotonic clock (the library would make it go back, too), programs that are static or use no C library,
//! Go programs, which bypass it, and programs that fail with the library loaded.

use std::collections::BTreeMap;
use std::ffi::{OsStr, OsString};
use std::fs;
use std::io::{self, Read as _};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::Arc;
use std::time::{Duration, Instant};

use nix::mount::{MsFlags, mount};
use parking_lot::{Condvar, Mutex};

use super::{ClockError, ClockKind, Distortion, Epoch, shows};
use crate::procfs;

const LIBRARY: &str = "libfaketimeMT.so.1";
/// The library is installed below one of these, or below their subdirectory for the architecture.
const FOLDERS: [&str; 3] = ["/usr/lib", "/usr/lib64", "/usr/local/lib"];

/// How often the offset of a clock with a changed rate is rewritten.
const STEP: Duration = Duration::from_millis(10);
/// An offset that is older than this, in nanoseconds, is stale.
const STEP_MAX: i64 = 1_000_000_000;

/// How long a new process may take to load the library.
const LINKING: Duration = Duration::from_millis(500);
const POLL_INTERVAL: Duration = Duration::from_millis(5);

/// Where the library shares state with child processes. A killed process leaves two files there.
pub(crate) const SHARED_MEMORY: &str = "/dev/shm";

/// Mounts a private `/dev/shm` for our children: the library names its files there by pid, and pids of other namespaces
/// collide. Returns false and does nothing if that would hide one of these paths.
pub(crate) fn own_shared_memory(paths: &[&Path]) -> io::Result<bool> {
    if paths.iter().any(|path| path.starts_with(SHARED_MEMORY)) {
        return Ok(false);
    }
    let (kind, flags) = (Some("tmpfs"), MsFlags::MS_NOSUID | MsFlags::MS_NODEV);
    mount(kind, SHARED_MEMORY, kind, flags, Some("mode=1777"))?;
    Ok(true)
}

/// The note in which Go's linker names the build (`.note.go.buildid`), from its type on. It lies in the first page.
const GO: &[u8] = b"\x04\0\0\0Go\0\0";
const PAGE: u64 = 4_096;

/// Starts a node's programs with the library, and sets their offset.
#[derive(Debug)]
pub(super) struct Preload {
    library: PathBuf,
    file: Arc<File>,
    /// The first processes of the node.
    leaders: Vec<i32>,
    /// Caches whether each program is written in Go.
    programs: BTreeMap<PathBuf, bool>,
}

/// The file from which the library reads the offset.
#[derive(Debug)]
struct File {
    path: PathBuf,
    epoch: Epoch,
    written: Mutex<Written>,
    changed: Condvar,
}

#[derive(Debug)]
struct Written {
    distortion: Distortion,
    /// When it was last written, since the epoch.
    at: i64,
    /// Set to stop all further writes.
    over: bool,
}

/// The library, if it is installed.
pub(super) fn library() -> Option<PathBuf> {
    let below = |folder: &Path| folder.join("faketime").join(LIBRARY);
    FOLDERS.iter().map(Path::new).find_map(|folder| {
        let entries = fs::read_dir(folder).into_iter().flatten().flatten();
        let mut paths = std::iter::once(below(folder)).chain(entries.map(|entry| below(&entry.path())));
        // As the kernel names it in the maps of processes.
        paths.find_map(|path| path.canonicalize().ok())
    })
}

/// Checks that the library works, on a program that reads the clock.
pub(super) fn attempt(library: &Path) -> Result<(), ClockError> {
    const MINUTE: i64 = 60_000_000_000;
    let mut reader = reader();
    preload_into(&mut reader, library);
    let ahead = read(reader.env("FAKETIME", "+60"))? - shows(ClockKind::Wall.number())?;
    if (ahead - MINUTE).abs() < MINUTE / 2 {
        Ok(())
    } else {
        Err(ClockError::Other("it had no effect".into()))
    }
}

/// A program that prints the wall clock, in nanoseconds.
fn reader() -> Command {
    let mut command = Command::new("date");
    command.arg("+%s%N").stdin(Stdio::null()).stderr(Stdio::null());
    command
}

fn read(reader: &mut Command) -> Result<i64, ClockError> {
    let output = reader.output()?.stdout;
    let output = String::from_utf8_lossy(&output);
    let odd = |_| ClockError::Other(format!("date +%s%N printed no time: `{}`", output.trim()));
    output.trim().parse().map_err(odd)
}

/// Adds the library to a command's `LD_PRELOAD`, for the wall clock only.
fn preload_into(command: &mut Command, library: &Path) {
    const PRELOAD: &str = "LD_PRELOAD";
    let given = command.get_envs().find(|(name, _)| *name == OsStr::new(PRELOAD));
    let given = given.map_or_else(
        || std::env::var_os(PRELOAD),
        |(_, value)| value.map(OsStr::to_owned),
    );
    let mut all = OsString::from(library);
    if let Some(given) = given {
        all.push(":");
        all.push(given);
    }
    command
        .env(PRELOAD, all)
        .env_remove("FAKETIME")
        .env_remove("FAKETIME_SHARED")
        .env("FAKETIME_NO_CACHE", "1")
        .env("FAKETIME_DONT_FAKE_MONOTONIC", "1")
        .env("NO_FAKE_STAT", "1")
        // A timed wait on the monotonic clock must not get the wall clock, or it never ends, as in Java.
        .env("FAKETIME_FORCE_MONOTONIC_FIX", "0");
}

impl Preload {
    /// Uses this offset file, which starts with no offset.
    pub(super) fn new(library: &Path, path: &Path, epoch: Epoch) -> io::Result<Preload> {
        let file = Arc::new(File {
            path: path.to_owned(),
            epoch,
            written: Mutex::new(Written {
                distortion: Distortion::NONE,
                at: 0,
                over: false,
            }),
            changed: Condvar::new(),
        });
        file.write(&mut file.written.lock())?;
        let theirs = Arc::clone(&file);
        std::thread::Builder::new()
            .name("faketime".into())
            .spawn(move || theirs.keep_writing())?;
        Ok(Preload {
            library: library.to_owned(),
            file,
            leaders: Vec::new(),
            programs: BTreeMap::new(),
        })
    }

    /// Makes a command read its offset from the file.
    pub(super) fn put_into(&self, command: &mut Command) {
        preload_into(command, &self.library);
        command.env("FAKETIME_TIMESTAMP_FILE", &self.file.path);
    }

    /// From now on the clock is off by this much.
    pub(super) fn follow(&mut self, leader: Option<i32>, distortion: Distortion) -> Result<(), ClockError> {
        self.leaders
            .extend(leader.filter(|pid| !self.leaders.contains(pid)));
        let mut written = self.file.written.lock();
        written.distortion = distortion;
        self.file.write(&mut written)?;
        self.file.changed.notify_all();
        Ok(())
    }

    /// Does the file say that the clock is right?
    pub(super) fn is_right(&self) -> bool {
        let written = self.file.written.lock();
        written.distortion == Distortion::NONE
            && fs::read_to_string(&self.file.path).is_ok_and(|text| text == offset(0))
    }

    /// The time that a program shows if it is started like the node's, and when the offset was last written.
    pub(super) fn read(&self) -> Result<(i64, i64), ClockError> {
        let since = self
            .file
            .written
            .lock()
            .at
            .max(self.file.epoch.elapsed() - STEP_MAX);
        let mut reader = reader();
        self.put_into(&mut reader);
        Ok((read(&mut reader)?, since))
    }

    /// Why the library does not control a node's clock; `None` if every process has loaded it, and none bypasses it.
    pub(super) fn lacking(&mut self, leader: i32) -> Option<String> {
        let begun = Instant::now();
        loop {
            let lacks = |pid: &i32| !procfs::has_mapped(*pid, &self.library).unwrap_or(false);
            let family = procfs::family(leader);
            let Some(&lacking) = family.iter().find(|&pid| lacks(pid) && procfs::is_alive(*pid)) else {
                let pid = family.into_iter().find(|&pid| self.is_go_program(pid))?;
                let command = program(pid);
                return Some(format!(
                    "pid {pid} ({command}) is written in Go, which bypasses the C library"
                ));
            };
            if begun.elapsed() > LINKING {
                let command = program(lacking);
                return Some(format!(
                    "pid {lacking} ({command}) has not loaded libfaketime: it is linked statically, or was started without it"
                ));
            }
            std::thread::sleep(POLL_INTERVAL);
        }
    }
}

impl Preload {
    /// Whether a process bypasses the C library to read clocks, even if it has loaded it.
    fn is_go_program(&mut self, pid: i32) -> bool {
        let Ok(program) = fs::read_link(format!("/proc/{pid}/exe")) else {
            return false;
        };
        let look = || {
            let mut head = Vec::new();
            let program = fs::File::open(format!("/proc/{pid}/exe"));
            let read = program.and_then(|program| program.take(PAGE).read_to_end(&mut head));
            read.is_ok() && head.windows(GO.len()).any(|part| part == GO)
        };
        *self.programs.entry(program).or_insert_with(look)
    }
}

impl Drop for Preload {
    fn drop(&mut self) {
        self.file.written.lock().over = true;
        self.file.changed.notify_all();
        for pid in &self.leaders {
            for name in ["sem.faketime_sem_", "faketime_shm_"] {
                let _ = fs::remove_file(format!("{SHARED_MEMORY}/{name}{pid}"));
            }
        }
    }
}

impl File {
    /// Atomic, so that no reader sees a partial offset.
    fn write(&self, written: &mut Written) -> io::Result<()> {
        let now = self.epoch.elapsed();
        let next = self.path.with_extension("next");
        fs::write(&next, offset(written.distortion.offset(now)))?;
        fs::rename(&next, &self.path)?;
        written.at = now;
        Ok(())
    }

    /// Rewrites the offset periodically, while it changes with time.
    fn keep_writing(&self) {
        let mut written = self.written.lock();
        while !written.over {
            if written.distortion.rate == 0 && written.distortion.half == 0 {
                self.changed.wait(&mut written);
                continue;
            }
            if let Err(error) = self.write(&mut written) {
                // The next reading of the clock will show that it is stuck.
                tracing::error!("{}: {error}", self.path.display());
            }
            self.changed.wait_for(&mut written, STEP);
        }
    }
}

/// The program that a process was started with.
fn program(pid: i32) -> String {
    let command = procfs::command(pid);
    command.split(' ').next().unwrap_or_default().to_owned()
}

/// An offset of this many nanoseconds, as libfaketime reads it.
fn offset(by: i64) -> String {
    let sign = if by < 0 { '-' } else { '+' };
    let by = by.unsigned_abs();
    format!("{sign}{}.{:09}\n", by / 1_000_000_000, by % 1_000_000_000)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn offsets_are_written_with_all_their_digits() {
        assert_eq!(offset(0), "+0.000000000\n");
        assert_eq!(offset(-1_000_000), "-0.001000000\n");
        assert_eq!(offset(3_600_500_000_000), "+3600.500000000\n");
    }
}
