package main

import (
	"encoding/json"
	"log"
	"sync"
	"time"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	rafttrace "partita/trace/etcd-raft"
)

const tick = 30 * time.Millisecond

// node belongs to the goroutine of run. Others reach it through do.
type node struct {
	raft     *raft.RawNode
	tracer   *rafttrace.Tracer
	storage  *storage
	tasks    chan func()
	outboxes map[uint64]chan *raftpb.Message
	// This maps a command's id to the channel for its result, and any goroutine may use it.
	waiting sync.Map

	state                  *state
	members                *raftpb.ConfState
	applied, snapshotIndex uint64
}

func newNode(storage *storage) *node {
	n := &node{storage: storage, tasks: make(chan func(), 256)}
	n.restore(must(storage.Snapshot()))
	config := &raft.Config{
		ID: storage.id, Storage: storage, Applied: n.applied,
		ElectionTick: 10, HeartbeatTick: 1, PreVote: *preVote, CheckQuorum: true, StepDownOnRemoval: true,
		MaxSizePerMsg: *batch, MaxInflightMsgs: 64,
		// A follower then refuses a proposal, so the client knows that nothing happened.
		DisableProposalForwarding: true,
	}
	n.tracer = rafttrace.Start(config)
	n.raft = must(raft.NewRawNode(config))
	return n
}

// do runs a task in the node's goroutine, and waits for it.
func (n *node) do(task func()) {
	done := make(chan struct{})
	n.tasks <- func() {
		task()
		close(done)
	}
	<-done
}

func (n *node) run() {
	ticks := time.Tick(tick)
	for {
		for n.raft.HasReady() {
			n.handle(n.raft.Ready())
		}
		select {
		case <-ticks:
			n.raft.Tick()
		case task := <-n.tasks:
			task()
			// All that has queued up shares the next sync.
			for range len(n.tasks) {
				(<-n.tasks)()
			}
		}
	}
}

func (n *node) handle(ready raft.Ready) {
	synced := n.storage.save(ready)
	n.tracer.Saved(ready, synced)
	n.tracer.Sending(ready.Messages)
	dropped := n.send(ready.Messages)
	if !raft.IsEmptySnap(ready.Snapshot) {
		n.restore(ready.Snapshot)
		log.Printf("installed a snapshot at index %d", n.applied)
	}
	membersBefore := n.members
	for _, entry := range ready.CommittedEntries {
		n.apply(entry)
	}
	n.raft.Advance(ready)
	n.reportDelivery(dropped, false)
	// A new member refuses any snapshot that does not list it, so a change of members needs a new one.
	if n.members != membersBefore || n.applied-n.snapshotIndex >= *snapshotEvery {
		n.takeSnapshot()
	}
}

func (n *node) apply(entry *raftpb.Entry) {
	n.tracer.Applying(entry, n.applied)
	n.applied = entry.GetIndex()
	switch {
	case entry.GetType() == raftpb.EntryConfChangeV2:
		change := new(raftpb.ConfChangeV2)
		check(proto.Unmarshal(entry.GetData(), change))
		n.members = n.tracer.ApplyConfChange(n.raft, entry, change)
		for _, step := range change.GetChanges() {
			if step.GetType() == raftpb.ConfChangeRemoveNode {
				n.state.Retired = append(n.state.Retired, step.GetNodeId())
			}
		}
	case len(entry.GetData()) > 0:
		id, result := n.state.apply(entry.GetData())
		if client, ok := n.waiting.LoadAndDelete(id); ok {
			client.(chan any) <- result
		}
	}
}

func (n *node) restore(snapshot *raftpb.Snapshot) {
	metadata := snapshot.GetMetadata()
	n.state, n.members, n.applied, n.snapshotIndex = newState(), metadata.GetConfState(), metadata.GetIndex(), metadata.GetIndex()
	if !raft.IsEmptySnap(snapshot) {
		check(json.Unmarshal(snapshot.GetData(), n.state))
	}
}

func (n *node) takeSnapshot() {
	if n.applied == n.snapshotIndex {
		return
	}
	n.tracer.Captured(n.applied)
	snapshot := must(n.storage.CreateSnapshot(n.applied, n.members, n.state.encode()))
	n.storage.rewrite()
	n.tracer.SavedSnapshot(snapshot)
	n.tracer.Compacted(n.applied)
	n.snapshotIndex = n.applied
	// Some entries stay in memory, so that a follower which is a little behind needs no snapshot.
	if kept := *snapshotEvery / 2; n.applied >= must(n.storage.FirstIndex())+kept {
		check(n.storage.Compact(n.applied - kept))
	}
}
