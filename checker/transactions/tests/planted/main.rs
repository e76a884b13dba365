//! Long histories with a few anomalies, which must cost only their neighbourhoods. The searches get no steps besides their
//! linear allowance, so one that stops being near-linear fails these on any machine.

mod store;

use std::sync::atomic::AtomicU32;
use std::sync::atomic::Ordering::Relaxed;

use partita_history::History;
use partita_transactions::Level::{self, *};
use partita_transactions::{Holds, Objects, Options, Report, check, check_strong_session_causal, verify};
use store::{Planted, Shape, history};

const REGISTERS: Shape = Shape {
    objects: Objects::Registers,
    count: 5_000,
    planted: Planted::StaleRead,
    times: 1,
    has_real_time: true,
};

fn options(shape: Shape, consistency: Level) -> Options {
    Options {
        objects: shape.objects,
        consistency,
        configurations_max: 0,
        order: true,
        ..Options::default()
    }
}

/// Each broken level has its anomaly, and a serializable history its order.
fn assert_evidence(history: &History, options: &Options, report: &Report) {
    for rung in &report.ladder {
        assert_eq!(
            rung.broken_by.is_some(),
            rung.holds == Holds::No,
            "{}",
            rung.level
        );
    }
    assert!(report.anomalies.iter().all(|anomaly| anomaly.story.len() < 5_000));
    if report.verdict == Holds::Yes && options.consistency.implies(Serializable) {
        verify(history, options, report.order.as_ref().unwrap()).unwrap();
    }
}

fn assert_verdicts(shape: Shape, holding: &[Level], broken: &[Level]) {
    for (times, seed) in [(1, 1), (10, 2), (100, 3)] {
        let history = history(seed, Shape { times, ..shape });
        for (levels, verdict) in [(holding, Holds::Yes), (broken, Holds::No)] {
            for &level in levels {
                let options = options(shape, level);
                let report = check(&history, &options, &|| false).unwrap();
                assert_eq!(report.verdict, verdict, "{level}, {times} times in {shape:?}");
                assert_evidence(&history, &options, &report);
            }
        }
    }
}

fn assert_everywhere(planted: Planted, holding: &[Level], broken: &[Level]) {
    for (objects, has_real_time) in [
        (Objects::Registers, true),
        (Objects::Registers, false),
        (Objects::Lists, true),
    ] {
        assert_verdicts(
            Shape {
                objects,
                planted,
                has_real_time,
                ..REGISTERS
            },
            holding,
            broken,
        );
    }
}

#[test]
#[ignore = "second tier: a large input"]
fn stale_reads_leave_a_history_serializable() {
    assert_everywhere(
        Planted::StaleRead,
        &[SnapshotIsolation, Serializable],
        &[StrongSessionSnapshotIsolation],
    );
    assert_everywhere(
        Planted::StaleReadOfAnother,
        &[StrongSessionSerializable],
        &[StrongSnapshotIsolation],
    );
}

#[test]
fn write_skew_leaves_snapshot_isolation() {
    assert_everywhere(Planted::WriteSkew, &[SnapshotIsolation], &[RepeatableRead]);
}

#[test]
#[ignore = "second tier: a large input"]
fn long_forks_leave_parallel_snapshot_isolation() {
    assert_everywhere(
        Planted::LongFork,
        &[ParallelSnapshotIsolation, CursorStability],
        &[SnapshotIsolation],
    );
}

#[test]
fn lost_updates_leave_causal_consistency() {
    assert_everywhere(Planted::LostUpdate, &[Causal], &[CursorStability]);
}

#[test]
#[ignore = "second tier: a large input"]
fn a_very_stale_writer_fits_nowhere() {
    let planted = Planted::StaleWriter(1_000);
    assert_verdicts(
        Shape { planted, ..REGISTERS },
        &[ReadAtomic],
        &[ParallelSnapshotIsolation, SnapshotIsolation, Serializable],
    );
}

#[test]
fn sessions_that_time_out_still_guide_the_search() {
    let shape = Shape {
        count: 30_000,
        times: 0,
        has_real_time: false,
        ..REGISTERS
    };
    let report = check(&history(1, shape), &options(shape, Serializable), &|| false).unwrap();
    assert_eq!(report.strongest, [StrongSessionSerializable]);
}

/// Says to stop from a certain call on, and counts the calls.
fn stop_from(first: u32, calls: &AtomicU32) -> impl Fn() -> bool + Sync {
    move || calls.fetch_add(1, Relaxed) >= first
}

#[test]
fn a_check_that_is_stopped_in_any_phase_claims_nothing_wrong() {
    for objects in [Objects::Registers, Objects::Lists] {
        let shape = Shape {
            objects,
            count: 10_000,
            planted: Planted::LongFork,
            times: 3,
            has_real_time: false,
        };
        let (history, options) = (history(1, shape), options(shape, ParallelSnapshotIsolation));
        let all = AtomicU32::new(0);
        let whole = check(&history, &options, &stop_from(u32::MAX, &all)).unwrap();
        let causal = check_strong_session_causal(&history, &options, &|| false)
            .unwrap()
            .verdict;
        let all = all.into_inner();
        for first in (0..8).chain((8..all).step_by(all as usize / 8 + 1)) {
            let calls = AtomicU32::new(0);
            let report = check(&history, &options, &stop_from(first, &calls)).unwrap();
            // Each level that is left asks once.
            assert!(calls.into_inner() <= first + 2 * Level::ALL.len() as u32);
            for (rung, truth) in report.ladder.iter().zip(&whole.ladder) {
                assert!(
                    [truth.holds, Holds::Unknown].contains(&rung.holds),
                    "{objects:?}, call {first}"
                );
            }
            assert_evidence(&history, &options, &report);
            assert!(
                first > 0 || report.strongest.is_empty(),
                "indexing was not stopped"
            );
            assert!(
                report.verdict != Holds::Unknown
                    || report.notes.last().unwrap().starts_with("The time ran out")
            );
            let report =
                check_strong_session_causal(&history, &options, &stop_from(first, &AtomicU32::new(0)))
                    .unwrap();
            assert!([causal, Holds::Unknown].contains(&report.verdict));
        }
    }
}
