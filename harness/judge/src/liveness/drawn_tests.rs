//! Correct and broken clusters, drawn as records, under workloads of all habits. Times are in milliseconds.

use partita_history::{EventType, OpEvent, Value};
use partita_stored_run::CheckKind;
use partita_stored_run::evidence::Impairment;
use partita_stored_run::node_record::{Entry, Event, ProbeOutcome, Sample};
use rand::RngExt;
use rand::seq::IndexedRandom;

use super::*;

const MS: u64 = 1_000_000;
const LIMIT: u64 = 3_000;
const END: u64 = 20_000;
/// Then n1, the first leader, is paused. n3 succeeds it.
const PAUSE: Range<u64> = 3_000..16_000;
/// Then a bug shows.
const TROUBLE: Range<u64> = 7_000..15_000;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Bug {
    RefusesWrites,
    SwallowsWrites,
    FollowerDeadlocks,
}

#[derive(Debug)]
struct Drawn {
    bug: Option<Bug>,
    election: u64,
    latency: u64,
    forwards: bool,
    logs_reads: bool,
    /// Whether the status of n2 times out for a while, although it works.
    has_slow_status: bool,
    clients: u64,
    /// Between the operations of a client.
    rest: u64,
    timeout: u64,
}

impl Drawn {
    fn new(seed: u64, bug: Option<Bug>) -> Drawn {
        let rng = &mut partita_generator::random(seed, "cluster");
        Drawn {
            bug,
            election: rng.random_range(100..1_900),
            latency: *[1, 30, 600].choose(rng).unwrap(),
            forwards: rng.random(),
            logs_reads: rng.random(),
            has_slow_status: bug.is_none() && rng.random(),
            clients: *[1, 2, 5, 30].choose(rng).unwrap(),
            rest: *[200, 1_000, 10_000].choose(rng).unwrap(),
            timeout: *[300, 1_000, 5_000, 15_000].choose(rng).unwrap(),
        }
    }

    fn has(&self, bug: Bug, now: u64) -> bool {
        self.bug == Some(bug) && TROUBLE.contains(&now)
    }

    fn leader(&self, now: u64) -> usize {
        if now < PAUSE.start + self.election { 0 } else { 2 }
    }

    fn hangs(&self, node: usize, now: u64) -> bool {
        node == 0 && PAUSE.contains(&now) || node == 1 && self.has(Bug::FollowerDeadlocks, now)
    }

    /// How a write ends, and when.
    fn write(&self, node: usize, now: u64, timeout: u64) -> (EventType, u64) {
        let (leader, timed_out) = (self.leader(now), (EventType::Info, now + timeout));
        match () {
            () if self.hangs(node, now) => timed_out,
            () if node != leader && !self.forwards => (EventType::Fail, now + 1),
            () if self.has(Bug::RefusesWrites, now) => (EventType::Info, now + 1),
            () if self.hangs(leader, now) || self.has(Bug::SwallowsWrites, now) || self.latency > timeout => {
                timed_out
            }
            () => (EventType::Ok, now + self.latency),
        }
    }

    /// A client stays with its node, and goes on to the next if that refuses it.
    fn history(&self) -> History {
        let mut events = Vec::new();
        for client in 0..self.clients {
            let (mut now, mut process, mut node) =
                (client * self.rest / self.clients, client, client as usize % 3);
            while now < END {
                let (outcome, ended) = self.write(node, now, self.timeout);
                events.extend(
                    [(EventType::Invoke, now), (outcome, ended)].map(|(kind, at)| OpEvent {
                        time: at * MS,
                        node: Some(format!("n{}", node + 1)),
                        error: matches!(kind, EventType::Fail | EventType::Info).then(|| "no".into()),
                        ..OpEvent::new(process, kind, "write", Value::Int(1))
                    }),
                );
                match outcome {
                    EventType::Info => (process, node) = (process + self.clients, client as usize % 3),
                    EventType::Fail => node = (node + 1) % 3,
                    _ => {}
                }
                now = ended + self.rest;
            }
        }
        events.sort_by_key(|it| it.time);
        History::from_events(events.into_iter().map(partita_history::Event::Op)).unwrap()
    }

    fn record(&self, has_probes: bool) -> NodeRecord {
        let (mut entries, mut applied) = (Vec::new(), 0);
        let mut note = |time, node, event| {
            entries.push(Entry {
                time: time * MS,
                node: format!("n{}", node + 1),
                event,
            })
        };
        for now in (0..END).step_by(200) {
            let leader = self.leader(now);
            let takes_reads = self.logs_reads && !self.hangs(leader, now);
            applied += u64::from(takes_reads || self.write(leader, now, END).0 == EventType::Ok);
            for node in 0..3 {
                let role = if node == leader { "leader" } else { "follower" }.into();
                note(
                    now,
                    node,
                    match self.hangs(node, now) || node == 1 && self.has_slow_status && TROUBLE.contains(&now)
                    {
                        true => Event::Silent { error: String::new() },
                        false => Event::Status(Sample {
                            role,
                            term: leader as u64 + 1,
                            applied,
                            ..Sample::default()
                        }),
                    },
                );
                if has_probes && now.is_multiple_of(400) {
                    let (ending, ended) = self.write(node, now, LIMIT);
                    let outcome = match ending {
                        EventType::Ok => ProbeOutcome::Ok {},
                        EventType::Fail => ProbeOutcome::Fail { error: String::new() },
                        _ => ProbeOutcome::Info { error: String::new() },
                    };
                    note(
                        ended,
                        node,
                        Event::Probe {
                            key: None,
                            began: now * MS,
                            outcome,
                        },
                    );
                }
            }
        }
        entries.sort_by_key(|it| it.time);
        NodeRecord {
            entries,
            ..NodeRecord::default()
        }
    }

    /// The results of `max-outage` and `replica-progress`.
    fn judged(&self, has_probes: bool) -> [String; 2] {
        self.judged_with(&self.record(has_probes))
    }

    fn judged_with(&self, record: &NodeRecord) -> [String; 2] {
        let conditions = Conditions {
            nodes: crate::tests::node_names(3),
            homes: (0..3).cycle().take(self.clients as usize).collect(),
            operation_timeout: self.timeout * MS,
            until: END * MS,
            impairments: vec![Impairment {
                during: PAUSE.start * MS..PAUSE.end * MS,
                nodes: vec![0],
                ..Impairment::default()
            }],
            max_outage: Some(LIMIT * MS),
            ..Conditions::default()
        };
        let checks = Liveness::measure(conditions, &self.history(), record).checks();
        [CheckKind::Outage, CheckKind::ReplicaProgress]
            .map(|kind| checks.iter().find(|it| it.0 == kind).unwrap().1.told())
    }
}

#[test]
fn a_correct_cluster_passes_with_probes_and_is_not_convicted_without() {
    for cluster in (0..300).map(|seed| Drawn::new(seed, None)) {
        let (with, without) = (cluster.judged(true), cluster.judged(false));
        assert!(
            with.iter().all(|it| it.starts_with("valid")),
            "{cluster:?}: {with:?}"
        );
        assert!(
            !without.iter().any(|it| it.starts_with("invalid")),
            "{cluster:?}: {without:?}"
        );
    }
}

#[test]
fn no_broken_cluster_passes_whatever_its_clients_do() {
    let bugs = [Bug::RefusesWrites, Bug::SwallowsWrites, Bug::FollowerDeadlocks];
    for (seed, bug) in (0..300).zip(bugs.into_iter().cycle()) {
        let cluster = Drawn::new(seed, Some(bug));
        let [outage, progress] = cluster.judged(true);
        let (told, expected) = match bug {
            Bug::FollowerDeadlocks => (progress, "invalid"),
            // From outside, that is just like a slow cluster.
            Bug::SwallowsWrites if cluster.logs_reads => (outage, "unknown"),
            _ => (outage, "invalid"),
        };
        assert!(told.starts_with(expected), "{cluster:?}: {told}");
    }
}

#[test]
fn probes_that_are_served_do_not_hide_an_outage_of_the_workload() {
    let cluster = |bug| Drawn {
        latency: 1,
        forwards: true,
        has_slow_status: false,
        clients: 5,
        rest: 200,
        ..Drawn::new(1, bug)
    };
    let refused = Drawn {
        timeout: 300,
        ..cluster(Some(Bug::RefusesWrites))
    };
    let [outage, _] = refused.judged_with(&cluster(None).record(true));
    assert!(outage.starts_with("unknown: probes were served, but"), "{outage}");
}

#[test]
fn clients_that_never_ask_the_node_which_serves_the_probes_show_no_outage() {
    let cluster = Drawn {
        election: 0,
        latency: 1,
        forwards: false,
        has_slow_status: false,
        ..Drawn::new(1, None)
    };
    // n3 leads although a link of it is cut, and the only client is refused by n1 and n2.
    let conditions = Conditions {
        nodes: crate::tests::node_names(3),
        until: END * MS,
        impairments: vec![Impairment {
            during: 0..END * MS,
            links: vec![(0, 2)],
            ..Impairment::default()
        }],
        max_outage: Some(LIMIT * MS),
        max_outage_per_key: true,
        ..Conditions::default()
    };
    let told = |nodes: [&str; 2]| {
        let events = (0..END)
            .step_by(200)
            .zip(nodes.iter().cycle())
            .flat_map(|(now, node)| {
                let end = if now < 4_000 {
                    EventType::Ok
                } else {
                    EventType::Fail
                };
                [(EventType::Invoke, now), (end, now + 1)].map(|(kind, at)| OpEvent {
                    time: at * MS,
                    node: Some((*node).into()),
                    key: Some("a".into()),
                    error: (kind == EventType::Fail).then(|| "no".into()),
                    ..OpEvent::new(0, kind, "write", Value::Int(1))
                })
            });
        let history = History::from_events(events.map(partita_history::Event::Op)).unwrap();
        let liveness = Liveness::measure(conditions.clone(), &history, &cluster.record(true));
        liveness.checks()[0].1.told()
    };
    assert!(told(["n1", "n2"]).starts_with("valid"), "{}", told(["n1", "n2"]));
    assert!(
        told(["n2", "n3"]).starts_with("invalid"),
        "{}",
        told(["n2", "n3"])
    );
}
