//! The status of the nodes: the metrics of a run, and the roles that faults are aimed at.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::Write;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use anyhow::Context;
use futures_util::future::{join_all, try_join_all};
use partita_nemesis::fault;
use partita_reports::run::Metric;
use partita_targets::{BoxFuture, Checksum, Node, Observer, Status, Target};
use tokio::sync::watch;
use tokio::task::JoinHandle;

use super::checks::leaders::Leaders;
use super::checks::replicas::Applied;
use super::recorder::Recorder;

/// How often nodes are asked: several times within an election timeout.
const PERIOD: Duration = Duration::from_millis(200);

/// Asks the nodes for their status, and remembers the latest.
pub(crate) struct StatusPoller {
    observer: Box<dyn Observer>,
    cluster: Arc<Vec<Node>>,
    /// Whether a healthy cluster has a leader.
    has_leader: bool,
    last: Mutex<Vec<Option<Status>>>,
    /// How many snapshots each node has installed since its last start, and the total.
    installed: Mutex<(Vec<u64>, Option<u64>)>,
    /// The leader of each term.
    leaders: Mutex<Leaders>,
    /// Whether a term that nodes report has at most one.
    has_one_leader_a_term: bool,
    applied: Mutex<Applied>,
}

/// Metrics that are being recorded.
pub(super) struct Recording {
    stop: watch::Sender<bool>,
    task: JoinHandle<anyhow::Result<()>>,
}

impl Recording {
    /// Ends the recording.
    ///
    /// # Errors
    /// When metrics could not be written.
    pub(super) async fn stop(self) -> anyhow::Result<()> {
        self.stop.send_replace(true);
        self.task.await.context("the metrics panicked")?
    }
}

impl StatusPoller {
    /// No node was asked yet.
    pub(crate) fn new(observer: Box<dyn Observer>, cluster: Arc<Vec<Node>>, target: &dyn Target) -> Self {
        let nodes = cluster.len();
        StatusPoller {
            observer,
            cluster,
            has_leader: target.has_leader(),
            last: Mutex::new(vec![None; nodes]),
            installed: Mutex::new((vec![0; nodes], None)),
            leaders: Mutex::default(),
            has_one_leader_a_term: target.has_one_leader_a_term(),
            applied: Mutex::default(),
        }
    }

    /// How many snapshots nodes have installed from others, if they report it. The last ones of a killed node may be missing.
    pub(crate) fn snapshots_installed(&self) -> Option<u64> {
        self.installed.lock().unwrap_or_else(PoisonError::into_inner).1
    }

    fn count_installed(&self, node: usize, status: Option<&Status>) {
        if let Some(now) = status.and_then(|status| status.snapshots_installed) {
            let (nodes, all) = &mut *self.installed.lock().unwrap_or_else(PoisonError::into_inner);
            // A restarted node counts from zero.
            *all.get_or_insert(0) += now.checked_sub(nodes[node]).unwrap_or(now);
            nodes[node] = now;
        }
    }

    /// Two nodes that reported being the leader of one term, in words; `None` if there were none, or if that is allowed.
    pub(crate) fn leaders_apart(&self) -> Option<String> {
        self.leaders
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .apart()
    }

    fn note_leader(&self, node: &str, status: Option<&Status>) {
        if let Some(status) = status.filter(|_| self.has_one_leader_a_term) {
            let mut leaders = self.leaders.lock().unwrap_or_else(PoisonError::into_inner);
            leaders.hear(node, status);
        }
    }

    /// Has the nodes' logs tell of leaders as well, each in its node's folder.
    ///
    /// # Errors
    /// When one can't be read.
    pub(crate) fn read_logs(&self, folder: impl Fn(usize) -> PathBuf) -> anyhow::Result<()> {
        let mut leaders = self.leaders.lock().unwrap_or_else(PoisonError::into_inner);
        for (at, node) in self.cluster.iter().enumerate() {
            let log = folder(at).join("node.log");
            leaders
                .read(&node.name, &log)
                .with_context(|| format!("can't read {}", log.display()))?;
        }
        Ok(())
    }

    /// Two nodes that applied different operations at the same positions, in words, if any did.
    pub(crate) fn applied_apart(&self) -> Option<String> {
        let applied = self.applied.lock().unwrap_or_else(PoisonError::into_inner);
        applied.apart.clone()
    }

    /// What is missing from the status of the nodes, in words.
    pub(crate) fn lacks(&self) -> Option<String> {
        self.observer.lacks()
    }

    /// The checksum of each node's state.
    pub(crate) async fn checksums(&self) -> Vec<Result<Option<Checksum>, String>> {
        join_all((0..self.cluster.len()).map(|node| self.observer.checksum(node))).await
    }

    /// Asks all nodes at once.
    pub(crate) async fn look(&self) -> Vec<Result<Status, String>> {
        let asked: Vec<_> = (0..self.cluster.len())
            .map(|node| self.observer.status(node))
            .collect();
        let answers = join_all(asked).await;
        let known = answers
            .iter()
            .map(|answer| answer.as_ref().ok().cloned())
            .collect();
        *self.last.lock().unwrap_or_else(PoisonError::into_inner) = known;
        answers
    }

    /// The current status of each node, as metrics.
    pub(crate) async fn statuses(&self, recorder: &Recorder) -> Vec<Metric> {
        let answers = self.look().await;
        let nodes = self.cluster.iter().zip(answers);
        nodes
            .map(|(node, answer)| metric(recorder.now(), &node.name, answer.ok()))
            .collect()
    }

    /// Starts to record metrics.
    pub(super) fn start_recording(self: &Arc<Self>, directory: &Path, recorder: &Arc<Recorder>) -> Recording {
        let (stop, stopped) = watch::channel(false);
        let (watch, recorder, directory) = (Arc::clone(self), Arc::clone(recorder), directory.to_owned());
        let task = tokio::spawn(async move { watch.record(&directory, &recorder, stopped).await });
        Recording { stop, task }
    }

    /// Writes metrics until `stop` becomes true. Each node is polled separately, so that one that does not answer doesn't
    /// delay the others.
    ///
    /// # Errors
    /// When they can't be written.
    async fn record(
        &self,
        directory: &Path,
        recorder: &Recorder,
        stop: watch::Receiver<bool>,
    ) -> anyhow::Result<()> {
        let file = File::create_new(directory.join("metrics.jsonl")).context("can't create metrics.jsonl")?;
        let nodes = (0..self.cluster.len()).map(|node| self.follow(node, &file, recorder, stop.clone()));
        try_join_all(nodes).await.context("can't write metrics.jsonl")?;
        Ok(())
    }

    async fn follow(
        &self,
        node: usize,
        mut file: &File,
        recorder: &Recorder,
        mut stop: watch::Receiver<bool>,
    ) -> anyhow::Result<()> {
        let mut ticks = tokio::time::interval(PERIOD);
        ticks.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
        loop {
            tokio::select! {
                _ = stop.wait_for(|&stop| stop) => return Ok(()),
                _ = ticks.tick() => {}
            }
            let status = self.observer.status(node).await.ok();
            self.count_installed(node, status.as_ref());
            self.note_leader(&self.cluster[node].name, status.as_ref());
            if status.is_some()
                && let Ok(sums) = self.observer.applied(node).await
            {
                let mut applied = self.applied.lock().unwrap_or_else(PoisonError::into_inner);
                applied.note(&self.cluster[node].name, sums);
            }
            self.last.lock().unwrap_or_else(PoisonError::into_inner)[node].clone_from(&status);
            let metric = metric(recorder.now(), &self.cluster[node].name, status);
            let mut line = serde_json::to_vec(&metric)?;
            line.push(b'\n');
            file.write_all(&line)?;
        }
    }

    /// Waits until every node answers, and all report the same leader if the target has one.
    ///
    /// # Errors
    /// After `limit`, with what is wrong; or as soon as `given_up` gives a reason to stop waiting.
    pub(crate) async fn ready(
        &self,
        limit: Duration,
        given_up: impl Fn() -> Option<String>,
    ) -> Result<(), String> {
        let deadline = tokio::time::Instant::now() + limit;
        loop {
            let answers = self.look().await;
            match amiss(&self.cluster, &answers, self.has_leader) {
                None => return Ok(()),
                Some(amiss) if tokio::time::Instant::now() >= deadline => {
                    let states = states(&self.cluster, &answers);
                    return Err(format!("after {} s: {amiss} ({states})", limit.as_secs()));
                }
                Some(_) => {}
            }
            if let Some(why) = given_up() {
                return Err(why);
            }
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    }

    /// The role of every node that answered the last question. If several claim to lead, only the one with the highest term is
    /// the leader.
    fn roles_known(&self) -> BTreeMap<String, String> {
        let last = self.last.lock().unwrap_or_else(PoisonError::into_inner);
        let leading = last
            .iter()
            .flatten()
            .filter(|status| status.role == "leader")
            .map(|status| status.term)
            .max();
        self.cluster
            .iter()
            .zip(last.iter())
            .filter_map(|(node, status)| {
                let status = status.as_ref().filter(|status| !status.role.is_empty())?;
                let deposed = status.role == "leader" && Some(status.term) != leading;
                let role = if deposed { "deposed leader" } else { &status.role };
                Some((node.name.clone(), role.to_owned()))
            })
            .collect()
    }
}

impl fault::Observer for StatusPoller {
    fn roles(&self) -> BoxFuture<'_, BTreeMap<String, String>> {
        Box::pin(async { self.roles_known() })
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
            StatusPoller::look(self)
                .await
                .into_iter()
                .map(|answer| answer.ok().map(sorted))
                .collect()
        })
    }
}

/// Members in order of name, so that two nodes' lists can be compared.
fn sorted(mut status: Status) -> Status {
    status
        .members
        .iter_mut()
        .for_each(|members| members.sort_unstable());
    status
}

/// Why the cluster is not healthy; `None` if it is.
fn amiss(cluster: &[Node], answers: &[Result<Status, String>], has_leader: bool) -> Option<String> {
    let silent = cluster
        .iter()
        .zip(answers)
        .find_map(|(node, answer)| Some((node, answer.as_ref().err()?)));
    if let Some((node, error)) = silent {
        return Some(format!("{} does not answer: {error}", node.name));
    }
    let incomplete = cluster
        .iter()
        .zip(answers.iter().flatten())
        .find_map(|(node, status)| {
            let members = status.members.as_ref()?;
            let missing = cluster.iter().find(|member| !members.contains(&member.name))?;
            Some((node, missing))
        });
    if let Some((node, missing)) = incomplete {
        return Some(format!(
            "{} does not list {} as a member",
            node.name, missing.name
        ));
    }
    if !has_leader {
        return None;
    }
    let mut leaders = cluster
        .iter()
        .zip(answers.iter().flatten())
        .map(|(node, status)| (&node.name, &status.leader));
    let (_, first) = leaders.next()?;
    if first.is_none() {
        return Some("no leader is known".to_owned());
    }
    let (name, other) = leaders.find(|(_, leader)| *leader != first)?;
    let named = |leader: &Option<String>| leader.clone().unwrap_or_else(|| "nobody".into());
    Some(format!(
        "{} reports {} as the leader, others report {}",
        name,
        named(other),
        named(first)
    ))
}

/// `leader, term 2, commit 7, applied 7`. A number that the system does not have is 0, and is left out.
pub(super) fn state(status: &Status) -> String {
    let role = if status.role.is_empty() {
        "answers"
    } else {
        &status.role
    };
    let numbers = [
        ("term", status.term),
        ("commit", status.commit),
        ("applied", status.applied),
    ];
    let told = numbers.iter().filter(|(_, number)| *number > 0);
    told.fold(role.to_owned(), |text, (name, number)| {
        format!("{text}, {name} {number}")
    })
}

/// The state of every node.
fn states(cluster: &[Node], answers: &[Result<Status, String>]) -> String {
    let of_node = |(node, answer): (&Node, &Result<Status, String>)| match answer {
        Err(_) => format!("{}: silent", node.name),
        Ok(status) => format!("{}: {}", node.name, state(status)),
    };
    cluster
        .iter()
        .zip(answers)
        .map(of_node)
        .collect::<Vec<_>>()
        .join("; ")
}

fn metric(time: u64, node: &str, status: Option<Status>) -> Metric {
    let silent = Metric {
        time,
        node: node.to_owned(),
        up: status.is_some(),
        ..Metric::default()
    };
    match status {
        None => silent,
        Some(status) => Metric {
            role: Some(status.role).filter(|role| !role.is_empty()),
            term: Some(status.term),
            leader: status.leader,
            commit: Some(status.commit),
            applied: Some(status.applied),
            log_bytes: Some(status.log_bytes),
            leader_silence_us: status.leader_silence_us,
            ..silent
        },
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn cluster() -> Vec<Node> {
        let nowhere = std::net::SocketAddr::from(([127, 0, 0, 1], 0));
        let node = |name: &str| Node {
            name: name.to_owned(),
            peer_listen: nowhere,
            client_listen: nowhere,
            peer: nowhere,
            client: nowhere,
            control: nowhere,
        };
        ["n1", "n2", "n3"].map(node).into()
    }

    fn says(leader: &str, members: Option<&[&str]>) -> Result<Status, String> {
        let names = |names: &[&str]| names.iter().map(|&name| name.to_owned()).collect();
        Ok(Status {
            leader: Some(leader.to_owned()),
            members: members.map(names),
            ..Status::default()
        })
    }

    #[test]
    fn a_cluster_is_whole_when_all_know_one_leader_and_all_members() {
        let all = Some(&["n1", "n2", "n3"][..]);
        let look = |answers: [Result<Status, String>; 3]| amiss(&cluster(), &answers, true);
        assert_eq!(look([says("n1", all), says("n1", all), says("n1", all)]), None);
        assert_eq!(
            look([says("n1", None), says("n1", None), says("n1", None)]),
            None,
            "not every target tells"
        );
        let told = |answers, expected: &str| {
            let amiss = look(answers).unwrap_or_default();
            assert!(amiss.contains(expected), "{amiss}");
        };
        let fewer = Some(&["n1", "n3"][..]);
        told(
            [says("n1", all), says("n1", all), says("n1", fewer)],
            "n3 does not list n2 as a member",
        );
        told(
            [says("n1", all), says("n2", all), says("n1", all)],
            "n2 reports n2 as the leader",
        );
        told(
            [says("n1", all), Err("silent".into()), says("n1", all)],
            "n2 does not answer",
        );
        let leaderless = |role: &str| {
            let role = role.to_owned();
            Ok(Status {
                role,
                ..Status::default()
            })
        };
        told(
            ["candidate", "follower", "candidate"].map(leaderless),
            "no leader is known",
        );
        let answers = [
            leaderless("candidate"),
            Err("refused".into()),
            leaderless("follower"),
        ];
        assert_eq!(
            states(&cluster(), &answers),
            "n1: candidate; n2: silent; n3: follower"
        );
    }

    struct Nobody;

    impl Observer for Nobody {
        fn status(&self, _: usize) -> BoxFuture<'_, Result<Status, String>> {
            Box::pin(async { Err("nobody answers".into()) })
        }
    }

    #[test]
    fn installed_snapshots_are_counted_across_restarts() {
        let raft = partita_targets::find("raft").unwrap();
        let watch = StatusPoller::new(Box::new(Nobody), Arc::new(cluster()), raft);
        let tell = |node, installed| {
            let status = Status {
                snapshots_installed: installed,
                ..Status::default()
            };
            watch.count_installed(node, Some(&status));
        };
        tell(0, None);
        assert_eq!(watch.snapshots_installed(), None, "nobody has told");
        for installed in [0, 2, 2, 3, 1] {
            tell(0, Some(installed));
        }
        tell(1, Some(5));
        watch.count_installed(1, None);
        assert_eq!(watch.snapshots_installed(), Some(3 + 1 + 5));
    }

    #[test]
    fn two_leaders_of_one_term_are_seen_where_there_may_be_one() {
        let seen = |target: &str, told: &[(&str, &str, u64)]| {
            let target = partita_targets::find(target).unwrap();
            let watch = StatusPoller::new(Box::new(Nobody), Arc::new(cluster()), target);
            for &(node, role, term) in told {
                let status = Status {
                    role: role.into(),
                    term,
                    ..Status::default()
                };
                for _ in 0..2 {
                    watch.note_leader(node, Some(&status));
                }
            }
            watch.leaders_apart()
        };
        let fine = [
            ("n1", "leader", 1),
            ("n2", "follower", 1),
            ("n2", "leader", 2),
            ("n1", "leader", 1),
        ];
        assert_eq!(seen("raft", &fine), None);
        let apart = [("n1", "leader", 3), ("n2", "leader", 3)];
        assert_eq!(
            seen("raft", &apart).as_deref(),
            Some("n1 and n2 both reported being the leader of term 3")
        );
        assert_eq!(seen("multi-paxos", &apart), None, "rounds are no ballots");
    }
}
