// This program shows that VerifyLeader counts the answers of nonvoters.
package main

import (
	"flag"
	"fmt"
	"io"
	"time"

	"real-bugs/hashicorp-raft/cluster"
)

func main() {
	control := flag.Bool("control", false, "cut the old leader off from the nonvoter too")
	flag.Parse()

	// The long timeout of a stands in for a pause or a slow clock. It keeps a from stepping down before its successor has written.
	a := cluster.Start("a", 5*time.Second, io.Discard)
	b, c := cluster.Start("b", 300*time.Millisecond, io.Discard), cluster.Start("c", 300*time.Millisecond, io.Discard)
	nonvoter := cluster.Start("d", time.Second, io.Discard)
	cluster.Connect(a, b, c, nonvoter)
	a.Found()
	cluster.Check(a.AddVoter(b.ID, b.Address, 0, 0).Error())
	cluster.Check(a.AddVoter(c.ID, c.Address, 0, 0).Error())
	cluster.Check(a.AddNonvoter(nonvoter.ID, nonvoter.Address, 0, 0).Error())
	cluster.Check(a.Barrier(0).Error())
	time.Sleep(200 * time.Millisecond)

	a.CutOff(b, c)
	nonvoter.CutOff(b, c)
	if *control {
		a.CutOff(nonvoter)
	}
	successor := cluster.AwaitLeader(time.Minute, b, c)
	cluster.Check(successor.Apply(nil, 0).Error())
	fmt.Println("the successor has committed a write")

	if err := a.VerifyLeader().Error(); err != nil {
		fmt.Println("the old leader refuses to read:", err)
	} else {
		fmt.Println("BUG: VerifyLeader succeeds at the old leader, which has applied", a.Writes.Load(), "writes")
	}
}
