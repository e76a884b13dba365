//! Follows a trace without checking it, and keeps the time that Partita has written into it.

use crate::cluster::Cluster;
use crate::disk::Disk;
use crate::event::{Event, Kind, Name, Position};
use crate::transition::{self, Transition};

const CLOCK: &str = r#"{"e":"clock","time":"#;

/// The line that says how many nanoseconds of the run have passed. The nodes' own clocks are no use, since faults change them.
pub fn clock_line(time: u64) -> String {
    format!("{CLOCK}{time}}}\n")
}

/// The time of a [`clock_line`].
pub fn time_in(line: &[u8]) -> Option<u64> {
    let digits = line
        .strip_prefix(CLOCK.as_bytes())?
        .trim_ascii_end()
        .strip_suffix(b"}")?;
    str::from_utf8(digits).ok()?.parse().ok()
}

/// The Raft group that a line of a trace names.
pub fn group_in(line: &[u8]) -> Option<String> {
    #[derive(serde::Deserialize)]
    struct Line {
        group: Name,
    }
    // Most traces have none, and need not be parsed for it.
    str::from_utf8(line).ok()?.find("\"group\"")?;
    let Line { group } = serde_json::from_slice(crate::event::bare(line)).ok()?;
    Some(group.0).filter(|it| !it.is_empty())
}

/// An event that the cluster has taken in.
pub(super) struct Happened {
    pub(super) event: Event,
    pub(super) transition: Option<Transition>,
    /// The highest index that it shows the node to take for committed.
    pub(super) commit: u64,
    /// The first entry that was on the node's disk before and is not now, and the index of the last such entry.
    pub(super) lost: Option<(Position, u64)>,
}

#[derive(Default)]
pub(super) struct Reader {
    pub(super) cluster: Cluster,
    /// The time of the last clock line.
    pub(super) time: Option<u64>,
    /// As in a check, nothing after this line is read.
    pub(super) malformed: Option<u64>,
    lines: u64,
}

impl Reader {
    pub(super) fn line(&mut self, line: &[u8]) -> Option<Happened> {
        self.lines += 1;
        if self.malformed.is_some() {
            return None;
        } else if let Some(time) = time_in(line) {
            self.time = Some(time);
            return None;
        }
        let (Ok(event), false) = (Event::of_line(self.lines, line), self.cluster.is_too_large()) else {
            self.malformed = Some(self.lines);
            return None;
        };
        let mut event = event?;
        if event.kind == Kind::Rewind {
            // Terms and positions may come again.
            (self.cluster.terms, self.cluster.entries) = Default::default();
            return None;
        }
        if matches!(event.kind, Kind::Launch | Kind::Wipe) {
            self.cluster.restart(&event);
            return Some(Happened {
                event,
                transition: None,
                commit: 0,
                lost: None,
            });
        }
        let effect = self.cluster.learn(&mut event);
        let disks = self.disk(&event.by).zip(effect.disk.as_ref());
        let happened = Happened {
            transition: transition::of(&self.cluster, &event, &effect),
            commit: effect.commit,
            lost: disks.and_then(|(old, new)| {
                let first = old.first_lost(new, self.cluster.protocol)?;
                Some((first, old.last_lost(new, self.cluster.protocol)?))
            }),
            event: event.clone(),
        };
        self.cluster.finish(event, effect);
        Some(happened)
    }

    pub(super) fn disk(&self, node: &Name) -> Option<&Disk> {
        self.cluster.nodes.get(node)?.disk.as_ref()
    }

    /// The node that an event is about, by Partita's name if the trace gives that.
    pub(super) fn subject<'a>(&'a self, event: &'a Event) -> &'a str {
        match event.kind {
            Kind::Launch | Kind::Wipe => event.node.as_deref().unwrap_or_default(),
            _ => self.cluster.label(&event.by),
        }
    }

    /// The other nodes whose vote for this candidate the trace has shown so far.
    pub(super) fn voters_for(&self, candidate: &Name, term: u64) -> Vec<String> {
        let votes = self.cluster.terms.get(&term).into_iter().flat_map(|it| &it.votes);
        let own = votes.filter(|(voter, to)| to == candidate && voter != candidate);
        own.map(|it| self.cluster.label(&it.0).to_owned()).collect()
    }

    pub(super) fn term_word(&self) -> &'static str {
        if self.cluster.is_raft() { "term" } else { "ballot" }
    }
}
