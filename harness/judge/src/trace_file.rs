//! Reads a [trace](partita_consensus), quotes and times the lines of its violations, and counts its elections.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io::{self, BufRead, BufReader, Read, Seek, Write};
use std::path::Path;

use anyhow::Context;
use partita_consensus::explain::time_in;
use partita_consensus::{Checker, Report, Transition, Violation};
use partita_history::{format, printable};
use partita_stored_run::{RunFile, Site, Traced, compression};

use super::violations::causes::can_cause;

/// A trace is told from a history by so many of its first lines, and bytes.
const FIRST_LINES: usize = 20;
pub const FIRST_BYTES: u64 = 1 << 20;

/// The invariants that compare what nodes did, whenever they did it.
pub const WITHOUT_ORDER: [&str; 4] = ["one-leader", "log-matching", "same-entries", "same-state"];

pub struct Trace {
    /// The name of its file.
    pub name: String,
    pub report: Report,
    /// The lines that the report names, by their numbers.
    pub quotes: BTreeMap<u64, String>,
    /// The first step that breaks an invariant unless the design allows for it, with the line that would declare that.
    pub(crate) doubtful_step: Option<String>,
    /// The invariants of all such steps.
    pub doubted: BTreeSet<&'static str>,
    /// The lines that were skipped, although they look like events, each with what is wrong with it.
    pub slips: Vec<(u64, String)>,
    /// The nodes that have written events.
    pub(crate) writers: BTreeSet<String>,
    /// The time and place of each violation of the report.
    pub(crate) sites: Vec<Site>,
    pub(crate) traced: Traced,
    pub(crate) may_mix_groups: bool,
}

/// The counts of elections and truncations in one group.
#[derive(Default)]
struct Counts {
    won: BTreeSet<u64>,
    /// The first who has stood since the last election was won, and whether another has since.
    candidate: Option<(String, bool)>,
    has_candidates: bool,
    contested: u64,
    truncations: u64,
}

impl Counts {
    fn add(&mut self, transition: (&str, Transition)) {
        match transition {
            (_, Transition::Elected(term)) => {
                self.won.insert(term);
                self.candidate = None;
            }
            // Rivals need not share a term: in Paxos, each ballot belongs to one node.
            (node, Transition::Candidate(term)) => {
                self.has_candidates = true;
                if self.won.last().is_some_and(|&it| it < term) {
                    let (first, has_rival) = self.candidate.get_or_insert((node.to_owned(), false));
                    let is_second = first != node && !std::mem::replace(has_rival, true);
                    self.contested += u64::from(is_second);
                }
            }
            (_, Transition::Truncated) => self.truncations += 1,
            _ => {}
        }
    }
}

impl Trace {
    pub(crate) fn of_run(run: &Path) -> anyhow::Result<Option<Trace>> {
        let trace = compression::find(&RunFile::Trace.of(run))
            .map(|it| Trace::read(&it))
            .transpose()?;
        Ok(trace.map(|it| Trace {
            name: RunFile::Trace.name().into(),
            ..it
        }))
    }

    pub fn read(path: &Path) -> anyhow::Result<Trace> {
        let file = File::open(path).with_context(|| format!("can't read `{}`", path.display()))?;
        Trace::of_file(&file, path.display().to_string())
    }

    /// It is read twice, so it can't be a pipe.
    pub fn of_file(file: &File, name: String) -> anyhow::Result<Trace> {
        Trace::of_lines(name, |take| each_line(file, take))
    }

    /// The trace of a simulated run.
    pub fn of_text(text: &str) -> anyhow::Result<Trace> {
        Trace::of_lines(RunFile::Trace.name().into(), |take| {
            let _ = (1..)
                .zip(text.split_inclusive('\n'))
                .all(|it| take(it.0, it.1.as_bytes()));
            Ok(())
        })
    }

    /// `each_line` gives the lines with their numbers to a function, while that returns true.
    fn of_lines(
        name: String,
        each_line: impl Fn(&mut dyn FnMut(u64, &[u8]) -> bool) -> io::Result<()>,
    ) -> anyhow::Result<Trace> {
        let (mut checker, mut counts) = (Checker::default(), BTreeMap::<String, Counts>::new());
        let cannot = || format!("can't read `{name}`");
        let mut check = |_, line: &[u8]| {
            checker.line(line);
            if let Some(transition) = checker.transition() {
                counts
                    .entry(checker.group_of_transition().into())
                    .or_default()
                    .add(transition);
            }
            true
        };
        each_line(&mut check).with_context(cannot)?;
        let report = checker.report();
        let wanted = BTreeSet::from_iter(report.violations.iter().flat_map(|it| it.lines.clone()));
        // By a wanted line: the times of the clock's lines before and after it.
        let (mut quotes, mut before, mut after) = (BTreeMap::new(), BTreeMap::new(), BTreeMap::new());
        let mut now = None;
        let mut quote = |number, line: &[u8]| {
            if let Some(time) = time_in(line) {
                now = Some(time);
                after.extend(Vec::from_iter(
                    before.keys().skip(after.len()).map(|&it| (it, time)),
                ));
            } else if wanted.contains(&number) {
                quotes.insert(number, String::from_utf8_lossy(line).trim().to_owned());
                before.insert(number, now);
            }
            after.len() < wanted.len()
        };
        each_line(&mut quote).with_context(cannot)?;
        let site = |it: &Violation| {
            let line = it.lines.last().copied().unwrap_or_default();
            let alike = Vec::from_iter(checker.broken().filter(|broken| broken.0 == it.invariant));
            let mut seen = BTreeSet::from([""]);
            // The clock begins with the load.
            let time = before.get(&line).copied().flatten().or(now.map(|_| 0));
            Site {
                until: after.get(&line).copied(),
                groups: alike
                    .iter()
                    .filter(|it| seen.insert(it.2))
                    .map(|it| it.2.into())
                    .collect(),
                ..Site::new(time, alike.first().map(|it| it.1))
            }
        };
        let doubted = |(it, condition): (&Violation, &str)| {
            let (line, what) = (it.lines.last().copied().unwrap_or_default(), printable(&it.what));
            format!(
                "{what} (line {line} of the trace), which breaks `{0}` unless {condition}. If that is your design, add \
                 \"allows\":[\"{0}\"] to the `start` events",
                it.invariant
            )
        };
        let sites = Vec::from_iter(report.violations.iter().map(site));
        // A step that an earlier violation can have caused follows that, even if it is certain. It may be of another group, though.
        let follows = |step: &Violation| {
            let is_earlier = |it: &Violation| it.lines.last() < step.lines.last();
            (report.violations.iter().zip(&sites)).any(|(it, site)| {
                site.groups.is_empty() && is_earlier(it) && can_cause(it.invariant, step.invariant)
            })
        };
        let sum = |count: fn(&Counts) -> Option<u64>| counts.values().filter_map(count).reduce(|a, b| a + b);
        Ok(Trace {
            name,
            may_mix_groups: checker.may_mix_groups(),
            traced: Traced {
                elections: sum(|it| (it.won.len() as u64).checked_sub(1)),
                contested_elections: sum(|it| it.has_candidates.then_some(it.contested)),
                truncations: checker
                    .shows_truncations()
                    .then(|| sum(|it| Some(it.truncations)).unwrap_or(0)),
            },
            doubtful_step: checker.doubtful_steps().find(|it| !follows(it.0)).map(doubted),
            doubted: checker
                .doubtful_steps()
                .filter(|it| !follows(it.0))
                .map(|it| it.0.invariant)
                .collect(),
            sites,
            slips: checker.slips().map(|it| (it.0, it.1.into())).collect(),
            writers: checker.writers().map(str::to_owned).collect(),
            report,
            quotes,
        })
    }

    /// The files of one cluster, one after the other. It keeps only the violations that need no order between them.
    pub fn joined(paths: &[&Path]) -> anyhow::Result<Trace> {
        let mut joined = tempfile::tempfile().context("can't make a temporary file")?;
        for path in paths {
            let mut written = Ok(());
            let copy = |_, line: &[u8]| {
                written = joined.write_all(&[line.trim_ascii_end(), b"\n"].concat());
                written.is_ok()
            };
            let copied = File::open(path).and_then(|it| each_line(&it, copy));
            (copied.and(written)).with_context(|| format!("can't copy `{}`", path.display()))?;
        }
        let name = Vec::from_iter(paths.iter().map(|it| it.display().to_string())).join(" + ");
        let mut trace = Trace::of_file(&joined, name)?;
        let found = std::mem::take(&mut trace.report.violations)
            .into_iter()
            .zip(std::mem::take(&mut trace.sites));
        (trace.report.violations, trace.sites) =
            found.filter(|it| WITHOUT_ORDER.contains(&it.0.invariant)).unzip();
        Ok(trace)
    }

    /// Whether this file begins like one.
    pub fn is_in(path: &Path) -> bool {
        // A pipe can be read only once.
        path.is_file() && File::open(path).is_ok_and(|it| Trace::begins(BufReader::new(it)))
    }

    /// Whether one begins with these bytes, of which it looks at [`FIRST_BYTES`].
    pub fn begins(bytes: impl BufRead) -> bool {
        format::decompressed(bytes).is_ok_and(|text| {
            let lines = text.take(FIRST_BYTES).split(b'\n').take(FIRST_LINES);
            lines
                .map_while(Result::ok)
                .any(|it| partita_consensus::is_event(&it))
        })
    }

    /// Whether the two look like parts of one cluster's trace: no node has written to both, and one is incomplete without the other.
    pub fn is_part_beside(&self, other: &Trace) -> bool {
        let lacks = |it: &Trace, other: &Trace| {
            it.writers.len() == 1 && !other.writers.is_empty()
                || it.report.untraced.iter().any(|it| other.writers.contains(it))
        };
        self.writers.is_disjoint(&other.writers) && (lacks(self, other) || lacks(other, self))
    }
}

/// Reads on while `take` returns true. Nodes may still be writing, so it ends where the file ends now.
fn each_line(mut file: &File, mut take: impl FnMut(u64, &[u8]) -> bool) -> io::Result<()> {
    file.rewind()?;
    let whole = BufReader::new(file.take(file.metadata()?.len()));
    let (mut text, mut line) = (format::decompressed(whole)?, Vec::new());
    for number in 1.. {
        line.clear();
        if text.read_until(b'\n', &mut line)? == 0 || !take(number, &line) {
            break;
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rivals_contest_an_election_also_with_ballots_of_their_own() {
        let mut counts = Counts::default();
        let (stands, wins) = (Transition::Candidate, Transition::Elected);
        let steps = [
            ("a", wins(11)),
            ("b", stands(22)),
            ("b", stands(32)),
            ("b", wins(32)),
        ];
        steps.into_iter().for_each(|it| counts.add(it));
        assert_eq!(counts.contested, 0);
        let steps = [("a", stands(41)), ("c", stands(43)), ("b", stands(52))];
        steps.into_iter().for_each(|it| counts.add(it));
        assert_eq!(counts.contested, 1);
    }

    #[test]
    fn a_doubtful_step_follows_only_an_earlier_violation_that_can_cause_it() {
        let start = r#"{"n":1,"e":"start","term":3,"vote":[0,""],"voters":[1,2,3],"entries":[]}"#;
        let (asks, stores) = (r#"{"n":1,"e":"ask","term":5,"last":[0,0]}"#, |term| {
            format!(r#"{{"n":1,"e":"stored","term":{term}}}"#)
        });
        let is_in_doubt = |lines: &[&str]| {
            let text = format!("{start}\n{}\n", lines.join("\n"));
            Trace::of_text(&text).unwrap().doubtful_step.is_some()
        };
        assert!(is_in_doubt(&[&stores(4), asks]));
        assert!(is_in_doubt(&[&stores(4), asks, &stores(5), &stores(4)]));
        assert!(!is_in_doubt(&[&stores(5), &stores(4), asks]));
    }
}
