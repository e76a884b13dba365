//! The data for the section on performance: latency percentiles, outages and leaders.

use std::collections::BTreeMap;
use std::ops::Range;

use partita_history::{History, Outcome};
use partita_stored_run::Metric;
use partita_stored_run::measures::{OUTAGE_NS_MIN, Outages, all_and_write_outages};
use serde::Serialize;

use super::latency::quantile_ms;
use super::leaders::{self, Leaders};
use super::seconds;
use crate::display;
use crate::report::Report;

/// How many stretches of each kind are listed.
const STRETCHES_MAX: usize = 200;

/// The performance figures of a run.
#[derive(Serialize)]
pub(super) struct Measures {
    latencies: Vec<Latencies>,
    unavailable: Unavailable,
    leaders: Option<Leaders>,
    silence: Option<Spread>,
}

/// A distribution, in milliseconds.
#[derive(Debug, PartialEq, Serialize)]
struct Spread {
    p50: f64,
    p99: f64,
    max: f64,
}

/// The latencies of one function with one outcome, in milliseconds.
#[derive(Debug, PartialEq, Serialize)]
struct Latencies {
    f: String,
    outcome: &'static str,
    count: usize,
    p50: f64,
    p90: f64,
    p99: f64,
    max: f64,
}

/// Outages: intervals in which clients sent requests and none succeeded.
#[derive(Debug, PartialEq, Serialize)]
struct Unavailable {
    /// The shortest outage that is listed, in seconds.
    from_s: f64,
    /// Outages of all operations.
    all: Stretches,
    /// Outages of writes, if it is known which operations are writes.
    writes: Option<Stretches>,
}

/// Stretches without success, in seconds.
#[derive(Debug, PartialEq, Serialize)]
struct Stretches {
    /// How many operations were answered.
    answered: usize,
    /// For how long clients asked.
    asked: f64,
    total: f64,
    /// The longest, even if it is too short to be listed.
    longest: f64,
    stretches: Vec<(f64, f64)>,
    left_out: usize,
}

/// Measures a run whose history has times.
pub(super) fn measures(run: &Report<'_>, end_ns: u64) -> Measures {
    Measures {
        latencies: latencies(&run.history),
        unavailable: unavailable(run),
        leaders: leaders::leaders(run, run.timeline(), end_ns),
        silence: silence(&run.metrics),
    }
}

/// The longest gap between heartbeats that followers saw in the second before each poll.
fn silence(metrics: &[Metric]) -> Option<Spread> {
    let samples = metrics.iter().filter_map(|metric| metric.leader_silence_us);
    let mut samples: Vec<u64> = samples.collect();
    samples.sort_unstable();
    let at = |percent: usize| Some(*samples.get(samples.len().checked_sub(1)? * percent / 100)? as f64 / 1e3);
    Some(Spread {
        p50: at(50)?,
        p99: at(99)?,
        max: at(100)?,
    })
}

fn latencies(history: &History) -> Vec<Latencies> {
    let mut took: BTreeMap<(&str, Outcome), Vec<u64>> = BTreeMap::new();
    for operation in history.operations() {
        if let Some(completed) = operation.completed {
            let ns = completed.time.saturating_sub(operation.invoked.time);
            took.entry((operation.f, operation.outcome)).or_default().push(ns);
        }
    }
    let row = |((f, outcome), mut took): ((&str, Outcome), Vec<u64>)| {
        let [p50, p90, p99, max] = [0.5, 0.9, 0.99, 1.0].map(|it| quantile_ms(&mut took, it).unwrap_or(0.0));
        Latencies {
            f: f.to_owned(),
            outcome: display::outcome(outcome),
            count: took.len(),
            p50,
            p90,
            p99,
            max,
        }
    };
    took.into_iter().map(row).collect()
}

fn unavailable(run: &Report<'_>) -> Unavailable {
    let (all, writes) = all_and_write_outages(&run.summary.checks, &run.history, u64::MAX, OUTAGE_NS_MIN);
    let pause = pause_after_load(run);
    let (loaded, loaded_writes) =
        all_and_write_outages(&run.summary.checks, &run.history, pause.start, u64::MAX);
    Unavailable {
        from_s: seconds(OUTAGE_NS_MIN),
        all: stretches(all, &loaded, &pause),
        writes: writes
            .zip(loaded_writes)
            .map(|(all, loaded)| stretches(all, &loaded, &pause)),
    }
}

/// From the end of the load to the next request. Clients then only wait for old requests, which says nothing about new ones.
fn pause_after_load(run: &Report<'_>) -> Range<u64> {
    let ended = run.evidence.load.stopped_at.unwrap_or(u64::MAX);
    let later = run
        .history
        .rows()
        .map(|it| it.invoked().time)
        .filter(|&at| at > ended);
    ended..later.min().unwrap_or(u64::MAX)
}

/// The outages, without what they owe to the pause. `loaded` has those before it.
fn stretches(mut served: Outages, loaded: &Outages, pause: &Range<u64>) -> Stretches {
    let is_outage = |from: u64, to: u64| to.saturating_sub(from) >= OUTAGE_NS_MIN;
    served.stretches.retain_mut(|(from, to)| {
        // One that goes on after the pause has lasted through it.
        if *from < pause.end && !is_outage(pause.end, *to) {
            *to = pause.start.min(*to);
        }
        is_outage(*from, *to)
    });
    let lengths = served.stretches.iter().map(|(from, to)| to - from);
    let listed = served.stretches.iter().take(STRETCHES_MAX);
    Stretches {
        answered: served.answered,
        asked: seconds(served.asked_ns),
        total: seconds(served.without_ns()),
        longest: seconds(lengths.max().unwrap_or(loaded.longest_ns)),
        stretches: listed.map(|&(from, to)| (seconds(from), seconds(to))).collect(),
        left_out: served.stretches.len().saturating_sub(STRETCHES_MAX),
    }
}
