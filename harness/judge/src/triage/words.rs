//! A case in words: its name, what it needs, its history, and what has followed it.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use partita_history::{clock, counted, printable};
use partita_stored_run::CheckKind;
use partita_stored_run::evidence::recovery_failure::RecoveryCause;

use super::signature::{HISTORY, LAGGING, UNAVAILABLE};
use super::tries::{Obstacle, Tries};
use super::trigger::{Need, Trigger, has_fault};
use super::{Case, Shrank};

/// In the directory of a hunt, the folder with the plans of earlier findings.
pub const PLANS: &str = "plans";
/// A longer test case is better read in its plan.
const STEPS_MAX: usize = 12;

/// `the faults delay and reject, and calls of cas()`. The name of a need alone does not tell a newcomer what it is.
fn described(trigger: &Trigger) -> String {
    let phrase = |one: &str, many: &str, is_meant: fn(&Need) -> bool| {
        let name = |need: &Need| match need {
            Need::Failpoint(place) if place == "*" => "at a call to the disk".into(),
            Need::Failpoint(place) if place == "." => "at the data directory".into(),
            Need::Voters(1) => "a sole voter".into(),
            Need::Voters(count) => format!("at most {count} voters"),
            need => need.to_string(),
        };
        match &Vec::from_iter(trigger.iter().filter(|it| is_meant(it)).map(name))[..] {
            [] => None,
            [only] => Some(format!("{one}{only}")),
            [others @ .., last] => Some(format!("{many}{} and {last}", others.join(", "))),
        }
    };
    let faults = phrase("the fault ", "the faults ", |it| {
        matches!(it.unaimed(), Need::Fault(_))
    });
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
        phrase("", "", |it| matches!(it, Need::LargeValues | Need::Voters(_))),
    ];
    match &Vec::from_iter(phrases.into_iter().flatten())[..] {
        [first, last] => format!("{first}, and {last}"),
        // The phrases have commas of their own.
        [others @ .., last] if !others.is_empty() => format!("{}; and {last}", others.join("; ")),
        only => only.concat(),
    }
}

/// `1 new finding, 2 ongoing`, of the cases that fail this time. None if none does.
pub fn news<'a>(cases: impl IntoIterator<Item = &'a Case>) -> Option<String> {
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
    pub fn name(&self) -> String {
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

    /// What it is, what clients then saw in the run of its story, and what it needs, in one line. `workload` is spelt as users do.
    pub fn headline(&self, workload: &str) -> String {
        let harm = self.followed_in_run().find(|it| it.signature.check == HISTORY);
        let harm = harm.and_then(|it| Some(format!(", then {}", it.anomalies.first()?)));
        self.headline_with(workload, &harm.unwrap_or_default())
    }

    /// The headline without the harm, which varies. CI follows a test by its name.
    pub fn test_name(&self, workload: &str) -> String {
        self.headline_with(workload, "")
    }

    fn headline_with(&self, workload: &str, harm: &str) -> String {
        let values = self
            .trigger
            .iter()
            .filter(|it| matches!(it, Need::Variable(_)))
            .cloned()
            .collect::<Trigger>();
        // The trigger has only the faults that came before the violation.
        let had = match has_fault(&self.trigger) || !self.steps.is_empty() && !self.trigger.is_empty() {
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
        let place = match self.is_simulated {
            true => "simulation".into(),
            false => format!("workload {workload}"),
        };
        printable(&format!("{}{harm}, in {place}: {trigger}", self.name())).into_owned()
    }

    /// For the run of its story: a line with its time and its nodes, and one for each violation that has followed it.
    pub fn in_order(&self) -> Vec<String> {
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
    pub fn elsewhere(&self) -> BTreeSet<String> {
        let others = self.followed.iter().filter(|it| it.is_of_other_run());
        others.map(|it| printable(&it.name()).into_owned()).collect()
    }

    /// The lines of [`in_order`](Self::in_order), one for all other runs, and one for each variant.
    pub fn consequences(&self) -> Vec<String> {
        let (mut lines, others) = (self.in_order(), Vec::from_iter(self.elsewhere()));
        lines.extend(
            (!others.is_empty()).then(|| format!("in other runs, it was followed by: {}", others.join("; "))),
        );
        lines.extend(self.variants());
        lines
    }

    /// A line for each other trigger of a simulated finding.
    pub fn variants(&self) -> impl Iterator<Item = String> {
        let line = |it: &Trigger| match it.is_empty() {
            true => "a variant comes without any fault".into(),
            false => printable(&format!("a variant is triggered by {}", described(it))).into_owned(),
        };
        self.other_triggers.iter().filter(|_| self.is_simulated).map(line)
    }

    pub fn history(&self) -> &'static str {
        match self.recent {
            0 => "not seen",
            _ if self.is_new() => "new",
            _ if self.absent_for > 0 => "back again",
            _ => "ongoing",
        }
    }

    pub fn news(&self) -> &'static str {
        if self.is_probably_fixed() {
            "probably fixed"
        } else {
            self.history()
        }
    }

    /// `new`, or `suppressed, ongoing`.
    pub fn status(&self) -> String {
        format!(
            "{}{}",
            self.known.as_ref().map_or("", |_| "suppressed, "),
            self.news()
        )
    }

    /// How often it came, and when.
    pub fn seen(&self) -> String {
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
    pub fn tried(&self) -> String {
        let is_felt = |it: &&Obstacle| self.tries.recent_runs == 0 || **it == Obstacle::Stopped;
        let obstacle = self
            .obstacle
            .as_ref()
            .filter(is_felt)
            .filter(|_| !self.is_probably_fixed());
        let why = match obstacle {
            None => return self.misses(),
            Some(Obstacle::Stopped) => "the hunt ended at another violation, so pass `--keep-going`".into(),
            Some(Obstacle::OtherViolation) => "other violations spoil its runs, so fix or avoid those".into(),
            Some(Obstacle::Lacks(need)) => printable(&format!("no seed had `{need}`")).into_owned(),
            Some(Obstacle::MissedFault) => "a fault of its plan took no effect".into(),
            Some(Obstacle::TooLittle) => "its runs did too little for a result".into(),
            Some(Obstacle::Unchecked) => "the check that found it was not made".into(),
        };
        format!("{}; what stops its tries: {why}", self.misses())
    }

    fn misses(&self) -> String {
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
    pub fn plan_without_run(&self) -> PathBuf {
        let digest = partita_stored_run::cause::digest(&format!("{} {:?}", self.first_seen, self.signature));
        Path::new(PLANS).join(format!("{digest:.8}.toml"))
    }

    /// How far its command can be relied on.
    pub fn rate(&self) -> String {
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

    pub fn few_steps(&self) -> impl Iterator<Item = String> {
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
