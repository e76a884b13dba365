//! Starts the store on crash states of a test case, reads each in full, and judges that as the end of the test case.
//!
//! None of this is recorded. It only picks the states that are worth a test case of their own, and that test case gives the verdict.

use std::collections::BTreeMap;
use std::time::Duration;

use anyhow::Context;
use partita_checker::Verdict;
use partita_generator::Op;
use partita_history::ordered_map::{MAINTAIN, argument};
use partita_history::{Event, EventType, OpEvent, Outcome, Value, printable};
use partita_nemesis::ProcessState;
use partita_nemesis::crash_points::{Place, RecordedDisk, StateFolder};
use partita_target::RECOVER;

use super::moments::CrashState;
use super::test_case::TestCase;
use crate::run::clients::keyless;
use crate::run::cluster::fresh_start;

/// The pauses before a read is tried again, in milliseconds. A store may open its port before it serves.
const PAUSES: [u64; 5] = [2, 10, 40, 150, 300];
/// A damaged store is left alone after so many reads have failed, and only its first is tried again.
const ERRORS_MAX: usize = 3;
/// The process of the reads. No client gets that far.
const READER: u64 = 999_999_999;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Failure {
    /// The store has not started, or a call that must work has failed.
    Error,
    WrongAnswer,
    /// The checker gave up, or could not read the answers.
    Unjudged,
}

/// Tries the states of one test case.
pub(super) struct Reader<'a, 'b> {
    test_case: &'b mut TestCase<'a>,
    place: Place,
    folder: StateFolder<'a>,
    /// By the fingerprint of a state: the number of its reads.
    states: BTreeMap<u64, usize>,
    /// The events of the different reads, and their numbers by their results. Most states give the same as some other.
    reads: Vec<Vec<OpEvent>>,
    numbers: BTreeMap<Vec<Value>, usize>,
    /// By the number of the reads, and that of the events before them.
    verdicts: BTreeMap<(usize, usize), Verdict>,
}

impl<'a, 'b> Reader<'a, 'b> {
    pub(super) async fn begin(
        test_case: &'b mut TestCase<'a>,
        disk: RecordedDisk<'a>,
        place: Place,
    ) -> anyhow::Result<Self> {
        if place != Place::Beside {
            fresh_start::end(&test_case.live.faults.cluster).await?;
        }
        Ok(Reader {
            test_case,
            place,
            folder: disk
                .mount(place)
                .context("can't mount a folder for crash states")?,
            states: BTreeMap::new(),
            reads: Vec::new(),
            numbers: BTreeMap::new(),
            verdicts: BTreeMap::new(),
        })
    }

    /// Leaves the node down. If it has ended by itself on the last state, this says how.
    pub(super) async fn end(self) -> anyhow::Result<Option<String>> {
        let cluster = &self.test_case.live.faults.cluster;
        fresh_start::end(cluster).await?;
        let ProcessState::Exited(exit) = cluster.status(0) else {
            return Ok(None);
        };
        Ok(Some(format!(
            "ended ({exit}; its log ends: {})",
            printable(cluster.log_tail(0, 1).trim())
        )))
    }

    pub(super) fn has_read(&self) -> usize {
        self.states.len()
    }

    /// Returns the fingerprint of a state on which the store is right, or `None` if the check was not exercised. One that was seen is
    /// only judged again: at a later moment, more has been promised.
    pub(super) async fn check(&mut self, state: &CrashState) -> anyhow::Result<Result<Option<u64>, Failure>> {
        let fingerprint = state.tree.fingerprint();
        if !self.states.contains_key(&fingerprint) {
            let Some(read) = self.read(state).await? else {
                return Ok(Err(Failure::Error));
            };
            let results = read
                .iter()
                .flat_map(|it| [it.key.clone().unwrap_or(Value::Null), it.value.clone()]);
            let number = *self.numbers.entry(results.collect()).or_insert(self.reads.len());
            self.reads.extend((number == self.reads.len()).then_some(read));
            self.states.insert(fingerprint, number);
        }
        let judged = (self.states[&fingerprint], state.events);
        if !self.verdicts.contains_key(&judged) {
            self.verdicts
                .insert(judged, self.judge(state, &self.reads[judged.0])?);
        }
        Ok(match self.verdicts[&judged] {
            Verdict::Valid => Ok(Some(fingerprint)),
            Verdict::NotExercised => Ok(None),
            Verdict::Invalid => Err(Failure::WrongAnswer),
            _ => Err(Failure::Unjudged),
        })
    }

    async fn read(&mut self, state: &CrashState) -> anyhow::Result<Option<Vec<OpEvent>>> {
        state
            .tree
            .write_to(self.folder.path())
            .context("can't write a crash state")?;
        if self.place == Place::Beside {
            return self.recover().await;
        }
        let (test_case, is_damaged) = (&mut *self.test_case, state.damage.is_some());
        let read = match test_case.start_for(state).await? {
            true => read_all(test_case, is_damaged).await?,
            false => is_damaged.then(Vec::new),
        };
        fresh_start::end(&test_case.live.faults.cluster).await?;
        Ok(read)
    }

    /// One request stands for a start, the list of the spaces, and a scan of each.
    async fn recover(&mut self) -> anyhow::Result<Option<Vec<OpEvent>>> {
        let TestCase {
            caller, inventory, ..
        } = &mut *self.test_case;
        let directory = Value::Str(self.folder.path().display().to_string());
        let (answer, [_, event]) = caller
            .ask(&keyless(RECOVER, Value::map([("directory".into(), directory)])))
            .await?;
        if answer.outcome != Outcome::Ok {
            return Ok(None);
        }
        if answer.value.as_unreadable().is_some() {
            return Ok(Some(vec![event]));
        }
        let spaces = Vec::from_iter(answer.value.items().iter().filter_map(Value::as_pair));
        let (mut inventory, mut reads) = (inventory.clone(), Vec::new());
        if let Some(listing) = inventory.listing() {
            let names = Value::List(spaces.iter().map(|it| it.0.clone()).collect());
            inventory.note(&listing, Some(&names));
            reads.push((listing, names));
        } else if !matches!(spaces[..], [(Value::Null, _)]) {
            return Ok(None);
        }
        for (space, entries) in spaces {
            let scans = inventory.calls(&keyless("scan", argument("scan", [space.clone()])));
            reads.extend(scans.into_iter().map(|scan| (scan, entries.clone())));
        }
        let events = reads.into_iter().flat_map(|(op, result)| {
            [(EventType::Invoke, op.value), (EventType::Ok, result)].map(|(kind, value)| OpEvent {
                key: event.key.clone(),
                ..OpEvent::new(READER, kind, op.f, value)
            })
        });
        Ok(Some(events.collect()))
    }

    fn judge(&self, state: &CrashState, read: &[OpEvent]) -> anyhow::Result<Verdict> {
        if read.iter().any(|it| it.value.as_unreadable().is_some()) {
            return Ok(Verdict::Invalid);
        }
        let caller = &self.test_case.caller;
        let mut events = caller.events_until(state.events);
        events.extend(
            caller
                .restart_events()
                .into_iter()
                .filter(|_| state.damage.is_none()),
        );
        events.extend(read.iter().map(|it| OpEvent {
            process: READER,
            ..it.clone()
        }));
        let in_order = (0..).zip(events).map(|(index, it)| {
            Event::Op(OpEvent {
                index,
                time: index,
                ..it
            })
        });
        Ok(super::check(self.test_case.run.plan, in_order)?.map_or(Verdict::Unknown, |it| it.verdict))
    }
}

/// The events of a read of the whole store; `None` if that fails. Of a damaged store, they are those of the calls that succeed.
pub(super) async fn read_all(
    test_case: &mut TestCase<'_>,
    is_damaged: bool,
) -> anyhow::Result<Option<Vec<OpEvent>>> {
    let (mut inventory, mut events) = (test_case.inventory.clone(), Vec::new());
    let verify = test_case.caller.verify().filter(|_| !is_damaged);
    let (mut is_first, mut errors) = (true, 0);
    let mut ask = async |op: &Op| {
        let mut pauses = PAUSES
            .into_iter()
            .take(match (is_damaged, std::mem::take(&mut is_first)) {
                (false, _) => PAUSES.len(),
                (true, true) => ERRORS_MAX,
                (true, false) => 0,
            });
        loop {
            let (answer, both) = test_case.caller.ask(op).await?;
            if answer.outcome == Outcome::Ok {
                events.extend(both.into_iter().filter(|_| op.f != MAINTAIN));
                return anyhow::Ok(Some(answer.value));
            }
            let Some(ms) = pauses.next() else { return Ok(None) };
            tokio::time::sleep(Duration::from_millis(ms)).await;
        }
    };
    if let Some(listing) = inventory.listing() {
        let Some(spaces) = ask(&listing).await? else {
            return Ok(is_damaged.then(Vec::new));
        };
        inventory.note(&listing, Some(&spaces));
    }
    // Only a look-up reads a damaged filter or index.
    for op in inventory.reads(is_damaged).into_iter().chain(verify) {
        errors += usize::from(ask(&op).await?.is_none());
        match errors {
            1.. if !is_damaged => return Ok(None),
            ERRORS_MAX => break,
            _ => {}
        }
    }
    Ok(Some(events))
}
