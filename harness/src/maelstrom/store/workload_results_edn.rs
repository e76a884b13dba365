//! `:workload` in `results.edn`: what the check of the history found, under the names of Jepsen's checkers and of Elle.

use std::collections::BTreeMap;

use partita_checker::findings::{Fate, Findings, Item, detail};
use partita_checker::{Analysis, Verdict};
use partita_history::{History, Operation, Value};
use partita_targets::maelstrom_workloads::{self, ResultsForm};

use super::edn_printer::{Edn, atom, float, keyword, list, map, set, string, valid, value, vector};

type Entries = Vec<(&'static str, Edn)>;

/// How many duplicated ids and wrong echoes are listed, and how many of the stalest elements.
const EXAMPLES_MAX: usize = 48;
const STALEST_MAX: usize = 8;

pub(super) fn of(check: &Analysis, findings: Option<&Findings>, history: &History, workload: &str) -> Edn {
    let figures = maelstrom_workloads::find(workload).and_then(|row| match row.store.results {
        ResultsForm::Echo => findings.map(|it| echo(it, history)),
        ResultsForm::UniqueIds => findings.and_then(|it| unique_ids(it, history)),
        ResultsForm::Set => findings.map(elements),
        ResultsForm::Counter => findings.and_then(|it| counter(it, history)),
        ResultsForm::Log => findings.map(log),
        ResultsForm::Registers => Some(registers(check)),
        ResultsForm::Transactions => transactions(check),
    });
    let mut entries = vec![valid(check.verdict)];
    if check.verdict != Verdict::Valid {
        entries.push(("reason", string(&check.reason)));
    }
    entries.extend(figures.into_iter().flatten());
    map(entries)
}

fn operation(it: Operation<'_>) -> Edn {
    let node = it.node.map(|node| ("node", string(node)));
    let entries = [
        ("process", atom(it.process)),
        ("f", keyword(it.f)),
        ("value", value(it.output)),
        ("time", atom(it.completed.unwrap_or(it.invoked).time)),
    ];
    map(entries.into_iter().chain(node))
}

/// The operations that returned the items.
fn sightings<'h>(findings: &Findings, history: &'h History) -> impl Iterator<Item = Operation<'h>> {
    findings.items.iter().filter_map(|it| history.get(it.seen?))
}

/// How many copies there were of the first so many duplicated items.
fn copies(findings: &Findings, at_most: usize) -> Edn {
    let copies: BTreeMap<&Value, usize> = findings
        .items
        .iter()
        .filter_map(|it| Some((&it.value, it.copies?)))
        .collect();
    Edn::Map(
        copies
            .into_iter()
            .take(at_most)
            .map(|(it, count)| (value(it), atom(count)))
            .collect(),
    )
}

fn echo(findings: &Findings, history: &History) -> Entries {
    let wrong = sightings(findings, history);
    let error = |it: Operation<'_>| map([("expected", value(it.input)), ("received", value(it.output))]);
    vec![("errors", list(wrong.take(EXAMPLES_MAX).map(error)))]
}

fn unique_ids(findings: &Findings, history: &History) -> Option<Entries> {
    Some(vec![
        ("attempted-count", atom(history.len())),
        (
            "acknowledged-count",
            value(findings.details.get(detail::ACKNOWLEDGED)?),
        ),
        (
            "duplicated-count",
            atom(findings.count(|fate| fate == Fate::Duplicated)),
        ),
        ("duplicated", copies(findings, EXAMPLES_MAX)),
        ("range", pair(findings.details.get(detail::RANGE)?)),
    ])
}

fn pair(ends: &Value) -> Edn {
    vector(ends.items().iter().map(value))
}

fn elements(findings: &Findings) -> Entries {
    let those = |is: &dyn Fn(&Item) -> bool| findings.items.iter().filter(|it| is(it)).collect::<Vec<_>>();
    let values = |elements: &[&Item]| list(elements.iter().map(|it| value(&it.value)));
    let latencies = |name, fate: fn(Fate) -> bool| {
        let quantile = |quantile: f64| Some((atom(quantile), atom(findings.latency_ms(fate, quantile)?)));
        let quantiles = [0.0, 0.5, 0.95, 0.99, 1.0].into_iter().map(quantile);
        Some((name, Edn::Map(quantiles.collect::<Option<_>>()?)))
    };
    let is_stable = |fate| fate == Fate::Ok;
    let lost = those(&|it| it.fate.is_loss());
    let [never_read, unexpected] =
        [Fate::Unaccounted, Fate::Unexpected].map(|fate| those(&|it| it.fate == fate));
    let duplicated = those(&|it| it.copies.is_some());
    let stale = those(&|it| is_stable(it.fate) && it.latency_ms > Some(0));
    let mut stalest = stale.clone();
    stalest.sort_by_key(|it| std::cmp::Reverse(it.latency_ms));
    let stalest = stalest.iter().take(STALEST_MAX).map(|it| {
        let latency = atom(it.latency_ms.unwrap_or(0));
        map([("element", value(&it.value)), ("stable-latency", latency)])
    });
    let mut entries = vec![
        ("worst-stale", list(stalest)),
        ("duplicated-count", atom(duplicated.len())),
        ("lost-count", atom(lost.len())),
        ("lost", values(&lost)),
        ("stable-count", atom(findings.count(is_stable))),
        ("stale-count", atom(stale.len())),
        ("stale", values(&stale)),
        ("never-read-count", atom(never_read.len())),
    ];
    entries.extend(latencies("lost-latencies", Fate::is_loss));
    entries.extend(latencies("stable-latencies", is_stable));
    entries.extend([
        ("attempt-count", atom(those(&|it| it.added.is_some()).len())),
        ("never-read", values(&never_read)),
        ("unexpected", values(&unexpected)),
        ("duplicated", copies(findings, usize::MAX)),
    ]);
    entries
}

fn counter(findings: &Findings, history: &History) -> Option<Entries> {
    let listed = |name: &str| Some(findings.details.get(name)?.items().iter());
    let errors = match findings.items.is_empty() {
        true => atom("nil"),
        false => list(sightings(findings, history).map(operation)),
    };
    Some(vec![
        ("errors", errors),
        ("final-reads", list(listed(detail::FINAL_READS)?.map(value))),
        ("acceptable", list(listed(detail::ACCEPTABLE)?.map(pair))),
    ])
}

fn log(findings: &Findings) -> Vec<(&str, Edn)> {
    let seconds = |ns: &Value| match *ns {
        Value::Int(ns) => float(ns as f64 / 1e9),
        _ => atom("nil"),
    };
    let lag = findings.details.get(detail::WORST_LAG).map_or(atom("nil"), |it| {
        map([
            ("time", seconds(it.member("time_ns"))),
            ("process", value(it.member("process"))),
            ("key", value(it.member("key"))),
            ("lag", seconds(it.member("lag_ns"))),
        ])
    });
    let errors = findings.kinds.iter();
    let bad = errors.clone().filter(|it| !it.is_allowed);
    let mut entries = vec![
        ("worst-realtime-lag", lag),
        ("bad-error-types", list(bad.map(|it| keyword(&it.name)))),
        ("error-types", list(errors.clone().map(|it| keyword(&it.name)))),
    ];
    entries.extend(errors.map(|it| {
        let stories = list(it.examples.iter().map(|story| string(story)));
        (
            it.name.as_str(),
            map([("count", atom(it.count)), ("errs", stories)]),
        )
    }));
    entries
}

fn registers(check: &Analysis) -> Entries {
    let keys = check
        .keys
        .iter()
        .filter_map(|it| Some((value(it.key.as_ref()?), it.verdict)));
    let results = keys.clone().map(|(key, verdict)| (key, map([valid(verdict)])));
    let failures = keys.filter(|(_, verdict)| *verdict == Verdict::Invalid);
    vec![
        ("results", Edn::Map(results.collect())),
        ("failures", vector(failures.map(|(key, _)| key))),
    ]
}

fn transactions(check: &Analysis) -> Option<Entries> {
    let isolation = check
        .isolation
        .as_ref()
        .filter(|_| check.verdict == Verdict::Invalid)?;
    let mut stories: BTreeMap<&str, Vec<Edn>> = BTreeMap::new();
    for anomaly in &check.anomalies {
        stories
            .entry(&anomaly.name)
            .or_default()
            .push(string(&anomaly.story));
    }
    let broken = isolation
        .levels
        .iter()
        .filter(|it| it.verdict == Verdict::Invalid);
    let broken = broken.map(|it| it.level);
    let (weakest, others): (Vec<_>, Vec<_>) = broken.partition(|it| isolation.weakest_broken.contains(it));
    let [weakest, others] = [weakest, others].map(|levels| set(levels.iter().map(|it| keyword(it.name()))));
    Some(vec![
        ("anomaly-types", list(stories.keys().map(|name| keyword(name)))),
        (
            "anomalies",
            map(stories.into_iter().map(|(name, stories)| (name, list(stories)))),
        ),
        ("not", weakest),
        ("also-not", others),
    ])
}
