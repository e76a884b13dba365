// This program shows that VerifyLeader never returns if the follower that it waits for is removed.
package main

import (
	"flag"
	"fmt"
	"io"
	"time"

	"real-bugs/hashicorp-raft/cluster"
)

func main() {
	control := flag.Bool("control", false, "keep the follower")
	flag.Parse()

	a, b := cluster.Start("a", time.Second, io.Discard), cluster.Start("b", time.Minute, io.Discard)
	cluster.Connect(a, b)
	a.Found()
	cluster.Check(a.AddVoter(b.ID, b.Address, 0, 0).Error())

	a.CutOff(b)
	verified := make(chan error)
	go func() { verified <- a.VerifyLeader().Error() }()
	time.Sleep(100 * time.Millisecond)
	if !*control {
		cluster.Check(a.RemoveServer(b.ID, 0, 0).Error())
		fmt.Println("b is removed, and a later VerifyLeader returns", a.VerifyLeader().Error())
	}
	select {
	case err := <-verified:
		fmt.Println("the first VerifyLeader returns:", err)
	case <-time.After(10 * time.Second):
		fmt.Println("BUG: the first VerifyLeader has not returned after 10 s")
	}
}
