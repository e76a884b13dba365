// This program shows that a snapshot which comes again takes acknowledged entries out of a monotonic log. It plays the leader itself.
package main

import (
	"flag"
	"fmt"

	"github.com/hashicorp/raft"

	"real-bugs/hashicorp-raft/cluster"
)

type store struct {
	raft.LogStore
	isMonotonic bool
}

func (s store) IsMonotonic() bool { return s.isMonotonic }

func main() {
	control := flag.Bool("control", false, "use a log that is not monotonic")
	flag.Parse()

	logs := store{raft.NewInmemStore(), !*control}
	follower := cluster.StartFollower(logs, raft.DefaultConfig().TrailingLogs)
	follower.SendSnapshot(9)
	follower.SendEntries(10, 12, 9)
	follower.SendSnapshot(9)
	if err := logs.GetLog(12, new(raft.Log)); err != nil {
		fmt.Println("BUG: the follower has acknowledged entry 12, and its store now says:", err)
	} else {
		fmt.Println("the follower still has entry 12")
	}
}
