package main

import (
	"fmt"
	"log"
	"slices"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"
)

// cluster delivers a message only when it is told to.
type cluster struct {
	nodes    map[uint64]*raft.RawNode
	storages map[uint64]*raft.MemoryStorage
	inFlight []*raftpb.Message
}

// newCluster returns a cluster that node 1 leads.
func newCluster(config raft.Config, voters ...uint64) *cluster {
	c := &cluster{nodes: map[uint64]*raft.RawNode{}, storages: map[uint64]*raft.MemoryStorage{}}
	for _, id := range voters {
		storage, one := raft.NewMemoryStorage(), new(uint64(1))
		metadata := &raftpb.SnapshotMetadata{Index: one, Term: one, ConfState: &raftpb.ConfState{Voters: voters}}
		check(storage.ApplySnapshot(&raftpb.Snapshot{Metadata: metadata}))
		check(storage.SetHardState(&raftpb.HardState{Term: one, Commit: one}))
		config.ID, config.Storage = id, storage
		config.ElectionTick, config.HeartbeatTick, config.MaxSizePerMsg, config.MaxInflightMsgs = 10, 1, 4096, 256
		node, err := raft.NewRawNode(new(config))
		check(err)
		c.nodes[id], c.storages[id] = node, storage
	}
	check(c.nodes[1].Campaign())
	for range 10 {
		c.deliverAmong(voters)
	}
	return c
}

func (c *cluster) propose(change raftpb.ConfChangeType, id uint64) {
	check(c.nodes[1].ProposeConfChange(&raftpb.ConfChange{Type: &change, NodeId: &id}))
}

// work handles each Ready as the README says.
func (c *cluster) work(id uint64) {
	for node := c.nodes[id]; node.HasReady(); {
		ready := node.Ready()
		check(c.storages[id].Append(ready.Entries))
		if !raft.IsEmptyHardState(ready.HardState) {
			check(c.storages[id].SetHardState(ready.HardState))
		}
		c.inFlight = append(c.inFlight, ready.Messages...)
		for _, entry := range ready.CommittedEntries {
			if entry.GetType() == raftpb.EntryConfChange {
				change := new(raftpb.ConfChange)
				check(proto.Unmarshal(entry.GetData(), change))
				node.ApplyConfChange(change)
			}
		}
		node.Advance(ready)
	}
}

func (c *cluster) deliver(from, to uint64) {
	c.work(from)
	c.inFlight = slices.DeleteFunc(c.inFlight, func(message *raftpb.Message) bool {
		arrives := message.GetFrom() == from && message.GetTo() == to
		if arrives {
			// The library refuses the answers of nodes that it does not know.
			_ = c.nodes[to].Step(proto.CloneOf(message))
		}
		return arrives
	})
	c.work(to)
}

func (c *cluster) deliverAmong(ids []uint64) {
	for _, from := range ids {
		for _, to := range ids {
			c.deliver(from, to)
		}
	}
}

// rest lets a hundred election timeouts pass, in which these nodes lose no message.
func (c *cluster) rest(ids ...uint64) {
	for range 1000 {
		for _, id := range ids {
			c.nodes[id].Tick()
		}
		c.deliverAmong(ids)
	}
}

func (c *cluster) print(title string, ids ...uint64) {
	fmt.Println(title)
	for _, id := range ids {
		status := c.nodes[id].Status()
		last, err := c.storages[id].LastIndex()
		check(err)
		fmt.Printf("  node %d: %v in term %d, voters %v, commit index %d, last index %d\n",
			id, status.RaftState, status.GetTerm(), status.Config.Voters, status.GetCommit(), last)
	}
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
