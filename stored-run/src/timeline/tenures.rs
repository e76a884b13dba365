//! Finds which nodes have shown that they led which term.
//!
//! A log line names a role and a term together, but a status need not. A leader that is being deposed may show its old role
//! with the new term until its disk has stored the change, and a new leader may show its new role with the old term. So a
//! status counts only if it is repeated, and either can't be such a mixture or lasts too long for one.

use std::collections::BTreeMap;

use crate::node_record::{Entry, Event, NodeRecord, Sample};

/// This many statuses in a row, two seconds' worth, can't be a change in progress.
const LASTING: u32 = 10;

/// A node has led a term.
#[derive(Clone, Copy, Debug)]
pub struct Tenure<'a> {
    pub node: &'a str,
    pub term: u64,
    pub sign: Sign<'a>,
}

/// What shows a [`Tenure`].
#[derive(Clone, Copy, Debug)]
pub enum Sign<'a> {
    Statuses {
        count: u32,
    },
    /// See [`Event::Elected`].
    Line {
        text: &'a str,
        time: Option<u64>,
        is_guess: bool,
        rewinds: usize,
    },
}

impl Tenure<'_> {
    /// Whether the two give one term to different nodes. Lines are compared only with lines, since a status may be about another group.
    pub fn contradicts(&self, other: &Tenure<'_>) -> bool {
        let source = |it: &Tenure<'_>| match it.sign {
            Sign::Statuses { .. } => None,
            Sign::Line { rewinds, .. } => Some(rewinds),
        };
        self.term == other.term && self.node != other.node && source(self) == source(other)
    }
}

/// First those that have ended by the statuses, then those of the logs by node and term, and last those that lasted to the end. So the
/// order does not depend on the timing of a line. Statuses count only if the target promises one leader a term by them.
pub fn tenures(record: &NodeRecord) -> Vec<Tenure<'_>> {
    let (mut ended, mut logged, mut claims) = (Vec::new(), Vec::new(), BTreeMap::<&str, Claim>::new());
    let is_exact = record.header.has_exact_times;
    for Entry { time, node, event } in &record.entries {
        match event {
            Event::Status(status) if record.header.one_leader_by_status => {
                if claims.get_mut(node.as_str()).is_some_and(|it| it.goes_on(status)) {
                    continue;
                }
                let before = claims.remove(node.as_str());
                let next = Claim::of(status, before.is_some());
                let then = next.as_ref().map_or(Then::AnotherRole, |_| Then::AnotherTerm);
                ended.extend(before.and_then(|it| it.tenure(node, then, is_exact)));
                claims.extend(next.map(|it| (node.as_str(), it)));
            }
            &Event::Elected {
                term,
                ref line,
                is_guess,
                rewinds,
                is_timed,
            } => {
                let sign = Sign::Line {
                    text: line,
                    time: is_timed.then_some(*time),
                    is_guess,
                    rewinds,
                };
                logged.push(Tenure { node, term, sign });
            }
            _ => {}
        }
    }
    logged.sort_by_key(|it| {
        (
            record.header.nodes.iter().position(|node| node == it.node),
            it.term,
        )
    });
    let lasting = claims
        .into_iter()
        .filter_map(|(node, it)| it.tenure(node, Then::Nothing, is_exact));
    ended.into_iter().chain(logged).chain(lasting).collect()
}

/// Statuses in a row in which a node says that it leads one term.
struct Claim {
    term: u64,
    count: u32,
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
    fn of(status: &Sample, has_led: bool) -> Option<Claim> {
        Some(Claim {
            term: status.led_term()?,
            count: 1,
            has_led,
            applied: status.applied,
            has_worked: false,
        })
    }

    /// Counts the status, if it says the same.
    fn goes_on(&mut self, status: &Sample) -> bool {
        let is_same = status.led_term() == Some(self.term);
        self.count += u32::from(is_same);
        self.has_worked |= is_same && status.applied > self.applied;
        is_same
    }

    /// An exact status was not read in the middle of a step, so it need not last.
    fn tenure(self, node: &str, then: Then, is_exact: bool) -> Option<Tenure<'_>> {
        let lasts = self.count >= LASTING || is_exact;
        let is_its_role = !self.has_led || (lasts && (self.has_worked || then == Then::Nothing));
        let is_its_term = then != Then::AnotherTerm || lasts;
        (self.count >= 2 && is_its_role && is_its_term).then_some(Tenure {
            node,
            term: self.term,
            sign: Sign::Statuses { count: self.count },
        })
    }
}
