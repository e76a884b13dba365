//! A leader appends a change of members only when the one before it is committed (Ongaro's thesis, section 4.1).

use super::{Breach, InPaxos, Invariant, Step};
use crate::event::{Content, Kind};
use crate::evidence::{ACK, LOG, PROPOSE, START, VOTERS, VOTES};
use crate::quorum;

pub(crate) const INVARIANT: Invariant = Invariant {
    name: "one-change-at-a-time",
    needs: &[VOTERS | PROPOSE | ACK, VOTERS | START | LOG | VOTES],
    in_paxos: InPaxos::Void,
    start: || Box::new(check),
};

fn check(
    &Step {
        cluster,
        event,
        effect,
        ..
    }: &Step<'_>,
) -> Option<Breach> {
    let mut changes = effect
        .links(event)
        .filter(|it| matches!(it.1.content, Content::Voters(_)) && event.kind != Kind::Start);
    changes.find_map(|(before, entry)| {
        let earlier = cluster.entries.change_at(before?)?;
        let (index, it) = (
            earlier.at.index,
            quorum::shortfall(cluster, event, earlier.at.index)?,
        );
        let what = format!(
            "changed the members in entry {} before the change in entry {index} was committed: {}",
            entry.index, it.why
        );
        Some(Breach::new(what, it.lines.into_iter().chain([earlier.line])).needing(it.needs))
    })
}
