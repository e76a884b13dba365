//! Tells whether a node has stored anything.

use std::fs;
use std::path::Path;

/// Whether there is no file below this folder, apart from one with a process id. In doubt, there is one.
pub(crate) fn has_no_file(folder: &Path) -> bool {
    let holds_no_data = |entry: fs::DirEntry| {
        let name = entry.file_name().to_string_lossy().into_owned();
        let is_empty_folder =
            || entry.file_type().is_ok_and(|kind| kind.is_dir()) && has_no_file(&entry.path());
        name == "pid" || name.ends_with(".pid") || is_empty_folder()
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
