package main

import (
	"encoding/json"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"
)

func (n *node) apply(entries []*raftpb.Entry) {
	if len(entries) == 0 {
		return
	}
	n.outside.mayStall()
	n.applyInMemory(entries)
	// A stopped Node has returned no members.
	if n.durableState && len(n.members.GetVoters()) > 0 {
		n.outside.keepState(&raftpb.Snapshot{Metadata: &raftpb.SnapshotMetadata{Index: new(n.applied), ConfState: n.members}, Data: n.state.encode()})
	}
}

func (n *node) applyInMemory(entries []*raftpb.Entry) {
	n.mutex.Lock()
	defer n.mutex.Unlock()
	for _, entry := range entries {
		n.tracer.Applying(entry, n.applied)
		n.applied = entry.GetIndex()
		switch {
		case entry.GetType() == raftpb.EntryConfChange:
			n.applyChange(entry, decoded(entry, new(raftpb.ConfChange)))
		case entry.GetType() == raftpb.EntryConfChangeV2:
			n.applyChange(entry, decoded(entry, new(raftpb.ConfChangeV2)))
		case len(entry.GetData()) > 0:
			id, list := n.state.apply(entry.GetData())
			if results, ok := n.proposals[id]; ok {
				delete(n.proposals, id)
				results <- list
			}
		}
	}
	n.answerReads()
}

func decoded[Change proto.Message](entry *raftpb.Entry, change Change) Change {
	check(proto.Unmarshal(entry.GetData(), change))
	return change
}

func (n *node) applyChange(entry *raftpb.Entry, change raftpb.ConfChangeI) {
	before := len(n.allMembers())
	// Only the changes that StartNode writes are of the older type, and have no context.
	isFounding := entry.GetType() == raftpb.EntryConfChange && len(change.AsV2().GetContext()) == 0
	change = change.AsV2()
	// A forwarded proposal can come late, when it no longer fits the members. The README says to cancel it so.
	if steps := change.AsV2().GetChanges(); n.objection(steps...) != nil {
		for _, step := range steps {
			step.NodeId = new(raft.None)
		}
	}
	n.members = n.tracer.ApplyConfChange(n.raft, entry, change)
	n.hasNewMember = n.hasNewMember || len(n.allMembers()) > before && !isFounding
	for _, step := range change.AsV2().GetChanges() {
		if step.GetType() == raftpb.ConfChangeRemoveNode && step.GetNodeId() != raft.None {
			n.state.Retired = append(n.state.Retired, step.GetNodeId())
		}
	}
	n.announceMembers()
}

// install takes a snapshot from the leader, unless it is empty.
func (n *node) install(snapshot *raftpb.Snapshot) {
	if raft.IsEmptySnap(snapshot) {
		return
	}
	n.mutex.Lock()
	defer n.mutex.Unlock()
	n.restore(snapshot)
	n.logger.Infof("installed a snapshot at index %d", n.applied)
	n.announceMembers()
	n.answerReads()
}

func (n *node) restore(snapshot *raftpb.Snapshot) {
	metadata := snapshot.GetMetadata()
	n.state, n.members, n.applied, n.snapshotIndex = newState(), metadata.GetConfState(), metadata.GetIndex(), metadata.GetIndex()
	if !raft.IsEmptySnap(snapshot) {
		check(json.Unmarshal(snapshot.GetData(), n.state))
	}
}

// snapshotIfDue also takes one for a new member, which refuses any snapshot that does not list it.
func (n *node) snapshotIfDue() {
	var isDue bool
	n.locked(func() { isDue = n.hasNewMember || n.applied >= n.snapshotIndex+n.snapshotEvery })
	if isDue {
		n.withStorage(n.takeSnapshot)
	}
}

// takeSnapshot must run inside withStorage.
func (n *node) takeSnapshot() {
	// A snapshot from the leader may be stored already, and wait to be installed. A stopped Node has returned no members.
	if n.applied <= must(n.storage.Snapshot()).GetMetadata().GetIndex() || len(n.members.GetVoters()) == 0 {
		return
	}
	n.tracer.Captured(n.applied)
	snapshot := must(n.storage.CreateSnapshot(n.applied, n.members, n.state.encode()))
	n.storage.rewrite()
	n.tracer.SavedSnapshot(snapshot)
	n.tracer.Compacted(n.applied)
	// Some entries stay in memory, so that a follower which is a little behind needs no snapshot.
	if kept := n.snapshotEvery / 2; n.applied >= must(n.storage.FirstIndex())+kept {
		check(n.storage.Compact(n.applied - kept))
	}
	n.mutex.Lock()
	defer n.mutex.Unlock()
	n.snapshotIndex, n.hasNewMember = n.applied, false
}
