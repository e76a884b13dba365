//! Finds the elections in a node's log, since polling rarely catches a node that leads only for a moment.

use std::collections::BTreeMap;
use std::io::{self, BufRead};

use partita_stored_run::log_times::{Length, arrival_us};
use partita_stored_run::measures::RoleChange;
use partita_stored_run::node_record::Event;
use partita_stored_run::timeline::LogReader;
use regex::bytes::Regex;

/// Generous, since a secret that is cut in two can't be hidden any more.
const LINE_MAX: usize = 2_000;

/// The first group of the pattern, if that matches the line.
pub(crate) fn term(pattern: &Regex, line: &[u8]) -> Option<u64> {
    str::from_utf8(pattern.captures(line)?.get(1)?.as_bytes())
        .ok()?
        .parse()
        .ok()
}

/// What is known of a log beside its text.
#[derive(Default)]
pub(crate) struct Log<'a> {
    /// The target's line of an election, whose first group is the term. Without one, the lines are guessed.
    pub(crate) pattern: Option<&'a Regex>,
    pub(crate) lengths: Vec<Length>,
    /// Its length at the end of each rewind, where terms may begin anew.
    pub(crate) rewinds: Vec<u64>,
}

impl Log<'_> {
    /// The first line for each term, with its time if that is known. The reader gets to see every line.
    pub(crate) fn read(
        &self,
        text: impl BufRead,
        reader: &mut LogReader<'_>,
    ) -> io::Result<Vec<(Option<u64>, Event)>> {
        let (mut by_term, mut end) = (BTreeMap::new(), 0);
        for line in text.split(b'\n') {
            let line = line?;
            let rewinds = self.rewinds.partition_point(|&it| it <= end);
            end += line.len() as u64 + 1;
            let text = String::from_utf8_lossy(&line);
            reader.note(&text);
            let Some(term) = self
                .pattern
                .map_or_else(|| RoleChange::elected(&text), |it| term(it, &line))
            else {
                continue;
            };
            let time = reader.time_of(&text, arrival_us(&self.lengths, end));
            let event = Event::Elected {
                term,
                line: format!("{:.LINE_MAX$}", partita_secrets::hide(text.trim())),
                is_guess: self.pattern.is_none(),
                rewinds,
                is_timed: time.is_some(),
            };
            by_term.entry((rewinds, term)).or_insert((time, event));
        }
        Ok(by_term.into_values().collect())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Each election's time, term and rewinds, and whether it is a guess.
    fn found(log: &Log<'_>, text: &str) -> Vec<(Option<u64>, u64, usize, bool)> {
        let found = log.read(text.as_bytes(), &mut LogReader::new("n1", 0..=9_000_000, &[]));
        Vec::from_iter(found.unwrap().into_iter().map(|(time, event)| match event {
            Event::Elected {
                term,
                rewinds,
                is_guess,
                ..
            } => (time, term, rewinds, is_guess),
            other => panic!("{other:?}"),
        }))
    }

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
            let declared = Regex::new(facts.election_log.unwrap()).unwrap();
            let text = format!("8e9e became follower at term 2\n{won}\n{won}\n");
            for pattern in [Some(&declared), None] {
                let log = Log {
                    pattern,
                    ..Log::default()
                };
                assert_eq!(found(&log, &text), [(None, 3, 0, pattern.is_none())], "{target}");
            }
        }
    }

    #[test]
    fn an_election_has_the_time_of_its_line_and_counts_again_after_a_rewind() {
        let pattern = Regex::new(r"won (\d+)").unwrap();
        let log = Log {
            pattern: Some(&pattern),
            lengths: [(1_000_000, 6), (2_000_000, 12), (3_000_000, 18)]
                .map(|(at_us, bytes)| Length { at_us, bytes })
                .into(),
            rewinds: vec![12],
        };
        let expected = [
            (Some(1_000_000_000), 1, 0, false),
            (Some(3_000_000_000), 1, 1, false),
        ];
        assert_eq!(found(&log, "won 1\nwon 1\nwon 1\n"), expected);
    }
}
