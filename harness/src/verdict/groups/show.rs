//! Cases as text, as a part of a page, and as JSON.

use std::path::{Path, PathBuf};

use partita_history::{counted, printable};
use partita_reports::run::RunFile;
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use serde_json::json;

use super::known::Suppression;
use super::signature::{HISTORY, LAGGING, UNAVAILABLE};
use super::trigger::{Need, Trigger, has_fault};
use super::{Case, Shrank};
use crate::os::own_executable::{command, from_here, quoted};
use crate::text::html_builder::Column::{Long, Name, Short};
use crate::text::html_builder::{Html, cells, html, table};
use crate::verdict::CheckKind;

/// A longer test case is better read in its plan.
const STEPS_MAX: usize = 12;
/// So many findings are named on one screen.
const FINDINGS_MAX: usize = 6;
/// So many characters of an explanation fit there.
const STORY_MAX: usize = 400;
const HIDES: &str = "A suppression also hides every other bug that fits the fields that it gives.";

/// The cases of one target in a hunt or a night.
pub(crate) struct Listing<'a> {
    pub(crate) cases: Vec<Case>,
    /// That of the hunt or the night.
    pub(crate) directory: &'a Path,
    /// Where the target's suppressions belong.
    pub(crate) suppressions: PathBuf,
}

/// `clear(), load(), restart`.
pub(crate) fn listed(trigger: &Trigger) -> String {
    let name = |need: &Need| match need {
        Need::Failpoint(place) if place == "*" => "at a call to the disk".into(),
        need => need.to_string(),
    };
    match trigger.is_empty() {
        true => "no fault".into(),
        false => Vec::from_iter(trigger.iter().map(name)).join(", "),
    }
}

impl Case {
    /// What it is, in a few words.
    pub(crate) fn name(&self) -> String {
        match (self.signature.kind(), &*self.signature.family) {
            // The stored names of these lack their subject, which varies.
            (CheckKind::Recovery, LAGGING) => "no recovery: a replica stays behind".into(),
            (CheckKind::Recovery, UNAVAILABLE) => {
                "no recovery: a node or an operation stays unavailable".into()
            }
            _ => self
                .signature
                .crash()
                .or_else(|| self.reported_as.clone())
                .unwrap_or_else(|| self.anomalies.join(" or ")),
        }
    }

    /// What it is and what it needs, in one line.
    pub(crate) fn headline(&self) -> String {
        let had = match has_fault(&self.trigger) || !self.steps.is_empty() {
            true => listed(&self.trigger),
            false => listed(&Trigger::new()),
        };
        let trigger = match self.shrank {
            Shrank::Fully if self.trigger.is_empty() => "comes without any fault".into(),
            Shrank::Fully => format!("triggered by {}", listed(&self.trigger)),
            Shrank::Partly => format!("seen with {had}"),
            Shrank::NotRepeated => format!("seen with {had}, and did not repeat"),
        };
        printable(&format!(
            "{}, in workload {}: {trigger}",
            self.name(),
            crate::registry::name_lookup::spelling("workloads", &self.workload)
        ))
        .into_owned()
    }

    fn title(&self, number: u32) -> String {
        format!("finding {number} ({}): {}\n", self.status(), self.headline())
    }

    fn history(&self) -> &'static str {
        match self.recent {
            0 => "not seen",
            _ if self.is_new() => "new",
            _ if self.absent_for > 0 => "back again",
            _ => "ongoing",
        }
    }

    /// `new`, or `suppressed, ongoing`.
    pub(crate) fn status(&self) -> String {
        format!(
            "{}{}",
            self.known.as_ref().map_or("", |_| "suppressed, "),
            self.history()
        )
    }

    /// How often it came, and when.
    pub(crate) fn seen(&self) -> String {
        let (all, first) = (counted(self.count, "time"), &self.first_seen);
        let mut text = match self.recent {
            0 if !self.last_seen.is_empty() => {
                format!("not seen since {}; before that {all}", self.last_seen)
            }
            recent if recent == self.count => format!("seen {all}, first at {first}"),
            recent => format!("seen {} now, and {all} since {first}", counted(recent, "time")),
        };
        text.extend(
            self.known
                .iter()
                .filter(|it| !it.is_empty())
                .map(|it| format!("; {}", printable(it))),
        );
        text
    }

    /// How far its command can be relied on.
    fn rate(&self) -> String {
        match self.repeated {
            Some((hits, runs)) => format!("this command showed it in {hits} of {}", counted(runs, "run")),
            None if self.repeats() => "it was not measured how often this command shows it".into(),
            None => "this command did not show it again".into(),
        }
    }

    /// The part of an address that opens a report on it. A run may have other findings, too.
    fn fragment(&self) -> String {
        let encoded = |text: &str| {
            utf8_percent_encode(text, NON_ALPHANUMERIC)
                .to_string()
                .replace("%20", "+")
        };
        match self.signature.check.as_str() {
            check if !["", HISTORY].contains(&check) && !self.is_sql() => format!("check={}", encoded(check)),
            _ => Vec::from_iter(self.anomalies.iter().map(|it| format!("anomaly={}", encoded(it)))).join("&"),
        }
    }

    fn few_steps(&self) -> impl Iterator<Item = String> {
        let is_short = self.is_sql() || self.steps.len() <= STEPS_MAX && self.repeats();
        self.steps.iter().filter(move |_| is_short).cloned()
    }
}

impl Listing<'_> {
    /// The cases with their numbers, those that fail the night first, and among them the news.
    pub(crate) fn groups(&self) -> impl Iterator<Item = (u32, &Case)> {
        let mut cases = Vec::from_iter(&self.cases);
        cases.sort_by_key(|it| {
            (
                it.known.is_some(),
                it.recent == 0,
                !it.is_new(),
                it.absent_for == 0,
            )
        });
        (1..).zip(cases)
    }

    pub(crate) fn command(&self, case: &Case) -> Option<String> {
        Self::command_in(from_here(self.directory), case)
    }

    fn command_in(directory: &Path, case: &Case) -> Option<String> {
        let plan = directory.join(&case.run).join(&case.plan);
        case.has_run()
            .then(|| command(&["run".into(), "--plan".into(), plan.display().to_string()]))
    }

    /// That of its shrunk run if that was kept, from the directory.
    fn link(&self, case: &Case) -> PathBuf {
        let small = case
            .run
            .join(case.plan.trim_end_matches(".toml").replace("-plan", "-run"))
            .join(RunFile::Report.name());
        if self.directory.join(&small).is_file() {
            small
        } else {
            RunFile::Report.of(&case.run)
        }
    }

    fn report(&self, case: &Case) -> Option<String> {
        case.has_run()
            .then(|| self.directory.join(self.link(case)).display().to_string())
    }

    /// The groups, and then their suppressions. A known group takes only three lines.
    pub(crate) fn text(&self) -> String {
        let group = |(number, case): (u32, &Case)| {
            format!(
                "\n{}  {}\n{}",
                case.title(number),
                case.seen(),
                self.example(case, &case.story)
            )
        };
        String::from_iter(self.groups().map(group)) + &self.suppressions()
    }

    /// A line for each group that has come this time. The first that fails also has its example and its suppression.
    pub(crate) fn brief_text(&self) -> String {
        let first = self.groups().next().filter(|it| it.1.fails());
        let (mut recent, mut text) = (self.groups().filter(|it| it.1.recent > 0), String::new());
        for (number, case) in recent.by_ref().take(FINDINGS_MAX) {
            text += &case.title(number);
            if first.is_some_and(|it| it.0 == number) {
                let rest = if case.story.chars().count() > STORY_MAX {
                    " ..."
                } else {
                    ""
                };
                text += &self.example(case, &format!("{:.STORY_MAX$}{rest}", case.story));
            }
        }
        if let more @ 1.. = recent.count() {
            text += &format!("and {}\n", counted(more as u64, "more finding"));
        }
        if self.cases.iter().filter(|it| it.fails()).count() > 1 {
            text += "The page has the explanation and the suppression of each.\n";
        }
        if !text.is_empty() {
            text.insert(0, '\n');
        }
        text + &self.suppressions_of(first.into_iter())
    }

    fn example(&self, case: &Case, story: &str) -> String {
        let story = case
            .few_steps()
            .map(|step| format!("  {step}"))
            .chain(story.lines().map(str::to_owned));
        let report = self.report(case).map(|it| format!("report: {}", quoted(&it)));
        let lines = story
            .chain(report)
            .filter(|_| case.known.is_none())
            .chain(self.command(case).map(|it| format!("reproduce: {it}")))
            .chain((case.has_run() && case.known.is_none()).then(|| format!("again: {}", case.rate())));
        lines.map(|line| format!("  {}\n", printable(&line))).collect()
    }

    /// The lines that would let this night pass.
    pub(crate) fn suppressions(&self) -> String {
        self.suppressions_of(self.groups().filter(|it| it.1.fails()))
    }

    fn suppressions_of<'a>(&self, failing: impl Iterator<Item = (u32, &'a Case)>) -> String {
        match String::from_iter(
            failing.map(|(_, it)| format!("\n# {}\n{}", printable(&it.name()), Suppression::of(it).table())),
        ) {
            none if none.is_empty() => none,
            tables => format!(
                "\nTo suppress a bug, add its lines to {}.\n{HIDES}\n{tables}",
                quoted(&from_here(&self.suppressions).display().to_string())
            ),
        }
    }

    /// `1 new, 2 ongoing`.
    fn news(&self) -> String {
        let count = |history| {
            (
                self.cases.iter().filter(|it| it.history() == history).count(),
                history,
            )
        };
        let counts = ["new", "back again", "ongoing", "not seen"]
            .map(count)
            .into_iter()
            .filter(|it| it.0 > 0 || it.1 == "new");
        Vec::from_iter(counts.map(|(count, history)| format!("{count} {history}"))).join(", ")
    }

    /// For a page in the directory.
    pub(crate) fn html(&self) -> Html {
        let group = |(_, case): (u32, &Case)| {
            let steps = Vec::from_iter(case.few_steps()).join("\n");
            let parts = [
                (!steps.is_empty()).then(|| html!("<pre class=\"wide\">{}</pre>\n", steps)),
                Some(html!("<p>{}\n", case.story)),
                self.command(case).map(|it| html!(
                    "<p><a href=\"{}#{}\">Report</a><br><code>{}</code><p class=\"dim\">Again: {}.\n",
                    self.link(case).display(), case.fragment(), it, case.rate()
                )),
                case.known.is_none().then(|| html!(
                    "<details><summary>Suppress it</summary><p>{} Add this to <code>{}</code>:<pre class=\"wide\">{}</pre></details>\n",
                    HIDES, from_here(&self.suppressions).display(), Suppression::of(case).table()
                )),
            ];
            cells![
                html!(
                    "<span class=\"mark {}\">{}</span>",
                    if case.fails() { "invalid" } else { "dim" },
                    case.status()
                ),
                html!("<b>{}</b><p class=\"dim\">{}", case.headline(), case.seen()),
                Html::from_iter(parts.into_iter().flatten())
            ]
        };
        let rows = (!self.cases.is_empty()).then(|| {
            table(
                [Short("history"), Name("finding"), Long("explanation")],
                self.groups().map(group),
            )
        });
        html!(
            "<p>In this result: {}.</p>\n{}",
            self.news(),
            Html::from_iter(rows)
        )
    }

    pub(crate) fn json(&self) -> Vec<serde_json::Value> {
        let group = |(_, case): (u32, &Case)| {
            json!({
                "status": if case.fails() { "new" } else { case.known.as_ref().map_or("earlier", |_| "known") },
                "history": case.history().replace(' ', "-"),
                "headline": case.headline(),
                "count": case.count,
                "first_seen": case.first_seen,
                "command": Self::command_in(self.directory, case).unwrap_or_default(),
                "report": self.report(case).unwrap_or_default(),
                "mark": Suppression::of(case).table(),
                "mark_file": self.suppressions.display().to_string(),
                "cases": [case],
            })
        };
        self.groups().map(group).collect()
    }
}
