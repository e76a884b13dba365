//! The data for the picture of each node's log, from the trace.

mod missed_write;

use std::collections::BTreeSet;
use std::fs::File;
use std::io::{self, BufRead, BufReader};
use std::ops::Range;
use std::path::Path;
use std::rc::Rc;

use partita_checker::Verdict;
use partita_consensus::explain::{Frame, Frames, NodeState, group_in, time_in};
use partita_history::OpId;
use partita_stored_run::{Run, RunFile, compression, groups, history_queries, shown_group};
use serde::Serialize;

use self::missed_write::MissedWrite;
use super::anomaly::ANOMALIES_MAX;
use super::seconds;
use crate::{columns, display};

/// How large the compressed frames may be: at least, however much the operations take, and at most.
const BYTES_MIN: usize = 40_000;
const BYTES_MAX: usize = 250_000;
const SENTENCE_CHARS_MAX: usize = 600;
/// A higher ballot does not fit into the box of an entry.
const BALLOT_MAX: u64 = 999;

#[derive(Default, Serialize)]
pub(crate) struct ReplicatedLog {
    term_word: &'static str,
    /// Where ballots are too long to read: each of them, in order. The frames have their ranks instead, from 1.
    ballots: Vec<String>,
    invariants: Vec<Invariant>,
    /// Sentences on a write that a read has missed, each with its line of the trace.
    trail: Vec<(Option<u64>, String)>,
    /// That read.
    trail_of: Option<OpId>,
    /// The index of the entry that they follow.
    followed: Option<u64>,
    /// What could not be read.
    notes: Vec<String>,
    /// Compressed. It is empty if the trace shows no node.
    frames: String,
}

#[derive(Serialize)]
struct Invariant {
    name: String,
    lines: Vec<u64>,
}

impl ReplicatedLog {
    /// `None` without a trace. `room` is how many bytes the operations have left.
    pub(crate) fn of(run: &Run, room: usize) -> Option<ReplicatedLog> {
        // Beside a bare history may lie the trace of anything.
        let is_run = run.plan.is_some() || run.evidence.expected.is_simulated;
        let directory = Some(&*run.directory).filter(|it| is_run && !it.as_os_str().is_empty());
        let trace = RunFile::Trace.find(directory?)?;
        let log = ReplicatedLog::of_trace(run, &trace, MissedWrite::of(run).as_ref(), room);
        Some(log.unwrap_or_else(|error| ReplicatedLog {
            notes: vec![format!("The trace is left out, since it can't be read: {error}.")],
            ..ReplicatedLog::default()
        }))
    }

    /// Of a trace with several groups, it shows that of the violation, or in a pass the first.
    fn of_trace(
        run: &Run,
        trace: &Path,
        mut write: Option<&MissedWrite<'_>>,
        room: usize,
    ) -> io::Result<ReplicatedLog> {
        let (mut log, mut named) = (ReplicatedLog::default(), BTreeSet::new());
        each_line(trace, None, |it| named.extend(group_in(it)))?;
        let violated = shown_group::of_violation(run);
        if violated.is_empty() && named.len() > 1 && run.verdict() == Verdict::Invalid {
            log.notes.push(
                "No logs are drawn, since nothing says in which of the groups the violation was.".into(),
            );
            return Ok(log);
        }
        let group = violated.first().filter(|it| named.contains(*it));
        let group = group
            .or(named.iter().min_by_key(|it| groups::order(it)))
            .filter(|_| named.len() > 1);
        if let Some(group) = group {
            let (shown, all) = (groups::named([group]), named.len());
            let others = groups::likewise(&violated).replace("That", "The violation");
            log.notes
                .push(format!("These are the logs of {shown}, one of {all}{others}."));
            // Nothing says which group has the key.
            write = None;
        }
        let broken = run.summary.details.broken_invariants.iter().cloned();
        let shown =
            broken.filter(|it| !it.lines.is_empty() && (group.is_none() || it.site.groups.first() == group));
        log.invariants = Vec::from_iter(shown.map(|it| Invariant {
            name: it.name,
            lines: it.lines,
        }));
        if let Some(write) = write {
            let mut trail = write.trail();
            each_line(trace, None, |it| trail.line(it))?;
            let claims = trail.claims();
            log.trail_of = Some(write.culprit);
            log.followed = claims.iter().find_map(|it| missed_write::index(&it.1));
            log.trail = write.around(
                claims
                    .iter()
                    .map(|it| (it.0, display::clip(&trail.sentence(&it.1), SENTENCE_CHARS_MAX))),
            );
        }
        let of_invariants = log.invariants.iter().flat_map(|it| it.lines.iter().copied());
        // A pass opens at the end of the run, so the last event must stay, and those before it.
        let (mut number, mut last_event) = (0, None);
        each_line(trace, group, |it| {
            number += 1;
            if time_in(it).is_none() && !it.trim_ascii().is_empty() {
                last_event = Some(number);
            }
        })?;
        let marked = of_invariants.chain(log.trail.iter().filter_map(|it| it.0));
        let mut frames = Frames::marking(marked.chain(last_event).collect(), wrong_answers(run));
        each_line(trace, group, |it| frames.line(it))?;
        log.notes.extend(
            frames
                .malformed()
                .map(|it| format!("The trace can't be read from line {it} on.")),
        );
        Ok(ReplicatedLog {
            ballots: match frames.term_word() {
                "ballot" => ranked(&mut frames.kept),
                _ => Vec::new(),
            },
            term_word: frames.term_word(),
            frames: match frames.kept.iter().any(|it| !it.nodes.is_empty()) {
                true => packed(frames.kept, room),
                false => String::new(),
            },
            ..log
        })
    }
}

/// For each anomaly that is drawn: the node that answered wrongly, and the time in which it did.
fn wrong_answers(run: &Run) -> Vec<(String, Range<u64>)> {
    let culprits = run.anomalies().take(ANOMALIES_MAX);
    let culprits = culprits.filter_map(|it| run.history.get(it.1.culprit));
    let answers =
        culprits.filter_map(|it| Some((it.node?.to_owned(), it.invoked.time..history_queries::ended(&it))));
    answers.collect()
}

/// Replaces long ballots by their ranks, and returns them.
fn ranked(frames: &mut [Frame]) -> Vec<String> {
    fn ballots(state: &mut NodeState) -> impl Iterator<Item = &mut u64> {
        let of_log = state.log.iter_mut().flatten().filter_map(|it| it.2.as_mut());
        let of_vote = state.vote.iter_mut().map(|it| &mut it.0);
        of_log.chain(of_vote).chain(&mut state.term).filter(|it| **it > 0)
    }
    let states = frames.iter().flat_map(|it| &it.nodes);
    let all = states.flat_map(|it| Vec::from_iter(ballots(&mut NodeState::clone(it)).map(|it| *it)));
    let all = Vec::from_iter(BTreeSet::from_iter(all));
    if all.last() <= Some(&BALLOT_MAX) {
        return Vec::new();
    }
    for state in frames.iter_mut().flat_map(|it| &mut it.nodes) {
        for ballot in ballots(Rc::make_mut(state)) {
            *ballot = all.partition_point(|it| it <= ballot) as u64;
        }
    }
    all.iter().map(u64::to_string).collect()
}

/// The lines of other groups are blank, so that the rest keep their numbers.
fn each_line(path: &Path, group: Option<&String>, mut take: impl FnMut(&[u8])) -> io::Result<()> {
    let (mut text, mut line) = (
        BufReader::new(compression::Lines::of(File::open(path)?)?),
        Vec::new(),
    );
    while text.read_until(b'\n', &mut line)? > 0 {
        let is_foreign = group.is_some_and(|group| group_in(&line).is_some_and(|it| it != *group));
        take(if is_foreign { b"\n" } else { &line });
        line.clear();
    }
    Ok(())
}

/// As many frames as fit. Each has the number of events that are left out before it, and the states that differ from the frame before.
fn packed(mut frames: Vec<Frame>, room: usize) -> String {
    loop {
        let (mut before, mut ordinal): (&[_], _) = (&[], 0);
        let rows = Vec::from_iter(frames.iter().map(|it| {
            let changed = it
                .nodes
                .iter()
                .enumerate()
                .filter(|(at, state)| before.get(*at) != Some(*state));
            let changed = Vec::from_iter(changed.map(|it| &**it.1));
            before = &it.nodes;
            let left_out = it.ordinal - std::mem::replace(&mut ordinal, it.ordinal) - 1;
            let what = display::clip(&it.what, SENTENCE_CHARS_MAX);
            (
                it.line,
                it.time.map(seconds),
                &it.node,
                what,
                it.indexes,
                it.is_notable,
                it.is_read,
                left_out,
                changed,
            )
        }));
        // Numbers and strings always have a JSON form.
        let text = columns::compress(&serde_json::to_string(&rows).unwrap_or_default());
        if text.len() <= room.clamp(BYTES_MIN, BYTES_MAX) {
            return text;
        }
        let lowest = frames.iter().map(|it| it.rank).min();
        frames.retain(|it| Some(it.rank) > lowest);
    }
}
