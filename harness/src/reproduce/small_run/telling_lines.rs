//! Finds the few log lines of a failing run whose like the passing runs lack.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};

use partita_secrets::patterns::mask;
use partita_stored_run::NODE_LOG;
use partita_stored_run::Run;
use partita_stored_run::cause::{CLIENTS, Line};
use partita_stored_run::log_timestamps::logged_us;

use crate::run::virtual_time::timed_logs;
use crate::text::log_templates::template;
use partita_stored_run::node_directory;

const LINES_MAX: usize = 8;
const LINE_CHARS_MAX: usize = 400;
/// A run with a larger log is not compared, in bytes: a part of a log can't show that it lacks a line.
const LOG_BYTES_MAX: u64 = 32 << 20;
/// How many of the last lines of a run in virtual time are looked at.
const TIMED_LINES_MAX: usize = 200_000;
const SECOND_US: i64 = 1_000_000;
/// Most timestamps are cut off at the millisecond.
const STAMP_US: i64 = 1_000;
/// A timestamp that is so far outside the run is from another time zone, or from a wrong clock.
const OUTSIDE_US: i64 = 600 * SECOND_US;
const CLIENTS_LOG: &str = "clients.log";

/// One line of each template that all passing runs without some fault lack. It prefers those that need the most faults, and
/// then those that came soonest after one of the `moments` of the faults.
pub(super) fn find(run: &Run, passed: &BTreeMap<u64, Vec<PathBuf>>, moments: &[i64]) -> Vec<Line> {
    let usual = Vec::from_iter(
        passed
            .values()
            .filter_map(|runs| templates(runs, &run.summary.nodes)),
    );
    if usual.is_empty() {
        return Vec::new();
    }
    let ranked = lines(run).into_iter().enumerate().filter_map(|(place, line)| {
        let since = |at: i64| {
            moments
                .iter()
                .map(|it| at.saturating_sub(*it))
                .filter(|us| *us > -STAMP_US)
                .min()
        };
        // What came before all faults differs by chance.
        let distance = line.at_us.map_or(Some(i64::MAX), since)?;
        let template = template(&line.text)?;
        let lacking = usual.iter().filter(|it| !it.contains(&template)).count();
        // The frames of one stack trace would take all the room.
        let is_indented = line.text.starts_with([' ', '\t']);
        (lacking > 0).then_some(((is_indented, Reverse(lacking), distance), place, template, line))
    });
    let (mut ranked, mut seen) = (Vec::from_iter(ranked), BTreeSet::new());
    ranked.sort_by_key(|(rank, ..)| *rank);
    ranked.retain(|(_, _, template, _)| seen.len() < LINES_MAX && seen.insert(template.clone()));
    ranked.sort_by_key(|(_, place, _, line)| (line.at_us.is_none(), line.at_us, *place));
    let masked = ranked.into_iter().map(|(.., mut line)| {
        line.text = mask(&line.text);
        if let Some((end, _)) = line.text.char_indices().nth(LINE_CHARS_MAX) {
            line.text.replace_range(end.., "…");
        }
        line
    });
    masked.collect()
}

/// The templates of the log lines of all nodes together, since another node may lead in another run. It is `None` unless all logs
/// could be read.
fn templates(runs: &[PathBuf], nodes: &[String]) -> Option<BTreeSet<String>> {
    let mut all = BTreeSet::new();
    for run in runs {
        for node in nodes {
            let folder = node_directory(run, node);
            let clients = Some(folder.join(CLIENTS_LOG)).filter(|it| it.exists());
            for file in clients.into_iter().chain([folder.join(NODE_LOG)]) {
                all.extend(read(&file)?.lines().filter_map(template));
            }
        }
    }
    (!runs.is_empty()).then_some(all)
}

fn read(file: &Path) -> Option<String> {
    // A node may have left a pipe here, which would wait for a writer.
    fs::symlink_metadata(file)
        .ok()
        .filter(|it| it.is_file() && it.len() <= LOG_BYTES_MAX)?;
    Some(String::from_utf8_lossy(&fs::read(file).ok()?).into_owned())
}

/// What nodes and clients logged, on the clock of the run.
fn lines(run: &Run) -> Vec<Line> {
    let mut all = Vec::new();
    for node in &run.summary.nodes {
        let folder = node_directory(&run.directory, node);
        let [own, clients] = [NODE_LOG, CLIENTS_LOG].map(|it| read(&folder.join(it)).unwrap_or_default());
        let timed = timed_logs::log_lines(
            &run.directory,
            std::slice::from_ref(node),
            0..=u64::MAX,
            TIMED_LINES_MAX,
        );
        let timed = timed.unwrap_or_default();
        let mut pieces = timed.iter().peekable();
        let is_whole = timed.len() < TIMED_LINES_MAX;
        for text in own.lines().filter(|it| !it.trim().is_empty()) {
            // A line that was written in several moments has several pieces, whose templates no other log has.
            let (mut rest, mut written) = (text.trim(), None);
            while let Some(piece) = pieces.next_if(|it| is_whole && rest.starts_with(it.text.trim())) {
                rest = rest[piece.text.trim().len()..].trim_start();
                written = i64::try_from(piece.at_us).ok();
            }
            all.push(line(run, node, text, written));
        }
        all.extend(clients.lines().map(|text| line(run, CLIENTS, text, None)));
    }
    all
}

/// `written` is when the line had arrived, in microseconds since 1970. Without that, its timestamp has to do.
fn line(run: &Run, node: &str, text: &str, written: Option<i64>) -> Line {
    let at_us = written
        .map(|it| partita_stored_run::log_times::of_line(text, it))
        .or_else(|| logged_us(text));
    // At the beginning of its second, a line could stand before the fault that it is about.
    let rough = written.is_none() && at_us.is_some_and(|us| us % SECOND_US == 0);
    let at_us = at_us
        .zip(run.summary.time_zero_us)
        .map(|(at, zero)| at.saturating_sub(zero));
    let end_us = OUTSIDE_US.saturating_add_unsigned(run.summary.duration_ms.saturating_mul(1_000));
    let at_us = at_us.filter(|at| written.is_some() || (-OUTSIDE_US..end_us).contains(at));
    Line {
        node: node.to_owned(),
        at_us: at_us.map(|at| if rough { at + SECOND_US } else { at }),
        rough,
        text: text.to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn told(log: &str, times: &str, passing: &[&str]) -> Vec<(Option<i64>, String)> {
        let home = tempfile::tempdir().unwrap();
        let write = |name: &str, log: &str| {
            let run = home.path().join(name);
            let folder = node_directory(&run, "n1");
            fs::create_dir_all(&folder).unwrap();
            fs::write(folder.join(NODE_LOG), log).unwrap();
            fs::write(folder.join(partita_target::LOG_TIMES), times).unwrap();
            run
        };
        let mut run = Run {
            directory: write("failing", log),
            ..Run::default()
        };
        (run.summary.nodes, run.summary.time_zero_us) = (vec!["n1".into()], Some(0));
        let passing = passing
            .iter()
            .enumerate()
            .map(|(at, log)| write(&at.to_string(), log));
        let passed = [(0, passing.collect()), (1, vec![home.path().join("gone")])];
        let lines = find(&run, &passed.into(), &[2_500_000]);
        lines.into_iter().map(|it| (it.at_us, it.text)).collect()
    }

    #[test]
    fn only_new_kinds_of_lines_after_the_fault_are_told() {
        let log = "1970-01-01T00:00:01.5Z by chance\n1970-01-01T00:00:02Z recovering\n1970-01-01T00:00:03.5Z term 7\n\
                   1970-01-01T00:00:04.5Z slow\n1970-01-01T00:00:05.5Z dropped 1\n1970-01-01T00:00:06.5Z dropped 2\n\
                   retry with password=hunter\n";
        let lines = told(log, "", &["term 2\n", "slow\n"]);
        assert_eq!(
            Vec::from_iter(lines.iter().map(|it| it.0)),
            [Some(3_000_000), Some(5_500_000), None]
        );
        assert!(lines[2].1.starts_with("retry") && !lines[2].1.contains("hunter"));
        assert_eq!(told(log, "", &[]), []);
    }

    #[test]
    fn a_line_that_was_written_in_pieces_is_compared_whole() {
        let times = [(3, 4), (4, 9), (5, 13)]
            .map(|(s, bytes)| format!("{{\"at_us\":{s}000000,\"bytes\":{bytes}}}\n"));
        let lines = told("all well\nodd\n", &times.concat(), &["all well\n"]);
        assert_eq!(lines, [(Some(5_000_000), "odd".to_owned())]);
    }
}
