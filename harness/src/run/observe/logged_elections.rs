//! Finds the elections in a node's log, since polling rarely catches a node that leads only for a moment.

use std::collections::BTreeMap;
use std::io::{self, BufRead};

use partita_checker::run::RoleChange;
use regex::bytes::Regex;

use partita_reports::node_record::Event;

/// Generous, since a secret that is cut in two can't be hidden any more.
const LINE_MAX: usize = 2_000;

/// The first group of the pattern, if that matches the line.
pub(crate) fn term(pattern: &Regex, line: &[u8]) -> Option<u64> {
    str::from_utf8(pattern.captures(line)?.get(1)?.as_bytes())
        .ok()?
        .parse()
        .ok()
}

/// The first line for each term. The first group of the target's `pattern` is the term. Without a pattern, the lines are guessed.
pub(crate) fn read(log: impl BufRead, pattern: Option<&Regex>, rewinds: usize) -> io::Result<Vec<Event>> {
    let mut by_term = BTreeMap::new();
    for line in log.split(b'\n') {
        let line = line?;
        let text = String::from_utf8_lossy(&line);
        let term = match pattern {
            Some(pattern) => term(pattern, &line),
            None => RoleChange::elected(&text),
        };
        if let Some(term) = term {
            by_term.entry(term).or_insert_with(|| Event::Elected {
                term,
                line: format!("{:.LINE_MAX$}", text.trim()),
                is_guess: pattern.is_none(),
                rewinds,
            });
        }
    }
    Ok(by_term.into_values().collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_shipped_target_knows_its_line_which_is_only_a_guess_for_others() {
        for (target, won) in [
            (
                "raft",
                r#"now {"last_index":7,"leader":"n1","role":"leader","term":3}"#,
            ),
            ("etcd", r#"{"level":"info","msg":"8e9e became leader at term 3"}"#),
            (
                "consul",
                "[INFO]  agent.server.raft: election won: term=3 tally=2",
            ),
        ] {
            let facts = crate::registry::target_and_fault_lookup::target(target)
                .unwrap()
                .facts();
            let pattern = Regex::new(facts.election_log.unwrap()).unwrap();
            let log = format!("8e9e became follower at term 2\n{won}\n{won}\n");
            let found = |pattern| read(log.as_bytes(), pattern, 0).unwrap();
            assert!(
                matches!(
                    found(Some(&pattern))[..],
                    [Event::Elected {
                        term: 3,
                        is_guess: false,
                        ..
                    }]
                ),
                "{target}"
            );
            assert!(
                matches!(
                    found(None)[..],
                    [Event::Elected {
                        term: 3,
                        is_guess: true,
                        ..
                    }]
                ),
                "{target}"
            );
        }
    }
}
