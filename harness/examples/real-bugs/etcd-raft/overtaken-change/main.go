// This program gives a follower a snapshot while it handles a Ready with a change of members. It uses only public calls.
package main

import (
	"context"
	"fmt"
	"io"
	"log"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"
)

const leader, follower, term uint64 = 1, 2, 1

func main() {
	raft.SetLogger(&raft.DefaultLogger{Logger: log.New(io.Discard, "", 0)})
	storage := raft.NewMemoryStorage()
	check(storage.ApplySnapshot(snapshotAt(1)))
	check(storage.SetHardState(&raftpb.HardState{Term: new(term), Commit: new(uint64(1))}))
	node := raft.RestartNode(&raft.Config{
		ID: follower, Storage: storage, ElectionTick: 10, HeartbeatTick: 1, MaxSizePerMsg: 4096, MaxInflightMsgs: 256,
	})
	receive := func(message *raftpb.Message) {
		message.From, message.To, message.Term = new(leader), new(follower), new(term)
		check(node.Step(context.Background(), message))
	}

	// Entry 2 adds node 4, and is committed.
	addition := &raftpb.ConfChange{Type: raftpb.ConfChangeAddNode.Enum(), NodeId: new(uint64(4))}
	data, err := proto.Marshal(addition)
	check(err)
	receive(&raftpb.Message{
		Type: raftpb.MsgApp.Enum(), Index: new(uint64(1)), LogTerm: new(term), Commit: new(uint64(2)),
		Entries: []*raftpb.Entry{{Index: new(uint64(2)), Term: new(term), Type: raftpb.EntryConfChange.Enum(), Data: data}},
	})
	ready := <-node.Ready()

	// The follower's disk is slow. Meanwhile the cluster removes node 4 again, and the leader sends a snapshot.
	receive(&raftpb.Message{Type: raftpb.MsgSnap.Enum(), Snapshot: snapshotAt(9)})

	// The follower goes on as the README says.
	check(storage.Append(ready.Entries))
	for range ready.CommittedEntries {
		node.ApplyConfChange(addition)
	}
	node.Advance()
	ready = <-node.Ready()
	check(storage.ApplySnapshot(ready.Snapshot))
	node.Advance()

	fmt.Println("the snapshot has the voters", ready.Snapshot.GetMetadata().GetConfState().GetVoters())
	fmt.Println("the node uses the voters", node.Status().Config.Voters)
}

func snapshotAt(index uint64) *raftpb.Snapshot {
	members := &raftpb.ConfState{Voters: []uint64{1, 2, 3}}
	return &raftpb.Snapshot{Metadata: &raftpb.SnapshotMetadata{Index: &index, Term: new(term), ConfState: members}}
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
