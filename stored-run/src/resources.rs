//! `resources.jsonl`: the memory, descriptors and threads of each node over time, and the growth in it that may be a leak.

use std::collections::BTreeMap;

use partita_checker::findings::Series;
use partita_history::FaultEvent;
use partita_history::Injection;
use serde::{Deserialize, Serialize};

/// A pool or a cache grows with the first faults, too.
const FAULTS_MIN: usize = 3;
/// A node reacts to a healing within so many nanoseconds.
const AFTERMATH: u64 = 1_000_000_000;

/// What the processes of a node used at one time.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Sample {
    /// Nanoseconds since the start of the run.
    pub time: u64,
    /// Which node.
    pub node: String,
    /// It changes with each restart.
    pub pid: i32,
    /// Resident, without mapped files.
    pub memory_bytes: u64,
    /// Open files and sockets.
    pub descriptors: u64,
    /// Of all its processes.
    pub threads: u64,
}

struct Resource {
    title: &'static str,
    /// It follows a number.
    unit: &'static str,
    amount: fn(&Sample) -> f64,
    /// Clients that reconnect, pools and garbage collectors explain a smaller growth.
    growth_min: f64,
}

const RESOURCES: [Resource; 3] = [
    Resource {
        title: "Memory",
        unit: "MB of memory",
        amount: |it| (it.memory_bytes / 100_000) as f64 / 10.0,
        growth_min: 100.0,
    },
    Resource {
        title: "Descriptors",
        unit: "descriptors",
        amount: |it| it.descriptors as f64,
        growth_min: 50.0,
    },
    Resource {
        title: "Threads",
        unit: "threads",
        amount: |it| it.threads as f64,
        growth_min: 50.0,
    },
];

/// One for each resource.
pub fn series(samples: &[Sample]) -> impl Iterator<Item = Series> {
    RESOURCES.iter().map(move |resource| {
        let mut series = Series::default();
        series.title = resource.title.into();
        series.description = format!("How many {} the processes of each node held.", resource.unit);
        for it in samples {
            series
                .lanes
                .entry(it.node.clone())
                .or_default()
                .push((it.time, (resource.amount)(it)));
        }
        series
    })
}

/// Says what grew with the faults and stayed until the process ended, if anything did.
pub fn leaks(samples: &[Sample], events: &[FaultEvent]) -> Option<String> {
    let applied = Injection::all(events).filter(Injection::was_applied);
    let by_id = BTreeMap::from_iter(applied.map(|it| (it.event.value.id, it.possible())));
    let faults = Vec::from_iter(
        by_id
            .values()
            .map(|it| (it.start, it.end.saturating_add(AFTERMATH))),
    );
    let mut processes = BTreeMap::<_, Vec<_>>::new();
    for sample in samples {
        processes
            .entry((&sample.node, sample.pid))
            .or_default()
            .push(sample);
    }
    let mut found = BTreeMap::new();
    for ((node, _), samples) in processes {
        for resource in &RESOURCES {
            let points = samples
                .iter()
                .map(|it| (it.time, (resource.amount)(it)))
                .collect();
            if let Some((from, to)) =
                growth(points, &faults).filter(|(from, to)| to - from >= resource.growth_min.max(from / 2.0))
            {
                found.insert(
                    (resource.title, node),
                    format!("{node} from {from:.0} to {to:.0} {}", resource.unit),
                );
            }
        }
    }
    let found = found.into_values().reduce(|all, next| format!("{all}, {next}"))?;
    Some(format!(
        "nodes grew with the faults and stayed so after healing, which may be a leak: {found}"
    ))
}

/// The first and the last level of one process, if it rose under several faults, and far more slowly without any.
fn growth(mut points: Vec<(u64, f64)>, faults: &[(u64, u64)]) -> Option<(f64, f64)> {
    // Only what is never given back counts.
    for at in (1..points.len()).rev() {
        points[at - 1].1 = points[at - 1].1.min(points[at].1);
    }
    let (&(began, _), &(ended, _)) = (points.first()?, points.last()?);
    let place = |time| points.partition_point(|it| it.0 <= time).saturating_sub(1);
    let met = faults.iter().filter(|&&(from, to)| began <= from && to <= ended);
    let met = Vec::from_iter(met.map(|&(from, to)| place(from)..place(to)));
    // A process grows as it starts, and what the last fault took has had no time to be given back.
    let (first, last) = (
        met.iter().map(|it| it.start).min()?,
        met.iter().map(|it| it.end).max()?,
    );
    let mut is_faulty = vec![false; points.len()];
    faults
        .iter()
        .for_each(|&(from, to)| is_faulty[place(from)..place(to.max(from))].fill(true));
    let rate = |faulty| {
        let steps = Vec::from_iter((first..points.len() - 1).filter(|&at| is_faulty[at] == faulty));
        steps
            .iter()
            .map(|&at| points[at + 1].1 - points[at].1)
            .sum::<f64>()
            / steps.len().max(1) as f64
    };
    let rises = met
        .iter()
        .filter(|it| points[it.end].1 > points[it.start].1)
        .count();
    (rises >= FAULTS_MIN && rate(true) > 2.0 * rate(false)).then(|| (points[first].1, points[last].1))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn growth_counts_if_it_follows_the_faults_and_stays() {
        let faults = [(8, 12), (18, 22), (28, 32)];
        let of =
            |level: fn(u64) -> u64| growth((0..40).map(|time| (time, level(time) as f64)).collect(), &faults);
        assert_eq!(of(|time| 10 + time / 10 * 40), Some((10.0, 130.0)));
        assert_eq!(of(|time| 10 + time * 4), None, "it follows the load");
        assert_eq!(
            of(|time| if time < 35 { 10 + time / 10 * 40 } else { 10 }),
            None,
            "it is given back"
        );
        assert_eq!(
            of(|time| if time < 10 { 10 } else { 200 }),
            None,
            "a pool has filled"
        );
    }
}
