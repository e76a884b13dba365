use std::collections::BTreeSet;

use super::*;

/// b has the entry, and votes for c, which lacks it. A number is a clock line.
const BLIND_VOTE: &str = r#""n":"a","e":"start","node":"n1","term":1,"vote":[1,""],"entries":[[1,1,["a","b","c"]]]
"n":"b","e":"start","node":"n2","term":1,"vote":[1,""],"entries":[[1,1,["a","b","c"]]]
"n":"c","e":"start","node":"n3","term":1,"vote":[1,""],"entries":[[1,1,["a","b","c"]]]
10
"n":"a","e":"propose","term":2,"prev":[1,1],"entries":[[2,2,77]]
"n":"a","e":"stored","entries":[[2,2,77]]
"n":"b","e":"stored","entries":[[2,2,77]]
"n":"b","e":"ack","term":2,"last":2
"n":"a","e":"apply","entry":[2,2,77]
20
"n":"b","e":"stored","term":3,"vote":[3,"c"]
30
"n":"c","e":"propose","term":3,"prev":[1,1],"entries":[[2,3,null]]
"n":"b","e":"stored","entries":[[2,3,null]]
"n":"a","e":"start","node":"n1","term":2,"entries":[[1,1,["a","b","c"]]]
40"#;

/// a is deposed with two commands in its log. The client sends the first again, and b commits it at another index.
const RETRY: &str = r#""n":"a","e":"start","node":"n1","term":1,"entries":[[1,1,["a","b","c"]]]
"n":"b","e":"start","node":"n2","term":1,"entries":[[1,1,["a","b","c"]]]
"n":"a","e":"apply","entry":[1,1,["a","b","c"]]
10
"n":"a","e":"stored","entries":[[2,1,77]]
15
"n":"b","e":"propose","term":2,"prev":[1,1],"entries":[[2,2,null]]
"n":"b","e":"stored","entries":[[2,2,null],[3,2,77]]
"n":"b","e":"commit","last":[3,2]
20
"n":"a","e":"stored","entries":[[3,1,88]]
25
"n":"a","e":"stored","entries":[[2,2,null]]
30"#;

fn lines(trace: &str) -> impl Iterator<Item = String> {
    trace
        .lines()
        .map(|it| it.parse().map_or(format!("{{{it}}}\n"), clock_line))
}

fn told(trace: &str, write: std::ops::Range<u64>, read_ended: u64) -> Vec<String> {
    let mut trail = Trail::new(write, read_ended, Some("n1"));
    lines(trace).for_each(|it| trail.line(it.as_bytes()));
    trail
        .claims()
        .iter()
        .map(|it| format!("{} {}", it.0.unwrap_or(0), trail.sentence(&it.1)))
        .collect()
}

#[test]
fn a_write_is_followed_to_the_election_that_lost_it() {
    assert_eq!(
        told(BLIND_VOTE, 10..20, 40),
        [
            "5 Only one command got a new entry during the write, so the write is taken to be entry 2 of term 2.",
            "9 n1 treated the entry as committed.",
            "0 When the client got its answer, n1 and n2 had stored the entry.",
            "0 When the client got its answer, n2 had acknowledged it to the leader of its term.",
            "13 n3 began to lead term 3 without it: its stored log ended at entry 1 of term 1. The trace has votes for n3 from n2. \
         Of these, n2 had the entry.",
            "13 n3 had another entry at that index, of term 3.",
            "14 n2 removed it from its log.",
            "15 n1 started again without it.",
        ]
    );
}

#[test]
fn a_command_that_was_proposed_again_is_not_lost() {
    assert_eq!(
        told(RETRY, 10..20, 30),
        [
            "8 Only one command got a new entry during the write, so the write is taken to be entry 3 of term 2.",
            "5 The same command was also in entry 2 of term 1, which is not followed here.",
            "9 n2 treated the entry as committed.",
            "0 When the client got its answer, n2 had stored the entry.",
            "0 Until the read ended, the trace shows no loss of this entry.",
            "3 When the read ended, n1 had applied the log up to index 1.",
        ]
    );
}

#[test]
fn among_several_commands_none_is_followed_that_nobody_committed() {
    assert_eq!(
        told(RETRY, 10..25, 30),
        [
            "0 2 commands got new entries during the write, and the trace does not say which of them is the write. One of them was \
             committed before the client got its answer, at index 3. The trace does not show it as lost when the read ended.",
            "3 When the read ended, n1 had applied the log up to index 1.",
        ]
    );
}

#[test]
fn a_truncation_names_all_that_it_removes() {
    let mut frames = Frames::default();
    lines(RETRY).for_each(|it| frames.line(it.as_bytes()));
    let last = &frames.kept.last().unwrap().what;
    assert!(last.ends_with("has lost the entries from 2 to 3"), "{last}");
}

#[test]
fn the_reads_of_a_wrong_answer_outlast_all_others() {
    let mut frames = Frames::marking(BTreeSet::new(), vec![("a".into(), 5_000..5_001)]);
    for time in 0..6_000 {
        frames.line(clock_line(time).as_bytes());
        frames.line(b"{\"n\":\"a\",\"e\":\"read\",\"id\":1}\n");
        frames.line(b"{\"n\":\"a\",\"e\":\"serve\",\"id\":1,\"index\":0}\n");
    }
    let kept = Vec::from_iter(frames.kept.iter().map(|it| (it.time, it.ordinal)));
    assert_eq!(kept, [(Some(5_000), 10_001), (Some(5_000), 10_002)]);
}

#[test]
fn what_the_trace_does_not_link_is_not_linked() {
    assert!(told(BLIND_VOTE, 10..20, 30)[4].contains("shows no loss"));
    assert!(matches!(&told(BLIND_VOTE, 20..30, 40)[..], [it] if it.contains("No command got")));
    assert!(matches!(&told(BLIND_VOTE, 10..20, 50)[..], [it] if it.contains("no times")));
}

#[test]
fn a_thinned_trace_keeps_its_marks_and_elections_and_each_frame_is_exact() {
    let mut frames = Frames::marking([20_001].into(), Vec::new());
    lines(BLIND_VOTE).for_each(|it| frames.line(it.as_bytes()));
    for index in 3..30_000 {
        frames.line(format!("{{\"n\":\"b\",\"e\":\"stored\",\"entries\":[[{index},3,1]]}}\n").as_bytes());
    }
    assert!(frames.kept.len() < 10_000);
    let at = |line| frames.kept.iter().find(|it| it.line == line).unwrap();
    assert_eq!(
        (at(13).time, at(13).nodes[2].role.as_deref()),
        (Some(30), Some("leader"))
    );
    assert!(at(14).what.ends_with("its log has lost entry 2 of term 2"));
    assert_eq!([14, 15].map(|line| at(line).nodes[0].applied), [Some(2), None]);
    for line in 20_000..20_003 {
        let expected = NodeState {
            node: "n2".into(),
            term: Some(3),
            vote: Some((3, "n3".into())),
            members: Some(vec![vec!["n1".into(), "n2".into(), "n3".into()]]),
            log: Some(vec![(1, 1, Some(1)), (2, line - 14, Some(3))]),
            ..NodeState::default()
        };
        assert_eq!(*at(line).nodes[1], expected);
    }
}
