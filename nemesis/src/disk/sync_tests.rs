//! Syncs that fail, and syncs of a part of a file.

use std::sync::Arc;

use nix::fcntl::OFlag;
use partita_generator::random;
use rand::RngExt as _;

use super::file_operations::Descriptor;
use super::inode::Inode;
use super::io_error::IoError;
use super::io_faults::{Calls, IoFault};
use super::rules::ALL;
use super::rules::Extent;
use super::tests::{DSYNC, FOR_EVER, PLAIN, Setup, make};

const PAGE: usize = 4096;

/// A disk with the durable file `log`.
fn with_log(content: &[u8], is_strict: bool) -> (Setup, Arc<Inode>) {
    let setup = Setup::new(FOR_EVER);
    if is_strict {
        setup.volume.log.lock().make_strict(512);
    }
    let file = make(&setup, "log", content);
    setup.volume.settle();
    (setup, file)
}

fn log(setup: &Setup) -> Vec<u8> {
    std::fs::read(setup.data().join("log")).unwrap()
}

/// Makes a call whose sync must fail.
fn failing(setup: &Setup, call: impl FnOnce() -> std::io::Result<()>) {
    let syncs = Calls {
        sync: true,
        ..Calls::default()
    };
    setup
        .volume
        .io_faults
        .begin(1, IoFault::Refuse(syncs, IoError::Io), None);
    call().unwrap_err();
    setup.volume.io_faults.end(1);
}

#[test]
fn a_second_fsync_does_not_write_what_the_first_failed_to() {
    let (setup, file) = with_log(&[1; 100], false);
    let volume = &setup.volume;
    volume.write(&file, 100, &[2; 3 * PAGE - 100], PLAIN).unwrap();
    failing(&setup, || volume.sync_file(&file, true));
    // One byte makes its whole page dirty again.
    volume.write(&file, PAGE as u64, &[3], PLAIN).unwrap();
    volume.sync_file(&file, true).unwrap();
    volume.sync_everything();
    assert_eq!(volume.read(&file, 100, 5).unwrap(), [2; 5]);
    assert_eq!(
        Vec::from_iter(setup.cut().changes.iter().map(ToString::to_string)),
        ["`log` lost 2 pages that a failed fsync had left unwritten"]
    );
    assert!(log(&setup) == [&[1; 100][..], &[0; PAGE - 100], &[3], &[2; PAGE - 1], &[0; PAGE]].concat());
    assert!(setup.cut().changes.is_empty());
}

#[test]
fn a_direct_write_survives_a_failed_fsync_that_is_repeated() {
    let (setup, file) = with_log(b"old", false);
    let direct = Descriptor {
        flags: OFlag::O_DIRECT,
        ..PLAIN
    };
    setup.volume.write(&file, 0, b"new", direct).unwrap();
    failing(&setup, || setup.volume.sync_file(&file, true));
    setup.volume.sync_file(&file, true).unwrap();
    setup.cut();
    assert_eq!(log(&setup), b"new");
}

#[test]
fn each_descriptor_that_was_open_gets_the_error_once() {
    let (setup, file) = with_log(b"old", false);
    let volume = &setup.volume;
    let sync = |handle| volume.sync_part(&file, handle, ALL, true);
    let (first, second) = (volume.open(), volume.open());
    volume.write(&file, 0, b"new", PLAIN).unwrap();
    failing(&setup, || sync(first));
    let later = volume.open();
    let succeeds = [first, later, second, second].map(|handle| sync(handle).is_ok());
    assert_eq!(succeeds, [true, true, false, true]);
}

#[test]
fn a_write_with_o_dsync_makes_only_its_own_pages_durable() {
    for is_strict in [false, true] {
        let (setup, file) = with_log(&[1; PAGE], is_strict);
        let volume = &setup.volume;
        volume.write(&file, PAGE as u64, &[2; PAGE], PLAIN).unwrap();
        volume.write(&file, 0, b"header", DSYNC).unwrap();
        setup.cut();
        assert!(log(&setup) == [&b"header"[..], &[1; PAGE - 6]].concat());

        volume.write(&file, PAGE as u64, &[2; PAGE + 1], PLAIN).unwrap();
        volume.write(&file, 2 * PAGE as u64 + 1, b"end", DSYNC).unwrap();
        assert_eq!(setup.cut().bytes, PAGE as u64);
        assert!(log(&setup)[PAGE..] == [&[0; PAGE][..], &[2], b"end"].concat());
    }
}

/// One file in a page cache, and on the disk beneath it.
#[derive(Clone, Default)]
struct Cache {
    read: Vec<u8>,
    dirty: std::collections::BTreeSet<usize>,
    /// The size that the syncs have promised. A disk may have up to the end of that page.
    promised: usize,
    on_disk: Vec<u8>,
}

impl Cache {
    fn write(&mut self, at: usize, bytes: &[u8]) {
        self.read.resize(self.read.len().max(at + bytes.len()), 0);
        self.read[at..at + bytes.len()].copy_from_slice(bytes);
        self.dirty.extend(at / PAGE..(at + bytes.len()).div_ceil(PAGE));
    }

    fn sync(&mut self, start: usize, end: usize, succeeds: bool) {
        let pages = start / PAGE..end.min(self.read.len()).div_ceil(PAGE);
        let size = self.read.len().min(pages.end * PAGE);
        if succeeds {
            self.on_disk.resize(self.on_disk.len().max(size), 0);
            let written = self.read[..size.min(end)].iter().rposition(|&byte| byte != 0);
            self.promised = self
                .promised
                .max(written.filter(|&at| at >= start).map_or(0, |at| at + 1));
        }
        for page in pages.filter(|page| self.dirty.remove(page) && succeeds) {
            let bytes = page * PAGE..size.min((page + 1) * PAGE);
            self.on_disk[bytes.clone()].copy_from_slice(&self.read[bytes]);
        }
    }
}

#[test]
fn a_power_cut_leaves_what_a_page_cache_had_written() {
    for seed in 0..60 {
        let rng = &mut random(seed, "page cache");
        let ((setup, file), mut cache) = (with_log(b"", seed % 2 == 1), Cache::default());
        let volume = &setup.volume;
        // What each sector may hold, if the kernel has written dirty pages by itself.
        let mut versions = vec![Vec::new()];
        for step in 1..=40 {
            let (at, length) = (rng.random_range(0..5 * PAGE), rng.random_range(1..2 * PAGE));
            let (bytes, succeeds) = (vec![step; length], rng.random_bool(0.6));
            let call = |call: &dyn Fn() -> std::io::Result<()>| match succeeds {
                true => call().unwrap(),
                false => failing(&setup, call),
            };
            match rng.random_range(0..10) {
                0..5 => {
                    volume.write(&file, at as u64, &bytes, PLAIN).unwrap();
                    cache.write(at, &bytes);
                }
                5 | 6 => {
                    call(&|| volume.write(&file, at as u64, &bytes, DSYNC));
                    cache.write(at, &bytes);
                    cache.sync(at, at + length, succeeds);
                }
                7 if at < cache.read.len() => {
                    call(&|| volume.sync_part(&file, PLAIN.handle, at as u64..(at + length) as u64, true));
                    cache.sync(at, at + length, succeeds);
                }
                8 => {
                    call(&|| volume.sync_file(&file, true));
                    cache.sync(0, usize::MAX, succeeds);
                }
                _ => {}
            }
            assert!(log(&setup) == cache.read, "seed {seed}, step {step}");
            versions.push(cache.read.clone());
        }
        if seed % 4 != 3 {
            setup.cut();
            let size = log(&setup)
                .len()
                .clamp(cache.promised, cache.on_disk.len().next_multiple_of(PAGE));
            cache.on_disk.resize(size, 0);
            assert!(log(&setup) == cache.on_disk, "seed {seed}");
            continue;
        }
        setup.cut_to(Extent::Scattered(seed));
        let left = log(&setup);
        assert!(left.len() >= cache.promised, "seed {seed}");
        versions.push(cache.on_disk.clone());
        versions
            .iter_mut()
            .for_each(|version| version.resize(left.len(), 0));
        for (number, sector) in left.chunks(512).enumerate() {
            let is_dirty = cache.dirty.contains(&(number * 512 / PAGE));
            let mut possible = versions.iter().rev().take(if is_dirty { usize::MAX } else { 1 });
            let has = |version: &Vec<u8>| version[number * 512..].starts_with(sector);
            assert!(possible.any(has), "seed {seed}, sector {number}");
        }
    }
}

#[test]
fn failed_pages_do_not_bring_back_what_was_cut_off() {
    for is_cut_first in [false, true] {
        let (setup, file) = with_log(&[1; 100], true);
        let volume = &setup.volume;
        if is_cut_first {
            volume.set_size(&file, 0).unwrap();
        }
        volume.write(&file, 0, &[2; 10], PLAIN).unwrap();
        failing(&setup, || volume.sync_file(&file, true));
        if !is_cut_first {
            volume.set_size(&file, 0).unwrap();
        }
        volume.set_size(&file, 100).unwrap();
        volume.sync_file(&file, true).unwrap();
        setup.cut();
        assert_eq!(log(&setup), [0; 100]);
    }
}
