//! What a hunt tells, to people and to programs.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::time::Duration;

use partita_checker::Verdict;
use partita_reports::run::FORMAT;
use serde_json::json;

use super::super::shrink;
use super::super::terminal::painted;
use super::units::counted;
use crate::hunt::confirm::Confirmed;
use crate::hunt::corpus::{Corpus, named};
use crate::hunt::estimate::Estimate;
use crate::hunt::observations::Kind;
use crate::hunt::search::{Finding, Told};
use crate::hunt::setting::Hunt;
use crate::plan::{command, quoted};

/// So many of an episode's faults fit into its line.
const FAULTS_MAX: usize = 3;

/// A hunt that is over.
pub(super) struct Ended<'a> {
    pub(super) corpus: &'a Corpus,
    pub(super) directory: &'a Path,
    /// Faults that were possible, and never took effect.
    pub(super) never_took: Vec<&'a str>,
    /// How many episodes can't be judged.
    pub(super) undecided: u64,
    /// Whether a leader was to be expected.
    pub(super) has_leader: bool,
    pub(super) found: Option<(Finding, Confirmed)>,
    pub(super) is_interrupted: bool,
}

/// What is about to happen.
pub(super) fn begins(hunt: &Hunt, time: Duration) -> String {
    let corpus = &hunt.place.corpus;
    let before = match corpus.episodes {
        0 => String::new(),
        episodes => format!(", after {}", counted(episodes, "episode")),
    };
    format!(
        "hunting for {}{before}: {}\nin {}",
        minutes(time.as_secs_f64()),
        command(&corpus.command),
        hunt.place.directory.display()
    )
}

/// An episode in a line.
pub(super) fn line(corpus: &Corpus, told: &Told<'_>) -> String {
    let (number, seconds) = (corpus.begun(), corpus.seconds);
    match told {
        Told::Broke(error) => format!("{seconds:>5.0} s  episode {number} broke: {error:#}"),
        Told::Late(outcome) => format!(
            "{seconds:>5.0} s  episode {number}: the cluster did not recover in time, but did when the same was tried again: {}",
            outcome.run_dir.display()
        ),
        Told::Ended(schedule, new) => {
            let mut faults: Vec<String> = Vec::new();
            for fault in &schedule.faults {
                let name = named(&fault.fault, &fault.shape);
                if !faults.contains(&name) {
                    faults.push(name);
                }
            }
            if faults.len() > FAULTS_MAX {
                let more = faults.drain(FAULTS_MAX..).count();
                faults.push(format!("and {more} more"));
            }
            format!(
                "{seconds:>5.0} s  episode {number}: {new} new, {} in all; {} nodes, {}",
                corpus.observations.len(),
                schedule.nodes,
                faults.join(", ")
            )
        }
    }
}

/// `90 s`, `12 min`.
fn minutes(seconds: f64) -> String {
    match seconds < 120.0 {
        true => format!("{seconds:.0} s"),
        false => format!("{:.0} min", seconds / 60.0),
    }
}

impl Ended<'_> {
    pub(super) fn verdict(&self) -> Verdict {
        let corpus = self.corpus;
        if self.found.is_some() {
            Verdict::Invalid
        } else if self.undecided > 0 {
            Verdict::Unknown
        } else if self.is_interrupted || corpus.episodes == corpus.starved || !self.took_any() {
            Verdict::NotExercised
        } else {
            Verdict::Valid
        }
    }

    fn took_any(&self) -> bool {
        let corpus = self.corpus;
        corpus.faults.is_empty() || corpus.faults.values().any(|tally| tally.took > 0)
    }

    /// Why this verdict.
    fn reason(&self) -> String {
        let corpus = self.corpus;
        if let Some((finding, _)) = &self.found {
            let mut names = finding.outcome.findings();
            // A finding without a name is told in words, and once is enough.
            if names == [finding.outcome.reason.as_str()] {
                names = vec!["a violation".into()];
            }
            return format!(
                "{}, in episode {}, after {}: {}",
                names.join(", "),
                finding.episode,
                minutes(finding.seconds),
                finding.outcome.reason
            );
        }
        let nothing = format!(
            "nothing was violated in {} ({})",
            counted(corpus.episodes, "episode"),
            minutes(corpus.seconds)
        );
        match self.verdict() {
            Verdict::Unknown => format!("{nothing}, but {} of them can't be judged", self.undecided),
            Verdict::NotExercised if self.is_interrupted => {
                format!("{nothing}, and then the hunt was interrupted")
            }
            Verdict::NotExercised if corpus.starved > 0 && self.took_any() => {
                format!("{nothing}, but too few operations succeeded in each")
            }
            Verdict::NotExercised if corpus.episodes > 0 => format!("{nothing}, but no fault took effect"),
            _ => nothing,
        }
    }

    /// The command that repeats the violation, or goes on with the hunt.
    fn command(&self) -> String {
        let words = match &self.found {
            Some((
                _,
                Confirmed {
                    small: Some((_, file)),
                    ..
                },
            )) => ["run".into(), "--plan".into(), file.display().to_string()],
            Some((finding, _)) => return finding.outcome.command.clone(),
            None => [
                "hunt".into(),
                "--resume".into(),
                self.directory.display().to_string(),
            ],
        };
        command(&words)
    }
}

/// For people.
pub(super) fn text(ended: &Ended<'_>) -> String {
    let corpus = ended.corpus;
    let mut text = format!(
        "{}: {}\n",
        painted(ended.verdict()),
        crate::console::plain(&ended.reason())
    );
    if let Some((finding, confirmed)) = &ended.found {
        text += &format!(
            "  again: the same plan failed the same way in {} of {}\n",
            confirmed.hits,
            counted(confirmed.runs, "run")
        );
        if let Some((shrunk, file)) = &confirmed.small {
            text += &format!("  {}", shrink::told(shrunk, &finding.plan, file));
        } else {
            text += &format!("  reproduce: {}\n", ended.command());
        }
        let report = finding.outcome.run_dir.join("report.html");
        return text + &format!("  report: {}\n", quoted(&report.display().to_string()));
    }
    text += &format!("  succeeded: {}", counted(corpus.operations, "operation"));
    text += &match corpus.starved {
        0 => "\n".to_owned(),
        starved => format!("; too few in {}\n", counted(starved, "episode")),
    };
    let kinds = Kind::ALL.map(|(kind, name)| (corpus.count(kind), name));
    let kinds = kinds.iter().filter(|(count, _)| *count > 0);
    let kinds: Vec<_> = kinds.map(|(count, name)| format!("{count} {name}")).collect();
    let took = corpus.faults.iter().filter(|(_, tally)| tally.took > 0);
    let names: BTreeSet<_> = took.clone().map(|(name, _)| name.split(':').next()).collect();
    text += &format!(
        "  seen: {}\n  took effect: {}, in {}",
        kinds.join(", "),
        counted(names.len() as u64, "fault"),
        counted(took.count() as u64, "shape")
    );
    text += &match ended.never_took.as_slice() {
        [] => "\n".to_owned(),
        never => format!("; never: {}\n", never.join(", ")),
    };
    text += &roles(ended);
    if let Some(Estimate { next, hour }) = Estimate::of(corpus) {
        text += &format!(
            "  The next episode shows something new with a chance of about {:.0} %. Another hour would show about {} \
             that nobody has seen, beside the {} so far.\n",
            100.0 * next,
            counted(hour.round() as u64, "thing"),
            corpus.observations.len()
        );
    }
    text + &format!("  go on: {}\n", ended.command())
}

/// Which roles nodes had, and which of these no fault hit.
fn roles(ended: &Ended<'_>) -> String {
    let roles = &ended.corpus.roles;
    let listed = |roles: Vec<&String>| {
        roles
            .into_iter()
            .map(String::as_str)
            .collect::<Vec<_>>()
            .join(", ")
    };
    let missed: Vec<_> = roles
        .iter()
        .filter(|(_, hit)| **hit == 0)
        .map(|(role, _)| role)
        .collect();
    if roles.is_empty() {
        return String::new();
    }
    let mut text = format!("  roles: {}", listed(roles.keys().collect()));
    if !missed.is_empty() {
        text += &format!("; no fault hit: {}", listed(missed));
    }
    if ended.has_leader && !roles.contains_key("leader") {
        text += "; never seen: leader";
    }
    text + "\n"
}

/// For programs (docs/FORMATS.md).
pub(super) fn json(ended: &Ended<'_>) -> serde_json::Value {
    let corpus = ended.corpus;
    let estimate = Estimate::of(corpus);
    let kinds = Kind::ALL.map(|(kind, _)| (kind, corpus.count(kind)));
    let found = ended.found.as_ref().map(|(finding, confirmed)| {
        let small = confirmed.small.as_ref();
        json!({
            "episode": finding.episode,
            "seconds": finding.seconds,
            "findings": finding.outcome.findings(),
            "run_dir": finding.outcome.run_dir,
            "report": finding.outcome.run_dir.join("report.html"),
            "again": confirmed.hits,
            "runs": confirmed.runs,
            "small": small.map(|(shrunk, file)| shrunk.json(&finding.plan, file)),
        })
    });
    json!({
        "format": FORMAT,
        "verdict": ended.verdict(),
        "exit_code": ended.verdict().exit_code(),
        "reason": ended.reason(),
        "directory": ended.directory,
        "command": ended.command(),
        "episodes": corpus.episodes,
        "starved": corpus.starved,
        "operations": corpus.operations,
        "seconds": corpus.seconds,
        "observations": kinds.into_iter().collect::<BTreeMap<_, _>>(),
        "faults": corpus.faults,
        "never_took": ended.never_took,
        "roles": corpus.roles,
        "next_new": estimate.map(|estimate| estimate.next),
        "hour_new": estimate.map(|estimate| estimate.hour),
        "found": found,
    })
}

#[cfg(test)]
mod tests {
    use anstream::adapter::strip_str;

    use super::*;
    use crate::child::{Anomaly, Outcome};
    use crate::cli::tests::pretty;
    use crate::formats::assert_documented;
    use crate::hunt::corpus::tests::{corpus, lesson, schedule};
    use crate::plan::tests::plan;
    use crate::shrink::Shrunk;

    fn learned() -> Corpus {
        let mut corpus = corpus();
        for seen in [&["starts", "votes"][..], &["starts"], &["starts", "splits"]] {
            let planned = schedule(&[("kill", "leader"), ("kill", "one"), ("pause", "one")]);
            corpus.learn(planned, "run", lesson(seen, 0..2));
        }
        corpus.seconds = 40.0;
        corpus
    }

    fn ended(corpus: &Corpus) -> Ended<'_> {
        Ended {
            corpus,
            directory: Path::new("runs/a hunt"),
            never_took: vec!["pause"],
            undecided: 0,
            has_leader: true,
            found: None,
            is_interrupted: false,
        }
    }

    #[test]
    fn a_hunt_in_which_clients_had_hardly_any_answers_is_no_pass() {
        let mut corpus = learned();
        corpus.starved = 2;
        assert_eq!(ended(&corpus).verdict(), Verdict::Valid);
        assert!(text(&ended(&corpus)).contains("succeeded: 300 operations; too few in 2 episodes"));
        corpus.starved = 3;
        assert_eq!(ended(&corpus).verdict(), Verdict::NotExercised);
        assert!(
            ended(&corpus)
                .reason()
                .ends_with("too few operations succeeded in each")
        );
    }

    #[test]
    fn a_hunt_that_found_nothing_says_how_far_it_got() {
        let corpus = learned();
        let ended = ended(&corpus);
        insta::assert_snapshot!("nothing-text", strip_str(&text(&ended)));
        let told = json(&ended);
        assert_documented("partita hunt --json", &told);
        insta::assert_snapshot!("nothing-json", pretty(&told));
        let lines = [
            line(&corpus, &Told::Ended(&corpus.kept[0].schedule, 2)),
            line(&corpus, &Told::Late(&Outcome::default())),
            line(&corpus, &Told::Broke(&anyhow::anyhow!("no network"))),
        ];
        insta::assert_snapshot!("episodes-text", lines.join("\n"));
    }

    #[test]
    fn a_violation_is_told_with_what_repeats_it() {
        let corpus = learned();
        let outcome = Outcome {
            verdict: Verdict::Invalid,
            reason: "key r1 is not linearizable".into(),
            anomalies: vec![Anomaly {
                name: "stale read".into(),
            }],
            run_dir: "runs/a hunt/runs/b".into(),
            command: "partita run --plan plan.toml".into(),
            ..Outcome::default()
        };
        let finding = Finding {
            episode: 4,
            seconds: 54.0,
            outcome,
            plan: plan("kill"),
        };
        let mut small = finding.plan.clone();
        small.faults.truncate(1);
        let shrunk = Shrunk {
            plan: small,
            hits: 4,
            runs: 5,
        };
        let confirmed = Confirmed {
            hits: 3,
            runs: 5,
            small: Some((shrunk, "small-plan.toml".into())),
        };
        let found = Ended {
            found: Some((finding, confirmed)),
            ..ended(&corpus)
        };
        insta::assert_snapshot!("found-text", strip_str(&text(&found)));
        let told = json(&found);
        assert_documented("partita hunt --json", &told);
        insta::assert_snapshot!("found-json", pretty(&told));
    }

    #[test]
    fn the_verdict_is_no_better_than_what_was_done() {
        let corpus = learned();
        let with = |undecided, is_interrupted| Ended {
            undecided,
            is_interrupted,
            ..ended(&corpus)
        };
        assert_eq!(with(0, false).verdict(), Verdict::Valid);
        assert_eq!(with(0, true).verdict(), Verdict::NotExercised);
        assert_eq!(with(1, true).verdict(), Verdict::Unknown);
        let nothing = crate::hunt::corpus::tests::corpus();
        assert_eq!(ended(&nothing).verdict(), Verdict::NotExercised);
    }
}
