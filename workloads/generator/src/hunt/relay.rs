//! The relay: only a bare majority is ever present, and at each step one node returns while another leaves.
//!
//! Most bugs of replication lie in a catch-up, and a leader that stays repairs the damage before anybody sees it. So the relay strikes the
//! node that catches up, and then takes away all that it can have learnt from. Its disk must decide the next election, and it serves nodes
//! that are older than itself. In other steps the source stays, and has to resume a catch-up that was broken off. Each step waits for its
//! [catch-up](Healing).

use rand::RngExt;
use rand::seq::{IndexedRandom, SliceRandom};

use super::disk_schedules::{crashes, has_crash_points};
use super::fault_timing::first_ms;
use super::search_space::{Schedule, SearchSpace};
use super::turns::{SLOW_ELECTION_MS, Turn};
use crate::Random;
use crate::failpoints::{Aim, CATCHING_UP, is_rename};
use crate::faults::{PlannedFault, numbered, planned};
use crate::healing::Healing;
use crate::possible_fault::{FaultRole, PossibleFault};

/// After so much time of its own, each call was struck about ten times. The other strategies then need the time more. A number of runs
/// would not do, as a violation may end a relay at its first step.
pub(super) const EARLY_MS: u64 = 300_000;
/// A new cluster costs as much as several steps, but a relay must also fit into a short hunt.
const STEPS: u64 = 24;
/// The time limit for each step. The load may take a multiple of that, and most of it is spent in catch-ups.
const STEP_MS: u64 = 600;
/// How long the cluster serves between a catch-up and the next step. The absent nodes miss these writes.
const SERVICE_MS: u64 = 300;
/// One step in so many is long. Its absent nodes then need a snapshot, and the retries of their peers run out.
const LONG_ONE_IN: u32 = 6;
const LONG_ELECTIONS: u64 = 2;
const LONG_MS_MIN: u64 = 3_000;
/// After one long step in so many, the leader is made to drop its log. That may take thousands of writes.
const TRUNCATION_ONE_IN: u32 = 3;
/// A struck node is back as soon as its source has left.
const STRUCK_MS: u64 = 10;
/// After a step whose source has left, the next source leaves only one time in so many. A node that is never left to catch up decides nothing.
const SECOND_DESERTION_ONE_IN: u32 = 4;
/// A slow election costs as much as several catch-ups or restarts, and so many [short absences](Relay::break_off) follow each.
const SHORT_ABSENCES: u64 = 5;
/// One node in so many leaves by a restart. That costs far more than a cut.
const RESTART_ONE_IN: u32 = 8;
/// A client gives up after an election, within these bounds. A step can't end while all clients wait for a leader that has left.
const TIMEOUT_MS_MIN: u64 = 500;
const TIMEOUT_MS_MAX: u64 = 2_000;

/// The faults that may take a named node away.
fn ways(space: &SearchSpace, fits: impl Fn(&PossibleFault) -> bool) -> Vec<&PossibleFault> {
    let ways = space
        .faults()
        .iter()
        .filter(|it| fits(it) && space.may_aim(&it.name));
    ways.collect()
}

fn is_cut(fault: &PossibleFault) -> bool {
    fault.is(FaultRole::Cut)
}

fn is_restart(fault: &PossibleFault) -> bool {
    fault.is(FaultRole::CleanRestart) || fault.crash_rank > 0 && fault.is(FaultRole::PlainAbsence)
}

/// Between two steps no majority is present, which the system has to survive.
pub(super) fn is_possible(space: &SearchSpace) -> bool {
    let mut restarts = space.faults().iter().filter(|it| is_restart(it));
    space.may_guide
        && space.has_leader()
        && space.liveness.is_some()
        && space.clusters.first().is_some_and(|it| it.0 >= 3)
        && restarts.all(|it| space.aimed.contains(&it.name) || it.shape(|shape| shape.hits_all).is_some())
        && !ways(space, |it| is_cut(it) || is_restart(it)).is_empty()
}

/// A node that is away.
struct Absence<'s> {
    node: &'s str,
    way: &'s PossibleFault,
    since_ms: u64,
}

/// The faults of a run, while they are drawn.
struct Relay<'s> {
    rng: &'s mut Random,
    cuts: Vec<&'s PossibleFault>,
    restarts: Vec<&'s PossibleFault>,
    now_ms: u64,
    present: Vec<&'s str>,
    away: Vec<Absence<'s>>,
    /// The calls to the disk that are still to be struck, before any has a second turn. A bug may need just one of them. The first list is
    /// for steps whose source leaves, and the second for the others.
    calls: [Vec<&'static str>; 2],
    lacks_renames: bool,
    has_slow_elections: bool,
    faults: Vec<PlannedFault>,
}

impl<'s> Relay<'s> {
    /// A node that is cut off for a whole election begins one of its own, and deposes the leader at its return. So where elections are slow,
    /// one that `misses_election` is ended instead.
    fn take_away(&mut self, node: &'s str, misses_election: bool) -> Option<Absence<'s>> {
        let restarts = match self.has_slow_elections {
            true => misses_election,
            false => self.rng.random_ratio(1, RESTART_ONE_IN),
        };
        let restarts = restarts || self.cuts.is_empty();
        let restart = self.restarts.choose(self.rng).filter(|_| restarts);
        // A peer notices a reset connection at once, and buffers nothing for it.
        let cut = self
            .cuts
            .choose_weighted(self.rng, |it| if it.is(FaultRole::PlainAbsence) { 1 } else { 3 });
        self.present.retain(|it| *it != node);
        Some(Absence {
            node,
            way: restart.or(cut.ok())?,
            since_ms: self.now_ms,
        })
    }

    fn bring_back(&mut self, absence: &Absence<'s>, healing: Healing) {
        let fault = planned(
            self.rng,
            &absence.way.name,
            absence.node,
            absence.since_ms..self.now_ms,
        );
        self.faults.push(PlannedFault {
            settings: [(Healing::SETTING, healing.value())].into_iter().collect(),
            ..fault
        });
        self.present.push(absence.node);
    }

    /// Strikes a node at one of the first calls to its disk from now on. With `healing`, the schedule waits for the rest of its catch-up.
    fn strike(&mut self, node: &str, ways: &[&PossibleFault], healing: Option<Healing>) -> Option<()> {
        let calls = &mut self.calls[usize::from(healing.is_some())];
        if calls.is_empty() {
            // Many a catch-up has no rename, and a slow step is too dear for an interruption that may not come.
            let only_writes = self.lacks_renames || self.has_slow_elections && healing.is_some();
            let is_made = |call: &&str| !(only_writes && is_rename(call));
            calls.extend(CATCHING_UP.into_iter().filter(is_made));
            calls.shuffle(self.rng);
        }
        // Only a crash leaves the disk exactly as it is at that call, and only a cut keeps what the node has in memory.
        let way = ways.choose_weighted(self.rng, |it| match healing {
            None if it.crash_rank > 0 => 2,
            Some(_) if is_cut(it) && !self.has_slow_elections => RESTART_ONE_IN - 1,
            _ => 1,
        });
        let (way, call) = (way.ok()?, calls.pop()?);
        let fault = planned(self.rng, &way.name, node, self.now_ms..self.now_ms + STRUCK_MS);
        let mut settings = Aim::CatchingUp(call).settings();
        if let Some(healing) = healing {
            settings.set(Healing::SETTING, healing.value());
        }
        self.faults.push(PlannedFault { settings, ..fault });
        Some(())
    }

    /// Brings all nodes back, and breaks off the catch-up of one, and again when it resumes. Then the last `count` that have returned, which are followers, leave again.
    ///
    /// No node stays away meanwhile. If the catch-up were slow, it would begin an election at its return, and so make the next one slow.
    fn break_off(&mut self, ways: &[&PossibleFault], healing: Healing, count: usize) -> Option<()> {
        let returning = std::mem::take(&mut self.away);
        returning.iter().for_each(|it| self.bring_back(it, healing));
        if let Some(victim) = returning.iter().find(|it| is_cut(it.way)) {
            // The first calls of a node that restarts are no catch-up, so only a cut can be followed up.
            let cuts = Vec::from_iter(ways.iter().copied().filter(|it| is_cut(it)));
            for ways in [&cuts, ways] {
                self.strike(victim.node, ways, Some(Healing::CaughtUp));
                self.now_ms += STRUCK_MS;
            }
        }
        self.now_ms += STRUCK_MS;
        for _ in 0..count {
            let absence = self.take_away(self.present.last()?, false)?;
            self.away.push(absence);
        }
        self.now_ms += SERVICE_MS;
        Some(())
    }
}

pub(super) fn draw(rng: &mut Random, space: &SearchSpace, turn: &Turn) -> Option<Schedule> {
    // Only among five is there a node that has missed more than the one that serves it.
    let sizes = [space.clusters.first()?.0, space.clusters.last()?.0];
    let nodes = sizes[(turn.number % 2) as usize];
    let (cuts, restarts) = (ways(space, is_cut), ways(space, is_restart));
    let crashes = crashes(space, space.faults());
    let strikes = (crashes.iter().filter(|it| space.may_aim(&it.name)))
        .chain(restarts.iter().chain(cuts.last()).copied());
    let strikes = Vec::from_iter(strikes.filter(|_| has_crash_points(space)));
    // A source that stays repairs whatever a crash has damaged.
    let interruptions = Vec::from_iter(strikes.iter().copied().filter(|it| it.crash_rank == 0));
    let mut relay = Relay {
        rng,
        cuts,
        restarts,
        now_ms: first_ms(space.load_ms),
        present: Vec::from_iter(space.names.get(..nodes)?.iter().map(String::as_str)),
        away: Vec::new(),
        calls: Default::default(),
        lacks_renames: space.lacks_renames,
        has_slow_elections: turn.election_ms >= SLOW_ELECTION_MS,
        faults: Vec::new(),
    };
    relay.present.shuffle(relay.rng);
    let minority = (nodes - 1) / 2;
    while relay.away.len() < minority {
        let absence = relay.take_away(relay.present[0], true)?;
        relay.away.push(absence);
    }
    // The first cut may depose the leader, and nothing waits for the election.
    relay.now_ms += turn.election_ms + SERVICE_MS;
    let (mut newest, mut is_deserted, mut healing) = (relay.present[0], false, Healing::CaughtUp);
    for step in 0..STEPS {
        // Where elections are slow, a round has one election, the short absences, and a step whose source stays until it has struck.
        let in_round = u64::from(relay.has_slow_elections) * step % (SHORT_ABSENCES + 2);
        if (1..=SHORT_ABSENCES).contains(&in_round) {
            let count = if in_round == SHORT_ABSENCES { minority } else { 1 };
            relay.break_off(&interruptions, healing, count)?;
            healing = Healing::CaughtUp;
            continue;
        }
        let keeps_leader = in_round > 0;
        let mut leaving = match keeps_leader {
            true => relay.present[relay.present.len() - minority..].to_vec(),
            false => Vec::from_iter(relay.present.iter().copied().filter(|it| *it != newest)),
        };
        leaving.shuffle(relay.rng);
        relay.away.shuffle(relay.rng);
        // If all others leave, the newest node is the only one that has the latest writes.
        let count = if is_deserted || relay.rng.random() {
            leaving.len()
        } else {
            1
        };
        let returning = Vec::from_iter(relay.away.drain(..count));
        // After a long step the catch-up is worth an election, and only that of a node which was cut off can be struck.
        let may_be_long = !keeps_leader && relay.rng.random_ratio(1, LONG_ONE_IN);
        for node in leaving.into_iter().take(count) {
            let absence = relay.take_away(node, !keeps_leader && !may_be_long)?;
            relay.away.push(absence);
        }
        returning.iter().for_each(|it| relay.bring_back(it, healing));
        // The first calls of a node that restarts are no catch-up.
        let victim = returning.iter().find(|it| is_cut(it.way));
        newest = victim.or(returning.first())?.node;
        is_deserted = victim.is_some()
            && keeps_leader == relay.has_slow_elections
            && (!is_deserted || relay.rng.random_ratio(1, SECOND_DESERTION_ONE_IN))
            && relay.strike(newest, &strikes, None).is_some();
        if victim.is_some() && !is_deserted {
            relay.strike(newest, &interruptions, Some(Healing::CaughtUp));
        }
        let is_long = may_be_long && !is_deserted;
        relay.now_ms += match (is_deserted, is_long) {
            (true, _) => STRUCK_MS,
            (_, true) => LONG_MS_MIN.max(LONG_ELECTIONS * turn.election_ms),
            _ => SERVICE_MS,
        };
        healing = match is_long && relay.rng.random_ratio(1, TRUNCATION_ONE_IN) {
            true => Healing::BySnapshot,
            false => Healing::CaughtUp,
        };
    }
    for absence in std::mem::take(&mut relay.away) {
        relay.bring_back(&absence, healing);
    }
    // A few missed writes make a catch-up, and a high rate costs more than the faults. But it leads to snapshots and races.
    let (concurrency, usual) = space.usual_load()?;
    let (low, idle) = (space.lowest_rate(), space.idle_rate());
    let rates = [low, idle, low, low, None];
    Some(Schedule {
        nodes,
        concurrency,
        rate: rates[turn.number as usize % rates.len()].unwrap_or(usual),
        time_limit_ms: Some(relay.now_ms.max(STEPS * STEP_MS)),
        operation_timeout_ms: Some(turn.election_ms.clamp(TIMEOUT_MS_MIN, TIMEOUT_MS_MAX)),
        faults: numbered(relay.faults),
        ..turn.random.clone()
    })
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;
    use crate::failpoints::SETTING;
    use crate::hunt::random_schedule::EarlierRuns;
    use crate::hunt::strategies::next;
    use crate::hunt::strategies::tests::{runs, with_majorities, with_strategy};
    use crate::hunt::strategy_schedule::{Lasted, StrategySchedule};

    fn away_at(schedule: &Schedule, ms: u64) -> BTreeSet<&str> {
        let absences = schedule
            .faults
            .iter()
            .filter(|it| it.settings.text(SETTING).is_none());
        let in_force = absences.filter(|it| (it.at_ms..it.at_ms + it.for_ms).contains(&ms));
        in_force.map(|it| it.shape.as_str()).collect()
    }

    #[test]
    fn a_bare_majority_is_present_and_a_struck_node_resumes_or_next_meets_only_nodes_that_were_away() {
        let schedules = Vec::from_iter(with_strategy(&with_majorities(), "relay"));
        assert_eq!(
            BTreeSet::from_iter(schedules.iter().map(|it| it.nodes)),
            [3, 5].into()
        );
        let (mut deserted, mut resumed) = (0, 0);
        for schedule in &schedules {
            for fault in &schedule.faults {
                let away = away_at(schedule, fault.at_ms);
                assert_eq!(away.len(), (schedule.nodes - 1) / 2, "{schedule:?}");
                if fault.settings.text(SETTING).is_some() {
                    let (victim, next) = (
                        fault.shape.as_str(),
                        away_at(schedule, fault.at_ms + fault.for_ms),
                    );
                    assert!(away_at(schedule, fault.at_ms - 1).contains(victim) && !away.contains(victim));
                    if Healing::of(&fault.settings).is_some() {
                        assert!(next == away && fault.fault != "kill", "{schedule:?}");
                        resumed += 1;
                    } else {
                        assert!(next.is_disjoint(&away) && !next.contains(victim), "{schedule:?}");
                        deserted += 1;
                    }
                }
            }
        }
        assert!(deserted.min(resumed) > 4 * schedules.len());
    }

    #[test]
    fn where_elections_are_slow_most_catch_ups_are_broken_off_with_all_nodes_present() {
        let earlier = EarlierRuns {
            election_ms: Some(5_000),
            ..EarlierRuns::default()
        };
        let space = with_majorities();
        let (mut with_all, mut deserted, mut strikes) = (0, 0, 0);
        for schedule in runs(&earlier, &space, 60).filter(|it| it.strategy.as_deref() == Some("relay")) {
            let minority = (schedule.nodes - 1) / 2;
            for fault in &schedule.faults {
                let away = away_at(&schedule, fault.at_ms);
                assert!(away.len() <= minority, "{schedule:?}");
                if fault.settings.text(SETTING).is_none() {
                    continue;
                }
                strikes += 1;
                with_all += usize::from(away.is_empty());
                if Healing::of(&fault.settings).is_none() {
                    let next = away_at(&schedule, fault.at_ms + fault.for_ms);
                    assert!(away.len() == minority && next.is_disjoint(&away), "{schedule:?}");
                    deserted += 1;
                }
            }
        }
        assert!(
            2 * with_all > strikes && 16 * deserted > strikes,
            "{with_all} {deserted} {strikes}"
        );
    }

    #[test]
    fn renames_are_struck_unless_the_system_has_shown_none() {
        for lacks_renames in [false, true] {
            let space = SearchSpace {
                lacks_renames,
                ..with_majorities()
            };
            let mut faults = with_strategy(&space, "relay").flat_map(|it| it.faults);
            assert_eq!(
                faults.any(|it| it.settings.text(SETTING).is_some_and(is_rename)),
                !lacks_renames
            );
        }
    }

    #[test]
    fn it_comes_early_and_then_gives_way() {
        let (earlier, space) = (EarlierRuns::default(), with_majorities());
        let mut strategies = StrategySchedule::default();
        // Each run takes as long as a tenth of the relay's early time.
        let is_relay = Vec::from_iter((0..130).map(|number| {
            let (_, charge) = next(&mut strategies, &earlier, &space, (1, number), u64::MAX).unwrap();
            strategies.settle(charge, Some((EARLY_MS / 10, Lasted::UntilViolation)));
            charge.strategy == "relay"
        }));
        let count = |runs: &[bool]| runs.iter().filter(|&&it| it).count();
        assert!(
            is_relay[1] && count(&is_relay[..20]) >= 9 && count(&is_relay[30..]) < 50,
            "{is_relay:?}"
        );
    }

    #[test]
    fn a_system_that_must_keep_its_majority_gets_no_relay() {
        let mut space = with_majorities();
        let kill = space.clusters[0].1.iter_mut().find(|it| it.name == "kill");
        kill.unwrap().shapes.retain(|it| !it.hits_all);
        assert!(!is_possible(&space));
    }
}
