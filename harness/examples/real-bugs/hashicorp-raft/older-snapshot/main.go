// This program shows that a follower installs a snapshot which is older than its own, and then panics. It plays the leader itself.
package main

import (
	"flag"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/hashicorp/raft"

	"real-bugs/hashicorp-raft/cluster"
)

const term = 2

var header = raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte("a"), Addr: []byte("a")}

func main() {
	control := flag.Bool("control", false, "send no snapshot")
	flag.Parse()

	_, leader := raft.NewInmemTransport("a")
	_, transport := raft.NewInmemTransport("b")
	leader.Connect("b", transport)
	config := raft.DefaultConfig()
	config.LocalID, config.LogOutput, config.TrailingLogs = "b", io.Discard, 0
	config.HeartbeatTimeout, config.ElectionTimeout = time.Minute, time.Minute
	store := raft.NewInmemStore()
	follower, err := raft.NewRaft(config, machine{}, store, store, raft.NewInmemSnapshotStore(), transport)
	cluster.Check(err)
	members := raft.Configuration{Servers: []raft.Server{{ID: "a", Address: "a"}, {ID: "b", Address: "b"}}}
	cluster.Check(follower.BootstrapCluster(members).Error())

	// The bootstrap has written entry 1 in term 1. All later entries are of one term.
	send := func(first, last, commit uint64) {
		request := raft.AppendEntriesRequest{
			RPCHeader: header, Term: term, PrevLogEntry: first - 1, PrevLogTerm: min(first-1, term), LeaderCommitIndex: commit,
		}
		for index := first; index <= last; index++ {
			request.Entries = append(request.Entries, &raft.Log{Index: index, Term: term})
		}
		var response raft.AppendEntriesResponse
		cluster.Check(leader.AppendEntries("b", "b", &request, &response))
		time.Sleep(100 * time.Millisecond)
		fmt.Printf("entries %d to %d: accepted %t, applied %d\n", first, last, response.Success, follower.AppliedIndex())
	}
	send(2, 17, 16)
	cluster.Check(follower.Snapshot().Error())
	send(17, 17, 16)
	if !*control {
		request := raft.InstallSnapshotRequest{
			RPCHeader: header, SnapshotVersion: raft.SnapshotVersionMax, Term: term, LastLogIndex: 9, LastLogTerm: term,
			Configuration: raft.EncodeConfiguration(members), ConfigurationIndex: 1,
		}
		var response raft.InstallSnapshotResponse
		cluster.Check(leader.InstallSnapshot("b", "b", &request, &response, strings.NewReader("")))
		fmt.Printf("a snapshot up to 9: accepted %t, applied %d\n", response.Success, follower.AppliedIndex())
	}
	send(18, 18, 17)
}

// machine has no state.
type machine struct{}

func (machine) Apply(*raft.Log) any                  { return nil }
func (machine) Snapshot() (raft.FSMSnapshot, error)  { return machine{}, nil }
func (machine) Restore(io.ReadCloser) error          { return nil }
func (machine) Persist(sink raft.SnapshotSink) error { return sink.Close() }
func (machine) Release()                             {}
