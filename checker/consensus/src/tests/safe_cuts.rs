//! A node of Raft that cuts a conflicting log further back than the conflict, as OpenRaft does before it installs a snapshot.

use super::{BEGINNING, judge_cases};

const PARTS: [(&str, &str); 4] = [
    // Only a has entry 3 of term 2, and b commits another with c.
    (
        "CONFLICT",
        "a stored entries=[[3,2,30]]; B_LEADS; b stored entries=[[3,3,null]]; C_ACCEPTS; b commit last=[3,3]; a stored term=3",
    ),
    ("B_LEADS", super::B_LEADS),
    ("B_ASKS", super::B_ASKS),
    (
        "C_ACCEPTS",
        "c stored entries=[[2,2,20],[3,3,null]]; c ack term=3 last=3",
    ),
];

#[test]
fn committed_entries_may_go_with_a_conflict_if_the_others_guard_them() {
    let cases = "\
the others have committed without it: CONFLICT; a ack term=3 last=0; a stored delete=[2,3]; a stored snapshot=[3,3]
it has acknowledged them: CONFLICT; a ack term=3 last=2; a stored delete=[2,3]; a start term=3 entries=[[1,1,['a','b','c']]]
the cut outlives its line: CONFLICT; a ack term=3 last=0; a start term=3 entries=[[1,1,['a','b','c']]]
it has named earlier voters late: a members last=0 voters=['a','d']; a members last=1 voters=['a','b','c']; CONFLICT; a ack term=3 last=0; a stored delete=[2,3]
promise-kept: CONFLICT; a ack term=3 last=0; a stored delete=[2,2]
promise-kept: CONFLICT; c wipe node='c'; c start term=0 entries=[]; a ack term=3 last=0; a stored delete=[2,3]
promise-kept: CONFLICT; c stored delete=[2,3]
promise-kept: CONFLICT; a stored entries=[[3,3,null]]; a ack term=3 last=3; a stored delete=[2,3]
promise-kept: a stored entries=[[3,2,30]]; B_LEADS; b stored entries=[[3,3,null]]; a stored term=3; a stored delete=[2,3]
promise-kept: c stored term=2 entries=[[2,2,20]]; c ack term=2 last=2; b stored delete=[2,2]";
    judge_cases(BEGINNING, &PARTS, cases);
}

#[test]
fn the_voters_before_a_change_must_guard_them_too() {
    // d and e have joined, and commit with b. If a forgets that, it is a majority of the first voters together with c.
    let grown = "[3,2,['a','b','c','d']],[4,2,['a','b','c','d','e']]";
    let beginning = format!(
        "{BEGINNING}; e start term=2 entries=[[1,1,['a','b','c']]]; a stored entries=[[3,2,['a','b','c','d']]]
        b stored entries=[[3,2,['a','b','c','d']]]; b ack term=2 last=3; a commit last=3; a stored entries=[{grown},[5,2,50]]
        b stored entries=[{grown}]; b ack term=2 last=4; d stored entries=[[2,2,20],{grown}]; d ack term=2 last=4; a commit last=[4,2]
        b stored term=3 vote=[3,'b']; b ask term=3 last=[4,2]; d stored term=3 vote=[3,'b']; e stored term=3 vote=[3,'b']
        b propose term=3; b stored entries=[[5,3,null]]; d stored entries=[[5,3,null]]; d ack term=3 last=5
        e stored entries=[[2,2,20],{grown},[5,3,null]]; e ack term=3 last=5; b commit last=[5,3]; a stored term=3"
    );
    let cases = format!(
        "promise-kept: a stored delete=[3,5]
it keeps the first change: a stored delete=[4,5]
c knows of the changes: c stored term=3 entries=[[2,2,20],{grown}]; a stored delete=[3,5]"
    );
    judge_cases(&beginning, &[], &cases);
}
