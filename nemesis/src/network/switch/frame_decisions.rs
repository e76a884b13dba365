//! Decides what happens to each frame, as a pure function of the frames, their times and the faults' seeds.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Duration;

use partita_generator::{Random, random};
use rand::RngExt;

use super::counters::Counters;
use super::frame::{self, Refusal};
use crate::network::link::{Endpoint, Interference, Link, LinkFault, Ports};

/// Time since the switch began.
pub(super) type Time = Duration;

/// Over a link of limited rate, what would wait longer than this is lost, as in the queue of a router.
const QUEUE: Duration = Duration::from_millis(300);
/// The burst that an idle link allows, as a time at its rate.
const BURST: Duration = Duration::from_millis(20);
/// The most that the switch keeps; more than that is lost. TCP does not send as much unacknowledged.
const KEPT_MAX: usize = 256 << 20;

/// The decision about a received frame.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Action {
    /// The frame is forwarded at once.
    PassOn,
    /// The frame is queued, held or dropped.
    Taken,
    /// The frame is dropped, and this is sent back at once.
    SendBack(Vec<u8>),
}

type Queue = BTreeMap<(Time, u64), (Link, Vec<u8>)>;

#[derive(Debug, Default)]
pub(crate) struct Core {
    lanes: BTreeMap<Link, Lane>,
    /// The queued frames, by due time and then in order of arrival.
    queue: Queue,
    numbered: u64,
    kept: usize,
    /// A link may have ceased to be busy.
    idled: bool,
}

/// One directed link.
#[derive(Debug, Default)]
struct Lane {
    /// The strongest first.
    conditions: Vec<Condition>,
    /// How many of the link's frames are in the queue.
    waiting: usize,
    /// When the last frame that is not reordered is due.
    last_due: Time,
    held: VecDeque<Vec<u8>>,
    tally: Counters,
}

/// What one fault does to one link.
#[derive(Debug)]
struct Condition {
    force: LinkFault,
    rng: Random,
    /// When a link of limited rate has sent all that came before.
    free_at: Time,
}

/// The combined effect of a link's faults on a frame.
struct Delivery {
    due: Time,
    copies: usize,
    corruption: Option<u32>,
    /// How long it is held up while others overtake it.
    held_up: Duration,
}

impl Core {
    /// A frame that would go over this link.
    pub(crate) fn arrive(&mut self, now: Time, link: Link, frame: &[u8]) -> Action {
        let lane = self.lanes.entry(link).or_default();
        lane.tally.arrived += 1;
        if lane.conditions.is_empty() && lane.waiting == 0 {
            lane.tally.forward(frame.len());
            return Action::PassOn;
        }
        let is_to_listener = || frame::destination_port(frame).is_some_and(|it| it <= Ports::LISTENING_MAX);
        let mut forces = lane.conditions.iter().map(|it| it.force);
        match forces
            .find(|it| it.ports == Ports::All || is_to_listener())
            .map(|it| it.interference)
        {
            Some(Interference::Reset) => return lane.refuse(frame),
            Some(Interference::Stall) => {
                lane.tally.cut += 1;
                return Action::Taken;
            }
            Some(Interference::Hold) => {
                if self.kept + frame.len() > KEPT_MAX {
                    lane.tally.overflowed += 1;
                } else {
                    self.kept += frame.len();
                    lane.tally.held += 1;
                    lane.held.push_back(frame.to_vec());
                }
                return Action::Taken;
            }
            _ => {}
        }
        let Some(journey) = lane.travel(now, frame.len()) else {
            return Action::Taken;
        };
        if journey.due <= now && journey.copies == 1 && journey.corruption.is_none() && lane.waiting == 0 {
            lane.tally.forward(frame.len());
            return Action::PassOn;
        }
        for _ in 0..journey.copies {
            let mut copy = frame.to_vec();
            if let Some(choice) = journey.corruption {
                frame::corrupt(&mut copy, choice);
            }
            self.enqueue(journey.due, link, copy);
        }
        Action::Taken
    }

    /// The next frame that is due, and its destination.
    pub(crate) fn take_due(&mut self, now: Time) -> Option<(Endpoint, Vec<u8>)> {
        let first = self.queue.first_entry().filter(|first| first.key().0 <= now)?;
        let (link, frame) = first.remove();
        self.kept -= frame.len();
        let lane = self.lanes.entry(link).or_default();
        lane.waiting -= 1;
        self.idled |= !lane.is_busy();
        lane.tally.forward(frame.len());
        Some((link.to, frame))
    }

    /// When the next frame is due.
    pub(crate) fn next_due(&self) -> Option<Time> {
        self.queue.first_key_value().map(|(&(due, _), _)| due)
    }

    /// The bytes of all queued and held frames.
    pub(crate) fn kept(&self) -> usize {
        self.kept
    }

    /// Who sent the frame that is due next.
    pub(crate) fn next_sender(&self) -> Option<Endpoint> {
        self.queue.first_key_value().map(|(_, (link, _))| link.from)
    }

    /// Whether a link has a fault or queued frames. If not, a frame passes whatever it holds.
    pub(crate) fn is_busy(&self, link: Link) -> bool {
        self.lanes.get(&link).is_some_and(Lane::is_busy)
    }

    /// Replaces the faults of all links at once.
    pub(crate) fn set(&mut self, now: Time, mut in_force: BTreeMap<Link, Vec<LinkFault>>) {
        for (link, lane) in &mut self.lanes {
            lane.set(*link, now, in_force.remove(link).unwrap_or_default());
        }
        for (link, forces) in in_force {
            let mut lane = Lane::default();
            lane.set(link, now, forces);
            self.lanes.insert(link, lane);
        }
        self.seize();
        self.release_delayed(now);
        self.release(now);
        self.may_have_idled();
    }

    pub(super) fn may_have_idled(&mut self) {
        self.idled = true;
    }

    /// Whether a link may have ceased to be busy since this was asked last.
    pub(super) fn take_idled(&mut self) -> bool {
        std::mem::take(&mut self.idled)
    }

    /// The links that have a fault or queued frames.
    pub(super) fn busy(&self) -> BTreeSet<Link> {
        let busy = self.lanes.iter().filter(|(_, lane)| lane.is_busy());
        busy.map(|(link, _)| *link).collect()
    }

    pub(crate) fn tally(&self, link: Link) -> Counters {
        self.lanes.get(&link).map(|lane| lane.tally).unwrap_or_default()
    }

    /// Takes the frames of such links out of the queue, in order.
    fn take_queued(&mut self, is_such: fn(&Lane) -> bool) -> Queue {
        let taken = self
            .queue
            .extract_if(.., |_, (link, _)| self.lanes.get(link).is_some_and(is_such));
        taken.collect()
    }

    fn enqueue(&mut self, due: Time, link: Link, frame: Vec<u8>) {
        let lane = self.lanes.entry(link).or_default();
        if self.kept + frame.len() > KEPT_MAX {
            lane.tally.overflowed += 1;
            return;
        }
        lane.waiting += 1;
        self.kept += frame.len();
        self.queue.insert((due, self.numbered), (link, frame));
        self.numbered += 1;
    }

    /// Frames in flight are dropped when their link is cut. When it is held, they are held ahead of later ones.
    fn seize(&mut self) {
        for (_, (link, frame)) in self.take_queued(Lane::is_cut) {
            let lane = self.lanes.entry(link).or_default();
            lane.waiting -= 1;
            if lane.strongest() == Some(Interference::Hold) {
                lane.tally.held += 1;
                lane.held.push_back(frame);
            } else {
                lane.tally.cut += 1;
                self.kept -= frame.len();
            }
        }
    }

    /// Makes the queued frames of links that no longer delay due now, in order.
    fn release_delayed(&mut self, now: Time) {
        for (key, entry) in self.take_queued(Lane::is_prompt) {
            self.queue.insert((now.min(key.0), self.numbered), entry);
            self.numbered += 1;
        }
    }

    /// Queues the held frames of links that no longer hold.
    fn release(&mut self, now: Time) {
        let released: Vec<(Link, VecDeque<Vec<u8>>)> = self
            .lanes
            .iter_mut()
            .filter(|(_, lane)| !lane.is_cut())
            .map(|(link, lane)| (*link, std::mem::take(&mut lane.held)))
            .collect();
        for (link, frames) in released {
            let due = now.max(self.lanes[&link].last_due);
            for frame in frames {
                self.kept -= frame.len();
                self.enqueue(due, link, frame);
            }
        }
    }
}

impl Lane {
    fn strongest(&self) -> Option<Interference> {
        self.conditions
            .first()
            .map(|condition| condition.force.interference)
    }

    fn is_busy(&self) -> bool {
        !self.conditions.is_empty() || self.waiting > 0
    }

    fn is_cut(&self) -> bool {
        self.strongest().is_some_and(Interference::is_cut)
    }

    /// Whether it forwards frames without delay, if at all.
    fn is_prompt(&self) -> bool {
        !self.conditions.iter().any(|condition| {
            matches!(
                condition.force.interference,
                Interference::Delay { .. } | Interference::Rate(_) | Interference::Reorder { .. }
            )
        })
    }

    fn set(&mut self, link: Link, now: Time, mut forces: Vec<LinkFault>) {
        forces.reverse();
        let mut before = std::mem::take(&mut self.conditions);
        let mut condition = |force: LinkFault| {
            let same = before.iter().position(|condition| condition.force == force);
            same.map_or_else(
                || Condition {
                    force,
                    rng: random(force.seed, &format!("{link:?}")),
                    free_at: now,
                },
                |same| before.swap_remove(same),
            )
        };
        self.conditions = forces.into_iter().map(&mut condition).collect();
        if self.is_prompt() {
            self.last_due = now;
        }
    }

    fn refuse(&mut self, frame: &[u8]) -> Action {
        match frame::refuse(frame) {
            Refusal::Answered(reset) => {
                self.tally.refused += 1;
                Action::SendBack(reset)
            }
            Refusal::Silent => {
                self.tally.cut += 1;
                Action::Taken
            }
            Refusal::Passes => Action::PassOn,
        }
    }

    /// Applies the faults to a frame on a link that is not cut; `None` if it is dropped.
    fn travel(&mut self, now: Time, length: usize) -> Option<Delivery> {
        let mut journey = Delivery {
            due: now,
            copies: 1,
            corruption: None,
            held_up: Duration::ZERO,
        };
        let tally = &mut self.tally;
        for Condition { force, rng, free_at } in &mut self.conditions {
            match force.interference {
                Interference::Loss(share) if share.draw(rng) => {
                    tally.lost += 1;
                    return None;
                }
                Interference::Corrupt(share) if share.draw(rng) => {
                    tally.corrupted += 1;
                    journey.corruption = Some(rng.random());
                }
                Interference::Duplicate(share) if share.draw(rng) => {
                    tally.duplicated += 1;
                    journey.copies += 1;
                }
                Interference::Reorder { share, by } if share.draw(rng) => {
                    tally.reordered += 1;
                    journey.held_up += by;
                }
                // A token bucket, represented by the time at which it will be full again.
                Interference::Rate(bytes_per_second) => {
                    if free_at.saturating_sub(journey.due) > QUEUE {
                        tally.overflowed += 1;
                        return None;
                    }
                    let takes = Duration::from_secs_f64(length as f64 / bytes_per_second.max(1) as f64);
                    *free_at = (*free_at).max(journey.due.saturating_sub(BURST)) + takes;
                    if *free_at > journey.due {
                        tally.throttled += 1;
                        journey.due = *free_at;
                    }
                }
                Interference::Delay { least, jitter } => {
                    tally.delayed += 1;
                    journey.due += least + jitter.draw(rng);
                }
                _ => {}
            }
        }
        if journey.held_up.is_zero() {
            journey.due = journey.due.max(self.last_due);
            self.last_due = journey.due;
        } else {
            journey.due += journey.held_up;
        }
        Some(journey)
    }
}

#[cfg(test)]
#[path = "core_tests.rs"]
mod tests;
