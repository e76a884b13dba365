//! Finds the control groups of a process (cgroups(7)). A hierarchy of version 1 is named by one of its controllers, and the unified one
//! by `None`.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};

/// A hierarchy of control groups in which processes can be frozen.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Hierarchy {
    /// Version 2, the unified hierarchy.
    Unified,
    /// The hierarchy of version 1 that has the controller `freezer`.
    Freezer,
}

/// Where a hierarchy is mounted.
#[derive(Debug, PartialEq, Eq)]
struct Mount {
    folder: PathBuf,
    /// The group at the mount point. In a container it need not be the root group.
    root: String,
}

impl Hierarchy {
    /// All hierarchies, the preferred one first.
    pub const ALL: [Hierarchy; 2] = [Hierarchy::Unified, Hierarchy::Freezer];

    fn controller(self) -> Option<&'static str> {
        (self == Hierarchy::Freezer).then_some("freezer")
    }

    /// Where it is mounted.
    pub fn root(self) -> io::Result<PathBuf> {
        Ok(mounted(self.controller())?.folder)
    }

    /// The control group of a process, as a path within the hierarchy.
    pub fn group(self, pid: i32) -> Option<String> {
        group(self.controller(), pid)
    }

    /// The folder of the control group that a process is in.
    pub fn folder(self, pid: i32) -> io::Result<PathBuf> {
        let unnamed = || io::Error::other(format!("/proc/{pid}/cgroup names no group"));
        let group = self.group(pid).ok_or_else(unnamed)?;
        Ok(mounted(self.controller())?.folder_of(&group))
    }
}

impl Mount {
    fn folder_of(&self, group: &str) -> PathBuf {
        let below = group.strip_prefix(&self.root).unwrap_or(group);
        self.folder.join(below.trim_start_matches('/'))
    }
}

/// The folder of the group of this process, and then those above it that can be seen. Each may set a limit.
pub(super) fn own_and_above(controller: Option<&str>) -> Vec<PathBuf> {
    let own = group(controller, std::process::id().cast_signed());
    let Some((group, mount)) = own.zip(mounted(controller).ok()) else {
        return Vec::new();
    };
    let own = mount.folder_of(&group);
    let within = own.ancestors().take_while(|it| it.starts_with(&mount.folder));
    within.map(Path::to_owned).collect()
}

fn mounted(controller: Option<&str>) -> io::Result<Mount> {
    let mounts = fs::read_to_string("/proc/self/mountinfo")?;
    parse_mounts(controller, &mounts)
        .ok_or_else(|| io::Error::new(io::ErrorKind::NotFound, "it is not mounted"))
}

/// Root, mount point, type and options of each line (proc_pid_mountinfo(5)).
fn parse_mounts(controller: Option<&str>, mounts: &str) -> Option<Mount> {
    mounts.lines().find_map(|line| {
        let (mount, file_system) = line.split_once(" - ")?;
        let mut file_system = file_system.split(' ');
        let (kind, options) = (file_system.next()?, file_system.nth(1)?);
        let is_it = match controller {
            None => kind == "cgroup2",
            Some(name) => kind == "cgroup" && options.split(',').any(|it| it == name),
        };
        let mut mount = mount.split(' ').skip(3).filter(|_| is_it);
        Some(Mount {
            root: mount.next()?.to_owned(),
            folder: mount.next()?.into(),
        })
    })
}

fn group(controller: Option<&str>, pid: i32) -> Option<String> {
    parse_group(
        controller,
        &fs::read_to_string(format!("/proc/{pid}/cgroup")).ok()?,
    )
}

fn parse_group(controller: Option<&str>, groups: &str) -> Option<String> {
    groups.lines().find_map(|line| {
        let (number, rest) = line.split_once(':')?;
        let (controllers, path) = rest.split_once(':')?;
        let is_it = match controller {
            None => number == "0",
            Some(name) => controllers.split(',').any(|it| it == name),
        };
        is_it.then(|| path.to_owned())
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_control_group_is_found_in_its_hierarchy() {
        let mounts = "30 24 0:26 / /sys/fs/cgroup rw - tmpfs tmpfs rw,mode=755\n\
                      31 30 0:27 / /sys/fs/cgroup/cpu rw shared:9 - cgroup cgroup rw,cpu\n\
                      32 30 0:28 /docker/7 /sys/fs/cgroup/freezer rw - cgroup cgroup rw,freezer\n\
                      33 30 0:29 / /sys/fs/cgroup/unified rw - cgroup2 cgroup2 rw\n";
        let mounted = |hierarchy: Hierarchy, mounts| {
            let found = parse_mounts(hierarchy.controller(), mounts);
            found.map(|found| (found.root, found.folder.display().to_string()))
        };
        let found = |root: &str, folder: &str| Some((root.to_owned(), folder.to_owned()));
        assert_eq!(
            mounted(Hierarchy::Unified, mounts),
            found("/", "/sys/fs/cgroup/unified")
        );
        assert_eq!(
            mounted(Hierarchy::Freezer, mounts),
            found("/docker/7", "/sys/fs/cgroup/freezer")
        );
        let first = mounts.lines().next().unwrap();
        assert_eq!(mounted(Hierarchy::Freezer, first), None);
        let groups = "6:cpu,freezer:/a:b\n1:name=systemd:/c\n0::/d\n";
        assert_eq!(parse_group(None, groups).as_deref(), Some("/d"));
        assert_eq!(parse_group(Some("freezer"), groups).as_deref(), Some("/a:b"));
        assert_eq!(parse_group(Some("freezer"), "0::/d\n"), None);
    }
}
