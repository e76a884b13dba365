//! Checks election safety (Raft, section 5.2): two leaders in one term are a violation, whatever clients saw.

use std::collections::{BTreeMap, BTreeSet};

use partita_history::printable;
use partita_stored_run::measures::RoleChange;
use partita_stored_run::node_record::{Event, NodeRecord};
use partita_stored_run::timeline::{Sign, Tenure, tenures};
use partita_stored_run::{CheckOutcome, Held, Site};

use super::consensus;

/// A leader's term may change so often without casting doubt on what it is.
const CHANGES_MAX: u32 = 5;
/// If more nodes log that they have won one term, the line is one that followers log too.
const RIVALS_MAX: usize = 2;
/// The patterns that would declare the lines that are guessed.
const PATTERNS: [&str; 4] = [
    r"election won.*term\W+(\d+)",
    r"became leader at term (\d+)",
    r#""role": ?"leader".*"term": ?(\d+)"#,
    r#""term": ?(\d+).*"role": ?"leader""#,
];

/// Returns `None` if a term may have several leaders.
pub(super) fn check(record: &NodeRecord) -> Option<CheckOutcome> {
    let (header, tenures) = (&record.header, without_hearsay(tenures(record)));
    match (header.one_leader_by_status, header.one_leader_by_logs) {
        (true, _) => Some(outcome(
            &tenures,
            header.nodes.iter().find_map(|it| odd_terms(record, it)),
        )),
        // The leader of a cluster that already runs was elected before Partita began to read its logs.
        (false, true) if header.is_attached && tenures.is_empty() => Some(CheckOutcome::Skipped(
            "two leaders in one term would be missed, since no log within reach names an election".into(),
        )),
        (false, by_logs) => by_logs.then(|| outcome(&tenures, None)),
    }
}

/// Drops the guessed lines in which a node only tells who has won. Of the lines that name one winner of a term, one is kept. Lines
/// that name nobody all go if they would give some term more leaders than a bug explains.
fn without_hearsay(mut tenures: Vec<Tenure<'_>>) -> Vec<Tenure<'_>> {
    let mut claimants = BTreeMap::<_, BTreeSet<_>>::new();
    for it in &tenures {
        let rewinds = match it.sign {
            Sign::Line { rewinds, .. } => rewinds,
            Sign::Statuses { .. } => 0,
        };
        claimants.entry((rewinds, it.term)).or_default().insert(it.node);
    }
    let is_habit = claimants.values().any(|it| it.len() > RIVALS_MAX);
    let mut told = BTreeSet::new();
    tenures.retain(|it| match it.sign {
        Sign::Line {
            text,
            is_guess: true,
            rewinds,
            ..
        } => RoleChange::winner(text).map_or(!is_habit, |winner| told.insert((rewinds, it.term, winner))),
        _ => true,
    });
    tenures
}

/// The first two leaders of one term that no guess has found, and when both had shown that.
pub(super) fn site(record: &NodeRecord) -> Option<Site> {
    let mut tenures = tenures(record);
    tenures.retain(|it| !matches!(it.sign, Sign::Line { is_guess: true, .. }));
    let pair = tenures
        .iter()
        .enumerate()
        .find_map(|(at, second)| Some([tenures[..at].iter().find(|it| it.contradicts(second))?, second]))?;
    let [one, other] = pair.map(|it| match it.sign {
        Sign::Line { time, .. } => time,
        Sign::Statuses { .. } => {
            let leads =
                |event: &Event| matches!(event, Event::Status(status) if status.led_term() == Some(it.term));
            record
                .of_node(it.node)
                .find(|entry| leads(&entry.event))
                .map(|entry| entry.time)
        }
    });
    let time = one.zip(other).map(|(one, other)| one.max(other));
    Some(Site::new(time, pair.map(|it| it.node)))
}

/// What suggests that the terms of a node are no terms, so that two leaders would not be seen.
fn odd_terms(record: &NodeRecord, node: &str) -> Option<String> {
    let mut falls = consensus::falls(record).filter(|it| it.0 == node).map(|it| it.1);
    if let Some(it) = falls.find(|it| it.number == "term" && !it.is_across_restart) {
        return Some(format!(
            "the term of {node} fell from {} to {} without a restart, so it may be no term",
            it.from, it.to
        ));
    }
    // How often a leader's next status has had the same term, and another.
    let (mut before, mut kept, mut changed) = (None, 0, 0);
    for entry in record.of_node(node) {
        match &entry.event {
            Event::Status(now) if now.led_term().is_some() => match before.replace(now.term) {
                Some(old) if old == now.term => kept += 1,
                old => changed += u32::from(old.is_some()),
            },
            Event::Started {} | Event::Silent { .. } | Event::Status(_) => before = None,
            _ => {}
        }
    }
    (changed > kept.max(CHANGES_MAX)).then(|| {
        format!("the term of {node} changed {changed} times while it stayed leader, so check that `term` under [status] points to the term")
    })
}

/// The words of a line of JSON, without the digits that differ from node to node.
fn message(line: &str) -> Option<String> {
    let record: serde_json::Value = serde_json::from_str(&line[line.find('{')?..]).ok()?;
    let text = ["msg", "message", "@message", "event"]
        .iter()
        .find_map(|it| record[it].as_str())?;
    Some(text.replace(|it: char| it.is_ascii_digit(), ""))
}

fn outcome(tenures: &[Tenure<'_>], oddity: Option<String>) -> CheckOutcome {
    let mut doubt = None;
    for (at, second) in tenures.iter().enumerate() {
        let Some(first) = tenures[..at].iter().find(|it| it.contradicts(second)) else {
            continue;
        };
        let ([one, other], term) = ([first.node, second.node], second.term);
        let conflict = format!("{one} and {other} both reported being the leader of term {term}");
        let (Sign::Line { text: its_text, .. }, Sign::Line { text, is_guess, .. }) =
            (first.sign, second.sign)
        else {
            return CheckOutcome::Invalid(conflict);
        };
        let quotes = format!(
            "{one} logged `{}`, and {other} `{}`",
            printable(its_text),
            printable(text)
        );
        if !is_guess {
            return CheckOutcome::Invalid(format!("{conflict}: {quotes}"));
        }
        // Of two messages, one tells of something else, such as a leader that steps down.
        if message(its_text) != message(text) {
            continue;
        }
        // A follower may log who has won, and a node may host several groups, each with its own terms.
        let fits =
            |it: &&&str| regex::Regex::new(it).is_ok_and(|it| it.is_match(text) && it.is_match(its_text));
        let pattern = PATTERNS
            .iter()
            .find(fits)
            .map_or("an `election_log` for it".into(), |it| {
                format!("election_log = '{it}'")
            });
        doubt.get_or_insert(format!(
            "term {term} may have had two leaders: {quotes}. If only the winner logs that, and there is one group, write \
             {pattern} under [status], and otherwise a narrower pattern"
        ));
    }
    let (mut samples, mut sampled, mut logged) = (0, BTreeSet::new(), Vec::new());
    for it in tenures {
        match it.sign {
            Sign::Statuses { count } => {
                samples += u64::from(count);
                sampled.insert(it.term);
            }
            Sign::Line { .. } => logged.push(it.term),
        }
    }
    let between = "a node that led only between two status samples would be missed, since the logs don't name every election";
    let unit = if samples == 0 {
        "status sample that counts"
    } else {
        "status sample"
    };
    let held = Held::new("no term had two leaders", "in", samples, unit)
        .and("in", logged.len() as u64, "logged election")
        .skipping(sampled.iter().any(|it| !logged.contains(it)).then(|| between.to_owned()))
        .or_else("A sample counts only if it shows a leader and its term, and the next ones agree; `partita check-target` shows what the nodes report");
    doubt.map_or(held.unless_untested(oddity), CheckOutcome::Unknown)
}

#[cfg(test)]
mod tests {
    use partita_checker::Verdict;
    use partita_stored_run::node_record::{Header, Sample};

    use super::*;

    #[test]
    fn a_role_and_a_term_from_two_moments_make_no_second_leader() {
        // n2 leads term 4. Each of n1's stretches: its role, its term, its sample count, and whether it applies more.
        let is_apart = |stretches: &[(&str, u64, u64, bool)]| {
            let mut events = Vec::new();
            for (node, stretches) in [(2, &[("leader", 4, 2, false)][..]), (1, stretches)] {
                for &(role, term, times, works) in stretches {
                    for time in 0..times {
                        let status = Sample {
                            role: role.into(),
                            term,
                            applied: if works { time } else { 0 },
                            ..Sample::default()
                        };
                        events.push((node, Event::Status(status)));
                    }
                }
            }
            matches!(outcome_of(events), CheckOutcome::Invalid(_))
        };
        let (led, follows) = (("leader", 3, 5, true), ("follower", 5, 1, true));
        assert!(!is_apart(&[led, ("leader", 4, 1, false), follows]));
        assert!(
            !is_apart(&[led, ("leader", 4, 50, false), follows]),
            "its disk hangs"
        );
        assert!(
            !is_apart(&[("leader", 4, 3, true), ("leader", 5, 5, true)]),
            "its term lags"
        );
        assert!(!is_apart(&[follows, ("leader", 4, 1, false), follows]));

        assert!(is_apart(&[
            ("candidate", 4, 1, false),
            ("leader", 4, 2, false),
            follows
        ]));
        assert!(is_apart(&[led, ("leader", 4, 10, true), follows]));
        assert!(is_apart(&[led, ("leader", 4, 10, false)]));
        assert!(is_apart(&[("leader", 4, 10, false), ("leader", 5, 1, false)]));
    }

    #[test]
    fn leaders_without_a_term_are_no_pass() {
        let judged = |term| outcome_of(vec![(1, leads(term)); 3]).judged().unwrap();
        assert_eq!(judged(0).0, Verdict::NotExercised);
        let sampled = "no term had two leaders, in 3 status samples";
        assert_eq!(judged(1), (Verdict::Valid, sampled.into()));
    }

    fn leads(term: u64) -> Event {
        Event::Status(Sample {
            role: "leader".into(),
            term,
            ..Sample::default()
        })
    }

    fn told(events: impl IntoIterator<Item = (u8, Event)>) -> String {
        outcome_of(events).told()
    }

    fn outcome_of(events: impl IntoIterator<Item = (u8, Event)>) -> CheckOutcome {
        let header = Header {
            one_leader_by_status: true,
            follows_statuses: true,
            ..Header::default()
        };
        check(&NodeRecord::of_events(header, events)).unwrap()
    }

    #[test]
    fn two_leaders_of_one_term_are_seen_where_there_may_be_one() {
        let both = [1, 2, 1, 2].map(|node| (node, leads(3)));
        assert_eq!(
            told(both.clone()),
            "invalid: n1 and n2 both reported being the leader of term 3"
        );
        assert_eq!(check(&NodeRecord::of_events(Header::default(), both)), None);
    }

    #[test]
    fn only_a_declared_line_convicts_and_a_guess_names_the_pattern_to_add() {
        for line in [
            "raft: election won: term=3 tally=2",
            "this node became leader at term 3",
            r#"{"role":"leader","term":3}"#,
            r#"{"term":3,"role":"leader"}"#,
        ] {
            let won = |term, is_guess| Event::Elected {
                term,
                line: line.into(),
                is_guess,
                rewinds: 0,
                is_timed: true,
            };
            assert!(told([(1, won(3, false)), (2, won(4, false))]).starts_with("valid"));
            let quoted = format!(
                "invalid: n1 and n2 both reported being the leader of term 3: n1 logged `{line}`, and n2 `{line}`"
            );
            assert_eq!(told([(1, won(3, false)), (2, won(3, false))]), quoted);
            let swapped = told([(2, won(3, false)), (1, won(3, false))]);
            assert_eq!(swapped, quoted, "the sentence does not depend on who won first");
            let guessed = told([(1, won(3, true)), (2, won(3, true))]);
            let pattern = guessed
                .strip_prefix("unknown: ")
                .unwrap()
                .rsplit('\'')
                .nth(1)
                .unwrap();
            assert_eq!(
                &regex::Regex::new(pattern).unwrap().captures(line).unwrap()[1],
                "3"
            );
        }
    }

    #[test]
    fn a_follower_that_logs_who_has_won_is_no_second_leader() {
        let logged = |lines: &[&str]| {
            let won = |line: &&str| Event::Elected {
                term: 3,
                line: line.replace("WON", "became leader at term 3"),
                is_guess: true,
                rewinds: 0,
                is_timed: true,
            };
            told((1..).zip(lines.iter().map(won)).chain(vec![(1, leads(3)); 2]))
        };
        let json = r#"{"role":"leader","term":3,"leader":"n1"}"#;
        for lines in [
            ["n1 WON", "observed that n1 WON"],
            ["10.0.0.1:80 WON"; 2],
            [json; 2],
        ] {
            assert!(logged(&lines).ends_with("and in 1 logged election"), "{lines:?}");
        }
        assert!(logged(&["a peer WON"; 3]).ends_with("had two leaders, in 2 status samples"));
        for lines in [
            &["n1 WON", "n2 WON", "n1 WON"][..],
            &["this node WON"; 2],
            &["12:00:01 WON"; 2],
            &["raft.go:912: WON"; 2],
        ] {
            assert!(logged(lines).starts_with("unknown"), "{lines:?}");
        }
    }

    #[test]
    fn a_leader_that_steps_down_has_not_won() {
        let logs = |words| Event::Elected {
            term: 3,
            line: format!(r#"{{"msg":"{words}","term":3,"role":"leader"}}"#),
            is_guess: true,
            rewinds: 0,
            is_timed: true,
        };
        assert!(told([(1, logs("n1 has won")), (2, logs("stepping down"))]).starts_with("valid"));
        assert!(told([(1, logs("n1 has won")), (2, logs("n2 has won"))]).starts_with("unknown"));
    }

    #[test]
    fn a_term_that_falls_or_always_rises_leaves_the_promise_untested() {
        let of_n1 = |parts: &[Vec<Event>]| told(parts.concat().into_iter().map(|it| (1, it)));
        let steady = |term| vec![leads(term); 12];
        assert!(of_n1(&[steady(7), steady(2)]).starts_with("not exercised: the term of n1 fell from 7 to 2"));
        assert!(of_n1(&[steady(7), vec![Event::Started {}], steady(2)]).starts_with("valid"));
        assert!(of_n1(&[steady(1), (2..30).map(leads).collect()]).contains("check that `term`"));
    }

    #[test]
    fn logs_without_an_election_prevent_a_pass_unless_the_cluster_ran_before() {
        let verdict = |is_attached| {
            let header = Header {
                one_leader_by_logs: true,
                is_attached,
                ..Header::default()
            };
            check(&NodeRecord::of_events(header, []))
                .unwrap()
                .judged()
                .map(|it| it.0)
        };
        assert_eq!([false, true].map(verdict), [Some(Verdict::NotExercised), None]);
    }
}
