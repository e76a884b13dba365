//! Opens files below a directory without ever leaving it, whatever the path and the links say.

use std::ffi::{OsStr, OsString};
use std::fs::File;
use std::io;
use std::os::unix::ffi::OsStrExt as _;
use std::path::{Component, Path};

use rustix::fs::{AtFlags, Dir, FileType, Mode, OFlags, openat, statat};

/// An open directory or file. Holding it open keeps it from being swapped after the check.
#[derive(Debug)]
pub(crate) enum Entry {
    Directory(File),
    File(File),
}

/// Opens a decoded path, without its first slash, below a directory. No component may be a link, not even one that
/// leads back inside. Each component is opened relative to the one before, so a link can't be swapped in.
///
/// # Errors
/// When it is not there, leads elsewhere, or is neither a directory nor a file.
pub(crate) fn open_beneath(directory: &File, path: &str) -> io::Result<Entry> {
    if path.contains(['\\', '\0']) {
        return Err(io::ErrorKind::InvalidInput.into());
    }
    let mut found = Entry::Directory(directory.try_clone()?);
    for part in Path::new(path).components() {
        let (Component::Normal(name), Entry::Directory(within)) = (part, found) else {
            return Err(io::ErrorKind::InvalidInput.into());
        };
        found = open_in(&within, name)?;
    }
    Ok(found)
}

/// Opens an entry of a directory.
pub(crate) fn open_in(directory: &File, name: &OsStr) -> io::Result<Entry> {
    // A pipe would wait for a writer.
    let flags = OFlags::RDONLY | OFlags::NOFOLLOW | OFlags::NONBLOCK | OFlags::CLOEXEC;
    let found = File::from(openat(directory, name, flags, Mode::empty())?);
    let kind = found.metadata()?.file_type();
    if kind.is_dir() {
        Ok(Entry::Directory(found))
    } else if kind.is_file() {
        Ok(Entry::File(found))
    } else {
        Err(io::ErrorKind::InvalidInput.into())
    }
}

/// [`open_beneath`], if the path leads to a directory.
pub(crate) fn open_directory(directory: &File, path: &str) -> Option<File> {
    match open_beneath(directory, path).ok()? {
        Entry::Directory(directory) => Some(directory),
        Entry::File(_) => None,
    }
}

/// [`open_beneath`], if the path leads to a file.
pub(crate) fn open_file(directory: &File, path: &str) -> io::Result<File> {
    match open_beneath(directory, path)? {
        Entry::File(file) => Ok(file),
        Entry::Directory(_) => Err(io::ErrorKind::IsADirectory.into()),
    }
}

/// The entries of a directory, sorted by name.
pub(crate) fn entries(directory: &File) -> io::Result<Vec<(OsString, FileType)>> {
    let mut entries = Vec::new();
    for entry in Dir::read_from(directory)? {
        let name = OsStr::from_bytes(entry?.file_name().to_bytes()).to_owned();
        // A run that is still going on may have removed it by now.
        let status = statat(directory, &name, AtFlags::SYMLINK_NOFOLLOW).ok();
        if let Some(status) = status.filter(|_| name != "." && name != "..") {
            entries.push((name, FileType::from_raw_mode(status.st_mode)));
        }
    }
    entries.sort_by(|(a, _), (b, _)| a.cmp(b));
    Ok(entries)
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    #[test]
    fn nothing_outside_can_be_reached_and_nothing_hangs() {
        let home = tempfile::tempdir().unwrap();
        let root = home.path().join("runs");
        fs::create_dir_all(root.join("a/nodes")).unwrap();
        fs::write(root.join("a/plan.toml"), "").unwrap();
        fs::write(home.path().join("secret"), "").unwrap();
        std::os::unix::fs::symlink(home.path().join("secret"), root.join("a/link")).unwrap();
        std::os::unix::fs::symlink("..", root.join("a/up")).unwrap();
        nix::unistd::mkfifo(&root.join("a/verdict.json"), nix::sys::stat::Mode::S_IRWXU).unwrap();
        let root = File::open(root).unwrap();
        let open = |path: &str| open_beneath(&root, path).ok();
        let secret = home.path().join("secret").display().to_string();
        assert!(open_file(&root, "a/plan.toml").is_ok());
        let a = open_directory(&root, "a/").unwrap();
        let names: Vec<_> = entries(&a).unwrap().into_iter().map(|(name, _)| name).collect();
        assert_eq!(names, ["link", "nodes", "plan.toml", "up", "verdict.json"]);
        for bad in [
            "../secret",
            "a/../../secret",
            "a/../a/plan.toml",
            &secret,
            &format!("/{secret}"),
            "a/link",
            "a/up/a/plan.toml",
            "a/plan.toml/x",
            "a/verdict.json",
            "a\\..\\secret",
            "a/\0",
            "missing",
            "%2e%2e/secret",
        ] {
            assert!(open(bad).is_none(), "{bad}");
        }
    }
}
