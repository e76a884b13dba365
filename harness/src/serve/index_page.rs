//! The index of all runs: searched, filtered, sorted.

use std::collections::{BTreeMap, BTreeSet};

use super::find_runs::{RunIndex, RunRow};
use super::trend;
use super::url::encode;
use crate::os::safe_open::open_directory;
use crate::os::tar_archive;
use crate::text::html_builder::Column::{Labeled, Long, Name, Number, Short};
use crate::text::html_builder::{Html, cells, html, table};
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
    let links = (1..=pages).map(|page| html!(r#" <a href="/?{0}page={1}">{1}</a>"#, fields, page));
    let body = html!(
        "<h1>Runs</h1>\n{}{}{}<p>{} of {} runs\n<form action=\"/compare\">{}<button>Compare the runs chosen in columns a and b</button></form>\n{}",
        findings(runs),
        trend::section(&runs.matrix_runs()),
        filters(&all, form, sort),
        rows.len(),
        all.len(),
        table(columns, shown.map(|row| line(runs, row))),
        Html::from_iter((pages > 1).then(|| html!("<p>Pages:{}", Html::from_iter(links)))),
    );
    crate::text::html_builder::page("Runs", &body)
}

/// Each hunt and the latest matrix run, with their findings.
fn findings(runs: &RunIndex) -> Html {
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
        let lines = cases.iter().map(|it| {
            html!(
                "<p>{} <span class=\"dim\">({} since {}{})</span>",
                it.headline(),
                units::counted(it.count, "time"),
                it.first_seen,
                it.known.as_ref().map_or("", |_| "; suppressed")
            )
        });
        cells![
            html!(r#"<a href="/files/{}/index.html">{}</a>"#, encode(name), name),
            Html::from_iter(lines)
        ]
    });
    Html::from_iter((!all.is_empty()).then(|| {
        html!(
            "<h2>Findings</h2>\n{}",
            table([Name("hunt or matrix run"), Long("findings")], rows)
        )
    }))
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

fn filters(rows: &[RunRow], form: &BTreeMap<String, String>, sort: &str) -> Html {
    let value = |name: &str| form.get(name).map_or("", String::as_str);
    let option = |it: &str, chosen: &str| {
        let selected = if it == chosen { " selected" } else { "" };
        html!(r#"<option value="{0}"{1}>{0}</option>"#, it, selected)
    };
    let filter = |(name, field): (&str, Field)| {
        let values: BTreeSet<String> = rows.iter().flat_map(field).filter(|it| !it.is_empty()).collect();
        let options: Html = values.iter().map(|it| option(it, value(name))).collect();
        html!(
            r#"<label>{0} <select name="{0}"><option value="">any</option>{1}</select></label>"#,
            name,
            options
        )
    };
    html!(
        "<form action=\"/\"><label>Search <input name=\"q\" type=\"search\" value=\"{}\"></label>{}\
         <label>sort by <select name=\"sort\">{}</select></label><button>Show</button></form>\n",
        value("q"),
        Html::from_iter(FILTERS.map(filter)),
        Html::from_iter(SORTS.map(|it| option(it, sort))),
    )
}

fn line(runs: &RunIndex, row: &RunRow) -> [Html; 9] {
    let faults = row.faults.iter().map(|(name, it)| format!("{} {name}", it.took));
    let size = open_directory(&runs.root, &row.path).and_then(|run| tar_archive::size(&run).ok());
    let radio = |side| {
        html!(
            r#"<input type="radio" name="{0}" value="{1}" aria-label="{0}: {1}">"#,
            side,
            row.path
        )
    };
    let path = encode(&row.path);
    cells![
        radio("a"),
        radio("b"),
        row.link(),
        row.mark(),
        row.reason,
        faults.collect::<Vec<_>>().join(", "),
        row.rate.ok.round(),
        size.map_or("?".into(), units::size),
        html!(
            r#"<a href="/files/{0}/">files</a> <a href="/archive/{0}.tar">download</a>"#,
            path
        ),
    ]
}

#[cfg(test)]
mod tests {
    use std::fs::{self, File};

    use super::super::find_runs::tests::verdict;
    use super::*;
    use crate::results::matrix::summary::tests::sample_matrix_run;
    use crate::text::html_builder::tests::unstyled;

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
