//! Tells whether a node has stored anything.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

/// The files below these folders with their contents, apart from those with a process id; `None` if they have more than a few settings.
pub(crate) fn small_files(mut folders: Vec<PathBuf>) -> Option<BTreeMap<PathBuf, Vec<u8>>> {
    const BYTES_MAX: u64 = 64 << 10;
    const FILES_MAX: usize = 100;
    let mut files = BTreeMap::new();
    while let Some(folder) = folders.pop() {
        for entry in fs::read_dir(folder).ok()? {
            let (about, path) = entry.and_then(|it| Ok((it.metadata()?, it.path()))).ok()?;
            if about.is_dir() {
                folders.push(path);
            } else if about.is_symlink() || about.len() > BYTES_MAX || files.len() == FILES_MAX {
                return None;
            } else if about.is_file() && !has_pid(&path) {
                files.insert(path.clone(), fs::read(path).ok()?);
            }
        }
    }
    Some(files)
}

fn has_pid(file: &Path) -> bool {
    file.ends_with("pid") || file.extension().is_some_and(|it| it == "pid")
}

/// Whether there is no file below this folder, apart from one with a process id. In doubt, there is one.
pub(crate) fn has_no_file(folder: &Path) -> bool {
    let holds_no_data = |entry: fs::DirEntry| {
        let is_empty_folder =
            || entry.file_type().is_ok_and(|kind| kind.is_dir()) && has_no_file(&entry.path());
        has_pid(&entry.path()) || is_empty_folder()
    };
    fs::read_dir(folder).is_ok_and(|mut entries| entries.all(|entry| entry.is_ok_and(holds_no_data)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn folders_and_a_process_id_are_no_data() {
        let data = tempfile::tempdir().unwrap();
        fs::create_dir(data.path().join("db")).unwrap();
        fs::write(data.path().join("server.pid"), "7").unwrap();
        assert!(has_no_file(data.path()));
        fs::write(data.path().join("db/log"), "7").unwrap();
        assert!(!has_no_file(data.path()) && !has_no_file(&data.path().join("missing")));
    }
}
