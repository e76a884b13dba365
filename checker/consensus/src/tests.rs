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
a member belongs to another kind: b start term=2 snapshot=[2,2] entries=[] state='follower'; b commit last=2 voters=['b'] entry=[2,2,0]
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
        [broken(""), broken("a members last=[3,2] voters=['a','c']")],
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
fn half_of_four_voters_may_commit() {
    let grown = "a stored entries=[[3,2,['a','b','c','d']]]; b stored entries=[[3,2,['a','b','c','d']]]; b ack term=2 last=3
                 a commit last=3; a stored entries=[[4,2,40]]";
    for (accepted, is_broken) in [
        ("b stored entries=[[4,2,40]]; b ack term=2 last=4", false),
        ("", true),
    ] {
        let report = report(&after_beginning(&format!("{grown}; {accepted}; a commit last=4")));
        assert_eq!(!report.violations.is_empty(), is_broken, "{accepted}");
    }
}

#[test]
fn a_log_that_begins_at_0_is_refused() {
    let report = report(&lines("a apply entry=[0,1,5] after=0"));
    assert!(report.malformed.unwrap().1.contains("above 0"));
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

/// a leads ballot 11 with the promise of b. Slot 1 is chosen.
const PAXOS: &str = "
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
    for (name, rest) in cases.lines().filter_map(|it| it.split_once(": ")) {
        let trace = lines(&format!("{PAXOS}; {}", rest.replace("C_LEADS", C_LEADS)));
        let report = report(&trace);
        let first = report
            .violations
            .first()
            .map(|it| (it.invariant, it.lines.last().copied()));
        // A case that is named by a sentence is correct.
        let expected = (!name.contains(' ')).then_some((name, Some(trace.len() as u64)));
        assert_eq!((first, report.malformed), (expected, None), "{rest}");
    }
}

#[test]
fn messages_alone_show_less_of_paxos() {
    let trace = "a start protocol='multi-paxos' term=1 voters=['a','b']; a ask term=1; b grant term=1 to='a'; a propose term=1; b ack term=1 last=1";
    assert_eq!(
        report(&lines(trace)).checked,
        [
            "one-leader",
            "one-vote",
            "rising-terms",
            "promise-kept",
            "log-matching"
        ]
    );
}

#[test]
fn what_a_trace_leaves_out_convicts_nobody() {
    let cases = "\
the log: b start term=2; a propose term=2; b ack term=2 last=5; b start term=2 snapshot=[3,2]
the start: a apply protocol='multi-paxos' entry=[1,11,10]; a stored snapshot=[1,0]
the end of joint consensus: a start term=1 voters=[['a'],['a','b']]; b start term=1; a stored vote=[1,'a'] entries=[[1,1,10]]; a commit last=1
a removal: a start term=1 voters=['a','b']; b start term=1; a stored vote=[1,'a'] entries=[[1,1,10]]; a commit last=1
the first voters: a start protocol='multi-paxos' term=1; c start term=0; a members last=9 voters=['c']; b grant term=1 to='a'; a propose term=1";
    for (what, trace) in cases.lines().filter_map(|it| it.split_once(": ")) {
        let report = report(&lines(trace));
        assert_eq!((report.violations, report.malformed), (vec![], None), "{what}");
    }
}

#[test]
fn endless_gaps_voters_and_names_are_not_kept() {
    let mut checker = Checker::default();
    let gaps = (1..=window::RUNS + 9)
        .map(|it| format!("b stored entries=[[{0},11,0]]; b ack term=11 last={0}", 2 * it));
    let voters = (1..=window::NODES).map(|it| format!("b members last={it} voters=[{it}]"));
    for line in [PAXOS.into()]
        .into_iter()
        .chain(gaps)
        .chain(voters)
        .flat_map(|it| lines(&it))
    {
        checker.line(line.as_bytes());
    }
    let (report, node) = (checker.report(), &checker.cluster.nodes[&event::Name("b".into())]);
    assert!(node.disk.is_none() && node.earlier_voters.len() == window::VOTER_SETS);
    assert!(report.violations.is_empty() && report.malformed.unwrap().1.contains("more than 1000 nodes"));
}
