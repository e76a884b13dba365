//! Draws one long fault of one node. The usual faults follow each other too fast to show that a healthy majority stands still, or keeps
//! losing its leader.

use partita_protocols::NodeId;
use rand::RngExt;
use rand::seq::SliceRandom;

use crate::event_queue::{MILLISECOND, Time};
use crate::options::Options;
use crate::random_faults::{split, stream};
use crate::schedule::{Entry, Fault, Schedule};

/// The cluster gets so many election timeouts to find a leader first. A link that flaps is cut for as long, and then works for as long.
const ELECTIONS: Time = 4;

/// Turns these options of a host into those of a run with one fault that lasts so long, and returns that fault.
pub fn long_fault(seed: u64, options: &mut Options, for_ms: u64) -> Schedule {
    let (mut random, for_us) = (stream(seed, 14), for_ms * MILLISECOND);
    let names = (1..=options.nodes).filter_map(|number| NodeId::new(&format!("n{number}")).ok());
    let mut nodes = Vec::from_iter(names);
    nodes.shuffle(&mut random);
    let (Some(stress), &[node, peer, _, ..]) = (options.stress, &nodes[..]) else {
        return Schedule::default();
    };
    let at_us = ELECTIONS * stress.election();
    options.faulty_ms = (at_us + for_us) / MILLISECOND;
    let fault = match random.random_range(0..7) {
        0 => Fault::Kill(vec![node]),
        1 => Fault::Pause(node),
        2 => split(&nodes, 1, false),
        3 => split(&nodes, 1, true),
        4 => split(&[&nodes[1..], &[node]].concat(), nodes.len() - 1, true),
        5 => split(&[node, peer], 1, false),
        _ => {
            let flap = |number| Entry {
                at_us: at_us * (2 * number + 1),
                fault: split(&nodes, 1, false),
                for_us: at_us,
            };
            return Schedule((0..for_us / (2 * at_us)).map(flap).collect());
        }
    };
    Schedule(vec![Entry { at_us, fault, for_us }])
}
