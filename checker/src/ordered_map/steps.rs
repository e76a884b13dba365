//! Reduces the calls of one test case to steps of four kinds, so that the search need not know twenty functions.
//!
//! The names of the spaces are kept like entries, in a space of their own. A snapshot and all reads in it are one step, which
//! observes everything that those reads returned.

use std::ops::{Bound, Range};

use partita_history::ordered_map::{MAINTAIN, REOPEN, RESTART, SPACE, WRITES, may_bypass_log};
use partita_history::{History, OpId, Operation, Outcome, Value};
use rustc_hash::{FxHashMap, FxHashSet};

use super::calls;
use crate::input_error::InputError;
use crate::interruption::Interruption;
use crate::specification::NilReads;

/// The index of a step.
pub(super) type StepId = u32;

/// The space whose keys are the names of the spaces. It is also the value of each.
pub(super) const SPACES: &Value = &Value::Bool(true);

/// What a crash may undo.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Durability {
    /// Nothing that has taken effect.
    Full,
    /// The writes since the last one that was acknowledged. One that had nothing to change need not have synced the others.
    Acknowledged,
    /// The writes since the last `sync`.
    Prefix,
}

/// A space, which is null in a store without spaces, and a key.
pub(super) type Place<'h> = (&'h Value, &'h Value);

/// Consecutive keys of a space.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Span<'h> {
    pub(super) space: &'h Value,
    /// The first key. Null is less than any key.
    pub(super) from: &'h Value,
    pub(super) to: Bound<&'h Value>,
}

impl<'h> Span<'h> {
    pub(super) fn key(space: &'h Value, key: &'h Value) -> Span<'h> {
        Span {
            space,
            from: key,
            to: Bound::Included(key),
        }
    }

    fn all(space: &'h Value) -> Span<'h> {
        Span {
            space,
            from: &Value::Null,
            to: Bound::Unbounded,
        }
    }

    /// Only such a span includes its end.
    pub(super) fn is_one_key(&self) -> bool {
        matches!(self.to, Bound::Included(_))
    }

    pub(super) fn has(&self, (space, key): Place<'_>) -> bool {
        let is_below = match self.to {
            Bound::Included(last) => key <= last,
            Bound::Excluded(end) => key < end,
            Bound::Unbounded => true,
        };
        is_below && key >= self.from && space == self.space
    }

    /// The indices of those that it has, among places in ascending order.
    pub(super) fn among(&self, places: &[Place<'_>]) -> Range<usize> {
        let start = places.partition_point(|&it| it < (self.space, self.from));
        start..start + places[start..].partition_point(|&it| self.has(it))
    }
}

/// Stores a value under the one key of a span, or removes all its entries.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Change<'h> {
    pub(super) span: Span<'h>,
    pub(super) value: Option<&'h Value>,
}

impl<'h> Change<'h> {
    fn new(span: Span<'h>, value: Option<&'h Value>) -> Change<'h> {
        Change { span, value }
    }
}

/// All entries of a span, as a call returned them.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct Observation<'h> {
    pub(super) call: OpId,
    pub(super) span: Span<'h>,
    /// In ascending order.
    pub(super) entries: Vec<(&'h Value, &'h Value)>,
}

impl<'h> Observation<'h> {
    /// What it saw at a place, if it looked there.
    pub(super) fn at(&self, place: Place<'_>) -> Option<Option<&'h Value>> {
        let found = || self.entries.binary_search_by_key(&place.1, |entry| entry.0).ok();
        self.span.has(place).then(|| found().map(|at| self.entries[at].1))
    }
}

#[derive(Clone, Debug, PartialEq)]
pub(super) enum Action<'h> {
    Write(Vec<Change<'h>>),
    Read(Vec<Observation<'h>>),
    Sync,
    /// After a crash, unless it `is_clean`.
    Restart {
        is_clean: bool,
    },
}

/// What takes effect at one moment between two positions of the history.
#[derive(Clone, Debug)]
pub(super) struct MapStep<'h> {
    pub(super) call: OpId,
    pub(super) action: Action<'h>,
    pub(super) invoked: u32,
    /// [`NEVER`] if there is none.
    pub(super) deadline: u32,
    /// Whether the step certainly takes effect. Otherwise its outcome is unknown, and it may never do so.
    pub(super) is_certain: bool,
    /// Whether the step is a write that may survive a crash which undoes earlier ones.
    pub(super) may_bypass_log: bool,
    /// Whether the step is in a part of a history, and may have changed entries that the part lacks.
    pub(super) is_partial: bool,
}

pub(super) const NEVER: u32 = u32::MAX;

impl<'h> MapStep<'h> {
    pub(super) fn changes(&self) -> &[Change<'h>] {
        match &self.action {
            Action::Write(changes) => changes,
            _ => &[],
        }
    }

    pub(super) fn observations(&self) -> &[Observation<'h>] {
        match &self.action {
            Action::Read(observations) => observations,
            _ => &[],
        }
    }

    /// What it leaves at a place, if it writes there.
    pub(super) fn leaves(&self, place: Place<'_>) -> Option<Option<&'h Value>> {
        let last = self.changes().iter().rfind(|change| change.span.has(place));
        last.map(|change| change.value)
    }

    /// Only a removal, or the creation of a space, can have nothing to do.
    pub(super) fn always_writes(&self) -> bool {
        self.changes()
            .iter()
            .any(|it| it.value.is_some() && it.span.space != SPACES)
    }

    /// Whether it makes all earlier writes durable, whatever the store holds.
    pub(super) fn syncs(&self, durability: Durability) -> bool {
        let is_synced = durability == Durability::Acknowledged && self.is_certain && !self.may_bypass_log;
        self.action == Action::Sync || is_synced && self.always_writes()
    }

    pub(super) fn is_crash(&self) -> bool {
        self.action == Action::Restart { is_clean: false }
    }
}

/// A result that is wrong whatever the store holds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Flaw<'h> {
    Twice(OpId, &'h Value),
    OutOfBounds(OpId, &'h Value),
    /// The first key came before the second.
    OutOfOrder(OpId, &'h Value, &'h Value),
}

#[derive(Default)]
pub(super) struct TestCase<'h> {
    /// In the order of their invocations.
    pub(super) steps: Vec<MapStep<'h>>,
    /// The writes that certainly had no effect. They only explain what was read.
    pub(super) failed: Vec<MapStep<'h>>,
    pub(super) flaw: Option<Flaw<'h>>,
    /// The functions that may bypass the log.
    bypassing: FxHashSet<&'static str>,
    /// The step that last took each snapshot.
    snapshots: FxHashMap<&'h Value, usize>,
    /// A store may have spaces that no call made, such as `default`.
    created: FxHashSet<&'h Value>,
    /// The positions at which restarts began.
    restarts: Vec<u32>,
}

/// The steps of these operations, which are in the order of their invocations.
pub(super) fn of<'h>(
    history: &'h History,
    operations: &[OpId],
    durability: Durability,
    nil_reads: NilReads,
    interruption: &Interruption<'_>,
) -> Result<TestCase<'h>, InputError> {
    let mut test_case = TestCase::default();
    let rows = operations.iter().map(|&id| history.row(id));
    for row in rows {
        match row.f() {
            "create-space" => drop(test_case.created.insert(row.input().member(SPACE))),
            RESTART | REOPEN => test_case.restarts.push(row.invoked().position),
            _ => {}
        }
        if row.f() == RESTART && row.outcome() != Outcome::Fail {
            (test_case.bypassing).extend(WRITES.into_iter().filter(|f| may_bypass_log(row.input(), f)));
        }
    }
    for &id in operations {
        let call = history.operation(id);
        interruption.before_operation(&call)?;
        test_case
            .add(id, &call, nil_reads)
            .map_err(|message| InputError::new(id, &call, message))?;
    }
    test_case
        .steps
        .retain(|step| step.action != Action::Read(Vec::new()));
    // Every client creates the spaces again after a restart. Unless somebody lists them, the orders of those calls are all alike.
    if !operations
        .iter()
        .any(|&id| matches!(history.row(id).f(), "spaces" | "drop-space"))
    {
        let may_sync = |step: &MapStep<'_>| durability == Durability::Acknowledged && !step.may_bypass_log;
        test_case
            .steps
            .retain(|step| may_sync(step) || history.row(step.call).f() != "create-space");
    }
    test_case.end_unknown_calls_at_restarts(history);
    Ok(test_case)
}

impl<'h> TestCase<'h> {
    /// How many results could have been wrong. A list of spaces can't be, if no call creates one.
    pub(super) fn observed(&self) -> usize {
        let observations = self.steps.iter().flat_map(MapStep::observations);
        observations
            .filter(|it| it.span.space != SPACES || !self.created.is_empty())
            .count()
    }

    fn add(&mut self, id: OpId, call: &Operation<'h>, nil_reads: NilReads) -> Result<(), String> {
        let (f, input, is_ok) = (call.f, call.input, call.outcome == Outcome::Ok);
        calls::check(call)?;
        let space = input.member(SPACE);
        let key = || Span::key(space, input.member("key"));
        let range = || Span {
            space,
            from: input.member("from"),
            to: Bound::Excluded(input.member("to")),
        };
        let change = Change::new;
        let action = match f {
            _ if call.outcome == Outcome::Fail && !WRITES.contains(&f) => return Ok(()),
            "put" => Action::Write(vec![change(key(), Some(input.member("value")))]),
            "delete" => Action::Write(vec![change(key(), None)]),
            "batch" | "load" | "multi-batch" => Action::Write(batch(input)),
            "delete-range" => Action::Write(vec![change(range(), None)]),
            "clear" => Action::Write(vec![change(Span::all(space), None)]),
            "create-space" => Action::Write(vec![change(Span::key(SPACES, space), Some(SPACES))]),
            "drop-space" => Action::Write(
                [Span::all(space), Span::key(SPACES, space)]
                    .map(|it| change(it, None))
                    .into(),
            ),
            RESTART => Action::Restart { is_clean: false },
            "snapshot" => {
                self.snapshots.insert(input.member("snapshot"), self.steps.len());
                Action::Read(Vec::new())
            }
            _ if !is_ok => return Ok(()),
            "release" | MAINTAIN => return Ok(()),
            REOPEN => Action::Restart { is_clean: true },
            "sync" => Action::Sync,
            _ if !calls::has_seen(call, nil_reads) => return Ok(()),
            _ => {
                let span = match f {
                    "get" | "snapshot-get" => key(),
                    "range" | "reverse-range" => range(),
                    "spaces" => Span::all(SPACES),
                    _ => Span::all(space),
                };
                let observation = self.observation(id, call, span);
                if let Some(snapshot) = input.get("snapshot") {
                    return self.add_to_snapshot(snapshot, observation, call);
                }
                Action::Read(vec![observation])
            }
        };
        let steps = match call.outcome {
            Outcome::Fail => &mut self.failed,
            _ => &mut self.steps,
        };
        steps.push(MapStep {
            call: id,
            action,
            invoked: call.invoked.position,
            deadline: call.deadline().unwrap_or(NEVER),
            is_certain: is_ok,
            may_bypass_log: self.bypassing.contains(f),
            is_partial: false,
        });
        Ok(())
    }

    /// A read in a snapshot proves that it was taken by then, even if that outcome is unknown.
    fn add_to_snapshot(
        &mut self,
        snapshot: &Value,
        observation: Observation<'h>,
        read: &Operation<'_>,
    ) -> Result<(), String> {
        let taken = self.snapshots.get(snapshot);
        let step =
            &mut self.steps[*taken.ok_or_else(|| format!("no snapshot {snapshot} was taken before"))?];
        let (next, end) = (
            self.restarts.partition_point(|&it| it < step.invoked),
            read.deadline().unwrap_or(NEVER),
        );
        // A restart ends all snapshots, and a store may answer "not found" for one that it does not have.
        if self.restarts.get(next).is_some_and(|&restart| restart < end) {
            return Ok(());
        }
        step.deadline = step.deadline.min(end);
        step.is_certain = true;
        if let Action::Read(observations) = &mut step.action {
            observations.push(observation);
        }
        Ok(())
    }

    fn observation(&mut self, id: OpId, call: &Operation<'h>, span: Span<'h>) -> Observation<'h> {
        let mut entries = match (call.f, call.output) {
            ("get" | "snapshot-get", Value::Null) => Vec::new(),
            ("get" | "snapshot-get", value) => vec![(span.from, value)],
            ("spaces", Value::List(names)) => {
                let ours = names.iter().filter(|name| self.created.contains(name));
                ours.map(|name| (name, SPACES)).collect()
            }
            (_, entries) => entries.items().iter().filter_map(Value::as_pair).collect(),
        };
        let is_reversed = call.f == "reverse-range";
        let disorder = entries
            .windows(2)
            .filter(|_| is_reversed || call.f == "range")
            .find(|pair| pair[0].0 != pair[1].0 && (pair[0].0 < pair[1].0) == is_reversed)
            .map(|pair| Flaw::OutOfOrder(id, pair[0].0, pair[1].0));
        entries.sort_by_key(|entry| entry.0);
        let twice = entries.windows(2).find(|pair| pair[0].0 == pair[1].0);
        let is_outside = |entry: &&(&Value, &Value)| !span.has((span.space, entry.0));
        let mut ends = entries.first().into_iter().chain(entries.last());
        let outside = ends
            .find(is_outside)
            .and_then(|_| entries.iter().find(is_outside));
        let flaw = (twice.map(|pair| Flaw::Twice(id, pair[0].0)))
            .or(outside.map(|entry| Flaw::OutOfBounds(id, entry.0)))
            .or(disorder);
        self.flaw = self.flaw.take().or(flaw);
        Observation {
            call: id,
            span,
            entries,
        }
    }

    /// Once its client has given up, and the process that may have had the request is gone, only the recovery can finish a call.
    fn end_unknown_calls_at_restarts(&mut self, history: &History) {
        let is_restart =
            |step: &&MapStep<'_>| step.is_certain && matches!(step.action, Action::Restart { .. });
        let restarts = self.steps.iter().filter(is_restart);
        let mut restarts = Vec::from_iter(restarts.map(|step| (step.invoked, step.deadline)));
        // Each gets the earliest end of those that began with it or later.
        for at in (1..restarts.len()).rev() {
            restarts[at - 1].1 = restarts[at - 1].1.min(restarts[at].1);
        }
        for step in self.steps.iter_mut().filter(|step| !step.is_certain) {
            if let Some(given_up) = history.row(step.call).completed() {
                let next = restarts.partition_point(|&(invoked, _)| invoked < given_up.position);
                step.deadline = restarts.get(next).map_or(NEVER, |&(_, deadline)| deadline);
            }
        }
    }
}

fn batch<'h>(argument: &'h Value) -> Vec<Change<'h>> {
    let change = |write: &'h Value| {
        let (space, key, value) = match write.items() {
            [space, key, value] => (space, key, value),
            [key, value] => (argument.member(SPACE), key, value),
            _ => return None,
        };
        Some(Change::new(
            Span::key(space, key),
            Some(value).filter(|value| !value.is_null()),
        ))
    };
    argument
        .member("value")
        .items()
        .iter()
        .filter_map(change)
        .collect()
}
