//! Decides when each fault of a drawn schedule begins and ends. It has no clock and does no I/O.
//!
//! The seed gives the order of the faults, their shapes, and which of them overlap. Their times are drawn for a system
//! that elects within a second, and are only the earliest. All times here are in milliseconds since the load began.
//!
//! The constants below serve these rules:
//!
//! - The first fault that takes the leader away lasts until another node leads, and a little longer. That
//!   measures an election. If it took over a second, the first fault of each other name does the same, and
//!   later faults are stretched to match.
//! - A deposed leader returns up to one election late, just after a read was sent to it.
//! - A fault that was not drawn to overlap waits until restarted nodes answer and writes succeed. If the
//!   system does not come back, the pacer waits only once.
//! - While too much time has passed without a successful write, or too few operations have started, the next
//!   fault waits. A fault that has blocked all writes for a long time is then healed early.
//! - If the system is much slower than the default rate before the first fault, the rate is lowered.

use std::collections::BTreeSet;

use partita_checker::findings::quantile_of;
use partita_generator::faults::PlannedFault;
use partita_nemesis::fault::hits_leader;
use partita_stored_run::measures::OutageTracker;

/// The election time that drawn schedules assume.
const DRAWN_ELECTION: u64 = 1_000;
/// The share of the time that may pass without a successful write. It is well below that of a weak pass, because
/// the system still needs time to recover when a fault is healed.
const OUTAGE_SHARE: f64 = 0.37;
/// The share of the requested operations that must be started, for the same reason.
const RATE_SHARE: f64 = 0.28;
/// Waiting makes up for operations only if a healthy system takes this share of those requested.
const HEALTHY_RATE_SHARE_MIN: f64 = 0.4;

// These are times as drawn: they are scaled like the faults.
/// How long clients succeed between faults that don't overlap, at least.
const SERVED: u64 = 250;
/// After so long an outage, nothing more is expected of the faults that cause it.
const LONG_OUTAGE: u64 = 1_500;
/// Outages may use up in advance what this much time allows, so that early faults are as hard as later ones.
const CREDIT: u64 = 8_000;
/// How long a new leader works before the old one returns, if a fault is held for an election.
const NEW_LEADER: u64 = 1_500;
/// How long after the promised outage a fault is still held for the first election. The probes need time to prove an outage.
const BEYOND_PROMISE: u64 = 3_000;
/// How long a fault is held for an election, once one was measured.
const NEXT_ELECTION: u64 = 4_000;
/// How long to wait for a healed system, in addition to its restart time. Faults then go on regardless.
const PATIENCE: u64 = 10_000;

/// If no rate was set, request this multiple of what the healthy system served.
const RATE_HEADROOM: f64 = 1.5;
/// Our default is never lowered beyond this: a system that serves fewer operations is weakly tested.
const RATE_MIN: f64 = 100.0;
/// The shortest time over which a rate is measured.
const RATE_WINDOW: u64 = 1_000;

/// How long a read counts as just sent.
const FRESH_READ: u64 = 50;

/// A fault that is no later than this counts as on time, so that a run that nothing held up records the drawn times.
const ON_TIME: u64 = 50;

/// With less time left than this, no fault begins.
const SHORTEST: u64 = 100;

/// The bounds of a load.
#[derive(Clone, Copy, Debug)]
pub(super) struct Limits {
    /// How long it lasts at least.
    pub(super) shortest: u64,
    /// How long it may last while faults are left.
    pub(super) longest: u64,
    /// The operations requested in a second.
    pub(super) rate: f64,
    /// Whether that is only our default, which is lowered for a system that is much slower.
    pub(super) is_rate_open: bool,
    /// Whether the time of an election has to be measured.
    pub(super) measures: bool,
    /// The promised outage, or 0.
    pub(super) max_outage: u64,
}

/// The state of the run at one moment.
#[derive(Clone, Copy)]
pub(super) struct RunState<'a> {
    pub(super) now: u64,
    pub(super) outages: &'a OutageTracker,
    /// Operations started so far.
    pub(super) invoked: u64,
    /// The nodes that say that they lead.
    pub(super) leaders: &'a [String],
    /// Whether a violation is certain.
    pub(super) is_violated: bool,
}

/// What an injected fault did.
#[derive(Clone, Debug, Default)]
pub(super) struct Impact {
    /// The leader, if the fault keeps it from a majority that can elect another.
    pub(super) deposed: Option<String>,
    /// Whether healing has to start nodes.
    pub(super) restarts: bool,
}

/// What to do now. A fault is named by its position in the schedule.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Action {
    Inject(usize),
    Heal(usize),
    /// Request this many operations a second from now on.
    Rate(u32),
}

/// How long the system took.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Measured {
    /// From a fault that hit the leader until another node led.
    pub(super) elections: Vec<u64>,
    /// From the start of nodes until they answered.
    pub(super) restarts: Vec<u64>,
    /// How long the pacer waited in vain for another leader.
    pub(super) no_election: Option<u64>,
    /// The rate that was requested instead of our default.
    pub(super) rate: Option<u32>,
}

/// The median of these times.
pub(super) fn median(times: &[u64]) -> Option<u64> {
    quantile_of(&mut times.to_vec(), 0.5)
}

/// A fault that has begun.
struct BegunFault {
    at: u64,
    length: u64,
    /// How long it stays in force even if no write succeeds.
    least: u64,
    state: Stage,
    hit: Impact,
    /// Whether it measures an election that is not over.
    is_measuring: bool,
    /// Whether it stays in force until another node leads.
    is_held: bool,
}

impl BegunFault {
    /// Whether a node other than the deposed one leads.
    fn is_replaced(&self, moment: RunState<'_>) -> bool {
        let deposed = self.hit.deposed.as_ref();
        deposed.is_some_and(|deposed| moment.leaders.iter().any(|leader| leader != deposed))
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Stage {
    Injecting,
    InForce { since: u64 },
    Healing { since: u64 },
    Over,
}

/// Paces one run.
pub(super) struct Pacer {
    drawn: Vec<PlannedFault>,
    limits: Limits,
    /// The length of the prefix of the schedule that must begin for the run to be exercised.
    needed: usize,
    begun: Vec<BegunFault>,
    /// The positions of those that are not over.
    open: BTreeSet<usize>,
    /// When the last fault was due. A fault that was late takes its time from the pauses after it.
    due: u64,
    /// When the last fault was over.
    calm_since: u64,
    /// When clients were first served after that, and the operations started until then.
    recovered: Option<(u64, u64)>,
    /// Whether the present outage has outlasted the patience.
    is_stuck: bool,
    /// The names of the faults that were held.
    held: BTreeSet<String>,
    /// Whether one was held without an election, while the cluster did not serve. A leader that serves on was not taken away.
    has_waited_in_vain: bool,
    measured: Measured,
}

impl Pacer {
    /// The first `needed` faults begin in time, however slow the system is.
    pub(super) fn new(drawn: Vec<PlannedFault>, needed: usize, limits: Limits) -> Pacer {
        Pacer {
            due: 0,
            drawn,
            limits,
            needed,
            begun: Vec::new(),
            open: BTreeSet::new(),
            calm_since: 0,
            recovered: None,
            is_stuck: false,
            held: BTreeSet::new(),
            has_waited_in_vain: false,
            measured: Measured::default(),
        }
    }

    pub(super) fn measured(&self) -> &Measured {
        &self.measured
    }

    /// A drawn time at the pace of this system.
    pub(super) fn scaled(&self, time: u64) -> u64 {
        let election = median(&self.measured.elections).unwrap_or(0);
        time * election.max(DRAWN_ELECTION) / DRAWN_ELECTION
    }

    /// The actions to take now. The pacer assumes that they are carried out.
    pub(super) fn actions(&mut self, moment: RunState<'_>) -> Vec<Action> {
        let mut actions = Vec::new();
        for position in self.open.clone() {
            let Stage::InForce { since } = self.begun[position].state else {
                continue;
            };
            self.watch_election(position, since, moment);
            if self.is_to_end(position, since, moment) {
                let begun = &mut self.begun[position];
                begun.length = moment.now.saturating_sub(since);
                begun.state = Stage::Healing { since: moment.now };
                if std::mem::take(&mut begun.is_held) {
                    self.measured.no_election = Some(begun.length);
                    self.has_waited_in_vain |= moment.outages.outage(moment.now) > 0;
                }
                actions.push(Action::Heal(position));
            }
        }
        self.watch_recovery(moment);
        if self.is_to_begin(moment) {
            let position = self.begun.len();
            if position == 0 {
                actions.extend(self.lower_rate(moment).map(Action::Rate));
            }
            self.due = self.next_due();
            self.begun.push(BegunFault {
                at: if moment.now.abs_diff(self.due) <= ON_TIME {
                    self.due
                } else {
                    moment.now
                },
                length: self.scaled(self.drawn[position].for_ms),
                least: 0,
                state: Stage::Injecting,
                hit: Impact::default(),
                is_measuring: false,
                is_held: false,
            });
            self.open.insert(position);
            actions.push(Action::Inject(position));
        }
        actions
    }

    /// A fault is in force.
    pub(super) fn injected(&mut self, position: usize, now: u64, mut hit: Impact) {
        hit.deposed = hit.deposed.filter(|_| self.limits.measures);
        // Beside another fault, a majority may be missing.
        let is_measuring = hit.deposed.is_some() && self.open.len() == 1;
        let is_held = is_measuring && self.wants_election(position);
        if is_held {
            self.held.insert(self.drawn[position].fault.clone());
        }
        let begun = &mut self.begun[position];
        (begun.state, begun.hit) = (Stage::InForce { since: now }, hit);
        (begun.is_measuring, begun.is_held) = (is_measuring, is_held);
    }

    /// A fault was healed, or skipped.
    pub(super) fn ended(&mut self, position: usize, now: u64) {
        let begun = &mut self.begun[position];
        if let Stage::Healing { since } = begun.state
            && begun.hit.restarts
            && self.open.len() == 1
        {
            self.measured.restarts.push(now.saturating_sub(since));
        }
        (begun.state, begun.is_held) = (Stage::Over, false);
        self.open.remove(&position);
        self.calm_since = now;
    }

    /// Whether the load is to end.
    pub(super) fn is_over(&self, moment: RunState<'_>) -> bool {
        let RunState { now, .. } = moment;
        let is_done = self.begun.len() == self.drawn.len()
            && self.open.is_empty()
            && (self.drawn.is_empty() || self.can_afford(0, moment));
        now >= self.limits.longest
            || now >= self.limits.shortest && (is_done || moment.is_violated || self.is_given_up(moment))
    }

    /// The schedule as it was carried out by a load that ended now, and that load's time limit. If it ended early, the
    /// faults that were still to come follow.
    pub(super) fn schedule(&self, now: u64) -> (Vec<PlannedFault>, u64) {
        let limit = now
            .next_multiple_of(100)
            .clamp(self.limits.shortest, self.limits.longest);
        let next = self.drawn.get(self.begun.len()).map_or(0, |next| next.at_ms);
        let times = |position: usize, drawn: &PlannedFault| match self.begun.get(position) {
            Some(begun) => (begun.at, begun.length),
            None => (
                self.next_due().max(now) + self.scaled(drawn.at_ms - next),
                self.scaled(drawn.for_ms),
            ),
        };
        let faults = self.drawn.iter().enumerate().filter_map(|(position, drawn)| {
            let (at_ms, for_ms) = times(position, drawn);
            (at_ms + SHORTEST <= limit).then(|| PlannedFault {
                at_ms,
                for_ms: for_ms.min(limit - at_ms),
                ..drawn.clone()
            })
        });
        (faults.collect(), limit)
    }

    /// Whether this fault is held if it hits the leader. The first measures the election. On a slow system few faults
    /// fit into a run, so there the first of each name is sure to see a new leader.
    fn wants_election(&self, position: usize) -> bool {
        let is_fast = median(&self.measured.elections).is_some_and(|election| election <= DRAWN_ELECTION);
        self.limits.measures
            && !is_fast
            && (!self.has_waited_in_vain || !self.measured.elections.is_empty())
            && !self.held.contains(&self.drawn[position].fault)
    }

    fn watch_election(&mut self, position: usize, since: u64, moment: RunState<'_>) {
        let begun = &mut self.begun[position];
        begun.is_measuring &= self.open.len() == 1;
        if !(begun.is_measuring && begun.is_replaced(moment)) {
            return;
        }
        begun.is_measuring = false;
        let election = moment.now.saturating_sub(since);
        self.measured.elections.push(election);
        if std::mem::take(&mut begun.is_held) {
            let drawn = self.scaled(self.drawn[position].for_ms);
            let least = election + self.scaled(NEW_LEADER);
            (self.begun[position].least, self.begun[position].length) = (least, drawn.max(least));
        }
    }

    fn is_to_end(&self, position: usize, since: u64, moment: RunState<'_>) -> bool {
        let (begun, drawn, now) = (&self.begun[position], &self.drawn[position], moment.now);
        if self.is_last_chance(drawn.at_ms + drawn.for_ms, now) && now >= since + drawn.for_ms {
            return true;
        }
        if begun.is_held && moment.outages.has_begun() {
            let patience = match self.measured.elections.is_empty() {
                true => (self.limits.longest / 3).max(self.limits.max_outage + BEYOND_PROMISE),
                false => self.scaled(NEXT_ELECTION).min(self.limits.longest / 3),
            };
            return now >= since + begun.length.max(patience);
        }
        // Whatever the drawn length, a system that does not answer can't answer wrongly.
        let is_wasted = moment.outages.has_begun()
            && moment.outages.outage(now).min(now.saturating_sub(since)) >= self.scaled(LONG_OUTAGE)
            && now >= since + begun.least
            && (!self.is_within_budget(self.scaled(DRAWN_ELECTION), moment)
                || self.lacks_operations(0, moment));
        // A replaced leader may answer wrongly only for a moment after it returns, so a read should be waiting for it then,
        // and not be about to time out.
        let last_read = begun
            .hit
            .deposed
            .as_ref()
            .and_then(|node| moment.outages.last_read(node));
        let awaits_read = begun.is_replaced(moment) && last_read.is_some_and(|sent| now > sent + FRESH_READ);
        let longer = if awaits_read {
            self.scaled(DRAWN_ELECTION)
        } else {
            0
        };
        is_wasted || now >= since + begun.length + longer
    }

    fn is_to_begin(&self, moment: RunState<'_>) -> bool {
        let (position, now) = (self.begun.len(), moment.now);
        let Some(next) = self.drawn.get(position) else {
            return false;
        };
        let open = || {
            self.open
                .iter()
                .map(|&open| (&self.drawn[open], &self.begun[open]))
        };
        if now + SHORTEST > self.limits.longest || open().any(|(drawn, _)| drawn.fault == next.fault) {
            return false;
        }
        if self.is_last_chance(next.at_ms, now) {
            return true;
        }
        if now < self.next_due() {
            return false;
        }
        if self.open.is_empty() {
            let least = match position == 0 && self.limits.is_rate_open {
                true => RATE_WINDOW,
                false => self.scaled(SERVED),
            };
            let is_served = moment.outages.served(self.calm_since, now) >= least;
            return self.is_given_up(moment)
                || is_served && (position == 0 || self.can_afford(self.scaled(DRAWN_ELECTION), moment));
        }
        // It overlaps the faults that are in force only if it was drawn so, and as far into them.
        let mut in_force = open().filter(|(_, begun)| !matches!(begun.state, Stage::Healing { .. }));
        let overlaps = |(drawn, begun): (&PlannedFault, &BegunFault)| {
            drawn.at_ms + drawn.for_ms > next.at_ms
                && now >= begun.at + self.scaled(next.at_ms - drawn.at_ms)
                && begun.state != Stage::Injecting
                && !begun.is_held
        };
        let needs_majority = hits_leader(&next.fault, &next.shape) && self.wants_election(position);
        !needs_majority && in_force.next().is_some_and(overlaps) && in_force.all(overlaps)
    }

    /// When the next fault may begin at the earliest.
    fn next_due(&self) -> u64 {
        let position = self.begun.len();
        let before = position.checked_sub(1).map_or(0, |last| self.drawn[last].at_ms);
        let next = self.drawn.get(position).map_or(before, |next| next.at_ms);
        self.due + self.scaled(next - before)
    }

    /// Whether what was drawn for this time must happen now, so that the needed faults still fit in at the drawn pace.
    fn is_last_chance(&self, drawn_time: u64, now: u64) -> bool {
        let Some(last) = self.drawn[..self.needed]
            .last()
            .filter(|_| self.begun.len() < self.needed)
        else {
            return false;
        };
        now >= drawn_time + self.limits.longest.saturating_sub(last.at_ms + last.for_ms)
    }

    /// Whether waiting for the system is useless: it never served a write, or does not come back.
    fn is_given_up(&self, moment: RunState<'_>) -> bool {
        !moment.outages.has_begun() || self.is_stuck
    }

    /// Notes whether the system is back since the last fault.
    fn watch_recovery(&mut self, moment: RunState<'_>) {
        let RunState { now, outages, .. } = moment;
        let patience = self.scaled(PATIENCE) + median(&self.measured.restarts).unwrap_or(0);
        let is_calm = self.open.is_empty();
        let waited = outages.outage(now).min(now.saturating_sub(self.calm_since));
        self.is_stuck = outages.outage(now) > 0 && (self.is_stuck || is_calm && waited >= patience);
        if is_calm && outages.served(self.calm_since, now) > 0 {
            self.recovered.get_or_insert((now, moment.invoked));
        } else {
            self.recovered = None;
        }
    }

    /// The rate of operations since the system recovered, once it can be measured.
    fn healthy_rate(&self, moment: RunState<'_>) -> Option<f64> {
        let (since, invoked) = self.recovered?;
        let time = moment.now - since;
        (2 * time >= RATE_WINDOW).then(|| (moment.invoked - invoked) as f64 * 1e3 / time as f64)
    }

    /// Lowers our default rate to what suits the system, before the first fault.
    fn lower_rate(&mut self, moment: RunState<'_>) -> Option<u32> {
        let healthy = self.healthy_rate(moment).filter(|_| self.limits.is_rate_open)?;
        let rate = (((RATE_HEADROOM * healthy).max(RATE_MIN)) as u32).next_multiple_of(10);
        if f64::from(rate) < self.limits.rate {
            (self.limits.rate, self.measured.rate) = (rate.into(), Some(rate));
        }
        self.measured.rate
    }

    /// Whether the pass would not be weak after a further outage of this length, or waiting can't help that.
    fn can_afford(&self, outage: u64, moment: RunState<'_>) -> bool {
        let is_enough = |rate: f64| rate >= HEALTHY_RATE_SHARE_MIN * self.limits.rate;
        let may_catch_up = self.healthy_rate(moment).is_none_or(is_enough);
        self.is_within_budget(outage, moment) && !(self.lacks_operations(outage, moment) && may_catch_up)
    }

    /// Whether too few operations will have been started after a further outage of this length.
    fn lacks_operations(&self, outage: u64, moment: RunState<'_>) -> bool {
        let credit = self
            .limits
            .shortest
            .saturating_sub(moment.now)
            .min(self.scaled(CREDIT));
        let requested = self.limits.rate * (moment.now + outage).saturating_sub(credit) as f64 / 1e3;
        (moment.invoked as f64) < RATE_SHARE * requested
    }

    /// Whether outages keep to their share of the time, with a further one of this length.
    fn is_within_budget(&self, outage: u64, moment: RunState<'_>) -> bool {
        let RunState { now, outages, .. } = moment;
        let end = (now + outage).clamp(self.limits.shortest, self.limits.longest);
        let time = end.min(now + self.scaled(CREDIT));
        (outages.outages(now) + outage) as f64 <= OUTAGE_SHARE * time as f64
    }
}

#[cfg(test)]
mod tests;
