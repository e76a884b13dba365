//! A node votes only for a candidate whose log is at least as up to date as its own (Raft, section 5.4.1).

use super::{Breach, InPaxos, Invariant, NodeStep};
use crate::cluster::{Cluster, quorum};
use crate::disk::Disk;
use crate::event::{Kind, Name, Position};
use crate::evidence::{ASK, GRANT, LOG, PROPOSE, START};

pub(crate) const INVARIANT: Invariant = Invariant {
    name: "vote-up-to-date",
    needs: &[START | LOG | ASK | GRANT | PROPOSE],
    in_paxos: InPaxos::Void,
    start: || Box::new(check),
};

fn check(
    &NodeStep {
        cluster, node, event, ..
    }: &NodeStep<'_>,
) -> Option<Breach> {
    // Once the term has a leader, the node may have stored its entries between the decision and this line.
    let term = event.term_of(Kind::Grant).filter(|&it| it > cluster.led_term)?;
    let (to, disk) = (event.to.as_ref()?, node.present_disk()?);
    let (own, &(theirs, line)) = (disk.last(), cluster.terms.get(&term)?.candidates.get(to)?);
    // An earlier process has decided that by its own log.
    let is_repeat = || {
        (disk.vote.as_ref()).is_some_and(|it| (it.0, &it.1) == (term, to) && !node.timely_votes.contains(it))
    };
    let is_behind = |own: Position| theirs.recency() < own.recency();
    (is_behind(own) && !is_repeat() && is_behind(unrefuted_end(cluster, &event.by, disk))).then(|| {
        let what = format!(
            "voted in term {term} for {}, whose log ended with {theirs}, although its own log was more up to date and ended with {own}",
            cluster.label(to)
        );
        Breach::new(what, [line, disk.log_line]).needing(LOG | PROPOSE)
    })
}

/// The end of a log without the entries that a later leader lacks, if the node has answered that leader. It may have cut them without a
/// sync. That is safe, since no commit can rest on its copy of them.
fn unrefuted_end(cluster: &Cluster, name: &Name, disk: &Disk) -> Position {
    let later = cluster.terms.range(disk.last().term.saturating_add(1)..);
    let answered = later.filter(|it| it.1.answered.contains_key(name));
    let ends = Vec::from_iter(answered.filter_map(|it| quorum::leaders_end(cluster, *it.0)));
    let from_end = (disk.snapshot.index..=disk.last().index).rev();
    let mut entries = from_end.map_while(|it| disk.at(it));
    let kept = entries.find(|it| ends.iter().all(|&end| !cluster.lacks(end, *it)));
    kept.unwrap_or(disk.snapshot)
}
