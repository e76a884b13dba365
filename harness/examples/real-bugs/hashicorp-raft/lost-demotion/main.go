// This program shows that two voters elect nobody after their leader was cut off while it demoted itself.
package main

import (
	"flag"
	"fmt"
	"io"
	"time"

	"real-bugs/hashicorp-raft/cluster"
)

const timeout = 500 * time.Millisecond

func main() {
	control := flag.Bool("control", false, "lose a write instead of the demotion")
	flag.Parse()

	a, b := cluster.Start("a", timeout, io.Discard), cluster.Start("b", timeout, io.Discard)
	cluster.Connect(a, b)
	a.Found()
	cluster.Check(a.AddVoter(b.ID, b.Address, 0, 0).Error())
	time.Sleep(timeout)

	a.CutOff(b)
	if *control {
		fmt.Println("the write:", a.Apply(nil, 0).Error())
	} else {
		fmt.Println("the demotion:", a.DemoteVoter(a.ID, 0, 0).Error())
	}

	// A leader that has just stepped down may still send its last entry.
	time.Sleep(4 * timeout)
	cluster.Connect(a, b)
	if leader := cluster.AwaitLeader(40*timeout, a, b); leader != nil {
		fmt.Println(leader.ID, "leads")
	} else {
		fmt.Println("BUG: neither a nor b leads after 40 election timeouts")
	}
}
