//! Traces two real nodes. They run in a child process, which has its own environment and may exit.

use std::path::Path;
use std::process::{Command, Output};

use partita_raft_rs::Trace;
use raft::{prelude::*, storage::MemStorage};

struct Node {
    raw: RawNode<MemStorage>,
    trace: Trace,
}

impl Node {
    fn start(id: u64, store: MemStorage) -> Self {
        let config = Config {
            pre_vote: true,
            ..Config::new(id)
        };
        let raw = RawNode::new(&config, store, &slog::Logger::root(slog::Discard, slog::o!())).unwrap();
        let trace = Trace::start(&raw);
        Self { raw, trace }
    }

    fn handle(&mut self, messages: Vec<Message>) -> Vec<Message> {
        let Self { raw, trace } = self;
        messages
            .into_iter()
            .for_each(|message| raw.step(message).unwrap());
        let mut ready = raw.ready();
        trace.ready(raw, &ready);
        let mut sent = Vec::new();
        let mut send =
            |messages: Vec<Message>| sent.extend(messages.into_iter().inspect(|it| trace.send(it)));
        send(ready.take_messages());
        if !ready.snapshot().is_empty() {
            raw.store().wl().apply_snapshot(ready.snapshot().clone()).unwrap();
        }
        raw.store().wl().append(&ready.take_entries()).unwrap();
        raw.store().wl().set_hardstate(raw.raft.hard_state());
        trace.stored(ready.number());
        send(ready.take_persisted_messages());
        let committed = ready.take_committed_entries();
        let mut light = raw.advance(ready);
        trace.advanced(raw);
        send(light.take_messages());
        for entry in committed.iter().chain(light.committed_entries()) {
            trace.applied(entry, entry.index - 1, None);
        }
        raw.advance_apply();
        sent
    }
}

fn settle(leader: &mut Node, follower: &mut Node) {
    (0..6).fold(Vec::new(), |answers, _| follower.handle(leader.handle(answers)));
}

#[test]
fn two_nodes_replicate() {
    let [mut leader, mut follower] =
        [1, 2].map(|id| Node::start(id, MemStorage::new_with_conf_state(([2, 1], []))));
    leader.raw.campaign().unwrap();
    settle(&mut leader, &mut follower);
    leader.raw.propose(Vec::new(), b"hello".to_vec()).unwrap();
    leader
        .raw
        .propose_conf_change(Vec::new(), ConfChange::default())
        .unwrap();
    settle(&mut leader, &mut follower);
    let read = leader.trace.reading();
    leader.raw.ping();
    settle(&mut leader, &mut follower);
    leader.raw.ping();
    follower.raw.request_snapshot().unwrap();
    settle(&mut leader, &mut follower);
    leader.trace.serving(&leader.raw, read, 3);
    let restarted = Node::start(2, follower.raw.store().clone());
    assert_eq!(restarted.raw.raft.raft_log.committed, 3);
}

fn replicate_with_trace(path: &Path) -> Output {
    Command::new(std::env::current_exe().unwrap())
        .args(["--exact", "two_nodes_replicate"])
        .env("PARTITA_TRACE", path)
        .env("PARTITA_NODE", "n\"")
        .output()
        .unwrap()
}

#[test]
fn the_trace_has_each_event_in_order() {
    let path = Path::new(env!("CARGO_TARGET_TMPDIR")).join("two-nodes.jsonl");
    std::fs::write(&path, "").unwrap();
    assert!(replicate_with_trace(&path).status.success());
    assert_eq!(
        std::fs::read_to_string(path).unwrap(),
        include_str!("two-nodes.jsonl")
    );
}

#[test]
fn a_host_gets_the_lines_without_a_file() {
    let node = Node::start(1, MemStorage::new_with_conf_state(([1], [])));
    let (sink, lines) = std::sync::mpsc::channel();
    Trace::start_with("n1", move |line| sink.send(line).unwrap(), &node.raw).reading();
    assert_eq!(
        Vec::from_iter(lines),
        [
            r#"{"n":1,"e":"start","version":1,"node":"n1","term":0,"vote":[0,""],"voters":[1],"entries":[]}"#,
            r#"{"n":1,"e":"read","id":1}"#
        ]
    );
}

#[test]
#[cfg(target_os = "linux")]
fn a_trace_that_cannot_be_written_ends_the_process() {
    for path in [env!("CARGO_TARGET_TMPDIR"), "/dev/full"] {
        let output = replicate_with_trace(Path::new(path));
        assert_eq!(output.status.code(), Some(1));
        assert!(String::from_utf8_lossy(&output.stderr).contains(&format!("can't write the trace: {path}")));
    }
}
