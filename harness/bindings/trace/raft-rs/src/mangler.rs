//! Delays and repeats single messages.

use std::hash::{BuildHasher, RandomState};
use std::time::{Duration, Instant};

use raft::prelude::{Message, MessageType};

/// A message comes up to so much later, which is several elections in a cluster that is set up for tests.
const LATEST_MS: u64 = 1_500;
/// Each message of a leader puts off the election of its successor, before which a late answer can do no harm.
const LATEST_FROM_LEADER_MS: u64 = 150;
/// One in this many messages that come late does not also come in time. With more, a cluster would hardly keep a leader.
const DELAYED_ONE_IN: u64 = 6;

/// Lets some messages of peers come up to 1.5 s late, and most of those also in time. Raft must bear that, but TCP hides it
/// from the faults of a network.
pub struct Mangler {
    tenths: u64,
    late: Vec<(Instant, Message)>,
}

impl Mangler {
    /// A mangler that hits this many tenths of the messages.
    pub fn new(tenths: u64) -> Self {
        Self {
            tenths,
            late: Vec::new(),
        }
    }

    /// Takes a message that has arrived, and returns it if it is to be stepped now.
    pub fn arrive(&mut self, message: Message) -> Option<Message> {
        // A forwarded proposal that came twice would rightly be applied twice.
        if message.get_msg_type() == MessageType::MsgPropose || draw(10) >= self.tenths {
            return Some(message);
        }
        let latest_ms = match message.get_msg_type() {
            MessageType::MsgAppend | MessageType::MsgHeartbeat | MessageType::MsgSnapshot => {
                LATEST_FROM_LEADER_MS
            }
            _ => LATEST_MS,
        };
        let due = Instant::now() + Duration::from_millis(draw(latest_ms));
        self.late.push((due, message.clone()));
        (draw(DELAYED_ONE_IN) > 0).then_some(message)
    }

    /// The late messages that are to be stepped now. Ask at least once in a tick.
    pub fn due(&mut self) -> impl Iterator<Item = Message> {
        let now = Instant::now();
        self.late.extract_if(.., move |it| it.0 <= now).map(|it| it.1)
    }
}

fn draw(below: u64) -> u64 {
    RandomState::new().hash_one(()) % below
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_message_comes_late_and_most_also_in_time_but_no_proposal_twice() {
        let mut mangler = Mangler::new(10);
        let of_type = |kind| {
            let mut message = Message::default();
            message.set_msg_type(kind);
            message
        };
        assert!(mangler.arrive(of_type(MessageType::MsgPropose)).is_some());
        let in_time = (0..600).filter_map(|_| mangler.arrive(of_type(MessageType::MsgAppend)));
        assert!((400..600).contains(&in_time.count()));
        std::thread::sleep(Duration::from_millis(LATEST_FROM_LEADER_MS));
        assert_eq!(mangler.due().count(), 600);
    }
}
