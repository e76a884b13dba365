//! Watches the calls with which a server changes files, and shows it the [times](crate::file_stamps) of those changes.

use std::ffi::OsStr;
use std::os::fd::AsRawFd as _;
use std::os::unix::ffi::OsStrExt as _;
use std::path::{Path, PathBuf};

use nix::libc::{self, c_long};
use partita_kernel::clock::ClockKind;
use partita_kernel::ptrace;
use rustix::fs::{Mode, OFlags};

use super::clock_page::timespec;
use super::open_file::Open;
use super::state::Call;
use super::touch::{Name, Touch};
use super::waits::FileTimes;
use crate::SECOND;
use crate::file_stamps::REMOVED;

const HERE: u64 = libc::AT_FDCWD as u64;
const PAGE: u64 = 4_096;

/// Defines the list of the calls that are watched, and what each does.
macro_rules! touches {
    (|$call:ident| $($($name:ident)|+ ($($argument:pat_param),*) => $touch:expr,)*) => {
        pub(super) const WATCHED: &[c_long] = &[$($(libc::$name),+),*];

        fn touch($call: &Call<'_, '_>, number: c_long, arguments: [u64; 6]) -> Option<Touch> {
            match (number, arguments) {
                $(($(libc::$name)|+, [$($argument,)* ..]) => Some($touch),)*
                _ => None,
            }
        }
    };
}

touches! { |call|
    SYS_write | SYS_writev | SYS_pwrite64 | SYS_pwritev | SYS_pwritev2(file, _, length) => (length > 0).then_some(Touch::Write(file))?,
    SYS_ftruncate | SYS_fallocate | SYS_sendfile(file) => Touch::Modify(Name(file, 0), 0),
    SYS_copy_file_range | SYS_splice(_, _, file) => Touch::Modify(Name(file, 0), 0),
    SYS_truncate | SYS_utime | SYS_utimes(path) => Touch::Modify(Name(HERE, path), 0),
    SYS_futimesat(folder, path) => Touch::Modify(Name(folder, path), 0),
    SYS_utimensat(folder, path, times, flags) => match call.tracee.read_words(times) {
        Ok([_, _, _, libc::UTIME_OMIT]) => Touch::Change(Name(folder, path), flags),
        _ => Touch::Modify(Name(folder, path), flags),
    },
    SYS_chmod | SYS_chown(path) => Touch::Change(Name(HERE, path), 0),
    SYS_fchmod | SYS_fchown(file) => Touch::Change(Name(file, 0), 0),
    SYS_fchmodat(folder, path) => Touch::Change(Name(folder, path), 0),
    SYS_fchownat(folder, path, _, _, flags) => Touch::Change(Name(folder, path), flags),
    SYS_open(path, flags) => call.touch_of_open(Name(HERE, path), flags as i32)?,
    SYS_openat(folder, path, flags) => call.touch_of_open(Name(folder, path), flags as i32)?,
    SYS_creat(path) => call.touch_of_open(Name(HERE, path), libc::O_CREAT | libc::O_TRUNC)?,
    SYS_mkdir | SYS_mknod(path) => Touch::Create(Name(HERE, path)),
    SYS_mkdirat | SYS_mknodat(folder, path) => Touch::Create(Name(folder, path)),
    SYS_symlink(_, path) => Touch::Create(Name(HERE, path)),
    SYS_symlinkat(_, folder, path) => Touch::Create(Name(folder, path)),
    SYS_unlink | SYS_rmdir(path) => Touch::Remove(Name(HERE, path)),
    SYS_unlinkat(folder, path) => Touch::Remove(Name(folder, path)),
    SYS_link(from, to) => Touch::Link(Name(HERE, from), Name(HERE, to)),
    SYS_linkat(old, from, new, to) => Touch::Link(Name(old, from), Name(new, to)),
    SYS_rename(from, to) => Touch::Rename(Name(HERE, from), Name(HERE, to), 0),
    SYS_renameat(old, from, new, to) => Touch::Rename(Name(old, from), Name(new, to), 0),
    SYS_renameat2(old, from, new, to, flags) => Touch::Rename(Name(old, from), Name(new, to), flags),
}

/// The path behind a link in `/proc` to an open file; `None` for a pipe or the like. It ends in [`REMOVED`] if the file has lost it.
fn behind(link: impl AsRef<Path>) -> Option<PathBuf> {
    std::fs::read_link(link).ok().filter(|it| it.is_absolute())
}

/// A path without links and dots. The file itself is not opened, so a disk with faults counts no call.
fn resolved(path: &Path, flags: OFlags) -> Option<PathBuf> {
    let file = rustix::fs::open(path, flags | OFlags::PATH | OFlags::CLOEXEC, Mode::empty()).ok()?;
    behind(format!("/proc/self/fd/{}", file.as_raw_fd()))
}

impl Call<'_, '_> {
    /// For a call that goes to the kernel. Returns what to [stamp](Self::stamp) once that has carried it out.
    pub(super) fn watch_files(&mut self, number: c_long, arguments: [u64; 6]) -> Option<Touch> {
        self.world.server.as_ref()?;
        match touch(self, number, arguments)? {
            Touch::Write(file) if !matches!(self.open(file), Ok(Open::Stored)) => None,
            // Linux too stamps a file before it writes, and so the most frequent call needs no second stop.
            write @ Touch::Write(_) => self.stamp(write, 0).and(None),
            touch => Some(touch),
        }
    }

    fn touch_of_open(&self, name: Name, flags: i32) -> Option<Touch> {
        let has = |flag| flags & flag == flag;
        let is_new = has(libc::O_TMPFILE)
            || has(libc::O_CREAT) && (has(libc::O_EXCL) || self.path_to_file(name, 0).is_none());
        (is_new || has(libc::O_TRUNC)).then_some(Touch::Open { is_new })
    }

    /// Notes what a call with this result has done. `None` if it has failed, or was about no file.
    pub(super) fn stamp(&mut self, touch: Touch, result: i64) -> Option<()> {
        let result = u64::try_from(result).ok()?;
        let path = match touch {
            Touch::Write(file) => self.path_to_file(Name(file, 0), 0),
            Touch::Open { .. } => self.path_to_file(Name(result, 0), 0),
            Touch::Modify(name, flags) | Touch::Change(name, flags) => self.path_to_file(name, flags),
            Touch::Create(name) | Touch::Remove(name) | Touch::Link(_, name) | Touch::Rename(_, name, _) => {
                self.path_to_entry(name)
            }
        }?;
        let from = match touch {
            Touch::Link(name, _) => self.path_to_file(name, 0),
            Touch::Rename(name, ..) => self.path_to_entry(name),
            _ => None,
        };
        self.node.has_written = true;
        let now = self.world.clocks.read(ClockKind::Wall, self.now);
        let stamps = &mut self.world.server.as_mut()?.file_stamps;
        match (touch, from.as_deref()) {
            (Touch::Write(_) | Touch::Modify(..) | Touch::Open { is_new: false }, _) => {
                stamps.modify(&path, now)
            }
            (Touch::Change(..), _) => stamps.change(&path, now),
            (Touch::Remove(_), _) => stamps.remove(&path, now),
            (Touch::Rename(.., flags), Some(from)) => {
                let ways = if flags as u32 & libc::RENAME_EXCHANGE == 0 {
                    1
                } else {
                    2
                };
                stamps.link(&[[from, &path], [&path, from]][..ways], now);
                stamps.change_name(from, now);
            }
            (_, Some(from)) => stamps.link(&[[from, &path]], now),
            (_, None) => stamps.create(&path, now),
        }
        Some(())
    }

    /// Replaces the real times in the result of a `stat`. A file that is older than the run keeps its time, by which Python, for one, knows
    /// that its compiled modules are current. Reading a file changes none of its times.
    pub(super) fn settle_file_times(&mut self, result: u64, times: FileTimes) -> nix::Result<()> {
        let Some(stamps) = self.world.server.as_ref().map(|server| &server.file_stamps) else {
            return Ok(());
        };
        let first = result + times.first;
        // Both kinds of result have the time of the last change as their third, and room for four.
        let words = self.tracee.read_words::<8>(first)?;
        let real = |at: usize| {
            words[2 * at]
                .saturating_mul(SECOND)
                .saturating_add(words[2 * at + 1])
        };
        let mut shown = [[words[2 * times.modified], words[2 * times.modified + 1]]; 4];
        if stamps.is_of_this_run(real(2), None) {
            let path = self.path_of_status().unwrap_or_default();
            let is_new = |at| stamps.is_of_this_run(real(at), Some(&path)) || path.starts_with("/proc");
            let ours = stamps.of(&path);
            if is_new(times.modified) {
                shown = [timespec(ours.modified); 4];
            }
            if is_new(2) {
                shown[2] = timespec(ours.changed);
                if times.count == 4 {
                    shown[1] = timespec(ours.born);
                }
            }
        }
        self.tracee
            .write_words(first, shown[..times.count].as_flattened())
    }

    fn path_of_status(&self) -> Option<PathBuf> {
        let registers = self.registers();
        let (name, flags) = match (registers.orig_rax as c_long, ptrace::arguments(&registers)) {
            (libc::SYS_stat, [path, ..]) => (Name(HERE, path), 0),
            (libc::SYS_lstat, [path, ..]) => (Name(HERE, path), libc::AT_SYMLINK_NOFOLLOW as u64),
            (libc::SYS_newfstatat, [folder, path, _, flags, ..])
            | (libc::SYS_statx, [folder, path, flags, ..]) => (Name(folder, path), flags),
            (_, [file, ..]) => (Name(file, 0), 0),
        };
        self.path_to_file(name, flags)
    }

    /// The path of the file behind one of the caller's descriptors.
    pub(super) fn path_of_descriptor(&self, descriptor: u64) -> Option<PathBuf> {
        let path = self.path_to_file(Name(descriptor, 0), 0)?;
        let removed = path.as_os_str().as_bytes().strip_suffix(REMOVED.as_bytes());
        Some(removed.map(|it| OsStr::from_bytes(it).into()).unwrap_or(path))
    }

    fn path_to_file(&self, name: Name, flags: u64) -> Option<PathBuf> {
        match self.way_to(name)? {
            (start, rest) if rest.as_os_str().is_empty() => behind(start),
            (start, rest) if flags as i32 & libc::AT_SYMLINK_NOFOLLOW != 0 => {
                resolved(&start.join(rest), OFlags::NOFOLLOW)
            }
            (start, rest) => resolved(&start.join(rest), OFlags::empty()),
        }
    }

    /// The path of a name in a folder, whether or not a file has it.
    fn path_to_entry(&self, name: Name) -> Option<PathBuf> {
        let (start, rest) = self.way_to(name)?;
        Some(resolved(&start.join(rest.parent()?), OFlags::empty())?.join(rest.file_name()?))
    }

    /// The place in `/proc` at which a name begins for the caller, and the rest of it.
    pub(super) fn way_to(&self, Name(folder, mut address): Name) -> Option<(PathBuf, PathBuf)> {
        let mut text = Vec::new();
        // The next page may not be mapped.
        while address != 0 && !text.contains(&0) && text.len() < libc::PATH_MAX as usize {
            let length = (PAGE - address % PAGE).min(256);
            text.extend(self.tracee.read(address, length as usize).ok()?);
            address += length;
        }
        let path = Path::new(OsStr::from_bytes(text.split(|&byte| byte == 0).next()?));
        let (start, rest) = match (path.strip_prefix("/proc/self"), path.strip_prefix("/")) {
            (Ok(rest), _) => (String::new(), rest),
            (_, Ok(rest)) => ("root".to_owned(), rest),
            _ if folder as i32 == libc::AT_FDCWD => ("cwd".to_owned(), path),
            _ => (format!("fd/{}", folder as i32), path),
        };
        Some((format!("/proc/{}/{start}", self.tracee.0).into(), rest.to_owned()))
    }
}
