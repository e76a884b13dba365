// This program shows three changes of members after which a healthy majority commits nothing any more. It uses only public calls.
package main

import (
	"io"
	"log"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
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
	c := newCluster(careful, 1, 2)
	c.propose(raftpb.ConfChangeRemoveNode, 1)
	c.deliver(1, 2)
	check(c.nodes[1].Propose([]byte("x")))
	c.deliver(2, 1)
	// Node 1 has applied its removal and stepped down. Node 2 misses the commit index and the last entry.
	c.inFlight = nil
	c.rest(1, 2)
	c.print("The leader of two has removed itself, and both nodes are up:", 1, 2)
}

func longerLogMissesTheCommit() {
	c := newCluster(careful, 1, 2, 3, 4)
	c.propose(raftpb.ConfChangeRemoveNode, 4)
	c.deliver(1, 3)
	check(c.nodes[1].Propose([]byte("x")))
	c.deliver(1, 2)
	c.deliver(2, 1)
	c.deliver(3, 1)
	// Node 1 has applied the removal. Only node 3 learns of the commit, from a heartbeat. Then node 1 fails, and node 4 is shut down.
	c.inFlight = nil
	c.nodes[1].Tick()
	c.deliver(1, 3)
	c.inFlight = nil
	c.rest(2, 3)
	c.print("Node 4 is removed, and two of the three voters are up:", 2, 3)
}

func learnerIsAhead(config raft.Config, options string) {
	c := newCluster(config, 1, 2, 3)
	// Node 3 is cut off. It is removed, and node 2 becomes a learner.
	c.propose(raftpb.ConfChangeRemoveNode, 3)
	c.rest(1, 2)
	c.propose(raftpb.ConfChangeAddLearnerNode, 2)
	c.rest(1, 2)
	// Node 3 stands, reaches only node 2, and is then shut down for good.
	check(c.nodes[3].Campaign())
	c.deliver(3, 2)
	c.propose(raftpb.ConfChangeAddNode, 2)
	c.rest(1, 2)
	check(c.nodes[1].Propose([]byte("x")))
	c.rest(1, 2)
	c.print(options+", a learner is promoted after a removed node has asked for its vote:", 1, 2)
}
