//! `:workload` in `results.edn`: what the check of the history found, under the names of Jepsen's checkers and of Elle.

use std::collections::BTreeMap;

use partita_checker::eventual::{self, Element, Fate};
use partita_checker::{Analysis, InitialState, Options, Verdict, kafka_log};
use partita_history::{History, Operation, Outcome, Value};
use partita_targets::maelstrom_workloads::{self, ResultsForm};

use super::edn_printer::{Edn, atom, float, keyword, list, map, set, string, valid, value, vector};

type Entries = Vec<(&'static str, Edn)>;

/// How many duplicated ids and wrong echoes are listed, and how many of the stalest elements.
const EXAMPLES_MAX: usize = 48;
const STALEST_MAX: usize = 8;

pub(super) fn of(check: &Analysis, history: &History, workload: &str) -> Edn {
    let options = Options {
        before: InitialState::nothing(),
        ..Options::default()
    };
    let figures = maelstrom_workloads::find(workload).and_then(|row| match row.store.results {
        ResultsForm::Echo => Some(echo(history)),
        ResultsForm::UniqueIds => Some(unique_ids(history)),
        ResultsForm::Set => elements(history, &options),
        ResultsForm::Counter => counter(history, &options),
        ResultsForm::Log => log(history),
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

fn echo(history: &History) -> Entries {
    let operations = history.operations();
    let wrong = operations.filter(|it| it.outcome == Outcome::Ok && it.output != it.input);
    let error = |it: Operation<'_>| map([("expected", value(it.input)), ("received", value(it.output))]);
    vec![("errors", list(wrong.take(EXAMPLES_MAX).map(error)))]
}

fn unique_ids(history: &History) -> Entries {
    let mut ids: BTreeMap<&Value, usize> = BTreeMap::new();
    for operation in history.operations().filter(|it| it.outcome == Outcome::Ok) {
        *ids.entry(operation.output).or_default() += 1;
    }
    let duplicated = ids.iter().filter(|(_, count)| **count > 1);
    let examples = duplicated.clone().take(EXAMPLES_MAX);
    let ends = [ids.keys().next(), ids.keys().next_back()];
    vec![
        ("attempted-count", atom(history.len())),
        ("acknowledged-count", atom(ids.values().sum::<usize>())),
        ("duplicated-count", atom(duplicated.count())),
        (
            "duplicated",
            Edn::Map(examples.map(|(id, count)| (value(id), atom(count))).collect()),
        ),
        (
            "range",
            vector(ends.map(|id| id.map_or(atom("nil"), |id| value(id)))),
        ),
    ]
}

fn elements(history: &History, options: &Options) -> Option<Entries> {
    let result = eventual::set(history, options).ok()?;
    let those =
        |is: &dyn Fn(&Element) -> bool| result.elements.iter().filter(|it| is(it)).collect::<Vec<_>>();
    let values = |elements: &[&Element]| list(elements.iter().map(|it| value(&it.value)));
    let latencies = |name, fate| {
        let quantile = |quantile: f64| Some((atom(quantile), atom(result.latency_ms(fate, quantile)?)));
        let quantiles = [0.0, 0.5, 0.95, 0.99, 1.0].into_iter().map(quantile);
        Some((name, Edn::Map(quantiles.collect::<Option<_>>()?)))
    };
    let [lost, never_read, unexpected] =
        [Fate::Lost, Fate::NeverRead, Fate::Unexpected].map(|fate| those(&|it| it.fate == fate));
    let duplicated = those(&|it| it.is_duplicated);
    let stale = those(&|it| it.fate == Fate::Stable && it.latency_ms > Some(0));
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
        ("stable-count", atom(result.count(Fate::Stable))),
        ("stale-count", atom(stale.len())),
        ("stale", values(&stale)),
        ("never-read-count", atom(never_read.len())),
    ];
    entries.extend(latencies("lost-latencies", Fate::Lost));
    entries.extend(latencies("stable-latencies", Fate::Stable));
    entries.extend([
        ("attempt-count", atom(those(&|it| it.add.is_some()).len())),
        ("never-read", values(&never_read)),
        ("unexpected", values(&unexpected)),
        ("duplicated", multiplicities(history, &duplicated)),
    ]);
    Some(entries)
}

/// How often each of these elements was in one read, at most.
fn multiplicities(history: &History, elements: &[&Element]) -> Edn {
    let mut most: BTreeMap<&Value, usize> = elements.iter().map(|it| (&it.value, 0)).collect();
    for operation in history
        .operations()
        .filter(|it| it.f == "read" && !elements.is_empty())
    {
        let Value::List(read) = operation.output else {
            continue;
        };
        let mut repeated: Vec<_> = read.iter().filter(|it| most.contains_key(it)).collect();
        repeated.sort_unstable();
        for same in repeated.chunk_by(|a, b| a == b) {
            most.entry(same[0])
                .and_modify(|most| *most = same.len().max(*most));
        }
    }
    Edn::Map(
        most.into_iter()
            .map(|(it, count)| (value(it), atom(count)))
            .collect(),
    )
}

fn counter(history: &History, options: &Options) -> Option<Entries> {
    let counter = eventual::counter(history, options)
        .ok()?
        .counters
        .into_iter()
        .next()?;
    let errors = counter.errors.iter().filter_map(|&id| history.get(id));
    let ranges = counter.acceptable.iter();
    Some(vec![
        (
            "errors",
            if counter.errors.is_empty() {
                atom("nil")
            } else {
                list(errors.map(operation))
            },
        ),
        ("final-reads", list(counter.final_reads.iter().map(atom))),
        (
            "acceptable",
            list(ranges.map(|(least, most)| vector([least, most].map(atom)))),
        ),
    ])
}

fn log(history: &History) -> Option<Entries> {
    let analysis = kafka_log::analyse(history).ok()?;
    let seconds = |ns: u64| float(ns as f64 / 1e9);
    let lag = analysis.worst_lag.map_or(atom("nil"), |it| {
        map([
            ("time", seconds(it.time)),
            ("process", atom(it.process)),
            ("key", value(it.key)),
            ("lag", seconds(it.lag)),
        ])
    });
    let errors = analysis.errors.iter();
    let bad = errors.clone().filter(|it| !it.is_allowed);
    let mut entries = vec![
        ("worst-realtime-lag", lag),
        ("bad-error-types", list(bad.map(|it| keyword(it.name)))),
        ("error-types", list(errors.clone().map(|it| keyword(it.name)))),
    ];
    entries.extend(errors.map(|it| {
        let stories = list(it.examples.iter().map(|example| string(&example.story)));
        (it.name, map([("count", atom(it.count)), ("errs", stories)]))
    }));
    Some(entries)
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
