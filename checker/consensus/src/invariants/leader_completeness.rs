//! A leader has every entry that was committed in an earlier term (Raft, section 5.4). In Paxos it may fetch them later, but
//! proposes no other value for their slots (Paxos Made Simple, P2b).

use super::{Breach, InPaxos, Invariant, Step};
use crate::event::Kind;
use crate::evidence::{APPLY, ASK, PROPOSE};

pub(crate) const INVARIANT: Invariant = Invariant {
    name: "leader-completeness",
    needs: &[ASK | PROPOSE],
    in_paxos: InPaxos::Needs(&[PROPOSE | APPLY]),
    start: || Box::new(check),
};

fn check(step: &Step<'_>) -> Option<Breach> {
    let &Step { cluster, event, .. } = step;
    if !cluster.is_raft() {
        let term = event.term_of(Kind::Propose)?;
        return event.entries().iter().find_map(|entry| {
            let chosen = cluster
                .applied
                .get(&entry.index)
                .filter(|it| it.by_term < term && it.content != entry.content)?;
            Some(Breach::new(
                format!(
                    "proposed another entry {} in term {term} than the one that was committed",
                    entry.index
                ),
                [chosen.line],
            ))
        });
    }
    let (number, term) = step.won_term()?;
    let (&(last, asked), (committed, line)) = (
        term.candidates.get(&event.by)?,
        cluster.committed_by(number.checked_sub(1)?)?,
    );
    let lacks_it = last.index < committed.index || cluster.entries.at(last, committed.index)? != committed;
    lacks_it.then(|| {
        Breach::new(
            format!("became the leader of term {number} without {committed}, which was committed"),
            [asked, line],
        )
    })
}
