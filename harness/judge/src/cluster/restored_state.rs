//! After a [rewind](crate::rewinds), the state must be one that existed: if it has a write, it has all that were acknowledged before
//! that one began. A model can't tell, since it judges each key alone.

use std::collections::BTreeMap;

use partita_history::{FaultOutcome, FaultPhase, History, Operation, Outcome, Value, clock, printable};
use partita_stored_run::history_queries::written;
use partita_stored_run::{CheckOutcome, Held, Site};

use crate::rewinds::{FAULTS, Rewind};

fn ended(operation: &Operation<'_>) -> u64 {
    operation.completed.map_or(u64::MAX, |it| it.time)
}

/// A write from just before the rewind, and a read after it.
type Seen<'a> = (Operation<'a>, Operation<'a>);

/// The operations on one key.
#[derive(Default)]
struct Key<'a> {
    /// `None` for a value that was written more than once.
    writes: BTreeMap<&'a Value, Option<Operation<'a>>>,
    reads: Vec<Operation<'a>>,
}

impl<'a> Key<'a> {
    /// Whether the state that this read came from has that write; `None` if a later write may hide it.
    fn has(&self, (write, read): &Seen<'a>) -> Option<bool> {
        let value = written(write)?;
        match read.output {
            found if write.f == "append" => Some(found.items().contains(value)),
            Value::Null => Some(false),
            found if found == value => Some(true),
            found => {
                let other = self.writes.get(found)?.as_ref()?;
                (other.outcome == Outcome::Ok && ended(other) < write.invoked.time).then_some(false)
            }
        }
    }

    /// A read that has that write, after this read and before `next`.
    fn shown_after(&self, (write, read): &Seen<'a>, next: u64) -> Option<&Operation<'a>> {
        let is_later = |it: &&Operation<'_>| it.invoked.time > ended(read) && ended(it) < next;
        let mut later = self.reads.iter().filter(is_later);
        later.find(|it| self.has(&(*write, **it)) == Some(true))
    }

    /// Each write that the rewind may have undone, with the first read after it.
    fn around(&self, rewind: &Rewind, next: u64) -> Vec<Seen<'a>> {
        let read = self
            .reads
            .iter()
            .find(|it| it.invoked.time > rewind.switch.end && ended(it) < next);
        let is_open = |it: &&Operation<'_>| {
            it.outcome == Outcome::Ok && (rewind.kept_until..rewind.switch.start).contains(&ended(it))
        };
        self.writes
            .values()
            .flatten()
            .filter(is_open)
            .filter_map(|it| Some((*it, *read?)))
            .collect()
    }
}

/// A violation that these two reads show.
fn invalid(why: String, reads: [&Operation<'_>; 2]) -> (CheckOutcome, Option<Site>) {
    let site = Site::new(
        reads.map(ended).into_iter().max(),
        reads.iter().filter_map(|it| it.node),
    );
    (CheckOutcome::Invalid(why), Some(site))
}

pub(super) fn check(rewinds: &[Rewind], history: &History) -> Option<(CheckOutcome, Option<Site>)> {
    let undecided = |why: String| (CheckOutcome::Undecided(why), None);
    let restores = history.faults.iter().filter(|it| it.f == "restore");
    let restores = Vec::from_iter(restores.filter(|it| it.value.phase == FaultPhase::Healed));
    let Some(last) = rewinds.last() else {
        let is_skipped = restores.first()?.value.outcome == Some(FaultOutcome::Skipped);
        return is_skipped.then(|| undecided("the run ended before a backup was restored".into()));
    };
    let mut keys = BTreeMap::<_, Key<'_>>::new();
    for operation in history.operations().filter(|it| it.outcome != Outcome::Fail) {
        let key = keys.entry(operation.key).or_default();
        if let Some(value) = written(&operation) {
            key.writes
                .entry(value)
                .and_modify(|it| *it = None)
                .or_insert(Some(operation));
        } else if operation.f == "read" && operation.outcome == Outcome::Ok {
            key.reads.push(operation);
        }
    }
    let (mut counts, mut has_restore_undone) = ([0, 0], false);
    for (at, rewind) in rewinds.iter().enumerate() {
        let next = rewinds.get(at + 1).map_or(u64::MAX, |it| it.switch.start);
        // One that began before the rewind ahead of this one may have been undone by that.
        let since = rewinds[..at].last().map_or(0, |it| it.switch.end);
        let (mut kept, mut lost) = (Vec::new(), Vec::new());
        for key in keys.values() {
            for seen in key
                .around(rewind, next)
                .into_iter()
                .filter(|it| it.0.invoked.time > since)
            {
                match key.has(&seen) {
                    Some(true) => kept.push(seen),
                    Some(false) => match key.shown_after(&seen, next) {
                        Some(again) => {
                            return Some(invalid(returned(rewind, &seen, again), [&seen.1, again]));
                        }
                        None => lost.push(seen),
                    },
                    None => {}
                }
            }
        }
        counts = [counts[0] + kept.len(), counts[1] + lost.len()];
        has_restore_undone |= !lost.is_empty()
            && restores
                .iter()
                .any(|it| (it.value.started..=it.time).contains(&rewind.switch.start));
        let worst = kept
            .iter()
            .max_by_key(|it| it.0.invoked.time)
            .zip(lost.iter().min_by_key(|it| ended(&it.0)));
        if let Some((kept, lost)) = worst.filter(|(kept, lost)| ended(&lost.0) < kept.0.invoked.time) {
            return Some(invalid(mixed(rewind, kept, lost), [&kept.1, &lost.1]));
        }
    }
    if last.switch.end == u64::MAX {
        let healed = history.faults.iter().find(|it| {
            FAULTS.contains(&&*it.f) && it.value.phase == FaultPhase::Healed && it.time >= last.switch.start
        });
        return Some(undecided(format!(
            "no operation after {} is judged, since a procedure began then that may or may not have taken effect: {}",
            clock(last.switch.start, 1),
            healed.map_or("it did not end".into(), |it| printable(&it.value.evidence))
        )));
    }
    // A forced new cluster need not undo anything, since its survivor was up to date.
    if !restores.is_empty() && !has_restore_undone {
        return Some(undecided(
            "no read showed that a restore had undone a write, so it may have done nothing. In a register, later writes can hide that, \
             but not with --workload list"
                .into(),
        ));
    }
    let note = format!(
        "Of the writes that might be undone, reads showed {} to be kept and {} to be gone",
        counts[0], counts[1]
    );
    let held = Held::new(
        "no read showed a state that mixes two moments",
        "after",
        rewinds.len() as u64,
        "procedure",
    )
    .skipping(["outages, from the first restore or forced new cluster on".to_owned()])
    .with_note(Some(note));
    Some((held.into(), None))
}

fn named(write: &Operation<'_>) -> String {
    format!(
        "the write of {} to key {}",
        written(write).unwrap_or(&Value::Null),
        write.key.unwrap_or(&Value::Null)
    )
}

fn returned(rewind: &Rewind, (write, lacking): &Seen<'_>, again: &Operation<'_>) -> String {
    let text = format!(
        "a write came back after it was undone. The state from which the cluster went on at {} lacks {}, as a read at {} shows. But a \
         read at {} has it again",
        clock(rewind.switch.end, 3),
        named(write),
        clock(ended(lacking), 3),
        clock(ended(again), 3),
    );
    printable(&text).into()
}

fn mixed(rewind: &Rewind, kept: &Seen<'_>, lost: &Seen<'_>) -> String {
    let text = format!(
        "the state from which the cluster went on at {} never existed. A read at {} shows that it has {}, which began at {}. But a read at {} \
         shows that it lacks {}, which had been acknowledged before that, at {}",
        clock(rewind.switch.end, 3),
        clock(ended(&kept.1), 3),
        named(&kept.0),
        clock(kept.0.invoked.time, 3),
        clock(ended(&lost.1), 3),
        named(&lost.0),
        clock(ended(&lost.0), 3),
    );
    printable(&text).into()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::rewinds::tests::{RESTORE, history};

    #[test]
    fn a_later_write_is_never_kept_without_an_earlier_one() {
        let registers = "10 write x 1, 30 write x 2, 40 write y 3";
        let lists = "10 append x 1, 30 append x 2, 40 append x 3";
        for (writes, reads, is_mixed) in [
            (registers, "70 read x 1, 80 read y null", false),
            (registers, "70 read x 2, 80 read y null", false),
            (registers, "70 read x 2, 80 read y 3", false),
            (registers, "70 read x 1, 80 read y 3", true),
            (registers, "65 write x 4, 70 read x 4, 80 read y 3", false),
            (registers, "65 write y 3, 70 read x 1, 80 read y 3", false),
            (registers, "55 read y 3, 70 read x 1", false),
            (lists, "70 read x [1,2]", false),
            (lists, "70 read x [1,3]", true),
        ] {
            let (outcome, site) = check(&RESTORE, &history(&format!("{writes}, {reads}"))).unwrap();
            assert_eq!(
                matches!(outcome, CheckOutcome::Invalid(_)),
                is_mixed,
                "{reads}: {outcome:?}"
            );
            assert_eq!(site.is_some_and(|it| it.time >= Some(70)), is_mixed);
        }
    }

    /// What is said of the rewind, if this fault has made it and has had this outcome.
    fn told(fault: &str, outcome: &str, rewinds: &[Rewind], reads: &str) -> String {
        let mut history = history(&format!("10 append x 1, 30 append x 2, {reads}"));
        let value = serde_json::json!({"phase": "healed", "outcome": outcome, "started": 49});
        let event = serde_json::json!({"time": 61, "process": "nemesis", "type": "fault", "f": fault, "value": value});
        history.faults = partita_history::jsonl::read(format!("{event}\n").as_bytes(), false)
            .unwrap()
            .faults;
        check(rewinds, &history).unwrap().0.told()
    }

    #[test]
    fn a_restore_must_undo_something_and_for_good() {
        for (fault, reads, expected) in [
            (
                "restore",
                "70 read x [1]",
                "valid: no read showed a state that mixes",
            ),
            (
                "restore",
                "70 read x [1,2]",
                "not exercised: no read showed that a restore had undone",
            ),
            ("new-cluster", "70 read x [1,2]", "valid"),
            (
                "restore",
                "70 read x [1], 80 read x [1,2]",
                "invalid: a write came back",
            ),
        ] {
            let told = told(fault, "took", &RESTORE, reads);
            assert!(told.starts_with(expected), "{fault}, {reads}: {told}");
        }
        assert_eq!(
            told("restore", "skipped", &[], "70 read x [1,2]"),
            "not exercised: the run ended before a backup was restored"
        );
    }

    #[test]
    fn a_run_does_not_pass_if_its_restore_never_ended() {
        let open = Rewind {
            kept_until: 20,
            switch: 50..u64::MAX,
        };
        assert!(matches!(
            check(&[open], &history("10 write x 1")),
            Some((CheckOutcome::Undecided(_), None))
        ));
    }
}
