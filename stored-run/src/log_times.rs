//! Gives each line of a log its time: by its own timestamp in whatever time zone, or else by when it arrived.

use std::collections::BTreeSet;
use std::ops::RangeInclusive;

use partita_history::FaultEvent;
use serde::{Deserialize, Serialize};

use crate::log_timestamps::{self, logged_us};
use crate::read::log_end;
use crate::{NodeLog, Run, read_records};

/// Beside a node's log.
pub const FILE: &str = "log-times.jsonl";
/// Every time zone is a multiple of this away from UTC, and at most so many.
const QUARTER_US: i64 = 15 * 60 * 1_000_000;
const QUARTERS_MAX: i64 = 14 * 4;
/// A line that is not buffered is noticed within so many microseconds, and threads disorder their lines by less.
pub const SOON_US: i64 = 100_000;

/// How long a log was at some time.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct Length {
    /// Microseconds since 1970.
    pub at_us: i64,
    /// Its size then.
    pub bytes: u64,
}

/// When a log had first grown to this size, as far as it was watched.
pub fn arrival_us(lengths: &[Length], bytes: u64) -> Option<i64> {
    Some(lengths.get(lengths.partition_point(|it| it.bytes < bytes))?.at_us)
}

/// How far a timestamp is ahead of UTC, if it was written within minutes of `near_us`.
fn zone_us(stamp_us: i64, near_us: i64) -> i64 {
    let quarters = stamp_us
        .saturating_sub(near_us)
        .saturating_add(QUARTER_US / 2)
        .div_euclid(QUARTER_US);
    if quarters.abs() <= QUARTERS_MAX {
        quarters * QUARTER_US
    } else {
        0
    }
}

/// How far a timestamp is ahead of UTC. One within the run is taken as it is.
pub fn zone_in(run_us: &RangeInclusive<i64>, stamp_us: i64, near_us: i64) -> i64 {
    if run_us.contains(&stamp_us) {
        0
    } else {
        zone_us(stamp_us, near_us)
    }
}

/// From the beginning of the load to its last event, in microseconds since 1970.
pub fn run_us(run: &Run, zero_us: i64) -> RangeInclusive<i64> {
    zero_us..=zero_us.saturating_add_unsigned(run.summary.duration_ms.saturating_mul(1_000))
}

/// The zone of a log as a whole. A node logs when it starts, and one whose log is cut logs all the time.
pub fn zone_of(run: &Run, log: &NodeLog, zero_us: i64) -> i64 {
    let (mut stamps, run_us) = (
        log.lines.iter().filter_map(|it| logged_us(it)),
        run_us(run, zero_us),
    );
    let (stamp, near_us) = if log.cut {
        (stamps.next_back(), *run_us.end())
    } else {
        (stamps.next(), zero_us)
    };
    stamp.map_or(0, |it| zone_in(&run_us, it, near_us))
}

/// The time of a line that had arrived by then. Its timestamp is better, if it has a fraction and is over a millisecond earlier.
pub fn of_line(line: &str, arrived_us: i64) -> i64 {
    let stamp = logged_us(line)
        .filter(|it| it % 1_000_000 != 0)
        .map(|it| it - zone_us(it, arrived_us));
    stamp
        .filter(|it| (1_000..QUARTER_US).contains(&arrived_us.saturating_sub(*it)))
        .unwrap_or(arrived_us)
}

/// The time of each line, in microseconds since the run began, and whether arrivals were recorded.
pub fn of_log(run: &Run, log: &NodeLog, zero_us: i64) -> (Vec<Option<i64>>, bool) {
    let (arrivals, zone) = (arrivals(run, log).unwrap_or_default(), zone_of(run, log, zero_us));
    let watched = match skewed(&run.history.faults).contains(log.node.as_str()) {
        true => arrivals,
        false => by_arrivals(&log.lines, &arrivals),
    };
    let mut time = None;
    let times = log.lines.iter().enumerate().map(|(at, line)| {
        time = watched
            .get(at)
            .copied()
            .or_else(|| logged_us(line).map(|it| it - zone))
            .or(time);
        time.map(|it| it.saturating_sub(zero_us))
    });
    (times.collect(), !watched.is_empty())
}

/// The times of the lines whose arrivals are known.
///
/// A date long before a line's arrival is its timestamp if the log is buffered, but the line may also just quote it. So it counts
/// only if it keeps the log in order, and if most lines have timestamps or it begins a line that can be so old.
fn by_arrivals(lines: &[String], arrivals: &[i64]) -> Vec<i64> {
    let starts = Vec::from_iter(lines.iter().map(|it| log_timestamps::stamp(it).map(|it| it.from)));
    let unindented = lines
        .iter()
        .filter(|it| it.starts_with(|it: char| !it.is_whitespace()));
    let is_stamped = 2 * starts.iter().flatten().count() > unindented.count();
    let (mut times, mut earliest) = (Vec::new(), i64::MIN);
    for ((line, &arrived), start) in lines.iter().zip(arrivals).zip(starts) {
        let own = of_line(line, arrived);
        let looked = arrivals[..arrivals.partition_point(|&it| it < arrived)].last();
        let fits = start.is_some_and(|it| it <= 1) && looked.is_none_or(|&it| it <= own);
        let counts = own >= earliest && (is_stamped || fits || arrived - own <= SOON_US);
        // A timestamp that is too coarse to time its own line still bounds the later ones.
        if let Some(stamp) = start
            .filter(|_| counts)
            .and_then(|_| logged_us(line))
            .map(|it| it - zone_us(it, arrived))
            .filter(|&it| it <= arrived)
        {
            earliest = earliest.max(stamp - SOON_US);
        }
        times.push(if counts { own } else { arrived });
    }
    // An arrival is noticed a little late, which must not put a line behind the next.
    for at in (1..times.len()).rev() {
        times[at - 1] = times[at - 1].min(times[at]);
    }
    times
}

/// For the first of these lines, as far as the log was watched.
pub fn arrivals(run: &Run, log: &NodeLog) -> Option<Vec<i64>> {
    let folder = run.directory.join("nodes").join(&log.node);
    let lengths: Vec<Length> = read_records(
        &Some(folder.join(FILE)).filter(|it| it.is_file())?,
        &mut Vec::new(),
    )
    .ok()?;
    // The loaded lines have other lengths, since they are UTF-8 and without secrets.
    let (mut end, bytes) = log_end(std::fs::File::open(folder.join(crate::NODE_LOG)).ok()?).ok()?;
    let ends = Vec::from_iter(bytes.split_inclusive(|&it| it == b'\n').map(|line| {
        end += line.len() as u64;
        end
    }));
    let own = ends[ends.len().checked_sub(log.lines.len())?..].iter();
    Some(own.map_while(|&end| arrival_us(&lengths, end)).collect())
}

/// The nodes whose wall clock was changed by a fault, so that the timestamps in their logs are wrong.
pub fn skewed(faults: &[FaultEvent]) -> BTreeSet<&str> {
    let effects = faults.iter().filter_map(|fault| fault.value.effect.as_ref());
    let clocks = effects.flat_map(|effect| &effect.clocks);
    clocks
        .filter(|change| change.clock == "wall")
        .map(|change| change.node.as_str())
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_quoted_date_moves_no_line_but_a_buffered_log_keeps_its_stamps() {
        let zero = logged_us("2026-11-21T10:00:00Z").unwrap();
        let (old, first, second) = (
            "2026-11-21T09:59:01.5Z",
            "2026-11-21T10:00:00.1Z a",
            "2026-11-21T10:00:00.7Z b",
        );
        let quote = format!("the lease of {old} has expired");
        for (lines, arrivals, expected) in [
            (["a", "b", &quote], [500, 1_000, 1_000], [500, 1_000, 1_000]),
            (["a", "b", old], [500, 1_000, 1_000], [500, 1_000, 1_000]),
            ([first, second, &quote], [500, 1_000, 1_000], [100, 700, 1_000]),
            ([first, "  more", second], [9_000; 3], [100, 700, 700]),
        ] {
            let us = |ms: i64| zero + ms * 1_000;
            assert_eq!(
                by_arrivals(&lines.map(str::to_owned), &arrivals.map(us)),
                expected.map(us),
                "{lines:?}"
            );
        }
    }

    #[test]
    fn a_line_is_timed_by_its_stamp_in_any_zone_or_else_by_its_arrival() {
        let arrived = logged_us("2026-11-21T10:00:00.530Z").unwrap();
        for (line, earlier_ms) in [
            ("2026-11-21 05:00:00.500 EST", 30),
            ("2026-11-21 15:45:00,500", 30),
            ("2026/11/21 10:00:00", 0),
            ("I1121 10:00:00.5", 0),
            ("born 1999-01-01 00:00:00.5", 0),
        ] {
            assert_eq!(of_line(line, arrived), arrived - earlier_ms * 1_000, "{line}");
        }
    }
}
