//! Applies the same operations to two folders, and compares them.

use std::collections::BTreeMap;
use std::fs::{self, File, OpenOptions};
use std::io::{self, Read as _, Write as _};
use std::os::unix::fs::{FileExt as _, MetadataExt as _, OpenOptionsExt as _, symlink};
use std::path::{Path, PathBuf};
use std::process::Command;

use nix::fcntl::{FallocateFlags, OFlag, fallocate};
use partita_generator::{Random, random};
use rand::RngExt as _;

/// Random operations in both.
pub(crate) fn run_scenario(one: &Path, other: &Path, seed: u64) {
    let mut rng = random(seed, "twins");
    for number in 0..250 {
        let mut same = rng.clone();
        let did = step(one, &mut rng);
        let did_too = step(other, &mut same);
        assert_eq!(did, did_too, "seed {seed}, step {number}");
        if number % 10 == 0 {
            let (found, expected) = (tree(one), tree(other));
            assert_eq!(found.0, expected.0, "seed {seed}, after step {number}: {did}");
            assert!(
                found.1 == expected.1,
                "seed {seed}, after step {number}: {did}: contents differ"
            );
        }
    }
}

fn path(folder: &Path, rng: &mut Random) -> PathBuf {
    let name = format!("f{}", rng.random_range(0..6));
    match rng.random_range(0..4) {
        0 => folder.join(format!("d{}", rng.random_range(0..2))).join(name),
        _ => folder.join(name),
    }
}

/// The operation, and its result.
fn step(folder: &Path, rng: &mut Random) -> String {
    let kind = |result: io::Result<String>| match result {
        Ok(told) => told,
        Err(error) => format!("{:?}", error.raw_os_error()),
    };
    let file = path(folder, rng);
    let writable = |append: bool| {
        OpenOptions::new()
            .write(!append)
            .append(append)
            .create(true)
            .open(&file)
    };
    let (what, came) = match rng.random_range(0..16) {
        0 => (
            "write",
            fs::write(&file, vec![7; rng.random_range(0..300_000)]).map(|()| String::new()),
        ),
        1 | 2 => {
            let bytes = vec![rng.random_range(0..9); rng.random_range(1..9_000)];
            let written = writable(true).and_then(|mut file| file.write_all(&bytes).map(|()| String::new()));
            ("append", written)
        }
        3 | 4 => {
            let (at, bytes) = (rng.random_range(0..20_000), vec![3; rng.random_range(1..9_000)]);
            let written =
                writable(false).and_then(|file| file.write_all_at(&bytes, at).map(|()| String::new()));
            ("write at", written)
        }
        5 => {
            let length = rng.random_range(0..40_000);
            (
                "truncate",
                writable(false).and_then(|file| file.set_len(length).map(|()| String::new())),
            )
        }
        6 => {
            let length = rng.random_range(1..100_000);
            let reserved = writable(false).and_then(|file| {
                fallocate(&file, FallocateFlags::empty(), 0, length)?;
                Ok(String::new())
            });
            ("reserve", reserved)
        }
        7 => (
            "rename",
            fs::rename(&file, path(folder, rng)).map(|()| String::new()),
        ),
        8 => ("unlink", fs::remove_file(&file).map(|()| String::new())),
        9 => {
            let directory = folder.join(format!("d{}", rng.random_range(0..2)));
            ("mkdir", fs::create_dir(directory).map(|()| String::new()))
        }
        10 => {
            let directory = folder.join(format!("d{}", rng.random_range(0..2)));
            ("rmdir", fs::remove_dir(directory).map(|()| String::new()))
        }
        11 => (
            "link",
            fs::hard_link(&file, path(folder, rng)).map(|()| String::new()),
        ),
        12 => (
            "symlink",
            symlink("f0", folder.join("link")).map(|()| String::new()),
        ),
        13 => (
            "sync",
            File::open(&file).and_then(|file| file.sync_all().map(|()| String::new())),
        ),
        14 => {
            // Open files outlive their names.
            let held = File::open(&file).and_then(|mut held| {
                fs::remove_file(&file)?;
                let mut content = Vec::new();
                held.read_to_end(&mut content)?;
                Ok(format!("{}, {} names", content.len(), held.metadata()?.nlink()))
            });
            ("read unlinked", held)
        }
        _ => (
            "read",
            fs::read(&file).map(|content| format!("{}", content.len())),
        ),
    };
    let name = file.strip_prefix(folder).unwrap_or(&file).display();
    format!("{what} {name}: {}", kind(came))
}

/// Everything that is in a folder, by name: what it is, and the content of files.
fn tree(folder: &Path) -> (BTreeMap<PathBuf, String>, BTreeMap<PathBuf, Vec<u8>>) {
    let (mut found, mut contents) = (BTreeMap::new(), BTreeMap::new());
    let mut folders = vec![folder.to_owned()];
    while let Some(next) = folders.pop() {
        for entry in fs::read_dir(&next).unwrap() {
            let path = entry.unwrap().path();
            let name = path.strip_prefix(folder).unwrap().to_owned();
            let metadata = fs::symlink_metadata(&path).unwrap();
            let what = if metadata.is_dir() {
                folders.push(path.clone());
                "folder".to_owned()
            } else if metadata.is_symlink() {
                format!("link to {}", fs::read_link(&path).unwrap().display())
            } else {
                let content = fs::read(&path).unwrap();
                assert_eq!(content.len() as u64, metadata.len());
                contents.insert(name.clone(), content);
                format!(
                    "file of {} bytes, mode {:o}, {} names",
                    metadata.len(),
                    metadata.mode(),
                    metadata.nlink()
                )
            };
            found.insert(name, what);
        }
    }
    (found, contents)
}

/// Files of a program that drops its privileges get its owner and modes. Returns them as `stat` prints them.
pub(crate) fn of_another_user(folder: &Path) -> String {
    const SCRIPT: &str = "umask 0; mkdir of; echo a >of/file; mkfifo of/fifo; ln -s file of/link; mkdir -m 2770 of/group
        umask 077; echo b >of/group/secret; mkdir of/group/folder; cat of/group/secret; stat -c '%n %A %u %g' of of/* of/group/*";
    // Everybody may go in.
    fs::set_permissions(folder, std::os::unix::fs::PermissionsExt::from_mode(0o777)).unwrap();
    let output = Command::new("setpriv")
        .args([
            "--reuid=1234",
            "--regid=1235",
            "--clear-groups",
            "sh",
            "-ec",
            SCRIPT,
        ])
        .current_dir(folder)
        .output()
        .unwrap();
    let error = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{}: {error}", folder.display());
    String::from_utf8_lossy(&output.stdout).into_owned()
}

/// Tries the locks and flags that databases use.
pub(crate) fn locks_and_flags(folder: &Path) {
    let path = folder.join("lock");
    let first = File::create(&path).unwrap();
    first.try_lock().unwrap();
    assert!(
        File::open(&path).unwrap().try_lock().is_err(),
        "one lock excludes the other"
    );
    drop(first);
    File::open(&path).unwrap().try_lock().unwrap();

    let old = fs::metadata(&path).unwrap().modified().unwrap();
    fs::write(&path, "new").unwrap();
    assert!(fs::metadata(&path).unwrap().modified().unwrap() >= old);
    let long_ago = std::time::SystemTime::UNIX_EPOCH + std::time::Duration::from_secs(1_000_000_000);
    File::options()
        .write(true)
        .open(&path)
        .unwrap()
        .set_modified(long_ago)
        .unwrap();
    assert_eq!(fs::metadata(&path).unwrap().modified().unwrap(), long_ago);

    for flag in [OFlag::O_DIRECT, OFlag::O_DSYNC, OFlag::O_SYNC] {
        let options = OpenOptions::new()
            .write(true)
            .read(true)
            .custom_flags(flag.bits())
            .open(&path);
        options.unwrap_or_else(|error| panic!("{flag:?}: {error}"));
    }
    let disk = nix::sys::statvfs::statvfs(folder).unwrap();
    assert!(disk.blocks() > 0 && disk.blocks_available() > 0);
}
