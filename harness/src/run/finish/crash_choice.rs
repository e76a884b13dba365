//! Decides, for each node, the disk of which crash is kept, and says which one that is.

use std::ops::Range;

use partita_checker::{Analysis, Verdict};
use partita_history::{History, Operation, clock, printable};
use partita_nemesis::Cluster;
use partita_stored_run::crash_between::{crash_between, write_and_read};

use super::judging::Judging;
use crate::run::cluster::setup::RunContext;
use crate::run::observe::seen::TimeZero;

/// What is kept of one node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Choice {
    /// The position among its crashes. `None` if it has no copy of the crash that matters, or no such crash.
    pub(crate) number: Option<usize>,
    /// The crash that matters, to follow the word "after".
    pub(crate) crash: Option<String>,
}

/// Has each node keep the disk of one crash. That needs the nodes' agents, so it can't wait until after the verdict is printed.
pub(crate) async fn keep(
    run: &RunContext<'_>,
    cluster: &Cluster,
    judged: Option<(&mut Judging, TimeZero)>,
) -> Vec<Choice> {
    let crashes = cluster.crash_times().await;
    let mut choices = Vec::from_iter(crashes.iter().map(|times| Choice {
        number: times.len().checked_sub(1),
        crash: (!times.is_empty()).then(|| "the last crash".into()),
    }));
    if crashes.iter().all(Vec::is_empty) {
        return choices;
    }
    if let Some((judging, zero)) = judged
        && let Some(check) = check_with_anomaly(run, judging).await
        && let Some(operations) = operations(&judging.history, &check)
    {
        for (node, (choice, times)) in choices.iter_mut().zip(&crashes).enumerate() {
            let times = Vec::from_iter(times.iter().map(|&it| zero.until(it)));
            *choice = choose(&judging.history, &operations, cluster.name(node), &times);
        }
    }
    cluster
        .keep_crashes(Vec::from_iter(choices.iter().map(|it| it.number)))
        .await;
    choices
}

/// The first check that has an anomaly. If that may be the model's, this waits for its explanation.
async fn check_with_anomaly(run: &RunContext<'_>, judging: &mut Judging) -> Option<Analysis> {
    if judging.verdict.summary.model_check()?.verdict == Verdict::Invalid {
        judging.explain(run).await;
    }
    let mut checks = judging.verdict.summary.checks.iter();
    checks.find(|check| !check.anomalies.is_empty()).cloned()
}

/// The function and the time of a write's start, and of the end of the read that lacks it.
type Operations = [(String, u64); 2];

fn operations(history: &History, check: &Analysis) -> Option<Operations> {
    let [write, read] = write_and_read(history, check)?;
    let named = |operation: &Operation<'_>, time| (printable(operation.f).into_owned(), time);
    Some([
        named(&write, write.invoked.time),
        named(&read, read.completed.unwrap_or(read.invoked).time),
    ])
}

/// `crashes` are the times at which the node ended by SIGKILL, of those after which it was started again.
fn choose(
    history: &History,
    [(write, from), (read, to)]: &Operations,
    node: &str,
    crashes: &[u64],
) -> Choice {
    let Some((fault, count)) = crash_between(history, Some(node), *from, *to) else {
        return Choice {
            number: None,
            crash: None,
        };
    };
    let Range { start, end } = history.injection(fault).possible();
    let which = match count {
        1 => "the crash".to_owned(),
        count => format!("one of {count} crashes"),
    };
    let [at, from, to] = [fault.time, *from, *to].map(|time| clock(time, 3));
    Choice {
        number: crashes.iter().position(|time| (start..=end).contains(time)),
        crash: Some(format!(
            "the `{}` at {at}, {which} between the {write} at {from} and the {read} at {to}",
            fault.f
        )),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SECOND: u64 = 1_000_000_000;

    #[test]
    fn a_crash_without_a_copy_is_not_replaced_by_another() {
        let lines = [1, 3, 5].into_iter().flat_map(|at| {
            [("injected", at * SECOND), ("healed", (at + 1) * SECOND)].map(|(phase, time)| {
                let value = serde_json::json!({"id": at, "phase": phase, "started": time, "nodes": ["n1"]});
                let line = serde_json::json!({"time": time, "process": "nemesis", "type": "fault", "f": "kill", "value": value});
                format!("{line}\n")
            })
        });
        let history = partita_history::jsonl::read(String::from_iter(lines).as_bytes(), false).unwrap();
        let operations = [("write".into(), 2 * SECOND), ("read".into(), 4 * SECOND)];
        let chosen = |node, crashes: &[u64]| {
            let times = Vec::from_iter(crashes.iter().map(|at| at * SECOND + 1));
            let Choice { number, crash } = choose(&history, &operations, node, &times);
            (number, crash)
        };
        let told = "the `kill` at 3.000 s, the crash between the write at 2.000 s and the read at 4.000 s";
        assert_eq!(chosen("n1", &[1, 3, 5]), (Some(1), Some(told.into())));
        assert_eq!(chosen("n1", &[1, 5]), (None, Some(told.into())));
        assert_eq!(chosen("n2", &[3]), (None, None));
    }
}
