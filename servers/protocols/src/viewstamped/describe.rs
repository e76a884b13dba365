//! The messages as people read them.

use super::log::{Entry, Operation};
use super::message::{Body, Message, NewState};
use crate::codec::Encode as _;
use crate::config::listed;
use crate::described::{Described, fields, or_none};
use crate::store;

pub(super) fn message(Message { view, body }: &Message) -> Described {
    let described = match body {
        Body::Prepare {
            first,
            entries,
            commit,
        } => fields!(Replication, first, commit).carrying(numbered(*first, entries)),
        Body::PrepareOk { op } => fields!(Replication, op).acknowledging(0..=*op),
        Body::Commit { round, op, commit } => {
            fields!(Control, round, op, commit).about(format!("{view}/{round}"))
        }
        Body::CommitOk { round, op, nonce } => {
            fields!(Control, round, op, nonce = or_none(*nonce)).about(format!("{view}/{round}"))
        }
        Body::StartViewChange { wanted } => fields!(Control, wanted),
        Body::DoViewChange {
            normal_view,
            previous,
            entries,
            commit,
        } => fields!(Election, normal_view, previous, commit).carrying(numbered(previous.op + 1, entries)),
        Body::StartView {
            previous,
            entries,
            commit,
        } => fields!(Election, previous, commit).carrying(numbered(previous.op + 1, entries)),
        Body::GetState { commit, outline } => {
            let outline = Vec::from_iter(outline.iter().map(ToString::to_string)).join("; ");
            fields!(Replication, commit, outline = format!("[{outline}]"))
        }
        Body::NewState(NewState {
            previous,
            entries,
            last,
            start,
            commit,
        }) => fields!(Replication, previous, last, start = or_none(*start), commit)
            .carrying(numbered(previous.op + 1, entries)),
        Body::GetSnapshot { index, offset } => fields!(Replication, index, offset),
        Body::Snapshot(chunk) => chunk.described(),
        Body::Recovery { nonce, waits } => fields!(Control, nonce, waits).about(nonce),
        Body::RecoveryResponse { nonce, condition } => {
            fields!(Control, nonce, condition = or_none(condition.coded_variant())).about(nonce)
        }
        Body::StartEpoch { group } => {
            fields!(Election, epoch = group.epoch, members = listed(&group.members))
        }
        Body::EpochStarted => fields!(Election),
        Body::OldLog { normal_view, op } => fields!(Control, normal_view, op),
    };
    described.called(body.coded_variant()).during(view.to_string())
}

fn numbered(first: u64, entries: &[Entry]) -> impl Iterator<Item = (u64, String, String)> {
    (first..).zip(entries).map(|(op, it)| {
        let text = match &it.operation {
            Operation::Command(command) => store::text(command),
            Operation::Reconfiguration(group) => format!("members {}", listed(&group.members)),
        };
        (op, it.view.to_string(), text)
    })
}
