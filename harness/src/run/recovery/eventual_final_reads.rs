//! The final reads of a run that is checked for eventual consistency: every node is read in rounds, until all have converged.
//!
//! Nodes have converged when they agree and the run's own check finds nothing missing. Counters can agree by accident, and a
//! write of unknown outcome can still be on its way, so one more round must show the same a little later.
//!
//! Where rounds could give another verdict than Maelstrom's, its nodes get [what it does](reads_once): a pause, and one read.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::hash::{DefaultHasher, Hash, Hasher};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use partita_checker::Verdict;
use partita_generator::{Client, Generator, Op, Poll, Random, Turn, random};
use partita_history::{EventType, OpEvent, Value};
use partita_targets::{Relay, Remark};
use tokio::time::{Instant, sleep};

use crate::judge::checker_budget::until;
use crate::plan::Plan;
use crate::run::cluster::setup::RunContext;
use crate::run::cluster::startup::LiveCluster;
use crate::run::lock;
use crate::run::observe::recorder::read_history;

/// The least patience with nodes that have not converged: what Maelstrom waits before its final reads.
const PATIENCE_MIN: Duration = Duration::from_secs(10);
/// Nodes that keep giving new answers get this many times the patience.
const CHANGING_FACTOR: u32 = 3;
/// The pause before the first round, and after a failed read. Pauses between rounds double, up to [`PAUSE_MAX`].
const PAUSE_MIN: Duration = Duration::from_millis(250);
/// The longest pause between two rounds. It is also the pause before the round that confirms convergence.
const PAUSE_MAX: Duration = Duration::from_secs(1);
/// How often idle workers look for work, and the end of a round is looked for.
const TICK: Duration = Duration::from_millis(20);
/// More final reads than these are not taken from a workload, whose generator may never end.
const READS_MAX: usize = 100_000;

/// The share by which Maelstrom's count of messages must exceed ours to be worth a note.
const UNCOUNTED_SHARE_MIN: f64 = 0.05;

/// The generator of the rounds. Its clones share their state.
#[derive(Clone)]
pub(crate) struct Rounds(Arc<Mutex<State>>);

struct State {
    /// What each node is asked in each round.
    reads: Vec<Op>,
    nodes: Vec<NodeState>,
    /// The node and the read that each process is busy with.
    begun: BTreeMap<u64, (usize, usize)>,
    /// How many items were taken out of queues.
    dequeued: u64,
    /// More than these can't have been put in, even if each node has a copy.
    enqueued_max: u64,
    /// When a node last gave an answer that it had never given. Nodes that only go back and forth are not catching up.
    progressed: Instant,
}

struct NodeState {
    /// The reads that nobody has begun in this round, and the number of those that are not answered yet.
    left: VecDeque<usize>,
    unanswered: usize,
    /// The hash of the last answer to each read.
    answers: Vec<Option<u64>>,
    /// Each read with the hash of each answer so far.
    given: BTreeSet<(usize, u64)>,
    /// When it last answered, or the round began.
    heard: Instant,
    /// The node is not asked before this time, because a read failed.
    rests_until: Instant,
    /// Whether the node is no longer asked, because it answered nothing for too long.
    is_silent: bool,
}

/// All that a round saw: the answers of each node that still answers, and the number of items dequeued so far.
type Seen = (Vec<Vec<Option<u64>>>, u64);

/// Why the rounds ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum End {
    /// The nodes that answer were first seen to have converged after this time.
    Converged(Duration),
    /// The nodes have not converged, and show nothing new any more.
    Apart,
    /// The nodes have not converged, and the last round still brought something new.
    Changing,
    /// There was to be only one, and the check of the history judges it.
    ReadOnce,
}

impl Rounds {
    /// Rounds of the operations that a workload's final generator begins with, after a load of so many operations.
    pub(crate) fn new(finally: &mut dyn Generator, plan: &Plan, operations: u64) -> Rounds {
        let mut rng = random(plan.seed, "final reads");
        let next = |process| finally.next(Client { process, seat: 0 }, &mut rng);
        Rounds::of(
            (0..).map_while(next).take(READS_MAX).collect(),
            plan.homes().len(),
            operations,
        )
    }

    pub(super) fn of(reads: Vec<Op>, nodes: usize, operations: u64) -> Rounds {
        let node = |_| NodeState {
            left: VecDeque::new(),
            unanswered: 0,
            answers: vec![None; reads.len()],
            given: BTreeSet::new(),
            heard: Instant::now(),
            rests_until: Instant::now(),
            is_silent: false,
        };
        Rounds(Arc::new(Mutex::new(State {
            nodes: (0..nodes).map(node).collect(),
            reads,
            begun: BTreeMap::new(),
            dequeued: 0,
            progressed: Instant::now(),
            enqueued_max: operations.saturating_mul(nodes as u64),
        })))
    }

    /// Has every node answer every read once. Gives up a node that answers nothing for as long as `patience`.
    async fn round(&self, patience: Duration) -> Seen {
        for node in lock(&self.0).nodes.iter_mut().filter(|node| !node.is_silent) {
            node.unanswered = node.answers.len();
            (node.left, node.heard) = ((0..node.unanswered).collect(), Instant::now());
        }
        loop {
            sleep(TICK).await;
            let mut state = lock(&self.0);
            for node in &mut state.nodes {
                node.is_silent |= node.unanswered > 0 && node.heard.elapsed() > patience;
            }
            let answering = state.nodes.iter().filter(|node| !node.is_silent);
            if answering.clone().all(|node| node.unanswered == 0) {
                return (
                    answering.map(|node| node.answers.clone()).collect(),
                    state.dequeued,
                );
            }
        }
    }

    /// Repeats rounds until the nodes have converged, or have shown nothing new for as long as `patience`. `is_complete` says
    /// whether the history so far lacks nothing. `positions` are those of the nodes, if all report one. Returns the number
    /// of rounds, and how they ended.
    async fn repeat(
        &self,
        patience: Duration,
        mut is_complete: impl AsyncFnMut() -> bool,
        positions: impl Fn() -> Option<Vec<u64>>,
    ) -> (u32, End) {
        let start = Instant::now();
        let (mut before, mut changed, mut looks_converged) = (None, start, false);
        let (mut rounds, mut pause) = (0, PAUSE_MIN);
        let (mut stood, mut progressed) = (None, start);
        loop {
            sleep(if looks_converged { PAUSE_MAX } else { pause }).await;
            (rounds, pause) = (rounds + 1, PAUSE_MAX.min(pause * 2));
            let began = Instant::now();
            let seen = self.round(patience).await;
            if seen.0.is_empty() {
                return (rounds, End::Apart);
            }
            if before.as_ref() != Some(&seen) {
                changed = Instant::now();
                looks_converged = seen.0.windows(2).all(|pair| pair[0] == pair[1]) && is_complete().await;
            } else if looks_converged {
                return (rounds, End::Converged(changed - start));
            }
            // Reads that mix replicas which differ give new answers for ever, although no node applies anything.
            let stands = (positions(), seen.1);
            if stands.0.is_none() || stood.as_ref() != Some(&stands) {
                progressed = lock(&self.0).progressed;
            }
            stood = Some(stands);
            // The round that decides must have begun after the time was up, or a node would get less than it is owed.
            let end = match progressed > began {
                true => (began - start >= patience.saturating_mul(CHANGING_FACTOR)).then_some(End::Changing),
                false => (began - progressed >= patience).then_some(End::Apart),
            };
            match end {
                Some(_) if looks_converged => return (rounds, End::Converged(changed - start)),
                Some(end) => return (rounds, end),
                None => before = Some(seen),
            }
        }
    }
}

impl Generator for Rounds {
    fn next(&mut self, _: Client, _: &mut Random) -> Option<Op> {
        None
    }

    fn polls(&self) -> bool {
        true
    }

    fn poll(&mut self, client: Client, turn: Turn, _: &mut Random) -> Poll {
        let state = &mut *lock(&self.0);
        let node = &mut state.nodes[turn.node];
        let may_ask = !node.is_silent && node.rests_until <= Instant::now();
        let Some(read) = may_ask.then(|| node.left.pop_front()).flatten() else {
            return Poll::Wait(TICK);
        };
        state.begun.insert(client.process, (turn.node, read));
        Poll::Op(state.reads[read].clone())
    }

    fn update(&mut self, event: &OpEvent) {
        let state = &mut *lock(&self.0);
        if event.kind == EventType::Invoke {
            return;
        }
        let Some((node, read)) = state.begun.remove(&event.process) else {
            return;
        };
        let node = &mut state.nodes[node];
        if event.kind != EventType::Ok {
            node.rests_until = Instant::now() + PAUSE_MIN;
            return node.left.push_back(read);
        }
        if event.f == "dequeue" && !event.value.is_null() {
            // A queue has answered once it is empty. One that never runs empty is given up like a silent node.
            state.dequeued += 1;
            if state.dequeued < state.enqueued_max {
                (node.heard, state.progressed) = (Instant::now(), Instant::now());
            }
            return node.left.push_front(read);
        }
        let answer = *node.answers[read].insert(hash(&event.value));
        if node.given.insert((read, answer)) {
            state.progressed = Instant::now();
        }
        (node.unanswered, node.heard) = (node.unanswered - 1, Instant::now());
    }

    fn finally(self: Box<Self>) -> Box<dyn Generator> {
        self
    }
}

/// A hash that ignores the order of a list's items, because sets are read as lists in any order.
fn hash(value: &Value) -> u64 {
    if let Value::List(items) = value {
        return items.iter().map(hash).fold(0, u64::wrapping_add);
    }
    if value.is_null() {
        return 0;
    }
    let mut hasher = DefaultHasher::new();
    value.hash(&mut hasher);
    hasher.finish()
}

/// What the rounds showed.
pub(crate) struct Convergence {
    /// For the facts of the run.
    pub(crate) description: String,
    /// Why what is missing may only be late, as a clause.
    pub(crate) unsettled: Option<String>,
    /// Whether all nodes stopped answering.
    pub(crate) is_unread: bool,
    pub(crate) note: Option<Remark>,
}

/// Whether nodes are left alone for all the time that they have, and then read once. Earlier reads could cure a stale node, or
/// end the run before the messages that count against a limit are sent.
fn reads_once(relay: &dyn Relay, plan: &Plan, operations: u64) -> bool {
    let may_hold = |limit| relay.sent_by_servers() as f64 / operations as f64 <= limit;
    relay.reads_have_effects() || plan.max_msgs_per_op.is_some_and(may_hold)
}

/// A note if Maelstrom would count clearly more messages than the `sent` ones. Nodes that had converged sent `idle_rate` a
/// second, and the rounds `took` less time than it waits.
fn uncounted_messages(sent: u64, idle_rate: f64, took: Duration, operations: u64) -> Option<Remark> {
    let uncounted = idle_rate * PATIENCE_MIN.saturating_sub(took).as_secs_f64();
    (uncounted > UNCOUNTED_SHARE_MIN * sent as f64).then(|| {
        Remark::Note(format!(
            "The nodes still sent {idle_rate:.0} messages a second after they had converged. Maelstrom waits {} s before its \
             final reads, so at that rate it would count about {:.1} messages per operation between servers. With \
             --max-msgs-per-op, Partita waits as long.",
            PATIENCE_MIN.as_secs(),
            (sent as f64 + uncounted) / operations as f64
        ))
    })
}

/// Runs the rounds, which the clients must be working on. `is_complete` says whether the history so far lacks nothing.
pub(crate) async fn wait<F: Future<Output = bool>>(
    run: &RunContext<'_>,
    live: &LiveCluster,
    rounds: &Rounds,
    is_complete: impl Fn() -> F,
) -> Convergence {
    let patience = run.target.facts().convergence_limit().max(PATIENCE_MIN);
    let patience = patience.max(Duration::from_millis(run.plan.operation_timeout_ms).saturating_mul(2));
    let start = Instant::now();
    let relay = live.faults.cluster.relay();
    let sent = || relay.map_or(0, Relay::sent_by_servers);
    let operations = live.recorder.counts().invoked + u64::from(run.plan.concurrency);
    // When the nodes last came to agree, and how many messages they had sent by then.
    let mut agreed = (start, sent());
    let (count, end) = if relay.is_some_and(|relay| reads_once(relay, run.plan, operations)) {
        run.progress
            .line(&format!("waiting {} s, as Maelstrom does", patience.as_secs()));
        sleep(patience).await;
        rounds.round(patience).await;
        (1, End::ReadOnce)
    } else {
        let is_complete = || {
            agreed = (Instant::now(), sent());
            is_complete()
        };
        rounds
            .repeat(patience, is_complete, || {
                live.status.progress().of("").positions()
            })
            .await
    };
    let idle_rate = (sent() - agreed.1) as f64 / agreed.0.elapsed().max(PAUSE_MAX).as_secs_f64();
    let seconds = start.elapsed().as_secs();
    let state = lock(&rounds.0);
    let homes = run.plan.home_names();
    let silent = homes.iter().zip(&state.nodes).filter(|(_, node)| node.is_silent);
    let silent: Vec<&str> = silent.map(|(name, _)| name.as_str()).collect();
    let asked = partita_history::counted(count.into(), "round");
    Convergence {
        description: match end {
            End::Converged(time) => format!(
                "seen {} ms after the final reads began; {asked}",
                time.as_millis()
            ),
            End::ReadOnce => format!(
                "judged by one read of each node, after {} s without requests",
                patience.as_secs()
            ),
            End::Apart | End::Changing => format!("not seen in {seconds} s; {asked}"),
        },
        unsettled: match silent.is_empty() {
            true => (end == End::Changing)
                .then(|| format!("the nodes were still catching up after {seconds} s of final reads")),
            false => Some(format!(
                "{} answered no final read for {} s",
                silent.join(", "),
                patience.as_secs()
            )),
        },
        note: uncounted_messages(sent(), idle_rate, start.elapsed(), operations),
        is_unread: silent.len() == state.nodes.len(),
    }
}

/// Whether the run's check has no objection to the history so far. If it can't tell, waiting would not help.
pub(super) async fn is_complete(run: &RunContext<'_>) -> bool {
    let (model, options) = (run.plan.models[0], run.plan.checking().options());
    let directory = run.directory.clone();
    let in_time = until(Duration::from_millis(run.plan.checker_time_ms));
    let judge = move || {
        let history = read_history(&directory).ok()?;
        let check = partita_checker::Check::new(&history, model, &options);
        let judged = check.without_findings().judge(&|| !in_time()).ok()?;
        Some(judged.analysis().verdict)
    };
    run.clock.compute(judge).await.flatten() != Some(Verdict::Invalid)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Runs rounds of one read against nodes whose answers in turn are given; the last is repeated, and none is a failure.
    async fn rounds(
        answers: &[&[Option<i64>]],
        complete: i64,
        patience: Duration,
        position: Option<u64>,
    ) -> (Rounds, u32, End) {
        let read = Op::new("read", "c".into(), Value::Null);
        let rounds = Rounds::of(vec![read], answers.len(), 0);
        let (mut generator, mut rng) = (rounds.clone(), random(0, ""));
        let (mut asked, last) = (vec![0; answers.len()], std::cell::Cell::new(None));
        let nodes = async {
            for node in (0..answers.len()).cycle() {
                let (process, turn) = (node as u64, Turn::new(0, node, answers.len(), Duration::ZERO));
                if let Poll::Op(op) = generator.poll(Client { process, seat: 0 }, turn, &mut rng) {
                    let answer = answers[node][asked[node].min(answers[node].len() - 1)];
                    let kind = answer.map_or(EventType::Fail, |_| EventType::Ok);
                    generator.update(&OpEvent::new(process, kind, op.f, answer.unwrap_or(0)));
                    asked[node] += 1;
                    last.set(answer);
                }
                sleep(Duration::from_millis(1)).await;
            }
        };
        let (count, end) = tokio::select! {
            ended = rounds.repeat(patience, async || last.get() == Some(complete), || position.map(|it| vec![it; 2])) => ended,
            () = nodes => unreachable!("they answer for ever"),
        };
        (rounds, count, end)
    }

    #[tokio::test]
    async fn rounds_end_when_all_nodes_are_complete_and_stay_so() {
        let long = Duration::from_secs(600);
        let ended = async |answers| {
            let (_, count, end) = rounds(answers, 5, long, None).await;
            (count, matches!(end, End::Converged(_)))
        };
        let (quick, retried, incomplete, by_accident) = tokio::join!(
            ended(&[&[Some(5)], &[Some(5)]]),
            ended(&[&[Some(5)], &[None, None, Some(5)]]),
            ended(&[&[Some(3), Some(3), Some(5)], &[Some(3), Some(3), Some(5)]]),
            ended(&[&[Some(5), Some(7), Some(5)], &[Some(5)]]),
        );
        assert_eq!(
            [quick, retried, incomplete, by_accident],
            [(2, true), (2, true), (4, true), (4, true)]
        );
    }

    #[tokio::test(start_paused = true)]
    async fn nodes_that_never_agree_or_never_answer_are_given_up() {
        let slow = Vec::from_iter((10..99).map(Some));
        let slow = [&[Some(5)][..], &slow[..]];
        let swapping = [Some(3), Some(4)].repeat(50);
        let swapping = [&[Some(5)][..], &swapping[..]];
        let short = Duration::from_millis(600);
        let (swaps, behind, level, apart, mute) = tokio::join!(
            rounds(&swapping, 6, short * 5, None),
            rounds(&slow, 6, short, None),
            rounds(&slow, 6, short * 5, Some(7)),
            rounds(&[&[Some(5)], &[Some(4)]], 6, short, None),
            rounds(&[&[Some(5)], &[None]], 5, short, None)
        );
        assert_eq!(
            [swaps.2, behind.2, level.2, apart.2],
            [End::Apart, End::Changing, End::Apart, End::Apart]
        );
        assert!(lock(&mute.0.0).nodes[1].is_silent);
    }

    #[test]
    fn idle_gossip_gets_a_note_with_maelstroms_figure() {
        let note = |rate, seconds| uncounted_messages(2_000, rate, Duration::from_secs(seconds), 100);
        assert!(
            matches!(note(100.0, 2), Some(Remark::Note(text)) if text.contains("about 28.0 messages per"))
        );
        assert_eq!([note(0.0, 2), note(5.0, 2), note(100.0, 11)], [None, None, None]);
    }
}
