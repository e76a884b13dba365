//! The violations that a page lists, each with what its banner and its evidence say.

use partita_checker::{Analysis, Verdict};
use partita_history::clock;
use partita_stored_run::diagram::MarkKind;
use partita_stored_run::{CheckKind, Listed, history_queries};
use serde::Serialize;

use super::anomaly::ANOMALIES_MAX;
use super::{logs, seconds};
use crate::display;
use crate::headline::{self, Headline};
use crate::report::Report;
use crate::run_words::RunWords;

/// So many violations that no operations show are listed.
const OF_NODES_MAX: usize = 40;
/// So many lines of a log are quoted for a crash without a stack trace.
const LAST_LINES_MAX: usize = 12;
/// Partita looks at the logs every 50 ms, so it may see a node's last line after its exit.
const LOG_DELAY_NS: u64 = 100_000_000;

#[derive(Default, Serialize)]
pub(super) struct Finding {
    check: String,
    /// What it is and where, in a few words.
    title: String,
    /// In seconds.
    moment: Option<f64>,
    /// Whether the moment is only the earliest possible.
    may_be_later: bool,
    /// Whether an earlier one can have caused it.
    follows: bool,
    /// Whether the page opens on it. It then has the run's headline.
    is_main: bool,
    headline: String,
    /// What the headline leaves out.
    detail: Option<String>,
    /// A stack trace, or lines of a file.
    quote: Option<String>,
    /// What the quote is, if it does not say that itself.
    quote_title: Option<String>,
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
    let all = all_of_nodes(run).into_iter();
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
        let mut quote_title = None;
        if let Some(crash) = crash.filter(|it| !it.stack.is_empty()) {
            text = run.sentence(&format!("{} failed with: {}", crash.node, crash.last_words));
            quote = Some(crash.stack.clone());
        } else if check.checker == "processes" {
            // That stack is the first crash's, and crashes that the run has recorded have their own.
            quote = quote.or(run.summary.facts.stack.clone().filter(|_| crash.is_none()));
            if let Some((title, lines)) = end_of_log(run, &listed).filter(|_| quote.is_none()) {
                (quote_title, quote) = (Some(title), lines);
            }
        }
        Finding {
            check: check.checker.clone(),
            title: display::capitalized(&display::clip(&listed.title(), display::WHY_CHARS_MAX)),
            moment: listed.time.map(seconds),
            may_be_later: listed.until.is_some(),
            follows: listed.follows.is_some(),
            headline: text,
            quote,
            quote_title,
            invariant: invariant.map(|it| it.name.clone()),
            ..Finding::default()
        }
    }))
}

/// What a node that has crashed without a stack trace logged last: a title, and the lines if there are any.
fn end_of_log(run: &Report<'_>, crash: &Listed) -> Option<(String, Option<String>)> {
    let [node] = &crash.nodes[..] else { return None };
    let until = crash.time.map(|it| it + LOG_DELAY_NS);
    let lines = logs::last_lines(run, node, until, LAST_LINES_MAX)?;
    let by = until.map_or(String::new(), |it| format!(" by {}", clock(it, 3)));
    Some(match lines.is_empty() {
        true => (format!("{node} had logged nothing{by}"), None),
        false => (
            format!("The last lines that {node} had logged{by}"),
            Some(lines.join("\n")),
        ),
    })
}

/// What the list of findings leaves out, in a sentence.
pub(super) fn left_out(run: &Report<'_>) -> Option<String> {
    let of_nodes = all_of_nodes(run).len().saturating_sub(OF_NODES_MAX);
    let violations = (of_nodes + run.anomalies().skip(ANOMALIES_MAX).count()) as u64;
    let keys = run.unexplained_keys();
    let parts = [
        (keys > 0).then(|| {
            format!(
                "violations on {} (see Checks)",
                display::counted(keys, "more key")
            )
        }),
        (violations > 0).then(|| {
            format!(
                "{} (see verdict.json)",
                display::counted(violations, "more violation")
            )
        }),
    ];
    let parts = Vec::from_iter(parts.into_iter().flatten());
    (!parts.is_empty()).then(|| format!("Not listed: {}.", parts.join(", and ")))
}

/// The violations that no operations show, each with its check.
fn all_of_nodes<'a>(run: &'a Report<'_>) -> Vec<(&'a Analysis, Listed)> {
    let failed = run.summary.checks.iter();
    let failed = failed.filter(|it| it.verdict == Verdict::Invalid && it.anomalies.is_empty());
    let all = failed.flat_map(|check| listed(run, check).into_iter().map(move |it| (check, it)));
    all.collect()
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
        name: CheckKind::of(check)
            .node_violation()
            .unwrap_or(&check.checker)
            .to_owned(),
        time: marks
            .find(|it| it.kind == MarkKind::Violation)
            .map(|it| it.time_us * 1_000),
        until: None,
        nodes: Vec::new(),
        groups: Vec::new(),
        follows: None,
    }]
}
