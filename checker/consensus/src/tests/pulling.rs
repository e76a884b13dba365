//! Designs of Raft in which followers fetch, cut without a sync, and store the leader in place of their vote.

use super::judge_cases;

/// b leads term 2 without entry 2 of term 1, which only a has.
const BEGINNING: &str = "
    a start term=1 vote=[1,'a'] voters=['a','b','c'] entries=[[1,1,null],[2,1,11]]; a propose term=1
    b start term=1 vote=[1,'a'] voters=['a','b','c'] entries=[[1,1,null]]; c start term=1 vote=[1,'a'] voters=['a','b','c'] entries=[[1,1,null]]
    b stored term=2 vote=[2,'b']; b ask term=2 last=[1,1]; c stored term=2 vote=[2,'b']; c grant term=2 to='b'
    b stored entries=[[2,2,null]]; b propose term=2";
const A_FOLLOWS: &str = "a stored term=2 vote=[2,'b']";
const A_VOTES: &str = "c stored term=3 vote=[3,'c']; c ask term=3 last=[1,1]; a stored term=3 vote=[3,'c']; a grant term=3 to='c'";
const PARTS: [(&str, &str); 2] = [("A_FOLLOWS", A_FOLLOWS), ("A_VOTES", A_VOTES)];

#[test]
fn a_fetch_promises_only_an_entry_that_the_leader_has() {
    let cases = "\
it cuts what did not match: A_FOLLOWS; a ack term=2 last=[2,1]; a stored delete=[2,2]; a ack term=2 last=[1,1]
commit-needs-quorum: A_FOLLOWS; a ack term=2 last=[2,1]; b commit last=[2,2]
promise-kept: A_FOLLOWS; a ack term=2 last=[1,1]; a stored delete=[1,2]
durable-first: a ack term=2 last=[2,1]";
    judge_cases(BEGINNING, &PARTS, cases);
}

#[test]
fn a_vote_need_not_count_entries_that_a_followed_leader_lacks() {
    let cases = "\
its cut is not synced: A_FOLLOWS; a ack term=2 last=[2,1]; A_VOTES
vote-up-to-date: A_FOLLOWS; A_VOTES
vote-up-to-date: A_FOLLOWS; a stored entries=[[2,2,null]]; a ack term=2 last=[2,2]; A_VOTES
vote-up-to-date: A_FOLLOWS; a ack term=2 last=[1,1]; c stored term=3 vote=[3,'c']; c ask term=3 last=[0,0]; a stored term=3 vote=[3,'c']; a grant term=3 to='c'
it repeats its vote after the cut is undone: A_FOLLOWS; a stored delete=[2,2]; A_VOTES; a start term=3 vote=[3,'c'] voters=['a','b','c'] entries=[[1,1,null],[2,1,11]]; a grant term=3 to='c'";
    judge_cases(BEGINNING, &PARTS, cases);
}

#[test]
fn a_node_may_start_with_a_stale_log_behind_its_snapshot_but_not_use_it() {
    let beginning = "a start term=2 vote=[2,'b'] snapshot=[3,2] voters=['a','b','c'] entries=[[2,1,11],[3,1,12],[4,1,13]]";
    let cases = "\
it deletes it first: a stored delete=[2,4]; a ack term=2 last=[3,2]; a stored entries=[[4,2,14]]; a ack term=2 last=4
it replaces it: a ack term=2 last=3; a stored entries=[[4,2,14]]; a stored entries=[[5,2,15]]
log-matching: a stored term=3 vote=[3,'a']; a ask term=3 last=[4,1]
log-matching: a stored entries=[[5,2,15]]
log-matching: a apply entry=[4,1,13]";
    judge_cases(beginning, &[], cases);
}

#[test]
fn a_node_may_store_a_winner_that_has_crashed_before_it_led() {
    let beginning = "
        a start term=0 vote=[0,''] voters=['a','b','c'] entries=[]; b start term=0 vote=[0,''] voters=['a','b','c'] entries=[]
        c start term=0 vote=[0,''] voters=['a','b','c'] entries=[]
        a stored term=1 vote=[1,'a']; a ask term=1 last=[0,0]; c stored term=1 vote=[1,'c']; c ask term=1 last=[0,0]";
    let cases = "\
a has a majority: b stored term=1 vote=[1,'a']; b grant term=1 to='a'; c stored term=1 vote=[1,'a']
one-vote: c stored term=1 vote=[1,'a']
one-vote: b stored term=1 vote=[1,'a']; b grant term=1 to='a'; c stored term=1 vote=[1,'a']; c grant term=1 to='a'";
    judge_cases(beginning, &[], cases);
}
