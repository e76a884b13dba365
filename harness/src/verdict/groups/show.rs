//! Groups of violations as text, as a part of a page, and as JSON.

use std::path::{Path, PathBuf};

use partita_history::printable;
use serde_json::json;

use super::need::Needs;
use super::{Case, Group, Shrank, known};
use crate::os::own_executable::{command, quoted};
use crate::text::html_builder::{Html, html};

/// A longer life is better read in its plan.
const STEPS_MAX: usize = 12;

/// The groups of one target in a hunt or a night.
pub(crate) struct Listing<'a> {
    pub(crate) cases: Vec<Case>,
    /// That of the hunt or the night.
    pub(crate) directory: &'a Path,
    /// Where the target's marks belong.
    pub(crate) marks: PathBuf,
    /// What the numbers of cases count: `episode` or `cell`.
    pub(crate) noun: &'static str,
    /// How many of those there were before the hunt was resumed.
    pub(crate) before: u64,
}

/// `clear(), load(), restart`.
pub(crate) fn listed(needs: &Needs) -> String {
    match needs.is_empty() {
        true => "no fault".into(),
        false => Vec::from_iter(needs.iter().map(ToString::to_string)).join(", "),
    }
}

impl Case {
    /// What it is and what it needs, in one line.
    pub(crate) fn headline(&self) -> String {
        let needs = listed(&self.needs);
        let needs = match self.shrank {
            Shrank::Fully => format!("needs {needs}"),
            Shrank::Partly => format!("needs {needs}, or less"),
            Shrank::NotRepeated if self.needs.is_empty() => "did not repeat".into(),
            Shrank::NotRepeated => format!("did not repeat; its runs had {needs}"),
        };
        let line = format!("{}, in {}: {needs}", self.anomalies.join(" or "), self.workload);
        printable(&line).into_owned()
    }

    fn few_steps(&self) -> impl Iterator<Item = String> {
        let is_short = self.is_sql() || self.steps.len() <= STEPS_MAX && self.repeats();
        self.steps.iter().filter(move |_| is_short).cloned()
    }
}

impl Listing<'_> {
    pub(crate) fn groups(&self) -> Vec<Group<'_>> {
        Group::all(&self.cases)
    }

    pub(crate) fn command(&self, case: &Case) -> String {
        let plan = self.directory.join(&case.run).join(&case.plan);
        command(&["run".into(), "--plan".into(), plan.display().to_string()])
    }

    /// The run of its shrunk steps, if that was kept.
    fn small_run(&self, case: &Case) -> Option<PathBuf> {
        let run = case.run.join(case.plan.strip_suffix(".toml")?);
        self.directory
            .join(&run)
            .join("report.html")
            .is_file()
            .then_some(run)
    }

    fn report(&self, case: &Case) -> PathBuf {
        let run = self.small_run(case).unwrap_or_else(|| case.run.clone());
        self.directory.join(run).join("report.html")
    }

    /// Whether it fails the search.
    pub(crate) fn is_new(&self, group: &Group<'_>) -> bool {
        !group.is_known() && group.last() > self.before
    }

    pub(crate) fn status(&self, group: &Group<'_>) -> &'static str {
        match group.is_known() {
            true => "known",
            false if self.is_new(group) => "new",
            false => "earlier",
        }
    }

    /// How often a group came, and when.
    pub(crate) fn seen(&self, group: &Group<'_>) -> String {
        let (
            Case {
                first_seen, first, ..
            },
            noun,
        ) = (group.earliest(), self.noun);
        let mut text = match group.count() {
            1 => format!("seen once, in {noun} {first} ({first_seen})"),
            count => format!(
                "seen {count} times, first in {noun} {first} ({first_seen}), last in {noun} {}",
                group.last()
            ),
        };
        let doubtful = group.0.iter().filter(|it| group.is_known() && it.is_unsettled());
        if let count @ 1.. = doubtful.map(|it| it.count).sum::<u64>() {
            text += &format!("; {count} did not shrink in full, and may be another bug");
        }
        let note = group.lead().known.as_deref().filter(|note| !note.is_empty());
        text.extend(note.map(|note| format!("; {}", printable(note))));
        text
    }

    /// The groups, and then the marks for those that have none. A known group takes only three lines.
    pub(crate) fn text(&self) -> String {
        let (mut text, mut marks) = (String::new(), String::new());
        for (number, group) in (1..).zip(self.groups()) {
            let (status, lead) = (self.status(&group), group.lead());
            text += &format!(
                "\ngroup {number} ({status}): {}\n  {}\n",
                lead.headline(),
                self.seen(&group)
            );
            if group.is_known() {
                text.extend(
                    lead.has_run()
                        .then(|| format!("  reproduce: {}\n", self.command(lead))),
                );
                continue;
            }
            for (at, case) in group.0.iter().enumerate() {
                text.extend((at > 0).then(|| format!("  probably the same cause: {}\n", case.headline())));
                let report = quoted(&self.report(case).display().to_string());
                let files = [
                    format!("reproduce: {}", self.command(case)),
                    format!("report: {report}"),
                ];
                let lines = case.few_steps().map(|step| format!("  {step}"));
                let lines = lines
                    .chain([case.story.clone()])
                    .chain(files.into_iter().filter(|_| case.has_run()));
                let indent = if at > 0 { "    " } else { "  " };
                text.extend(lines.map(|line| format!("{indent}{}\n", printable(&line))));
            }
            marks += &format!("\n# group {number}\n{}", Self::mark(&group));
        }
        if !marks.is_empty() {
            let file = quoted(&self.marks.display().to_string());
            text += &format!("\nTo mark a group as known, add its lines to {file}:\n{marks}");
        }
        text
    }

    fn mark(group: &Group<'_>) -> String {
        let warning = match group.0.iter().all(|it| it.repeats()) {
            _ if group.0.iter().any(|it| known::goes_by_name(it)) => {
                "# A mark with `unsettled` also covers any other bug that has its anomaly and does not shrink in full.\n"
            }
            true => "",
            false => {
                "# A mark with `unrepeated` also covers any other bug that has its anomaly and is too rare to repeat.\n"
            }
        };
        format!("{warning}{}", known::lines(&group.0))
    }

    /// For a page in the directory.
    pub(crate) fn html(&self) -> Html {
        let case = |(at, case): (usize, &&Case)| {
            let also = (at > 0).then(|| html!("<h4>Probably the same cause: {}</h4>\n", case.headline()));
            let steps = Vec::from_iter(case.few_steps()).join("\n");
            let steps = (!steps.is_empty()).then(|| html!("<pre class=\"wide\">{}</pre>\n", steps));
            let (run, what) = match self.small_run(case) {
                Some(run) => (run, "the shrunk steps"),
                None => (case.run.clone(), "the run that found it"),
            };
            let files = html!(
                "<p><a href=\"{}/report.html\">Report of {}</a><br><code>{}</code>\n",
                run.display(),
                what,
                self.command(case)
            );
            let parts = [
                also,
                steps,
                Some(html!("<p>{}\n", case.story)),
                case.has_run().then_some(files),
            ];
            Html::from_iter(parts.into_iter().flatten())
        };
        let group = |(number, group): (u32, Group<'_>)| {
            let mark = (!group.is_known()).then(|| {
                html!(
                    "<details><summary>Mark it as known</summary><p>Add this to <code>{}</code>:<pre class=\"wide\">{}</pre></details>\n",
                    self.marks.display(),
                    Self::mark(&group)
                )
            });
            html!(
                "<hr><h3>{}. <span class=\"mark {}\">{}</span> {}</h3>\n<p class=\"dim\">{}\n{}",
                number,
                if group.is_known() { "dim" } else { "invalid" },
                self.status(&group),
                group.lead().headline(),
                self.seen(&group),
                Html::from_iter(group.0.iter().enumerate().map(case).chain(mark))
            )
        };
        (1..).zip(self.groups()).map(group).collect()
    }

    pub(crate) fn json(&self) -> Vec<serde_json::Value> {
        let group = |group: &Group<'_>| {
            let kept = Some(group.lead()).filter(|it| it.has_run());
            json!({
                "status": self.status(group),
                "headline": group.lead().headline(),
                "count": group.count(),
                "first_seen": group.earliest().first_seen,
                "command": kept.map(|it| self.command(it)).unwrap_or_default(),
                "report": kept.map(|it| self.report(it).display().to_string()).unwrap_or_default(),
                "mark": Self::mark(group),
                "mark_file": self.marks.display().to_string(),
                "cases": group.0,
            })
        };
        self.groups().iter().map(group).collect()
    }
}
