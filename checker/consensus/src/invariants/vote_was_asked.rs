//! A stored vote is for the node itself, for the term's leader, or for a node that has stood in that term. After a crash, a node would
//! grant any other without comparing logs, since it takes the request for a repeat (Raft, figure 2).

use super::{Breach, InPaxos, Invariant, NodeStep};
use crate::event::Kind;
use crate::evidence::{ASK, PROPOSE, START, VOTES};
use crate::window::{self, TERMS};

pub(crate) const INVARIANT: Invariant = Invariant {
    name: "vote-was-asked",
    needs: &[START | VOTES | ASK | PROPOSE],
    in_paxos: InPaxos::Void,
    start: || Box::new(check),
};

fn check(
    &NodeStep {
        cluster, node, event, ..
    }: &NodeStep<'_>,
) -> Option<Breach> {
    let did = match event.kind {
        Kind::Start => "restarted with",
        Kind::Stored => "stored",
        _ => return None,
    };
    let before = node.disk.as_ref()?;
    let (term, to) = event
        .vote
        .as_ref()
        .filter(|it| event.vote != before.vote && !cluster.is_blank(it))?;
    let may_have_stood = cluster.has_stood(to, *term)
        || cluster.is_untraced(to)
        || window::has_forgotten(&cluster.terms, TERMS, term);
    (*term > 0 && !may_have_stood).then(|| {
        let what = format!(
            "{did} a vote for {0} in term {term}, although {0} had not asked for votes in that term",
            cluster.label(to)
        );
        // A vote that is left over from an earlier term would be for this node itself.
        let steps_down = *term > before.term && before.vote.as_ref().is_some_and(|it| it.1 == event.by);
        let condition = "it has that vote from an answer of that node, and compares logs before each grant";
        (Breach::new(what, [before.term_line]).needing(ASK | PROPOSE))
            .safe_if(steps_down.then_some(condition))
    })
}
