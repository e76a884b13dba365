//! Explains a read that has no place in any order.
//!
//! The search only says which read that is, and at which keys to look. Each reason here rests on the times of a few calls, and holds
//! whatever the other calls did. If none applies, the story says no more than the search has shown.

use partita_history::ordered_map::written;
use partita_history::{History, OpId, Value};

use super::state::State;
use super::steps::{Action, Durability, Flaw, Observation, Place, SPACES, Step};
use crate::prose::{Clock, list_first, sentence};
use crate::verdict::{Anomaly, AnomalyKind};

/// At so many differences from a possible state a reason is looked for. Each costs a pass over the steps.
const PLACES_MAX: usize = 50;
/// So many calls of one kind are named.
const NAMED_MAX: usize = 4;
/// A longer call is cut short, in characters.
const CALL_MAX: usize = 120;

pub(super) struct Teller<'a, 'h> {
    pub(super) history: &'h History,
    pub(super) clock: Clock,
    pub(super) steps: &'a [Step<'h>],
    pub(super) durability: Durability,
}

/// What a read returned for one place.
struct Sighting<'a, 'h> {
    read: &'a Step<'h>,
    observation: &'a Observation<'h>,
    place: Place<'h>,
    got: Option<&'h Value>,
    /// The write that leaves just that and may take effect last, of those that began before the read ended.
    source: Option<&'a Step<'h>>,
}

impl Sighting<'_, '_> {
    /// Whether a step began when nothing could bring about what was read any more.
    fn is_superseded_by(&self, step: &Step<'_>) -> bool {
        self.source.is_none_or(|source| source.deadline < step.invoked)
    }
}

/// The name of an anomaly, its other calls, and the sentences after the first.
type Reason = (&'static str, Vec<OpId>, String);

impl<'a, 'h> Teller<'a, 'h> {
    pub(super) fn of_flaw(&self, flaw: &Flaw<'_>) -> Anomaly {
        let (call, what) = match *flaw {
            Flaw::Twice(call, key) => (call, format!("{} twice", json(key))),
            Flaw::OutOfBounds(call, key) => (call, format!("{}, which is outside its bounds", json(key))),
            Flaw::OutOfOrder(call, first, second) => {
                (call, format!("{} before {}", json(first), json(second)))
            }
        };
        let story = format!("{}, {} returned {what}.", self.when(call), self.call(call));
        self.anomaly("wrong scan", vec![call], story)
    }

    pub(super) fn of_read(&self, read: usize, states: &[State<'h>]) -> Anomaly {
        let read = &self.steps[read];
        let differences = |state: &State<'h>| {
            let of = |seen: &'a Observation<'h>| state.differences(seen).map(move |place| (seen, place));
            Vec::from_iter(read.observations().iter().flat_map(of))
        };
        let mut nearest = Vec::from_iter(states.iter().map(differences).filter(|it| !it.is_empty()));
        nearest.sort_by_key(Vec::len);
        let sightings = nearest.into_iter().flatten().take(PLACES_MAX);
        let mut sightings = Vec::from_iter(sightings.map(|(seen, place)| self.sighting(read, seen, place)));
        // If the read has a write that the state lacks, what is wrong may be the other keys of that write.
        let others = sightings.iter().flat_map(|it| {
            let places = it.source.into_iter().flat_map(Step::changes);
            let places = places.map(|change| (change.span.space, change.span.from));
            let places = places.filter(|&place| !place.1.is_null() && it.observation.span.has(place));
            places.map(|place| self.sighting(read, it.observation, place))
        });
        sightings.extend(Vec::from_iter(others.take(PLACES_MAX)));
        let reasons = [Self::invented, Self::partial, Self::superseded, Self::gap];
        let proven = reasons
            .iter()
            .find_map(|reason| sightings.iter().find_map(|it| Some((it, reason(self, it)?))));
        let is_proven = proven.is_some();
        let told = proven.or_else(|| sightings.first().map(|it| (it, self.no_order(it))));
        let Some((sighting, (name, mut calls, why))) = told else {
            let story = format!("No order of the calls explains {}.", self.call(read.call));
            return self.anomaly("no order", vec![read.call], story);
        };
        let call = sighting.observation.call;
        let mut story = format!(
            "{}, {} {}. ",
            self.when(call),
            self.call(call),
            returned(sighting)
        );
        let is_in_snapshot = call != read.call;
        if is_in_snapshot {
            story += &format!("That snapshot was asked for {}. ", self.began(read.call));
        }
        calls.extend([read.call, call]);
        let name = if is_in_snapshot { "wrong snapshot" } else { name };
        Anomaly {
            minimal: is_proven,
            ..self.anomaly(name, calls, story + &why)
        }
    }

    fn sighting(
        &self,
        read: &'a Step<'h>,
        observation: &'a Observation<'h>,
        place: Place<'h>,
    ) -> Sighting<'a, 'h> {
        let got = observation.at(place).flatten();
        let earlier = self.steps.iter().take_while(|it| it.invoked < read.deadline);
        let sources = earlier.filter(|it| it.leaves(place) == Some(got));
        Sighting {
            read,
            observation,
            place,
            got,
            source: sources.max_by_key(|it| it.deadline),
        }
    }

    /// A value that no write had stored by then.
    fn invented(&self, it: &Sighting<'a, 'h>) -> Option<Reason> {
        if it.got.is_none() || it.source.is_some() {
            return None;
        }
        let wrote = |step: &&Step<'h>| step.leaves(it.place) == Some(it.got);
        let (calls, why) = match self.steps.iter().find(wrote) {
            Some(later) => (
                vec![later.call],
                format!(
                    "But {} began only {}.",
                    self.call(later.call),
                    self.began(later.call)
                ),
            ),
            None => (
                Vec::new(),
                "No call that may have taken effect leaves that there.".to_owned(),
            ),
        };
        Some(("read from nowhere", calls, why))
    }

    /// The read has one write of a call, and lacks another.
    fn partial(&self, it: &Sighting<'a, 'h>) -> Option<Reason> {
        let others = self
            .steps
            .iter()
            .filter(|step| step.leaves(it.place).is_some_and(|left| left != it.got));
        let mut others = others.filter(|step| it.is_superseded_by(step));
        let (batch, shown) = others.find_map(|step| Some((step, self.shown_by(it, step)?)))?;
        let why = format!(
            "It also has {shown}, which only {} wrote, {}. So that call is there in part.",
            self.call(batch.call),
            self.began(batch.call)
        );
        let calls = it.source.into_iter().chain([batch]).map(|step| step.call);
        Some(("partial batch", calls.collect(), why))
    }

    /// A write or a read had shown something newer before the read began.
    fn superseded(&self, it: &Sighting<'a, 'h>) -> Option<Reason> {
        let is_between = |step: &&Step<'h>| {
            step.is_certain && it.is_superseded_by(step) && step.deadline < it.read.invoked
        };
        let between = Vec::from_iter(self.steps.iter().filter(is_between));
        let wrote = |step: &&&Step<'h>| step.leaves(it.place).is_some_and(|left| left != it.got);
        let saw = |step: &&'a Step<'h>| {
            let mut observations = step.observations().iter();
            let other = observations.find(|seen| seen.at(it.place).is_some_and(|seen| seen != it.got))?;
            Some((*step, other))
        };
        let latest_saw = between.iter().rev().find_map(saw);
        let (witness, protection) = (between.iter().rev().find(wrote).into_iter().copied())
            .chain(latest_saw.map(|(step, _)| step))
            .find_map(|step| Some((step, self.protection(step, it.read)?)))?;
        let mut calls = Vec::from_iter(it.source.into_iter().chain([witness]).map(|step| step.call));
        let mut why = match it.source {
            Some(source) => format!("That is as {} left it. ", self.call(source.call)),
            None => String::new(),
        };
        let is_write = !witness.changes().is_empty();
        let mut last = witness;
        if is_write {
            why += &format!(
                "But {} was acknowledged {}. ",
                self.call(witness.call),
                self.ended(witness.call)
            );
        }
        if let Some((step, observation)) = latest_saw.filter(|(step, _)| step.invoked >= witness.invoked) {
            let (got, call) = (observation.at(it.place).flatten(), observation.call);
            let seen = returned(&Sighting {
                got,
                observation,
                ..*it
            });
            let when = self.ended(call);
            why += &match is_write {
                true => format!("{}, {} {seen}. ", sentence(&when), self.call(call)),
                false => format!("But {when}, {} {seen}. ", self.call(call)),
            };
            if !is_write {
                let unknown = |step: &&Step<'h>| !step.is_certain && step.leaves(it.place) == Some(got);
                if let Some(write) = self
                    .steps
                    .iter()
                    .rfind(|it| unknown(it) && it.invoked < step.deadline)
                {
                    why += &format!(
                        "That is as {} leaves it, which was never acknowledged. ",
                        self.call(write.call)
                    );
                    calls.push(write.call);
                }
            }
            calls.extend([step.call, call]);
            last = step;
        }
        if let Some(sync) = protection {
            why += &format!("A sync was acknowledged {}. ", self.ended(sync.call));
            calls.push(sync.call);
        }
        // A restart is recorded with the first answer after it, which may be that of this read.
        let is_restart = |step: &&Step<'h>| {
            matches!(step.action, Action::Restart { .. })
                && step.is_certain
                && step.invoked > last.deadline
                && step.deadline < it.read.deadline
        };
        let restarts = Vec::from_iter(self.steps.iter().filter(is_restart));
        if !restarts.is_empty() {
            // The history has one restart for several that no call was answered between, so there is no count.
            why += match restarts.iter().any(|step| step.is_crash()) {
                true => "In between, the store was restarted.",
                false => "In between, the store was closed cleanly and opened again.",
            };
            calls.extend(restarts.iter().take(NAMED_MAX).map(|step| step.call));
        }
        let name = match (it.place.0 == SPACES, witness.leaves(it.place), it.got) {
            (true, _, None) => "lost space",
            (true, _, Some(_)) => "dropped space returned",
            (_, Some(None), _) => "deleted value returned",
            _ if restarts.is_empty() => "stale read",
            (_, None, _) => "seen write undone",
            _ => AnomalyKind::LostWrite.name(),
        };
        Some((name, calls, why.trim_end().to_owned()))
    }

    /// `None` if a crash may have undone `step` before `read`. Otherwise the sync that rules that out, if one is needed.
    fn protection(&self, step: &Step<'h>, read: &Step<'h>) -> Option<Option<&'a Step<'h>>> {
        let is_durable = self.durability == Durability::Acknowledged && !step.changes().is_empty();
        let Some(crash) = self
            .crashes(step.invoked, read.deadline)
            .next()
            .filter(|_| !is_durable)
        else {
            return Some(None);
        };
        let is_sync = |it: &&Step<'h>| {
            it.action == Action::Sync && it.invoked > step.deadline && it.deadline < crash.invoked
        };
        self.steps.iter().find(is_sync).map(Some)
    }

    /// The crashes between two positions that may undo writes, the earliest first.
    fn crashes(&self, from: u32, to: u32) -> impl Iterator<Item = &'a Step<'h>> {
        let may_undo = self.durability != Durability::Full;
        let steps = self.steps.iter().take_while(move |it| it.invoked < to);
        steps.filter(move |it| may_undo && it.is_crash() && it.deadline > from)
    }

    /// The read has a write, and lacks an earlier one.
    fn gap(&self, it: &Sighting<'a, 'h>) -> Option<Reason> {
        let is_missed = |step: &&Step<'h>| {
            step.is_certain
                && it.is_superseded_by(step)
                && step.leaves(it.place).is_some_and(|left| left != it.got)
        };
        let missed = self.steps.iter().find(is_missed)?;
        let crash = self.crashes(missed.invoked, it.read.deadline).next();
        let may_pass = |step: &Step<'h>| step.is_load && crash.is_some();
        let later = (self.steps.iter()).filter(|step| step.invoked > missed.deadline && !may_pass(step));
        let mut later = later.take_while(|step| crash.is_none_or(|crash| step.invoked < crash.invoked));
        let (later, shown) = later.find_map(|step| Some((step, self.shown_by(it, step)?)))?;
        let why = format!(
            "It also has {shown}, which only {} wrote. But {} was acknowledged {}, before that call began. So the store has a \
             write without an earlier one.",
            self.call(later.call),
            self.call(missed.call),
            self.ended(missed.call),
        );
        let calls = it.source.into_iter().chain([missed, later]).chain(crash);
        Some(("gap in the writes", calls.map(|step| step.call).collect(), why))
    }

    /// An entry in the result that proves that this write has taken effect.
    fn shown_by(&self, it: &Sighting<'a, 'h>, write: &Step<'h>) -> Option<String> {
        write.changes().iter().find_map(|change| {
            let (place, value) = ((change.span.space, change.span.from), change.value?);
            let wrote = |step: &&Step<'h>| step.leaves(place) == Some(Some(value));
            let is_proof = it.observation.at(place) == Some(Some(value))
                && self
                    .steps
                    .iter()
                    .filter(wrote)
                    .map(|step| step.call)
                    .eq([write.call]);
            is_proof.then(|| format!("{} = {}", json(place.1), json(value)))
        })
    }

    fn no_order(&self, it: &Sighting<'a, 'h>) -> Reason {
        let earlier = self.steps.iter().filter(|step| step.invoked < it.read.deadline);
        let writes = earlier.filter(|step| step.leaves(it.place).is_some());
        let mut writes = Vec::from_iter(writes.rev().take(NAMED_MAX));
        writes.reverse();
        let named = writes.iter().map(|step| match step.is_certain {
            true => self.call(step.call),
            false => format!("{} with an unknown outcome", self.call(step.call)),
        });
        let mut why = "No order of the calls, each taking effect whole or not at all, explains its whole result together with \
                       the earlier ones."
            .to_owned();
        if !writes.is_empty() {
            why += &format!(
                " The latest calls that may have changed this were {}.",
                list_first(named, NAMED_MAX)
            );
        }
        ("no order", writes.iter().map(|step| step.call).collect(), why)
    }

    fn anomaly(&self, name: &str, mut calls: Vec<OpId>, story: String) -> Anomaly {
        calls.sort_unstable();
        calls.dedup();
        Anomaly {
            key: self.history.row(calls[0]).key().cloned(),
            ..Anomaly::new(self.history, name, calls, story)
        }
    }

    fn call(&self, id: OpId) -> String {
        let row = self.history.row(id);
        let text = written(row.f(), row.input());
        match text.char_indices().nth(CALL_MAX) {
            Some((end, _)) => format!("{}...)", &text[..end]),
            None => text,
        }
    }

    fn began(&self, id: OpId) -> String {
        self.clock.at(self.history.row(id).invoked())
    }

    fn ended(&self, id: OpId) -> String {
        self.clock.ended(self.history.operation(id))
    }

    fn when(&self, id: OpId) -> String {
        sentence(&self.ended(id))
    }
}

/// As in `returned 7 for "a"`.
fn returned(it: &Sighting<'_, '_>) -> String {
    let (space, key) = (it.place.0, json(it.place.1));
    match (space == SPACES, it.got) {
        (true, Some(_)) => format!("listed {key}"),
        (true, None) => format!("did not list {key}"),
        (false, Some(value)) => format!("returned {} for {key}", json(value)),
        (false, None) => format!("returned nothing for {key}"),
    }
}

fn json(value: &Value) -> String {
    serde_json::to_string(value).unwrap_or_default()
}
