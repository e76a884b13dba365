//! A strict disk loses what POSIX lets it lose, and no more.

use std::collections::{BTreeMap, BTreeSet};

use partita_generator::random;
use rand::RngExt as _;
use rand::seq::IndexedRandom as _;
use rustix::fs::RenameFlags;

use super::rules::Extent;
use super::tests::{PLAIN, Setup, contents, make, strict};

fn make_directory(setup: &Setup, path: &str) {
    let place = setup.place(path);
    let made = setup.volume.make_directory(&place.directory, &place.name, 0o755);
    made.unwrap();
}

fn make_synced(setup: &Setup, path: &str, content: &[u8]) {
    setup.volume.sync_file(&make(setup, path, content), true).unwrap();
}

fn sync_directory(setup: &Setup, path: &str) {
    setup.volume.sync_directory(&setup.inode(path)).unwrap();
}

fn rename(setup: &Setup, from: &str, to: &str) {
    let (from, to) = (setup.place(from), setup.place(to));
    setup.volume.rename(&from, &to, RenameFlags::empty()).unwrap();
}

#[test]
fn a_name_is_durable_only_after_its_own_directory_was_synced() {
    let setup = strict();
    make_directory(&setup, "synced");
    make_synced(&setup, "deleted", b"");
    sync_directory(&setup, "");
    make_synced(&setup, "unnamed", b"");
    let deleted = setup.place("deleted");
    setup
        .volume
        .remove(&deleted.directory, &deleted.name, false)
        .unwrap();
    make_directory(&setup, "new");
    for directory in ["new", "synced"] {
        make_synced(&setup, &format!("{directory}/file"), b"");
        sync_directory(&setup, directory);
    }
    assert_eq!(setup.cut().names, 3);
    let names = Vec::from_iter(contents(&setup.data()).into_keys());
    assert_eq!(names, ["deleted", "synced", "synced/file"]);
}

#[test]
fn losses_have_the_names_that_the_node_will_find() {
    let setup = strict();
    make_directory(&setup, "db");
    for path in ["db/data", "db/old"] {
        make(&setup, path, b"old");
    }
    let files = ["db/MANIFEST", "db/data.tmp"].map(|path| make(&setup, path, b""));
    let same = make(&setup, "same", b"same");
    setup.volume.settle();
    setup.volume.write(&files[0], 0, &[1; 136], PLAIN).unwrap();
    setup.volume.write(&files[1], 0, b"new", PLAIN).unwrap();
    setup.volume.write(&same, 0, b"same", PLAIN).unwrap();
    rename(&setup, "db/data.tmp", "db/data");
    make(&setup, "db/new", b"gone with its name");
    make(&setup, "db/temporary", b"never missed");
    for place in ["db/temporary", "db/old"].map(|path| setup.place(path)) {
        setup.volume.remove(&place.directory, &place.name, false).unwrap();
    }
    let told = BTreeSet::from_iter(setup.cut().changes.iter().map(ToString::to_string));
    assert_eq!(
        Vec::from_iter(told),
        [
            "`db/MANIFEST` lost its 136 bytes",
            "`db/data.tmp` lost its 3 bytes",
            "the creation of `db/new` was undone",
            "the removal of `db/old` was undone",
            "the rename of `db/data.tmp` to `db/data` was undone",
        ]
    );
}

#[test]
fn a_file_is_replaced_safely_only_with_both_syncs() {
    let outcomes = |syncs_file: bool, syncs_directory: bool| -> Vec<String> {
        let outcome = |seed| {
            let setup = strict();
            make(&setup, "state", b"old");
            setup.volume.settle();
            let new = make(&setup, "state.tmp", b"new");
            if syncs_file {
                setup.volume.sync_file(&new, false).unwrap();
            }
            rename(&setup, "state.tmp", "state");
            if syncs_directory {
                sync_directory(&setup, "");
            }
            setup.cut_to(Extent::Scattered(seed));
            std::fs::read_to_string(setup.data().join("state")).unwrap()
        };
        Vec::from_iter((0..64).map(outcome).collect::<BTreeSet<_>>())
    };
    assert_eq!(outcomes(true, true), ["new"]);
    assert_eq!(outcomes(true, false), ["new", "old"]);
    assert_eq!(outcomes(false, true), ["", "\0\0\0", "new"]);
}

/// Whichever directories were synced, every file has exactly one name, and the one that was synced if it was not moved since.
#[test]
fn renames_stay_atomic() {
    for seed in 0..30 {
        let (setup, mut rng) = (strict(), random(seed, "renames"));
        let mut directories = vec!["a".to_owned(), "b".into(), "c".into()];
        directories.iter().for_each(|path| make_directory(&setup, path));
        let mut paths: Vec<String> = (0..4).map(|file| format!("a/{file}")).collect();
        for (file, path) in (0..).zip(&paths) {
            make(&setup, path, &[file]);
        }
        setup.volume.settle();
        let mut promised = BTreeSet::new();
        for step in 0..25 {
            let directory = directories.choose(&mut rng).unwrap().clone();
            let is_in = |path: &String| path.starts_with(&format!("{directory}/"));
            match rng.random_range(0..10) {
                0 => {
                    directories.push(format!("d{step}"));
                    make_directory(&setup, &format!("d{step}"));
                }
                1 | 2 if !paths.iter().any(is_in) => {
                    let place = setup.place(&directory);
                    setup.volume.remove(&place.directory, &place.name, true).unwrap();
                    directories.retain(|other| *other != directory);
                    sync_directory(&setup, "");
                }
                3 => {
                    sync_directory(&setup, &directory);
                    promised.extend(paths.iter().filter(|path| is_in(path)).cloned());
                }
                _ => {
                    let (path, to) = (&mut paths[rng.random_range(0..4)], format!("{directory}/f{step}"));
                    rename(&setup, path, &to);
                    promised.remove(&std::mem::replace(path, to));
                }
            }
        }
        setup.cut_to(Extent::Scattered(seed));
        let left = contents(&setup.data());
        let mut files: Vec<u8> = left.values().flatten().flatten().copied().collect();
        files.sort_unstable();
        assert_eq!(files, [0, 1, 2, 3], "seed {seed}: {left:?}");
        assert!(promised.iter().all(|path| left.contains_key(path)), "seed {seed}");
        assert_eq!(contents(&setup.folder.path().join("attic")), BTreeMap::new());
    }
}

#[test]
fn each_sector_and_the_size_have_a_state_from_after_the_fsync() {
    let mut mixed = 0;
    for seed in 0..60 {
        let (setup, mut rng) = (strict(), random(seed, "sectors"));
        let (volume, path) = (&setup.volume, setup.data().join("log"));
        let file = make(&setup, "log", &[255; 6000]);
        volume.settle();
        let mut versions = vec![std::fs::read(&path).unwrap()];
        for step in 1..=8 {
            let (at, kind) = (rng.random_range(0..12_000), rng.random_range(0..10));
            let bytes = vec![step; rng.random_range(1..5000)];
            match kind {
                0 => volume.set_size(&file, at / 512 * 512).unwrap(),
                _ => volume.write(&file, at, &bytes, PLAIN).unwrap(),
            }
            if kind == 1 {
                volume.sync_file(&file, true).unwrap();
                versions.clear();
            }
            versions.push(std::fs::read(&path).unwrap());
        }
        setup.cut_to(Extent::Scattered(seed));
        let left = std::fs::read(&path).unwrap();
        let sizes = || versions.iter().map(Vec::len);
        assert!(
            sizes().min() <= Some(left.len()) && Some(left.len()) <= sizes().max(),
            "seed {seed}"
        );
        versions
            .iter_mut()
            .for_each(|version| version.resize(left.len(), 0));
        for (number, sector) in left.chunks(512).enumerate() {
            let has = |version: &Vec<u8>| version[number * 512..].starts_with(sector);
            assert!(versions.iter().any(has), "seed {seed}, sector {number}");
        }
        mixed += usize::from(!versions.contains(&left));
    }
    assert!(mixed >= 10, "later writes survive earlier ones: {mixed}");
}

#[test]
fn a_sector_is_torn_only_if_the_store_expects_that() {
    for (atomic_bytes, states) in [(512, 2), (2, 2), (1, 4)] {
        let setup = strict();
        setup.volume.log.lock().make_strict(atomic_bytes);
        let file = make(&setup, "header", b"");
        let left = BTreeSet::from_iter((0..200).map(|seed| {
            setup.volume.write(&file, 0, b"[[aa]]", PLAIN).unwrap();
            setup.volume.settle();
            setup.volume.write(&file, 2, b"bb", PLAIN).unwrap();
            setup.cut_to(Extent::Scattered(seed));
            setup.volume.read(&file, 0, 9).unwrap()
        }));
        assert!(left.iter().all(|it| it.starts_with(b"[[") && it.ends_with(b"]]")));
        assert_eq!(left.len(), states, "{left:?}");
    }
}
