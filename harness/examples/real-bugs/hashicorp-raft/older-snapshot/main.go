// This program shows that a follower installs a snapshot which is older than its own, and then panics. It plays the leader itself.
package main

import (
	"flag"

	"github.com/hashicorp/raft"

	"real-bugs/hashicorp-raft/cluster"
)

func main() {
	control := flag.Bool("control", false, "send no snapshot")
	flag.Parse()

	follower := cluster.StartFollower(raft.NewInmemStore(), 0)
	follower.SendEntries(2, 17, 16)
	cluster.Check(follower.Snapshot().Error())
	follower.SendEntries(17, 17, 16)
	if !*control {
		follower.SendSnapshot(9)
	}
	follower.SendEntries(18, 18, 17)
}
