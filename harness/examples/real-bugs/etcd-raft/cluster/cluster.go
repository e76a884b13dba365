// Package cluster runs nodes of etcd-io/raft in memory, whose messages a program delivers by hand.
package cluster

import (
	"fmt"
	"log"
	"slices"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"
)

// Cluster delivers a message only when it is told to.
type Cluster struct {
	Nodes    map[uint64]*raft.RawNode
	InFlight []*raftpb.Message
	// Reads has the reads that the library has confirmed.
	Reads []raft.ReadState

	storages map[uint64]*raft.MemoryStorage
}

// New returns a cluster that node 1 leads.
func New(config raft.Config, voters ...uint64) *Cluster {
	c := &Cluster{Nodes: map[uint64]*raft.RawNode{}, storages: map[uint64]*raft.MemoryStorage{}}
	for _, id := range voters {
		storage, one := raft.NewMemoryStorage(), new(uint64(1))
		metadata := &raftpb.SnapshotMetadata{Index: one, Term: one, ConfState: &raftpb.ConfState{Voters: voters}}
		Check(storage.ApplySnapshot(&raftpb.Snapshot{Metadata: metadata}))
		Check(storage.SetHardState(&raftpb.HardState{Term: one, Commit: one}))
		config.ID, config.Storage = id, storage
		config.ElectionTick, config.HeartbeatTick, config.MaxSizePerMsg, config.MaxInflightMsgs = 10, 1, 4096, 256
		node, err := raft.NewRawNode(new(config))
		Check(err)
		c.Nodes[id], c.storages[id] = node, storage
	}
	Check(c.Nodes[1].Campaign())
	for range 10 {
		c.DeliverAmong(voters)
	}
	return c
}

// Propose asks node 1 for a change of members.
func (c *Cluster) Propose(change raftpb.ConfChangeType, id uint64) {
	Check(c.Nodes[1].ProposeConfChange(&raftpb.ConfChange{Type: &change, NodeId: &id}))
}

// Work handles each Ready as the README says.
func (c *Cluster) Work(id uint64) {
	for node := c.Nodes[id]; node.HasReady(); {
		ready := node.Ready()
		Check(c.storages[id].Append(ready.Entries))
		if !raft.IsEmptyHardState(ready.HardState) {
			Check(c.storages[id].SetHardState(ready.HardState))
		}
		c.InFlight = append(c.InFlight, ready.Messages...)
		c.Reads = append(c.Reads, ready.ReadStates...)
		for _, entry := range ready.CommittedEntries {
			if entry.GetType() == raftpb.EntryConfChange {
				change := new(raftpb.ConfChange)
				Check(proto.Unmarshal(entry.GetData(), change))
				node.ApplyConfChange(change)
			}
		}
		node.Advance(ready)
	}
}

// Deliver hands over all that one node has sent to another.
func (c *Cluster) Deliver(from, to uint64) {
	c.Work(from)
	c.InFlight = slices.DeleteFunc(c.InFlight, func(message *raftpb.Message) bool {
		arrives := message.GetFrom() == from && message.GetTo() == to
		if arrives {
			// The library refuses the answers of nodes that it does not know.
			_ = c.Nodes[to].Step(proto.CloneOf(message))
		}
		return arrives
	})
	c.Work(to)
}

// DeliverAmong delivers once for each pair of these nodes.
func (c *Cluster) DeliverAmong(ids []uint64) {
	for _, from := range ids {
		for _, to := range ids {
			c.Deliver(from, to)
		}
	}
}

// Rest lets a hundred election timeouts pass, in which these nodes lose no message.
func (c *Cluster) Rest(ids ...uint64) {
	for range 1000 {
		for _, id := range ids {
			c.Nodes[id].Tick()
		}
		c.DeliverAmong(ids)
	}
}

// Print shows the state of these nodes.
func (c *Cluster) Print(title string, ids ...uint64) {
	fmt.Println(title)
	for _, id := range ids {
		status := c.Nodes[id].Status()
		last, err := c.storages[id].LastIndex()
		Check(err)
		fmt.Printf("  node %d: %v in term %d, voters %v, commit index %d, last index %d\n",
			id, status.RaftState, status.GetTerm(), status.Config.Voters, status.GetCommit(), last)
	}
}

// Check ends the program on an error.
func Check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
