//! Checks election safety (Raft, section 5.2): two leaders in one term are a violation, whatever clients saw.
//!
//! A log line names a role and a term together, but a status need not. A leader that is being deposed may show its old role
//! with the new term until its disk has stored the change, and a new leader may show its new role with the old term. So a
//! status counts only if it is repeated, and either can't be such a mixture or lasts too long for one.

use std::collections::BTreeMap;

use partita_history::printable;

use super::consensus;
use crate::verdict::{CheckOutcome, Held};
use partita_reports::node_record::{Entry, Event, NodeRecord, Sample};

/// This many statuses in a row, two seconds' worth, can't be a change in progress.
const LASTING: u32 = 10;
/// For each form of line that is guessed: a part of it, and the pattern that would declare it.
const PATTERNS: [(&str, &str); 3] = [
    ("election won", r"election won.*term\W+(\d+)"),
    (" at term ", r"became leader at term (\d+)"),
    ("", r#""role": ?"leader".*"term": ?(\d+)"#),
];

/// Statuses in a row in which a node says that it leads one term.
#[derive(Debug)]
struct Claim {
    term: u64,
    times: u32,
    /// Did the node say just before that it leads another term? Then the role may be left over.
    has_led: bool,
    /// What it had applied when it first said so.
    applied: u64,
    /// Has it applied more since? Then it does not hang in the middle of a change.
    has_worked: bool,
}

/// What came after a claim.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Then {
    AnotherRole,
    /// The term may have lagged behind the role.
    AnotherTerm,
    /// The end of the run, when no fault holds the node up any more.
    Nothing,
}

impl Claim {
    fn counts(&self, then: Then) -> bool {
        let lasts = self.times >= LASTING;
        let is_its_role = !self.has_led || (lasts && (self.has_worked || then == Then::Nothing));
        let is_its_term = then != Then::AnotherTerm || lasts;
        self.times >= 2 && is_its_role && is_its_term
    }
}

/// The leader of each term, as far as the nodes reported it.
#[derive(Debug, Default)]
struct Leaders<'a> {
    by_term: BTreeMap<u64, String>,
    /// Describes the first two leaders of one term.
    conflict: Option<String>,
    /// What each node claims at present.
    claims: BTreeMap<String, Claim>,
    /// How many statuses have counted as showing a leader with its term, and how many lines of logs.
    samples: u64,
    elections: u64,
    /// The first such line of each term, with its node.
    logged: BTreeMap<u64, (&'a str, &'a str)>,
    /// Quotes the first two guessed lines that seem to conflict.
    doubt: Option<String>,
}

/// Returns `None` if a term may have several leaders.
pub(super) fn check(record: &NodeRecord) -> Option<CheckOutcome> {
    let (header, mut leaders) = (&record.header, Leaders::default());
    for Entry { node, event, .. } in &record.entries {
        match event {
            Event::Status(status) if header.one_leader_by_status => leaders.note_status(node, status),
            Event::Elected {
                term, line, is_guess, ..
            } => leaders.note_logged(node, *term, line, *is_guess),
            _ => {}
        }
    }
    match (header.one_leader_by_status, header.one_leader_by_logs) {
        (true, _) => Some(leaders.outcome(header.nodes.iter().find_map(|it| odd_terms(record, it)))),
        // The leader of a cluster that already runs was elected before Partita began to read its logs.
        (false, true) if header.is_attached && leaders.elections == 0 => Some(CheckOutcome::Skipped(
            "two leaders in one term would be missed, since no log within reach names an election".into(),
        )),
        (false, by_logs) => by_logs.then(|| leaders.outcome(None)),
    }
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
            Event::Status(now) if now.term > 0 && now.role == "leader" => match before.replace(now.term) {
                Some(old) if old == now.term => kept += 1,
                old => changed += u32::from(old.is_some()),
            },
            Event::Started {} | Event::Silent { .. } | Event::Status(_) => before = None,
            _ => {}
        }
    }
    (changed > kept.max(LASTING / 2)).then(|| {
        format!("the term of {node} changed {changed} times while it stayed leader, so check that `term` under [status] points to the term")
    })
}

impl<'a> Leaders<'a> {
    fn note_status(&mut self, node: &str, status: &Sample) {
        // A status without a term has 0.
        let leads = status.role == "leader" && status.term > 0;
        if let Some(claim) = self
            .claims
            .get_mut(node)
            .filter(|claim| leads && claim.term == status.term)
        {
            claim.times += 1;
            claim.has_worked |= status.applied > claim.applied;
            return;
        }
        let before = self.claims.remove(node);
        let then = if leads {
            Then::AnotherTerm
        } else {
            Then::AnotherRole
        };
        if let Some(claim) = before.as_ref().filter(|claim| claim.counts(then)) {
            self.note_claim(node, claim);
        }
        if leads {
            let claim = Claim {
                term: status.term,
                times: 1,
                has_led: before.is_some(),
                applied: status.applied,
                has_worked: false,
            };
            self.claims.insert(node.to_owned(), claim);
        }
    }

    /// The result, once no more statuses come.
    fn outcome(mut self, oddity: Option<String>) -> CheckOutcome {
        for (node, claim) in std::mem::take(&mut self.claims) {
            if claim.counts(Then::Nothing) {
                self.note_claim(&node, &claim);
            }
        }
        if let Some(conflict) = self.conflict.clone() {
            return CheckOutcome::Invalid(conflict);
        }
        let is_sampled = self.by_term.keys().any(|term| !self.logged.contains_key(term));
        let between = "a node that led only between two status samples would be missed, since the logs don't name every election";
        Held::new("no term had two leaders", "in", self.samples, "status sample")
            .and("in", self.elections, "logged election")
            .skipping(is_sampled.then(|| between.to_owned()))
            .weakly(self.doubt.into_iter().chain(oddity))
            .or_else("A sample counts only if it shows a leader and its term; `partita check-target` shows what the nodes report")
            .into()
    }

    fn note_claim(&mut self, node: &str, claim: &Claim) {
        self.samples += u64::from(claim.times);
        self.note(node, claim.term);
    }

    /// A node has led a term.
    fn note(&mut self, node: &str, term: u64) {
        let first = self.by_term.entry(term).or_insert_with(|| node.to_owned());
        if first != node && self.conflict.is_none() {
            self.conflict = Some(format!(
                "{first} and {node} both reported being the leader of term {term}"
            ));
        }
    }

    /// Lines are compared only with lines, since a status may be about another group.
    fn note_logged(&mut self, node: &'a str, term: u64, line: &'a str, is_guess: bool) {
        self.elections += 1;
        let (first, its_line) = *self.logged.entry(term).or_insert((node, line));
        if first == node {
            return;
        }
        let quotes = format!(
            "{first} logged `{}`, and {node} `{}`",
            printable(its_line),
            printable(line)
        );
        // A follower may log who has won, and a node may host several groups, each with its own terms.
        match PATTERNS.iter().find(|it| is_guess && line.contains(it.0)) {
            Some((_, pattern)) => self.doubt.get_or_insert(format!(
                "term {term} may have had two leaders: {quotes}. If only the winner logs that, and there is one group, write \
                 election_log = '{pattern}' under [status], and otherwise a narrower pattern"
            )),
            None => self.conflict.get_or_insert(format!("{first} and {node} both reported being the leader of term {term}: {quotes}")),
        };
    }
}

#[cfg(test)]
mod tests {
    use partita_checker::Verdict;

    use super::*;
    use partita_reports::node_record::Header;

    #[test]
    fn a_role_and_a_term_from_two_moments_make_no_second_leader() {
        // n2 leads term 4. Each of n1's stretches: its role, its term, its sample count, and whether it applies more.
        let is_apart = |stretches: &[(&str, u64, u64, bool)]| {
            let mut leaders = Leaders::default();
            for (node, stretches) in [("n2", &[("leader", 4, 2, false)][..]), ("n1", stretches)] {
                for &(role, term, times, works) in stretches {
                    for time in 0..times {
                        let status = Sample {
                            role: role.into(),
                            term,
                            applied: if works { time } else { 0 },
                            ..Sample::default()
                        };
                        leaders.note_status(node, &status);
                    }
                }
            }
            matches!(leaders.outcome(None), CheckOutcome::Invalid(_))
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
        let judged = |term| {
            let mut leaders = Leaders::default();
            let role = "leader".into();
            let status = Sample {
                role,
                term,
                ..Sample::default()
            };
            (0..3).for_each(|_| leaders.note_status("n1", &status));
            leaders.outcome(None).judged().unwrap()
        };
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
        let header = Header {
            one_leader_by_status: true,
            follows_statuses: true,
            ..Header::default()
        };
        check(&NodeRecord::of_events(header, events)).unwrap().told()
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
            "8e9e became leader at term 3",
            r#"{"role":"leader","term":3}"#,
        ] {
            let won = |term, is_guess| Event::Elected {
                term,
                line: line.into(),
                is_guess,
                rewinds: 0,
            };
            assert!(told([(1, won(3, false)), (2, won(4, false))]).starts_with("valid"));
            let quoted = format!(
                "invalid: n1 and n2 both reported being the leader of term 3: n1 logged `{line}`, and n2 `{line}`"
            );
            assert_eq!(told([(1, won(3, false)), (2, won(3, false))]), quoted);
            let guessed = told([(1, won(3, true)), (2, won(3, true))]);
            let pattern = guessed
                .strip_prefix("weak: ")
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
    fn a_term_that_falls_or_always_rises_makes_the_pass_weak() {
        let of_n1 = |parts: &[Vec<Event>]| told(parts.concat().into_iter().map(|it| (1, it)));
        let steady = |term| vec![leads(term); 12];
        assert!(of_n1(&[steady(7), steady(2)]).starts_with("weak: the term of n1 fell from 7 to 2"));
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
