//! Short traces, each with the one line that breaks an invariant, and traces that only look wrong.

mod limits;
mod paxos;
mod pulling;
mod reading;
mod safe_cuts;
mod sentences;
mod sole_voter;

use super::*;

/// a leads term 2 with the vote of b. Both have entry 2, which is committed. d is a learner.
const BEGINNING: &str = "
    a start term=1 vote=[0,''] entries=[[1,1,['a','b','c']]]; b start term=1 vote=[0,''] entries=[[1,1,['a','b','c']]]
    c start term=1 vote=[0,''] entries=[[1,1,['a','b','c']]]; d start term=2 vote=[0,''] entries=[[1,1,['a','b','c']]]
    a stored term=2 vote=[2,'a']; a ask term=2 last=[1,1]; b stored term=2 vote=[2,'a']; b grant term=2 to='a'
    a propose term=2 prev=[1,1] entries=[[2,2,20]]; a stored entries=[[2,2,20]]; b stored entries=[[2,2,20]]; b ack term=2 last=2
    a commit last=2; a apply entry=[2,2,20] after=0 state=7";
const B_ASKS: &str = "b stored term=3 vote=[3,'b']; b ask term=3 last=[2,2]";
const B_LEADS: &str = "B_ASKS; c stored term=3 vote=[3,'b']; c grant term=3 to='b'; b propose term=3";
/// They take effect when they are applied. a has applied both, and b has only stored them.
const TWO_CHANGES: &str = "a members last=[1,1] voters=['a','b','c']; b members last=[1,1] voters=['a','b','c']
    a stored entries=[[3,2,[]]]; b stored entries=[[3,2,[]]]; b ack term=2 last=3; a apply entry=[3,2,[]]; a members last=[3,2] voters=['a','b']
    a stored entries=[[4,2,[]]]; b stored entries=[[4,2,[]]]; b ack term=2 last=4";
/// a still leads, and b is the only voter.
const DEMOTED: &str =
    "a stored entries=[[3,2,['a','b']]]; b stored entries=[[3,2,['a','b']]]; b ack term=2 last=3
    a stored entries=[[4,2,['b']]]; b stored entries=[[4,2,['b']]]; b ack term=2 last=4; a commit last=4";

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

fn checked(lines: &[String]) -> Checker {
    let mut checker = Checker::default();
    lines.iter().for_each(|it| checker.line(it.as_bytes()));
    checker
}

fn report(lines: &[String]) -> Report {
    checked(lines).report()
}

fn after_beginning(rest: &str) -> Vec<String> {
    let parts = [
        ("B_LEADS", B_LEADS),
        ("B_ASKS", B_ASKS),
        ("TWO_CHANGES", TWO_CHANGES),
        ("DEMOTED", DEMOTED),
    ];
    let rest = (parts.iter()).fold(rest.to_owned(), |rest, (name, part)| rest.replace(name, part));
    lines(&format!("{BEGINNING}; {rest}"))
}

/// Each case continues `beginning`. One that is named by an invariant breaks it in its last line, and one that is named by a sentence is correct.
fn judge_cases(beginning: &str, parts: &[(&str, &str)], cases: &str) {
    for (name, rest) in cases.lines().filter_map(|it| it.split_once(": ")) {
        let whole = (parts.iter()).fold(rest.to_owned(), |rest, (name, part)| rest.replace(name, part));
        let trace = lines(&format!("{beginning}; {whole}"));
        let report = report(&trace);
        let first = (report.violations.first()).map(|it| (it.invariant, it.lines.last().copied()));
        let expected = (!name.contains(' ')).then_some((name, Some(trace.len() as u64)));
        assert_eq!(
            (first, &report.malformed),
            (expected, &None),
            "{name}: {rest}: {:?}",
            report.violations
        );
    }
}

/// Each line is the name of an invariant, and events that break it after the [`BEGINNING`].
const BREACHES: &str = "\
one-leader: b propose term=2
one-vote: b stored vote=[2,'c']
one-vote: B_ASKS; c ask term=3 last=[2,2]; b stored vote=[3,'c']
rising-terms: b stored term=1
rising-terms: c ask term=3 last=[2,2]; b stored term=3 vote=[3,'c']; b grant term=3 to='c'; b ack term=2 last=2
rising-terms: B_ASKS; c stored term=3 vote=[3,'b']; c grant term=3 to='b'; c grant term=2 to='a'
rising-terms: B_ASKS; c stored term=3 vote=[3,'b']; c stored vote=[2,'a']; c stored vote=[3,'b']; c grant term=3 to='b'; c grant term=2 to='a'
rising-terms: c stored term=2 vote=[2,'a']; B_ASKS; c stored term=3 vote=[3,'b']; c grant term=3 to='b'; c start term=3; c grant term=2 to='a'
rising-commits: a commit last=1
durable-first: c stored term=2; c grant term=2 to='a'
durable-first: c stored entries=[[2,2,20]]; c ack term=2 last=2
durable-first: c stored term=2; c ack term=2 last=[2,2]
promise-kept: b start term=1
promise-kept: B_ASKS; c stored term=3 vote=[3,'b']; c stored term=3 vote=[3,-1]
promise-kept: b start term=2 vote=[0,'']
promise-kept: b stored delete=[2,2]
promise-kept: b stored entries=[[3,2,30]]; b ack term=2 last=3; b stored entries=[[2,2,20]]
promise-kept: b stored snapshot=[2,2]; b start term=2 entries=[]
vote-up-to-date: c ask term=3 last=[1,1]; b stored term=3 vote=[3,'c']; b grant term=3 to='c'
vote-was-asked: B_ASKS; a stored term=3; a stored vote=[3,'c']
vote-was-asked: B_ASKS; c start term=3 vote=[3,'a'] entries=[[1,1,['a','b','c']]]
candidate-knows-members: TWO_CHANGES; b start term=2 snapshot=[2,2] voters=['a','b','c'] entries=[[3,2,[]],[4,2,[]]]; b stored term=3 vote=[3,'b']; b ask term=3 last=[4,2]
no-later-term: B_ASKS; a stored term=3 vote=[3,'b']; a grant term=3 to='b'; b stored entries=[[3,3,null]]; b propose term=3; a propose term=2 prev=[2,2] entries=[[3,3,null]]
no-later-term: a propose term=2 prev=[3,3] entries=[]
leader-needs-quorum: B_ASKS; d stored term=3 vote=[3,'b']; d grant term=3 to='b'; b propose term=3
leader-completeness: c stored term=3; c ask term=3 last=[1,1]; b stored term=3 vote=[3,'c']; c propose term=3
log-matching: c stored entries=[[2,2,21]]
log-matching: a stored entries=[[3,2,30]]; c stored entries=[[2,1,10],[3,2,30]]
commit-needs-quorum: a stored entries=[[3,2,30]]; d stored entries=[[2,2,20],[3,2,30]]; d ack term=2 last=3; a commit last=3
commit-needs-quorum: b stored entries=[[3,2,30]]; b ack term=2 last=3; a commit last=3
commit-needs-quorum: a stored entries=[[3,2,[['a','b','c'],['c','d']]],[4,2,40]]; b stored entries=[[3,2,[['c','d'],['a','b','c']]],[4,2,40]]; b ack term=2 last=4; a commit last=4
commit-needs-quorum: a stored term=4 entries=[[3,2,30],[4,4,null]]; a propose term=4; b stored term=4 entries=[[3,2,30]]; b ack term=4 last=3; a commit last=3
one-change-at-a-time: a stored entries=[[3,2,['a','b']]]; a stored entries=[[4,2,['a','b','d']]]
quorums-meet: a stored entries=[[3,2,['a','b','d']]]
quorums-meet: a stored entries=[[3,2,[['a','d'],['c','d','e']]]]
quorums-meet: a members last=[1,1] voters=['a','b','c']; a stored entries=[[3,2,[]]]; b stored entries=[[3,2,[]]]; b ack term=2 last=3; a members last=[3,2] voters=['a']
commit-before-change: B_LEADS; b stored entries=[[3,3,['a','b']]]
commit-before-change: B_LEADS; b stored entries=[[3,3,null],[4,3,['a','b']]]
same-entries: b apply entry=[2,2,21]
same-entries: c stored snapshot=[2,1]
applied-in-order: a apply entry=[2,2,20] after=2
applied-in-order: a stored entries=[[3,2,30]]; b stored entries=[[3,2,30]]; b ack term=2 last=3; b apply entry=[3,2,30] after=1
same-state: b apply entry=[2,2,20] state=8
same-state: b capture index=0; b stored snapshot=[2,2]
same-members: b stored snapshot=[2,2] voters=['a','b']
read-needs-quorum: b follow term=2; a read id=1; a serve id=1 index=2 term=2
read-needs-quorum: a read id=1; d follow term=2; a serve id=1 index=2
read-needs-quorum: B_LEADS; a read id=1; c follow term=3; a serve id=1 index=2 term=2
read-needs-quorum: b follow term=2; DEMOTED; a read id=1; a serve id=1 index=4 term=2
read-up-to-date: b read id=1; b serve id=1 index=1
lease-kept: b read id=1; b serve id=1 index=1 lease=true
read-up-to-date: a start term=2 entries=[[1,1,['a','b','c']],[2,2,20]]; a read id='x'; a serve id='x' index=1";

#[test]
fn each_invariant_is_broken_by_the_last_line_of_its_cases() {
    for (name, rest) in BREACHES.lines().filter_map(|it| it.split_once(": ")) {
        let trace = after_beginning(rest);
        let found = report(&trace).violations;
        let first = found.first().map(|it| (it.invariant, it.lines.last().copied()));
        assert_eq!(first, Some((name, Some(trace.len() as u64))), "{rest}: {found:?}");
    }
    assert!(
        invariants::ALL
            .iter()
            .all(|it| BREACHES.contains(&format!("{}: ", it.name)))
    );
}

#[test]
fn what_correct_libraries_do_is_no_violation() {
    let cases = "\
a batch passes through a term: c stored term=3; c grant term=2 to='a'; c ack term=2 last=2
grants leave in another order than their votes were stored: c stored term=2 vote=[2,'a']; B_ASKS; c stored term=3 vote=[3,'b']; c grant term=3 to='b'; c grant term=2 to='a'
a candidate dies before it stores its vote: c ask term=3 last=[1,1]; c start term=1; B_ASKS; c stored term=3 vote=[3,'b']; c grant term=3 to='b'
a write outlives its line: c start term=2 entries=[[1,1,['a','b','c']],[2,2,20]]; c ack term=2 last=2
a wipe ends all promises: b wipe node='b'; b start term=0 vote=[0,''] entries=[]
so does one of a node with an unknown name: b wipe node='n2'; b start term=0 vote=[0,''] entries=[]
a commit index begins anew: a start term=2 entries=[[1,1,['a','b','c']],[2,2,20]]; a commit last=1
a later leader replaces an entry: a stored entries=[[3,2,30]]; B_ASKS; c stored term=3 vote=[3,'b']; b propose term=3; a stored entries=[[3,3,null]]
followers commit without the leader: c stored term=2 entries=[[2,2,20],[3,2,30]]; c ack term=2 last=3; b stored entries=[[3,2,30]]; b ack term=2 last=3; a commit last=3
a member belongs to another kind: b start term=2 snapshot=[2,2] entries=[] state='follower'; b commit last=2 voters=['b'] entry=[2,2,0]
another kind has other members: a status commit=[2,2]; a lookup term='none' id={} lease=5
a new leader restates its voters: a stored entries=[[3,2,['a','b']]]; b stored entries=[[3,2,['a','b']]]; b stored term=3 vote=[3,'b']; b ask term=3 last=[3,2]; b stored entries=[[4,3,['a','b']]]
a new leader ends joint consensus: a stored entries=[[3,2,[['a','b','c'],['b','d']]]]; b stored entries=[[3,2,[['a','b','c'],['b','d']]]]; b ack term=2 last=3; d stored entries=[[2,2,20],[3,2,[['a','b','c'],['b','d']]]]; d ack term=2 last=3; b stored term=3 vote=[3,'b']; b stored entries=[[4,3,['b','d']]]
a loser stores the winner: c stored term=2 vote=[2,'c']; c ask term=2 last=[1,1]; c stored vote=[2,'a']
that overtakes a grant: B_ASKS; c stored term=3 vote=[3,'c']; c ask term=3 last=[1,1]; d stored term=3 vote=[3,'c']; a stored term=3 vote=[3,'b']; a grant term=3 to='b'; b propose term=3; d stored vote=[3,'b']; d grant term=3 to='c'
a vote is written in two steps: B_ASKS; c stored term=3 vote=[3,'c']; a stored term=3 vote=[3,'a']; a stored vote=[3,'b']; a grant term=3 to='b'
no vote is a number: B_ASKS; c stored term=3 vote=[3,0]; c stored vote=[3,'b']; a stored term=3 vote=[3,-1]; a stored vote=[3,'b']
a hash is a text: b apply entry=[2,2,'20']
a witness has no commands: c stored term=2 entries=[[2,2,null]]; a propose term=2 prev=[2,2] entries=[[3,2,null]]; a stored entries=[[3,2,30]]; b capture index=0; c stored snapshot=[2,2]
a candidate is one change behind: TWO_CHANGES; b apply entry=[3,2,[]]; b members last=[3,2] voters=['a','b']; b stored term=3 vote=[3,'b']; b ask term=3 last=[4,2]
any answer confirms a read: a read id=1; a read id=2; b ack term=2 last=2; a serve id=1 index=2 term=2; a read id=3; c follow term=2; a serve id=3 index=2; a serve id=2 index=2
a follower confirms its own read: b follow term=2; b read id=1; b serve id=1 index=2 term=2
a read has a lease: b follow term=2; a read id=1; a serve id=1 index=2 term=2 lease=true
a read misses no command: a stored entries=[[3,2,null]]; b stored entries=[[3,2,null]]; b ack term=2 last=3; a apply entry=[3,2,null]; b read id=1; b serve id=1 index=2
a read is older than the command: b read id=1; a stored entries=[[3,2,30]]; b stored entries=[[3,2,30]]; b ack term=2 last=3; a apply entry=[3,2,30]; b serve id=1 index=2
a sole voter asks nobody: b follow term=2; DEMOTED; b stored term=3 vote=[3,'b'] entries=[[5,3,null]]; b read id=1; b serve id=1 index=5 term=3";
    for (what, rest) in cases.lines().filter_map(|it| it.split_once(": ")) {
        let report = report(&after_beginning(rest));
        assert_eq!((report.violations, report.malformed), (vec![], None), "{what}");
    }
}

#[test]
fn a_step_that_a_correct_design_may_take_is_only_doubted() {
    let cases = "\
durable-first: c ask term=3 last=[1,1]
promise-kept: b stored term=2 vote=[2,'']; b start term=2 vote=[2,''] entries=[[1,1,['a','b','c']],[2,2,20]]
vote-was-asked: a stored term=3 vote=[3,'c']
read-up-to-date: a stored entries=[[3,2,30]]; b stored entries=[[3,2,30]]; b ack term=2 last=3; b apply entry=[3,2,30]; a read id=1; a serve id=1 index=2";
    for (name, rest) in cases.lines().filter_map(|it| it.split_once(": ")) {
        let checker = checked(&after_beginning(rest));
        let doubted = Vec::from_iter(checker.doubtful_steps().map(|it| it.0.invariant));
        assert_eq!(
            (doubted, checker.report().violations),
            (vec![name], vec![]),
            "{rest}"
        );
    }
    assert_eq!(checked(&after_beginning("B_LEADS")).doubtful_steps().count(), 0);
}

#[test]
fn a_new_cluster_may_add_its_members_at_once_and_replay_them_singly() {
    let founders = "entries=[[1,1,[]],[2,1,[]],[3,1,[]]]";
    let trace = format!(
        "a start term=0 voters=['a','b','c'] entries=[]; a stored term=1 {founders}; a members last=[1,1] voters=['a','b','c']
         a start term=1 {founders}; a members last=[1,1] voters=['a']; a members last=[2,1] voters=['a','b']"
    );
    assert_eq!(report(&lines(&trace)).violations, []);
}

#[test]
fn a_commit_needs_no_entries_to_outdate_a_candidate() {
    let trace = "a propose term=1 commit=5; c ask term=2 last=[4,1]; c propose term=2";
    assert_eq!(
        report(&lines(trace)).violations[0].invariant,
        "leader-completeness"
    );
    assert_eq!(report(&lines(&trace.replace("[4,1]", "[5,1]"))).violations, []);
}

#[test]
fn an_invariant_holds_only_with_all_its_evidence() {
    let lacks = |trace: &[String], name| {
        let mut unchecked = report(trace).unchecked.into_iter();
        unchecked.find(|it| it.0 == name).map(|it| it.1)
    };
    let heartbeat = lines("a ask term=1 last=[0,0]; a propose term=1");
    assert_eq!(report(&heartbeat).checked, ["one-leader"]);
    assert_eq!(
        lacks(&after_beginning(""), "same-entries"),
        Some(vec!["`commit` with a position"])
    );
    assert_eq!(
        lacks(&after_beginning("b commit last=[2,2]"), "same-entries"),
        None
    );
    let leased = after_beginning("b follow term=2; a read id=1; a serve id=1 index=2 lease=true");
    let Report {
        checked, unchecked, ..
    } = report(&leased);
    let mut named = checked.iter().copied().chain(unchecked.iter().map(|it| it.0));
    assert!(checked.contains(&"lease-kept") && !named.any(|it| it.starts_with("read-")));
}

#[test]
fn a_kind_that_is_declared_counts_although_it_never_comes() {
    let broken = |reports| {
        report(&lines(&format!(
            "b start term=1 {reports}; b grant term=2 to='a'"
        )))
        .violations
        .len()
    };
    assert_eq!([broken(""), broken("reports=['stored']")], [0, 1]);
}

#[test]
fn an_entry_is_found_across_many_terms() {
    let mut checker = Checker::default();
    let entries = (1..=300).map(|it| {
        format!(
            "a propose term={it} prev=[{},{}] entries=[[{},{it},0],[{},{it},0]]",
            2 * it - 2,
            it - 1,
            2 * it - 1,
            2 * it
        )
    });
    entries
        .flat_map(|it| lines(&it))
        .for_each(|it| checker.line(it.as_bytes()));
    for (last, index) in (1..=300).flat_map(|last| (1..=2 * last).map(move |it| (last, it))) {
        let found = checker.groups[0].cluster.entries.at(
            event::Position {
                index: 2 * last,
                term: last,
            },
            index,
        );
        assert_eq!(found.map(|it| it.term), Some(index.div_ceil(2)));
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
            && (early.unchecked.iter())
                .any(|it| it.0 == "durable-first" && it.1.contains(&"a stored `vote`"))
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
    for line in [paxos::PAXOS.into()]
        .into_iter()
        .chain(gaps)
        .chain(voters)
        .flat_map(|it| lines(&it))
    {
        checker.line(line.as_bytes());
    }
    let (report, node) = (
        checker.report(),
        &checker.groups[0].cluster.nodes[&event::Name("b".into())],
    );
    assert!(node.disk.is_none() && node.earlier_voters.len() == window::VOTER_SETS);
    assert!(report.violations.is_empty() && report.malformed.unwrap().1.contains("more than 1000 nodes"));
}
