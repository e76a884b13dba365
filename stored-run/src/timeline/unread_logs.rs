//! Older and killed runs have not recorded what their logs say of roles, and the elections of older runs have no true time.

use std::cell::LazyCell;
use std::collections::BTreeSet;

use super::log_reader::LogReader;
use crate::node_record::{Event, NodeRecord};
use crate::{Run, log_times};

/// Reads each log that the run itself has not read into its record.
pub(crate) fn fill_in(record: &mut NodeRecord, run: &Run) {
    let Some(zero_us) = run.summary.time_zero_us else {
        return;
    };
    for log in &run.logs {
        if record
            .of_node(&log.node)
            .any(|it| matches!(it.event, Event::LogRead {}))
        {
            continue;
        }
        let mut reader = LogReader::new(&log.node, log_times::run_us(run, zero_us), &run.history.faults);
        reader.zone_us = Some(log_times::zone_of(run, log, zero_us));
        log.lines.iter().for_each(|it| reader.note(it));
        let arrivals = LazyCell::new(|| log_times::arrivals(run, log).unwrap_or_default());
        // After a rewind, a node may log the same line again.
        let mut used = BTreeSet::new();
        for entry in record.entries.iter_mut().filter(|it| it.node == log.node) {
            if let Event::Elected {
                line,
                is_timed: is_timed @ false,
                ..
            } = &mut entry.event
            {
                let at = (0..log.lines.len()).find(|&at| log.lines[at].trim() == line && used.insert(at));
                if let Some(time) = reader.time_of(line, at.and_then(|at| arrivals.get(at).copied())) {
                    (entry.time, *is_timed) = (time, true);
                }
            }
        }
        record.extend(reader.finish());
    }
}
