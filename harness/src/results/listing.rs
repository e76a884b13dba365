//! Cases as text and as JSON. [`page`] shows them in a browser.

mod page;
#[cfg(test)]
mod tests;

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use partita_history::{counted, printable};
use partita_stored_run::RunFile;
use serde_json::json;

use crate::os::own_executable::{command, from_here, quoted};
use crate::registry::name_lookup::spelling;
use crate::text::console::shortened;
use crate::triage::Case;
use crate::triage::known::Suppression;

/// So many findings are named on one screen.
const FINDINGS_MAX: usize = 6;
/// So many characters of an explanation fit there.
const STORY_MAX: usize = 400;
const HIDES: &str = "A suppression also hides every other bug that fits the fields that it gives.";

/// The cases of one target in a hunt or a night.
#[derive(Clone)]
pub(crate) struct Listing<'a> {
    pub(crate) cases: Vec<Case>,
    /// The directory of the hunt or the matrix run.
    pub(crate) directory: &'a Path,
    /// Where the target's suppressions belong.
    pub(crate) suppressions: PathBuf,
}

/// [`Case::headline`], with the workload as this program spells it.
pub(crate) fn headline(case: &Case) -> String {
    case.headline(spelling("workloads", &case.workload))
}

/// [`Case::test_name`], with the workload as this program spells it.
pub(crate) fn test_name(case: &Case) -> String {
    case.test_name(spelling("workloads", &case.workload))
}

fn title(case: &Case, number: u32) -> String {
    format!("finding {number} ({}): {}\n", case.status(), headline(case))
}

impl Listing<'_> {
    /// The finding that lists a case: itself, or the first that shares its cause.
    fn finding_of<'c>(&'c self, case: &'c Case) -> &'c Case {
        let mut earlier = (self.cases.iter()).take_while(|it| case.is_simulated && !std::ptr::eq(*it, case));
        // An ongoing finding must not take in a new symptom, or the result would say that nothing is new.
        (earlier.find(|it| it.shares_cause_with(case) && it.is_new() == case.is_new()))
            .map_or(case, |it| self.finding_of(it))
    }

    /// A finding, and then the other symptoms of its cause.
    fn symptoms<'c>(&'c self, finding: &'c Case) -> impl Iterator<Item = &'c Case> {
        let others = (self.cases.iter().take_while(|_| finding.is_simulated))
            .filter(move |it| !std::ptr::eq(*it, finding) && std::ptr::eq(self.finding_of(it), finding));
        [finding].into_iter().chain(others)
    }

    /// A line for each other symptom of a finding's cause.
    pub(super) fn other_symptoms(&self, finding: &Case) -> Vec<String> {
        let line = |it: &Case| {
            let command = self.command(it).map(|it| format!(" (`{it}`)"));
            let line = format!(
                "the same trigger also leads to: {}{}",
                it.name(),
                command.unwrap_or_default()
            );
            printable(&line).into_owned()
        };
        self.symptoms(finding).skip(1).map(line).collect()
    }

    /// The lines that suppress a finding with all its symptoms.
    fn tables(&self, finding: &Case) -> String {
        Vec::from_iter(self.symptoms(finding).map(|it| Suppression::of(it).table())).join("\n")
    }

    /// The findings with their numbers, those that fail the night first, and among them the news.
    pub(crate) fn groups(&self) -> impl Iterator<Item = (u32, &Case)> {
        let mut cases = Vec::from_iter(
            self.cases
                .iter()
                .filter(|it| std::ptr::eq(self.finding_of(it), *it)),
        );
        cases.sort_by_key(|it| {
            (
                it.known.is_some(),
                it.recent == 0,
                it.is_probably_fixed(),
                !it.is_new(),
                it.absent_for == 0,
            )
        });
        (1..).zip(cases)
    }

    pub(crate) fn command(&self, case: &Case) -> Option<String> {
        self.command_in(from_here(self.directory), case)
    }

    fn command_in(&self, directory: &Path, case: &Case) -> Option<String> {
        if case.is_simulated {
            let run = directory.join(&case.run).display().to_string();
            return case.has_run().then(|| command(&["replay".into(), run]));
        }
        let plan = match case.has_run() {
            true => case.run.join(&case.plan),
            false => Some(case.plan_without_run()).filter(|it| self.directory.join(it).is_file())?,
        };
        Some(command(&[
            "run".into(),
            "--plan".into(),
            directory.join(plan).display().to_string(),
        ]))
    }

    /// The report of its shrunk run if that was kept, or else of the run that found it. The path begins in the directory.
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
                title(case, number),
                case.seen(),
                self.example(case, &case.story)
            )
        };
        String::from_iter(self.groups().map(group)) + &self.suppressions()
    }

    /// The findings in brief, and the suppression of the first that fails.
    pub(crate) fn brief_text(&self) -> String {
        self.brief_findings() + &self.suppressions_of(self.groups().take(1).filter(|it| it.1.fails()))
    }

    /// A line for each group, unless it is suppressed and has not come. The first that fails also has its example, and one that is still
    /// open its tries and its command.
    pub(crate) fn brief_findings(&self) -> String {
        let first = self.groups().next().filter(|it| it.1.fails());
        let (mut recent, mut text) = (
            self.groups().filter(|it| it.1.recent > 0 || it.1.known.is_none()),
            String::new(),
        );
        for (number, case) in recent.by_ref().take(FINDINGS_MAX) {
            text += &title(case, number);
            if first.is_some_and(|it| it.0 == number) {
                text += &self.example(case, &shortened(&case.story, STORY_MAX));
            } else if case.is_still_open() {
                text += &format!("  {}\n", case.tried());
                text.extend(
                    self.command(case)
                        .map(|it| format!("  reproduce: {}\n", printable(&it))),
                );
            }
        }
        if let more @ 1.. = recent.count() {
            text += &format!("and {}\n", counted(more as u64, "more finding"));
        }
        if self.groups().filter(|it| it.1.fails()).count() > 1 {
            text += "The page has the explanation and the suppression of each.\n";
        }
        if !text.is_empty() {
            text.insert(0, '\n');
        }
        text
    }

    fn example(&self, case: &Case, story: &str) -> String {
        let story = case
            .few_steps()
            .map(|step| format!("  {step}"))
            .chain(story.lines().map(str::to_owned));
        let report = self.report(case).map(|it| format!("report: {}", quoted(&it)));
        let lines = story
            .chain(case.consequences())
            .chain(self.other_symptoms(case))
            .chain(report)
            .filter(|_| case.known.is_none())
            .chain(self.command(case).map(|it| format!("reproduce: {it}")))
            .chain((case.has_run() && case.known.is_none()).then(|| format!("again: {}", case.rate())));
        lines.map(|line| format!("  {}\n", printable(&line))).collect()
    }

    /// How many violations have passed this time as consequences of suppressed ones, and which.
    pub(crate) fn excused(&self) -> Option<String> {
        let excused = || self.cases.iter().flat_map(Case::excused);
        let names = Vec::from_iter(BTreeSet::from_iter(excused().map(Case::name))).join("; ");
        let count = counted(excused().map(|it| it.recent).sum(), "violation");
        (!names.is_empty()).then(|| {
            printable(&format!(
                "{count} that a suppressed one can have caused ({names})"
            ))
            .into_owned()
        })
    }

    /// The lines that would let this night pass.
    pub(crate) fn suppressions(&self) -> String {
        self.suppressions_of(self.groups().filter(|it| it.1.fails()))
    }

    fn suppressions_of<'a>(&self, failing: impl Iterator<Item = (u32, &'a Case)>) -> String {
        match String::from_iter(
            failing.map(|(_, it)| format!("\n# {}\n{}", printable(&it.name()), self.tables(it))),
        ) {
            none if none.is_empty() => none,
            tables => format!(
                "\nTo suppress a bug, add its lines to {}.\n{HIDES}\n{tables}",
                quoted(&from_here(&self.suppressions).display().to_string())
            ),
        }
    }

    pub(crate) fn json(&self) -> Vec<serde_json::Value> {
        let group = |(_, case): (u32, &Case)| {
            json!({
                "status": if case.fails() { "new" } else { case.known.as_ref().map_or("earlier", |_| "known") },
                "history": case.history().replace(' ', "-"),
                "is_probably_fixed": case.is_probably_fixed(),
                "headline": headline(case),
                "count": case.count,
                "first_seen": case.first_seen,
                "command": self.command_in(self.directory, case).unwrap_or_default(),
                "report": self.report(case).unwrap_or_default(),
                "mark": self.tables(case),
                "mark_file": self.suppressions.display().to_string(),
                "cases": Vec::from_iter(self.symptoms(case)),
            })
        };
        self.groups().map(group).collect()
    }
}
