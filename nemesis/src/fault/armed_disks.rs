//! A failpoint on the disks of some nodes, and what the search of crash points learns from it.

use std::time::{Duration, Instant};

use partita_generator::Random;
use partita_history::printable;

use crate::cluster::Cluster;
use crate::crash_points::candidates::{Wait, choose};
use crate::crash_points::{TEST_CASE, in_test_cases};
use crate::disk::{
    Awaited, Candidates, ChosenCall, CrashPoint, FilePattern, Files, Progress, Reached, file_kind,
};

const POLL_INTERVAL: Duration = Duration::from_millis(5);

/// Dropping it lets the calls go on.
pub(super) struct Armed<'a> {
    cluster: &'a Cluster,
    fault: u64,
    nodes: Vec<usize>,
    pub(super) since: Instant,
    /// What the nodes are doing.
    activity: String,
    /// The crash points that others yield to.
    preferred: Vec<CrashPoint>,
}

pub(super) struct HeldCall {
    pub(super) node: usize,
    pub(super) reached: Reached,
}

impl HeldCall {
    /// The call by the kind of its file, if the failpoint has left that to chance.
    pub(super) fn named(&self) -> Option<ChosenCall> {
        let Reached {
            chosen, file, point, ..
        } = &self.reached;
        match chosen.files {
            Files::Nth(1) if chosen.previous.is_none() => Some(ChosenCall {
                files: Files::Matching(FilePattern::new(&file_kind(file))),
                ..chosen.clone()
            }),
            _ => point.is_some().then(|| chosen.clone()),
        }
    }

    /// Counts a visit by this fault if the search chose the call, and returns whether it did.
    pub(super) fn count_visit(&self, cluster: &Cluster, fault: &str) -> bool {
        let Some(point) = &self.reached.point else {
            return false;
        };
        cluster
            .crash_points()
            .update(point, |it| it.visit(fault, self.reached.chosen.is_after));
        true
    }
}

impl<'a> Armed<'a> {
    fn new(
        cluster: &'a Cluster,
        fault: u64,
        nodes: &[usize],
        awaited: &Awaited,
        activity: &str,
    ) -> Armed<'a> {
        for &node in nodes {
            cluster.node(node).arm_failpoint(fault, awaited.clone());
        }
        Armed {
            cluster,
            fault,
            nodes: nodes.to_vec(),
            since: Instant::now(),
            activity: activity.into(),
            preferred: Vec::new(),
        }
    }

    pub(super) fn at_call(
        cluster: &'a Cluster,
        fault: u64,
        nodes: &[usize],
        chosen: &ChosenCall,
    ) -> Armed<'a> {
        Armed::new(cluster, fault, nodes, &Awaited::Call(chosen.clone()), "")
    }

    /// Arms the disks only to note crash points. No call is held.
    pub(super) fn watching(cluster: &'a Cluster, fault: u64, nodes: &[usize], activity: &str) -> Armed<'a> {
        Armed::new(
            cluster,
            fault,
            nodes,
            &Awaited::AnyOf(Candidates::default()),
            activity,
        )
    }

    pub(super) fn at_crash_points(
        cluster: &'a Cluster,
        fault: u64,
        nodes: &[usize],
        wait: Wait<'_>,
        rng: &mut Random,
    ) -> Armed<'a> {
        let (candidates, preferred) = match wait.activity {
            TEST_CASE => (
                in_test_cases::choose(&cluster.crash_points().all, wait, rng),
                Vec::new(),
            ),
            _ => choose(&cluster.crash_points().all, wait, rng),
        };
        let mut armed = Armed::new(cluster, fault, nodes, &Awaited::AnyOf(candidates), wait.activity);
        armed.preferred = preferred;
        armed
    }

    fn progress(&self) -> impl Iterator<Item = (usize, Progress)> {
        self.nodes
            .iter()
            .map(|&node| (node, self.cluster.node(node).failpoint_progress(self.fault)))
    }

    pub(super) fn held(&self) -> Vec<HeldCall> {
        let held = self.progress().filter(|(_, it)| it.is_held);
        held.filter_map(|(node, it)| {
            Some(HeldCall {
                node,
                reached: it.reached?,
            })
        })
        .collect()
    }

    pub(super) async fn until_held(&self) {
        while self.held().is_empty() {
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }

    pub(super) fn is_reached(&self) -> bool {
        self.progress().any(|(_, it)| it.reached.is_some())
    }

    pub(super) fn most_calls(&self) -> usize {
        self.progress().map(|(_, it)| it.calls).max().unwrap_or(0)
    }

    /// Says at which calls nodes are held.
    pub(super) fn describe(&self, held: &[HeldCall]) -> String {
        let describe = |HeldCall { node, reached }: &HeldCall| {
            let Reached { chosen, file, .. } = reached;
            let file = match file.to_string_lossy() {
                file if file.is_empty() => "the data directory".into(),
                file => file,
            };
            let mut text = format!(
                "{} {} {} of {file}",
                chosen.side(),
                chosen.call.name(),
                chosen.number
            );
            text.extend(chosen.previous.iter().map(|previous| format!(" {previous}")));
            text.extend((self.nodes.len() > 1).then(|| format!(" on {}", self.cluster.name(*node))));
            printable(&text).to_string()
        };
        Vec::from_iter(held.iter().map(describe)).join(" and ")
    }
}

impl Drop for Armed<'_> {
    fn drop(&mut self) {
        let mut has_come = false;
        for &node in &self.nodes {
            for (point, count) in self.cluster.node(node).disarm_failpoint(self.fault) {
                has_come |= self.preferred.contains(&point);
                self.cluster.crash_points().update(&point, |it| {
                    *it.seen.entry(self.activity.clone()).or_default() += count
                });
            }
        }
        let waited_ms = self.since.elapsed().as_millis() as u64;
        for point in self.preferred.iter().filter(|_| !has_come) {
            self.cluster
                .crash_points()
                .update(point, |it| it.awaited_ms += waited_ms);
        }
    }
}
