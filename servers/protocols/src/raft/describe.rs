//! The messages as people read them.

use super::message::{Body, Message};
use crate::codec::Encode as _;
use crate::described::{Described, fields};

pub(super) fn message(Message { term, body }: &Message) -> Described {
    let described = match body {
        Body::PreVote { last } => fields!(Control, last),
        Body::PreVoteReply { granted } => fields!(Control, granted),
        Body::RequestVote { last, handover } => fields!(Election, last, handover),
        Body::Vote { granted } => fields!(Election, granted),
        Body::Append {
            previous,
            entries,
            commit,
        } => {
            let entries = (previous.index + 1..).zip(entries);
            fields!(Replication, previous, commit)
                .carrying(entries.map(|(at, it)| (at, format!("term {}", it.term), it.payload.to_string())))
        }
        Body::Appended { matched } => fields!(Replication, matched).acknowledging(0..=*matched),
        Body::Conflict { previous, hint } => fields!(Replication, previous, hint),
        Body::Heartbeat { round, commit } => fields!(Control, round, commit).about(format!("{term}/{round}")),
        Body::HeartbeatReply { round } => fields!(Control, round).about(format!("{term}/{round}")),
        Body::Chunk(chunk) => chunk.described(),
        Body::ChunkWanted { index, offset } => fields!(Replication, index, offset),
        Body::TimeoutNow => fields!(Election),
    };
    described
        .called(body.coded_variant())
        .during(format!("term {term}"))
}
