//! Chooses the claims that explain a read which has no place in any order.
//!
//! The search only says which read that may be, and at which keys to look. Each reason here rests on the times of a few calls, and holds
//! whatever the other calls did. If none applies, [`minimise`] finds the results that contradict each other.

use std::collections::{BTreeMap, BTreeSet};

use partita_history::ordered_map::{MAINTAIN, SPACE};
use partita_history::{History, OpId, Outcome, Value};

use super::claim::{Claim, Entry, Instead, Story};
use super::minimise::{Core, minimise};
use super::steps::{Action, Durability, Flaw, MapStep, NEVER, Observation, Place, SPACES, StepId, TestCase};
use crate::verdict::AnomalyKind as Kind;

/// At so many places a reason is looked for. Each costs some passes over the steps, so a long history gets fewer.
const PLACES_MAX: usize = 50;
const STEPS_TIMES_PLACES_MAX: usize = 200_000;
/// How many calls of one kind are named.
const NAMED_MAX: usize = 4;

pub(super) struct Teller<'a, 'h> {
    pub(super) history: &'h History,
    /// All calls of the test case, also those that are no steps.
    pub(super) calls: &'a [OpId],
    pub(super) test_case: &'a TestCase<'h>,
    pub(super) durability: Durability,
    pub(super) stop: &'a (dyn Fn() -> bool + Sync),
}

/// What a read returned for one place.
#[derive(Clone, Copy)]
struct Sighting<'a, 'h> {
    read: &'a MapStep<'h>,
    observation: &'a Observation<'h>,
    place: Place<'h>,
    got: Option<&'h Value>,
    /// The write that leaves just that and may take effect last, of those that began before the read ended.
    source: Option<&'a MapStep<'h>>,
}

impl<'h> Sighting<'_, 'h> {
    fn call(&self) -> OpId {
        self.observation.call
    }

    fn entry(&self) -> Entry<'h> {
        (self.place, self.got)
    }

    fn is_in_snapshot(&self) -> bool {
        self.call() != self.read.call
    }

    /// Whether a step began when nothing could bring about what was read any more.
    fn is_superseded_by(&self, step: &MapStep<'_>) -> bool {
        self.source.is_none_or(|source| source.deadline < step.invoked)
    }

    fn is_missing(&self, write: &MapStep<'_>) -> bool {
        write.leaves(self.place).is_some_and(|left| left != self.got) && self.is_superseded_by(write)
    }

    fn claim(&self, objects: bool) -> Claim<'h> {
        Claim::Returned {
            read: self.call(),
            entries: vec![self.entry()],
            objects,
        }
    }

    fn left_by(&self) -> Option<Claim<'h>> {
        self.source.map(|source| Claim::LeftBy {
            entry: self.entry(),
            write: source.call,
            is_certain: source.is_certain,
        })
    }
}

/// The kind of an anomaly, and the claims after the wrong result.
type Reason<'h> = (Kind, Vec<Claim<'h>>);

impl<'a, 'h> Teller<'a, 'h> {
    fn steps(&self) -> std::slice::Iter<'a, MapStep<'h>> {
        self.test_case.steps.iter()
    }

    pub(super) fn of_flaw(&self, flaw: Flaw<'h>) -> Story<'h> {
        let claim = Claim::Flawed(flaw);
        let read = claim.calls()[0];
        // The step of a snapshot lacks the reads that a restart may have ended.
        let snapshot = self.history.row(read).input().get("snapshot");
        let is_taken = |id: &&OpId| {
            let row = self.history.row(**id);
            **id < read
                && row.f() == "snapshot"
                && row.outcome() != Outcome::Fail
                && row.input().get("snapshot") == snapshot
        };
        let mut story = self.story(Kind::WrongScan, read, vec![claim]);
        story.calls = self
            .calls
            .iter()
            .rfind(is_taken)
            .into_iter()
            .copied()
            .chain([read])
            .collect();
        story
    }

    /// The search has found that there is no order at this step, and perhaps at some places.
    pub(super) fn of_stuck(&self, step: StepId, places: &[Place<'h>]) -> Story<'h> {
        let stuck = &self.test_case.steps[step as usize];
        let plain = places.iter().flat_map(|&place| {
            let observations = stuck.observations().iter().filter(move |it| it.span.has(place));
            observations.map(move |seen| self.sighting(stuck, seen, place))
        });
        self.by_one_reason(plain).unwrap_or_else(|| {
            let core = minimise(&self.test_case.steps, (stuck, places), self.durability, self.stop);
            let (reads, latest_first) = (self.reads(), core.sightings.iter().rev());
            let sightings =
                latest_first.map(|(read, place)| self.sighting(reads[read].0, reads[read].1, *place));
            self.by_one_reason(sightings)
                .unwrap_or_else(|| self.no_order(stuck, core))
        })
    }

    fn by_one_reason(&self, suspects: impl Iterator<Item = Sighting<'a, 'h>>) -> Option<Story<'h>> {
        let most = (STEPS_TIMES_PLACES_MAX / self.test_case.steps.len()).clamp(2, PLACES_MAX);
        let mut sightings = Vec::from_iter(suspects.take(most));
        // What is wrong may be the other keys of a write that the read has.
        let others = sightings.iter().flat_map(|it| {
            let places = it.source.into_iter().flat_map(MapStep::changes);
            let places = places.map(|change| (change.span.space, change.span.from));
            let places = places.filter(|&place| !place.1.is_null() && it.observation.span.has(place));
            places.map(|place| self.sighting(it.read, it.observation, place))
        });
        sightings.extend(Vec::from_iter(others.take(most)));
        if let Some(story) = sightings.iter().find_map(|it| self.changed_snapshot(it)) {
            return Some(story);
        }
        let reasons = [
            Self::invented,
            Self::vanished,
            Self::partial,
            Self::superseded,
            Self::gap,
        ];
        let proven = reasons
            .iter()
            .find_map(|reason| sightings.iter().find_map(|it| Some((it, reason(self, it)?))));
        let (it, (kind, why)) = proven?;
        let snapshot = it.is_in_snapshot().then_some(Claim::InSnapshot {
            read: it.call(),
            snapshot: it.read.call,
        });
        let kind = if snapshot.is_some() {
            Kind::WrongSnapshot
        } else {
            kind
        };
        let claims = [it.claim(false)].into_iter().chain(snapshot).chain(why);
        Some(self.story(kind, it.call(), claims.collect()))
    }

    /// Adds the calls without which those of the claims would mean something else: the writes that were read, the snapshots, and
    /// what ends a call of unknown outcome.
    fn story(&self, kind: Kind, culprit: OpId, claims: Vec<Claim<'h>>) -> Story<'h> {
        let mut calls = BTreeSet::from_iter(claims.iter().flat_map(Claim::calls));
        let reads = self.reads();
        for claim in &claims {
            if let Claim::Returned { read, entries, .. } = claim
                && let Some(&(step, seen)) = reads.get(read)
            {
                let sources = entries
                    .iter()
                    .filter_map(|entry| self.sighting(step, seen, entry.0).source);
                calls.extend(sources.map(|it| it.call));
            }
        }
        for (step, _) in Vec::from_iter(calls.iter().filter_map(|call| reads.get(call))) {
            calls.extend([step.call, self.ended_by(step)]);
        }
        let unknown = self
            .steps()
            .filter(|it| !it.is_certain && calls.contains(&it.call));
        let deadlines = BTreeSet::from_iter(unknown.map(|it| it.deadline).filter(|&it| it != NEVER));
        let restarts = self
            .steps()
            .filter(|it| it.is_certain && deadlines.contains(&it.deadline));
        calls.extend(restarts.map(|it| it.call));
        Story {
            kind,
            claims,
            culprit,
            calls: calls.into_iter().collect(),
            is_minimal: true,
        }
    }

    /// By their calls.
    fn reads(&self) -> BTreeMap<OpId, (&'a MapStep<'h>, &'a Observation<'h>)> {
        let of = |step: &'a MapStep<'h>| {
            step.observations()
                .iter()
                .map(move |seen| (seen.call, (step, seen)))
        };
        self.steps().flat_map(of).collect()
    }

    /// The call at whose end a read had taken effect, or a snapshot had been taken.
    fn ended_by(&self, read: &MapStep<'h>) -> OpId {
        let mut calls = read.observations().iter().map(|it| it.call);
        (calls.find(|&it| self.history.row(it).deadline() == Some(read.deadline))).unwrap_or(read.call)
    }

    fn sighting(
        &self,
        read: &'a MapStep<'h>,
        observation: &'a Observation<'h>,
        place: Place<'h>,
    ) -> Sighting<'a, 'h> {
        let got = observation.at(place).flatten();
        let earlier = self.steps().take_while(|it| it.invoked < read.deadline);
        let sources = earlier.filter(|it| it.leaves(place) == Some(got));
        Sighting {
            read,
            observation,
            place,
            got,
            source: sources.max_by_key(|it| it.deadline),
        }
    }

    /// What a step saw at the place of a sighting, if that was something else.
    fn other(
        &self,
        it: &Sighting<'a, 'h>,
        step: &'a MapStep<'h>,
    ) -> Option<(&'a MapStep<'h>, &'a Observation<'h>)> {
        let mut observations = step.observations().iter();
        let other = observations.find(|seen| seen.at(it.place).is_some_and(|seen| seen != it.got))?;
        Some((step, other))
    }

    /// Two reads in one snapshot differ.
    fn changed_snapshot(&self, it: &Sighting<'a, 'h>) -> Option<Story<'h>> {
        let (read, other) = self.other(it, it.read)?;
        let mut both = [*it, self.sighting(read, other, it.place)];
        both.sort_by_key(|it| self.history.row(it.call()).deadline());
        let same = Claim::SameSnapshot {
            reads: both.map(|it| it.call()),
            snapshot: read.call,
        };
        let claims = vec![both[1].claim(false), both[0].claim(true), same];
        Some(self.story(Kind::WrongSnapshot, both[1].call(), claims))
    }

    /// A value that no write had stored by then.
    fn invented(&self, it: &Sighting<'a, 'h>) -> Option<Reason<'h>> {
        if it.got.is_none() || it.source.is_some() {
            return None;
        }
        let wrote = |step: &&MapStep<'h>| step.leaves(it.place) == Some(it.got);
        let failed = self
            .test_case
            .failed
            .iter()
            .take_while(|step| step.invoked < it.read.deadline);
        let (kind, instead) = match (failed.filter(wrote).last(), self.steps().find(wrote)) {
            (Some(failed), _) => (Kind::ReadOfAFailedWrite, Instead::Failed(failed.call)),
            (None, Some(later)) => (Kind::ReadFromNowhere, Instead::Later(later.call)),
            (None, None) => (Kind::ReadFromNowhere, Instead::Nobody),
        };
        let claim = Claim::NoSource {
            read: it.call(),
            entry: it.entry(),
            instead,
        };
        Some((kind, vec![claim]))
    }

    /// A write is gone without a restart, after it was seen or after a suspect call. If it is of a batch, that was not torn.
    fn vanished(&self, it: &Sighting<'a, 'h>) -> Option<Reason<'h>> {
        self.superseded(it).filter(|(_, claims)| {
            let is_sign = |it: &Claim<'_>| matches!(it, Claim::Returned { .. } | Claim::Bystanders { .. });
            claims.iter().any(is_sign) && !claims.iter().any(|it| matches!(it, Claim::Restarted { .. }))
        })
    }

    /// The read has one write of a call, and lacks another.
    fn partial(&self, it: &Sighting<'a, 'h>) -> Option<Reason<'h>> {
        let mut missing = self.steps().filter(|step| it.is_missing(step));
        let (batch, shown) = missing.find_map(|step| Some((step, self.shown_by(it, step)?)))?;
        let in_part = Claim::InPart {
            read: it.call(),
            place: it.place,
            write: batch.call,
        };
        Some((Kind::PartialBatch, vec![shown, in_part]))
    }

    /// A write or a read had shown something newer before the read began.
    fn superseded(&self, it: &Sighting<'a, 'h>) -> Option<Reason<'h>> {
        let is_between = |step: &&MapStep<'h>| {
            step.is_certain && it.is_superseded_by(step) && step.deadline < it.read.invoked
        };
        let between = || self.steps().rev().filter(is_between);
        let saw = between().find_map(|step| self.other(it, step));
        let (witness, sync) = (between().find(|step| it.is_missing(step)).into_iter())
            .chain(saw.map(|(step, _)| step))
            .find_map(|step| Some((step, self.protection(step, it)?)))?;
        let (read, left) = (it.call(), witness.leaves(it.place));
        let mut claims = Vec::from_iter(it.left_by());
        claims.extend(left.map(|_| Claim::Missed {
            read,
            place: it.place,
            write: witness.call,
        }));
        let saw = saw.filter(|(step, _)| step.invoked >= witness.invoked);
        if let Some(seen) = saw.map(|(step, observation)| self.sighting(step, observation, it.place)) {
            claims.push(seen.claim(left.is_none()));
            let is_unknown = left.is_none() && seen.source.is_some_and(|it| !it.is_certain);
            claims.extend(seen.left_by().filter(|_| is_unknown));
            claims.extend(seen.is_in_snapshot().then(|| Claim::TakenBefore {
                read: seen.call(),
                by: self.ended_by(seen.read),
                before: it.read.call,
            }));
        }
        claims.extend(sync.map(|sync| Claim::Synced {
            sync: sync.call,
            after: if left.is_some() {
                witness.call
            } else {
                self.ended_by(witness)
            },
            read,
        }));
        let last = saw.map_or(witness, |(step, _)| step);
        let (bystanders, restarted) = (
            self.bystanders(it, last),
            self.restarted(last, last.deadline, it.read, read),
        );
        let is_gone = it.got.is_none() && (saw.is_some() || bystanders.is_some());
        let never_again = left
            .flatten()
            .and_then(|value| self.never_again(it, witness, value));
        let kind = match (it.place.0 == SPACES, left, it.got) {
            (true, _, None) => Kind::LostSpace,
            (true, _, Some(_)) => Kind::DroppedSpaceReturned,
            (_, Some(None), _) => Kind::DeletedValueReturned,
            (_, None, _) if restarted.is_some() => Kind::SeenWriteUndone,
            _ if restarted.is_some() => Kind::LostWrite,
            _ if never_again
                .as_ref()
                .is_some_and(|claim| claim.is_some() || is_gone) =>
            {
                Kind::LostWrite
            }
            _ => Kind::StaleRead,
        };
        let never_again = never_again.flatten().filter(|_| restarted.is_none());
        claims.extend([bystanders, restarted, never_again].into_iter().flatten());
        Some((kind, claims))
    }

    /// `None` if the read may only have lagged: the value came back, or another node had it. Otherwise the claim, if a later read
    /// has missed the write too.
    fn never_again(
        &self,
        it: &Sighting<'a, 'h>,
        write: &MapStep<'h>,
        value: &'h Value,
    ) -> Option<Option<Claim<'h>>> {
        let node = |id| self.history.row(id).node();
        let others = self
            .reads()
            .into_values()
            .filter(|(_, seen)| seen.call != it.call());
        let mut later = Vec::from_iter(others.filter(|(step, _)| step.deadline > it.read.invoked));
        if node(write.call) != node(it.call())
            || later
                .iter()
                .any(|(_, seen)| seen.at(it.place) == Some(Some(value)))
        {
            return None;
        }
        later.retain(|(step, seen)| step.invoked > it.read.deadline && seen.span.has(it.place));
        let is_missed = later
            .first()
            .is_some_and(|&(step, seen)| self.sighting(step, seen, it.place).is_missing(write));
        Some(is_missed.then_some(Claim::NotSeenAgain {
            read: it.call(),
            entry: (it.place, Some(value)),
        }))
    }

    /// The calls after `last` that must leave the place alone, and may not have: those that must change nothing, and removals of
    /// other keys.
    fn bystanders(&self, it: &Sighting<'a, 'h>, last: &MapStep<'h>) -> Option<Claim<'h>> {
        let rows = self.calls.iter().map(|&id| self.history.row(id));
        let between = rows.filter(|row| (last.deadline..it.read.invoked).contains(&row.invoked().position));
        let (space, key) = it.place;
        let mut suspects = Vec::from_iter(between.filter(|row| {
            let [of, from, to] = [SPACE, "from", "to"].map(|name| row.input().member(name));
            let removes = it.got.is_none() && space != SPACES;
            row.outcome() != Outcome::Fail
                && match row.f() {
                    MAINTAIN => true,
                    "delete-range" => removes && !(of == space && from <= key && key < to),
                    "clear" | "drop-space" => removes && of != space,
                    _ => false,
                }
        }));
        // The likeliest last: a range that ends at the key.
        suspects.sort_by_key(|row| row.input().member("to") == key);
        let mut calls = Vec::from_iter(suspects.iter().rev().take(NAMED_MAX).map(|row| row.id()));
        calls.sort_unstable();
        (!calls.is_empty()).then_some(Claim::Bystanders {
            calls,
            place: it.place,
            after: last.call,
            read: it.call(),
        })
    }

    /// The restarts from a position on. One is recorded with the first answer after it, which may be that of the read.
    fn restarted(
        &self,
        after: &MapStep<'h>,
        from: u32,
        until: &MapStep<'h>,
        read: OpId,
    ) -> Option<Claim<'h>> {
        let restarts = self
            .steps()
            .filter(|it| matches!(it.action, Action::Restart { .. }) && it.is_certain);
        let mut restarts =
            Vec::from_iter(restarts.filter(|it| it.invoked > from && it.deadline < until.deadline));
        restarts.sort_by_key(|it| !it.is_crash());
        Some(Claim::Restarted {
            is_clean: !restarts.first()?.is_crash(),
            calls: restarts.iter().take(NAMED_MAX).map(|it| it.call).collect(),
            after: after.call,
            read,
        })
    }

    /// `None` if a crash may have undone `step` before the read. Otherwise the sync that rules that out, if one is needed.
    fn protection(&self, step: &MapStep<'h>, it: &Sighting<'a, 'h>) -> Option<Option<&'a MapStep<'h>>> {
        // A write that had nothing to do need not have synced the one that did it.
        let is_durable = step.leaves(it.place).is_some_and(|left| {
            let did_it = |other: &MapStep<'h>| {
                !other.is_certain && other.invoked < step.deadline && other.leaves(it.place) == Some(left)
            };
            self.durability == Durability::Acknowledged
                && (left.is_some() && it.place.0 != SPACES || !self.steps().any(did_it))
        });
        let crash = self.crashes(step.invoked, it.read.deadline).next();
        let Some(crash) = crash.filter(|_| !is_durable) else {
            return Some(None);
        };
        let is_sync = |it: &&MapStep<'h>| {
            it.action == Action::Sync && it.invoked > step.deadline && it.deadline < crash.invoked
        };
        self.steps().find(is_sync).map(Some)
    }

    /// The crashes between two positions that may undo writes, the earliest first.
    fn crashes(&self, from: u32, to: u32) -> impl Iterator<Item = &'a MapStep<'h>> {
        let may_undo = self.durability != Durability::Full;
        let steps = self.steps().take_while(move |it| it.invoked < to);
        steps.filter(move |it| may_undo && it.is_crash() && it.deadline > from)
    }

    /// The read has a write, and lacks an earlier one.
    fn gap(&self, it: &Sighting<'a, 'h>) -> Option<Reason<'h>> {
        let missed = self.steps().find(|step| step.is_certain && it.is_missing(step))?;
        let crash = self.crashes(missed.invoked, it.read.deadline).next();
        let is_logged = |step: &MapStep<'h>| {
            crash.is_none_or(|crash| step.deadline < crash.invoked && !step.may_bypass_log)
        };
        let mut later = self
            .steps()
            .filter(|step| step.invoked > missed.deadline && is_logged(step));
        let (later, shown) = later.find_map(|step| Some((step, self.shown_by(it, step)?)))?;
        let gap = Claim::Gap {
            read: it.call(),
            place: it.place,
            write: missed.call,
            later: later.call,
        };
        let restarted = self.restarted(later, later.deadline, it.read, it.call());
        Some((
            Kind::GapInTheWrites,
            [shown, gap].into_iter().chain(restarted).collect(),
        ))
    }

    /// An entry in the result that proves that this write has taken effect.
    fn shown_by(&self, it: &Sighting<'a, 'h>, write: &MapStep<'h>) -> Option<Claim<'h>> {
        write.changes().iter().find_map(|change| {
            let (place, value) = ((change.span.space, change.span.from), change.value?);
            let writers = self
                .steps()
                .filter(|step| step.leaves(place) == Some(Some(value)));
            let is_proof =
                it.observation.at(place) == Some(Some(value)) && writers.map(|it| it.call).eq([write.call]);
            is_proof.then_some(Claim::OnlySource {
                read: it.call(),
                entry: (place, Some(value)),
                write: write.call,
            })
        })
    }

    fn no_order(&self, stuck: &'a MapStep<'h>, core: Core<'h>) -> Story<'h> {
        let reads = self.reads();
        let mut places: BTreeMap<OpId, Vec<Place<'h>>> = BTreeMap::new();
        for &(read, place) in &core.sightings {
            places.entry(read).or_default().push(place);
        }
        let mut latest_first = Vec::from_iter(places.keys().copied());
        latest_first.sort_by_key(|&read| std::cmp::Reverse(self.history.row(read).deadline()));
        let more = latest_first.split_off(latest_first.len().min(NAMED_MAX));
        let (mut claims, mut calls) = (Vec::new(), BTreeSet::from_iter(core.certain));
        for read in &latest_first {
            let (step, seen) = reads[read];
            let told = places[read].iter().take(PLACES_MAX);
            let sightings = Vec::from_iter(told.map(|&place| self.sighting(step, seen, place)));
            calls.extend(sightings.iter().filter_map(|it| Some(it.source?.call)));
            claims.push(Claim::Returned {
                read: *read,
                entries: sightings.iter().map(Sighting::entry).collect(),
                objects: false,
            });
            claims.extend((step.call != *read).then_some(Claim::InSnapshot {
                read: *read,
                snapshot: step.call,
            }));
        }
        claims.extend((!more.is_empty()).then_some(Claim::MoreReads(more)));
        let culprit = latest_first.first().copied().unwrap_or(stuck.call);
        let until = reads.get(&culprit).map_or(stuck, |it| it.0);
        let first = self
            .steps()
            .find(|it| calls.contains(&it.call) || places.contains_key(&it.call));
        claims.push(Claim::NoOrder {
            calls: calls.into_iter().collect(),
        });
        claims.extend(first.and_then(|first| self.restarted(first, first.invoked, until, culprit)));
        Story {
            is_minimal: core.is_minimal,
            ..self.story(Kind::NoOrder, culprit, claims)
        }
    }
}
