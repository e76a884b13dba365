//! `results.edn`: the verdict and the figures of a run, with the structure and the names that Maelstrom gives them.

use partita_checker::{Analysis, Verdict};
use partita_history::object;
use partita_reports::Report;
use partita_stored_run::{CheckKind, Outcomes, Summary};

use super::edn_printer::{Edn, atom, float, list, map, string, valid};
use super::workload_results_edn;
use crate::judge::gossip_stats::{Figures, Messages, Traffic};

pub(super) fn of(run: &Report<'_>, workload: &str) -> Edn {
    let summary = &run.summary;
    let figures = Figures::read(&run.directory).unwrap_or_default();
    let Some((first, others)) = summary.checks.split_first() else {
        return map([("error", string(&summary.reason)), valid(summary.verdict)]);
    };
    let is_availability = |check: &&Analysis| CheckKind::of(check) == CheckKind::Availability;
    let available = others.iter().find(is_availability).map(|check| check.verdict);
    let fraction = figures.availability.map_or(1.0, |it| it.ok_fraction);
    let availability = [
        valid(available.unwrap_or(Verdict::Valid)),
        ("ok-fraction", float(fraction)),
    ];
    let mut parts = vec![
        (
            "checks",
            checks(others.iter().filter(|it| !is_availability(it)), summary),
        ),
        ("stats", stats(summary, workload)),
        ("availability", map(availability)),
    ];
    parts.extend(figures.messages.map(|messages| ("net", net(&messages))));
    parts.push((
        "workload",
        workload_results_edn::of(first, run.findings(first), &run.history, workload),
    ));
    parts.push(valid(summary.verdict));
    map(parts)
}

/// The checks that Maelstrom lacks.
fn checks<'a>(checks: impl Iterator<Item = &'a Analysis>, summary: &Summary) -> Edn {
    let entry = |check: &'a Analysis| {
        let reason = (check.verdict != Verdict::Valid).then(|| ("reason", string(&check.reason)));
        (
            check.checker.as_str(),
            map([valid(check.verdict)].into_iter().chain(reason)),
        )
    };
    let missing = list(summary.not_exercised.iter().map(|what| string(what)));
    let exercised = map([valid(Verdict::NotExercised), ("missing", missing)]);
    let exercised = (!summary.not_exercised.is_empty()).then_some(("exercised", exercised));
    map(checks.map(entry).chain(exercised))
}

fn stats(summary: &Summary, workload: &str) -> Edn {
    let counts = |verdict, &Outcomes { ok, fail, info }: &Outcomes| {
        vec![
            valid(verdict),
            ("count", atom(ok + fail + info)),
            ("ok-count", atom(ok)),
            ("fail-count", atom(fail)),
            ("info-count", atom(info)),
        ]
    };
    let (mut all, mut worst, mut by_f) = (Outcomes::default(), Verdict::Valid, Vec::new());
    for (f, outcomes) in &summary.operations {
        // A client of a log crashes on purpose.
        let verdict = match outcomes.ok > 0 || f == object::CRASH {
            true => Verdict::Valid,
            false => Verdict::NotExercised,
        };
        worst = worst.join(verdict);
        all.ok += outcomes.ok;
        all.fail += outcomes.fail;
        all.info += outcomes.info;
        by_f.push((super::function(workload, f), map(counts(verdict, outcomes))));
    }
    map(counts(worst, &all).into_iter().chain([("by-f", map(by_f))]))
}

fn net(messages: &Messages) -> Edn {
    let counts = |it: Traffic, per_op: Option<f64>| {
        let counts = [
            ("send-count", it.sent),
            ("recv-count", it.received),
            ("msg-count", it.sent),
        ];
        let counts = counts.map(|(name, count)| (name, atom(count))).into_iter();
        map(counts.chain(per_op.map(|per_op| ("msgs-per-op", float(per_op)))))
    };
    map([
        ("all", counts(messages.all, messages.all.per_op)),
        ("clients", counts(messages.clients, None)),
        ("servers", counts(messages.servers, messages.servers.per_op)),
        valid(Verdict::Valid),
    ])
}
