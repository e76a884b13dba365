//! The messages of a simulated cluster, each of which is kept for the whole run.

use std::collections::BTreeMap;

use crate::io::Message;

#[derive(Default)]
pub(super) struct Network {
    /// The message with the id 1 comes first.
    sent: Vec<Sent>,
    /// By sender and receiver.
    links: BTreeMap<(u64, u64), Link>,
}

struct Sent {
    message: Message,
    /// Its place among the messages of its link, from 1.
    sequence: u64,
    was_delivered: bool,
}

/// The highest sequence numbers so far.
#[derive(Default)]
struct Link {
    sent: u64,
    delivered: u64,
}

pub(super) struct Delivery<'a> {
    pub message: &'a Message,
    pub arrival: Arrival,
}

#[derive(PartialEq)]
pub(super) enum Arrival {
    Next,
    AfterGap,
    /// This message or a later one has come before.
    Late,
}

impl Network {
    /// Returns the message's id.
    pub fn send(&mut self, message: Message) -> u64 {
        let link = self.links.entry((message.from, message.to)).or_default();
        link.sent += 1;
        self.sent.push(Sent {
            message,
            sequence: link.sent,
            was_delivered: false,
        });
        self.sent.len() as u64
    }

    /// Returns nothing if the message must not come again.
    pub fn deliver(&mut self, id: u64) -> crate::Result<Option<Delivery<'_>>> {
        let place = (id as usize).wrapping_sub(1);
        let sent = self.sent.get_mut(place).ok_or("there is no such message")?;
        if sent.was_delivered && !sent.message.may_repeat {
            return Ok(None);
        }
        sent.was_delivered = true;
        let message = &sent.message;
        let link = self.links.entry((message.from, message.to)).or_default();
        let arrival = match sent.sequence.saturating_sub(link.delivered) {
            0 => Arrival::Late,
            1 => Arrival::Next,
            _ => Arrival::AfterGap,
        };
        link.delivered = link.delivered.max(sent.sequence);
        Ok(Some(Delivery { message, arrival }))
    }

    /// Leaves a gap in each link of a node, since its crash also loses the messages that waited inside it.
    pub fn disconnect(&mut self, node: u64) {
        for (&(from, to), link) in &mut self.links {
            if from == node || to == node {
                link.sent += 1;
            }
        }
    }
}
