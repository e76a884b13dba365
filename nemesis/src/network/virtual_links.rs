//! The links between servers in [virtual time](partita_virtual_time), whose TCP and UDP the supervisor carries.
//!
//! Its TCP has streams and no packets. So there a fault of single packets becomes what TCP makes of it: a delay.

use std::collections::{BTreeMap, BTreeSet};
use std::net::Ipv4Addr;
use std::time::Duration;

use parking_lot::Mutex;
use partita_generator::{Random, random};
use partita_history::counted;
use partita_virtual_time::{Cut, Fate};

use super::addresses::address;
use super::link::{Interference, Link, LinkFault, LinkFaults, Share};
use crate::fault_evidence::FaultEvidence;

/// Linux's least timeout before it sends again.
const RETRANSMISSION: Duration = Duration::from_millis(200);
/// What is sent at once is lost at most so often in a row.
const LOSSES_MAX: usize = 10;
/// Under a limit of the rate, a datagram that would wait for longer is lost, as in real runs.
const QUEUE: Duration = Duration::from_millis(300);

/// All that is in force, as the controller tells it to the supervisor.
pub(crate) type InForce = Vec<(Link, Vec<LinkFault>)>;

/// The controller's side.
#[derive(Debug)]
pub(crate) struct VirtualLinks {
    faults: Mutex<LinkFaults>,
    put_in_force: fn(InForce),
}

impl VirtualLinks {
    pub(crate) fn new(put_in_force: fn(InForce)) -> VirtualLinks {
        VirtualLinks {
            faults: Mutex::default(),
            put_in_force,
        }
    }

    /// Changes the table of faults, and puts it in force.
    pub(super) fn change<T>(&self, change: impl FnOnce(&mut LinkFaults) -> T) -> T {
        let mut table = self.faults.lock();
        let changed = change(&mut table);
        (self.put_in_force)(table.in_force().into_iter().collect());
        changed
    }

    pub(super) fn cut(&self) -> BTreeSet<Link> {
        self.faults.lock().cut()
    }

    /// No byte has another way than through the supervisor, so there is nothing to probe.
    pub(super) fn evidence(&self) -> FaultEvidence {
        let table = self.faults.lock();
        let (faulty, cut) = (table.in_force().len(), table.cut().len());
        let [cut, disturbed] = [cut, faulty - cut].map(|count| counted(count as u64, "link"));
        FaultEvidence::new(
            true,
            format!("Partita carries all bytes, and now cuts {cut} and disturbs {disturbed}"),
        )
    }
}

/// The supervisor's side.
#[derive(Debug)]
pub(crate) struct Disturbances(BTreeMap<[Ipv4Addr; 2], Disturbed>);

#[derive(Debug)]
struct Disturbed {
    /// The strongest comes last.
    faults: Vec<Interference>,
    /// The number of that.
    strongest: Option<u64>,
    random: Random,
    /// Under a limit of the rate, when all that was sent will have passed.
    busy_until: Duration,
}

impl Disturbances {
    pub(crate) fn new(in_force: InForce) -> Disturbances {
        let link = |(link, faults): (Link, Vec<LinkFault>)| {
            let seed = faults.iter().fold(0, |seed, fault| seed ^ fault.seed);
            let disturbed = Disturbed {
                faults: faults.iter().map(|fault| fault.interference).collect(),
                strongest: faults.last().map(|it| it.fault),
                random: random(seed, &format!("{} to {}", link.from.code(), link.to.code())),
                busy_until: Duration::ZERO,
            };
            ([link.from, link.to].map(address), disturbed)
        };
        Disturbances(in_force.into_iter().map(link).collect())
    }
}

impl partita_virtual_time::Links for Disturbances {
    fn cut(&self, link: [Ipv4Addr; 2]) -> Option<Cut> {
        self.0
            .get(&link)?
            .faults
            .iter()
            .rev()
            .find_map(|fault| match *fault {
                Interference::Reset => Some(Cut::Rejected),
                Interference::Stall => Some(Cut::Dropped),
                Interference::Hold => Some(Cut::Held),
                Interference::Loss(share) | Interference::Corrupt(share) if share == Share::percent(100) => {
                    Some(Cut::Dropped)
                }
                _ => None,
            })
    }

    fn fault(&self, link: [Ipv4Addr; 2]) -> Option<u64> {
        self.0.get(&link)?.strongest
    }

    fn delay(&mut self, link: [Ipv4Addr; 2], bytes: usize, now: Duration) -> Duration {
        if self.cut(link).is_some() {
            return Duration::ZERO;
        }
        let Some(Disturbed {
            faults,
            random,
            busy_until,
            ..
        }) = self.0.get_mut(&link)
        else {
            return Duration::ZERO;
        };
        let delay = |fault: &Interference| match *fault {
            Interference::Delay { least, jitter } => least + jitter.draw(random),
            Interference::Rate(per_second) => queue(busy_until, bytes, per_second, now),
            Interference::Reorder { share, by } if share.draw(random) => by,
            Interference::Loss(share) | Interference::Corrupt(share) => {
                RETRANSMISSION * (0..LOSSES_MAX).take_while(|_| share.draw(random)).count() as u32
            }
            _ => Duration::ZERO,
        };
        faults.iter().map(delay).sum()
    }

    fn fate(&mut self, link: [Ipv4Addr; 2], bytes: usize, now: Duration) -> Fate {
        let (mut fate, lost) = (
            Fate::USUAL,
            Fate {
                copies: 0,
                ..Fate::USUAL
            },
        );
        let Some(Disturbed {
            faults,
            random,
            busy_until,
            ..
        }) = self.0.get_mut(&link)
        else {
            return fate;
        };
        for fault in faults.iter().rev() {
            match *fault {
                Interference::Reset | Interference::Stall => return lost,
                Interference::Loss(share) | Interference::Corrupt(share) if share.draw(random) => {
                    return lost;
                }
                Interference::Duplicate(share) if share.draw(random) => fate.copies += 1,
                Interference::Reorder { share, by } if share.draw(random) => fate.overtaken_for += by,
                Interference::Rate(_) if *busy_until > now + QUEUE => return lost,
                Interference::Rate(per_second) => fate.delay += queue(busy_until, bytes, per_second, now),
                Interference::Delay { least, jitter } => fate.delay += least + jitter.draw(random),
                _ => {}
            }
        }
        fate
    }
}

/// How long these bytes wait on a link of limited rate.
fn queue(busy_until: &mut Duration, bytes: usize, per_second: u64, now: Duration) -> Duration {
    *busy_until = now.max(*busy_until) + Duration::from_secs_f64(bytes as f64 / per_second.max(1) as f64);
    *busy_until - now
}

#[cfg(test)]
mod tests {
    use partita_virtual_time::Links as _;

    use super::*;

    fn under(interference: Interference) -> (Disturbances, [Ipv4Addr; 2]) {
        let (link, (fault, seed)) = (Link::between(0, 1), (1, 1));
        let in_force = vec![(
            link,
            vec![LinkFault {
                ports: crate::network::Ports::All,
                interference,
                fault,
                seed,
            }],
        )];
        (Disturbances::new(in_force), [link.from, link.to].map(address))
    }

    #[test]
    fn a_cut_has_one_direction_and_a_total_loss_is_one() {
        let (links, [from, to]) = under(Interference::Loss(Share::percent(100)));
        assert_eq!(
            [links.cut([from, to]), links.cut([to, from])],
            [Some(Cut::Dropped), None]
        );
    }

    #[test]
    fn bytes_queue_behind_a_limit_and_a_lost_packet_is_late() {
        let (mut links, link) = under(Interference::Rate(1_000));
        let delays = [0, 0, 9].map(|at| links.delay(link, 500, Duration::from_secs(at)).as_millis());
        assert_eq!(delays, [500, 1_000, 500]);
        let (mut links, link) = under(Interference::Loss(Share::percent(20)));
        let late = (0..1_000).filter(|_| links.delay(link, 1, Duration::ZERO) >= RETRANSMISSION);
        assert!((150..250).contains(&late.count()));
    }
}
