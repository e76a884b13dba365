//! The index of all runs: searched, filtered, sorted.

use std::collections::{BTreeMap, BTreeSet};

use maud::{Markup, html};

use super::find_runs::{RunIndex, RunRow};
use super::trend;
use super::url::encode;
use crate::os::safe_open::open_directory;
use crate::os::tar_archive;
use crate::results::listing;
use crate::text::html::Column::{Labeled, Long, Name, Number, Short};
use crate::text::html::{cells, prose, table};
use crate::text::units;

/// Rows on a page.
const PAGE: usize = 100;

/// The columns that rows can be sorted by.
const SORTS: [&str; 5] = ["newest", "oldest", "verdict", "target", "throughput"];

/// `/`.
pub(super) fn page(runs: &RunIndex, form: &BTreeMap<String, String>) -> String {
    let all = runs.all();
    let mut rows: Vec<&RunRow> = all.iter().filter(|row| is_wanted(row, form)).collect();
    let sort = form.get("sort").map_or("newest", String::as_str);
    match sort {
        "oldest" => rows.reverse(),
        "verdict" => rows.sort_by_key(|row| std::cmp::Reverse(row.verdict())),
        "target" => rows.sort_by(|a, b| (&a.target, &a.workload).cmp(&(&b.target, &b.workload))),
        "throughput" => rows.sort_by(|a, b| b.rate.ok.total_cmp(&a.rate.ok)),
        _ => {}
    }
    let number = form
        .get("page")
        .and_then(|page| page.parse().ok())
        .unwrap_or(1_usize)
        .max(1);
    let pages = rows.len().div_ceil(PAGE).max(1);
    let shown = rows.iter().skip((number - 1).saturating_mul(PAGE)).take(PAGE);
    let columns = [
        Labeled("a"),
        Labeled("b"),
        Name("run"),
        Short("verdict"),
        Long("why"),
        Long("faults"),
        Number("ok/s"),
        Number("size"),
        Short("files"),
    ];
    let fields = form.iter().filter(|(name, _)| *name != "page");
    let fields: String = fields
        .map(|(name, value)| format!("{}={}&", encode(name), encode(value)))
        .collect();
    let main = html! {
        main {
            h1 { "Runs" }
            (findings(runs))
            (trend::section(&runs.matrix_runs()))
            (filters(&all, form, sort))
            p { (rows.len()) " of " (all.len()) " runs" }
            form action="/compare" {
                (table(columns, shown.map(|row| line(runs, row))))
                button { "Compare the runs chosen in columns a and b" }
            }
            @if pages > 1 {
                p { "Pages:" @for page in 1..=pages { " " a href={ "/?" (fields) "page=" (page) } { (page) } } }
            }
        }
    };
    crate::text::html::page("Runs", &main)
}

/// Each hunt and the latest matrix run, with their findings.
fn findings(runs: &RunIndex) -> Markup {
    let matrix = runs.matrix_runs().pop().map(|(name, it)| {
        (
            name,
            Vec::from_iter(it.groups().into_values().flat_map(|it| it.cases)),
        )
    });
    let all = Vec::from_iter(
        runs.hunts()
            .into_iter()
            .chain(matrix.filter(|it| !it.1.is_empty())),
    );
    let rows = all.iter().map(|(name, cases)| {
        let link = html! { a href={ "/files/" (encode(name)) "/index.html" } { (name) } };
        let lines = html! {
            @for it in cases {
                p {
                    (prose(&listing::headline(it))) " "
                    span.dim {
                        "(" (units::counted(it.count, "time")) " since " (it.first_seen)
                        @if it.known.is_some() { "; suppressed" } ")"
                    }
                }
            }
        };
        [link, lines]
    });
    html! {
        @if !all.is_empty() {
            h2 { "Findings" }
            (table([Name("hunt or matrix run"), Long("findings")], rows))
        }
    }
}

/// The values of a row that a filter can choose from.
type Field = fn(&RunRow) -> Vec<String>;

const FILTERS: [(&str, Field); 4] = [
    ("verdict", |row| {
        vec![row.verdict().map_or("none".into(), |it| it.to_string())]
    }),
    ("target", |row| vec![row.target.clone()]),
    ("fault", |row| row.faults.keys().cloned().collect()),
    ("defect", |row| vec![row.defect.clone().unwrap_or("none".into())]),
];

fn is_wanted(row: &RunRow, form: &BTreeMap<String, String>) -> bool {
    let passes = |(name, field): &(&str, Field)| form.get(*name).is_none_or(|it| field(row).contains(it));
    let has_words = |words: &String| {
        let anomalies = row.anomalies().join(" ");
        let texts = [&row.path, &row.reason, &row.command, &row.workload, &anomalies];
        let (text, words) = (
            texts.map(|text| text.to_lowercase()).join("\n"),
            words.to_lowercase(),
        );
        words.split_whitespace().all(|word| text.contains(word))
    };
    FILTERS.iter().all(passes) && form.get("q").is_none_or(has_words)
}

fn filters(rows: &[RunRow], form: &BTreeMap<String, String>, sort: &str) -> Markup {
    let value = |name: &str| form.get(name).map_or("", String::as_str);
    let option = |it: &str, chosen: &str| html! { option value=(it) selected[it == chosen] { (it) } };
    html! {
        form action="/" {
            label { "Search " input name="q" type="search" value=(value("q")); }
            @for (name, field) in FILTERS {
                @let values = BTreeSet::from_iter(rows.iter().flat_map(field).filter(|it| !it.is_empty()));
                label { (name) " " select name=(name) {
                    option value="" { "any" }
                    @for it in &values { (option(it, value(name))) }
                } }
            }
            label { "sort by " select name="sort" { @for it in SORTS { (option(it, sort)) } } }
            button { "Show" }
        }
    }
}

fn line(runs: &RunIndex, row: &RunRow) -> [Markup; 9] {
    let faults = row.faults.iter().map(|(name, it)| format!("{} {name}", it.took));
    let size = open_directory(&runs.root, &row.path).and_then(|run| tar_archive::size(&run).ok());
    let radio = |side: &str| {
        html! { input type="radio" name=(side) value=(row.path) aria-label={ (side) ": " (row.path) }; }
    };
    let path = encode(&row.path);
    cells![
        radio("a"),
        radio("b"),
        row.link(),
        row.mark(),
        prose(&row.reason),
        faults.collect::<Vec<_>>().join(", "),
        row.rate.ok.round().to_string(),
        size.map_or("?".into(), units::size),
        html! { a href={ "/files/" (path) "/" } { "files" } " " a href={ "/archive/" (path) ".tar" } { "download" } },
    ]
}

#[cfg(test)]
mod tests {
    use std::fs::{self, File};

    use super::super::find_runs::tests::verdict;
    use super::*;
    use crate::results::matrix::summary::tests::sample_matrix_run;
    use crate::text::html::tests::unstyled;

    #[test]
    fn an_index_of_runs_and_matrix_runs_as_a_page() {
        let home = tempfile::tempdir().unwrap();
        for (name, told) in [
            ("one-<1>", Some("valid")),
            ("two", Some("invalid")),
            ("killed", None),
        ] {
            let run = home.path().join(name);
            fs::create_dir(&run).unwrap();
            fs::write(run.join("plan.toml"), "seed = 7\n").unwrap();
            if let Some(told) = told {
                fs::write(run.join("verdict.json"), verdict(told).to_string()).unwrap();
            }
        }
        // A simulated run has no plan.
        fs::create_dir(home.path().join("simulated")).unwrap();
        fs::write(home.path().join("simulated/messages.json"), "{}").unwrap();
        fs::write(
            home.path().join("simulated/verdict.json"),
            verdict("valid").to_string(),
        )
        .unwrap();
        sample_matrix_run(home.path());
        let runs = RunIndex::new(File::open(home.path()).unwrap());
        let form = BTreeMap::from([("sort".to_owned(), "oldest".to_owned())]);
        let page = unstyled(&page(&runs, &form));
        assert!(!page.contains("<1>") && !page.contains("<script>"), "{page}");
        insta::assert_snapshot!(page);
    }
}
