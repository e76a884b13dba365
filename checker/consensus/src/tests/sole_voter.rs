//! A sole voter of Raft, which leads without any message.

use super::{checked, judge_cases, lines, report};
use crate::Transition;

/// a has left the cluster to b, and has restarted with the voters that it began with.
const BEGINNING: &str = "
    a start term=0 vote=[0,''] voters=['a','b'] entries=[]; b start term=0 vote=[0,''] voters=['a','b'] entries=[]
    a stored term=1 vote=[1,'a']; a ask term=1 last=[0,0]; b stored term=1 vote=[1,'a']; b grant term=1 to='a'
    a propose term=1 prev=[0,0] entries=[[1,1,null]]; a stored entries=[[1,1,null]]; b stored entries=[[1,1,null]]; b ack term=1 last=1
    a commit last=[1,1]; a members last=[2,1] voters=['b']; a stored entries=[[2,1,['b']]]; b stored entries=[[2,1,['b']]]; b ack term=1 last=2
    a start term=1 vote=[1,'a'] voters=['a','b'] entries=[[1,1,null],[2,1,['b']]]";
const B_LEADS: &str = "b stored term=2 vote=[2,'b']; b stored entries=[[3,2,null]]";
const A_ACTS: &str = "a stored term=2 vote=[2,'a']; a ask term=2 last=[2,1]; a propose term=2";

#[test]
fn a_sole_voter_leads_from_its_first_entry() {
    let cases = "\
one-leader: B_LEADS; A_ACTS
it commits alone, and then finds a learner: B_LEADS; b commit last=[3,2]; b propose term=2 prev=[3,2] commit=3
a candidate with other voters may have lost: a stored term=2 vote=[2,'a']; b stored term=2 vote=[2,'b']; a stored entries=[[3,2,null]]; b propose term=2";
    judge_cases(BEGINNING, &[("B_LEADS", B_LEADS), ("A_ACTS", A_ACTS)], cases);
    let checker = checked(&lines(&format!("{BEGINNING}; {B_LEADS}")));
    assert_eq!(checker.transition(), Some(("b", Transition::Elected(2))));
}

#[test]
fn a_rival_is_judged_by_the_voters_of_its_log_and_the_sole_voter_is_not_blamed() {
    let trace = format!("{BEGINNING}; {B_LEADS}; {A_ACTS}; b stored entries=[[4,2,40]]; b commit last=[4,2]");
    let broken = Vec::from_iter(report(&lines(&trace)).violations.iter().map(|it| it.invariant));
    assert_eq!(broken, ["one-leader"]);
    let found = report(&lines(&format!("{BEGINNING}; {A_ACTS}"))).violations;
    assert_eq!(
        found[0].what,
        "a acted as the leader of term 2 without the votes of a majority of b"
    );
}

#[test]
fn a_node_that_stands_again_in_a_term_may_have_become_the_sole_voter() {
    let trace = "
        a start term=0 vote=[0,''] voters=['a','b'] entries=[]; b start term=0 vote=[0,''] voters=['a','b'] entries=[]
        a stored term=1 vote=[1,'a']; a ask term=1 last=[0,0]; b stored term=1 vote=[1,'a']; b grant term=1 to='a'
        a propose term=1 prev=[0,0] entries=[[1,1,null]]; a stored entries=[[1,1,null]]; b stored entries=[[1,1,null]]; b ack term=1 last=1
        a commit last=[1,1]; b ask term=2 last=[1,1]; b start term=1 vote=[1,'a'] voters=['a','b'] entries=[[1,1,null]]
        a stored entries=[[2,1,ENTRY]]; b stored entries=[[2,1,ENTRY]]; b ack term=1 last=2; a commit last=[2,1]
        b stored term=2 vote=[2,'b']; b propose term=2 prev=[2,1] entries=[]";
    let broken = |entry| {
        let violations = report(&lines(&trace.replace("ENTRY", entry))).violations;
        Vec::from_iter(violations.iter().map(|it| it.invariant))
    };
    assert_eq!(broken("['b']"), [""; 0]);
    assert_eq!(broken("20"), ["leader-needs-quorum"]);
}
