//! Short traces, each with the one line that breaks an invariant, and traces that only look wrong.

use super::*;

/// a leads term 2 with the vote of b. Both have entry 2, which is committed. d is a learner.
const BEGINNING: &str = "
    a start term=1 vote=[0,''] entries=[[1,1,['a','b','c']]]; b start term=1 vote=[0,''] entries=[[1,1,['a','b','c']]]
    c start term=1 vote=[0,''] entries=[[1,1,['a','b','c']]]; d start term=2 vote=[0,''] entries=[[1,1,['a','b','c']]]
    a stored term=2 vote=[2,'a']; a ask term=2 last=[1,1]; b stored term=2 vote=[2,'a']; b grant term=2 to='a'
    a propose term=2 prev=[1,1] entries=[[2,2,20]]; a stored entries=[[2,2,20]]; b stored entries=[[2,2,20]]; b ack term=2 last=2
    a commit last=2; a apply entry=[2,2,20] after=0 state=7";
const B_ASKS: &str = "b stored term=3 vote=[3,'b']; b ask term=3 last=[2,2]";

fn lines(short: &str) -> Vec<String> {
    let events = short
        .split([';', '\n'])
        .map(|it| Vec::from_iter(it.split_whitespace()))
        .filter(|it| !it.is_empty());
    Vec::from_iter(events.map(|words| {
        let members = String::from_iter(words[2..].iter().map(|it| format!(",'{}", it.replace('=', "':"))));
        format!("{{'n':'{}','e':'{}'{members}}}\n", words[0], words[1]).replace('\'', "\"")
    }))
}

fn report(lines: &[String]) -> Report {
    let mut checker = Checker::default();
    lines.iter().for_each(|it| checker.line(it.as_bytes()));
    checker.report()
}

fn after_beginning(rest: &str) -> Vec<String> {
    lines(&format!("{BEGINNING}; {}", rest.replace("B_ASKS", B_ASKS)))
}

#[test]
fn each_invariant_is_broken_by_the_last_line_of_its_cases() {
    let cases = "\
one-leader: b propose term=2
one-vote: b stored vote=[2,'c']
rising-terms: b stored term=1
rising-terms: b stored term=3 vote=[3,'c']; b grant term=3 to='c'; b ack term=2 last=2
rising-commits: a commit last=1
durable-first: c stored term=2; c grant term=2 to='a'
durable-first: c stored entries=[[2,2,20]]; c ack term=2 last=2
durable-first: c stored term=2; c ack term=2 last=[2,2]
promise-kept: b start term=1
promise-kept: b start term=2 vote=[0,'']
promise-kept: b stored delete=[2,2]
promise-kept: b stored entries=[[3,2,30]]; b ack term=2 last=3; b stored entries=[[2,2,20]]
promise-kept: b stored snapshot=[2,2]; b start term=2 entries=[]
vote-up-to-date: c ask term=3 last=[1,1]; b stored term=3 vote=[3,'c']; b grant term=3 to='c'
leader-needs-quorum: B_ASKS; d stored term=3 vote=[3,'b']; d grant term=3 to='b'; b propose term=3
leader-completeness: c stored term=3; c ask term=3 last=[1,1]; b stored term=3 vote=[3,'c']; c propose term=3
log-matching: c stored entries=[[2,2,21]]
log-matching: a stored entries=[[3,2,30]]; c stored entries=[[2,1,10],[3,2,30]]
commit-needs-quorum: a stored entries=[[3,2,30]]; d stored entries=[[2,2,20],[3,2,30]]; d ack term=2 last=3; a commit last=3
commit-needs-quorum: b stored entries=[[3,2,30]]; b ack term=2 last=3; a commit last=3
commit-needs-quorum: a stored entries=[[3,2,[['a','b','c'],['c','d']]],[4,2,40]]; b stored entries=[[3,2,[['c','d'],['a','b','c']]],[4,2,40]]; b ack term=2 last=4; a commit last=4
commit-needs-quorum: a stored term=4 entries=[[3,2,30],[4,4,null]]; a propose term=4; b stored term=4 entries=[[3,2,30]]; b ack term=4 last=3; a commit last=3
one-change-at-a-time: a stored entries=[[3,2,['a','b']]]; a stored entries=[[4,2,['a','b','d']]]
same-entries: b apply entry=[2,2,21]
same-entries: c stored snapshot=[2,1]
applied-in-order: a apply entry=[2,2,20] after=2
applied-in-order: a stored entries=[[3,2,30]]; b stored entries=[[3,2,30]]; b ack term=2 last=3; b apply entry=[3,2,30] after=1
same-state: b apply entry=[2,2,20] state=8
same-state: b capture index=0; b stored snapshot=[2,2]
same-members: b stored snapshot=[2,2] voters=['a','b']";
    for (name, rest) in cases.lines().filter_map(|it| it.split_once(": ")) {
        let trace = after_beginning(rest);
        let found = report(&trace).violations;
        let first = found.first().map(|it| (it.invariant, it.lines.last().copied()));
        assert_eq!(first, Some((name, Some(trace.len() as u64))), "{rest}: {found:?}");
    }
    assert!(
        invariants::ALL
            .iter()
            .all(|it| cases.contains(&format!("{}: ", it.name)))
    );
}

#[test]
fn what_correct_libraries_do_is_no_violation() {
    let cases = "\
a batch passes through a term: c stored term=3; c grant term=2 to='a'; c ack term=2 last=2
a candidate dies before it stores its vote: c ask term=3 last=[1,1]; c start term=1; B_ASKS; c stored term=3 vote=[3,'b']; c grant term=3 to='b'
a write outlives its line: c start term=2 entries=[[1,1,['a','b','c']],[2,2,20]]; c ack term=2 last=2
a wipe ends all promises: b wipe node='b'; b start term=0 vote=[0,''] entries=[]
so does one of a node with an unknown name: b wipe node='n2'; b start term=0 vote=[0,''] entries=[]
a commit index begins anew: a start term=2 entries=[[1,1,['a','b','c']],[2,2,20]]; a commit last=1
a later leader replaces an entry: a stored entries=[[3,2,30]]; B_ASKS; c stored term=3 vote=[3,'b']; b propose term=3; a stored entries=[[3,3,null]]
followers commit without the leader: c stored term=2 entries=[[2,2,20],[3,2,30]]; c ack term=2 last=3; b stored entries=[[3,2,30]]; b ack term=2 last=3; a commit last=3
another kind has other members: a status commit=[2,2]";
    for (what, rest) in cases.lines().filter_map(|it| it.split_once(": ")) {
        let report = report(&after_beginning(rest));
        assert_eq!((report.violations, report.malformed), (vec![], None), "{what}");
    }
}

#[test]
fn members_that_change_when_applied_count_from_then_on() {
    let change = "a members last=[1,1] voters=['a','b','c']; a stored entries=[[3,2,[]]]; b stored entries=[[3,2,[]]]; b ack term=2 last=3";
    let broken = |applied| {
        let rest = "a stored entries=[[4,2,40],[5,2,50]]; b stored entries=[[4,2,40],[5,2,50]]; b ack term=2 last=5; a commit last=5";
        report(&after_beginning(&format!("{change}; {applied}; {rest}")))
            .violations
            .len()
    };
    assert_eq!(
        [
            broken(""),
            broken("a members last=[3,2] voters=['a','b','c','d']")
        ],
        [0, 1]
    );
}

#[test]
fn a_missing_event_convicts_only_once_its_kind_is_seen() {
    let trace = lines(
        "b start term=5 node='n2'; c start term=4 node='n3'; c stored term=5; b grant term=5 to='c'; c stored vote=[5,'c']",
    );
    let early = report(&trace[..4]);
    assert!(
        early.violations.is_empty()
            && early
                .unchecked
                .contains(&("durable-first", vec!["a stored `vote`"]))
    );
    let found = &report(&trace).violations[0];
    assert_eq!(
        (&*found.what, &*found.lines),
        (
            "n2 granted n3 its vote in term 5, but had not stored it",
            &[1, 4][..]
        )
    );
}

#[test]
fn a_torn_line_ends_the_check_unless_it_is_the_last() {
    let whole = after_beginning("");
    for at in 0..whole.len() {
        let mut trace = whole.clone();
        trace[at].truncate(20);
        assert_eq!(report(&trace[..=at]).malformed, None);
        trace[at].push('\n');
        let report = report(&trace);
        assert_eq!(
            (report.violations, report.malformed.unwrap().0),
            (vec![], at as u64 + 1)
        );
    }
    assert!(
        report(&lines("a grant term=2"))
            .malformed
            .unwrap()
            .1
            .contains("needs `to`")
    );
}

#[test]
fn no_number_is_too_large_or_too_small() {
    let whole =
        after_beginning("b capture index=2; b stored snapshot=[2,2] delete=[1,2] voters=['a']").concat();
    for (at, _) in whole.match_indices(char::is_numeric) {
        for number in [0, u64::MAX] {
            let text = format!("{}{number}{}", &whole[..at], &whole[at + 1..]);
            let report = report(&Vec::from_iter(text.split_inclusive('\n').map(String::from)));
            assert!(report.events == 16 || report.malformed.is_some());
        }
    }
}
