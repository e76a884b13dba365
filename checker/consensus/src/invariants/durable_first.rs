//! A node stores its term, its vote and its entries before it vouches for them (Raft, figure 2).
//!
//! A stored later term excuses it. One batch may pass through several terms, and stores only where it has ended.

use super::{Breach, Invariant, Step};
use crate::event::{Kind, Position};
use crate::evidence::{ACK, GRANT, LOG, START, TERMS, VOTES};

pub(crate) const INVARIANT: Invariant = Invariant {
    name: "durable-first",
    needs: &[START | TERMS | VOTES | GRANT, START | TERMS | LOG | ACK],
    is_only_raft: false,
    start: || Box::new(check),
};

fn check(step: &Step<'_>) -> Option<Breach> {
    let &Step {
        cluster, node, event, ..
    } = step;
    let (term, disk) = (event.term?, node.present_disk()?);
    let did = match event.kind {
        Kind::Grant => "granted a vote",
        Kind::Ack => "acknowledged entries",
        Kind::Propose => "acted as the leader",
        _ => return None,
    };
    if disk.term != term {
        let what = || format!("{did} in term {term}, but had stored only term {}", disk.term);
        return (disk.term < term).then(|| Breach::new(what(), [disk.term_line]).needing(TERMS));
    }
    if let Some((_, to)) = event.cast_vote() {
        let is_stored = disk
            .vote
            .as_ref()
            .is_some_and(|it| it.0 > term || (it.0, &it.1) == (term, to));
        let what = || {
            format!(
                "granted {} its vote in term {term}, but had not stored it",
                cluster.label(to)
            )
        };
        return (!is_stored).then(|| Breach::new(what(), [disk.term_line]).needing(TERMS | VOTES));
    }
    let last = event.last.filter(|_| event.kind == Kind::Ack)?;
    let missing = match cluster.is_raft() {
        true => {
            let leaders_end = cluster.entries.branches.get(&term).map(|it| Position {
                index: it.highest,
                term,
            });
            let entry = last
                .position()
                .or_else(|| cluster.entries.at(leaders_end?, last.index));
            (!disk.holds(entry.map_or(last, Into::into))).then_some(last.index)
        }
        false => disk.first_missing(event.first.unwrap_or(last.index), last.index, |_| true),
    }?;
    let what = format!("acknowledged entry {missing} in term {term}, but had not stored it");
    Some(Breach::new(what, [disk.log_line]).needing(TERMS | LOG))
}
