//! One sequence for each rule, with all that it can leave. These need no mount.

use std::collections::BTreeSet;

use super::calls::Call::{self, *};
use super::calls::How::{Direct, Dsync, Plain};
use super::calls::Sequence;
use super::ours;
use crate::disk::rules::Extent;

const COMMIT: Call = SyncDirectory("");

/// What so many seeds leave of a file.
fn left(calls: &[Call], name: &str, is_strict: bool, extent: fn(u64) -> Extent, seeds: u64) -> String {
    let sequence = Sequence::of(calls);
    let states = (0..seeds).filter_map(|seed| ours::cut(&sequence, is_strict, extent(seed)));
    Vec::from_iter(BTreeSet::from_iter(states.map(|it| it.text(name)))).join(" ")
}

#[test]
fn a_sync_commits_other_names_only_if_its_own_inode_waits() {
    for (calls, commits) in [
        (&[Fsync("a")][..], false),
        (&[Write("a", 0..1, Plain), Fdatasync("a")], false),
        (&[Write("a", 0..1, Dsync)], false),
        (&[Write("d/c", 0..1, Plain), Fdatasync("d/c")], false),
        (
            &[Write("a", 9..10, Plain), Truncate("a", 8), Fdatasync("a")],
            false,
        ),
        (&[Rename("a", "x"), Fdatasync("x")], false),
        (&[Rename("a", "x"), Fsync("x")], true),
        (&[Write("a", 0..1, Plain), Fsync("a")], true),
        (&[Write("a", 8..9, Dsync)], true),
        (&[Write("d/c", 8..9, Plain), Fdatasync("d/c")], true),
        (&[Create("x"), Fdatasync("x")], true),
    ] {
        let calls = [&[Unlink("b")], calls].concat();
        assert_eq!(
            left(&calls, "b", false, Extent::Unwritten, 1) == "-",
            commits,
            "{calls:?}"
        );
    }
}

#[test]
fn a_commit_has_sizes_and_no_data() {
    for (calls, expected) in [
        (&[Write("b", 0..1, Plain), Truncate("b", 4)][..], "oooo"),
        (&[Write("b", 0..1, Plain), Allocate("b", 0..8)], "ooooo..."),
        (&[Write("b", 5..7, Plain)], "ooooo.."),
        (&[Write("b", 0..4, Direct)], "AAAAo"),
        (&[Truncate("b", 0), Write("b", 0..2, Plain), Close("b")], ".. BB"),
        (&[Create("x"), Write("x", 0..2, Plain), Rename("x", "b")], ".. BB"),
        (
            &[
                Create("x"),
                Allocate("x", 0..8),
                Write("x", 0..2, Plain),
                Truncate("x", 2),
                Rename("x", "b"),
            ],
            "..",
        ),
    ] {
        let calls = [calls, &[COMMIT]].concat();
        assert_eq!(
            left(&calls, "b", false, Extent::Unwritten, 6),
            expected,
            "{calls:?}"
        );
    }
}

#[test]
fn sizes_and_data_survive_apart() {
    let left = |calls, is_strict| left(calls, "a", is_strict, Extent::Scattered, 50);
    let (grow, append) = (
        [Truncate("a", 9), Write("a", 0..1, Plain)],
        [Write("a", 8..9, Plain)],
    );
    for is_strict in [false, true] {
        assert_eq!(left(&grow, is_strict), "Booooooo Booooooo. oooooooo oooooooo.");
    }
    assert_eq!(left(&append, true), "oooooooo oooooooo. ooooooooA");
    assert_eq!(left(&append, false), "oooooooo ooooooooA");
}

#[test]
fn a_write_with_o_dsync_promises_nothing_beyond_its_bytes() {
    let left = |calls, name| left(calls, name, true, Extent::Unwritten, 1);
    let (grown, shrunk) = (
        [Write("b", 8..9, Plain), Write("b", 2..5, Dsync)],
        [Truncate("a", 6), Write("a", 8..9, Dsync)],
    );
    assert_eq!(left(&grown, "b"), "ooBBB", "as on ext4");
    assert_eq!(left(&shrunk, "a"), "ooooooooB", "as on XFS");
}

#[test]
fn a_sync_may_find_its_pages_written_with_their_neighbours() {
    let calls = [
        Write("a", 8..16, Plain),
        Write("a", 8..9, Dsync),
        Unlink("b"),
        Fdatasync("a"),
    ];
    assert_eq!(left(&calls, "b", false, Extent::Unwritten, 1), "ooooo");
}

#[test]
fn the_end_of_a_hole_can_survive_alone_as_on_xfs() {
    assert_eq!(
        left(&[Punch("b", 0..6)], "b", true, Extent::Scattered, 50),
        "..... oooo. ooooo"
    );
}
