//! Holds a system to all that a restore or a forced new cluster may not undo.
//!
//! Such a *rewind* forks the history. One branch ends where the procedure begins. The other goes on after it, from some moment after the
//! backup began. Each branch must meet the model, with the operations that it may lack as unknown. But an acknowledged write can't take
//! effect later, as an unknown one can: if the branch shows it at all, it counts as acknowledged.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::path::Path;

use partita_checker::{Check, Verdict};
use partita_history::object::OTHER_VALUE;
use partita_history::{History, Operation, Outcome, Value};
use partita_stored_run::history_queries::written;
use partita_stored_run::node_record::{Entry, Event, NodeRecord};

/// The built-in faults that rewind. `check` also works where there is no nemesis to ask.
pub const FAULTS: [&str; 2] = ["restore", "new-cluster"];
/// So long after a rewind, a status or checksum may still be of the state before it.
const STALE_NS: u64 = 1_000_000_000;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Rewind {
    /// What was acknowledged before this must stay.
    pub(crate) kept_until: u64,
    /// The old state gave way to the new one in this time. It never ends if the procedure has failed.
    pub(crate) switch: Range<u64>,
}

impl Rewind {
    pub(crate) fn all_in(record: &NodeRecord) -> Vec<Rewind> {
        let mut all: Vec<Rewind> = Vec::new();
        for Entry { time, event, .. } in &record.entries {
            match (event, all.last_mut()) {
                (&Event::Rewinding { kept_until }, _) => all.push(Rewind {
                    kept_until,
                    switch: *time..u64::MAX,
                }),
                (Event::Rewound {}, Some(last)) => last.switch.end = *time,
                _ => {}
            }
        }
        all
    }

    pub(crate) fn of_run(run: &Path, history: &History) -> anyhow::Result<Vec<Rewind>> {
        match history.faults.iter().any(|it| FAULTS.contains(&&*it.f)) {
            true => Ok(Rewind::all_in(&NodeRecord::read(run)?)),
            false => Ok(Vec::new()),
        }
    }
}

/// The values that it has found under its key, if it took effect.
fn found<'a>(operation: &Operation<'a>) -> &'a [Value] {
    match (operation.f, operation.output) {
        ("cas", _) if operation.outcome == Outcome::Fail => {
            operation.observed.map_or(&[], std::slice::from_ref)
        }
        ("cas", _) => operation.input.items().get(..1).unwrap_or_default(),
        ("read", list @ Value::List(_)) => list.items(),
        ("read", value) => std::slice::from_ref(value),
        _ => &[],
    }
}

/// The writes that must have taken effect if these operations have: those whose values they found, and so on.
fn writes_shown_by(history: &History, mut certain: Vec<usize>) -> BTreeSet<usize> {
    let mut writers = BTreeMap::new();
    for (id, it) in history.operations().enumerate() {
        if let Some(value) = written(&it).filter(|_| it.outcome != Outcome::Fail) {
            // A value that was written twice shows neither write.
            writers
                .entry((it.key, value))
                .and_modify(|it| *it = None)
                .or_insert(Some(id));
        }
    }
    let mut shown = BTreeSet::new();
    while let Some(operation) = certain.pop().map(|id| history.operation(id)) {
        let sources = found(&operation)
            .iter()
            .filter_map(|it| *writers.get(&(operation.key, it))?);
        certain.extend(sources.filter(|&id| shown.insert(id)));
    }
    shown
}

/// The history as the cluster knew it after so many rewinds. Operations keep their numbers.
fn branch(history: &History, rewinds: &[Rewind], after: usize) -> anyhow::Result<History> {
    let end = rewinds.get(after).map_or(u64::MAX, |it| it.switch.start);
    let (mut certain, mut doubtful) = (Vec::new(), Vec::new());
    for (id, operation) in history.operations().enumerate() {
        let ended = operation.completed.map_or(u64::MAX, |it| it.time);
        let may_undo = |it: &Rewind| ended >= it.kept_until && operation.invoked.time <= it.switch.end;
        // A refused compare-and-set has seen a value, too.
        let shows_state = operation.outcome == Outcome::Ok
            || operation.observed.is_some()
            || operation.error.is_some_and(|it| it.starts_with(OTHER_VALUE));
        match ended >= end || rewinds[..after].iter().any(may_undo) {
            _ if !shows_state => {}
            true => doubtful.push(id),
            false => certain.push(id),
        }
    }
    let (mut branch, kept) = (history.clone(), writes_shown_by(history, certain));
    for id in doubtful.into_iter().filter(|it| !kept.contains(it)) {
        branch.restate(id, Outcome::Info, &Value::Null)?;
    }
    Ok(branch)
}

/// The history that decides the verdict: the first invalid branch, or else an undecided one, or else the last.
pub(crate) fn deciding_branch<'a>(
    check: Check<'a>,
    rewinds: &[Rewind],
    stop: &(dyn Fn() -> bool + Sync),
) -> anyhow::Result<Cow<'a, History>> {
    let (mut deciding, mut is_undecided) = (Cow::Borrowed(check.history), false);
    for after in (0..=rewinds.len()).filter(|_| !rewinds.is_empty()) {
        let branch = branch(check.history, rewinds, after)?;
        let judged = Check {
            history: &branch,
            wants_findings: false,
            ..check
        }
        .judge(stop);
        // The caller meets an error again, in the last branch.
        match judged.map(|it| it.analysis().verdict).ok() {
            Some(Verdict::Invalid) => return Ok(Cow::Owned(branch)),
            _ if is_undecided => {}
            verdict => (deciding, is_undecided) = (Cow::Owned(branch), verdict == Some(Verdict::Unknown)),
        }
    }
    Ok(deciding)
}

/// A record for each stretch between rewinds, in which terms and positions can be compared. Only the last has what came after the load.
pub(crate) fn eras(record: &NodeRecord) -> Vec<Cow<'_, NodeRecord>> {
    let rewinds = Rewind::all_in(record);
    if rewinds.is_empty() {
        return vec![Cow::Borrowed(record)];
    }
    Vec::from_iter((0..=rewinds.len()).map(|era| {
        let from = rewinds[..era]
            .last()
            .map_or(0, |it| it.switch.end.saturating_add(STALE_NS));
        let during = from..rewinds.get(era).map_or(u64::MAX, |it| it.switch.start);
        let is_own = |it: &&Entry| match it.event {
            Event::Status(_) | Event::Checksum(_) | Event::Applied(_) | Event::DifferingContents { .. } => {
                during.contains(&it.time)
            }
            Event::Elected { rewinds, .. } => rewinds == era,
            Event::LastChecksum(_) | Event::Contents { .. } => era == rewinds.len(),
            _ => true,
        };
        Cow::Owned(NodeRecord {
            header: record.header.clone(),
            entries: record.entries.iter().filter(is_own).cloned().collect(),
        })
    }))
}

#[cfg(test)]
pub(super) mod tests {
    use partita_checker::{Model, Options};
    use serde_json::json;

    use super::*;

    /// The backup begins at 20, and the restore lasts from 50 to 60.
    pub(crate) const RESTORE: [Rewind; 1] = [Rewind {
        kept_until: 20,
        switch: 50..60,
    }];

    /// From operations such as `10 write x 1`, which takes one nanosecond, or `10..70 write x 1`. The outcome of `write?` is unknown.
    pub(crate) fn history(text: &str) -> History {
        let lines = text.split(", ").flat_map(|it| {
            let [time, f, key, value] = Vec::from_iter(it.split(' '))[..] else {
                panic!("{it}")
            };
            let times = Vec::from_iter(time.split("..").map(|it| it.parse::<u64>().unwrap()));
            let (f, end) = f.strip_suffix('?').map_or((f, "ok"), |it| (it, "info"));
            let value = value.parse::<serde_json::Value>().unwrap();
            [("invoke", times[0]), (end, *times.get(1).unwrap_or(&(times[0] + 1)))].map(|(kind, time)| {
                let value = (f != "read" || kind == "ok").then_some(&value);
                let event = json!({"time": time, "process": times[0], "type": kind, "f": f, "key": key, "value": value});
                (time, format!("{event}\n"))
            })
        });
        let lines = BTreeSet::from_iter(lines).into_iter().map(|it| it.1);
        partita_history::jsonl::read(String::from_iter(lines).as_bytes(), false).unwrap()
    }

    fn verdict(model: &str, operations: &str, rewinds: &[Rewind]) -> Verdict {
        let (history, model, options) = (
            history(operations),
            Model::by_name(model).unwrap(),
            Options::default(),
        );
        let branch = deciding_branch(Check::new(&history, model, &options), rewinds, &|| false).unwrap();
        partita_checker::check(&branch, model, &options, &|| false)
            .unwrap()
            .verdict
    }

    #[test]
    fn a_restore_excuses_only_the_loss_of_what_came_after_its_backup_began() {
        for (rest, expected) in [
            ("30 write x 3, 40 read x 3, 70 read x 2", Verdict::Valid),
            ("30 write x 3, 70 read x 3", Verdict::Valid),
            (
                "30 write x 3, 52 read x 3, 55 read x 2, 70 read x 2",
                Verdict::Valid,
            ),
            ("30 write x 3, 70 read x 1", Verdict::Invalid),
            ("30 write x 3, 40 read x 2, 70 read x 2", Verdict::Invalid),
            ("70 write x 3, 80 read x 2", Verdict::Invalid),
        ] {
            let all = format!("5 write x 1, 10 write x 2, {rest}");
            assert_eq!(verdict("register", &all, &RESTORE), expected, "{rest}");
        }
    }

    #[test]
    fn a_write_that_was_undone_does_not_come_back() {
        for (rest, expected) in [
            ("30 write x 2, 70 read x 1, 80 read x 2", Verdict::Invalid),
            ("30 write x 2, 70 write x 3, 80 read x 2", Verdict::Invalid),
            ("30 write x 2, 70 read x 1, 80 cas x [2,3]", Verdict::Invalid),
            (
                "30 write x 2, 70 read x 1, 75 cas? x [2,3], 80 read x 3",
                Verdict::Invalid,
            ),
            (
                "30 write x 2, 35 cas x [2,3], 40 write x 4, 70 read x 3",
                Verdict::Valid,
            ),
            // These were in flight during the restore.
            ("45..75 write x 2, 70 read x 1, 80 read x 2", Verdict::Valid),
            ("45..75 write x 2, 80 read x 1", Verdict::Valid),
            ("45..75 write x 2, 80 read x 1, 90 read x 2", Verdict::Invalid),
            ("45 write? x 2, 70 read x 1, 80 read x 2", Verdict::Valid),
        ] {
            let all = format!("10 write x 1, {rest}");
            assert_eq!(verdict("cas-register", &all, &RESTORE), expected, "{rest}");
        }
    }

    #[test]
    fn a_second_restore_brings_back_only_what_its_backup_had() {
        let second = Rewind {
            kept_until: 100,
            switch: 150..160,
        };
        for (between, expected) in [
            ("110 write x 3", Verdict::Valid),
            ("70 read x 1", Verdict::Invalid),
        ] {
            let all = format!("10 write x 1, 30 write x 2, {between}, 170 read x 2");
            assert_eq!(
                verdict("register", &all, &[RESTORE[0].clone(), second.clone()]),
                expected,
                "{between}"
            );
        }
    }
}
