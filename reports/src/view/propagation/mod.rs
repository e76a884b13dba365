//! The data for the picture of systems that may be late: how far behind each node was, and what was lost during which fault.
//! [`lag_and_loss`] takes both from the checker's results. Here they are reduced to a size that does not depend on the history's.

mod lag_and_loss;

use std::collections::BTreeMap;

use partita_checker::Verdict;
use serde::Serialize;

use self::lag_and_loss::{Loss, Samples};
use super::faults::Band;
use super::seconds;
use crate::load_run::Run;
use crate::{display, history_queries};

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
    title: &'static str,
    /// What the bars mean.
    lead: &'static str,
    /// Whether heights are seconds, and not plain numbers.
    is_time: bool,
    /// What a mark means: `lost`.
    loss: &'static str,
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

/// None if no check of the run has such a picture, or the history has no times.
pub(super) fn propagation(run: &Run, bands: &[Band], end_ns: u64) -> Option<Propagation> {
    let mut checks = run
        .summary
        .checks
        .iter()
        .filter(|_| history_queries::is_timed(&run.history));
    let (check, samples) =
        checks.find_map(|check| Some((check, lag_and_loss::of(&check.model, &run.history)?)))?;
    let lanes = lanes(&samples, end_ns);
    let mut losses = loss_rows(&samples, bands);
    let losses_left_out = losses
        .drain(ROWS_MAX.min(losses.len())..)
        .map(|row| row.count)
        .sum();
    (!lanes.is_empty()).then_some(Propagation {
        title: samples.words.title,
        lead: samples.words.lead,
        is_time: samples.words.is_time,
        loss: match check.verdict {
            Verdict::NotExercised => "late or lost",
            _ => samples.words.loss,
        },
        to: seconds(end_ns),
        buckets: BUCKETS,
        lanes,
        losses,
        losses_left_out,
    })
}

fn lanes(samples: &Samples, end_ns: u64) -> Vec<Lane> {
    let bucket = |ns: u64| (ns / (end_ns / BUCKETS + 1)).min(BUCKETS - 1);
    // `n2` comes before `n10`.
    let mut order: Vec<usize> = (0..samples.nodes.len()).collect();
    order.sort_by_key(|&node| (samples.nodes[node].len(), &samples.nodes[node]));
    let mut lane_of = vec![0; order.len()];
    for (place, &node) in order.iter().enumerate() {
        lane_of[node] = place.min(LANES_MAX - 1);
    }
    let mut sizes = vec![BTreeMap::<u64, Vec<f32>>::new(); order.len().min(LANES_MAX)];
    for &(node, ns, size) in &samples.sizes {
        sizes[lane_of[node]].entry(bucket(ns)).or_default().push(size);
    }
    let mut lost = vec![BTreeMap::<u64, usize>::new(); sizes.len()];
    for loss in &samples.losses {
        for &node in &loss.nodes {
            *lost[lane_of[node]].entry(bucket(loss.ns)).or_default() += 1;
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
                _ => display::clip(&samples.nodes[order[place]], 40),
            },
            bars: sizes.into_iter().map(bar).collect(),
            lost: lost.into_iter().collect(),
        });
    lanes.collect()
}

/// The losses by fault, the largest first.
fn loss_rows(samples: &Samples, bands: &[Band]) -> Vec<LossRow> {
    let mut groups: BTreeMap<Option<(usize, bool)>, Vec<&Loss>> = BTreeMap::new();
    for loss in &samples.losses {
        let at = seconds(loss.ns);
        let begun = bands.partition_point(|band| band.from <= at);
        let during = bands[..begun]
            .iter()
            .rposition(|band| band.in_force && at <= band.to);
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
    let named = |names: &mut dyn ExactSizeIterator<Item = &str>| {
        let more = if names.len() > NAMED_MAX { ", …" } else { "" };
        let names: Vec<String> = names
            .take(NAMED_MAX)
            .map(|name| display::clip(name, 40))
            .collect();
        names.join(", ") + more
    };
    let row = |(fault, mut losses): (Option<(usize, bool)>, Vec<&Loss>)| {
        losses.sort_by_key(|loss| loss.ns);
        let nodes = losses
            .iter()
            .flat_map(|loss| &loss.nodes)
            .map(|&node| samples.nodes[node].as_str());
        let nodes: std::collections::BTreeSet<_> = nodes.map(|name| (name.len(), name)).collect();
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
            nodes: named(&mut nodes.into_iter().map(|(_, name)| name)),
            examples: named(&mut losses.iter().map(|loss| loss.what.as_str())),
        }
    };
    let mut rows: Vec<LossRow> = groups.into_iter().map(row).collect();
    rows.sort_by_key(|row| std::cmp::Reverse(row.count));
    rows
}

#[cfg(test)]
mod tests {
    use partita_checker::Analysis;
    use partita_history::{Call, History, Value};

    use super::*;

    const SECOND: u64 = 1_000_000_000;

    /// The picture of calls that each take a nanosecond, with one partition from 4 s to 6 s.
    fn picture(model: &str, calls: Vec<Call>) -> serde_json::Value {
        let mut run = Run {
            history: History::from_calls(calls).unwrap(),
            ..Run::default()
        };
        run.summary.checks.push(Analysis {
            model: model.into(),
            ..Analysis::default()
        });
        let faults = br#"{"process":"nemesis","type":"fault","f":"partition","time":4000000000,"value":{"phase":"injected","outcome":"took","started":4000000000}}
{"process":"nemesis","type":"fault","f":"partition","time":6000000000,"value":{"phase":"healed","outcome":"took"}}
"#;
        let bands = super::super::faults::bands(
            &partita_history::jsonl::read(&faults[..], false).unwrap(),
            15 * SECOND,
        );
        serde_json::to_value(propagation(&run, &bands, 15 * SECOND - 1)).unwrap()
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
