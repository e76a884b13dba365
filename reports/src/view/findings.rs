//! The violations that a page lists, each with what its banner and its evidence say.

use partita_checker::{Analysis, Verdict};
use partita_stored_run::diagram::MarkKind;
use partita_stored_run::{Listed, STACK, history_queries};
use serde::Serialize;

use super::anomaly::ANOMALIES_MAX;
use super::seconds;
use crate::display;
use crate::headline::{self, Headline};
use crate::report::Report;
use crate::run_words::RunWords;

/// So many violations that no operations show are listed.
const OF_NODES_MAX: usize = 40;

#[derive(Default, Serialize)]
pub(super) struct Finding {
    check: String,
    /// What it is and where, in a few words.
    title: String,
    /// In seconds.
    moment: Option<f64>,
    /// Whether an earlier one can have caused it.
    follows: bool,
    /// Whether the page opens on it. It then has the run's headline.
    is_main: bool,
    headline: String,
    /// What the headline leaves out.
    detail: Option<String>,
    /// A stack trace, or lines of a file.
    quote: Option<String>,
    /// The position of its drawing.
    anomaly: Option<usize>,
    invariant: Option<String>,
}

/// The first line of a reason, and the lines that it quotes.
pub(super) fn split(reason: &str) -> (String, Option<String>) {
    let mut lines = display::lines(reason);
    let first = lines.next().unwrap_or_default();
    (first, lines.reduce(|all, next| all + "\n" + &next))
}

/// In the order of time.
pub(super) fn findings(run: &Report<'_>, headline: &Headline) -> Vec<Finding> {
    let mut all = of_nodes(run);
    all.extend(of_clients(run));
    all.sort_by(|a, b| {
        a.moment
            .unwrap_or(f64::MAX)
            .total_cmp(&b.moment.unwrap_or(f64::MAX))
    });
    let main = run.first_step().map(|it| it.1).or(run.main_check());
    let of_check = all
        .iter_mut()
        .filter(|it| Some(&it.check) == main.map(|it| &it.checker));
    // The first anomaly of a check is its gravest.
    if let Some(main) = of_check.min_by_key(|it| it.anomaly) {
        let own = std::mem::replace(&mut main.headline, headline.first_lines());
        main.is_main = true;
        main.detail = match headline.is_title && run.first_step().is_none() {
            true => Some(own),
            false => headline.extent.clone().filter(|_| main.anomaly.is_some()),
        };
    }
    all
}

fn of_clients(run: &Report<'_>) -> Vec<Finding> {
    let anomalies = run.anomalies().take(ANOMALIES_MAX).enumerate();
    Vec::from_iter(anomalies.map(|(at, (check, anomaly))| {
        let culprit = run.history.get(anomaly.culprit);
        let node = culprit.and_then(|it| it.node).map(|it| format!(" ({it})"));
        let mut listed = run
            .summary
            .violations
            .iter()
            .filter(|it| it.check == check.checker);
        let time = culprit.map(|it| history_queries::ended(&it));
        Finding {
            check: check.checker.clone(),
            title: headline::title(anomaly) + &node.unwrap_or_default(),
            moment: time.filter(|&it| it > 0).map(seconds),
            follows: listed.any(|it| it.time == time && it.follows.is_some()),
            headline: headline::of_anomaly(anomaly),
            anomaly: Some(at),
            ..Finding::default()
        }
    }))
}

fn of_nodes(run: &Report<'_>) -> Vec<Finding> {
    let failed = run.summary.checks.iter();
    let failed = failed.filter(|it| it.verdict == Verdict::Invalid && it.anomalies.is_empty());
    let all = failed.flat_map(|check| listed(run, check).into_iter().map(move |it| (check, it)));
    Vec::from_iter(all.take(OF_NODES_MAX).map(|(check, listed)| {
        let mut broken = run
            .summary
            .details
            .broken_invariants
            .iter()
            .filter(|_| check.checker == "consensus");
        let invariant = broken
            .find(|it| listed.name.ends_with(&format!(" {}", it.name)) || run.summary.violations.is_empty());
        let mut crashes = run
            .evidence
            .exits
            .crashes
            .iter()
            .filter(|_| check.checker == "processes");
        let crash = crashes.find(|it| it.time == listed.time && listed.nodes.contains(&it.node));
        let (mut text, mut quote) = split(&run.sentence(invariant.map_or(&check.reason, |it| &it.story)));
        if let Some(crash) = crash.filter(|it| !it.stack.is_empty()) {
            text = run.sentence(&format!("{} failed with: {}", crash.node, crash.last_words));
            quote = Some(crash.stack.clone());
        } else if check.checker == "processes" {
            quote = quote.or(run.summary.facts.get(STACK).cloned());
        }
        Finding {
            check: check.checker.clone(),
            title: display::capitalized(&display::clip(&listed.title(), display::WHY_CHARS_MAX)),
            moment: listed.time.map(seconds),
            follows: listed.follows.is_some(),
            headline: text,
            quote,
            invariant: invariant.map(|it| it.name.clone()),
            ..Finding::default()
        }
    }))
}

/// The violations of a check. A simulation and a run of an earlier version list none, so the check stands for one.
fn listed(run: &Report<'_>, check: &Analysis) -> Vec<Listed> {
    let own = Vec::from_iter(
        run.summary
            .violations
            .iter()
            .filter(|it| it.check == check.checker)
            .cloned(),
    );
    if !own.is_empty() {
        return own;
    }
    let mut marks = run.messages.iter().flat_map(|it| &it.marks);
    vec![Listed {
        check: check.checker.clone(),
        name: check.checker.clone(),
        time: marks
            .find(|it| it.kind == MarkKind::Violation)
            .map(|it| it.time_us * 1_000),
        nodes: Vec::new(),
        groups: Vec::new(),
        follows: None,
    }]
}
