//! The figures by which gossip is compared: availability, messages per operation and stable latencies. They are stored in
//! `figures.json`, and in words among the facts.

use std::path::Path;

use partita_checker::findings::{Fate, Findings};
use partita_history::{History, Outcome, counted, object};
use partita_stored_run::evidence::Evidence;
use partita_stored_run::{FORMAT, Facts, RunFile};
use partita_target::MessageCounts;
use serde::{Deserialize, Serialize};

/// `figures.json`.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Figures {
    format: u32,
    pub availability: Option<Availability>,
    pub messages: Option<Messages>,
    pub stable_latency: Option<StableLatency>,
}

/// The operations of the load. Final reads are left out: they are repeated until they succeed.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub struct Availability {
    pub invoked: u64,
    pub ok: u64,
    pub ok_fraction: f64,
}

#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub struct Messages {
    /// What the counts are divided by.
    pub operations: u64,
    pub all: Traffic,
    pub clients: Traffic,
    pub servers: Traffic,
}

#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub struct Traffic {
    pub sent: u64,
    pub received: u64,
    pub per_op: Option<f64>,
}

#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub struct StableLatency {
    pub median_ms: u64,
    pub p95_ms: u64,
    pub p99_ms: u64,
    pub max_ms: u64,
}

impl Figures {
    /// None for a run that has neither messages nor stable latencies, unless its availability was asked about.
    pub(super) fn of(
        evidence: &Evidence,
        history: &History,
        stable_latency: Option<StableLatency>,
    ) -> Option<Figures> {
        let (asked, load, messages) = (
            &evidence.expected.thresholds,
            evidence.load.invoked,
            evidence.nodes.messages,
        );
        if messages.is_none() && !asked.has_stable_latencies && asked.availability.is_none() {
            return None;
        }
        // Reads that only wait for convergence must not make a slow system look thrifty. Maelstrom has one for each client.
        let operations = match asked.is_eventual {
            true => load + u64::from(evidence.expected.concurrency),
            false => u64::MAX,
        };
        let operations = operations.min(history.len() as u64);
        let traffic = |counts: MessageCounts| Traffic {
            sent: counts.sent,
            received: counts.received,
            per_op: (operations > 0).then(|| counts.sent as f64 / operations as f64),
        };
        Some(Figures {
            format: FORMAT,
            availability: availability(history, load),
            messages: messages.map(|stats| Messages {
                operations,
                all: traffic(stats.all()),
                clients: traffic(stats.clients),
                servers: traffic(stats.servers),
            }),
            stable_latency,
        })
    }

    /// The figures of a run, if it has any.
    pub fn read(run: &Path) -> Option<Figures> {
        partita_stored_run::read_json(&RunFile::Figures.of(run)).ok()?
    }

    /// The figures in words.
    pub(crate) fn facts(&self) -> Facts {
        let availability = self.availability.map(|it| it.describe());
        let messages = self.messages.map(|Messages { all, servers, .. }| {
            let per_op = servers
                .per_op
                .zip(all.per_op)
                .map_or(String::new(), |(servers, all)| {
                    format!("{servers:.2} per operation between servers, {all:.2} with those of clients; ")
                });
            format!(
                "{per_op}{} sent between servers, {} delivered",
                servers.sent, servers.received
            )
        });
        let stable_latency = self.stable_latency.map(|it| {
            format!(
                "median {} ms, 95 % {} ms, 99 % {} ms, maximum {} ms",
                it.median_ms, it.p95_ms, it.p99_ms, it.max_ms
            )
        });
        Facts {
            availability,
            messages,
            stable_latency,
            ..Facts::default()
        }
    }
}

impl Availability {
    pub fn describe(&self) -> String {
        // Rounded down, so that 100 % means all.
        let percent = (self.ok * 10_000 / self.invoked) as f64 / 100.0;
        let invoked = counted(self.invoked, "operation");
        format!("{} of {invoked} succeeded ({percent} %)", self.ok)
    }
}

fn availability(history: &History, load: u64) -> Option<Availability> {
    let operations = history.operations().take(usize::try_from(load).ok()?);
    // A client of a log crashes on purpose, and asks no node.
    let requests = operations.filter(|operation| operation.f != object::CRASH);
    let invoked = requests.clone().count() as u64;
    let ok = requests.filter(|it| it.outcome == Outcome::Ok).count() as u64;
    (invoked > 0).then(|| Availability {
        invoked,
        ok,
        ok_fraction: ok as f64 / invoked as f64,
    })
}

impl StableLatency {
    /// None if the check measured no item that became stable.
    pub(crate) fn of(findings: &Findings) -> Option<StableLatency> {
        let quantile = |quantile| findings.latency_ms(|fate| fate == Fate::Ok, quantile);
        Some(StableLatency {
            median_ms: quantile(0.5)?,
            p95_ms: quantile(0.95)?,
            p99_ms: quantile(0.99)?,
            max_ms: quantile(1.0)?,
        })
    }
}
