//! The results of a calibration, as Markdown tables and as an HTML heat map.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;

use maud::{Markup, html};
use partita_checker::Verdict;
use serde::Serialize;

use super::guided_speedup::Speedup;
use super::trial_result::Row;
use crate::text::html::page;

/// All that was measured.
#[derive(Clone, Debug, Default, Serialize)]
pub(crate) struct Calibration {
    /// The version of this format.
    pub(crate) format: u32,
    /// The version of the program that was calibrated.
    pub(crate) version: &'static str,
    /// The date, in UTC, as `2026-11-21`.
    pub(crate) date: String,
    /// In simulated time.
    pub(crate) simulated: Vec<Row>,
    /// In simulated time, one seed after another until the defect is found.
    pub(crate) searched: Vec<Row>,
    /// How much sooner guided runs found the defects there, if they were tried.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) speedup: Option<Speedup>,
    /// In real processes.
    pub(crate) processes: Vec<Row>,
}

impl Calibration {
    fn rows(&self) -> impl Iterator<Item = &Row> {
        self.simulated.iter().chain(&self.searched).chain(&self.processes)
    }

    /// Invalid after a false alarm, and not exercised if a defect was never found.
    pub(crate) fn verdict(&self) -> Verdict {
        match (self.false_alarms(), self.never_found().len()) {
            (0, 0) => Verdict::Valid,
            (0, _) => Verdict::NotExercised,
            _ => Verdict::Invalid,
        }
    }

    /// Violations found without a defect.
    pub(crate) fn false_alarms(&self) -> u64 {
        self.rows()
            .filter(|row| row.defect.is_none())
            .map(|row| row.found)
            .sum()
    }

    /// Defects that were tried and never found.
    pub(crate) fn never_found(&self) -> Vec<&'static str> {
        let mut best: BTreeMap<&'static str, u64> = BTreeMap::new();
        for row in self.rows() {
            if let Some(defect) = row.defect {
                *best.entry(defect).or_default() += row.expected;
            }
        }
        best.retain(|_, expected| *expected == 0);
        best.into_keys().collect()
    }
}

/// The tables.
pub(crate) fn markdown(calibration: &Calibration) -> String {
    let mut out = format!(
        "# How well deliberate bugs are found\n\nPartita {}, {}.\n",
        calibration.version, calibration.date
    );
    for (title, seconds, rows) in parts(calibration) {
        let _ = write!(
            out,
            "\n## {title}\n\n| protocol | deliberate bug | faults | found as expected | detection rate (95 % confidence) | {seconds} to finding: \
             median (95 % confidence) | 90 % | what was found |\n|---|---|---|---|---|---|---|---|\n"
        );
        for row in rows {
            let (low, high) = row.interval;
            let mut found: Vec<_> = row.anomalies.iter().collect();
            found.sort_by_key(|(_, count)| std::cmp::Reverse(**count));
            let found: Vec<_> = found
                .iter()
                .take(3)
                .map(|(name, count)| format!("{name} {count}"))
                .collect();
            let failed = match row.failed {
                0 => String::new(),
                failed => format!(" ({failed} more without a verdict)"),
            };
            let _ = writeln!(
                out,
                "| {} | {} | {} | {} of {}{failed} | {:.0} to {:.0} % | {} | {} | {} |",
                row.protocol,
                row.defect.unwrap_or("*none*"),
                row.faults,
                row.hits(),
                row.trials,
                100.0 * low,
                100.0 * high,
                median_text(row),
                seconds_text(row.seconds_p90),
                found.join(", "),
            );
        }
    }
    if let Some(speedup) = &calibration.speedup {
        let _ = writeln!(out, "\n{speedup}");
    }
    out
}

fn parts(calibration: &Calibration) -> impl Iterator<Item = (&'static str, &'static str, &[Row])> {
    [
        (
            "In simulated time",
            "virtual seconds",
            calibration.simulated.as_slice(),
        ),
        (
            "In simulated time, until found",
            "CPU seconds",
            calibration.searched.as_slice(),
        ),
        ("In real processes", "seconds", calibration.processes.as_slice()),
    ]
    .into_iter()
    .filter(|(_, _, rows)| !rows.is_empty())
}

/// CPU time is often less than a second, and may be less than a millisecond.
fn seconds_text(seconds: Option<f64>) -> String {
    match seconds {
        None => "-".into(),
        Some(seconds) if seconds < 0.01 => format!("{seconds:.5}"),
        Some(seconds) if seconds < 1.0 => format!("{seconds:.3}"),
        Some(seconds) => format!("{seconds:.1}"),
    }
}

fn median_text(row: &Row) -> String {
    let median = seconds_text(row.seconds_median);
    match row.seconds_median_interval {
        Some((low, high)) => format!(
            "{median} ({} to {})",
            seconds_text(Some(low)),
            seconds_text(Some(high))
        ),
        None => median,
    }
}

/// The heat maps: one row per defect, one column per kind of faults.
pub(crate) fn html(calibration: &Calibration) -> String {
    let main = html! {
        main {
            h1 { "How well deliberate bugs are found" }
            p { "Each cell counts the trials that found what the bug should cause. Darker means more often." }
            @for (title, seconds, rows) in parts(calibration) { h2 { (title) } (heat_map(rows, seconds)) }
            @if let Some(speedup) = calibration.speedup { p { (speedup) } }
        }
    };
    page("how well deliberate bugs are found", &main)
}

fn heat_map(rows: &[Row], seconds: &str) -> Markup {
    let faults = distinct(rows.iter().map(|row| &*row.faults));
    let find = |key| {
        rows.iter()
            .find(|it| (it.protocol, it.subject(), &*it.faults) == key)
    };
    html! {
        table {
            thead { tr { @for name in ["protocol", "deliberate bug"].iter().chain(&faults) { th scope="col" { (name) } } } }
            @for (protocol, defect) in distinct(rows.iter().map(|row| (row.protocol, row.subject()))) {
                tr {
                    th scope="row" { (protocol) }
                    th scope="row" { (defect) }
                    @for &fault in &faults {
                        @if let Some(row) = find((protocol, defect, fault)) { (cell(row, seconds)) } @else { td.cell {} }
                    }
                }
            }
        }
    }
}

/// Each item once, in order of first appearance.
fn distinct<T: Copy + Ord>(items: impl Iterator<Item = T>) -> Vec<T> {
    let mut seen = BTreeSet::new();
    items.filter(|&item| seen.insert(item)).collect()
}

/// One cell. It has a single hue, so that colour-blind readers can order the cells too. A false alarm is framed.
fn cell(row: &Row, seconds: &str) -> Markup {
    let strength = 0.75 * row.hits() as f64 / row.trials.max(1) as f64;
    let mut style = format!("background: rgb(0 114 178 / {strength:.2})");
    if row.defect.is_none() && row.found > 0 {
        style += "; outline: 3px solid #d55e00";
    }
    let title = match row.seconds_median {
        Some(median) => format!("median {} {seconds}", seconds_text(Some(median))),
        None => "nothing was found".to_owned(),
    };
    html! { td.cell style=(style) title=(title) { (row.hits()) " of " (row.trials) } }
}

#[cfg(test)]
mod tests {
    use super::super::trial_result::tests::trial;
    use super::*;
    use crate::cli::tests::pretty;
    use crate::text::documented_formats::assert_documented;
    use crate::text::html::tests::unstyled;

    fn calibration() -> Calibration {
        let trial = |name: &str| trial(&[name], 2.5);
        let row =
            |defect, faults, trials| Row::new("raft", defect, faults, trials, |name| name == "stale read");
        Calibration {
            format: 1,
            version: "0",
            date: "2026-11-21".into(),
            simulated: vec![
                row(
                    Some("stale-reads"),
                    "partition",
                    vec![trial("stale read"), trial("lost write")],
                ),
                row(Some("deaf"), "kill<", vec![]),
                row(None, "partition", vec![trial("a lie")]),
            ],
            searched: Vec::new(),
            speedup: None,
            processes: Vec::new(),
        }
    }

    #[test]
    fn false_alarms_and_what_was_never_found_are_named() {
        let calibration = calibration();
        assert_eq!(calibration.verdict(), Verdict::Invalid);
        assert_eq!(calibration.false_alarms(), 1);
        assert_eq!(calibration.never_found(), ["deaf"]);
    }

    #[test]
    fn tables_and_maps_show_every_row() {
        let calibration = calibration();
        let table = markdown(&calibration);
        assert!(
            table.contains("| raft | stale-reads | partition | 1 of 2 | 9 to 91 % | 2.5 | 2.5 | "),
            "{table}"
        );
        assert!(!table.contains("In real processes"), "{table}");
        let map = html(&calibration);
        assert!(
            map.contains("kill&lt;") && map.contains("1 of 2") && map.contains("outline"),
            "{map}"
        );
    }

    #[test]
    fn a_calibration_as_tables_and_json() {
        let mut calibration = calibration();
        calibration.processes = calibration.simulated.split_off(1);
        insta::assert_snapshot!("calibration-markdown", markdown(&calibration));
        insta::assert_snapshot!("calibration-page", unstyled(&html(&calibration)));
        let output = serde_json::to_value(&calibration).unwrap();
        assert_documented("calibration.json", &output);
        insta::assert_snapshot!("calibration-json", pretty(&output));
    }
}
