//! The schedule of a guided run in virtual time, which grows while the run goes on.
//!
//! The caller watches the nodes and proposes faults, such as a pause of the node that has just answered a client. This module keeps
//! those that were asked for and gives them seeds. It also draws how unreliable the network is: in one run, 5 % of the messages may
//! be lost and 15 % late. It knows its faults by name, because it stands in for the simulator's, which are a fixed list.

use std::collections::BTreeSet;
use std::ops::Range;

use rand::RngExt as _;
use rand::seq::IndexedRandom as _;

use crate::faults::{PlannedFault, SEED_SPARE_BITS};
use crate::settings::{Settings, Value};
use crate::{Random, random};

/// The faults that are drawn only if they are asked for.
pub const ON_REQUEST: [&str; 5] = ["partition", "pause", "kill", "clock-skew", "clock-jump"];
/// The faults that also come with `partition`: any protocol that survives partitions must survive these.
pub const WITH_PARTITION: [&str; 4] = ["delay", "loss", "reorder", "hold"];

/// The shares of messages that are lost, and that are late, from the first fault on. Each run draws one of each.
const LOST_PERCENT: [i64; 4] = [0, 0, 5, 20];
const LATE_PERCENT: [i64; 4] = [0, 5, 15, 30];
/// How late these are, in percent of the election timeout: from too little to cause an election, to enough for two.
const LATE_BY_PERCENT: (u64, u64) = (10, 200);
/// The delay of all messages, in percent of the election timeout. It makes nodes stand for election at the same time, and answers
/// come when their question is out of date. The simulator gets the same effect by shortening the timeout.
const DELAY_PERCENT: [i64; 4] = [0, 4, 10, 20];
/// Unless `kill` is the only fault that was asked for, only one run in so many has kills, because restarting a program takes more
/// real time than seconds of its work in virtual time.
const KILLS_ONE_IN: u32 = 3;

/// Numbers the faults of a guided run, and draws what is left open about them.
#[derive(Debug)]
pub struct GuidedSchedule {
    random: Random,
    /// The names of the faults that this run may have.
    allowed: BTreeSet<String>,
    load_ms: u64,
    next_id: u64,
}

impl GuidedSchedule {
    /// An empty schedule for a load of `load_ms` milliseconds, and the faults of these names.
    pub fn new(seed: u64, mut allowed: BTreeSet<String>, load_ms: u64) -> GuidedSchedule {
        let mut random = random(seed, "guided faults");
        if !random.random_ratio(1, KILLS_ONE_IN) && allowed.len() > 1 {
            allowed.remove("kill");
        }
        GuidedSchedule {
            random,
            allowed,
            load_ms,
            next_id: 0,
        }
    }

    /// Draws the faults that delay, lose and reorder messages from `from_ms` to the end of the load.
    pub fn unreliable_network(&mut self, from_ms: u64, election_ms: u64) -> Vec<PlannedFault> {
        let [lost, late, slow] = [LOST_PERCENT, LATE_PERCENT, DELAY_PERCENT]
            .map(|all| all.choose(&mut self.random).copied().unwrap_or(0));
        let (least, most) = LATE_BY_PERCENT;
        let by_ms = self
            .random
            .random_range(election_ms * least / 100..=election_ms * most / 100);
        let delay_ms = election_ms.cast_signed() * slow / 100;
        let faults: [(_, _, &[_]); 3] = [
            ("delay", slow, &[("delay_ms", delay_ms), ("jitter_ms", delay_ms)]),
            ("loss", lost, &[("percent", lost)]),
            (
                "reorder",
                late,
                &[("percent", late), ("by_ms", by_ms.cast_signed())],
            ),
        ];
        let faults = faults.into_iter().filter(|(_, percent, _)| *percent > 0);
        let planned = faults.filter_map(|(fault, _, settings)| {
            let settings = settings
                .iter()
                .map(|&(name, number)| (name, Value::Whole(number)));
            Some(PlannedFault {
                settings: settings.collect(),
                ..self.plan(fault, "all".into(), from_ms..self.load_ms)?
            })
        });
        planned.collect()
    }

    /// Plans a fault for these milliseconds. `None` if it was not asked for, or the load ends first.
    pub fn plan(&mut self, fault: &str, shape: String, ms: Range<u64>) -> Option<PlannedFault> {
        let comes_with_partition = WITH_PARTITION.contains(&fault) && self.allowed.contains("partition");
        if !(comes_with_partition || self.allowed.contains(fault)) || ms.start >= self.load_ms {
            return None;
        }
        self.next_id += 1;
        Some(PlannedFault {
            id: self.next_id - 1,
            at_ms: ms.start,
            for_ms: ms.end.min(self.load_ms) - ms.start,
            fault: fault.to_owned(),
            shape,
            required: false,
            when: None,
            seed: self.random.random_range(0..1 << (u64::BITS - SEED_SPARE_BITS)),
            settings: Settings::default(),
        })
    }
}
