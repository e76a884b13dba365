// This program shows that a majority of the voters elects nobody if one of them has missed the addition of another.
package main

import (
	"flag"
	"fmt"
	"io"
	"os"
	"time"

	"real-bugs/hashicorp-raft/cluster"
)

const timeout = 500 * time.Millisecond

func main() {
	control := flag.Bool("control", false, "let c hear of the changes")
	flag.Parse()

	a, b, d := cluster.Start("a", timeout, io.Discard), cluster.Start("b", timeout, io.Discard), cluster.Start("d", timeout, io.Discard)
	c := cluster.Start("c", timeout, os.Stderr)
	cluster.Connect(a, b, c, d)
	a.Found()
	cluster.Check(a.AddVoter(b.ID, b.Address, 0, 0).Error())
	cluster.Check(a.AddVoter(c.ID, c.Address, 0, 0).Error())
	time.Sleep(timeout)

	// While c is away, d replaces b. The voters are then a, c and d.
	if !*control {
		c.CutOff(a, b, d)
	}
	cluster.Check(a.AddVoter(d.ID, d.Address, 0, 0).Error())
	cluster.Check(a.RemoveServer(b.ID, 0, 0).Error())
	time.Sleep(timeout)
	cluster.Check(b.Shutdown().Error())

	// The leader fails, and c comes back. So two of the three voters run and reach each other.
	cluster.Check(a.Shutdown().Error())
	cluster.Connect(c, d)
	if leader := cluster.AwaitLeader(40*timeout, c, d); leader != nil {
		fmt.Println(leader.ID, "leads")
	} else {
		fmt.Println("BUG: neither c nor d leads after 40 election timeouts")
	}
}
