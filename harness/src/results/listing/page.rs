//! Cases as a part of a page.

use maud::{Markup, html};
use partita_stored_run::RunFile;
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};

use super::{HIDES, Listing, headline};
use crate::os::own_executable::from_here;
use crate::text::html::{copied, prose};
use crate::triage::Case;
use crate::triage::signature::HISTORY;

/// The part of an address that opens a report on this case. A run may have other findings, too.
fn fragment(case: &Case) -> String {
    let encoded = |text: &str| {
        utf8_percent_encode(text, NON_ALPHANUMERIC)
            .to_string()
            .replace("%20", "+")
    };
    match case.signature.check.as_str() {
        check if !["", HISTORY].contains(&check) && !case.is_sql() => format!("check={}", encoded(check)),
        _ => Vec::from_iter(case.anomalies.iter().map(|it| format!("anomaly={}", encoded(it)))).join("&"),
    }
}

impl Listing<'_> {
    /// `1 new, 2 ongoing`.
    fn counts(&self) -> String {
        let count = |history| (self.groups().filter(|it| it.1.news() == history).count(), history);
        let counts = ["new", "back again", "ongoing", "not seen", "probably fixed"]
            .map(count)
            .into_iter()
            .filter(|it| it.0 > 0 || it.1 == "new");
        Vec::from_iter(counts.map(|(count, history)| format!("{count} {history}"))).join(", ")
    }

    /// A page may have the findings of several targets.
    fn anchor(&self, number: u32) -> String {
        let target = self
            .suppressions
            .file_stem()
            .unwrap_or_default()
            .to_string_lossy();
        format!(
            "{}-{number}",
            target.replace(|it: char| !it.is_ascii_alphanumeric(), "-")
        )
    }

    /// A link to each finding in [`html`](Self::html).
    pub(crate) fn links(&self) -> Markup {
        html! {
            @for (number, case) in self.groups() {
                a href={ "#" (self.anchor(number)) } { (case.status()) ": " (prose(&case.name())) }
            }
        }
    }

    /// The findings, for a page in the directory.
    pub(crate) fn html(&self) -> Markup {
        html! {
            p { "In this result: " (self.counts()) "." }
            @for (number, case) in self.groups() {
                article id=(self.anchor(number)) {
                    h3 {
                        span.mark.(if case.fails() { "invalid" } else { "dim" }) { (case.status()) }
                        " " (prose(&headline(case)))
                    }
                    p.dim { (prose(&case.seen())) }
                    (self.story(case))
                    (self.what_to_do(case))
                }
            }
        }
    }

    /// What one run has shown, and below that what only others have.
    fn story(&self, case: &Case) -> Markup {
        let (story, quoted) = case.story.split_once('\n').unwrap_or((&case.story, ""));
        let (in_order, elsewhere, report) = (case.in_order(), case.elsewhere(), self.link(case));
        let other_symptoms = self.other_symptoms(case);
        let is_shrunk = report != RunFile::Report.of(&case.run) || case.is_simulated && case.was_shrunk;
        html! {
            @if is_shrunk { h4 { "In a further run, with the plan that shrinking left" } }
            p { (prose(story)) }
            @if !quoted.is_empty() {
                // A quotation stays as it is, but the sentence that introduces it does not.
                pre.wide { @for line in quoted.lines() { @if line.ends_with(':') { (prose(line)) } @else { (line) } "\n" } }
            }
            @if !in_order.is_empty() {
                h4 { "In this run" }
                ul { @for line in &in_order { li { (prose(line)) } } }
            }
            @if case.has_run() {
                p { a href={ (report.display()) "#" (fragment(case)) } {
                    "Report of " @if is_shrunk { "this run" } @else { "the run that found it" }
                } }
            }
            @if !elsewhere.is_empty() {
                h4 { "What followed it only in other runs" }
                ul { @for name in &elsewhere { li { (prose(name)) } } }
            }
            @if case.variants().next().is_some() {
                h4 { "The same symptom in other runs" }
                ul { @for line in case.variants() { li { (prose(&line)) } } }
            }
            @if !other_symptoms.is_empty() {
                h4 { "Other symptoms" }
                ul { @for line in &other_symptoms { li { (prose(line)) } } }
            }
        }
    }

    /// How to repeat it, and how to suppress it.
    fn what_to_do(&self, case: &Case) -> Markup {
        let steps = Vec::from_iter(case.few_steps()).join("\n");
        html! {
            @if !steps.is_empty() { h4 { "The steps that shrinking has left" } pre.wide { (steps) } }
            @if let Some(command) = self.command(case) { h4 { "Reproduce it" } (copied(&command)) }
            @if case.has_run() && case.recent > 0 { p.dim { "Again: " (case.rate()) "." } }
            @if case.known.is_none() {
                details {
                    summary { "Suppress it" }
                    p { (HIDES) " Add this to " code { (from_here(&self.suppressions).display()) } ":" }
                    (copied(&self.tables(case)))
                }
            }
        }
    }
}
