//! The first sentences of a report: what happened, and how much of it.

use partita_checker::{Analysis, Anomaly, AnomalyKind, Verdict};
use partita_stored_run::EndReason;

use crate::cause::confidence;
use crate::display;
use crate::report::Report;
use crate::run_words::RunWords;

const DIVERGED: &str = "Diverged replicas.";

/// The first lines of a report.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Headline {
    /// What went wrong: `Stale read on key r0, answered by n2.`
    pub(crate) text: String,
    /// How many keys are affected, unless the text already says so; or the reason of a check that has no keys.
    pub(crate) extent: Option<String>,
    /// The faults without which the run passed.
    pub(crate) cause: Option<String>,
    /// Whether the text says too little without the extent.
    pub(crate) is_title: bool,
}

impl Headline {
    pub(crate) fn of(run: &Report<'_>) -> Headline {
        let harm = Headline::of_main_check(run);
        let Some((first, check)) = run.first_step() else {
            return harm;
        };
        let crash = run
            .summary
            .facts
            .crash
            .as_ref()
            .filter(|_| check.checker == "processes");
        let is_main = run.main_check().is_some_and(|it| std::ptr::eq(it, check));
        let step = match crash {
            Some(crash) => crash,
            None if is_main => check.reason.as_str(),
            None => check.reason.lines().next().unwrap_or_default(),
        };
        // These sum up all that they have found, and not all of it came at that time.
        let is_sum = crash.is_none() && ["processes", "logs", "assertions"].contains(&&*check.checker);
        let step = run.sentence(&match first.when() {
            Some(when) if is_sum => format!("the first wrong step came {when}: {step}"),
            Some(_) if first.time == Some(0) => format!("at the start, {step}"),
            Some(when) => format!("{when}, {step}"),
            None => step.to_owned(),
        });
        // A reason of several lines is left as it is.
        let step = if first.time.is_some() {
            display::capitalized(&step)
        } else {
            step
        };
        match run.main_anomaly() {
            _ if is_main => Headline {
                text: step,
                // The reason of a crash repeats it, and adds only the last fault.
                extent: harm
                    .extent
                    .filter(|_| crash.is_some() && !run.history.faults.is_empty()),
                ..harm
            },
            // It is not explained yet, or the main check is a later one of the nodes.
            None => Headline {
                text: format!("{step} {}", harm.text),
                ..harm
            },
            Some(_) => Headline {
                text: format!("{step} Later: {}", harm.text),
                ..harm
            },
        }
    }

    fn of_main_check(run: &Report<'_>) -> Headline {
        let mut extent = run.main_check().and_then(|check| extent(run, check));
        // The reasons of these checks tell of the last fault, which need not be the cause.
        let title = run
            .main_check()
            .filter(|_| !run.history.faults.is_empty())
            .and_then(|it| match &*it.checker {
                "processes" => Some("Unexpected exit."),
                "recovery" => Some("Failed recovery."),
                "replicas" => Some(DIVERGED),
                _ => None,
            });
        let crash = run
            .main_check()
            .filter(|it| it.checker == "processes")
            .and(run.summary.facts.crash.as_ref())
            .map(|it| run.sentence(it));
        let title = crash.as_deref().or(title);
        let text = match run.main_anomaly() {
            None if let Some(title) = title => {
                extent = Some(run.sentence(&run.summary.reason));
                title.to_owned()
            }
            Some(anomaly) => {
                let own = match may_be_loss(run, anomaly) {
                    true => of_anomaly(&Anomaly {
                        name: "stale read or lost write".into(),
                        ..anomaly.clone()
                    }),
                    false => of_anomaly(anomaly),
                };
                let own = display::printable(&own).into_owned();
                // Replicas stay apart, which is worse than any wrong answer but a loss.
                match run.also_failed().any(|it| it.checker == "replicas") {
                    true if anomaly.is_loss() => format!("{own} {DIVERGED}"),
                    true => format!("{DIVERGED} {own}"),
                    false => own,
                }
            }
            // With an extent, the violation has not been explained yet.
            None => extent.take().unwrap_or_else(|| run.sentence(&run.summary.reason)),
        };
        let cause = confidence::cause(run);
        Headline {
            text,
            extent,
            cause,
            is_title: title.is_some(),
        }
    }

    /// Without the extent.
    pub(crate) fn brief(&self) -> String {
        self.with_cause(&self.text)
    }

    /// Without the lines that it quotes, too.
    pub(crate) fn first_lines(&self) -> String {
        self.with_cause(&display::lines(&self.text).next().unwrap_or_default())
    }

    /// As one paragraph.
    pub(crate) fn whole(&self) -> String {
        match &self.extent {
            Some(extent) => self.with_cause(&format!("{} {extent}", self.text)),
            None => self.brief(),
        }
    }

    fn with_cause(&self, text: &str) -> String {
        match &self.cause {
            // Such a text ends with a log, of which the cause would seem a part.
            Some(cause) if text.contains('\n') => format!("{cause}\n{text}"),
            Some(cause) => format!("{text}\n{cause}"),
            None => text.to_owned(),
        }
    }
}

/// Whether a run has stopped for a stale read of a register, and no later read shows a write that this one has missed.
fn may_be_loss(run: &Report<'_>, anomaly: &Anomaly) -> bool {
    let has_stopped = EndReason::from(run.summary.ended.clone()) == EndReason::Violation;
    let read = run.history.get(anomaly.culprit);
    let Some(read) = read.filter(|_| has_stopped && anomaly.kind() == AnomalyKind::StaleRead) else {
        return false;
    };
    let writes = anomaly.operations.iter().filter_map(|&id| run.history.get(id));
    let written = writes.filter(|it| matches!(it.f, "write" | "cas"));
    let mut missed = Vec::from_iter(written.map(|it| it.input.as_pair().map_or(it.input, |(_, to)| to)));
    missed.retain(|it| *it != read.output);
    let mut later = run.history.operations().filter(|it| read.precedes(it));
    !missed.is_empty() && !later.any(|it| it.f == "read" && it.key == read.key && missed.contains(&it.output))
}

/// `Stale read on key r0, answered by n2.`
pub(crate) fn of_anomaly(anomaly: &Anomaly) -> String {
    let text = match anomaly.gloss.is_empty() {
        true => format!("{}{}", title(anomaly), answered_by(anomaly)),
        // The plain meaning of an obscure name says more than the name.
        false => anomaly.gloss.clone(),
    };
    display::full_sentence(&text, &[])
}

/// `, answered by n2`, if the node is known.
fn answered_by(anomaly: &Anomaly) -> String {
    let culprit = anomaly.involved.iter().find(|it| it.operation == anomaly.culprit);
    let node = culprit.and_then(|culprit| culprit.node.as_deref());
    node.map_or(String::new(), |node| format!(", answered by {node}"))
}

/// `Stale read on key r0`.
pub(crate) fn title(anomaly: &Anomaly) -> String {
    let key = anomaly.key.as_ref();
    let key = key.map(|key| format!(" on key {}", display::value(key)));
    display::capitalized(&display::printable(&anomaly.name)) + &key.unwrap_or_default()
}

/// `3 of 16 keys are not linearizable.`
fn extent(run: &Report<'_>, check: &Analysis) -> Option<String> {
    if let Some(isolation) = &check.isolation {
        let beside = isolation
            .beside()
            .map_or(String::new(), |beside| format!("; {beside}"));
        return Some(format!("Not {}{beside}.", isolation.consistency));
    }
    let mut invalid = check.keys.iter().filter(|key| key.verdict == Verdict::Invalid);
    let first = invalid.next()?;
    if !display::is_linearizability(check) {
        return Some(display::full_sentence(&display::printable(&check.reason), &[]));
    }
    let count = 1 + invalid.count();
    let keys = match (&first.key, count, check.keys.len()) {
        (None, ..) => "The history is not linearizable.".to_owned(),
        (Some(key), 1, 1) => format!("Key {} is not linearizable.", display::value(key)),
        (Some(key), 1, of) => format!("1 of {of} keys is not linearizable: {}.", display::value(key)),
        (_, count, of) => format!("{count} of {of} keys are not linearizable."),
    };
    let loss = run.findings(check).and_then(|it| it.permanent_loss.as_deref());
    Some(match loss.map(display::printable) {
        Some(loss) => format!("{keys} {loss}"),
        None => keys,
    })
}
