//! The first sentences of a report: what happened, and how much of it.

use partita_checker::{Analysis, Anomaly, Verdict};

use crate::anomaly_context::{self, Evidence};
use crate::display;
use crate::report::Report;

/// The first lines of a report.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Headline {
    /// `Stale read: n5 was cut off and still answered as leader.`
    pub(crate) text: String,
    /// How many keys are affected, unless the text already says so.
    pub(crate) extent: Option<String>,
}

impl Headline {
    pub(crate) fn of(run: &Report<'_>) -> Headline {
        let summary = &run.summary;
        // The check that gave the verdict its reason, or else the first that made it.
        let check = summary
            .checks
            .iter()
            .filter(|check| check.verdict == summary.verdict)
            .min_by_key(|check| check.reason != summary.reason)
            .filter(|check| check.verdict == Verdict::Invalid);
        let extent = check.and_then(|check| extent(run, check));
        let text = match check.and_then(|check| check.anomalies.first()) {
            Some(anomaly) => {
                display::printable(&of_anomaly(anomaly, &anomaly_context::evidence(run, anomaly)))
                    .into_owned()
            }
            None => match extent {
                // The violation has not been explained yet.
                Some(text) => return Headline { text, extent: None },
                None => run.sentence(&summary.reason),
            },
        };
        Headline { text, extent }
    }

    /// As one paragraph.
    pub(crate) fn whole(&self) -> String {
        match &self.extent {
            Some(extent) => format!("{} {extent}", self.text),
            None => self.text.clone(),
        }
    }
}

/// `Stale read: n5 was cut off and still answered as leader.` Without a story: `Stale read on key r0, answered by n2.`
pub(crate) fn of_anomaly(anomaly: &Anomaly, evidence: &Evidence) -> String {
    // The plain meaning of an obscure name says more than the name.
    let plain = anomaly.gloss.split_once(": ").map(|(plain, _)| plain);
    let text = match &evidence.gist {
        None if !anomaly.gloss.is_empty() => anomaly.gloss.clone(),
        Some(gist) if !anomaly.gloss.is_empty() => match plain {
            Some(plain) => format!("{plain}: {gist}"),
            None => format!("{} {gist}", anomaly.gloss),
        },
        Some(gist) => format!("{}: {gist}", anomaly.name),
        None => format!("{}{}", title(anomaly), answered_by(anomaly)),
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
