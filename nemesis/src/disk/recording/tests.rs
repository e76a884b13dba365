//! What `linux_tests` does not draw: failed syncs, other types of files, and flipped bits.

use std::os::unix::fs::MetadataExt as _;
use std::path::Path;

use super::{Replay, Tree};
use crate::disk::rules::{ALL, Extent};
use crate::disk::tests::{FOR_EVER, PLAIN, Setup, contents};

fn with_log() -> Setup {
    let setup = Setup::new(FOR_EVER);
    std::fs::write(setup.data().join("log"), "old").unwrap();
    setup.volume.begin_recording();
    setup
}

fn written(tree: &Tree) -> tempfile::TempDir {
    let folder = tempfile::tempdir().unwrap();
    tree.write_to(folder.path()).unwrap();
    folder
}

#[test]
fn a_sync_that_follows_a_failed_one_saves_nothing_from_a_power_cut() {
    let setup = with_log();
    let (volume, log) = (&setup.volume, setup.inode("log"));
    volume.write(&log, 0, b"new", PLAIN).unwrap();
    let error = std::io::ErrorKind::Other.into();
    volume.fail_sync(&log, volume.open(), &ALL, error).unwrap_err();
    volume.sync_file(&log, false).unwrap();
    let failed = volume.mark().unwrap();
    volume.write(&log, 0, b"f", PLAIN).unwrap();
    volume.sync_file(&log, false).unwrap();
    let rewritten = volume.mark().unwrap();
    let recording = volume.recording.lock().take().unwrap();
    let mut replay = Replay::new(&recording);
    for (position, loss, left) in [
        (rewritten, Some(Extent::All), "few"),
        (failed, Some(Extent::All), "old"),
        (failed, None, "new"),
    ] {
        let folder = written(&replay.crash(position, loss));
        assert_eq!(std::fs::read_to_string(folder.path().join("log")).unwrap(), left);
    }
}

#[test]
fn links_modes_and_holes_stay_what_they_are() {
    let setup = with_log();
    let (volume, log) = (&setup.volume, setup.inode("log"));
    volume.make_link(&log, &volume.root, "hard".as_ref()).unwrap();
    volume
        .make_symlink(&volume.root, "soft".as_ref(), Path::new("log"))
        .unwrap();
    volume
        .make_directory(&volume.root, "private".as_ref(), 0o700)
        .unwrap();
    volume.set_size(&log, 1 << 32).unwrap();
    let end = volume.mark().unwrap();
    let tree = Replay::new(&volume.recording.lock().take().unwrap()).crash(end, None);
    let folder = written(&tree);
    let about = |name| folder.path().join(name).metadata().unwrap();
    assert_eq!(
        (about("hard").ino(), about("soft").len()),
        (about("log").ino(), 1 << 32)
    );
    assert!(about("log").blocks() < 1_000 && about("private").mode() & 0o777 == 0o700);
    assert_eq!(
        Tree::read(&setup.data()).unwrap().fingerprint(),
        tree.fingerprint()
    );
}

#[test]
fn one_bit_flips_and_only_in_a_file_that_is_named() {
    let setup = with_log();
    std::fs::write(setup.data().join("1.table"), [0, 0, 0xff]).unwrap();
    let tree = Tree::read(&setup.data()).unwrap();
    assert_eq!(tree.clone().flip_bit(&["*.index"], 0), None);
    for seed in 0..10 {
        let mut flipped = tree.clone();
        let (file, offset) = flipped.flip_bit(&["*.table"], seed).unwrap();
        assert!(file == Path::new("1.table") && flipped.fingerprint() != tree.fingerprint());
        let table = contents(written(&flipped).path())
            .remove("1.table")
            .flatten()
            .unwrap();
        assert_eq!(
            (table[offset as usize] ^ [0, 0, 0xff][offset as usize]).count_ones(),
            1
        );
    }
}
