//! A leader panics after it has applied its own removal, in `on_persist_entries` or in `maybe_commit`.

use std::mem::take;
use std::panic;

use protobuf::Message as _;
use raft::prelude::{ConfChange, ConfChangeType, MessageType};
use raft_rs_bugs::Cluster;

fn main() {
    panic::set_hook(Box::new(|panic| {
        let place = panic.location().unwrap();
        println!(
            "panic at {}:{}",
            place.file().rsplit('/').next().unwrap(),
            place.line()
        );
    }));
    let cases: [(&str, fn()); 3] = [
        ("a write is stored after the removal", write_is_stored_later),
        ("a write is committed after the removal", write_is_committed_later),
        ("no write is under way", || removal_under_way().deliver(|_| true)),
    ];
    for (name, case) in cases {
        print!("{name}: ");
        if panic::catch_unwind(case).is_ok() {
            println!("no panic");
        }
    }
}

/// The followers have stored the removal of the leader, and their acknowledgements are on their way.
fn removal_under_way() -> Cluster {
    let mut cluster = Cluster::new(3);
    cluster.node(1).propose_change(ConfChangeType::RemoveNode, 1);
    cluster.deliver(|message| message.msg_type == MessageType::MsgAppend);
    cluster
}

fn write_is_stored_later() {
    let mut cluster = removal_under_way();
    cluster.node(1).propose("write");
    for acknowledgement in take(&mut cluster.network) {
        cluster.node(1).raw.step(acknowledgement).unwrap();
    }

    // The library's front page has this order: apply the committed entries, append the new ones, and advance.
    let leader = &mut cluster.node(1).raw;
    let mut ready = leader.ready();
    for removal in ready.take_committed_entries() {
        leader
            .apply_conf_change(&ConfChange::parse_from_bytes(&removal.data).unwrap())
            .unwrap();
    }
    leader.store().wl().append(ready.entries()).unwrap();
    leader.store().wl().set_hardstate(ready.hs().unwrap().clone());
    leader.advance(ready);
}

fn write_is_committed_later() {
    let mut cluster = removal_under_way();
    cluster.node(1).propose("write");
    cluster.deliver(|_| true);
}
