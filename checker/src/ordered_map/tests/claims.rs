//! Verifies each claim of a story against the recorded calls, without the steps that the story was made from.

use partita_history::{History, OpId, Operation, Outcome, Value};

use super::oracle::{counts, is_valid};
use crate::history_checker::CheckContext;
use crate::interruption::Interruption;
use crate::ordered_map::Judged;
use crate::ordered_map::claim::{Claim, Entry, Instead, Story};
use crate::ordered_map::steps::{Durability, Flaw, Place, SPACES};
use crate::specification::Options;

pub(super) fn verify(history: &History, durability: Durability) {
    let (options, calls) = (Options::default(), Vec::from_iter(0..history.len()));
    let context = CheckContext::new(&options, &|| false);
    let judged = super::checker(durability).judge(history, &calls, &context, true, &Interruption::never());
    let Ok(Judged::Invalid(Some(story))) = judged else {
        panic!("there is no story");
    };
    let calls = Calls(history.operations().collect());
    for claim in &story.claims {
        let is_named = claim.calls().iter().all(|it| story.calls.contains(it));
        assert!(
            is_named && calls.holds(claim, &story, durability),
            "{claim:?} of {story:#?}\n{history:#?}"
        );
    }
}

struct Calls<'h>(Vec<Operation<'h>>);

fn is_within(call: &Operation<'_>, (space, key): Place<'_>) -> bool {
    let [of, only, from, to] = ["space", "key", "from", "to"].map(|it| call.input.member(it));
    of == space && (only.is_null() || only == key) && (from.is_null() || from <= key && key < to)
}

impl<'h> Calls<'h> {
    /// What the call leaves at a place if it takes effect.
    fn leaves(&self, write: OpId, place: Place<'_>) -> Option<Option<&'h Value>> {
        let call = &self.0[write];
        let [space, value] = ["space", "value"].map(|it| call.input.member(it));
        let mut rows = value.items().iter().map(Value::items);
        let left = match call.f {
            "create-space" => (place == (SPACES, space)).then_some(SPACES),
            "drop-space" if place == (SPACES, space) => Some(&Value::Null),
            "put" | "delete" | "delete-range" | "clear" | "drop-space" => {
                is_within(call, place).then_some(value)
            }
            "batch" | "load" => rows.rfind(|it| (space, &it[0]) == place).map(|it| &it[1]),
            "multi-batch" => rows.rfind(|it| (&it[0], &it[1]) == place).map(|it| &it[2]),
            _ => None,
        };
        left.map(|it| Some(it).filter(|it| !it.is_null()))
    }

    /// What a read returned for a place, if it looked there.
    fn saw(&self, read: OpId, place: Place<'_>) -> Option<Option<&'h Value>> {
        let call = Some(&self.0[read]).filter(|it| it.outcome == Outcome::Ok && counts(&self.0, it))?;
        let mut entries = call.output.items().iter().filter_map(Value::as_pair);
        match call.f {
            "spaces" => (place.0 == SPACES).then(|| call.output.items().contains(place.1).then_some(SPACES)),
            _ if !is_within(call, place) => None,
            "get" | "snapshot-get" => Some(Some(call.output).filter(|it| !it.is_null())),
            "scan" | "range" | "reverse-range" | "snapshot-scan" => {
                Some(entries.find(|it| it.0 == place.1).map(|it| it.1))
            }
            _ => None,
        }
    }

    /// The snapshot of a read, or else the call itself.
    fn moment(&self, call: OpId) -> OpId {
        let number = self.0[call].input.get("snapshot");
        let is_it = |it: &Operation<'_>| it.f == "snapshot" && it.input.get("snapshot") == number;
        self.0[..=call].iter().rposition(is_it).unwrap_or(call)
    }

    fn began(&self, call: OpId) -> u32 {
        self.0[self.moment(call)].invoked.position
    }

    /// The position by which it has taken effect, if it does.
    fn ended(&self, call: OpId) -> u32 {
        let same = (0..self.0.len())
            .filter(|&it| self.moment(it) == self.moment(call) && counts(&self.0, &self.0[it]));
        let given_up = self.0[call].completed.map_or(u32::MAX, |it| it.position);
        let restarts = self
            .0
            .iter()
            .filter(|it| ["restart", "reopen"].contains(&it.f) && it.invoked.position > given_up);
        let ends = same.filter_map(|it| self.0[it].deadline()).min();
        ends.or(restarts.filter_map(Operation::deadline).min())
            .unwrap_or(u32::MAX)
    }

    /// The calls that may have left this.
    fn sources(&self, (place, value): Entry<'_>) -> Vec<OpId> {
        let may_have =
            |&it: &OpId| self.0[it].outcome != Outcome::Fail && self.leaves(it, place) == Some(value);
        (0..self.0.len()).filter(may_have).collect()
    }

    /// Whether the read lacks what the write leaves, and nothing after the write can have made it so.
    fn lacks(&self, read: OpId, place: Place<'_>, write: OpId) -> bool {
        let (Some(got), Some(left)) = (self.saw(read, place), self.leaves(write, place)) else {
            return false;
        };
        let is_no_excuse = |it: OpId| self.ended(it) < self.began(write) || self.began(it) > self.ended(read);
        got != left && self.sources((place, got)).into_iter().all(is_no_excuse)
    }

    fn is_ok(&self, call: OpId) -> bool {
        self.0[call].outcome == Outcome::Ok
    }

    fn holds(&self, claim: &Claim<'_>, story: &Story<'_>, durability: Durability) -> bool {
        let keys = |read: OpId| Vec::from_iter(self.0[read].output.items().iter().map(|it| &it.items()[0]));
        let is_in = |read, snapshot| read != snapshot && self.moment(read) == snapshot;
        match *claim {
            Claim::Flawed(Flaw::Twice(read, key)) => keys(read).iter().filter(|it| **it == key).count() > 1,
            Claim::Flawed(Flaw::OutOfBounds(read, key)) => {
                keys(read).contains(&key)
                    && !is_within(&self.0[read], (self.0[read].input.member("space"), key))
            }
            Claim::Flawed(Flaw::OutOfOrder(read, one, other)) => {
                keys(read).windows(2).any(|it| it == [one, other])
                    && (one < other) == (self.0[read].f != "range")
            }
            Claim::Returned {
                read, ref entries, ..
            } => entries.iter().all(|it| self.saw(read, it.0) == Some(it.1)),
            Claim::InSnapshot { read, snapshot } => is_in(read, snapshot),
            Claim::SameSnapshot { reads, snapshot } => {
                reads[0] != reads[1] && reads.iter().all(|&it| is_in(it, snapshot))
            }
            Claim::TakenBefore { read, by, before } => {
                self.moment(by) == self.moment(read)
                    && self.0[by].deadline().is_some_and(|it| it < self.began(before))
            }
            Claim::NoSource { read, entry, instead } => {
                let sources = self.sources(entry);
                sources.iter().all(|&it| self.began(it) > self.ended(read))
                    && match instead {
                        Instead::Nobody => sources.is_empty(),
                        Instead::Later(write) => sources.first() == Some(&write),
                        Instead::Failed(write) => {
                            self.0[write].outcome == Outcome::Fail
                                && self.leaves(write, entry.0) == Some(entry.1)
                                && self.began(write) < self.ended(read)
                        }
                    }
            }
            Claim::OnlySource { read, entry, write } => {
                self.saw(read, entry.0) == Some(entry.1) && self.sources(entry) == [write]
            }
            Claim::InPart { read, place, write } => self.lacks(read, place, write),
            Claim::LeftBy {
                entry,
                write,
                is_certain,
            } => self.sources(entry).contains(&write) && self.is_ok(write) == is_certain,
            Claim::Missed { read, place, write } => {
                self.is_ok(write) && self.ended(write) < self.began(read) && self.lacks(read, place, write)
            }
            Claim::Gap {
                read,
                place,
                write,
                later,
            } => self.is_ok(write) && self.ended(write) < self.began(later) && self.lacks(read, place, write),
            Claim::Synced { sync, after, read } => {
                self.0[sync].f == "sync"
                    && self.ended(after) < self.began(sync)
                    && self.is_ok(sync)
                    && self.ended(sync) < self.ended(read)
            }
            Claim::Restarted {
                ref calls,
                after,
                read,
                is_clean,
            } => {
                let is_between =
                    |&it: &OpId| self.began(after) < self.began(it) && self.ended(it) < self.ended(read);
                let has = |f| calls.iter().any(|&it| self.0[it].f == f && self.is_ok(it));
                calls.iter().all(is_between)
                    && has("restart") != is_clean
                    && (has("restart") || has("reopen"))
            }
            Claim::Bystanders {
                ref calls,
                place,
                after,
                read,
            } => calls.iter().all(|&it| {
                (self.ended(after)..self.began(read)).contains(&self.began(it))
                    && self.leaves(it, place).is_none()
            }),
            Claim::NotSeenAgain { read, entry } => {
                let later = (0..self.0.len()).filter(|&it| self.began(it) > self.ended(read));
                let seen = Vec::from_iter(later.filter_map(|it| self.saw(it, entry.0)));
                !seen.is_empty() && !seen.contains(&entry.1)
            }
            Claim::MoreReads(ref reads) => reads.iter().all(|&it| self.is_ok(it)),
            Claim::NoOrder { .. } => !is_valid(&self.0, &story.calls, durability),
        }
    }
}
