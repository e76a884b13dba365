//! The invariants that statuses can show, of a server that writes no trace.

use crate::invariants::{rising_commits, rising_terms};

/// What was seen of one node. Times are in nanoseconds.
#[derive(Clone, Copy, Debug)]
pub enum Seen {
    /// A process was started.
    Start,
    /// Its data was deleted.
    Wipe,
    /// A status. A number that it lacks is 0.
    Status {
        /// Its term.
        term: u64,
        /// How far it has applied the log.
        position: u64,
    },
}

/// A number in the statuses of one node that fell.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Fall {
    /// The invariant's name.
    pub invariant: &'static str,
    /// `term` or `position`.
    pub number: &'static str,
    /// Its earlier value.
    pub from: u64,
    /// Its later value.
    pub to: u64,
    /// When that was seen.
    pub time: u64,
    /// Whether the node was restarted in between.
    pub is_across_restart: bool,
}

/// The answer of an old process may be recorded so long after the start of the next.
const ANSWER_DELAY: u64 = 1_000_000_000;

/// The first fall of the term and of the position within a process, and of the term across restarts. A position falls rightly then,
/// since the log is applied again. With `has_exact_times`, no answer of an old process comes after a start.
pub fn falls(seen: &[(u64, Seen)], has_exact_times: bool) -> impl Iterator<Item = Fall> {
    let delay = if has_exact_times { 0 } else { ANSWER_DELAY };
    [(true, false), (false, false), (true, true)]
        .into_iter()
        .filter_map(move |(is_term, is_across_restart)| {
            let (invariant, number) = match is_term {
                true => (rising_terms::INVARIANT.name, "term"),
                false => (rising_commits::INVARIANT.name, "position"),
            };
            let (mut highest, mut before_start, mut settled, mut suspected) = (0, 0, 0, None);
            for &(time, seen) in seen {
                let Seen::Status { term, position } = seen else {
                    before_start = if matches!(seen, Seen::Start) {
                        before_start.max(highest)
                    } else {
                        0
                    };
                    (highest, suspected, settled) = (0, None, time.saturating_add(delay));
                    continue;
                };
                let (from, to) = (
                    if is_across_restart { before_start } else { highest },
                    if is_term { term } else { position },
                );
                let fall = (1..from).contains(&to).then_some(Fall {
                    invariant,
                    number,
                    from,
                    to,
                    time,
                    is_across_restart,
                });
                // One answer may have overtaken another.
                if fall.is_some() && suspected.is_some() {
                    return suspected;
                }
                (suspected, highest) = (fall, if time < settled { 0 } else { highest.max(to) });
            }
            None
        })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_fall_must_be_seen_twice_and_a_wipe_excuses_it() {
        let found = |text: &str| {
            let seen = text.chars().map(|it| match it.to_digit(10).map(u64::from) {
                Some(term) => Seen::Status { term, position: term },
                None if it == 's' => Seen::Start,
                None => Seen::Wipe,
            });
            let seen = Vec::from_iter((0..).step_by(600_000_000).zip(seen));
            Vec::from_iter(falls(&seen, false).map(|it| (it.number, it.is_across_restart)))
        };
        assert_eq!(found("57223"), [("term", false), ("position", false)]);
        assert_eq!(found("57s722"), [("term", true)]);
        for fine in ["5767", "57007", "57ws722", "57s78"] {
            assert_eq!(found(fine), [], "{fine}");
        }
    }
}
