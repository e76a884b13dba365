//! The undo log against a model in memory: whatever is done, what is left after a power cut is what was durable.

use std::collections::BTreeMap;
use std::ffi::OsStr;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use nix::fcntl::OFlag;
use partita_generator::{Random, random};
use partita_history::disk_loss::LostChange;
use rand::RngExt as _;
use rand::seq::IndexedRandom as _;

use super::Options;
use super::dir_entry::DirEntry;
use super::fd_cache::OPEN_MAX;
use super::file_operations::{Descriptor, Volume};
use super::inode::Inode;
use super::rules::{Event, Extent};
use super::undo_unsynced_writes::roll_back;

/// Nothing is written back by age while a test runs.
pub(super) const FOR_EVER: Options = Options {
    commit_age: Duration::from_secs(1 << 30),
    write_back_age: Duration::from_secs(1 << 30),
    memory: 1 << 30,
};

/// A descriptor that is newer than any failure.
pub(super) const PLAIN: Descriptor = Descriptor {
    handle: u64::MAX,
    flags: OFlag::empty(),
};
pub(super) const DSYNC: Descriptor = Descriptor {
    flags: OFlag::O_DSYNC,
    ..PLAIN
};

pub(super) struct Setup {
    pub(super) folder: tempfile::TempDir,
    pub(super) volume: Volume,
}

impl Setup {
    pub(super) fn new(options: Options) -> Setup {
        let folder = tempfile::tempdir().unwrap();
        for name in ["data", "attic"] {
            std::fs::create_dir(folder.path().join(name)).unwrap();
        }
        let volume = Volume::new(&folder.path().join("data"), &folder.path().join("attic"), options).unwrap();
        Setup { folder, volume }
    }

    pub(super) fn data(&self) -> PathBuf {
        self.folder.path().join("data")
    }

    pub(super) fn inode(&self, path: &str) -> Arc<Inode> {
        let names = path.split('/').filter(|name| !name.is_empty());
        names.fold(Arc::clone(&self.volume.root), |directory, name| {
            Arc::new(Inode::at(&directory, OsStr::new(name)).unwrap())
        })
    }

    pub(super) fn place(&self, path: &str) -> DirEntry {
        let (folder, name) = path.rsplit_once('/').unwrap_or(("", path));
        DirEntry::new(&self.inode(folder), OsStr::new(name))
    }

    pub(super) fn cut(&self) -> super::Loss {
        self.cut_to(Extent::All)
    }

    pub(super) fn cut_to(&self, extent: Extent) -> super::Loss {
        self.volume.cut();
        let loss = roll_back(&self.volume, extent);
        assert!(loss.failed.is_empty(), "{:?}", loss.failed);
        self.volume.gate.power_on();
        loss
    }
}

pub(super) fn strict() -> Setup {
    let setup = Setup::new(FOR_EVER);
    setup.volume.log.lock().make_strict(512);
    setup
}

/// All that is in a folder: directories without content, files with theirs.
pub(super) fn contents(folder: &Path) -> BTreeMap<String, Option<Vec<u8>>> {
    fn visit(root: &Path, folder: &Path, found: &mut BTreeMap<String, Option<Vec<u8>>>) {
        for entry in std::fs::read_dir(folder).unwrap() {
            let path = entry.unwrap().path();
            let name = path.strip_prefix(root).unwrap().to_str().unwrap().to_owned();
            if path.is_dir() {
                found.insert(name, None);
                visit(root, &path, found);
            } else {
                found.insert(name, Some(std::fs::read(&path).unwrap()));
            }
        }
    }
    let mut found = BTreeMap::new();
    visit(folder, folder, &mut found);
    found
}

/// The current and the durable state of a strict disk: files by number, names in two trees.
#[derive(Clone, Debug, Default)]
struct Model {
    files: BTreeMap<u64, Vec<u8>>,
    durable_files: BTreeMap<u64, Vec<u8>>,
    names: BTreeMap<String, Option<u64>>,
    durable_names: BTreeMap<String, Option<u64>>,
    next: u64,
}

impl Model {
    fn sync_names(&mut self) {
        self.durable_names = self.names.clone();
    }

    fn sync_file(&mut self, file: u64) {
        self.durable_files.insert(file, self.files[&file].clone());
    }

    fn cut(&mut self) {
        self.names = self.durable_names.clone();
        self.files = self.durable_files.clone();
        // A file whose name is durable, but that was never synced, is empty.
        for file in self.names.values().flatten() {
            self.files.entry(*file).or_default();
        }
        self.durable_files = self.files.clone();
    }

    fn contents(&self) -> BTreeMap<String, Option<Vec<u8>>> {
        let content = |file: &Option<u64>| file.map(|file| self.files[&file].clone());
        self.names
            .iter()
            .map(|(name, file)| (name.clone(), content(file)))
            .collect()
    }

    fn some(&self, rng: &mut Random, directory: bool) -> Option<String> {
        let fitting: Vec<&String> = self
            .names
            .iter()
            .filter(|(_, file)| file.is_none() == directory)
            .map(|(name, _)| name)
            .collect();
        fitting.choose(rng).map(|name| (*name).clone())
    }

    fn is_empty(&self, directory: &str) -> bool {
        let within = format!("{directory}/");
        !self.names.keys().any(|name| name.starts_with(&within))
    }
}

/// Applies one random operation to both.
fn step(setup: &Setup, model: &mut Model, rng: &mut Random) -> String {
    let volume = &setup.volume;
    let fresh = |model: &Model, rng: &mut Random| {
        let name = format!("f{}", rng.random_range(0..8));
        match model.some(rng, true) {
            Some(directory) if rng.random_bool(0.5) => format!("{directory}/{name}"),
            _ => name,
        }
    };
    match rng.random_range(0..100) {
        0..15 => {
            let path = fresh(model, rng);
            if model.names.contains_key(&path) {
                return String::new();
            }
            let place = setup.place(&path);
            drop(volume.create(&place.directory, &place.name, 0o644).unwrap());
            model.files.insert(model.next, Vec::new());
            model.names.insert(path.clone(), Some(model.next));
            model.next += 1;
            format!("create {path}")
        }
        15..20 => {
            let path = format!("d{}", rng.random_range(0..3));
            if model.names.contains_key(&path) {
                return String::new();
            }
            let place = setup.place(&path);
            volume
                .make_directory(&place.directory, &place.name, 0o755)
                .unwrap();
            model.names.insert(path.clone(), None);
            format!("mkdir {path}")
        }
        20..60 => {
            let Some(path) = model.some(rng, false) else {
                return String::new();
            };
            let offset = rng.random_range(0..3000);
            let bytes = vec![rng.random_range(0..=255); rng.random_range(0..2000)];
            volume
                .write(&setup.inode(&path), offset as u64, &bytes, PLAIN)
                .unwrap();
            let file = model.names[&path].unwrap();
            let content = model.files.get_mut(&file).unwrap();
            if !bytes.is_empty() {
                content.resize(content.len().max(offset + bytes.len()), 0);
                content[offset..offset + bytes.len()].copy_from_slice(&bytes);
            }
            format!("write {path} at {offset}, {} bytes", bytes.len())
        }
        60..66 => {
            let Some(path) = model.some(rng, false) else {
                return String::new();
            };
            let size = rng.random_range(0..5000);
            volume.set_size(&setup.inode(&path), size as u64).unwrap();
            let file = model.names[&path].unwrap();
            model.files.get_mut(&file).unwrap().resize(size, 0);
            format!("truncate {path} to {size}")
        }
        66..72 => {
            let Some(path) = model.some(rng, false) else {
                return String::new();
            };
            let place = setup.place(&path);
            volume.remove(&place.directory, &place.name, false).unwrap();
            model.names.remove(&path);
            format!("unlink {path}")
        }
        72..75 => {
            let Some(path) = model.some(rng, true) else {
                return String::new();
            };
            let place = setup.place(&path);
            let removed = volume.remove(&place.directory, &place.name, true);
            assert_eq!(removed.is_ok(), model.is_empty(&path));
            if removed.is_ok() {
                model.names.remove(&path);
            }
            format!("rmdir {path}: {removed:?}")
        }
        75..85 => {
            let (Some(from), to) = (model.some(rng, false), fresh(model, rng)) else {
                return String::new();
            };
            let none = rustix::fs::RenameFlags::empty();
            volume
                .rename(&setup.place(&from), &setup.place(&to), none)
                .unwrap();
            let file = model.names.remove(&from).unwrap();
            model.names.insert(to.clone(), file);
            format!("rename {from} to {to}")
        }
        85..93 => {
            let Some(path) = model.some(rng, false) else {
                return String::new();
            };
            volume.sync_file(&setup.inode(&path), true).unwrap();
            model.sync_file(model.names[&path].unwrap());
            format!("fsync {path}")
        }
        93..97 => {
            volume.sync_directory(&volume.root).unwrap();
            for (path, _) in model.names.iter().filter(|(_, file)| file.is_none()) {
                volume.sync_directory(&setup.inode(path)).unwrap();
            }
            model.sync_names();
            "fsync of all folders".into()
        }
        _ => {
            setup.cut();
            model.cut();
            "power cut".into()
        }
    }
}

/// Uses so many other files that all descriptors are closed.
fn evict_descriptors(setup: &Setup) {
    let root = &setup.volume.root;
    let crowd = (0..=OPEN_MAX).map(|number| {
        let name = format!("crowd-{number}");
        std::fs::write(setup.data().join(&name), "").unwrap();
        (Inode::at(root, OsStr::new(&name)).unwrap(), name)
    });
    for (_, name) in crowd.collect::<Vec<_>>() {
        std::fs::remove_file(setup.data().join(name)).unwrap();
    }
}

#[test]
fn files_whose_descriptors_were_closed_are_undone_as_well() {
    for seed in 0..3 {
        let (setup, mut model) = (strict(), Model::default());
        let mut rng = random(seed, "closed files");
        let mut story = Vec::new();
        for _ in 0..100 {
            story.push(step(&setup, &mut model, &mut rng));
            evict_descriptors(&setup);
        }
        setup.cut();
        model.cut();
        assert!(
            contents(&setup.data()) == model.contents(),
            "seed {seed}: {story:#?}"
        );
        assert_eq!(contents(&setup.folder.path().join("attic")), [].into());
    }
}

#[test]
fn a_closed_file_is_found_after_renames_and_unlinks() {
    let setup = Setup::new(FOR_EVER);
    let (volume, root) = (&setup.volume, &setup.volume.root);
    let (name, none) = (OsStr::new, rustix::fs::RenameFlags::empty());
    volume.make_directory(root, name("old"), 0o755).unwrap();
    let names = ["old/moved", "linked", "deleted", "replaced", "left", "right"];
    let files = names.map(|path| make(&setup, path, path.as_bytes()));
    make(&setup, "new", b"new");
    files
        .iter()
        .for_each(|file| volume.sync_file(file, true).unwrap());
    let rename = |from, to, flags| {
        volume
            .rename(&setup.place(from), &setup.place(to), flags)
            .unwrap()
    };
    rename("old", "folder", none);
    rename("new", "replaced", none);
    rename("left", "right", rustix::fs::RenameFlags::EXCHANGE);
    volume.make_link(&files[1], root, name("second")).unwrap();
    volume.remove(root, name("second"), false).unwrap();
    volume.remove(root, name("deleted"), false).unwrap();
    volume.sync_directory(root).unwrap();
    for file in &files {
        evict_descriptors(&setup);
        volume.write(file, 0, b"not synced, and longer", PLAIN).unwrap();
    }
    evict_descriptors(&setup);
    setup.cut();
    for (file, content) in files.iter().zip(names) {
        assert_eq!(volume.read(file, 0, 100).unwrap(), content.as_bytes());
    }
    let links = |file: &Arc<Inode>| file.metadata().unwrap().nlink() - volume.unlinked.names_of(file);
    assert_eq!(files.each_ref().map(links), [1, 1, 0, 0, 1, 1]);
    assert_eq!(files[0].path(), Some("folder/moved".into()));
    drop(files);
    assert_eq!(contents(&setup.folder.path().join("attic")), [].into());
}

#[test]
fn descriptors_do_not_grow_with_the_files() {
    let setup = Setup::new(FOR_EVER);
    let (volume, root) = (&setup.volume, &setup.volume.root);
    for number in 0..4 * OPEN_MAX {
        let (folder, temporary) = (format!("d{number}"), OsStr::new("temporary"));
        volume.make_directory(root, OsStr::new(&folder), 0o755).unwrap();
        make(&setup, &format!("{folder}/file"), b"not synced");
        make(&setup, "temporary", b"not synced");
        volume.remove(root, temporary, false).unwrap();
    }
    volume.sync_directory(root).unwrap();
    let folder = setup.folder.path().canonicalize().unwrap();
    let open = std::fs::read_dir("/proc/self/fd").unwrap().flatten();
    let open = open.filter_map(|entry| std::fs::read_link(entry.path()).ok());
    // With the root and the directory of unlinked files.
    assert_eq!(
        open.filter(|path| path.starts_with(&folder)).count(),
        OPEN_MAX + 2
    );
    assert_eq!(setup.cut().writes, 8 * OPEN_MAX);
    let left: Vec<_> = contents(&setup.data()).into_values().flatten().collect();
    assert_eq!(left, vec![Vec::<u8>::new(); 4 * OPEN_MAX]);
}

#[test]
fn a_power_cut_leaves_exactly_the_durable_state() {
    for seed in 0..20 {
        let (setup, mut model) = (strict(), Model::default());
        let mut rng = random(seed, "files");
        let mut story = Vec::new();
        for _ in 0..120 {
            story.push(step(&setup, &mut model, &mut rng));
            assert!(
                contents(&setup.data()) == model.contents(),
                "seed {seed}: the folder is not as the model after {story:#?}"
            );
        }
    }
}

pub(super) fn make(setup: &Setup, name: &str, content: &[u8]) -> Arc<Inode> {
    let place = setup.place(name);
    drop(setup.volume.create(&place.directory, &place.name, 0o644).unwrap());
    let file = setup.inode(name);
    setup.volume.write(&file, 0, content, PLAIN).unwrap();
    file
}

/// Until write-back, after half a minute, a file has its name but no content, unless it replaced another file or was
/// truncated and rewritten.
#[test]
fn a_cut_undoes_data_that_is_older_than_the_last_commit() {
    assert_eq!(Options::default().commit_age, Duration::from_secs(5));
    assert!(Options::default().write_back_age >= Duration::from_secs(30));
    let commit_age = Duration::from_millis(1);
    let setup = Setup::new(Options {
        commit_age,
        ..FOR_EVER
    });
    make(&setup, "plain", b"1");
    make(&setup, "replaced", b"old");
    make(&setup, "new", b"new");
    let none = rustix::fs::RenameFlags::empty();
    let (from, to) = (setup.place("new"), setup.place("replaced"));
    setup.volume.rename(&from, &to, none).unwrap();
    let emptied = make(&setup, "emptied", b"before");
    setup.volume.set_size(&emptied, 0).unwrap();
    setup.volume.write(&emptied, 0, b"after", PLAIN).unwrap();
    setup.volume.note(&emptied, Event::Closed);
    setup.volume.write(&emptied, 0, b"later", PLAIN).unwrap();
    std::thread::sleep(10 * commit_age);
    let loss = setup.cut();
    assert_eq!((loss.writes, loss.names), (3, 0), "one of them was replaced");
    let file = |name: &str, content: &[u8]| (name.to_owned(), Some(content.to_vec()));
    let left = [
        file("plain", b""),
        file("replaced", b"new"),
        file("emptied", b"after"),
    ];
    assert_eq!(contents(&setup.data()), left.into());
}

#[test]
fn preexisting_files_survive_a_power_cut() {
    let setup = Setup::new(FOR_EVER);
    let file = make(&setup, "log", b"before");
    setup.volume.settle();
    setup.volume.write(&file, 6, b" and after", PLAIN).unwrap();
    setup.cut();
    assert_eq!(std::fs::read(setup.data().join("log")).unwrap(), b"before");
}

#[test]
fn a_torn_write_keeps_whole_sectors_and_what_came_before() {
    for seed in 0..50 {
        let setup = Setup::new(FOR_EVER);
        let place = setup.place("log");
        drop(setup.volume.create(&place.directory, &place.name, 0o644).unwrap());
        let file = setup.inode("log");
        setup.volume.write(&file, 0, &[1; 700], PLAIN).unwrap();
        setup.volume.write(&file, 700, &[2; 3000], PLAIN).unwrap();
        setup.volume.cut();
        let loss = roll_back(&setup.volume, Extent::Tail(seed));
        let [
            LostChange::Torn {
                ref path,
                bytes,
                kept,
            },
        ] = loss.changes[..]
        else {
            panic!("{loss:?}");
        };
        assert_eq!((path.as_str(), bytes), ("log", 3000));
        assert!(
            kept > 0 && kept < 3000 && (700 + kept) % 512 == 0,
            "seed {seed}: {kept}"
        );
        let expected = [vec![1; 700], vec![2; kept as usize]].concat();
        assert_eq!(std::fs::read(setup.data().join("log")).unwrap(), expected);
    }
}

#[test]
fn an_armed_power_cut_tears_the_next_long_write() {
    let setup = Setup::new(FOR_EVER);
    let place = setup.place("log");
    drop(setup.volume.create(&place.directory, &place.name, 0o644).unwrap());
    let file = setup.inode("log");
    setup
        .volume
        .is_armed
        .store(true, std::sync::atomic::Ordering::Relaxed);
    let is_cut = || setup.volume.gate.power() == super::power_switch::Power::Cut;
    setup.volume.write(&file, 0, &[1; 100], PLAIN).unwrap();
    assert!(!is_cut(), "100 bytes lie within a sector");
    let volume = &setup.volume;
    std::thread::scope(|scope| {
        let writer = scope.spawn(|| volume.write(&file, 100, &[2; 1000], PLAIN));
        while !is_cut() {
            assert!(!writer.is_finished());
            std::thread::yield_now();
        }
        volume.gate.release();
        assert!(
            writer.join().unwrap().is_err(),
            "who is killed is not told that it was written"
        );
    });
    let loss = roll_back(volume, Extent::Tail(0));
    assert!(matches!(loss.changes[..], [LostChange::Torn { bytes: 1000, .. }]));
}

#[test]
fn an_fsync_interrupted_by_a_power_cut_has_no_effect() {
    use super::io_faults::IoFault;
    let setup = Setup::new(FOR_EVER);
    let place = setup.place("log");
    drop(setup.volume.create(&place.directory, &place.name, 0o644).unwrap());
    let (file, volume) = (setup.inode("log"), &setup.volume);
    volume.sync_directory(&volume.root).unwrap();
    volume.write(&file, 0, b"promised", PLAIN).unwrap();
    volume.io_faults.begin(1, IoFault::Slow(None), None);
    std::thread::scope(|scope| {
        let syncing = scope.spawn(|| volume.sync_file(&file, true));
        while volume.io_faults.hits(1).unwrap().calls == 0 {
            std::thread::yield_now();
        }
        volume.cut();
        volume.gate.release();
        assert!(syncing.join().unwrap().is_err());
    });
    let loss = roll_back(volume, Extent::All);
    assert_eq!((loss.writes, loss.bytes, loss.names), (1, 8, 0));
    assert_eq!(std::fs::read(setup.data().join("log")).unwrap(), b"");
}

#[test]
fn a_stuck_fsync_completes_when_the_fault_ends() {
    use super::io_faults::IoFault;
    let setup = Setup::new(FOR_EVER);
    let volume = &setup.volume;
    volume.io_faults.begin(7, IoFault::Slow(None), None);
    std::thread::scope(|scope| {
        let syncing = scope.spawn(|| volume.sync_directory(&volume.root));
        while volume.io_faults.hits(7).unwrap().calls == 0 {
            std::thread::yield_now();
        }
        assert!(volume.io_faults.end(7).is_some());
        volume.gate.wake_held();
        syncing.join().unwrap().unwrap();
    });
}

#[test]
fn a_long_file_that_shrank_gets_its_length_and_its_content_back() {
    let setup = Setup::new(FOR_EVER);
    let place = setup.place("log");
    drop(setup.volume.create(&place.directory, &place.name, 0o644).unwrap());
    let file = setup.inode("log");
    setup.volume.allocate(&file, 0, 64 << 20, 0).unwrap();
    setup.volume.write(&file, 5_000_000, b"far away", PLAIN).unwrap();
    setup.volume.sync_file(&file, true).unwrap();
    setup.volume.set_size(&file, 100).unwrap();
    setup.volume.allocate(&file, 200, 1000, 0).unwrap();
    assert_eq!(file.metadata().unwrap().len(), 1200);
    setup.cut();
    let content = std::fs::read(setup.data().join("log")).unwrap();
    assert_eq!(content.len(), 64 << 20);
    assert_eq!(&content[5_000_000..5_000_008], b"far away");
    assert!(content.iter().filter(|&&byte| byte != 0).count() == 8);
}

#[test]
fn changes_beyond_the_memory_limit_become_durable() {
    let memory = 10_000;
    let setup = Setup::new(Options { memory, ..FOR_EVER });
    let place = setup.place("log");
    drop(setup.volume.create(&place.directory, &place.name, 0o644).unwrap());
    let file = setup.inode("log");
    for number in 0..100 {
        setup.volume.write(&file, 0, &[number; 1000], PLAIN).unwrap();
    }
    assert!(setup.volume.spilled() > 0);
    setup.cut();
    let content = std::fs::read(setup.data().join("log")).unwrap();
    assert!(
        (80..99).contains(&content[0]) && content.len() == 1000,
        "{}",
        content[0]
    );
}
