//! Holds our disks to Linux: the same drawn calls are made on them and on a real file system, and both lose their power.
//!
//! `PARTITA_DISK_SEEDS=0..2000` chooses the sequences.
#![expect(clippy::print_stdout, reason = "what a test sees belongs on its output")]

mod calls;
mod examples;
mod ours;
mod real;

use std::collections::BTreeSet;
use std::ops::Range;
use std::process::Command;

use self::calls::{PRELUDE, Sequence, State};
use self::real::Image;
use super::rules::Extent;

/// Set in the process that mounts.
const INSIDE: &str = "PARTITA_DISK_TEST_INSIDE";
/// What that process prints once it has.
const MOUNTED: &str = "the image is mounted";
/// With so many seeds, `power-cut` and a strict disk may try to leave what the real one has.
const PLAIN_SEEDS: u64 = 12;
const STRICT_SEEDS: u64 = 50_000;
/// A `sync` by any process of the machine reaches the image too, so a difference counts only if it comes so many times.
const TRIES: usize = 3;

#[test]
fn power_cuts_leave_what_ext4_does() {
    compare("power_cuts_leave_what_ext4_does", "ext4", 0..60);
}

#[test]
fn a_strict_disk_can_leave_what_xfs_does() {
    compare("a_strict_disk_can_leave_what_xfs_does", "xfs", 0..20);
}

fn seeds(usual: Range<u64>) -> Range<u64> {
    std::env::var("PARTITA_DISK_SEEDS").map_or(usual, |text| {
        let parsed = text
            .split_once("..")
            .and_then(|(from, to)| Some(from.parse().ok()?..to.parse().ok()?));
        parsed.expect("PARTITA_DISK_SEEDS must be a range, such as 0..2000")
    })
}

fn compare(test: &str, kind: &'static str, usual: Range<u64>) {
    if std::env::var_os(INSIDE).is_none() {
        return run_apart(test, kind);
    }
    let image = Image::mount(kind, &std::env::temp_dir()).unwrap_or_else(|error| panic!("{error}"));
    println!("{MOUNTED}");
    let seeds = seeds(usual);
    let (count, mut harsher, mut repeated, mut wrong) = (seeds.clone().count(), 0, 0, 0);
    let mut unsound = 0;
    for seed in seeds {
        let sequence = Sequence::draw(seed);
        let agrees = (0..TRIES).position(|_| {
            let real = image.cut(&sequence).unwrap();
            let tell = |what: &str| {
                println!(
                    "seed {seed}: {what}\n  {kind}: {}\n  after {:?}",
                    real.listing(),
                    &sequence.calls[PRELUDE.len()..]
                )
            };
            // ext4 can lose the end of a write with `O_DSYNC` that lies in the last block, if an unsynced write lies beyond it.
            if let Some(part) = sequence.broken_promise(&real, kind == "ext4") {
                unsound += 1;
                tell(&format!("{kind} itself breaks a promise about {part:?}"));
                return true;
            }
            let plain = if kind == "ext4" {
                plain_agrees(&sequence, &real)
            } else {
                Ok(None)
            };
            let agreed = plain.and_then(|plain| strict_agrees(&sequence, &real).map(|()| plain));
            if let Ok(Some(ours)) = &agreed {
                harsher += 1;
                tell(&format!(
                    "power-cut loses more, as it may\n  ours: {}",
                    ours.listing()
                ));
            }
            agreed.inspect_err(|why| tell(why)).is_ok()
        });
        wrong += usize::from(agrees.is_none());
        repeated += usize::from(agrees > Some(0));
    }
    println!(
        "{kind}: of {count} sequences, {wrong} disagree, {repeated} agree only when repeated, power-cut loses more in {harsher}, \
         and {kind} itself breaks a promise in {unsound}"
    );
    assert!(wrong == 0 && unsound <= count.div_ceil(500));
    // Losing all that is not promised would pass the rest, and be a strict disk.
    assert!(harsher <= 2 + count / 8);
}

/// Runs a test in a process with mounts of its own. Here, the children of other tests would also hold its files open.
fn run_apart(test: &str, kind: &str) {
    let home = tempfile::tempdir().unwrap();
    let mut command = Command::new("unshare");
    command
        .arg("--mount")
        .arg(std::env::current_exe().unwrap())
        .args([test, "--nocapture"]);
    command
        .env(INSIDE, "1")
        .env("TMPDIR", home.path())
        .env("RUST_BACKTRACE", "0");
    let (is_passed, [said, errors]) = match command.output() {
        Ok(it) => (
            it.status.success(),
            [it.stdout, it.stderr].map(|text| String::from_utf8_lossy(&text).into_owned()),
        ),
        Err(error) => (false, [String::new(), format!("unshare: {error}")]),
    };
    let why = errors
        .lines()
        .find(|line| !line.is_empty() && !line.starts_with("thread "))
        .unwrap_or_default();
    if is_passed
        || !partita_skip::skip_optional(
            &format!("to mount {kind} in an image ({why})"),
            said.contains(MOUNTED),
        )
    {
        println!("{said}{errors}");
        assert!(is_passed && said.contains(MOUNTED));
    }
}

/// Whether `power-cut` can lose all that ext4 has, and keeps what is promised. Returns what it leaves if no seed leaves the same.
fn plain_agrees(sequence: &Sequence, real: &State) -> Result<Option<State>, String> {
    let cut = |extent| ours::cut(sequence, false, extent).expect("whole cells");
    let least = cut(Extent::All);
    let scattered = ours::cut(sequence, false, Extent::Scattered(sequence.calls.len() as u64));
    for left in [&least].into_iter().chain(&scattered) {
        if let Some(part) = sequence.broken_promise(left, true) {
            return Err(format!("{part:?} breaks a promise in {}", left.listing()));
        }
    }
    if (0..PLAIN_SEEDS).any(|seed| cut(Extent::Unwritten(seed)) == *real) {
        return Ok(None);
    }
    match sequence.kept_more(&least, real) {
        Some(part) => Err(format!(
            "power-cut keeps more of {part:?}\n  ours: {}",
            least.listing()
        )),
        None => Ok(Some(least)),
    }
}

/// Whether a strict disk can leave exactly these names and each of these files, about which it decides independently.
fn strict_agrees(sequence: &Sequence, real: &State) -> Result<(), String> {
    let (mut has_names, mut missing) = (false, BTreeSet::from_iter(real.files.keys()));
    let extents = [Extent::All]
        .into_iter()
        .chain((0..STRICT_SEEDS).map(Extent::Scattered));
    for left in extents.filter_map(|extent| ours::cut(sequence, true, extent)) {
        if let Some(part) = sequence.broken_promise(&left, false) {
            return Err(format!(
                "on a strict disk, {part:?} breaks a promise in {}",
                left.listing()
            ));
        }
        has_names |= left.names == real.names;
        missing.retain(|file| left.files.get(file) != real.files.get(file));
        if has_names && missing.is_empty() {
            return Ok(());
        }
    }
    Err(match has_names {
        true => format!("a strict disk never leaves the files {missing:?}"),
        false => "a strict disk never leaves these names".into(),
    })
}
