//! Lets single messages come late and twice. Consensus must bear that, but TCP hides it from the faults of a network.

use std::time::{Duration, Instant};

use super::random;
use crate::Input;
use crate::io::Message;

/// A message comes up to so much later, which is several elections.
const LATEST_MS: u64 = 1_500;
/// Each message of a leader puts off the election of its successor, before which a late answer can do no harm.
const LATEST_FROM_LEADER_MS: u64 = 150;
/// One in this many messages that come late does not also come in time. With more, a cluster would hardly keep a leader.
const DELAYED_ONE_IN: u64 = 6;

pub(super) struct Mangler {
    tenths: u64,
    late: Vec<(Instant, Input)>,
}

impl Mangler {
    /// A mangler that hits this many tenths of the messages.
    pub fn new(tenths: u64) -> Self {
        Self {
            tenths,
            late: Vec::new(),
        }
    }

    /// Takes a message that has arrived, and returns it if the node is to get it now.
    pub fn arrive(&mut self, message: Message, leader: Option<u64>) -> Option<Input> {
        let Message { from, bytes, .. } = message;
        let input = Input::Message { from, bytes };
        if !message.may_repeat || random() % 10 >= self.tenths {
            return Some(input);
        }
        let latest_ms = if leader == Some(from) {
            LATEST_FROM_LEADER_MS
        } else {
            LATEST_MS
        };
        let due = Instant::now() + Duration::from_millis(random() % latest_ms);
        self.late.push((due, input.clone()));
        (!random().is_multiple_of(DELAYED_ONE_IN)).then_some(input)
    }

    /// The late messages that the node is to get now.
    pub fn due(&mut self) -> impl Iterator<Item = Input> {
        let now = Instant::now();
        self.late.extract_if(.., move |it| it.0 <= now).map(|it| it.1)
    }
}
