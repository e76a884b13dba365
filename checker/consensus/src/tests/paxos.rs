//! Multi-Paxos and Sequence Paxos.

use super::{judge_cases, lines, report};

/// a leads ballot 11 with the promise of b. Slot 1 is chosen.
pub(super) const PAXOS: &str = "
    a start protocol='multi-paxos' term=0 entries=[]; b start term=0 entries=[]; c start term=0 entries=[]
    a members last=0 voters=['a','b','c']; a stored term=11 vote=[11,'a']; b stored term=11 vote=[11,'a']; b grant term=11 to='a'
    a propose term=11 entries=[[1,11,10]]; a stored entries=[[1,11,10]]; b stored entries=[[1,11,10]]
    b ack term=11 first=1 last=1; a apply entry=[1,11,10] after=0";
const C_LEADS: &str = "c stored term=23 vote=[23,'c']; a stored term=23 vote=[23,'c']; a grant term=23 to='c'; c propose term=23";

#[test]
fn paxos_is_judged_by_its_own_rules() {
    let cases = "\
rising-terms: C_LEADS; a ack term=11 first=1 last=1
durable-first: b stored entries=[[3,11,30]]; b ack term=11 first=1 last=3
promise-kept: b start term=11 entries=[]
promise-kept: a stored entries=[[2,11,20]]; C_LEADS; a stored delete=[2,2]
leader-needs-quorum: c stored term=23 vote=[23,'c']; c propose term=23
leader-completeness: C_LEADS; c propose term=23 entries=[[1,23,null]]
log-matching: a propose term=11 entries=[[1,11,12]]
commit-needs-quorum: a stored entries=[[2,11,20]]; C_LEADS; c stored entries=[[2,23,20]]; c apply entry=[2,23,20]
commit-needs-quorum: a members last=1 voters=['a','c']; a stored entries=[[2,11,20]]; b stored entries=[[2,11,20]]; a apply entry=[2,11,20]
same-entries: c apply entry=[1,0,null]
slots come in any order: b stored entries=[[3,11,30]]; b stored entries=[[2,11,20]]; b ack term=11 first=1 last=3
a chosen slot needs no write: C_LEADS; b ack term=23 first=1 last=1; b start term=11 entries=[[1,11,10]]; b ack term=11 first=1 last=1
a slot was chosen before the trace: c start term=0 snapshot=[5,0] entries=[]; a apply entry=[2,3,20]
a learner does not know the ballot: c apply entry=[1,5,10]; c stored entries=[[1,5,50]]";
    judge_cases(PAXOS, &[("C_LEADS", C_LEADS)], cases);
}

#[test]
fn messages_alone_show_less_of_paxos() {
    let trace = "a start protocol='multi-paxos' term=1 voters=['a','b']; a ask term=1; b grant term=1 to='a'; a propose term=1; b ack term=1 last=1";
    assert_eq!(
        report(&lines(trace)).checked,
        ["one-leader", "one-vote", "rising-terms",]
    );
}

#[test]
fn acknowledgements_show_a_quorum_of_multi_paxos_without_a_stored_log() {
    let beginning = "a start protocol='multi-paxos' term=0; b start term=0; c start term=0; a members last=0 voters=['a','b','c']
        b grant term=11 to='a'; a propose term=11 entries=[[1,11,10],[2,11,20],[3,11,30]]; b ack term=11 first=1 last=1; a apply entry=[1,11,10]";
    let cases = "\
commit-needs-quorum: a apply entry=[2,11,20]
commit-needs-quorum: b ack term=11 first=3 last=3; a apply entry=[2,11,20]
commit-needs-quorum: b ack term=11 first=2 last=2; a apply entry=[2,11,21]
commit-needs-quorum: b grant term=23 to='c'; c propose term=23 entries=[[2,23,20]]; c apply entry=[2,23,20]
one follower is enough: c ack term=11 first=2 last=3; a apply entry=[2,11,20]; a apply entry=[3,11,30]
a follower counts itself and the leader: c apply entry=[2,11,20]
a sole voter asks nobody: a members last=1 voters=['a']; a apply entry=[2,11,20]";
    judge_cases(beginning, &[], cases);
    assert!(report(&lines(beginning)).checked.contains(&"commit-needs-quorum"));
}

/// a leads ballot 11 with the promise of b. Slot 1 is chosen, and only a has slot 2.
const SEQUENCE: &str = "
    a start protocol='sequence-paxos' term=0 accepted=0 entries=[] voters=['a','b','c']
    b start term=0 accepted=0 entries=[]; c start term=0 accepted=0 entries=[]
    a stored term=11 vote=[11,'a']; a ask term=11; b stored term=11 vote=[11,'a']; b grant term=11 to='a'
    a stored accepted=11; a propose term=11; b stored accepted=11; b ack term=11 last=0
    a stored entries=[[1,11,10]]; b stored entries=[[1,11,10]]; b ack term=11 last=1; a stored entries=[[2,11,20]]";
const SEQUENCE_PARTS: [(&str, &str); 4] = [
    (
        "C_SYNCS",
        "C_WINS; c stored accepted=23 entries=[[1,23,10]]; c propose term=23",
    ),
    (
        "C_WINS",
        "C_ASKS; b stored term=23 vote=[23,'c']; b grant term=23 to='c'",
    ),
    ("C_ASKS", "c stored term=23 vote=[23,'c']; c ask term=23"),
    (
        "A_PROMISES",
        "a stored term=23 vote=[23,'c']; a grant term=23 to='c'",
    ),
];

#[test]
fn only_a_later_leader_of_sequence_paxos_removes_entries_and_no_chosen_ones() {
    let cases = "\
a later leader cuts the log: C_SYNCS; A_PROMISES; a stored accepted=23 delete=[2,2]; a ack term=23 last=1
the cut comes before the ballot: C_SYNCS; A_PROMISES; a stored delete=[2,2]; a stored accepted=23
a later leader replaces an entry: C_SYNCS; c stored entries=[[2,23,21]]; A_PROMISES; a stored accepted=23 entries=[[1,23,10],[2,23,21]]
the cut outlives its line: C_SYNCS; A_PROMISES; a start term=23 accepted=23 entries=[[1,23,10]]
a restart shows the ballot of the whole log: C_SYNCS; b stored accepted=23; b start term=23 accepted=23 entries=[[1,23,10]]
a new leader cuts its own log: C_SYNCS; b stored accepted=23; b stored term=31 vote=[31,'a']; a stored term=31 vote=[31,'a']; b grant term=31 to='a'; a stored accepted=31 delete=[2,2]
a snapshot replaces the log: a commit last=1; C_SYNCS; A_PROMISES; a stored accepted=23 snapshot=[1,0] delete=[1,2]
promise-kept: a stored delete=[2,2]
promise-kept: C_ASKS; A_PROMISES; a stored delete=[2,2]
promise-kept: C_SYNCS; a stored delete=[2,2]
promise-kept: a stored term=31 vote=[31,'a']; a stored accepted=31 delete=[2,2]
promise-kept: C_SYNCS; A_PROMISES; a stored accepted=23 delete=[1,2]
promise-kept: C_SYNCS; A_PROMISES; a stored accepted=23 entries=[[1,23,11]]
promise-kept: C_SYNCS; b stored accepted=23; c stored entries=[[2,23,21]]; c stored delete=[2,2]
promise-kept: a start term=11 accepted=11 entries=[[1,11,10]]
promise-kept: C_SYNCS; b stored accepted=23; b start term=23 accepted=11 entries=[[1,11,10]]";
    judge_cases(SEQUENCE, &SEQUENCE_PARTS, cases);
}

#[test]
fn a_new_leader_of_sequence_paxos_may_cut_what_it_has_acknowledged_for_the_log_of_a_silent_one() {
    let start = |node| {
        format!(
            "{node} start protocol='sequence-paxos' term=0 accepted=0 entries=[] voters=['a','b','c','d','e']"
        )
    };
    let wins = |leader: &str, ballot, voters: [&str; 2]| {
        let vote = format!("stored term={ballot} vote=[{ballot},'{leader}']");
        let grants = voters.map(|it| format!("{it} {vote}; {it} grant term={ballot} to='{leader}'"));
        format!(
            "{leader} {vote}; {leader} ask term={ballot}; {}",
            grants.join(";")
        )
    };
    let beginning = [
        ["a", "b", "c", "d", "e"].map(start).join(";"),
        wins("a", 11, ["b", "c"]),
        "a stored accepted=11 entries=[[1,11,10]]; a propose term=11".into(),
        "b stored accepted=11 entries=[[1,11,10]]; b ack term=11 last=1".into(),
        wins("c", 23, ["d", "e"]),
        "c stored accepted=23".into(),
    ];
    let cases = "\
it has won: B_WINS; b stored accepted=32 delete=[1,1]
the cut outlives its line: B_WINS; b start term=32 accepted=32 entries=[]
promise-kept: b stored term=32 vote=[32,'b']; b ask term=32; b stored accepted=32 delete=[1,1]";
    judge_cases(
        &beginning.join(";"),
        &[("B_WINS", &wins("b", 32, ["c", "d"]))],
        cases,
    );
}

#[test]
fn a_log_of_sequence_paxos_is_accepted_as_a_whole() {
    let cases = "\
a kept entry counts in the new ballot: C_ASKS; A_PROMISES; c stored accepted=23 entries=[[1,23,10],[2,23,20]]; c propose term=23; a stored accepted=23; c commit last=2
a batch passes through a ballot: b stored entries=[[2,11,20]]; C_ASKS; b stored term=23 vote=[23,'c']; b ack term=11 last=2
commit-needs-quorum: a commit last=2
commit-needs-quorum: C_ASKS; A_PROMISES; c stored accepted=23 entries=[[1,23,10],[2,23,20]]; c propose term=23; c commit last=2
commit-needs-quorum: a stored snapshot=[2,0]
durable-first: b ack term=11 last=2
durable-first: C_SYNCS; b ack term=23 last=1
durable-first: c ack term=11 last=0
rising-terms: C_SYNCS; b stored accepted=23; b stored accepted=11
rising-terms: C_WINS; b ack term=11 last=1
leader-needs-quorum: C_ASKS; c propose term=23
leader-completeness: C_WINS; c stored accepted=23
leader-completeness: C_WINS; c stored accepted=23 entries=[[1,23,11]]
log-matching: b stored entries=[[2,11,21]]
same-entries: c apply entry=[1,0,11]";
    judge_cases(SEQUENCE, &SEQUENCE_PARTS, cases);
    let checked = report(&lines(&format!("{SEQUENCE}; a commit last=1"))).checked;
    for name in [
        "durable-first",
        "promise-kept",
        "leader-needs-quorum",
        "leader-completeness",
        "commit-needs-quorum",
    ] {
        assert!(checked.contains(&name), "{name}");
    }
}

#[test]
fn sequence_paxos_may_leave_out_its_accepted_ballot_or_its_log() {
    let beginning = "a start protocol='sequence-paxos' term=0 voters=['a','b','c']; b start term=0; c start term=0
        a stored term=11 vote=[11,'a']; b stored term=11 vote=[11,'a']; b grant term=11 to='a'; a propose term=11; b ack term=11 last=0";
    let cases = "\
a follower has acknowledged it: b ack term=11 last=1; a commit last=1
commit-needs-quorum: b ack term=11 last=1; a commit last=2
the entries tell the ballot: a stored entries=[[1,11,10]]; C_WINS; c propose term=23; A_PROMISES; a stored delete=[1,1]
promise-kept: a stored entries=[[1,11,10]]; b stored entries=[[1,11,10]]; C_WINS; c propose term=23; A_PROMISES; a stored delete=[1,1]";
    judge_cases(beginning, &SEQUENCE_PARTS, cases);
}
