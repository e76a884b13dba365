//! The data for the picture of systems that may be late: how far behind each node was, and what was lost during which fault.
//! Both come from the findings of a check. Here they are reduced to a size that does not depend on the history's.

use std::collections::{BTreeMap, BTreeSet};

use partita_checker::findings::{Fate, Findings, Item, Series};
use partita_stored_run::history_queries;
use serde::Serialize;

use super::faults::Band;
use super::seconds;
use crate::report::Report;
use crate::{display, item_table};

const CHARTS_MAX: usize = 8;
/// The columns of the picture.
const BUCKETS: u64 = 150;
/// More lanes than these are drawn as one.
const LANES_MAX: usize = 32;
/// The most rows of the table of losses, and the most that a row names.
const ROWS_MAX: usize = 20;
const NAMED_MAX: usize = 8;
/// A loss is put down to a fault that began this soon after it, in seconds: replication was probably still under way.
const SOON: f64 = 1.0;

#[derive(Serialize)]
pub(super) struct Propagation {
    title: String,
    /// What the bars mean.
    lead: String,
    /// Whether heights are seconds, and not plain numbers.
    is_time: bool,
    /// What a mark means: `lost`. None if losses are marked in another chart.
    loss: Option<String>,
    /// The end of the time axis, in seconds, and the number of buckets on it.
    to: f64,
    buckets: u64,
    lanes: Vec<Lane>,
    losses: Vec<LossRow>,
    losses_left_out: usize,
}

#[derive(Serialize)]
struct Lane {
    name: String,
    /// For each bucket with samples: its index, their median and their greatest.
    bars: Vec<(u64, f32, f32)>,
    /// For each bucket with losses: its index, and how many.
    lost: Vec<(u64, usize)>,
}

/// All that was lost around one fault.
#[derive(Serialize)]
struct LossRow {
    fault: String,
    count: usize,
    from: f64,
    to: f64,
    nodes: String,
    examples: String,
}

/// A lost item that has a place on the time axis.
struct Loss<'a> {
    ns: u64,
    item: &'a Item,
}

/// One for each series that has lanes; none if the history has no times.
pub(super) fn charts(run: &Report<'_>, bands: &[Band], end_ns: u64) -> Vec<Propagation> {
    let checks = run
        .all_findings()
        .filter(|_| history_queries::is_timed(&run.history));
    let charts = checks.flat_map(|findings| {
        let series = findings.series.iter().enumerate();
        series.filter_map(move |(at, series)| chart(series, (at == 0).then_some(findings), bands, end_ns))
    });
    charts.take(CHARTS_MAX).collect()
}

/// A chart over time for each resource of the nodes.
pub(super) fn of_resources(run: &Report<'_>, end_ns: u64) -> Vec<Propagation> {
    partita_stored_run::resources::series(&run.cause_files.resources)
        .filter_map(|it| chart(&it, None, &[], end_ns))
        .collect()
}

/// The losses of `marked` are marked in it.
fn chart(series: &Series, marked: Option<&Findings>, bands: &[Band], end_ns: u64) -> Option<Propagation> {
    let items = marked
        .iter()
        .flat_map(|it| &it.items)
        .filter(|it| it.fate.is_loss());
    let losses: Vec<Loss<'_>> = items
        .filter_map(|item| {
            Some(Loss {
                ns: item.time_ns?,
                item,
            })
        })
        .collect();
    let lanes = lanes(series, &losses, end_ns);
    let mut rows = loss_rows(&losses, bands);
    rows.truncate(ROWS_MAX);
    let listed: usize = rows.iter().map(|row| row.count).sum();
    let clip = |text: &str| display::clip(text, display::WHY_CHARS_MAX);
    (!lanes.is_empty()).then(|| Propagation {
        title: clip(&series.title),
        lead: clip(&series.description),
        is_time: series.is_time,
        loss: marked.map(|_| clip(series.loss_label.as_deref().unwrap_or("lost"))),
        to: seconds(end_ns),
        buckets: BUCKETS,
        lanes,
        losses: rows,
        losses_left_out: marked.map_or(0, |it| it.count(Fate::is_loss)) - listed,
    })
}

/// Each name once, and `n2` before `n10`.
fn in_order<'a>(names: impl Iterator<Item = &'a String>) -> Vec<&'a str> {
    let mut sorted = BTreeSet::new();
    sorted.extend(names.map(|name| (name.len(), name.as_str())));
    sorted.into_iter().map(|(_, name)| name).collect()
}

fn lanes(series: &Series, losses: &[Loss<'_>], end_ns: u64) -> Vec<Lane> {
    let bucket = |ns: u64| (ns / (end_ns / BUCKETS + 1)).min(BUCKETS - 1);
    let order = in_order(
        series
            .lanes
            .keys()
            .chain(losses.iter().flat_map(|it| &it.item.nodes)),
    );
    let lane_of = |name: &str| {
        order
            .partition_point(|it| (it.len(), *it) < (name.len(), name))
            .min(LANES_MAX - 1)
    };
    let mut sizes = vec![BTreeMap::<u64, Vec<f32>>::new(); order.len().min(LANES_MAX)];
    for (node, points) in &series.lanes {
        let lane = &mut sizes[lane_of(node)];
        for &(ns, size) in points {
            lane.entry(bucket(ns))
                .or_default()
                .push((size as f32).clamp(f32::MIN, f32::MAX));
        }
    }
    let mut lost = vec![BTreeMap::<u64, usize>::new(); sizes.len()];
    for loss in losses {
        for node in &loss.item.nodes {
            *lost[lane_of(node)].entry(bucket(loss.ns)).or_default() += 1;
        }
    }
    let bar = |(bucket, mut sizes): (u64, Vec<f32>)| {
        sizes.sort_unstable_by(f32::total_cmp);
        (bucket, sizes[sizes.len() / 2], sizes[sizes.len() - 1])
    };
    let lanes = sizes
        .into_iter()
        .zip(lost)
        .enumerate()
        .map(|(place, (sizes, lost))| Lane {
            name: match order.len() - place {
                others @ 2.. if place == LANES_MAX - 1 => format!("{others} others"),
                _ => display::clip(order[place], 40),
            },
            bars: sizes.into_iter().map(bar).collect(),
            lost: lost.into_iter().collect(),
        });
    lanes.collect()
}

/// The losses by fault, the largest first.
fn loss_rows(losses: &[Loss<'_>], bands: &[Band]) -> Vec<LossRow> {
    let mut groups: BTreeMap<Option<(usize, bool)>, Vec<&Loss<'_>>> = BTreeMap::new();
    for loss in losses {
        let at = seconds(loss.ns);
        let begun = bands.partition_point(|band| band.from <= at);
        let during = bands[..begun]
            .iter()
            .rposition(|band| band.in_force && at <= band.gone);
        let before = || {
            bands[begun..]
                .iter()
                .take_while(|band| band.from <= at + SOON)
                .position(|band| band.in_force)
        };
        let fault = during
            .map(|band| (band, true))
            .or_else(|| Some((begun + before()?, false)));
        groups.entry(fault).or_default().push(loss);
    }
    let named = |names: &mut dyn ExactSizeIterator<Item = String>| {
        let more = if names.len() > NAMED_MAX { ", …" } else { "" };
        let names: Vec<String> = names
            .take(NAMED_MAX)
            .map(|name| display::clip(&name, 40))
            .collect();
        names.join(", ") + more
    };
    let row = |(fault, mut losses): (Option<(usize, bool)>, Vec<&Loss<'_>>)| {
        losses.sort_by_key(|loss| loss.ns);
        let nodes = in_order(losses.iter().flat_map(|loss| &loss.item.nodes));
        LossRow {
            fault: match fault {
                Some((band, true)) => format!("during {}", bands[band].label()),
                Some((band, false)) => format!("just before {}", bands[band].label()),
                None if bands.is_empty() => "no fault is recorded".to_owned(),
                None => "no fault was in force".to_owned(),
            },
            count: losses.len(),
            from: seconds(losses[0].ns),
            to: seconds(losses[losses.len() - 1].ns),
            nodes: named(&mut nodes.into_iter().map(str::to_owned)),
            examples: named(&mut losses.iter().map(|loss| item_table::name_with_key(loss.item))),
        }
    };
    let mut rows: Vec<LossRow> = groups.into_iter().map(row).collect();
    rows.sort_by_key(|row| std::cmp::Reverse(row.count));
    rows
}

#[cfg(test)]
mod tests {
    use partita_checker::{Model, Options};
    use partita_history::{Call, History, Value};
    use partita_stored_run::Run;

    use super::*;

    const SECOND: u64 = 1_000_000_000;

    /// The picture of calls that each take a nanosecond, with one partition from 4 s to 6 s.
    fn picture(model: &str, calls: Vec<Call>) -> serde_json::Value {
        let mut run = Run {
            history: History::from_calls(calls).unwrap(),
            ..Run::default()
        };
        let model = Model::by_name(model).unwrap();
        let (check, _, findings) = partita_checker::Check::new(&run.history, model, &Options::default())
            .run(&|| false)
            .unwrap();
        run.summary.checks.push(check);
        let faults = br#"{"process":"nemesis","type":"fault","f":"partition","time":4000000000,"value":{"phase":"injected","outcome":"took","started":4000000000}}
{"process":"nemesis","type":"fault","f":"partition","time":6000000000,"value":{"phase":"healed","outcome":"took"}}
"#;
        let bands = super::super::faults::bands(
            &partita_history::jsonl::read(&faults[..], false).unwrap(),
            &Default::default(),
            15 * SECOND,
        );
        let findings = [findings];
        let [new, old] = [Report::new(&run, &findings), Report::of(&run)]
            .map(|it| serde_json::to_value(&charts(&it, &bands, 15 * SECOND - 1)[0]).unwrap());
        assert_eq!(new, old, "a run without stored findings has the same picture");
        new
    }

    fn call(node: &str, second: u64, f: &str, value: impl Into<Value>) -> Call {
        Call::new(
            node[1..].parse().unwrap(),
            second * SECOND..second * SECOND + 1,
            f,
            value,
        )
        .via(node)
    }

    #[test]
    fn an_element_that_is_late_has_a_bar_and_one_that_is_lost_has_its_fault() {
        let read = |node, second, found: &[i64]| {
            call(node, second, "read", ()).returned(Value::List(found.iter().map(|&it| it.into()).collect()))
        };
        let calls = vec![
            call("n1", 1, "add", 7),
            read("n2", 3, &[]),
            call("n1", 5, "add", 8),
            read("n1", 12, &[7, 8]),
            read("n2", 12, &[7]),
        ];
        let picture = picture("eventual-set", calls);
        assert_eq!(
            picture["lanes"][1],
            serde_json::json!({"name": "n2", "bars": [[10, 2.0, 2.0]], "lost": [[50, 1]]})
        );
        let row = &picture["losses"][0];
        assert_eq!(
            [&row["fault"], &row["nodes"], &row["examples"]],
            ["during partition", "n2", "8"]
        );
    }

    #[test]
    fn counters_and_queues_have_pictures_too() {
        let read = |node, second, count: i64| call(node, second, "read", ()).returned(count);
        let counter = picture(
            "eventual-counter",
            vec![call("n1", 1, "add", 5), read("n2", 2, 0), read("n2", 12, 3)],
        );
        assert_eq!(
            counter["lanes"][0]["bars"],
            serde_json::json!([[20, 5.0, 5.0], [120, 2.0, 2.0]])
        );
        assert_eq!(counter["losses"][0]["count"], 1);
        let calls = vec![
            call("n1", 1, "enqueue", 7),
            call("n1", 3, "enqueue", 8),
            call("n2", 11, "dequeue", ()).returned(7),
            call("n2", 12, "dequeue", ()),
        ];
        let queue = picture("eventual-queue", calls);
        assert_eq!(queue["losses"][0]["fault"], "just before partition");
    }

    #[test]
    fn the_picture_of_many_nodes_and_losses_is_small() {
        let adds = (0..3_000).map(|element| call("n0", element % 10, "add", element as i64));
        let reads = (1..100)
            .map(|node| call(&format!("n{node}"), 12, "read", ()).returned(Value::List(vec![0.into()])));
        let picture = picture("eventual-set", adds.chain(reads).collect());
        assert_eq!(picture["lanes"][LANES_MAX - 1]["name"], "68 others");
        assert!(picture.to_string().len() < 10_000);
    }
}
