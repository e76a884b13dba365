//! Polls the status of the nodes: for the record and the metrics of a run, for the roles that faults aim at, and to know when
//! the cluster is healthy.

mod not_ready;

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io::Write;
use std::path::Path;
use std::sync::{Arc, Mutex, Weak};
use std::time::Duration;

use anyhow::Context;
use futures_util::future::{join_all, try_join_all};
use partita_consensus::GROUPS_MAX;
use partita_history::printable;
use partita_nemesis::fault;
use partita_stored_run::node_record::{Event, LEADER, Sample};
use partita_stored_run::{Metric, RunFile, timeline};
use partita_target::ByGroup;
use partita_targets::{BoxFuture, Checksum, Node, Observer, Role, Status, Target};
use rand::seq::IteratorRandom as _;
use tokio::sync::watch;
use tokio::task::JoinHandle;
use tokio::time::Instant;

use super::line_counter::LineCounter;
use super::readiness::{Answer, Latest};
use super::replica_progress::Progress;
use crate::run::lock;
use crate::run::observe::recorder::Recorder;

/// How often nodes are asked: several times within an election timeout.
const PERIOD: Duration = Duration::from_millis(200);
/// How many characters of an error are recorded.
const ERROR_MAX: usize = 200;

/// Asks the nodes for their status, and keeps what it learns.
pub(crate) struct StatusPoller {
    pub(crate) observer: Box<dyn Observer>,
    cluster: Arc<Vec<Node>>,
    fixed_roles: &'static [Role],
    /// Whether a healthy cluster has a leader.
    has_leader: bool,
    has_definition: bool,
    has_groups: bool,
    /// By node, if they tell of installed snapshots only in their logs.
    pub(super) logged_snapshots: BTreeMap<usize, LineCounter>,
    seen: Mutex<Seen>,
}

/// The members of a group, and the list of members that each of them has given.
pub(crate) type MemberLists = (Vec<String>, Vec<Vec<String>>);

struct Seen {
    latest: Latest,
    /// How many snapshots each node has installed since its last start.
    installed: BTreeMap<usize, u64>,
    installed_in_all: Option<u64>,
    progress: Progress,
    /// By node, and then by group. The group without a name stands for the node itself.
    wellness: Vec<ByGroup<Wellness>>,
    /// When each node was last asked.
    asked_at: BTreeMap<usize, Instant>,
    /// The group that faults aim at. It stays while one of them holds it.
    aimed: String,
    held: Option<Weak<str>>,
    drawn: BTreeSet<String>,
}

/// When a replica last answered and knew a leader, if there is to be one; and when it first did not after that.
#[derive(Clone, Copy, Default)]
struct Wellness {
    well_at: Option<u64>,
    unwell_since: Option<u64>,
}

/// Metrics that are being recorded.
pub(crate) struct Recording {
    stop: watch::Sender<bool>,
    task: JoinHandle<anyhow::Result<()>>,
}

impl Recording {
    /// Ends the recording.
    ///
    /// # Errors
    /// When metrics could not be written.
    pub(crate) async fn stop(self) -> anyhow::Result<()> {
        self.stop.send_replace(true);
        self.task.await.context("the metrics panicked")?
    }
}

impl StatusPoller {
    /// No node was asked yet.
    pub(crate) fn new(observer: Box<dyn Observer>, cluster: Arc<Vec<Node>>, target: &dyn Target) -> Self {
        let seen = Seen {
            latest: Latest::new(Arc::clone(&cluster), target.facts().has_groups),
            installed: BTreeMap::new(),
            installed_in_all: None,
            progress: Progress::new(cluster.iter().map(|node| &node.name)),
            wellness: vec![partita_target::of_only_group(Wellness::default()); cluster.len()],
            asked_at: BTreeMap::new(),
            aimed: String::new(),
            held: None,
            drawn: BTreeSet::new(),
        };
        StatusPoller {
            observer,
            cluster,
            fixed_roles: target.facts().roles,
            has_leader: target.facts().has_leader,
            has_definition: target.facts().definition.is_some(),
            has_groups: target.facts().has_groups,
            logged_snapshots: BTreeMap::new(),
            seen: Mutex::new(seen),
        }
    }

    /// How many snapshots nodes have installed from others, if they report it. The last ones of a killed node may be missing.
    pub(crate) fn snapshots_installed(&self) -> Option<u64> {
        lock(&self.seen).installed_in_all
    }

    /// Asks a node for its statuses, and adds what its log tells.
    async fn ask(&self, node: usize) -> Answer {
        let mut statuses = self.observer.statuses(node).await?;
        if let Some(counter) = self.logged_snapshots.get(&node) {
            let count = counter.count().ok();
            statuses
                .values_mut()
                .for_each(|it| it.snapshots_installed = count);
        }
        Ok(statuses)
    }

    /// The groups that exist now, each with its members.
    pub(crate) fn groups(&self) -> ByGroup<Vec<usize>> {
        lock(&self.seen).latest.groups()
    }

    /// The sorted lists that were last given, of each group whose members all have one.
    pub(crate) fn member_lists(&self) -> ByGroup<MemberLists> {
        let latest = &lock(&self.seen).latest;
        let of_group = |(group, members): (String, Vec<usize>)| {
            let list = |&node: &usize| {
                let mut list = latest.status(&group, node)?.members.clone()?;
                list.sort_unstable();
                Some(list)
            };
            let lists = members.iter().map(list).collect::<Option<_>>()?;
            Some((group, (self.names(&members), lists)))
        };
        latest.groups().into_iter().filter_map(of_group).collect()
    }

    pub(crate) fn names(&self, nodes: &[usize]) -> Vec<String> {
        nodes.iter().map(|&it| self.cluster[it].name.clone()).collect()
    }

    /// Counts the snapshots of a status that was polled.
    fn count_snapshots(&self, node: usize, status: &Status) {
        let mut seen = lock(&self.seen);
        if let Some(now) = status.snapshots_installed {
            let before = seen.installed.insert(node, now).unwrap_or(0);
            // A restarted node counts from zero.
            *seen.installed_in_all.get_or_insert(0) += now.checked_sub(before).unwrap_or(now);
        }
    }

    /// Asks for the checksums of each node's replicas, and records them.
    pub(crate) async fn checksums(
        &self,
        recorder: &Recorder,
    ) -> Vec<Result<Option<ByGroup<Checksum>>, String>> {
        let ask = async |node: usize| {
            let sums = self.observer.checksums(node).await;
            if let Ok(Some(sums)) = &sums {
                recorder.all_of_node(&self.cluster[node].name, checksum_events(sums.clone()));
            }
            sums
        };
        join_all((0..self.cluster.len()).map(ask)).await
    }

    /// Asks all nodes at once.
    pub(crate) async fn poll_all(&self) -> Vec<Answer> {
        let answers = join_all((0..self.cluster.len()).map(|node| self.ask(node))).await;
        let latest = &mut lock(&self.seen).latest;
        answers
            .iter()
            .cloned()
            .enumerate()
            .for_each(|(node, it)| latest.note(node, it));
        answers
    }

    /// The current status of each node, as metrics.
    pub(crate) async fn statuses(&self, recorder: &Recorder) -> Vec<Metric> {
        let answers = self.poll_all().await;
        let nodes = self.cluster.iter().zip(answers);
        nodes
            .map(|(node, answer)| metric(recorder.now(), &node.name, &answer))
            .collect()
    }

    /// A node's latest status, in words.
    pub(crate) fn state(&self, node: usize) -> String {
        lock(&self.seen).latest.state(node, self.has_definition)
    }

    /// Starts to record metrics.
    pub(crate) fn start_recording(self: &Arc<Self>, directory: &Path, recorder: &Arc<Recorder>) -> Recording {
        let (stop, stopped) = watch::channel(false);
        let (poller, recorder) = (Arc::clone(self), Arc::clone(recorder));
        let directory = directory.to_owned();
        let task = tokio::spawn(async move {
            let file = RunFile::Metrics
                .create(&directory)
                .context("can't create metrics.jsonl")?;
            // Each node is polled separately, so that one that does not answer doesn't delay the others.
            let polls =
                (0..poller.cluster.len()).map(|node| poller.poll(node, &file, &recorder, stopped.clone()));
            try_join_all(polls).await.context("can't write metrics.jsonl")?;
            Ok(())
        });
        Recording { stop, task }
    }

    async fn poll(
        &self,
        node: usize,
        mut file: &File,
        recorder: &Recorder,
        mut stop: watch::Receiver<bool>,
    ) -> anyhow::Result<()> {
        let mut ticks = tokio::time::interval(PERIOD);
        ticks.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
        let name = &self.cluster[node].name;
        let (mut recorded_blocks, mut had) = (Vec::new(), BTreeSet::new());
        loop {
            tokio::select! {
                biased;
                _ = stop.wait_for(|&stop| stop) => return Ok(()),
                _ = ticks.tick() => {}
            }
            let (asked_at, answer) = (Instant::now(), self.ask(node).await);
            self.follow(node, &answer, recorder.now());
            lock(&self.seen).asked_at.insert(node, asked_at);
            let has = BTreeSet::from_iter(answer.iter().flat_map(ByGroup::keys).cloned());
            // A replica that a running node has dropped begins anew if it comes back.
            let dropped = had.difference(&has).filter(|_| answer.is_ok());
            recorder.all_of_node(
                name,
                dropped
                    .map(|it| Event::Wiped {}.in_group(it))
                    .chain(self.events(&answer)),
            );
            had = has;
            if let Ok(statuses) = &answer {
                statuses
                    .values()
                    .take(1)
                    .for_each(|it| self.count_snapshots(node, it));
                recorder.all_of_node(name, checksum_events(self.observer.checksums_in_status(node)));
                if let Ok(blocks) = self.observer.applied(node).await {
                    let new = blocks.iter().filter(|it| !recorded_blocks.contains(*it));
                    new.cloned()
                        .for_each(|it| recorder.node(name, Event::Applied(it)));
                    recorded_blocks = blocks;
                }
            }
            let metric = metric(recorder.now(), name, &answer);
            lock(&self.seen).latest.note(node, answer);
            let mut line = serde_json::to_vec(&metric)?;
            line.push(b'\n');
            file.write_all(&line)?;
        }
    }

    fn events(&self, answer: &Answer) -> Vec<Event> {
        let statuses = match answer {
            Ok(statuses) => statuses,
            Err(error) => {
                return vec![Event::Silent {
                    error: format!("{:.ERROR_MAX$}", partita_secrets::hide(error)),
                }];
            }
        };
        let of_node = self.has_groups.then(|| Sample {
            applied: statuses
                .values()
                .fold(0, |sum, it| it.applied.saturating_add(sum)),
            ..Sample::default()
        });
        let of_groups = statuses.iter().map(|(group, status)| {
            let sample = Sample {
                role: status.role.clone(),
                term: status.term,
                leader: status.leader.clone(),
                // That of a definition is only a copy.
                commit: if self.has_definition { 0 } else { status.commit },
                applied: status.applied,
                members: status.members.clone(),
            };
            Event::Status(sample).in_group(group)
        });
        of_node.map(Event::Status).into_iter().chain(of_groups).collect()
    }

    /// Whether these nodes answer now. They `must_lead` only if the target has a leader.
    pub(crate) async fn are_ready(&self, nodes: &[usize], must_lead: bool) -> Result<(), String> {
        for &node in nodes {
            let statuses = self.observer.statuses(node).await;
            let waiting = |why| {
                format!(
                    "other {} wait for {}: {why}",
                    if must_lead { "nodes" } else { "roles" },
                    self.cluster[node].name
                )
            };
            if statuses.map_err(waiting)?.values().all(|it| it.role != LEADER) && must_lead && self.has_leader
            {
                return Err(waiting("it does not lead".into()));
            }
        }
        Ok(())
    }

    /// Waits until every node answers, and the members of each group report the same leader if the target has one.
    ///
    /// # Errors
    /// After `limit`, with what is wrong; or as soon as `hopeless` gives a reason to stop waiting.
    pub(crate) async fn ready(
        &self,
        limit: Duration,
        hopeless: impl Fn() -> Option<String>,
    ) -> Result<(), String> {
        let deadline = Instant::now() + limit;
        loop {
            self.poll_all().await;
            let unhealthy = lock(&self.seen)
                .latest
                .unhealthy(self.has_leader, self.has_definition);
            match unhealthy {
                None => return Ok(()),
                Some(it) if Instant::now() >= deadline => {
                    return Err(format!("after {} s: {}", limit.as_secs(), it.told()));
                }
                Some(_) => {}
            }
            if let Some(why) = hopeless() {
                return Err(why);
            }
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    }

    /// Why a run can't follow the groups that the statuses have.
    pub(crate) fn too_many_groups(&self) -> Option<String> {
        let count = Some(self.groups().len()).filter(|&it| it > GROUPS_MAX)?;
        Some(format!(
            "its statuses name {count} groups, and a run follows at most {GROUPS_MAX}: start fewer, or let [status] ask for only some"
        ))
    }

    /// Advice for a cluster that does not become ready.
    pub(crate) fn may_hide_groups(&self) -> Option<String> {
        (self.has_definition && lock(&self.seen).latest.may_hide_groups()).then(|| {
            "If the nodes are in several Raft groups, say so under [status]: group = \"{role}\" names the one group of each node, and \
             groups = \"/groups/*\" points to a list (docs/cluster/groups.md)."
                .into()
        })
    }

    /// Until a fault draws a group, those that wait for events get the first one's.
    pub(crate) fn aim_at_first_group(&self) {
        let first = self.groups().into_keys().next().unwrap_or_default();
        self.observer.aim_at(&first);
        lock(&self.seen).aimed = first;
    }

    /// The group that faults aim at.
    pub(crate) fn aimed_group(&self) -> String {
        lock(&self.seen).aimed.clone()
    }

    pub(crate) fn drawn_groups(&self) -> BTreeSet<String> {
        lock(&self.seen).drawn.clone()
    }

    /// The status in that group which each node gave when it was last asked.
    pub(crate) fn latest(&self) -> Vec<Option<Status>> {
        let seen = lock(&self.seen);
        (0..self.cluster.len())
            .map(|it| seen.latest.status(&seen.aimed, it).cloned())
            .collect()
    }

    /// The positions in the statuses so far.
    pub(crate) fn progress(&self) -> Progress {
        lock(&self.seen).progress.clone()
    }

    /// Records when the replicas of a node were last well, and how far they are.
    fn follow(&self, node: usize, answer: &Answer, now: u64) {
        let mut seen = lock(&self.seen);
        for group in answer.iter().flat_map(ByGroup::keys) {
            seen.wellness[node].entry(group.clone()).or_default();
        }
        for (group, wellness) in &mut seen.wellness[node] {
            let is_well = |status: &Status| !self.has_leader || status.leader.is_some();
            match answer
                .as_ref()
                .is_ok_and(|all| all.get(group).map_or(group.is_empty(), is_well))
            {
                true => (wellness.well_at, wellness.unwell_since) = (Some(now), None),
                false => drop(wellness.unwell_since.get_or_insert(now)),
            }
        }
        seen.progress
            .note(node, answer, |it| (it.applied, it.role == LEADER), now);
    }
}

impl fault::ClusterObserver for StatusPoller {
    fn roles(&self) -> BoxFuture<'_, BTreeMap<String, String>> {
        Box::pin(async {
            let latest = self.latest();
            let answered = self
                .cluster
                .iter()
                .zip(&latest)
                .filter_map(|(node, it)| Some((&*node.name, it.as_ref()?)));
            timeline::present_roles(&Vec::from_iter(answered))
        })
    }

    fn has_rejoined(&self, node: usize, since: Instant) -> bool {
        let seen = lock(&self.seen);
        let is_well = seen.wellness[node].values().all(|it| it.unwell_since.is_none());
        is_well && seen.asked_at.get(&node).is_some_and(|&it| it >= since)
    }

    fn nodes_of_role(&self, role: &str) -> Vec<usize> {
        let has_it = |&node: &usize| {
            Role::of(self.fixed_roles, node).is_some_and(|at| self.fixed_roles[at].name == role)
        };
        (0..self.cluster.len()).filter(has_it).collect()
    }

    fn answers<'a>(&'a self, node: &'a str) -> BoxFuture<'a, bool> {
        Box::pin(async move {
            match self.cluster.iter().position(|member| member.name == node) {
                Some(node) => self.observer.status(node).await.is_ok(),
                None => false,
            }
        })
    }

    fn look(&self) -> BoxFuture<'_, Vec<Option<Status>>> {
        Box::pin(async {
            self.poll_all().await;
            let seen = lock(&self.seen);
            seen.latest.for_faults(&seen.aimed)
        })
    }

    fn draw_group(&self, seed: u64, named: Option<&str>) -> Result<Option<Arc<str>>, String> {
        let mut seen = lock(&self.seen);
        let mut groups = seen.latest.groups().into_keys().filter(|it| !it.is_empty());
        let group: Arc<str> = match (seen.held.as_ref().and_then(Weak::upgrade), named) {
            (Some(held), Some(named)) if *held != *named => {
                return Err(format!(
                    "it overlaps a fault that aims at group {}",
                    printable(&held)
                ));
            }
            (Some(held), _) => return Ok(Some(held)),
            (None, Some(named)) => groups
                .find(|it| it == named)
                .ok_or(format!("no status names a group {}", printable(named)))?
                .into(),
            (None, None) => match groups.choose(&mut partita_generator::random(seed, "group")) {
                Some(drawn) => drawn.into(),
                None => return Ok(None),
            },
        };
        self.observer.aim_at(&group);
        (seen.aimed, seen.held) = (group.to_string(), Some(Arc::downgrade(&group)));
        seen.drawn.insert(group.to_string());
        Ok(Some(group))
    }
}

fn checksum_events(sums: ByGroup<Checksum>) -> impl Iterator<Item = Event> {
    sums.into_iter()
        .map(|(group, sum)| Event::Checksum(sum).in_group(&group))
}

/// The metric for a node's answer. For a node with named groups, it says only whether the node answered.
fn metric(time: u64, node: &str, answer: &Answer) -> Metric {
    let bare = Metric {
        time,
        node: node.to_owned(),
        up: answer.is_ok(),
        ..Metric::default()
    };
    match answer.as_ref().ok().and_then(|it| it.get("")).cloned() {
        None => bare,
        Some(status) => Metric {
            role: Some(status.role).filter(|role| !role.is_empty()),
            term: Some(status.term),
            leader: status.leader,
            commit: Some(status.commit),
            applied: Some(status.applied),
            log_bytes: Some(status.log_bytes),
            leader_silence_us: status.leader_silence_us,
            ..bare
        },
    }
}

#[cfg(test)]
mod tests;
