// This program shows that a leader without a vote answers ReadIndex alone. It uses only public calls.
package main

import (
	"fmt"
	"io"
	"log"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"

	"example/etcd-raft-bugs/cluster"
)

func main() {
	raft.SetLogger(&raft.DefaultLogger{Logger: log.New(io.Discard, "", 0)})
	fmt.Println("removed:", staleReads(raftpb.ConfChangeRemoveNode, raft.Config{}))
	fmt.Println("demoted:", staleReads(raftpb.ConfChangeAddLearnerNode, raft.Config{}))
	fmt.Println("removed, with CheckQuorum:", staleReads(raftpb.ConfChangeRemoveNode, raft.Config{CheckQuorum: true}))
	fmt.Println("removed, with StepDownOnRemoval:", staleReads(raftpb.ConfChangeRemoveNode, raft.Config{StepDownOnRemoval: true}))
}

// staleReads lets the leader of two voters give up its vote, cuts it off for 1000 ticks, and asks it for a read after each.
func staleReads(change raftpb.ConfChangeType, config raft.Config) string {
	c := cluster.New(config, 1, 2)
	c.Propose(change, 1)
	for range 10 {
		c.DeliverAmong([]uint64{1, 2})
	}

	result := "no stale read"
	for tick := 1; tick <= 1000; tick++ {
		c.Nodes[1].Tick()
		c.Nodes[2].Tick()
		c.Work(2)
		if c.Nodes[2].Status().RaftState == raft.StateLeader {
			cluster.Check(c.Nodes[2].Propose([]byte("write")))
			c.Work(2)
		}
		committed := c.Nodes[2].Status().GetCommit()

		c.Reads = nil
		c.Nodes[1].ReadIndex(fmt.Append(nil, tick))
		c.Work(1)
		if len(c.Reads) > 0 && c.Reads[0].Index < committed {
			result = fmt.Sprintf("stale reads up to tick %d, with the index %d", tick, c.Reads[0].Index)
		}
	}
	return result
}
