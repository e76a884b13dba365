// This program shows three changes of members after which a healthy majority commits nothing any more. It uses only public calls.
package main

import (
	"io"
	"log"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"

	"example/etcd-raft-bugs/cluster"
)

var careful = raft.Config{PreVote: true, CheckQuorum: true, StepDownOnRemoval: true}

func main() {
	raft.SetLogger(&raft.DefaultLogger{Logger: log.New(io.Discard, "", 0)})
	leaderOfTwoLeaves()
	longerLogMissesTheCommit()
	learnerIsAhead(raft.Config{}, "With the default options")
	learnerIsAhead(careful, "With PreVote and CheckQuorum")
}

func leaderOfTwoLeaves() {
	c := cluster.New(careful, 1, 2)
	c.Propose(raftpb.ConfChangeRemoveNode, 1)
	c.Deliver(1, 2)
	cluster.Check(c.Nodes[1].Propose([]byte("x")))
	c.Deliver(2, 1)
	// Node 1 has applied its removal and stepped down. Node 2 misses the commit index and the last entry.
	c.InFlight = nil
	c.Rest(1, 2)
	c.Print("The leader of two has removed itself, and both nodes are up:", 1, 2)
}

func longerLogMissesTheCommit() {
	c := cluster.New(careful, 1, 2, 3, 4)
	c.Propose(raftpb.ConfChangeRemoveNode, 4)
	c.Deliver(1, 3)
	cluster.Check(c.Nodes[1].Propose([]byte("x")))
	c.Deliver(1, 2)
	c.Deliver(2, 1)
	c.Deliver(3, 1)
	// Node 1 has applied the removal. Only node 3 learns of the commit, from a heartbeat. Then node 1 fails, and node 4 is shut down.
	c.InFlight = nil
	c.Nodes[1].Tick()
	c.Deliver(1, 3)
	c.InFlight = nil
	c.Rest(2, 3)
	c.Print("Node 4 is removed, and two of the three voters are up:", 2, 3)
}

func learnerIsAhead(config raft.Config, options string) {
	c := cluster.New(config, 1, 2, 3)
	// Node 3 is cut off. It is removed, and node 2 becomes a learner.
	c.Propose(raftpb.ConfChangeRemoveNode, 3)
	c.Rest(1, 2)
	c.Propose(raftpb.ConfChangeAddLearnerNode, 2)
	c.Rest(1, 2)
	// Node 3 stands, reaches only node 2, and is then shut down for good.
	cluster.Check(c.Nodes[3].Campaign())
	c.Deliver(3, 2)
	c.Propose(raftpb.ConfChangeAddNode, 2)
	c.Rest(1, 2)
	cluster.Check(c.Nodes[1].Propose([]byte("x")))
	c.Rest(1, 2)
	c.Print(options+", a learner is promoted after a removed node has asked for its vote:", 1, 2)
}
