//! When the servers' files were made and changed, on the clocks of virtual time. The kernel stamps them with the real time.
//!
//! Files are known by their paths. The number of an inode may or may not be used again, and we don't see all that removes a file.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::time::{SystemTime, UNIX_EPOCH};

use crate::{MILLISECOND, SECOND, Time, time};

/// All that is below it was made for this run.
pub(crate) const OWN_FOLDER: &str = "/dev/shm";
/// What `/proc` adds to the path of an open file that no longer has it.
pub(crate) const REMOVED: &str = " (deleted)";
/// The kernel stamps files with a clock that is up to a tick behind.
const TICK_MAX: Time = 10 * MILLISECOND;
/// How long before virtual time the run's own files may have been made.
const PREPARATION_MAX: Time = 600 * SECOND;

/// Times of day, in nanoseconds since 1970.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Stamps {
    pub(crate) born: i64,
    /// When the file's content last changed.
    pub(crate) modified: i64,
    /// When the file's content or its inode last changed.
    pub(crate) changed: i64,
}

impl Stamps {
    fn all(time: i64) -> Stamps {
        Stamps {
            born: time,
            modified: time,
            changed: time,
        }
    }
}

#[derive(Debug)]
pub(crate) struct FileStamps {
    really_began: i64,
    /// The stamps of a file that was changed where we did not see it.
    unseen: Stamps,
    /// Positions in `files`. A name stays when its file is removed, because a power cut may bring that back.
    names: BTreeMap<PathBuf, usize>,
    files: Vec<Stamps>,
}

fn real_time() -> i64 {
    time(SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default())
}

impl FileStamps {
    /// For a test that begins at this virtual time of day.
    pub(crate) fn new(beginning: i64) -> FileStamps {
        FileStamps {
            really_began: real_time(),
            unseen: Stamps::all(beginning),
            names: BTreeMap::new(),
            files: Vec::new(),
        }
    }

    /// Whether the kernel has given this stamp during the run, to a file at this path or, with `None`, at any. Another stamp is older, or
    /// was chosen by a program, and is the same in each run.
    pub(crate) fn is_of_this_run(&self, stamp: i64, path: Option<&Path>) -> bool {
        let before = match path.is_none_or(|path| path.starts_with(OWN_FOLDER)) {
            true => PREPARATION_MAX,
            false => TICK_MAX,
        };
        stamp >= self.really_began - before && stamp <= real_time() + SECOND
    }

    pub(crate) fn of(&self, path: &Path) -> Stamps {
        self.names.get(path).map_or(self.unseen, |&at| self.files[at])
    }

    fn position(&mut self, path: &Path) -> usize {
        let known = self.names.get(path).copied();
        known.unwrap_or_else(|| self.add(path, self.unseen))
    }

    fn add(&mut self, path: &Path, stamps: Stamps) -> usize {
        self.names.insert(path.to_owned(), self.files.len());
        self.files.push(stamps);
        self.files.len() - 1
    }

    pub(crate) fn change(&mut self, path: &Path, now: i64) {
        let at = self.position(path);
        self.files[at].changed = now;
    }

    pub(crate) fn modify(&mut self, path: &Path, now: i64) {
        let at = self.position(path);
        (self.files[at].modified, self.files[at].changed) = (now, now);
    }

    pub(crate) fn create(&mut self, path: &Path, now: i64) {
        self.add(path, Stamps::all(now));
        self.change_name(path, now);
    }

    /// A file has got this name, or has lost it.
    pub(crate) fn change_name(&mut self, path: &Path, now: i64) {
        self.change(path, now);
        self.modify(path.parent().unwrap_or(path), now);
    }

    pub(crate) fn remove(&mut self, path: &Path, now: i64) {
        self.change_name(path, now);
        self.set_aside(path);
    }

    /// Whoever still has this file open must not move the times of the next one with its name.
    fn set_aside(&mut self, path: &Path) {
        let mut name = path.as_os_str().to_owned();
        name.push(REMOVED);
        self.names
            .extend(self.names.get(path).map(|&at| (name.into(), at)));
    }

    /// In each pair, what had the first name has the second now. So has all that is below it.
    pub(crate) fn link(&mut self, pairs: &[[&Path; 2]], now: i64) {
        let mut names = Vec::new();
        for &[from, to] in pairs {
            self.position(from);
            self.set_aside(to);
            let later = self.names.range(from.to_owned()..);
            names.extend(later.map_while(|(name, &at)| Some((to.join(name.strip_prefix(from).ok()?), at))));
        }
        self.names.extend(names);
        pairs.iter().for_each(|[_, to]| self.change_name(to, now));
    }
}
