//! Holds a system to all that a restore or a forced new cluster may not undo.
//!
//! Such a *rewind* forks the history. One branch ends where the procedure begins. The other goes on after it, from some moment after the
//! backup began. Each branch must meet the model, with the operations that it may lack as unknown.

use std::borrow::Cow;
use std::ops::Range;
use std::path::Path;

use partita_checker::{Check, Verdict};
use partita_history::object::OTHER_VALUE;
use partita_history::{History, Outcome, Value};

use super::node_record::{Entry, Event, NodeRecord};

/// The built-in faults that rewind. `check` also works where there is no nemesis to ask.
pub(crate) const FAULTS: [&str; 2] = ["restore", "new-cluster"];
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

/// The history as the cluster knew it after so many rewinds. Operations keep their numbers.
fn branch(history: &History, rewinds: &[Rewind], after: usize) -> anyhow::Result<History> {
    let (mut branch, end) = (
        history.clone(),
        rewinds.get(after).map_or(u64::MAX, |it| it.switch.start),
    );
    for (id, operation) in history.operations().enumerate() {
        let ended = operation.completed.map_or(u64::MAX, |it| it.time);
        let may_undo = |it: &Rewind| ended >= it.kept_until && operation.invoked.time <= it.switch.end;
        // A refused compare-and-set has seen a value, too.
        let shows_state = operation.outcome == Outcome::Ok
            || operation.observed.is_some()
            || operation.error.is_some_and(|it| it.starts_with(OTHER_VALUE));
        if shows_state && (ended >= end || rewinds[..after].iter().any(may_undo)) {
            branch.restate(id, Outcome::Info, &Value::Null)?;
        }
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
            Event::Status(_) | Event::Checksum(_) | Event::Applied(_) => during.contains(&it.time),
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

    /// From operations such as `10 write x 1`, each of which takes one nanosecond.
    pub(crate) fn history(text: &str) -> History {
        let lines = text.split(", ").flat_map(|it| {
            let [time, f, key, value] = Vec::from_iter(it.split(' '))[..] else {
                panic!("{it}")
            };
            let (time, value) = (
                time.parse::<u64>().unwrap(),
                value.parse::<serde_json::Value>().unwrap(),
            );
            [("invoke", time), ("ok", time + 1)].map(|(kind, time)| {
                let value = (f != "read" || kind == "ok").then_some(&value);
                format!(
                    "{}\n",
                    json!({"time": time, "process": 0, "type": kind, "f": f, "key": key, "value": value})
                )
            })
        });
        partita_history::jsonl::read(String::from_iter(lines).as_bytes(), false).unwrap()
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
            let history = history(&format!("5 write x 1, 10 write x 2, {rest}"));
            let (model, options) = (Model::by_name("register").unwrap(), Options::default());
            let branch = deciding_branch(Check::new(&history, model, &options), &RESTORE, &|| false).unwrap();
            assert_eq!(
                partita_checker::check(&branch, model, &options, &|| false)
                    .unwrap()
                    .verdict,
                expected,
                "{rest}"
            );
        }
    }
}
