// Package cluster runs nodes of hashicorp/raft in one process, on the library's own stores and transport in memory.
package cluster

import (
	"io"
	"log"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// Node has its name as its id and its address.
type Node struct {
	*raft.Raft
	ID      raft.ServerID
	Address raft.ServerAddress
	// Writes counts the commands that the node has applied.
	Writes atomic.Int64

	transport *raft.InmemTransport
}

// Start starts a node that is connected to no other. It begins an election, or steps down, after the timeout.
func Start(name string, timeout time.Duration, logs io.Writer) *Node {
	node := &Node{ID: raft.ServerID(name)}
	node.Address, node.transport = raft.NewInmemTransport(raft.ServerAddress(name))
	config := raft.DefaultConfig()
	config.LocalID, config.LogOutput = node.ID, logs
	config.HeartbeatTimeout, config.ElectionTimeout, config.LeaderLeaseTimeout = timeout, timeout, timeout
	store := raft.NewInmemStore()
	var err error
	node.Raft, err = raft.NewRaft(config, counter{&node.Writes}, store, store, raft.NewInmemSnapshotStore(), node.transport)
	Check(err)
	return node
}

// Found makes this node the only voter of a new cluster, and waits until it leads.
func (n *Node) Found() {
	Check(n.BootstrapCluster(raft.Configuration{Servers: []raft.Server{{ID: n.ID, Address: n.Address}}}).Error())
	AwaitLeader(time.Minute, n)
}

// Connect lets these nodes reach each other.
func Connect(nodes ...*Node) {
	for _, from := range nodes {
		for _, to := range nodes {
			from.transport.Connect(to.Address, to.transport)
		}
	}
}

// CutOff parts this node from the others.
func (n *Node) CutOff(others ...*Node) {
	for _, other := range others {
		n.transport.Disconnect(other.Address)
		other.transport.Disconnect(n.Address)
	}
}

// AwaitLeader returns the first of these nodes that leads, or nil if none does in time.
func AwaitLeader(limit time.Duration, nodes ...*Node) *Node {
	for end := time.Now().Add(limit); time.Now().Before(end); time.Sleep(10 * time.Millisecond) {
		for _, node := range nodes {
			if node.State() == raft.Leader {
				return node
			}
		}
	}
	return nil
}

// Check ends the program on an error.
func Check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

// counter is a state machine for runs that are too short for a snapshot.
type counter struct{ writes *atomic.Int64 }

func (c counter) Apply(*raft.Log) any               { return c.writes.Add(1) }
func (counter) Snapshot() (raft.FSMSnapshot, error) { return nil, raft.ErrNothingNewToSnapshot }
func (counter) Restore(io.ReadCloser) error         { return nil }
