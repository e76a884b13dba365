//! Keeps the bugs of OmniPaxos 0.2.4 away, mostly by looking at messages before the library gets them.

use omnipaxos::messages::sequence_paxos::PaxosMsg;
use omnipaxos::storage::{Snapshot, SnapshotType};
use partita_host::Lists;

use crate::command::{Command, EncodedLists};

/// A node that has promised a higher ballot than the leader's is left out until the next election. So after this
/// many election timeouts without a leader, it stands itself.
pub const REJOIN_TIMEOUTS: u64 = 10;

/// A delta begins where the receiver's decided log ends, but the library adds it to another state than that.
pub fn merge_delta(message: &mut PaxosMsg<Command>, lists: &Lists, decided: usize) {
    let sync = match message {
        PaxosMsg::AcceptSync(accept) => Some(&mut accept.log_sync),
        PaxosMsg::Promise(promise) => promise.log_sync.as_mut(),
        _ => None,
    };
    if let Some(sync) = sync
        && let Some(SnapshotType::Delta(delta)) = &sync.decided_snapshot
    {
        let mut complete = EncodedLists::of(lists, decided);
        complete.merge(delta.clone());
        sync.decided_snapshot = Some(SnapshotType::Complete(complete));
    }
}

/// Whether it answers an earlier promise, which the follower made when it had decided less.
pub fn is_stale_sync(message: &PaxosMsg<Command>, decided: usize) -> bool {
    let PaxosMsg::AcceptSync(accept) = message else {
        return false;
    };
    let sync = &accept.log_sync;
    match &sync.decided_snapshot {
        Some(SnapshotType::Delta(delta)) => sync.sync_idx < decided + delta.slots(),
        _ => sync.sync_idx < decided,
    }
}

/// Whether it makes a leader discard the sender's promise. In its prepare phase, the leader then still adopts the
/// snapshot of that promise, but not its decided index. A follower that needs a `Prepare` asks for it again.
pub fn withdraws_promise(message: &PaxosMsg<Command>) -> bool {
    matches!(message, PaxosMsg::PrepareReq(_) | PaxosMsg::NotAccepted(_))
}

/// Whether it tells of entries or decisions that the follower lacks. A follower that is past its prepare phase
/// ignores it, and would notice the gap only with the next write.
pub fn is_newer_sync(message: &PaxosMsg<Command>, accepted: usize, decided: usize) -> bool {
    let PaxosMsg::AcceptSync(accept) = message else {
        return false;
    };
    accept.decided_idx > decided || accept.log_sync.sync_idx + accept.log_sync.suffix.len() > accepted
}
