//! Records how each node serves each function, so that the same can be demanded after all faults are healed.
//!
//! Nothing here knows a system's roles. Three rules take their place:
//!
//! - A function that worked must succeed again, at some node.
//! - Each node must respond at least as well as all nodes did together while no fault was in force. Where all took writes, each
//!   must again. Where followers refused them, a former leader may refuse too, but may not hang.
//! - If no write failed before the first fault, each key must take one again: one shard may be down while every node serves.
//!
//! An operation counts for the node that its client was made for, so clients need not name nodes.

mod refused;
mod streak;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use partita_generator::Op;
use partita_history::{FaultOutcome, FaultPhase, FaultValue, Outcome, Value, object};
use partita_stored_run::evidence::recovery_failure::RecoveryFailure;
use partita_targets::Completion;
use partita_workloads::OK_MIN;

use self::refused::Refused;
use self::streak::Streak;

/// How often in a row all nodes must have responded alike. Once could be a leadership that has moved through them all.
const ROUNDS_MIN: u32 = 3;
/// A demand lapses once every worker that could test it has done so many other things. A client whose node grants no lock has
/// none to release. Each worker counts by itself, or quick readers would outrun a writer that hangs.
const UNTESTED_MAX: u32 = 50;

/// The keys of so many writes count as in use.
const RECENT_MAX: usize = 50;

/// A function. Transactions that only read are one of their own, because a store that takes no writes still serves them.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Function {
    is_read_only: bool,
    name: &'static str,
}

impl Function {
    /// `None` for what may never leave the client.
    fn of(op: &Op) -> Option<Function> {
        let (signature, steps) = (object::signature(op.f), op.value.items());
        let is_read = |step: &Value| matches!(step.items(), [Value::Str(f), ..] if f == "r" || f == "poll");
        (op.f != object::CRASH && !signature.is_preparation).then(|| Function {
            is_read_only: signature.is_read_only || (!steps.is_empty() && steps.iter().all(is_read)),
            name: op.f,
        })
    }

    fn describe(self) -> String {
        match (self.name, self.is_read_only) {
            ("txn", true) => "`txn` that only reads".into(),
            ("txn", false) => "`txn` that writes".into(),
            (name, _) => format!("`{name}`"),
        }
    }
}

/// How a node responded, from worst to best.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Response {
    Timeout,
    /// A prompt error that leaves the outcome unknown.
    Error,
    /// A prompt refusal, or a success at another node.
    Refusal,
    Success,
}

/// The responses that can be demanded, the best first.
const LEVELS: [Response; 3] = [Response::Success, Response::Refusal, Response::Error];

/// An operation that has ended. Times are on the run's clock.
pub(crate) struct Ended<'a> {
    pub(crate) op: &'a Op,
    pub(crate) completion: &'a Completion,
    pub(crate) worker: usize,
    /// The node that its client was made for.
    pub(crate) home: usize,
    pub(crate) began: u64,
    pub(crate) ended: u64,
}

/// A function must get this response, from a node or from any.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Demand {
    node: Option<usize>,
    function: Function,
    level: Response,
}

/// Whether all nodes respond to a function at some level, at the same time.
#[derive(Debug, Default)]
struct Uniformity {
    is_proven: bool,
    /// Whether any response has ever been worse.
    has_exception: bool,
    /// How often each node has reached the level since the last exception or fault.
    counts: BTreeMap<usize, u32>,
}

/// How often a function succeeded.
#[derive(Debug, Default)]
struct Tally {
    successes: u64,
    /// Before the first fault.
    initial_successes: u64,
    initial_failures: u64,
}

impl Tally {
    /// A few successes among many errors point to a client that is half right, and need not come again.
    fn has_worked(&self) -> bool {
        self.successes >= OK_MIN || self.initial_successes > self.initial_failures
    }
}

/// How the cluster has served so far.
#[derive(Debug, Default)]
pub(crate) struct ServiceRecord {
    nodes: Vec<String>,
    /// How many nodes, from the first, have clients during the load.
    homes: usize,
    /// How many workers there are after the load. They are dealt to the nodes in turn.
    workers: usize,
    timeout_ns: u64,
    /// Whether a success during a network fault counts as one after it.
    tolerates_partitions: bool,
    /// The faults in force, and whether each only affects links.
    faults: BTreeMap<u64, bool>,
    has_had_faults: bool,
    /// Operations that began earlier prove nothing about the present.
    disturbed: u64,
    tallies: BTreeMap<Function, Tally>,
    uniformity: BTreeMap<(Function, Response), Uniformity>,
    streaks: BTreeMap<Demand, Streak>,
    /// The keys whose last write failed; after the load, those that have yet to take one.
    keys: BTreeMap<(Function, Value), Streak>,
    /// The last successful writes, each with the time at which it began. They show which keys are in use.
    recent: VecDeque<((Function, Value), u64)>,
    /// When the last fault was injected.
    injected: u64,
    /// When the last successful operation of each node's clients began.
    served: BTreeMap<usize, u64>,
    /// After the load: the demands that are not met yet, each with its workers' operations since it was last tested.
    open: Option<BTreeMap<Demand, BTreeMap<usize, u32>>>,
    /// After the load: the target's [denials](partita_targets::TargetFacts::denials).
    denials: &'static [&'static str],
    refused: Refused,
}

impl ServiceRecord {
    /// In an eventually consistent system, a write after a partition may spread what would otherwise have stayed lost. So there,
    /// none is demanded of a node that went on serving.
    pub(crate) fn new(nodes: &[String], clients: usize, timeout_ns: u64, is_eventual: bool) -> Self {
        ServiceRecord {
            nodes: nodes.to_vec(),
            homes: nodes.len().min(clients),
            workers: nodes.len().max(clients),
            timeout_ns,
            tolerates_partitions: is_eventual,
            ..Self::default()
        }
    }

    /// A fault has reached a phase.
    pub(crate) fn note_fault(&mut self, fault: &FaultValue, now: u64) {
        self.has_had_faults = true;
        let is_of_links = match fault.phase {
            FaultPhase::Injected if fault.outcome != Some(FaultOutcome::Skipped) => {
                self.injected = now;
                Some(*self.faults.entry(fault.id).or_insert(!fault.links.is_empty()))
            }
            FaultPhase::Healed => self.faults.remove(&fault.id),
            _ => None,
        };
        let Some(is_of_links) = is_of_links else { return };
        self.uniformity.values_mut().for_each(|it| it.counts.clear());
        for streak in self.streaks.values_mut().chain(self.keys.values_mut()) {
            (streak.failures, streak.timeouts) = (0, 0);
        }
        if !(is_of_links && self.tolerates_partitions) {
            self.disturb(now);
        }
    }

    /// Partita has done something to the cluster.
    pub(crate) fn disturb(&mut self, now: u64) {
        self.disturbed = now;
    }

    /// When it last did.
    pub(crate) fn disturbed(&self) -> u64 {
        self.disturbed
    }

    /// An operation has ended.
    pub(crate) fn note(&mut self, it: &Ended<'_>) {
        if let Some(open) = &mut self.open {
            open.retain(|_, untested| {
                untested.entry(it.worker).and_modify(|count| *count += 1);
                untested.values().any(|&count| count <= UNTESTED_MAX)
            });
        }
        let Some(function) = Function::of(it.op) else {
            return;
        };
        // The object's state forbade it, which says nothing either way.
        if it.completion.outcome == Outcome::Fail && it.completion.observed.is_some() {
            return;
        }
        let is_ok = it.completion.outcome == Outcome::Ok;
        if is_ok {
            self.served.insert(it.home, it.began);
        }
        let response = self.response(it, function);
        if self.open.is_none() {
            self.learn(function, it.home, response, is_ok);
        } else {
            self.note_refusal(function, it, response);
        }
        self.note_key(function, it, response);
        let demand = |node, level| Demand {
            node,
            function,
            level,
        };
        self.extend_streak(demand(None, Response::Success), is_ok, it, response);
        for level in LEVELS {
            self.extend_streak(demand(Some(it.home), level), response >= level, it, response);
        }
    }

    /// An operation that had been noted as a timeout has succeeded. That meets no demand, but its node did serve when it `began`.
    pub(crate) fn note_late_success(&mut self, op: &Op, home: usize, began: u64) {
        let Some(function) = Function::of(op) else { return };
        let of_nodes = self
            .streaks
            .iter_mut()
            .filter(|(demand, _)| demand.function == function && demand.node.is_none_or(|it| it == home));
        let of_key = op
            .key
            .as_ref()
            .and_then(|key| self.keys.get_mut(&(function, key.clone())));
        for streak in of_nodes.map(|it| it.1).chain(of_key) {
            streak.met = streak.met.max(Some(began));
        }
    }

    fn response(&self, it: &Ended<'_>, function: Function) -> Response {
        let is_elsewhere = (it.completion.node.as_ref()).is_some_and(|node| *node != self.nodes[it.home]);
        match it.completion.outcome {
            Outcome::Ok if is_elsewhere => Response::Refusal,
            Outcome::Ok => Response::Success,
            // The outcome does not tell: many clients record a read that timed out as failed. They get half the time to connect.
            _ if it.ended - it.began >= self.timeout_ns / 2 => Response::Timeout,
            Outcome::Info if !function.is_read_only => Response::Error,
            Outcome::Info | Outcome::Fail => Response::Refusal,
        }
    }

    fn note_refusal(&mut self, function: Function, it: &Ended<'_>, response: Response) {
        if it.completion.outcome == Outcome::Ok {
            return self.refused.note_success(it.home, function);
        }
        let error = it.completion.error.as_deref().unwrap_or("refused");
        if self.denials.iter().any(|it| error.contains(it)) {
            self.refused.note_denial(it.home, it.ended, error);
        }
        (self.refused).note_failure(it.home, function, response == Response::Timeout, error);
    }

    /// Learns from the load what can be demanded.
    fn learn(&mut self, function: Function, home: usize, response: Response, is_ok: bool) {
        let tally = self.tallies.entry(function).or_default();
        tally.successes += u64::from(is_ok);
        if !self.has_had_faults {
            tally.initial_successes += u64::from(is_ok);
            tally.initial_failures += u64::from(!is_ok);
        }
        for level in LEVELS {
            let uniformity = self.uniformity.entry((function, level)).or_default();
            if response < level {
                uniformity.has_exception = true;
                uniformity.counts.clear();
            } else if self.faults.is_empty() && !uniformity.is_proven {
                *uniformity.counts.entry(home).or_default() += 1;
                let rounds = if uniformity.has_exception { ROUNDS_MIN } else { 1 };
                let nodes = uniformity.counts.values().filter(|&&count| count >= rounds);
                // One node alone may just be the leader.
                uniformity.is_proven = nodes.count() >= self.homes.max(2);
            }
        }
    }

    fn note_key(&mut self, function: Function, it: &Ended<'_>, response: Response) {
        let signature = object::signature(function.name);
        let stores = signature.takes_item && !signature.has_result;
        let Some(key) = it.op.key.as_ref().filter(|_| stores) else {
            return;
        };
        let key = (function, key.clone());
        if it.completion.outcome == Outcome::Ok {
            self.keys.remove(&key);
            self.recent.truncate(RECENT_MAX - 1);
            self.recent.push_front((key, it.began));
        // After the load no key is added: a follower's refusal would undo the leader's success.
        } else if self.open.is_none() || self.keys.contains_key(&key) {
            let streak = self.keys.entry(key).or_default();
            streak.noticed.get_or_insert(it.ended);
            streak.add_failure(
                it.began,
                it.completion.error.as_deref(),
                response == Response::Timeout,
            );
        }
    }

    fn extend_streak(&mut self, demand: Demand, is_met: bool, it: &Ended<'_>, response: Response) {
        let is_ok = it.completion.outcome == Outcome::Ok;
        let streak = self.streaks.entry(demand).or_default();
        // After the load, a success at another node means that this one has sent the client on.
        if is_met || (is_ok && self.open.is_some()) {
            *streak = Streak {
                met: streak.met.max(Some(it.began)),
                ..Streak::default()
            };
            if let Some(open) = &mut self.open {
                open.remove(&demand);
            }
            return;
        }
        streak.noticed.get_or_insert(it.ended);
        if !is_ok && it.began >= self.disturbed {
            streak.add_failure(
                it.began,
                it.completion.error.as_deref(),
                response == Response::Timeout,
            );
            if let Some(untested) = self.open.as_mut().and_then(|open| open.get_mut(&demand)) {
                untested.values_mut().for_each(|count| *count = 0);
            }
        }
    }

    /// All that the cluster has shown it can do.
    fn demands(&self) -> impl Iterator<Item = Demand> {
        let worked = self.tallies.iter().filter(|(_, tally)| tally.has_worked());
        worked.flat_map(move |(&function, _)| {
            let demand = move |node, level| Demand {
                node,
                function,
                level,
            };
            let level = LEVELS
                .into_iter()
                .find(|&level| self.uniformity[&(function, level)].is_proven);
            let of_nodes = (0..self.homes).filter_map(move |node| Some(demand(Some(node), level?)));
            of_nodes.chain([demand(None, Response::Success)])
        })
    }

    /// Ends the load. What its last operations have not shown is open from now on. Keys are demanded only if the workload's
    /// writes can be [aimed](Self::key_for) at them.
    pub(crate) fn end_load(&mut self, can_aim: bool) {
        self.keys
            .retain(|_, streak| streak.has_failed_after(self.injected));
        for (key, began) in BTreeMap::from_iter(self.recent.drain(..).rev()) {
            if began < self.disturbed {
                self.keys.entry(key).or_default().met = Some(began);
            }
        }
        self.keys.retain(|(function, _), _| {
            let tally = &self.tallies[function];
            let always_worked = tally.initial_successes > 0 && tally.initial_failures == 0;
            can_aim && always_worked
        });
        // Only a success will do: a client that has moved to another node no longer asks its own.
        let is_shown = |&demand: &Demand| {
            let streak = self.streaks.get(&Demand {
                level: Response::Success,
                ..demand
            });
            streak.is_some_and(|streak| streak.noticed.is_none() && streak.met >= Some(self.disturbed))
        };
        let open = self.demands().filter(|demand| !is_shown(demand));
        let workers = |demand: Demand| {
            let can_test = |worker: &usize| demand.node.is_none_or(|node| worker % self.nodes.len() == node);
            (0..self.workers)
                .filter(can_test)
                .map(|worker| (worker, 0))
                .collect()
        };
        self.open = Some(open.map(|demand| (demand, workers(demand))).collect());
    }

    /// From now on, an error with one of these texts denies that the data exists.
    pub(crate) fn watch_for(&mut self, denials: &'static [&'static str]) {
        self.denials = denials;
    }

    /// Whether the load has had a write acknowledged.
    pub(crate) fn has_written(&self) -> bool {
        (self.tallies.iter()).any(|(function, tally)| !function.is_read_only && tally.successes > 0)
    }

    /// If nothing has succeeded for so long, and the clients of every node were told that the data does not exist: in which words.
    pub(crate) fn denial(&self, lasting_ns: u64) -> Option<String> {
        self.refused.denial(self.nodes.len(), lasting_ns)
    }

    /// How the clients of these nodes are refused after the load; those of all nodes, if none is given.
    pub(crate) fn refusal(&self, nodes: &[String]) -> Option<String> {
        (self.refused).commonest(|node| nodes.is_empty() || nodes.contains(&self.nodes[node]))
    }

    /// Whether each function that worked has succeeded again at some node.
    pub(crate) fn serves_somewhere(&self) -> bool {
        self.open().all(|it| it.node.is_some())
    }

    /// Whether a failure is that of every node with clients.
    pub(crate) fn concerns_all(&self, failure: &RecoveryFailure) -> bool {
        failure.nodes == self.nodes
    }

    fn open(&self) -> impl Iterator<Item = Demand> {
        self.open.iter().flat_map(BTreeMap::keys).copied()
    }

    /// Whether all demands were met.
    pub(crate) fn is_restored(&self) -> bool {
        self.open().next().is_none() && self.keys.is_empty()
    }

    /// The key that an operation of this function should go to. Keys come last, or a bad one would make every node look bad.
    pub(crate) fn key_for(&self, f: &str) -> Option<Value> {
        let (_, key) = self.keys.keys().find(|(function, _)| function.name == f)?;
        self.open().next().is_none().then(|| key.clone())
    }

    /// Whether the clients of this node can still meet an open demand.
    pub(crate) fn needs_clients_of(&self, node: usize) -> bool {
        !self.keys.is_empty() || self.open().any(|demand| demand.node.is_none_or(|it| it == node))
    }

    /// The nodes whose clients had a success after the last fault.
    pub(crate) fn served_nodes(&self) -> Vec<String> {
        let served = self.served.iter().filter(|(_, began)| **began >= self.disturbed);
        served.map(|(&node, _)| self.nodes[node].clone()).collect()
    }

    /// The open demands that have failed too often for chance.
    pub(crate) fn open_failures(&self) -> Vec<RecoveryFailure> {
        let mut failures = self.failures(self.open(), 0);
        if self.open().next().is_none()
            && let Some(((function, key), streak)) = self.keys.first_key_value()
            && streak.is_conclusive()
        {
            let operation = format!("{} of key {key}", function.describe());
            failures.push(streak::failure(&self.nodes, &[(operation, streak)]));
        }
        failures
    }

    /// The demands that have failed too often for chance, among all that were tested after this time.
    pub(crate) fn failures_after(&self, time: u64) -> Vec<RecoveryFailure> {
        self.failures(self.demands(), time)
    }

    /// One failure for the functions that succeed nowhere, and one for each node at which others fail.
    fn failures(&self, demands: impl Iterator<Item = Demand>, after: u64) -> Vec<RecoveryFailure> {
        let failed = demands.filter_map(|demand| {
            let streak = self.streaks.get(&demand)?;
            (streak.is_conclusive() && streak.has_failed_after(after)).then_some((demand, streak))
        });
        let mut nowhere = BTreeSet::new();
        let mut by_node: BTreeMap<Option<usize>, Vec<(Function, &Streak)>> = BTreeMap::new();
        for (Demand { node, function, .. }, streak) in BTreeMap::from_iter(failed) {
            if !nowhere.contains(&function) {
                by_node.entry(node).or_default().push((function, streak));
            }
            if node.is_none() {
                nowhere.insert(function);
            }
        }
        let nodes = |node: Option<usize>| node.map_or(&self.nodes[..], |node| &self.nodes[node..=node]);
        by_node
            .iter()
            .map(|(&node, failed)| RecoveryFailure {
                functions: Vec::from_iter(failed.iter().map(|it| it.0.name.to_owned())),
                ..streak::failure(
                    nodes(node),
                    &Vec::from_iter(failed.iter().map(|it| (it.0.describe(), it.1))),
                )
            })
            .collect()
    }
}
