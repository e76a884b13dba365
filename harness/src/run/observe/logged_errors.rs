//! Searches the log of a node for the reports of [`sanitizers`], for forbidden lines and alarms, and for panics.

use std::collections::BTreeSet;
use std::fs::File;
use std::io::{BufRead, BufReader, Read};
use std::ops::Range;
use std::os::unix::fs::FileExt;
use std::path::Path;

use memchr::{memchr, memmem, memrchr};
use partita_history::printable;
use partita_stored_run::evidence::LoggedError;
use partita_stored_run::log_times::{FILE, Length};
use partita_target::TargetFacts;
use partita_target::internal::stack_trace::{self, PANIC_SIGNS, Trace};
use regex::bytes::RegexBuilder;

use super::sanitizers::{self, SIGNALS, SIGNS, UNDEFINED};

/// A log is searched in pieces of about this size, and a report is read up to the next.
const PIECE: u64 = 1 << 20;
const REPORT_BYTES: usize = 32 << 10;
/// A server that survives a panic may have one for each request.
const PANICS_MAX: usize = 100;

/// What a log has. Times are on the run's clock.
#[derive(Default)]
pub(crate) struct Found {
    pub(crate) errors: Vec<LoggedError>,
    pub(crate) panics: Vec<(Option<u64>, Trace)>,
}

/// The first report of each name, and the first line for each pattern. Unless the node `has_crashed`, a fault
/// explains any signal that killed it. Panics in the `explained` bytes are left out.
pub(crate) fn search(
    log: &Path,
    facts: &TargetFacts<'_>,
    has_crashed: bool,
    explained: &[Range<u64>],
    time_zero_us: Option<i64>,
) -> anyhow::Result<Found> {
    let patterns = (facts.forbidden_logs.iter().map(String::as_str))
        .chain(facts.alarms.iter().copied())
        .map(|it| RegexBuilder::new(it).multi_line(true).crlf(true).build());
    let mut patterns = patterns.collect::<Result<Vec<_>, _>>()?;
    let file = File::open(log)?;
    // The node still runs, and may log faster than this reads.
    let mut reader = BufReader::new((&file).take(file.metadata()?.len()));
    let (mut piece, mut offset, mut found) = (Vec::new(), 0, Vec::new());
    let (mut names, mut text) = (BTreeSet::new(), vec![0; REPORT_BYTES]);
    let mut panics = Vec::new();
    let is_false_alarm = |end: u64| {
        let mut before = vec![0; REPORT_BYTES.min(end as usize)];
        let start = end - before.len() as u64;
        file.read_exact_at(&mut before, start).is_ok()
            && (facts.is_false_alarm)(&String::from_utf8_lossy(&before))
    };
    while reader.by_ref().take(PIECE).read_to_end(&mut piece)? > 0 {
        reader.by_ref().take(PIECE).read_until(b'\n', &mut piece)?;
        let line_at = |at| {
            memrchr(b'\n', &piece[..at]).map_or(0, |it| it + 1)
                ..memchr(b'\n', &piece[at..]).map_or(piece.len(), |it| at + it)
        };
        let mut undefined = BTreeSet::new();
        for sign in SIGNS.iter().filter(|_| !facts.ignores_sanitizers) {
            for line in memmem::find_iter(&piece, sign).map(line_at) {
                // UBSan's first line has the place, and a node that restarts repeats it.
                if *sign == UNDEFINED && !undefined.insert(piece[line.clone()].to_vec()) {
                    continue;
                }
                let (at, title) = (
                    offset + line.start as u64,
                    sanitizers::report(&String::from_utf8_lossy(&piece[line])),
                );
                if title.is_some_and(|it| has_crashed || !SIGNALS.contains(&&*it.message)) {
                    let length = file.read_at(&mut text, at)?;
                    found.extend(
                        sanitizers::report(&String::from_utf8_lossy(&text[..length]))
                            .filter(|it| names.insert(it.name()))
                            .map(|it| (at, it)),
                    );
                }
            }
        }
        let signs = PANIC_SIGNS.iter().flat_map(|it| memmem::find_iter(&piece, it));
        for start in signs.filter(|&it| it == 0 || piece[it - 1] == b'\n') {
            let at = offset + start as u64;
            if panics.len() < PANICS_MAX && !explained.iter().any(|it| it.contains(&at)) {
                let length = file.read_at(&mut text, at)?;
                panics
                    .extend(stack_trace::panic(&String::from_utf8_lossy(&text[..length])).map(|it| (at, it)));
            }
        }
        patterns.retain(|pattern| {
            // A match in the piece may span lines, so each line from there on is asked alone.
            let mut from = pattern.find(&piece).map_or(piece.len(), |it| it.start());
            while from < piece.len() {
                let line = line_at(from);
                let is_alarm = facts.alarms.contains(&pattern.as_str());
                if pattern.is_match(&piece[line.clone()])
                    && !(is_alarm && is_false_alarm(offset + line.end as u64))
                {
                    let (at, quote) = (
                        offset + line.start as u64,
                        String::from_utf8_lossy(&piece[line]).trim_end().into(),
                    );
                    found.push((
                        at,
                        LoggedError {
                            message: printable(pattern.as_str()).into(),
                            is_alarm,
                            quote,
                            ..LoggedError::default()
                        },
                    ));
                    return false;
                }
                from = line.end + 1;
            }
            true
        });
        offset += piece.len() as u64;
        piece.clear();
    }
    if found.is_empty() && panics.is_empty() {
        return Ok(Found::default());
    }
    found.sort_by_key(|it| it.0);
    let lengths: Vec<Length> = partita_stored_run::read_records(&log.with_file_name(FILE), &mut Vec::new())?;
    let time = |at| {
        Some(
            (lengths.iter().find(|it| it.bytes > at)?.at_us - time_zero_us?)
                .max(0)
                .cast_unsigned()
                * 1_000,
        )
    };
    let errors = found
        .into_iter()
        .map(|(at, it)| LoggedError { time: time(at), ..it });
    Ok(Found {
        errors: errors.collect(),
        panics: panics.into_iter().map(|(at, it)| (time(at), it)).collect(),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_frequent_report_does_not_hide_a_later_one() {
        let folder = tempfile::tempdir().unwrap();
        let log = folder.path().join("node.log");
        let frequent = "a.c:1:2: runtime error: signed integer overflow\n".repeat(2_000);
        std::fs::write(&log, frequent + "a.c:3:4: runtime error: division by zero\n").unwrap();
        let found = search(&log, &TargetFacts::default(), false, &[], None)
            .unwrap()
            .errors;
        assert_eq!(
            Vec::from_iter(found.iter().map(|it| &it.message)),
            ["signed integer overflow", "division by zero"]
        );
    }

    #[test]
    fn a_panic_is_found_at_the_start_of_a_line_that_nothing_explains() {
        let panic = |message| format!("thread 'w' panicked at src/a.rs:6:4:\n{message}\n");
        let (log, excused) = (tempfile::NamedTempFile::new().unwrap(), panic("excused"));
        let text = format!("{excused}panic: no\nserved {}{}", panic("quoted"), panic("real"));
        std::fs::write(&log, text).unwrap();
        let explained = [0..excused.len() as u64, 0..0];
        let found = search(log.path(), &TargetFacts::default(), false, &explained, None).unwrap();
        assert_eq!(
            Vec::from_iter(found.panics.iter().map(|it| &it.1.message)),
            ["real"]
        );
    }

    #[test]
    fn a_shipped_target_knows_its_alarms_from_its_warnings() {
        let cases = [
            (
                "zookeeper",
                "ERROR DataTree - Message:Digests are not matching. Value is Zxid. Value:8589934597",
                "DEBUG DataTree - Digests are matching for Zxid: 200000005",
            ),
            (
                "nats",
                "[WRN] Error applying entries to 'A > partita': last sequence mismatch",
                "[WRN] Error applying entries to 'A > partita': catchup aborted, no leader",
            ),
            (
                "etcd",
                r#"{"level":"warn","msg":"found hash mismatch"}"#,
                r#"{"level":"warn","msg":"request cluster ID mismatch"}"#,
            ),
        ];
        for (target, alarm, warning) in cases {
            let log = tempfile::NamedTempFile::new().unwrap();
            std::fs::write(&log, format!("{warning}\n{alarm}\n")).unwrap();
            let facts = partita_targets::find(target).unwrap().facts();
            let found = search(log.path(), &facts, false, &[], None).unwrap().errors;
            assert_eq!(
                Vec::from_iter(found.iter().map(|it| (it.is_alarm, &*it.quote))),
                [(true, alarm)]
            );
        }
    }

    #[test]
    fn a_digest_from_before_a_received_snapshot_is_no_alarm() {
        let facts = partita_targets::find("zookeeper").unwrap().facts();
        for (zxid, alarms) in [(0x3_0000_0345_u64, 0), (0x3_0000_0347, 1)] {
            let log = tempfile::NamedTempFile::new().unwrap();
            let snapshot = "INFO Learner - Getting a snapshot from leader 0x300000346";
            let alarm =
                format!("WARN DataTree - Message:Digests are not matching. Value is Zxid. Value:{zxid}");
            std::fs::write(
                &log,
                format!("{snapshot}\n{alarm}\nINFO Learner - Set the current epoch\n"),
            )
            .unwrap();
            let found = search(log.path(), &facts, false, &[], None).unwrap();
            assert_eq!(found.errors.len(), alarms);
        }
    }

    #[test]
    fn a_pattern_matches_single_lines_anywhere_in_a_long_log() {
        let (folder, patterns) = (
            tempfile::tempdir().unwrap(),
            [r"^lost\s+entry \d+$".to_owned(), "never".to_owned()],
        );
        let (log, mut facts) = (folder.path().join("node.log"), TargetFacts::default());
        let filler = "x".repeat(PIECE as usize - 17);
        std::fs::write(
            &log,
            format!("lost\nentry 1\n{filler}\nlost entry 2\r\nlost entry 3\nWARNING: DATA RACE\n"),
        )
        .unwrap();
        facts.forbidden_logs = &patterns;
        let quotes = |facts: &TargetFacts<'_>| {
            Vec::from_iter(
                search(&log, facts, false, &[], None)
                    .unwrap()
                    .errors
                    .into_iter()
                    .map(|it| it.quote),
            )
        };
        assert_eq!(quotes(&facts), ["lost entry 2", "WARNING: DATA RACE"]);
        facts.ignores_sanitizers = true;
        assert_eq!(quotes(&facts), ["lost entry 2"]);
    }
}
