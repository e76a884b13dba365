//! Makes the moves of a [`Tactic`], the same that guide the faults of real servers, as faults of the simulator.

use partita_generator::guided_faults::{Moment, Move, Tactic};
use partita_protocols::{NodeId, Random};
use rand::RngExt;
use rand::seq::IndexedRandom;

use super::moments::Seen;
use super::{ClusterView, held, split};
use crate::event_queue::{MILLISECOND, Time};
use crate::schedule::{Entry, Fault, Timetable};

/// A restarted node stays down for at most about a round trip, so that it sometimes misses the next message.
const DOWN_MAX: Time = 8 * MILLISECOND;
/// The share of isolations in which the node's clock also stands still, so that a leader goes on serving.
const TIMELESS: f64 = 0.2;

#[derive(Debug)]
pub(crate) struct TacticFaults {
    random: Random,
    tactic: &'static Tactic,
    election: Time,
    /// For how many election timeouts a cut lasts at most. It lasts at least half as long, unless another replaces it.
    cut_elections: u64,
    /// How many successes a leader has before its service is disturbed, and how many it has had.
    patience: u32,
    successes: u32,
    /// Until then a leader that goes on serving is left alone, so that the last fault has time to cause an election.
    quiet_until: Time,
}

impl TacticFaults {
    pub(crate) fn new(mut random: Random, election: Time) -> TacticFaults {
        TacticFaults {
            tactic: Tactic::for_servers(random.random()),
            cut_elections: if random.random() { 3 } else { 6 },
            patience: if random.random() { 1 } else { 3 },
            random,
            election,
            successes: 0,
            quiet_until: 0,
        }
    }

    /// Draws what to do about a moment, if anything.
    pub(crate) fn choose(&mut self, Seen { moment, .. }: Seen, now: Time) -> Option<Move> {
        match moment {
            Moment::Leadership => (self.successes, self.quiet_until) = (0, 0),
            Moment::FirstSuccess | Moment::Service => self.successes += 1,
            _ => {}
        }
        let is_due = self.successes >= self.patience && now >= self.quiet_until;
        if moment == Moment::Service && !(is_due && self.random.random()) {
            return None;
        }
        let moves = self.tactic.moves(moment);
        let &(chosen, _) = moves.choose_weighted(&mut self.random, |it| it.1).ok()?;
        if chosen == Move::Nothing {
            return None;
        }
        (self.successes, self.quiet_until) = (0, now + 2 * self.election);
        Some(chosen)
    }

    /// The faults of a move. A new cut ends the earlier ones, so that the cluster can go on and has something to lose again.
    pub(crate) fn make(
        &mut self,
        chosen: Move,
        seen: Seen,
        view: &ClusterView,
        timetable: &mut Timetable,
    ) -> Vec<Entry> {
        let at_us = view.now + 2;
        if !matches!(chosen, Move::Restart | Move::RestartAll | Move::Replace) {
            let is_cut = |it: &Fault| matches!(it, Fault::Partition { .. } | Fault::Hold { .. });
            timetable.shorten(view.now + 1, is_cut);
        }
        let down = self.random.random_range(1..DOWN_MAX);
        let restart = |nodes| Entry {
            at_us,
            fault: Fault::Crash(nodes),
            for_us: down,
        };
        let subject = seen.subject;
        match chosen {
            Move::Nothing | Move::Heal => Vec::new(),
            Move::Restart => vec![restart(vec![seen.sender])],
            Move::RestartAll => vec![restart(view.nodes.clone())],
            Move::RestartAndIsolate => vec![
                restart(vec![seen.sender]),
                self.cut(Move::Isolate, subject, view, at_us),
            ],
            Move::Fade => vec![
                self.cut(Move::Deafen, subject, view, at_us),
                self.cut(Move::Mute, subject, view, at_us + self.election / 2),
            ],
            Move::Replace => self.replace(subject, view, at_us),
            Move::IsolateAndRemove => {
                let removal = self.replace(subject, view, at_us).into_iter().take(1);
                removal
                    .chain([self.cut(Move::Isolate, subject, view, at_us)])
                    .collect()
            }
            Move::Isolate if self.random.random_bool(TIMELESS) => {
                let cut = self.cut(chosen, subject, view, at_us);
                let by_ms = -(cut.for_us / MILLISECOND).cast_signed();
                let fault = Fault::ClockJump { node: subject, by_ms };
                vec![
                    cut,
                    Entry {
                        at_us,
                        fault,
                        for_us: 0,
                    },
                ]
            }
            cut => vec![self.cut(cut, subject, view, at_us)],
        }
    }

    /// Takes the vote of one of the leader's followers, and gives one to it or to another node.
    fn replace(&mut self, leader: NodeId, view: &ClusterView, at_us: Time) -> Vec<Entry> {
        let followers = Vec::from_iter(view.members.iter().copied().filter(|&it| it != leader));
        let follower = followers.choose(&mut self.random).copied();
        let (out, back) = match view.candidates.first().filter(|_| self.random.random()) {
            Some(&new) => (follower.map(Fault::RemoveMember), Some(new)),
            None => (
                follower.map(Fault::Demote),
                follower.or(view.learners.first().copied()),
            ),
        };
        let later = at_us + self.random.random_range(1..2 * self.election);
        let changes = [(at_us, out), (later, back.map(Fault::AddMember))];
        let entry = |(at_us, fault): (Time, Option<Fault>)| {
            Some(Entry {
                at_us,
                fault: fault?,
                for_us: 0,
            })
        };
        changes.into_iter().filter_map(entry).collect()
    }

    fn cut(&mut self, cut: Move, subject: NodeId, view: &ClusterView, at_us: Time) -> Entry {
        let mut nodes = view.shuffled_after(subject, &mut self.random);
        let (peers, minority) = (nodes.len() - 1, (nodes.len() - 1) / 2);
        let fault = match cut {
            Move::CutSome => split(&nodes[..nodes.len().min(minority.max(1) + 1)], 1, false),
            Move::Minority => split(&nodes, minority.max(1), false),
            Move::Mute => split(&nodes, 1, true),
            Move::Deafen => {
                nodes.rotate_left(1);
                split(&nodes, peers, true)
            }
            _ => split(&nodes, 1, false),
        };
        let (longest, is_held) = (
            self.election * self.cut_elections,
            self.random.random_ratio(self.tactic.held_percent, 100),
        );
        Entry {
            at_us,
            fault: if is_held { held(fault) } else { fault },
            for_us: self.random.random_range(longest / 2..=longest),
        }
    }
}
