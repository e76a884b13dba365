//! Freezes processes in control groups that Partita makes (cgroups(7)).
//!
//! Version 2 (`cgroup.freeze`) is used where we may make groups in it, otherwise the freezer of version 1. There a frozen
//! process can't be killed until it is thawed, which [`release`] does.
//!
//! Their names begin with [`ORIGIN`] and end with the run's [mark](crate::mark): a group outlives a controller that was
//! killed, and the next clean-up removes it.

use std::collections::BTreeMap;
use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;

use crate::mark::Mark;
use crate::procfs::Hierarchy;

/// How the names of our groups begin.
const ORIGIN: &str = "partita.";

/// How long the kernel may take to release a group whose last process has ended.
const TIMEOUT: Duration = Duration::from_secs(1);
const POLL_INTERVAL: Duration = Duration::from_millis(2);

/// A hierarchy's name, the file that freezes a group, and the values to write to it.
struct Control {
    name: &'static str,
    file: &'static str,
    frozen: &'static str,
    thawed: &'static str,
}

fn control(hierarchy: Hierarchy) -> Control {
    match hierarchy {
        Hierarchy::Unified => Control {
            name: "cgroup v2 (cgroup.freeze)",
            file: "cgroup.freeze",
            frozen: "1",
            thawed: "0",
        },
        Hierarchy::Freezer => Control {
            name: "cgroup v1 (freezer.state)",
            file: "freezer.state",
            frozen: "FROZEN",
            thawed: "THAWED",
        },
    }
}

/// A group whose processes can be frozen. Dropping it thaws them and removes the group.
#[derive(Debug)]
pub(crate) struct Freezer {
    hierarchy: Hierarchy,
    folder: PathBuf,
    parent: PathBuf,
    /// The groups that processes were in before.
    original_groups: BTreeMap<i32, PathBuf>,
}

impl Freezer {
    /// Makes a group within the one that this process is in, in the first hierarchy that lets us.
    pub(crate) fn make(mark: &Mark, name: &str) -> io::Result<Freezer> {
        let mut refusals = Vec::new();
        for hierarchy in Hierarchy::ALL {
            match Freezer::make_in(hierarchy, mark, name) {
                Ok(freezer) => return Ok(freezer),
                Err(error) => refusals.push(format!("{}: {error}", control(hierarchy).name)),
            }
        }
        Err(io::Error::other(refusals.join("; ")))
    }

    fn make_in(hierarchy: Hierarchy, mark: &Mark, name: &str) -> io::Result<Freezer> {
        let parent = hierarchy.folder(std::process::id().cast_signed())?;
        // Moving a process needs write access to all groups between the source and the destination.
        let may_write = |file: PathBuf| fs::File::options().write(true).open(file).map(drop);
        may_write(parent.join("cgroup.procs"))?;
        let folder = parent.join(format!("{ORIGIN}{name}.{mark}"));
        fs::create_dir(&folder)?;
        let freezer = Freezer {
            hierarchy,
            folder,
            parent,
            original_groups: BTreeMap::new(),
        };
        may_write(freezer.folder.join(control(hierarchy).file))?;
        Ok(freezer)
    }

    /// The name of the mechanism.
    pub(crate) fn means(&self) -> &'static str {
        control(self.hierarchy).name
    }

    /// The group that a process is in, in this hierarchy; `None` if it has ended.
    pub(crate) fn group(&self, pid: i32) -> Option<String> {
        self.hierarchy.group(pid)
    }

    /// Moves these processes in and freezes them. They are listed until none is outside, because one may fork before it is
    /// moved.
    pub(crate) fn freeze(&mut self, list: impl Fn() -> Vec<i32>) -> io::Result<()> {
        let deadline = Instant::now() + TIMEOUT;
        loop {
            let mut all_are_inside = true;
            for pid in list() {
                // A process without a group has exited meanwhile.
                let Ok(group) = self.hierarchy.folder(pid) else {
                    continue;
                };
                if group != self.folder {
                    all_are_inside = false;
                    self.original_groups.insert(pid, group);
                    move_into(&self.folder, pid)?;
                }
            }
            if all_are_inside {
                break;
            }
            if Instant::now() >= deadline {
                return Err(io::Error::other(
                    "processes fork faster than they can be moved into the group",
                ));
            }
        }
        set_frozen(self.hierarchy, &self.folder, true)
    }

    /// Whether the group has processes, and all are frozen.
    pub(crate) fn is_frozen(&self) -> bool {
        let read = |file: &str| fs::read_to_string(self.folder.join(file)).unwrap_or_default();
        match self.hierarchy {
            Hierarchy::Unified => {
                let events = read("cgroup.events");
                let says = |what: &str| events.lines().any(|line| line == what);
                says("frozen 1") && says("populated 1")
            }
            Hierarchy::Freezer => {
                read("freezer.state").trim() == "FROZEN" && !read("cgroup.procs").is_empty()
            }
        }
    }

    /// Thaws the group, moves its processes back, and removes it. They may fork meanwhile, so it is emptied until the removal
    /// succeeds.
    fn remove(&self) -> io::Result<()> {
        // Remove the group even where it can't be frozen (before Linux 5.2).
        let thawed = set_frozen(self.hierarchy, &self.folder, false);
        remove(&self.folder, || self.give_back()).and(thawed)
    }

    fn give_back(&self) -> io::Result<()> {
        for pid in members(&self.folder)? {
            // A process that was forked in the group goes where the others came from.
            let group = self
                .original_groups
                .get(&pid)
                .or(self.original_groups.values().next());
            let group = group.unwrap_or(&self.parent);
            // The group may have been removed meanwhile.
            move_into(group, pid).or_else(|_| move_into(&self.parent, pid))?;
        }
        Ok(())
    }
}

impl Drop for Freezer {
    fn drop(&mut self) {
        if let Err(error) = self.remove() {
            tracing::error!("{} can't be removed: {error}", self.folder.display());
        }
    }
}

/// Makes a group and removes it. Returns the name of the mechanism; `None` if that can't be tried.
pub(crate) fn detect() -> Option<io::Result<&'static str>> {
    let mark = Mark::of_this_process()?;
    Some(Freezer::make(&mark, "trial").map(|freezer| freezer.means()))
}

/// Freezes or thaws a group.
fn set_frozen(hierarchy: Hierarchy, folder: &Path, frozen: bool) -> io::Result<()> {
    let control = control(hierarchy);
    let word = if frozen { control.frozen } else { control.thawed };
    fs::write(folder.join(control.file), word)
}

/// The processes of a group that are seen from this PID namespace; the others are 0.
fn members(folder: &Path) -> io::Result<Vec<i32>> {
    let members = fs::read_to_string(folder.join("cgroup.procs"))?;
    Ok(members.lines().filter_map(|line| line.parse().ok()).collect())
}

/// Whether a process is in a group of ours, or of another controller's.
pub(crate) fn is_in_one(pid: i32) -> bool {
    let is_ours = |group: String| group.split('/').any(|name| marked(name).is_some());
    Hierarchy::ALL
        .iter()
        .any(|hierarchy| hierarchy.group(pid).is_some_and(is_ours))
}

/// Thaws the group of a killed process: in version 1 a frozen process does not die.
pub(crate) fn release(pid: i32) {
    let hierarchy = Hierarchy::Freezer;
    let Ok(folder) = hierarchy.folder(pid) else {
        return;
    };
    let name = folder.file_name().unwrap_or_default().to_string_lossy();
    if marked(&name).is_some()
        && let Err(error) = set_frozen(hierarchy, &folder, false)
        && error.kind() != io::ErrorKind::NotFound
    {
        tracing::error!("can't thaw {}: {error}", folder.display());
    }
}

fn move_into(group: &Path, pid: i32) -> io::Result<()> {
    match fs::write(group.join("cgroup.procs"), pid.to_string()) {
        // It has ended meanwhile.
        Err(error) if error.raw_os_error() == Some(nix::errno::Errno::ESRCH as i32) => Ok(()),
        other => other,
    }
}

/// Empties and removes a group. Killed processes may take a moment to leave it.
fn remove(group: &Path, empty: impl Fn() -> io::Result<()>) -> io::Result<()> {
    let deadline = Instant::now() + TIMEOUT;
    loop {
        empty()?;
        match fs::remove_dir(group) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(()),
            Err(error) if error.kind() == io::ErrorKind::ResourceBusy && Instant::now() < deadline => {
                std::thread::sleep(POLL_INTERVAL);
            }
            other => return other,
        }
    }
}

/// Removes the groups of runs whose controllers are dead; returns their paths. What is in them is killed first.
pub(crate) fn abandoned(is_abandoned: impl Fn(&Mark) -> bool) -> Vec<PathBuf> {
    let mut removed = Vec::new();
    for hierarchy in Hierarchy::ALL {
        let mut folders: Vec<PathBuf> = hierarchy.root().into_iter().collect();
        while let Some(folder) = folders.pop() {
            let Ok(entries) = fs::read_dir(&folder) else {
                continue;
            };
            for entry in entries.flatten() {
                if !entry.file_type().is_ok_and(|kind| kind.is_dir()) {
                    continue;
                }
                let (path, name) = (entry.path(), entry.file_name());
                match marked(&name.to_string_lossy()) {
                    None => folders.push(path),
                    Some(mark) if is_abandoned(&mark) => {
                        if remove(&path, || end_all(hierarchy, &path)).is_ok() {
                            removed.push(path);
                        }
                    }
                    Some(_) => {}
                }
            }
        }
    }
    removed
}

/// Kills everything in a group.
fn end_all(hierarchy: Hierarchy, folder: &Path) -> io::Result<()> {
    match hierarchy {
        // Before Linux 5.14 there is no such file; then what is in the group is killed by its mark.
        Hierarchy::Unified => drop(fs::write(folder.join("cgroup.kill"), "1")),
        Hierarchy::Freezer => {
            for pid in members(folder)?.into_iter().filter(|&pid| pid > 0) {
                // It may have ended now.
                let _ = kill(Pid::from_raw(pid), Signal::SIGKILL);
            }
            set_frozen(hierarchy, folder, false)?;
        }
    }
    Ok(())
}

/// The mark in the name of a group of ours.
fn marked(name: &str) -> Option<Mark> {
    let (_, mark) = name.strip_prefix(ORIGIN)?.split_once('.')?;
    mark.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_names_of_ours_have_a_mark() {
        let mark = Mark::of_this_process().unwrap();
        assert_eq!(marked(&format!("{ORIGIN}n1-7.{mark}")), Some(mark.clone()));
        for name in [
            "system.slice",
            "partita",
            "partita.",
            "partita.n1",
            // A systemd service or timer that contains the whole run may have such a name.
            "partita.service",
            "partita.nightly.service",
            &mark.to_string(),
        ] {
            assert_eq!(marked(name), None, "{name}");
        }
    }
}
