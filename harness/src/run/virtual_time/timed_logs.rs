//! The lines of the nodes' logs in a run in virtual time, and a line for each start and end of a fault, each with its moment.

use std::fs::File;
use std::io::{self, BufRead as _, BufReader, Read as _, Seek as _, SeekFrom};
use std::ops::RangeInclusive;
use std::path::Path;

use partita_history::{FaultOutcome, FaultPhase, History};
use partita_stored_run::log_times::Length;
use partita_target::LOG_TIMES;

use partita_stored_run::node_directory;

/// How many bytes are read of what a node logs in one moment.
const MOMENT_BYTES_MAX: u64 = 1 << 16;

/// A line of a node's log.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct LogLine {
    /// In microseconds since 1970, like the time of a message.
    pub(crate) at_us: u64,
    pub(crate) node: String,
    pub(crate) text: String,
}

/// The last `most` lines that these nodes logged in a span of time, in order. A run in real time has none.
///
/// # Errors
/// When a log can't be read.
pub(crate) fn log_lines(
    run: &Path,
    nodes: &[String],
    span: RangeInclusive<u64>,
    most: usize,
) -> io::Result<Vec<LogLine>> {
    let mut lines = Vec::new();
    for node in nodes {
        let folder = node_directory(run, node);
        let Ok(times) = File::open(folder.join(LOG_TIMES)) else {
            continue;
        };
        let (mut pieces, mut from) = (Vec::new(), 0);
        for line in BufReader::new(times).lines() {
            let Ok(Length { at_us, bytes }) = serde_json::from_str(&line?) else {
                continue;
            };
            let at_us = at_us.cast_unsigned();
            pieces.extend(span.contains(&at_us).then_some((at_us, from, bytes)));
            from = bytes;
        }
        let mut log = File::open(folder.join(partita_stored_run::NODE_LOG))?;
        for &(at_us, from, to) in &pieces[pieces.len().saturating_sub(most)..] {
            let mut bytes = Vec::new();
            log.seek(SeekFrom::Start(from))?;
            (&log)
                .take(to.saturating_sub(from).min(MOMENT_BYTES_MAX))
                .read_to_end(&mut bytes)?;
            let text = String::from_utf8_lossy(&bytes);
            lines.extend(
                text.lines()
                    .filter(|text| !text.trim().is_empty())
                    .map(|text| LogLine {
                        at_us,
                        node: node.clone(),
                        text: text.to_owned(),
                    }),
            );
        }
    }
    lines.sort_by_key(|line| line.at_us);
    lines.drain(..lines.len().saturating_sub(most));
    Ok(lines)
}

/// The faults that began or ended in a span, and those that were in force at its start. Times are microseconds of the run.
pub(crate) fn fault_lines(history: &History, span: RangeInclusive<u64>) -> Vec<(u64, String)> {
    let took = history.faults.iter().filter(|it| {
        (it.value.phase, it.value.outcome) == (FaultPhase::Injected, Some(FaultOutcome::Confirmed))
    });
    let mut lines = Vec::new();
    for fault in took {
        for (own, what) in history.fault_spans(fault).described(&fault.value.what) {
            let lifted = own.lifted.map(|it| it.0 / 1_000);
            if lifted.is_none_or(|at| at >= *span.start()) {
                lines.push((own.imposed.0 / 1_000, format!("{} {what}", fault.f)));
                lines.extend(lifted.map(|at| (at, format!("end of {} {what}", fault.f))));
            }
        }
    }
    lines.retain(|it| it.0 <= *span.end());
    lines.sort_by_key(|it| it.0);
    lines
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_line_has_the_time_at_which_the_log_grew_by_it() {
        let run = tempfile::tempdir().unwrap();
        for (node, log, times) in [
            ("a", "one\ntwo\nfour\n", [(10, 8), (30, 13)]),
            ("b", "three\nfive\n", [(20, 6), (40, 11)]),
        ] {
            let folder = node_directory(run.path(), node);
            std::fs::create_dir_all(&folder).unwrap();
            std::fs::write(folder.join("node.log"), log).unwrap();
            let times = times.map(|(at, bytes)| format!("{{\"at_us\":{at},\"bytes\":{bytes}}}\n"));
            std::fs::write(folder.join(LOG_TIMES), times.concat()).unwrap();
        }
        let lines = |span, most| {
            let lines = log_lines(run.path(), &["a".into(), "b".into(), "c".into()], span, most).unwrap();
            Vec::from_iter(
                lines
                    .iter()
                    .map(|line| format!("{} {} {}", line.at_us, line.node, line.text)),
            )
        };
        assert_eq!(
            lines(0..=30, 9),
            ["10 a one", "10 a two", "20 b three", "30 a four"]
        );
        assert_eq!(lines(15..=99, 2), ["30 a four", "40 b five"]);
    }
}
