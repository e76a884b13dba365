//! A node votes only for a candidate whose log is at least as up to date as its own (Raft, section 5.4.1).

use super::{Breach, InPaxos, Invariant, NodeStep};
use crate::event::Kind;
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
    (theirs.recency() < own.recency()).then(|| {
        let what = format!(
            "voted in term {term} for {}, whose log ended with {theirs}, although its own log was more up to date and ended with {own}",
            cluster.label(to)
        );
        Breach::new(what, [line, disk.log_line]).needing(LOG | PROPOSE)
    })
}
