//! Cases as text and as JSON. [`page`] shows them in a browser.

mod page;

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use partita_history::{clock, counted, printable};
use partita_stored_run::evidence::recovery_failure::RecoveryCause;
use partita_stored_run::{CheckKind, RunFile};
use serde_json::json;

use super::known::Suppression;
use super::signature::{HISTORY, LAGGING, UNAVAILABLE};
use super::tries::Tries;
use super::trigger::{Need, Trigger, has_fault};
use super::{Case, Shrank};
use crate::os::own_executable::{command, from_here, quoted};
use crate::text::console::shortened;

/// In the directory of a hunt, the folder with the plans of earlier findings.
pub(crate) const PLANS: &str = "plans";
/// A longer test case is better read in its plan.
const STEPS_MAX: usize = 12;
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

/// `the faults delay and reject, and calls of cas()`. The name of a need alone does not tell a newcomer what it is.
fn described(trigger: &Trigger) -> String {
    let phrase = |one: &str, many: &str, is_meant: fn(&Need) -> bool| {
        let name = |need: &Need| match need {
            Need::Failpoint(place) if place == "*" => "at a call to the disk".into(),
            Need::Failpoint(place) if place == "." => "at the data directory".into(),
            need => need.to_string(),
        };
        match &Vec::from_iter(trigger.iter().filter(|it| is_meant(it)).map(name))[..] {
            [] => None,
            [only] => Some(format!("{one}{only}")),
            [others @ .., last] => Some(format!("{many}{} and {last}", others.join(", "))),
        }
    };
    let faults = phrase("the fault ", "the faults ", |it| matches!(it, Need::Fault(_)));
    let places = phrase("", "", Need::is_failpoint);
    let phrases = [
        faults
            .into_iter()
            .chain(places)
            .reduce(|all, next| format!("{all} {next}")),
        phrase("calls of ", "calls of ", |it| matches!(it, Need::Call(_))),
        phrase("the template ", "the templates ", |it| {
            matches!(it, Need::Form(_))
        }),
        phrase("the setting ", "the settings ", |it| {
            matches!(it, Need::Variable(_))
        }),
        phrase("", "", |it| *it == Need::LargeValues),
    ];
    match &Vec::from_iter(phrases.into_iter().flatten())[..] {
        [first, last] => format!("{first}, and {last}"),
        // The phrases have commas of their own.
        [others @ .., last] if !others.is_empty() => format!("{}; and {last}", others.join("; ")),
        only => only.concat(),
    }
}

/// `1 new finding, 2 ongoing`, of the cases that fail this time. None if none does.
pub(crate) fn news<'a>(cases: impl IntoIterator<Item = &'a Case>) -> Option<String> {
    let failing = Vec::from_iter(cases.into_iter().filter(|it| it.fails()).map(Case::history));
    let count = |history| failing.iter().filter(|&&it| it == history).count() as u64;
    let mut text = match count("new") {
        0 => "no new finding".into(),
        new => counted(new, "new finding"),
    };
    for history in ["back again", "ongoing"] {
        text.extend((count(history) > 0).then(|| format!(", {} {history}", count(history))));
    }
    (!failing.is_empty()).then_some(text)
}

impl Case {
    /// What it is, in a few words.
    pub(crate) fn name(&self) -> String {
        match (self.signature.kind(), &*self.signature.family) {
            // The stored names of these lack their subject, which varies.
            (CheckKind::Recovery, LAGGING) => self.failed_recovery(RecoveryCause::StuckReplica.words()),
            (CheckKind::Recovery, _) if !self.signature.message.is_empty() => {
                self.failed_recovery(&self.signature.message)
            }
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

    fn failed_recovery(&self, cause: &str) -> String {
        match &*self.signature.refusal {
            "" => format!("no recovery: {cause}"),
            refusal => format!("no recovery: {cause} (`{refusal}`)"),
        }
    }

    /// What it is, what clients then saw in the run of its story, and what it needs, in one line.
    pub(crate) fn headline(&self) -> String {
        let harm = self.followed_in_run().find(|it| it.signature.check == HISTORY);
        let harm = harm.and_then(|it| Some(format!(", then {}", it.anomalies.first()?)));
        self.headline_with(&harm.unwrap_or_default())
    }

    /// The headline without the harm, which varies. CI follows a test by its name.
    pub(crate) fn test_name(&self) -> String {
        self.headline_with("")
    }

    fn headline_with(&self, harm: &str) -> String {
        let values = self
            .trigger
            .iter()
            .filter(|it| matches!(it, Need::Variable(_)))
            .cloned()
            .collect::<Trigger>();
        // The trigger has only the faults that came before the violation.
        let had = match has_fault(&self.trigger) || !self.steps.is_empty() {
            true => format!("its run had {}", described(&self.trigger)),
            false if values.is_empty() => "needs no fault".into(),
            false => format!("needs no fault; its run had {}", described(&values)),
        };
        let trigger = match self.shrank {
            Shrank::Fully if self.trigger.is_empty() => "comes without any fault".into(),
            Shrank::Fully => format!("triggered by {}", described(&self.trigger)),
            Shrank::Partly => had,
            Shrank::NotRepeated => format!("{had}; it did not repeat"),
        };
        let workload = crate::registry::name_lookup::spelling("workloads", &self.workload);
        let place = match self.is_simulated {
            true => "simulation".into(),
            false => format!("workload {workload}"),
        };
        printable(&format!("{}{harm}, in {place}: {trigger}", self.name())).into_owned()
    }

    /// For the run of its story: a line with its time and its nodes, and one for each violation that has followed it.
    fn in_order(&self) -> Vec<String> {
        let line = |it: &Case| {
            let bound = it.site.later_bound().map_or("", |_| "≥");
            let time = it.site.time.map(|it| format!("{bound}{}: ", clock(it, 3)));
            let place = (!it.site.nodes.is_empty()).then(|| format!(" ({})", it.site.nodes.join(", ")));
            let line = format!(
                "{}{}{}",
                time.unwrap_or_default(),
                it.name(),
                place.unwrap_or_default()
            );
            printable(&line).into_owned()
        };
        let later = Vec::from_iter(self.followed_in_run().map(|it| format!("then {}", line(it))));
        // The story of an anomaly says that itself.
        let is_told = self.signature.check == HISTORY || self.site.time.is_none();
        let own = (!is_told || !later.is_empty()).then(|| line(self));
        own.into_iter().chain(later).collect()
    }

    /// The names of the violations that have followed it only in other runs.
    fn elsewhere(&self) -> BTreeSet<String> {
        let others = self.followed.iter().filter(|it| it.is_of_other_run());
        others.map(|it| printable(&it.name()).into_owned()).collect()
    }

    /// The lines of [`in_order`](Self::in_order), and one for all other runs.
    pub(crate) fn consequences(&self) -> Vec<String> {
        let (mut lines, others) = (self.in_order(), Vec::from_iter(self.elsewhere()));
        lines.extend(
            (!others.is_empty()).then(|| format!("in other runs, it was followed by: {}", others.join("; "))),
        );
        lines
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

    fn news(&self) -> &'static str {
        if self.is_probably_fixed() {
            "probably fixed"
        } else {
            self.history()
        }
    }

    /// `new`, or `suppressed, ongoing`.
    pub(crate) fn status(&self) -> String {
        format!(
            "{}{}",
            self.known.as_ref().map_or("", |_| "suppressed, "),
            self.news()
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
        text.extend((self.recent == 0).then(|| format!("; {}", self.tried())));
        text.extend(
            self.known
                .iter()
                .filter(|it| !it.is_empty())
                .map(|it| format!("; {}", printable(it))),
        );
        text
    }

    /// What it means that it has not come.
    fn tried(&self) -> String {
        let Tries {
            hits, runs, misses, ..
        } = self.all_tries();
        if self.is_simulated {
            let (misses, runs) = (counted(misses, "seed"), counted(runs, "seed"));
            return format!("{misses} have missed it since, and it used to come in {hits} of {runs}");
        }
        let since = match misses {
            0 => "no try of its plan has come to a result since".into(),
            _ => format!("its plan has missed it {} since", counted(misses, "time")),
        };
        match (hits, runs) {
            (_, 0) => format!("{since}, and it is not known how often that plan showed it"),
            (0, _) => format!(
                "{since}, and never showed it again in {} before",
                counted(runs, "run")
            ),
            _ => format!(
                "{since}, and used to show it in {hits} of {}",
                counted(runs, "run")
            ),
        }
    }

    /// Where a hunt keeps its plan once its run is gone.
    pub(crate) fn plan_without_run(&self) -> PathBuf {
        let digest = partita_stored_run::cause::digest(&format!("{} {:?}", self.first_seen, self.signature));
        Path::new(PLANS).join(format!("{digest:.8}.toml"))
    }

    /// How far its command can be relied on.
    fn rate(&self) -> String {
        let Tries { hits, runs, .. } = self.all_tries();
        match self.repeated {
            _ if self.is_simulated && self.repeats() => {
                format!(
                    "it repeats exactly, and came in {hits} of {}",
                    counted(runs, "seed")
                )
            }
            _ if self.is_simulated => format!(
                "the host did not repeat its run, which is kept as it went; it came in {hits} of {}",
                counted(runs, "seed")
            ),
            None if runs > 0 => format!("its plan showed it in {hits} of {}", counted(runs, "run")),
            Some((hits, runs)) => format!("this command showed it in {hits} of {}", counted(runs, "run")),
            None if self.repeats() => "it was not measured how often this command shows it".into(),
            None => "this command did not show it again".into(),
        }
    }

    fn few_steps(&self) -> impl Iterator<Item = String> {
        let is_short = self.is_sql() || self.steps.len() <= STEPS_MAX && self.repeats();
        // The first step of a simulated run gives its size.
        let count = if is_short {
            usize::MAX
        } else {
            usize::from(self.is_simulated)
        };
        self.steps.iter().take(count).cloned()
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
                case.title(number),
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
            text += &case.title(number);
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
        if self.cases.iter().filter(|it| it.fails()).count() > 1 {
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
            failing.map(|(_, it)| format!("\n# {}\n{}", printable(&it.name()), Suppression::of(it).table())),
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
                "headline": case.headline(),
                "count": case.count,
                "first_seen": case.first_seen,
                "command": self.command_in(self.directory, case).unwrap_or_default(),
                "report": self.report(case).unwrap_or_default(),
                "mark": Suppression::of(case).table(),
                "mark_file": self.suppressions.display().to_string(),
                "cases": [case],
            })
        };
        self.groups().map(group).collect()
    }
}
