//! The page of a hunt: what is new, each finding, and what was reached.

use std::collections::BTreeMap;

use super::output::details;
use crate::os::own_executable::command;
use crate::search::hunt::summary::HuntSummary;
use crate::text::html_builder::{self, Html, banner, bars, html};

pub(super) fn page(summary: &HuntSummary<'_>) -> String {
    let corpus = summary.corpus;
    let mut faults = BTreeMap::from_iter(summary.never_took.iter().map(|&it| (it.to_owned(), 0)));
    for (name, counts) in corpus.faults.iter().filter(|it| it.1.took > 0) {
        *faults
            .entry(name.split(':').next().unwrap_or(name).to_owned())
            .or_default() += counts.took;
    }
    let calls = corpus
        .called
        .clone()
        .into_iter()
        .chain(summary.unused.never_called.iter().map(|it| (it.clone(), 0)));
    let charts = [
        (
            "States of the cluster, this time",
            summary.session.reached.counts(summary.plan),
        ),
        ("Faults that took effect, in all", faults.into_iter().collect()),
        ("Successful calls, in all", calls.collect()),
    ];
    let gaps = summary
        .gaps
        .values()
        .map(|it| &it.what)
        .chain(corpus.unexplained.iter().map(|it| &it.reason));
    let gaps = Html::from_iter(gaps.map(|it| html!("<li>{}\n", it)));
    let link = |run: &str, name: &str| html!("<li><a href=\"runs/{}/report.html\">{}</a>\n", run, name);
    let warned = corpus
        .warnings
        .runs()
        .map(|(name, run)| link(run, &format!("The first run with the warning \"{name}\"")));
    let passed = corpus.kept.iter().rev().filter_map(|it| {
        let strategy = String::from_iter(it.schedule.strategy.iter().map(|it| format!(", strategy {it}")));
        Some(link(
            it.run.as_ref()?,
            &format!("A run without a violation{strategy}"),
        ))
    });
    let runs = Html::from_iter(warned.chain(passed));
    let body = html!(
        "{}<p class=\"brief\">{} <code>{}</code>\n<h2>Findings</h2>\n{}{}{}{}<details><summary>All figures</summary><pre>{}</pre></details>\n",
        banner(summary.verdict(), &summary.reason()),
        corpus.target_version.as_deref().unwrap_or_default(),
        command(&corpus.command),
        summary.groups.html(),
        bars(charts),
        Html::from_iter(
            (!gaps.0.is_empty()).then(|| html!("<h2>What was not checked</h2>\n<ul>\n{}</ul>\n", gaps))
        ),
        Html::from_iter((!runs.0.is_empty()).then(|| html!(
            "<details><summary>Other runs that were kept</summary><ul>\n{}</ul></details>\n",
            runs
        ))),
        details(summary)
    );
    html_builder::page(&format!("hunt, {}", summary.verdict()), &body)
}
