//! What the rest of a history says about the crashes that follow a step. It spares the search most of what they might undo.

use partita_history::Value;
use rustc_hash::FxHashMap;

use super::log::Survival;
use super::state::State;
use super::steps::{Action, Durability, NEVER, Place, SPACES, Step, StepId};

/// So many reads after a crash are compared with what it may have left.
const READS_MAX: usize = 64;

#[derive(Clone, Copy, Default)]
pub(super) struct Lookahead {
    /// No crash can undo the step or anything before it, because a sync comes first, or no crash follows.
    pub(super) is_safe: bool,
    /// The last end of a read that may depend on it. A removal may matter to any.
    perhaps_seen: u32,
    /// The last beginning of a read that has an entry which no other write stores.
    certainly_seen: u32,
}

impl Lookahead {
    /// One for each step.
    pub(super) fn of<'h>(steps: &[Step<'h>], durability: Durability) -> Vec<Lookahead> {
        // With the number of writes that store the entry.
        let mut entries: FxHashMap<(Place<'h>, &'h Value), (Lookahead, usize)> = FxHashMap::default();
        for change in steps.iter().flat_map(Step::changes) {
            if let Some(value) = change.value {
                entries
                    .entry(((change.span.space, change.span.from), value))
                    .or_default()
                    .1 += 1;
            }
        }
        for step in steps {
            for seen in step.observations() {
                for &(key, value) in &seen.entries {
                    if let Some((it, _)) = entries.get_mut(&((seen.span.space, key), value)) {
                        (it.perhaps_seen, it.certainly_seen) =
                            (it.perhaps_seen.max(step.deadline), step.invoked);
                    }
                }
            }
        }
        let of = |(step, is_safe): (&Step<'h>, bool)| {
            let mut all = Lookahead {
                is_safe,
                ..Lookahead::default()
            };
            for change in step.changes() {
                let Some(value) = change.value else {
                    all.perhaps_seen = NEVER;
                    continue;
                };
                let (it, writers) = entries[&((change.span.space, change.span.from), value)];
                all.perhaps_seen = all.perhaps_seen.max(it.perhaps_seen);
                all.certainly_seen = all
                    .certainly_seen
                    .max(if writers == 1 { it.certainly_seen } else { 0 });
            }
            all
        };
        steps.iter().zip(safe(steps, durability)).map(of).collect()
    }

    /// Whether a read proves that this write took effect.
    pub(super) fn is_shown(self) -> bool {
        self.certainly_seen > 0
    }

    /// What a crash does to this write. If no later read has its values, it may as well be lost.
    pub(super) fn survival(self, crash: &Step<'_>, bypasses_log: bool) -> Survival {
        match (bypasses_log, self.certainly_seen > crash.deadline) {
            (false, true) => Survival::OutOfReach,
            (true, true) => Survival::Kept,
            (true, false) if self.perhaps_seen > crash.invoked => Survival::Either,
            _ => Survival::Lost,
        }
    }
}

/// The first reads after a crash, as long as no other crash can come between.
pub(super) struct Aftermath<'a, 'h> {
    reads: Vec<&'a Step<'h>>,
    /// Those that may take effect after the crash, and before one of the reads.
    writes: Vec<&'a Step<'h>>,
    /// By the fingerprints of states.
    known: FxHashMap<u128, bool>,
}

impl<'a, 'h> Aftermath<'a, 'h> {
    pub(super) fn of(steps: &'a [Step<'h>], crash: StepId) -> Aftermath<'a, 'h> {
        let it = &steps[crash];
        let not_over = || steps.iter().filter(|step| step.deadline > it.invoked);
        let next = not_over().find(|step| step.is_crash() && step.call != it.call);
        let end = next.map_or(NEVER, |next| next.invoked);
        let is_between = |step: &&Step<'h>| step.invoked > it.deadline && step.deadline < end;
        let reads = not_over()
            .filter(is_between)
            .filter(|step| !step.observations().is_empty());
        let reads = Vec::from_iter(reads.take(READS_MAX));
        let last = reads.iter().map(|read| read.deadline).max().unwrap_or(0);
        let writes = not_over().filter(|step| step.invoked < last && !step.changes().is_empty());
        Aftermath {
            reads,
            writes: writes.collect(),
            known: FxHashMap::default(),
        }
    }

    /// False if one of the reads differs from this state at a place where no write can make them agree.
    pub(super) fn allows(&mut self, state: &State<'h>) -> bool {
        let (reads, writes) = (&self.reads, &self.writes);
        let is_possible = |read: &&Step<'h>| {
            read.observations().iter().all(|seen| {
                state.differences(seen).all(|place| {
                    let mut in_time = writes.iter().take_while(|it| it.invoked < read.deadline);
                    in_time.any(|it| it.leaves(place) == seen.at(place))
                })
            })
        };
        *(self.known.entry(state.fingerprint)).or_insert_with(|| reads.iter().all(is_possible))
    }
}

/// Whether a step makes all earlier writes durable, whatever the state.
pub(super) fn syncs(step: &Step<'_>, durability: Durability) -> bool {
    let stores = || {
        step.changes()
            .iter()
            .any(|it| it.value.is_some() && it.span.space != SPACES)
    };
    let is_synced = durability == Durability::Acknowledged && step.is_certain && !step.may_bypass_log;
    step.action == Action::Sync || is_synced && stores()
}

fn safe(steps: &[Step<'_>], durability: Durability) -> Vec<bool> {
    let spans = |is_meant: &dyn Fn(&Step<'_>) -> bool| {
        Vec::from_iter(
            steps
                .iter()
                .filter(|it| is_meant(it))
                .map(|it| (it.invoked, it.deadline)),
        )
    };
    let (mut syncs, mut crashes) = (spans(&|it| syncs(it, durability)), spans(&|it| it.is_crash()));
    // A sync gets the earliest end from it on, and a crash the latest end up to it.
    for at in (1..syncs.len()).rev() {
        syncs[at - 1].1 = syncs[at - 1].1.min(syncs[at].1);
    }
    for at in 1..crashes.len() {
        crashes[at].1 = crashes[at].1.max(crashes[at - 1].1);
    }
    let is_safe = |step: &Step<'_>| {
        let crash = crashes.get(crashes.partition_point(|it| it.1 < step.invoked));
        let sync = syncs.get(syncs.partition_point(|it| it.0 < step.deadline));
        crash.is_none_or(|crash| sync.is_some_and(|sync| sync.1 < crash.0))
    };
    steps.iter().map(is_safe).collect()
}
