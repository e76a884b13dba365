//! Finds the history that a path stands for: the file itself, or the one in a run directory, in Jepsen's `store`, or in
//! one file per client.

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{anyhow, bail};
use partita_stored_run::{RunFile, compression};

/// The names that Partita and Jepsen give a history. Each may also end in `.gz`.
const HISTORIES: [&str; 6] = [
    RunFile::History.name(),
    "history.jsonl.zst",
    "history.json",
    "history.edn",
    "history.txt",
    "jepsen.log",
];

/// Extensions of files that only Jepsen can read. The history is beside them.
const BINARIES: [&str; 2] = ["jepsen", "fressian"];

/// How deep histories are looked for below a directory: `store/NAME/TIME`.
const DEPTH_MAX: usize = 3;

/// How many directories are looked into.
const DIRECTORIES_MAX: usize = 10_000;

/// The history that a path refers to.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Location {
    /// A file with a whole history, and a note on how it was found.
    History { file: PathBuf, note: Option<String> },
    /// Files that are one history together.
    Clients(Vec<PathBuf>),
}

/// Finds the history that a path refers to. The file may have been compressed since it was named.
pub(crate) fn find(path: &Path) -> anyhow::Result<Location> {
    let history = |file| Location::History { file, note: None };
    if !path.is_dir() {
        let is_binary = path.extension().is_some_and(|extension| {
            BINARIES
                .iter()
                .any(|binary| extension.eq_ignore_ascii_case(binary))
        });
        if !is_binary || !path.exists() {
            return Ok(history(
                compression::find(path).unwrap_or_else(|| path.to_owned()),
            ));
        }
        let directory = path.parent().unwrap_or(Path::new(""));
        let file = history_in(directory).ok_or_else(|| {
            anyhow!(
                "`{}` can only be read by Jepsen, and there is no history.edn beside it: give the history.edn of the test, \
                 which `lein run analyze` writes again",
                path.display()
            )
        })?;
        let note = format!("{}: read {} beside it", path.display(), name_of(&file));
        return Ok(Location::History {
            file,
            note: Some(note),
        });
    }
    if let Some(found) = in_directory(path) {
        return Ok(found);
    }
    let mut below = Vec::new();
    look_below(path, DEPTH_MAX, &mut 0, &mut below);
    below.sort_by(|(a, _), (b, _)| (name_of(a), a).cmp(&(name_of(b), b)));
    let count = below.len();
    let are_tests = below.iter().all(|(directory, _)| is_time(&name_of(directory)));
    match below.pop() {
        None => bail!(
            "`{}` is a directory without a history ({}, or client-*/operations.json)",
            path.display(),
            HISTORIES.join(", ")
        ),
        Some((_, found)) if count == 1 => Ok(found),
        // The names of Jepsen's tests are the times at which they began.
        Some((directory, Location::History { file, .. })) if are_tests => {
            let note = format!(
                "{}: the latest of {count} tests in `{}`; name another, or several: partita check {}/*/*/",
                directory.display(),
                path.display(),
                path.display()
            );
            Ok(Location::History {
                file,
                note: Some(note),
            })
        }
        Some((last, _)) => bail!(
            "`{}` holds {count} histories: name one, such as {}",
            path.display(),
            last.display()
        ),
    }
}

pub(super) fn name_of(path: &Path) -> String {
    path.file_name()
        .unwrap_or_default()
        .to_string_lossy()
        .into_owned()
}

/// Is this a time as Jepsen writes it, `20230515T093000.000Z`?
pub(super) fn is_time(name: &str) -> bool {
    let (date, time) = name.split_at_checked(8).unwrap_or((name, ""));
    date.bytes().all(|byte| byte.is_ascii_digit()) && time.starts_with('T')
}

fn history_in(directory: &Path) -> Option<PathBuf> {
    HISTORIES
        .iter()
        .find_map(|name| compression::find(&directory.join(name)))
}

fn in_directory(directory: &Path) -> Option<Location> {
    if let Some(file) = history_in(directory) {
        return Some(Location::History { file, note: None });
    }
    let clients = clients_in(directory);
    (!clients.is_empty()).then_some(Location::Clients(clients))
}

/// The operations and watches of clients that have files or a directory each, as etcd's robustness tests report them:
/// `client-1/operations.json`, `client-1-watch.json`. Empty if there are only watches.
fn clients_in(directory: &Path) -> Vec<PathBuf> {
    let files = |kind: &str| {
        let entries = fs::read_dir(directory).into_iter().flatten().flatten();
        let mut files: Vec<PathBuf> = entries
            .map(|entry| entry.path())
            .filter(|path| name_of(path).starts_with("client-"))
            .filter_map(|path| match path.is_dir() {
                true => compression::find(&path.join(format!("{kind}json"))),
                false => name_of(&path).contains(kind).then_some(path),
            })
            .collect();
        // `client-2` comes before `client-10`.
        files.sort_by_key(|file| (file.as_os_str().len(), file.clone()));
        files
    };
    let mut all = files("operations.");
    if !all.is_empty() {
        all.extend(files("watch."));
    }
    all
}

/// Collects the directories below this one that have a history. Links are passed over: `latest` is one of the others.
fn look_below(directory: &Path, depth: usize, seen: &mut usize, found: &mut Vec<(PathBuf, Location)>) {
    for entry in fs::read_dir(directory).into_iter().flatten().flatten() {
        let is_directory = entry.file_type().is_ok_and(|kind| kind.is_dir());
        *seen += 1;
        if !is_directory || *seen > DIRECTORIES_MAX {
            continue;
        }
        let path = entry.path();
        match in_directory(&path) {
            Some(history) => found.push((path, history)),
            None if depth > 1 => look_below(&path, depth - 1, seen, found),
            None => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn write(root: &Path, files: &[&str]) {
        for file in files {
            let path = root.join(file);
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            fs::write(path, "").unwrap();
        }
    }

    fn file_of(found: Location) -> (PathBuf, Option<String>) {
        match found {
            Location::History { file, note } => (file, note),
            other => panic!("{other:?}"),
        }
    }

    #[test]
    fn the_latest_test_of_a_store_is_meant() {
        let store = tempfile::tempdir().unwrap();
        let root = store.path();
        write(
            root,
            &[
                "zk/20230515T093000.000Z/history.edn",
                "zk/20230515T093000.000Z/test.jepsen",
                "etcd/20240101T120000.000Z/history.edn",
                "etcd/20240101T120000.000Z/history.txt",
                "etcd/20250101T120000.000Z/test.jepsen",
            ],
        );
        std::os::unix::fs::symlink("zk/20230515T093000.000Z", root.join("latest")).unwrap();
        let (file, note) = file_of(find(root).unwrap());
        assert_eq!(file, root.join("etcd/20240101T120000.000Z/history.edn"));
        assert!(note.unwrap().contains("the latest of 2 tests"));
        let (file, note) = file_of(find(&root.join("zk")).unwrap());
        assert_eq!(file, root.join("zk/20230515T093000.000Z/history.edn"));
        assert_eq!(note, None);
        let (file, _) = file_of(find(&root.join("latest")).unwrap());
        assert_eq!(file, root.join("latest/history.edn"));
        let (file, note) = file_of(find(&root.join("latest/test.jepsen")).unwrap());
        assert_eq!(file, root.join("latest/history.edn"));
        assert!(note.unwrap().contains("read history.edn beside it"));
        let alone = find(&root.join("etcd/20250101T120000.000Z/test.jepsen")).unwrap_err();
        assert!(alone.to_string().contains("no history.edn beside it"), "{alone}");
    }

    #[test]
    fn clients_may_have_a_file_or_a_directory_each() {
        let folder = tempfile::tempdir().unwrap();
        let root = folder.path();
        write(
            root,
            &[
                "a/run/client-1/operations.json",
                "a/run/client-1/watch.json",
                "a/run/client-2/operations.json",
                "a/run/client-3/watch.json",
                "b/client-1-operations.json",
                "b/client-1-watch.json",
            ],
        );
        let expected = ["1/operations", "2/operations", "1/watch", "3/watch"]
            .map(|file| root.join(format!("a/run/client-{file}.json")));
        assert_eq!(
            find(&root.join("a/run")).unwrap(),
            Location::Clients(expected.to_vec())
        );
        assert_eq!(
            find(&root.join("a")).unwrap(),
            Location::Clients(expected.to_vec())
        );
        assert_eq!(
            find(&root.join("b")).unwrap(),
            Location::Clients(vec![
                root.join("b/client-1-operations.json"),
                root.join("b/client-1-watch.json")
            ])
        );
        let both = find(root).unwrap_err().to_string();
        assert!(both.contains("holds 2 histories"), "{both}");
        let nothing = find(&root.join("a/run/client-3")).unwrap_err().to_string();
        assert!(nothing.contains("without a history"), "{nothing}");
    }
}
