//! Finds out whether a host obeys `crash`. One that keeps its nodes in memory would pass every search without a test of its storage.

use std::collections::BTreeMap;
use std::fmt::Write as _;

use partita_protocols::NodeId;

use super::effect::Effect;
use super::piped::Pipe;
use crate::cluster::number;
use crate::event_queue::TICK;

const ELECTION_TICKS: u64 = 5;
/// The nodes get the time for several campaigns.
const TICKS: u64 = 6 * ELECTION_TICKS;

/// The terms that the nodes show, and those that they showed before they first wrote.
#[derive(Default)]
struct Terms {
    latest: BTreeMap<NodeId, u64>,
    before_writes: BTreeMap<NodeId, u64>,
}

/// Lets so many `voters` campaign while none of their writes is stored, and restarts them without those writes. Returns a node that then
/// has a later term than before its first write. A host that fails meanwhile shows nothing, and must not be used again.
pub fn remembers_through_crash(
    pipe: &mut dyn Pipe,
    has_ticks: bool,
    voters: usize,
    variables: &BTreeMap<String, String>,
) -> Option<NodeId> {
    let settings = serde_json::json!({
        "seed": 0, "voters": voters, "election": ELECTION_TICKS, "heartbeat": 1, "logs": false, "variables": variables,
    });
    let each = |command: &str| (1..=voters).fold(String::new(), |all, it| all + &format!("{command} {it}\n"));
    let mut terms = Terms::default();
    terms.exchange(pipe, format!("begin {settings}\ntime 0\n{}", each("start")))?;
    let ticks = if has_ticks { each("tick") } else { String::new() };
    for tick in 1..=TICKS {
        terms.exchange(pipe, format!("time {}\n{ticks}", tick * TICK))?;
    }
    let (now, before) = (
        format!("time {}\n", TICKS * TICK),
        std::mem::take(&mut terms.before_writes),
    );
    let (mut crashes, mut starts) = (now.clone(), now);
    for node in before.keys().map(number) {
        let _ = writeln!(crashes, "crash {node}").and(writeln!(starts, "start {node}"));
    }
    terms.exchange(pipe, crashes)?;
    terms.latest.clear();
    terms.exchange(pipe, starts)?;
    let has_risen = |(node, term): &(NodeId, u64)| terms.latest.get(node).is_some_and(|it| it > term);
    before.into_iter().find(has_risen).map(|it| it.0)
}

impl Terms {
    fn exchange(&mut self, pipe: &mut dyn Pipe, commands: String) -> Option<()> {
        let (mut effects, earlier, mut writers) = (String::new(), self.latest.clone(), Vec::new());
        pipe.exchange(&(commands + "flush\n"), &mut effects)
            .then_some(())?;
        for line in effects.lines() {
            match Effect::parse(line).ok()? {
                Effect::Status { node, term, .. } => drop(self.latest.insert(node, term)),
                Effect::Store { node, .. } => writers.push(node),
                _ => {}
            }
        }
        for node in writers {
            // A node that writes at its start does the same at the next.
            let term = earlier.get(&node).or(self.latest.get(&node));
            self.before_writes
                .entry(node)
                .or_insert(term.copied().unwrap_or(u64::MAX));
        }
        Some(())
    }
}
