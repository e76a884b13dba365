//! The messages as people read them.

use super::ballot::Ballot;
use super::log::Vote;
use super::message::Message;
use crate::codec::Encode as _;
use crate::described::{Described, fields, or_none};

pub(super) fn message(message: &Message) -> Described {
    let era = |ballot: &Ballot| format!("ballot {ballot}");
    let entry = |slot: u64, vote: &Vote| (slot, era(&vote.ballot), vote.value.to_string());
    let described = match message {
        Message::Canvass { chosen } => fields!(Control, chosen),
        Message::Willing {
            willing,
            promised,
            chosen,
        } => fields!(Control, willing, promised = or_none(promised.as_ref()), chosen),
        Message::Prepare { ballot, first, after } => {
            fields!(Election, first, after = or_none(after.as_ref())).during(era(ballot))
        }
        Message::Promise {
            ballot,
            omitted,
            votes,
        } => fields!(Election, omitted, votes = votes.len())
            .during(era(ballot))
            .carrying(votes.iter().map(|(slot, vote)| entry(*slot, vote))),
        Message::Accept {
            ballot,
            first,
            values,
            chosen,
        } => fields!(Replication, first, chosen).during(era(ballot)).carrying(
            (*first..)
                .zip(values)
                .map(|(slot, it)| (slot, era(ballot), it.to_string())),
        ),
        Message::Accepted { ballot, first, last } => fields!(Replication, first, last)
            .during(era(ballot))
            .acknowledging(*first..=*last),
        Message::Preempted { promised } => fields!(Control, promised),
        Message::Heartbeat {
            ballot,
            round,
            chosen,
        }
        | Message::HeartbeatReply {
            ballot,
            round,
            chosen,
        } => fields!(Control, round, chosen)
            .during(era(ballot))
            .about(format!("{ballot}/{round}")),
        Message::Learn { from } => fields!(Replication, from),
        Message::Chosen {
            first,
            votes,
            through,
        } => fields!(Replication, first, through)
            .carrying((*first..).zip(votes).map(|(slot, vote)| entry(slot, vote))),
        Message::Chunk(chunk) => chunk.described(),
        Message::WantChunk { index, offset } => fields!(Replication, index, offset),
        Message::HandOver { ballot } => fields!(Election).during(era(ballot)),
    };
    described.called(message.coded_variant())
}
