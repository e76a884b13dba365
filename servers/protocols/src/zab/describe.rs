//! The messages as people read them. The index of a transaction is its counter, which begins anew in each epoch.

use super::message::{Body, Message};
use crate::codec::Encode as _;
use crate::described::{Described, fields, or_none};

pub(super) fn message(message: &Message) -> Described {
    match message {
        Message::Notification {
            round,
            vote,
            standing,
        } => fields!(
            Election,
            round,
            standing = or_none(standing.coded_variant()),
            leader = vote.leader,
            epoch = vote.recency.epoch,
            last = vote.recency.last
        )
        .called(Some("Notification")),
        Message::CurrentEpoch { accepted } => fields!(
            Election,
            accepted = accepted.epoch,
            leader = or_none(accepted.leader)
        )
        .called(Some("CurrentEpoch")),
        Message::Epoch { epoch, body } => of_epoch(*epoch, body)
            .called(body.coded_variant())
            .during(format!("epoch {epoch}")),
    }
}

fn of_epoch(epoch: u64, body: &Body) -> Described {
    match body {
        Body::NewEpoch => fields!(Election),
        Body::AckEpoch { recency } => fields!(Election, current = recency.epoch, last = recency.last),
        Body::Truncate { to } => fields!(Election, to),
        Body::Snapshot(chunk) => chunk.described(),
        Body::WantChunk { index, offset } => fields!(Replication, index, offset),
        Body::Propose {
            previous,
            transactions,
            commit,
        } => fields!(Replication, previous, commit).carrying(transactions.iter().map(|it| {
            (
                it.zxid.counter,
                format!("epoch {}", it.zxid.epoch),
                it.payload.to_string(),
            )
        })),
        Body::Ack { last } => fields!(Replication, last).acknowledging(0..=last.counter),
        Body::Lacks { last } | Body::Commit { last } => fields!(Replication, last),
        Body::NewLeader { last } | Body::AckNewLeader { last } => fields!(Election, last),
        Body::UpToDate { commit } => fields!(Replication, commit),
        Body::Ping {
            round,
            commit,
            established,
        } => fields!(Control, round, commit, established).about(format!("{epoch}/{round}")),
        Body::Pong { round } => fields!(Control, round).about(format!("{epoch}/{round}")),
        Body::Sync { number } => fields!(Control, number).about(format!("{epoch}/sync {number}")),
        Body::Synced { number, commit } => {
            fields!(Control, number, commit).about(format!("{epoch}/sync {number}"))
        }
        Body::HandOver { to, round } => fields!(Election, to, round),
    }
}
